//! Properties of ECS's resource types that don't map directly to a request.

use drydock_world::done;
use serde_json::json;

use super::{Cloud, output};

const TEMPLATE: &str = r#"
Parameters:
  Team: { Type: String }
Resources:
  Definition:
    Type: AWS::ECS::TaskDefinition
    Properties:
      ContainerDefinitions: [{ Name: app, Image: app, Memory: 64 }]
  Hooked:
    Type: AWS::ECS::Service
    Properties:
      ServiceName: hooked
      TaskDefinition: !Ref Definition
      DesiredCount: 0
      DeploymentConfiguration:
        Strategy: BLUE_GREEN
        LifecycleHooks:
          - HookTargetArn: http://127.0.0.1:9/hook
            RoleArn: arn:aws:iam::123456789012:role/hooks
            LifecycleStages: [RECONCILE_SERVICE]
            HookDetails: '{"Stage": "test"}'
  External:
    Type: AWS::ECS::Service
    Properties: { ServiceName: external, DeploymentController: { Type: EXTERNAL } }
  Set:
    Type: AWS::ECS::TaskSet
    Properties:
      Cluster: default
      Service: !Ref External
      TaskDefinition: !Ref Definition
      Tags: [{ Key: team, Value: !Ref Team }]
"#;

#[test]
fn hook_details_are_parsed_and_a_task_set_follows_its_tags() {
    let mut account = Cloud::new();
    for (operation, team, status) in
        [("CreateStack", "shop", "CREATE_COMPLETE"), ("UpdateStack", "search", "UPDATE_COMPLETE")]
    {
        let stack = account.run(operation, Cloud::request("app", TEMPLATE, &[("Team", team)]));
        assert_eq!(stack["StackStatus"], status, "{:#?}", account.events(&stack));
        let response = done(&mut account.world, "ecs:DescribeServices", json!({ "services": ["hooked", "external"] }));
        let hook = &response["services"][0]["deploymentConfiguration"]["lifecycleHooks"][0];
        assert_eq!(hook["hookDetails"], json!({ "Stage": "test" }));
        let request = json!({ "resourceArn": response["services"][1]["taskSets"][0]["taskSetArn"] });
        let listed = done(&mut account.world, "ecs:ListTagsForResource", request);
        assert!(super::list(&listed["tags"]).contains(&json!({ "key": "team", "value": team })), "{listed}");
    }
}

#[track_caller]
fn assert_no_drift(account: &mut Cloud) {
    let drift = account.done("DetectStackResourceDrift", json!({ "StackName": "app", "LogicalResourceId": "Web" }));
    assert_eq!(drift["StackResourceDrift"]["StackResourceDriftStatus"], "IN_SYNC", "{drift}");
}

const EXPRESS: &str = r"
Parameters:
  Size: { Type: String }
Conditions:
  IsLarge: !Equals [!Ref Size, large]
Resources:
  Web:
    Type: AWS::ECS::ExpressGatewayService
    Properties:
      ServiceName: web
      ExecutionRoleArn: !Sub arn:aws:iam::${AWS::AccountId}:role/execution
      InfrastructureRoleArn: !Sub arn:aws:iam::${AWS::AccountId}:role/infrastructure
      PrimaryContainer: { Image: web, ContainerPort: !If [IsLarge, 8080, !Ref AWS::NoValue] }
      NetworkConfiguration: { Subnets: [subnet-0a1b2c3d, subnet-1a1b2c3d] }
      Memory: !If [IsLarge, 1 GB, !Ref AWS::NoValue]
      ScalingTarget: { MinTaskCount: 0, MaxTaskCount: !If [IsLarge, 30, !Ref AWS::NoValue] }
Outputs:
  Arn: { Value: !Ref Web }
  Endpoint: { Value: !GetAtt Web.Endpoint }
  Balancer: { Value: !GetAtt Web.ECSManagedResourceArns.IngressPath.LoadBalancerArn }
";

#[test]
fn an_express_service_has_its_attributes_and_returns_to_its_defaults() {
    let mut account = Cloud::new();
    let balancers = |account: &mut Cloud| {
        done(&mut account.world, "elasticloadbalancingv2:DescribeLoadBalancers", json!({}))["LoadBalancers"].take()
    };
    for (operation, size, memory, task_count, port) in
        [("CreateStack", "large", "1024", 30, 8080), ("UpdateStack", "small", "512", 20, 80)]
    {
        let stack = account.run(operation, Cloud::request("app", EXPRESS, &[("Size", size)]));
        assert!(stack["StackStatus"].to_string().contains("ATE_COMPLETE"), "{:#?}", account.events(&stack["StackId"]));
        let response = done(
            &mut account.world,
            "ecs:DescribeExpressGatewayService",
            json!({ "serviceArn": output(&stack, "Arn") }),
        );
        let configuration = &response["service"]["activeConfigurations"][0];
        assert_eq!(configuration["memory"], memory);
        assert_eq!(configuration["primaryContainer"]["containerPort"], port);
        assert_no_drift(&mut account);
        assert_eq!(configuration["scalingTarget"]["maxTaskCount"], task_count);
        assert_eq!(configuration["ingressPaths"][0]["endpoint"], output(&stack, "Endpoint"));
        assert_eq!(balancers(&mut account)[0]["LoadBalancerArn"], output(&stack, "Balancer"));
    }
    assert_eq!(account.run("DeleteStack", json!({ "StackName": "app" }))["StackStatus"], "DELETE_COMPLETE");
    assert_eq!(balancers(&mut account), json!([]));
}

const CONNECTED: &str = r"
Resources:
  Front:
    Type: AWS::ECS::Gateway
    Properties:
      GatewayName: front
      InfrastructureRoleArn: !Sub arn:aws:iam::${AWS::AccountId}:role/infrastructure
      Configuration: { HostSharedAlb: { NetworkConfiguration: { Subnets: [subnet-0a1b2c3d, subnet-1a1b2c3d] } } }
  Association: { Type: AWS::ECS::GatewayClusterAssociations, Properties: { Gateway: !Ref Front, Cluster: default } }
  Definition:
    Type: AWS::ECS::TaskDefinition
    Properties:
      NetworkMode: awsvpc
      ContainerDefinitions: [{ Name: app, Image: web, Memory: 64, PortMappings: [{ Name: http, ContainerPort: 80 }] }]
  Web:
    Type: AWS::ECS::Service
    DependsOn: Association
    Properties:
      ServiceName: web
      TaskDefinition: !Ref Definition
      DesiredCount: 0
      LoadBalancers: []
      NetworkConfiguration: { AwsvpcConfiguration: { Subnets: [subnet-0a1b2c3d], SecurityGroups: [sg-1] } }
      GatewayConnectors: [{ PortName: http }]
";

#[test]
fn what_a_gateway_adds_to_a_service_is_no_drift() {
    let mut account = Cloud::new();
    let stack = account.run("CreateStack", Cloud::request("app", CONNECTED, &[]));
    assert_eq!(stack["StackStatus"], "CREATE_COMPLETE", "{:#?}", account.events(&stack["StackId"]));
    let resource = json!({ "StackName": "app", "LogicalResourceId": "Web" });
    assert_no_drift(&mut account);

    let network =
        json!({ "awsvpcConfiguration": { "subnets": ["subnet-0a1b2c3d"], "securityGroups": ["sg-1", "sg-2"] } });
    done(&mut account.world, "ecs:UpdateService", json!({ "service": "web", "networkConfiguration": network }));
    let drift = account.done("DetectStackResourceDrift", resource);
    assert_eq!(drift["StackResourceDrift"]["StackResourceDriftStatus"], "MODIFIED", "{drift}");
}

#[test]
fn the_default_security_group_of_a_connected_service_is_no_drift() {
    let mut account = Cloud::new();
    account.run("CreateStack", Cloud::request("app", &CONNECTED.replace("[sg-1]", "[]"), &[]));
    assert_no_drift(&mut account);
}

const PROVIDER: &str = r"
Resources:
  Pool:
    Type: AWS::ECS::CapacityProvider
    Properties:
      Name: pool
      ClusterName: default
      ManagedInstancesProvider:
        InfrastructureRoleArn: !Sub arn:aws:iam::${AWS::AccountId}:role/infrastructure
        InstanceLaunchTemplate:
          Ec2InstanceProfileArn: !Sub arn:aws:iam::${AWS::AccountId}:instance-profile/instances
          NetworkConfiguration: { Subnets: [subnet-0a1b2c3d], SecurityGroups: [sg-1] }
#          InstanceRequirements: { VCpuCount: { Min: 8 }, MemoryMiB: { Min: 0 } }
#        InfrastructureOptimization: { ScaleInAfter: -1 }
";

#[test]
fn a_provider_loses_the_settings_that_its_template_drops() {
    let mut account = Cloud::new();
    for (operation, template, vcpus, keeps_instances) in
        [("CreateStack", PROVIDER.replace('#', ""), 8, true), ("UpdateStack", PROVIDER.to_owned(), 0, false)]
    {
        let stack = account.run(operation, Cloud::request("app", &template, &[]));
        assert!(stack["StackStatus"].to_string().contains("ATE_COMPLETE"), "{:#?}", account.events(&stack["StackId"]));
        let response =
            done(&mut account.world, "ecs:DescribeCapacityProviders", json!({ "capacityProviders": ["pool"] }));
        let provider = &response["capacityProviders"][0]["managedInstancesProvider"];
        assert_eq!(provider["instanceLaunchTemplate"]["instanceRequirements"]["vCpuCount"]["min"], vcpus);
        assert_eq!(provider["infrastructureOptimization"]["scaleInAfter"] == -1, keeps_instances);
    }
}

#[test]
fn a_stack_leaves_an_existing_provider_of_its_group_alone() {
    let mut account = Cloud::new();
    let provider = json!({ "name": "pool", "autoScalingGroupProvider": { "autoScalingGroupArn": "machines" } });
    done(&mut account.world, "ecs:CreateCapacityProvider", provider);
    let properties = json!({ "Name": "pool", "AutoScalingGroupProvider": { "AutoScalingGroupArn": "machines" } });
    let template =
        json!({ "Resources": { "Pool": { "Type": "AWS::ECS::CapacityProvider", "Properties": properties } } });

    let stack = account.run("CreateStack", Cloud::request("app", &template.to_string(), &[]));
    assert_eq!(stack["StackStatus"], "ROLLBACK_COMPLETE");
    let events = account.events(&stack["StackId"]);
    assert!(events.iter().any(|event| event.contains("pool already exists")), "{events:#?}");
    let response = done(&mut account.world, "ecs:DescribeCapacityProviders", json!({ "capacityProviders": ["pool"] }));
    assert_eq!(response["capacityProviders"][0]["status"], "ACTIVE");
}

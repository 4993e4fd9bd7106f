//! Mistakes in `DependsOn` fail only with the setting `like_aws`.

use drydock_state::{Command, Settings};

use super::Cloud;

const RACE: &str = "Resources:
  Balancer: { Type: AWS::ElasticLoadBalancingV2::LoadBalancer, Properties: { Scheme: internal, Subnets: [subnet-0a1b2c3d, subnet-1a1b2c3d] } }
  Targets: { Type: AWS::ElasticLoadBalancingV2::TargetGroup, Properties: { VpcId: vpc-0a1b2c3d, Protocol: HTTP, Port: 80 } }
  Listener:
    Type: AWS::ElasticLoadBalancingV2::Listener
    Properties: { LoadBalancerArn: !Ref Balancer, Protocol: HTTP, Port: 80, DefaultActions: [{ Type: forward, TargetGroupArn: !Ref Targets }] }
  Definition:
    Type: AWS::ECS::TaskDefinition
    Properties: { ContainerDefinitions: [{ Name: app, Image: web, Memory: 64, PortMappings: [{ ContainerPort: 80 }] }] }
  Service:
    Type: AWS::ECS::Service
    Properties:
      TaskDefinition: !Ref Definition
      DesiredCount: 0
      LoadBalancers: [{ ContainerName: app, ContainerPort: 80, TargetGroupArn: !Ref Targets }]
";

fn cloud(like_aws: bool) -> Cloud {
    let mut cloud = Cloud::new();
    cloud.world.apply(Command::PutSettings(Settings { like_aws, ..Settings::default() }));
    cloud
}

#[test]
fn a_service_loses_the_race_against_its_listener() {
    for (like_aws, depends_on, fails) in [(false, "[]", false), (true, "Listener", false), (true, "[]", true)] {
        let mut cloud = cloud(like_aws);
        let stack =
            cloud.run("CreateStack", Cloud::request("shop", &format!("{RACE}    DependsOn: {depends_on}"), &[]));
        let events = cloud.events(&stack["StackId"]).join("\n");
        assert_eq!(stack["StackStatus"] != "CREATE_COMPLETE", fails, "{events}");
        assert_eq!(events.contains("does not have an associated load balancer"), fails, "{events}");
    }
}

#[test]
fn a_dependency_with_a_false_condition_is_refused() {
    let template = "Conditions: { Never: !Equals [a, b] }
Resources:
  Absent: { Type: AWS::SQS::Queue, Condition: Never }
  Queue: { Type: AWS::SQS::Queue, DependsOn: Absent }";
    let mut request = Cloud::request("shop", template, &[]);
    let for_aws_clients = cloud(false).ask("CreateStack", request.clone()).unwrap_err();
    assert!(for_aws_clients.ends_with("in the Resources block of the template"), "{for_aws_clients}");
    request[drydock_cloudformation::FILES] = serde_json::json!({});
    let refusal = cloud(true).ask("CreateStack", request).unwrap_err();
    assert!(
        refusal.contains("Unresolved resource dependencies [Absent]") && refusal.ends_with("(line 4)"),
        "{refusal}"
    );
}

//! Custom resources in a cluster whose agents are simulated.

use drydock_model::managed::CAPABILITY;
use drydock_model::resources::Available;
use drydock_world::text;
use serde_json::{Value, json};

use super::Cloud;
use crate::callers::{add_function, arn};

/// Like Copilot's environments, it has a load balancer only while a workload needs one.
const ENVIRONMENT: &str = "
Parameters:
  ALBWorkloads: { Type: String, Default: '' }
Conditions:
  Used: !Not [!Equals [!Ref ALBWorkloads, '']]
Resources:
  Vpc: { Type: AWS::EC2::VPC, Properties: { CidrBlock: 10.9.0.0/16 } }
  A: { Type: AWS::EC2::Subnet, Properties: { VpcId: !Ref Vpc, CidrBlock: 10.9.0.0/24, AvailabilityZone: eu-west-1a } }
  B: { Type: AWS::EC2::Subnet, Properties: { VpcId: !Ref Vpc, CidrBlock: 10.9.1.0/24, AvailabilityZone: eu-west-1b } }
  Balancer:
    Type: AWS::ElasticLoadBalancingV2::LoadBalancer
    Condition: Used
    Properties: { Scheme: internal, Subnets: [!Ref A, !Ref B] }
  Listener:
    Type: AWS::ElasticLoadBalancingV2::Listener
    Condition: Used
    Properties:
      LoadBalancerArn: !Ref Balancer
      Port: 80
      Protocol: HTTP
      DefaultActions: [{ Type: fixed-response, FixedResponseConfig: { StatusCode: '404' } }]
Outputs:
  HTTPListenerArn: { Condition: Used, Value: !Ref Listener }
";
const WORKLOAD: &str = "
Resources:
  Environment:
    Type: Custom::EnvControllerFunction
    Properties: { ServiceToken: PROVIDER, Workload: !Ref AWS::StackName, EnvStack: env, Parameters: [ALBWorkloads] }
  Count: { Type: Custom::DynamicDesiredCountFunction, Properties: { ServiceToken: PROVIDER, DefaultDesiredCount: 3 } }
  Order:
    Type: Custom::RulePriorityFunction
    Properties: { ServiceToken: PROVIDER, RulePath: [/, /api], ListenerArn: !GetAtt Environment.HTTPListenerArn }
  Rule:
    Type: AWS::ElasticLoadBalancingV2::ListenerRule
    Properties:
      ListenerArn: !GetAtt Environment.HTTPListenerArn
      Priority: !GetAtt Order.Priority
      Conditions: [{ Field: path-pattern, Values: ['/*'] }]
      Actions: [{ Type: fixed-response, FixedResponseConfig: { StatusCode: '200' } }]
Outputs:
  Values: { Value: !Sub '${Order.Priority} ${Order.Priority1} ${Count.DesiredCount}' }
";
const THING: &str = "
Resources:
  Thing: { Type: Custom::Thing, Properties: { ServiceToken: PROVIDER, Size: small } }
  Queue: { Type: AWS::SQS::Queue, Properties: { QueueName: !GetAtt Thing.Name, DelaySeconds: !GetAtt Thing.Delay } }
";

fn cloud() -> Cloud {
    let mut cloud = Cloud::new();
    let capacity = Available { cpu: 1_024, memory_mib: 1_024, ..Available::default() };
    cloud.world.join_with("host", capacity, "eu-west-1a", &[CAPABILITY]);
    add_function(&mut cloud.world);
    cloud
}

fn request(name: &str, template: &str) -> Value {
    Cloud::request(name, &template.replace("PROVIDER", &format!("'{}'", arn("lambda", "function:f"))), &[])
}

/// Creates a stack, and returns its only output.
#[track_caller]
fn output(cloud: &mut Cloud, name: &str, template: &str) -> String {
    let stack = cloud.run("CreateStack", request(name, template));
    assert_eq!(stack["StackStatus"], "CREATE_COMPLETE", "{:#?}", cloud.events(&stack["StackId"]));
    text(&stack, "/Outputs/0/OutputValue")
}

#[test]
fn each_step_ends_with_a_note_and_the_stack_goes_on() {
    let mut cloud = cloud();
    for (operation, request, status) in [
        ("CreateStack", request("s", THING), "CREATE_COMPLETE"),
        ("UpdateStack", request("s", &THING.replace("small", "large")), "UPDATE_COMPLETE"),
        ("DeleteStack", json!({ "StackName": "s" }), "DELETE_COMPLETE"),
    ] {
        let stack = cloud.run(operation, request);
        let events = cloud.events(&stack["StackId"]);
        assert_eq!(stack["StackStatus"], status, "{events:#?}");
        let note = format!("Thing {status} The provider's code didn't run");
        assert!(events.iter().any(|event| event.starts_with(&note)), "{events:#?}");
    }
    assert!(cloud.world.invoked.is_empty());
}

#[test]
fn a_missing_provider_still_fails() {
    let mut cloud = cloud();
    let template = THING.replace("PROVIDER", &format!("'{}'", arn("lambda", "function:missing")));
    let stack = cloud.run("CreateStack", request("s", &template));
    assert_eq!(stack["StackStatus"], "ROLLBACK_COMPLETE");
    assert!(cloud.events(&stack["StackId"]).iter().any(|event| event.contains("Function not found")));
}

#[test]
fn copilots_services_share_the_load_balancer_of_their_environment() {
    let mut cloud = cloud();
    cloud.run("CreateStack", request("env", ENVIRONMENT));
    assert_eq!(output(&mut cloud, "web", WORKLOAD), "50000 1 3");
    assert_eq!(output(&mut cloud, "api", WORKLOAD), "49999 1 3");
    for (name, remaining) in [("web", "api"), ("api", "")] {
        assert_eq!(cloud.run("DeleteStack", json!({ "StackName": name }))["StackStatus"], "DELETE_COMPLETE");
        assert_eq!(cloud.stack(&json!("env"))["Parameters"][0]["ParameterValue"], remaining);
    }
}

#[test]
fn a_lookup_of_the_cdk_gets_the_real_value() {
    let template = r#"
Resources:
  Vpc: { Type: AWS::EC2::VPC, Properties: { CidrBlock: 10.9.0.0/16 } }
  Lookup:
    Type: Custom::AWS
    Properties:
      ServiceToken: PROVIDER
      Create: !Sub '{"service":"EC2","action":"describeVpcs","parameters":{"VpcIds":["${Vpc}"]},"physicalResourceId":{"id":"block"}}'
Outputs:
  Values: { Value: !Join [' ', [!Ref Lookup, !GetAtt [Lookup, Vpcs.0.CidrBlock]]] }
"#;
    assert_eq!(output(&mut cloud(), "s", template), "block 10.9.0.0/16");
}

#[test]
fn a_requested_certificate_exists_as_long_as_its_stack() {
    let template = "
Resources:
  Certificate: { Type: Custom::CertificateValidationFunction, Properties: { ServiceToken: PROVIDER, DomainName: example.com } }
Outputs:
  Arn: { Value: !Ref Certificate }
";
    let mut cloud = cloud();
    let certificate = json!({ "CertificateArn": output(&mut cloud, "s", template) });
    assert!(drydock_world::ask(&mut cloud.world, "acm:DescribeCertificate", &certificate).is_ok());
    cloud.run("DeleteStack", json!({ "StackName": "s" }));
    assert!(drydock_world::ask(&mut cloud.world, "acm:DescribeCertificate", &certificate).is_err());
}

#[test]
fn invented_attributes_fit_the_properties_that_use_them() {
    let template = "
Resources:
  Thing: { Type: Custom::Thing, Properties: { ServiceToken: PROVIDER } }
  Function:
    Type: AWS::Lambda::Function
    Properties:
      Role: !Ref Thing
      Runtime: python3.13
      Handler: index.handle
      Code: { ZipFile: pass }
      MemorySize: !GetAtt Thing.Size
      Layers: !GetAtt Thing.Layers
Outputs:
  Name: { Value: !Ref Function }
";
    let mut cloud = cloud();
    let name = json!({ "FunctionName": output(&mut cloud, "s", template) });
    let function = drydock_world::done(&mut cloud.world, "lambda:GetFunctionConfiguration", name);
    assert_eq!(function["MemorySize"], 128);
    assert!(text(&function, "/Role").contains(":role/"));
}

#[test]
fn stacks_share_the_notifications_of_a_bucket_through_the_cdks_resource() {
    let template = "
Resources:
  Queue: { Type: AWS::SQS::Queue }
  Notifications:
    Type: Custom::S3BucketNotifications
    Properties:
      ServiceToken: PROVIDER
      BucketName: shop
      Managed: false
      NotificationConfiguration:
        QueueConfigurations: [{ Events: ['s3:ObjectCreated:*'], QueueArn: !GetAtt Queue.Arn }]
Outputs:
  Queue: { Value: !GetAtt Queue.Arn }
";
    let mut cloud = cloud();
    drydock_world::done(&mut cloud.world, "s3:CreateBucket", json!({ "Bucket": "shop" }));
    let destinations = |cloud: &mut Cloud| -> Vec<String> {
        let bucket = json!({ "Bucket": "shop" });
        let configuration = drydock_world::done(&mut cloud.world, "s3:GetBucketNotificationConfiguration", bucket);
        super::list(&configuration["QueueConfigurations"]).iter().map(|rule| text(rule, "/QueueArn")).collect()
    };
    let first = output(&mut cloud, "first", template);
    let second = output(&mut cloud, "second", &template.replace("Created", "Removed"));
    assert_eq!(destinations(&mut cloud), [first, second.clone()]);
    cloud.run("DeleteStack", json!({ "StackName": "first" }));
    assert_eq!(destinations(&mut cloud), [second]);
}

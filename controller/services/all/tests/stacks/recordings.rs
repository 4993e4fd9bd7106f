//! Behaviour that was recorded on AWS.

use drydock_world::done;
use serde_json::{Value, json};

use super::{Cloud, list, output};

const SERVICE: &str = "
Parameters:
  Memory: { Type: String, Default: '512' }
  Image: { Type: String, Default: web }
Conditions: { Never: !Equals [a, b] }
Resources:
  Absent: { Type: AWS::SQS::Queue, Condition: Never }
  Cluster: { Type: AWS::ECS::Cluster, Properties: { ClusterName: shop } }
  Definition:
    Type: AWS::ECS::TaskDefinition
    DependsOn: Cluster
    Properties:
      Family: web
      Cpu: '256'
      Memory: !Ref Memory
      NetworkMode: awsvpc
      RequiresCompatibilities: [FARGATE]
      ContainerDefinitions: [{ Name: web, Image: !Ref Image }]
  Service:
    Type: AWS::ECS::Service
    Properties:
      ServiceName: web
      DesiredCount: 0
      TaskDefinition: !Ref Definition
      NetworkConfiguration: { AwsvpcConfiguration: { Subnets: [subnet-1] } }
      Tags: [{ Key: own, Value: a }]
Outputs:
  Id: { Value: !Ref Service }
  Arn: { Value: !GetAtt Service.ServiceArn }
  Name: { Value: !GetAtt Service.Name }
";
const STRAY_PROVIDER: &str = "
Resources:
  Cluster: { Type: AWS::ECS::Cluster, Properties: { ClusterName: shop } }
  Providers:
    Type: AWS::ECS::ClusterCapacityProviderAssociations
    Properties:
      Cluster: !Ref Cluster
      CapacityProviders: [FARGATE]
      DefaultCapacityProviderStrategy: [{ CapacityProvider: FARGATE_SPOT, Weight: 1 }]
";
const QUEUE: &str = "
Parameters: { Delay: { Type: Number, Default: 0 } }
Resources: { Queue: { Type: AWS::SQS::Queue, Properties: { DelaySeconds: !Ref Delay } } }
";

fn with(mut request: Value, field: &str, value: Value) -> Value {
    request[field] = value;
    request
}

fn queue(delay: &str) -> Value {
    Cloud::request("app", QUEUE, &[("Delay", delay)])
}

fn app() -> Value {
    json!({ "StackName": "app" })
}

fn denial(principal: &str) -> Value {
    json!({ "Statement": [{ "Effect": "Deny", "Action": "Update:*", "Principal": principal, "Resource": "*" }] })
        .to_string()
        .into()
}

#[test]
fn a_service_has_its_attributes_and_the_stack_s_tags_and_ends_inactive() {
    let mut cloud = Cloud::new();
    let tags = json!([{ "Key": "stack", "Value": "b" }]);
    let stack = cloud.run("CreateStack", with(Cloud::request("app", SERVICE, &[]), "Tags", tags));
    let describe = json!({ "services": ["web"], "include": ["TAGS"] });
    let service = done(&mut cloud.world, "ecs:DescribeServices", describe.clone())["services"][0].take();
    assert_eq!(service["serviceArn"], output(&stack, "Id"));
    assert_eq!(service["serviceArn"], output(&stack, "Arn"));
    assert_eq!(output(&stack, "Name"), "web");
    assert!(
        ["own", "stack"].iter().all(|key| list(&service["tags"]).iter().any(|tag| tag["key"] == *key)),
        "{service}"
    );
    assert_eq!(list(&cloud.done("ListStackResources", app())["StackResourceSummaries"]).len(), 3);

    let deleted = cloud.run("DeleteStack", app());
    assert_eq!((&deleted["Parameters"], &deleted["Tags"]), (&stack["Parameters"], &stack["Tags"]));
    assert_eq!(done(&mut cloud.world, "ecs:DescribeServices", describe)["services"][0]["status"], "INACTIVE");
    let definition = done(&mut cloud.world, "ecs:DescribeTaskDefinition", json!({ "taskDefinition": "web:1" }));
    assert_eq!(definition["taskDefinition"]["status"], "INACTIVE");
}

#[test]
fn a_resource_that_ecs_refuses_rolls_its_stack_back_for_good() {
    for (request, failure) in [
        (Cloud::request("app", SERVICE, &[("Memory", "8192")]), "Definition CREATE_FAILED"),
        (Cloud::request("app", STRAY_PROVIDER, &[]), "Providers CREATE_FAILED"),
    ] {
        let mut cloud = Cloud::new();
        let stack = cloud.run("CreateStack", request.clone());
        assert_eq!(stack["StackStatus"], "ROLLBACK_COMPLETE", "{failure}");
        assert!(cloud.events(&stack["StackId"]).iter().any(|event| event.starts_with(failure)));
        let found = done(&mut cloud.world, "ecs:DescribeClusters", json!({ "clusters": ["shop"] }));
        assert_eq!(found["clusters"][0]["status"], "INACTIVE");
        let id = stack["StackId"].as_str().unwrap();
        let expected = format!("ValidationError: Stack:{id} is in ROLLBACK_COMPLETE state and can not be updated.");
        assert_eq!(cloud.ask("UpdateStack", request), Err(expected));
    }
}

#[test]
fn cancellations_and_rollbacks_work_only_in_their_statuses() {
    let mut cloud = Cloud::new();
    cloud.run("CreateStack", queue("1"));
    for (operation, message) in [
        ("CancelUpdateStack", "CancelUpdateStack cannot be called from current stack status"),
        ("RollbackStack", "RollbackStack can only be called on any of the [UPDATE_FAILED, CREATE_FAILED] statuses."),
        ("ContinueUpdateRollback", "RollbackUpdatedStack cannot be called from current stack status"),
    ] {
        assert_eq!(cloud.ask(operation, app()), Err(format!("ValidationError: {message}")));
    }
    cloud.done("UpdateStack", queue("2"));
    assert_eq!(cloud.run("CancelUpdateStack", app())["StackStatus"], "UPDATE_ROLLBACK_COMPLETE");
    cloud.run("DeleteStack", app());
    let failed = cloud.run("CreateStack", with(queue("5000"), "DisableRollback", json!(true)));
    assert_eq!(failed["StackStatus"], "CREATE_FAILED");
    assert_eq!(cloud.run("RollbackStack", app())["StackStatus"], "ROLLBACK_COMPLETE");
}

#[test]
fn a_direct_deployment_makes_a_change_set_obsolete_and_an_executed_one_outlasts_its_stack() {
    let mut cloud = Cloud::new();
    let named = |set: &Value| json!({ "ChangeSetName": set["ChangeSetId"] });
    let bypassed = cloud.change_set("app", QUEUE, json!({ "ChangeSetType": "CREATE" })).unwrap();
    assert_eq!(cloud.run("CreateStack", queue("1"))["StackId"], bypassed["StackId"]);
    assert!(cloud.ask("ExecuteChangeSet", named(&bypassed)).unwrap_err().ends_with("[OBSOLETE]"));
    let executed = cloud.change_set("app", QUEUE, json!({})).unwrap();
    cloud.execute(&executed);
    assert!(cloud.ask("DescribeChangeSet", named(&bypassed)).unwrap_err().starts_with("ChangeSetNotFound"));
    cloud.run("DeleteStack", app());
    assert_eq!(cloud.done("DescribeChangeSet", named(&executed))["ExecutionStatus"], "EXECUTE_COMPLETE");
}

#[test]
fn the_policy_of_an_update_applies_once_that_update_has_succeeded() {
    let mut cloud = Cloud::new();
    cloud.run("CreateStack", queue("1"));
    for (delay, status) in
        [("5000", "UPDATE_ROLLBACK_COMPLETE"), ("2", "UPDATE_COMPLETE"), ("3", "UPDATE_ROLLBACK_COMPLETE")]
    {
        assert_eq!(
            cloud.run("UpdateStack", with(queue(delay), "StackPolicyBody", denial("*")))["StackStatus"],
            status,
            "{delay}"
        );
    }
}

#[test]
fn new_rollback_settings_are_an_update_and_the_extensions_give_a_processed_template() {
    let mut cloud = Cloud::new();
    cloud.run("CreateStack", queue("1"));
    let request = with(queue("1"), "RollbackConfiguration", json!({ "MonitoringTimeInMinutes": 1 }));
    assert_eq!(cloud.run("UpdateStack", request.clone())["RollbackConfiguration"], request["RollbackConfiguration"]);
    assert!(cloud.ask("UpdateStack", request).unwrap_err().contains("No updates"));
    let template =
        format!("Transform: AWS::LanguageExtensions{}", QUEUE.replace("!Ref Delay", "{ Fn::Length: [a, b] }"));
    cloud.run("UpdateStack", Cloud::request("app", &template, &[]));
    assert!(cloud.done("GetTemplate", app())["TemplateBody"].as_str().unwrap().contains(r#""DelaySeconds":2"#));
}

#[test]
fn wrong_options_are_refused() {
    let trust = json!({ "Statement": [{ "Effect": "Allow", "Action": "sts:AssumeRole", "Principal": { "Service": "ecs.amazonaws.com" } }] });
    for (field, value, message) in [
        ("StackPolicyBody", denial("ann"), "Invalid stack policy"),
        (
            "RollbackConfiguration",
            json!({ "RollbackTriggers": [{ "Arn": "a", "Type": "Alarm" }] }),
            "Type not supported",
        ),
        ("RoleARN", json!("arn:aws:iam::123456789012:role/other"), "cannot be assumed"),
    ] {
        let mut cloud = Cloud::new();
        done(
            &mut cloud.world,
            "iam:CreateRole",
            json!({ "RoleName": "other", "AssumeRolePolicyDocument": trust.to_string() }),
        );
        let request = with(queue("1"), field, value);
        assert!(cloud.ask("CreateStack", request).unwrap_err().ends_with(message));
    }
}

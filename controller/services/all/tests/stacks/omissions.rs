//! Unknown properties, unsupported types and placeholders.

use drydock_cloudformation::{FILES, SKIP_UNSUPPORTED, placeholders};
use drydock_kit::Query;
use drydock_state::{Command, Settings};
use serde_json::{Value, json};

use super::{Cloud, output};

const PARENT: &str = "
Parameters: { Domain: { Type: String, Default: example.com } }
Conditions: { Never: !Equals [a, b] }
Resources:
  Sender: { Type: AWS::SES::EmailIdentity, Properties: { EmailIdentity: !Ref Domain } }
  Broker: { Type: AWS::AmazonMQ::Broker }
  Absent: { Type: AWS::Glue::Job, Condition: Never }
  Child: { Type: AWS::CloudFormation::Stack, Properties: { TemplateURL: child.yaml, Parameters: { Mode: search } } }
Outputs:
  Sender: { Value: !Ref Sender }
  Arn: { Value: !GetAtt Broker.Arn }
  Endpoint: { Value: !Select [1, !GetAtt Broker.AmqpEndpoints] }";
const CHILD: &str = "
Parameters: { Mode: { Type: String, Default: batch } }
Conditions: { Searches: !Equals [!Ref Mode, search], Batches: !Equals [!Ref Mode, batch] }
Resources:
  Queue: { Type: AWS::SQS::Queue, Properties: { QueueName: real } }
  Index: { Type: AWS::Kendra::Index, Condition: Searches }
  Jobs: { Type: AWS::Batch::JobQueue, Condition: Batches }";

fn request(domain: &str, skips: bool) -> Value {
    let mut request = Cloud::request("app", PARENT, &[("Domain", domain)]);
    request[FILES] = json!({ "child.yaml": CHILD });
    request[SKIP_UNSUPPORTED] = skips.into();
    request
}

fn cloud_with(settings: Settings) -> Cloud {
    let mut cloud = Cloud::new();
    cloud.world.apply(Command::PutSettings(settings));
    cloud
}

fn skipped(cloud: &Cloud) -> Vec<String> {
    let found = placeholders(&Query::new(&cloud.world.state, &cloud.world.scope));
    let mut names: Vec<String> = found.into_iter().map(|resource| resource.logical_id).collect();
    names.sort();
    names
}

#[test]
fn one_error_names_the_unsupported_resources_that_would_exist() {
    let refusal = Cloud::new().ask("CreateStack", request("example.com", false)).unwrap_err();
    for part in
        ["[AWS::AmazonMQ::Broker, AWS::Kendra::Index, AWS::SES::EmailIdentity]", "(Child/Index)", "--skip-unsupported"]
    {
        assert!(refusal.contains(part), "{refusal}");
    }
}

#[test]
fn placeholders_have_stable_values_and_are_updated_and_deleted() {
    let mut cloud = Cloud::new();
    let created = cloud.run("CreateStack", request("example.com", true));
    assert_eq!(skipped(&cloud), ["Broker", "Index", "Sender"]);
    assert_eq!(cloud.queues(), ["real"]);
    assert_eq!(created["StackStatusReason"], "Resources that are only placeholders: 2.");
    assert!(output(&created, "Arn").starts_with("arn:aws:") && output(&created, "Endpoint").ends_with(".invalid"));
    assert!(cloud.events(&created["StackId"]).iter().any(|event| event.starts_with("Sender CREATE_COMPLETE Skipped")));

    let updated = cloud.run("UpdateStack", request("example.org", true));
    assert_eq!(output(&updated, "Sender"), "example.org");
    assert_eq!(output(&updated, "Arn"), output(&created, "Arn"));
    assert_eq!(cloud.run("DeleteStack", json!({ "StackName": "app" }))["StackStatus"], "DELETE_COMPLETE");
    assert_eq!(skipped(&cloud), [""; 0]);
}

#[test]
fn the_setting_skips_a_link_to_a_placeholder_but_neither_a_guard_nor_a_misspelling() {
    let mut cloud = cloud_with(Settings { skip_unsupported: true, ..Settings::default() });
    for (type_name, reason) in
        [("ElastiCache::UserGroup", "controls access"), ("ECS::Servce", "Did you mean AWS::ECS::Service?")]
    {
        let body = format!("Resources: {{ It: {{ Type: 'AWS::{type_name}' }} }}");
        let refusal = cloud.explained_refusal(&body);
        assert!(refusal.contains(reason), "{refusal}");
    }
    let body = "Resources:
  Alerts: { Type: Acme::Pager::Channel }
  Link: { Type: AWS::SNS::Subscription, Properties: { TopicArn: !GetAtt Alerts.TopicArn, Protocol: email, Endpoint: a@example.com } }";
    assert_eq!(cloud.run("CreateStack", Cloud::request("app", body, &[]))["StackStatus"], "CREATE_COMPLETE");
    assert_eq!(skipped(&cloud), ["Alerts", "Link"]);
    assert!(cloud.ask("UpdateStack", Cloud::request("app", body, &[])).unwrap_err().contains("No updates"));
}

#[test]
fn an_unknown_property_fails_only_if_it_is_misspelled() {
    for (like_aws, property, status, note) in [
        (true, "Teleport", "CREATE_COMPLETE", "ContainerDefinitions.0.Teleport is either wrong or newer"),
        (true, "HostName", "CREATE_COMPLETE", "as Hostname"),
        (false, "Hostnam", "ROLLBACK_COMPLETE", "Did you mean Hostname?"),
        (true, "Hostnam", "ROLLBACK_COMPLETE", "Did you mean Hostname?"),
    ] {
        let mut cloud = cloud_with(Settings { like_aws, ..Settings::default() });
        let containers = json!([{ "Name": "app", "Image": "web", "Memory": 64, property: "box" }]);
        let template = json!({ "Resources": { "It": { "Type": "AWS::ECS::TaskDefinition", "Properties": { "ContainerDefinitions": containers } } } });
        let stack = cloud.run("CreateStack", Cloud::request("app", &template.to_string(), &[]));
        let events = cloud.events(&stack["StackId"]).join("\n");
        assert!(stack["StackStatus"] == status && events.contains(note), "{events}");
    }
}

#[test]
fn an_unknown_property_never_opens_a_route() {
    let body = "Resources:
  Api: { Type: AWS::ApiGatewayV2::Api, Properties: { Name: shop, ProtocolType: HTTP } }
  Route: { Type: AWS::ApiGatewayV2::Route, Properties: { ApiId: !Ref Api, RouteKey: GET /admin, AuthorisationType: JWT } }";
    for (name, reason) in [("AuthorisationType", "Did you mean AuthorizationType?"), ("AuthType", "may control access")]
    {
        let mut cloud = Cloud::new();
        let stack = cloud.run("CreateStack", Cloud::request("app", &body.replace("AuthorisationType", name), &[]));
        assert_eq!(stack["StackStatus"], "ROLLBACK_COMPLETE");
        assert!(cloud.events(&stack["StackId"]).concat().contains(reason));
    }
}

#[test]
fn an_unknown_field_in_the_auth_of_an_event_is_refused() {
    let body = "
Transform: AWS::Serverless-2016-10-31
Resources:
  Admin:
    Type: AWS::Serverless::Function
    Properties:
      Runtime: python3.12
      Handler: index.handle
      InlineCode: pass
      Events: { Get: { Type: Api, Properties: { Path: /admin, Method: get, Auth: { Authoriser: AWS_IAM } } } }";
    let refusal = Cloud::new().ask("CreateStack", Cloud::request("app", body, &[])).unwrap_err();
    assert!(refusal.contains("Auth.Authoriser"), "{refusal}");
}

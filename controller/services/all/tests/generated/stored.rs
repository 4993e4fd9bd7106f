//! Compares the services' declarations of stored-only settings with AWS's models and with the tables of recorded kinds.

use std::cell::RefCell;
use std::collections::BTreeSet;

use drydock_kit::stored::{InTasks, Kind};
use drydock_kit::{Query, Reader};
use drydock_services::ALL;
use serde_json::{Value, json};

use super::shapes;

/// The kinds that are read from the state, with the messages whose fields their settings name.
const FROM_STATE: &[(&str, &str)] = &[
    ("AWS::ECS::CapacityProvider", "ecs.v1.ManagedInstancesProvider"),
    ("AWS::ECS::Cluster", "ecs.v1.Cluster"),
    ("AWS::ECS::DaemonTaskDefinition", "ecs.v1.DaemonTaskDefinition"),
    ("AWS::ElasticLoadBalancingV2::ListenerRule", "elasticloadbalancingv2.v1.Rule"),
    ("AWS::Logs::LogGroup", "logs.v1.LogGroup"),
    ("AWS::SSM::Parameter", "ssm.v1.ParameterMetadata"),
    ("AWS::SecretsManager::Secret", "secretsmanager.v1.DescribeSecretResponse"),
];

/// The kinds that are read from tables, with the operations and the fields of their responses that have the same shape.
const FROM_TABLES: &[(&str, &str, &str)] = &[
    ("AWS::CloudFront::Distribution", "cloudfront:GetDistributionConfig", "DistributionConfig"),
    ("AWS::OpenSearchService::Domain", "opensearch:DescribeDomain", "DomainStatus"),
];

/// The paths that no model can confirm, by their kinds, each with the reason.
const BEYOND_MODELS: &[(&str, &[&str], &str)] = &[
    ("AWS::ApiGateway::RestApi", &["AWS_IAM", "Integration", "gatewayResponses"], DERIVED),
    ("AWS::ApiGatewayV2::Api", &["AWS_IAM", "Integration"], DERIVED),
    ("AWS::CloudFormation::CustomResource", &["", "LogicalResourceId", "PhysicalResourceId"], DERIVED),
    ("AWS::CloudFront::Distribution", &["DomainName", "Id"], DERIVED),
    (
        "AWS::ECS::AccountSetting",
        &["awsvpcTrunking", "fargateEventWindows", "fargateFIPSMode", "name", "tagResourceAuthorization"],
        KEYS,
    ),
    ("AWS::ECS::CapacityProvider", &["arn", "name"], DERIVED),
    ("AWS::ElasticLoadBalancingV2::LoadBalancer", &["access_logs", "connection_logs", "health_check_logs"], KEYS),
    ("AWS::Lambda::Function", &["Layers", "OnFailure"], DERIVED),
    ("AWS::Logs::LogGroup", &["indexPolicy", "transformer"], DERIVED),
    ("AWS::SNS::Topic", &["ArchivePolicy", "KmsMasterKeyId", "TopicArn"], KEYS),
    ("AWS::SQS::Queue", &["KmsMasterKeyId", "QueueArn"], KEYS),
    ("AWS::SecretsManager::Secret", &["ResourcePolicy"], DERIVED),
];
const DERIVED: &str = "the source derives them from the state, or keeps only certain values";
const KEYS: &str = "they are the names of attributes instead of fields";

/// The recorded kinds that `drydock check` doesn't list, by their packages, each with the reason.
const UNLISTED: &[(&str, &[&str], &str)] = &[
    ("apigateway", &["account", "model"], THROUGH_OWNER),
    ("apigateway", &["documentation part", "documentation version"], INERT),
    ("autoscaling", &["lifecycle hook", "scaling policy", "scheduled action", "warm pool"], NO_FINDING),
    ("cloudfront", &["function", "key group", "public key"], THROUGH_OWNER),
    ("cloudfront", &["monitoring subscription"], INERT),
    ("cloudwatch", &["dashboard"], INERT),
    ("codebuild", &["webhook"], NO_FINDING),
    ("codepipeline", &["webhook"], NO_FINDING),
    ("codestar-connections", &["connection"], NO_FINDING),
    ("dynamodb", &["Contributor Insights setting"], NO_FINDING),
    ("dynamodb", &["resource policy"], POLICY),
    ("ec2", &["DHCP options", "DHCP options of a VPC", "VPN gateway", "customer gateway"], NO_FINDING),
    ("ec2", &["capacity reservation", "placement group", "volume of an instance"], NO_FINDING),
    ("ec2", &["key pair"], INERT),
    ("ec2", &["transit gateway"], THROUGH_OWNER),
    ("ecr", &["registry policy"], NO_FINDING),
    ("ecr", &["repository policy"], POLICY),
    ("efs", &["file system policy", "mount target"], "the models of permissions and networks examine them"),
    ("events", &["bus policy"], POLICY),
    ("iam", &["OpenID Connect provider"], NO_FINDING),
    ("iam", &["account alias", "password policy"], INERT),
    ("iam", &["group"], THROUGH_OWNER),
    ("logs", &["data protection policy", "delivery destination", "delivery source", "transformer"], THROUGH_OWNER),
    ("logs", &["resource policy"], POLICY),
    ("redshift", &["cluster subnet group"], INERT),
    ("route53", &["delegation set"], INERT),
    ("s3", &["access control list"], NO_FINDING),
    ("wafv2", &["IP set", "regex pattern set", "rule group"], THROUGH_OWNER),
    ("xray", &["group", "sampling rule"], NO_FINDING),
];
const THROUGH_OWNER: &str = "the resource that uses them gets the finding";
const INERT: &str = "no running application depends on them";
const POLICY: &str = "they apply to tasks and automation";
const NO_FINDING: &str = "only `drydock status` and the manual say that they have no effect";

fn kinds() -> impl Iterator<Item = &'static Kind> {
    ALL.services().flat_map(|service| service.stored)
}

/// Reads a kind from services whose responses have every field. Returns the descriptions, and the operations that were called.
fn read_from_models(kind: &Kind) -> (Vec<Value>, BTreeSet<String>) {
    let world = crate::world();
    let operations = RefCell::new(BTreeSet::new());
    let respond = |_: &Query<'_>, operation: &str, request: &Value| {
        let [known, response] = shapes::of_operation(operation).unwrap_or_else(|| panic!("no model has {operation}"));
        for field in request.as_object().unwrap().keys() {
            assert!(known.get(field).is_some(), "{operation} has no field {field}");
        }
        operations.borrow_mut().insert(operation.to_owned());
        Ok(last_page(response).to_string().into_bytes())
    };
    let descriptions = kind.descriptions(&Reader { query: &Query::new(&world.state, &world.scope), respond: &respond });
    (descriptions.unwrap(), operations.into_inner())
}

fn last_page(response: Value) -> Value {
    let Value::Object(fields) = response else { return response };
    fields.into_iter().filter(|(name, _)| name != "NextMarker").map(|(name, field)| (name, last_page(field))).collect()
}

#[track_caller]
fn assert_excused(found: &BTreeSet<(&str, &str)>, excuses: &[(&str, &[&str], &str)]) {
    let excused = excuses.iter().flat_map(|(owner, names, _)| names.iter().map(|name| (*owner, *name))).collect();
    assert_eq!(found.difference(&excused).collect::<Vec<_>>(), [&("", ""); 0], "these have no excuse");
    assert_eq!(excused.difference(found).collect::<Vec<_>>(), [&("", ""); 0], "these need no excuse");
}

fn description_in_model(kind: &Kind) -> Value {
    if let Some((_, message)) = FROM_STATE.iter().find(|(name, _)| *name == kind.resource_type) {
        return shapes::of_message(message);
    }
    match FROM_TABLES.iter().find(|(name, ..)| *name == kind.resource_type) {
        Some((_, operation, field)) => shapes::of_operation(operation).unwrap()[1][field].take(),
        None => read_from_models(kind).0.pop().unwrap_or(Value::Null),
    }
}

#[test]
fn every_path_of_a_kind_is_in_the_model() {
    let mut unknown = BTreeSet::new();
    for kind in kinds() {
        let description = description_in_model(kind);
        let names = [kind.id, kind.name].into_iter().filter(|field| !description[field].is_string());
        let settings = kind.settings.iter().filter(|setting| !setting.is_used_by(&description));
        unknown.extend(names.chain(settings.map(|setting| setting.path)).map(|path| (kind.resource_type, path)));
    }
    assert_excused(&unknown, BEYOND_MODELS);
}

#[test]
fn every_path_in_tasks_is_in_the_model() {
    let definition = shapes::of_message("ecs.v1.TaskDefinition");
    let starter = json!(["ecs.v1.ServiceRevision", "ecs.v1.TaskVolumeConfiguration"].map(shapes::of_message));
    for declaration in ALL.services().flat_map(|service| service.stored_in_tasks) {
        let (settings, description) = match declaration {
            InTasks::Definition(settings) => (settings, &definition),
            InTasks::Starter(_, settings) => (settings, &starter),
            InTasks::Remark(_) => continue,
        };
        for setting in *settings {
            assert!(setting.is_used_by(description), "{}", setting.path);
        }
    }
}

#[test]
fn every_recorded_kind_is_read_by_a_declaration() {
    let operations: BTreeSet<String> = kinds().flat_map(|kind| read_from_models(kind).1).collect();
    let mut unread = BTreeSet::new();
    for table in ALL.tables() {
        let called = table
            .operations
            .iter()
            .filter(|operation| operations.contains(&format!("{}:{}", table.name, operation.name)));
        let read: BTreeSet<&str> = called.map(|operation| operation.kind).collect();
        // The finding about a recorded resource also covers its parts.
        let is_part = |owner: Option<&str>| owner.is_some_and(|owner| !table.kind(owner).acts);
        let recorded = table.kinds.iter().filter(|kind| !kind.acts && !is_part(kind.of));
        unread.extend(recorded.filter(|kind| !read.contains(kind.name)).map(|kind| (table.name, kind.name)));
    }
    assert_excused(&unread, UNLISTED);
}

#[test]
fn each_kind_is_declared_once() {
    let mut seen = BTreeSet::new();
    for kind in kinds() {
        assert!(seen.insert(kind.resource_type), "{}", kind.resource_type);
    }
}

//! One table of cases from IAM's policy grammar, against every operation that takes a policy.

use std::collections::{BTreeMap, BTreeSet};

use drydock_kit::Query;
use drydock_policy::Grammar::{self, Identity, ImpliedResource, Key, Resource, Trust};
use drydock_services::ALL;
use drydock_state::Command;
use drydock_world::{Request, World, ask, done};
use prost::Message as _;
use prost_types::FileDescriptorSet;
use serde_json::{Value, json};

use super::transcript::TRANSCRIPTS;

const ROOT: &str = "arn:aws:iam::123456789012:root";

/// Each operation with its kind of policy, and the fields that carry the policy, for which `$` stands.
const OPERATIONS: &[(&str, Grammar, &str)] = &[
    ("apigateway:CreateRestApi", ImpliedResource, r#"{"policy": $}"#),
    (
        "apigateway:UpdateRestApi",
        ImpliedResource,
        r#"{"patchOperations": [{"op": "replace", "path": "/policy", "value": $}]}"#,
    ),
    ("dynamodb:CreateTable", Resource, r#"{"ResourcePolicy": $}"#),
    ("dynamodb:PutResourcePolicy", Resource, r#"{"Policy": $}"#),
    ("ec2:CreateVpcEndpoint", ImpliedResource, r#"{"PolicyDocument": $}"#),
    ("ec2:ModifyVpcEndpoint", ImpliedResource, r#"{"PolicyDocument": $}"#),
    ("ecr:PutRegistryPolicy", ImpliedResource, r#"{"policyText": $}"#),
    ("ecr:SetRepositoryPolicy", ImpliedResource, r#"{"policyText": $}"#),
    ("efs:PutFileSystemPolicy", ImpliedResource, r#"{"Policy": $}"#),
    ("events:PutPermission", ImpliedResource, r#"{"Policy": $}"#),
    ("iam:CreatePolicy", Identity, r#"{"PolicyDocument": $}"#),
    ("iam:CreatePolicyVersion", Identity, r#"{"PolicyDocument": $, "SetAsDefault": true}"#),
    ("iam:CreateRole", Trust, r#"{"AssumeRolePolicyDocument": $}"#),
    ("iam:PutGroupPolicy", Identity, r#"{"PolicyDocument": $}"#),
    ("iam:PutRolePolicy", Identity, r#"{"PolicyDocument": $}"#),
    ("iam:PutUserPolicy", Identity, r#"{"PolicyDocument": $}"#),
    ("iam:UpdateAssumeRolePolicy", Trust, r#"{"PolicyDocument": $}"#),
    ("kinesis:PutResourcePolicy", Resource, r#"{"Policy": $}"#),
    ("kms:CreateKey", Key, r#"{"Policy": $}"#),
    ("kms:PutKeyPolicy", Key, r#"{"Policy": $}"#),
    ("kms:ReplicateKey", Key, r#"{"Policy": $}"#),
    ("logs:PutDeliveryDestinationPolicy", ImpliedResource, r#"{"deliveryDestinationPolicy": $}"#),
    ("logs:PutDestinationPolicy", ImpliedResource, r#"{"accessPolicy": $}"#),
    ("logs:PutResourcePolicy", ImpliedResource, r#"{"policyDocument": $}"#),
    ("s3:PutBucketPolicy", Resource, r#"{"Policy": $}"#),
    ("secretsmanager:PutResourcePolicy", Resource, r#"{"SecretId": "key", "ResourcePolicy": $}"#),
    ("sns:CreateTopic", ImpliedResource, r#"{"Attributes": {"Policy": $}}"#),
    ("sns:SetTopicAttributes", ImpliedResource, r#"{"AttributeName": "Policy", "AttributeValue": $}"#),
    ("sqs:CreateQueue", ImpliedResource, r#"{"Attributes": {"Policy": $}}"#),
    ("sqs:SetQueueAttributes", ImpliedResource, r#"{"Attributes": {"Policy": $}}"#),
    ("sts:AssumeRole", Identity, r#"{"RoleArn": "arn:aws:iam::123456789012:role/app", "Policy": $}"#),
    ("sts:GetFederationToken", Identity, r#"{"Name": "ann", "Policy": $}"#),
];

/// The fields that are named like a policy, but don't take IAM's grammar, each with the reason.
const OTHER_FIELDS: &[(&str, &str)] = &[
    ("apigateway:CreateDomainName policy", "it is always refused"),
    ("apigateway:CreateDomainName securityPolicy", "it names versions of TLS"),
    ("apigateway:CreateRestApi securityPolicy", "it names versions of TLS"),
    ("cloudformation:CreateStack StackPolicyBody", "stack policies have their own grammar"),
    ("cloudformation:SetStackPolicy StackPolicyBody", "stack policies have their own grammar"),
    ("cloudformation:UpdateStack StackPolicyBody", "stack policies have their own grammar"),
    ("ecr:PutLifecyclePolicy lifecyclePolicyText", "it expires images"),
    ("elasticloadbalancingv2:CreateListener AlpnPolicy", "it names protocols"),
    ("elasticloadbalancingv2:CreateListener SslPolicy", "it names versions of TLS"),
    ("elasticloadbalancingv2:ModifyListener AlpnPolicy", "it names protocols"),
    ("elasticloadbalancingv2:ModifyListener SslPolicy", "it names versions of TLS"),
    ("logs:PutAccountPolicy policyDocument", "it masks, indexes or forwards events"),
    ("logs:PutDataProtectionPolicy policyDocument", "it masks events"),
    ("logs:PutIndexPolicy policyDocument", "it indexes events"),
    ("secretsmanager:ValidateResourcePolicy ResourcePolicy", "it stores no policy"),
    ("sns:CreateTopic DataProtectionPolicy", "it masks messages"),
    ("sns:PutDataProtectionPolicy DataProtectionPolicy", "it masks messages"),
];

const EVERY_KIND: &[Grammar] = &[Identity, Trust, Resource, ImpliedResource, Key];

/// Changes to a correct statement, in which `null` removes an element, and the kinds of policies that they make incorrect.
const STATEMENTS: &[(&str, &[Grammar])] = &[
    ("{}", &[]),
    (r#"{"Sid": "One", "Effect": "Deny", "Condition": {"ForAnyValue:StringLike": {"aws:TagKeys": ["a*"]}}}"#, &[]),
    (r#"{"Effect": "Alow"}"#, EVERY_KIND),
    (r#"{"Effect": "allow"}"#, EVERY_KIND),
    (r#"{"Effect": null}"#, EVERY_KIND),
    (r#"{"Conditions": {}}"#, EVERY_KIND),
    (r#"{"NotAction": "sts:TagSession"}"#, EVERY_KIND),
    (r#"{"Action": "AssumeRole"}"#, EVERY_KIND),
    (r#"{"Condition": {"StringEqual": {"aws:SourceVpc": "vpc-1"}}}"#, EVERY_KIND),
    (r#"{"Condition": {"StringEquals": "vpc-1"}}"#, EVERY_KIND),
    (r#"{"Principal": {"Role": "app"}}"#, EVERY_KIND),
    (r#"{"Principal": {"AWS": "arn:aws:iam::123456789012:role/*"}}"#, EVERY_KIND),
    (r#"{"Principal": {"Service": "s3.amazonaws.com"}}"#, &[Identity]),
    (r#"{"Principal": null}"#, &[Trust, Resource, ImpliedResource, Key]),
    (r#"{"Action": null}"#, &[Identity, Trust, Resource, ImpliedResource]),
    (r#"{"Resource": null}"#, &[Identity, Resource]),
    (r#"{"Resource": "*"}"#, &[Trust]),
    (r#"{"Sid": "Read all"}"#, &[Identity, Trust]),
];

fn document(grammar: Grammar, changes: &str) -> String {
    let mut statement = json!({ "Effect": "Allow", "Action": "sts:AssumeRole" });
    statement["Principal"] = json!((grammar != Identity).then(|| json!({ "AWS": ROOT })));
    statement["Resource"] = json!((grammar != Trust).then_some("*"));
    let elements = statement.as_object_mut().unwrap();
    elements.extend(serde_json::from_str::<BTreeMap<String, Value>>(changes).unwrap());
    elements.retain(|_, value| !value.is_null());
    json!({ "Version": "2012-10-17", "Statement": [statement] }).to_string()
}

/// Each policy, and whether it is correct.
fn cases(grammar: Grammar) -> Vec<(String, bool)> {
    let correct = document(grammar, "{}");
    let incorrect = [
        correct.replace("2012-10-17", "2012-10-18"),
        correct.replace("\"Version\"", "\"Versions\""),
        correct.replace("\"Effect\"", "\"Effect\":\"Deny\",\"Effect\""),
        r#"{"Version": "2012-10-17", "Statement": []}"#.to_owned(),
        r#"{"Version": "2012-10-17"}"#.to_owned(),
        "{".to_owned(),
    ];
    let changed = STATEMENTS.iter().map(|(changes, kinds)| (document(grammar, changes), !kinds.contains(&grammar)));
    changed.chain(incorrect.map(|policy| (policy, false))).collect()
}

/// A world in which the operation succeeds with this policy, if the policy is correct, and the request.
fn example(operation: &str, fields: &str, policy: &str) -> (World, Value) {
    let mut examples = TRANSCRIPTS.values().flat_map(|transcript| &transcript.examples);
    let (world, mut request) = match examples.find(|example| example.operation == operation) {
        Some(example) => (example.world.clone(), example.request.clone()),
        None => {
            let mut world = crate::world();
            done(&mut world, "secretsmanager:CreateSecret", json!({ "Name": "key" }));
            (world, json!({}))
        }
    };
    let fields: BTreeMap<String, Value> =
        serde_json::from_str(&fields.replace('$', &json!(policy).to_string())).unwrap();
    request.as_object_mut().unwrap().extend(fields);
    (world, request)
}

fn is_accepted(mut world: World, operation: &str, request: &Value) -> bool {
    // STS answers outside the state, so only its restrictions can be asked here.
    if let Some(name) = operation.strip_prefix("sts:") {
        let request = Request::by_name(&ALL, "sts", name, request).unwrap();
        return drydock_requests::restrictions::judge(
            &Query::at(&world.state, &world.scope, world.now),
            &request,
            drydock_requests::restrictions::Sender::Client,
        )
        .is_ok();
    }
    // The example may come from the log of a release, and this write ends the upgrade.
    world.apply(Command::PutSettings(*world.state.settings()));
    ask(&mut world, operation, request).is_ok()
}

#[test]
fn every_operation_refuses_an_incorrect_policy() {
    let mut failures = Vec::new();
    for &(operation, grammar, fields) in OPERATIONS {
        for (policy, is_correct) in cases(grammar) {
            let (world, request) = example(operation, fields, &policy);
            if is_accepted(world, operation, &request) != is_correct {
                failures.push(format!("{operation} {policy}"));
            }
        }
    }
    assert!(failures.is_empty(), "{}", failures.join("\n"));
}

#[test]
fn a_public_principal_is_blocked_wherever_it_stands_in_its_list() {
    let world = &mut crate::world();
    let location = json!({ "LocationConstraint": world.scope.region });
    done(world, "s3:CreateBucket", json!({ "Bucket": "files", "CreateBucketConfiguration": location }));
    for (names, expected) in [(json!(["*", ROOT]), false), (json!([ROOT, "*"]), false), (json!([ROOT]), true)] {
        let policy = document(Resource, &json!({ "Principal": { "AWS": names } }).to_string());
        let request = json!({ "Bucket": "files", "Policy": policy });
        assert_eq!(is_accepted(world.clone(), "s3:PutBucketPolicy", &request), expected, "{names}");
    }
}

/// `PACKAGE:OPERATION FIELD` for each text of a request, from the wires of the tables and the descriptors of the rpcs.
fn text_fields() -> BTreeSet<String> {
    let mut fields = BTreeSet::new();
    for (package, wire) in ALL.wires() {
        let lines: Vec<Vec<&str>> = wire.lines().map(|line| line.split(' ').collect()).collect();
        let structures: BTreeMap<&str, &[&str]> = lines.iter().map(|words| (words[0], &words[1..])).collect();
        for words in lines.iter().filter(|words| words[0] == "operation") {
            let members =
                structures.get(words[2]).copied().into_iter().flatten().filter_map(|member| member.split_once('='));
            for (names, _) in members.filter(|(_, kind)| kind.split('@').next() == Some("s")) {
                fields.insert(format!("{package}:{} {}", words[1], names.split(':').next().unwrap()));
            }
        }
    }
    let files: Vec<_> = ALL.descriptors().flat_map(|bytes| FileDescriptorSet::decode(bytes).unwrap().file).collect();
    let messages: BTreeMap<String, _> = files
        .iter()
        .flat_map(|file| {
            file.message_type.iter().map(move |message| (format!(".{}.{}", file.package(), message.name()), message))
        })
        .collect();
    for file in &files {
        for method in file.service.iter().flat_map(|service| &service.method) {
            let package = file.package().split('.').nth(1).unwrap();
            let members = messages.get(method.input_type()).into_iter().flat_map(|message| &message.field);
            for field in members.filter(|field| field.r#type() == prost_types::field_descriptor_proto::Type::String) {
                fields.insert(format!("{package}:{} {}", method.name(), field.json_name()));
            }
        }
    }
    fields
}

#[test]
fn no_field_that_takes_a_policy_is_left_out() {
    let is_named_like_policy = |field: &String| {
        let name = field.to_lowercase();
        ["policy", "policydocument", "policytext", "policybody"].iter().any(|ending| name.ends_with(ending))
    };
    let is_tested = |field: &String| {
        let (operation, name) = field.split_once(' ').unwrap();
        OPERATIONS.iter().any(|(tested, _, fields)| *tested == operation && fields.contains(&format!("\"{name}\": $")))
    };
    let left_out: Vec<String> =
        text_fields().into_iter().filter(|field| is_named_like_policy(field) && !is_tested(field)).collect();
    let excused: Vec<&str> = OTHER_FIELDS.iter().map(|(field, _)| *field).collect();
    assert_eq!(left_out, excused, "add the operation to OPERATIONS, and give its service a PolicyRule");
}

//! The language of templates: functions, refusals and limits.

use std::collections::BTreeSet;

use drydock_access::local_projects;
use drydock_cloudformation::Template;
use drydock_kit::Call;
use drydock_proto::control::LocalProject;
use drydock_services::ALL;
use drydock_state::Command;
use prost::Message as _;
use serde_json::{Value, json};

use super::{Cloud, output};
use crate::dice::Dice;

const FUNCTIONS: &str = "
Transform: AWS::LanguageExtensions
Parameters:
  Names: {Type: CommaDelimitedList, Default: 'a, b'}
  Stage: {Type: String, Default: prod, AllowedValues: [prod, test]}
  Stored: {Type: 'AWS::SSM::Parameter::Value<String>', Default: /known/stored}
Mappings:
  Sizes: {prod: {count: 3}}
Conditions:
  IsProd: !Equals [!Ref Stage, prod]
  IsNeither: !Not [!Or [!Condition IsProd, !And [!Equals [1, '1'], !Condition IsProd]]]
Resources:
  Absent: {Type: AWS::SQS::Queue, Condition: IsNeither}
  Fn::ForEach::Queues: [Name, !Ref Names, {'Queue${Name}': {Type: AWS::SQS::Queue, Properties: {QueueName: !Sub '${Name}-{{resolve:ssm:/known/end}}'}}}]
Outputs:
  Base64: {Value: !Base64 hello}
  Cidr: {Value: !Join [' ', !Cidr [10.0.0.0/16, 2, 8]]}
  Default: {Value: !FindInMap [Sizes, test, count, {DefaultValue: none}]}
  FindInMap: {Value: !FindInMap [Sizes, !Ref Stage, count]}
  GetAtt: {Value: !GetAtt Queueb.QueueName}
  GetAZs: {Value: !Select [1, !GetAZs '']}
  If: {Value: !If [IsNeither, !Ref Absent, other]}
  Length: {Value: {Fn::Length: !Ref Names}}
  Split: {Value: !Select [2, !Split [':', !GetAtt Queuea.Arn]]}
  Stored: {Value: !Ref Stored}
  Sub: {Value: !Sub ['${AWS::StackName} ${AWS::Region} ${!Kept} ${own} ${Queuea.QueueName}', {own: !Ref AWS::AccountId}]}
  ToJsonString: {Value: {Fn::ToJsonString: {a: [!Ref Stage]}}}
";

/// A cloud that has the stored parameters of [`FUNCTIONS`].
fn with_parameters() -> Cloud {
    let mut cloud = Cloud::new();
    for name in ["stored", "end"] {
        let request = json!({ "Name": format!("/known/{name}"), "Value": name, "Type": "String" });
        drydock_world::done(&mut cloud.world, "ssm:PutParameter", request);
    }
    cloud
}

#[test]
fn functions_have_aws_s_results() {
    let mut cloud = with_parameters();
    let stack = cloud.run("CreateStack", Cloud::request("s", FUNCTIONS, &[]));
    let expected = [
        ("Base64", "aGVsbG8="),
        ("Cidr", "10.0.0.0/24 10.0.1.0/24"),
        ("Default", "none"),
        ("FindInMap", "3"),
        ("GetAtt", "b-end"),
        ("GetAZs", "eu-west-1b"),
        ("If", "other"),
        ("Length", "2"),
        ("Split", "sqs"),
        ("Stored", "stored"),
        ("Sub", "s eu-west-1 ${Kept} 123456789012 a-end"),
        ("ToJsonString", r#"{"a":["prod"]}"#),
    ];
    assert_eq!(expected.map(|(key, _)| (key, output(&stack, key))), expected);
    assert_eq!(cloud.queues(), ["a-end", "b-end"]);
}

#[test]
fn a_wrong_template_is_refused_with_its_line_before_anything_is_created() {
    let queue = "Resources:\n  A:\n    Type: AWS::SQS::Queue\n";
    let cases = [
        ("  B:\n    Type: AWS::Glue::Job\n", "Unrecognized resource types: [AWS::Glue::Job]", 4),
        ("    Properties:\n      QueueName: !Ref Nobody\n", "Unresolved resource dependencies [Nobody]", 5),
        ("Outputs:\n  B:\n    Value: !Ref Nobody\n", "[Nobody] in the Outputs block", 6),
        (
            "    DependsOn: B\n  B:\n    Type: AWS::SQS::Queue\n    DependsOn: A\n",
            "Circular dependency between resources: [A, B]",
            2,
        ),
        ("    Condition: Nope\n", "Nope", 4),
        ("    Colour: red\n", "Invalid template resource property 'Colour'", 4),
        ("Outputs:\n  O:\n    Value: !GetAtt A.Colour\n", "Colour", 6),
        ("Transform: Company::Macro\n", "doesn't support the transform", 4),
    ];
    let mut cloud = Cloud::new();
    let entries = cloud.world.log.len();
    for (more, text, line) in cases {
        let refusal = cloud.explained_refusal(&format!("{queue}{more}"));
        assert!(
            refusal.starts_with("ValidationError")
                && refusal.contains(text)
                && refusal.ends_with(&format!("(line {line})")),
            "{refusal}"
        );
    }
    let refusal = cloud.ask("CreateStack", Cloud::request("s", FUNCTIONS, &[("Stage", "other")])).unwrap_err();
    assert!(refusal.contains("Stage") && refusal.contains("AllowedValues"), "{refusal}");
    assert_eq!(cloud.world.log.len(), entries);
}

fn chain(count: usize) -> String {
    let resource = |at: usize| {
        (
            format!("R{at}"),
            json!({ "Type": "AWS::CloudFormation::WaitConditionHandle", "DependsOn": Vec::from_iter(at.checked_sub(1).map(|at| format!("R{at}"))) }),
        )
    };
    json!({ "Resources": (0..count).map(resource).collect::<Value>() }).to_string()
}

#[test]
fn oversized_deep_and_exploding_templates_are_refused() {
    let with = |value: &str| format!("Resources: {{A: {{Type: AWS::SQS::Queue, Properties: {{QueueName: {value}}}}}}}");
    let aliases = (1..40).map(|at| format!("  a{at}: &a{at} [*a{0}, *a{0}]\n", at - 1)).collect::<Vec<_>>().concat();
    let doubling = (0..40).fold("x".to_owned(), |inner, _| format!("{{'Fn::Sub': ['${{a}}${{a}}', {{a: {inner}}}]}}"));
    let conditions = "Conditions: {A: !Not [!Condition B], B: !Not [!Condition A]}\n";
    let bodies = [
        chain(501),
        with(&"x".repeat(1_100_000)),
        with(&format!("{}{}", "[".repeat(100_000), "]".repeat(100_000))),
        format!("Metadata:\n  a0: &a0 x\n{aliases}{}", with("a")),
        with(&doubling),
        format!("{conditions}{}", with("a")),
    ];
    let mut cloud = Cloud::new();
    for body in bodies {
        let refusal = cloud.ask("CreateStack", Cloud::request("s", &body, &[])).expect_err(&body[..80]);
        assert!(refusal.starts_with("ValidationError") && refusal.len() < 2_000, "{refusal:.300}");
    }
}

#[test]
fn the_log_grows_linearly_up_to_500_resources() {
    let bytes = [50, 500].map(|count| {
        let mut cloud = Cloud::new();
        assert_eq!(cloud.run("CreateStack", Cloud::request("s", &chain(count), &[]))["StackStatus"], "CREATE_COMPLETE");
        cloud.world.log.concat().len()
    });
    assert!(bytes[1] < 12 * bytes[0], "{bytes:?}");
}

#[test]
fn damaged_templates_never_panic() {
    const PARTS: [&str; 12] = ["", "[", "]", "{", "}", "!Ref ", "!If ", "-1", "${", "é", ", ", "\n"];
    let (mut dice, mut cloud, mut accepted) = (Dice(55), with_parameters(), 0);
    for round in 0..400 {
        let mut body = FUNCTIONS.to_owned();
        let start = dice.below(body.len() - 8);
        body.replace_range(start..start + dice.below(8), PARTS[dice.below(PARTS.len())]);
        drop(Template::parse(&body).and_then(|template| template.validate()));
        let mut request = Cloud::request(&format!("s{round}"), &body, &[]);
        (request["ChangeSetName"], request["ChangeSetType"]) = ("c".into(), "CREATE".into());
        accepted += usize::from(cloud.ask("CreateChangeSet", request).is_ok());
    }
    assert!((20..380).contains(&accepted), "{accepted}");
}

#[test]
fn every_type_has_a_schema_and_a_resource_in_the_template_of_all_types() {
    let (schemas, template) = (
        include_str!("../../../cloudformation/src/schemas.txt"),
        include_str!("../../../../../tests/templates/every-type.yaml"),
    );
    let root = Template::parse(template).unwrap().root;
    for kind in ALL.services().flat_map(|service| service.resource_types).flat_map(|types| types.iter()) {
        // A custom resource needs a provider, so it has its own tests.
        assert!(
            kind.name.ends_with("::CustomResource")
                || root["Resources"].as_object().unwrap().values().any(|one| one["Type"] == kind.name),
            "every-type.yaml lacks {}",
            kind.name
        );
        let has_schema = schemas.contains(&format!("\n{} ", kind.name))
            || kind.name.starts_with("Custom::")
            || ["AWS::CDK::Metadata", "AWS::CloudFormation::CustomResource"].contains(&kind.name);
        assert!(has_schema, "run proto/from_cfn_schemas.py for {}", kind.name);
    }
}

#[test]
fn the_numbers_of_a_policy_need_no_quotes() {
    let template = "
Mappings: { Accounts: { Logs: { Id: 111122223333 } } }
Resources:
  Role:
    Type: AWS::IAM::Role
    Properties:
      RoleName: reader
      AssumeRolePolicyDocument:
        Statement:
          - { Sid: 1, Effect: Allow, Action: sts:AssumeRole, Principal: { AWS: [!FindInMap [Accounts, Logs, Id], 444455556666] } }
";
    let mut cloud = Cloud::new();
    let stack = cloud.run("CreateStack", Cloud::request("s", template, &[]));
    assert_eq!(stack["StackStatus"], "CREATE_COMPLETE", "{:?}", cloud.events(&stack["StackId"]));
    let role = drydock_world::done(&mut cloud.world, "iam:GetRole", json!({ "RoleName": "reader" })).to_string();
    assert!(role.contains("111122223333") && role.contains("444455556666"), "{role}");
}

#[test]
fn only_stacks_and_deploying_projects_may_subscribe_a_function_that_exists_elsewhere() {
    let mut cloud = Cloud::new();
    let (region, account) = (&cloud.world.scope.region, &cloud.world.scope.account);
    let function = format!("arn:aws:lambda:{region}:{account}:function:forwarder");
    let filter = json!({ "LogGroupName": { "Ref": "Group" }, "FilterPattern": "", "DestinationArn": function });
    let template = json!({ "Resources": {
        "Group": { "Type": "AWS::Logs::LogGroup", "Properties": { "LogGroupName": "app" } },
        "Filter": { "Type": "AWS::Logs::SubscriptionFilter", "Properties": filter },
    } });
    let stack = cloud.run("CreateStack", Cloud::request("s", &template.to_string(), &[]));
    assert_eq!(stack["StackStatus"], "CREATE_COMPLETE", "{:?}", cloud.events(&stack["StackId"]));

    let request = json!({ "logGroupName": "app", "filterName": "b", "filterPattern": "", "destinationArn": function });
    for is_deploying in [false, true] {
        let project = LocalProject { name: "shop".into(), is_deploying, ..Default::default() }.encode_to_vec();
        cloud.world.apply(Command::Call(Call { operation: local_projects::PUT.into(), request: project }));
        let result = drydock_world::ask(&mut cloud.world, "logs:PutSubscriptionFilter", &request);
        assert_eq!(result.is_ok(), is_deploying, "{result:?}");
    }
}

#[test]
fn the_manual_lists_exactly_the_types_that_exist() {
    let path = concat!(env!("CARGO_MANIFEST_DIR"), "/../../../docs/guides/cloudformation.md");
    let page = std::fs::read_to_string(path).unwrap();
    let rows = page.lines().filter_map(|line| line.strip_prefix("| `")?.split_once("` | "));
    let listed: BTreeSet<String> = rows
        .filter(|(service, _)| *service != "AWS::")
        .flat_map(|(service, types)| {
            types.trim_end_matches(" |").split(", ").map(move |name| format!("AWS::{service}::{name}"))
        })
        .collect();
    let kinds = ALL.services().flat_map(|service| service.resource_types).flat_map(|types| types.iter());
    let known: BTreeSet<String> =
        kinds.map(|kind| kind.name.to_owned()).filter(|name| name.starts_with("AWS::")).collect();
    assert_eq!(Vec::from_iter(listed.symmetric_difference(&known)), [""; 0]);
}

/// A stack stores these lines in the reasons of its failures, so old logs need them as they were.
#[test]
fn a_template_that_is_no_yaml_without_its_tabs_has_no_lines() {
    let json =
        |text: &str| format!("{{\"Description\": \"{text}\",\n\t\"Resources\": {{\"A\": {{\"Type\": \"A\"}}}}}}");
    let yaml = "Description: |\n  \tfirst\n  second\nResources: {A: {Type: A}}".to_owned();
    for (text, expected) in [(json("\\ud83d\\ude00"), Some(2)), (json("\u{80}"), None), (yaml, None)] {
        assert_eq!(Template::parse(&text).unwrap().line_of(&["Resources".into(), "A".into()]), expected, "{text}");
    }
}

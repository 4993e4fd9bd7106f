//! A deployment without a cluster carries on after problems, and blames a template only for its own mistakes.

use drydock_check::offline::{Names, Stack, likely_scope};
use drydock_check::{Finding, is_failure};
use serde_json::{Value, json};

use crate::support::{Deployed, SHOP, deploy, deploy_with, findings, stack};
use crate::templates::verdicts;

#[track_caller]
fn assert_says(findings: &[Finding], words: &str) {
    let mut sentences = findings.iter().flat_map(|finding| finding.evidence.iter().chain([&finding.cause]));
    assert!(sentences.any(|sentence| sentence.contains(words)), "{words}: {findings:#?}");
}

#[test]
fn a_correct_stack_is_created_in_full() {
    let mut deployed = deploy(SHOP);
    assert_eq!(deployed.stacks()[0].resources.len(), stack()["Resources"].as_object().unwrap().len());
    assert_eq!(verdicts(&deployed.findings()), [""; 0]);
    let services = deployed.call("ecs:ListServices", json!({ "cluster": "shop" }));
    assert_eq!(services["serviceArns"], json!([deployed.id("Service")]));
    let sentence = format!(
        "Let {} read {}:token:: in {}.",
        deployed.id("ExecutionRole"),
        deployed.id("Secret"),
        deployed.id("Private")
    );
    assert_eq!(Names::of(&deployed).readable(&sentence), "Let ExecutionRole read ${Secret}:token:: in Private.");
}

#[test]
fn a_refusal_of_aws_is_one_failing_finding() {
    for (right, wrong, resource, words) in [
        ("Memory: \"512\"", "Memory: \"8192\"", "Definition", "Fargate"),
        ("10.145.2.0/24", "10.145.1.0/25", "PublicB", "conflicts"),
        ("ContainerName: app", "ContainerName: web", "Service", "container web"),
        ("      GroupDescription: tasks\n", "", "TaskGroup", "GroupDescription is missing"),
        ("policy/service-role/", "policy/", "ExecutionRole", "not attachable"),
        ("!Ref Nat }", "!Ref Nut }", "ToNat", "[Nut]"),
        ("Subnets: [!Ref Private]", "Subnets: !Ref Private", "Service", "expected a list"),
        ("Gateway: { Type", "Gateway: { DependsOn: Attachment, Type", "Address", "Circular"),
    ] {
        let found = deploy(&SHOP.replace(right, wrong)).findings();
        assert_eq!(verdicts(&found), [format!("WouldFailOnAws invalid-resource {resource}")], "{found:#?}");
        assert_says(&found, words);
    }
}

#[test]
fn a_check_goes_on_after_a_mistake() {
    let text = SHOP.replace("Memory: \"512\"", "Memory: \"8192\"").replace("10.145.2.0/24", "10.9.2.0/24");
    assert_eq!(verdicts(&deploy(&text).findings()).len(), 2);
}

#[test]
fn a_refused_setting_of_a_container_hides_no_other_mistake() {
    let mistakes = [
        ("Memory: \"512\"", "Memory: \"8192\"", "8192 memory"),
        ("Name: http, ContainerPort", "Name: http, HostPort: 80, ContainerPort", "host ports"),
        ("awslogs-stream-prefix: web", "mode: non-blocking", "awslogs-stream-prefix"),
        ("FromPort: 8080, ToPort: 8080", "FromPort: 81, ToPort: 81", "ingress rule"),
        ("ecs-tasks.amazonaws", "ecs.amazonaws", "trust policy"),
    ];
    let template = mistakes.iter().fold(SHOP.to_owned(), |template, (right, wrong, _)| template.replace(right, wrong));
    let failures: Vec<Finding> = deploy(&template).findings().into_iter().filter(is_failure).collect();
    assert_eq!(failures.len(), mistakes.len(), "{failures:#?}");
    mistakes.iter().for_each(|(.., words)| assert_says(&failures, words));

    let template = template.replace("      ExecutionRoleArn: !GetAtt ExecutionRole.Arn\n", "");
    let failures: Vec<Finding> = deploy(&template).findings().into_iter().filter(is_failure).collect();
    ["executionRoleArn", "8192 memory", "ingress rule"].iter().for_each(|words| assert_says(&failures, words));
}

/// The JSON pointers of a value and of all values in it, without the insides of functions.
fn pointers(value: &Value, pointer: String) -> Vec<String> {
    let inner: Vec<(String, &Value)> = match value {
        Value::Object(fields) => fields.iter().map(|(name, field)| (name.clone(), field)).collect(),
        Value::Array(list) => list.iter().enumerate().map(|(index, item)| (index.to_string(), item)).collect(),
        _ => Vec::new(),
    };
    let inner = inner.into_iter().filter(|(step, _)| step != "Ref" && !step.starts_with("Fn::"));
    inner.flat_map(|(step, value)| pointers(value, format!("{pointer}/{step}"))).chain([pointer.clone()]).collect()
}

#[test]
#[ignore = "full"]
fn no_unknown_value_causes_a_failure() {
    let mut alarms = Vec::new();
    let correct = stack();
    for pointer in pointers(&correct, String::new()).iter().filter(|pointer| pointer.contains("/Properties/")) {
        let mut template = correct.clone();
        // An import can't stand for a resource of the same stack, so such a change would be a true mistake.
        let value = correct.pointer(pointer).unwrap().to_string();
        if value.contains("\"Ref\"") && !pointer.contains("/Service/") && !pointer.contains("/Definition/") {
            continue;
        }
        *template.pointer_mut(pointer).unwrap() = json!({ "Fn::ImportValue": "elsewhere" });
        let found = findings(&template);
        assert_says(&found, "exports: elsewhere");
        alarms.extend(
            found.iter().filter(|finding| is_failure(finding)).map(|finding| format!("{pointer}: {}", finding.cause)),
        );
    }
    assert!(alarms.is_empty(), "{alarms:#?}");
}

#[test]
fn no_custom_or_conditional_resource_causes_a_failure() {
    let mut correct = stack();
    correct["Parameters"] = json!({ "Mode": { "Type": "String", "AllowedValues": ["on", "off"] } });
    correct["Conditions"] = json!({ "IsOn": { "Fn::Equals": [{ "Ref": "Mode" }, "on"] } });
    let mut alarms = Vec::new();
    for name in correct["Resources"].as_object().unwrap().keys() {
        for (field, value) in [("Type", "Custom::Thing"), ("Condition", "IsOn")] {
            let mut template = correct.clone();
            template["Resources"][name][field] = value.into();
            alarms.extend(
                findings(&template)
                    .into_iter()
                    .filter(is_failure)
                    .map(|finding| format!("{name} {field}: {}", finding.cause)),
            );
        }
    }
    assert!(alarms.is_empty(), "{alarms:#?}");
}

#[test]
fn a_service_in_unknown_surroundings_is_still_examined() {
    let mut template = stack();
    let service = &mut template["Resources"]["Service"]["Properties"];
    service["Cluster"] = json!({ "Fn::ImportValue": "cluster" });
    service["LoadBalancers"][0]["TargetGroupArn"] = json!({ "Fn::ImportValue": "targets" });
    service["NetworkConfiguration"]["AwsvpcConfiguration"]["Subnets"] =
        json!({ "Fn::Split": [",", "{{resolve:ssm:subnet}}"] });
    template["Resources"]["TaskGroup"]["Properties"]["VpcId"] = "vpc-0123456789abcdef0".into();
    let deployed = deploy(&template.to_string());
    assert_eq!(deployed.account().workloads().unwrap().len(), 1, "{:#?}", deployed.findings());
    assert_eq!(verdicts(&deployed.findings()), [""; 0]);
    assert_says(&deployed.findings(), "The cluster ${cluster} isn't part of the template.");

    template["Resources"]["ExecutionRole"]["Properties"]["Policies"] = json!([]);
    let failures = verdicts(&findings(&template));
    assert!(matches!(&failures[..], [only] if only.ends_with(" ExecutionRole")), "{failures:?}");
}

#[test]
fn an_unknown_value_hides_no_unrelated_mistake() {
    let header = "Parameters: { Open: { Type: String } }\nConditions: { IsSet: !Equals [!Ref Open, a] }\n";
    let trust = ("ecs-tasks.amazonaws", "ecs.amazonaws");
    let route = ("0.0.0.0/0, NatGatewayId", "192.168.0.0/16, NatGatewayId");
    for (known, unknown, (right, wrong), resource) in [
        ("[!Ref Private]", "!If [IsSet, [!Ref Open], [!Ref Private]]", trust, "ExecutionRole"),
        (
            "      ManagedPolicyArns",
            "      RoleName: !Sub ${Open}-run\n      ManagedPolicyArns",
            trust,
            "ExecutionRole",
        ),
        ("3.0/24, AvailabilityZone: us-east-1a", "3.0/24, AvailabilityZone: !Ref Open", route, "PrivateRoutes"),
    ] {
        let template = format!("{header}{}", SHOP.replace(known, unknown));
        assert_eq!(verdicts(&deploy(&template).findings()), [""; 0], "{unknown}");
        let found = deploy(&template.replace(right, wrong)).findings();
        assert!(matches!(&verdicts(&found)[..], [only] if only.ends_with(resource)), "{unknown}: {found:#?}");
    }
}

#[test]
fn what_only_drydock_lacks_is_not_checked() {
    let mut template = stack();
    template["Transform"] = "AWS::Serverless-2016-10-31".into();
    template["Globals"] = json!({});
    template["Outputs"]["Role"] = json!({ "Value": { "Fn::GetAtt": "HandlerRole.Arn" } });
    let resources = &mut template["Resources"];
    resources["Handler"] =
        json!({ "Type": "AWS::Serverless::Function", "Properties": { "CapacityProviderConfig": {} } });
    resources["Logs"]["Properties"] = json!({ "Novelty": true });
    resources["Service"]["Properties"]["VpcLatticeConfigurations"] =
        json!([{ "PortName": "http", "RoleArn": "a", "TargetGroupArn": "b" }]);
    let deployed = deploy(&template.to_string());
    let found = deployed.findings();
    assert_eq!(verdicts(&found), [""; 0]);
    for words in ["transform AWS::Serverless", "type AWS::Serverless::Function", "Novelty", "VPC Lattice"] {
        assert_says(&found, words);
    }
    assert!(deployed.id("Service").ends_with("/web"));
}

#[test]
fn values_pass_through_nested_stacks_and_exports() {
    let child = "Parameters: { Range: { Type: String } }
Resources: { Vpc: { Type: AWS::EC2::VPC, Properties: { CidrBlock: !Ref Range } } }
Outputs: { Id: { Value: !Ref Vpc } }";
    let parent = "Resources:
  Child: { Type: AWS::CloudFormation::Stack, Properties: { TemplateURL: child.yaml, Parameters: { Range: 10.1.0.0/16 } } }
Outputs: { Id: { Value: !GetAtt Child.Outputs.Id, Export: { Name: vpc } } }";
    let user = "Resources: { Part: { Type: AWS::EC2::Subnet, Properties: { VpcId: !ImportValue vpc, CidrBlock: 10.2.0.0/24 } } }";
    let mut deployed = Deployed::empty();
    for (name, template) in [("base", parent), ("user", user)] {
        let files = [("child.yaml".into(), child.into())].into();
        deployed.deploy(&Stack { name: name.into(), template: template.into(), files, ..Stack::default() }).unwrap();
    }
    assert_eq!(verdicts(&deployed.findings()), ["WouldFailOnAws invalid-resource Part"]);
}

#[test]
fn a_template_that_nests_itself_ends() {
    let template = "Resources: { Again: { Type: AWS::CloudFormation::Stack, Properties: { TemplateURL: self } } }";
    let files = [("self".into(), template.into())].into();
    let mut deployed = Deployed::empty();
    deployed.deploy(&Stack { name: "loop".into(), template: template.into(), files, ..Stack::default() }).unwrap();
    assert_says(&deployed.findings(), "levels of nested stacks");
}

#[test]
fn a_refusal_hides_secret_values() {
    let template = "Parameters: { Range: { Type: String, NoEcho: true } }
Resources: { Vpc: { Type: AWS::EC2::VPC, Properties: { CidrBlock: !Ref Range } } }";
    let found = deploy_with(template, &[("Range", "hunter2")]).findings();
    assert_says(&found, "****");
    assert!(!format!("{found:?}").contains("hunter2"));

    let template = SHOP.replace("${Secret}:token::", "{{resolve:secretsmanager:${Secret}:SecretString:token}}");
    let found = deploy(&template).findings();
    assert!(!found.is_empty() && !format!("{found:?}").contains("made-up"), "{found:#?}");
}

#[test]
fn a_template_is_checked_where_it_was_written_for() {
    let template = SHOP.replace("us-east-1", "ap-southeast-2").replace("${AWS::AccountId}", "444455556666");
    let scope = likely_scope(&Stack { template, ..Stack::default() }, Deployed::empty().scope.clone());
    assert_eq!([scope.region, scope.account], ["ap-southeast-2", "444455556666"]);
}

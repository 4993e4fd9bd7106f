//! Doubt follows properties, and a template's services say in which respects they were judged.

use drydock_check::offline::{Outside, Stack};

use crate::projects::missing;
use crate::support::{Deployed, SHOP, deploy};
use crate::templates::verdicts;

const HEADER: &str = "Parameters: { Open: { Type: String } }\nConditions: { IsSet: !Equals [!Ref Open, a] }\n";
const MEMORY: (&str, &str) = ("Memory: \"512\"", "Memory: !If [IsSet, \"1024\", \"512\"]");
const VARIABLE: (&str, &str) =
    ("          Secrets:", "          Environment: [{ Name: A, Value: !If [IsSet, a, b] }]\n          Secrets:");
const IMPORTED_GROUP: (&str, &str) =
    ("8080, TargetGroupArn: !Ref Targets", "8080, TargetGroupArn: !ImportValue targets");
const SCALING: &str = "  Scaling:
    Type: AWS::ApplicationAutoScaling::ScalingPolicy
    Properties: { PolicyName: a, PolicyType: StepScaling, ResourceId: !Sub 'service/${Cluster}/${Service.Name}' }
    Condition: IsSet
Outputs:";

fn changed(changes: &[(&str, &str)]) -> String {
    changes.iter().fold(format!("{HEADER}{SHOP}"), |template, (old, new)| {
        assert!(template.contains(old), "{old}");
        template.replace(old, new)
    })
}

#[test]
fn a_doubt_hides_only_the_findings_of_the_models_that_read_its_property() {
    let secret = ("secretsmanager:GetSecretValue", "secretsmanager:DescribeSecret");
    let ingress = ("FromPort: 8080, ToPort: 8080", "FromPort: 81, ToPort: 81");
    for (doubt, expected) in [
        (MEMORY, [true, true]),
        (("DesiredCount: 1", "DesiredCount: !If [IsSet, 2, 1]"), [true, true]),
        (("InitProcessEnabled: true", "InitProcessEnabled: !Ref Open"), [true, true]),
        (("LogGroup }", "LogGroup, Properties: { RetentionInDays: !If [IsSet, 7, 1] } }"), [true, true]),
        (("GroupDescription: tasks", "GroupDescription: !If [IsSet, a, b]"), [true, true]),
        (
            ("      ManagedPolicyArns", "      Tags: [{ Key: a, Value: !If [IsSet, a, b] }]\n      ManagedPolicyArns"),
            [true, true],
        ),
        (("Name: http, ContainerPort: 8080", "Name: http, ContainerPort: !If [IsSet, 80, 8080]"), [true, false]),
        (("Resource: !Ref Secret", "Resource: !If [IsSet, '*', !Ref Secret]"), [false, true]),
        (("!GetAtt ExecutionRole.Arn", "!If [IsSet, !Ref Open, !GetAtt ExecutionRole.Arn]"), [false, true]),
        (("  Definition:\n", "  Definition:\n    Metadata: { a: !If [IsSet, a, b] }\n"), [true, true]),
    ] {
        let found = verdicts(&deploy(&changed(&[doubt, secret, ingress])).findings());
        let blames = |resource: &str| found.iter().any(|verdict| verdict.ends_with(resource));
        assert_eq!(["ExecutionRole", "TaskGroup"].map(blames), expected, "{doubt:?}: {found:?}");
    }
}

#[test]
fn a_service_names_the_facts_that_it_lacks() {
    let outside =
        "TargetGroupArn: 'arn:aws:elasticloadbalancing:us-east-1:123456789012:targetgroup/web/0123456789abcdef'";
    let cases: [((&str, &str), &[&str]); 12] = [
        (VARIABLE, &[]),
        (("Outputs:", SCALING), &[]),
        (IMPORTED_GROUP, &["Network: the import targets"]),
        (
            ("TargetGroupArn: !Ref Targets }]\nOutputs", &format!("{outside} }}]\nOutputs")),
            &["Network: the target group web"],
        ),
        (
            ("LoadBalancerArn: !Ref Balancer", "LoadBalancerArn: !ImportValue shared"),
            &["Network: Listener, which wasn't created", "Network: the import shared"],
        ),
        (("web:1", "web:2"), &[]),
        (MEMORY, &["Configuration: the condition IsSet"]),
        (("[!Ref Private]", "[!ImportValue private]"), &["Network: the import private"]),
        (
            ("[!Ref Private]", "[subnet-0123456789abcdef0]"),
            &["Network: the details of subnet subnet-0123456789abcdef0"],
        ),
        (("!GetAtt ExecutionRole.Arn", "!Ref Open"), &["Permissions: the parameter Open"]),
        (("Resource: !Ref Secret", "Resource: !If [IsSet, '*', !Ref Secret]"), &["Permissions: the condition IsSet"]),
        (
            ("  Service:\n", "  Service:\n    Condition: IsSet\n"),
            &["Configuration: the condition IsSet", "Permissions: the condition IsSet", "Network: the condition IsSet"],
        ),
    ];
    for (change, expected) in cases {
        let (findings, services) = deploy(&changed(&[change])).examine();
        let [service] = &services[..] else { panic!("{services:#?}") };
        assert_eq!(missing(service), expected, "{change:?}: {findings:#?}");
        let is_missing = |respect| service.missing_facts.iter().any(|fact| fact.respect == respect);
        assert!((1..=3).all(|respect| service.judged.contains(&respect) != is_missing(respect)), "{service:?}");
        assert_eq!(verdicts(&findings), [""; 0], "{change:?}");
        assert_eq!(service.service.as_ref().unwrap().logical_id, "Service");
    }
}

#[test]
fn a_refusal_counts_unless_a_doubt_concerns_the_refused_part() {
    let port = ("ContainerName: app, ContainerPort: 8080", "ContainerName: app, ContainerPort: 3000");
    let count = ("DesiredCount: 1", "DesiredCount: !If [IsSet, 2, 1]");
    let mapping = ("Name: http, ContainerPort: 8080", "Name: http, ContainerPort: !If [IsSet, 3000, 8080]");
    let listener = ("LoadBalancerArn: !Ref Balancer", "LoadBalancerArn: !ImportValue shared");
    let size = ("Cpu: \"256\"", "Cpu: \"4096\"");
    for (doubt, mistake, expected) in [
        (MEMORY, port, Some("Service")),
        (count, port, Some("Service")),
        (IMPORTED_GROUP, port, Some("Service")),
        (listener, port, Some("Service")),
        (mapping, port, None),
        (VARIABLE, size, Some("Definition")),
        (MEMORY, size, None),
    ] {
        let found = deploy(&changed(&[doubt, mistake])).findings();
        let expected = Vec::from_iter(expected.map(|name| format!("WouldFailOnAws invalid-resource {name}")));
        assert_eq!(verdicts(&found), expected, "{doubt:?}: {found:#?}");
    }
}

#[test]
fn a_doubt_about_a_log_group_does_not_excuse_a_role() {
    let filter = "  Filter:
    Type: AWS::Logs::SubscriptionFilter
    Properties: { LogGroupName: !Ref Logs, FilterPattern: '', DestinationArn: !Ref Open }
    Condition: IsSet
Outputs:";
    let template = changed(&[
        ("Outputs:", filter),
        ("service-role/AmazonECSTaskExecutionRolePolicy", "AmazonEC2ContainerRegistryReadOnly"),
        ("awslogs-stream-prefix: web", "awslogs-stream-prefix: !Sub 'web-${Open}'"),
    ]);
    let found = deploy(&template).findings();
    assert_eq!(verdicts(&found), ["WouldFailOnAws missing-permission ExecutionRole"], "{found:#?}");
}

#[test]
fn a_project_can_give_and_name_the_values_from_outside() {
    let subnet = "subnet-f0ff11fe012345678";
    let mut deployed = Deployed::empty();
    deployed.learn(&Outside {
        given: [("import.memory", "512"), ("ssm./port", "81")].map(|(name, value)| (name.into(), value.into())).into(),
        invented: [(subnet.into(), "lookup.vpc".into())].into(),
        ..Outside::default()
    });
    let template = changed(&[
        ("Memory: \"512\"", "Memory: !ImportValue memory"),
        ("FromPort: 8080, ToPort: 8080", "FromPort: 81, ToPort: '{{resolve:ssm:/port}}'"),
        ("[!Ref Private]", &format!("[{subnet}]")),
    ]);
    deployed.deploy(&Stack { name: "shop".into(), template, ..Stack::default() }).unwrap();
    let (findings, services) = deployed.examine();
    assert_eq!(verdicts(&findings), ["WouldFailOnAws missing-ingress-rule TaskGroup"], "{findings:#?}");
    assert_eq!(missing(&services[0]), ["Network: the result of lookup.vpc"]);
}

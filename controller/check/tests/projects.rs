//! A cluster's findings, as the facts of its projects weigh and place them.

use drydock_access::facts::{self, ProjectFactsRow};
use drydock_access::local_projects;
use drydock_check::offline::{Blame, refusal_findings};
use drydock_check::{Account, Finding, FindingResource, Verdict, is_failure, projects};
use drydock_kit::{Call, Query, State};
use drydock_proto::control::{
    DeclaredResource, Doubt, DoubtfulResource, LocalProject, ProjectFacts, Respect, ServiceCoverage,
};
use drydock_requests::DryRun;
use drydock_state::Command;
use drydock_world::{World, done};
use prost::Message as _;
use serde_json::json;

use crate::support::{Deployed, SHOP, deploy};

const NO_INGRESS: (&str, &str) = ("FromPort: 8080, ToPort: 8080", "FromPort: 81, ToPort: 81");
const NO_SECRET: (&str, &str) = ("secretsmanager:GetSecretValue", "sqs:SendMessage");

fn shop((right, wrong): (&str, &str)) -> Deployed {
    deploy(&SHOP.replace(right, wrong))
}

fn with_facts(deployed: &Deployed, facts: ProjectFacts) -> State {
    let mut state = deployed.state.clone();
    let project = LocalProject { name: "shop".into(), ..LocalProject::default() }.encode_to_vec();
    let row = ProjectFactsRow { project: "shop".into(), facts: Some(facts), sealed_values: Vec::new() }.encode_to_vec();
    for (operation, request) in [(local_projects::PUT, project), (facts::PUT, row)] {
        let mut run = DryRun { state: &mut state, scope: &deployed.scope, now: deployed.state.now() };
        run.apply(Command::Call(Call { operation: operation.into(), request })).unwrap();
    }
    state
}

fn check(deployed: &Deployed, facts: ProjectFacts) -> (Vec<Finding>, ServiceCoverage) {
    let state = with_facts(deployed, facts);
    let account = Account::of_configuration(Query::new(&state, &deployed.scope), None);
    let report = drydock_check::examine(&account);
    let service = drydock_check::coverage(&account, report.findings()).remove(0);
    (projects::conclude(&account, report), service)
}

fn ids(deployed: &Deployed, logical_id: &str) -> Vec<String> {
    deployed.stacks()[0].resources[logical_id].ids()
}

fn doubting(ids: Vec<String>, doubt: Doubt, respects: &[Respect]) -> ProjectFacts {
    let respects = respects.iter().map(|&respect| respect.into()).collect();
    let resource = DoubtfulResource { ids, doubt: doubt.into(), source: "the variable x".into(), respects };
    ProjectFacts { doubts: vec![resource], ..ProjectFacts::default() }
}

/// Each missing fact with its respect.
pub(crate) fn missing(service: &ServiceCoverage) -> Vec<String> {
    service.missing_facts.iter().map(|fact| format!("{:?}: {}", fact.respect(), fact.name)).collect()
}

#[test]
fn a_stand_in_causes_neither_a_failure_nor_a_pass() {
    for (mistake, stand_in, respect) in [
        (NO_INGRESS, "TaskGroup", "Network"),
        (("0.0.0.0/0, NatGatewayId", "192.168.0.0/16, NatGatewayId"), "Private", "Network"),
        (NO_SECRET, "ExecutionRole", "Permissions"),
        (("ecs-tasks.amazonaws", "ecs.amazonaws"), "ExecutionRole", "Permissions"),
    ] {
        let broken = shop(mistake);
        assert!(check(&broken, ProjectFacts::default()).0.iter().any(is_failure), "{mistake:?}");
        for deployed in [broken, deploy(SHOP)] {
            let (findings, service) = check(&deployed, doubting(ids(&deployed, stand_in), Doubt::StandIn, &[]));
            assert!(!findings.iter().any(is_failure), "{stand_in}: {findings:#?}");
            let is_about_it =
                |finding: &Finding| ids(&deployed, stand_in).contains(&finding.resource.as_ref().unwrap().id);
            assert!(!findings.iter().any(is_about_it), "{stand_in}: {findings:#?}");
            assert_eq!(missing(&service), [format!("{respect}: the variable x")], "{stand_in}");
        }
    }
}

#[test]
fn a_connection_from_an_invented_load_balancer_is_undecided() {
    let deployed = shop(NO_INGRESS);
    let (findings, service) = check(&deployed, doubting(ids(&deployed, "Balancer"), Doubt::StandIn, &[]));
    assert!(!findings.iter().any(is_failure), "{findings:#?}");
    assert_eq!(Vec::from_iter(service.judged()), [Respect::Configuration, Respect::Permissions]);
}

#[test]
fn a_role_fails_for_an_invented_secret_only_if_it_may_read_none() {
    let other = ("Resource: !Ref Secret", "Resource: 'arn:aws:secretsmanager:*:*:secret:live/*'");
    for (mistake, fails) in [(other, false), (NO_SECRET, true)] {
        let deployed = shop(mistake);
        let (findings, service) = check(&deployed, doubting(ids(&deployed, "Secret"), Doubt::StandIn, &[]));
        assert_eq!(findings.iter().any(is_failure), fails, "{findings:#?}");
        assert_eq!(missing(&service), Vec::from_iter((!fails).then_some("Permissions: the variable x")));
    }
}

#[test]
fn a_doubt_concerns_only_its_respects() {
    let deployed = shop(NO_SECRET);
    for (resource, doubt) in [("Service", Doubt::Guessed), ("ExecutionRole", Doubt::Incomplete)] {
        for (respects, fails) in [(&[Respect::Network][..], true), (&[Respect::Permissions], false), (&[], false)] {
            let (findings, _) = check(&deployed, doubting(ids(&deployed, resource), doubt, respects));
            assert_eq!(findings.iter().any(is_failure), fails, "{resource} {respects:?}: {findings:#?}");
        }
    }
}

#[test]
fn declarations_place_and_name_the_resources_of_findings() {
    let deployed = deploy(&SHOP.replace(NO_INGRESS.0, NO_INGRESS.1).replace(NO_SECRET.0, NO_SECRET.1));
    let declared = [
        ("Secret", "aws_secretsmanager_secret_policy.db"),
        ("Secret", "aws_secretsmanager_secret.db"),
        ("ExecutionRole", "module.app.aws_iam_role.run"),
        ("TaskGroup", "aws_security_group.tasks"),
        ("Service", "aws_ecs_service.web"),
    ];
    let declarations = declared.into_iter().zip(1..).map(|((logical_id, address), line)| DeclaredResource {
        ids: ids(&deployed, logical_id),
        stack: "infra".into(),
        address: address.into(),
        file: "main.tf".into(),
        line,
        ..Default::default()
    });
    let (findings, service) =
        check(&deployed, ProjectFacts { declarations: declarations.collect(), ..Default::default() });
    let text = findings.iter().flat_map(drydock_explain::findings::in_full).collect::<Vec<_>>().join("\n");
    for part in [
        "role module.app.aws_iam_role.run (main.tf:3)",
        "security group aws_security_group.tasks (main.tf:4)",
        r#""Resource":"${aws_secretsmanager_secret.db.arn}""#,
    ] {
        assert!(text.contains(part), "{part}: {text}");
    }
    assert_eq!(service.service.unwrap().line, 5);
}

#[test]
fn a_deployment_adds_its_own_findings_and_absent_services() {
    let service = FindingResource {
        resource_type: "AWS::ECS::Service".into(),
        logical_id: "aws_ecs_service.api".into(),
        ..FindingResource::default()
    };
    let invented = drydock_cloudformation::placeholder::of("var.name");
    let findings = [
        (Blame::Template, "The port is wrong".to_owned()),
        (Blame::Template, format!("{invented} is too long")),
        (Blame::Template, "The group sg-0123456789abcdef0 is elsewhere".to_owned()),
        (Blame::Quota, "There are too many".to_owned()),
    ];
    let facts = ProjectFacts {
        findings: findings
            .iter()
            .flat_map(|(blame, message)| refusal_findings(service.clone(), *blame, message))
            .collect(),
        absent_services: vec![service],
        ..doubting(vec!["sg-0123456789abcdef0".into()], Doubt::StandIn, &[])
    };
    let deployed = Deployed::empty();
    let state = with_facts(&deployed, facts);
    let account = Account::new(Query::new(&state, &deployed.scope));
    let findings = projects::findings(&account);
    let expected = [
        ("invalid-resource", Verdict::WouldFailOnAws),
        ("default-quota", Verdict::Hint),
        ("unknown-value", Verdict::NotChecked),
        ("invalid-resource", Verdict::NotChecked),
        ("unsupported-resource", Verdict::NotChecked),
    ];
    assert_eq!(Vec::from_iter(findings.iter().map(|finding| (finding.name.as_str(), finding.verdict()))), expected);
    assert_eq!(findings[0].resource.as_ref().unwrap().region, "us-east-1");
    let absent = projects::gaps(&account).services.remove(0);
    assert!(absent.judged.is_empty() && missing(&absent)[0].contains("aws_ecs_service.api"), "{absent:?}");
}

#[test]
fn a_doubt_about_a_physical_id_covers_the_arn_of_a_stack_resource() {
    let mut world = World::with(drydock_services::ALL.0);
    world.scope = Deployed::empty().scope.clone();
    let template = SHOP.replace(NO_SECRET.0, NO_SECRET.1).replace("DesiredCount: 1", "DesiredCount: 0");
    let request = json!({ "StackName": "shop", "TemplateBody": template, "Capabilities": ["CAPABILITY_IAM"] });
    done(&mut world, "cloudformation:CreateStack", request);
    (0..20).for_each(|_| crate::agreement::advance(&mut world));
    let request = json!({ "StackName": "shop", "LogicalResourceId": "ExecutionRole" });
    let described = done(&mut world, "cloudformation:DescribeStackResource", request);
    let name = described["StackResourceDetail"]["PhysicalResourceId"].as_str().unwrap().to_owned();
    let mut cluster = Deployed::empty();
    cluster.state = world.state.clone();
    assert!(check(&cluster, ProjectFacts::default()).0.iter().any(is_failure));
    let (findings, service) = check(&cluster, doubting(vec![name], Doubt::Guessed, &[]));
    assert!(!findings.iter().any(is_failure), "{findings:#?}");
    assert_eq!(missing(&service), ["Permissions: the variable x"]);
}

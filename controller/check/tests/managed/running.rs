//! What happens once tasks are started: failures under `like_aws`, and tasks that wait for an instance.

use drydock_check::live::{self, Facts};
use drydock_check::{Starter, Verdict, network, permissions};
use drydock_explain::findings::in_full;
use drydock_state::query::Survey;
use drydock_state::query::component::Condition;
use drydock_world::{World, done};
use serde_json::json;

use super::{changed, deploy, expand, fixture, summary};

#[test]
fn only_the_mistakes_that_prevent_a_start_give_a_stopped_reason() {
    for (name, change, is_daemon, expected) in [
        ("volume", "<ecs.amazonaws.com> -> <ec2.amazonaws.com>", false, Some("ECS Infrastructure Role")),
        ("volume", "ALLOW sqs:ListQueues -> DENY ec2:CreateVolume", false, Some("ec2:CreateVolume")),
        ("volume", "ALLOW sqs:ListQueues -> DENY ec2:DeleteVolume", false, None),
        ("instances", "GetSecretValue -> DescribeSecret", true, Some("secretsmanager:GetSecretValue")),
        ("instances", "GetSecretValue -> DescribeSecret", false, None),
        ("instances", "[!Ref Private] -> [!Ref PublicA]", true, Some("connection issue")),
        ("instances", "[!Ref Private] -> [!Ref PublicA]", false, Some("CannotPullContainerError")),
    ] {
        let deployed = deploy(&changed(&fixture(name).0, change));
        let account = deployed.account();
        let mut workloads = account.workloads().unwrap().iter();
        let workload = workloads.find(|workload| matches!(workload.starter, Starter::Daemon) == is_daemon).unwrap();
        let reason =
            network::start_failure(&account, workload).or_else(|| permissions::start_failure(&account, workload));
        match (reason, expected) {
            (Some(reason), Some(part)) => assert!(reason.contains(part), "{change}: {reason}"),
            (reason, expected) => assert_eq!(reason.as_deref(), expected, "{change}"),
        }
    }
}

#[test]
fn a_waiting_task_turns_the_lack_of_an_instance_type_into_a_failure() {
    let mut deployed = deploy(&changed(&fixture("instances").0, "X86_64 -> ARM64"));
    let mut world = World::with(&[]);
    world.state = deployed.state.clone();
    world.scope = deployed.scope.clone();
    world.now = world.state.now();
    let request = json!({
        "cluster": "shop", "taskDefinition": deployed.id("App"),
        "capacityProviderStrategy": [{ "capacityProvider": "managed", "weight": 1 }],
        "networkConfiguration": { "awsvpcConfiguration": { "subnets": [deployed.id("Private")] } },
    });
    done(&mut world, "ecs:RunTask", request);
    deployed.state = world.state.clone();
    let mut findings = crate::live::examine(&deployed, json!({}), false);
    findings.retain(drydock_check::is_failure);
    assert_eq!(summary(&findings), "failing no-instance-type Provider", "{findings:#?}");
}

#[test]
fn a_failing_daemon_or_gateway_is_reported_with_its_problem() {
    for (name, kind, rule) in
        [("instances", "Daemon", "daemon-failed"), ("gateway", "Gateway", "infrastructure-failed")]
    {
        let deployed = deploy(&expand(&fixture(name).0));
        let account = deployed.account();
        let survey = Survey::new(&deployed.state, &deployed.scope);
        for (condition, verdict) in [(Condition::Failing, Verdict::FailingHere), (Condition::Warning, Verdict::Hint)] {
            let mut topology = survey.topology(account.query.now);
            let component = topology.components.iter_mut().find(|component| component.kind == kind).unwrap();
            component.condition = condition;
            component.problem = "The disk is full.".to_owned();
            let facts = Facts {
                survey: &survey,
                topology: &topology,
                problems: &[],
                is_home: true,
                explain: &|_| None,
                mostly_fails: &|_| false,
            };
            let mut findings = live::examine(&account, &facts, drydock_check::examine(&account));
            findings.retain(|finding| finding.name == rule);
            assert_eq!(findings.len(), 1, "{name}: {findings:#?}");
            assert_eq!(findings[0].verdict(), verdict);
            assert!(in_full(&findings[0]).join(" ").contains("The disk is full."), "{findings:#?}");
        }
    }
}

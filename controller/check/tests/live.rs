//! Failures of running services: their names, their verdicts, and how they are joined with their causes.

use drydock_check::live::{self, Facts};
use drydock_check::{Finding, Report, Verdict, dismissal};
use drydock_explain::findings::in_full;
use drydock_model::reasons::LocalCause;
use drydock_proto::control::{CheckRequest, Dismissal};
use drydock_state::query::Survey;
use serde_json::{Value, json};

use crate::support::{Deployed, SHOP, deploy, stack};

const FAILED_TARGET: &str = "Task failed ELB health checks in (target-group targetgroup/web/1)";

/// The findings if the service `web` is explained in this way.
pub(crate) fn examine(deployed: &Deployed, mut explanation: Value, has_server_errors: bool) -> Vec<Finding> {
    explanation["now"] = json!(1_000);
    explanation["service"] = json!({ "serviceName": "web", "status": "ACTIVE" });
    let account = deployed.account();
    let survey = Survey::new(&deployed.state, &deployed.scope);
    let facts = Facts {
        survey: &survey,
        topology: &survey.topology(account.query.now),
        problems: &[],
        is_home: true,
        explain: &|_| Some(serde_json::from_value(explanation.clone()).unwrap()),
        mostly_fails: &|_| has_server_errors,
    };
    let report: Report = drydock_check::examine(&account);
    let mut findings = live::examine(&account, &facts, report);
    findings.retain(|finding| finding.verdict() != Verdict::NotChecked);
    findings
}

fn stopped(reason: &str, mut container: Value, target_health: &str) -> Value {
    container["name"] = json!("app");
    let task = json!({ "stoppedReason": reason, "containers": [container] });
    json!({ "lastFailure": { "task": task, "container": "app", "at": 999, "targetHealth": target_health } })
}

fn crashed() -> Value {
    stopped("Essential container in task exited", json!({ "exitCode": 3 }), "")
}

fn outline(findings: &[Finding]) -> Vec<(&str, Verdict)> {
    findings.iter().map(|finding| (finding.name.as_str(), finding.verdict())).collect()
}

fn without_ingress() -> Deployed {
    let mut template = stack();
    template["Resources"]["TaskGroup"]["Properties"]["SecurityGroupIngress"] = json!([]);
    deploy(&format!("{template:#}"))
}

#[test]
fn each_kind_of_failure_is_named_with_its_cause() {
    let unstarted = |reason| stopped(reason, json!({}), "");
    let of_target = |description| stopped(FAILED_TARGET, json!({}), description);
    let no_curl = json!({ "healthStatus": "UNHEALTHY", "reason": "health check exited with 127: curl: not found" });
    let killed = json!({ "exitCode": 137, "reason": "OutOfMemoryError: Container killed due to memory usage" });
    let closest = json!({ "lacks": [{ "name": "MEMORY", "needed": 900, "left": 100 }] });
    let placement =
        json!({ "instances": 1, "filtered": [{ "reason": "RESOURCE:MEMORY", "instances": 1 }], "closest": closest });
    let bounds = json!({ "lower": 1, "upper": 1, "deadlock": true });
    let deployed = deploy(SHOP);
    for (explanation, name, part) in [
        (unstarted("CannotPullContainerError: web:9 not found"), "image-pull-failed", "web:9"),
        (
            unstarted("retrieved secret from Secrets Manager did not contain json key token: arn:aws:s:r:1:secret:db"),
            "missing-secret-key",
            "db has no JSON key token",
        ),
        (unstarted("unable to pull secrets: ParameterNotFound: Parameter /a not found."), "secret-unavailable", "/a"),
        (unstarted("failed to create Cloudwatch log stream"), "logging-failed", "logConfiguration"),
        (unstarted("in subnet 'subnet-1': InsufficientFreeAddressesInSubnet"), "no-free-address", "subnet-1"),
        (unstarted("CannotStartContainerError: /run/secrets: no such file"), "task-start-failed", "no such file"),
        (of_target("Health checks failed with these codes: [404]"), "health-check-status", "404"),
        (of_target("Request timed out"), "target-unhealthy", "timed out"),
        (of_target(drydock_state::balancing::health::OTHER_ZONE), "target-unused", "Availability Zone"),
        (stopped("Task failed container health checks", no_curl, ""), "container-unhealthy", "curl: not found"),
        (stopped("Essential container in task exited", killed, ""), "out-of-memory", "memory of container app"),
        (crashed(), "container-exited", "code 3"),
        (json!({ "waits": [{ "kind": "PLACEMENT", "placement": placement }] }), "task-not-placed", "900 MiB needed"),
        (json!({ "waits": [{ "kind": "BOUNDS", "bounds": bounds }] }), "deployment-stuck", "maximumPercent"),
    ] {
        let findings = examine(&deployed, explanation, false);
        assert_eq!(outline(&findings), [(name, Verdict::FailingHere)]);
        let text = in_full(&findings[0]).join("\n");
        assert!([part, "(stack shop, line ", "On AWS:", "Fix:"].iter().all(|part| text.contains(part)), "{text}");
    }
}

#[test]
fn a_cause_on_this_machine_is_never_said_to_fail_on_aws() {
    let deployed = deploy(SHOP);
    for (reason, name) in [
        (
            LocalCause::Machine.mark("ResourceInitializationError: unable to set up the task's network: no"),
            "machine-fault",
        ),
        (LocalCause::Machine.mark("CannotPullContainerError: no space left on device"), "machine-fault"),
        (LocalCause::Machine.mark("CannotStartContainerError: context deadline exceeded"), "machine-fault"),
        ("ContainerRuntimeTimeoutError: Could not transition to running".to_owned(), "machine-fault"),
        (LocalCause::Registry.mark("CannotPullContainerError: dial tcp: no such host"), "image-pull-failed"),
    ] {
        let findings = examine(&deployed, stopped(&reason, json!({}), ""), false);
        assert_eq!(outline(&findings), [(name, Verdict::FailingHere)]);
        assert!(findings[0].symptom.contains("this machine"), "{}", findings[0].symptom);
        assert!(!findings[0].fix.contains("task definition") && !findings[0].fix.contains("setting"));
    }
}

#[test]
fn a_service_that_is_starting_or_has_recovered_is_not_failing() {
    let deployed = deploy(SHOP);
    assert_eq!(examine(&deployed, json!({ "waits": [{ "kind": "STARTING" }] }), false), []);

    let targets = json!([{ "state": "unhealthy", "description": "Health checks failed", "isOutage": true }]);
    let mut warming_up = json!({ "waits": [{ "kind": "GRACE" }], "unwellTargets": targets });
    assert_eq!(outline(&examine(&deployed, warming_up.clone(), false)), [("target-unhealthy", Verdict::Hint)]);
    warming_up["lastFailure"] = json!({ "task": { "stoppedReason": FAILED_TARGET }, "at": 1 });
    assert_eq!(outline(&examine(&deployed, warming_up, false)), [("target-unhealthy", Verdict::FailingHere)]);

    let mut recovered = crashed();
    recovered["steady"] = json!(true);
    assert_eq!(outline(&examine(&deployed, recovered, false)), [("container-exited", Verdict::Hint)]);
}

#[test]
fn a_cause_takes_the_failures_that_it_explains_and_no_others() {
    let deployed = without_ingress();
    let joined = examine(&deployed, stopped(FAILED_TARGET, json!({}), "Request timed out"), true);
    assert_eq!(outline(&joined), [("missing-ingress-rule", Verdict::FailingHere)]);
    let evidence = joined[0].evidence.join(" ");
    assert!(evidence.contains("Request timed out") && evidence.contains("5xx"), "{evidence}");

    let mut crowded = crashed();
    crowded["waits"] = json!([{ "kind": "PLACEMENT", "placement": {} }]);
    let both = [("container-exited", Verdict::FailingHere), ("task-not-placed", Verdict::FailingHere)];
    assert_eq!(outline(&examine(&deploy(SHOP), crowded, false)), both);

    let separate = [("container-exited", Verdict::FailingHere), ("missing-ingress-rule", Verdict::WouldFailOnAws)];
    assert_eq!(outline(&examine(&deployed, crashed(), false)), separate);
    assert_eq!(outline(&examine(&deploy(SHOP), json!({}), true)), [("server-errors", Verdict::FailingHere)]);
}

#[test]
fn filters_and_dismissals_name_resources_as_users_do() {
    let deployed = without_ingress();
    let findings = examine(&deployed, json!({}), false);
    let count = |filters: Value| {
        let request: CheckRequest = serde_json::from_value(filters).unwrap();
        let mut selected = findings.clone();
        live::select(&[deployed.account().query], &request, &mut selected).ok().map(|()| selected.len())
    };
    assert_eq!(count(json!({ "cluster": "shop", "service": "web" })), Some(1));
    for filter in ["cluster", "service", "task", "stack"] {
        assert_eq!(count(json!({ filter: "misspelt" })), None, "{filter}");
    }

    let dismiss = |name: &str, resource: &str| Dismissal { name: name.to_owned(), resource: resource.to_owned() };
    let matches = |resource: &str| dismissal::matches(&dismiss("missing-ingress-rule", resource), &findings[0]);
    assert!(["TaskGroup", "shop/TaskGroup", &deployed.id("TaskGroup")].into_iter().all(matches));
    assert!(!["BalancerGroup", "other/TaskGroup", "web"].into_iter().any(matches));
    assert!(dismissal::validate(&dismiss("no-rout", "Routes")).unwrap_err().ends_with("Did you mean no-route?"));
    assert!(dismissal::validate(&dismiss("no-route", "")).is_err());
}

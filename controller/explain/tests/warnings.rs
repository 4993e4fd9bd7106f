//! Services that don't work although their tasks run.

use drydock_explain::service::service_text;
use drydock_explain::trouble;
use drydock_proto::control::ExplainServiceResponse;
use expect_test::expect;
use serde_json::{Value, json};

fn api(mut answer: Value) -> ExplainServiceResponse {
    answer["now"] = json!(100);
    answer["service"] =
        json!({ "serviceName": "api", "status": "ACTIVE", "desiredCount": 2, "runningCount": 2, "pendingCount": 0 });
    serde_json::from_value(answer).unwrap()
}

fn rule(mut rule: Value) -> Value {
    rule["groups"] = json!([{ "id": "sg-1", "name": "shop-api" }]);
    rule["protocol"] = json!("tcp");
    rule["port"] = json!(80);
    rule
}

fn from_balancer() -> Value {
    let groups = json!([{ "id": "sg-2", "name": "shop-alb" }]);
    rule(json!({ "loadBalancer": "shop", "sourceAddress": "10.0.0.1", "sourceGroups": groups }))
}

#[test]
fn failing_health_checks_are_trouble_from_the_start_and_name_the_rule() {
    let grace = json!([{ "kind": "GRACE", "tasks": 2, "until": 130 }]);
    let targets = json!([{ "tasks": 2, "targetGroupArn": "targetgroup/api/1", "state": "unhealthy",
        "description": "Request timed out" }]);
    let task = json!({ "stoppedReason": "Task failed ELB health checks in (target-group targetgroup/api/1)" });
    let failure =
        json!({ "task": task, "at": 99, "targetHealth": "Request timed out", "missingRules": [from_balancer()] });
    let cases = [
        json!({ "waits": grace, "unwellTargets": targets }),
        json!({ "waits": grace }),
        json!({ "lastFailure": failure }),
    ];
    expect![[r#"
        has 2 tasks failing the health check of target group api: Request timed out
        is unhealthy: 2 tasks failing health checks within the grace period, which ends in 30 s
        is failing: failed the health check of target group api: security group shop-api (sg-1) has no rule for TCP port 80 from shop-alb (sg-2) or 10.0.0.1
    "#]]
    .assert_eq(&cases.map(|case| trouble::of(&api(case)).unwrap_or_default() + "\n").concat());
}

#[test]
fn only_failures_cast_doubt_on_a_service() {
    let group =
        json!({ "resourceType": "AWS::EC2::SecurityGroup", "logicalId": "Tasks", "file": "shop.yaml", "line": 7 });
    let text = |verdict| {
        let finding = json!({ "name": "missing-ingress-rule", "verdict": verdict, "resource": group, "cause": "A\u{1b}rule\nis missing.",
            "symptom": "Requests time out.", "evidence": ["One.", "Two."], "fix": "Add it." });
        service_text(&api(json!({ "steady": true, "checked": true, "findings": [finding] })), &[])
    };
    expect![[r#"
        service api: ACTIVE, 2 desired, 2 running, 0 pending
        The service is in steady state here, but something would fail on AWS.
        WOULD FAIL ON AWS  missing-ingress-rule: security group Tasks (shop.yaml:7)
          A rule is missing.
          On AWS:   Requests time out.
          Evidence: One.
                    Two.
          Fix:      Add it.
        service api: ACTIVE, 2 desired, 2 running, 0 pending
        The service is in steady state.
        Hints:
        - missing-ingress-rule: security group Tasks (shop.yaml:7). A rule is missing. Add it.
    "#]]
    .assert_eq(&["WOULD_FAIL_ON_AWS", "HINT"].map(text).concat());
}

#[test]
fn a_failed_health_check_shows_the_log_behind_the_proxy_too() {
    let containers = ["proxy", "app"].map(|name| json!({ "name": name, "runtimeId": "1" }));
    let task =
        json!({ "stoppedReason": "Task failed ELB health checks in (target-group a/b/c)", "containers": containers });
    let log = json!([{ "container": "proxy", "message": "502" }, { "container": "app", "message": "no database" }]);
    let log: Vec<_> = serde_json::from_value(log).unwrap();
    let text = service_text(&api(json!({ "lastFailure": { "task": task, "container": "proxy" } })), &log);
    assert!(text.contains("its log:\n    502\n  The last lines of the log of app:\n    no database\n"), "{text}");
}

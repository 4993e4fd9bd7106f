//! The setting flags of `drydock simulate`, and `--tune`, on scenario files.

use serde_json::{Value, json};
use tempfile::TempDir;

use crate::fake::{Ran, command};

const DELAY: &str = "deregistration_delay.timeout_seconds";

fn arn(group: &str) -> String {
    format!("arn:aws:elasticloadbalancing:us-east-1:000000000000:targetgroup/{group}/0123456789abcdef")
}

fn balancer(group: &str) -> Value {
    json!({ "targetGroupArn": arn(group), "containerName": "app", "containerPort": 80 })
}

/// Two tasks with AWS's default settings behind a load balancer, on instances that have room for eight.
struct Shop {
    folder: TempDir,
    scenario: Value,
    container: Value,
    volumes: Value,
}

impl Shop {
    fn new() -> Self {
        let scenario = json!({
            "until": "8m", "controllers": 1,
            "instances": [{ "zone": "a", "count": 2, "cpu": 1024, "memory_mib": 1024 }],
            "images": [{ "image": "app", "ready_after": "3s" }],
            "services": [{
                "name": "web", "task_definition": "app.json", "desired_count": 2, "request": { "loadBalancers": [balancer("front")] },
            }],
        });
        let container =
            json!({ "name": "app", "image": "app", "memory": 256, "portMappings": [{ "containerPort": 80 }] });
        Self { folder: tempfile::tempdir().unwrap(), scenario, container, volumes: json!([]) }
    }

    fn with_delay(seconds: u32) -> Self {
        let mut shop = Self::new();
        shop.scenario["target_groups"][arn("front")] = json!({ "deregistration_delay_seconds": seconds });
        shop
    }

    fn service(&mut self) -> &mut Value {
        &mut self.scenario["services"][0]["request"]
    }

    fn simulate(&self, line: &str) -> Ran {
        let definition = json!({ "family": "app", "containerDefinitions": [self.container], "volumes": self.volumes });
        std::fs::write(self.folder.path().join("app.json"), definition.to_string()).unwrap();
        std::fs::write(self.folder.path().join("shop.json"), self.scenario.to_string()).unwrap();
        Ran::of(command(&["simulate"]).args(line.split_whitespace()).current_dir(&self.folder).output().unwrap())
    }

    fn json(&self, line: &str) -> Value {
        let ran = self.simulate(&format!("{line} -o json"));
        serde_json::from_str(&ran.out).unwrap_or_else(|_| panic!("{ran:?}"))
    }

    /// Checks the outcome and all proposed changes, and returns the advice.
    #[track_caller]
    fn tune(&self, flags: &str, outcome: &str, changes: &[(&str, i64)]) -> Value {
        let advice = self.json(&format!("shop.json --tune web --seeds 2 {flags}"));
        let rows = advice["settings"].as_array().unwrap().iter().filter(|row| row["current"] != row["proposed"]);
        let proposed: Vec<_> =
            rows.map(|row| (row["name"].as_str().unwrap(), row["proposed"].as_i64().unwrap())).collect();
        assert_eq!((advice["outcome"].as_str(), &proposed[..]), (Some(outcome), changes), "{}", advice["summary"]);
        advice
    }
}

#[test]
fn flags_alone_show_that_a_short_delay_cuts_long_requests() {
    let shop = Shop::new();
    let deploy =
        |delay| shop.simulate(&format!("shop.json --deploy web --request-time 45s --deregistration-delay {delay}"));
    assert_eq!([deploy("1").code, deploy("1m").code], [4, 0]);
}

#[test]
fn a_setting_affects_the_deployment_and_not_the_running_tasks() {
    let mut shop = Shop::with_delay(5);
    shop.scenario["images"][0]["ready_after"] = json!("25s");
    let record = shop.json("shop.json --deploy web --health-check-interval 6 --circuit-breaker on");
    assert_eq!(record["beganUnsteady"], false);
    assert_eq!(record["deployments"][0]["rolloutState"], "FAILED");
}

#[test]
fn a_written_scenario_has_the_settings_and_plays_the_same() {
    let mut shop = Shop::new();
    shop.service()["deploymentConfiguration"] =
        json!({ "deploymentCircuitBreaker": { "enable": true, "rollback": true } });
    shop.service()["loadBalancers"] = json!([balancer("front"), balancer("back")]);
    for events in
        [json!([]), json!([{ "at": "5s", "deploy": { "service": "web", "request": { "forceNewDeployment": true } } }])]
    {
        shop.scenario["events"] = events;
        let record = shop.json(&format!(
            "shop.json --set back:{DELAY}=9 --deregistration-delay 7 --set deploymentCircuitBreaker.rollback=false \
             --request-rate 2.5 --request-time 20s --write copy.json"
        ));
        let copy: Value =
            serde_json::from_slice(&std::fs::read(shop.folder.path().join("copy.json")).unwrap()).unwrap();
        let deploy = &copy["events"][0]["deploy"];
        assert_eq!(
            deploy["request"]["deploymentConfiguration"],
            json!({ "deploymentCircuitBreaker": { "enable": true, "rollback": false } })
        );
        assert_eq!(
            ["front", "back"].map(|group| &deploy["target_groups"][arn(group)]["attributes"][DELAY]),
            ["7", "9"]
        );
        assert_eq!(copy["requests"], json!([{ "service": "web", "a_second": 2.5, "takes": "20s" }]));
        assert_eq!(shop.json("copy.json")["requests"], record["requests"]);
    }
}

#[test]
fn wrong_settings_are_refused_before_any_output() {
    let shop = Shop::new();
    let cases = [
        ("--set maximumPercnet=150", "did you mean maximumPercent?"),
        ("--set deregistration_delay=5", "did you mean deregistration_delay.timeout_seconds?"),
        ("--set enable=true", "is ambiguous"),
        ("--set desiredCount=many", "expected a whole number"),
        ("--set desiredCount=", "needs a value"),
        ("--set strategy=CANRY", "did you mean \"CANARY\"?"),
        ("--set taskDefinition=app", "use --deploy"),
        ("--set wbe:desiredCount=1", "did you mean web?"),
        ("--set front:desiredCount=1", "there is no service front"),
        ("--set maximum_percent=150 --maximum-percent 120", "both 150 and 120"),
        ("--set proxy_protocol_v2.enabled=true", "is not supported"),
        ("--minimum-healthy-percent 101", "minimumHealthyPercent"),
        ("--deregistration-delay 3601", "3600"),
        ("--deregistration-delay 1500ms", "whole seconds"),
        ("--health-check-interval 5", "greater than the timeout"),
        ("--health-check-interval 5 --tune web", "greater than the timeout"),
        ("--request-rate 0", "from 0.001"),
        ("--request-time 4001s", "to 4000s"),
        ("--tune api", "only api can be deployed"),
    ];
    for (flags, message) in cases {
        let ran = shop.simulate(&format!("shop.json --deploy web {flags}"));
        assert!(ran.code == 2 && ran.out.is_empty() && ran.err.contains(message), "{flags}: {ran:?}");
    }
}

#[test]
fn a_setting_without_effect_gets_a_warning() {
    let mut shop = Shop::with_delay(5);
    shop.scenario["target_groups"][arn("front")]["network"] = json!(true);
    let ran = shop.simulate(
        "shop.json --set proxy_protocol_v2.enabled=true --set serviceRegistries=[] --health-check-interval 5",
    );
    let warning = |name| format!("warning: {name} has no effect on a rehearsal\n");
    assert_eq!((ran.code, ran.err), (0, warning("proxy_protocol_v2.enabled") + &warning("serviceRegistries")));
}

#[test]
fn default_settings_get_only_the_change_that_saves_time() {
    let shop = Shop::new();
    let advice = shop.tune("", "FASTER", &[(DELAY, 30)]);
    assert!(advice["saved"].as_u64().unwrap().abs_diff(270_000) < 1_000, "{advice}");
    assert!(advice["summary"].as_str().unwrap().ends_with("COMPLETED after 3 s, as it is today."), "{advice}");
    assert_eq!(advice["commands"], json!([format!("drydock target-group set front '{DELAY}=30'")]));
    let text = shop.simulate("shop.json --tune web --seeds 1 --request-time 200ms").out;
    assert!(
        text.starts_with("With a deregistration delay of 10 s, web deploys in 13 s and loses no request"),
        "{text}"
    );
}

#[test]
fn the_delay_covers_the_longest_request_with_a_margin() {
    Shop::with_delay(1).tune("--request-time 45s", "REPAIRED", &[(DELAY, 75)]);
    let advice = Shop::with_delay(60).tune("--request-time 45s", "OPTIMAL", &[]);
    assert_eq!(advice["commands"], json!([]));
}

#[test]
fn settings_from_flags_stay_fixed() {
    let advice = Shop::new().tune(
        "--deregistration-delay 100 --maximum-percent 150",
        "FASTER",
        &[("maximumPercent", 150), (DELAY, 100)],
    );
    assert_eq!(advice["commands"][1], "drydock service update web --maximum-percent 150");
    let ran = Shop::new().simulate("shop.json --tune web --deregistration-delay 1 --request-time 45s");
    assert!(ran.code == 4 && ran.out.contains("requests in flight are cut off"), "{ran:?}");
}

#[test]
fn slow_starts_get_room() {
    let mut shop = Shop::with_delay(10);
    shop.scenario["images"][0]["ready_after"] = json!("25s");
    shop.tune("", "NO_SAVING", &[("healthCheckGracePeriodSeconds", 195)]);
    shop.scenario["images"][0]["ready_after"] = json!("65s");
    let changes = [
        ("healthCheckGracePeriodSeconds", 125),
        ("HealthCheckIntervalSeconds", 10),
        ("HealthyThresholdCount", 2),
        ("UnhealthyThresholdCount", 6),
    ];
    shop.tune("", "REPAIRED", &changes);
}

#[test]
fn a_container_is_checked_more_often_with_the_same_tolerance() {
    let mut shop = Shop::new();
    *shop.service() = json!({});
    shop.container["healthCheck"] = json!({ "command": ["CMD", "true"] });
    let advice = shop.tune("", "FASTER", &[("healthCheck.interval", 10), ("healthCheck.retries", 9)]);
    assert!(advice["edits"][0].as_str().unwrap().contains("interval 10, retries 9"));
    assert!(shop.simulate("shop.json --deregistration-delay 5").err.contains("web has no target group"));
}

#[test]
fn a_full_cluster_gives_up_capacity_only_if_the_load_allows_it() {
    let mut shop = Shop::with_delay(10);
    let neighbour = json!({ "name": "batch", "task_definition": "app.json", "desired_count": 6 });
    shop.scenario["services"].as_array_mut().unwrap().push(neighbour);
    let load = |rate: u32| json!([{ "service": "web", "a_task_takes": 100, "points": [{ "at": "0s", "load": rate }] }]);
    shop.scenario["load"] = load(81);
    let advice = shop.tune("", "IMPOSSIBLE", &[]);
    assert!(advice["summary"].as_str().unwrap().contains("no room for new tasks; add capacity, or pass"), "{advice}");
    shop.scenario["load"] = load(80);
    shop.tune("", "REPAIRED", &[("minimumHealthyPercent", 50)]);
}

#[test]
fn more_tasks_may_run_unless_the_service_is_a_single_worker() {
    let mut shop = Shop::with_delay(10);
    shop.service()["deploymentConfiguration"] = json!({ "maximumPercent": 150 });
    shop.tune("", "FASTER", &[("maximumPercent", 200)]);
    *shop.service() = json!({ "deploymentConfiguration": { "minimumHealthyPercent": 0, "maximumPercent": 100 } });
    shop.scenario["services"][0]["desired_count"] = json!(1);
    shop.scenario["images"][0]["stop"] = json!("20s");
    shop.tune("", "OPTIMAL", &[]);
}

#[test]
fn a_volume_gets_no_second_writer() {
    let mut shop = Shop::with_delay(10);
    shop.service()["deploymentConfiguration"] = json!({ "minimumHealthyPercent": 0, "maximumPercent": 100 });
    shop.scenario["services"][0]["desired_count"] = json!(1);
    shop.volumes = json!([{ "name": "data", "host": { "sourcePath": "/data" } }]);
    let advice = shop.tune("", "IMPOSSIBLE", &[]);
    assert!(advice["assumptions"].to_string().contains("must never run two tasks at once"), "{advice}");
}

#[test]
fn a_daemon_keeps_half_of_its_tasks() {
    let mut shop = Shop::with_delay(10);
    shop.scenario["services"][0]["desired_count"] = Value::Null;
    shop.service()["schedulingStrategy"] = json!("DAEMON");
    shop.tune("", "REPAIRED", &[("minimumHealthyPercent", 50)]);
}

#[test]
fn both_groups_of_a_blue_green_service_are_tuned() {
    let mut shop = Shop::new();
    shop.service()["deploymentConfiguration"] = json!({ "strategy": "BLUE_GREEN", "bakeTimeInMinutes": 1 });
    shop.service()["loadBalancers"][0]["advancedConfiguration"] = json!({
        "alternateTargetGroupArn": arn("green"),
        "productionListenerRule": "arn:aws:elasticloadbalancing:us-east-1:000000000000:listener-rule/app/web/1/2/3",
        "roleArn": "arn:aws:iam::000000000000:role/balancer",
    });
    shop.tune("", "FASTER", &[(DELAY, 30), (DELAY, 30)]);
}

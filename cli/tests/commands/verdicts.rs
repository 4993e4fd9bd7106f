//! The verdict of `drydock simulate`: each kind of mistake is named in the first line, and the suggested flags repair it.

use serde_json::{Value, json};
use tempfile::TempDir;

use crate::fake::{Ran, command};

/// A deployment of the image `web:2` to two tasks behind a load balancer.
struct Rehearsal {
    scenario: Value,
    container: Value,
    folder: TempDir,
}

impl Rehearsal {
    /// `new_image` says what the containers of `web:2` do.
    fn new(mut new_image: Value) -> Self {
        new_image["image"] = json!("web:2");
        let request = json!({
            "loadBalancers": [{ "targetGroupArn": "group", "containerName": "app", "containerPort": 80 }],
            "healthCheckGracePeriodSeconds": 5,
            "deploymentConfiguration": { "deploymentCircuitBreaker": { "enable": true, "rollback": true } },
        });
        let group = json!({ "interval_seconds": 5, "timeout_seconds": 2, "healthy_threshold": 2, "deregistration_delay_seconds": 5 });
        let scenario = json!({
            "until": "3m",
            "controllers": 1,
            "instances": [{ "zone": "a", "type": "m5.large", "count": 2 }],
            "target_groups": { "group": group },
            "images": [new_image],
            "services": [{ "name": "web", "task_definition": "1.json", "desired_count": 2, "request": request }],
        });
        let container = json!({ "name": "app", "memory": 128, "portMappings": [{ "containerPort": 80 }] });
        Self { scenario, container, folder: tempfile::tempdir().unwrap() }
    }

    fn without_load_balancer(mut self) -> Self {
        self.scenario["services"][0]["request"]["loadBalancers"] = json!([]);
        self
    }

    fn with_requests(mut self, takes: &str) -> Self {
        self.scenario["requests"] = json!([{ "service": "web", "a_second": 10, "takes": takes }]);
        self
    }

    fn with_percentages(mut self, minimum: u32, maximum: u32) -> Self {
        let configuration = &mut self.scenario["services"][0]["request"]["deploymentConfiguration"];
        configuration["minimumHealthyPercent"] = json!(minimum);
        configuration["maximumPercent"] = json!(maximum);
        self
    }

    fn run(&self, flags: &str) -> Ran {
        for tag in [1, 2] {
            let mut container = self.container.clone();
            container["image"] = json!(format!("web:{tag}"));
            let definition = json!({ "family": "web", "containerDefinitions": [container] });
            std::fs::write(self.folder.path().join(format!("{tag}.json")), definition.to_string()).unwrap();
        }
        std::fs::write(self.folder.path().join("scenario.json"), self.scenario.to_string()).unwrap();
        let mut program = command(&["simulate", "scenario.json"]);
        Ran::of(program.args(flags.split_whitespace()).current_dir(self.folder.path()).output().unwrap())
    }

    fn deploy(&self, flags: &str) -> Ran {
        self.run(&format!("--deploy web=2.json {flags}"))
    }

    fn json(&self) -> Value {
        serde_json::from_str(&self.deploy("-o json").out).unwrap()
    }

    /// Asserts that the deployment fails with this verdict, and has no problem with the flags at the verdict's end.
    #[track_caller]
    fn assert_repaired(&self, verdict: &str) {
        assert_verdict(&self.deploy(""), 4, verdict);
        let (_, flags) = verdict.strip_suffix(").").unwrap().rsplit_once('(').unwrap();
        assert_completes(&self.deploy(flags));
    }
}

/// Asserts a good outcome without a warning.
#[track_caller]
fn assert_completes(ran: &Ran) {
    let line = ran.out.lines().next().unwrap_or_default();
    let is_clean = line.starts_with("The deployment of web would complete in ") && !line.contains(", but ");
    assert!(ran.code == 0 && is_clean, "{ran:?}");
}

/// `*` in the pattern stands for anything.
#[track_caller]
fn assert_verdict(ran: &Ran, code: i32, pattern: &str) {
    let line = ran.out.lines().next().unwrap_or_default();
    let mut parts = pattern.split('*');
    let rest = line.strip_prefix(parts.next().unwrap());
    let rest = parts.fold(rest, |rest, part| Some(rest?.split_once(part)?.1));
    assert_eq!((ran.code, rest), (code, Some("")), "expected: {pattern}\n   found: {line}\n{}", ran.err);
}

#[test]
fn a_slow_start_names_the_grace_period() {
    Rehearsal::new(json!({ "ready_after": "33s" })).assert_repaired(
        "The deployment of web would roll back: tasks need 33 s to respond, but the grace period is 5 s; \
         set healthCheckGracePeriodSeconds to at least 55 (--health-check-grace-period 55).",
    );
}

#[test]
fn the_grace_period_must_cover_the_healthy_threshold() {
    let mut rehearsal = Rehearsal::new(json!({ "ready_after": "8s" }));
    rehearsal.scenario["target_groups"]["group"]["healthy_threshold"] = json!(5);
    rehearsal.scenario["services"][0]["request"]["healthCheckGracePeriodSeconds"] = json!(20);
    rehearsal.assert_repaired(
        "* tasks need 8 s to respond and up to 25 s more to pass their health checks, but the grace period is 20 s; \
         *(--health-check-grace-period 35).",
    );
}

#[test]
fn a_container_that_starts_slowly_differs_from_one_that_never_passes() {
    let mut rehearsal = Rehearsal::new(json!({ "ready_after": "20s" })).without_load_balancer();
    rehearsal.container["healthCheck"] = json!({ "command": ["CMD", "true"], "interval": 5, "retries": 2 });
    rehearsal.assert_repaired(
        "* roll back: container app needs 20 s to respond, but its health check's startPeriod is 0 s*(--health-check-grace-period 30).",
    );
    rehearsal.scenario["images"] = json!([{ "image": "web:2", "unhealthy_after": "0s" }]);
    assert_verdict(&rehearsal.deploy(""), 4, "* roll back: container app fails its health check; *.");
}

#[test]
fn tasks_that_fail_are_described() {
    for (image, cause) in [
        (json!({ "pull_error": "not\nfound" }), "the image web:2 can't be pulled (not found)"),
        (json!({ "start_error": "no shell" }), "tasks can't start (CannotStartContainerError: no shell)"),
        (
            json!({ "ready_after": "3s", "exits_after": "1s", "exit_code": 3 }),
            "the essential container app exits with code 3",
        ),
        (
            json!({ "ready_after": "3s", "out_of_memory_after": "1s" }),
            "container app runs out of memory at its limit of 128 MiB",
        ),
        (json!({ "unhealthy_after": "0s" }), "tasks fail the target group's health check"),
    ] {
        assert_verdict(
            &Rehearsal::new(image).deploy(""),
            4,
            &format!("The deployment of web would roll back: {cause}*."),
        );
    }
}

#[test]
fn requests_fail_only_if_they_outlast_the_deregistration_delay() {
    assert_completes(&Rehearsal::new(json!({})).with_requests("5s").deploy(""));
    let rehearsal = Rehearsal::new(json!({})).with_requests("45s");
    // The requests of the last 40 s are cut off, except for the few that the new tasks got.
    let cut = rehearsal.json()["requests"][0]["failed"]["cut"].as_u64().unwrap();
    assert!((395..=400).contains(&cut), "{cut}");
    rehearsal.assert_repaired(
        "The deployment of web would lose * requests: requests take up to 45 s, but the deregistration delay is 5 s; \
         set deregistration_delay.timeout_seconds to at least 60 (--deregistration-delay 60).",
    );
}

#[test]
fn the_first_sentence_has_all_lost_requests() {
    let mut rehearsal = Rehearsal::new(json!({}));
    rehearsal.scenario["instances"] = json!([{ "zone": "a", "type": "m5.large" }, { "zone": "b", "type": "m5.large" }]);
    rehearsal.scenario["load"] =
        json!([{ "service": "web", "a_task_takes": 100, "points": [{ "at": "0s", "load": 180 }] }]);
    rehearsal.scenario["events"] = json!([{ "at": "10s", "lose": { "zone": "a" } }]);
    let sentence_and_total = |rehearsal: &Rehearsal| {
        let result: Value = serde_json::from_str(&rehearsal.run("-o json").out).unwrap();
        let causes = result["requests"].as_array().unwrap().iter().flat_map(|one| one["failed"].as_object().unwrap());
        let total: u64 = causes.map(|(_, count)| count.as_u64().unwrap()).sum();
        (result["verdict"]["sentence"].as_str().unwrap().replace(',', ""), total)
    };
    let (sentence, total) = sentence_and_total(&rehearsal);
    assert!(sentence.starts_with(&format!("The service web would lose {total} requests: for ")), "{total}: {sentence}");

    let [mut service, mut load] = ["services", "load"].map(|list| rehearsal.scenario[list][0].clone());
    (service["name"], load["service"]) = (json!("api"), json!("api"));
    service["request"]["loadBalancers"][0]["targetGroupArn"] = json!("other");
    rehearsal.scenario["services"].as_array_mut().unwrap().push(service);
    rehearsal.scenario["load"].as_array_mut().unwrap().push(load);
    let (sentence, total) = sentence_and_total(&rehearsal);
    assert!(sentence.ends_with(&format!("In all 2 services would lose {total} requests.")), "{total}: {sentence}");
}

#[test]
fn the_slowest_requests_decide_and_fast_shortens_their_time() {
    let mut rehearsal = Rehearsal::new(json!({})).with_requests("50ms");
    rehearsal.scenario["requests"][0]["longest"] = json!("2s");
    rehearsal.scenario["settings"] = json!({ "fast": true });
    rehearsal.assert_repaired(
        "* lose 1 request: requests take up to 2 s, * is 1 s (--fast divides it by 20)*(--deregistration-delay 100).",
    );
}

#[test]
fn without_a_load_balancer_requests_have_the_stop_timeout() {
    let rehearsal = Rehearsal::new(json!({})).without_load_balancer().with_requests("30s");
    assert_completes(&rehearsal.deploy(""));
    let verdict = "* requests take up to 31 s, but stopTimeout is 30 s; set stopTimeout to at least 40.";
    assert_verdict(&rehearsal.with_requests("31s").deploy(""), 4, verdict);
}

#[test]
fn unchecked_tasks_replace_the_old_ones_before_they_are_ready() {
    let rehearsal = Rehearsal::new(json!({ "ready_after": "70s" })).without_load_balancer().with_requests("1s");
    assert_verdict(&rehearsal.deploy(""), 4, "* no task responds for 30 s, because the old tasks stop before *.");
}

#[test]
fn percentages_can_block_a_deployment_or_cause_an_outage() {
    Rehearsal::new(json!({})).with_percentages(75, 125).assert_repaired(
        "The deployment of web wouldn't finish within 3 min: with 2 tasks, minimumHealthyPercent 75 lets none stop and \
         maximumPercent 125 lets none start; set maximumPercent to at least 150 (--maximum-percent 150).",
    );
    let mut rehearsal = Rehearsal::new(json!({ "ready_after": "3s" })).with_percentages(0, 100);
    rehearsal.assert_repaired("* would lose requests: no task responds for * is 0; *(--minimum-healthy-percent 50).");
    rehearsal.scenario["services"][0]["desired_count"] = json!(1);
    rehearsal.assert_repaired("* would lose requests: *(--minimum-healthy-percent 100 --maximum-percent 200).");
    assert_verdict(&rehearsal.without_load_balancer().deploy(""), 0, "*, but no task runs for a while, *.");
}

#[test]
fn tasks_without_a_place_name_what_is_missing() {
    let mut rehearsal = Rehearsal::new(json!({}));
    rehearsal.container["memory"] = json!(5_000);
    let verdict = "The service web wouldn't be in steady state after 3 min: 1 task can't be placed, because a task needs 5000 MiB of \
                   memory and the closest instance has 3192 left; add instances, or lower memory.";
    assert_verdict(&rehearsal.run("--scale web=3"), 4, verdict);
    rehearsal.container["memory"] = json!(128);
    rehearsal.scenario["services"][0]["request"]["placementConstraints"] = json!([{ "type": "distinctInstance" }]);
    assert_verdict(&rehearsal.run("--drain a-1"), 4, "* meets the constraint distinctInstance; *.");
    let mut rehearsal = Rehearsal::new(json!({}));
    rehearsal.container["portMappings"][0]["hostPort"] = json!(80);
    assert_verdict(&rehearsal.deploy(""), 4, "* wouldn't finish * host port 80 is taken; *.");
}

#[test]
fn an_alarm_is_named() {
    let mut rehearsal = Rehearsal::new(json!({ "errors": 50 })).with_requests("1s");
    let service = &mut rehearsal.scenario["services"][0];
    service["alarms"] = json!([{ "AlarmName": "errors", "Namespace": "AWS/ApplicationELB", "MetricName": "HTTPCode_Target_5XX_Count",
        "Dimensions": [{ "Name": "LoadBalancer", "Value": "app/web/1" }], "Statistic": "Sum", "Period": 60,
        "EvaluationPeriods": 1, "Threshold": 1, "ComparisonOperator": "GreaterThanThreshold" }]);
    service["request"]["deploymentConfiguration"]["alarms"] =
        json!({ "alarmNames": ["errors"], "enable": true, "rollback": true });
    assert_verdict(&rehearsal.deploy("--until 5m"), 4, "* roll back: the alarm errors goes off; *.");
}

#[test]
fn warnings_are_in_the_first_sentence_and_keep_exit_code_0() {
    let mut rehearsal = Rehearsal::new(json!({}));
    assert_verdict(
        &rehearsal.deploy("--deregistration-delay 0"),
        0,
        "*, but a deregistration delay of 0 s cuts off *).",
    );
    assert_verdict(
        &rehearsal.run("--lose a-1 --until 5m"),
        0,
        "The service web would be back *, but requests would fail*.",
    );
    rehearsal.scenario["images"] = json!([{ "image": "web:2", "stop": "30s" }]);
    assert_completes(&rehearsal.deploy(""));
    rehearsal.scenario["images"][0]["stop"] = json!("31s");
    assert_verdict(
        &rehearsal.deploy(""),
        0,
        "* would complete *, but container app is still running 30 s after SIGTERM*.",
    );
}

#[test]
fn an_intended_or_earlier_outage_raises_no_alarm() {
    let mut rehearsal = Rehearsal::new(json!({ "ready_after": "3s" })).with_requests("1s");
    assert_verdict(
        &rehearsal.run("--scale web=0"),
        0,
        "The service web would be back in steady state in less than 1 s.",
    );
    rehearsal.scenario["services"][0]["desired_count"] = json!(0);
    assert_completes(&rehearsal.deploy("--scale web=2"));
}

#[test]
fn a_hazard_replaces_its_symptom_in_text_json_and_the_report() {
    let mut rehearsal = Rehearsal::new(json!({}));
    let cause = "the secret <db> doesn't exist";
    rehearsal.scenario["hazards"] = json!([{ "service": "web", "deploy": 1, "kind": "CANNOT_START", "fails": true, "cause": cause, "fix": "create it" }]);
    rehearsal.scenario["unchecked"] = json!(["the memory of app"]);
    let ran = rehearsal.deploy("--report report.html");
    assert_verdict(&ran, 4, &format!("The deployment of web would roll back: {cause}; create it."));
    assert_eq!(ran.out.lines().nth(1), Some("- Not checked: the memory of app."));
    let page = std::fs::read_to_string(rehearsal.folder.path().join("report.html")).unwrap();
    assert!(page.contains("</header><h2>Verdict</h2><p class=\"broken\">The deployment") && !page.contains("<db>"));
    let verdict = &rehearsal.json()["verdict"];
    let problem = json!({ "service": "web", "severity": "failure", "kind": "cannotStart", "cause": cause, "fix": "create it", "flags": null });
    assert_eq!((&verdict["passed"], &verdict["problems"]), (&json!(false), &json!([problem])));
    rehearsal.scenario["services"][0]["request"]["deploymentConfiguration"] = json!({});
    assert_verdict(&rehearsal.deploy(""), 4, "The deployment of web would never complete: the secret *.");
}

#[test]
fn the_expectations_of_a_scenario_decide_its_exit_code() {
    let mut rehearsal = Rehearsal::new(json!({})).with_requests("45s");
    rehearsal.scenario["expect"] = json!([{ "steady": { "service": "web" } }]);
    let ran = rehearsal.deploy("");
    assert_verdict(&ran, 0, "The deployment of web would lose *).");
    assert!(ran.out.contains("so the exit code is 0"), "{ran:?}");
    rehearsal.scenario["expect"] = json!([{ "running_never_above": { "service": "web", "count": 2 } }]);
    assert_verdict(&rehearsal.deploy(""), 4, "The expectation that web never has more than 2 RUNNING wasn't met: *.");
}

#[test]
fn an_outcome_of_some_seeds_has_its_frequency_and_a_seed_that_reproduces_it() {
    let rehearsal = Rehearsal::new(json!({ "ready_after": "1s-14s" }));
    let ran = rehearsal.deploy("--seeds 8");
    assert_verdict(&ran, 4, "The deployment of web would roll back in * of 8 runs (--seed *): tasks need *).");
    assert!(ran.out.contains(" in the other runs.\n"), "{ran:?}");
    let (_, rest) = ran.out.split_once("(--seed ").unwrap();
    let (seed, _) = rest.split_once(')').unwrap();
    assert_verdict(&rehearsal.deploy(&format!("--seed {seed}")), 4, "The deployment of web would roll back: *).");
}

#[test]
fn a_pipe_keeps_the_timeline_unless_a_flag_removes_it() {
    let rehearsal = Rehearsal::new(json!({}));
    for (flags, has_timeline) in [
        ("", true),
        ("--no-timeline", false),
        ("--maximum-percent 150", false),
        ("--maximum-percent 150 --timeline", true),
    ] {
        let ran = rehearsal.deploy(flags);
        assert_completes(&ran);
        assert_eq!(ran.out.contains("web:2 is deployed to web"), has_timeline, "{flags}: {ran:?}");
    }
}

#[test]
fn a_duration_is_a_range_if_the_start_is_known_and_mentions_a_long_drain() {
    let mut rehearsal = Rehearsal::new(json!({}));
    assert_verdict(&rehearsal.deploy("--deregistration-delay 1"), 0, "* s plus the unknown start time of its tasks.");
    rehearsal.scenario["images"] = json!([{ "image": "*", "start": "2s" }]);
    assert_verdict(&rehearsal.deploy("--deregistration-delay 1"), 0, "* would complete in * to * s (median * s).");
    rehearsal.scenario["images"][0]["stop"] = json!("20s");
    // The second drain outlasts the rehearsal.
    for (delay, wait) in [(30, 50), (300, 320)] {
        let verdict = format!("* s), and its last old task would stop {wait} s later.");
        assert_verdict(&rehearsal.deploy(&format!("--deregistration-delay {delay}")), 0, &verdict);
    }
}

#[test]
fn tasks_that_crash_after_their_deployment_are_a_failure() {
    let ran = Rehearsal::new(json!({ "exits_after": "100s", "exit_code": 1 })).deploy("");
    assert_verdict(
        &ran,
        4,
        "The service web would keep losing tasks: the essential container app exits with code 1; *.",
    );
}

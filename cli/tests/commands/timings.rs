//! The times that a rehearsal learns from a cluster's history, and the range that it predicts.

use drydock_proto::control::ClusterDelays;
use drydock_rehearsal::Materials;
use drydock_rehearsal::pace::{Memory, learn};
use drydock_rehearsal::scenario::{Image, Scenario};
use drydock_rehearsal::units::{Prediction, Span, Times};
use serde_json::{Value, from_value, json};

/// The milliseconds between two deployments of a history.
const DEPLOYMENT_MS: u64 = 300_000;
/// The milliseconds from a task's creation to its start.
const START_MS: u64 = 2_000;
const REPLACED: &str = "Scaling activity initiated by (deployment ecs-svc/1)";
const UNHEALTHY: &str = "Task failed ELB health checks in (target-group web)";

fn timestamp(ms: u64) -> String {
    format!("2020-01-01T{:02}:{:02}:{:02}.{:03}Z", ms / 3_600_000, ms / 60_000 % 60, ms / 1_000 % 60, ms % 1_000)
}

/// A service and its past tasks. Its target is unhealthy after 10 s, recovers in 20 s, and drains for 20 s.
struct History {
    memory: Memory,
    container: Value,
    has_load_balancer: bool,
    events: Vec<Value>,
    /// When the tasks of the newest deployment started.
    started: u64,
}

impl History {
    fn behind_load_balancer() -> Self {
        let container = json!({ "name": "web", "image": "web:1", "cpu": 0, "memory": 64, "essential": true });
        let mut memory = Memory::default();
        memory.now_ms = 1_600_000_000_000;
        Self { memory, container, has_load_balancer: true, events: Vec::new(), started: 0 }
    }

    fn with_container_check(has_load_balancer: bool) -> Self {
        let mut history = Self { has_load_balancer, ..Self::behind_load_balancer() };
        history.container["healthCheck"] =
            json!({ "command": ["CMD", "true"], "interval": 5, "timeout": 5, "retries": 3 });
        history
    }

    fn definition(&self) -> Value {
        json!({ "family": "web", "containerDefinitions": [self.container] })
    }

    /// Adds a deployment. Each task is the list of the milliseconds after its start at which its health changed.
    fn deploy(&mut self, tasks: &[&[u64]]) -> &mut Self {
        self.started += DEPLOYMENT_MS;
        let revision = format!("web:{}", self.started);
        let definition = from_value(self.definition()).unwrap();
        self.memory.definitions.insert(revision.clone(), definition);
        for changes in tasks {
            let arn = format!("task-{}", self.memory.tasks.len());
            let task = json!({ "taskArn": arn, "taskDefinitionArn": revision, "group": "service:web", "startedBy": revision,
                "healthStatus": "HEALTHY", "createdAt": timestamp(self.started - START_MS), "startedAt": timestamp(self.started),
                "pullStartedAt": timestamp(self.started - 1_500), "pullStoppedAt": timestamp(self.started - 500) });
            self.memory.tasks.push(from_value(task).unwrap());
            if self.memory.is_aws {
                continue;
            }
            for change in [0].iter().chain(*changes) {
                let event = json!({ "taskArn": arn, "lastStatus": "RUNNING", "desiredStatus": "RUNNING",
                    "startedAt": timestamp(self.started), "updatedAt": timestamp(self.started + change) });
                self.memory.hear(from_value(event).unwrap());
            }
        }
        self
    }

    /// Stops the newest task. Both times are milliseconds after its start.
    fn stop(&mut self, reason: &str, stopping: u64, stopped: u64, exit_code: u8) -> &mut Self {
        let mut task = json!(self.memory.tasks.pop().unwrap());
        task["stopCode"] = json!("ServiceSchedulerInitiated");
        task["stoppedReason"] = json!(reason);
        task["healthStatus"] = json!("UNKNOWN");
        task["stoppingAt"] = json!(timestamp(self.started + stopping));
        task["executionStoppedAt"] = json!(timestamp(self.started + stopped));
        task["stoppedAt"] = json!(timestamp(self.started + stopped));
        task["containers"] = json!([{ "name": "web", "exitCode": exit_code }]);
        self.memory.tasks.push(from_value(task).unwrap());
        self
    }

    fn event(&mut self, after_start: u64, message: &str) -> &mut Self {
        self.events.push(json!({ "createdAt": timestamp(self.started + after_start), "message": message }));
        self
    }

    fn learn(&mut self) -> (Scenario, Materials) {
        self.memory.services = vec![from_value(json!({ "serviceName": "web", "events": self.events })).unwrap()];
        let balancers = Vec::from_iter(self.has_load_balancer.then(|| json!({ "targetGroupArn": "web" })));
        let group = json!({ "interval_seconds": 10, "healthy_threshold": 3, "deregistration_delay_seconds": 20 });
        let service = json!({ "name": "web", "task_definition": "next", "request": { "loadBalancers": balancers } });
        let scenario = json!({ "until": "5m", "target_groups": { "web": group }, "services": [service] });
        let mut scenario: Scenario = from_value(scenario).unwrap();
        let mut materials = Materials::default();
        materials.definitions.insert("next".to_owned(), from_value(self.definition()).unwrap());
        learn(&self.memory, &mut scenario, &mut materials);
        (scenario, materials)
    }

    /// The learnt entry, after it was written and read again.
    fn image(&mut self) -> Image {
        from_value(json!(self.learn().1.images[0])).unwrap()
    }
}

fn bounds(times: Option<Times>) -> (u64, u64) {
    let range = times.unwrap().bounds();
    (range.0.0, range.1.0)
}

#[test]
fn a_slow_spell_counts_only_while_it_lasts_or_if_it_recurs() {
    // Each word is a deployment, the oldest first, and each letter a task: quick, delayed or slow.
    for (deployments, expected) in [
        ("ss qq", (5_000, 5_000)),
        ("qq ss ss ss q", (5_000, 5_000)),
        ("qs ss sq qq", (5_000, 5_000)),
        ("qq qq ss", (40_000, 40_000)),
        ("q q s", (40_000, 40_000)),
        ("qq qs", (5_000, 40_000)),
        ("ss qq ss qq", (5_000, 40_000)),
        ("qq ss qq ss", (5_000, 40_000)),
        ("qs qs qs qq", (5_000, 40_000)),
        ("ss qq dd qq", (5_000, 10_000)),
        ("s q s q q q q q", (5_000, 40_000)),
        ("s q s q q q q q q", (5_000, 5_000)),
    ] {
        let mut history = History::with_container_check(false);
        for deployment in deployments.split(' ') {
            let changes = |letter| match letter {
                'q' => &[5_000][..],
                'd' => &[10_000][..],
                _ => &[15_000, 40_000][..],
            };
            history.deploy(&deployment.chars().map(changes).collect::<Vec<_>>());
        }
        let image = history.image();
        assert_eq!(bounds(image.healthy_after), expected, "{deployments}");
        assert_eq!(image.ready_within, Some(Span(40_000)), "{deployments}");
    }
}

#[test]
fn newer_times_are_drawn_more_often_and_an_ignored_spell_is_noted() {
    let mut history = History::with_container_check(false);
    history.deploy(&[&[7_251]]).deploy(&[&[7_250]]).deploy(&[&[5_000]]);
    assert_eq!(json!(history.image().healthy_after), json!(["5s", "5s", "5s", "7250ms", "7250ms"]));
    let notes = history.learn().1.notes.join("\n");
    assert!(notes.contains("is healthy after 5 to 7.3 s (ignoring an earlier spell of up to 7.3 s)"), "{notes}");
}

#[test]
fn checks_bound_the_time_at_which_a_target_was_ready() {
    for (changes, estimate, upper_bound) in [
        (&[][..], 0, 1_000),
        (&[30, 3_000], 2_500, 3_000),
        // It passed its last check, and the report was late.
        (&[30, 10_900], 9_500, 10_900),
        // It failed at 10 and 20 s, and passed three checks from 30 s on.
        (&[30, 10_000, 50_000], 25_000, 30_000),
        // Its target group was more patient at the time.
        (&[30, 25_000], 24_500, 25_000),
        // It was unhealthy for a while, long after its start.
        (&[30, 3_000, 70_000, 100_000], 2_500, 100_000),
    ] {
        let image = History::behind_load_balancer().deploy(&[changes]).image();
        assert_eq!(bounds(image.ready_after), (estimate, estimate), "{changes:?}");
        assert_eq!(image.ready_within, Some(Span(upper_bound)), "{changes:?}");
    }
}

#[test]
fn the_checks_of_container_and_target_are_told_apart() {
    for (changes, ready, healthy) in [
        ([30, 2_000, 5_100], 1_500, 5_100),
        ([30, 5_050, 10_200], 4_550, 10_200),
        ([30, 5_100, 8_000], 7_500, 5_100),
        ([30, 1_000, 14_900], 500, 14_900),
    ] {
        let image = History::with_container_check(true).deploy(&[&changes]).image();
        assert_eq!((bounds(image.ready_after).0, bounds(image.healthy_after).0), (ready, healthy), "{changes:?}");
    }
}

#[test]
fn a_task_that_never_passed_gives_only_a_lower_bound() {
    let mut history = History::behind_load_balancer();
    history.deploy(&[&[30, 1_000]]).deploy(&[&[30, 10_000]]).stop(UNHEALTHY, 12_000, 33_000, 0);
    assert_eq!(bounds(history.image().ready_after), (13_000, 13_000));
    assert_eq!(history.image().ready_within, None);

    history.container["memory"] = json!(128);
    assert_eq!(bounds(history.image().ready_after), (500, 500), "another revision may be the cure");

    // A rollback stops an unhealthy task like any other, so only the service's event shows the failure.
    history
        .deploy(&[&[30, 10_000]])
        .event(10_000, "(port 80) is unhealthy in (target-group web)")
        .stop(REPLACED, 15_000, 36_000, 0);
    assert_eq!(bounds(history.image().ready_after), (16_000, 16_000));

    history.deploy(&[&[30, 1_000]]);
    assert_eq!(bounds(history.image().ready_after), (500, 500));
}

#[test]
fn tasks_that_got_less_time_than_their_predecessors_needed_are_slow_and_not_broken() {
    let mut history = History::behind_load_balancer();
    history.deploy(&[&[30, 10_000, 50_000]]);
    history.container["memory"] = json!(128);
    for _ in 0..2 {
        history.deploy(&[&[30, 10_000]]).stop(UNHEALTHY, 12_000, 33_000, 0);
    }
    let image = history.image();
    assert_eq!(bounds(image.ready_after), (25_000, 25_000));
    assert_eq!((image.ready_within, image.unhealthy_after), (Some(Span(30_000)), None));
}

#[test]
fn a_stop_outlasts_its_timeout_only_on_evidence() {
    for (seconds, exit_code, field, value, expected) in [
        (7, 0, "command", json!(["worker"]), 7_000),
        (7, 0, "stopTimeout", json!(5), 7_000),
        (31, 0, "memory", json!(128), 30_000),
        (31, 137, "memory", json!(128), 31_000),
        (31, 137, "image", json!("web:2"), 30_000),
        (31, 137, "stopTimeout", json!(60), 60_000),
        (31, 137, "linuxParameters", json!({ "initProcessEnabled": true }), 1_000),
        (31, 137, "command", json!(["sh", "-c", "trap exit TERM; serve & wait"]), 1_000),
        (31, 137, "command", json!(["sh", "-c", "trap '' TERM; serve & wait"]), 30_000),
    ] {
        let mut history = History::with_container_check(false);
        history.deploy(&[&[5_000]]).stop(REPLACED, 60_000, 60_000 + seconds * 1_000, exit_code);
        history.container[field] = value;
        assert_eq!(bounds(history.image().stop).1, expected, "{seconds} s, {exit_code}, {}", history.container);
    }
}

#[test]
fn timestamps_and_service_events_are_all_that_aws_offers() {
    let mut history = History::behind_load_balancer();
    history.memory.is_aws = true;
    history.deploy(&[&[]]).event(90_000, "has reached a steady state.").stop(REPLACED, 100_000, 123_000, 0);
    let image = history.image();
    assert_eq!((image.pull, image.ready_after), (None, None));
    assert_eq!(bounds(image.start), (START_MS, START_MS));
    assert_eq!(bounds(image.stop), (3_000, 3_000));
    assert_eq!(image.ready_within, Some(Span(90_000)));
    assert_eq!(history.event(45_000, "has stopped 1 running tasks").image().ready_within, Some(Span(45_000)));
}

#[test]
fn the_controllers_delays_are_copied() {
    for fast in [false, true] {
        let mut history = History::behind_load_balancer();
        history.memory.delays = Some(ClusterDelays {
            fast,
            healthy_after_ms: 2_000,
            instance_lost_after_ms: 77_000,
            end_drains_early: false,
        });
        let settings = history.learn().0.settings;
        assert_eq!(settings.fast, fast);
        assert_eq!((settings.healthy_after, settings.instance_lost_after), (Some(Span(2_000)), Some(Span(77_000))));
    }
}

#[test]
fn a_list_of_times_is_checked() {
    assert_eq!(from_value::<Times>(json!(["3s-4s", "1s"])).unwrap().knob(), "3000-4000,1000-1000");
    assert_eq!(bounds(from_value(json!(vec!["1s-2s"; 100])).unwrap()), (1_000, 2_000));
    for (value, message) in [
        (json!([]), "needs 1 to 100 entries"),
        (json!(vec!["1s"; 101]), "needs 1 to 100 entries"),
        (json!(5), "5 needs a unit"),
        (json!(["1s", "soon"]), "isn't a time"),
    ] {
        let error = from_value::<Times>(value).unwrap_err().to_string();
        assert!(error.contains(message), "{error}");
    }
}

#[test]
fn a_prediction_widens_the_spread_of_the_seeds_without_a_limit() {
    for (seconds, expected) in [
        (&[][..], None),
        (&[30], Some([25_771, 30_000, 34_229])),
        (&[33, 27], Some([24_815, 30_000, 35_185])),
        (&[30, 90, 30], Some([25_771, 30_000, 90_148])),
        (&[1, 30, 30, 30, 30, 30, 30, 30, 33, 90], Some([25_771, 30_000, 35_185])),
        (&[0], Some([0, 0, 500])),
    ] {
        let durations: Vec<Span> = seconds.iter().map(|seconds| Span(seconds * 1_000)).collect();
        let range = Prediction::of(&durations).map(|range| [range.low.0, range.median.0, range.high.0]);
        assert_eq!(range, expected, "{seconds:?}");
    }
}

#[test]
fn the_first_task_starts_alone_unless_it_finds_a_digest_early() {
    for (digest, pulled_before_start, is_late) in
        [("", 1_000, true), ("sha256:1", 1_000, false), ("sha256:1", 999, true)]
    {
        let mut history = History::behind_load_balancer();
        history.memory.is_aws = true;
        history.deploy(&[&[]]);
        let mut task = json!(history.memory.tasks[0]);
        task["containers"] = json!([{ "name": "web", "imageDigest": digest }]);
        task["pullStoppedAt"] = json!(timestamp(history.started - pulled_before_start));
        history.memory.tasks[0] = from_value(task).unwrap();
        assert_eq!(history.image().stage().set.get("digest").map(String::as_str), is_late.then_some(""), "{digest}");
    }
}

#[test]
fn a_revision_whose_first_task_is_starting_has_no_known_readiness() {
    let mut history = History::with_container_check(false);
    assert!(history.deploy(&[&[5_000], &[]]).learn().0.unchecked.is_empty());
    history.container["memory"] = json!(128);
    let unchecked = history.deploy(&[&[]]).learn().0.unchecked;
    assert_eq!(unchecked, ["how long web really needs to become healthy (its first tasks are still starting)"]);
    assert_eq!(history.image().ready_within, None);
}

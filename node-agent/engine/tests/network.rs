//! A task's network of its own: when it is provided and given back, and what is reported of its interface.

use crate::world::{Mischief, START, World, arn, assigned, definition};
use drydock_engine::{FailureKind, Input, RuntimeError, RuntimeOp};
use drydock_proto::agent::{Ingress, Report};
use drydock_proto::ecs::{Attachment, KeyValuePair};

/// Everything takes its time, so that no status is folded into the next.
struct Slow;

impl Mischief for Slow {
    fn delay_ms(&mut self) -> u64 {
        200
    }
}

/// The statuses of a task from its first report to its last.
fn statuses(containers: &str) -> Vec<String> {
    let mut world = World::with(Slow);
    world.run_until(1_000);
    world.assign("t", containers);
    world.run_until(5_000);
    world.desire_stop("t");
    world.run_until(10_000);
    let mut seen: Vec<String> = world.reports[&arn("t")].iter().map(|report| report.last_status.clone()).collect();
    seen.dedup();
    seen
}

// rule: 2.1/state-provisioning, 2.1/state-deprovisioning, 2.1/skip-provisioning, 2.1/state-activating
#[test]
fn only_a_task_with_an_interface_of_its_own_is_provisioned() {
    let awsvpc = ["PROVISIONING", "ACTIVATING", "RUNNING", "STOPPING", "DEPROVISIONING", "STOPPED"];
    assert_eq!(statuses("network=awsvpc app"), awsvpc);
    for others in ["app", "network=host app", "network=none app", "pid=task app"] {
        assert_eq!(statuses(others), ["ACTIVATING", "RUNNING", "STOPPING", "STOPPED"], "{others}");
    }
}

// rule: 2.5/eni-a-task, 2.5/eni-attach-flow, 2.5/container-interfaces
#[test]
fn the_interface_that_an_agent_is_told_of_goes_through_its_statuses() {
    let mut world = World::with(Slow);
    world.run_until(1_000);
    let mut task = assigned("t", "RUNNING");
    task.attachments = vec![Attachment {
        id: Some("e".into()),
        r#type: Some("ElasticNetworkInterface".into()),
        status: Some("PRECREATED".into()),
        details: Vec::new(),
    }];
    world.manifest.insert(arn("t"), (task, definition("td/t", "network=awsvpc app")));
    world.send_manifest();
    world.run_until(5_000);
    world.desire_stop("t");
    world.run_until(10_000);
    let shown = |report: &Report| {
        let [attachment] = &report.attachments[..] else { panic!("one interface: {report:?}") };
        let details: Vec<&str> = attachment.details.iter().filter_map(|detail| detail.name.as_deref()).collect();
        let interfaces = &report.containers[0].network_interfaces;
        assert!(interfaces.iter().all(|interface| interface.attachment_id() == attachment.id()));
        let interfaces = interfaces.len();
        format!("{} {} {} {details:?} {interfaces}", report.last_status, attachment.id(), attachment.status())
    };
    let mut seen: Vec<String> = world.reports[&arn("t")].iter().map(shown).collect();
    seen.dedup();
    let all = r#"["networkInterfaceId", "macAddress", "privateDnsName", "privateIPv4Address"] 1"#;
    let expected = [
        "PROVISIONING e ATTACHING [] 0".to_owned(),
        format!("ACTIVATING e ATTACHED {all}"),
        format!("RUNNING e ATTACHED {all}"),
        format!("STOPPING e ATTACHED {all}"),
        format!("DEPROVISIONING e DETACHING {all}"),
        format!("STOPPED e DELETED {all}"),
    ];
    assert_eq!(seen, expected);
}

/// The statuses of a task's interface, each beside the task's own.
fn interface_statuses<M: Mischief>(world: &World<M>, task: &str) -> Vec<String> {
    let shown = |report: &Report| format!("{} {}", report.last_status, report.attachments[0].status());
    let mut seen: Vec<String> = world.reports[&arn(task)].iter().map(shown).collect();
    seen.dedup();
    seen
}

/// A task with an interface, as controllers assign one.
fn assign_with_address(world: &mut World<impl Mischief>, id: &str, containers: &str) {
    let detail = |name: &str, value: &str| KeyValuePair { name: Some(name.into()), value: Some(value.into()) };
    let mut task = assigned(id, "RUNNING");
    task.subnet_cidr = "10.0.0.0/20".into();
    task.attachments = vec![Attachment {
        id: Some(id.into()),
        status: Some("PRECREATED".into()),
        details: vec![detail("privateIPv4Address", "10.0.0.4"), detail("macAddress", "02:42:0a:00:00:04")],
        ..Default::default()
    }];
    world.manifest.insert(arn(id), (task, definition(&format!("td/{id}"), containers)));
    world.send_manifest();
}

// rule: 2.5/eni-a-task
#[test]
fn an_interface_is_created_while_its_task_waits_for_the_instance() {
    let mut world = World::with(Slow);
    world.run_until(1_000);
    world.assign("old", "app{memory=4000}");
    world.run_until(3_000);
    assign_with_address(&mut world, "t", "network=awsvpc app{memory=4000}");
    world.run_until(5_000);
    assert_eq!(interface_statuses(&world, "t"), ["PROVISIONING CREATED"]);
    world.desire_stop("old");
    world.run_until(10_000);
    let all = ["PROVISIONING CREATED", "PROVISIONING ATTACHING", "ACTIVATING ATTACHED", "RUNNING ATTACHED"];
    assert_eq!(interface_statuses(&world, "t"), all);
}

// rule: 2.5/eni-a-task
#[test]
fn an_interface_that_went_with_its_namespace_is_detached() {
    let mut world = World::with(Slow);
    world.run_until(1_000);
    assign_with_address(&mut world, "t", "network=awsvpc app");
    world.run_until(5_000);
    world.end_pause("t", false);
    world.run_until(20_000);
    let seen = interface_statuses(&world, "t");
    let end = ["RUNNING ATTACHED", "STOPPING DETACHED", "DEPROVISIONING DETACHED", "STOPPED DELETED"];
    assert!(seen.ends_with(&end.map(str::to_owned)), "{seen:?}");
}

struct NoNetwork;

impl Mischief for NoNetwork {
    fn fails(&mut self, op: &RuntimeOp) -> Option<RuntimeError> {
        let message = "no address is left".to_owned();
        matches!(op, RuntimeOp::ProvideNetwork(_)).then_some(RuntimeError { kind: FailureKind::Failed, message })
    }
}

// rule: 2.1/reason-resource-initialization, 2.1/stop-code-failed-to-start, 2.5/eni-a-task
#[test]
fn a_network_that_cannot_be_had_ends_the_task() {
    let mut world = World::with(NoNetwork);
    assign_with_address(&mut world, "t", "network=awsvpc app");
    world.run_until(1_000);
    assert_eq!(interface_statuses(&world, "t").last().map(String::as_str), Some("STOPPED FAILED"));
    let report = world.last_report("t");
    let reason = "ResourceInitializationError: unable to set up the task's network: no address is left";
    assert_eq!((report.last_status.as_str(), report.stopped_reason.as_str()), ("STOPPED", reason));
    assert!(report.pull_started_at.is_none(), "nothing is pulled before the network is there");
}

/// A runtime that takes what is let in over at the third try.
struct Reluctant(u32);

impl Mischief for Reluctant {
    fn fails(&mut self, op: &RuntimeOp) -> Option<RuntimeError> {
        if !matches!(op, RuntimeOp::Admit(_)) || self.0 == 0 {
            return None;
        }
        self.0 -= 1;
        Some(RuntimeError { kind: FailureKind::Failed, message: "not now".into() })
    }
}

// rule: 2.5/security-groups
#[test]
fn what_is_let_in_changes_while_a_task_runs_until_the_runtime_has_it() {
    let mut world = World::with(Reluctant(2));
    world.run_until(1_000);
    world.assign("t", "network=awsvpc app");
    world.run_until(5_000);
    assert_eq!(world.last_report("t").last_status, "RUNNING");
    let tell = |world: &mut World<Reluctant>, ingress: Option<Ingress>| {
        world.trace();
        world.manifest.get_mut(&arn("t")).unwrap().0.ingress = ingress;
        world.send_manifest();
        world.run_until(world.now + 60_000);
        world.trace().matches("admit to t").count()
    };
    assert_eq!(tell(&mut world, None), 0, "nothing new");
    assert_eq!(tell(&mut world, Some(Ingress::default())), 3);
    assert_eq!(tell(&mut world, Some(Ingress::default())), 0);
    assert_eq!(tell(&mut world, None), 1, "everything again");
    assert_eq!(world.last_report("t").last_status, "RUNNING");
}

/// What is left of a task's network, once it has stopped and a while has passed.
fn is_left(world: &mut World, until: u64) -> bool {
    world.run_until(until);
    assert_eq!(world.last_report("t").last_status, "STOPPED");
    !world.pauses.is_empty()
}

#[test]
fn a_task_that_ends_while_its_agent_is_away_leaves_no_network() {
    for with_journal in [true, false] {
        let mut world = World::new();
        world.assign("t", "network=awsvpc app{run-for-ms=4000}");
        world.run_until(2_000);
        assert_eq!(world.pauses.len(), 1);
        world.now += 10_000;
        world.restart(with_journal);
        world.send_manifest();
        assert!(!is_left(&mut world, 20_000), "it ended by itself, journal: {with_journal}");

        let mut world = World::new();
        world.assign("t", "network=awsvpc app");
        world.run_until(2_000);
        world.manifest.get_mut(&arn("t")).unwrap().0.desired_status = "STOPPED".into();
        world.restart(with_journal);
        world.send_manifest();
        assert!(!is_left(&mut world, 20_000), "it was told to stop, journal: {with_journal}");
    }
}

#[test]
fn a_pause_container_s_end_is_its_task_s() {
    let ends = |end: &dyn Fn(&mut World)| {
        let mut world = World::new();
        world.assign("t", "network=awsvpc app");
        world.run_until(2_000);
        end(&mut world);
        assert!(!is_left(&mut world, 20_000));
        let report = world.last_report("t").clone();
        assert_eq!(report.containers[0].exit_code, Some(0), "it was stopped");
        let code = drydock_proto::ecs::TaskStopCode::try_from(report.stop_code).unwrap();
        assert_eq!(code, drydock_proto::ecs::TaskStopCode::EssentialContainerExited);
        let reason = "Essential container in task exited: ~internal~ecs~pause, which holds its network";
        assert_eq!(report.stopped_reason, reason);
    };
    for vanishes in [false, true] {
        ends(&|world| world.end_pause("t", vanishes));
        // Nobody hears of it: a listing does.
        ends(&|world| {
            world.input(Input::SessionClosed);
            world.pauses.get_mut(&arn("t")).unwrap().runs = false;
            if vanishes {
                world.pauses.clear();
            }
            world.input(Input::Resync);
            world.input(Input::SessionOpened);
        });
        for with_journal in [true, false] {
            ends(&|world| {
                world.pauses.get_mut(&arn("t")).unwrap().runs = false;
                if vanishes {
                    world.pauses.clear();
                }
                world.restart(with_journal);
                world.send_manifest();
            });
        }
    }
}

/// Refuses to take something away, so many times.
struct Clinging(u32, fn(&RuntimeOp) -> bool);

impl Mischief for Clinging {
    fn fails(&mut self, op: &RuntimeOp) -> Option<RuntimeError> {
        if self.0 == 0 || !(self.1)(op) {
            return None;
        }
        self.0 -= 1;
        Some(RuntimeError { kind: FailureKind::Failed, message: "in use".into() })
    }
}

#[test]
fn what_cannot_be_taken_away_at_once_is_tried_again() {
    // With more failures than tries are made in a row, a listing finds what is left.
    for (failures, until) in [(1, 200_000), (5, 200_000), (25, 3_600_000)] {
        for op in [
            (|op| matches!(op, RuntimeOp::ReleaseNetwork { .. })) as fn(&RuntimeOp) -> bool,
            |op| matches!(op, RuntimeOp::ForgetTask { .. }),
            |op| matches!(op, RuntimeOp::Remove { .. }),
        ] {
            let mut world = World::with(Clinging(failures, op));
            world.assign("t", "network=awsvpc app{run-for-ms=1000}");
            // Long before, it is STOPPED.
            world.run_until(70_000);
            assert_eq!(world.last_report("t").last_status, "STOPPED");
            world.manifest.clear();
            world.send_manifest();
            world.run_until(until);
            assert_eq!((world.pauses.len(), world.volumes.len(), world.table.len()), (0, 0, 0), "{failures}");
            assert_eq!(world.engine.statuses().count(), 0);
        }
    }
}

// rule: 2.1/timestamps-stop
#[test]
fn a_task_ended_when_its_container_did_and_not_when_that_was_seen() {
    let mut world = World::new();
    world.assign("t", "app{run-for-ms=4000}");
    world.run_until(2_000);
    world.now += 60_000;
    world.restart(true);
    world.run_until(70_000);
    let report = world.last_report("t");
    let at = |time: &Option<prost_types::Timestamp>| drydock_engine::millis(time.as_ref()).unwrap() - START;
    let [started, ended, stopped] = [&report.started_at, &report.execution_stopped_at, &report.stopped_at].map(at);
    assert_eq!(ended, started + 4_000);
    assert!(stopped >= 62_000, "{stopped}");
}

/// Another control plane has the address that ends with 4. Keeps the last byte of each address that was tried.
#[derive(Default)]
struct Neighbour(Vec<u8>);

impl Mischief for Neighbour {
    fn fails(&mut self, op: &RuntimeOp) -> Option<RuntimeError> {
        let RuntimeOp::ProvideNetwork(spec) = op else { return None };
        let [.., last] = drydock_engine::given_address(spec)?.private_ipv4.octets();
        self.0.push(last);
        (last == 4).then(|| RuntimeError { kind: FailureKind::AddressTaken, message: "it is taken".to_owned() })
    }
}

fn assign_address(world: &mut World<Neighbour>, address: &str, until_ms: u64) {
    let pair = |name: &str, value: &str| KeyValuePair { name: Some(name.into()), value: Some(value.into()) };
    let mut task = assigned("t", "RUNNING");
    task.subnet_cidr = "10.0.0.0/28".to_owned();
    let details = vec![pair("privateIPv4Address", address), pair("macAddress", "02:42:00:00:00:01")];
    task.attachments = vec![Attachment { id: Some("e".into()), details, ..Attachment::default() }];
    world.manifest.insert(arn("t"), (task, definition("td/t", "network=awsvpc app")));
    world.send_manifest();
    world.run_until(until_ms);
}

#[test]
fn a_task_whose_address_is_taken_waits_for_another() {
    let conflict = |report: &Report| {
        report.attachments[0].details.iter().find(|detail| detail.name() == "addressInUse")?.value.clone()
    };
    let mut world = World::with(Neighbour::default());
    assign_address(&mut world, "10.0.0.4", 20_000);
    assert_eq!(conflict(world.last_report("t")).as_deref(), Some("10.0.0.4"));
    assign_address(&mut world, "10.0.0.5", 25_000);
    assert_eq!(world.mischief.0, [4, 5]);
    assert_eq!((&*world.last_report("t").last_status, conflict(world.last_report("t"))), ("RUNNING", None));
    assign_address(&mut world, "10.0.0.6", 30_000);
    assert_eq!(world.last_report("t").last_status, "STOPPED", "it must not run at an address that isn't its own");
}

#[test]
fn a_task_that_gets_no_other_address_stops() {
    let mut world = World::with(Neighbour::default());
    assign_address(&mut world, "10.0.0.4", 70_000);
    assert!(world.last_report("t").stopped_reason.ends_with("it is taken"));
}

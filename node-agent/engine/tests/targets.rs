//! What load balancers lead to: health checks, and the time that a task has before it stops.
#![allow(clippy::unwrap_used)]

use drydock_proto::agent::{Target, TargetCheck};

use crate::world::{Mischief, World, arn};

const INITIAL: &str = "Initial Initial health checks in progress";
const GROUP: &str = "arn:aws:elasticloadbalancing:r:0:targetgroup/web/1";

/// A task behind a load balancer, checked each 5 s, with so many seconds for what is under way.
fn assign<M: Mischief>(world: &mut World<M>, containers: &str, deregistration_delay_s: u32) {
    assign_with_matcher(world, containers, deregistration_delay_s, "200-299");
}

fn assign_with_matcher<M: Mischief>(
    world: &mut World<M>,
    containers: &str,
    deregistration_delay_s: u32,
    matcher: &str,
) {
    let check = TargetCheck {
        protocol: "HTTP".into(),
        protocol_version: "HTTP1".into(),
        port: "traffic-port".into(),
        path: "/".into(),
        interval_s: 5,
        timeout_s: 2,
        healthy_threshold: 5,
        unhealthy_threshold: 2,
        matcher: matcher.into(),
    };
    world.assign("t", containers);
    world.manifest.get_mut(&arn("t")).unwrap().0.targets = vec![Target {
        target_group_arn: GROUP.into(),
        container: "app".into(),
        container_port: 80,
        check: Some(check),
        deregistration_delay_s,
        is_awaited: false,
    }];
    world.send_manifest();
}

/// Each health that was told, once, with its reason.
fn healths(world: &World) -> Vec<String> {
    let told = world.reports[&arn("t")].iter().flat_map(|report| &report.targets).map(|target| {
        let health = target.health.clone().unwrap();
        format!("{:?} {}", health.state(), health.description()).trim_end().to_owned()
    });
    let mut all: Vec<String> = told.collect();
    all.dedup();
    all
}

// rule: 2.3/healthy-on-target
#[test]
fn a_target_is_what_its_checks_say() {
    for (containers, expected) in [
        ("app", vec!["Healthy"]),
        ("app{healthy-after-ms=7000}", vec![INITIAL, "Unhealthy Health checks failed"]),
        ("app{healthy-after-ms=3000}", vec![INITIAL, "Healthy"]),
        ("app{http-status=404}", vec![INITIAL, "Unhealthy Health checks failed with these codes: [404]"]),
        ("app{http-delay-ms=2000}", vec![INITIAL, "Unhealthy Request timed out"]),
        ("app{unhealthy-after-ms=8000}", vec!["Healthy", "Unhealthy Health checks failed"]),
    ] {
        let mut world = World::new();
        assign(&mut world, containers, 0);
        world.run_until(25_000);
        assert_eq!(healths(&world), expected, "{containers}");
    }
    let mut world = World::new();
    assign(&mut world, "app{healthy-after-ms=7000}", 0);
    world.run_until(60_000);
    assert_eq!(healths(&world).last().unwrap(), "Healthy", "after five checks in a row");
}

#[test]
fn a_simulated_target_satisfies_any_matcher_unless_a_label_sets_its_status() {
    for (containers, matcher, expected) in [
        ("app", "404", "Healthy"),
        ("app", "301-302,401", "Healthy"),
        ("app{http-status=200}", "404", "Unhealthy Health checks failed with these codes: [200]"),
        ("app{check-status=200}", "404", "Unhealthy Health checks failed with these codes: [200]"),
    ] {
        let mut world = World::new();
        assign_with_matcher(&mut world, containers, 0, matcher);
        world.run_until(25_000);
        assert_eq!(healths(&world).last().unwrap(), expected, "{containers} with {matcher}");
    }
}

// rule: 2.1/state-deactivating
#[test]
fn a_task_ends_what_is_under_way_before_it_stops() {
    let mut world = World::new();
    assign(&mut world, "app", 10);
    world.run_until(5_000);
    world.desire_stop("t");
    world.run_until(14_000);
    assert_eq!(world.last_report("t").last_status, "DEACTIVATING");
    // Its time goes on while the agent is away.
    world.restart(true);
    world.send_manifest();
    world.run_until(14_900);
    assert_eq!(world.last_report("t").last_status, "DEACTIVATING");
    world.run_until(16_000);
    assert_eq!(world.last_report("t").last_status, "STOPPED");
}

#[test]
fn a_task_ends_what_is_under_way_though_its_agent_has_lost_its_journal() {
    for listed_first in [false, true] {
        let mut world = World::new();
        assign(&mut world, "app", 10);
        world.run_until(5_000);
        world.desire_stop("t");
        world.run_until(8_000);
        world.restart(false);
        if listed_first {
            world.run_until(8_500);
        }
        world.send_manifest();
        // Nobody knows for how long it has waited: it begins anew.
        world.run_until(17_500);
        assert_eq!(world.last_report("t").last_status, "DEACTIVATING", "{listed_first}");
        world.run_until(20_000);
        assert_eq!(world.last_report("t").last_status, "STOPPED", "{listed_first}");
    }
}

#[test]
fn a_task_that_has_ended_by_itself_waits_for_nobody() {
    let mut world = World::new();
    assign(&mut world, "app{run-for-ms=6000} sidecar", 300);
    world.run_until(5_000);
    world.desire_stop("t");
    world.run_until(8_000);
    assert_eq!(world.last_report("t").last_status, "STOPPED");
}

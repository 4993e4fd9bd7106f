//! Which target of a group gets a request.

use drydock_proto::edge::{Table, Target};
use drydock_proto::elasticloadbalancingv2::TargetHealthStateEnum::{self as State, *};
use drydock_routing::{Routes, Site, TargetName};

use crate::world::{Ask, NOW, World, forward, group, group_arn, rule, table, target};

fn ask() -> Ask {
    Ask::new("GET /", &[])
}

fn targets(all: &[(&str, State)]) -> Vec<Target> {
    all.iter().map(|(text, state)| target(text, *state)).collect()
}

fn one_group(balancer: &[&str], attributes: &[&str], all: &[(&str, State)]) -> Table {
    let rules = vec![rule("default", Vec::new(), forward(&[("g", 0)]))];
    table(balancer, rules, vec![group("g", attributes, targets(all))])
}

#[test]
fn health_says_who_gets_requests() {
    let rows = [
        (&[("a:1", Healthy), ("b:1", Healthy), ("c:1", Unhealthy), ("d:1", Initial)][..], &["a", "b"][..]),
        (&[("a:1", Healthy), ("b:1", Draining), ("c:1", Unused)], &["a"]),
        // Nobody is healthy: all that are registered get some.
        (&[("a:1", Unhealthy), ("b:1", Initial), ("c:1", Draining), ("d:1", Unused)], &["a", "b"]),
        // Nothing is checked: all are taken to be well.
        (&[("a:1", Unavailable), ("b:1", Unavailable)], &["a", "b"]),
        (&[("a:1", Unused), ("b:1", Draining)], &["refused 503"]),
        (&[], &["refused 503"]),
    ];
    for (all, expected) in rows {
        let found = World::new(&one_group(&[], &[], all)).shares(&ask(), 12);
        let each = 12 / u32::try_from(expected.len()).unwrap();
        let expected: Vec<_> = expected.iter().map(|id| ((*id).to_owned(), each)).collect();
        assert_eq!(found, expected, "{all:?}");
    }
}

#[test]
fn a_group_may_ask_for_more_healthy_targets_before_it_fails_open() {
    let all = [("a:1", Healthy), ("b:1", Healthy), ("c:1", Unhealthy), ("d:1", Unhealthy)];
    let key = "target_group_health.unhealthy_state_routing.minimum_healthy_targets";
    for (attribute, ids) in
        [("count=2", 2), ("count=3", 4), ("percentage=50", 2), ("percentage=51", 4), ("count=off", 2)]
    {
        let attribute = format!("{key}.{attribute}");
        let found = World::new(&one_group(&[], &[&attribute], &all)).shares(&ask(), 12);
        assert_eq!(found.len(), ids, "{attribute}");
    }
}

#[test]
fn least_outstanding_requests_evens_out() {
    let attributes = ["load_balancing.algorithm.type=least_outstanding_requests"];
    let world = World::new(&one_group(&[], &attributes, &[("a:1", Healthy), ("b:1", Healthy)]));
    let group = &world.routes.groups[&group_arn("g")];
    let busy: Vec<_> = (0..3).map(|_| group.targets[0].live.begin()).collect();
    assert_eq!(world.shares(&ask(), 10), [("b".to_owned(), 10)]);
    drop(busy);
    assert_eq!(world.shares(&ask(), 10), [("a".to_owned(), 5), ("b".to_owned(), 5)]);
}

#[test]
fn a_target_that_fails_more_than_others_may_get_less() {
    let random = "load_balancing.algorithm.type=weighted_random";
    let mitigates = [random, "load_balancing.algorithm.anomaly_mitigation=on"];
    let all = [("a:1", Healthy), ("b:1", Healthy), ("c:1", Healthy)];
    let share = |attributes: &[&str], all: &[(&str, State)], odd: usize| {
        let world = World::new(&one_group(&[], attributes, all));
        for target in &world.routes.groups[&group_arn("g")].targets[..odd] {
            (0..100).for_each(|at| target.live.answered(at % 2 == 0));
        }
        let shares = world.shares(&ask(), 3_000);
        shares.iter().find(|(id, _)| id == "a").map_or(0, |(_, share)| *share)
    };
    let even = 900..1_100;
    assert!(even.contains(&share(&[random], &all, 1)), "nobody asked for it");
    assert!((400..600).contains(&share(&mitigates, &all, 1)), "half of its share");
    assert!(even.contains(&share(&mitigates, &all, 0)) && even.contains(&share(&mitigates, &all, 3)), "all are alike");
    assert!((1_400..1_600).contains(&share(&mitigates, &all[..2], 1)), "of two nobody can say");
}

/// Of as many numbers in a row as the weights' sum, each group has as many as its weight.
#[test]
fn weights_add_up() {
    for weights in [[1, 1, 1], [999, 1, 0], [100, 0, 0], [7, 13, 101], [0, 0, 5]] {
        let names = ["x", "y", "z"];
        let groups: Vec<_> = names.iter().zip(weights).map(|(name, weight)| (*name, weight)).collect();
        let rows = names.iter().map(|name| group(name, &[], targets(&[(&format!("{name}:1"), Healthy)]))).collect();
        let world = World::new(&table(&[], vec![rule("default", Vec::new(), forward(&groups))], rows));
        let total: i32 = weights.iter().sum();
        let mut found = [0; 3];
        let total = u64::try_from(total).unwrap();
        for drawn in 0..total {
            let chance = drydock_routing::Chance { now: NOW, zone: None, draw: &|| drawn + 1_000_000 * total };
            let chosen = world.listener().decide_flow(0, 0, &chance).unwrap();
            found[names.iter().position(|name| *name == chosen.target.id).unwrap()] += 1;
        }
        assert_eq!(found, weights);
    }
}

#[test]
fn an_empty_group_fails_its_share_and_one_without_weight_gets_nothing() {
    let rows = vec![group("full", &[], targets(&[("a:1", Healthy)])), group("empty", &[], Vec::new())];
    let shares = |weights: &[(&str, i32)]| {
        World::new(&table(&[], vec![rule("default", Vec::new(), forward(weights))], rows.clone())).shares(&ask(), 1_000)
    };
    let found = shares(&[("full", 900), ("empty", 100)]);
    assert_eq!(found.len(), 2, "{found:?}");
    assert!(found[1].0 == "refused 503" && (60..140).contains(&found[1].1), "{found:?}");
    assert_eq!(shares(&[("full", 1), ("empty", 0)]), [("a".to_owned(), 1_000)]);
    assert_eq!(shares(&[("full", 0), ("empty", 0)]), [("refused 503".to_owned(), 1_000)]);
}

#[test]
fn a_new_target_starts_slowly_where_another_has_started() {
    let slow = ["slow_start.duration_seconds=100"];
    let share = |all: &[(&str, State)], id: &str| {
        let found = World::new(&one_group(&[], &slow, all)).shares(&ask(), 4_000);
        found.iter().find(|(found, _)| found == id).map_or(0, |(_, share)| *share)
    };
    // After a quarter of the time it takes a quarter of its turns, of which it has every second one.
    let young = share(&[("old:1", Healthy), ("new:1+25", Healthy)], "new");
    assert!((400..600).contains(&young), "{young}");
    let half = share(&[("old:1", Healthy), ("new:1+50", Healthy)], "new");
    assert!((900..1_100).contains(&half), "{half}");
    assert_eq!(share(&[("old:1", Healthy), ("new:1+100", Healthy)], "new"), 2_000);
    assert_eq!(share(&[("a:1+5", Healthy), ("b:1+5", Healthy)], "b"), 2_000, "all began together");
    assert_eq!(share(&[("sick:1", Unhealthy), ("new:1+5", Healthy)], "new"), 4_000, "there's no other");
}

#[test]
fn without_crossing_zones_each_zone_has_its_own_targets() {
    let all = [("a1:1@a", Healthy), ("b1:1@b", Healthy), ("b2:1@b", Healthy), ("b3:1@b", Healthy)];
    let off = ["load_balancing.cross_zone.enabled=false"];
    let inherits = ["load_balancing.cross_zone.enabled=use_load_balancer_configuration"];
    for (balancer, group) in [(&[][..], &off[..]), (&off, &inherits)] {
        let mut world = World::new(&one_group(balancer, group, &all));
        // An edge without a zone stands for the nodes of both: half of the clients find each.
        let found = world.shares(&ask(), 3_000);
        assert!(found[0].0 == "a1" && (1_400..1_600).contains(&found[0].1), "{found:?}");
        world.zone = Some("b");
        assert_eq!(world.shares(&ask(), 300).len(), 3);
        world.zone = Some("c");
        assert_eq!(world.goes(&ask()), "refused 503");
    }
    assert_eq!(World::new(&one_group(&[], &inherits, &all)).shares(&ask(), 4).len(), 4);
    let mut world = World::new(&one_group(&[], &off, &[all[0], ("every:1@all", Healthy)]));
    for (zone, ids) in [("a", 2), ("c", 1)] {
        world.zone = Some(zone);
        assert_eq!(world.shares(&ask(), 4).len(), ids, "{zone}");
    }
}

#[test]
fn the_edge_of_a_zone_serves_that_letter_in_every_region() {
    let all = [("a1:1@eu-west-1a", Healthy), ("b1:1@eu-west-1b", Healthy)];
    let mut world = World::new(&one_group(&[], &["load_balancing.cross_zone.enabled=false"], &all));
    for (zone, goes) in [("us-east-1b", "b1"), ("eu-west-1a", "a1"), ("us-east-1c", "refused 503")] {
        world.zone = Some(zone);
        assert_eq!(world.goes(&ask()), goes, "{zone}");
    }
}

#[test]
fn targets_on_other_machines_count_while_the_edge_there_answers() {
    let at = |id: &str, machine: &str, address: &str| Target {
        machine: machine.into(),
        address: address.into(),
        ..target(&format!("{id}:80"), Healthy)
    };
    let serve = |all: Vec<Target>| {
        let rules = vec![rule("default", Vec::new(), forward(&[("g", 1)]))];
        let site = Site { machine: "here".into(), reached: ["next door".into()].into(), ..Site::default() };
        let table = table(&[], rules, vec![group("g", &[], all)]);
        let mut world = World::new(&table);
        world.routes = Routes::compile(&table, &site, &Routes::default(), &mut || ());
        world.shares(&ask(), 6).into_iter().map(|(id, _)| id).collect::<Vec<_>>()
    };
    let (near, far, open) = (at("a", "here", "127.0.0.1:1"), at("b", "there", "127.0.0.1:2"), at("c", "there", ""));
    assert_eq!(serve(vec![near, far.clone(), open, at("d", "next door", "127.0.0.1:1")]), ["a", "c", "d"]);
    assert_eq!(serve(vec![far]), ["b"], "better than nobody");
}

#[test]
fn what_a_target_keeps_outlives_the_table() {
    let all = [("a:1", Healthy), ("b:1", Healthy)];
    let mut world = World::new(&one_group(&[], &[], &all));
    let live = |world: &World, at: usize| std::sync::Arc::clone(&world.routes.groups[&group_arn("g")].targets[at].live);
    let busy = live(&world, 0).begin();
    assert_eq!(world.goes(&ask()), "a");
    world.update(&one_group(&[], &[], &[("a:1", Draining), ("b:1", Healthy), ("c:1", Healthy)]));
    assert_eq!(live(&world, 0).under_way(), 1);
    drop(busy);
    assert_eq!(live(&world, 0).under_way(), 0);
    assert!(std::sync::Arc::ptr_eq(&world.routes.groups[&group_arn("g")].targets[1].live, &live(&world, 1)));
    assert_eq!(world.goes(&ask()), "c", "the turn goes on");
}

#[test]
fn the_edges_own_checks_count_for_targets_that_are_no_tasks() {
    let mut rows = targets(&[("a:1", Initial), ("b:1", Healthy), ("c:1", Draining)]);
    rows.iter_mut().for_each(|row| row.is_task = false);
    let rules = vec![rule("default", Vec::new(), forward(&[("g", 1)]))];
    let table = table(&[], rules, vec![group("g", &[], rows)]);
    let name = |id: &str| TargetName { group: group_arn("g"), id: id.into(), port: 1 };
    let checked = [(name("a"), (Healthy, NOW)), (name("b"), (Unhealthy, NOW)), (name("c"), (Healthy, NOW))].into();
    let mut world = World::new(&table);
    world.routes = Routes::compile(&table, &Site { checked, ..Site::default() }, &Routes::default(), &mut || ());
    assert_eq!(world.shares(&ask(), 4), [("a".to_owned(), 4)]);
}

#[test]
fn connections_of_one_client_may_stay_together() {
    let all: Vec<(String, State)> = (0..8).map(|at| (format!("t{at}:1"), Healthy)).collect();
    let all: Vec<(&str, State)> = all.iter().map(|(name, state)| (&**name, *state)).collect();
    let count = |attributes: &[&str]| {
        let world = World::new(&one_group(&[], attributes, &all));
        let chance = drydock_routing::Chance { now: NOW, zone: None, draw: &|| 0 };
        let ids = (0..200).map(|flow| world.listener().decide_flow(flow, 5, &chance).unwrap().target.id.clone());
        ids.collect::<std::collections::BTreeSet<_>>().len()
    };
    assert_eq!(count(&[]), 8);
    assert_eq!(count(&["stickiness.enabled=true", "stickiness.type=source_ip"]), 1);
}

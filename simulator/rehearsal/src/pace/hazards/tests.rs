//! Each case gives earlier containers and a change, and compares the assessment.

use serde_json::{Value, json};

use super::{Assessment, Candidate, Definition, Fate, Precedent, limits, list_untried, signals};

const STOPPED: Fate = Fate::Stopped { after_ms: Some(6_000) };

fn definition(change: &Value) -> Definition {
    let mut container = json!({ "name": "app", "image": "web:1", "memory": 128, "stopTimeout": 10 });
    container.as_object_mut().unwrap().extend(change.as_object().unwrap().clone());
    serde_json::from_value(json!({ "family": "web", "containerDefinitions": [container] })).unwrap()
}

fn precedent(definition: &Definition, fate: Fate, mib: Option<u64>) -> Precedent<'_> {
    let container = &definition.container_definitions[0];
    let working_set_bytes = mib.map(|mib| mib << 20);
    Precedent { definition, container, fate, lifetime_ms: 60_000, working_set_bytes, ignores_sigterm: None }
}

/// The assessment in one line.
fn judge(
    assess: fn(&Candidate<'_>, &[Precedent<'_>], &mut Assessment),
    definition: &Definition,
    precedents: &[Precedent<'_>],
) -> String {
    let mut assessment = Assessment::default();
    assess(&Candidate { service: "web", deploy: 1, definition }, precedents, &mut assessment);
    let hazards = assessment.hazards.into_iter().map(|hazard| {
        format!("{}: {}; {}", if hazard.fails { "fails" } else { "warns" }, hazard.cause, hazard.fix.unwrap())
    });
    let gaps = assessment.unchecked.into_iter().map(|gap| format!("unchecked: {gap}"));
    hazards.chain(gaps).reduce(|line, part| format!("{line} | {part}")).unwrap_or_else(|| "passes".to_owned())
}

#[test]
fn a_new_command_or_health_check_is_not_checked() {
    let earlier = definition(&json!({ "healthCheck": { "command": ["CMD", "true"] } }));
    for (change, fate, expected) in [
        (json!({ "healthCheck": { "command": ["CMD", "true"], "interval": 5 } }), Fate::Running, "passes"),
        (
            json!({ "healthCheck": { "command": ["CMD", "curl"] } }),
            Fate::Running,
            "unchecked: whether the health check",
        ),
        (json!({ "command": ["other"] }), Fate::Running, "unchecked: whether the command"),
        (json!({}), Fate::Other, "unchecked: whether the command"),
    ] {
        let result = judge(list_untried, &definition(&change), &[precedent(&earlier, fate, None)]);
        assert!(result.starts_with(expected), "{change}: {result}");
    }
}

#[test]
fn the_largest_running_working_set_must_fit_the_limit() {
    let earlier = definition(&json!({}));
    let precedents = [(Fate::Running, 40), (Fate::Running, 90), (STOPPED, 120)]
        .map(|(fate, mib)| precedent(&earlier, fate, Some(mib)));
    let variable = |name: &str| json!([{ "name": name, "value": "2" }]);
    for (change, expected) in [
        (json!({ "memory": 101 }), "passes"),
        (json!({ "memory": 100 }), "warns: container app uses 90 MiB, which is close"),
        (json!({ "memory": 90 }), "warns"),
        (
            json!({ "memory": 89 }),
            "fails: container app uses 90 MiB, which exceeds its memory limit of 89 MiB; set its memory to at least 113",
        ),
        (json!({ "memory": null, "memoryReservation": 24 }), "passes"),
        (json!({ "memory": 24, "image": "web:2", "environment": variable("MEMBER_PAGE_SIZE") }), "fails"),
        (json!({ "memory": 24, "name": "renamed" }), "fails"),
        (json!({ "memory": 24, "environment": variable("JAVA_OPTS") }), "warns"),
        (json!({ "memory": 24, "command": ["other"] }), "warns"),
        (json!({ "memory": 24, "essential": false }), "warns"),
        (json!({ "memory": 24, "name": "worker", "command": ["other"] }), "unchecked"),
        (json!({ "memory": 24, "image": "other:1" }), "unchecked"),
    ] {
        let result = judge(limits::assess, &definition(&change), &precedents);
        assert!(result.starts_with(expected), "{change}: {result}");
    }
}

#[test]
fn containers_that_run_together_share_the_limit_of_their_task() {
    let earlier = definition(&json!({}));
    let precedents = [precedent(&earlier, Fate::Running, Some(90))];
    for (condition, expected) in [("START", "fails: a task uses 180 MiB"), ("SUCCESS", "passes")] {
        let mut pair =
            definition(&json!({ "name": "second", "dependsOn": [{ "containerName": "app", "condition": condition }] }));
        pair.container_definitions.extend(earlier.container_definitions.clone());
        pair.memory = Some("128".to_owned());
        let result = judge(limits::assess, &pair, &precedents);
        assert!(result.starts_with(expected), "{condition}: {result}");
    }
}

#[test]
fn an_early_kill_repeats_until_something_changes() {
    let earlier = definition(&json!({}));
    let victim = precedent(&earlier, Fate::OutOfMemory, None);
    for (change, precedents, expected) in [
        (json!({}), vec![victim], "fails: container app has run out of memory at 128 MiB"),
        (json!({ "memory": 129 }), vec![victim], "unchecked"),
        (json!({ "command": ["other"] }), vec![victim], "unchecked"),
        (json!({ "image": "web:2" }), vec![victim], "warns"),
        (json!({}), vec![Precedent { lifetime_ms: 60_001, ..victim }], "warns"),
        (json!({}), vec![Precedent { fate: Fate::Running, ..victim }, victim], "warns"),
        (json!({}), vec![Precedent { fate: Fate::Starting, ..victim }, victim], "fails"),
    ] {
        let result = judge(limits::assess, &definition(&change), &precedents);
        assert!(result.starts_with(expected), "{change}: {result}");
    }
}

#[test]
fn a_kill_is_predicted_unless_the_revision_may_prevent_it() {
    let earlier = definition(&json!({}));
    let seen = |fate, ignores_sigterm| Precedent { ignores_sigterm, ..precedent(&earlier, fate, None) };
    let ignoring = seen(Fate::Killed, Some(true));
    let killed = seen(Fate::Killed, None);
    let stopped = seen(STOPPED, None);
    for (change, precedents, expected) in [
        (json!({}), vec![], "unchecked"),
        (json!({}), vec![seen(Fate::Running, Some(true))], "warns: container app ignores SIGTERM"),
        (json!({}), vec![seen(Fate::Starting, Some(true))], "unchecked"),
        (json!({}), vec![seen(Fate::Running, Some(false)), ignoring], "unchecked"),
        (json!({ "stopTimeout": 60 }), vec![ignoring], "warns: container app ignores SIGTERM"),
        (json!({ "image": "web:2" }), vec![ignoring], "warns: with the earlier image web:1"),
        (json!({ "command": ["other"] }), vec![ignoring], "unchecked"),
        (json!({ "linuxParameters": { "initProcessEnabled": true } }), vec![ignoring], "unchecked"),
        (json!({}), vec![killed, stopped], "warns: container app didn't exit within 10 s"),
        (json!({ "stopTimeout": 11 }), vec![killed], "unchecked"),
        (json!({}), vec![stopped, killed], "passes"),
        (json!({ "stopTimeout": 5 }), vec![stopped], "passes"),
        (json!({ "stopTimeout": 4 }), vec![stopped], "warns: container app needs 6 s"),
        (json!({ "stopTimeout": 4 }), vec![seen(Fate::Stopped { after_ms: None }, None)], "unchecked"),
    ] {
        let result = judge(signals::assess, &definition(&change), &precedents);
        assert!(result.starts_with(expected), "{change} after {precedents:?}: {result}");
    }
}

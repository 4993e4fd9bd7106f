//! `drydock simulate`: the examples hold what they expect, one seed gives one output, and what is wrong is told with its
//! place. Runs the program alone; no cluster is started.

use std::path::{Path, PathBuf};
use std::process::Command;

use anyhow::{Result, ensure};
use drydock_tests::process::Run;
use drydock_tests::{stage, workspace};
use serde_json::{Value, json};
use tempfile::TempDir;

/// Every example of `examples/simulate`, with a part of what its timeline tells.
const EXAMPLES: [(&str, &str); 5] = [
    ("bad-image", "deployment 2 of web (web:2): FAILED (ROLLBACK_SUCCESSFUL)"),
    ("zone-outage", "is AZ balanced with 3 tasks in us-east-1a, 3 tasks in us-east-1b, and 3 tasks in us-east-1c."),
    ("spot-storm", "is reclaimed: two minutes of notice"),
    ("scale-out", "the load asks for 80 tasks of web"),
    ("drain", "instance old-a-1: DRAINING, its agent is connected"),
];

fn examples() -> PathBuf {
    workspace::root().join("examples/simulate")
}

pub(crate) fn simulate(scenario: &Path, more: &[&str]) -> Result<Run> {
    Run::of(Command::new(drydock_tests::binary()).arg("simulate").arg(scenario).args(more).env_remove("DRYDOCK_OUTPUT"))
}

/// A scenario of a test, beside the task definitions that it names.
pub(crate) fn written(text: &str) -> Result<(TempDir, PathBuf)> {
    let folder = TempDir::with_prefix_in("simulate-", stage::scratch())?;
    for file in ["web-1.json", "web-2.json", "api.json", "logs-1.json", "logs-2.json"] {
        std::fs::copy(examples().join(file), folder.path().join(file))?;
    }
    let file = folder.path().join("scenario.yaml");
    std::fs::write(&file, text)?;
    Ok((folder, file))
}

#[test]
fn the_examples_hold_what_they_expect() -> Result<()> {
    for (name, told) in EXAMPLES {
        for seed in ["1", "2"] {
            let run = simulate(&examples().join(name).with_extension("yaml"), &["--seed", seed])?;
            ensure!(run.code == 0, "{name}, seed {seed}: {}{}", run.stdout, run.stderr);
            ensure!(run.stdout.contains(told), "{name}, seed {seed}, doesn't tell {told:?}: {}", run.stdout);
            ensure!(run.stdout.contains("\npassed ") && !run.stdout.contains("\nFAILED"), "{name}: {}", run.stdout);
        }
    }
    let found = std::fs::read_dir(examples())?.filter_map(|entry| Some(entry.ok()?.path()));
    let scenarios = found.filter(|path| path.extension().is_some_and(|ending| ending == "yaml")).count();
    // `from-cluster.yaml` needs a cluster: docs/guides/simulator.md runs it. `a-day.yaml` is tested in automation.rs, and fleets in simulate_managed.rs.
    ensure!(scenarios == EXAMPLES.len() + 3, "{scenarios} scenarios, and {} are tested", EXAMPLES.len() + 3);
    Ok(())
}

#[test]
fn one_seed_gives_one_output() -> Result<()> {
    let (folder, _) = written("")?;
    let file = examples().join("spot-storm.yaml");
    let report = |name: &str| folder.path().join(name).display().to_string();
    let of = |seed: &str, page: &str| simulate(&file, &["-o", "json", "--seed", seed, "--report", page]);
    let (first, again, other) = (of("7", &report("a.html"))?, of("7", &report("b.html"))?, of("8", &report("c.html"))?);
    ensure!(first.code == 0, "{}", first.stderr);
    ensure!(first.stdout == again.stdout, "the same seed, another output");
    ensure!(first.stdout != other.stdout, "another seed, the same output");
    let page = std::fs::read_to_string(report("a.html"))?;
    ensure!(page == std::fs::read_to_string(report("b.html"))?, "the same seed, another report");
    let told: Value = serde_json::from_str(&first.stdout)?;
    ensure!(told["seed"] == 7 && told["verdicts"].as_array().is_some_and(|all| !all.is_empty()), "{told}");
    ensure!(told["samples"].as_array().is_some_and(|all| all.len() > 500), "{}", told["samples"]);
    Ok(())
}

#[test]
fn the_report_needs_nothing_else() -> Result<()> {
    let (folder, _) = written("")?;
    let page = folder.path().join("report.html");
    let run = simulate(&examples().join("bad-image.yaml"), &["--report", &page.display().to_string()])?;
    ensure!(run.code == 0, "{}", run.stderr);
    let page = std::fs::read_to_string(page)?;
    for part in [
        "web: tasks by status",
        "web: healthy tasks against the deployment&#x27;s minimum and maximum",
        "CPU reserved by tasks, by zone",
        "Periods in which a service wasn&#x27;t in steady state",
        "Cumulative cost on Fargate and on EC2",
        "What deployment 2 of web (web:2) waited for",
        "rolling back to deployment",
        ">virtual time<",
    ] {
        let plain = part.replace("&#x27;", "'");
        ensure!(page.contains(part) || page.contains(&plain), "{plain} isn't in the report");
    }
    // The name of SVG's own namespace is no address that is asked.
    let links = page.replace("http://www.w3.org/2000/svg", "");
    for part in ["<script", "http:", "https:", "src=", "href=", "@import", "url("] {
        ensure!(!links.contains(part), "the report has {part}");
    }
    Ok(())
}

/// A small scenario, with something in the place of its last line.
pub(crate) fn small(last: &str) -> String {
    format!(
        "until: 3m\ninstances:\n  - {{ zone: a, type: m5.large, count: 2 }}\nservices:\n  \
         - {{ name: web, task_definition: web-1.json, desired_count: 2 }}\n{last}\n"
    )
}

#[test]
fn what_does_not_hold_ends_with_4() -> Result<()> {
    for (expected, told) in [
        ("running_never_below: { service: web, count: 3 }", "2 RUNNING at 0:00:00.000"),
        ("running_never_above: { service: web, count: 1 }", "2 RUNNING at 0:00:00.000"),
        ("deployment: { service: web, rollout_state: FAILED }", "deployment 1 was COMPLETED (SUCCESSFUL)"),
        ("no_task_on: { zone: a }", " at 0:03:00.000)"),
        // Nothing happens in these times, and no sample is taken.
        ("no_task_on: { zone: a, from: 70100ms, until: 70200ms }", " at 0:01:10.100)"),
        ("running_never_below: { service: web, count: 1, from: 70100ms, until: 70200ms }", "0 RUNNING at 0:01:10.100"),
        ("no_task_on: { zone: a, until: 30s }", " at 0:00:00.000)"),
        ("cost_below: { dollars: $0.001, on: EC2 }", "it cost $0.0032"),
        ("event: { text: no such text }", "none did"),
        ("no_task_on: { instance: a-7 }", "there was no such instance"),
        // Long before the control plane notices that their machines have no power.
        ("running_never_below: { service: web, count: 1, until: 61s }", "0 RUNNING at 0:01:00.000"),
        ("healthy_never_below_minimum: { service: web, until: 61s }", "0 of at least 2 healthy at 0:01:00.000"),
        ("steady: { service: web, at: 61s }", "it wasn't"),
        ("unsteady_at_most: { service: web, time: 100s }", "it was for 0:02:00.000 from 0:01:00.000"),
    ] {
        let (_folder, file) =
            written(&small(&format!("events:\n  - {{ at: 1m, lose: {{ zone: a }} }}\nexpect:\n  - {expected}")))?;
        let run = simulate(&file, &[])?;
        ensure!(run.code == 4, "{expected}: {:?} {}{}", run.code, run.stdout, run.stderr);
        ensure!(run.stdout.contains("FAILED  expect[0]: ") && run.stdout.contains(told), "{expected}: {}", run.stdout);
        ensure!(run.stderr.contains("an expectation wasn't met"), "{}", run.stderr);
    }
    Ok(())
}

#[test]
fn what_the_script_does_is_told_and_what_it_can_not_do() -> Result<()> {
    for (events, told) in [
        ("lose: { instance: a-7 }", "nothing loses power: no such instance has any now"),
        ("restore: { zone: a }", "nothing starts again: no such instance is without power now"),
        ("activate: { zone: a }", "nothing is activated: no such container instance is DRAINING now"),
        ("terminate: { zone: a }", "task        a task of web (web:1) has stopped: its instance was deregistered"),
        ("deploy: { service: web, task_definition: web-2.json }", "script      web:2 is deployed to web"),
        (
            "deploy: { service: web, request: { taskDefinition: web:1, forceNewDeployment: true } }",
            "script      web:1 is deployed to web",
        ),
        (
            "deploy: { service: web, task_definition: web-2.json }",
            "task        a task of web (web:2) has stopped: CannotPullContainerError: no such image",
        ),
        (
            "lose: { zone: a }",
            "0:00:00.000  note        images[0] has no effect: no container has the image registry.example/web:2",
        ),
    ] {
        let images = "images:\n  - { image: \"registry.example/web:2\", pull_error: no such image }";
        let (_folder, file) = written(&small(&format!("{images}\nevents:\n  - {{ at: 1m, {events} }}")))?;
        let run = simulate(&file, &[])?;
        ensure!(run.code == 0 && run.stdout.contains(told), "{events}: {:?} {}{}", run.code, run.stdout, run.stderr);
    }
    Ok(())
}

#[test]
fn hosts_of_fargate_are_terminated_and_not_drained() -> Result<()> {
    let host = "  - { zone: h, type: m5.large, serves: FARGATE }\nservices:";
    let events = "events:\n  - { at: 1m, drain: { zone: h } }\n  - { at: 2m, terminate: { zone: h } }";
    let (_folder, file) = written(&small(events).replace("services:", host))?;
    let run = simulate(&file, &[])?;
    ensure!(run.code == 0, "{:?} {}", run.code, run.stderr);
    for told in ["nothing is drained: no such container instance is ACTIVE now", "instance h-1 is terminated"] {
        ensure!(run.stdout.contains(told), "{told}: {}", run.stdout);
    }
    Ok(())
}

#[test]
fn services_begin_as_steady_as_they_get_and_instances_have_attributes() -> Result<()> {
    let request = "request: { placementConstraints: [{ type: memberOf, expression: \"attribute:stack == prod\" }] }";
    let scenario = small("begin: SETTLED")
        .replace("desired_count: 2 }", &format!("desired_count: 99, {request} }}"))
        .replace("count: 2 }", "count: 2, attributes: { stack: prod } }");
    let (_folder, file) = written(&scenario)?;
    let run = simulate(&file, &["-o", "json"])?;
    ensure!(run.code == 0, "{}", run.stderr);
    let told: Value = serde_json::from_str(&run.stdout)?;
    let first = &told["lines"][0]["text"];
    ensure!(first.as_str().is_some_and(|text| text.contains("unable to place a task")), "{first}");
    let running = &told["samples"][0]["services"]["web"]["running"];
    ensure!(running.as_u64().is_some_and(|count| count > 0 && count < 99), "{running}");
    Ok(())
}

#[test]
fn what_is_wrong_is_told_with_its_place_and_ends_with_2() -> Result<()> {
    for (last, told) in [
        ("evnts: []", "scenario.yaml:6:1: evnts: unknown field"),
        (
            "events:\n  - { at: soon, scale: { service: web, desired_count: 3 } }",
            ":7:11: events[0].at: \"soon\" isn't a time",
        ),
        (
            "events:\n  - { at: 1m, scale: { service: wep, desired_count: 3 } }",
            "events[0].scale.service: there is no service wep",
        ),
        (
            "events:\n  - { at: 4m, scale: { service: web, desired_count: 3 } }",
            "events[0].at: the rehearsal ends at 0:03:00.000",
        ),
        ("events:\n  - { lose: { zone: a } }", "events[0]: say when: at"),
        (
            "expect:\n  - running_never_below: { service: web, count: 1, from: 2m, until: 1m }",
            "expect[0].running_never_below.until: must not precede `from`",
        ),
        ("events:\n  - { at: 1m }", "events[0]: an event needs exactly one action"),
        ("events:\n  - { at: 1m, lose: { zone: b } }", "events[0].lose.zone: there is no zone b"),
        ("events:\n  - { at: 1m, reclaim_spot: { zone: a } }", "events[0].reclaim_spot: no instances have spot: true"),
        (
            "events:\n  - { at: 1m, deploy: { service: web, task_definition: none.json } }",
            "scenario.yaml:7:56: events[0].deploy.task_definition: can't read",
        ),
        (
            "events:\n  - { at: 1m, deploy: { service: web, request: { desiredCount: -1 } } }",
            ":7:48: events[0].deploy.request: UpdateService is refused: InvalidParameterException: Task count can",
        ),
        (
            "events:\n  - { at: 1m, add: { zone: b, type: m5.large, spot: true, serves: FARGATE } }",
            "events[0].add.spot: Fargate hosts get no interruption notice",
        ),
        ("expect:\n  - no_event: { text: x, after: 2m, by: 1m }", "expect[0].no_event.by: must not precede `after`"),
        ("expect:\n  - { }", "expect[0]: an expectation needs exactly one condition"),
        ("expect:\n  - cost_below: { dollars: 5, on: EC2 }", "expect[0].cost_below.dollars: 5 needs a unit"),
        ("expect:\n  - deployment: { service: web, status: DONE }", "expect[0].deployment.status: DONE isn't one of"),
        ("controllers: 2", "controllers: must be 1, 3 or 5"),
        ("capacity_providers: [mine]", "capacity_providers: "),
        ("images:\n  - { image: x, pull: 5s-2s }", "images[0].pull: \"5s-2s\" isn't a time"),
        (
            "images:\n  - { image: x, healthy_after: 5s-9s, unhealthy_after: 8s }",
            ":7:56: images[0].unhealthy_after: this time could come before healthy_after",
        ),
        ("subnets: { subnet-1: b }", "subnets.subnet-1: there is no zone b"),
        (
            "load:\n  - { service: web, a_task_takes: 0, least: 1, most: 2, points: [{ at: 0s, load: 1 }] }",
            "load[0].a_task_takes",
        ),
    ] {
        let (_folder, file) = written(&small(last))?;
        let run = simulate(&file, &[])?;
        ensure!(run.code == 2 && run.stdout.is_empty(), "{last}: {:?} {}", run.code, run.stdout);
        ensure!(run.stderr.contains(told), "{last}: {}", run.stderr);
    }
    let (_folder, file) = written("until: 3m\ninstances:\n  - { zone: a, type: m5.nano }\nservices: []\n")?;
    let run = simulate(&file, &[])?;
    ensure!(run.code == 2, "{:?}", run.code);
    ensure!(run.stderr.contains("the type m5.nano is unknown"), "{}", run.stderr);
    ensure!(run.stderr.contains("services: at least one is required"), "{}", run.stderr);
    let (_folder, file) = written("until: 3m\n")?;
    let run = simulate(&file, &[])?;
    ensure!(run.code == 2 && run.stderr.contains("load them from a live cluster (--from-cluster)"), "{}", run.stderr);
    let on_fargate = small("").replace("desired_count: 2", "desired_count: 2, request: { launchType: FARGATE }");
    let (_folder, file) = written(&on_fargate)?;
    let run = simulate(&file, &[])?;
    ensure!(run.code == 2 && run.stderr.contains("add instances with `serves: FARGATE`"), "{}", run.stderr);
    let request = "request: { deploymentConfiguration: { minimumHealthyPercent: 500 } }";
    let (_folder, file) = written(&small("").replace("desired_count: 2", &format!("desired_count: 2, {request}")))?;
    let run = simulate(&file, &[])?;
    let told = ":5:74: services[0].request: CreateService is refused: InvalidParameterException: minimumHealthyPercent must be";
    ensure!(run.code == 2 && run.stderr.contains(told), "{:?} {}", run.code, run.stderr);
    // A fleet that is too small is no bad value, and yet no rehearsal begins.
    let (_folder, file) = written(&small("").replace("desired_count: 2", "desired_count: 99"))?;
    let run = simulate(&file, &[])?;
    ensure!(run.code == 2 && run.stderr.contains("so the rehearsal can't begin"), "{:?} {}", run.code, run.stderr);
    Ok(())
}

/// Two revisions of a service, of which the second does something else; its deployment has `settings`.
pub(crate) fn second(does: &str, settings: &str, last: &str) -> String {
    let request = format!("request: {{ deploymentConfiguration: {{ {settings} }} }}");
    let begin = small(&format!("images:\n  - {{ image: \"registry.example/web:2\", {does} }}\n{last}"));
    let begin =
        begin.replace("until: 3m", "until: 20m").replace("desired_count: 2", &format!("desired_count: 2, {request}"));
    format!("{begin}events:\n  - {{ at: 1m, deploy: {{ service: web, task_definition: web-2.json }} }}\n")
}

#[test]
fn a_revision_whose_health_check_never_passes_is_rolled_back() -> Result<()> {
    let breaker = "deploymentCircuitBreaker: { enable: true, rollback: true }";
    for (does, status) in [
        // Its check has three tries, ten seconds apart.
        ("healthy_after: 25s", "SUCCESSFUL"),
        ("healthy_after: 35s", "ROLLBACK_SUCCESSFUL"),
        ("unhealthy_after: 1s", "ROLLBACK_SUCCESSFUL"),
        ("exits_after: 2s, exit_code: 1", "ROLLBACK_SUCCESSFUL"),
    ] {
        let expected = format!("expect:\n  - deployment: {{ service: web, number: 2, status: {status} }}");
        let (_folder, file) = written(&second(does, breaker, &expected))?;
        let run = simulate(&file, &[])?;
        ensure!(run.code == 0, "{does}: {:?} {}{}", run.code, run.stdout, run.stderr);
    }
    Ok(())
}

#[test]
fn of_blue_and_green_the_one_with_the_traffic_has_to_be_healthy() -> Result<()> {
    // Until then blue is there, too.
    let expected = "expect:\n  - healthy_never_below_minimum: { service: web, until: 5m }";
    let settings = "strategy: BLUE_GREEN, bakeTimeInMinutes: 5";
    // The other one falls ill while blue, which nobody reaches any more, is still there.
    for (does, held) in [("healthy_after: 5s", true), ("healthy_after: 5s, unhealthy_after: 2m", false)] {
        let (_folder, file) = written(&second(does, settings, expected))?;
        let run = simulate(&file, &["-o", "json"])?;
        ensure!(run.code == 4 * i32::from(!held), "{does}: {:?} {}", run.code, run.stderr);
        let told: Value = serde_json::from_str(&run.stdout)?;
        let samples = told["samples"].as_array().into_iter().flatten().map(|sample| &sample["services"]["web"]);
        let most = |of: &Value| {
            (of["running"].as_u64().zip(of["pending"].as_u64()).map(|(a, b)| a + b), of["maximum"].as_u64())
        };
        let beyond = samples.map(most).find(|(tasks, maximum)| tasks > maximum);
        ensure!(beyond.is_none(), "more tasks than maximumPercent allows: {beyond:?}");
    }
    Ok(())
}

#[test]
fn users_see_what_fails_and_why() -> Result<()> {
    let requests = "requests:\n  - { service: web, a_second: 100 }\nexpect:\n  - requests_failed_at_most: { service: web, count: 0 }";
    for (does, why, at_least) in [
        // Whoever is told to stop ends its requests first, and the new ones are healthy before.
        ("healthy_after: 5s", None, 0),
        // Half of the requests come after the deployment.
        ("healthy_after: 5s, errors: 20", Some("error"), 10_000),
        ("healthy_after: 5s, exits_after: 60s-90s", Some("gone"), 1),
    ] {
        let (_folder, file) = written(&second(does, "minimumHealthyPercent: 100", requests))?;
        let run = simulate(&file, &["-o", "json"])?;
        ensure!(run.code == 4 * i32::from(why.is_some()), "{does}: {:?} {}", run.code, run.stderr);
        let told: Value = serde_json::from_str(&run.stdout)?;
        let seen = &told["requests"][0];
        ensure!(seen["sent"] == 120_000, "{does}: {seen}");
        let failed = why.and_then(|why| seen["failed"][why].as_u64()).unwrap_or_default();
        ensure!(failed >= at_least, "{does}: {seen}");
        let people = simulate(&file, &[])?.stdout;
        ensure!(people.contains("of 120000 requests to web failed"), "{people}");
    }
    Ok(())
}

/// Green lacks a machine when the next deployment comes, blue is gone, and the next has no place yet: it is green that serves.
#[test]
fn a_revision_that_serves_counts_though_its_deployment_was_overtaken() -> Result<()> {
    let constraint = "placementConstraints: [{ type: distinctInstance }]";
    let settings = "strategy: BLUE_GREEN, bakeTimeInMinutes: 5, minimumHealthyPercent: 25";
    let request = format!("request: {{ {constraint}, deploymentConfiguration: {{ {settings} }} }}");
    let scenario = format!(
        "until: 20m\ninstances:\n  - {{ zone: a, type: m5.large, count: 3 }}\n  - {{ zone: b, type: m5.large, count: 5 }}\n\
         services:\n  - {{ name: web, task_definition: web-1.json, desired_count: 4, {request} }}\nevents:\n  \
         - {{ at: 1m, deploy: {{ service: web, task_definition: web-2.json }} }}\n  - {{ at: 2m, lose: {{ zone: b }} }}\n  \
         - {{ at: 12m, deploy: {{ service: web, request: {{ forceNewDeployment: true }} }} }}\nexpect:\n  \
         - healthy_never_below_minimum: {{ service: web, from: 11m }}\n  \
         - running_never_above: {{ service: web, count: 3, from: 11m }}\n"
    );
    let (_folder, file) = written(&scenario)?;
    let run = simulate(&file, &[])?;
    ensure!(run.code == 0, "{}{}", run.stdout, run.stderr);
    Ok(())
}

#[test]
fn a_deployment_that_is_paused_waits_for_somebody_to_act() -> Result<()> {
    let hook = "{ targetType: PAUSE, lifecycleStages: [POST_SCALE_UP] }";
    let settings = format!("strategy: BLUE_GREEN, bakeTimeInMinutes: 1, lifecycleHooks: [{hook}, {hook}]");
    for (event, status) in [
        ("", "IN_PROGRESS"),
        ("  - { at: 5m, continue_deployment: { service: web } }\n", "SUCCESSFUL"),
        ("  - { at: 5m, continue_deployment: { service: web, action: ROLLBACK } }\n", "ROLLBACK_SUCCESSFUL"),
        // Too early: it isn't paused yet.
        ("  - { at: 30s, continue_deployment: { service: web } }\n", "IN_PROGRESS"),
    ] {
        let expected = format!("expect:\n  - deployment: {{ service: web, number: 2, status: {status} }}");
        let (_folder, file) = written(&(second("pull: 1s", &settings, &expected) + event))?;
        let run = simulate(&file, &[])?;
        ensure!(run.code == 0, "{event}: {:?} {}{}", run.code, run.stdout, run.stderr);
        let nothing = run.stdout.contains("no deployment of web is paused at a hook now");
        ensure!(nothing == event.contains("30s"), "{event}: {}", run.stdout);
    }
    Ok(())
}

/// One deployment is over between two samples, and one goes on after an hour's pause.
#[test]
fn what_a_deployment_waited_for_is_told_of_a_long_rehearsal_too() -> Result<()> {
    let hook = "lifecycleHooks: [{ targetType: PAUSE, lifecycleStages: [PRE_SCALE_UP] }]";
    let settings = format!("strategy: BLUE_GREEN, bakeTimeInMinutes: 0, {hook}");
    let request = format!("request: {{ deploymentConfiguration: {{ {settings} }} }}");
    let paused = format!("services:\n  - {{ name: green, task_definition: web-1.json, desired_count: 1, {request} }}");
    let begin = second("healthy_after: 1s", "minimumHealthyPercent: 0", "").replace("services:", &paused);
    let events = "  - { at: 61s, deploy: { service: green, task_definition: web-2.json } }\n  \
                  - { at: 3601s, continue_deployment: { service: green } }\n";
    let scenario = begin.replace("until: 20m", "until: 2h").replace("at: 1m", "at: 61s") + events;
    let (_folder, file) = written(&scenario)?;
    let run = simulate(&file, &["-o", "json"])?;
    ensure!(run.code == 0, "{}", run.stderr);
    let told: Value = serde_json::from_str(&run.stdout)?;
    let list = |name: &str| told[name].as_array().cloned().unwrap_or_default();
    for (service, from) in [("web", 61_000), ("green", 3_601_000)] {
        let is_it = |one: &&Value| one["service"] == service && one["number"] == 2;
        let found = list("deployments").iter().find(is_it).cloned().unwrap_or_default();
        ensure!(found["rolloutState"] == "COMPLETED", "{found}");
        let between =
            |sample: &Value| sample["at"].as_u64() >= Some(from) && sample["at"].as_u64() <= found["finished"].as_u64();
        ensure!(!list("samples").iter().any(between), "{service} was on a sample: {found}");
        let waits = list("waitedFor").into_iter().filter(|wait| wait["service"] == service && wait["deployment"] == 2);
        let begins =
            |wait: &Value| wait["stretches"].as_array().into_iter().flatten().any(|one| one[0].as_u64() >= Some(from));
        ensure!(waits.clone().any(|wait| begins(&wait)), "{service}: {:?}", waits.collect::<Vec<_>>());
    }
    Ok(())
}

#[test]
fn what_an_instance_costs_is_said_or_told_to_be_missing() -> Result<()> {
    let odd = small("").replace("type: m5.large", "type: x9.large, cpu: 1024, memory_mib: 2048");
    let priced = odd.replace("instances:", "prices: { x9.large: $20 }\ninstances:");
    for (scenario, missing, cost) in
        [(&odd, true, "the instances cost $0.00"), (&priced, false, "the instances cost $2.00")]
    {
        let (_folder, file) = written(scenario)?;
        let run = simulate(&file, &[])?;
        let told = run.stdout.contains("the instance type x9.large has no price");
        ensure!(run.code == 0 && told == missing && run.stdout.contains(cost), "{}{}", run.stdout, run.stderr);
    }
    Ok(())
}

/// A typo in a name would go by unseen.
#[test]
fn what_changes_nothing_is_told_at_the_beginning() -> Result<()> {
    let later = "events:\n  - { at: 1m, add: { zone: a, type: x9.large, cpu: 1024, memory_mib: 2048 } }";
    for (said, told) in [
        ("subnets: { subnet-1: a }", "subnets.subnet-1 has no effect: no service refers to it"),
        ("prices: { m5.larg: $1 }", "prices.m5.larg has no effect: no instance has this type"),
        (later, "the instance type x9.large has no price"),
    ] {
        let (_folder, file) = written(&small(said))?;
        let run = simulate(&file, &[])?;
        let told = format!("0:00:00.000  note        {told}");
        ensure!(run.code == 0 && run.stdout.contains(&told), "{said}: {}{}", run.stdout, run.stderr);
    }
    Ok(())
}

#[test]
fn what_happens_while_no_controller_is_there_is_done_once_it_is_back() -> Result<()> {
    let scale = "at: 66s, scale: { service: web, desired_count: 1 }";
    let events = ["at: 1m, crash_leader: { back_after: 30s }", "at: 65s, drain: { instance: a-1 }", scale];
    let events: String = events.iter().map(|event| format!("  - {{ {event} }}\n")).collect();
    let scenario = small(&format!("controllers: 1\nevents:\n{events}expect:\n  - no_task_on: {{ instance: a-1 }}"));
    let (_folder, file) = written(&scenario)?;
    let run = simulate(&file, &[])?;
    ensure!(run.code == 0 && run.stdout.contains("instance a-1 is drained"), "{}{}", run.stdout, run.stderr);
    ensure!(run.stdout.contains("events[2] comes 0:00:"), "{}", run.stdout);
    Ok(())
}

#[test]
fn a_wrong_task_definition_of_a_late_deployment_is_told_before_the_play() -> Result<()> {
    let deploy = "deploy: { service: web, task_definition: bad.json }";
    let (folder, file) = written(&small(&format!("events:\n  - {{ at: 1m, {deploy} }}")))?;
    let good = std::fs::read_to_string(examples().join("web-2.json"))?;
    for (member, bad, told) in [
        ("\"memory\"", "\"memry\"", "bad.json:10:7: containerDefinitions[0].memry: unknown field"),
        ("\"cpu\": 256", "\"cpu\": -5", "bad.json:9:14: containerDefinitions[0].cpu: "),
    ] {
        ensure!(good.contains(member), "web-2.json has no {member}");
        std::fs::write(folder.path().join("bad.json"), good.replace(member, bad))?;
        let run = simulate(&file, &[])?;
        ensure!(run.code == 2 && run.stdout.is_empty(), "{bad}: {:?} {}", run.code, run.stdout);
        ensure!(run.stderr.contains(told), "{bad}: {}", run.stderr);
        let named = "scenario.yaml:7:56: events[0].deploy.task_definition: bad.json is wrong";
        ensure!(run.stderr.contains(named), "{bad}: {}", run.stderr);
    }
    let labelled = good.replace("\"cpu\"", "\"dockerLabels\": { \"drydock.sim/pul-ms\": \"5\" }, \"cpu\"");
    std::fs::write(folder.path().join("bad.json"), labelled)?;
    let run = simulate(&file, &[])?;
    let told = "bad.json:9:23: containerDefinitions[0].dockerLabels: there is no knob drydock.sim/pul-ms";
    ensure!(run.code == 2 && run.stderr.contains(told), "{:?} {}", run.code, run.stderr);
    Ok(())
}

#[test]
fn what_ecs_refuses_in_the_play_ends_with_2() -> Result<()> {
    let deploy = "deploy: { service: web, request: { taskDefinition: none } }";
    for expect in ["", "\nexpect:\n  - steady: { service: web }", "\nexpect:\n  - event: { text: no such text }"] {
        let (_folder, file) = written(&small(&format!("events:\n  - {{ at: 1m, {deploy} }}{expect}")))?;
        let run = simulate(&file, &[])?;
        let told = "UpdateService is refused: ClientException: TaskDefinition not found.";
        ensure!(run.code == 2, "{expect}: {:?} {}{}", run.code, run.stdout, run.stderr);
        ensure!(run.stdout.contains(&format!("0:01:00.000  script      {told}")), "{}", run.stdout);
        ensure!(run.stderr.contains(&format!(":7:48: events[0].deploy.request: {told}")), "{}", run.stderr);
    }
    Ok(())
}

#[test]
fn samples_and_verdicts_are_of_their_time_though_an_act_takes_long() -> Result<()> {
    let scenario = small(
        "events:\n  - { at: 1m, scale: { service: web, desired_count: 3 } }\n  - { at: 1m, drain: { zone: b } }\n\
         expect:\n  - running_never_above: { service: web, count: 2, until: 1m }\n  - steady: { service: web, at: 1m }",
    );
    let (_folder, file) =
        written(&scenario.replace("services:", "  - { zone: b, type: m5.large, count: 60 }\nservices:"))?;
    let run = simulate(&file, &["-o", "json"])?;
    ensure!(run.code == 0, "{}", run.stderr);
    let told: Value = serde_json::from_str(&run.stdout)?;
    let samples = told["samples"].as_array().cloned().unwrap_or_default();
    let desired =
        |at: u64| samples.iter().find(|sample| sample["at"] == at).map(|one| &one["services"]["web"]["desired"]);
    ensure!(desired(60_000).is_some_and(|count| count == 2), "{:?}", desired(60_000));
    ensure!(desired(61_000).is_some_and(|count| count == 3), "{:?}", desired(61_000));
    Ok(())
}

#[test]
fn verdicts_are_about_more_than_the_lines_that_are_told() -> Result<()> {
    // Each says that there is no such instance: more lines than a record has.
    let mut events = vec![json!({ "at": "1s", "lose": { "instance": "a-7" } }); 20_001];
    events.push(json!({ "at": "10s", "scale": { "service": "web", "desired_count": 4 } }));
    let text = json!({ "text": "has started" });
    let scenario = json!({
        "until": "1m",
        "instances": [{ "zone": "a", "type": "m5.large", "count": 2 }],
        "services": [{ "name": "web", "task_definition": "web-1.json", "desired_count": 2 }],
        "events": events,
        "expect": [{ "no_event": text }, { "event": text }],
    });
    // YAML may not have so many values.
    let (folder, _) = written("")?;
    let file = folder.path().join("scenario.json");
    std::fs::write(&file, scenario.to_string())?;
    let run = simulate(&file, &[])?;
    ensure!(run.code == 4, "{:?} {}", run.code, run.stderr);
    let last = run.stdout.lines().rev().take(2).collect::<Vec<_>>().join("\n");
    ensure!(run.stdout.contains("FAILED  expect[0]") && run.stdout.contains("passed  expect[1]"), "{last}");
    ensure!(run.stdout.contains("more lines"), "all lines are told: {last}");
    Ok(())
}

#[test]
fn a_report_that_can_not_be_written_ends_with_2() -> Result<()> {
    let (folder, file) = written(&small("expect:\n  - running_never_below: { service: web, count: 3 }"))?;
    let page = folder.path().join("none/report.html").display().to_string();
    let run = simulate(&file, &["--report", &page])?;
    ensure!(run.code == 2 && run.stdout.is_empty(), "it is played for nothing: {:?} {}", run.code, run.stdout);
    ensure!(run.stderr.contains(&page), "{}", run.stderr);
    if !cfg!(target_os = "linux") {
        return Ok(());
    }
    // This one can be opened, and is always full: what was played is told all the same.
    let run = simulate(&file, &["--report", "/dev/full"])?;
    ensure!(run.code == 2 && run.stdout.contains("FAILED  expect[0]"), "{:?} {}", run.code, run.stdout);
    ensure!(run.stderr.contains("the report can't be written to /dev/full"), "{}", run.stderr);
    Ok(())
}

#[test]
fn why_tasks_stopped_is_told_once() -> Result<()> {
    for (name, reasons) in [
        ("zone-outage", &["Container instance is lost: its agent didn't come back"][..]),
        ("spot-storm", &["its instance is drained"]),
        // Deployments and smaller counts stop most tasks, and are told themselves.
        ("scale-out", &[]),
    ] {
        let run = simulate(&examples().join(name).with_extension("yaml"), &[])?;
        let told: Vec<&str> = run.stdout.lines().filter(|line| line.contains("  task        ")).collect();
        for reason in reasons {
            let line = format!("a task of web (web:1) has stopped: {reason}");
            ensure!(told.iter().filter(|told| told.ends_with(&line)).count() == 1, "{name}, {reason}: {told:#?}");
        }
        ensure!(told.len() >= reasons.len() && told.len() <= reasons.len() + 1, "{name}: {told:#?}");
    }
    Ok(())
}

#[test]
fn a_verdict_says_since_when_an_event_counts() -> Result<()> {
    let run = simulate(&examples().join("zone-outage.yaml"), &[])?;
    ensure!(
        run.stdout.contains("an event says \"is AZ balanced\" after 0:17:00.000, by 0:20:00.000"),
        "{}",
        run.stdout
    );
    Ok(())
}

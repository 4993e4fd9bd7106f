//! A check of a template and a stack under the setting `like_aws` must agree about what is refused. Here the stack is in memory. The
//! suite's `agreement` compares the same samples with real processes.
#![allow(clippy::print_stdout, clippy::disallowed_methods, reason = "the tests read folders, and report their counts")]

mod judgement;
mod samples;

use std::path::Path;

use drydock_check::Finding;
use drydock_check::offline::Stack;
use drydock_cloudformation::{FILES, FROM_FILE, Keys, PACKAGE, resolve};
use drydock_kit::{MockKeyring, Next, Query};
use drydock_leader::timers::Timers;
use drydock_state::{Command, Key, Settings};
use drydock_world::{World, ask, done};
use judgement::{Agreement, End, STACK, Tally, judge};
use samples::Sample;
use serde_json::{Value, json};

use crate::mutation::mutant;
use crate::support::Deployed;

/// Steps of ten seconds. A stack that takes longer is a disagreement, because it could still be refused.
const STEPS_MAX: usize = 20;

fn deploy(sample: &Sample) -> End {
    let mut world = World::with(drydock_services::ALL.0);
    world.scope = Deployed::empty().scope.clone();
    let settings = Settings {
        like_aws: true,
        managed_engines: drydock_model::managed::Engines::Record,
        ..*world.state.settings()
    };
    world.apply(Command::PutSettings(settings));
    done(&mut world, "ecs:CreateCluster", json!({}));
    let parameters: Value = sample
        .parameters()
        .iter()
        .map(|(key, value)| json!({ "ParameterKey": key, "ParameterValue": value }))
        .collect();
    let request = json!({
        "StackName": STACK, "TemplateBody": sample.template, FROM_FILE: true, FILES: {}, "Parameters": parameters, "DisableRollback": true,
        "Capabilities": ["CAPABILITY_NAMED_IAM", "CAPABILITY_AUTO_EXPAND"],
    });
    if let Err(refusal) = ask(&mut world, "cloudformation:CreateStack", &request) {
        return End::Rejected(refusal);
    }
    let mut end = End::Waiting(Vec::new());
    for _ in 0..STEPS_MAX {
        advance(&mut world);
        let mut read = |operation| done(&mut world, operation, json!({ "StackName": STACK }));
        end = End::of(&read("cloudformation:DescribeStacks"), &read("cloudformation:DescribeStackResources"));
        if !matches!(end, End::Waiting(_)) {
            break;
        }
    }
    end
}

/// Unlike the world's own timers, these resolve dynamic references, as a controller does.
fn run_timers(world: &mut World) {
    let mut timers = Timers::default();
    while let Some(mut due) = world.next_due(&mut timers, None) {
        if let Next::Call { service, request, .. } = &mut due.action
            && service != PACKAGE
        {
            resolve(&Keys::new(Query::new(&world.state, &due.scope), &MockKeyring(0)), request).unwrap();
        }
        let command = world.command_for(&due);
        let home = std::mem::replace(&mut world.scope, (*due.scope).clone());
        world.apply(command);
        world.scope = home;
    }
}

/// Lets ten seconds pass. Services are scaled to zero, so that they become stable without machines.
pub(crate) fn advance(world: &mut World) {
    run_timers(world);
    let query = Query::new(&world.state, &world.scope);
    let services: Vec<_> = world.state.all_services().map(|service| query.render_service(service)).collect();
    for service in services.iter().filter(|service| service.desired_count() > 0) {
        let request = json!({ "cluster": service.cluster_arn, "service": service.service_name, "desiredCount": 0 });
        // An Express service refuses this, and its stack keeps waiting.
        drop(ask(world, "ecs:UpdateService", &request));
    }
    let services = world.state.all_services().map(|service| Key::Service(service.key)).collect();
    for command in drydock_reconcile::step(&world.state, &services, world.now, 1, 100).commands() {
        world.apply(command);
    }
    world.now += 10_000;
}

fn check(sample: &Sample) -> Result<Vec<Finding>, String> {
    let stack = Stack {
        name: STACK.into(),
        template: sample.template.clone(),
        parameters: sample.parameters(),
        ..Stack::default()
    };
    let mut deployed = Deployed::empty();
    deployed.deploy(&stack).map_err(|error| error.message)?;
    Ok(deployed.findings())
}

fn compare(samples: &[Sample]) -> Vec<Agreement> {
    let mut tally = Tally::default();
    for sample in samples {
        tally.add(sample, check(sample), &deploy(sample));
    }
    tally.finish()
}

#[test]
fn each_kind_of_refusal_agrees() {
    assert_eq!(compare(&samples::refused()), [Agreement::Refused]);
}

#[test]
fn a_stack_that_ends_otherwise_than_predicted_is_a_disagreement() {
    let failed = |refused: &str, created: &str| End::Failed {
        refused: [(refused.to_owned(), "No.".to_owned())].into(),
        created: [created.to_owned()].into(),
    };
    let samples = samples::refused();
    let sample = samples.iter().find(|sample| sample.name == "by a service").unwrap();
    let agrees = |end: End| judge(&sample.template, check(sample), &end).is_ok();
    assert!(agrees(failed("Bucket", "Archive")) && agrees(End::Rejected("No. (line 3)".into())));
    assert!(!agrees(failed("Archive", "Other")) && !agrees(End::Rejected("No. (line 2)".into())));
    assert!(!agrees(End::Complete) && !agrees(End::Waiting(Vec::new())));
    assert!(judge(&sample.template, Err("It isn't YAML.".into()), &End::Complete).is_err());
}

#[test]
fn a_sample_of_the_mutants_agrees() {
    assert!(compare(&samples::mutants(25)).contains(&Agreement::Accepted));
}

#[test]
#[ignore = "full"]
fn all_mutants_agree() {
    assert_eq!(compare(&samples::mutants(1)), [Agreement::Accepted, Agreement::Refused]);
}

#[test]
#[ignore = "full"]
fn the_templates_of_the_repository_agree() {
    let root = Path::new(env!("CARGO_MANIFEST_DIR")).join("../..");
    let mut samples = samples::below(&root);
    // These name local files, which only the command line uploads.
    samples.retain(|sample| {
        !sample.file.as_ref().is_some_and(|file| file.starts_with(root.join("tests/templates/sam/app")))
    });
    assert!(compare(&samples).contains(&Agreement::Accepted));
}

#[test]
#[ignore = "full; needs samples"]
fn the_shared_stacks_and_cases_agree() {
    assert!(compare(&samples::shared()).starts_with(&[Agreement::Accepted, Agreement::Refused]));
}

//! Moves executions through their stages. This runs in the entry that has made a step possible, so a stage's lock needs no leader.

use drydock_kit::Apply;

use crate::declaration::{Pipeline, Stage};
use crate::proto::state::{PipelineAction, PipelineControl, PipelineExecution};
use crate::{FAILED, IN_PROGRESS, STOPPED, STOPPING, SUCCEEDED, action, events, execution};

/// Takes every step that is possible. Each step starts an action, passes a stage or ends an execution, so their number is bounded.
pub(crate) fn advance(apply: &mut Apply<'_>, pipeline: &Pipeline) {
    loop {
        let running = execution::running(apply.state, apply.scope, &pipeline.name);
        if !running.iter().any(|execution| step(apply, pipeline, execution.clone(), &running)) {
            return;
        }
    }
}

/// Returns whether anything has changed.
fn step(
    apply: &mut Apply<'_>,
    pipeline: &Pipeline,
    mut execution: PipelineExecution,
    running: &[PipelineExecution],
) -> bool {
    if action::is_any_running(apply.state, apply.scope, &execution) {
        return false;
    }
    let attempts = execution.attempts(apply.state, apply.scope);
    if let Some(failed) = attempts.iter().find(|attempt| attempt.status == FAILED && !attempt.is_replaced) {
        execution.set_status(apply, FAILED, format!("The action {} has failed: {}", failed.name, failed.summary));
        return true;
    }
    match pipeline.stage(&execution.stage).ok().filter(|_| execution.version == pipeline.version) {
        _ if execution.status == STOPPING => execution.set_status(apply, STOPPED, String::new()),
        None => execution.set_status(apply, "Cancelled", "The pipeline's definition was updated.".to_owned()),
        Some(stage) if execution.is_inside => continue_stage(apply, pipeline, stage, execution, &attempts),
        Some(_) => return enter_stage(apply, execution, running),
    }
    true
}

fn enter_stage(apply: &mut Apply<'_>, mut execution: PipelineExecution, running: &[PipelineExecution]) -> bool {
    let rivals: Vec<&PipelineExecution> = running.iter().filter(|other| other.stage == execution.stage).collect();
    let successor = rivals.iter().find(|other| other.number > execution.number && other.status == IN_PROGRESS);
    if let Some(successor) = successor.filter(|_| execution.mode == "SUPERSEDED") {
        execution.set_status(
            apply,
            "Superseded",
            format!("The execution {} has superseded this execution.", successor.id),
        );
        return true;
    }
    let mut control = PipelineControl::of(apply.state, apply.scope, &execution.pipeline);
    let is_locked = execution.mode != "PARALLEL" && rivals.iter().any(|other| other.is_inside);
    if is_locked || control.transitions.get(&execution.stage).is_some_and(|transition| transition.is_disabled) {
        return false;
    }
    control.latest_in_stage.insert(execution.stage.clone(), execution.key());
    apply.put_document(apply.scope, &execution.pipeline, &control);
    execution.is_inside = true;
    execution.store(apply);
    events::of_stage(apply, &execution, "STARTED");
    true
}

/// Starts the actions of the next run order, or else leaves the stage.
fn continue_stage(
    apply: &mut Apply<'_>,
    pipeline: &Pipeline,
    stage: &Stage,
    mut execution: PipelineExecution,
    attempts: &[PipelineAction],
) {
    let done: Vec<&PipelineAction> = attempts.iter().filter(|attempt| !attempt.is_replaced).collect();
    let is_done = |name: &str| done.iter().any(|attempt| attempt.stage == stage.name && attempt.name == name);
    let remaining: Vec<_> = stage.actions.iter().filter(|action| !is_done(&action.name)).collect();
    if let Some(order) = remaining.iter().map(|action| action.run_order).min() {
        let due = remaining.into_iter().filter(|action| action.run_order == order);
        for (number, declaration) in (attempts.len() as u64..).zip(due) {
            action::start(apply, pipeline, &execution, declaration, number, &done);
        }
        return execution.store(apply);
    }
    events::of_stage(apply, &execution, "SUCCEEDED");
    execution.is_inside = false;
    execution.passed_stages.push(stage.name.clone());
    match pipeline.stage_after(&stage.name) {
        Some(next) => {
            execution.stage.clone_from(&next.name);
            execution.store(apply);
        }
        None => execution.set_status(apply, SUCCEEDED, String::new()),
    }
}

//! What explanations, `drydock automation` and `drydock check` say about pipelines. No write depends on this.

use drydock_kit::activation::{Activatable, Automation, WAITS};
use drydock_kit::table::rows::text;
use drydock_kit::table::{Described, Members, Records};
use drydock_kit::{Restriction, Scope, State};
use drydock_state::query::catalog::Entry;

use crate::declaration::Pipeline;
use crate::proto::state::{PipelineControl, PipelineExecution};
use crate::table::{PIPELINE, TABLE};
use crate::{FAILED, control};

pub(crate) const DESCRIBED: &[Described] = &[Described { service: &TABLE, kind: PIPELINE, is_notable: true, describe }];
pub(crate) const ACTIVATABLE: &[Activatable] = &[Activatable { kind: PIPELINE, list, activate: control::activate }];

pub(crate) static STRUCTURE: Restriction =
    Restriction::new(&["codepipeline:CreatePipeline", "codepipeline:UpdatePipeline"], |query, request| {
        request.as_object().map_or(Ok(()), |fields| Pipeline::of(fields)?.check(query.scope))
    });

/// What the pipeline would do on AWS, but doesn't do here.
pub(crate) fn shortfall(pipeline: &Pipeline, scope: &Scope) -> Option<String> {
    if let Some(obstacle) = pipeline.obstacle(scope) {
        return Some(format!("it never runs, because {obstacle}"));
    }
    if let Some(reason) = pipeline.actions().find_map(|action| action.provider(scope).err()) {
        return Some(format!("its executions fail, because {reason}"));
    }
    let stage = pipeline.stages.iter().find(|stage| stage.on_failure.is_some())?;
    Some(format!("it neither retries nor rolls back the stage {} by itself", stage.name))
}

fn describe(records: &Records<'_>, record: &Members) -> Entry {
    let name = text(record, "name");
    let waits = !PipelineControl::of(records.state, records.scope, name).is_active;
    let consequence = match Pipeline::of(record) {
        Ok(pipeline) if waits && pipeline.obstacle(records.scope).is_none() => WAITS.to_owned(),
        Ok(pipeline) => shortfall(&pipeline, records.scope).unwrap_or_default(),
        Err(error) => error.message,
    };
    Entry::new(name, consequence, Vec::new())
}

fn list(state: &State, scope: &Scope) -> Vec<Automation> {
    let records = Records::new(&TABLE, state, scope).all(TABLE.kind(PIPELINE));
    let pipelines = records.iter().filter_map(|record| Pipeline::of(&record.members).ok());
    pipelines.map(|pipeline| automation(state, scope, &pipeline)).collect()
}

fn automation(state: &State, scope: &Scope, pipeline: &Pipeline) -> Automation {
    let latest = state.documents_from::<PipelineExecution>(scope, &format!("{}/", pipeline.name), "").next();
    let failure = latest.filter(|(_, execution)| execution.status == FAILED).map(|(_, execution)| execution.summary);
    let providers: Vec<&str> = pipeline.actions().map(|action| action.action_type_id.provider.as_str()).collect();
    Automation {
        key: pipeline.name.clone(),
        name: pipeline.name.clone(),
        summary: providers.join(", "),
        is_active: PipelineControl::of(state, scope, &pipeline.name).is_active,
        problem: failure.or_else(|| shortfall(pipeline, scope)),
    }
}

//! What a pipeline keeps between executions: its activation, its transitions, and the versions of its polled sources.

use std::collections::BTreeMap;

use drydock_kit::table::rows::{text, typed};
use drydock_kit::table::{Changed, Members};
use drydock_kit::{Apply, Call, Document, Millis, Next, Outcome, Query, SCHEMA_KEPT_DATA, Scope, State, Timed};
use drydock_state::Answer;
use serde_json::json;

use crate::declaration::{self, Pipeline, Provider};
use crate::proto::state::{PipelineControl, PipelineExecution, PipelinePolledSource, PipelineTransition};
use crate::table::{DISABLED_TRANSITIONS, PIPELINE, TABLE};
use crate::{artifacts, execution, flow};

/// The log's name for the start that a polled source causes. The request is the pipeline's name.
pub(crate) const POLL: &str = "/drydock.codepipeline/Poll";
/// How often the leader looks at the polled objects in its own memory.
const POLL_MS: Millis = 2_000;

impl Document for PipelineControl {
    const KIND: &'static str = "codepipeline:control";
}

impl PipelinePolledSource {
    fn new_version(&self, query: &Query<'_>) -> Option<String> {
        let object = artifacts::read_s3(query, "GetObject", &json!({ "Bucket": self.bucket, "Key": self.key })).ok()?;
        Some(object.get("VersionId")?.as_str()?.to_owned()).filter(|version| *version != self.version)
    }
}

impl PipelineControl {
    /// A pipeline of an earlier release has no document, and is inactive.
    pub(crate) fn of(state: &State, scope: &Scope, pipeline: &str) -> Self {
        state.document(scope, pipeline).unwrap_or_default()
    }

    /// Notes that the current objects need no further execution.
    pub(crate) fn note_versions(&mut self, query: &Query<'_>) {
        for source in &mut self.polled {
            if let Some(version) = source.new_version(query) {
                source.version = version;
            }
        }
    }

    fn follow(&mut self, pipeline: &Pipeline, scope: &Scope) {
        self.transitions.retain(|stage, _| pipeline.stage(stage).is_ok());
        self.latest_in_stage.retain(|stage, _| pipeline.stage(stage).is_ok());
        let earlier = std::mem::take(&mut self.polled);
        if !self.is_active || pipeline.obstacle(scope).is_some() {
            return;
        }
        for action in pipeline.actions().filter(|action| action.provider(scope) == Ok(Provider::S3Source)) {
            let settings = &action.configuration;
            if settings.get("PollForSourceChanges").is_none_or(|polls| polls.eq_ignore_ascii_case("true"))
                && let Some((bucket, key)) = settings.get("S3Bucket").zip(settings.get("S3ObjectKey"))
            {
                let known = earlier.iter().find(|source| source.bucket == *bucket && source.key == *key);
                let version = known.map_or_else(String::new, |source| source.version.clone());
                self.polled.push(PipelinePolledSource { bucket: bucket.clone(), key: key.clone(), version });
            }
        }
    }
}

impl Timed for PipelineControl {
    fn next(&self, name: &str, query: &Query<'_>) -> Next {
        let has_changed = self.polled.iter().any(|source| source.new_version(query).is_some());
        if has_changed && execution::check_room(query.state, query.scope, name).is_ok() {
            return Next::Write(Call { operation: POLL.to_owned(), request: name.into() });
        }
        if self.polled.is_empty() { Next::Idle } else { Next::At(query.now + POLL_MS) }
    }
}

pub(crate) fn start_for_change(apply: &mut Apply<'_>, request: &[u8]) -> Answer {
    let pipeline = Pipeline::load(apply.state, apply.scope, &String::from_utf8_lossy(request))?;
    let trigger = PipelineExecution { trigger_type: "PollForSourceChanges".to_owned(), ..PipelineExecution::default() };
    execution::start(apply, &pipeline, trigger)?;
    Ok(Outcome::Done)
}

/// An activation deploys nothing by itself: the objects that exist count as seen.
pub(crate) fn activate(apply: &mut Apply<'_>, name: &str) -> bool {
    let mut control = PipelineControl::of(apply.state, apply.scope, name);
    let Some(pipeline) = Pipeline::load(apply.state, apply.scope, name).ok().filter(|_| !control.is_active) else {
        return false;
    };
    control.is_active = true;
    control.follow(&pipeline, apply.scope);
    control.note_versions(&Query::new(apply.state, apply.scope));
    apply.put_document(apply.scope, name, &control);
    true
}

/// Follows CreatePipeline and UpdatePipeline.
pub(crate) fn declared(apply: &mut Apply<'_>, changed: &Changed, _: &mut Members) {
    let name =
        changed.name.strip_prefix(&TABLE.prefix(TABLE.kind(PIPELINE))).filter(|_| apply.schema >= SCHEMA_KEPT_DATA);
    let Some(Ok(pipeline)) = name.map(|name| Pipeline::load(apply.state, apply.scope, name)) else { return };
    let mut control = PipelineControl::of(apply.state, apply.scope, &pipeline.name);
    if changed.before.is_none() {
        control.is_active = true;
        let record = declaration::record(apply.state, apply.scope, &pipeline.name);
        let reasons = record.ok().and_then(|record| typed::<BTreeMap<String, String>>(&record, DISABLED_TRANSITIONS));
        for (stage, reason) in reasons.into_iter().flatten() {
            let transition =
                PipelineTransition { is_disabled: true, reason, changed_by: apply.creator(), changed_at: apply.now };
            control.transitions.insert(stage, transition);
        }
    }
    control.follow(&pipeline, apply.scope);
    apply.put_document(apply.scope, &pipeline.name, &control);
    if changed.before.is_some() {
        return flow::advance(apply, &pipeline);
    }
    let trigger_type = "CreatePipeline".to_owned();
    let trigger = PipelineExecution { trigger_type, trigger_detail: apply.creator(), ..PipelineExecution::default() };
    // A pipeline that can't run is still recorded, and `overview` gives the reason.
    drop(execution::start(apply, &pipeline, trigger));
}

/// Follows DeletePipeline. Builds and deployments that have started go on.
pub(crate) fn deleted(apply: &mut Apply<'_>, changed: &Changed, _: &mut Members) {
    let Some(name) = changed.before.as_ref().map(|pipeline| text(pipeline, "name")) else { return };
    for execution in apply.state.documents::<PipelineExecution>(apply.scope, &format!("{name}/")) {
        execution.remove(apply);
    }
    apply.remove_document::<PipelineControl>(apply.scope, name);
}

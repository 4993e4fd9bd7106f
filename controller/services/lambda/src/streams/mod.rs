//! Event source mappings that read a stream of Kinesis or DynamoDB. The leader follows a [`Trigger`]'s plans, and writes a checkpoint
//! after each batch. A new leader continues from the checkpoints, so a function gets each record at least once, and in its shard's order.

mod records;
pub(crate) mod settings;
mod trigger;

use drydock_kit::shards::{self, Shard};
use drydock_kit::{Apply, AwsError, Call, Document, Millis, Scope, State, StreamConsumer};
use drydock_state::DocumentKey;
use prost::Message as _;
pub use records::Batch;
use serde_json::json;
pub use trigger::{Attempt, Plan, Retries, Trigger};

use crate::proto::lambda::EventSourceMappingConfiguration as Configuration;
use crate::proto::state::{LambdaMapping, LambdaProgress, StreamCheckpoint};
use crate::{destinations, events, mappings};

pub(crate) const CHECKPOINT: &str = "/drydock.lambda/StreamCheckpoint";

impl Document for LambdaProgress {
    const KIND: &'static str = "lambda:progress";
}

/// The ARN of the stream behind an event source, which may be one of the stream's consumers. `None` for other sources.
pub(crate) fn stream_of(source: &str) -> Option<&str> {
    match source.split(':').nth(2)? {
        "dynamodb" => Some(source),
        "kinesis" => Some(source.match_indices('/').nth(1).map_or(source, |(end, _)| &source[..end])),
        _ => None,
    }
}

pub(crate) fn exists(state: &State, scope: &Scope, source: &str) -> bool {
    stream_of(source).is_some_and(|stream| !shards::list(state, scope, stream).is_empty())
}

/// Whether the mapping with this UUID reads a stream.
#[must_use]
pub fn reads_stream(state: &State, scope: &Scope, uuid: &str) -> bool {
    state.document::<LambdaProgress>(scope, uuid).is_some()
}

/// The UUIDs of the mappings that may have new records, because this document has changed.
#[must_use]
pub fn readers<'a>(state: &'a State, changed: &DocumentKey) -> Vec<&'a str> {
    let Some(scope) = state.scope(changed.scope).filter(|_| *changed.kind == *Shard::KIND) else { return Vec::new() };
    let Some(shard) = state.document::<Shard>(scope, &changed.name) else { return Vec::new() };
    mappings_of(state, scope, &shard.stream)
}

fn mappings_of<'a>(state: &'a State, scope: &Scope, stream: &str) -> Vec<&'a str> {
    let sources = state.keys_from::<LambdaMapping>(scope, stream, "");
    sources.filter(|(rest, _)| rest.is_empty() || rest.starts_with("/consumer/")).map(|(_, uuid)| uuid).collect()
}

/// The mappings of a stream. A disabled mapping counts, because it goes on from its checkpoint when it is enabled.
pub(crate) fn consumers(state: &State, scope: &Scope, stream: &str) -> Vec<StreamConsumer> {
    let consumer = |uuid: &str| {
        let mapping = state.document::<LambdaMapping>(scope, uuid)?.configuration?;
        let positions = state.document::<LambdaProgress>(scope, uuid)?.positions;
        Some(StreamConsumer { arn: mapping.function_arn().to_owned(), positions, age_max_ms: mapping.age_max_ms() })
    };
    mappings_of(state, scope, stream).into_iter().filter_map(consumer).collect()
}

/// AWS's LastProcessingResult. As on AWS, a `problem` with the function shows only when a record waits.
pub(crate) fn last_result(
    state: &State,
    scope: &Scope,
    mapping: &Configuration,
    problem: Option<String>,
) -> Option<String> {
    let Some(stream) = stream_of(mapping.event_source_arn()) else { return problem };
    let progress: LambdaProgress = state.document(scope, mapping.uuid())?;
    let is_idle =
        || exists(state, scope, stream) && shards::unread(state, scope, stream, &progress.positions).is_empty();
    problem.filter(|_| !is_idle()).or(Some(progress.result))
}

impl Configuration {
    /// `None` for -1, which means no limit.
    fn age_max_ms(&self) -> Option<Millis> {
        Millis::try_from(self.maximum_record_age_in_seconds()).ok().map(|seconds| seconds * 1_000)
    }

    /// The ARN that is told about discarded records.
    fn on_failure(&self) -> Option<&str> {
        self.destination_config.as_ref()?.on_failure.as_ref()?.destination.as_deref().filter(|arn| !arn.is_empty())
    }
}

impl StreamCheckpoint {
    /// The write that stores the checkpoint.
    #[must_use]
    pub fn to_call(&self) -> Call {
        Call { operation: CHECKPOINT.to_owned(), request: self.encode_to_vec() }
    }
}

/// A queue or a topic hears of discarded records in the entry that passes them, so it hears exactly once.
pub(crate) fn checkpoint(apply: &mut Apply<'_>, checkpoint: &StreamCheckpoint) -> Result<(), AwsError> {
    let mapping = mappings::find(apply.state, apply.scope, &checkpoint.uuid)?.configuration;
    let progress = apply.state.document::<LambdaProgress>(apply.scope, &checkpoint.uuid);
    let Some((mapping, mut progress)) = mapping.zip(progress) else { return Ok(()) };
    if progress.positions.insert(checkpoint.shard, checkpoint.position) != checkpoint.previous {
        return Ok(());
    }
    if let Some(stream) = stream_of(mapping.event_source_arn()).filter(|_| checkpoint.previous.is_none()) {
        progress.positions.retain(|number, _| shards::get(apply.state, apply.scope, stream, *number).is_some());
    }
    if let Some(result) = &checkpoint.result {
        progress.result.clone_from(result);
    }
    apply.put_document(apply.scope, &checkpoint.uuid, &progress);
    let Some(failure) = &checkpoint.failure else { return Ok(()) };
    let delivery = match mapping.on_failure() {
        Some(arn) if destinations::is_bucket(arn) => Err(format!("{arn} refused a discarded batch.")),
        Some(arn) => destinations::send(apply, arn, failure, &json!({}), ["", ""]),
        None => {
            Err(format!("A batch of {} was discarded, and the mapping has no destination.", mapping.event_source_arn()))
        }
    };
    if let Err(problem) = delivery {
        events::count_loss(apply, mapping.function_arn(), &problem);
    }
    Ok(())
}

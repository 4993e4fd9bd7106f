//! Creates, finds, describes and deletes streams.

use std::collections::BTreeMap;

use drydock_kit::Origin::{self, Aws};
use drydock_kit::shards::{self, Shard};
use drydock_kit::table::rows::set;
use drydock_kit::table::{Answered, Members, Records, typed};
use drydock_kit::{Apply, AwsError, ClockShift, Document, Millis, Scope, State, Violations, refused};
use drydock_model::arn::partition;
use drydock_policy::Arn;
use serde::Deserialize;
use serde_json::{Value, json};

use crate::fields::{check_name, in_range, page_size, seconds};
use crate::proto::state::{KinesisAttachments, KinesisStream};
use crate::{IN_USE, VALIDATION, attachments, consumers, invalid, listing, not_found, resharding, settings};

/// The largest record of a new stream.
pub(crate) const RECORD_KIB_DEFAULT: u64 = 1_024;
/// The shards with which an on-demand stream starts.
pub(crate) const ON_DEMAND_SHARDS: u64 = 4;
/// Shards in one response of DescribeStream.
const DESCRIBED_SHARDS_MAX: usize = 100;

impl Document for KinesisStream {
    const KIND: &'static str = "kinesis:stream";

    fn shift_times(&mut self, shift: &ClockShift) {
        shift.past(&mut self.created_at);
    }
}

#[derive(Deserialize)]
struct Reference {
    #[serde(rename = "StreamName")]
    name: Option<String>,
    #[serde(rename = "StreamARN")]
    arn: Option<String>,
}

/// The stream that a request names by its name, its ARN or both.
pub(crate) fn find(state: &State, scope: &Scope, request: &Members) -> Result<KinesisStream, AwsError> {
    let reference: Reference = typed(request)?;
    let stream = match (&reference.arn, &reference.name) {
        (Some(arn), _) => with_arn(state, scope, arn)?,
        (None, Some(name)) => with_name(state, scope, name)?,
        (None, None) => return Err(invalid(Aws, "Either StreamName or StreamARN should be provided.")),
    };
    if reference.name.is_some_and(|name| name != stream.name) {
        return Err(invalid(Aws, "The StreamName doesn't match the name in the StreamARN."));
    }
    Ok(stream)
}

pub(crate) fn with_name(state: &State, scope: &Scope, name: &str) -> Result<KinesisStream, AwsError> {
    check_name("streamName", name)?;
    state.document(scope, name).ok_or_else(|| missing(name, &scope.account))
}

pub(crate) fn with_arn(state: &State, scope: &Scope, arn: &str) -> Result<KinesisStream, AwsError> {
    let (account, name) = match Arn::parse(arn) {
        Some(Arn { service: "kinesis", account, resource, .. }) => {
            (account, resource.strip_prefix("stream/").unwrap_or(""))
        }
        _ => ("", ""),
    };
    let mut violations = Violations::default();
    violations.pattern(
        "streamARN",
        arn,
        r"arn:aws.*:kinesis:.*:\d{12}:stream/\S+",
        account.len() == 12 && !name.is_empty(),
    );
    violations.finish(VALIDATION)?;
    let stream = state.document::<KinesisStream>(scope, name);
    stream.filter(|stream| stream.arn == arn).ok_or_else(|| missing(name, account))
}

fn missing(name: &str, account: &str) -> AwsError {
    not_found(Origin::missing(&name), format!("Stream {name:.128} under account {account} not found."))
}

impl KinesisStream {
    pub(crate) fn store(&self, apply: &mut Apply<'_>) {
        apply.put_document(apply.scope, &self.name, self);
    }

    pub(crate) fn retention_ms(&self) -> Millis {
        self.retention_hours * 3_600_000
    }

    pub(crate) fn open_shards(&self, state: &State, scope: &Scope) -> Vec<Shard> {
        shards::list(state, scope, &self.arn).into_iter().filter(Shard::is_open).collect()
    }

    /// AWS also accepts a shard's number alone.
    pub(crate) fn shard(&self, state: &State, scope: &Scope, id: &str) -> Result<Shard, AwsError> {
        check_name("shardId", id)?;
        let number = id.trim_start_matches("shardId-").parse().ok();
        let shard = number.and_then(|number| shards::get(state, scope, &self.arn, number));
        shard.ok_or_else(|| {
            not_found(
                Origin::missing(&id),
                format!("Shard {id} in stream {} under account {} does not exist", self.name, scope.account),
            )
        })
    }

    /// The EncryptionType of records, which have none in a plain stream.
    pub(crate) fn encryption(&self) -> Option<&'static str> {
        self.key_id.as_ref().map(|_| "KMS")
    }

    /// The stream as an item of ListStreams.
    pub(crate) fn listed(&self) -> Value {
        let mode = if self.is_on_demand { "ON_DEMAND" } else { "PROVISIONED" };
        json!({
            "StreamName": self.name, "StreamARN": self.arn, "StreamStatus": "ACTIVE",
            "StreamModeDetails": { "StreamMode": mode }, "StreamCreationTimestamp": seconds(self.created_at),
        })
    }

    fn described(&self) -> Value {
        let mut description = self.listed();
        description["RetentionPeriodHours"] = self.retention_hours.into();
        description["EnhancedMonitoring"] = json!([{ "ShardLevelMetrics": self.shard_metrics }]);
        description["EncryptionType"] = self.encryption().unwrap_or("NONE").into();
        description["KeyId"] = json!(self.key_id);
        description
    }
}

#[derive(Deserialize)]
#[serde(rename_all = "PascalCase")]
struct Creation {
    stream_name: String,
    shard_count: Option<i64>,
    #[serde(default)]
    tags: BTreeMap<String, String>,
}

pub(crate) fn create(apply: &mut Apply<'_>, request: &Members) -> Answered {
    let Creation { stream_name: name, shard_count, tags } = typed(request)?;
    check_name("streamName", &name)?;
    let Scope { region, account } = apply.scope;
    let mut stream = KinesisStream {
        arn: format!("arn:{}:kinesis:{region}:{account}:stream/{name}", partition(region)),
        name,
        created_at: apply.now,
        is_on_demand: shard_count.is_none(),
        retention_hours: settings::RETENTION_HOURS_MIN,
        record_kib_max: RECORD_KIB_DEFAULT,
        ..KinesisStream::default()
    };
    settings::change(&mut stream, request)?;
    let count = match (shard_count, stream.is_on_demand) {
        (None, true) => ON_DEMAND_SHARDS,
        (Some(count), false) => in_range("shardCount", count, 1..=i64::from(i32::MAX))?,
        (None, false) => return Err(invalid(Aws, "ShardCount is required for a stream in the PROVISIONED mode.")),
        (Some(_), true) => {
            return Err(invalid(Aws, "ShardCount cannot be set while creating stream in On-Demand StreamMode"));
        }
    };
    attachments::check_tags(&tags)?;
    if with_name(apply.state, apply.scope, &stream.name).is_ok() {
        return Err(refused(Aws, IN_USE, format!("Stream {} under account {account} already exists.", stream.name)));
    }
    resharding::open_first_shards(apply, &mut stream, count)?;
    apply.put_document(apply.scope, &stream.arn, &KinesisAttachments { tags, policy: None });
    stream.store(apply);
    Ok(Members::new())
}

#[derive(Deserialize)]
#[serde(rename_all = "PascalCase")]
struct Deletion {
    #[serde(default)]
    enforce_consumer_deletion: bool,
}

pub(crate) fn delete(apply: &mut Apply<'_>, request: &Members) -> Answered {
    let deletion: Deletion = typed(request)?;
    let stream = find(apply.state, apply.scope, request)?;
    let consumers = consumers::of(apply.state, apply.scope, &stream);
    if !consumers.is_empty() && !deletion.enforce_consumer_deletion {
        let message = format!(
            "Stream {} has registered consumers. Deregister them, or set EnforceConsumerDeletion.",
            stream.name
        );
        return Err(refused(Aws, IN_USE, message));
    }
    for consumer in &consumers {
        consumers::remove(apply, &stream, consumer);
    }
    shards::remove(apply, &stream.arn);
    apply.remove_document::<KinesisAttachments>(apply.scope, &stream.arn);
    apply.remove_document::<KinesisStream>(apply.scope, &stream.name);
    Ok(Members::new())
}

#[derive(Deserialize)]
#[serde(rename_all = "PascalCase")]
struct ShardPage {
    limit: Option<i64>,
    exclusive_start_shard_id: Option<String>,
}

pub(crate) fn describe(records: &Records<'_>, request: &Members) -> Answered {
    let page: ShardPage = typed(request)?;
    let size = page_size("limit", page.limit, DESCRIBED_SHARDS_MAX)?;
    let stream = find(records.state, records.scope, request)?;
    let mut shards = shards::list(records.state, records.scope, &stream.arn);
    shards.retain(|shard| Some(shard.id()) > page.exclusive_start_shard_id);
    let mut description = stream.described();
    description["HasMoreShards"] = (shards.len() > size).into();
    description["Shards"] = shards.iter().take(size).map(listing::shown_shard).collect();
    Ok(set(json!({ "StreamDescription": set(description) })))
}

pub(crate) fn summarize(records: &Records<'_>, request: &Members) -> Answered {
    let stream = find(records.state, records.scope, request)?;
    let mut summary = stream.described();
    summary["OpenShardCount"] = stream.open_shards(records.state, records.scope).len().into();
    summary["ConsumerCount"] = consumers::of(records.state, records.scope, &stream).len().into();
    summary["MaxRecordSizeInKiB"] = stream.record_kib_max.into();
    summary["WarmThroughput"] = settings::warm_throughput(&stream);
    if stream.is_on_demand {
        summary["RecordDistributionStrategy"] = if stream.ignores_keys { "AUTO" } else { "USER_PARTITION_KEY" }.into();
    }
    Ok(set(json!({ "StreamDescriptionSummary": set(summary) })))
}

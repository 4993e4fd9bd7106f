//! Lists streams and shards, and the limits on their numbers.

use drydock_kit::Origin::Aws;
use drydock_kit::pages::{self, Token};
use drydock_kit::shards::{self, Shard};
use drydock_kit::table::rows::set;
use drydock_kit::table::{Answered, Members, Records, typed};
use drydock_kit::{AwsError, Millis};
use serde::Deserialize;
use serde_json::{Number, Value, json};

use crate::fields::{self, number_before, page_size};
use crate::proto::state::KinesisStream;
use crate::resharding::{OPEN_SHARDS_MAX, count_open_shards};
use crate::{invalid, streams, tokens};

/// Items in one response.
const STREAMS_MAX: usize = 100;
const SHARDS_MAX: usize = 1_000;

#[derive(Deserialize)]
#[serde(rename_all = "PascalCase")]
struct StreamPage {
    limit: Option<i64>,
    exclusive_start_stream_name: Option<String>,
    next_token: Option<String>,
}

pub(crate) fn list_streams(records: &Records<'_>, request: &Members) -> Answered {
    let page: StreamPage = typed(request)?;
    let size = page_size("limit", page.limit, STREAMS_MAX)?;
    let mut streams: Vec<KinesisStream> = records.state.documents(records.scope, "");
    streams.retain(|stream| Some(&stream.name) > page.exclusive_start_stream_name.as_ref());
    let paged =
        pages::page(streams, Token::Sealed("kinesis"), page.next_token.as_deref(), size, |stream| stream.name.clone());
    let (streams, token) = paged.map_err(|_| invalid(Aws, "Invalid NextToken."))?;
    let names: Vec<&String> = streams.iter().map(|stream| &stream.name).collect();
    let summaries: Vec<Value> = streams.iter().map(KinesisStream::listed).collect();
    Ok(set(
        json!({ "StreamNames": names, "StreamSummaries": summaries, "HasMoreStreams": token.is_some(), "NextToken": token }),
    ))
}

pub(crate) fn shown_shard(shard: &Shard) -> Value {
    let parents = fields::parent_ids(shard);
    let numbers = json!({
        "StartingSequenceNumber": number_before(shard, shard.first_position),
        "EndingSequenceNumber": shard.closed_at.map(|_| number_before(shard, shard.next_position)),
    });
    Value::Object(set(json!({
        "ShardId": shard.id(), "ParentShardId": parents.first(), "AdjacentParentShardId": parents.get(1),
        "HashKeyRange": fields::shown_hash_range(shard), "SequenceNumberRange": set(numbers),
    })))
}

#[derive(Deserialize)]
#[serde(rename_all = "PascalCase")]
struct ShardPage {
    next_token: Option<String>,
    exclusive_start_shard_id: Option<String>,
    max_results: Option<i64>,
    shard_filter: Option<Filter>,
}

#[derive(Deserialize)]
#[serde(rename_all = "PascalCase")]
struct Filter {
    #[serde(rename = "Type")]
    kind: String,
    shard_id: Option<String>,
    timestamp: Option<Number>,
}

/// The shards after an id that were open at some time of a period. A token has all of this, because the request for the next page has
/// nothing else.
struct Selection {
    stream: KinesisStream,
    after: String,
    from: Millis,
    until: Millis,
}

impl Selection {
    fn new(records: &Records<'_>, stream: KinesisStream, page: ShardPage) -> Result<Self, AwsError> {
        // Downtime doesn't count towards retention, so a record can be older than the retention period.
        let shards = shards::list(records.state, records.scope, &stream.arn);
        let arrivals = shards.iter().filter_map(|shard| shard.oldest_arrived_at);
        let horizon =
            arrivals.fold(records.now.saturating_sub(stream.retention_ms()), Millis::min).max(stream.created_at);
        let all =
            Self { stream, after: page.exclusive_start_shard_id.unwrap_or_default(), from: 0, until: Millis::MAX };
        let Some(filter) = page.shard_filter else { return Ok(all) };
        let time = filter.timestamp.as_ref().map(fields::millis).transpose()?.map(|time| time.max(horizon));
        match (filter.kind.as_str(), filter.shard_id, time) {
            ("FROM_TRIM_HORIZON", ..) => Ok(all),
            ("AT_TRIM_HORIZON", ..) => Ok(Self { from: horizon, until: horizon, ..all }),
            ("AT_LATEST", ..) => Ok(Self { from: Millis::MAX, ..all }),
            ("AFTER_SHARD_ID", Some(after), _) => Ok(Self { after, ..all }),
            ("AT_TIMESTAMP", _, Some(time)) => Ok(Self { from: time, until: time, ..all }),
            ("FROM_TIMESTAMP", _, Some(from)) => Ok(Self { from, ..all }),
            (kind, ..) => {
                Err(invalid(Aws, format!("A ShardFilter of the type {kind} needs its ShardId or Timestamp.")))
            }
        }
    }

    fn resume(records: &Records<'_>, token: &str) -> Option<Self> {
        let text = tokens::decode(token);
        let parts: Vec<&str> = text.splitn(4, '/').collect();
        let [name, after, from, until] = parts[..] else { return None };
        let stream = records.state.document(records.scope, name)?;
        Some(Self { stream, after: after.to_owned(), from: from.parse().ok()?, until: until.parse().ok()? })
    }

    fn token_after(&self, shard: &Shard) -> String {
        tokens::encode(&format!("{}/{}/{}/{}", self.stream.name, shard.id(), self.from, self.until))
    }

    fn contains(&self, shard: &Shard) -> bool {
        shard.id() > self.after && shard.created_at <= self.until && shard.closed_at.is_none_or(|at| at >= self.from)
    }
}

pub(crate) fn list_shards(records: &Records<'_>, request: &Members) -> Answered {
    let page: ShardPage = typed(request)?;
    let size = page_size("maxResults", page.max_results, SHARDS_MAX)?;
    let selection = match &page.next_token {
        Some(_) if request.contains_key("StreamName") => {
            return Err(invalid(Aws, "NextToken and StreamName cannot be provided together."));
        }
        Some(token) => Selection::resume(records, token).ok_or_else(|| invalid(Aws, "Invalid NextToken."))?,
        None => Selection::new(records, streams::find(records.state, records.scope, request)?, page)?,
    };
    let mut shards = shards::list(records.state, records.scope, &selection.stream.arn);
    shards.retain(|shard| selection.contains(shard));
    let token = (shards.len() > size).then(|| selection.token_after(&shards[size - 1]));
    let shown: Vec<Value> = shards.iter().take(size).map(shown_shard).collect();
    Ok(set(json!({ "Shards": shown, "NextToken": token })))
}

pub(crate) fn describe_limits(records: &Records<'_>, _: &Members) -> Answered {
    let on_demand = records.state.names_of::<KinesisStream>(records.scope, "", |stream| stream.is_on_demand);
    Ok(set(json!({
        "ShardLimit": OPEN_SHARDS_MAX, "OpenShardCount": count_open_shards(records.state, records.scope),
        "OnDemandStreamCount": on_demand.len(), "OnDemandStreamCountLimit": OPEN_SHARDS_MAX / streams::ON_DEMAND_SHARDS,
    })))
}

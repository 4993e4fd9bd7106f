//! GetTraceSummaries and BatchGetTraces. No IO.

use drydock_kit::{AwsError, Origin, refused};
use drydock_model::traces::{amazon_id, extent, trace_id};
use serde::Deserialize;
use serde_json::{Value, json};

use super::documents;
use super::filter::Filter;
use super::store::Store;
use super::summary::{Summary, seconds};

/// The summaries of one page.
const PAGE_MAX: usize = 100;
/// As on AWS, more ids in one request are refused.
const IDS_MAX: usize = 5;
const INVALID: &str = "InvalidRequestException";

#[derive(Deserialize)]
#[serde(rename_all = "PascalCase")]
struct SummariesRequest {
    start_time: f64,
    end_time: f64,
    time_range_type: Option<TimeRange>,
    #[serde(default)]
    sampling: bool,
    #[serde(default)]
    filter_expression: String,
    next_token: Option<String>,
}

#[derive(Deserialize)]
enum TimeRange {
    TraceId,
    Event,
    Service,
}

#[derive(Deserialize)]
#[serde(rename_all = "PascalCase")]
struct BatchRequest {
    trace_ids: Vec<String>,
}

fn parse<'a, T: Deserialize<'a>>(request: &'a str) -> Result<T, AwsError> {
    serde_json::from_str(request).map_err(|error| refused(Origin::Aws, INVALID, error.to_string()))
}

pub(super) fn summaries(store: &Store, request: &str, now_ms: u64) -> Result<Value, AwsError> {
    let request: SummariesRequest = parse(request)?;
    if request.end_time < request.start_time {
        return Err(refused(Origin::Aws, INVALID, "EndTime must not be before StartTime."));
    }
    if request.sampling {
        return Err(refused(Origin::Gap, INVALID, "Drydock doesn't sample summaries. Leave Sampling out."));
    }
    let filter = Filter::parse(&request.filter_expression).map_err(|why| {
        refused(Origin::Gap, INVALID, format!("Drydock can't evaluate the filter expression: {why}."))
    })?;
    let is_in_range = |(start, end): (u64, u64)| {
        // The ids of OpenTelemetry have no time, so a trace's start stands for its id.
        let last = if matches!(request.time_range_type, None | Some(TimeRange::TraceId)) { start } else { end };
        seconds(start).floor() <= request.end_time && seconds(last) >= request.start_time
    };
    // A page begins with the trace that its token names. If that one has been forgotten, so have all older ones.
    let traces = store.newest().skip_while(|(id, _)| request.next_token.as_deref().is_some_and(|token| token != *id));
    let mut response = json!({ "ApproximateTime": now_ms / 1_000 });
    let mut summaries = Vec::new();
    let mut processed = 0;
    for (id, trace) in traces.filter(|(_, trace)| is_in_range(extent(&trace.spans))) {
        if summaries.len() == PAGE_MAX {
            response["NextToken"] = id.into();
            break;
        }
        processed += 1;
        summaries.extend(Summary::of(id, trace).filter(|summary| filter.admits(summary)));
    }
    response["TraceSummaries"] = json!(summaries);
    response["TracesProcessedCount"] = processed.into();
    Ok(response)
}

pub(super) fn batch(store: &Store, request: &str) -> Result<Value, AwsError> {
    let BatchRequest { trace_ids } = parse(request)?;
    if trace_ids.len() > IDS_MAX {
        return Err(refused(Origin::Aws, INVALID, format!("A request can have at most {IDS_MAX} trace ids.")));
    }
    let mut traces = Vec::new();
    let mut unprocessed = Vec::new();
    for given in trace_ids {
        let id =
            trace_id(&given).ok_or_else(|| refused(Origin::Aws, INVALID, format!("Invalid trace id: {given:.64}")))?;
        let id = format!("{id:032x}");
        let Some(trace) = store.get(&id) else {
            unprocessed.push(given);
            continue;
        };
        let (start, end) = extent(&trace.spans);
        let segments = documents::segments(trace);
        let segments =
            segments.iter().map(|segment| json!({ "Id": segment.id, "Document": json!(segment).to_string() }));
        traces.push(json!({
            "Id": amazon_id(&id), "Duration": seconds(end - start), "LimitExceeded": trace.is_cut, "Segments": segments.collect::<Value>(),
        }));
    }
    Ok(json!({ "Traces": traces, "UnprocessedTraceIds": unprocessed }))
}

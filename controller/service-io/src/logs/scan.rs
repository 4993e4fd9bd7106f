//! Feeds a query of Logs Insights with the events of its log groups, one page at a time.

use std::collections::BTreeSet;

use drydock_insights::{Event, Execution, Query, QueryError, ROWS_MAX, ResultRow, TooLarge};
use drydock_kit::Origin::{self, Aws, Gap};
use drydock_kit::{AwsError, Scope, State, refused};
use drydock_model::requests::logs as requests;
use drydock_proto::logs::{
    FilterLogEventsRequest, FilterLogEventsResponse, FilteredLogEvent, QueryLanguage, QueryStatistics,
    StartQueryRequest,
};

use crate::Host;
use crate::host::answers::unexpected;
use crate::host::errors::ApiError;
use crate::limits::INSIGHTS_GROUPS_MAX;

/// AWS documents seconds, but many clients send milliseconds. A number above this is taken for milliseconds.
const SECONDS_MAX: i64 = 100_000_000_000;

/// A valid StartQuery.
pub(super) struct Scan {
    pub(super) groups: BTreeSet<String>,
    scope: Scope,
    /// The time range, without a group.
    search: FilterLogEventsRequest,
    execution: Execution,
}

pub(super) struct Results {
    pub(super) rows: Vec<ResultRow>,
    pub(super) statistics: QueryStatistics,
}

impl Scan {
    pub(super) fn new(state: &State, scope: &Scope, request: &StartQueryRequest) -> Result<Self, AwsError> {
        if matches!(request.query_language(), QueryLanguage::Sql | QueryLanguage::Ppl) {
            return Err(AwsError::invalid_parameter(Gap, "Drydock's Logs Insights supports CWLI, but not SQL or PPL."));
        }
        let (Some(text), Some(start), Some(end)) = (&request.query_string, request.start_time, request.end_time) else {
            return Err(AwsError::invalid_parameter(Aws, "queryString, startTime and endTime are required."));
        };
        let query = Query::parse(text).map_err(|error| match error {
            QueryError::Malformed(message) => refused(Gap, "MalformedQueryException", message),
            QueryError::Unsupported(_) => AwsError::invalid_parameter(Gap, error.to_string()),
        })?;
        if start < 0 || end < start {
            return Err(AwsError::invalid_parameter(Aws, "startTime must be between 0 and endTime."));
        }
        let search = FilterLogEventsRequest {
            start_time: Some(if start > SECONDS_MAX { start } else { start * 1_000 }),
            end_time: Some(if end > SECONDS_MAX { end } else { end * 1_000 + 999 }),
            ..FilterLogEventsRequest::default()
        };
        let limit = match request.limit.map(usize::try_from) {
            None => None,
            Some(Ok(limit @ 1..=ROWS_MAX)) => Some(limit),
            Some(_) => {
                return Err(AwsError::invalid_parameter(Aws, format!("limit must be between 1 and {ROWS_MAX}.")));
            }
        };
        Ok(Self {
            groups: groups(state, scope, request)?,
            scope: scope.clone(),
            search,
            execution: Execution::new(query, limit),
        })
    }

    /// The query as DescribeQueries shows it, after its groups and its time range.
    pub(super) fn with_sources(&self, text: &str) -> String {
        let range = format!("START={} END={}", self.search.start_time(), self.search.end_time());
        let sources: Vec<String> = self.groups.iter().map(|group| format!("SOURCE \"{group}\" {range}")).collect();
        format!("{} | {text}", sources.join(" | "))
    }

    pub(super) async fn run(self, host: &dyn Host) -> Result<Results, ApiError> {
        let Self { groups, scope, mut search, mut execution } = self;
        let mut records = 0_usize;
        let mut bytes = 0_usize;
        for group in &groups {
            search.log_group_name = Some(group.clone());
            loop {
                let mut page = super::search(host, &scope, search.clone()).await?;
                require_all_streams(&host.view().now().state, &scope, group, &page)?;
                search.next_token = page.next_token.take();
                records += page.events.len();
                bytes += page.events.iter().map(|event| event.message().len()).sum::<usize>();
                let log = format!("{}:{group}", scope.account);
                execution = compute(move || examine(execution, &log, &page.events)).await?;
                if search.next_token.is_none() {
                    break;
                }
            }
        }
        let matched = execution.matched();
        let rows = compute(move || execution.finish()).await?;
        let statistics = QueryStatistics {
            records_matched: Some(matched as f64),
            records_scanned: Some(records as f64),
            bytes_scanned: Some(bytes as f64),
            estimated_records_skipped: Some(0.0),
            estimated_bytes_skipped: Some(0.0),
            log_groups_scanned: Some(groups.len() as f64),
            result_count: Some(rows.len() as f64),
        };
        Ok(Results { rows, statistics })
    }
}

fn groups(state: &State, scope: &Scope, request: &StartQueryRequest) -> Result<BTreeSet<String>, AwsError> {
    let fields = [
        request.log_group_name.as_slice(),
        request.log_group_names.as_slice(),
        request.log_group_identifiers.as_slice(),
    ];
    let given: Vec<&[String]> = fields.into_iter().filter(|names| !names.is_empty()).collect();
    let [identifiers] = given[..] else {
        return Err(AwsError::invalid_parameter(
            Aws,
            "Specify exactly one of logGroupName, logGroupNames and logGroupIdentifiers.",
        ));
    };
    if identifiers.len() > INSIGHTS_GROUPS_MAX {
        return Err(AwsError::invalid_parameter(
            Gap,
            format!("A query can have at most {INSIGHTS_GROUPS_MAX} log groups."),
        ));
    }
    let mut names = BTreeSet::new();
    for identifier in identifiers {
        let name = requests::named(None, Some(identifier), scope)?;
        state.log_group(scope, name).ok_or_else(|| requests::no_group(name))?;
        names.insert(name.to_owned());
    }
    Ok(names)
}

/// A result that lacks the events of a disconnected agent would look complete. The events of a removed instance are gone for good.
fn require_all_streams(
    state: &State,
    scope: &Scope,
    group: &str,
    page: &FilterLogEventsResponse,
) -> Result<(), AwsError> {
    let group = state.log_group(scope, group).ok_or_else(|| requests::no_group(group))?;
    for name in page.searched_log_streams.iter().map(|stream| stream.log_stream_name()) {
        let instance = state.log_stream(&group.key, name).and_then(|stream| stream.instance);
        if instance.is_some_and(|instance| state.keeps_logs(instance)) {
            return Err(refused(
                Origin::Machine,
                "ServiceUnavailableException",
                format!("The agent that has the stream {name} doesn't respond."),
            ));
        }
    }
    Ok(())
}

fn examine(mut execution: Execution, log: &str, events: &[FilteredLogEvent]) -> Result<Execution, TooLarge> {
    for event in events {
        execution.push(&Event {
            id: event.event_id(),
            log,
            stream: event.log_stream_name(),
            timestamp: event.timestamp(),
            ingestion_time: event.ingestion_time(),
            message: event.message(),
        })?;
    }
    Ok(execution)
}

/// Keeps an expensive query off the threads that serve requests and consensus.
async fn compute<T: Send + 'static>(
    work: impl FnOnce() -> Result<T, TooLarge> + Send + 'static,
) -> Result<T, ApiError> {
    let result = tokio::task::spawn_blocking(work).await.map_err(|_| unexpected("StartQuery"))?;
    Ok(result.map_err(|error| AwsError::invalid_parameter(Gap, error.to_string()))?)
}

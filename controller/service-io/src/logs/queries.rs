//! The operations of Logs Insights. Queries and their results are in the leader's memory, so a new leader doesn't know them.

use std::collections::{BTreeSet, VecDeque};
use std::sync::{Mutex, MutexGuard, PoisonError};

use drydock_insights::ResultRow;
use drydock_kit::Origin::{self, Aws};
use drydock_kit::{AwsError, Scope, refused};
use drydock_model::ids::hyphenated;
use drydock_model::pagination::Page;
use drydock_proto::logs::{
    DescribeQueriesRequest, DescribeQueriesResponse, GetQueryResultsRequest, GetQueryResultsResponse, QueryInfo,
    QueryLanguage, QueryStatus, ResultField, ResultRows, StartQueryRequest, StartQueryResponse, StopQueryResponse,
};
use drydock_requests::logs::{Request, Response};
use tokio::sync::Semaphore;
use tokio::task::AbortHandle;

use super::scan::{Results, Scan};
use crate::Host;
use crate::host::caller::Caller;
use crate::host::errors::ApiError;
use crate::limits::{
    API_MESSAGE_BYTES_MAX, INSIGHTS_DURATION_MAX, INSIGHTS_KEPT_BYTES_MAX, INSIGHTS_KEPT_MAX, INSIGHTS_PAGE_MAX,
    INSIGHTS_RUNNING_MAX, INSIGHTS_UNFINISHED_MAX,
};

/// What a field of a result counts beside its name and value.
const FIELD_OVERHEAD_BYTES: usize = 16;

pub(super) struct Queries {
    /// The oldest query comes first.
    entries: Mutex<VecDeque<Entry>>,
    turns: Semaphore,
}

struct Entry {
    scope: Scope,
    groups: BTreeSet<String>,
    info: QueryInfo,
    task: AbortHandle,
    outcome: Option<Result<Results, ApiError>>,
    /// The memory of the results.
    bytes: usize,
}

impl Entry {
    fn is_finished(&self) -> bool {
        !matches!(self.info.status(), QueryStatus::Scheduled | QueryStatus::Running)
    }
}

impl Default for Queries {
    fn default() -> Self {
        Self { entries: Mutex::default(), turns: Semaphore::new(INSIGHTS_RUNNING_MAX) }
    }
}

fn find<'a>(entries: &'a mut VecDeque<Entry>, scope: &Scope, id: &str) -> Result<&'a mut Entry, AwsError> {
    let entry = entries.iter_mut().find(|entry| entry.scope == *scope && entry.info.query_id() == id);
    entry.ok_or_else(|| {
        refused(Origin::missing(&id), "ResourceNotFoundException", "The specified query does not exist.")
    })
}

fn forget_oldest(entries: &mut VecDeque<Entry>) {
    while entries.len() > INSIGHTS_KEPT_MAX
        || entries.iter().map(|entry| entry.bytes).sum::<usize>() > INSIGHTS_KEPT_BYTES_MAX
    {
        let Some(oldest) = entries.iter().position(Entry::is_finished) else { return };
        entries.remove(oldest);
    }
}

fn row_bytes(row: &ResultRow) -> usize {
    row.iter().map(|(name, value)| FIELD_OVERHEAD_BYTES + name.len() + value.len()).sum()
}

fn render(row: &ResultRow) -> ResultRows {
    let fields = row.iter().cloned().map(|(name, value)| ResultField { field: Some(name), value: Some(value) });
    ResultRows { items: fields.collect() }
}

impl Queries {
    /// `None` if the request isn't about queries.
    pub(super) fn serve(
        &self,
        host: &dyn Host,
        request: &Request,
        caller: &Caller,
    ) -> Result<Option<Response>, ApiError> {
        let scope = &caller.scope;
        Ok(Some(match request {
            Request::StartQuery(request) => Response::StartQuery(Box::new(self.start(host, caller, request)?)),
            Request::GetQueryResults(request) => Response::GetQueryResults(Box::new(self.results(scope, request)?)),
            Request::StopQuery(request) => Response::StopQuery(Box::new(self.stop(scope, request.query_id())?)),
            Request::DescribeQueries(request) => Response::DescribeQueries(Box::new(self.describe(scope, request)?)),
            _ => return Ok(None),
        }))
    }

    fn lock(&self) -> MutexGuard<'_, VecDeque<Entry>> {
        self.entries.lock().unwrap_or_else(PoisonError::into_inner)
    }

    fn start(
        &self,
        host: &dyn Host,
        caller: &Caller,
        request: &StartQueryRequest,
    ) -> Result<StartQueryResponse, AwsError> {
        let scan = Scan::new(&host.view().now().state, &caller.scope, request)?;
        // The lock is held until the entry exists, because the task looks for it.
        let mut entries = self.lock();
        if entries.iter().filter(|entry| !entry.is_finished()).count() >= INSIGHTS_UNFINISHED_MAX {
            return Err(refused(
                Origin::Quota,
                "LimitExceededException",
                format!("At most {INSIGHTS_UNFINISHED_MAX} queries can run at once."),
            ));
        }
        let id = hyphenated(host.seed());
        let groups = scan.groups.clone();
        let info = QueryInfo {
            query_language: Some(QueryLanguage::Cwli.into()),
            query_id: Some(id.clone()),
            query_string: Some(scan.with_sources(request.query_string())),
            status: Some(QueryStatus::Scheduled.into()),
            create_time: i64::try_from(host.clock().wall_ms()).ok(),
            log_group_name: groups.first().cloned(),
            user_identity: Some(caller.principal.clone()),
            ..QueryInfo::default()
        };
        let response = StartQueryResponse { query_id: Some(id.clone()) };
        let host = host.shared();
        let task = tokio::spawn(async move { host.services().logs.queries.run(&*host, &id, scan).await });
        entries.push_back(Entry {
            scope: caller.scope.clone(),
            groups,
            info,
            task: task.abort_handle(),
            outcome: None,
            bytes: 0,
        });
        forget_oldest(&mut entries);
        Ok(response)
    }

    async fn run(&self, host: &dyn Host, id: &str, scan: Scan) {
        let _turn = self.turns.acquire().await;
        self.advance(id, QueryStatus::Running, None);
        match tokio::time::timeout(INSIGHTS_DURATION_MAX, scan.run(host)).await {
            Ok(outcome @ Ok(_)) => self.advance(id, QueryStatus::Complete, Some(outcome)),
            Ok(outcome) => self.advance(id, QueryStatus::Failed, Some(outcome)),
            Err(_) => self.advance(id, QueryStatus::Timeout, None),
        }
    }

    /// Changes the status of a query, unless the query was cancelled.
    fn advance(&self, id: &str, status: QueryStatus, outcome: Option<Result<Results, ApiError>>) {
        let mut entries = self.lock();
        let Some(entry) = entries.iter_mut().find(|entry| entry.info.query_id() == id && !entry.is_finished()) else {
            return;
        };
        if let Some(Ok(results)) = &outcome {
            entry.info.bytes_scanned = results.statistics.bytes_scanned;
            entry.bytes = results.rows.iter().map(row_bytes).sum();
        }
        entry.info.set_status(status);
        entry.outcome = outcome;
        forget_oldest(&mut entries);
    }

    fn results(&self, scope: &Scope, request: &GetQueryResultsRequest) -> Result<GetQueryResultsResponse, ApiError> {
        let mut entries = self.lock();
        let entry = find(&mut entries, scope, request.query_id())?;
        let mut page = Page::new(
            request.query_id(),
            request.next_token.as_deref(),
            request.max_items,
            INSIGHTS_PAGE_MAX,
            INSIGHTS_PAGE_MAX,
        )?;
        let mut response = GetQueryResultsResponse {
            query_language: entry.info.query_language,
            status: entry.info.status,
            ..GetQueryResultsResponse::default()
        };
        let results = match &entry.outcome {
            None => return Ok(response),
            // The status `Failed` has no place for a cause.
            Some(Err(error)) => return Err(error.clone()),
            Some(Ok(results)) => results,
        };
        let start = page.after.as_deref().map_or(Ok(0), str::parse::<usize>);
        let start = start.map_err(|_| AwsError::invalid_parameter(Aws, "The specified nextToken is invalid."))?;
        let mut bytes = 0;
        let fitting = results.rows.iter().skip(start).take_while(|row| {
            bytes += row_bytes(row);
            bytes <= API_MESSAGE_BYTES_MAX
        });
        // A follower must be able to relay the page.
        page.limit = fitting.take(page.limit).count().max(1);
        let (rows, next_token) =
            page.cut(results.rows.iter().enumerate().skip(start), |(index, _)| (index + 1).to_string());
        response.results = rows.into_iter().map(|(_, row)| render(row)).collect();
        response.statistics = Some(results.statistics);
        response.next_token = next_token;
        Ok(response)
    }

    fn stop(&self, scope: &Scope, id: &str) -> Result<StopQueryResponse, AwsError> {
        let mut entries = self.lock();
        let entry = find(&mut entries, scope, id)?;
        if entry.is_finished() {
            return Err(AwsError::invalid_parameter(Aws, "The query has already ended."));
        }
        entry.task.abort();
        entry.info.set_status(QueryStatus::Cancelled);
        Ok(StopQueryResponse { success: Some(true) })
    }

    fn describe(&self, scope: &Scope, request: &DescribeQueriesRequest) -> Result<DescribeQueriesResponse, AwsError> {
        let page = Page::new(
            "DescribeQueries",
            request.next_token.as_deref(),
            request.max_results,
            INSIGHTS_KEPT_MAX,
            INSIGHTS_KEPT_MAX,
        )?;
        let entries = self.lock();
        let end = match &page.after {
            // If the page's last query was forgotten, so were the older queries.
            Some(id) => entries.iter().position(|entry| entry.info.query_id() == id).unwrap_or(0),
            None => entries.len(),
        };
        let wanted = entries.range(..end).rev().filter(|entry| {
            entry.scope == *scope
                && request.log_group_name.as_ref().is_none_or(|name| entry.groups.contains(name))
                && [None, entry.info.status].contains(&request.status)
                && [None, entry.info.query_language].contains(&request.query_language)
        });
        let (queries, next_token) = page.cut(wanted.map(|entry| entry.info.clone()), |info| info.query_id().to_owned());
        Ok(DescribeQueriesResponse { queries, next_token })
    }
}

//! DynamoDB's items. The state stores them, and the library dynoxide evaluates the requests: reads on any controller, and writes on the
//! leader. `controller/services/README.md` gives the reasons.

mod checks;
mod copies;
mod database;
mod engine;
mod locks;
mod pages;
mod partitions;
mod plan;
mod statements;
mod worker;
mod writes;

use std::path::Path;
use std::sync::Arc;

use drydock_kit::Scope;
use drydock_kit::proto::recorded;
use drydock_requests::{Request, Response};
use drydock_state::Command;
use drydock_storage::dynamodb::{access, adoption};
use engine::Evaluation;
use plan::Plan;
use prost::Message as _;
use serde::de::IgnoredAny;
use serde_json::Value;
use worker::{Home, Worker};

use crate::host::answers::{Answer, unexpected};
use crate::host::caller::Caller;
use crate::host::calls::TypedCall;
use crate::host::damage::with_repairs;
use crate::host::errors::ApiError;
use crate::host::view::Version;
use crate::{Client, Hooks, Host, Lane};

/// The timers' calls that run at a time. Further calls wait.
const TIMER_CALLS_MAX: usize = 16;
/// Longer JSON is parsed and written on a blocking thread.
const INLINE_BYTES_MAX: usize = 64 * 1_024;

#[derive(Default)]
pub(super) struct DynamoDb {
    /// For requests that name their keys, which must not wait while a table is copied or scanned.
    by_key: Worker,
    by_small_table: Worker,
    /// Copying or scanning a large table takes seconds, for which small tables must not wait either.
    by_large_table: Worker,
    locks: locks::Locks,
}

fn fields(request: &Request) -> Result<Value, ApiError> {
    request.fields().map_err(|_| unexpected(request.name().1))
}

fn respond(request: &Request, json: String) -> Result<Response, ApiError> {
    request.decode_response(&recorded::Answer { json }.encode_to_vec()).map_err(|_| unexpected(request.name().1))
}

/// Whether the engine serves a request.
fn needs_engine(request: &Request) -> bool {
    access::is_about_items(request.name().1)
}

/// Works on this many bytes of JSON. Megabytes would keep an async thread from the controllers' heartbeats.
async fn compute<T: Send + 'static>(bytes: usize, work: impl FnOnce() -> T + Send + 'static) -> Result<T, ApiError> {
    if bytes <= INLINE_BYTES_MAX {
        return Ok(work());
    }
    tokio::task::spawn_blocking(work).await.map_err(|_| unexpected("a large request of DynamoDB"))
}

async fn plan_in(version: Arc<Version>, request: Request, scope: Scope) -> Result<Plan, ApiError> {
    let bytes = request.encoded_len();
    let work =
        move || -> Result<Plan, ApiError> { Ok(Plan::new(&version, &scope, request.name().1, fields(&request)?)?) };
    compute(bytes, work).await?
}

impl TypedCall for adoption::Adoption {
    const PACKAGE: &'static str = "dynamodb";
    const OPERATION: &'static str = adoption::OPERATION;
    type Response = IgnoredAny;
}

/// Looks up a request's tables, and adopts those of earlier releases.
async fn plan(host: &dyn Host, request: &Request, caller: &Caller) -> Result<Arc<Plan>, ApiError> {
    let scope = &caller.scope;
    let mut version = host.view().now();
    let mut plan = plan_in(Arc::clone(&version), request.clone(), scope.clone()).await?;
    if plan.lacks_table {
        version = host.read_strong().await?;
        plan = plan_in(Arc::clone(&version), request.clone(), scope.clone()).await?;
    }
    for target in plan.tables.values() {
        if adoption::is_needed(&version.state, scope, &target.definition) {
            let table = adoption::Adoption { table_name: target.definition.table_name.clone() };
            host.call_typed(&Caller::root(scope.clone()), &table).await?;
            host.read_strong().await?;
        }
    }
    Ok(Arc::new(plan))
}

impl DynamoDb {
    pub(super) fn new(data_folder: &Path) -> Self {
        Self {
            by_small_table: Worker::at(Home::MemoryThenFile(data_folder.join("small-tables.tmp"))),
            by_large_table: Worker::at(Home::File(data_folder.join("large-tables.tmp"))),
            ..Self::default()
        }
    }

    async fn evaluate(&self, plan: Arc<Plan>, version: Arc<Version>) -> Result<Evaluation, ApiError> {
        let worker = match *plan {
            Plan { is_keyed: true, .. } => &self.by_key,
            Plan { has_large_table: true, .. } => &self.by_large_table,
            _ => &self.by_small_table,
        };
        let version = plan.listed_in.clone().unwrap_or(version);
        worker.evaluate(plan, version).await
    }

    async fn read_items(&self, host: &dyn Host, request: &Request, caller: &Caller) -> Result<Response, ApiError> {
        // A lock must never be read from an old state, even while there is no leader.
        host.read_strong().await?;
        // A plan may hold on to its version of the state, which a repair doesn't change.
        let evaluate = || async move { self.evaluate(plan(host, request, caller).await?, host.view().now()).await };
        let evaluation = with_repairs(host, evaluate).await?;
        respond(request, evaluation.response?)
    }
}

#[tonic::async_trait]
impl Hooks for DynamoDb {
    fn packages(&self) -> &'static [&'static str] {
        &["dynamodb"]
    }

    async fn serve_read(
        &self,
        host: &dyn Host,
        request: &mut Request,
        caller: &Caller,
    ) -> Result<Option<Response>, ApiError> {
        if needs_engine(request) { self.read_items(host, request, caller).await.map(Some) } else { Ok(None) }
    }

    /// PartiQL's operations count as writes, but statements that only select need no leader and no lock.
    async fn serve_write(&self, host: &dyn Host, request: Request, client: Client<'_>) -> Result<Answer, ApiError> {
        let operation = request.name().1;
        let only_selects = operation.contains("Execute")
            && access::of(operation, &fields(&request)?).iter().all(access::Access::is_select);
        if only_selects {
            return Ok(host.answer(self.read_items(host, &request, client.caller).await?));
        }
        host.write(request, client.caller).await
    }

    async fn serve_on_leader(
        &self,
        host: &dyn Host,
        request: &Request,
        caller: &Caller,
    ) -> Result<Option<Response>, ApiError> {
        if !needs_engine(request) {
            return Ok(None);
        }
        respond(request, with_repairs(host, || Box::pin(self.write(host, request, caller))).await?).map(Some)
    }

    fn lane(&self, operation: &str, _: &Value) -> Option<Lane> {
        access::is_about_items(operation).then(|| Lane { name: "dynamodb".to_owned(), width: TIMER_CALLS_MAX })
    }

    async fn serve_timer(
        &self,
        host: &dyn Host,
        request: &mut Request,
        caller: &Caller,
    ) -> Result<Option<Command>, ApiError> {
        if !needs_engine(request) {
            return Ok(None);
        }
        let request = &*request;
        with_repairs(host, || Box::pin(self.command_for_timer(host, request, caller))).await.map(Some)
    }
}

//! Commands in containers for a client: the leader asks the agent that runs the task; any other controller passes the streams
//! on.

use std::sync::Arc;

use drydock_kit::authorization::Permission;
use drydock_model::arn::Scope;
use drydock_peers::link::connect_to_api;
use drydock_proto::agent::StartExec;
use drydock_proto::agent::controller_message::Message;
use drydock_proto::control::control_client::ControlClient;
use drydock_proto::control::{ExecInput, ExecRequest, ExecTarget, exec_request};
use drydock_service_io::host::caller::{Caller, Rights};
use drydock_service_io::host::errors::ApiError;
use drydock_service_io::host::leadership::Where;
use drydock_state::State;
use drydock_state::query::{ExecPlace, Query, not_connected};
use futures_util::stream::{self, StreamExt as _};
use serde_json::json;
use tokio::sync::mpsc;
use tokio_stream::wrappers::ReceiverStream;
use tonic::{Status, Streaming};

use crate::access::guard;
use crate::control::execs::{Inputs, Outputs, session_id};
use crate::control::session_log;
use crate::core::Core;
use crate::limits::{EXEC_INPUTS_MAX, EXEC_START_MAX, LEADER_WAIT_MAX};
use crate::membership::identity;

/// Marks a command that a follower has already authorized and recorded.
const RELAYED_KEY: &str = "drydock-relayed";

/// Records the duration of a command when its output is dropped.
struct Stopwatch {
    core: Arc<Core>,
    caller: Caller,
    started: std::time::Instant,
}

impl Drop for Stopwatch {
    fn drop(&mut self) {
        self.core.record_duration(&self.caller, self.started.elapsed());
    }
}

fn scope_of(core: &Core, target: &ExecTarget) -> Scope {
    let region = if target.region.is_empty() { &core.scope.region } else { &target.region };
    Scope { region: region.clone(), account: core.scope.account.clone() }
}

/// Answers a client: its first message says what is to be run.
pub(crate) async fn exec(core: &Arc<Core>, request: tonic::Request<Streaming<ExecRequest>>) -> Result<Outputs, Status> {
    let caller = guard::caller(&request)?;
    let is_relayed = caller.rights == Rights::All && request.metadata().contains_key(RELAYED_KEY);
    let mut requests = request.into_inner();
    let first = tokio::time::timeout(EXEC_START_MAX, requests.message()).await;
    let first = first.map_err(|_| Status::deadline_exceeded("no first message came"))??;
    let Some(exec_request::Item::Target(target)) = first.and_then(|request| request.item) else {
        return Err(Status::invalid_argument("the first message must have a target"));
    };
    if !is_relayed {
        let (mut caller, fields) =
            (caller.within(scope_of(core, &target)), json!({ "cluster": target.cluster, "task": target.task }));
        let permission = Permission::of(&core.view.now().state, &caller.scope, "ecs", "ExecuteCommand", &fields);
        core.authorize(&mut caller, &permission).map_err(ApiError::from)?;
    }
    let (to, inputs) = mpsc::channel(EXEC_INPUTS_MAX);
    tokio::spawn(pass_on(requests, to));
    open(core, target, ReceiverStream::new(inputs)).await
}

/// Passes on what a client says, until either side is gone.
async fn pass_on(mut requests: Streaming<ExecRequest>, to: mpsc::Sender<ExecInput>) {
    loop {
        let request = tokio::select! {
            request = requests.message() => request,
            () = to.closed() => return,
        };
        let Ok(Some(request)) = request else { return };
        if let Some(exec_request::Item::Input(input)) = request.item
            && to.send(input).await.is_err()
        {
            return;
        }
    }
}

/// Runs a command in a container.
///
/// # Errors
/// ECS's exceptions, or there's no leader.
pub(crate) async fn open(core: &Arc<Core>, target: ExecTarget, inputs: Inputs) -> Result<Outputs, Status> {
    if target
        .command
        .as_ref()
        .is_none_or(|command| command.arguments.is_empty() && command.connection.is_none() && !command.attach)
    {
        return Err(Status::invalid_argument("there's no command"));
    }
    match core.leaderships.find(core.me, LEADER_WAIT_MAX).await {
        None => Err(Status::unavailable("no controller leads at present; retry")),
        Some(Where::There(leader)) => {
            let members = core.directory.now();
            let address = members.by_id.get(&leader).map(|member| member.api_address.clone());
            let address = address.ok_or_else(|| Status::unavailable("the leader's address isn't known"))?;
            relay(&address, target, inputs).await
        }
        Some(Where::Here { .. }) => run(core, target, inputs).await,
    }
}

async fn relay(address: &str, target: ExecTarget, inputs: Inputs) -> Result<Outputs, Status> {
    let channel = connect_to_api(address).await?;
    let first = stream::iter([exec_request::Item::Target(target)]);
    let requests = first.chain(inputs.map(exec_request::Item::Input)).map(|item| ExecRequest { item: Some(item) });
    let mut request = tonic::Request::new(requests);
    request.metadata_mut().insert(RELAYED_KEY, 1.into());
    Ok(ControlClient::new(channel).exec(request).await?.into_inner().boxed())
}

/// Finds the container, and gives a connection without a host the task's own address.
fn find_place(state: &State, scope: &Scope, target: &mut ExecTarget) -> Result<ExecPlace, ApiError> {
    let query = Query::new(state, scope);
    // An agent of an earlier release would ignore the connection and run the arguments.
    let command = target.command.as_mut().filter(|command| command.arguments.is_empty());
    if let Some(connection) = command.and_then(|command| command.connection.as_mut())
        && connection.host.is_empty()
    {
        let (place, address) =
            query.forwarding_place(&target.cluster, &target.task, &target.container, connection.port)?;
        connection.host = address.to_string();
        return Ok(place);
    }
    let attaches = target.command.as_ref().is_some_and(|command| command.attach);
    if let Some(place) = query.local_exec_place(&target.cluster, &target.task, &target.container, attaches)? {
        return Ok(place);
    }
    let place = query.exec_place(Some(&target.cluster), &target.task, Some(&target.container))?;
    drydock_service_io::like_aws::check_exec(state, scope, &place)?;
    Ok(place)
}

async fn run(core: &Arc<Core>, mut target: ExecTarget, inputs: Inputs) -> Result<Outputs, Status> {
    let leader = core.leader.load_full().ok_or_else(|| Status::unavailable("the leader is starting; retry"))?;
    let scope = scope_of(core, &target);
    let place = find_place(&core.view.now().state, &scope, &mut target)?;
    let id = identity::random().map_err(|error| Status::unavailable(error.to_string()))?;
    let asked = core.execs.ask(format!("{id:032x}"), inputs).map_err(ApiError::from)?;
    let session = Some(target.session_id).filter(|id| !id.is_empty()).unwrap_or_else(|| session_id(id));
    let mut caller = Caller::named(scope.clone(), "controller".to_owned());
    (caller.origin.action, caller.origin.resource) = ("drydock:EndCommand".to_owned(), place.task_arn.clone());
    // As on AWS, forwarded traffic is never logged.
    let log = place.log.filter(|_| target.command.as_ref().is_some_and(|command| command.connection.is_none()));
    let start = StartExec {
        exec_id: asked.id.clone(),
        task_arn: place.task_arn,
        container: place.container,
        command: target.command,
    };
    let told = leader.sessions.tell(place.instance, Message::StartExec(start));
    let taken = match told {
        true => tokio::time::timeout(EXEC_START_MAX, asked.taken()).await.ok().flatten(),
        false => None,
    };
    let outputs = taken.ok_or_else(|| ApiError::from(not_connected()))?;
    let stopwatch = Stopwatch { core: Arc::clone(core), caller, started: std::time::Instant::now() };
    let outputs = outputs
        .inspect(move |_| {
            let _running = &stopwatch;
        })
        .boxed();
    Ok(match log {
        Some(log) => session_log::keep(core, log, session, outputs),
        None => outputs,
    })
}

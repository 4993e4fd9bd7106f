//! Where edges come: each gets the table of load balancers, and then its changes.

mod invocations;

use std::collections::BTreeSet;
use std::sync::Arc;

use drydock_elb::routing;
use drydock_peers::hex;
use drydock_peers::link::connect_to_api;
use drydock_proto::control::control_client::ControlClient;
use drydock_proto::control::{DescribeEdgesRequest, Edge};
use drydock_proto::edge::edge_control_server::EdgeControl;
use drydock_proto::edge::edge_message::Message;
use drydock_proto::edge::{
    EdgeMessage, FetchObjectRequest, GetSigningKeysRequest, GetSigningKeysResponse, InvokeFunctionRequest,
    InvokeFunctionResponse, ObjectPart, OpenSessionRequest, Table, UserSession,
};
use drydock_proto::elasticloadbalancingv2::TargetHealthStateEnum as State;
use drydock_proto::raft::Measurements;
use drydock_service_io::apigateway::issuers;
use drydock_service_io::edges::{Tables, objects, sign_in};
use drydock_service_io::host::caller::Caller;
use drydock_state::balancing::gateways;
use futures_util::future::join_all;
use futures_util::stream::{BoxStream, StreamExt as _};
use invocations::InvocationStream;
use tokio::sync::mpsc;
use tokio_stream::wrappers::ReceiverStream;
use tokio_util::sync::CancellationToken;
use tonic::{Request, Response, Status, Streaming};

use crate::control::edges::EdgeSession;
use crate::core::Core;
use crate::limits::{EDGE_HELLO_MAX, EDGE_LEADERLESS_MAX, EDGE_TABLE_PAUSE, LEADER_WAIT_MAX, STATUS_PEER_MAX};
use crate::membership::migration;

/// The service.
pub(crate) struct EdgeApi {
    pub(crate) core: Arc<Core>,
    /// Sessions end when it is cancelled.
    pub(crate) stop: CancellationToken,
}

#[tonic::async_trait]
impl EdgeControl for EdgeApi {
    type SessionStream = BoxStream<'static, Result<Table, Status>>;
    type InvokeFunctionsStream = BoxStream<'static, Result<InvokeFunctionResponse, Status>>;
    type FetchObjectStream = BoxStream<'static, Result<ObjectPart, Status>>;

    async fn session(&self, request: Request<Streaming<EdgeMessage>>) -> Result<Response<Self::SessionStream>, Status> {
        self.core.takes_part()?;
        let mut messages = request.into_inner();
        let first = tokio::time::timeout(EDGE_HELLO_MAX, messages.message()).await;
        let first = first.map_err(|_| Status::deadline_exceeded("no first message came"))??;
        let Some(Message::Hello(hello)) = first.and_then(|first| first.message) else {
            return Err(Status::invalid_argument("the first message must be a Hello"));
        };
        // One that is cut off from the others may have an old state.
        if self.core.leaderships.find(self.core.me, LEADER_WAIT_MAX).await.is_none() {
            return Err(Status::unavailable("this controller knows of no leader"));
        }
        if !hello.takes_changes {
            return Err(Status::failed_precondition(format!("this edge {}", migration::advice())));
        }
        self.core.migrated().await?;
        let known = self.core.edges.greet(hello, self.core.name.clone());
        let (to, tables) = mpsc::channel(1);
        tokio::spawn(hold(Arc::clone(&self.core), known, messages, to, self.stop.clone()));
        Ok(Response::new(ReceiverStream::new(tables).boxed()))
    }

    async fn get_signing_keys(
        &self,
        request: Request<GetSigningKeysRequest>,
    ) -> Result<Response<GetSigningKeysResponse>, Status> {
        let issuer = request.into_inner().issuer;
        if !gateways::has_issuer(&self.core.view.now().state, &issuer) {
            return Err(Status::permission_denied("no authorizer trusts this issuer"));
        }
        let key_set = Box::pin(issuers::key_set(&issuer)).await.map_err(Status::unavailable)?;
        Ok(Response::new(GetSigningKeysResponse { key_set }))
    }

    async fn fetch_object(
        &self,
        request: Request<FetchObjectRequest>,
    ) -> Result<Response<Self::FetchObjectStream>, Status> {
        objects::fetch(self.core.host(), request.into_inner()).await.map(Response::new)
    }

    async fn open_session(&self, request: Request<OpenSessionRequest>) -> Result<Response<UserSession>, Status> {
        sign_in::open_session(self.core.host(), request.into_inner()).await.map(Response::new)
    }

    async fn invoke_function(
        &self,
        request: Request<InvokeFunctionRequest>,
    ) -> Result<Response<InvokeFunctionResponse>, Status> {
        invocations::invoke(&self.core, request.into_inner()).await.map(Response::new)
    }

    async fn invoke_functions(
        &self,
        request: Request<Streaming<InvokeFunctionRequest>>,
    ) -> Result<Response<Self::InvokeFunctionsStream>, Status> {
        let remote =
            request.extensions().get().cloned().ok_or_else(|| Status::internal("the connection is unknown"))?;
        let requests = request.into_inner();
        let stream = InvocationStream { core: Arc::clone(&self.core), remote, requests, stop: self.stop.clone() };
        Ok(Response::new(stream.responses()))
    }
}

/// Holds a session until either side ends it.
async fn hold(
    core: Arc<Core>,
    known: EdgeSession,
    mut messages: Streaming<EdgeMessage>,
    to: mpsc::Sender<Result<Table, Status>>,
    stop: CancellationToken,
) {
    let sending = send_tables(&core, &to);
    let hearing = async {
        while let Ok(Some(message)) = messages.message().await {
            match message.message {
                Some(Message::Served(served)) => known.serves(served),
                // An edge repeats what nobody took, so an error may be dropped.
                Some(Message::Checked(checked)) => {
                    drop(core.membership::<_, ()>("NoteChecked", &checked).await);
                }
                Some(Message::Observations(report)) => {
                    drop(core.membership::<_, ()>("NoteObservations", &report).await);
                }
                Some(Message::Traffic(traffic)) => {
                    core.services
                        .cloudwatch
                        .share(core.host(), Measurements { traffic: Some(traffic), ..Default::default() })
                        .await
                }
                Some(Message::Demand(demand)) => {
                    drop(join_all(demand.target_group_arns.iter().map(|group| wake(&core, group))).await)
                }
                Some(Message::Spans(report)) => core.services.traces.add(report.spans),
                // A newer edge may say what nobody here knows.
                Some(Message::Hello(_)) | None => {}
            }
        }
    };
    tokio::select! {
        () = sending => {}
        () = hearing => {}
        () = stop.cancelled() => {}
    }
}

/// Starts the service of a target group if the service is asleep. The edge repeats its demand, so an error may be dropped.
async fn wake(core: &Arc<Core>, group: &str) {
    if let Some((scope, operation, request)) = drydock_automation::wake_request(&core.view.now().state, group) {
        drop(core.host().call(&Caller::root(scope), "application-autoscaling", operation, request).await);
    }
}

/// Sends the table, and then each change.
async fn send_tables(core: &Core, to: &mpsc::Sender<Result<Table, Status>>) {
    let mut newest = core.view.subscribe();
    let mut tables = Tables::default();
    loop {
        newest.mark_unchanged();
        if let Some(table) = tables.next(core, &core.view.now())
            && to.send(Ok(Table { cluster: hex(core.fingerprint), ..table })).await.is_err()
        {
            return;
        }
        // What changes at the same time is sent at once.
        tokio::time::sleep(EDGE_TABLE_PAUSE).await;
        tokio::select! {
            changed = newest.changed() => if changed.is_err() { return },
            () = to.closed() => return,
            () = leaderless(core) => {
                let _ = to.try_send(Err(Status::unavailable("this controller hears of no leader any more")));
                return;
            }
        }
    }
}

/// Completes where nobody has led for a while: another controller may know more.
pub(super) async fn leaderless(core: &Core) {
    let mut changes = core.leaderships.subscribe();
    loop {
        if changes.wait_for(|now| now.leader.is_none()).await.is_err() {
            return;
        }
        if core.leaderships.find(core.me, EDGE_LEADERLESS_MAX).await.is_none() {
            return;
        }
    }
}

/// The edges of all controllers, and the machines whose targets these edges can't reach because they have none. No machine is named
/// while a controller doesn't answer, because the machine's edge may be connected to that controller.
pub(crate) async fn with_gaps(core: &Core) -> (Vec<Edge>, Vec<String>) {
    let told = of_each(core).await;
    let all_answer = told.iter().all(Option::is_some);
    let edges: Vec<Edge> = told.into_iter().flatten().flatten().collect();
    if !all_answer || edges.is_empty() {
        return (edges, Vec::new());
    }
    let table = routing::table(&core.view.now().state);
    let targets = table.target_groups.iter().flat_map(|group| &group.targets);
    let placed = targets.filter(|target| !target.address.is_empty() && !target.machine.is_empty());
    let wanted = placed.filter(|target| !matches!(target.state(), State::Draining | State::Unused));
    let with_edge: BTreeSet<&String> = edges.iter().map(|edge| &edge.machine).collect();
    let machines: BTreeSet<&String> = wanted.map(|target| &target.machine).collect();
    let gaps = machines.difference(&with_edge).map(|machine| (*machine).clone()).collect();
    (edges, gaps)
}

/// The edges that have their session with this controller.
pub(crate) fn own(core: &Core) -> Vec<Edge> {
    let mut edges = core.edges.all();
    if let Some(shared) = &core.shared_port {
        shared.add_urls(core, &mut edges);
    }
    edges
}

/// Those of each controller; `None` for one that doesn't answer.
pub(crate) async fn of_each(core: &Core) -> Vec<Option<Vec<Edge>>> {
    let members = core.directory.now();
    let others = members.by_id.values().filter(|member| member.id != core.me);
    let asked = others.map(|member| tokio::time::timeout(STATUS_PEER_MAX, ask(&member.api_address)));
    let told = join_all(asked).await.into_iter().map(|told| told.ok()?.ok());
    [Some(own(core))].into_iter().chain(told).collect()
}

async fn ask(address: &str) -> Result<Vec<Edge>, Status> {
    let channel = connect_to_api(address).await?;
    let answer = ControlClient::new(channel).describe_edges(DescribeEdgesRequest { own: true }).await?;
    Ok(answer.into_inner().edges)
}

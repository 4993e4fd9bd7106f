//! The ports: the API for clients and agents, the AWS wire beside it, and the peers'. Settings of HTTP/2, bounds on messages,
//! and nothing else.

use std::sync::Arc;

use drydock_model::lambda::MESSAGE_BYTES_MAX;
use drydock_proto::agent::agent_control_server::AgentControlServer;
use drydock_proto::agent::functions_server::FunctionsServer;
use drydock_proto::agent::store_server::StoreServer;
use drydock_proto::control::access_server::AccessServer;
use drydock_proto::control::assets_server::AssetsServer;
use drydock_proto::control::control_server::ControlServer;
use drydock_proto::control::findings_server::FindingsServer;
use drydock_proto::control::local_projects_server::LocalProjectsServer;
use drydock_proto::edge::edge_control_server::EdgeControlServer;
use drydock_proto::raft::blobs_server::BlobsServer;
use drydock_proto::raft::peer_server::PeerServer;
use drydock_proto::resolver::directory_server::DirectoryServer;
use drydock_services::ALL;
use drydock_tls::local_users;
use futures_util::TryStreamExt as _;
use tokio::net::TcpListener;
use tokio_util::sync::CancellationToken;
use tonic::service::Routes;
use tonic::transport::server::TcpIncoming;
use tower::Layer as _;

use crate::access::connections;
use crate::access::guard::Guard;
use crate::blobs::peers::BlobService;
use crate::core::Core;
use crate::limits::{
    API_CONCURRENT_STREAMS_MAX, API_KEEPALIVE_INTERVAL, API_KEEPALIVE_TIMEOUT, API_MESSAGE_BYTES_MAX,
    API_RESPONSE_BYTES_MAX, API_WINDOW_BYTES, ONE_MACHINE_KEEPALIVE, PEER_CONCURRENT_STREAMS_MAX,
    PEER_MESSAGE_BYTES_MAX, PEER_SERVED_KEEPALIVE, PEER_WINDOW_BYTES,
};
use crate::membership::peer_port::PeerService;
use crate::ports::aws::fallback::Fallbacks;
use crate::ports::aws::gate::Gate;
use crate::ports::browsers::NoPages;
use crate::ports::grpc::access::AccessApi;
use crate::ports::grpc::agents::AgentApi;
use crate::ports::grpc::assets::AssetsApi;
use crate::ports::grpc::control::ControlApi;
use crate::ports::grpc::directory::DirectoryApi;
use crate::ports::grpc::edges::EdgeApi;
use crate::ports::grpc::findings::FindingsApi;
use crate::ports::grpc::functions::FunctionsApi;
use crate::ports::grpc::local_projects::LocalProjectsApi;
use crate::ports::grpc::operations::{Operations, is_ecs_write};
use crate::ports::grpc::reflection;
use crate::ports::grpc::store::StoreApi;
use crate::ports::health;
use crate::ports::http2::Server;

const API_SERVER: Server = Server {
    stream_window_bytes: API_WINDOW_BYTES,
    connection_window_bytes: API_WINDOW_BYTES * 4,
    streams_max: API_CONCURRENT_STREAMS_MAX,
    keepalive_interval: API_KEEPALIVE_INTERVAL,
    keepalive_timeout: API_KEEPALIVE_TIMEOUT,
    is_brief: is_ecs_write,
};

/// The services of the API port beside AWS's.
const OWN_SERVICES: [&str; 13] = [
    "drydock.control.v1.Access",
    "drydock.control.v1.Control",
    "drydock.control.v1.Assets",
    "drydock.control.v1.Findings",
    "drydock.control.v1.LocalProjects",
    "drydock.agent.v1.AgentControl",
    "drydock.agent.v1.Functions",
    "drydock.agent.v1.Store",
    "drydock.edge.v1.EdgeControl",
    "drydock.resolver.v1.Directory",
    "grpc.health.v1.Health",
    "grpc.reflection.v1.ServerReflection",
    "grpc.reflection.v1alpha.ServerReflection",
];

/// The services of the API port, as reflection lists them and the health service knows them.
pub(crate) fn services() -> impl Iterator<Item = &'static str> {
    drydock_requests::paths(&ALL).into_iter().map(|path| path.trim_matches('/')).chain(OWN_SERVICES)
}

/// Serves clients and agents until `stop`, on the API's port and, where there is one, on AWS's; then gives requests under way
/// a while.
pub(crate) async fn serve_clients(
    core: Arc<Core>,
    api: TcpListener,
    aws: Option<(TcpListener, Gate, Fallbacks)>,
    stop: CancellationToken,
) {
    let aws = async {
        if let Some((listener, gate, fallbacks)) = aws {
            crate::ports::aws::serve(Arc::clone(&core), listener, gate, fallbacks, stop.clone()).await;
        }
    };
    tokio::join!(serve_api(Arc::clone(&core), api, stop.clone()), aws);
}

async fn serve_api(core: Arc<Core>, listener: TcpListener, stop: CancellationToken) {
    let (health, health_server) = tonic_health::server::health_reporter();
    let healthy = health::tell(Arc::clone(&core), health, stop.clone());
    let no_pages = NoPages(Arc::clone(&core.public_names));
    let access =
        AccessServer::new(AccessApi { core: Arc::clone(&core) }).max_decoding_message_size(API_MESSAGE_BYTES_MAX);
    let findings =
        FindingsServer::new(FindingsApi { core: Arc::clone(&core) }).max_decoding_message_size(API_MESSAGE_BYTES_MAX);
    let projects = LocalProjectsServer::new(LocalProjectsApi { core: Arc::clone(&core) })
        .max_decoding_message_size(API_MESSAGE_BYTES_MAX);
    let assets = AssetsServer::new(AssetsApi { core: Arc::clone(&core) });
    let control = ControlServer::new(ControlApi::new(Arc::clone(&core), stop.clone()))
        .max_decoding_message_size(API_MESSAGE_BYTES_MAX)
        .max_encoding_message_size(API_RESPONSE_BYTES_MAX);
    let edges = EdgeControlServer::new(EdgeApi { core: Arc::clone(&core), stop: stop.clone() })
        .max_decoding_message_size(drydock_model::lambda::MESSAGE_BYTES_MAX)
        .max_encoding_message_size(API_RESPONSE_BYTES_MAX);
    let directory = DirectoryServer::new(DirectoryApi { core: Arc::clone(&core), stop: stop.clone() });
    let store = StoreServer::new(StoreApi { core: Arc::clone(&core), granted: Default::default() });
    let functions = FunctionsServer::new(FunctionsApi { core: Arc::clone(&core), stop: stop.clone() })
        .max_decoding_message_size(MESSAGE_BYTES_MAX);
    let (watched, is_local) = (Arc::clone(&core), local_users::is_for_this_machine(&listener));
    let clients = incoming(listener).inspect_ok(move |stream| {
        if let Ok(client) = stream.peer_addr() {
            watched.standstill.connected(&watched.clock, client);
        }
    });
    let clients = connections::accept(Arc::clone(&core), is_local, clients);
    let agents = AgentControlServer::new(AgentApi { core: Arc::clone(&core) })
        .max_decoding_message_size(API_MESSAGE_BYTES_MAX)
        .max_encoding_message_size(API_RESPONSE_BYTES_MAX);
    let routes = Routes::new(access)
        .add_service(control)
        .add_service(assets)
        .add_service(findings)
        .add_service(projects)
        .add_service(agents)
        .add_service(store)
        .add_service(functions)
        .add_service(edges)
        .add_service(directory)
        .add_service(health_server);
    let services = Operations { core: Arc::clone(&core), other_services: reflection::add_to(routes).prepare() };
    let guarded = no_pages.layer(Guard { core, is_peer_port: false, services });
    tokio::join!(API_SERVER.serve(clients, guarded, stop), healthy);
}

/// Serves the peers until the service's `stop`.
pub(crate) async fn serve_peers(service: PeerService, listener: TcpListener, core: Arc<Core>) {
    let is_local = local_users::is_for_this_machine(&listener);
    let (stop, peers) = (service.stop.clone(), connections::accept(Arc::clone(&core), is_local, incoming(listener)));
    let blobs = BlobsServer::new(BlobService(service.forwarded.clone()));
    let peer = PeerServer::new(service)
        .max_decoding_message_size(PEER_MESSAGE_BYTES_MAX)
        .max_encoding_message_size(PEER_MESSAGE_BYTES_MAX);
    let server = Server {
        stream_window_bytes: PEER_WINDOW_BYTES,
        connection_window_bytes: PEER_WINDOW_BYTES,
        streams_max: PEER_CONCURRENT_STREAMS_MAX,
        keepalive_interval: if core.one_machine { ONE_MACHINE_KEEPALIVE } else { PEER_SERVED_KEEPALIVE },
        keepalive_timeout: if core.one_machine { ONE_MACHINE_KEEPALIVE } else { PEER_SERVED_KEEPALIVE },
        // A forwarded write may be that of any service.
        is_brief: |_| false,
    };
    let no_pages = NoPages(Arc::clone(&core.public_names));
    let services = Routes::new(peer).add_service(blobs).prepare();
    server.serve(peers, no_pages.layer(Guard { core, is_peer_port: true, services }), stop).await;
}

fn incoming(listener: TcpListener) -> TcpIncoming {
    TcpIncoming::from(listener).with_nodelay(Some(true))
}

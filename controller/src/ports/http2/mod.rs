//! The HTTP/2 server of both gRPC ports. Unlike tonic's server, it can run a request in its connection's task: see [`handlers`].

mod deadline;
mod handlers;

use std::convert::Infallible;
use std::io;
use std::pin::pin;
use std::sync::Arc;
use std::time::Duration;

use futures_util::future::{BoxFuture, Either};
use futures_util::{Stream, StreamExt as _};
use http::{Request, Response};
use hyper::body::Incoming;
use hyper::server::conn::http2::Builder;
use hyper_util::rt::{TokioIo, TokioTimer};
use tokio_util::sync::CancellationToken;
use tokio_util::task::TaskTracker;
use tonic::body::Body;
use tonic::transport::server::Connected as _;
use tower::util::Oneshot;
use tower::{Service, ServiceExt as _};

use self::handlers::Handlers;
use crate::access::connections::{Connection, Remote};
use crate::limits::GRPC_ACCEPT_RETRY;

/// The settings of one port.
#[derive(Debug, Clone, Copy)]
pub(super) struct Server {
    pub(super) stream_window_bytes: u32,
    pub(super) connection_window_bytes: u32,
    pub(super) streams_max: u32,
    pub(super) keepalive_interval: Duration,
    pub(super) keepalive_timeout: Duration,
    /// Whether the rpc with this path needs so little processor time that it may hold up its connection.
    pub(super) is_brief: fn(&str) -> bool,
}

impl Server {
    /// Serves connections until `stop`. Then it closes the port, and waits for the requests in progress.
    pub(super) async fn serve<S>(
        self,
        connections: impl Stream<Item = io::Result<Connection>>,
        services: S,
        stop: CancellationToken,
    ) where
        S: Service<Request<Body>, Response = Response<Body>, Error = Infallible> + Clone + Send + 'static,
        S::Future: Send + 'static,
    {
        let tasks = TaskTracker::new();
        let mut connections = Box::pin(connections);
        while let Some(Some(accepted)) = stop.run_until_cancelled(connections.next()).await {
            match accepted {
                Ok(connection) => {
                    // A token of its own keeps the connections from contending for one lock.
                    tasks.spawn(self.serve_connection(connection, services.clone(), stop.child_token()));
                }
                Err(error) => {
                    tracing::debug!(%error, "a connection wasn't accepted");
                    tokio::time::sleep(GRPC_ACCEPT_RETRY).await;
                }
            }
        }
        drop(connections);
        tasks.close();
        tasks.wait().await;
    }

    fn serve_connection<S>(
        self,
        connection: Connection,
        services: S,
        stop: CancellationToken,
    ) -> impl Future<Output = ()> + Send + 'static
    where
        S: Service<Request<Body>, Response = Response<Body>, Error = Infallible> + Clone + Send + 'static,
        S::Future: Send + 'static,
    {
        let handlers = Handlers::default();
        let builder = self.builder(handlers.clone());
        let remote = connection.connect_info();
        let service = Requests { services, remote, handlers: handlers.clone(), is_brief: self.is_brief };
        let mut serving = Box::pin(builder.serve_connection(TokioIo::new(connection), service));
        async move {
            let until_closed = pin!(async move {
                if let Some(result) = stop.run_until_cancelled(serving.as_mut()).await {
                    return result;
                }
                serving.as_mut().graceful_shutdown();
                serving.await
            });
            if let Err(error) = handlers.run_beside(until_closed).await {
                tracing::debug!(%error, "a gRPC connection failed");
            }
        }
    }

    fn builder(&self, handlers: Handlers) -> Builder<Handlers> {
        let mut builder = Builder::new(handlers);
        builder
            .timer(TokioTimer::new())
            .initial_stream_window_size(self.stream_window_bytes)
            .initial_connection_window_size(self.connection_window_bytes)
            .max_concurrent_streams(self.streams_max)
            .keep_alive_interval(self.keepalive_interval)
            .keep_alive_timeout(self.keepalive_timeout)
            // That bound counts over a connection's whole life, which is months for an agent or a peer.
            .max_local_error_reset_streams(None)
            .auto_date_header(false);
        builder
    }
}

/// Passes the requests of one connection to the port's services.
struct Requests<S> {
    services: S,
    remote: Arc<Remote>,
    handlers: Handlers,
    is_brief: fn(&str) -> bool,
}

impl<S> hyper::service::Service<Request<Incoming>> for Requests<S>
where
    S: Service<Request<Body>, Response = Response<Body>, Error = Infallible> + Clone + Send + 'static,
    S::Future: Send + 'static,
{
    type Response = Response<Body>;
    type Error = Infallible;
    type Future = Either<Oneshot<S, Request<Body>>, BoxFuture<'static, Result<Response<Body>, Infallible>>>;

    fn call(&self, mut request: Request<Incoming>) -> Self::Future {
        self.handlers.set_next_is_brief((self.is_brief)(request.uri().path()));
        request.extensions_mut().insert(Arc::clone(&self.remote));
        let timeout = deadline::timeout_of(request.headers());
        deadline::within(timeout, self.services.clone().oneshot(request.map(Body::new)))
    }
}

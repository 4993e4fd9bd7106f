//! The places at which a service can take part in a controller's work. The defaults are those of a pure service.

use drydock_kit::authorization::Permission;
use drydock_kit::{Leader, Query, Requester};
use drydock_leader::timers::Due;
use drydock_model::arn::Scope;
use drydock_requests::{Request, Response, path};
use drydock_state::{Command, State};
use futures_util::future::BoxFuture;
use http::Uri;
use serde_json::Value;
use tokio::runtime::{Handle, RuntimeFlavor};

use crate::Host;
use crate::host::answers::Answer;
use crate::host::caller::Caller;
use crate::host::errors::ApiError;

/// The client of a write.
pub struct Client<'a> {
    pub caller: &'a Caller,
    /// The address by which the client has reached the controller.
    pub address: Option<&'a str>,
    /// The id of the response.
    pub request_id: Option<&'a str>,
    /// A valid `X-Amzn-Trace-Id`.
    pub trace_header: Option<&'a str>,
    /// Completes when a long poll must return early.
    pub hangup: BoxFuture<'a, ()>,
}

impl<'a> Client<'a> {
    /// A client without HTTP headers, which leaves by dropping its call.
    pub fn plain(caller: &'a Caller) -> Self {
        Self { caller, address: None, request_id: None, trace_header: None, hangup: Box::pin(std::future::pending()) }
    }
}

/// The entry that the leader is about to propose.
#[derive(Clone, Copy)]
pub struct Draft<'a> {
    pub state: &'a State,
    pub caller: &'a Caller,
    pub seed: u128,
}

impl Draft<'_> {
    /// The command of a write, with this controller as its leader.
    pub fn command(self, host: &dyn Host, request: Request) -> Result<Command, ApiError> {
        let Self { state, caller, seed } = self;
        let authorize = |actor, service: &str, operation: &str, fields: &Value| {
            let reader = Caller::acting_for(caller.scope.clone(), actor);
            host.authorize(&reader, &Permission::of(state, &caller.scope, service, operation, fields))
        };
        let leader = Leader {
            query: Query::at(state, &caller.scope, host.clock().now_ms()),
            keyring: host.vault(),
            seed,
            home_region: &host.home().region,
            images: &host.settings().managed_images,
            has_blobs: true,
            requester: Some(Requester { principal: &caller.principal, authorize: &authorize }),
        };
        let is_slow = host.services().of(&request).decides_slowly();
        let decide = || Ok(path::command(&leader, request)?);
        if is_slow { beside_the_runtime(decide) } else { decide() }
    }
}

/// Lets another thread take over this worker's tasks, such as heartbeats. Tests run
/// controllers on runtimes with one thread, which can't do that.
fn beside_the_runtime<T>(work: impl FnOnce() -> T) -> T {
    let has_workers = Handle::try_current().is_ok_and(|runtime| runtime.runtime_flavor() == RuntimeFlavor::MultiThread);
    if has_workers { tokio::task::block_in_place(work) } else { work() }
}

/// Where timers' slow calls wait, beside the other timers.
pub struct Lane {
    pub name: String,
    /// The calls that run at a time.
    pub width: usize,
}

/// A route of the AWS port that needs no signature, because its URL is the secret.
pub struct Link {
    /// Responses are in this package's Query protocol.
    pub package: &'static str,
    pub method: axum::routing::MethodFilter,
    pub route: String,
    pub body_bytes_max: usize,
}

/// The response to a link.
pub enum LinkResponse {
    /// The response of the operation that the link stands for.
    Operation {
        operation: String,
        fields: Value,
    },
    File(Vec<u8>),
}

/// Requests arrive here after the entrance and the authorization. A write passes `serve_write` or `serve_timer`, and then
/// `prepare`. No hook takes part in making its command or its response. A read passes `serve_read` and `read`.
#[allow(unused_variables, reason = "the defaults ignore their arguments")]
#[tonic::async_trait]
pub trait Hooks: Send + Sync {
    /// The packages whose requests the service gets.
    fn packages(&self) -> &'static [&'static str];

    /// Takes a client's write on the controller that was asked.
    async fn serve_write(&self, host: &dyn Host, request: Request, client: Client<'_>) -> Result<Answer, ApiError> {
        host.write(request, client.caller).await
    }

    /// Whether the service bounds the memory of such requests itself, so that the port needn't count them while they wait.
    fn has_own_budget(&self, request: &Request) -> bool {
        false
    }

    /// Answers a request that needs the leader, but no entry.
    async fn serve_on_leader(
        &self,
        host: &dyn Host,
        request: &Request,
        caller: &Caller,
    ) -> Result<Option<Response>, ApiError> {
        Ok(None)
    }

    /// On the leader, does what a write must wait for, and may return a request that replaces it.
    async fn prepare(&self, host: &dyn Host, request: &Request, caller: &Caller) -> Result<Option<Request>, ApiError> {
        Ok(None)
    }

    /// Whether the service's step on the leader can take seconds, as compiling a large template does on a busy machine.
    fn decides_slowly(&self) -> bool {
        false
    }

    /// Answers a read that doesn't come from the state, or else completes its request.
    async fn serve_read(
        &self,
        host: &dyn Host,
        request: &mut Request,
        caller: &Caller,
    ) -> Result<Option<Response>, ApiError> {
        Ok(None)
    }

    /// Answers a read from a version of the state.
    fn read(&self, host: &dyn Host, state: &State, scope: &Scope, request: &Request) -> Result<Response, ApiError> {
        host.read_state(state, scope, request)
    }

    /// Completes the request of a call that one of the service's own documents makes, before the entrance sees it.
    fn resolve_call(&self, host: &dyn Host, due: &Due, caller: &Caller) -> Result<Option<Value>, ApiError> {
        Ok(None)
    }

    /// The lane of a call that one of the service's own documents makes, if [`Self::relay`] carries it out.
    fn relay_lane(&self, state: &State, due: &Due) -> Option<Lane> {
        None
    }

    /// Carries out such a call, which may be a read, and returns the command that gives the document its response.
    async fn relay(&self, host: &dyn Host, request: Request, caller: &mut Caller) -> Result<Command, ApiError> {
        Err(crate::host::answers::unexpected("a relayed call"))
    }

    /// The lane of a timer's call to this service, if the call can take long.
    fn lane(&self, operation: &str, fields: &Value) -> Option<Lane> {
        None
    }

    /// Carries out a timer's call and returns the command that reports the result, or else completes the request.
    async fn serve_timer(
        &self,
        host: &dyn Host,
        request: &mut Request,
        caller: &Caller,
    ) -> Result<Option<Command>, ApiError> {
        Ok(None)
    }

    /// On the leader, carries out a method of [`Host::tell_leader`]. `None` if the method isn't this service's.
    async fn control(
        &self,
        host: &dyn Host,
        caller: &Caller,
        method: &str,
        body: &[u8],
    ) -> Option<Result<(), ApiError>> {
        None
    }

    /// The service's route.
    fn link(&self) -> Option<Link> {
        None
    }

    /// Serves that route. `None` gives an empty response.
    async fn follow_link(&self, host: &dyn Host, uri: &Uri, body: &[u8]) -> Result<Option<LinkResponse>, ApiError> {
        Ok(None)
    }

    /// Runs on every controller, and starts again after a panic.
    async fn run(&self, host: &dyn Host) {}

    /// Runs while this controller leads, and starts again after a panic.
    async fn lead(&self, host: &dyn Host) {}
}

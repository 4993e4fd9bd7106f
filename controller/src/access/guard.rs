//! The layer around both gRPC ports. It identifies the caller, refuses rpcs that aren't for that kind of caller, and gives the
//! [`Caller`] to the handler as an extension of the request.

use std::collections::BTreeSet;
use std::convert::Infallible;
use std::future::ready;
use std::sync::{Arc, LazyLock};
use std::task::{Context, Poll};

use drydock_access::MemberRow;
use drydock_access::roles::Audience;
use drydock_kit::authorization::Permission;
use drydock_service_io::host::caller::{Caller, Rights};
use drydock_service_io::host::errors::ApiError;
use drydock_tls::{Name, Role};
use futures_util::future::{BoxFuture, Either};
use http::request::Parts;
use http::{HeaderMap, Request, Response};
use tonic::Status;
use tonic::body::Body;
use tower::{Service, ServiceExt as _};

use super::connections::Remote;
use crate::core::Core;

const NO_CREDENTIALS: &str = "this cluster requires credentials: users set DRYDOCK_CREDENTIALS to the file from `drydock user create`, and \
                              machines join with a token from `drydock token create`";
const WRONG_KEY: &str = "the access key is unknown, was deleted, or has another secret";
const UNENCRYPTED_KEY: &str = "access keys are accepted only over TLS";
const REVOKED: &str = "this member was removed from the cluster";
const PEER_MESSAGES: &str = "/drydock.raft.v1.Peer/Messages";
const PEER_IDENTIFY: &str = "/drydock.raft.v1.Peer/Identify";
/// Through these rpcs, a former member learns that it was removed.
const FAREWELLS: [(Role, &str); 3] = [
    (Role::Controller, PEER_MESSAGES),
    (Role::Controller, PEER_IDENTIFY),
    (Role::Agent, "/drydock.agent.v1.AgentControl/Session"),
];

static AWS_SERVICES: LazyLock<BTreeSet<&str>> = LazyLock::new(|| {
    drydock_requests::paths(&drydock_services::ALL).into_iter().map(|path| path.trim_matches('/')).collect()
});

/// Whether a path belongs to the gRPC form of one of AWS's services.
pub(crate) fn is_of_aws_service(path: &str) -> bool {
    let names = path.strip_prefix('/').and_then(|names| names.split_once('/'));
    names.is_some_and(|(service, _)| AWS_SERVICES.contains(service))
}

/// The caller that the guard has admitted.
pub(crate) fn caller<T>(request: &tonic::Request<T>) -> Result<Caller, Status> {
    request.extensions().get().cloned().ok_or_else(|| Status::unauthenticated(NO_CREDENTIALS))
}

/// Like [`caller`], but takes the caller out of the request, which saves a copy.
pub(crate) fn take_caller<T>(request: &mut tonic::Request<T>) -> Result<Caller, Status> {
    request.extensions_mut().remove().ok_or_else(|| Status::unauthenticated(NO_CREDENTIALS))
}

/// The id and the secret in `Authorization: Bearer ID:SECRET`. Other values are for a proxy in front of an open cluster.
pub(crate) fn bearer(headers: &HeaderMap) -> Option<(&str, &str)> {
    let key = headers.get(http::header::AUTHORIZATION)?.to_str().ok()?.strip_prefix("Bearer ")?;
    key.split_once(':').filter(|(id, _)| id.starts_with("AKIA"))
}

/// The services of one port.
#[derive(Clone)]
pub(crate) struct Guard<S> {
    pub(crate) core: Arc<Core>,
    pub(crate) is_peer_port: bool,
    pub(crate) services: S,
}

impl<S, Q> Service<Request<Q>> for Guard<S>
where
    S: Service<Request<Q>, Response = Response<Body>, Error = Infallible> + Clone + Send + 'static,
    S::Future: Send,
    Q: Send + 'static,
{
    type Response = Response<Body>;
    type Error = Infallible;
    type Future = Either<S::Future, BoxFuture<'static, Result<Response<Body>, Infallible>>>;

    fn poll_ready(&mut self, context: &mut Context<'_>) -> Poll<Result<(), Infallible>> {
        self.services.poll_ready(context)
    }

    fn call(&mut self, request: Request<Q>) -> Self::Future {
        let (mut head, body) = request.into_parts();
        let Some(remote) = head.extensions.get::<Arc<Remote>>().cloned() else {
            return Either::Right(Box::pin(ready(Ok(Status::internal("the connection is unknown").into_http()))));
        };
        if let Some(stranger) = remote.stranger.as_ref().filter(|_| !self.core.is_closed()) {
            return Either::Right(Box::pin(ready(Ok(Status::permission_denied(stranger.to_string()).into_http()))));
        }
        let Some(caller) = self.caller_without_waiting(&remote, &head) else {
            return Either::Right(Box::pin(self.clone().call_after_waiting(remote, head, body)));
        };
        match admit(&self.core, self.is_peer_port, &remote, caller, &mut head) {
            Ok(()) => Either::Left(self.services.call(Request::from_parts(head, body))),
            Err(status) => Either::Right(Box::pin(ready(Ok(status.into_http())))),
        }
    }
}

impl<S> Guard<S> {
    /// The exceptions are the requests that restore a majority, or show why there is none.
    fn needs_lease(&self, remote: &Remote, path: &str) -> bool {
        let core = &self.core;
        let controller = remote.member.as_ref().filter(|name| name.role == Role::Controller);
        if self.is_peer_port {
            // A new leader may have to serve a snapshot before it can commit, even to a peer that has no certificate yet.
            let leads = || core.leaderships.now().leader == Some(core.me);
            return !(controller.is_some() || [PEER_MESSAGES, PEER_IDENTIFY].contains(&path) || leads());
        }
        // Whoever has this controller's own key can read its data folder anyway.
        let may_diagnose = |name: &Name| name.id.parse() == Ok(core.me) || path == "/drydock.control.v1.Control/Status";
        !(controller.is_some_and(may_diagnose) || path.starts_with("/grpc.health.v1.Health/"))
    }

    fn caller_without_waiting(&self, remote: &Remote, head: &Parts) -> Option<Caller> {
        if !self.needs_lease(remote, head.uri.path()) {
            return Some(identify(&self.core, remote, &head.headers));
        }
        if !self.core.has_lease() {
            return None;
        }
        identify_under_lease(&self.core, self.is_peer_port, remote, head).ok()
    }

    async fn call_after_waiting<Q>(
        self,
        remote: Arc<Remote>,
        mut head: Parts,
        body: Q,
    ) -> Result<Response<Body>, Infallible>
    where
        S: Service<Request<Q>, Response = Response<Body>, Error = Infallible>,
    {
        let Self { core, is_peer_port, services } = self;
        let caller = match core.authenticate(|| identify_under_lease(&core, is_peer_port, &remote, &head)).await {
            Ok(identified) => identified.unwrap_or_else(|stranger| *stranger),
            Err(error) => return Ok(Status::from(error).into_http()),
        };
        match admit(&core, is_peer_port, &remote, caller, &mut head) {
            Ok(()) => services.oneshot(Request::from_parts(head, body)).await,
            Err(status) => Ok(status.into_http()),
        }
    }
}

/// The error is a caller without valid credentials.
fn identify_under_lease(core: &Core, is_peer_port: bool, remote: &Remote, head: &Parts) -> Result<Caller, Box<Caller>> {
    let caller = identify(core, remote, &head.headers);
    if matches!(caller.rights, Rights::Nothing(_)) {
        return Err(Box::new(caller));
    }
    // A peer's connection also carries raft's messages, so it must outlast the lease.
    if !is_peer_port {
        remote.used_lease.get_or_init(|| ());
    }
    Ok(caller)
}

fn admit(
    core: &Arc<Core>,
    is_peer_port: bool,
    remote: &Remote,
    mut caller: Caller,
    head: &mut Parts,
) -> Result<(), Status> {
    let path = head.uri.path();
    let (service, method) = path.trim_start_matches('/').split_once('/').unwrap_or_default();
    let audience = if AWS_SERVICES.contains(service) { Audience::ByRequest } else { Audience::of(service, method) };
    let permission = || Permission::on(&format!("drydock:{method:.64}"), "*");
    match (&caller.rights, (!is_peer_port).then_some(audience)) {
        (Rights::All, _)
        | (_, Some(Audience::Anybody))
        | (Rights::Edge, Some(Audience::Edges))
        | (Rights::Agent(..), Some(Audience::Agents | Audience::UsersAndAgents))
        | (Rights::Agent(..) | Rights::User(_), Some(Audience::ByRequest)) => {}
        (Rights::User(_), Some(Audience::Users | Audience::UsersAndAgents)) => {
            core.authorize(&mut caller, &permission()).map_err(ApiError::from)?
        }
        (Rights::Nothing(_), _)
            if remote.member.as_ref().is_some_and(|name| FAREWELLS.contains(&(name.role, path))) => {}
        (Rights::Nothing(why), _) => {
            // An open cluster has no keys, which is the more helpful error.
            core.trust()?;
            core.refuse(&caller, &permission(), why);
            return Err(Status::unauthenticated(*why));
        }
        _ => {
            return Err(
                ApiError::from(core.refuse(&caller, &permission(), "this rpc is for another kind of caller")).into()
            );
        }
    }
    head.extensions.insert(remote.tcp.clone());
    head.extensions.insert(caller);
    Ok(())
}

fn identify(core: &Core, remote: &Remote, headers: &HeaderMap) -> Caller {
    let named = |name: String, rights| Caller { rights, ..Caller::named(core.scope.clone(), name) };
    let nobody = |why| named("anonymous".to_owned(), Rights::Nothing(why));
    let caller = match (&remote.member, bearer(headers)) {
        (Some(name), _) if !core.is_member(name) => named(name.to_string(), Rights::Nothing(REVOKED)),
        (Some(name), _) => {
            remote.was_member.get_or_init(|| ());
            member_rights(core, name)
                .map_or_else(|| Caller::root(core.scope.clone()), |rights| named(name.to_string(), rights))
        }
        (None, Some(_)) if !remote.is_encrypted => nobody(UNENCRYPTED_KEY),
        (None, Some((id, secret))) => match remote.log_in(core, id, secret) {
            Some(caller) => return caller,
            None => nobody(WRONG_KEY),
        },
        (None, None) if core.is_closed() => nobody(NO_CREDENTIALS),
        (None, None) => {
            remote.note_key("");
            Caller::root(core.scope.clone())
        }
    };
    caller.at(remote.tcp.remote_addr)
}

/// `None` for a controller, which acts as the root user.
fn member_rights(core: &Core, name: &Name) -> Option<Rights> {
    let row = || MemberRow::of(&core.view.now().state, &name.to_string());
    match name.role {
        Role::Controller => None,
        Role::Edge => Some(Rights::Edge),
        Role::Agent => {
            Some(row().map_or(Rights::Nothing(REVOKED), |row| Rights::Agent(name.id.clone(), Arc::new(row))))
        }
    }
}

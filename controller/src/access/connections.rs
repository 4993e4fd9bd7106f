//! The connections of the gRPC ports. A connection is closed when its caller loses access, so that no stream outlives a revocation.

use std::collections::BTreeSet;
use std::io::{self, IoSlice};
use std::pin::Pin;
use std::sync::{Arc, Mutex, PoisonError};
use std::task::{Context, Poll, ready};

use drydock_access::{MemberRow, users};
use drydock_service_io::host::caller::Caller;
use drydock_tls::local_users::{self, Stranger};
use drydock_tls::{Name, PROCESS, Role, Stream};
use futures_util::future::{BoxFuture, Fuse, FusedFuture as _};
use futures_util::{FutureExt as _, StreamExt as _};
use tokio::io::{AsyncRead, AsyncWrite, ReadBuf};
use tokio::net::TcpStream;
use tonic::transport::server::{Connected, TcpConnectInfo};

use super::login::Login;
use crate::core::Core;
use crate::limits::{ACCESS_CHECK_EVERY, GATHERED_WRITES_MIN};

/// The other end of a connection.
#[derive(Debug)]
pub(crate) struct Remote {
    pub(super) tcp: TcpConnectInfo,
    pub(super) is_encrypted: bool,
    /// Why an open cluster doesn't serve this user of the machine.
    pub(super) stranger: Option<Stranger>,
    /// The name in its verified certificate.
    pub(crate) member: Option<Name>,
    /// The access keys whose requests were admitted. An empty id stands for a request without credentials.
    pub(super) keys: Mutex<BTreeSet<String>>,
    login: Mutex<Option<Login>>,
    /// A request was admitted for the certificate.
    pub(super) was_member: std::sync::OnceLock<()>,
    /// A request was admitted under the lease, so the connection ends with the lease.
    pub(super) used_lease: std::sync::OnceLock<()>,
}

impl Remote {
    /// The owner of an access key, if the secret is right.
    pub(super) fn log_in(&self, core: &Core, id: &str, secret: &str) -> Option<Caller> {
        let (mut last, version) = (self.login.lock().unwrap_or_else(PoisonError::into_inner), core.view.now());
        if let Some(caller) = last.as_mut().and_then(|login| login.repeat(&version, id, secret)) {
            return Some(caller);
        }
        let caller = Caller::of_user(core.scope.clone(), core.log_in(id, secret)?).at(self.tcp.remote_addr);
        self.note_key(id);
        *last = Some(Login::new(caller.clone(), secret, version.index));
        Some(caller)
    }

    pub(super) fn note_key(&self, id: &str) {
        let mut keys = self.keys.lock().unwrap_or_else(PoisonError::into_inner);
        if !keys.contains(id) {
            keys.insert(id.to_owned());
        }
    }

    pub(crate) fn is_revoked(&self, core: &Core) -> bool {
        let is_gone = |id: &String| {
            if id.is_empty() { core.is_closed() } else { users::by_key(&core.view.now().state, id).is_none() }
        };
        (self.was_member.get().is_some() && self.member.as_ref().is_some_and(|name| !core.is_member(name)))
            || self.keys.lock().unwrap_or_else(PoisonError::into_inner).iter().any(is_gone)
    }
}

impl Core {
    /// A controller counts as a member until it is removed, because this replica may not have heard of a new leader yet.
    pub(super) fn is_member(&self, name: &Name) -> bool {
        let state = &self.view.now().state;
        let row = MemberRow::of(state, &name.to_string());
        match name.role {
            Role::Controller => {
                name.id.parse().is_ok_and(|id| !self.directory.now().removed.contains(&id))
                    && !row.is_some_and(|row| row.is_revoked())
            }
            _ => row.is_some_and(|row| !row.is_deregistered(state)),
        }
    }
}

/// A connection whose reads fail after a revocation.
pub(crate) struct Connection {
    stream: Stream,
    remote: Arc<Remote>,
    revocation: Fuse<BoxFuture<'static, ()>>,
    core: Arc<Core>,
    has_yielded: bool,
}

impl Connection {
    /// While many writes are in progress, yields once before it sends. The handlers that one batch has woken then run first, and their
    /// responses share a system call.
    fn poll_gather(&mut self, cx: &Context<'_>) -> Poll<()> {
        self.has_yielded = !self.has_yielded && self.core.admission.under_way() >= GATHERED_WRITES_MIN;
        if !self.has_yielded {
            return Poll::Ready(());
        }
        cx.waker().wake_by_ref();
        Poll::Pending
    }
}

/// Performs the handshakes of all sockets side by side. The limit on open files bounds their number. `is_local` says that the port
/// is only for this machine.
pub(crate) fn accept(
    core: Arc<Core>,
    is_local: bool,
    sockets: impl futures_util::Stream<Item = io::Result<TcpStream>>,
) -> impl futures_util::Stream<Item = io::Result<Connection>> {
    sockets
        .map(move |socket| open(Arc::clone(&core), is_local, socket))
        .buffer_unordered(usize::MAX)
        .filter_map(std::future::ready)
}

async fn open(core: Arc<Core>, is_local: bool, socket: io::Result<TcpStream>) -> Option<io::Result<Connection>> {
    let unauthenticated = socket.as_ref().ok().filter(|_| is_local && !core.is_closed());
    let stranger = unauthenticated.and_then(|socket| local_users::check(socket).err());
    let stream = match socket {
        Ok(socket) => {
            PROCESS.accept(socket).await.inspect_err(|error| tracing::debug!(%error, "a TLS handshake failed")).ok()?
        }
        Err(error) => return Some(Err(error)),
    };
    let (tcp, is_encrypted) = (stream.socket().connect_info(), matches!(stream, Stream::Tls(_)));
    let remote = Arc::new(Remote {
        tcp,
        is_encrypted,
        stranger,
        member: stream.peer(),
        keys: Mutex::default(),
        login: Mutex::default(),
        was_member: Default::default(),
        used_lease: Default::default(),
    });
    let (watched, own) = (Arc::clone(&remote), Arc::clone(&core));
    let revocation = async move {
        core.access.enabled.cancelled().await;
        while !watched.is_revoked(&core) {
            if watched.used_lease.get().is_some() && core.await_lease().await.is_err() {
                break;
            }
            tokio::time::sleep(ACCESS_CHECK_EVERY).await;
        }
        // The request that caused the revocation may still be waiting for its response.
        tokio::time::sleep(ACCESS_CHECK_EVERY).await;
    };
    Some(Ok(Connection { stream, remote, revocation: revocation.boxed().fuse(), core: own, has_yielded: false }))
}

impl Connected for Connection {
    type ConnectInfo = Arc<Remote>;

    fn connect_info(&self) -> Arc<Remote> {
        Arc::clone(&self.remote)
    }
}

impl AsyncRead for Connection {
    fn poll_read(mut self: Pin<&mut Self>, cx: &mut Context<'_>, buffer: &mut ReadBuf<'_>) -> Poll<io::Result<()>> {
        if self.revocation.is_terminated() || self.revocation.poll_unpin(cx).is_ready() {
            return Poll::Ready(Err(io::ErrorKind::PermissionDenied.into()));
        }
        Pin::new(&mut self.stream).poll_read(cx, buffer)
    }
}

impl AsyncWrite for Connection {
    fn poll_write(mut self: Pin<&mut Self>, cx: &mut Context<'_>, bytes: &[u8]) -> Poll<io::Result<usize>> {
        ready!(self.poll_gather(cx));
        Pin::new(&mut self.stream).poll_write(cx, bytes)
    }

    fn poll_write_vectored(
        mut self: Pin<&mut Self>,
        cx: &mut Context<'_>,
        slices: &[IoSlice<'_>],
    ) -> Poll<io::Result<usize>> {
        ready!(self.poll_gather(cx));
        Pin::new(&mut self.stream).poll_write_vectored(cx, slices)
    }

    fn is_write_vectored(&self) -> bool {
        self.stream.is_write_vectored()
    }

    fn poll_flush(mut self: Pin<&mut Self>, cx: &mut Context<'_>) -> Poll<io::Result<()>> {
        Pin::new(&mut self.stream).poll_flush(cx)
    }

    fn poll_shutdown(mut self: Pin<&mut Self>, cx: &mut Context<'_>) -> Poll<io::Result<()>> {
        Pin::new(&mut self.stream).poll_shutdown(cx)
    }
}

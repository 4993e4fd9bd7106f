//! A controller's listening sockets.

use std::collections::BTreeMap;
use std::net::SocketAddr;
use std::os::fd::{AsFd as _, OwnedFd};

use tokio::net::{TcpListener, TcpSocket};

use crate::config::Config;
use crate::limits::UNACCEPTED_MAX;
use crate::ports::aws::fallback::Fallbacks;
use crate::ports::aws::gate::Gate;
use crate::run::error::RunError;

/// The listening sockets, bound.
#[derive(Debug)]
pub struct Listeners {
    pub(super) api: TcpListener,
    pub(super) peer: TcpListener,
    pub(super) aws: Option<(TcpListener, Gate, Fallbacks)>,
}

impl Listeners {
    /// Binds all as configured; port 0 takes a free one. Needs a runtime of tokio around it.
    ///
    /// # Errors
    /// An address is in use, or isn't this machine's; or the file of keys can't be used.
    pub fn bind(config: &Config) -> Result<Self, RunError> {
        Self::open(config, listen)
    }

    fn open(
        config: &Config,
        mut listen: impl FnMut(&'static str, SocketAddr) -> Result<TcpListener, RunError>,
    ) -> Result<Self, RunError> {
        let aws = match &config.aws {
            Some(aws) => {
                let fallbacks = Fallbacks::of(aws)?;
                Some((listen("AWS", aws.listen)?, Gate::of(aws)?, fallbacks))
            }
            None => None,
        };
        Ok(Self { api: listen("API", config.api.listen)?, peer: listen("peer", config.peer.listen)?, aws })
    }

    pub(super) fn reserve(&self) -> Reserved {
        let aws = self.aws.as_ref().map(|(listener, ..)| ("AWS", listener));
        let all = [("API", &self.api), ("peer", &self.peer)].into_iter().chain(aws);
        Reserved(all.filter_map(|(port, listener)| Some((port, listener.as_fd().try_clone_to_owned().ok()?))).collect())
    }

    /// Has the settings name the ports that were taken, so that they can be taken again.
    pub(super) fn settle(&self, config: &mut Config) -> std::io::Result<()> {
        config.api.listen = self.api_address()?;
        config.peer.listen = self.peer_address()?;
        if let (Some(aws), Some(address)) = (&mut config.aws, self.aws_address()?) {
            aws.listen = address;
        }
        Ok(())
    }

    /// Where AWS's clients are listened to, if anywhere.
    ///
    /// # Errors
    /// The system doesn't tell.
    pub fn aws_address(&self) -> std::io::Result<Option<SocketAddr>> {
        self.aws.as_ref().map(|(listener, ..)| listener.local_addr()).transpose()
    }

    /// Where the API is listened to.
    ///
    /// # Errors
    /// The system doesn't tell.
    pub fn api_address(&self) -> std::io::Result<SocketAddr> {
        self.api.local_addr()
    }

    /// Where peers are listened to.
    ///
    /// # Errors
    /// The system doesn't tell.
    pub fn peer_address(&self) -> std::io::Result<SocketAddr> {
        self.peer.local_addr()
    }
}

/// Duplicates of the listening sockets. They keep the ports while a controller starts over to join: a port that is closed, however
/// briefly, may be given to another program.
pub(super) struct Reserved(BTreeMap<&'static str, OwnedFd>);

impl Reserved {
    /// Closes the duplicates, so that each port refuses connections as soon as it is no longer served.
    pub(super) fn release(&mut self) {
        self.0.clear();
    }

    /// A socket that couldn't be duplicated is bound again.
    pub(super) fn into_listeners(mut self, config: &Config) -> Result<Listeners, RunError> {
        Listeners::open(config, |port, address| match self.0.remove(port) {
            Some(socket) => TcpListener::from_std(std::net::TcpListener::from(socket))
                .map_err(|source| RunError::Listen { port, address, source }),
            None => listen(port, address),
        })
    }
}

/// Listens as a `TcpListener` does by itself, but with room for a burst of clients that nobody has accepted yet.
fn listen(port: &'static str, address: SocketAddr) -> Result<TcpListener, RunError> {
    let listener = || {
        let socket = if address.is_ipv4() { TcpSocket::new_v4() } else { TcpSocket::new_v6() }?;
        socket.set_reuseaddr(true)?;
        socket.bind(address)?;
        socket.listen(UNACCEPTED_MAX)
    };
    listener().map_err(|source| RunError::Listen { port, address, source })
}

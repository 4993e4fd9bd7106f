//! Keeps a machine's other users away from a port on loopback that asks for no credentials. Linux says who owns the client's socket.
//! Other systems don't, so they admit everybody.

use std::collections::BTreeSet;
use std::io;
use std::sync::LazyLock;

use tokio::net::{TcpListener, TcpStream};

/// Names further users whom the ports admit: their ids, separated by commas, or `all`.
pub const VARIABLE: &str = "DRYDOCK_ALLOW_USERS";
/// The value of [`VARIABLE`] that admits everybody.
pub const EVERYBODY: &str = "all";

static ADMITTED: LazyLock<Admitted> = LazyLock::new(|| {
    let text = |name| std::env::var_os(name).unwrap_or_default().to_string_lossy().into_owned();
    let owner = rustix::process::geteuid().as_raw();
    // Whoever has run `sudo drydock up` owns the cluster too.
    let sudoer = text("SUDO_UID").parse().ok().filter(|_| owner == 0);
    Admitted::new([0, owner].into_iter().chain(sudoer), &text(VARIABLE))
});

/// Why a connection is refused.
#[derive(Debug, thiserror::Error)]
pub enum Stranger {
    /// The client is a process of this user.
    #[error(
        "This cluster belongs to another user of the machine, and doesn't admit user {0}. Its owner can start it with \
         {VARIABLE}={0}."
    )]
    User(u32),
    /// The client is a process of this user, and the setting that might admit the user has this mistake.
    #[error(
        "This cluster admits only its owner, because {VARIABLE} has {1:?}, which is neither a user's numeric id nor `all`."
    )]
    Setting(u32, String),
    /// The client is a load balancer or a delivery ([`crate::relayed`]).
    #[error(
        "A load balancer or a delivery of a cluster has opened this connection, and has none of its owner's rights."
    )]
    Relayed,
    /// The kernel doesn't say whose the client is.
    #[error(
        "This cluster admits only its owner, and can't tell whose this connection is: {0}. To admit every user of the machine, \
         start the cluster with {VARIABLE}={EVERYBODY}."
    )]
    Unknown(#[from] io::Error),
}

/// The users whom a port admits.
#[derive(Debug)]
pub struct Admitted {
    /// `None` admits everybody.
    users: Option<BTreeSet<u32>>,
    mistake: Option<String>,
}

impl Admitted {
    /// The owners, and the users in a value of [`VARIABLE`]. A value with a mistake adds nobody.
    pub fn new(owners: impl IntoIterator<Item = u32>, setting: &str) -> Self {
        if setting.trim() == EVERYBODY {
            return Self { users: None, mistake: None };
        }
        let words = setting.split(',').map(str::trim).filter(|word| !word.is_empty());
        let others: Result<Vec<u32>, String> = words.map(|word| word.parse().map_err(|_| word.to_owned())).collect();
        let users = owners.into_iter().chain(others.iter().flatten().copied()).collect();
        Self { users: Some(users), mistake: others.err() }
    }

    /// Checks the client of an accepted connection.
    ///
    /// # Errors
    /// The client isn't certain to be one of these users.
    pub fn check(&self, connection: &TcpStream) -> Result<(), Stranger> {
        match (client_of(connection), &self.users) {
            (Ok(Some(Client { is_relayed: true, .. })), _) => Err(Stranger::Relayed),
            (Ok(Some(Client { user, .. })), Some(users)) if !users.contains(&user) => {
                Err(self.mistake.clone().map_or(Stranger::User(user), |word| Stranger::Setting(user, word)))
            }
            (Err(error), Some(_)) => Err(error.into()),
            _ => Ok(()),
        }
    }
}

/// The socket at the other end of a connection.
#[cfg_attr(not(target_os = "linux"), allow(dead_code, reason = "only Linux tells"))]
pub(crate) struct Client {
    pub(crate) user: u32,
    pub(crate) is_relayed: bool,
}

/// Whether a listener's connections need the [`check`]. On any other address, the operator has opened the port to a whole network.
#[must_use]
pub fn is_for_this_machine(listener: &TcpListener) -> bool {
    listener.local_addr().map_or(true, |address| address.ip().to_canonical().is_loopback())
}

/// Admits this process's user, root, and the users in [`VARIABLE`].
///
/// # Errors
/// See [`Admitted::check`].
pub fn check(connection: &TcpStream) -> Result<(), Stranger> {
    ADMITTED.check(connection)
}

#[cfg(not(target_os = "linux"))]
fn client_of(_: &TcpStream) -> io::Result<Option<Client>> {
    Ok(None)
}

#[cfg(target_os = "linux")]
fn client_of(connection: &TcpStream) -> io::Result<Option<Client>> {
    crate::socket_owner::look_up(connection.peer_addr()?, connection.local_addr()?).map(Some)
}

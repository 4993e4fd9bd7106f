//! The AWS port for tasks in the host's network. They have no namespace that would say who calls, so each gets a loopback address of its
//! own. The address follows from the task's id, and the port is in its containers' environment, so a restarted agent finds both again.

use std::collections::{BTreeMap, BTreeSet};
use std::net::{Ipv4Addr, SocketAddr, SocketAddrV4};
use std::sync::{Arc, Mutex, PoisonError};

use bollard::models::ContainerInspectResponse;
use bollard::query_parameters::TopOptionsBuilder;
use drydock_model::arn::short_name;
use drydock_tls::local_users::{self, Stranger};
use tokio::net::{TcpListener, TcpStream};
use tokio::task::JoinSet;
use tokio_util::task::AbortOnDropHandle;

use super::Desk;
use super::serve::{ACCEPT_RETRY, CONNECTIONS_MAX};

/// The task's address, in 127.128.0.0/10. Load balancers and machines have other parts of the loopback range.
pub(super) fn address_of(task_arn: &str) -> Ipv4Addr {
    let id = u128::from_str_radix(short_name(task_arn), 16).unwrap_or_default();
    let [.., second, third, fourth] = id.to_be_bytes();
    Ipv4Addr::new(127, 128 | (second & 63), third, fourth)
}

/// The listeners, by their addresses.
#[derive(Debug, Default)]
pub(super) struct HostTasks(Mutex<BTreeMap<SocketAddrV4, Listener>>);

#[derive(Debug)]
struct Listener {
    containers: BTreeSet<String>,
    /// The users as whom the containers' processes have been seen to run.
    users: BTreeSet<u32>,
    _serving: AbortOnDropHandle<()>,
}

impl HostTasks {
    fn locked(&self) -> std::sync::MutexGuard<'_, BTreeMap<SocketAddrV4, Listener>> {
        self.0.lock().unwrap_or_else(PoisonError::into_inner)
    }

    pub(super) fn close(&self) {
        self.locked().clear();
    }

    /// Closes a task's listener with its last container.
    pub(super) fn forget(&self, container: &str) {
        self.locked().retain(|_, listener| {
            listener.containers.remove(container);
            !listener.containers.is_empty()
        });
    }
}

/// Listens for a container that was told its task's address. It may be called again for the same container.
pub(super) fn follow(desk: &Arc<Desk>, task_arn: &str, seen: &ContainerInspectResponse) {
    let mut variables = seen.config.iter().flat_map(|config| config.env.iter().flatten());
    let told = variables.find_map(|variable| variable.strip_prefix("AWS_ENDPOINT_URL=http://")?.parse().ok());
    let own = told.filter(|address: &SocketAddrV4| *address.ip() == address_of(task_arn));
    let Some((address, container)) = own.zip(seen.id.clone()) else { return };
    let mut listeners = desk.host_tasks.locked();
    if let Some(listener) = listeners.get_mut(&address) {
        listener.containers.insert(container);
        return;
    }
    match bind(address.into()) {
        Ok(socket) => {
            let serving = tokio::spawn(serve(Arc::clone(desk), socket, address, task_arn.into()));
            let _serving = AbortOnDropHandle::new(serving);
            listeners.insert(address, Listener { containers: [container].into(), users: BTreeSet::new(), _serving });
        }
        Err(error) => tracing::warn!(%error, %address, task_arn, "a task in the host's network has no AWS endpoint"),
    }
}

fn bind(address: SocketAddr) -> std::io::Result<TcpListener> {
    let socket = std::net::TcpListener::bind(address)?;
    socket.set_nonblocking(true)?;
    TcpListener::from_std(socket)
}

async fn serve(desk: Arc<Desk>, socket: TcpListener, address: SocketAddrV4, task_arn: Arc<str>) {
    let mut connections = JoinSet::new();
    loop {
        tokio::select! {
            Some(_) = connections.join_next() => {}
            accepted = socket.accept(), if connections.len() < CONNECTIONS_MAX => match accepted {
                Ok((stream, _)) => {
                    connections.spawn(connection(Arc::clone(&desk), stream, address, Arc::clone(&task_arn)));
                }
                Err(_) => tokio::time::sleep(ACCEPT_RETRY).await,
            },
        }
    }
}

/// Every user of the machine reaches the address. One who has the user id of a container's process is as good as that process.
async fn connection(desk: Arc<Desk>, stream: TcpStream, address: SocketAddrV4, task_arn: Arc<str>) {
    if let Err(stranger) = local_users::check(&stream) {
        let is_of_task = match stranger {
            Stranger::User(user) | Stranger::Setting(user, _) => runs_as(&desk, address, user).await,
            Stranger::Relayed | Stranger::Unknown(_) => false,
        };
        if !is_of_task {
            tracing::debug!(%stranger, %address, "a connection to a task's AWS endpoint is refused");
            return;
        }
    }
    desk.aws_port.serve(stream, &task_arn).await;
}

async fn runs_as(desk: &Desk, address: SocketAddrV4, user: u32) -> bool {
    let containers = match desk.host_tasks.locked().get(&address) {
        Some(listener) if listener.users.contains(&user) => return true,
        Some(listener) => listener.containers.clone(),
        None => return false,
    };
    for container in containers {
        if has_process_of(desk, &container, user).await {
            desk.host_tasks.locked().entry(address).and_modify(|listener| listener.users.extend([user]));
            return true;
        }
    }
    false
}

/// Podman lists the ids inside the container's user namespace, so /proc comes first. An agent in a container sees no other processes
/// there, and asks the engine.
async fn has_process_of(desk: &Desk, container: &str, user: u32) -> bool {
    let id = container.to_owned();
    if tokio::task::spawn_blocking(move || is_in_proc(&id, user)).await.is_ok_and(|is_there| is_there) {
        return true;
    }
    let options = TopOptionsBuilder::default().ps_args("-o pid,uid").build();
    let processes = desk.docker.top_processes(container, Some(options)).await.ok().and_then(|top| top.processes);
    processes.iter().flatten().any(|columns| columns.last() == Some(&user.to_string()))
}

fn is_in_proc(container: &str, user: u32) -> bool {
    std::fs::read_dir("/proc").into_iter().flatten().flatten().any(|process| {
        let read = |name: &str| std::fs::read_to_string(process.path().join(name)).unwrap_or_default();
        let effective_user = |status: &str| {
            status.lines().find_map(|line| line.strip_prefix("Uid:"))?.split_whitespace().nth(1)?.parse().ok()
        };
        read("cgroup").contains(container) && effective_user(&read("status")) == Some(user)
    })
}

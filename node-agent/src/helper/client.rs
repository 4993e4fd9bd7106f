//! The agent's side of the helper: finds it or starts it when a task first needs it, tells it the namespaces to serve, and starts another
//! one if it ends.

use std::collections::BTreeMap;
use std::fs::File;
use std::io;
use std::net::{IpAddr, Ipv4Addr, SocketAddr, TcpListener, TcpStream};
use std::os::fd::OwnedFd;
use std::os::unix::fs::DirBuilderExt as _;
use std::os::unix::net::UnixStream;
use std::path::{Path, PathBuf};
use std::sync::{Arc, Mutex, MutexGuard, PoisonError, Weak};
use std::time::Duration;

use bollard::Docker;
use bollard::models::ContainerInspectResponse;
use drydock_model::arn::short_name;
use drydock_proto::agent::Observations;
use prost::Message as _;
use tokio::io::AsyncReadExt as _;
use tokio::task::JoinHandle;
use tokio::time::Instant;

use super::container;
use super::protocol::{self, Attachment, Filter, Hold, LABEL_HOLD, Machine, Process, Request};
use super::service_connect::{self, Membership};
use crate::config::Config;
use crate::endpoint::pid_of_owner;
use crate::evidence::processes::Surveyed;
use crate::runtime::docker::published::LABEL_AWS_PORT;
use crate::runtime::docker::{LABEL_ADDRESS, LABEL_GROUPS, LABEL_TASK, LABEL_VPC, vpc};

/// A new helper must answer within this time, and is asked this often until then.
const START_MAX: Duration = Duration::from_secs(10);
const START_POLL: Duration = Duration::from_millis(10);
/// After a helper has failed to start, the next try waits this long. Tasks start without a helper meanwhile.
const RETRY: Duration = Duration::from_secs(10);
/// The wait before a helper that has ended is replaced.
const RESTART_PAUSE: Duration = Duration::from_millis(100);

/// The helper of one agent.
#[derive(Debug)]
pub(crate) struct Helper {
    docker: Docker,
    instance: String,
    program: PathBuf,
    folder: PathBuf,
    machine: Machine,
    /// The controller of the agent's latest session, and those of its configuration.
    controllers: Mutex<(Option<String>, Vec<String>)>,
    /// The namespaces to serve, by container, each with whether the present helper knows it.
    attachments: Mutex<BTreeMap<String, (Attachment, bool)>>,
    /// The filters that name security groups, by container. The next helper must know them too.
    filters: Mutex<BTreeMap<String, Filter>>,
    /// Filters are sent one at a time, so that the newest is the last.
    filtering: tokio::sync::Mutex<()>,
    link: tokio::sync::Mutex<Link>,
}

#[derive(Debug, Default)]
struct Link {
    /// Holds the session, and finishes when the helper ends.
    session: Option<JoinHandle<()>>,
    /// The latest failure to start a helper.
    failure: Option<(Instant, String)>,
}

impl Drop for Link {
    fn drop(&mut self) {
        self.session.iter().for_each(JoinHandle::abort);
    }
}

fn lock<T>(mutex: &Mutex<T>) -> MutexGuard<'_, T> {
    mutex.lock().unwrap_or_else(PoisonError::into_inner)
}

impl Helper {
    /// `None` if the configuration wants no helper.
    pub(crate) fn new(config: &Config, docker: Docker, instance: &str, data: &Path) -> Option<Arc<Self>> {
        let published = config.docker.bind_ip.parse().ok().filter(|address: &IpAddr| !address.is_unspecified());
        let ports_address = published.unwrap_or(Ipv4Addr::LOCALHOST.into());
        Some(Arc::new(Self {
            docker,
            instance: instance.to_owned(),
            program: config.program.clone().filter(|_| config.docker.network_helper)?,
            folder: std::path::absolute(data.join(super::FOLDER)).ok()?,
            machine: Machine {
                name: config.machine.clone().unwrap_or_default(),
                ports_address,
                has_own_network: config.docker.awsvpc_network.is_some(),
            },
            controllers: Mutex::new((None, config.controllers.clone())),
            attachments: Mutex::default(),
            filters: Mutex::default(),
            filtering: Default::default(),
            link: Default::default(),
        }))
    }

    /// Notes the controller with which the agent has a session.
    pub(crate) fn session(&self, controller: &str) {
        lock(&self.controllers).0 = Some(controller.to_owned());
    }

    /// Replaces packet filter tables of a namespace.
    pub(crate) async fn filter(self: &Arc<Self>, filter: Filter) -> io::Result<()> {
        let (_turn, container) = (self.filtering.lock().await, filter.process.container.clone());
        if filter.groups().next().is_some() {
            lock(&self.filters).insert(container, filter.clone());
        } else {
            lock(&self.filters).remove(&container);
        }
        self.connect().await?;
        self.ask(Request::Filter { filter, is_repeated: false }).await.map(drop)
    }

    async fn repeat_filters(&self) {
        let _turn = self.filtering.lock().await;
        let filters: Vec<Filter> = lock(&self.filters).values().cloned().collect();
        for filter in filters {
            if let Err(error) = self.ask(Request::Filter { filter, is_repeated: true }).await {
                tracing::info!(%error, "the network helper doesn't keep a container's filter");
            }
        }
    }

    /// Opens the socket of 169.254.170.2 in a namespace.
    pub(crate) async fn listen(self: &Arc<Self>, process: Process) -> io::Result<TcpListener> {
        self.connect().await?;
        let (_, socket) = self.ask(Request::Listen(process)).await?;
        socket.map(TcpListener::from).ok_or_else(|| io::Error::other("the network helper sent no socket"))
    }

    /// Opens a TCP connection from a namespace.
    pub(crate) async fn dial(self: &Arc<Self>, process: Process, host: String, port: u16) -> io::Result<TcpStream> {
        self.connect().await?;
        let (_, socket) = self.ask(Request::Dial { process, host, port }).await?;
        socket.map(TcpStream::from).ok_or_else(|| io::Error::other("the network helper sent no socket"))
    }

    /// See [`Request::Reserve`].
    pub(crate) async fn reserve(self: &Arc<Self>, address: Ipv4Addr) -> io::Result<()> {
        self.connect().await?;
        self.ask(Request::Reserve(address)).await.map(drop)
    }

    /// Opens a load balancer's port.
    pub(super) async fn bind(self: &Arc<Self>, address: SocketAddr, is_udp: bool) -> io::Result<OwnedFd> {
        self.connect().await?;
        let (_, socket) = self.ask(Request::Bind { address, is_udp }).await?;
        socket.ok_or_else(|| io::Error::other("the network helper sent no socket"))
    }

    /// Has a running helper note the ports and the memory of containers.
    pub(crate) async fn survey(&self, containers: Vec<Surveyed>) -> io::Result<()> {
        self.ask(Request::Survey(containers)).await.map(drop)
    }

    /// What a running helper has observed.
    pub(crate) async fn observations(&self) -> io::Result<Observations> {
        let (_, file) = self.ask(Request::Observations).await?;
        let mut file = File::from(file.ok_or_else(|| io::Error::other("the network helper sent no file"))?);
        let mut bytes = Vec::new();
        io::copy(&mut file, &mut bytes)?;
        Ok(Observations::decode(bytes.as_slice())?)
    }

    /// Why the latest attempt to start a helper has failed. `None` also during an attempt.
    pub(crate) fn failure(&self) -> Option<String> {
        self.link.try_lock().ok()?.failure.as_ref().map(|(_, problem)| problem.clone())
    }

    /// Has the helper serve a container's namespace, if the container owns one and runs. May be called again with the same container.
    pub(crate) async fn follow(self: &Arc<Self>, seen: &ContainerInspectResponse) {
        let Some(id) = &seen.id else { return };
        let Some(attachment) = attachment(seen) else { return self.forget(id) };
        {
            let mut attachments = lock(&self.attachments);
            if attachments.get(id).is_some_and(|(known, is_sent)| *known == attachment && *is_sent) {
                return;
            }
            attachments.insert(id.clone(), (attachment.clone(), false));
        }
        if self.connect().await.is_ok() {
            self.attach(attachment).await;
        }
    }

    /// A container has ended. The helper sees that by itself.
    pub(crate) fn forget(&self, container: &str) {
        lock(&self.attachments).remove(container);
        lock(&self.filters).remove(container);
    }

    /// The agent ends. Its helper stays if tasks still need it.
    pub(crate) async fn leave(&self) {
        let mut link = self.link.lock().await;
        let is_unused = link.session.is_some() && lock(&self.attachments).is_empty();
        if is_unused {
            // A helper that doesn't answer is removed all the same.
            drop(self.ask(Request::Leave).await);
        }
        *link = Link::default();
        if is_unused {
            // A helper that remains ends by itself.
            drop(container::remove(&self.docker, &self.instance).await);
        }
    }

    async fn attach(&self, attachment: Attachment) {
        let (latest, configured) = lock(&self.controllers).clone();
        let controllers = latest.into_iter().chain(configured).collect();
        let container = attachment.process.container.clone();
        match self.ask(Request::Attach { attachment, controllers }).await {
            Ok(_) => lock(&self.attachments).get_mut(&container).into_iter().for_each(|(_, is_sent)| *is_sent = true),
            // A container that ends at once has no namespace left.
            Err(error) => tracing::info!(%error, container, "the network helper doesn't serve a container"),
        }
    }

    async fn ask(&self, request: Request) -> io::Result<(UnixStream, Option<OwnedFd>)> {
        let folder = self.folder.clone();
        tokio::task::spawn_blocking(move || protocol::ask(&folder, &request)).await?
    }

    /// Makes sure that a helper runs. The work is done in a task of its own, because the caller may be cancelled.
    pub(crate) async fn connect(self: &Arc<Self>) -> io::Result<()> {
        let helper = Arc::clone(self);
        tokio::spawn(async move { helper.open_session().await }).await?
    }

    async fn open_session(self: Arc<Self>) -> io::Result<()> {
        let mut link = self.link.lock().await;
        if link.session.as_ref().is_some_and(|session| !session.is_finished()) {
            return Ok(());
        }
        if let Some((_, problem)) = link.failure.as_ref().filter(|(at, _)| at.elapsed() < RETRY) {
            return Err(io::Error::other(problem.clone()));
        }
        match self.find_or_start().await {
            Ok(session) => {
                let is_late = link.failure.take().is_some();
                link.session = Some(tokio::spawn(hold(Arc::downgrade(&self), session, is_late)));
                Ok(())
            }
            Err(error) => {
                let problem = format!("the network helper can't be started: {error}");
                if link.failure.replace((Instant::now(), problem.clone())).is_none() {
                    tracing::warn!("{problem}. Tasks can't resolve private names or reach load balancers");
                }
                Err(io::Error::other(problem))
            }
        }
    }

    async fn find_or_start(&self) -> io::Result<tokio::net::UnixStream> {
        let greet = async || {
            let (session, _) =
                self.ask(Request::Session { build: protocol::build(), machine: self.machine.clone() }).await?;
            session.set_nonblocking(true)?;
            tokio::net::UnixStream::from_std(session)
        };
        if let Ok(session) = greet().await {
            return Ok(session);
        }
        // Whoever can reach the socket can change every container's packet filter.
        std::fs::DirBuilder::new().recursive(true).mode(0o700).create(&self.folder)?;
        container::start(&self.docker, &self.instance, &self.program, &self.folder).await?;
        let deadline = Instant::now() + START_MAX;
        loop {
            match greet().await {
                Err(_) if Instant::now() < deadline => tokio::time::sleep(START_POLL).await,
                greeted => return greeted,
            }
        }
    }
}

/// Holds a session until the helper ends, and then has the helper replaced. A helper that is late is told of the tasks that have
/// started without it.
fn hold(
    helper: Weak<Helper>,
    mut session: tokio::net::UnixStream,
    is_late: bool,
) -> std::pin::Pin<Box<dyn Future<Output = ()> + Send>> {
    Box::pin(async move {
        if is_late {
            tokio::spawn(replace(helper.clone()));
        }
        drop(session.read(&mut [0]).await);
        tracing::warn!("the network helper has ended");
        tokio::spawn(replace(helper));
    })
}

/// Starts another helper and tells it all namespaces. Tries for as long as there are any.
async fn replace(helper: Weak<Helper>) {
    let mut pause = RESTART_PAUSE;
    loop {
        tokio::time::sleep(pause).await;
        let Some(helper) = helper.upgrade() else { return };
        lock(&helper.attachments).values_mut().for_each(|(_, is_sent)| *is_sent = false);
        let attachments: Vec<Attachment> = lock(&helper.attachments).values().map(|(one, _)| one.clone()).collect();
        if attachments.is_empty() || helper.connect().await.is_ok() {
            futures_util::future::join_all(attachments.into_iter().map(|one| helper.attach(one))).await;
            return helper.repeat_filters().await;
        }
        pause = RETRY;
    }
}

/// What the helper must know of a container that owns a namespace or has a [`Hold::Host`]. Labels have it all, so a restarted agent
/// knows it too.
fn attachment(seen: &ContainerInspectResponse) -> Option<Attachment> {
    let labels = seen.config.as_ref()?.labels.as_ref()?;
    let label = |name: &str| labels.get(name).map_or("", String::as_str);
    let hosts = seen.host_config.as_ref()?.extra_hosts.as_deref().unwrap_or_default();
    let hold = serde_json::from_str(label(LABEL_HOLD)).ok();
    let pid = match hold {
        Some(Hold::Host { .. }) => seen.state.as_ref()?.pid.filter(|pid| *pid > 0)?,
        _ => pid_of_owner(seen)?,
    };
    Some(Attachment {
        hold,
        service_connect: Membership::read(label(service_connect::LABEL), hosts),
        process: Process { container: seen.id.clone()?, pid },
        task_id: short_name(label(LABEL_TASK)).to_owned(),
        region: label(LABEL_TASK).split(':').nth(3)?.to_owned(),
        vpc_id: label(LABEL_VPC).to_owned(),
        address: label(LABEL_ADDRESS).parse().ok(),
        aws_port: label(LABEL_AWS_PORT).parse().ok(),
        moved_gateway: vpc::moved_gateway(seen),
        groups: label(LABEL_GROUPS).split(',').map(str::to_owned).collect(),
        has_own_servers: seen.host_config.as_ref()?.dns.as_ref().is_some_and(|servers| !servers.is_empty()),
    })
}

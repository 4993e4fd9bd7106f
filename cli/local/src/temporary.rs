//! A cluster for one run: in a folder of its own, on ports of its own, gone afterwards with all that ran on it.

use std::path::{Path, PathBuf};
use std::time::Duration;

use bollard::Docker;
use drydock_client::client::Client;
use drydock_client::context::Context;
use drydock_client::failure::Failure;
use drydock_client::output::Screen;
use drydock_node_agent::runtime::docker::location::Location;
use drydock_node_agent::{AgentError, leftovers};
use tempfile::TempDir;
use tokio::sync::mpsc;

use crate::aws_flags::AwsFlags;
use crate::up;
use crate::up::capacity::Capacity;
use crate::up::children::Children;
use crate::up::console::Console;
use crate::up::forwarder::Forwarder;
use crate::up::layout::{DataDir, Wishes};
use crate::up::supervise::Notice;
use crate::up::{Runtime, clean, ready, vpc};

/// One is enough for a cluster that nobody keeps, and starts first.
const CONTROLLERS: u16 = 1;
/// One a zone, so that services can be placed as on AWS.
const INSTANCES: u16 = 3;
/// What each instance offers, whatever the machine has: services are sized for production, and hardly use any of it in a test.
const ROOM: Capacity = Capacity { cpu: 256 * 1_024, memory_mib: 2_048 * 1_024, limits_fargate: true };
/// Containers have so long to end by themselves; then they are removed. Systems that cancel a job don't wait for long.
const TASKS_END_MAX: Duration = Duration::from_secs(5);

/// The cluster.
#[derive(Debug)]
pub struct Cluster {
    folder: TempDir,
    data: DataDir,
    children: Children,
    docker: Option<Docker>,
    /// Until all has stopped.
    _forwarder: Option<Forwarder>,
}

impl Cluster {
    /// Nothing of it started yet; with where its processes tell what happens to them.
    ///
    /// # Errors
    /// No folder or port can be had, or no engine where one is asked for.
    pub async fn prepare(
        runtime: Runtime,
        healthy_after: Duration,
        like_aws: bool,
        console: &Console,
    ) -> Result<(Self, mpsc::Receiver<Notice>), Failure> {
        let docker = up::runtime(runtime, console).await?;
        let location = up::engine::announce(docker.as_ref(), up::engine::Owner::Job, console).await?;
        let healthy_after_ms = Some(u64::try_from(healthy_after.as_millis()).unwrap_or(u64::MAX));
        let wishes = Wishes { instances: Some(INSTANCES), healthy_after_ms, ..Wishes::default() };
        let (mut cluster, notices) = Self::with(docker, location, wishes)?;
        cluster.children.like_aws = like_aws;
        Ok((cluster, notices))
    }

    /// Like [`Self::prepare`], for a cluster that only holds resources: it has no instances, and only records its databases.
    ///
    /// # Errors
    /// No folder or port can be had, or the region or the account isn't valid.
    pub fn without_instances(
        region: Option<String>,
        account_id: Option<String>,
    ) -> Result<(Self, mpsc::Receiver<Notice>), Failure> {
        let wishes = Wishes { instances: Some(0), region, account_id, ..Wishes::default() };
        let (mut cluster, notices) = Self::with(None, None, wishes)?;
        cluster.children.engines.engines = Some("record".to_owned());
        Ok((cluster, notices))
    }

    fn with(
        docker: Option<Docker>,
        location: Option<Location>,
        wishes: Wishes,
    ) -> Result<(Self, mpsc::Receiver<Notice>), Failure> {
        let folder = tempfile::Builder::new().prefix("drydock-ci-").tempdir();
        let folder = folder.map_err(Failure::system("can't make a folder for the cluster"))?;
        let data = DataDir::open(folder.path())?;
        let wishes =
            Wishes { controllers: Some(CONTROLLERS), api_port: Some(0), aws_port: Some(0), fast: true, ..wishes };
        let (layout, _) = data.layout(&wishes)?;
        let capacity = (ROOM, ROOM);
        let (mut children, notices) =
            Children::new(&data, &layout, docker.is_some(), capacity, AwsFlags::default().checked()?);
        let forwarder = up::engine::forwarder(location, &layout)?;
        children.port_forwarder = forwarder.as_ref().map(|forwarder| forwarder.socket().to_owned());
        children.agent_grace = TASKS_END_MAX;
        Ok((Self { folder, data, children, docker, _forwarder: forwarder }, notices))
    }

    /// The ports of its controllers.
    #[must_use]
    pub fn ports(&self) -> Vec<u16> {
        let controllers = self.children.layout().controllers.iter();
        controllers.flat_map(|controller| [controller.api_port, controller.aws_port, controller.peer_port]).collect()
    }

    /// Whether containers are real.
    #[must_use]
    pub fn has_docker(&self) -> bool {
        self.docker.is_some()
    }

    /// What runs the containers, for people.
    #[must_use]
    pub fn runtime(&self) -> &'static str {
        if self.has_docker() { "Docker" } else { "simulated" }
    }

    /// Starts it; gives what commands need to speak to it.
    ///
    /// # Errors
    /// It doesn't come up: with the last lines of the logs.
    pub async fn start(&mut self, screen: Screen, console: &Console) -> Result<Context, Failure> {
        match self.started(console).await {
            Ok(client) => Ok(Context { client, screen, cluster: ready::CLUSTER.to_owned(), cluster_is_named: true }),
            Err(failure) => {
                self.children.last_words().iter().for_each(|words| console.text(words));
                Err(failure)
            }
        }
    }

    async fn started(&mut self, console: &Console) -> Result<Client, Failure> {
        let layout = self.children.layout().clone();
        let client = Client::new(&layout.api_addresses().join(","), false)?;
        self.children.start_controllers()?;
        self.children.or_dead(ready::leader(&self.children)).await?;
        ready::cluster(&client).await?;
        if let Some(docker) = &self.docker {
            vpc::choose(&client, docker, console).await?;
        }
        self.children.start_agents()?;
        self.children.or_dead(ready::instances(&client, layout.instances.into(), Vec::new)).await?;
        self.children.all_are_ready();
        Ok(client)
    }

    /// Stops everything, and removes what is left of it.
    pub async fn end(mut self, console: &Console) {
        self.children.stop().await;
        if let Some(docker) = &self.docker {
            let removed = match clean::agents(self.data.path()) {
                Ok(agents) => {
                    remove_leftovers(docker, self.data.path(), &agents).await.map_err(|error| error.to_string())
                }
                Err(failure) => Err(failure.to_string()),
            };
            if let Err(reason) = removed {
                console.line(&format!("containers may be left ({reason}): drydock up --clean removes them"));
            }
        }
        let path = self.folder.path().to_owned();
        if let Err(error) = self.folder.close() {
            console.line(&format!("{} can't be removed: {error}", path.display()));
        }
    }
}

/// The cluster never starts again, so even the volumes that tasks wanted to keep are removed.
async fn remove_leftovers(docker: &Docker, data: &Path, agents: &[PathBuf]) -> Result<(), AgentError> {
    leftovers::remove_containers(docker, agents).await?;
    leftovers::remove_task_volumes(docker, agents).await?;
    leftovers::remove_kept_volumes(docker, data, agents).await.map(drop)
}

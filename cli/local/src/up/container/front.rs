//! The user's container: starts the inner container, shows its output, passes signals and connections on, and ends with it.

use std::collections::HashMap;
use std::net::{IpAddr, Ipv4Addr};
use std::path::{Path, PathBuf};
use std::sync::Arc;
use std::time::{Duration, Instant};

use bollard::Docker;
use bollard::container::LogOutput;
use bollard::errors::Error;
use bollard::models::{ContainerCreateBody, ContainerInspectResponse, HostConfig};
use bollard::query_parameters::{
    AttachContainerOptionsBuilder, CreateContainerOptionsBuilder, KillContainerOptionsBuilder,
    ListContainersOptionsBuilder, RemoveContainerOptionsBuilder, WaitContainerOptionsBuilder,
};
use drydock_client::failure::Failure;
use drydock_client::output;
use drydock_client::output::reminder::Reminder;
use drydock_client::runtime::stop_signal;
use drydock_node_agent::leftovers::{self, INNER_VARIABLE};
use drydock_node_agent::runtime::docker::location::Engine;
use drydock_node_agent::runtime::docker::own_container::OwnContainer;
use futures_util::StreamExt as _;
use futures_util::future::join_all;
use tokio::net::TcpListener;

use super::neighbours::Neighbours;
use super::relay::{API, AWS, Socket};
use super::{EXIT_PORTS_TAKEN, Outside, aws_port, health, names};
use crate::up::console::Console;
use crate::up::layout::{API_PORT_DEFAULT, CONTROLLERS_MAX, PORTS_A_CONTROLLER};
use crate::up::{Arguments, clean};

/// Marks an inner container, with its data folder on the engine's machine.
pub(super) const LABEL_INNER: &str = "drydock.inner";
/// The id of an inner container's front.
const LABEL_FRONT: &str = "drydock.front";
/// The wait for the inner container of a front that was killed. Then that container is killed too.
const PREDECESSOR_MAX: Duration = Duration::from_secs(30);
const PREDECESSOR_POLL: Duration = Duration::from_millis(100);

/// How a front has ended.
pub(in crate::up) enum Outcome {
    /// The cluster has run.
    Stopped,
    /// There can be no inner container, for this reason.
    Unsuitable(String),
}

/// This container.
pub(in crate::up) struct Front {
    docker: Docker,
    id: String,
    container: OwnContainer,
    details: ContainerInspectResponse,
    data_dir: PathBuf,
}

fn refusal(error: impl std::fmt::Display) -> Failure {
    Failure::Other(format!("Docker can't run the cluster's inner container: {error}"))
}

impl Front {
    pub(super) fn new(docker: Docker, id: &str, details: ContainerInspectResponse, data_dir: &Path) -> Self {
        Self {
            docker,
            id: id.to_owned(),
            container: OwnContainer::new(id, details.clone()),
            details,
            data_dir: data_dir.to_owned(),
        }
    }

    fn engines_path(&self, path: &Path) -> Option<PathBuf> {
        self.container.outside(&std::path::absolute(path).ok()?)
    }

    /// Takes the volume, once the inner container of an earlier front has ended.
    async fn claim(&self, folder: &Path) -> Result<Socket, Failure> {
        let socket = Socket::in_folder(&self.data_dir).and_then(|socket| socket.claim().map(|()| socket));
        let socket =
            socket.map_err(Failure::system(format!("this container's user can't take {}", self.data_dir.display())))?;
        let filters = HashMap::from([("label", vec![format!("{LABEL_INNER}={}", folder.display())])]);
        let list = |all| {
            self.docker
                .list_containers(Some(ListContainersOptionsBuilder::default().all(all).filters(&filters).build()))
        };
        let _reminder = Reminder::start("the previous cluster of this volume to stop");
        let deadline = Instant::now() + PREDECESSOR_MAX;
        while Instant::now() < deadline && !list(false).await.map_err(refusal)?.is_empty() {
            tokio::time::sleep(PREDECESSOR_POLL).await;
        }
        for id in list(true).await.map_err(refusal)?.into_iter().filter_map(|container| container.id) {
            self.remove(&id).await;
        }
        self.remove_orphans().await.map_err(refusal)?;
        Ok(socket)
    }

    /// A front that is killed just after it has created its inner container never starts that container.
    async fn remove_orphans(&self) -> Result<(), Error> {
        let filters = HashMap::from([("label", vec![LABEL_FRONT]), ("status", vec!["created"])]);
        let options = ListContainersOptionsBuilder::default().all(true).filters(&filters).build();
        for inner in self.docker.list_containers(Some(options)).await? {
            if let Some((id, front)) =
                inner.id.as_ref().zip(inner.labels.as_ref().and_then(|labels| labels.get(LABEL_FRONT)))
                && let Err(Error::DockerResponseServerError { status_code: 404, .. }) =
                    self.docker.inspect_container(front, None).await
            {
                self.remove(id).await;
            }
        }
        Ok(())
    }

    /// Waits for the inner container of a front that was killed, which still holds the data folder.
    pub(in crate::up) async fn await_predecessor(&self) -> Result<(), Failure> {
        match self.engines_path(&self.data_dir) {
            Some(folder) => self.claim(&folder).await.map(drop),
            None => Ok(()),
        }
    }

    async fn remove(&self, id: &str) {
        // Docker refuses if it is already removing the container.
        drop(
            self.docker
                .remove_container(id, Some(RemoveContainerOptionsBuilder::default().force(true).v(true).build()))
                .await,
        );
    }

    /// Runs the cluster in an inner container.
    pub(in crate::up) async fn run(
        &self,
        arguments: &Arguments,
        outside: &Outside,
        console: &Console,
    ) -> Result<Outcome, Failure> {
        let Some(folder) = self.engines_path(&self.data_dir) else {
            return Ok(Outcome::Unsuitable(format!("{} is in no volume", self.data_dir.display())));
        };
        if outside.published.port == 0 {
            console.line("note: the AWS port isn't published (docker run -p), so the addresses below work only for root on Docker's own machine");
        }
        let listeners = listen(arguments).await?;
        let mut signal = Box::pin(stop_signal());
        let socket = tokio::select! {
            socket = self.claim(&folder) => socket?,
            () = &mut signal => return Ok(Outcome::Stopped),
        };
        let id = match self.create(outside, &folder, console).await {
            Ok(id) => id,
            Err(failure) => return Ok(Outcome::Unsuitable(failure.to_string())),
        };
        let neighbours = Arc::new(Neighbours::of(self.docker.clone(), &self.details));
        let relaying = async {
            // Until then, clients wait in the listeners' backlogs.
            socket.opened().await;
            health::announce((Ipv4Addr::LOCALHOST, aws_port(arguments)).into(), console);
            join_all(
                listeners.iter().map(|(listener, destination)| socket.pass_in(listener, *destination, &neighbours)),
            )
            .await;
            std::future::pending().await
        };
        let ended = tokio::select! {
            ended = self.attend(&id, arguments, signal) => ended,
            never = relaying => never,
        };
        self.remove(&id).await;
        match ended? {
            0 => Ok(Outcome::Stopped),
            EXIT_PORTS_TAKEN => Ok(Outcome::Unsuitable("the volume's ports are in use on Docker's machine".to_owned())),
            code => {
                if code > 128 {
                    console.line(&format!(
                        "the cluster's inner container was killed by signal {}; removing its tasks",
                        code - 128
                    ));
                }
                // An inner container that was killed has left its tasks.
                let removal = leftovers::remove_containers(&self.docker, &clean::agents(&self.data_dir)?).await;
                removal.map_err(|error| Failure::Other(error.to_string()))?;
                Err(Failure::Ended(code))
            }
        }
    }

    /// The network from which the engine's bridges can be reached.
    async fn inner_network(&self) -> Result<String, Failure> {
        let engine = Engine::inspect(&self.docker).await.map_err(refusal)?;
        if !(engine.is_podman && engine.is_rootless) {
            return Ok("host".to_owned());
        }
        // Here the host's network is the machine's own, and the bridges are in a namespace that exists while this container uses one.
        // The API doesn't name it, but Podman 5 keeps it in the folder that has DRIVER-containers/ID/userdata/hostname.
        let run_root = self.details.hostname_path.as_deref().and_then(|path| Path::new(path).ancestors().nth(4));
        let version = self.docker.info().await.map_err(refusal)?.server_version.unwrap_or_default();
        let major = version.split('.').next().and_then(|major| major.parse::<u32>().ok());
        let is_on_bridge =
            self.details.host_config.as_ref().and_then(|host| host.network_mode.as_deref()) == Some("bridge");
        match run_root.filter(|_| is_on_bridge && major.is_some_and(|major| major >= 5)) {
            Some(run_root) => Ok(format!("ns:{}/networks/rootless-netns/rootless-netns", run_root.display())),
            None => Err(Failure::Other(
                "rootless Podman needs version 5, and this container needs --network bridge".to_owned(),
            )),
        }
    }

    async fn create(&self, outside: &Outside, folder: &Path, console: &Console) -> Result<String, Failure> {
        let resolver = names::serve(&self.details).await.unwrap_or_else(|error| {
            console.line(&format!("note: the cluster can't resolve the names of other containers: {error}"));
            None
        });
        let own_host = self.details.host_config.clone().unwrap_or_default();
        let host = HostConfig {
            network_mode: Some(self.inner_network().await?),
            auto_remove: Some(true),
            dns: resolver.map(|address| vec![address]).or(own_host.dns),
            extra_hosts: Some(names::extra_hosts().map_err(Failure::system("can't read /etc/hosts"))?),
            // These decide whether the container may use Docker's socket, and how much of the machine.
            group_add: own_host.group_add,
            security_opt: own_host.security_opt,
            userns_mode: own_host.userns_mode,
            memory: own_host.memory,
            nano_cpus: own_host.nano_cpus,
            ..HostConfig::default()
        };
        let program = std::env::current_exe().map_err(Failure::system("can't find this program"))?;
        let words = [program.into_os_string()].into_iter().chain(std::env::args_os().skip(1));
        let mut variables: Vec<String> =
            std::env::vars_os().map(|(name, value)| format!("{}={}", name.display(), value.display())).collect();
        variables.push(format!("{INNER_VARIABLE}={}", serde_json::json!(outside)));
        let body = ContainerCreateBody {
            env: Some(variables),
            user: self.details.config.as_ref().and_then(|config| config.user.clone()),
            working_dir: std::env::current_dir().ok().map(|folder| folder.display().to_string()),
            labels: Some(HashMap::from([
                (LABEL_INNER.to_owned(), folder.display().to_string()),
                (LABEL_FRONT.to_owned(), self.id.clone()),
            ])),
            // Docker closes the input when this process ends, however it ends.
            open_stdin: Some(true),
            stdin_once: Some(true),
            ..self.container.sibling(words.map(|word| word.display().to_string()).collect(), host)
        };
        let name = format!("drydock-inner-{:08x}", getrandom::u32().map_err(refusal)?);
        let options = CreateContainerOptionsBuilder::default().name(&name).build();
        Ok(self.docker.create_container(Some(options), body).await.map_err(refusal)?.id)
    }

    /// Test tools copy files into a container instead of mounting them, so the inner container needs a copy too.
    async fn copy_inputs(&self, id: &str, arguments: &Arguments) -> Result<(), Failure> {
        for path in arguments.input_paths().filter(|path| path.exists() && self.engines_path(path).is_none()) {
            let pack = || {
                let path = std::path::absolute(path)?;
                let name = path.strip_prefix("/").map_err(std::io::Error::other)?;
                let mut archive = tar::Builder::new(Vec::new());
                if path.is_dir() {
                    archive.append_dir_all(name, &path)
                } else {
                    archive.append_path_with_name(&path, name)
                }?;
                archive.into_inner()
            };
            let archive = pack().map_err(Failure::system(format!("can't read {}", path.display())))?;
            let options = bollard::query_parameters::UploadToContainerOptionsBuilder::default().path("/").build();
            self.docker
                .upload_to_container(id, Some(options), bollard::body_full(archive.into()))
                .await
                .map_err(refusal)?;
        }
        Ok(())
    }

    /// Starts the inner container, and returns its exit code once Docker has removed it and so released the volume.
    async fn attend(&self, id: &str, arguments: &Arguments, signal: impl Future<Output = ()>) -> Result<u8, Failure> {
        self.copy_inputs(id, arguments).await?;
        let options =
            AttachContainerOptionsBuilder::default().stream(true).stdin(true).stdout(true).stderr(true).build();
        let mut attachment = self.docker.attach_container(id, Some(options)).await.map_err(refusal)?;
        let mut removal =
            self.docker.wait_container(id, Some(WaitContainerOptionsBuilder::default().condition("removed").build()));
        let exit_code = async {
            match removal.next().await {
                Some(Ok(_)) => Ok(0),
                Some(Err(Error::DockerContainerWaitError { code, .. })) => Ok(u8::try_from(code).unwrap_or(1)),
                Some(Err(error)) => Err(refusal(error)),
                None => Err(refusal("the engine has closed the connection")),
            }
        };
        let showing = async {
            self.docker.start_container(id, None).await.map_err(refusal)?;
            while let Some(Ok(piece)) = attachment.output.next().await {
                match piece {
                    LogOutput::StdErr { .. } => output::complain(&piece.to_string()),
                    // The cluster goes on if nobody reads.
                    _ => drop(output::print(&piece.to_string())),
                }
            }
            Ok(())
        };
        let stopping = async {
            signal.await;
            // Unlike a signal, a byte can't arrive before the inner container is ready for it.
            drop(tokio::io::AsyncWriteExt::write_all(&mut attachment.input, b"\n").await);
            stop_signal().await;
            drop(
                self.docker
                    .kill_container(id, Some(KillContainerOptionsBuilder::default().signal("KILL").build()))
                    .await,
            );
            std::future::pending().await
        };
        tokio::select! {
            ended = async { tokio::try_join!(exit_code, showing) } => ended.map(|(code, ())| code),
            never = stopping => never,
        }
    }
}

/// Opens the ports that the controllers would have in this container. Without `--listen`, only the first AWS port is open to others.
async fn listen(arguments: &Arguments) -> Result<Vec<(TcpListener, [u8; 2])>, Failure> {
    let api_port = arguments.api_port.filter(|port| *port != 0).unwrap_or(API_PORT_DEFAULT);
    let mut listeners = Vec::new();
    for index in (0_u8..).take(arguments.controllers.unwrap_or(3).min(CONTROLLERS_MAX).into()) {
        for (kind, first) in [(AWS, aws_port(arguments)), (API, api_port)] {
            let usual = if kind == AWS && index == 0 { Ipv4Addr::UNSPECIFIED } else { Ipv4Addr::LOCALHOST };
            let address: IpAddr = arguments.listen.unwrap_or(usual.into());
            let port = first.saturating_add(u16::from(index) * PORTS_A_CONTROLLER);
            let listener = TcpListener::bind((address, port)).await;
            listeners
                .push((listener.map_err(Failure::system(format!("can't listen on {address}:{port}")))?, [kind, index]));
        }
    }
    Ok(listeners)
}

/// In the inner container, completes when the front asks it to stop or has ended.
pub(in crate::up) async fn stop_request() {
    let (sender, receiver) = tokio::sync::oneshot::channel();
    // A read of stdin can't be cancelled, and must not keep the runtime from ending.
    std::thread::spawn(move || sender.send(std::io::Read::read(&mut std::io::stdin(), &mut [0])));
    drop(receiver.await);
}

//! Assigns a cluster to the project's folder, starts it, and finds the engine that runs its containers.

mod own;
mod shared;

use std::collections::BTreeSet;
use std::net::{Ipv4Addr, SocketAddr, TcpListener};
use std::path::Path;

use bollard::Docker;
use drydock_client::client::{Client, Kind};
use drydock_client::context::Context;
use drydock_client::failure::Failure;
use drydock_client::local_cluster;
use drydock_client::options::Options;
use drydock_client::output::Screen;
use drydock_ec2::proto::ec2::DescribeVpcsRequest;
use drydock_local::projects::ports::Ports;
use drydock_local::projects::registry::{Project, Registry};
use drydock_local::projects::state;
use drydock_local::up::Runtime;
use drydock_local::up::console::Console;
use drydock_local::{projects, up};
use drydock_project::plan::Plan;
use drydock_proto::control::StatusRequest;
use drydock_state::State;
use drydock_state::command::SCHEMA;

use super::Arguments;

/// The cluster that a project uses.
pub(super) struct Connection {
    pub(super) client: Client,
    /// `None` if the user has named the cluster.
    pub(super) project: Option<Project>,
}

/// What the command was asked to do.
pub(super) struct Request<'a> {
    pub(super) arguments: &'a Arguments,
    pub(super) options: &'a Options,
    pub(super) plan: &'a Plan,
    pub(super) screen: Screen,
}

impl Request<'_> {
    /// `None` if a project that has no cluster is to be destroyed.
    pub(super) async fn connect(&self) -> Result<Option<Connection>, Failure> {
        let mut connection = Box::pin(self.assign()).await?;
        if let Some(image) = &self.arguments.image {
            own::remember_image(&self.plan.folder, image)?;
        }
        if let Some(connection) = connection.as_mut().filter(|_| !self.arguments.plan && !self.arguments.destroy) {
            Box::pin(self.restart_if_needed(connection)).await?;
        }
        if let Some(connection) = connection.as_ref().filter(|_| !self.arguments.destroy)
            && let Some(wanted) = &self.plan.account.id
        {
            let actual = connection.client.ask(Kind::Read, StatusRequest {}).await?.account_id;
            if actual != *wanted {
                let remedy = match &connection.project {
                    Some(Project { cluster: Some(_), .. }) => {
                        "`drydock down --volumes` deletes it, and the next run creates one".to_owned()
                    }
                    _ => format!("`drydock up --account-id {wanted}` with a new data folder creates one"),
                };
                self.screen.note(&format!(
                    "note: the cluster has the account {actual}; {remedy} with the project's account, {wanted}"
                ));
            }
        }
        Ok(connection)
    }

    /// What the user has chosen, if anything.
    fn like_aws(&self) -> Option<bool> {
        self.arguments.like_aws.or(self.plan.like_aws)
    }

    /// A cluster reads its settings and upgrades its data when it starts. Other people's projects may be in a cluster that isn't the
    /// project's own.
    async fn restart_if_needed(&self, connection: &mut Connection) -> Result<(), Failure> {
        let status = connection.client.ask(Kind::Read, StatusRequest {}).await?;
        let wanted = self.like_aws().unwrap_or(true);
        let Some(cluster) = connection.project.as_ref().and_then(|project| project.cluster.as_ref()) else {
            return match self.like_aws() {
                Some(chosen) if chosen != status.like_aws => Err(Failure::Usage(format!(
                    "this cluster isn't the project's own: restart it with `drydock up --like-aws={chosen}`"
                ))),
                _ => Ok(()),
            };
        };
        let purpose = if status.log_schema < SCHEMA {
            "to upgrade it".to_owned()
        } else if status.like_aws != wanted {
            format!("with --like-aws={wanted}")
        } else {
            return Ok(());
        };
        self.screen.note(&format!("note: the cluster is restarted {purpose}, and keeps its data"));
        up::down::stop_cluster(Some(cluster.data_dir()?), false, self.screen).await?;
        connection.client = Box::pin(own::start(self, cluster)).await?;
        Ok(())
    }

    /// The options of `drydock up` that give a new cluster the project's account and region.
    fn account_options(&self) -> Vec<String> {
        let account = self.plan.account.id.iter().map(|id| format!("--account-id={id}"));
        account.chain(self.plan.account.region.iter().map(|region| format!("--region={region}"))).collect()
    }

    async fn assign(&self) -> Result<Option<Connection>, Failure> {
        if self.arguments.image.is_some() && projects::is_named(self.options) {
            return Err(Failure::Usage("--image starts a cluster, so it can't be used with a named one".to_owned()));
        }
        if self.options.endpoint.is_some() {
            return Ok(Some(Connection { client: Client::of(self.options).await?, project: None }));
        }
        if projects::is_named(self.options) {
            return Ok(Some(Connection { client: shared::by_credentials(self).await?, project: None }));
        }
        let (mut registry, lock) = Registry::lock()?;
        let known = registry.position(&self.plan.folder);
        let index = match known {
            Some(index) => index,
            None => {
                let shares = self.arguments.shared
                    || (self.arguments.image.is_none() && Box::pin(shared::takes_project(self, &mut registry)).await?);
                if !shares && self.arguments.destroy {
                    return registry.write(&lock).map(|()| None);
                }
                let cluster = if shares { None } else { Some(own::reserve(&self.plan.name, &registry)?) };
                registry.projects.push(Project::new(&self.plan.folder, &self.plan.name, cluster));
                registry.projects.len() - 1
            }
        };
        registry.projects[index].settle(&self.plan.folder, &self.plan.name);
        Box::pin(own::choose_place(self, &mut registry.projects[index])).await?;
        let project = registry.projects[index].clone();
        if self.arguments.shared && project.cluster.is_some() {
            let advice = "remove it with `drydock down --volumes` before you use --shared";
            return Err(Failure::Usage(format!("{} has its own cluster: {advice}", project.folder.display())));
        }
        projects::orphan_notes(&registry)?.iter().for_each(|note| self.screen.note(note));
        let client = match &project.cluster {
            None => {
                let client = Box::pin(shared::join(self, &mut registry)).await?;
                registry.write(&lock)?;
                client
            }
            Some(cluster) if cluster.marks.is_none() || cluster.is_new()? => {
                registry.write(&lock)?;
                let (client, founded) = Box::pin(own::found(self, cluster, &registry)).await?;
                registry.projects[index].cluster = Some(founded);
                registry.write(&lock)?;
                client
            }
            Some(cluster) => {
                registry.write(&lock)?;
                // Other projects needn't wait while this cluster loads its data.
                drop(lock);
                Box::pin(own::start(self, cluster)).await?
            }
        };
        Ok(Some(Connection { client, project: Some(project) }))
    }

    /// Starts the cluster of a data folder, or else the shared cluster.
    async fn start(&self, data_dir: Option<&Path>, mut options: Vec<String>) -> Result<(), Failure> {
        match self.arguments.runtime {
            Runtime::Auto => {}
            Runtime::Docker => options.push("--runtime=docker".to_owned()),
            Runtime::Simulated => options.push("--runtime=simulated".to_owned()),
        }
        options.extend(self.arguments.image.iter().map(|image| format!("--image={image}")));
        options.extend(self.like_aws().map(|chosen| format!("--like-aws={chosen}")));
        Box::pin(up::detached::start(data_dir, &options, &self.screen)).await
    }

    /// `None` if that cluster doesn't run.
    async fn client(&self, data_dir: Option<&Path>) -> Result<Option<Client>, Failure> {
        let Some(endpoint) = projects::running_endpoint(data_dir).await? else { return Ok(None) };
        Client::of(&Options { endpoint: Some(endpoint), ..self.options.clone() }).await.map(Some)
    }
}

fn stopped_again() -> Failure {
    Failure::Other("the cluster has stopped right after its start".to_owned())
}

/// Ports that nothing listens on, that no project's cluster has, and that aren't `reserved`.
fn free_ports(registry: &Registry, mut reserved: BTreeSet<u16>) -> Result<Ports, Failure> {
    for (_, cluster) in registry.own_clusters() {
        reserved.extend(cluster.ports.all());
        reserved.extend(stored_ports(&cluster.data_dir()?));
    }
    let is_free =
        |port| !reserved.contains(&port) && TcpListener::bind(SocketAddr::from((Ipv4Addr::LOCALHOST, port))).is_ok();
    Ports::choose(is_free).ok_or_else(|| {
        Failure::Other(
            "no ports are left for another cluster: run `drydock down --volumes` in a project that you don't need"
                .to_owned(),
        )
    })
}

fn stored_ports(data_dir: &Path) -> BTreeSet<u16> {
    projects::stored_layout(data_dir).iter().flat_map(|layout| layout.ports()).map(|(_, port)| port).collect()
}

/// The shared cluster's ports are kept free only while it has projects, so that a first look at `drydock up` doesn't use up the usual ones.
fn shared_ports(registry: &Registry) -> Result<BTreeSet<u16>, Failure> {
    if registry.sharers().next().is_none() && state::untagged_projects()?.is_empty() {
        return Ok(BTreeSet::new());
    }
    Ok(if drydock_local::HAS_SERVERS {
        stored_ports(&local_cluster::default_path()?)
    } else {
        Ports::USUAL.all().into()
    })
}

/// The third number of the addresses of the cluster's load balancers. `None` without a default VPC.
async fn loopback_network(client: &Client) -> Result<Option<u8>, Failure> {
    let vpcs = client.ask(Kind::Read, DescribeVpcsRequest::default()).await?.vpcs;
    let digits = vpcs.iter().find(|vpc| vpc.is_default()).and_then(|vpc| vpc.vpc_id().strip_prefix("vpc-"));
    Ok(digits.and_then(|digits| u64::from_str_radix(digits, 16).ok()).map(State::loopback_network_of))
}

/// `None` if the cluster simulates its containers.
pub(super) async fn engine(context: &Context) -> Result<Option<Docker>, Failure> {
    if drydock_stacks::simulates_containers(context).await? {
        context.screen.note("note: this cluster simulates its containers, so no image is built and no port is opened");
        return Ok(None);
    }
    up::runtime(Runtime::Docker, &Console::new(&context.screen)).await
}

//! Projects in the shared cluster: that of a plain `drydock up`, or whichever cluster the user runs at the usual address.

use std::collections::BTreeSet;
use std::net::{SocketAddr, TcpStream};
use std::path::Path;

use drydock_client::client::{Client, Kind};
use drydock_client::failure::Failure;
use drydock_local::projects;
use drydock_local::projects::registry::{Project, Registry};
use drydock_local::projects::state;
use drydock_local::up::down;
use drydock_proto::control::{LocalProject, StatusRequest};

use super::{Request, free_ports, loopback_network, stopped_again};
use crate::record;

/// The cluster that commands reach by default, if it runs.
async fn by_default(request: &Request<'_>) -> Result<Option<Client>, Failure> {
    let client = Client::of(request.options).await?;
    // Credentials name their controllers, and those may run somebody's real services.
    let is_local = |address: &&String| address.parse::<SocketAddr>().is_ok_and(|address| address.ip().is_loopback());
    if let Some(address) = client.addresses().iter().find(|address| !is_local(address)) {
        return Err(Failure::Usage(format!(
            "your credentials lead to the cluster at {address}, which may not be for development: name a cluster with --endpoint"
        )));
    }
    Ok(client.addresses().iter().any(|address| TcpStream::connect(address).is_ok()).then_some(client))
}

pub(super) async fn by_credentials(request: &Request<'_>) -> Result<Client, Failure> {
    if by_default(request).await?.is_none() {
        start(request, &Registry::read()?).await?;
    }
    Client::of(request.options).await
}

async fn running(request: &Request<'_>, registry: &Registry) -> Result<Option<Client>, Failure> {
    match request.client(None).await? {
        // Ports that a project has reserved may lead to its cluster at any moment.
        None if registry.first().is_none() => by_default(request).await,
        client => Ok(client),
    }
}

async fn start(request: &Request<'_>, registry: &Registry) -> Result<Client, Failure> {
    let mut options = Vec::new();
    // An existing cluster keeps its settings.
    let is_new = !projects::has_data(None).await?;
    if is_new {
        options.extend(["--fast", "--controllers=1"].map(str::to_owned));
    }
    if is_new || !drydock_local::HAS_SERVERS {
        let ports = free_ports(registry, BTreeSet::new())?;
        options.extend([format!("--api-port={}", ports.api), format!("--aws-port={}", ports.aws)]);
    }
    request.start(None, options).await?;
    request.client(None).await?.ok_or_else(stopped_again)
}

/// A cluster that has kept running since the program was replaced lacks what is new.
async fn stop_earlier_release(request: &Request<'_>) -> Result<(), Failure> {
    let deploys = !request.arguments.plan && !request.arguments.destroy;
    if deploys
        && let Some(client) = request.client(None).await?
        && client.ask(Kind::Read, StatusRequest {}).await?.log_schema < super::SCHEMA
    {
        request.screen.note("note: an earlier release runs the shared cluster, so it is restarted with its data");
        down::stop_cluster(None, false, request.screen).await?;
    }
    Ok(())
}

/// Fails if the cluster has a project of the same name from another folder.
pub(super) async fn join(request: &Request<'_>, registry: &mut Registry) -> Result<Client, Failure> {
    stop_earlier_release(request).await?;
    let client = match running(request, registry).await? {
        Some(client) => client,
        None => start(request, registry).await?,
    };
    let stored = record::list(&client).await?;
    stored.iter().try_for_each(|project| record::refuse_namesake(project, request.plan))?;
    registry.shared_network = loopback_network(&client).await?;
    request.screen.note("note: this project uses the shared cluster, which is that of `drydock up`");
    Ok(client)
}

/// Whether a folder that the registry lacks belongs in the shared cluster. It does if it is deployed there already, or if the user has
/// started that cluster and no project has it yet, as in `drydock up -d && drydock dev`.
pub(super) async fn takes_project(request: &Request<'_>, registry: &mut Registry) -> Result<bool, Failure> {
    let plan = request.plan;
    let is_taken = registry.sharers().any(|project| project.name == plan.name && project.folder.exists());
    let may_be_deployed = !is_taken && state::untagged_projects()?.contains(&plan.name);
    let (client, was_running) = match running(request, registry).await? {
        Some(client) => (client, true),
        // Only the cluster knows which folder that state belongs to.
        None if may_be_deployed && projects::has_data(None).await? => (start(request, registry).await?, false),
        None => return Ok(false),
    };
    let stored = match record::list(&client).await {
        Ok(stored) => stored,
        // Another program has the usual port.
        Err(_) if !may_be_deployed && request.client(None).await?.is_none() => return Ok(false),
        Err(failure) => return Err(failure),
    };
    registry.shared_network = loopback_network(&client).await?;
    let is_this = |project: &LocalProject| {
        let folder = Path::new(&project.folder);
        folder == plan.folder || (may_be_deployed && project.name == plan.name && !folder.exists())
    };
    for other in stored.iter().filter(|project| !is_this(project)) {
        let folder = Path::new(&other.folder);
        if folder.exists() && registry.position(folder).is_none() {
            registry.projects.push(Project::new(folder, &other.name, None));
        }
    }
    let is_unused = was_running && stored.is_empty() && registry.sharers().all(|project| !project.folder.exists());
    let belongs = is_unused || stored.iter().any(is_this);
    if !belongs && !was_running {
        down::stop_cluster(None, false, request.screen).await?;
    }
    Ok(belongs)
}

//! Creates and starts a project's own cluster.

use std::collections::BTreeSet;
use std::path::Path;

use drydock_client::client::{Client, client_token};
use drydock_client::failure::Failure;
use drydock_local::projects;
use drydock_local::projects::registry::{Marks, OwnCluster, Project, Registry};
use drydock_local::projects::state;
use drydock_local::up::container::images;
use drydock_local::up::{down, engine, holder};

use super::{Request, free_ports, loopback_network, shared_ports, stopped_again};

/// How often a new cluster is replaced to get load balancer addresses of its own. Then it is kept, with a note.
const REDRAWS_MAX: u32 = 3;

pub(super) fn reserve(name: &str, registry: &Registry) -> Result<OwnCluster, Failure> {
    let ports = free_ports(registry, shared_ports(registry)?)?;
    Ok(OwnCluster { id: format!("{name}-{:.8}", client_token()?), ports, marks: None, uses_image: false, image: None })
}

/// Decides whether the project's cluster runs in a container. That is settled once the cluster has run, because its data can't move.
pub(super) async fn choose_place(request: &Request<'_>, project: &mut Project) -> Result<(), Failure> {
    let is_wanted = request.arguments.image.is_some();
    match &mut project.cluster {
        Some(cluster) if cluster.marks.is_none() && projects::stored_layout(&cluster.data_dir()?).is_none() => {
            let is_needed =
                !is_wanted && drydock_local::HAS_SERVERS && engine::needs_image(request.arguments.runtime).await;
            if is_needed {
                request
                    .screen
                    .note("note: the engine has a network of its own, so the cluster runs there, in Drydock's image");
            }
            cluster.uses_image = is_wanted || is_needed;
            Ok(())
        }
        Some(cluster) if cluster.is_in_container() => Ok(()),
        cluster if is_wanted => {
            let advice = if cluster.is_some() { "drydock down --volumes" } else { "drydock dev --destroy" };
            Err(Failure::Usage(format!(
                "this project's data is in a cluster that --image can't use: remove the data with `{advice}` first"
            )))
        }
        _ => Ok(()),
    }
}

/// Records the image of `--image` for later starts. This follows a successful start, so that a mistyped name isn't kept.
pub(super) fn remember_image(folder: &Path, image: &str) -> Result<(), Failure> {
    let (mut registry, lock) = Registry::lock()?;
    if let Some(cluster) = registry.position(folder).and_then(|index| registry.projects[index].cluster.as_mut()) {
        cluster.image = Some(image.to_owned()).filter(|image| image != images::LOCAL);
    }
    registry.write(&lock)
}

pub(super) async fn start(request: &Request<'_>, cluster: &OwnCluster) -> Result<Client, Failure> {
    let folder = cluster.data_dir()?;
    if holder::is_ready(&folder)
        && let Some(layout) = projects::stored_layout(&folder)
        && let Some(first) = layout.controllers.first()
    {
        // A start prints this line too.
        request.screen.note(&format!("dashboard: {}/", first.aws_url(layout.listen)));
    } else {
        // A cluster keeps the account and the region of its first start.
        let is_new = !projects::has_data(Some(&folder)).await?;
        request.start(Some(&folder), if is_new { request.account_options() } else { Vec::new() }).await?;
    }
    request.client(Some(&folder)).await?.ok_or_else(stopped_again)
}

/// Starts a cluster that has no marks yet, and returns it with them.
///
/// A cluster draws one of 256 loopback networks for good. If two had the same, the URL of one project would lead to the other, so such a
/// cluster is replaced while it is still empty.
pub(super) async fn found(
    request: &Request<'_>,
    cluster: &OwnCluster,
    registry: &Registry,
) -> Result<(Client, OwnCluster), Failure> {
    let marks = registry.own_clusters().filter_map(|(_, other)| other.marks.as_ref());
    let taken: BTreeSet<u8> = marks.filter_map(|marks| marks.network).chain(registry.shared_network).collect();
    let mut redraws = if projects::has_data(Some(&cluster.data_dir()?)).await? { 0 } else { REDRAWS_MAX };
    loop {
        let client = start(request, cluster).await?;
        let network = loopback_network(&client).await?;
        if let Some(network) = network.filter(|network| taken.contains(network)) {
            let conflict = format!("note: another cluster has its load balancers in 127.31.{network}.0/24 too");
            if redraws > 0 {
                redraws -= 1;
                request.screen.note(&format!("{conflict}, so this new cluster is replaced"));
                down::stop_cluster(Some(cluster.data_dir()?), true, request.screen).await?;
                continue;
            }
            request.screen.note(&format!("{conflict}, so don't run both at once"));
        }
        let marks = Marks { tag: state::cluster_tag(&client).await?, network };
        return Ok((client, OwnCluster { marks: Some(marks), ..cluster.clone() }));
    }
}

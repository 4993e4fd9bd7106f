//! Creates and starts a project's own cluster.

use std::collections::BTreeSet;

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

pub(super) async fn reserve(request: &Request<'_>, registry: &Registry) -> Result<OwnCluster, Failure> {
    let ports = free_ports(registry, shared_ports(registry)?)?;
    let id = format!("{}-{:.8}", request.plan.name, client_token()?);
    let is_chosen = request.arguments.image.is_none()
        && drydock_local::HAS_SERVERS
        && engine::needs_image(request.arguments.runtime).await;
    if is_chosen {
        request.screen.note("note: the engine has a network of its own, so the cluster runs there, in Drydock's image");
    }
    Ok(OwnCluster { id, ports, marks: None, uses_image: is_chosen || request.arguments.image.is_some(), image: None })
}

/// Records the image of `--image`, which a running cluster gets at its next start.
pub(super) fn adopt_image(project: &mut Project, image: &str) -> Result<(), Failure> {
    let Some(cluster) = project.cluster.as_mut().filter(|cluster| cluster.is_in_container()) else {
        let advice = if project.cluster.is_some() { "drydock down --volumes" } else { "drydock dev --destroy" };
        return Err(Failure::Usage(format!(
            "this project's data is in a cluster that --image can't use: remove the data with `{advice}` first"
        )));
    };
    cluster.image = Some(image.to_owned()).filter(|image| image != images::LOCAL);
    Ok(())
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

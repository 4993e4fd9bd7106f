//! Recognizes the tasks among the front's clients. A task in bridge mode shares the engine's default network with the front, and could
//! otherwise avoid its agent's endpoint and pass for the cluster's owner.

use std::collections::HashMap;
use std::io;
use std::net::IpAddr;

use bollard::Docker;
use bollard::models::ContainerInspectResponse;
use bollard::query_parameters::ListContainersOptionsBuilder;

/// ECS's label for the containers of a task.
const LABEL_TASK: &str = "com.amazonaws.ecs.task-arn";
/// What Docker and Podman call the default network.
const DEFAULT_NETWORKS: [&str; 2] = ["bridge", "podman"];

#[derive(Debug)]
pub(super) struct Neighbours {
    docker: Docker,
    /// The front's own address and its gateway on the default network, from which published ports come. Empty if it isn't there.
    not_tasks: Vec<String>,
}

impl Neighbours {
    pub(super) fn of(docker: Docker, front: &ContainerInspectResponse) -> Self {
        let networks = front.network_settings.iter().flat_map(|settings| settings.networks.iter().flatten());
        let default = networks.filter(|(name, _)| DEFAULT_NETWORKS.contains(&name.as_str()));
        let addresses = default.flat_map(|(_, network)| [network.ip_address.clone(), network.gateway.clone()]);
        Self { docker, not_tasks: addresses.flatten().collect() }
    }

    /// The ARN of the task that has this address.
    pub(super) async fn task_at(&self, client: IpAddr) -> io::Result<Option<String>> {
        let address = client.to_canonical().to_string();
        if client.is_loopback() || self.not_tasks.is_empty() || self.not_tasks.contains(&address) {
            return Ok(None);
        }
        let options = ListContainersOptionsBuilder::default().filters(&HashMap::from([("label", vec![LABEL_TASK])]));
        let containers = self.docker.list_containers(Some(options.build())).await.map_err(io::Error::other)?;
        Ok(containers.into_iter().find_map(|container| {
            let mut networks = container.network_settings?.networks?.into_values();
            let has_address = networks.any(|network| network.ip_address.as_ref() == Some(&address));
            container.labels.filter(|_| has_address)?.remove(LABEL_TASK)
        }))
    }
}

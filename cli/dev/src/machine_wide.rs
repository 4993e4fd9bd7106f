//! The parts of a task definition that belong to the machine, so that not even separate clusters keep them apart. Pure.

use drydock_proto::ecs::{NetworkMode, PortMapping, Scope, TaskDefinition};

/// The ports that only one task of a container instance can have.
fn host_ports(definition: &TaskDefinition) -> Vec<i32> {
    let mappings = definition.container_definitions.iter().flat_map(|container| &container.port_mappings);
    let port = |mapping: &PortMapping| match definition.network_mode() {
        NetworkMode::Host => mapping.container_port,
        NetworkMode::Bridge | NetworkMode::Unspecified => mapping.host_port,
        _ => None,
    };
    mappings.filter_map(port).filter(|port| *port != 0).collect()
}

/// Their names, for people.
pub(super) fn parts(definition: &TaskDefinition) -> Vec<String> {
    let mut parts: Vec<String> = host_ports(definition).iter().map(|port| format!("the host port {port}")).collect();
    for volume in &definition.volumes {
        if volume.docker_volume_configuration.as_ref().is_some_and(|docker| docker.scope() == Scope::Shared) {
            parts.push(format!("the Docker volume {}", volume.name()));
        }
        let path = volume.host.as_ref().map(|host| host.source_path()).filter(|path| !path.is_empty());
        parts.extend(path.map(|path| format!("the path {path}")));
    }
    parts
}

#[cfg(test)]
#[allow(clippy::unwrap_used, reason = "tests")]
mod tests {
    use serde_json::json;

    #[test]
    fn fixed_ports_shared_volumes_and_host_paths_are_named() {
        for (mode, ports) in
            [("awsvpc", ""), ("bridge", "the host port 8080, "), ("host", "the host port 80, the host port 81, ")]
        {
            let mappings = json!([{ "containerPort": 80, "hostPort": 8080 }, { "containerPort": 81, "hostPort": 0 }]);
            let volumes = json!([
                { "name": "a", "dockerVolumeConfiguration": { "scope": "shared" } },
                { "name": "b", "dockerVolumeConfiguration": { "scope": "task" } },
                { "name": "c", "host": { "sourcePath": "/c" } },
                { "name": "d", "host": {} },
            ]);
            let definition = json!({ "networkMode": mode, "containerDefinitions": [{ "portMappings": mappings }], "volumes": volumes });
            let parts = super::parts(&serde_json::from_value(definition).unwrap());
            assert_eq!(parts.join(", "), format!("{ports}the Docker volume a, the path /c"));
        }
    }
}

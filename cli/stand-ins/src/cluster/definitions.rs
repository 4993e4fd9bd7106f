//! Task definitions for the services whose own are registered by a pipeline.

use drydock_client::failure::Failure;
use drydock_cloudformation::placeholder::{self, is_placeholder};
use drydock_proto::ecs::{
    Compatibility, ContainerDefinition, DescribeTaskDefinitionRequest, NetworkMode, PortMapping,
    RegisterTaskDefinitionRequest,
};

use super::{Visit, some};
use crate::ledger::Invention;

/// The smallest size of Fargate.
const CPU: &str = "256";
const MEMORY: &str = "512";

/// What a service expects of its task definition.
#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub struct Expected {
    /// The service's name.
    pub service: String,
    /// The service has a network configuration.
    pub is_awsvpc: bool,
    /// The containers and ports that its load balancers and registries name.
    pub ports: Vec<(String, u16)>,
    /// The names of the ports that it offers through Service Connect.
    pub port_names: Vec<String>,
}

/// The name under which the replacement of a task definition is listed. A family often has the name of other things, which must stay.
#[must_use]
pub fn definition_source(asked: &str) -> String {
    format!("task_definition.{asked}")
}

/// Each image is named after its container, so that `images` in `drydock.yaml` can replace it.
fn definition(family: &str, expected: &Expected) -> RegisterTaskDefinitionRequest {
    let container = |name: &str| ContainerDefinition { name: some(name), image: some(name), ..Default::default() };
    let mut containers: Vec<ContainerDefinition> = Vec::new();
    for (name, port) in &expected.ports {
        if containers.iter().all(|known| known.name() != name) {
            containers.push(container(name));
        }
        let mapping = PortMapping { container_port: Some((*port).into()), ..Default::default() };
        for owner in
            containers.iter_mut().filter(|known| known.name() == name && !known.port_mappings.contains(&mapping))
        {
            owner.port_mappings.push(mapping.clone());
        }
    }
    if containers.is_empty() {
        containers.push(container(&expected.service));
    }
    for (name, spare_port) in expected.port_names.iter().zip(49_000..) {
        let mappings = &mut containers[0].port_mappings;
        match mappings.iter_mut().find(|mapping| mapping.name.is_none()) {
            Some(mapping) => mapping.name = some(name),
            None => {
                mappings.push(PortMapping { name: some(name), container_port: Some(spare_port), ..Default::default() })
            }
        }
    }
    let mut compatibilities = vec![Compatibility::Ec2.into()];
    compatibilities.extend(expected.is_awsvpc.then_some(i32::from(Compatibility::Fargate)));
    RegisterTaskDefinitionRequest {
        family: some(family),
        container_definitions: containers,
        network_mode: Some(if expected.is_awsvpc { NetworkMode::Awsvpc } else { NetworkMode::Bridge }.into()),
        requires_compatibilities: compatibilities,
        cpu: some(CPU),
        memory: some(MEMORY),
        ..Default::default()
    }
}

impl Visit<'_> {
    async fn definition_arn(&self, name: &str) -> Result<Option<String>, Failure> {
        let request = DescribeTaskDefinitionRequest { task_definition: some(name), ..Default::default() };
        let found = self.read_unless(&["ClientException", "InvalidParameterException"], request).await?;
        Ok(found.and_then(|found| found.task_definition?.task_definition_arn))
    }

    pub(crate) async fn task_definition(
        &mut self,
        asked: &str,
        expected: &Expected,
    ) -> Result<Option<String>, Failure> {
        let source = definition_source(asked);
        if let Some(chosen) = self.given.get(&source).and_then(|value| value.as_str()) {
            return Ok(Some(chosen.to_owned()));
        }
        if self.definition_arn(asked).await?.is_some() {
            return Ok(None);
        }
        // A stack may name a revision that only the real account has reached.
        let named = asked.rsplit('/').next().unwrap_or(asked).split(':').next().unwrap_or(asked);
        if !is_placeholder(named)
            && let Some(arn) = self.definition_arn(named).await?
        {
            self.ledger.record(Invention { source, value: arn.as_str().into(), ids: Vec::new(), is_guess: false });
            return Ok(Some(arn));
        }
        let family = format!("{}-{}", expected.service, placeholder::of(&source));
        // Registering the same definition again would make a new revision in each run.
        let arn = match self.definition_arn(&family).await? {
            Some(arn) => Some(arn),
            None => {
                self.write(definition(&family, expected)).await?.task_definition.and_then(|one| one.task_definition_arn)
            }
        };
        let arn = arn.ok_or_else(|| Failure::incomplete("task definition"))?;
        self.ledger.record(Invention { source, value: arn.as_str().into(), ids: vec![arn.clone()], is_guess: false });
        Ok(Some(arn))
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn described(expected: &Expected) -> Vec<String> {
        let port = |one: &PortMapping| format!(" {}{}", one.name(), one.container_port());
        let containers = definition("web", expected).container_definitions;
        containers
            .iter()
            .map(|one| one.name().to_owned() + &one.port_mappings.iter().map(port).collect::<String>())
            .collect()
    }

    #[test]
    fn the_definition_has_each_container_and_port_that_the_service_names() {
        let mut expected = Expected { service: "web".to_owned(), ..Expected::default() };
        assert_eq!(described(&expected), ["web"]);
        assert_eq!(definition("web", &expected).network_mode(), NetworkMode::Bridge);
        expected.ports = [("app", 80), ("admin", 81), ("app", 80)].map(|(name, port)| (name.to_owned(), port)).into();
        expected.port_names = vec!["http".to_owned(), "grpc".to_owned()];
        expected.is_awsvpc = true;
        assert_eq!(described(&expected), ["app http80 grpc49001", "admin 81"]);
        assert!(definition("web", &expected).requires_compatibilities().any(|one| one == Compatibility::Fargate));
    }
}

//! What files that are written for AWS name of their account, and a run's own cluster lacks: it is replaced or left out, and each
//! change is told. Pure.

use drydock_model::capacity::{FARGATE, FARGATE_SPOT};
use drydock_proto::ecs::{
    ContainerDefinition, CreateServiceRequest, KeyValuePair, LaunchType, RegisterTaskDefinitionRequest,
};

/// The value of a secret for which nobody gives one.
const MADE_UP: &str = "made-up";

/// Makes a task definition do without the account; its containers get these variables. Gives what was changed.
pub fn fit_definition(request: &mut RegisterTaskDefinitionRequest, variables: &[(String, String)]) -> Vec<String> {
    let mut notes = Vec::new();
    for container in &mut request.container_definitions {
        let name = container.name().to_owned();
        let secrets = std::mem::take(&mut container.secrets);
        let is_given = |secret: &&str| variables.iter().any(|(name, _)| name == secret);
        for secret in secrets.iter().map(|secret| secret.name()).filter(|secret| !is_given(secret)) {
            notes.push(format!("the secret {secret} of {name} is {MADE_UP:?}; --env {secret}=VALUE sets another"));
            set(container, secret, MADE_UP);
        }
        variables.iter().for_each(|(name, value)| set(container, name, value));
        if !std::mem::take(&mut container.environment_files).is_empty() {
            notes.push(format!("left out environmentFiles of {name}, whose bucket isn't here; --env sets variables"));
        }
        if container.repository_credentials.take().is_some() {
            notes.push(format!("left out repositoryCredentials of {name}: images are pulled with your docker login"));
        }
    }
    notes
}

fn set(container: &mut ContainerDefinition, name: &str, value: &str) {
    container.environment.retain(|variable| variable.name() != name);
    container.environment.push(KeyValuePair { name: Some(name.to_owned()), value: Some(value.to_owned()) });
}

/// Makes a service do without the account. Gives what was changed.
pub fn fit_service(request: &mut CreateServiceRequest) -> Vec<String> {
    let mut notes = Vec::new();
    if !std::mem::take(&mut request.load_balancers).is_empty() {
        notes.push("left out loadBalancers, whose target groups aren't here; --get asks the tasks".to_owned());
        // It is only for them.
        request.role = None;
    }
    if let Some(first) = std::mem::take(&mut request.capacity_provider_strategy).first() {
        let is_fargate = [FARGATE, FARGATE_SPOT].contains(&first.capacity_provider());
        let (kind, name) = if is_fargate { (LaunchType::Fargate, "FARGATE") } else { (LaunchType::Ec2, "EC2") };
        request.launch_type = Some(kind.into());
        notes.push(format!("launchType {name} takes the place of capacityProviderStrategy"));
    }
    let alarms = request.deployment_configuration.as_mut().and_then(|configuration| configuration.alarms.take());
    let left_out = [
        ("serviceRegistries", !std::mem::take(&mut request.service_registries).is_empty()),
        ("serviceConnectConfiguration", request.service_connect_configuration.take().is_some_and(|it| it.enabled())),
        ("vpcLatticeConfigurations", !std::mem::take(&mut request.vpc_lattice_configurations).is_empty()),
        ("deploymentConfiguration.alarms", alarms.is_some_and(|alarms| alarms.enable())),
    ];
    let left_out = left_out.into_iter().filter(|(_, was_there)| *was_there);
    notes.extend(left_out.map(|(member, _)| format!("left out {member}: Drydock doesn't have that service")));
    notes
}

#[cfg(test)]
#[allow(clippy::unwrap_used, reason = "tests")]
mod tests {
    use serde_json::{from_value, json};

    use super::fit_definition;

    #[test]
    fn variables_take_the_place_of_secrets_and_of_those_in_the_file() {
        let secrets = json!([{ "name": "TOKEN", "valueFrom": "/a" }, { "name": "KEY", "valueFrom": "/b" }]);
        let app = json!({ "name": "app", "secrets": secrets, "environment": [{ "name": "MODE", "value": "prod" }] });
        let mut request = from_value(json!({ "containerDefinitions": [app] })).unwrap();
        let given = [("KEY", "k"), ("MODE", "test")].map(|(name, value)| (name.to_owned(), value.to_owned()));
        let notes = fit_definition(&mut request, &given);
        let app = &request.container_definitions[0];
        let variables: Vec<_> = app.environment.iter().map(|one| (one.name(), one.value())).collect();
        assert_eq!(variables, [("TOKEN", "made-up"), ("KEY", "k"), ("MODE", "test")]);
        assert!(app.secrets.is_empty());
        assert_eq!(notes, ["the secret TOKEN of app is \"made-up\"; --env TOKEN=VALUE sets another"]);
    }
}

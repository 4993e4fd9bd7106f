//! Supplies the secrets, parameters, files, log groups and machines that a stack's tasks need in order to start.

use std::collections::BTreeSet;

use drydock_client::client::{Client, Kind};
use drydock_client::failure::Failure;
use drydock_client::output::words::name_of;
use drydock_kit::resources::{camel, items, text};
use drydock_proto::ecs::{DescribeTaskDefinitionRequest, TaskDefinition};
use drydock_stand_ins::Surroundings;
use serde_json::{Value, json};
use tokio::sync::mpsc::UnboundedReceiver;

use super::SERVICE_TYPE;
use super::supply::Supplied;
use super::survey::{Survey, is_own};
use crate::Site;

pub(super) const DEFINITION_TYPE: &str = "AWS::ECS::TaskDefinition";
pub(super) const CLUSTER_TYPE: &str = "AWS::ECS::Cluster";
/// The types by which a stack brings its own machines.
const MACHINE_TYPES: [&str; 3] =
    ["AWS::AutoScaling::AutoScalingGroup", "AWS::EC2::Instance", "AWS::ECS::CapacityProvider"];

/// Something that the stack has just created.
pub(super) enum Registered {
    /// By its ARN.
    Definition(String),
    /// By its name.
    Cluster(String),
}

/// The clusters whose services need container instances from outside the stack. Its own clusters have no names yet.
fn clusters_without_machines(survey: &Survey) -> BTreeSet<String> {
    if survey.resources().any(|(_, resource)| MACHINE_TYPES.contains(&resource.type_name.as_str())) {
        return BTreeSet::new();
    }
    let services =
        survey.resources().filter(|(_, one)| one.type_name == SERVICE_TYPE && one.properties["LaunchType"] == "EC2");
    services.filter_map(|(_, service)| Some(name_of(service.properties["Cluster"].as_str()?).to_owned())).collect()
}

/// The parts of a task definition that name something outside the stack.
fn outside_parts(survey: &Survey, properties: &Value) -> Value {
    let outside = |list: &Value, field: &str, service: &str| {
        let is_outside = |item: &&Value| {
            item[field].as_str().is_some_and(|name| !name.contains("{{") && !survey.creates(service, name))
        };
        items(list).iter().filter(is_outside).cloned().collect::<Vec<_>>()
    };
    let container = |container: &Value| {
        let logs = &container["LogConfiguration"];
        let mut parts = json!({
            "Name": text(&container["Name"]),
            "Secrets": outside(&container["Secrets"], "ValueFrom", "ssm"),
            "EnvironmentFiles": outside(&container["EnvironmentFiles"], "Value", "s3"),
        });
        if let [credentials] =
            &outside(&json!([container["RepositoryCredentials"]]), "CredentialsParameter", "secretsmanager")[..]
        {
            parts["RepositoryCredentials"] = credentials.clone();
        }
        if !outside(&json!([logs["Options"]]), "awslogs-group", "logs").is_empty() && logs["LogDriver"] == "awslogs" {
            let options =
                drydock_kit::resources::entries(&logs["Options"]).map(|(name, value)| (name.clone(), text(value)));
            parts["LogConfiguration"] = json!({ "LogDriver": "awslogs", "Options": options.collect::<Value>() });
        }
        parts
    };
    camel(
        &json!({ "ContainerDefinitions": items(&properties["ContainerDefinitions"]).iter().map(container).collect::<Value>() }),
    )
}

/// Supplies what the templates alone tell, so that no task has to fail first.
pub(super) async fn supply_planned(surroundings: &Surroundings, copy: &Supplied) -> Result<(), Failure> {
    for (_, resource) in copy.survey.resources().filter(|(_, resource)| resource.type_name == DEFINITION_TYPE) {
        // The cluster reports a malformed definition, with its line.
        if let Ok(definition) =
            serde_json::from_value::<TaskDefinition>(outside_parts(&copy.survey, &resource.properties))
        {
            surroundings.supply_tasks(&copy.scope.region, &definition).await?;
        }
    }
    for cluster in clusters_without_machines(&copy.survey).iter().filter(|name| !copy.survey.creates("ecs", name)) {
        surroundings.supply_instances(&copy.scope.region, cluster).await?;
    }
    Ok(())
}

/// Supplies the rest while the stack waits for its services, such as the values of its own empty secrets.
pub(super) async fn supply_registered(
    mut all: UnboundedReceiver<Registered>,
    client: &Client,
    copy: &Supplied,
    site: &Site,
) -> Result<(), Failure> {
    let (region, bare) = (&copy.scope.region, clusters_without_machines(&copy.survey));
    while let Some(registered) = all.recv().await {
        match registered {
            Registered::Definition(arn) => {
                let request = DescribeTaskDefinitionRequest { task_definition: Some(arn), ..Default::default() };
                if let Some(definition) = client.ask(Kind::Read, request).await?.task_definition {
                    site.surroundings().await?.supply_tasks(region, &definition).await?;
                }
            }
            Registered::Cluster(name) if bare.iter().any(|known| *known == name || is_own(known)) => {
                site.surroundings().await?.supply_instances(region, &name).await?;
            }
            Registered::Cluster(_) => {}
        }
    }
    Ok(())
}

#[cfg(test)]
mod tests {
    use super::super::copy::ROOT;
    use super::super::survey::Known;
    use super::super::survey::tests::surveyed;
    use super::*;

    #[test]
    fn nothing_that_the_stack_creates_is_supplied_in_advance() {
        let template = "
Resources:
  Key: {Type: AWS::SecretsManager::Secret, Properties: {Name: key}}
  Mode: {Type: AWS::SSM::Parameter, Properties: {Name: /app/mode}}
  Logs: {Type: AWS::Logs::LogGroup, Properties: {LogGroupName: /ecs/app}}
  Definition:
    Type: AWS::ECS::TaskDefinition
    Properties:
      ContainerDefinitions:
        - Name: app
          LogConfiguration: {LogDriver: awslogs, Options: {awslogs-group: /ecs/app}}
          Secrets:
            - {Name: A, ValueFrom: !Ref Key}
            - {Name: B, ValueFrom: 'arn:aws:secretsmanager:us-east-1:000000000000:secret:key:field::'}
            - {Name: C, ValueFrom: 'arn:aws:ssm:us-east-1:000000000000:parameter/app/mode'}
            - {Name: D, ValueFrom: /team/app/mode}";
        let (_, survey) = surveyed(&[(ROOT, template)], &Known::default());
        let (_, resource) = survey.resources().find(|(_, resource)| resource.id == "Definition").unwrap();
        let definition: TaskDefinition = serde_json::from_value(outside_parts(&survey, &resource.properties)).unwrap();
        let container = &definition.container_definitions[0];
        assert_eq!(container.secrets.iter().map(|secret| secret.name()).collect::<Vec<_>>(), ["D"]);
        assert!(container.log_configuration.is_none());
    }
}

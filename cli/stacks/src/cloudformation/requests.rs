//! Reads task definition and service files as requests, with the values that their conversion to a template would get.

use std::path::Path;

use drydock_client::load::request::{from_text, read_text};
use drydock_client::load::{LoadError, Loaded, Shape};
use drydock_explain::defaults::{DEFAULT_ACCOUNT, DEFAULT_REGION};
use drydock_kit::resources::text;
use drydock_project::ecs::OpenFile;
use drydock_stand_ins::plain_value;
use serde::de::DeserializeOwned;
use serde_json::Value;

use super::copy::{ROOT, Roots};
use super::survey::Usages;

/// Reads a file, and fills its blanks for a new cluster. Those in images stay.
///
/// # Errors
/// The file can't be read, or isn't such a request.
pub fn read_request<T: DeserializeOwned>(file: &Path, shape: Shape) -> Result<Loaded<T>, LoadError> {
    let (name, written) = read_text(file)?;
    let Some(open) = OpenFile::of(Path::new(&name), &written) else { return from_text(&name, &written, shape) };
    let usages = Usages::new(&Roots::from([(ROOT.to_owned(), open.template.clone())])).of(ROOT);
    let value_of = |parameter: &str| -> Value {
        let Some(usage) = usages.get(parameter) else {
            return if parameter == "AWS::Region" { DEFAULT_REGION } else { DEFAULT_ACCOUNT }.into();
        };
        let value = plain_value(DEFAULT_REGION, DEFAULT_ACCOUNT, &format!("parameter.{parameter}"), &usage.need);
        let is_list = text(&open.template["Parameters"][parameter]["Type"]).starts_with("List<");
        if is_list { text(&value).split(',').collect() } else { value }
    };
    let mut loaded = open.load(shape, &value_of)?;
    loaded.notes.push(format!("{name}: its blanks have invented values; --env sets variables"));
    Ok(loaded)
}

#[cfg(test)]
mod tests {
    use drydock_client::load::request::{SERVICE, TASK_DEFINITION};
    use drydock_proto::ecs::{CreateServiceRequest, RegisterTaskDefinitionRequest};

    use super::*;
    use crate::files::tree;

    const JSON: &str = r#"{ "family": "web", "taskRoleArn": "arn:aws:iam::ACCOUNT_ID:role/app",
      "containerDefinitions": [{ "name": "web", "image": "<IMAGE>", "memory": ${MEMORY}, "command": ["echo $HOME"],
        "environment": [{ "name": "STAGE", "value": "${STAGE:-dev}" }, { "name": "API_URL", "value": "{{ must_env `API` }}" }] }] }"#;
    const YAML: &str =
        "family: web\ntaskRoleArn: arn:aws:iam::${AWS_ACCOUNT_ID}:role/app # a comment\ncontainerDefinitions:
  - name: web\n    image: <IMAGE>\n    memory: ${MEMORY}\n    command: [echo $HOME]\n    environment:
      - { name: STAGE, value: '${STAGE:-dev}' }\n      - name: API_URL\n        value: \"${API}\"\n";

    #[test]
    fn blanks_get_values_of_their_fields_forms() {
        for (name, written) in [("task.json", JSON), ("task.yaml", YAML)] {
            let (_guard, folder) = tree(&[(name, written)]);
            let request: RegisterTaskDefinitionRequest =
                read_request(&folder.join(name), TASK_DEFINITION).unwrap().request;
            let container = &request.container_definitions[0];
            assert_eq!(request.task_role_arn(), "arn:aws:iam::000000000000:role/app", "{name}");
            assert_eq!(
                [container.image(), &container.command[0], container.environment[0].value()],
                ["<IMAGE>", "echo $HOME", "dev"]
            );
            assert!(
                container.memory() >= 128 && container.environment[1].value().starts_with("https://"),
                "{container:?}"
            );
        }
    }

    #[test]
    fn a_blank_can_stand_for_a_list() {
        let written = r#"{ "serviceName": "web", "loadBalancers": ${BALANCERS},
          "networkConfiguration": { "awsvpcConfiguration": { "subnets": "${SUBNETS}" } } }"#;
        let (_guard, folder) = tree(&[("service.json", written)]);
        let request: CreateServiceRequest = read_request(&folder.join("service.json"), SERVICE).unwrap().request;
        let subnets = request.network_configuration.unwrap().awsvpc_configuration.unwrap().subnets;
        assert!(
            request.load_balancers.is_empty() && subnets.len() == 3 && subnets[2].starts_with("subnet-"),
            "{subnets:?}"
        );
    }
}

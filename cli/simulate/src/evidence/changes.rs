//! Lists the changed fields of a task definition that a rehearsal doesn't model, so that none passes in silence. Pure.

use std::collections::BTreeSet;

use drydock_model::task_definition::validate_registration;
use drydock_proto::ecs::RegisterTaskDefinitionRequest as Definition;
use serde_json::{Map, Value};

const CONTAINERS: &str = "containerDefinitions";

/// A container's fields that can be wrong in a way that only users' requests show, which a trial doesn't make.
const SHOWN_BY_REQUESTS: [&str; 4] = ["image", "environment", "environmentFiles", "secrets"];

/// How much a rehearsal knows about a change of a field.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
enum Coverage {
    /// The simulated cluster or the check of the deployment obeys it.
    Modelled,
    /// Only a real task shows its effect.
    Trial,
    /// Even a trial doesn't show what it does on AWS.
    Never,
}

/// A field that isn't listed here counts as [`Coverage::Never`].
const OF_TASK: [(Coverage, &str); 3] = [
    // `evidence` lists the task role by itself if no call was observed.
    (
        Coverage::Modelled,
        "family taskRoleArn executionRoleArn containerDefinitions placementConstraints requiresCompatibilities memory tags",
    ),
    (Coverage::Trial, "networkMode volumes cpu pidMode ipcMode"),
    (
        Coverage::Never,
        "proxyConfiguration inferenceAccelerators ephemeralStorage runtimePlatform enableFaultInjection trustedExecutionConfiguration",
    ),
];
const OF_CONTAINER: [(Coverage, &str); 3] = [
    (Coverage::Modelled, "name memory memoryReservation essential stopTimeout versionConsistency"),
    (
        Coverage::Trial,
        "image cpu links portMappings entryPoint command environment environmentFiles mountPoints volumesFrom linuxParameters secrets \
         dependsOn startTimeout hostname user workingDirectory disableNetworking privileged readonlyRootFilesystem dnsServers \
         dnsSearchDomains extraHosts dockerSecurityOptions interactive pseudoTerminal dockerLabels ulimits healthCheck systemControls",
    ),
    (
        Coverage::Never,
        "repositoryCredentials restartPolicy logConfiguration resourceRequirements firelensConfiguration credentialSpecs",
    ),
];

fn coverage(table: &[(Coverage, &str)], field: &str) -> Option<Coverage> {
    table.iter().find(|(_, fields)| fields.split(' ').any(|name| name == field)).map(|(coverage, _)| *coverage)
}

/// The fields with ECS's defaults, so that a file and a registered revision of the same definition are equal.
fn fields(definition: &Definition) -> Map<String, Value> {
    let completed = validate_registration(definition).map(|whole| Definition {
        container_definitions: whole.container_definitions,
        volumes: whole.volumes,
        cpu: whole.cpu,
        network_mode: whole.network_mode,
        ..definition.clone()
    });
    match serde_json::to_value(completed.as_ref().unwrap_or(definition)) {
        Ok(Value::Object(fields)) => fields,
        _ => Map::new(),
    }
}

/// ECS returns lists in any order, and leaves out empty ones. Only a command's words have an order.
fn canonical(name: &str, value: Option<&Value>) -> Value {
    match value.cloned() {
        Some(Value::Array(items)) if items.is_empty() => Value::Null,
        Some(Value::Array(mut items)) if !["command", "entryPoint"].contains(&name) => {
            items.sort_by_cached_key(Value::to_string);
            items.into()
        }
        value => value.unwrap_or(Value::Null),
    }
}

fn changed(
    table: &[(Coverage, &str)],
    old: &Map<String, Value>,
    new: &Map<String, Value>,
    wanted: Coverage,
) -> Vec<String> {
    let names: BTreeSet<&String> = old.keys().chain(new.keys()).collect();
    let is_wanted = |name: &&String| coverage(table, name).unwrap_or(Coverage::Never) == wanted;
    let differs = |name: &&String| canonical(name, old.get(*name)) != canonical(name, new.get(*name));
    names.into_iter().filter(is_wanted).filter(differs).cloned().collect()
}

fn containers(definition: &Map<String, Value>) -> Vec<(&str, &Map<String, Value>)> {
    let all = definition.get(CONTAINERS).and_then(Value::as_array).into_iter().flatten().filter_map(Value::as_object);
    all.filter_map(|container| Some((container.get("name")?.as_str()?, container))).collect()
}

/// The changes with a coverage, as phrases such as `user, command of container app`.
fn phrases(old: &Map<String, Value>, new: &Map<String, Value>, wanted: Coverage) -> Vec<String> {
    let mut phrases = changed(&OF_TASK, old, new, wanted);
    let (old, new) = (containers(old), containers(new));
    let absent = Map::new();
    for (name, container) in &new {
        let earlier = old.iter().find(|(earlier, _)| earlier == name).map(|(_, earlier)| *earlier);
        let fields = changed(&OF_CONTAINER, earlier.unwrap_or(&absent), container, wanted);
        if earlier.is_none() && wanted == Coverage::Trial {
            phrases.push(format!("the new container {name}"));
        } else if !fields.is_empty() {
            phrases.push(format!("{} of container {name}", fields.join(", ")));
        }
    }
    let removed = old.iter().filter(|(name, _)| wanted == Coverage::Trial && new.iter().all(|(kept, _)| kept != name));
    phrases.extend(removed.map(|(name, _)| format!("the removal of container {name}")));
    phrases
}

/// The clauses for the verdict's `Not checked`. `remedy` says how to get a trial, and is absent if one has run.
pub(super) fn unchecked(service: &str, old: &Definition, new: &Definition, remedy: Option<&str>) -> Vec<String> {
    let (old, new) = (fields(old), fields(new));
    let reasons = [(Coverage::Trial, remedy), (Coverage::Never, Some("no rehearsal shows their effect"))];
    let clause = |(coverage, reason): (Coverage, Option<&str>)| {
        let phrases = Some(phrases(&old, &new, coverage)).filter(|phrases| !phrases.is_empty())?;
        Some(format!("these changes of {service}: {} ({})", phrases.join("; "), reason?))
    };
    let mut clauses: Vec<String> = reasons.into_iter().filter_map(clause).collect();
    if remedy.is_none() {
        clauses.extend(beyond_the_trial(service, &old, &new));
    }
    clauses
}

fn beyond_the_trial(service: &str, old: &Map<String, Value>, new: &Map<String, Value>) -> Vec<String> {
    let old = containers(old);
    let clause = |(name, container): (&str, &Map<String, Value>)| {
        let (_, earlier) = old.iter().find(|(earlier, _)| *earlier == name)?;
        let mut fields = changed(&OF_CONTAINER, earlier, container, Coverage::Trial);
        fields.retain(|field| SHOWN_BY_REQUESTS.contains(&field.as_str()));
        let fields = Some(fields.join(", ")).filter(|fields| !fields.is_empty())?;
        Some(format!(
            "how container {name} in {service} serves requests with its new {fields} (the trial got only health checks)"
        ))
    };
    containers(new).into_iter().filter_map(clause).collect()
}

#[cfg(test)]
mod tests {
    use serde_json::json;

    use super::*;

    /// The JSON names of a message's fields, from the file that is generated from AWS's model.
    fn fields_of(message: &str) -> Vec<String> {
        let file = include_str!("../../../../proto/drydock/ecs/v1/task_definition.proto");
        let body = file.split_once(&format!("message {message} {{")).unwrap().1;
        let lines = body
            .split_once("\n}")
            .unwrap()
            .0
            .lines()
            .filter(|line| !line.contains("//") && !line.contains("given_empty"));
        let camel = |name: &str| {
            let words = name.split('_').enumerate();
            words
                .map(|(at, word)| if at == 0 { word.to_owned() } else { word[..1].to_uppercase() + &word[1..] })
                .collect()
        };
        lines.filter_map(|line| Some(camel(line.split_once(" = ")?.0.rsplit(' ').next()?))).collect()
    }

    #[test]
    fn each_field_of_register_task_definition_is_modelled_or_listed() {
        for (message, table) in [("RegisterTaskDefinitionRequest", OF_TASK), ("ContainerDefinition", OF_CONTAINER)] {
            let names = fields_of(message);
            let listed: BTreeSet<&str> = table.iter().flat_map(|(_, fields)| fields.split(' ')).collect();
            assert_eq!(listed, names.iter().map(String::as_str).collect(), "{message}");
            for name in names.iter().filter(|name| !["name", CONTAINERS].contains(&name.as_str())) {
                let old = json!({ CONTAINERS: [{ "name": "app" }] });
                let mut new = old.clone();
                let place = if message == "ContainerDefinition" { &mut new[CONTAINERS][0] } else { &mut new };
                place[name] = "changed".into();
                let is_listed = |coverage| {
                    phrases(old.as_object().unwrap(), new.as_object().unwrap(), coverage).concat().contains(name)
                };
                let expected = coverage(&table, name).unwrap();
                assert_eq!(
                    [is_listed(Coverage::Trial), is_listed(Coverage::Never)],
                    [expected == Coverage::Trial, expected == Coverage::Never],
                    "{name}"
                );
            }
        }
    }

    #[test]
    fn another_spelling_of_a_value_is_no_change() {
        let definition = |cpu: &str| -> Definition {
            let containers = json!([{ "name": "app", "image": "a" }]);
            serde_json::from_value(json!({ "family": "web", "cpu": cpu, "memory": "512", CONTAINERS: containers }))
                .unwrap()
        };
        assert_eq!(unchecked("web", &definition("1024"), &definition("1 vCPU"), Some("try")), [""; 0]);
        assert_eq!(canonical("ulimits", Some(&json!([]))), canonical("ulimits", None));
    }

    #[test]
    fn only_real_changes_are_listed_and_a_trial_settles_most() {
        let definition = |containers: Value, architecture: &str| -> Definition {
            let platform = json!({ "cpuArchitecture": architecture });
            serde_json::from_value(
                json!({ "family": "web", "memory": "512", CONTAINERS: containers, "runtimePlatform": platform }),
            )
            .unwrap()
        };
        let variable = |name: &str| json!({ "name": name, "value": "1" });
        let old = definition(
            json!([{ "name": "app", "image": "a", "command": ["x", "y"], "environment": [variable("A"), variable("B")] }, { "name": "gone", "image": "a" }]),
            "X86_64",
        );
        let new = definition(
            json!([
                { "name": "app", "image": "a", "command": ["y", "x"], "environment": [variable("B"), variable("A")], "essential": true, "cpu": 0 },
                { "name": "extra", "image": "a" },
            ]),
            "ARM64",
        );
        let never = "these changes of web: runtimePlatform (no rehearsal shows their effect)";
        let trial = "these changes of web: command of container app; the new container extra; the removal of container gone (try)";
        assert_eq!(unchecked("web", &old, &new, Some("try")), [trial, never]);
        assert_eq!(unchecked("web", &old, &new, None), [never]);
        assert_eq!(unchecked("web", &old, &old, Some("try")), [""; 0]);
        let mut renamed = old.clone();
        renamed.container_definitions[0].environment.pop();
        let requests =
            "how container app in web serves requests with its new environment (the trial got only health checks)";
        assert_eq!(unchecked("web", &old, &renamed, None), [requests]);
    }
}

//! Decides who may give a container access to its machine. Only operators may. Tasks, the automation that they set up, and deployers may
//! neither define such a container nor start, deploy or enter one.
//!
//! The decision doesn't depend on paths: a controller can't know where a link leads, and most kinds of access lead to all the others.

use drydock_access::roles::{EXEC, Role};
use drydock_access::users;
use drydock_kit::authorization::Permission;
use drydock_kit::resources::{self, items};
use drydock_kit::{Query, State};
use drydock_model::arn::short_name;
use drydock_model::{local, managed};
use drydock_proto::control::User;
use drydock_proto::ecs::{DescribeServicesRequest, DescribeTaskDefinitionRequest, TaskDefinition};
use drydock_service_io::host::caller::{Caller, Rights};
use serde_json::{Value, json};

use super::authorization::Objection;

/// An UpdateService with only these fields deploys nothing.
const SCALING: [&str; 3] = ["cluster", "service", "desiredCount"];
/// The only security option that takes rights away.
const NO_NEW_PRIVILEGES: &str = "no-new-privileges";

/// The setting that gives access, in the words of the API.
type Setting = &'static str;

/// Whether the caller must not give containers access to their machine.
pub(super) fn is_barred(state: &State, caller: &Caller) -> bool {
    let is_below_operator = |user: &User| Role::parse(&user.role) < Some(Role::Operator);
    match (&caller.rights, caller.principal.rsplit_once(":user/")) {
        (Rights::User(user), _) => is_below_operator(user),
        // A forwarded request has only its caller's name.
        (Rights::All, Some((_, name))) => {
            users::list(state).iter().any(|user| user.name == name && is_below_operator(user))
        }
        _ => caller.acts_for_task(),
    }
}

fn objection(setting: Setting) -> Objection {
    Objection::because(&format!(
        "{setting} gives a container access to its machine, which Drydock allows only to the cluster's owner and operators"
    ))
}

/// Why a barred caller's write is refused.
pub(super) fn objection_to_write(query: &Query<'_>, action: &str, request: &Value) -> Option<Objection> {
    let text = |field: &str| request[field].as_str().filter(|text| !text.is_empty());
    let named = || text("taskDefinition").or_else(|| text("taskDefinitionArn"));
    let service = ["serviceName", "service", "serviceArn"].into_iter().find_map(text);
    let service_name = service.map(short_name).or_else(|| local::service_of_group(text("group")?));
    let setting = match action {
        "ecs:RegisterTaskDefinition" | "ecs:RegisterDaemonTaskDefinition" => in_definition(request).or_else(|| {
            let outline =
                json!({ "family": request["family"], "containerDefinitions": request["containerDefinitions"] });
            in_project(query.state, &serde_json::from_value(outline).ok()?, None)
        }),
        "ecs:UpdateService" if only_scales(request) => None,
        "ecs:UpdateService" | "ecs:UpdateExpressGatewayService" if named().is_none() => {
            in_service(query, text("cluster"), service?)
        }
        "ecs:RunTask"
        | "ecs:StartTask"
        | "ecs:CreateService"
        | "ecs:UpdateService"
        | "ecs:CreateTaskSet"
        | "ecs:CreateExpressGatewayService"
        | "ecs:UpdateExpressGatewayService" => in_registered(query, named()?, service_name),
        "ecs:CreateDaemon" | "ecs:UpdateDaemon" => {
            let question = json!({ "daemonTaskDefinition": text("daemonTaskDefinitionArn")? });
            let response = resources::read(query, "ecs:DescribeDaemonTaskDefinition", &question).ok()?;
            in_definition(&response["daemonTaskDefinition"])
        }
        "codebuild:CreateProject" => in_build(query, &request["environment"]["privilegedMode"], None),
        "codebuild:UpdateProject" => in_build(query, &request["environment"]["privilegedMode"], text("name")),
        "codebuild:StartBuild" => in_build(query, &request["privilegedModeOverride"], text("projectName")),
        _ => None,
    };
    setting.map(objection)
}

/// Why a barred caller may not deploy a task definition.
pub(super) fn objection_to_deployment(query: &Query<'_>, definition: &str) -> Option<Objection> {
    in_registered(query, definition, None).map(objection)
}

/// Why a caller may not run a command in a task.
pub(super) fn objection_to_command(state: &State, caller: &Caller, permission: &Permission) -> Option<Objection> {
    if ![EXEC, "ssm:StartSession"].contains(&permission.action.as_str()) || !is_barred(state, caller) {
        return None;
    }
    let query = Query::new(state, &caller.scope);
    let setting = permission.resources.iter().find_map(|arn| {
        // The handlers go by the task's id, whatever the rest of its ARN says.
        let cluster = query.cluster(permission.cluster.as_deref().or_else(|| arn.split('/').nth(1))).ok()?;
        let task = query.task(cluster, short_name(arn)).ok()?;
        let definition = &*state.definition(&task.definition)?.document;
        let mut fields = json!(definition);
        // The agent keeps the volumes of databases, functions and builds inside its own folder.
        if *task.definition.family == *managed::CLUSTER {
            fields["volumes"].take();
        }
        in_definition(&fields).or_else(|| in_project(state, definition, local::service_of_group(&task.group)))
    });
    setting.map(objection)
}

fn only_scales(request: &Value) -> bool {
    let is_unset = |value: &Value| value.is_null() || *value == false || value.as_array().is_some_and(Vec::is_empty);
    request.as_object().into_iter().flatten().all(|(field, value)| SCALING.contains(&field.as_str()) || is_unset(value))
}

/// `None` also if the definition doesn't exist. ECS then refuses the request in its own words.
fn in_registered(query: &Query<'_>, name: &str, service: Option<&str>) -> Option<Setting> {
    let request = DescribeTaskDefinitionRequest { task_definition: Some(name.to_owned()), ..Default::default() };
    let definition = query.describe_task_definition(&request).ok()?.task_definition?;
    in_definition(&json!(definition)).or_else(|| in_project(query.state, &definition, service))
}

/// Under `drydock dev`, a project's own files add mounts to its task definitions.
fn in_project(state: &State, definition: &TaskDefinition, service: Option<&str>) -> Option<Setting> {
    let overrides = local::overrides_in(&state.local_projects(), definition, service);
    let mut mounts = overrides.values().flat_map(|change| &change.mounts);
    mounts.any(|mount| !mount.source.is_empty()).then_some("a project's local mount")
}

fn in_service(query: &Query<'_>, cluster: Option<&str>, service: &str) -> Option<Setting> {
    let in_arn = service.rsplit('/').nth(1);
    [cluster, in_arn].into_iter().find_map(|cluster| {
        let request = DescribeServicesRequest {
            cluster: cluster.map(str::to_owned),
            services: vec![service.to_owned()],
            ..Default::default()
        };
        let found = query.describe_services(&request).ok()?.services.pop()?;
        in_registered(query, found.task_definition(), Some(found.service_name()))
    })
}

/// `requested` replaces the project's own mode.
fn in_build(query: &Query<'_>, requested: &Value, project: Option<&str>) -> Option<Setting> {
    let of_project = || {
        let response = resources::read(query, "codebuild:BatchGetProjects", &json!({ "names": [project?] })).ok()?;
        response["projects"][0]["environment"]["privilegedMode"].as_bool()
    };
    requested.as_bool().or_else(of_project)?.then_some("privilegedMode")
}

/// Takes a task definition, or a daemon's, whose word for the host's namespaces is `shared`.
fn in_definition(definition: &Value) -> Option<Setting> {
    let is_of_host = |field: &Setting| matches!(definition[*field].as_str(), Some("host" | "shared"));
    let namespace = ["networkMode", "pidMode", "ipcMode"].into_iter().find(is_of_host);
    namespace
        .or_else(|| items(&definition["volumes"]).iter().find_map(in_volume))
        .or_else(|| items(&definition["containerDefinitions"]).iter().find_map(in_container))
}

fn in_volume(volume: &Value) -> Option<Setting> {
    let docker = &volume["dockerVolumeConfiguration"];
    first([
        ("a volume's sourcePath", volume["host"]["sourcePath"].as_str().is_some_and(|path| !path.is_empty())),
        ("a volume's driverOpts", docker["driverOpts"].as_object().is_some_and(|options| !options.is_empty())),
        ("a volume's driver", docker["driver"].as_str().is_some_and(|driver| !matches!(driver, "" | "local"))),
        // Its name can be that of any volume of the engine, such as a controller's.
        ("a volume's shared scope", docker["scope"] == "shared"),
    ])
}

fn in_container(container: &Value) -> Option<Setting> {
    let (linux, log) = (&container["linuxParameters"], &container["logConfiguration"]);
    let mut security_options = items(&container["dockerSecurityOptions"]).iter().filter_map(Value::as_str);
    let mut log_options = log["options"].as_object().into_iter().flatten().filter_map(|(_, value)| value.as_str());
    let is_socket = |address: &str| {
        address
            .split_once(':')
            .is_some_and(|(scheme, _)| ["unix", "unixgram"].contains(&&*scheme.trim().to_lowercase()))
    };
    let mut secret_options = items(&log["secretOptions"]).iter().filter_map(|option| option["name"].as_str());
    first([
        ("privileged", container["privileged"] == true),
        ("capabilities.add", !items(&linux["capabilities"]["add"]).is_empty()),
        ("devices", !items(&linux["devices"]).is_empty()),
        ("dockerSecurityOptions", security_options.any(|option| !option.starts_with(NO_NEW_PRIVILEGES))),
        // The engine writes the container's output to that socket as root.
        ("a log driver's socket", log_options.any(is_socket) || secret_options.any(|name| name.ends_with("-address"))),
    ])
}

fn first<const N: usize>(settings: [(Setting, bool); N]) -> Option<Setting> {
    settings.into_iter().find_map(|(setting, is_set)| is_set.then_some(setting))
}

#[cfg(test)]
mod tests {
    use serde_json::{Value, json};

    use super::{in_definition, only_scales};

    #[test]
    fn every_way_to_the_machine_is_named() {
        let volume = |volume: Value| json!({ "volumes": [{ "name": "scratch" }, volume] });
        let docker = |settings: Value| volume(json!({ "dockerVolumeConfiguration": settings }));
        let container = |container: Value| json!({ "containerDefinitions": [{}, container] });
        let linux = |settings: Value| container(json!({ "linuxParameters": settings }));
        let log = |options: Value| container(json!({ "logConfiguration": { "options": options } }));
        for (definition, expected) in [
            (json!({ "networkMode": "host" }), Some("networkMode")),
            (json!({ "pidMode": "host" }), Some("pidMode")),
            (json!({ "ipcMode": "shared" }), Some("ipcMode")),
            (json!({ "networkMode": "bridge", "pidMode": "task", "ipcMode": "none" }), None),
            (volume(json!({ "host": { "sourcePath": "/tmp/link" } })), Some("a volume's sourcePath")),
            (volume(json!({ "host": {}, "efsVolumeConfiguration": { "fileSystemId": "fs-1" } })), None),
            (docker(json!({ "driverOpts": { "o": "bind", "device": "/" } })), Some("a volume's driverOpts")),
            (docker(json!({ "driver": "local-persist" })), Some("a volume's driver")),
            (docker(json!({ "scope": "shared" })), Some("a volume's shared scope")),
            (docker(json!({ "scope": "task", "driver": "local", "driverOpts": {} })), None),
            (container(json!({ "privileged": true })), Some("privileged")),
            (container(json!({ "dockerSecurityOptions": ["label:disable"] })), Some("dockerSecurityOptions")),
            (container(json!({ "privileged": false, "dockerSecurityOptions": ["no-new-privileges"] })), None),
            (linux(json!({ "capabilities": { "add": ["SYS_PTRACE"] } })), Some("capabilities.add")),
            (linux(json!({ "devices": [{ "hostPath": "/dev/sda" }] })), Some("devices")),
            (linux(json!({ "capabilities": { "drop": ["ALL"] }, "initProcessEnabled": true })), None),
            (log(json!({ "syslog-address": "UNIX:///run/docker.sock" })), Some("a log driver's socket")),
            (log(json!({ "syslog-address": "tcp://logs:514", "tag": "unix" })), None),
        ] {
            assert_eq!(in_definition(&definition), expected, "{definition}");
        }
    }

    #[test]
    fn a_new_count_deploys_nothing() {
        assert!(only_scales(&json!({ "service": "a", "desiredCount": 2, "forceNewDeployment": false })));
        assert!(!only_scales(&json!({ "service": "a", "desiredCount": 2, "forceNewDeployment": true })));
    }
}

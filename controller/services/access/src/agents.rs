//! An agent's permissions: the secrets, files, images and zips that the live tasks on its instance name, and those tasks' protection.

use drydock_kit::authorization::Permission;
use drydock_kit::managed::archive;
use drydock_kit::{Query, Scope, State};
use drydock_model::arn::short_name;
use drydock_model::lambda::Launch;
use drydock_model::managed;
use drydock_policy::Arn;
use drydock_proto::ecs::{ContainerDefinition, EnvironmentFile};
use drydock_state::InstanceKey;
use drydock_state::row::TaskRow;
use serde_json::json;

/// The action for an image of the cluster's registry. Its resource is the image's name.
pub const PULL: &str = "drydock:FindImage";
/// The action for a function's zip, or for a part of a dump. Its resource is the blob's digest.
pub const READ_BLOB: &str = "drydock:ReadBlob";
/// The action for the dump that a managed task uploads or restores. Its resource is the task's ARN.
pub const TRANSFER_DUMP: &str = "drydock:TransferDump";

/// Whether the agent of an instance has a permission.
#[must_use]
pub fn allows(state: &State, instance: InstanceKey, permission: &Permission) -> bool {
    let is_needed =
        |resource: &String| state.live_tasks_on(instance).any(|task| needs(state, task, &permission.action, resource));
    permission.resources.iter().all(is_needed)
}

fn needs(state: &State, task: &TaskRow, action: &str, resource: &str) -> bool {
    let Some((definition, scope)) = state.definition(&task.definition).zip(state.scope(task.definition.scope)) else {
        return false;
    };
    let mut containers = definition.document.container_definitions.iter();
    match action {
        "ecs:GetTaskProtection" | "ecs:UpdateTaskProtection" | TRANSFER_DUMP => {
            short_name(resource) == format!("{:032x}", task.key.id)
        }
        "ssm:GetParameter" | "secretsmanager:GetSecretValue" => {
            containers.flat_map(references).any(|from| arn_of(state, scope, from) == [resource])
        }
        PULL => containers.any(|container| repository(container.image()) == repository(resource)),
        READ_BLOB => {
            let mut zips = containers.filter_map(Launch::of).flat_map(Launch::into_zips);
            let is_zip = *task.definition.family == *managed::CLUSTER && zips.any(|zip| zip.digest == resource);
            let mut parts = archive::of_task(state, task).into_iter().flat_map(|(_, archive)| archive.parts);
            is_zip || parts.any(|part| part.digest == resource)
        }
        "s3:GetObject" => {
            let overrides = task.launch.overrides.iter().flat_map(|all| &all.container_overrides);
            let files = containers
                .clone()
                .flat_map(|one| &one.environment_files)
                .chain(overrides.flat_map(|one| &one.environment_files));
            let routers =
                containers.filter_map(|one| one.firelens_configuration.as_ref()?.options.get("config-file-value"));
            let path = resource.split_once(":s3:::").map(|(_, path)| path);
            let mut arns = files.map(EnvironmentFile::value).chain(routers.map(String::as_str));
            arns.any(|arn| arn.split_once(":s3:::").is_some_and(|(_, own)| Some(own) == path))
        }
        _ => false,
    }
}

fn references(container: &ContainerDefinition) -> impl Iterator<Item = &str> {
    let options = container.log_configuration.iter().flat_map(|log| &log.secret_options);
    let logins = container.repository_credentials.iter().map(|login| login.credentials_parameter());
    container.secrets.iter().chain(options).map(|secret| secret.value_from()).chain(logins)
}

fn arn_of(state: &State, scope: &Scope, value_from: &str) -> Vec<String> {
    let parts: Vec<&str> = value_from.split(':').take(7).collect();
    let ["arn", _, "secretsmanager", region, ..] = parts[..] else {
        return Permission::of(state, scope, "ssm", "GetParameter", &json!({ "Name": value_from })).resources;
    };
    let scope = Scope { region: region.to_owned(), account: scope.account.clone() };
    Permission::of(state, &scope, "secretsmanager", "GetSecretValue", &json!({ "SecretId": parts.join(":") })).resources
}

/// Without its tag and digest, because a deployment replaces the tag with a digest.
fn repository(image: &str) -> &str {
    let name = image.split_once('@').map_or(image, |(name, _)| name);
    name.rsplit_once(':').filter(|(_, tag)| !tag.contains('/')).map_or(name, |(name, _)| name)
}

/// The task with this ARN.
#[must_use]
pub fn task_of<'a>(state: &'a State, arn: &str) -> Option<&'a TaskRow> {
    let Some(Arn { service: "ecs", region, account, resource: path, .. }) = Arn::parse(arn) else { return None };
    let scope = state.scope(state.scope_id(&Scope { region: region.to_owned(), account: account.to_owned() })?)?;
    let query = Query::new(state, scope);
    query.task(query.cluster(path.split('/').nth(1)).ok()?, arn).ok().map(|row| &**row)
}

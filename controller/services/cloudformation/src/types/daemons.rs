//! `AWS::ECS::Daemon` and `AWS::ECS::DaemonTaskDefinition`.

use drydock_kit::resources::{ResourceType, Run, Step};
use drydock_proto::ecs::{self, DaemonDeploymentStatus};
use serde_json::{Value, json};

use super::ecs::{STABLE_MAX_MS, as_json, call, call_for, given_up, is_gone, read, remove, retag, tags};

/// The properties of a daemon that an update can change.
const SETTINGS: &str = "CapacityProviderArns Critical DaemonTaskDefinitionArn DeploymentConfiguration EnableECSManagedTags \
    EnableExecuteCommand PropagateTags";

pub(crate) const TYPES: &[ResourceType] = &super::EXCEPTIONS.with_types([
    ResourceType::new("AWS::ECS::DaemonTaskDefinition", put_definition, delete_definition)
        .independent(&[
            "Command",
            "Environment",
            "ExecutionRoleArn",
            "Family",
            "Image",
            "Options",
            "Secrets",
            "TaskRoleArn",
        ])
        .read(read_definition),
    ResourceType::new("AWS::ECS::Daemon", put_daemon, delete_daemon).named("DaemonName", 255).read(read_daemon),
]);

fn put_definition(run: &Run<'_>) -> Step {
    if !run.is_new() {
        return retag(run, &run.id().into());
    }
    let request = run.request("*", json!({ "Family": run.name, "Tags": tags(run) }));
    let response: ecs::RegisterDaemonTaskDefinitionResponse = call_for(run, "RegisterDaemonTaskDefinition", &request)?;
    run.created(response.daemon_task_definition_arn, "DaemonTaskDefinitionArn");
    Ok(())
}

fn delete_definition(run: &Run<'_>) -> Step {
    if read_definition(run).is_err() {
        return Ok(());
    }
    remove(run, "DeleteDaemonTaskDefinition", json!({ "daemonTaskDefinition": run.id() }))
}

/// A revision never changes, so it can only be missing.
fn read_definition(run: &Run<'_>) -> Step<Value> {
    let request = ecs::DescribeDaemonTaskDefinitionRequest { daemon_task_definition: Some(run.id()) };
    match read(run, &request).map(|response| response.daemon_task_definition) {
        Ok(Some(definition)) if definition.status() == ecs::DaemonTaskDefinitionStatus::Active => Ok(json!({})),
        _ => Err(run.missing()),
    }
}

fn put_daemon(run: &Run<'_>) -> Step {
    if run.is_new() {
        let request = run.request("*", json!({ "DaemonName": run.name, "Tags": tags(run) }));
        let response: ecs::CreateDaemonResponse = call_for(run, "CreateDaemon", &request)?;
        run.created(response.daemon_arn, "DaemonArn");
        return await_deployment(run);
    }
    // The tags come first, because the new tasks may inherit them.
    retag(run, &run.id().into())?;
    if !run.changed(SETTINGS) {
        return Ok(());
    }
    // Without these fields, a leader wouldn't recognize the call of another release, and would start a second deployment.
    let fixed = json!({
        "DaemonArn": run.id(), "Critical": true, "DeploymentConfiguration": {}, "EnableECSManagedTags": false,
        "EnableExecuteCommand": false, "PropagateTags": "NONE",
    });
    call(run, "UpdateDaemon", &run.request(SETTINGS, fixed))?;
    await_deployment(run)
}

fn await_deployment(run: &Run<'_>) -> Step {
    let daemon_deployment_arns = Vec::from_iter(describe(run)?.deployment_arn);
    let mut response = read(run, &ecs::DescribeDaemonDeploymentsRequest { daemon_deployment_arns })?;
    let deployment = response.daemon_deployments.pop().ok_or_else(|| run.missing())?;
    match deployment.status() {
        DaemonDeploymentStatus::Successful => Ok(()),
        DaemonDeploymentStatus::Pending | DaemonDeploymentStatus::InProgress => {
            run.wait_until(false, STABLE_MAX_MS, "the daemon's deployment")
        }
        _ => Err(given_up(deployment.status_reason())),
    }
}

fn delete_daemon(run: &Run<'_>) -> Step {
    if describe(run).is_ok_and(|daemon| daemon.status() == ecs::DaemonStatus::Active) {
        remove(run, "DeleteDaemon", json!({ "daemonArn": run.id() }))?;
    }
    run.wait_until(is_gone(describe(run))?, STABLE_MAX_MS, "the daemon's tasks to stop")
}

fn describe(run: &Run<'_>) -> Step<ecs::DaemonDetail> {
    read(run, &ecs::DescribeDaemonRequest { daemon_arn: Some(run.id()) })?.daemon.ok_or_else(|| run.missing())
}

fn read_daemon(run: &Run<'_>) -> Step<Value> {
    let daemon = describe(run)?;
    Ok(json!({
        "CreatedAt": daemon.created_at.map(|time| time.to_string()),
        "DaemonStatus": as_json(&daemon)["status"],
        "DeploymentArn": daemon.deployment_arn,
        "UpdatedAt": daemon.updated_at.map(|time| time.to_string()),
    }))
}

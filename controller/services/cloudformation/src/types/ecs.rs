//! `AWS::ECS::*`.

use std::sync::Arc;

use drydock_kit::Origin::{self, Aws, Gap};
use drydock_kit::resources::Failure;
use drydock_kit::resources::{Purpose, ResourceType, Run, Step, Stop, Wave, camel, capitalized, items, text};
use drydock_kit::{Millis, Registry};
use drydock_model::arn::short_name;
use drydock_model::reasons::{ServiceEvent, StopReason};
use drydock_model::requests::{capacity_providers, daemon, services};
use drydock_model::status::ServiceDeploymentStatus;
use drydock_proto::{Operation, ecs};
use drydock_state::row::{MonitorStatus, RolloutState, ServiceRow};
use prost::Message as _;
use serde::de::DeserializeOwned;
use serde_json::{Value, json};

/// CloudFormation gives up on a service after three hours.
pub(super) const STABLE_MAX_MS: Millis = 3 * 3_600_000;
/// The properties of a service that both CreateService and UpdateService take.
const SERVICE_FIELDS: &str = "AvailabilityZoneRebalancing CapacityProviderStrategy DeploymentConfiguration DeploymentController EnableECSManagedTags \
    EnableExecuteCommand GatewayConnectors HealthCheckGracePeriodSeconds LoadBalancers Monitoring NetworkConfiguration PlacementConstraints \
    PlacementStrategies PlatformVersion PropagateTags ServiceConnectConfiguration ServiceRegistries TaskDefinition VolumeConfigurations \
    VpcLatticeConfigurations";

pub(crate) const TYPES: &[ResourceType] = &super::EXCEPTIONS.with_types([
    ResourceType::new("AWS::ECS::Cluster", put_cluster, delete_cluster)
        .defaults(cluster_defaults)
        .named("ClusterName", 255)
        .read(read_cluster),
    ResourceType::new("AWS::ECS::ClusterCapacityProviderAssociations", put_associations, |run| {
        clear_providers(run, &run.id())
    })
    .modifier()
    .independent(&["Cluster"]),
    ResourceType::new("AWS::ECS::CapacityProvider", put_provider, delete_provider)
        .independent(&["InfrastructureRoleArn", "SecurityGroups", "Subnets"])
        .defaults(provider_defaults)
        .named("Name", 255),
    ResourceType::new("AWS::ECS::TaskDefinition", put_definition, |run| {
        remove(run, "DeregisterTaskDefinition", json!({ "taskDefinition": run.id() }))
    })
    .independent(&[
        "Command",
        "DockerLabels",
        "Environment",
        "ExecutionRoleArn",
        "Family",
        "Image",
        "Options",
        "Secrets",
        "TaskRoleArn",
    ])
    .read(read_definition),
    ResourceType::new("AWS::ECS::Service", put_service, delete_service)
        .independent(&["Cluster", "Options", "SecurityGroups", "ServiceName", "Subnets"])
        .defaults(service_defaults)
        .named("ServiceName", 255)
        .replaced_by("LaunchType")
        .read(read_service)
        .wave(Wave::Tasks),
    ResourceType::new("AWS::ECS::TaskSet", put_task_set, |run| {
        remove(
            run,
            "DeleteTaskSet",
            camel(&run.request("Cluster Service", json!({ "TaskSet": run.attribute("Id"), "Force": true }))),
        )
    })
    .independent(&["Cluster", "SecurityGroups", "Subnets"])
    .defaults(|_| json!({ "Scale": { "Unit": "PERCENT", "Value": 0 } })),
    ResourceType::new("AWS::ECS::PrimaryTaskSet", put_primary, |_| Ok(())).independent(&["Cluster"]),
]);

pub(super) fn call(run: &Run<'_>, operation: &str, request: &Value) -> Step<Value> {
    let mut request = camel(request);
    parse_hook_details(&mut request);
    run.call(&format!("ecs:{operation}"), request)
}

/// Like [`call`], for an operation of daemons, gateways or Express Mode, whose whole response the stack keeps.
pub(super) fn call_for<T: DeserializeOwned>(run: &Run<'_>, operation: &str, request: &Value) -> Step<T> {
    serde_json::from_value(call(run, operation, request)?).map_err(|error| Stop::failed(Gap, error.to_string()))
}

/// Calls a read of daemons, gateways or Express Mode.
pub(super) fn read<R: Operation>(run: &Run<'_>, request: &R) -> Step<R::Answer> {
    let query = &run.query;
    let response = query.state.read(query.scope, query.now, R::PATH, &request.encode_to_vec());
    let bytes = response.ok_or_else(|| run.missing())??;
    R::Answer::decode(&*bytes).map_err(|error| Stop::failed(Gap, error.to_string()))
}

/// Whether a read has found its resource missing. Any other failure of the read fails the step.
pub(super) fn is_gone<T>(result: Step<T>) -> Step<bool> {
    match result {
        Ok(_) => Ok(false),
        Err(Stop::Failed(refusal)) if refusal.is_missing() => Ok(true),
        Err(stop) => Err(stop),
    }
}

/// Fails a resource whose deployment or update ECS has given up.
pub(super) fn given_up(reason: &str) -> Stop {
    Stop::Failed(Failure::new(Origin::Machine, "GeneralServiceException", reason))
}

/// The CDK writes a hook's details as a string of JSON, but the API takes an object. ECS refuses a string that is left as it is.
fn parse_hook_details(request: &mut Value) {
    let hooks = request.pointer_mut("/deploymentConfiguration/lifecycleHooks").and_then(Value::as_array_mut);
    for details in hooks.into_iter().flatten().filter_map(|hook| hook.get_mut("hookDetails")) {
        if let Some(Ok(parsed)) = details.as_str().map(serde_json::from_str::<Value>) {
            *details = parsed;
        }
    }
}

/// A deletion, which ECS refuses in several ways if the resource is already gone.
pub(super) fn remove(run: &Run<'_>, operation: &str, request: Value) -> Step {
    let read = super::find(Registry::of(run.query.state), run.type_name).and_then(|kind| kind.read);
    let is_absent = || read.is_some_and(|read| is_gone(read(run)) == Ok(true));
    match run.call(&format!("ecs:{operation}"), request) {
        Err(Stop::Failed(refusal)) if refusal.exception == "ServiceNotActiveException" || is_absent() => Ok(()),
        result => result.map(drop),
    }
}

pub(super) fn tags(run: &Run<'_>) -> Value {
    run.tag_list(["Key", "Value"])
}

pub(super) fn retag(run: &Run<'_>, arn: &Value) -> Step {
    run.retag(
        &json!({ "resourceArn": arn }),
        ["ecs:TagResource", "tags"],
        ["ecs:UntagResource", "tagKeys"],
        Some(["key", "value"]),
    )
}

pub(super) fn as_json(message: impl serde::Serialize) -> Value {
    serde_json::to_value(message).unwrap_or_default()
}

fn cluster_defaults(run: &Run<'_>) -> Value {
    let root =
        format!("arn:{}:iam::{}:root", drydock_model::arn::partition(&run.query.scope.region), run.query.scope.account);
    let insights = run.query.account_setting(&root, ecs::SettingName::ContainerInsights);
    json!({
        "ClusterSettings": [{ "Name": "containerInsights", "Value": insights.value }], "Configuration": {},
        "ServiceConnectDefaults": { "Namespace": "" },
    })
}

fn put_cluster(run: &Run<'_>) -> Step {
    let cluster = json!({ "Cluster": run.name });
    if run.is_new() {
        run.refuse_existing(|| Ok(run.query.cluster(Some(run.name))?))?;
        call(run, "CreateCluster", &run.request("*", json!({ "ClusterName": run.name, "Tags": tags(run) })))?;
        run.created(run.name, "");
        run.set("Arn", run.arn("ecs", &format!("cluster/{}", run.name)));
        return Ok(());
    }
    if run.changed("ClusterSettings Configuration ServiceConnectDefaults") {
        call(run, "UpdateCluster", &run.request("ClusterSettings Configuration ServiceConnectDefaults", cluster))?;
    }
    if run.changed("CapacityProviders DefaultCapacityProviderStrategy") {
        put_providers(run, run.name)?;
    }
    retag(run, &run.attribute("Arn"))
}

fn put_providers(run: &Run<'_>, cluster: &str) -> Step {
    let none = json!({ "Cluster": cluster, "CapacityProviders": [], "DefaultCapacityProviderStrategy": [] });
    call(run, "PutClusterCapacityProviders", &run.request("CapacityProviders DefaultCapacityProviderStrategy", none))
        .map(drop)
}

fn clear_providers(run: &Run<'_>, cluster: &str) -> Step {
    remove(
        run,
        "PutClusterCapacityProviders",
        json!({ "cluster": cluster, "capacityProviders": [], "defaultCapacityProviderStrategy": [] }),
    )
}

fn delete_cluster(run: &Run<'_>) -> Step {
    if run.has("CapacityProviders") {
        clear_providers(run, run.name)?;
    }
    remove(run, "DeleteCluster", json!({ "cluster": run.name }))
}

fn read_cluster(run: &Run<'_>) -> Step<Value> {
    let mut cluster = as_json(run.query.render_cluster(run.query.cluster(Some(run.name))?));
    cluster["ClusterSettings"] = cluster["settings"].take();
    Ok(cluster)
}

fn put_associations(run: &Run<'_>) -> Step {
    put_providers(run, &text(run.get("Cluster")))?;
    run.created(run.get("Cluster").clone(), "");
    Ok(())
}

fn provider_defaults(_: &Run<'_>) -> Value {
    let of_group = capacity_providers::defaults(&ecs::AutoScalingGroupProvider::default());
    json!({
        "AutoScalingGroupProvider": capitalized(&as_json(of_group)),
        "ManagedInstancesProvider": {
            "AutoRepairConfiguration": {}, "InfrastructureOptimization": {}, "PropagateTags": "NONE",
            "InstanceLaunchTemplate": {
                "InstanceRequirements": { "VCpuCount": { "Min": 0 }, "MemoryMiB": { "Min": 0 } }, "Monitoring": "BASIC",
            },
        },
    })
}

fn put_provider(run: &Run<'_>) -> Step {
    // ECS reserves these prefixes, which a stack's name often has.
    let is_reserved = !run.has("Name")
        && ["aws", "ecs", "fargate"].iter().any(|start| run.name.to_ascii_lowercase().starts_with(start));
    let name = if is_reserved { format!("cp-{:.252}", run.name) } else { run.name.to_owned() };
    let mut request =
        run.request("AutoScalingGroupProvider ManagedInstancesProvider ClusterName>Cluster", json!({ "Name": name }));
    if run.is_new() {
        // ECS returns an existing provider of the same group, which the stack would adopt and later delete.
        run.refuse_existing(|| active_provider(run, name.clone())?.ok_or_else(|| run.missing()))?;
        request["Tags"] = tags(run);
        call(run, "CreateCapacityProvider", &request)?;
        run.created(name, "");
        return Ok(());
    }
    if let Some(provider) = request.get_mut("AutoScalingGroupProvider").and_then(Value::as_object_mut) {
        provider.remove("AutoScalingGroupArn");
    }
    for field in ["CapacityOptionType", "FipsEnabled", "NitroEnclavesEnabled"] {
        let pointer = format!("/ManagedInstancesProvider/InstanceLaunchTemplate/{field}");
        let is_default = |value: &&Value| **value == "ON_DEMAND" || **value == false;
        let [old, new] = [run.before, run.properties]
            .map(|properties| properties.pointer(&pointer).filter(|value| !is_default(value)));
        // A rollback must pass, because the refused update has changed nothing.
        if old != new && run.purpose == Purpose::Update {
            return Err(Stop::failed(
                Aws,
                format!("{field} can't be updated. Give the capacity provider a new Name to replace it."),
            ));
        }
    }
    call(run, "UpdateCapacityProvider", &request)?;
    retag(run, &run.arn("ecs", &format!("capacity-provider/{name}")).into())
}

fn active_provider(run: &Run<'_>, name: String) -> Step<Option<ecs::CapacityProvider>> {
    let request = ecs::DescribeCapacityProvidersRequest { capacity_providers: vec![name], ..Default::default() };
    let provider = run.query.describe_capacity_providers(&request)?.capacity_providers.pop();
    Ok(provider.filter(|provider| provider.status() == ecs::CapacityProviderStatus::Active))
}

fn delete_provider(run: &Run<'_>) -> Step {
    let Some(provider) = active_provider(run, run.id())? else { return Ok(()) };
    remove(run, "DeleteCapacityProvider", json!({ "capacityProvider": run.id() }))?;
    // The call succeeds even if the provider stays, and a provider of Managed Instances would then keep its cluster.
    match provider.managed_instances_provider {
        Some(_) => Err(given_up(provider.update_status_reason())),
        None => Ok(()),
    }
}

fn put_definition(run: &Run<'_>) -> Step {
    if !run.is_new() {
        return retag(run, &run.id().into());
    }
    let revision =
        call(run, "RegisterTaskDefinition", &run.request("*", json!({ "Family": run.name, "Tags": tags(run) })))?;
    run.created(run.arn("ecs", &format!("task-definition/{}", text(&revision))), "TaskDefinitionArn");
    Ok(())
}

/// A revision never changes, so it can only be missing.
fn read_definition(run: &Run<'_>) -> Step<Value> {
    let request = ecs::DescribeTaskDefinitionRequest { task_definition: Some(run.id()), ..Default::default() };
    let found = run.query.describe_task_definition(&request).ok().and_then(|response| response.task_definition);
    found
        .filter(|one| one.status() == ecs::TaskDefinitionStatus::Active)
        .map(|_| json!({}))
        .ok_or_else(|| run.missing())
}

pub(super) fn service<'a>(run: &Run<'a>) -> Step<&'a Arc<ServiceRow>> {
    let row = run.query.service(run.query.cluster(run.get("Cluster").as_str())?, run.name)?;
    if as_json(run.query.render_service(row).status) == "INACTIVE" { Err(run.missing()) } else { Ok(row) }
}

/// AWS keeps a dropped `DesiredCount` and `AvailabilityZoneRebalancing`.
fn service_defaults(run: &Run<'_>) -> Value {
    let (maximum, minimum) = match run.properties["SchedulingStrategy"].as_str() {
        Some("DAEMON") => (daemon::MAXIMUM_PERCENT, daemon::MINIMUM_HEALTHY_PERCENT),
        _ => (services::MAXIMUM_PERCENT, services::MINIMUM_HEALTHY_PERCENT),
    };
    // A service that leaves Fargate can't have a platform version.
    let is_on_fargate = run.properties["LaunchType"] == "FARGATE"
        || items(&run.properties["CapacityProviderStrategy"])
            .iter()
            .any(|item| matches!(item["CapacityProvider"].as_str(), Some("FARGATE" | "FARGATE_SPOT")));
    json!({
        "DeploymentConfiguration": {
            "Alarms": { "AlarmNames": [], "Enable": false, "Rollback": false },
            "DeploymentCircuitBreaker": { "Enable": false, "Rollback": false },
            "LifecycleHooks": [], "MaximumPercent": maximum, "MinimumHealthyPercent": minimum, "Strategy": "ROLLING",
        },
        "DeploymentController": { "Type": "ECS" }, "EnableECSManagedTags": false, "EnableExecuteCommand": false,
        "GatewayConnectors": [], "HealthCheckGracePeriodSeconds": 0, "LoadBalancers": [], "PlacementConstraints": [],
        "PlacementStrategies": [], "PlatformVersion": is_on_fargate.then_some("LATEST"), "PropagateTags": "NONE",
        "ServiceConnectConfiguration": { "Enabled": false }, "ServiceRegistries": [], "VolumeConfigurations": [],
    })
}

fn put_service(run: &Run<'_>) -> Step {
    let is_external = run.properties["DeploymentController"]["Type"] == "EXTERNAL";
    let default_count = (run.get("SchedulingStrategy") != "DAEMON").then_some(u32::from(!is_external));
    let force = run.get("ForceNewDeployment");
    if run.is_new() {
        run.refuse_existing(|| service(run))?;
        let fixed = json!({ "ServiceName": run.name, "Tags": tags(run), "DesiredCount": default_count });
        call(
            run,
            "CreateService",
            &run.request(&format!("Cluster DesiredCount LaunchType Role SchedulingStrategy {SERVICE_FIELDS}"), fixed),
        )?;
        if run.id().is_empty() {
            run.created(run.query.render_service(service(run)?).service_arn, "ServiceArn");
            run.set("Name", run.name);
        }
        return await_service(run);
    }
    let mut request = run.changes(SERVICE_FIELDS, run.request("Cluster DesiredCount", json!({ "Service": run.name })));
    if run.changed("CapacityProviderStrategy")
        || (run.changed("ForceNewDeployment") && force["EnableForceNewDeployment"] == true)
    {
        request["ForceNewDeployment"] = true.into();
    }
    if run.changed(&format!("DesiredCount ForceNewDeployment {SERVICE_FIELDS}")) {
        call(run, "UpdateService", &request)?;
    }
    retag(run, &run.id().into())?;
    await_service(run)
}

/// The newest reason for which a service's tasks don't run.
fn cause(run: &Run<'_>, row: &ServiceRow) -> Option<String> {
    let state = run.query.state;
    let has_failed = |reason: &str| StopReason::of(reason) != StopReason::Scaling;
    let stopped = state.stopped_tasks_of(row.key).rev().take(10).filter(|task| task.times.created_at >= run.started_at);
    let stopped =
        stopped.filter(|task| has_failed(task.stopped_reason())).max_by_key(|task| task.times.stopped_at).map(|task| {
            let containers = run.query.render_task(task).containers.into_iter().filter_map(|container| {
                let code = container.exit_code.filter(|code| *code != 0).map(|code| format!("exited with code {code}"));
                Some(format!(
                    " Container {}: {}.",
                    container.name(),
                    container.reason.clone().or(code)?.trim_end_matches('.')
                ))
            });
            let reason = task.stopped_reason().trim_end_matches('.');
            format!("A task has stopped: {reason}.{}", containers.collect::<String>())
        });
    let event = state.service_events(row.key).max_by_key(|event| event.created_at);
    stopped.or_else(|| {
        event
            .filter(|event| event.created_at >= run.started_at && ServiceEvent::of(&event.message).is_obstacle())
            .map(|event| event.message.to_string())
    })
}

/// Waits until the deployment that the step has started is complete, and the service has its tasks.
pub(super) fn await_service(run: &Run<'_>) -> Step {
    let (row, state) = (service(run)?, run.query.state);
    let why = cause(run, row).unwrap_or_default();
    let failure = |code: &str, message: &str| {
        Stop::Failed(Failure::new(Origin::Machine, code, format!("{message} {why}").trim_end()))
    };
    // ECS's own rollback of an earlier update can begin at the same time as the step that undoes that update.
    let own = state.deployments(row.key).filter(|one| one.created_at >= run.started_at).max_by_key(|one| one.key);
    let is_rolling_back = |status| {
        use ServiceDeploymentStatus::{RollbackFailed, RollbackInProgress, RollbackRequested, RollbackSuccessful};
        matches!(status, RollbackFailed | RollbackInProgress | RollbackRequested | RollbackSuccessful)
    };
    if let Some(failed) = own.filter(|one| one.rollout_state == RolloutState::Failed || is_rolling_back(one.status)) {
        let message = match failed.status_reason.as_deref().unwrap_or(&failed.rollout_state_reason) {
            _ if failed.breaker == MonitorStatus::Triggered => {
                "Error occurred during operation 'ECS Deployment Circuit Breaker was triggered'."
            }
            reason => reason,
        };
        return Err(failure("GeneralServiceException", message));
    }
    let shown = run.query.render_service(row);
    let is_rolled_out =
        shown.deployments.iter().all(|one| one.rollout_state() != ecs::DeploymentRolloutState::InProgress);
    if run.properties["DeploymentController"]["Type"] == "EXTERNAL"
        || (is_rolled_out && shown.running_count().unsigned_abs() == state.scheduled_count(row))
    {
        return Ok(());
    }
    if run.query.now >= run.started_at + state.settings().shortened(STABLE_MAX_MS) {
        return Err(failure("NotStabilized", "Exceeded attempts to wait."));
    }
    Err(Stop::Wait(why))
}

fn delete_service(run: &Run<'_>) -> Step {
    remove(run, "DeleteService", camel(&run.request("Cluster", json!({ "Service": run.name, "Force": true }))))?;
    run.wait_until(service(run).is_err(), STABLE_MAX_MS, "the service's tasks to stop")
}

fn read_service(run: &Run<'_>) -> Step<Value> {
    let mut shown = as_json(super::gateways::without_routes(run, service(run)?)?);
    shown["PlacementStrategies"] = shown["placementStrategy"].take();
    for list in ["loadBalancers", "serviceRegistries"] {
        shown[list] = items(&shown[list]).into();
    }
    Ok(shown)
}

fn put_task_set(run: &Run<'_>) -> Step {
    if run.is_new() {
        let id = call(run, "CreateTaskSet", &run.request("*", json!({ "Tags": tags(run) })))?;
        run.created(format!("{}|{}|{}", text(run.get("Cluster")), text(run.get("Service")), text(&id)), "");
        run.set("Id", id);
        return Ok(());
    }
    if run.changed("Scale") {
        call(run, "UpdateTaskSet", &run.request("Cluster Service Scale", json!({ "TaskSet": run.attribute("Id") })))?;
    }
    let cluster = text(run.get("Cluster"));
    let service = text(run.get("Service"));
    let path = format!("task-set/{}/{}/{}", short_name(&cluster), short_name(&service), text(&run.attribute("Id")));
    retag(run, &run.arn("ecs", &path).into())
}

fn put_primary(run: &Run<'_>) -> Step {
    call(run, "UpdateServicePrimaryTaskSet", &run.request("Cluster Service TaskSetId>PrimaryTaskSet", Value::Null))?;
    run.created(format!("{}|{}", text(run.get("Cluster")), text(run.get("Service"))), "");
    Ok(())
}

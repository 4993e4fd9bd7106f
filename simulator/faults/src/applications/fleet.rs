//! A service with volumes on Managed Instances, beside a critical and an optional daemon. It must get over deployments and failures of
//! daemons and machines, and leave no instance behind. It has a cluster of its own, so that other tasks keep no instance busy.

use drydock_engine::simulated::knobs::StageRow;
use drydock_kit::resources::items;
use drydock_model::status::InstanceStatus;
use drydock_proto::ecs::{DaemonDeploymentStatus, ListDaemonDeploymentsRequest};
use drydock_services::machines_api::DescribeManagedFleetRequest;
use drydock_simulator::agent::Kind;
use drydock_simulator::launcher::BootTime;
use drydock_simulator::{arn, rpcs};
use drydock_state::row::TaskRow;
use serde_json::{Value, json};

use super::script::{Round, Verdict, View, Write};
use super::volumes::{self, SCRATCH};
use super::{ROLE, container, subnets};
use crate::checks::daemons::CRITICAL;
use crate::checks::{TASK_CPU, TASK_MEMORY_MIB};

/// The name of the cluster, of its provider and of its task definition.
pub(super) const NAME: &str = "fleet";
pub(super) const BOOT_TIME: BootTime = (200, 4_000);
const OPTIONAL: &str = "optional";
/// The families of daemon task definitions. Each has an image of the same name.
const WORKING: &str = "collector";
const BROKEN: &str = "missing";
const TASKS_MAX: u64 = 6;

/// Daemons start slowly enough for an application's task to overtake them.
pub(super) fn machine_kind() -> Kind {
    let stage = |image: &str, knob: &str, value: &str| StageRow {
        image: image.to_owned(),
        set: [(knob.to_owned(), value.to_owned())].into(),
        family: None,
        container: None,
    };
    Kind {
        stages: vec![stage(WORKING, "pull-ms", "500-4000"), stage(BROKEN, "pull-error", "manifest unknown")],
        ..Kind::default()
    }
}

pub(super) fn fleet(round: &mut Round) {
    if round.is_first {
        round.write("ecs:CreateCluster", json!({ "clusterName": NAME }));
        register_definitions(round);
    }
    create_provider(round);
    create_daemon(round, CRITICAL);
    create_service(round);
    if round.random.chance(700) {
        await_service(round);
    }
    // This daemon meets instances that are starting, or that have tasks already.
    create_daemon(round, OPTIONAL);
    for _ in 0..4 {
        disturb(round);
        let pause = round.random.below(6_000);
        round.pause(pause);
    }
    // A rollback needs a revision that was deployed completely, which the faults may have prevented.
    deploy_daemon(round, CRITICAL, WORKING);
    await_daemon_deployment(round);
    await_service(round);
    delete_all(round);
}

fn register_definitions(round: &mut Round) {
    let mut definition = volumes::definition(NAME, SCRATCH);
    definition["networkMode"] = json!("awsvpc");
    definition["requiresCompatibilities"] = json!(["MANAGED_INSTANCES"]);
    definition["cpu"] = json!(TASK_CPU.to_string());
    definition["memory"] = json!(TASK_MEMORY_MIB.to_string());
    round.write("ecs:RegisterTaskDefinition", definition);
    for family in [WORKING, BROKEN] {
        round.write("ecs:RegisterDaemonTaskDefinition", daemon_definition(family, family));
    }
}

fn daemon_definition(family: &str, image: &str) -> Value {
    let mut container = container();
    container["image"] = json!(image);
    json!({ "family": family, "containerDefinitions": [container] })
}

fn definition_arn(family: &str) -> String {
    arn("ecs", &format!("daemon-task-definition/{family}:1"))
}

fn daemon_arn(name: &str) -> String {
    arn("ecs", &format!("daemon/{NAME}/{name}"))
}

fn create_provider(round: &mut Round) {
    let template = json!({
        "ec2InstanceProfileArn": "arn:aws:iam::000000000000:instance-profile/ecsInstanceRole",
        "networkConfiguration": { "subnets": subnets() },
        "instanceRequirements": { "vCpuCount": { "min": 1, "max": 4 }, "memoryMiB": { "min": 2_048 } },
    });
    let provider = json!({
        "infrastructureRoleArn": ROLE, "instanceLaunchTemplate": template,
        "infrastructureOptimization": { "scaleInAfter": 100 * round.random.below(3) },
    });
    let request = json!({ "name": NAME, "cluster": NAME, "managedInstancesProvider": provider });
    round.add(Write::new("ecs:CreateCapacityProvider", request).tolerating("already exists"));
}

/// The fields that CreateDaemon and UpdateDaemon share.
fn daemon_settings(round: &mut Round, name: &str, family: &str) -> Value {
    json!({
        "daemonTaskDefinitionArn": definition_arn(family), "critical": name == CRITICAL,
        "capacityProviderArns": [arn("ecs", &format!("capacity-provider/{NAME}"))],
        "deploymentConfiguration": { "drainPercent": 50 + 50 * round.random.below(2), "bakeTimeInMinutes": 0 },
    })
}

/// The daemon's first definition is deleted while it is in use.
fn create_daemon(round: &mut Round, name: &str) {
    let family = format!("{}-{name}", round.name);
    round.write("ecs:RegisterDaemonTaskDefinition", daemon_definition(&family, WORKING));
    let mut request = daemon_settings(round, name, &family);
    request["daemonName"] = json!(name);
    request["clusterArn"] = json!(arn("ecs", &format!("cluster/{NAME}")));
    request["clientToken"] = json!(family);
    round.write("ecs:CreateDaemon", request);
    let deletion = json!({ "daemonTaskDefinition": definition_arn(&family) });
    round.write("ecs:DeleteDaemonTaskDefinition", deletion);
}

fn deploy_daemon(round: &mut Round, name: &str, family: &str) {
    let mut request = daemon_settings(round, name, family);
    request["daemonArn"] = json!(daemon_arn(name));
    round.write("ecs:UpdateDaemon", request);
}

fn create_service(round: &mut Round) {
    let request = json!({
        "cluster": NAME, "serviceName": round.name, "clientToken": round.name, "taskDefinition": NAME,
        "desiredCount": 1 + round.random.below(TASKS_MAX),
        "capacityProviderStrategy": [{ "capacityProvider": NAME, "weight": 1 }],
        "networkConfiguration": { "awsvpcConfiguration": { "subnets": subnets() } },
        "volumeConfigurations": [volumes::configuration(SCRATCH)],
    });
    round.write("ecs:CreateService", request);
}

fn disturb(round: &mut Round) {
    match round.random.below(7) {
        0 => deploy_daemon(round, CRITICAL, BROKEN),
        1 => deploy_daemon(round, OPTIONAL, WORKING),
        2 => stop_daemon_task(round, CRITICAL),
        3 => stop_daemon_task(round, OPTIONAL),
        4 => round.destroy_machine(),
        _ => {
            let count = round.random.below(TASKS_MAX + 1);
            round.write("ecs:UpdateService", json!({ "cluster": NAME, "service": round.name, "desiredCount": count }));
        }
    }
}

fn stop_daemon_task(round: &mut Round, daemon: &'static str) {
    let victim = move |view: &View<'_>| {
        let task = view.state.all_tasks().find(|task| task.daemon() == Some(daemon) && !task.is_stopped());
        task.map(|task| task.key.to_string())
    };
    let stop = Write::computed("ecs:StopTask", move |view| Ok(json!({ "cluster": NAME, "task": victim(view) })));
    round.add(stop.tolerating("not found").only_if(move |view| Ok(victim(view).is_some())));
}

fn await_daemon_deployment(round: &mut Round) {
    use DaemonDeploymentStatus::{InProgress, Pending, RollbackInProgress};
    let status = [Pending, InProgress, RollbackInProgress].map(i32::from).into();
    let request = ListDaemonDeploymentsRequest { daemon_arn: Some(daemon_arn(CRITICAL)), status, ..Default::default() };
    round.check(move |view| match rpcs::read(view.state, &request)?.daemon_deployments.first() {
        Some(deployment) => wait(view, &format!("a daemon's deployment doesn't end: {}", deployment.status_reason())),
        None => Ok(Verdict::Done),
    });
}

/// Waits until the service has its tasks, each beside the critical daemon on a machine that has power.
fn await_service(round: &mut Round) {
    let name = round.name.clone();
    round.check(move |view| {
        let service = view.state.all_services().find(|row| *row.name == *name).ok_or("the service is missing")?;
        let served: u32 = view.state.live_tasks_of(service.key).map(|task| u32::from(is_served(view, task))).sum();
        if served == service.desired_count {
            return Ok(Verdict::Done);
        }
        wait(view, &format!("{served} of {} tasks run beside their critical daemon", service.desired_count))
    });
}

fn is_served(view: &View<'_>, task: &TaskRow) -> bool {
    let Some(host) = task.instance_key().and_then(|key| view.state.instance(key)) else { return false };
    task.is_running()
        && view.agents.iter().any(|agent| *agent.name == *host.info.token && agent.is_up())
        && view.state.live_tasks_on(host.key).any(|other| other.daemon() == Some(CRITICAL) && other.is_running())
}

/// A reason to wait, with the fleet as the cluster sees it.
fn wait(view: &View<'_>, reason: &str) -> Result<Verdict, String> {
    let fleet = rpcs::read(view.state, &DescribeManagedFleetRequest { capacity_provider: NAME.to_owned() })?;
    let mut text = format!("{reason}; the fleet has {} machines. {}", fleet.machines.len(), fleet.problem);
    for host in view.state.all_instances().filter(|host| host.is_managed() && host.status != InstanceStatus::Inactive) {
        let tasks: Vec<_> =
            view.state.live_tasks_on(host.key).map(|task| format!("{} {}", task.group, task.last_status)).collect();
        let agent = if host.agent_connected { "connected" } else { "disconnected" };
        text += &format!(" {} is {} and {agent}, with {tasks:?}.", host.info.token, host.status.as_str());
    }
    Ok(Verdict::Wait(text))
}

/// The instances go either because they are idle, or with their daemons and their provider.
fn delete_all(round: &mut Round) {
    round.write("ecs:DeleteService", json!({ "cluster": NAME, "service": round.name, "force": true }));
    if round.random.chance(700) {
        round.check(|view| Ok(no_instance_is_left(view)));
    }
    for name in [CRITICAL, OPTIONAL] {
        let deletion = Write::new("ecs:DeleteDaemon", json!({ "daemonArn": daemon_arn(name) }));
        round.add(deletion.tolerating("DaemonNotFound"));
    }
    let deletion = Write::new("ecs:DeleteCapacityProvider", json!({ "capacityProvider": NAME }));
    round.add(deletion.tolerating("Failed to get info").repeated_while(|view| {
        let providers =
            view.field("ecs:DescribeClusters", &json!({ "clusters": [NAME] }), "/clusters/0/capacityProviders")?;
        Ok(!items(&providers).is_empty())
    }));
    round.check(|view| Ok(no_instance_is_left(view)));
    let cluster = json!({ "clusterArn": arn("ecs", &format!("cluster/{NAME}")) });
    round.wait_until("ecs:ListDaemons", cluster, |response| items(&response["daemonSummariesList"]).is_empty());
}

/// Looks at the machines themselves and at ECS, because a fleet doesn't know what it has leaked.
fn no_instance_is_left(view: &View<'_>) -> Verdict {
    let machines = view.launcher.live().map(|launch| format!("machine {} isn't terminated", launch.name));
    let instances = view
        .state
        .all_instances()
        .filter(|row| row.info.ec2_instance_id.is_some() && row.status != InstanceStatus::Inactive);
    let instances = instances.map(|row| format!("{} is {}", row.info.token, row.status.as_str()));
    let tasks =
        view.state.all_tasks().filter(|task| task.capacity_provider.as_deref() == Some(NAME) && !task.is_stopped());
    let tasks = tasks.map(|task| format!("a task of {} is {}", task.group, task.last_status));
    let leftovers: Vec<String> = machines.chain(instances).chain(tasks).collect();
    if leftovers.is_empty() {
        Verdict::Done
    } else {
        Verdict::Wait(format!("an instance has leaked: {}", leftovers.join(", ")))
    }
}

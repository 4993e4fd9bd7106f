//! `drydock container-instance`.

use std::time::Duration;

use clap::Subcommand;
use drydock_client::client::Kind;
use drydock_client::context::Context;
use drydock_client::failure::Failure;
use drydock_client::output::words::{age, name_of, now, number, short_id, text};
use drydock_client::output::{Format, Table};
use drydock_client::{ids, pages};
use drydock_model::placement::{DISK_FULL, TROUBLE};
use drydock_proto::agent::{Usage, Usages, UsagesWanted};
use drydock_proto::ecs::{
    ContainerInstance, ContainerInstanceStatus, DeregisterContainerInstanceRequest, DescribeContainerInstancesResponse,
    ListContainerInstancesResponse, Resource, UpdateContainerInstancesStateRequest,
};
use serde_json::json;

use crate::database;

/// Agents measure for about a second. They are asked so often, with this pause; then those that haven't answered are left out.
const USAGE_ASKS: usize = 25;
const USAGE_PAUSE: Duration = Duration::from_millis(200);

/// Verbs of the noun.
#[derive(Debug, Subcommand)]
pub enum Verb {
    /// Lists the container instances of the cluster.
    #[command(visible_alias = "ls")]
    List {
        /// Filters by status.
        #[arg(long, value_enum)]
        status: Option<Status>,
        /// Only instances that match this expression in the cluster query language.
        #[arg(long, value_name = "EXPRESSION")]
        filter: Option<String>,
        /// Prints only the full ids, one per line.
        #[arg(short, long)]
        quiet: bool,
    },
    /// Shows the reserved and the used resources of each instance. Simulated containers use nothing.
    Usage {
        /// Only instances that match this expression in the cluster query language.
        #[arg(long, value_name = "EXPRESSION")]
        filter: Option<String>,
    },
    /// Describes container instances.
    Describe {
        /// Ids, id prefixes or ARNs.
        #[arg(required = true, num_args = 1..=100)]
        instances: Vec<String>,
    },
    /// Sets instances to DRAINING: they get no new tasks, and their service tasks move elsewhere.
    Drain {
        /// Ids, id prefixes or ARNs.
        #[arg(required = true, num_args = 1..=10)]
        instances: Vec<String>,
    },
    /// Sets instances to ACTIVE.
    Activate {
        /// Ids, id prefixes or ARNs.
        #[arg(required = true, num_args = 1..=10)]
        instances: Vec<String>,
    },
    /// Permanently removes an instance from its cluster.
    Deregister {
        /// Id, id prefix or ARN.
        instance: String,
        /// Deregisters the instance even if it runs tasks, which ends those tasks, or has the only copy of some data.
        #[arg(long)]
        force: bool,
    },
}

/// Status filter of a list.
#[derive(Debug, Clone, Copy, PartialEq, Eq, clap::ValueEnum)]
#[value(rename_all = "SCREAMING_SNAKE_CASE")]
pub enum Status {
    /// Accepts tasks.
    Active,
    /// Accepts no new tasks.
    Draining,
    /// Is joining the cluster.
    Registering,
    /// Is leaving the cluster.
    Deregistering,
    /// Couldn't join the cluster.
    RegistrationFailed,
}

impl From<Status> for ContainerInstanceStatus {
    fn from(status: Status) -> Self {
        match status {
            Status::Active => Self::Active,
            Status::Draining => Self::Draining,
            Status::Registering => Self::Registering,
            Status::Deregistering => Self::Deregistering,
            Status::RegistrationFailed => Self::RegistrationFailed,
        }
    }
}

/// Runs the verb.
///
/// # Errors
/// Those of the call, or an answer with failures.
pub async fn run(context: &Context, verb: Verb) -> Result<(), Failure> {
    match verb {
        Verb::List { status, filter, quiet } => list(context, status.map(Into::into), filter, quiet).await,
        Verb::Usage { filter } => usage(context, filter).await,
        Verb::Describe { instances } => {
            let instances = ids::instances(context, &instances).await?;
            let (container_instances, failures) =
                pages::instances(&context.client, &context.cluster, &instances).await?;
            let answer = DescribeContainerInstancesResponse { container_instances, failures };
            describe(context, &answer)?;
            context.none_failed(&answer.failures)
        }
        Verb::Drain { instances } => set(context, &instances, ContainerInstanceStatus::Draining).await,
        Verb::Activate { instances } => set(context, &instances, ContainerInstanceStatus::Active).await,
        Verb::Deregister { instance, force } => {
            let request = DeregisterContainerInstanceRequest {
                cluster: context.in_cluster(),
                container_instance: Some(ids::instance(context, &instance).await?),
                force: Some(force),
            };
            let stranded =
                if force { database::data_only_on(context, request.container_instance()).await } else { None };
            let answer = context.client.ask(Kind::Idempotent, request).await?;
            if let Some(data) = stranded {
                context.screen.note(&format!(
                    "warning: the instance had the only copy of this data: {data}. The files stay on the machine. For a \
                     database, restore a snapshot or use `drydock database adopt`."
                ));
            }
            context.screen.answer_line(&answer, || format!("deregistered {instance}"))
        }
    }
}

async fn list(
    context: &Context,
    status: Option<ContainerInstanceStatus>,
    filter: Option<String>,
    quiet: bool,
) -> Result<(), Failure> {
    let arns = pages::instance_arns(&context.client, &context.cluster, status, filter).await?;
    if quiet {
        return drydock_client::output::print(
            &arns.iter().map(|arn| format!("{}\n", name_of(arn))).collect::<String>(),
        );
    }
    let instances = match context.screen.format {
        Format::Table => pages::instances(&context.client, &context.cluster, &arns).await?.0,
        _ => Vec::new(),
    };
    let answer = ListContainerInstancesResponse { container_instance_arns: arns, next_token: None };
    context.screen.answer(&answer, || table(&instances))?;
    warn_of_remaining_data(context, &instances).await;
    Ok(())
}

/// A drained instance looks free, because draining moves no data and RUNNING counts no database.
async fn warn_of_remaining_data(context: &Context, instances: &[ContainerInstance]) {
    for instance in instances.iter().filter(|instance| instance.status() == "DRAINING") {
        let arn = instance.container_instance_arn();
        if let Some(data) = database::data_only_on(context, arn).await {
            let id = short_id(arn);
            context
                .screen
                .note(&format!("warning: {id} has the only copy of this data, which draining doesn't move: {data}"));
        }
    }
}

async fn usage(context: &Context, filter: Option<String>) -> Result<(), Failure> {
    let arns = pages::instance_arns(&context.client, &context.cluster, None, filter).await?;
    let mut usages = Usages { pending: arns.iter().map(|arn| name_of(arn).to_owned()).collect(), ..Usages::default() };
    for _ in 0..USAGE_ASKS {
        let answer = context.client.ask(Kind::Read, UsagesWanted { ids: usages.pending }).await?;
        usages.of.extend(answer.of);
        usages.pending = answer.pending;
        if usages.pending.is_empty() {
            break;
        }
        tokio::time::sleep(USAGE_PAUSE).await;
    }
    let instances = pages::instances(&context.client, &context.cluster, &arns).await?.0;
    let of = |(id, usage): (&String, &Usage)| json!({ "containerInstance": id, "cpu": usage.cpu, "memoryMib": usage.memory_mib });
    context.screen.answer(&usages.of.iter().map(of).collect::<Vec<_>>(), || usage_table(&instances, &usages))
}

/// By zone; CPU in units and memory in MiB.
fn usage_table(instances: &[ContainerInstance], usages: &Usages) -> Table {
    let heading = ["ZONE", "INSTANCE", "MACHINE", "TASKS", "CPU RESERVED", "CPU USED", "MIB RESERVED", "MIB USED"];
    let mut table = Table::new(&heading).spare(&["MACHINE"]);
    let mut sorted: Vec<&ContainerInstance> = instances.iter().collect();
    sorted.sort_by_cached_key(|instance| attribute(instance, "ecs.availability-zone"));
    for instance in sorted {
        let usage = usages.of.get(name_of(instance.container_instance_arn()));
        let used = |of: fn(&Usage) -> u32| usage.map(|usage| of(usage).to_string()).unwrap_or_default();
        let reserved =
            |name| room(instance, name).map(|(free, all)| format!("{}/{all}", all - free)).unwrap_or_default();
        table.row([
            attribute(instance, "ecs.availability-zone"),
            short_id(instance.container_instance_arn()),
            attribute(instance, "drydock.name"),
            (instance.running_tasks_count() + instance.pending_tasks_count()).to_string(),
            reserved("CPU"),
            used(|usage| usage.cpu),
            reserved("MEMORY"),
            used(|usage| usage.memory_mib),
        ]);
    }
    table
}

async fn set(context: &Context, instances: &[String], status: ContainerInstanceStatus) -> Result<(), Failure> {
    let request = UpdateContainerInstancesStateRequest {
        cluster: context.in_cluster(),
        container_instances: ids::instances(context, instances).await?,
        status: Some(status.into()),
    };
    let answer = context.client.ask(Kind::Idempotent, request).await?;
    warn_of_remaining_data(context, &answer.container_instances).await;
    context.answer_beside(&answer, &answer.failures, || table(&answer.container_instances))
}

/// Instances for people; CPU in units and memory in MiB, what is free of what there is.
#[must_use]
pub fn table(instances: &[ContainerInstance]) -> Table {
    let heading =
        ["INSTANCE", "MACHINE", "STATUS", "AGENT", "ZONE", "RUNNING", "PENDING", "CPU FREE", "MEMORY FREE", "AGE"];
    let mut table = Table::new(&heading).spare(&["AGE", "PENDING", "STATUS"]).added(&["MACHINE"]).late(&["MACHINE"]);
    let now = now();
    for instance in instances {
        table.row([
            short_id(instance.container_instance_arn.as_deref().unwrap_or_default()),
            machine(instance),
            text(instance.status.as_deref()),
            match attribute(instance, TROUBLE).as_str() {
                _ if !instance.agent_connected.unwrap_or_default() => "disconnected".to_owned(),
                "" => "connected".to_owned(),
                DISK_FULL => "disk-full".to_owned(),
                _ => "disk-error".to_owned(),
            },
            attribute(instance, "ecs.availability-zone"),
            number(instance.running_tasks_count),
            number(instance.pending_tasks_count),
            share(instance, "CPU"),
            share(instance, "MEMORY"),
            age(now, instance.registered_at.as_ref()),
        ]);
    }
    table
}

/// The machine's name, and whether its containers are only simulated.
fn machine(instance: &ContainerInstance) -> String {
    let name = attribute(instance, "drydock.name");
    // An instance that was registered through the API has no Docker version either, but it lacks an agent's attributes.
    let has_agent = instance.attributes.iter().any(|attribute| attribute.name().starts_with("drydock."));
    let lacks_docker = instance.version_info.as_ref().is_some_and(|info| info.docker_version.is_none());
    if lacks_docker && has_agent { format!("{name} (simulated)").trim_start().to_owned() } else { name }
}

fn attribute(instance: &ContainerInstance, name: &str) -> String {
    let found = instance.attributes.iter().find(|attribute| attribute.name.as_deref() == Some(name));
    found.and_then(|attribute| attribute.value.clone()).unwrap_or_default()
}

fn share(instance: &ContainerInstance, name: &str) -> String {
    room(instance, name).map(|(free, all)| format!("{free}/{all}")).unwrap_or_default()
}

/// What is free of a resource, and what there is.
fn room(instance: &ContainerInstance, name: &str) -> Option<(i32, i32)> {
    let of = |resources: &[Resource]| {
        resources.iter().find(|r| r.name.as_deref() == Some(name)).and_then(|resource| resource.integer_value)
    };
    of(&instance.remaining_resources).zip(of(&instance.registered_resources))
}

fn describe(context: &Context, answer: &DescribeContainerInstancesResponse) -> Result<(), Failure> {
    if context.screen.format != Format::Table {
        return context.screen.document(answer);
    }
    context.screen.rows(&table(&answer.container_instances))?;
    for instance in &answer.container_instances {
        context.screen.line(&format!("\n{}", instance.container_instance_arn.as_deref().unwrap_or_default()))?;
        let mut attributes = Table::new(&["ATTRIBUTE", "VALUE"]);
        let shown = instance.attributes.iter().filter(|a| a.value.as_deref().is_some_and(|value| !value.is_empty()));
        shown.for_each(|a| attributes.row([text(a.name.as_deref()), text(a.value.as_deref())]));
        context.screen.rows(&attributes)?;
    }
    Ok(())
}

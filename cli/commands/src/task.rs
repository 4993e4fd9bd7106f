//! `drydock task`.

use std::path::PathBuf;
use std::time::Duration;

use clap::{Args, Subcommand};
use drydock_client::client::{Kind, client_token};
use drydock_client::context::Context;
use drydock_client::failure::Failure;
use drydock_client::load::request::TASK;
use drydock_client::output::live::Progress;
use drydock_client::output::words::{self, age, name_of, now, number, short_id, spelling, tasks as counted, text};
use drydock_client::output::{Format, Room, Table};
use drydock_client::service_flags::{ExecFlags, LaunchTypeFlag, NetworkFlags, PlacementFlags, TagFlags};
use drydock_client::{flags, ids, pages};
use drydock_explain::failure::in_short as why;
use drydock_explain::task::{ebs_volume, go_on};
use drydock_proto::control::{GetCostsRequest, GetCostsResponse, InterruptTaskRequest};
use drydock_proto::ecs::{
    CapacityProviderStrategyItem, ContainerOverride, DescribeTasksResponse, DesiredStatus, Failure as EcsFailure,
    HealthStatus, KeyValuePair, ListTasksRequest, ListTasksResponse, RunTaskRequest, StopTaskRequest, Tag, Task,
    TaskOverride, TaskStopCode,
};

use crate::shared::{explain, interrupt, lookups, places, wait};
use crate::volume_flags::VolumeFlags;
use crate::{cost, protection, timeline};

/// Verbs of the noun.
#[derive(Debug, Subcommand)]
pub enum Verb {
    /// Runs tasks from a task definition.
    Run(Box<Run>),
    /// Tells a task to stop.
    Stop {
        /// Id, id prefix or ARN.
        task: String,
        /// The reason to store with the task.
        #[arg(long)]
        reason: Option<String>,
        /// Waits until the task is STOPPED.
        #[arg(long)]
        wait: bool,
        /// The maximum time to wait.
        #[arg(long, default_value = "10m", value_parser = flags::duration, requires = "wait")]
        timeout: Duration,
    },
    /// Protects service tasks from scale-in and deployments, for two hours unless you give --for.
    Protect {
        /// Ids, id prefixes or ARNs.
        #[arg(required = true, num_args = 1..=10)]
        tasks: Vec<String>,
        /// The duration in whole minutes, from 1m to 48h.
        #[arg(long = "for", value_name = "DURATION", value_parser = flags::duration)]
        lasting: Option<Duration>,
        /// Ends the protection.
        #[arg(long, conflicts_with = "lasting")]
        off: bool,
    },
    /// Shows whether tasks are protected, and until when.
    Protection {
        /// Ids, id prefixes or ARNs.
        #[arg(required = true, num_args = 1..=100)]
        tasks: Vec<String>,
    },
    /// Interrupts a FARGATE_SPOT task, as AWS does when it reclaims capacity. The task is warned, and stops within two minutes.
    Interrupt {
        /// Id, id prefix or ARN.
        task: String,
    },
    /// Lists the cluster's tasks. For stopping and stopped tasks, give --desired-status STOPPED.
    #[command(visible_alias = "ls")]
    List {
        /// Only tasks of this service.
        #[arg(long)]
        service: Option<String>,
        /// Only tasks of this family.
        #[arg(long)]
        family: Option<String>,
        /// Only tasks on this container instance.
        #[arg(long)]
        container_instance: Option<String>,
        /// Only tasks with this startedBy.
        #[arg(long)]
        started_by: Option<String>,
        /// Only tasks with this desiredStatus.
        #[arg(long, value_enum, default_value_t)]
        desired_status: Desired,
        /// Prints only the full ids, one per line.
        #[arg(short, long)]
        quiet: bool,
    },
    /// Explains why a task is waiting, can't be placed, or was stopped.
    Explain {
        /// Id, id prefix or ARN.
        task: String,
    },
    /// Shows when each step of a task began, from its placement to its end, and how long it took.
    Timeline {
        /// Id, id prefix or ARN.
        task: String,
    },
    /// Describes tasks.
    Describe {
        /// Ids, id prefixes or ARNs.
        #[arg(required = true, num_args = 1..=100)]
        tasks: Vec<String>,
    },
}

/// Filter of a list.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Default, clap::ValueEnum)]
#[value(rename_all = "SCREAMING_SNAKE_CASE")]
pub enum Desired {
    /// Tasks that are starting or running.
    #[default]
    Running,
    /// Tasks that are stopping or stopped. As in ECS, they are listed for an hour.
    Stopped,
}

/// Arguments of `task run`. A flag wins over the same member of the file.
#[derive(Debug, Args)]
pub struct Run {
    /// FAMILY, FAMILY:REVISION or ARN.
    #[arg(required_unless_present = "file")]
    task_definition: Option<String>,
    /// RunTask's input as a file (JSON or YAML, `-` is stdin).
    #[arg(short, long, value_name = "FILE")]
    file: Option<PathBuf>,
    /// The number of tasks, from 1 to 10.
    #[arg(short = 'n', long, allow_negative_numbers = true)]
    count: Option<i32>,
    /// Where the tasks run.
    #[arg(long, value_enum)]
    launch_type: Option<LaunchTypeFlag>,
    /// A capacity provider and its share: NAME, NAME=WEIGHT or NAME=WEIGHT:BASE; repeat or separate by commas for more.
    #[arg(long, value_name = "ITEM", value_delimiter = ',', value_parser = flags::strategy_item, conflicts_with = "launch_type")]
    capacity_provider_strategy: Vec<CapacityProviderStrategyItem>,
    #[command(flatten)]
    network: NetworkFlags,
    #[command(flatten)]
    placement: PlacementFlags,
    /// The task group [default: family:FAMILY].
    #[arg(long)]
    group: Option<String>,
    /// Who started the tasks, in up to 128 characters.
    #[arg(long)]
    started_by: Option<String>,
    /// The container that gets --env and the command. Optional if the task has only one container.
    #[arg(long, value_name = "NAME")]
    container: Option<String>,
    /// An environment variable for the container; repeat for more.
    #[arg(short, long, value_name = "NAME=VALUE", value_parser = flags::pair)]
    env: Vec<(String, String)>,
    /// A tag; repeat for more.
    #[arg(long, value_name = "KEY=VALUE", value_parser = flags::tag)]
    tag: Vec<Tag>,
    #[command(flatten)]
    tags: TagFlags,
    #[command(flatten)]
    exec: ExecFlags,
    #[command(flatten)]
    volume: VolumeFlags,
    /// Shows where the tasks would be placed, or why placement would fail, without running them.
    #[arg(long, conflicts_with = "wait")]
    dry_run: bool,
    /// Prints only the full ids, one per line.
    #[arg(short, long, conflicts_with = "dry_run")]
    quiet: bool,
    /// Waits until all tasks are STOPPED, and exits with code 4 if any exit code isn't 0. With =running, waits until all tasks are RUNNING.
    #[arg(long, value_enum, num_args = 0..=1, require_equals = true, default_missing_value = "stopped")]
    wait: Option<wait::TaskGoal>,
    /// The maximum time to wait.
    #[arg(long, default_value = "10m", value_parser = flags::duration, requires = "wait")]
    timeout: Duration,
    /// How to show progress.
    #[arg(long, value_enum, default_value_t, requires = "wait")]
    progress: Progress,
    /// The command for the container, after `--`.
    #[arg(last = true)]
    command: Vec<String>,
}

/// Runs the verb.
///
/// # Errors
/// A wrong file, those of the calls, an answer with failures, or a wait that ends badly.
pub async fn run(context: &Context, verb: Verb) -> Result<(), Failure> {
    match verb {
        Verb::Run(arguments) => run_tasks(context, *arguments).await,
        Verb::Stop { task, reason, wait, timeout } => {
            let request =
                StopTaskRequest { cluster: context.in_cluster(), task: Some(ids::task(context, &task).await?), reason };
            let answer = context.client.ask(Kind::Idempotent, request).await?;
            if wait {
                let arn = answer.task.as_ref().and_then(|task| task.task_arn.clone()).unwrap_or_default();
                let arns = [arn];
                let ended = wait::tasks(context, &arns, wait::TaskGoal::Stopped, timeout, Progress::Auto);
                let id = stopped_name(answer.task.as_ref());
                let left = || format!("Task {id} stops by itself: `drydock task explain {id}` shows its status.");
                interrupt::unless(context, ended, left).await?;
            }
            let line =
                || format!("{} {}", if wait { "stopped" } else { "stopping" }, stopped_name(answer.task.as_ref()));
            context.screen.answer_line(&answer, line)
        }
        Verb::Protect { tasks, lasting, off } => protection::protect(context, &tasks, lasting, off).await,
        Verb::Protection { tasks } => protection::protection(context, &tasks).await,
        Verb::Interrupt { task } => {
            let task = ids::task(context, &task).await?;
            let request = InterruptTaskRequest { cluster: context.cluster.clone(), task };
            let answer = context.client.ask(Kind::Idempotent, request).await?;
            context.screen.answer_line(&answer, || format!("interrupted {}", stopped_name(answer.task.as_ref())))
        }
        Verb::List { service, family, container_instance, started_by, desired_status, quiet } => {
            let container_instance = match container_instance {
                Some(given) => Some(ids::instance(context, &given).await?),
                None => None,
            };
            let desired = match desired_status {
                Desired::Running => DesiredStatus::Running,
                Desired::Stopped => DesiredStatus::Stopped,
            };
            let request = ListTasksRequest {
                cluster: context.in_cluster(),
                service_name: service,
                family,
                container_instance,
                started_by,
                desired_status: Some(desired.into()),
                ..Default::default()
            };
            list(context, request, quiet).await
        }
        Verb::Explain { task } => explain::task(&places::of_task(context, &task).await?, &task).await,
        Verb::Timeline { task } => timeline::of_task(&places::of_task(context, &task).await?, &task).await,
        Verb::Describe { tasks } => {
            let context = &match &tasks[..] {
                [task] => places::of_task(context, task).await?,
                _ => context.clone(),
            };
            let tasks = ids::tasks(context, &tasks).await?;
            let (tasks, failures) = pages::tasks(&context.client, &context.cluster, &tasks).await?;
            let answer = DescribeTasksResponse { tasks, failures };
            let arns = answer.tasks.iter().filter_map(|task| task.task_arn.clone()).collect();
            let request =
                GetCostsRequest { cluster: context.cluster.clone(), tasks: arns, ..GetCostsRequest::default() };
            let costs = cost::costs(context, request).await?;
            describe(context, &answer, &costs)?;
            context.none_failed(&answer.failures)
        }
    }
}

fn stopped_name(task: Option<&Task>) -> String {
    short_id(task.and_then(|task| task.task_arn.as_deref()).unwrap_or_default())
}

async fn list(context: &Context, request: ListTasksRequest, quiet: bool) -> Result<(), Failure> {
    let arns = pages::task_arns(&context.client, request.clone()).await?;
    if quiet {
        let ids: String = arns.iter().map(|arn| format!("{}\n", name_of(arn))).collect();
        return drydock_client::output::print(&ids);
    }
    let tasks = match context.screen.format {
        Format::Table => pages::tasks(&context.client, &context.cluster, &arns).await?.0,
        _ => Vec::new(),
    };
    if arns.is_empty() && context.screen.is_for_people() && request.desired_status() == DesiredStatus::Running {
        let stopped = ListTasksRequest { desired_status: Some(DesiredStatus::Stopped.into()), ..request };
        let stopped = pages::task_arns(&context.client, stopped).await?.len();
        let hint = if stopped > 0 { format!(" ({stopped} stopped: --desired-status STOPPED)") } else { String::new() };
        return context.screen.line(&format!("no task runs{hint}"));
    }
    let answer = ListTasksResponse { task_arns: arns, next_token: None };
    context.screen.answer(&answer, || table(&tasks, context.screen.room()))
}

async fn run_tasks(context: &Context, arguments: Run) -> Result<(), Failure> {
    let (wait, timeout, progress) = (arguments.wait, arguments.timeout, arguments.progress);
    let (dry_run, quiet) = (arguments.dry_run, arguments.quiet);
    let volume_flags = arguments.volume.clone();
    let mut request = run_request(context, only_container(context, arguments).await?)?;
    let volume = if dry_run { volume_flags.of_dry_run() } else { volume_flags.of_task(context).await? };
    if let Some(volume) = volume {
        request.volume_configurations = vec![volume];
    }
    if dry_run {
        return explain::dry_run(context, request).await;
    }
    let asked = request.clone();
    let mut answer = context.client.ask(Kind::Idempotent, request).await?;
    if !answer.failures.is_empty() && context.screen.format == Format::Table {
        let placed = u32::try_from(answer.tasks.len()).unwrap_or_default();
        let wanted = asked.count.and_then(|count| u32::try_from(count).ok()).unwrap_or(1);
        if explain::unplaced(context, asked, answer.failures.len()).await && context.screen.is_for_people() {
            // ECS has a failure for each instance that was asked.
            let reason = Some(format!("{} couldn't be placed", counted(wanted.saturating_sub(placed))));
            answer.failures = vec![EcsFailure { reason, ..EcsFailure::default() }];
        }
    }
    let arns: Vec<String> = answer.tasks.iter().filter_map(|task| task.task_arn.clone()).collect();
    if quiet {
        let ids: String = arns.iter().map(|arn| format!("{}\n", name_of(arn))).collect();
        drydock_client::output::print(&ids)?;
    }
    let Some(goal) = wait.filter(|_| !arns.is_empty()) else {
        return match quiet {
            true => context.none_failed(&answer.failures),
            false => context.answer_beside(&answer, &answer.failures, || table(&answer.tasks, context.screen.room())),
        };
    };
    let ended = wait::tasks(context, &arns, goal, timeout, progress);
    let ended = interrupt::unless(context, ended, || go_on(&arns)).await;
    if let Ok(tasks) = ended.as_ref()
        && !quiet
    {
        let answer = DescribeTasksResponse { tasks: tasks.clone(), failures: Vec::new() };
        context.screen.answer(&answer, || table(tasks, context.screen.room()))?;
    }
    context.none_failed(&answer.failures)?;
    let tasks = ended?;
    wait::all_succeeded(context, &tasks, goal).await?;
    // Programs read the piped table, so its cells stay as they are.
    let is_piped = context.screen.format == Format::Table && context.screen.room() == Room::Piped;
    if is_piped && !quiet && goal != wait::TaskGoal::Running {
        for task in &tasks {
            context.screen.note(&format!("task {} succeeded {}", short_id(task.task_arn()), exit_codes(task)));
        }
    }
    Ok(())
}

/// The arguments with the name of the container that they are for, where the task definition has one alone.
async fn only_container(context: &Context, arguments: Run) -> Result<Run, Failure> {
    let for_one = !arguments.env.is_empty() || !arguments.command.is_empty();
    if !for_one || arguments.container.is_some() {
        return Ok(arguments);
    }
    let Some(definition) = arguments.task_definition.clone() else {
        return Err(Failure::Usage("--env and the command are for one container: name it by --container".to_owned()));
    };
    let found = lookups::found(context, definition).await?;
    let names: Vec<String> = found.container_definitions.into_iter().filter_map(|container| container.name).collect();
    match <[String; 1]>::try_from(names) {
        Ok([only]) => Ok(Run { container: Some(only), ..arguments }),
        Err(names) => Err(Failure::Usage(format!(
            "--env and the command are for one container: name it by --container ({})",
            names.join(", ")
        ))),
    }
}

fn run_request(context: &Context, arguments: Run) -> Result<RunTaskRequest, Failure> {
    let mut request: RunTaskRequest = context.request_from(arguments.file.as_deref(), TASK)?;
    request.cluster = context.cluster_over(request.cluster);
    request.task_definition = arguments.task_definition.or(request.task_definition);
    request.count = arguments.count.or(request.count);
    request.launch_type = arguments.launch_type.map(LaunchTypeFlag::number).or(request.launch_type);
    if !arguments.capacity_provider_strategy.is_empty() {
        request.capacity_provider_strategy = arguments.capacity_provider_strategy;
    }
    request.network_configuration = arguments.network.configuration().or(request.network_configuration);
    arguments.placement.merge(&mut request.placement_constraints, &mut request.placement_strategy);
    request.group = arguments.group.or(request.group);
    request.started_by = arguments.started_by.or(request.started_by);
    request.tags.extend(arguments.tag);
    request.propagate_tags = arguments.tags.propagate().or(request.propagate_tags);
    request.enable_ecs_managed_tags = arguments.tags.enable_ecs_managed_tags.or(request.enable_ecs_managed_tags);
    request.enable_execute_command = arguments.exec.enable_execute_command.or(request.enable_execute_command);
    if let Some(name) = arguments.container {
        let environment = arguments.env.into_iter();
        let wanted = ContainerOverride {
            name: Some(name.clone()),
            command: arguments.command,
            environment: environment
                .map(|(name, value)| KeyValuePair { name: Some(name), value: Some(value) })
                .collect(),
            ..Default::default()
        };
        let overrides = request.overrides.get_or_insert_with(TaskOverride::default);
        overrides.container_overrides.retain(|other| other.name.as_ref() != Some(&name));
        overrides.container_overrides.push(wanted);
    }
    if request.client_token.is_none() {
        request.client_token = Some(client_token()?);
    }
    Ok(request)
}

/// Tasks for people: on a terminal, `room`, with why they stopped in a few words.
#[must_use]
pub fn table(tasks: &[Task], room: Room) -> Table {
    let in_short = matches!(room, Room::Columns(_));
    let heading =
        ["TASK", "STATUS", "DESIRED", "HEALTH", "TASK DEFINITION", "GROUP", "ADDRESS", "INSTANCE", "AGE", "REASON"];
    // Of tasks that have stopped their reasons tell more than their health.
    let stopped = !tasks.is_empty() && tasks.iter().all(|task| task.last_status() == "STOPPED");
    let of_one = tasks.windows(2).all(|two| two[0].group == two[1].group);
    let spare: &[&str] = match (stopped, of_one) {
        (true, true) => &["DESIRED", "STATUS", "GROUP", "ADDRESS", "INSTANCE", "HEALTH", "AGE"],
        (true, false) => &["DESIRED", "STATUS", "ADDRESS", "INSTANCE", "HEALTH", "GROUP", "AGE"],
        (false, true) => &["DESIRED", "GROUP", "INSTANCE", "AGE", "ADDRESS"],
        (false, false) => &["DESIRED", "INSTANCE", "AGE", "ADDRESS", "GROUP"],
    };
    let mut tasks: Vec<&Task> = tasks.iter().collect();
    if stopped && in_short {
        // The newest first: the last failure is what people look for.
        tasks.sort_by_key(|task| std::cmp::Reverse(task.stopped_at.map(|at| (at.seconds, at.nanos))));
    }
    let is_checked =
        tasks.iter().any(|task| matches!(task.health_status(), HealthStatus::Healthy | HealthStatus::Unhealthy));
    let spare = if is_checked { spare.to_vec() } else { [&["HEALTH"], spare].concat() };
    let mut table = Table::new(&heading).spare(&spare).added(&["ADDRESS"]).late(&["TASK DEFINITION"]);
    let now = now();
    for task in tasks {
        table.row([
            short_id(task.task_arn.as_deref().unwrap_or_default()),
            text(task.last_status.as_deref()),
            text(task.desired_status.as_deref()),
            spelling::<HealthStatus>(task.health_status),
            name_of(task.task_definition_arn.as_deref().unwrap_or_default()).to_owned(),
            text(task.group.as_deref()),
            // Nobody is there any more.
            if task.last_status() == "STOPPED" { String::new() } else { address(task) },
            short_id(task.container_instance_arn.as_deref().unwrap_or_default()),
            age(now, task.created_at.as_ref()),
            match room {
                Room::Columns(_) => why(task.stopped_reason(), &task.containers),
                Room::Wide => [task.stopped_reason().to_owned(), exit_codes(task)].join(" ").trim().to_owned(),
                Room::Piped => text(task.stopped_reason.as_deref()),
            },
        ]);
    }
    table
}

/// `(app exited with code 0)`, or nothing if no container has an exit code.
fn exit_codes(task: &Task) -> String {
    let exited =
        task.containers.iter().filter_map(|one| Some(format!("{} exited with code {}", one.name(), one.exit_code?)));
    let exited: Vec<String> = exited.collect();
    if exited.is_empty() { String::new() } else { format!("({})", exited.join(", ")) }
}

fn describe(context: &Context, answer: &DescribeTasksResponse, costs: &GetCostsResponse) -> Result<(), Failure> {
    if context.screen.format != Format::Table {
        return context.screen.document(&cost::WithCosts { answer, costs });
    }
    for (at, task) in answer.tasks.iter().enumerate() {
        if at > 0 {
            context.screen.line("")?;
        }
        context.screen.line(&facts(task))?;
        if let Some(cost) = costs.tasks.iter().find(|cost| Some(&cost.task_arn) == task.task_arn.as_ref()) {
            context
                .screen
                .line(&format!("  cost on Fargate: {}", cost::of_task(cost, context.screen.is_for_people())))?;
        }
        context.screen.table(&containers(task))?;
    }
    Ok(())
}

fn facts(task: &Task) -> String {
    let time = |time: &Option<prost_types::Timestamp>| time.as_ref().map(ToString::to_string).unwrap_or_default();
    let values = [
        ("status", text(task.last_status.as_deref())),
        ("desired", text(task.desired_status.as_deref())),
        ("health", spelling::<HealthStatus>(task.health_status)),
        ("task definition", name_of(task.task_definition_arn.as_deref().unwrap_or_default()).to_owned()),
        ("group", text(task.group.as_deref())),
        ("started by", text(task.started_by.as_deref())),
        ("instance", name_of(task.container_instance_arn.as_deref().unwrap_or_default()).to_owned()),
        ("zone", text(task.availability_zone.as_deref())),
        ("public address", public_address(task)),
        ("EBS volume", ebs_volume(task).unwrap_or_default()),
        ("created", time(&task.created_at)),
        ("started", time(&task.started_at)),
        ("stopped", time(&task.stopped_at)),
        ("stop code", spelling::<TaskStopCode>(task.stop_code)),
        ("reason", text(task.stopped_reason.as_deref())),
    ];
    words::facts(task.task_arn(), &values)
}

/// Where a task is reached: a port of its machine, its public address, or that in its VPC; empty where nowhere.
#[must_use]
pub fn address(task: &Task) -> String {
    let bindings = task.containers.iter().flat_map(|container| &container.network_bindings);
    let port = bindings.filter_map(|binding| Some((binding.bind_ip.as_deref()?, binding.host_port?))).next();
    if let Some((ip, port)) = port {
        // All addresses of the machine: the nearest is this one.
        return format!("{}:{port}", if ip == "0.0.0.0" { "127.0.0.1" } else { ip });
    }
    let public = public_address(task);
    let mut own = task.containers.iter().flat_map(|container| &container.network_interfaces);
    if public.is_empty() { own.find_map(|one| one.private_ipv4_address.clone()).unwrap_or_default() } else { public }
}

/// Where others than its VPC reach it; empty where nobody does.
fn public_address(task: &Task) -> String {
    let mut details = task.attachments.iter().flat_map(|attachment| &attachment.details);
    details
        .find(|detail| detail.name() == "publicIPv4Address")
        .map(|detail| detail.value().to_owned())
        .unwrap_or_default()
}

fn containers(task: &Task) -> Table {
    let mut table = Table::new(&["CONTAINER", "STATUS", "EXIT CODE", "HEALTH", "IMAGE", "ADDRESS", "REASON"]);
    for container in &task.containers {
        let own = container.network_interfaces.iter().filter_map(|i| i.private_ipv4_address.clone());
        let bound = container
            .network_bindings
            .iter()
            .map(|binding| format!("{}:{}", binding.bind_ip.as_deref().unwrap_or_default(), number(binding.host_port)));
        table.row([
            text(container.name.as_deref()),
            text(container.last_status.as_deref()),
            number(container.exit_code),
            spelling::<HealthStatus>(container.health_status),
            text(container.image.as_deref()),
            own.chain(bound).collect::<Vec<_>>().join(","),
            text(container.reason.as_deref()),
        ]);
    }
    table
}

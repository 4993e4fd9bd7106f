//! `drydock run`: runs a command in a new task that has a service's settings, or a family's task definition.

use std::time::{Duration, Instant};

use clap::Args;
use drydock_client::client::Kind;
use drydock_client::context::Context;
use drydock_client::failure::{EXIT_INTERRUPTED, Failure};
use drydock_client::locate::{Located, Subject, locate};
use drydock_client::output::live::Progress;
use drydock_client::output::reminder::Reminder;
use drydock_client::output::words::short_id;
use drydock_client::runtime::stop_signal;
use drydock_client::{pages, standalone};
use drydock_model::local::{Console, RUN_GROUP_PREFIX, main_container};
use drydock_proto::ecs::{
    ContainerDefinition, ContainerOverride, KeyValuePair, NetworkMode, StopTaskRequest, Task, TaskDefinition,
    TaskOverride,
};

use crate::exec::{self, ConsoleFlags, Session};
use crate::lenders::{self, Lender};
use crate::logs;
use crate::shared::inputs::variable;
use crate::shared::lookups::{self, find_service};
use crate::shared::{explain, places, wait};
use crate::volume_flags::VolumeFlags;

/// The wait for the container to start. Then the task is stopped. The command itself may take any time.
const START_MAX: Duration = Duration::from_secs(600);
/// The wait for an interrupted task to stop, and for controllers during an outage.
const PATIENCE: Duration = Duration::from_secs(180);
/// The wait for the controllers to learn that a command has ended.
const REPORT_MAX: Duration = Duration::from_secs(5);
/// The exit code if the output's reader has gone, as shells report SIGPIPE. The command was cut short, so it must not be 0.
const EXIT_BROKEN_PIPE: u8 = 141;
/// The length of a simulated container's runtimeId. Docker's ids have 64 digits.
const SIMULATED_ID_CHARS: usize = 32;
/// A simulated container without this label never exits.
const SIMULATED_RUN_TIME: &str = "drydock.sim/run-for-ms";

/// Arguments of the command.
#[derive(Debug, Default, Args)]
pub struct Arguments {
    /// The service whose task definition, network and launch settings the task gets: name or ARN. Or a task definition's
    /// FAMILY[:REVISION], such as the stack's own migration.
    service: String,
    /// With a family: the service whose network and launch settings the task gets [default: the most similar service].
    #[arg(long, value_name = "SERVICE")]
    like: Option<String>,
    #[command(flatten)]
    console: ConsoleFlags,
    /// The container that runs the command [default: the one named like the service, or else the first essential one].
    #[arg(long, value_name = "NAME")]
    container: Option<String>,
    /// A variable for the container; repeat for more. Without a value, it is copied from your environment.
    #[arg(short, long, value_name = "NAME[=VALUE]", value_parser = variable)]
    env: Vec<KeyValuePair>,
    #[command(flatten)]
    volume: VolumeFlags,
    /// The command and its arguments [default: the container's own command].
    #[arg(trailing_var_arg = true)]
    command: Vec<String>,
}

/// Does what `drydock run SERVICE -- COMMAND` does.
///
/// # Errors
/// As [`run`].
pub async fn borrow_service(context: &Context, service: &str, command: &[String]) -> Result<(), Failure> {
    let arguments = Arguments {
        service: service.to_owned(),
        command: command.to_vec(),
        console: ConsoleFlags::NONE,
        ..Arguments::default()
    };
    run(context, arguments).await
}

/// Runs the command. From then on, SIGINT and SIGTERM no longer end the process by themselves.
///
/// # Errors
/// [`Failure::Ended`] with the command's exit code, or the reason why the command didn't run.
pub async fn run(context: &Context, arguments: Arguments) -> Result<(), Failure> {
    let name = arguments.like.as_ref().unwrap_or(&arguments.service);
    let Located { context: found, hint } = match places::of_arn(name).filter(|place| places::includes(context, place)) {
        Some(place) => Located { context: places::enter(context, &place)?, hint: None },
        None => locate(context.clone(), Some(Subject::service(name))).await?,
    };
    let lender = match find_service(&found, name).await {
        Ok(service) => {
            let family = arguments.like.as_ref().map(|_| arguments.service.clone());
            Lender { context: found, service, family }
        }
        // A service that is elsewhere is what the user means, even if a family has its name.
        Err(failure) if arguments.like.is_none() && hint.is_none() => {
            Box::pin(lenders::for_family(context, name)).await?.ok_or(failure)?
        }
        Err(failure) => return Err(failure.elsewhere(hint)),
    };
    Box::pin(run_like(&lender, arguments)).await
}

async fn run_like(lender: &Lender, arguments: Arguments) -> Result<(), Failure> {
    let Lender { context, service, family } = lender;
    let console = arguments.console.choose()?;
    let mut request = standalone::request_like(service)?;
    let definition = lookups::found(context, family.as_deref().unwrap_or(request.task_definition()).to_owned()).await?;
    let name = if family.is_some() { definition.family() } else { service.service_name() };
    if family.is_some() {
        request.task_definition.clone_from(&definition.task_definition_arn);
        request.volume_configurations.clear();
        request.network_configuration.take_if(|_| definition.network_mode() != NetworkMode::Awsvpc);
    }
    request.group = Some(format!("{RUN_GROUP_PREFIX}{name}"));
    request.started_by = Some("drydock-run".to_owned());
    let container = choose_container(&definition, name, arguments.container.as_deref())?;
    let variables = console.map(Console::variable).into_iter().chain(exec::terminal_variable(console));
    if let Some(volume) = arguments.volume.of_task(context).await? {
        request.volume_configurations = vec![volume];
    }
    let change = ContainerOverride {
        name: container.name.clone(),
        command: arguments.command,
        environment: variables.chain(arguments.env).collect(),
        ..Default::default()
    };
    request.cluster = context.in_cluster();
    request.overrides = Some(TaskOverride { container_overrides: vec![change], ..Default::default() });
    let mut meshes =
        service.deployments.iter().filter_map(|deployment| deployment.service_connect_configuration.as_ref());
    if meshes.any(|mesh| mesh.enabled()) {
        context.screen.note("note: as on ECS, a standalone task can't use the names of Service Connect");
    }
    // Registered before the task exists, so that an early Ctrl-C stops it too.
    let interruption = stop_signal();
    let response = context.client.ask(Kind::Idempotent, request.clone()).await?;
    let Some(arn) = response.tasks.first().map(Task::task_arn) else {
        explain::unplaced(context, request, 1).await;
        context.none_failed(&response.failures)?;
        return Err(Failure::Partly("the task couldn't be placed".to_owned()));
    };
    let job = Job { context, arn, container, console, needs_console: arguments.console.are_given() };
    let outcome = tokio::select! {
        outcome = Box::pin(job.attend()) => outcome,
        () = interruption => return job.interrupt().await,
    };
    // ECS stops the task by itself only if an essential container has exited.
    if outcome.is_err() || container.essential == Some(false) {
        job.stop("drydock run has ended").await?;
    }
    match outcome? {
        0 => Ok(()),
        code => Err(Failure::Ended(u8::try_from(code).unwrap_or(u8::MAX))),
    }
}

fn choose_container<'a>(
    definition: &'a TaskDefinition,
    service: &str,
    name: Option<&str>,
) -> Result<&'a ContainerDefinition, Failure> {
    let containers = &definition.container_definitions;
    let container = match name {
        Some(name) => containers.iter().find(|container| container.name() == name),
        None => main_container(definition, Some(service)),
    };
    container.ok_or_else(|| {
        let names: Vec<_> = containers.iter().map(ContainerDefinition::name).collect();
        Failure::Usage(format!("--container must be one of: {}", names.join(", ")))
    })
}

/// The task, and the container that runs the command.
struct Job<'a> {
    context: &'a Context,
    arn: &'a str,
    container: &'a ContainerDefinition,
    console: Option<Console>,
    /// The user has asked for the console, so the command must not run without it.
    needs_console: bool,
}

impl Job<'_> {
    /// Prints the command's output, and returns its exit code.
    async fn attend(&self) -> Result<i32, Failure> {
        self.await_start().await?;
        if let Some(console) = self.console {
            match Session::attach(self.context, self.arn, self.container.name(), console).await {
                Ok(session) => match session.hold().await {
                    // A migration must survive the loss of a controller.
                    Err(Failure::Unavailable(_) | Failure::Other(_)) if !self.needs_console => {
                        self.context
                            .screen
                            .note("note: the command has lost its terminal, so its log follows from the start");
                    }
                    code => return self.finish(code?).await,
                },
                // A quick command has only left its log.
                Err(_) if self.has_ended().await? => {}
                Err(failure) if self.needs_console => return Err(failure),
                Err(failure) => self.context.screen.note(&format!("note: the command gets no input: {failure}")),
            }
        }
        match logs::print_plainly(self.context, self.arn, self.container.name()).await {
            Ok(()) => {}
            Err(Failure::OutputClosed) => return Err(Failure::Ended(EXIT_BROKEN_PIPE)),
            // A migration must not be cut short because its log can't be read.
            Err(failure) => self.context.screen.note(&format!("note: the command's output can't be read: {failure}")),
        }
        let _reminder = Reminder::start("the command's exit code");
        loop {
            if let Some(code) = self.describe().await?.exit_code {
                return Ok(code);
            }
            tokio::time::sleep(wait::POLL).await;
        }
    }

    /// The agent knows of an exit a moment before the controllers do.
    async fn has_ended(&self) -> Result<bool, Failure> {
        let deadline = Instant::now() + REPORT_MAX;
        while self.describe().await?.exit_code.is_none() {
            if Instant::now() >= deadline {
                return Ok(false);
            }
            tokio::time::sleep(wait::POLL).await;
        }
        Ok(true)
    }

    /// A session also ends if the user gives it up, and the task must not outlive it.
    async fn finish(&self, code: i32) -> Result<i32, Failure> {
        if !self.has_ended().await? {
            self.stop("drydock run has ended").await?;
        }
        Ok(code)
    }

    async fn await_start(&self) -> Result<(), Failure> {
        let id = short_id(self.arn);
        let _reminder = Reminder::start(format!("the task to start; see `drydock task explain {id}`"));
        let deadline = Instant::now() + START_MAX;
        while Instant::now() < deadline {
            let container = self.describe().await?;
            if container.runtime_id().len() == SIMULATED_ID_CHARS {
                let text = "the cluster simulates its containers, so the command doesn't run";
                if !self.container.docker_labels.contains_key(SIMULATED_RUN_TIME) {
                    return Err(Failure::Other(text.to_owned()));
                }
                self.context.screen.note(&format!("note: {text}"));
                return Ok(());
            }
            if container.last_status() == "RUNNING" || container.exit_code.is_some() {
                return Ok(());
            }
            tokio::time::sleep(wait::POLL).await;
        }
        Err(Failure::Wait(format!("task {id} didn't start within {} s", START_MAX.as_secs())))
    }

    /// Fails if the task has stopped without an exit code for the container.
    async fn describe(&self) -> Result<drydock_proto::ecs::Container, Failure> {
        let client = self.context.client.patient(PATIENCE);
        let (tasks, _) = pages::tasks(&client, &self.context.cluster, &[self.arn.to_owned()]).await?;
        let missing = || Failure::Missing { noun: "task".to_owned(), name: short_id(self.arn) };
        let task = tasks.first().ok_or_else(missing)?;
        let container =
            task.containers.iter().find(|container| container.name == self.container.name).ok_or_else(missing)?;
        if task.last_status() == "STOPPED" && container.exit_code.is_none() {
            return Err(wait::how_it_failed(self.context, task, "stopped without finishing the command", 0).await);
        }
        Ok(container.clone())
    }

    async fn stop(&self, reason: &str) -> Result<(), Failure> {
        let request = StopTaskRequest {
            cluster: self.context.in_cluster(),
            task: Some(self.arn.to_owned()),
            reason: Some(reason.to_owned()),
        };
        self.context.client.ask(Kind::Idempotent, request).await.map(drop)
    }

    async fn interrupt(&self) -> Result<(), Failure> {
        let second_interruption = stop_signal();
        self.stop("drydock run was interrupted").await?;
        self.context.screen.note(&format!("stopping task {}; press Ctrl-C again to skip the wait", short_id(self.arn)));
        let arns = [self.arn.to_owned()];
        tokio::select! {
            stopped = wait::tasks(self.context, &arns, wait::TaskGoal::Stopped, PATIENCE, Progress::Auto) => drop(stopped?),
            () = second_interruption => {}
        }
        Err(Failure::Ended(EXIT_INTERRUPTED))
    }
}

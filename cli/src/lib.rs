//! The `drydock` command as a library, so that tests reach its parts: the [`client`] of any controller, the nouns and
//! their verbs ([`commands`]), the [`load`]er of files that people write, the local cluster ([`up`]), and rehearsals
//! ([`simulate`]).
//!
//! It knows the controllers by their gRPC API only; the crates behind `drydock controller`, `drydock agent` and `drydock edge` are
//! called at their `run` and nowhere else, but for what a service waits for, which a rehearsal asks the controller's code.

pub mod arguments;
pub mod aws_flags;
pub mod ci;
pub mod client;
pub mod commands;
pub mod compose;
pub mod dev;
pub mod failure;
pub mod hello;
mod huge_pages;
mod join_lines;
pub mod load;
pub mod login;
mod manual;
pub mod output;
pub mod processes;
mod projects;
pub mod simulate;
mod token_flags;
mod trace_flags;
pub mod up;

use std::process::ExitCode;

use arguments::{Cli, Command, Options};
use client::Client;
use commands::Context;
use commands::locate::{Located, locate};
use failure::Failure;
use output::Screen;

/// Other systems have the client, and run the servers from the image.
const HAS_SERVERS: bool = cfg!(target_os = "linux");

/// The whole command: reads the command line, carries it out, and says on stderr what went wrong.
#[must_use]
pub fn main() -> ExitCode {
    huge_pages::refuse(true);
    let ended = match processes::Server::of(std::env::args_os().skip(1)).filter(|_| HAS_SERVERS) {
        Some(server) => server.run(),
        None => run(arguments::read()),
    };
    let failure = match ended {
        Ok(()) => return ExitCode::SUCCESS,
        Err(failure) => failure,
    };
    if !failure.is_silent() {
        let hint = failure.hint().map(|hint| format!("hint: {hint}\n")).unwrap_or_default();
        output::complain(&format!("error: {failure}\n{hint}"));
    }
    ExitCode::from(failure.exit_code())
}

/// Carries out a command line.
///
/// # Errors
/// Whatever went wrong; its text, hint and exit code are in the failure.
pub fn run(cli: Cli) -> Result<(), Failure> {
    let Cli { options, command } = cli;
    match command {
        Command::Completion { shell } => {
            let mut script = Vec::new();
            clap_complete::generate(shell, &mut arguments::command(), "drydock", &mut script);
            output::print(&String::from_utf8_lossy(&script))
        }
        Command::Manual { folder } => manual::write(&folder),
        Command::Version => output::print(&format!("drydock {}\n", env!("CARGO_PKG_VERSION"))),
        Command::Controller { verb: None, .. }
        | Command::Agent(_)
        | Command::Edge { verb: None, .. }
        | Command::Ci { verb: None, .. }
            if !HAS_SERVERS =>
        {
            Err(Failure::Usage(
                "this command needs Linux: run it in Drydock's image, or start a cluster with `drydock up`".to_owned(),
            ))
        }
        Command::Controller { verb: None, flags } => processes::controller(*flags),
        Command::Agent(flags) => processes::agent(*flags, &options),
        Command::Edge { verb: None, flags } => processes::edge(*flags, &options),
        Command::ServeHello(arguments) => processes::on_one_thread(hello::run(&arguments)),
        Command::ContainerHealth => up::container::health::check(),
        Command::NetworkHelper { folder } => processes::network_helper(&folder),
        Command::FunctionRunner { command } => processes::on_one_thread(async {
            let ended = drydock_node_agent::functions::runner::run(command, processes::stop_signal()).await;
            ended.map_err(Failure::system("the function's runner can't run"))
        }),
        Command::AdoptFolders { outside, root, names } => {
            let moved = drydock_node_agent::runtime::docker::adoption::run(&outside, &root, &names);
            moved.map_err(Failure::system("the folders can't be moved"))
        }
        Command::BuildRunner => processes::on_one_thread(async {
            let code =
                drydock_node_agent::builds::run().await.map_err(Failure::system("the build's runner can't run"))?;
            std::process::exit(code.into())
        }),
        Command::Ci { verb: None, arguments } => processes::on_one_thread(ci::run(*arguments, screen(&options))),
        Command::Up(arguments) => processes::on_one_thread(up::run(*arguments, screen(&options))),
        Command::Down(arguments) => processes::on_one_thread(up::down::run(arguments, screen(&options))),
        Command::Dev(arguments) => processes::on_one_thread(dev::run(arguments, &options, screen(&options))),
        Command::Init(arguments) => dev::init::run(&arguments, &screen(&options)),
        Command::Compose(verb) => compose::run(verb, &screen(&options)),
        Command::Simulate(arguments) if arguments.from_aws => {
            processes::on_one_thread(simulate::run_from_aws(&arguments, &options, &screen(&options)))
        }
        Command::Simulate(arguments) if !arguments.is_live() => simulate::run(&arguments, &screen(&options)),
        Command::Check(arguments) if arguments.is_offline() => {
            // The client only carries the region, and never connects.
            let client = Client::new(arguments::ENDPOINT_DEFAULT, false)?.in_region(options.region.as_deref())?;
            commands::check::run_offline(&context(&options, client), &arguments)
        }
        client_command => processes::on_one_thread(ask(&options, client_command)),
    }
}

fn screen(options: &Options) -> Screen {
    Screen::of_process(options.output).wide(options.wide)
}

fn context(options: &Options, client: Client) -> Context {
    Context {
        client,
        screen: screen(options),
        cluster: options.cluster_name().to_owned(),
        cluster_is_named: options.cluster.is_some(),
    }
}

async fn ask(options: &Options, command: Command) -> Result<(), Failure> {
    use commands::controller::Verb::{Recover, Restore};
    let mut options = options.clone();
    if !matches!(command, Command::Controller { verb: Some(Restore(_) | Recover { .. }), .. }) {
        options = Box::pin(projects::direct(&options)).await?;
        login::await_first_start(options.endpoint.as_deref()).await?;
    }
    let context = context(&options, Client::of(&options)?);
    commands::controller::check_region(&context).await?;
    let Located { context, hint } = locate(context, command.subject()).await?;
    carry_out(context, command).await.map_err(|failure| failure.elsewhere(hint))
}

async fn carry_out(context: Context, command: Command) -> Result<(), Failure> {
    match command {
        Command::Status => commands::status::run(&context).await,
        Command::Simulate(arguments) => simulate::run_from_cluster(&arguments, &context).await,
        Command::Check(arguments) => commands::check::run(&context, *arguments).await,
        Command::Cluster(verb) => commands::cluster::run(&context, verb).await,
        Command::CapacityProvider(verb) => commands::capacity_provider::run(&context, verb).await,
        Command::TaskDefinition(verb) => commands::task_definition::run(&context, verb).await,
        Command::ServiceDeployment(verb) => commands::service_deployment::run(&context, verb).await,
        Command::Service(verb) => Box::pin(commands::service::run(&context, verb)).await,
        Command::TaskSet(verb) => commands::task_set::run(&context, verb).await,
        Command::Task(verb) => commands::task::run(&context, verb).await,
        Command::Daemon(verb) => Box::pin(commands::daemon::run(&context, verb)).await,
        Command::Gateway(verb) => Box::pin(commands::gateway::run(&context, verb)).await,
        Command::Volume(verb) => commands::volume::run(&context, verb).await,
        Command::Attribute(verb) => commands::attribute::run(&context, verb).await,
        Command::ContainerInstance(verb) | Command::Ci { verb: Some(verb), .. } => {
            commands::container_instance::run(&context, verb).await
        }
        Command::Controller { verb: Some(verb), .. } => commands::controller::run(&context, verb).await,
        Command::Edge { verb: Some(verb), .. } => commands::edge::run(&context, verb).await,
        Command::LoadBalancer(verb) => commands::load_balancer::run(&context, verb).await,
        Command::Listener(verb) => commands::listener::run(&context, verb).await,
        Command::TargetGroup(verb) => commands::target_group::run(&context, verb).await,
        Command::Parameter(verb) => commands::parameter::run(&context, verb).await,
        Command::Secret(verb) => commands::secret::run(&context, verb).await,
        Command::AccountSetting(verb) => commands::account_setting::run(&context, verb).await,
        Command::Names(verb) => commands::names::run(&context, verb).await,
        Command::Database(verb) => commands::database::run(&context, verb).await,
        Command::Stack(verb) => Box::pin(commands::stack::run(&context, verb)).await,
        Command::Automation(verb) => commands::automation::run(&context, verb).await,
        Command::Trust(verb) => commands::trust::run(&context, verb).await,
        Command::Token(verb) => commands::token::run(&context, verb).await,
        Command::User(verb) => commands::user::run(&context, verb).await,
        Command::Audit(arguments) => commands::audit::run(&context, arguments).await,
        Command::Discover(arguments) => commands::discover::run(&context, arguments).await,
        Command::Events(arguments) => commands::events::run(&context, arguments).await,
        Command::Exec(arguments) => commands::exec::run(&context, arguments).await,
        Command::Forward(arguments) => Box::pin(commands::forward::run(&context, arguments)).await,
        Command::Ps(arguments) => commands::ps::run(&context, arguments).await,
        Command::Run(arguments) => {
            dev::unfinished::await_updates(&context.client).await?;
            Box::pin(commands::run::run(&context, arguments)).await
        }
        Command::Logs(arguments) => commands::logs::run(&context, arguments).await,
        // The other commands ask no controller: `run` has carried them out.
        _ => Ok(()),
    }
}

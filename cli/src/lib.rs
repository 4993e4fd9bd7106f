//! The `drydock` command: reads the [`arguments`], and passes each command to the crate that carries it out. It also has the servers'
//! [`processes`] and `drydock ci`.

pub mod arguments;
pub mod ci;
pub mod hello;
mod huge_pages;
mod manual;
mod overview;
pub mod processes;

use std::process::ExitCode;

use arguments::{Cli, Command};
use drydock_client::client::Client;
use drydock_client::context::Context;
use drydock_client::failure::Failure;
use drydock_client::locate::{Located, locate};
use drydock_client::options::Options;
use drydock_client::output::{self, Screen};
use drydock_client::{login, runtime};
use drydock_dev::lifecycle::{self, Verb};
use drydock_local::{HAS_SERVERS, doctor, projects, up};
use drydock_project::compose;

/// The whole command: reads the command line, carries it out, and says on stderr what went wrong.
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
        | Command::Ci(_)
            if !HAS_SERVERS =>
        {
            Err(Failure::Usage(
                "this command needs Linux: run it in Drydock's image, or start a cluster with `drydock up`".to_owned(),
            ))
        }
        Command::Controller { verb: None, flags } => processes::controller(*flags),
        Command::Agent(flags) => processes::agent(*flags, &options),
        Command::Edge { verb: None, flags } => processes::edge(*flags, &options),
        Command::ServeHello(arguments) => runtime::on_one_thread(hello::run(&arguments)),
        Command::ContainerHealth => runtime::on_one_thread(up::container::health::check()),
        Command::SupplyLogins { volume, starter } => {
            runtime::on_one_thread(up::container::logins::supply(volume, starter))
        }
        Command::RelayLogins => runtime::on_one_thread(up::container::logins::relay()),
        Command::Doctor(arguments) => runtime::on_one_thread(doctor::run(arguments, screen(&options))),
        Command::ProviderProxy { settings, command } => {
            runtime::on_one_thread(drydock_provider::run(&settings, &command))
        }
        Command::RelayGit { socket, arguments } => drydock_stacks::relay_git(&socket, arguments),
        Command::NetworkHelper { folder } => processes::network_helper(&folder),
        Command::FunctionRunner { command } => runtime::on_one_thread(async {
            let ended = drydock_node_agent::functions::runner::run(command, runtime::stop_signal()).await;
            ended.map_err(Failure::system("the function's runner can't run"))
        }),
        Command::AdoptFolders { outside, root, names } => {
            let moved = drydock_node_agent::runtime::docker::adoption::run(&outside, &root, &names);
            moved.map_err(Failure::system("the folders can't be moved"))
        }
        Command::BuildRunner => runtime::on_one_thread(async {
            let code =
                drydock_node_agent::builds::run().await.map_err(Failure::system("the build's runner can't run"))?;
            std::process::exit(code.into())
        }),
        Command::Ci(arguments) => runtime::on_one_thread(ci::run(*arguments, screen(&options))),
        Command::Up(arguments) => runtime::on_one_thread(up::run(*arguments, screen(&options))),
        Command::Down(arguments) => runtime::on_one_thread(up::down::run(arguments, screen(&options))),
        Command::Dev(arguments) => runtime::on_one_thread(drydock_dev::run(arguments, &options, screen(&options))),
        Command::Init(arguments) => drydock_project::init::run(&arguments, &screen(&options)),
        Command::Compose(verb) => compose::run(verb, &screen(&options)),
        Command::Simulate(arguments) if arguments.from_aws => {
            runtime::on_one_thread(drydock_simulate::run_from_aws(&arguments, &options, &screen(&options)))
        }
        Command::Simulate(arguments) if !arguments.is_live() => drydock_simulate::run(&arguments, &screen(&options)),
        Command::Account(verb) => {
            runtime::on_one_thread(drydock_commands::account::run(verb, &options, screen(&options)))
        }
        Command::Check(arguments) if arguments.is_offline() => {
            drydock_check_command::run_offline(&arguments, &options, screen(&options))
        }
        client_command => runtime::on_one_thread(ask(&options, client_command)),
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
    use drydock_commands::controller::Verb::{Recover, Restore};
    let mut options = options.clone();
    if !matches!(command, Command::Controller { verb: Some(Restore(_) | Recover { .. }), .. }) {
        options = Box::pin(projects::direct(&options)).await?;
        login::await_first_start(options.endpoint.as_deref()).await?;
    }
    let context = context(&options, Client::of(&options).await?);
    let Located { context, hint } = locate(context, command.subject()).await?;
    carry_out(context, command).await.map_err(|failure| failure.elsewhere(hint))
}

async fn carry_out(context: Context, command: Command) -> Result<(), Failure> {
    match command {
        Command::Status => drydock_commands::status::run(&context).await,
        Command::Simulate(arguments) => drydock_simulate::run_from_cluster(&arguments, &context).await,
        Command::Check(arguments) => drydock_check_command::run(&context, *arguments).await,
        Command::Cluster(verb) => drydock_commands::cluster::run(&context, verb).await,
        Command::CapacityProvider(verb) => drydock_commands::capacity_provider::run(&context, verb).await,
        Command::TaskDefinition(verb) => drydock_commands::task_definition::run(&context, verb).await,
        Command::ServiceDeployment(verb) => drydock_commands::service_deployment::run(&context, verb).await,
        Command::Service(verb) => Box::pin(drydock_commands::service::run(&context, verb)).await,
        Command::TaskSet(verb) => drydock_commands::task_set::run(&context, verb).await,
        Command::Task(verb) => drydock_commands::task::run(&context, verb).await,
        Command::Daemon(verb) => Box::pin(drydock_commands::daemon::run(&context, verb)).await,
        Command::Gateway(verb) => Box::pin(drydock_commands::gateway::run(&context, verb)).await,
        Command::Volume(verb) => drydock_commands::volume::run(&context, verb).await,
        Command::Attribute(verb) => drydock_commands::attribute::run(&context, verb).await,
        Command::ContainerInstance(verb) => drydock_commands::container_instance::run(&context, verb).await,
        Command::Controller { verb: Some(verb), .. } => drydock_commands::controller::run(&context, verb).await,
        Command::Edge { verb: Some(verb), .. } => drydock_commands::edge::run(&context, verb).await,
        Command::LoadBalancer(verb) => drydock_commands::load_balancer::run(&context, verb).await,
        Command::Listener(verb) => drydock_commands::listener::run(&context, verb).await,
        Command::TargetGroup(verb) => drydock_commands::target_group::run(&context, verb).await,
        Command::Parameter(verb) => drydock_commands::parameter::run(&context, verb).await,
        Command::Secret(verb) => drydock_commands::secret::run(&context, verb).await,
        Command::AccountSetting(verb) => drydock_commands::account_setting::run(&context, verb).await,
        Command::Names(verb) => drydock_commands::names::run(&context, verb).await,
        Command::Database(verb) => drydock_commands::database::run(&context, verb).await,
        Command::Mail(verb) => drydock_commands::mail::run(&context, verb).await,
        Command::Stack(verb) => Box::pin(drydock_commands::stack::run(&context, verb)).await,
        Command::Automation(verb) => drydock_commands::automation::run(&context, verb).await,
        Command::Trust(verb) => drydock_commands::trust::run(&context, verb).await,
        Command::Token(verb) => drydock_commands::token::run(&context, verb).await,
        Command::User(verb) => drydock_commands::user::run(&context, verb).await,
        Command::Audit(arguments) => drydock_commands::audit::run(&context, arguments).await,
        Command::Discover(arguments) => drydock_commands::discover::run(&context, arguments).await,
        Command::Events(arguments) => drydock_commands::events::run(&context, arguments).await,
        Command::Exec(arguments) => drydock_commands::exec::run(&context, arguments).await,
        Command::Forward(arguments) => Box::pin(drydock_commands::forward::run(&context, arguments)).await,
        Command::Ps(arguments) => drydock_commands::ps::run(&context, arguments).await,
        Command::Restart(arguments) => Box::pin(lifecycle::run(&context, Verb::Restart, arguments)).await,
        Command::Stop(arguments) => Box::pin(lifecycle::run(&context, Verb::Stop, arguments)).await,
        Command::Start(arguments) => Box::pin(lifecycle::run(&context, Verb::Start, arguments)).await,
        Command::Run(arguments) => {
            drydock_dev::unfinished::await_updates(&context.client).await?;
            Box::pin(drydock_commands::run::run(&context, arguments)).await
        }
        Command::Logs(arguments) => drydock_commands::logs::run(&context, arguments).await,
        // The other commands ask no controller: `run` has carried them out.
        _ => Ok(()),
    }
}

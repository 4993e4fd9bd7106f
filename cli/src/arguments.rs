//! The command line: every noun, verb and option, and what each command is about. No behaviour.

use std::path::PathBuf;

use clap::{CommandFactory as _, FromArgMatches as _, Parser, Subcommand};
use drydock_client::locate::Subject;
use drydock_client::options::{Options, named};
use drydock_client::output::help;
use drydock_commands::{
    account, account_setting, attribute, audit, automation, capacity_provider, cluster, container_instance, controller,
    daemon, database, discover, edge, events, exec, gateway, listener, load_balancer, logs, mail, names, parameter, ps,
    run, secret, service, service_deployment, stack, target_group, task, task_definition, task_set, token, trust, user,
    volume,
};
use drydock_dev::lifecycle;
use drydock_local::{doctor, up};
use drydock_project::compose;

use crate::processes::{AgentFlags, ControllerFlags, EdgeFlags};
use crate::{ci, hello, overview};

/// Drydock runs your ECS application on this machine, from its own Terraform, CloudFormation, CDK or Compose files, and tells you what
/// would fail on AWS.
///
/// Exit codes: 0 success; 1 a controller refused the request; 2 invalid command line or file; 3 no controller was reachable; 4 a check,
/// a simulation or a deployment failed, or a wait timed out; 5 and 6 a controller or agent needs attention before it is restarted.
#[derive(Debug, Parser)]
#[command(name = "drydock", version, propagate_version = true)]
pub struct Cli {
    /// Global options.
    #[command(flatten)]
    pub options: Options,
    /// What to do.
    #[command(subcommand)]
    pub command: Command,
}

/// The command line of this process. Ends it with a message where that is wrong.
#[must_use]
pub fn read() -> Cli {
    read_from(std::env::args_os()).unwrap_or_else(|error| help::exit(&error))
}

/// The same of other words.
///
/// # Errors
/// What is wrong with them, or the help that they ask for.
pub fn read_from(words: impl IntoIterator<Item = std::ffi::OsString>) -> Result<Cli, clap::Error> {
    let matches = named(command()).try_get_matches_from(words)?;
    let mut cli = Cli::from_arg_matches(&matches).map_err(|error| error.format(&mut Cli::command()))?;
    // clap would show what the environment says as a part of each command's usage.
    let said = Options::of_environment();
    cli.options.cluster = cli.options.cluster.or(said.cluster);
    // The AWS CLI has variables of its own for these.
    if !matches!(&cli.command, Command::Simulate(arguments) if arguments.from_aws) {
        cli.options.endpoint = cli.options.endpoint.or(said.endpoint);
        cli.options.region = cli.options.region.or(said.region);
    }
    Ok(cli)
}

/// All commands.
#[must_use]
pub fn command() -> clap::Command {
    overview::arrange(Cli::command())
}

/// What to do.
#[derive(Debug, Subcommand)]
pub enum Command {
    /// Builds and deploys the project in this folder, follows its logs, and updates it when you save a file.
    ///
    /// Each project folder gets its own cluster, which all commands in that folder use.
    /// The stack's tools get made-up credentials and a state of their own.
    Dev(drydock_dev::Arguments),
    /// Proposes a drydock.yaml for the project in this folder.
    Init(drydock_project::init::Arguments),
    /// Converts Compose files to CloudFormation templates for Fargate.
    #[command(subcommand)]
    Compose(compose::Verb),
    /// Starts controllers and container instances on this machine, and runs until Ctrl-C or, with -d, in the background.
    Up(Box<up::Arguments>),
    /// Stops the cluster of this folder's project, or else that of `drydock up`. Its data is kept, unless you add --volumes.
    Down(up::down::Arguments),
    /// Lists the services, standalone tasks, databases, functions and distributions, with their states and URLs.
    Ps(ps::Arguments),
    /// Replaces the tasks of the project's services, without an outage.
    Restart(lifecycle::Arguments),
    /// Stops the tasks of the project's services. The stack's desired counts stay as they are.
    Stop(lifecycle::Arguments),
    /// Starts the services that `stop` has stopped.
    Start(lifecycle::Arguments),
    /// Runs a command in a new task, with a service's settings or a family's task definition.
    ///
    /// Exits with the command's exit code.
    Run(run::Arguments),
    /// Tests a deployment in a temporary cluster, and reports the result.
    ///
    /// Exit codes: 0 all checks passed; 2 invalid command line or file; 4 a check failed.
    #[command(arg_required_else_help = true)]
    #[command(override_usage = "drydock ci [OPTIONS] --task-definition <FILE> --service <FILE>")]
    Ci(Box<ci::Arguments>),
    /// Shows the services, problems and controllers of all regions.
    ///
    /// Use --region to see one region. On a terminal, --cluster shows one cluster.
    Status,
    /// Shows what fails here and what would fail on AWS, in the running cluster or in a project's files.
    ///
    /// With a PATH, -f or --cdk, the command needs neither a cluster nor Docker. --wide shows hints and dismissed findings in full.
    ///
    /// Exit codes: 0 nothing is known to fail; 2 invalid command line or template; 4 something fails here or would fail on AWS, or no
    /// service of a PATH could be judged.
    Check(Box<drydock_check_command::Arguments>),
    /// Describes an AWS account for `check`.
    #[command(subcommand)]
    Account(account::Verb),
    /// Manages clusters.
    #[command(subcommand)]
    Cluster(cluster::Verb),
    /// Manages capacity providers and their scaling.
    #[command(subcommand, visible_alias = "cp")]
    CapacityProvider(capacity_provider::Verb),
    /// Manages task definitions.
    #[command(subcommand, visible_alias = "td")]
    TaskDefinition(task_definition::Verb),
    /// Manages and deploys services.
    #[command(subcommand)]
    Service(service::Verb),
    /// Inspects, stops and continues the deployments of services.
    #[command(subcommand)]
    ServiceDeployment(service_deployment::Verb),
    /// Manages the task sets of services whose deployment controller is EXTERNAL.
    #[command(subcommand)]
    TaskSet(task_set::Verb),
    /// Runs, inspects and stops tasks.
    #[command(subcommand)]
    Task(task::Verb),
    /// Manages daemons, which run one task on each managed instance.
    #[command(subcommand)]
    Daemon(daemon::Verb),
    /// Manages gateways, which give services URLs on shared load balancers.
    #[command(subcommand)]
    Gateway(gateway::Verb),
    /// Lists the EBS volumes of tasks, and deletes those that were kept.
    #[command(subcommand)]
    Volume(volume::Verb),
    /// Manages the placement attributes of container instances.
    #[command(subcommand)]
    Attribute(attribute::Verb),
    /// Manages container instances: the machines that run an agent.
    #[command(subcommand)]
    ContainerInstance(container_instance::Verb),
    /// Manages the controllers. With --config, --address or --name, runs a controller.
    #[command(args_conflicts_with_subcommands = true, arg_required_else_help = true)]
    Controller {
        /// What to do with the controllers.
        #[command(subcommand)]
        verb: Option<controller::Verb>,
        /// What the controller is told that is run.
        #[command(flatten)]
        flags: Box<ControllerFlags>,
    },
    /// Runs an agent, which registers this machine as a container instance.
    #[command(arg_required_else_help = true)]
    Agent(Box<AgentFlags>),
    /// Runs an edge, which serves load balancer traffic on this machine. `edge list` shows the listeners' addresses.
    #[command(args_conflicts_with_subcommands = true, arg_required_else_help = true)]
    Edge {
        /// What to ask about edges.
        #[command(subcommand)]
        verb: Option<edge::Verb>,
        /// What the edge is told that is run.
        #[command(flatten)]
        flags: Box<EdgeFlags>,
    },
    /// Manages load balancers.
    #[command(subcommand, visible_alias = "lb")]
    LoadBalancer(load_balancer::Verb),
    /// Manages the listeners of load balancers and their routing rules.
    #[command(subcommand)]
    Listener(listener::Verb),
    /// Manages target groups and their targets.
    #[command(subcommand, visible_alias = "tg")]
    TargetGroup(target_group::Verb),
    /// Manages parameters in Systems Manager's Parameter Store.
    #[command(subcommand)]
    Parameter(parameter::Verb),
    /// Manages secrets in Secrets Manager.
    #[command(subcommand)]
    Secret(secret::Verb),
    /// Manages account settings.
    #[command(subcommand)]
    AccountSetting(account_setting::Verb),
    /// Declares subnets, security groups and roles that exist outside Drydock.
    #[command(subcommand)]
    Names(names::Verb),
    /// Lists RDS databases and ElastiCache caches, connects to them, and dumps their data.
    #[command(subcommand)]
    Database(database::Verb),
    /// Shows the mail that applications have sent through SES, which Drydock holds instead of delivering it.
    #[command(subcommand)]
    Mail(mail::Verb),
    /// Lists scaling policies, alarms, rules, pipelines and other automation, and activates those created by an earlier release.
    #[command(subcommand)]
    Automation(automation::Verb),
    /// Deploys CloudFormation templates and CDK apps, and shows their changes, events and drift.
    #[command(subcommand)]
    Stack(stack::Verb),
    /// Closes a cluster to strangers, and shows its members' certificates.
    ///
    /// To close a running cluster, run `trust enable`, create users, and then run `trust require`.
    #[command(subcommand)]
    Trust(trust::Verb),
    /// Manages the tokens with which machines join a closed cluster.
    #[command(subcommand)]
    Token(token::Verb),
    /// Manages users and their access keys.
    #[command(subcommand)]
    User(user::Verb),
    /// Shows who changed what, who read secrets, and who was refused.
    Audit(audit::Arguments),
    /// Shows the DNS records that a task gets for a Cloud Map or Route 53 name.
    Discover(discover::Arguments),
    /// Shows the events of tasks, container instances and services.
    Events(events::Arguments),
    /// Rehearses deployments, outages and load on a simulated fleet, in virtual time.
    ///
    /// Exit codes: 0 all expectations were met; 1 an expectation failed; 2 invalid scenario; 3 the scenario needs a live cluster, and none
    /// was reachable.
    Simulate(Box<drydock_simulate::Arguments>),
    /// Shows the logs of services, task families, functions and tasks, or of everything.
    Logs(logs::Arguments),
    /// Runs a command or a shell in a task's container.
    ///
    /// Exits with the command's exit code.
    Exec(exec::Arguments),
    /// Opens a local port to a database, a cache, a service or a task.
    Forward(drydock_commands::forward::Arguments),
    /// Tries one task behind a load balancer, and says what this machine lacks.
    ///
    /// The trial has a cluster of its own, which is removed afterwards, and needs no registry.
    ///
    /// Exit codes: 0 the machine can run Fargate services; 4 a step has failed.
    Doctor(doctor::Arguments),
    /// Prints the completion script for a shell.
    Completion {
        /// The shell.
        shell: clap_complete::Shell,
    },
    /// Writes a manual page for each command.
    Manual {
        /// The destination folder, such as /usr/local/share/man/man1.
        folder: PathBuf,
    },
    /// Prints the version.
    Version,
    /// Runs Terraform behind the proxy for the AWS provider.
    #[command(hide = true)]
    ProviderProxy {
        /// The proxy's settings.
        settings: PathBuf,
        /// Terraform's command line.
        #[arg(last = true)]
        command: Vec<std::ffi::OsString>,
    },
    /// Passes a command of Git out of a check's sandbox.
    #[command(hide = true)]
    RelayGit {
        /// The check's socket.
        socket: PathBuf,
        /// Git's arguments.
        #[arg(last = true)]
        arguments: Vec<String>,
    },
    /// The health check of Drydock's image.
    #[command(hide = true)]
    ContainerHealth,
    /// Passes this machine's Docker logins to a cluster in a container.
    #[command(hide = true)]
    SupplyLogins {
        /// The cluster's volume.
        volume: String,
        /// The process that starts the container.
        starter: u32,
    },
    /// The container's end of `supply-logins`.
    #[command(hide = true)]
    RelayLogins,
    /// The web server of the built-in example image.
    #[command(hide = true)]
    ServeHello(hello::Arguments),
    /// The process in the container that an agent starts to serve the networks of its tasks.
    #[command(hide = true)]
    NetworkHelper {
        /// The folder for the socket on which the agent reaches it.
        folder: PathBuf,
    },
    /// The first process in the container of a Lambda function.
    #[command(hide = true)]
    FunctionRunner {
        /// The command that starts the function's runtime [default: the runtime's bootstrap file].
        #[arg(last = true)]
        command: Vec<std::ffi::OsString>,
    },
    /// The first process in the container of a build.
    #[command(hide = true)]
    BuildRunner,
    /// The process in the container that moves an earlier release's files into an agent's volume.
    #[command(hide = true)]
    AdoptFolders {
        /// The folder of Docker's machine.
        outside: PathBuf,
        /// The folder in the volume.
        root: PathBuf,
        /// The subfolders to move.
        names: Vec<String>,
    },
}

impl Command {
    /// The service or cluster that it is about, which may be in another cluster or region; `None` if it needs no cluster.
    #[must_use]
    pub fn subject(&self) -> Option<Subject<'_>> {
        match self {
            Self::Cluster(verb) => verb.subject(),
            Self::Daemon(verb) => verb.subject(),
            Self::Service(verb) => Some(verb.subject()),
            Self::ServiceDeployment(verb) => Some(verb.subject()),
            Self::TaskSet(verb) => Some(verb.subject()),
            Self::Task(task::Verb::List { service, .. }) => Some(Subject::service(service.as_ref())),
            Self::Events(arguments) => arguments.subject(),
            Self::Logs(arguments) => Some(arguments.subject()),
            Self::Exec(arguments) => Some(arguments.subject()),
            Self::Attribute(attribute::Verb::Delete { .. })
            | Self::ContainerInstance(container_instance::Verb::Deregister { .. }) => Some(Subject::CLUSTER.deleted()),
            Self::Simulate(arguments) => Some(arguments.actions.subject()),
            Self::Task(_) | Self::Attribute(_) | Self::ContainerInstance(_) => Some(Subject::CLUSTER),
            _ => None,
        }
    }
}

#[cfg(test)]
mod tests {
    use super::read_from;

    #[test]
    fn a_flag_with_its_own_parser_refuses_bad_text() {
        for (flag, good, bad) in
            [("--fallback-endpoint", "http://127.0.0.1:5000", "nonsense"), ("--public-name", "ecs.test", "a b")]
        {
            let read = |value| read_from(["drydock", "up", flag, value].into_iter().map(Into::into));
            assert!(read(good).is_ok(), "{flag} {good}");
            assert!(read(bad).is_err_and(|error| error.to_string().contains(flag)), "{flag} {bad}");
        }
    }

    #[test]
    fn what_names_something_is_never_empty() {
        for (line, refused) in [
            (&["service", "describe", ""][..], Some("<SERVICES>")),
            (&["--cluster", "", "status"], Some("--cluster <NAME>")),
            (&["status", "--cluster="], Some("--cluster <NAME>")),
            (&["task", "list", "--service", ""], Some("--service <")),
            (&["service", "create", "web", "--task-definition", ""], Some("--task-definition <")),
            (&["task", "stop", "x", "--reason", ""], None),
            (&["task", "list", "--service", "web"], None),
        ] {
            let words = ["drydock"].iter().chain(line).map(Into::into);
            let message = read_from(words).err().map(|error| error.to_string()).unwrap_or_default();
            let expected = refused.map(|name| (name, "a value is required for"));
            assert!(
                expected.is_none_or(|(name, why)| message.contains(name) && message.contains(why)),
                "{line:?} {message}"
            );
            assert_eq!(message.is_empty(), refused.is_none(), "{line:?} {message}");
        }
    }
}

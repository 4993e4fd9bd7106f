//! The options that every command has, and their variables.

use clap::builder::{NonEmptyStringValueParser, ValueParser};
use clap::{Arg, Args};

use crate::output::Format;

/// Where the controllers of `drydock up` listen, as far as three.
pub const ENDPOINT_DEFAULT: &str = "127.0.0.1:7700,127.0.0.1:7710,127.0.0.1:7720";

/// The environment's `--endpoint`.
pub const ENDPOINT_VARIABLE: &str = "DRYDOCK_ENDPOINT";

/// The environment's `--cluster`.
pub const CLUSTER_VARIABLE: &str = "DRYDOCK_CLUSTER";

/// The environment's `--region`.
pub const REGION_VARIABLE: &str = "DRYDOCK_REGION";

/// Texts that may be empty. All others name something, and nothing has no name: a script whose variable is unset is told so.
pub const MAY_BE_EMPTY: [&str; 4] = ["command", "description", "reason", "value"];

/// The cluster that ECS means where none is named.
pub const CLUSTER_DEFAULT: &str = "default";

/// What `--help` says of the options that every command has: in full they would be longer than most commands' own.
pub const EVERYWHERE: &str = "\
Global options:
      --endpoint <HOST:PORT,…>  The controllers to connect to [env: DRYDOCK_ENDPOINT]
                                [default: the project's, or 127.0.0.1:7700, :7710, :7720 and :4566]
      --cluster <NAME>          The ECS cluster: name or ARN [env: DRYDOCK_CLUSTER] [default: default]
      --region <REGION>         The region [env: DRYDOCK_REGION] [default: the controllers' region]
  -o, --output <OUTPUT>         table, json or yaml [env: DRYDOCK_OUTPUT] [default: table]
      --stale                   Reads from any controller, even without a leader
      --wide                    Shows all columns of a table, however wide the terminal is";

/// Refuses empty names, of all its subcommands, too.
pub fn named(command: clap::Command) -> clap::Command {
    let is_name = |argument: &Arg| {
        // A flag with a parser of its own keeps that parser. Only clap's debug output tells parsers of one type apart.
        let is_text = format!("{:?}", argument.get_value_parser()) == format!("{:?}", ValueParser::string());
        is_text && !MAY_BE_EMPTY.contains(&argument.get_id().as_str())
    };
    // An empty variable of the environment is none.
    let is_unset =
        |argument: &Arg| argument.get_env().is_some_and(|name| std::env::var_os(name).is_some_and(|v| v.is_empty()));
    let command = command.mut_args(|argument| {
        let argument = if is_unset(&argument) { argument.env(None::<&str>) } else { argument };
        if is_name(&argument) { argument.value_parser(NonEmptyStringValueParser::new()) } else { argument }
    });
    command.after_long_help(EVERYWHERE).mut_subcommands(named)
}

/// Global options.
#[derive(Debug, Clone, Default, Args)]
pub struct Options {
    /// The controllers as host:port, separated by commas. Any controller accepts any request.
    /// [default: the project's, or 127.0.0.1:7700, :7710, :7720 and :4566]
    #[arg(long, global = true, value_name = "HOST:PORT,…", hide_long_help = true)]
    #[arg(help_heading = "Global options")]
    pub endpoint: Option<String>,
    /// The ECS cluster: name or ARN [default: default]
    #[arg(long, global = true, value_name = "NAME", hide_long_help = true)]
    #[arg(help_heading = "Global options")]
    pub cluster: Option<String>,
    /// The region [default: the controllers' region]
    #[arg(long, global = true, hide_long_help = true)]
    #[arg(help_heading = "Global options")]
    pub region: Option<String>,
    /// The output format.
    #[arg(short, long, global = true, value_enum, default_value_t, env = "DRYDOCK_OUTPUT", hide_env_values = true)]
    #[arg(hide_long_help = true)]
    #[arg(help_heading = "Global options")]
    pub output: Format,
    /// Reads from any controller, even without a leader. The response may be out of date.
    #[arg(long, global = true, hide_long_help = true)]
    #[arg(help_heading = "Global options")]
    pub stale: bool,
    /// Shows all columns of a table, however wide the terminal is.
    #[arg(long, global = true, hide_long_help = true)]
    #[arg(help_heading = "Global options")]
    pub wide: bool,
}

impl Options {
    /// What the environment says, without a command line.
    #[must_use]
    pub fn of_environment() -> Self {
        let said = |name| std::env::var(name).ok().filter(|said| !said.is_empty());
        Self {
            endpoint: said(ENDPOINT_VARIABLE),
            cluster: said(CLUSTER_VARIABLE),
            region: said(REGION_VARIABLE),
            ..Self::default()
        }
    }

    /// `--endpoint`, or where `drydock up` listens.
    #[must_use]
    pub fn endpoints(&self) -> &str {
        self.endpoint.as_deref().unwrap_or(ENDPOINT_DEFAULT)
    }

    /// `--cluster`, or `default`.
    #[must_use]
    pub fn cluster_name(&self) -> &str {
        self.cluster.as_deref().unwrap_or(CLUSTER_DEFAULT)
    }
}

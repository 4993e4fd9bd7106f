//! `drydock trust`: the steps from an open cluster to a closed cluster, and the settings of access.

use clap::Subcommand;
use drydock_client::client::Kind;
use drydock_client::context::Context;
use drydock_client::failure::Failure;
use drydock_client::flags;
use drydock_client::output::words::{instant, now, until};
use drydock_client::output::{Format, Table};
use drydock_proto::control::{DescribeTrustRequest, RevokeMemberRequest, UpdateTrustRequest};
use prost_types::Timestamp;

/// The verbs of the command.
#[derive(Debug, Subcommand)]
pub enum Verb {
    /// Shows whether the cluster is closed, its agents and edges, and who still lacks a certificate.
    Status,
    /// Creates the cluster's certificate authority. Members get certificates by themselves, and nobody is refused yet.
    Enable,
    /// Closes the cluster: from now on, every caller needs a certificate or an access key. This can't be undone.
    Require {
        /// Closes the cluster even if members or tasks would lose access.
        #[arg(long)]
        force: bool,
    },
    /// Changes the settings of access.
    #[command(arg_required_else_help = true)]
    Configure {
        /// The response to a call of a task or of automation that its role doesn't allow: ignore it, report it, or also refuse it.
        #[arg(long, value_name = "MODE", value_parser = ["off", "report", "enforce"], required_unless_present_any = ["certificate_lifetime", "earlier_automation"])]
        task_roles: Option<String>,
        /// Whether that mode includes the stacks, schedules, rules and state machines of an earlier release, or only reports their calls.
        #[arg(long, value_name = "CHOICE", value_parser = ["report", "include"])]
        earlier_automation: Option<String>,
        /// The lifetime of members' certificates, from their next renewal on. A new cluster has 90d.
        #[arg(long, value_name = "DURATION", value_parser = flags::seconds)]
        certificate_lifetime: Option<u64>,
    },
    /// Prints the root certificate, for AWS_CA_BUNDLE, Docker and browsers.
    Root,
    /// Revokes an edge, or an agent or a controller that has used a token but never joined.
    Revoke {
        /// The id that `trust status` shows.
        id: String,
    },
}

/// Runs the command.
///
/// # Errors
/// A request fails.
pub async fn run(context: &Context, verb: Verb) -> Result<(), Failure> {
    let mode = |mode: &str, force| UpdateTrustRequest { mode: mode.to_owned(), force, ..Default::default() };
    let (request, done) = match verb {
        Verb::Status => return status(context).await,
        Verb::Root => {
            let root = context.client.ask(Kind::Read, DescribeTrustRequest {}).await?.root_certificate;
            let missing =
                || Failure::Other("this cluster has no certificate authority: run `drydock trust enable`".to_owned());
            return if root.is_empty() { Err(missing()) } else { drydock_client::output::print(&root) };
        }
        Verb::Revoke { id } => {
            let response = context.client.ask(Kind::Once, RevokeMemberRequest { id }).await?;
            return context.screen.answer_line(&response, || "The member is revoked.".to_owned());
        }
        Verb::Enable => (mode("enabled", false), "Trust is enabled. `drydock trust status` shows the next step."),
        Verb::Require { force } => (mode("required", force), "The cluster is closed."),
        Verb::Configure { task_roles, earlier_automation, certificate_lifetime } => {
            let includes_earlier_automation = earlier_automation.map(|choice| choice == "include");
            let (task_roles, certificate_lifetime_seconds) =
                (task_roles.unwrap_or_default(), certificate_lifetime.unwrap_or_default());
            (
                UpdateTrustRequest {
                    task_roles,
                    certificate_lifetime_seconds,
                    includes_earlier_automation,
                    ..Default::default()
                },
                "The settings are changed.",
            )
        }
    };
    context.screen.answer_line(&context.client.ask(Kind::Idempotent, request).await?, || done.to_owned())
}

/// Such as `in 89 d`.
pub(super) fn expiry(time: Option<&Timestamp>) -> String {
    time.filter(|time| time.seconds > now())
        .map_or_else(|| "expired".to_owned(), |time| format!("in {}", until(Some(&instant(now())), time)))
}

async fn status(context: &Context) -> Result<(), Failure> {
    let (trust, screen) = (context.client.ask(Kind::Read, DescribeTrustRequest {}).await?, &context.screen);
    if screen.format != Format::Table {
        return screen.document(&trust);
    }
    screen.line(match &*trust.mode {
        "required" => "The cluster is closed: every caller needs a certificate or an access key.",
        "enabled" if trust.obstacles.is_empty() => "The cluster is still open. Check the members, create users, and then run `drydock trust require`.",
        "enabled" => "The cluster is still open, and isn't ready to be closed:",
        _ => "The cluster is open, and has no certificate authority. `drydock trust enable` is the first step to closing it.",
    })?;
    trust.obstacles.iter().try_for_each(|obstacle| screen.line(&format!("- {obstacle}")))?;
    screen.line(&format!("Task roles: {}", trust.task_roles))?;
    if trust.includes_earlier_automation {
        screen.line("That mode includes the automation of earlier releases.")?;
    }
    let mut table = Table::new(&["ID", "ROLE", "NAME", "EXPIRES"]);
    for member in trust.members {
        table.row([member.id, member.role, member.name, expiry(member.expires_at.as_ref())]);
    }
    if table.is_empty() { Ok(()) } else { screen.table(&table) }
}

//! `drydock controller list|add|remove|transfer`: who the controllers are. Their backups are in `recovery`. (Without a verb the
//! command *is* a controller: see `drydock_cli::processes`.)

use std::path::PathBuf;

use clap::Subcommand;
use drydock_client::client::Kind;
use drydock_client::context::Context;
use drydock_client::control::status;
use drydock_client::failure::Failure;
use drydock_client::output::words::spelling;
use drydock_client::output::{Format, Table};
use drydock_proto::control::{
    AddControllerRequest, Controller, ControllerRole, FinishUpgradeRequest, RemoveControllerRequest,
    TransferLeadershipRequest,
};
use serde::Serialize;

use super::recovery;
use super::recovery::RestoreArguments;

/// Verbs of the noun.
#[derive(Debug, Subcommand)]
pub enum Verb {
    /// Lists the controllers, as seen by the controller that responds.
    #[command(visible_alias = "ls")]
    List,
    /// Adds a controller, which joins as a learner, catches up and becomes a voter. A controller that is started with --join adds itself.
    Add {
        /// The name.
        name: String,
        /// The raft id that the new controller printed. An id can't be reused.
        #[arg(long)]
        id: u64,
        /// The host:port at which clients and agents reach the controller.
        #[arg(long, value_name = "HOST:PORT")]
        api_address: String,
        /// The host:port at which its peers reach the controller.
        #[arg(long, value_name = "HOST:PORT")]
        peer_address: String,
    },
    /// Permanently removes a controller. Its id is never used again.
    Remove {
        /// Name or id.
        controller: String,
    },
    /// Transfers leadership to another controller.
    Transfer {
        /// Name or id [default: the most up-to-date controller].
        controller: Option<String>,
    },
    /// Enables this release's new features now instead of at their first use. Afterwards, no controller can return to the previous release.
    FinishUpgrade,
    /// Writes the whole state, with objects and image layers, to a file while the cluster runs. The file is encrypted with the key for secrets, which isn't included.
    Backup {
        /// The file, which only its owner can read; `-` is stdout.
        #[arg(value_name = "FILE")]
        file: PathBuf,
        /// Leaves out the contents of objects and the layers of images.
        #[arg(long)]
        no_blobs: bool,
    },
    /// Creates a cluster with one controller from a backup, in an empty data folder.
    Restore(RestoreArguments),
    /// Creates a cluster with one controller from that controller's data folder, after a majority has been lost permanently.
    Recover {
        /// The data folder. Its controller must be stopped.
        #[arg(long, value_name = "FOLDER")]
        data_dir: PathBuf,
        /// A file with the key for secrets [default: where the controller last had it].
        #[arg(long, value_name = "FILE")]
        secrets_key: Option<PathBuf>,
        /// Performs the recovery. Without this option, the command only describes the folder's contents.
        #[arg(long)]
        force: bool,
    },
}

/// Runs the verb.
///
/// # Errors
/// Those of the call.
pub async fn run(context: &Context, verb: Verb) -> Result<(), Failure> {
    match verb {
        Verb::List => {
            let answer = status(context).await?;
            context.screen.answer(&answer, || table(&answer.controllers))
        }
        Verb::Add { name, id, api_address, peer_address } => {
            let request = AddControllerRequest { id, name, api_address, peer_address };
            let answer = context.client.ask(Kind::Idempotent, request).await?;
            told(context, &answer, &answer.controllers).await
        }
        Verb::Remove { controller } => {
            let request = RemoveControllerRequest { controller };
            let answer = context.client.ask(Kind::Once, request).await?;
            told(context, &answer, &answer.controllers).await
        }
        Verb::Transfer { controller } => {
            let request = TransferLeadershipRequest { controller: controller.unwrap_or_default() };
            let answer = context.client.ask(Kind::Once, request).await?;
            let now = status(context).await?;
            let name = now.controllers.iter().find(|c| c.id == answer.leader_id).map(|c| c.name.clone());
            let name = name.unwrap_or_else(|| answer.leader_id.to_string());
            context.screen.answer_line(&answer, || format!("{name} leads"))
        }
        Verb::FinishUpgrade => {
            let answer = context.client.ask(Kind::Idempotent, FinishUpgradeRequest {}).await?;
            context.screen.answer_line(&answer, || "the upgrade is finished".to_owned())
        }
        Verb::Backup { file, no_blobs } => recovery::backup(context, &file, !no_blobs).await,
        Verb::Restore(arguments) => recovery::restore(context, &arguments),
        Verb::Recover { data_dir, secrets_key, force } => {
            recovery::recover(context, &data_dir, secrets_key.as_deref(), force)
        }
    }
}

/// A new membership. For people as `list` shows it: the answer says who the members are, and not how they are; whoever
/// tells the latter may not have seen the change yet.
async fn told(context: &Context, answer: &impl Serialize, members: &[Controller]) -> Result<(), Failure> {
    let now = match context.screen.format {
        Format::Table => status(context).await.ok(),
        _ => None,
    };
    let seen = |member: &Controller| now.as_ref()?.controllers.iter().find(|seen| seen.id == member.id).cloned();
    let shown: Vec<Controller> = members.iter().map(|member| seen(member).unwrap_or_else(|| member.clone())).collect();
    context.screen.answer(answer, || table(&shown))
}

/// Controllers for people.
#[must_use]
pub fn table(controllers: &[Controller]) -> Table {
    let heading = [
        "CONTROLLER",
        "ROLE",
        "API",
        "PEERS",
        "TERM",
        "COMMITTED",
        "APPLIED",
        "SNAPSHOT",
        "ID",
        "KEYS",
        "VERSION",
        "MISSING BLOBS",
    ];
    let mut versions = controllers.iter().filter(|one| one.reachable).map(|one| &one.version);
    let first = versions.next();
    // It only tells something during an upgrade.
    let spare: &[&str] = match versions.all(|version| Some(version) == first) {
        true => &["MISSING BLOBS", "VERSION", "ID", "PEERS", "SNAPSHOT", "TERM"],
        false => &["MISSING BLOBS", "ID", "PEERS", "SNAPSHOT", "TERM", "COMMITTED"],
    };
    let mut table = Table::new(&heading).spare(spare).added(&["KEYS", "VERSION", "MISSING BLOBS"]);
    let mut sorted: Vec<&Controller> = controllers.iter().collect();
    sorted.sort_by(|one, other| one.name.cmp(&other.name));
    for controller in sorted {
        let role = spelling::<ControllerRole>(Some(controller.role));
        table.row([
            controller.name.clone(),
            match controller.reachable {
                true => role,
                false => format!("unreachable {}", if controller.votes { "voter" } else { "learner" }),
            },
            controller.api_address.clone(),
            controller.peer_address.clone(),
            controller.term.to_string(),
            controller.commit_index.to_string(),
            controller.applied_index.to_string(),
            controller.snapshot_index.to_string(),
            controller.id.to_string(),
            controller.secrets_keys.join(","),
            controller.version.clone(),
            controller.missing_blobs.map(|count| count.to_string()).unwrap_or_default(),
        ]);
    }
    table
}

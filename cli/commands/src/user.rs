//! `drydock user`: users and their access keys.

use clap::Subcommand;
use drydock_client::client::Kind;
use drydock_client::context::Context;
use drydock_client::failure::Failure;
use drydock_client::login;
use drydock_client::output::{Format, Table};
use drydock_proto::control::{CreateUserRequest, DeleteUserRequest, ListUsersRequest, User};

/// The verbs of the command.
#[derive(Debug, Subcommand)]
pub enum Verb {
    /// Creates a user and prints its credentials, once. Save them in a file for DRYDOCK_CREDENTIALS and AWS_SHARED_CREDENTIALS_FILE.
    Create {
        /// The user's name.
        name: String,
        /// A reader sees everything but secrets and data. A deployer also pushes images and changes services and tasks. An operator uses
        /// all of AWS's operations. An admin also manages users, controllers and backups.
        #[arg(long, value_parser = ["reader", "deployer", "operator", "admin"])]
        role: String,
        /// Lets a deployer change only this ECS cluster; repeat for more.
        #[arg(long, value_name = "NAME")]
        only_cluster: Vec<String>,
        /// Lets a reader or a deployer run commands in containers.
        #[arg(long)]
        may_exec: bool,
    },
    /// Lists the users.
    List,
    /// Deletes a user. The user's key and logins stop working at once.
    Delete {
        /// The user's name.
        name: String,
    },
}

/// Runs the command.
///
/// # Errors
/// A request fails.
pub async fn run(context: &Context, verb: Verb) -> Result<(), Failure> {
    let Context { client, screen, .. } = context;
    match verb {
        Verb::Create { name, role, only_cluster: clusters, may_exec } => {
            if context.cluster_is_named && clusters.is_empty() && role == "deployer" {
                screen.note("This deployer can change all clusters: --only-cluster restricts a deployer, and --cluster doesn't.");
            }
            let user = Some(User { name, role, clusters, may_exec, ..User::default() });
            let created = client.ask(Kind::Once, CreateUserRequest { user }).await?;
            if screen.format == Format::Table {
                drydock_client::output::print(&login::file_text(&created))
            } else {
                screen.document(&created)
            }
        }
        Verb::List => {
            let listed = client.ask(Kind::Read, ListUsersRequest {}).await?;
            screen.answer(&listed, || {
                let mut table = Table::new(&["NAME", "ROLE", "CLUSTERS", "EXEC", "ACCESS KEY"]);
                for user in listed.users.clone() {
                    let clusters = if user.clusters.is_empty() { "all".to_owned() } else { user.clusters.join(",") };
                    let exec = if user.may_exec || matches!(&*user.role, "operator" | "admin") { "yes" } else { "no" };
                    table.row([user.name, user.role, clusters, exec.to_owned(), user.access_key_id]);
                }
                table
            })
        }
        Verb::Delete { name } => screen.answer_line(&client.ask(Kind::Once, DeleteUserRequest { name }).await?, || {
            "The user is deleted.".to_owned()
        }),
    }
}

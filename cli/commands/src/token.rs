//! `drydock token`: join tokens.

use clap::Subcommand;
use drydock_client::client::Kind;
use drydock_client::context::Context;
use drydock_client::failure::Failure;
use drydock_client::flags;
use drydock_client::output::Table;
use drydock_proto::control::{CreateTokenRequest, DeleteTokenRequest, ListTokensRequest};

use super::trust::expiry;
use crate::join_lines;

/// The verbs of the command.
#[derive(Debug, Subcommand)]
pub enum Verb {
    /// Creates a token and prints it, once. A terminal also shows the line to paste on the new machine.
    Create {
        /// The kind of member that the token admits.
        #[arg(long, value_parser = ["controller", "agent", "edge"])]
        role: String,
        /// The number of members that the token admits.
        #[arg(long, default_value_t = 1)]
        uses: u32,
        /// The time until the token expires, at most 7d.
        #[arg(long, value_name = "DURATION", default_value = "1h", value_parser = flags::seconds)]
        valid: u64,
        /// Admits only a controller or an agent with this name, or an edge with this --machine.
        #[arg(long)]
        name: Option<String>,
    },
    /// Lists the tokens that can still be used.
    List,
    /// Deletes a token. Members that have joined with it stay.
    Delete {
        /// The id that `token list` shows.
        id: String,
    },
}

/// Runs the command.
///
/// # Errors
/// A request fails.
pub async fn run(context: &Context, verb: Verb) -> Result<(), Failure> {
    let Context { client, screen, .. } = context;
    match verb {
        Verb::Create { role, uses, valid, name } => {
            let request =
                CreateTokenRequest { role: role.clone(), uses, valid_seconds: valid, name: name.unwrap_or_default() };
            let created = client.ask(Kind::Once, request).await?;
            screen.answer_line(&created, || created.token.clone())?;
            if !screen.is_for_people() {
                return Ok(());
            }
            drydock_client::output::print(&format!(
                "\nOn the new machine, run:\n{}\n",
                join_lines::line(&role, &created)
            ))
        }
        Verb::List => {
            let listed = client.ask(Kind::Read, ListTokensRequest {}).await?;
            screen.answer(&listed, || {
                let mut table = Table::new(&["ID", "ROLE", "USES LEFT", "EXPIRES", "NAME"]);
                for token in listed.tokens.clone() {
                    table.row([
                        token.id,
                        token.role,
                        token.uses_left.to_string(),
                        expiry(token.expires_at.as_ref()),
                        token.name,
                    ]);
                }
                table
            })
        }
        Verb::Delete { id } => screen.answer_line(&client.ask(Kind::Once, DeleteTokenRequest { id }).await?, || {
            "The token is deleted.".to_owned()
        }),
    }
}

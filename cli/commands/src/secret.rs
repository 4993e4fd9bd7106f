//! `drydock secret`: Secrets Manager, from which tasks get values as they start.

use std::io::{IsTerminal as _, Read as _};
use std::path::{Path, PathBuf};

use clap::{Args, Subcommand};
use drydock_client::client::{Kind, client_token};
use drydock_client::context::Context;
use drydock_client::failure::{EXIT_INTERRUPTED, Failure};
use drydock_client::output::terminal::{self, Changed};
use drydock_client::output::words::{age, now, text};
use drydock_client::output::{Screen, Table};
use drydock_model::text_file;
use drydock_proto::secretsmanager::{
    CreateSecretRequest, DeleteSecretRequest, GetSecretValueRequest, ListSecretsRequest, ListSecretsResponse,
    PutSecretValueRequest,
};

use crate::shared::interrupt;

/// Verbs of the noun.
#[derive(Debug, Subcommand)]
pub enum Verb {
    /// Creates or updates a secret, with a value from stdin or a file.
    Put {
        /// The name, such as prod/db.
        name: String,
        /// A file with the value. A final line break is removed [default: stdin].
        #[arg(long, value_name = "FILE")]
        file: Option<PathBuf>,
        /// Not here.
        #[command(flatten)]
        on_the_line: OnTheLine,
    },
    /// Prints a secret's value.
    Get {
        /// Name or ARN.
        name: String,
        /// The staging label of the version [default: AWSCURRENT].
        #[arg(long, value_name = "LABEL")]
        stage: Option<String>,
        /// The id of the version.
        #[arg(long, value_name = "ID")]
        version_id: Option<String>,
    },
    /// Lists secrets, without their values.
    #[command(visible_alias = "ls")]
    List {
        /// Includes secrets that are scheduled for deletion.
        #[arg(long)]
        deleted: bool,
    },
    /// Schedules a secret for deletion. During the recovery window, `aws secretsmanager restore-secret` restores the secret.
    #[command(visible_alias = "rm")]
    Delete {
        /// Name or ARN.
        name: String,
        /// The recovery window in days, from 7 to 30 [default: 30].
        #[arg(long, value_name = "DAYS", conflicts_with = "force")]
        recovery_window: Option<i64>,
        /// Deletes the secret immediately, without recovery.
        #[arg(long)]
        force: bool,
    },
}

/// Where other tools have the value: it is refused, and not repeated.
#[derive(Debug, Args)]
pub struct OnTheLine {
    #[arg(hide = true)]
    words: Vec<String>,
    #[arg(long = "value", alias = "secret-string", hide = true)]
    option: Option<String>,
}

impl OnTheLine {
    /// # Errors
    /// There is one.
    pub fn refused(&self) -> Result<(), Failure> {
        if self.words.is_empty() && self.option.is_none() {
            return Ok(());
        }
        let why = "the value comes from stdin or --file: on a command line, others see it and the shell keeps it";
        Err(Failure::Usage(why.to_owned()))
    }
}

/// Bytes of a value that are read: more than any store takes.
const VALUE_BYTES_MAX: u64 = 128 * 1024;

/// Runs the verb.
///
/// # Errors
/// Those of the calls; or there is no value.
pub async fn run(context: &Context, verb: Verb) -> Result<(), Failure> {
    let (client, screen) = (&context.client, &context.screen);
    match verb {
        Verb::Put { name, file, on_the_line } => {
            on_the_line.refused()?;
            put(context, name, value(file.as_deref(), false, screen).await?).await
        }
        Verb::Get { name, stage, version_id } => {
            let request = GetSecretValueRequest { secret_id: Some(name), version_id, version_stage: stage };
            let answer = client.ask(Kind::Read, request).await?;
            if answer.secret_binary.is_some() {
                return screen.document(&answer);
            }
            screen.answer_line(&answer, || answer.secret_string.clone().unwrap_or_default())
        }
        Verb::List { deleted } => list(context, deleted).await,
        Verb::Delete { name, recovery_window, force } => {
            let request = DeleteSecretRequest {
                secret_id: Some(name.clone()),
                recovery_window_in_days: recovery_window,
                force_delete_without_recovery: force.then_some(true),
            };
            let answer = client.ask(Kind::Once, request).await?;
            screen.answer_line(&answer, || match force {
                true => format!("deleted {name}"),
                false => {
                    format!(
                        "{name} will be deleted on {}",
                        answer.deletion_date.map(|at| at.to_string()).unwrap_or_default()
                    )
                }
            })
        }
    }
}

/// A value that isn't on the command line, and so in no shell's history: from a file, or from stdin. What is typed at a terminal
/// isn't shown, unless it `is_public`.
///
/// # Errors
/// It can't be read, isn't text, or is larger than any store takes; or somebody interrupts the typing.
pub async fn value(file: Option<&Path>, is_public: bool, screen: &Screen) -> Result<String, Failure> {
    let mut bytes = Vec::new();
    let read = match file {
        Some(file) => std::fs::File::open(file).and_then(|file| file.take(VALUE_BYTES_MAX + 1).read_to_end(&mut bytes)),
        None if std::io::stdin().is_terminal() => {
            bytes = typed(is_public, screen).await?;
            Ok(bytes.len())
        }
        None => std::io::stdin().take(VALUE_BYTES_MAX + 1).read_to_end(&mut bytes),
    };
    let from = file.map_or_else(|| "stdin".to_owned(), |file| file.display().to_string());
    let length = read.map_err(Failure::system(format!("can't read the value from {from}")))?;
    if u64::try_from(length).is_ok_and(|length| length > VALUE_BYTES_MAX) {
        return Err(Failure::Usage(format!("the value has more than {VALUE_BYTES_MAX} bytes")));
    }
    let text = text_file::decode(&bytes);
    let mut text = text.map_err(|error| Failure::Usage(format!("the value from {from}: {error}")))?.into_owned();
    let end = text.strip_suffix('\n').map(|text| text.strip_suffix('\r').unwrap_or(text)).unwrap_or(&text).len();
    text.truncate(end);
    Ok(text)
}

/// What is typed until Ctrl-D.
async fn typed(is_public: bool, screen: &Screen) -> Result<Vec<u8>, Failure> {
    // Ctrl-C has to leave a terminal that shows what is typed.
    let mut interrupted = std::pin::pin!(interrupt::pressed());
    let _hidden = if is_public { None } else { Some(Changed::silent()?) };
    let seen = if is_public { "" } else { " (it isn't shown)" };
    screen.note(&format!("type the value{seen}, then Enter and Ctrl-D:"));
    let (mut pieces, mut bytes) = (terminal::input(), Vec::new());
    loop {
        tokio::select! {
            piece = pieces.recv() => match piece {
                Some(piece) if u64::try_from(bytes.len()).is_ok_and(|length| length <= VALUE_BYTES_MAX) => bytes.extend(piece),
                _ => return Ok(bytes),
            },
            () = &mut interrupted => return Err(Failure::Ended(EXIT_INTERRUPTED)),
        }
    }
}

/// A new version; where there is no such secret, the secret.
async fn put(context: &Context, name: String, value: String) -> Result<(), Failure> {
    let (client, screen, token) = (&context.client, &context.screen, Some(client_token()?));
    let request = PutSecretValueRequest {
        secret_id: Some(name.clone()),
        client_request_token: token.clone(),
        secret_string: Some(value.clone()),
        ..PutSecretValueRequest::default()
    };
    match client.ask(Kind::Idempotent, request).await {
        Err(Failure::Ecs { exception, .. }) if exception == "ResourceNotFoundException" => {}
        answer => {
            let answer = answer?;
            return screen.answer_line(&answer, || format!("{} has a new version", text(answer.arn.as_deref())));
        }
    }
    let request = CreateSecretRequest {
        name: Some(name),
        client_request_token: token,
        secret_string: Some(value),
        ..CreateSecretRequest::default()
    };
    let answer = client.ask(Kind::Idempotent, request).await?;
    screen.answer_line(&answer, || format!("created {}", text(answer.arn.as_deref())))
}

async fn list(context: &Context, deleted: bool) -> Result<(), Failure> {
    let mut request =
        ListSecretsRequest { include_planned_deletion: deleted.then_some(true), ..ListSecretsRequest::default() };
    let mut secret_list = Vec::new();
    loop {
        let answer = context.client.ask(Kind::Read, request.clone()).await?;
        secret_list.extend(answer.secret_list);
        request.next_token = answer.next_token;
        if request.next_token.is_none() {
            break;
        }
    }
    let answer = ListSecretsResponse { secret_list, next_token: None };
    context.screen.answer(&answer, || {
        let mut table = Table::new(&["SECRET", "CHANGED", "DELETED", "ARN"]);
        for one in &answer.secret_list {
            table.row([
                text(one.name.as_deref()),
                age(now(), one.last_changed_date.as_ref()),
                one.deleted_date.map(|at| at.to_string()).unwrap_or_default(),
                text(one.arn.as_deref()),
            ]);
        }
        table
    })
}

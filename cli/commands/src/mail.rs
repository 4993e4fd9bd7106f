//! `drydock mail`: the messages that applications have sent through SES.

use clap::Subcommand;
use drydock_client::client::Kind;
use drydock_client::context::Context;
use drydock_client::failure::Failure;
use drydock_client::output::Table;
use drydock_client::output::words::now;
use drydock_client::tables;
use drydock_explain::findings::printable;
use drydock_explain::short::{age, instant};
use drydock_services::held_mail::{Envelope, Mail};
use serde_json::{Value, json};

use crate::shared::databases::parse;

/// The verbs of the command.
#[derive(Debug, Subcommand)]
pub enum Verb {
    /// Lists the messages of all regions, the newest first.
    List {
        /// Lists only the messages with a recipient whose address contains this text.
        #[arg(long, value_name = "TEXT")]
        to: Option<String>,
        /// The most messages that are listed.
        #[arg(long, default_value_t = 50)]
        limit: u32,
    },
    /// Shows the headers and the text of a message.
    Show {
        /// The message's id [default: the newest message].
        id: Option<String>,
        /// Prints only the message's HTML.
        #[arg(long)]
        html: bool,
    },
    /// Deletes all messages.
    Clear,
}

/// Runs the command.
///
/// # Errors
/// The message doesn't exist, or those of the calls.
pub async fn run(context: &Context, verb: Verb) -> Result<(), Failure> {
    match verb {
        Verb::List { to, limit } => {
            let (response, all) = list(context, &to.unwrap_or_default(), limit).await?;
            context.screen.answer(&response, || table(&all))
        }
        Verb::Show { id, html } => show(context, id, html).await,
        Verb::Clear => {
            let response = tables::call(&context.client, Kind::Idempotent, "ses", "ClearMail", &json!({})).await?;
            context.screen.answer_line(&response, || format!("messages deleted: {}", response["cleared"]))
        }
    }
}

async fn list(context: &Context, to: &str, limit: u32) -> Result<(Value, Vec<Envelope>), Failure> {
    let response =
        tables::call(&context.client, Kind::Read, "ses", "ListMail", &json!({ "to": to, "limit": limit })).await?;
    let all = parse(&response["mail"])?;
    Ok((response, all))
}

fn age_of(mail: &Envelope) -> String {
    age(now(), Some(&instant((mail.sent_at / 1_000).cast_signed())))
}

fn table(all: &[Envelope]) -> Table {
    let mut table = Table::new(&["ID", "AGE", "FROM", "TO", "SUBJECT"]);
    for mail in all {
        let recipients = [&mail.to[..], &mail.cc, &mail.bcc].concat().join(", ");
        table.row([
            mail.id.clone(),
            age_of(mail),
            printable(&mail.from),
            printable(&recipients),
            printable(&mail.subject),
        ]);
    }
    table
}

async fn show(context: &Context, id: Option<String>, wants_html: bool) -> Result<(), Failure> {
    let id = match id {
        Some(id) => id,
        None => list(context, "", 1).await?.1.pop().ok_or_else(|| Failure::Other("no mail is held".to_owned()))?.id,
    };
    let response = tables::call(&context.client, Kind::Read, "ses", "GetMail", &json!({ "id": id })).await?;
    let mail: Mail = parse(&response)?;
    if mail.content.is_cut {
        context.screen.note("note: the message was too long, and has lost its end.");
    }
    if wants_html {
        let html = mail.content.html.ok_or_else(|| Failure::Other("the message has no HTML".to_owned()))?;
        return context.screen.text(&printable_lines(&html));
    }
    context.screen.answer_line(&response, || describe(&mail))
}

/// A sender mustn't be able to control the terminal.
fn printable_lines(text: &str) -> String {
    text.lines().map(|line| printable(&line.replace('\t', "    ")) + "\n").collect()
}

fn describe(Mail { envelope, content }: &Mail) -> String {
    let files: Vec<String> =
        content.attachments.iter().map(|file| format!("{} ({} bytes)", file.name, file.bytes)).collect();
    let fields = [
        ("from", envelope.from.clone()),
        ("to", envelope.to.join(", ")),
        ("cc", envelope.cc.join(", ")),
        ("bcc", envelope.bcc.join(", ")),
        ("reply to", envelope.reply_to.join(", ")),
        ("age", age_of(envelope)),
        ("template", content.template.clone().unwrap_or_default()),
        ("template data", content.template_data.clone().unwrap_or_default()),
        ("attachments", files.join(", ")),
    ];
    let lines = fields
        .iter()
        .filter(|(_, value)| !value.is_empty())
        .map(|(name, value)| format!("{name}: {}\n", printable(value)));
    let body = content.text.as_ref().or(content.html.as_ref()).map_or("", String::as_str);
    let text =
        format!("subject: {}\n{}\n{}", printable(&envelope.subject), lines.collect::<String>(), printable_lines(body));
    text.trim_end().to_owned()
}

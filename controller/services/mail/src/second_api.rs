//! Version 2 of SES's API.

use drydock_kit::Origin::Aws;
use drydock_kit::table::rows::set;
use drydock_kit::table::{Answered, Does, Endpoint, Members, Operation, Records, Table, typed};
use drydock_kit::{Apply, AwsError, Protocol, SCHEMA_FAIR_STORES, refused};
use serde::Deserialize;
use serde_json::{Value, json};

use crate::first_api::send_one;
use crate::held::{self, Content};
use crate::outgoing::{Addressed, AttachedFile, Data, Destination, Message, Outgoing};
use crate::{MAIL, PAGES, TAGGING, mime, quota};

const INVALID: &str = "BadRequestException";
/// Bytes of a raw message, as on AWS. The AWS port refuses far smaller requests.
const RAW_BYTES_MAX: usize = 40 * 1_024 * 1_024;

pub(crate) const TABLE: Table = Table {
    name: "sesv2",
    title: "SES v2",
    endpoint: Endpoint::new(&[Protocol::RestJson], "ses", ""),
    kinds: &[MAIL],
    operations: &[
        Operation::added("SendEmail", Does::Apply(send_one), MAIL.name, "")
            .on_leader(|_, request| read(request)?.replace(request, INVALID))
            .since(SCHEMA_FAIR_STORES, None),
        Operation::added("SendBulkEmail", Does::Apply(send_many), MAIL.name, "")
            .on_leader(|_, request| read(request)?.replace(request, INVALID))
            .since(SCHEMA_FAIR_STORES, None),
        Operation::new("GetAccount", Does::Answer(account), MAIL.name, ""),
    ],
    tagging: TAGGING,
    pages: PAGES,
    invalid: INVALID,
    limit: "LimitExceededException",
};

/// The fields of both requests.
#[derive(Default, Deserialize)]
#[serde(default, rename_all = "PascalCase")]
struct Request {
    from_email_address: String,
    reply_to_addresses: Vec<String>,
    destination: Option<Destination>,
    #[serde(alias = "DefaultContent")]
    content: EmailContent,
    bulk_email_entries: Option<Vec<BulkEntry>>,
}

#[derive(Default, Deserialize)]
#[serde(default, rename_all = "PascalCase")]
struct EmailContent {
    simple: Option<Message>,
    raw: Option<Data>,
    template: Option<Template>,
}

#[derive(Default, Deserialize)]
#[serde(default, rename_all = "PascalCase")]
struct Template {
    template_name: Option<String>,
    template_arn: Option<String>,
    template_content: TemplateContent,
    template_data: Option<String>,
    attachments: Vec<AttachedFile>,
}

#[derive(Default, Deserialize)]
#[serde(default, rename_all = "PascalCase")]
struct TemplateContent {
    subject: String,
    text: Option<String>,
    html: Option<String>,
}

#[derive(Default, Deserialize)]
#[serde(default, rename_all = "PascalCase")]
struct BulkEntry {
    destination: Destination,
    replacement_email_content: ReplacementContent,
}

#[derive(Default, Deserialize)]
#[serde(default, rename_all = "PascalCase")]
struct ReplacementContent {
    replacement_template: ReplacementTemplate,
}

#[derive(Default, Deserialize)]
#[serde(default, rename_all = "PascalCase")]
struct ReplacementTemplate {
    replacement_template_data: Option<String>,
}

/// The messages of either request that sends mail.
pub(crate) fn read(request: &Members) -> Result<Outgoing, AwsError> {
    let request: Request = typed(request)?;
    let mut outgoing = match request.content {
        EmailContent { simple: Some(message), raw: None, template: None } => {
            Outgoing::of(message, Destination::default())
        }
        EmailContent { simple: None, raw: Some(raw), template: None } => {
            mime::read(&raw.data, RAW_BYTES_MAX).map_err(|problem| refused(Aws, INVALID, problem))?
        }
        EmailContent { simple: None, raw: None, template: Some(template) } => {
            of_template(template, request.bulk_email_entries)
        }
        _ => return Err(refused(Aws, INVALID, "The content must have exactly one of Simple, Raw and Template.")),
    };
    let destination = request.destination.filter(|destination| destination.all().next().is_some());
    if let Some((destination, message)) = destination.zip(outgoing.messages.first_mut()) {
        message.destination = destination;
    }
    if !request.from_email_address.is_empty() {
        outgoing.from = request.from_email_address;
    }
    outgoing.reply_to.extend(request.reply_to_addresses);
    Ok(outgoing)
}

fn of_template(template: Template, entries: Option<Vec<BulkEntry>>) -> Outgoing {
    let addressed = |entry: BulkEntry| {
        let own_data = entry.replacement_email_content.replacement_template.replacement_template_data;
        Addressed { destination: entry.destination, template_data: own_data.or_else(|| template.template_data.clone()) }
    };
    Outgoing {
        messages: entries.unwrap_or_else(|| vec![BulkEntry::default()]).into_iter().map(addressed).collect(),
        subject: template.template_content.subject,
        content: Content {
            text: template.template_content.text,
            html: template.template_content.html,
            template: template.template_name.or(template.template_arn),
            attachments: template.attachments.into_iter().map(AttachedFile::into_attachment).collect(),
            ..Content::default()
        },
        ..Outgoing::default()
    }
}

fn send_many(apply: &mut Apply<'_>, request: &Members) -> Answered {
    let results: Value =
        held::hold(apply, request)?.iter().map(|id| json!({ "Status": "SUCCESS", "MessageId": id })).collect();
    Ok(set(json!({ "BulkEmailEntryResults": results })))
}

fn account(records: &Records<'_>, _: &Members) -> Answered {
    Ok(set(json!({
        "EnforcementStatus": "HEALTHY", "ProductionAccessEnabled": true, "SendingEnabled": true, "SendQuota": quota(records),
    })))
}

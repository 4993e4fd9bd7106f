//! SES's original API, and Drydock's own operations on held mail.

use drydock_kit::Origin::Aws;
use drydock_kit::table::rows::set;
use drydock_kit::table::{Answered, Does, Endpoint, Members, Operation, Table, typed};
use drydock_kit::{Apply, AwsError, Protocol, SCHEMA_FAIR_STORES, refused};
use serde::Deserialize;
use serde_json::{Value, json};

use crate::held::{self, Content};
use crate::outgoing::{Addressed, Data, Destination, Message, Outgoing};
use crate::{MAIL, PAGES, TAGGING, addresses, mime, quota};

const INVALID: &str = "InvalidParameterValue";
/// Bytes of a raw message, as on AWS. A larger message is refused.
const RAW_BYTES_MAX: usize = 10 * 1_024 * 1_024;

// These operations are Drydock's own, so AWS's model doesn't have them.
const LIST_MAIL: &str = "ListMail";
const GET_MAIL: &str = "GetMail";
const CLEAR_MAIL: &str = "ClearMail";

pub(crate) const TABLE: Table = Table {
    name: "ses",
    title: "SES",
    endpoint: Endpoint::new(&[Protocol::Query], "ses", ""),
    kinds: &[MAIL],
    operations: &[
        Operation::added("SendEmail", Does::Apply(send_one), MAIL.name, "")
            .on_leader(|_, request| read(request)?.replace(request, INVALID))
            .since(SCHEMA_FAIR_STORES, None),
        Operation::added("SendRawEmail", Does::Apply(send_one), MAIL.name, "")
            .on_leader(|_, request| read(request)?.replace(request, INVALID))
            .since(SCHEMA_FAIR_STORES, None),
        Operation::added("SendTemplatedEmail", Does::Apply(send_one), MAIL.name, "")
            .on_leader(|_, request| read(request)?.replace(request, INVALID))
            .since(SCHEMA_FAIR_STORES, None),
        Operation::added("SendBulkTemplatedEmail", Does::Apply(send_many), MAIL.name, "")
            .on_leader(|_, request| read(request)?.replace(request, INVALID))
            .since(SCHEMA_FAIR_STORES, None),
        Operation::new("GetSendQuota", Does::Answer(|records, _| Ok(set(quota(records)))), MAIL.name, ""),
        Operation::new(LIST_MAIL, Does::Answer(held::list), MAIL.name, "")
            .for_grpc(&[("limit", Value::is_u64), ("to", Value::is_string)]),
        Operation::new(GET_MAIL, Does::Answer(held::get), MAIL.name, "").for_grpc(&[("id", Value::is_string)]),
        Operation::added(CLEAR_MAIL, Does::Apply(held::clear), MAIL.name, "")
            .since(SCHEMA_FAIR_STORES, None)
            .for_grpc(&[]),
    ],
    tagging: TAGGING,
    pages: PAGES,
    invalid: INVALID,
    limit: "LimitExceededException",
};

/// The fields of all four requests. AWS's model lets each have only one kind of content.
#[derive(Default, Deserialize)]
#[serde(default, rename_all = "PascalCase")]
struct Request {
    source: String,
    reply_to_addresses: Vec<String>,
    destination: Destination,
    destinations: Vec<Listed>,
    message: Option<Message>,
    raw_message: Option<Data>,
    template: String,
    #[serde(alias = "DefaultTemplateData")]
    template_data: Option<String>,
}

/// An item of `Destinations`.
#[derive(Deserialize)]
#[serde(untagged)]
enum Listed {
    Address(String),
    #[serde(rename_all = "PascalCase")]
    InBulk {
        destination: Destination,
        replacement_template_data: Option<String>,
    },
}

/// The messages of any request that sends mail.
pub(crate) fn read(request: &Members) -> Result<Outgoing, AwsError> {
    let is_bulk = request.contains_key("DefaultTemplateData") || !request.contains_key("Destination");
    let request: Request = typed(request)?;
    let (mut addresses, mut in_bulk) = (Vec::new(), Vec::new());
    for listed in request.destinations {
        match listed {
            Listed::Address(address) => addresses.push(address),
            Listed::InBulk { destination, replacement_template_data } => {
                let template_data = replacement_template_data.or_else(|| request.template_data.clone());
                in_bulk.push(Addressed { destination, template_data });
            }
        }
    }
    let mut outgoing = if let Some(message) = request.message {
        Outgoing::of(message, request.destination)
    } else if let Some(raw) = request.raw_message {
        let mut outgoing = mime::read(&raw.data, RAW_BYTES_MAX).map_err(|problem| refused(Aws, INVALID, problem))?;
        for message in outgoing.messages.iter_mut().filter(|_| !addresses.is_empty()) {
            message.destination = restricted(&message.destination, &addresses);
        }
        outgoing
    } else {
        let single = Addressed { destination: request.destination, template_data: request.template_data };
        let content = Content { template: Some(request.template), ..Content::default() };
        Outgoing { content, messages: if is_bulk { in_bulk } else { vec![single] }, ..Outgoing::default() }
    };
    if !request.source.is_empty() {
        outgoing.from = request.source;
    }
    outgoing.reply_to.extend(request.reply_to_addresses);
    Ok(outgoing)
}

/// Only the listed addresses get a raw message. Those that its headers don't name get blind copies.
fn restricted(in_headers: &Destination, listed: &[String]) -> Destination {
    let is_among = |mailbox: &String, others: &[String]| {
        others.iter().any(|other| addresses::bare(other).eq_ignore_ascii_case(addresses::bare(mailbox)))
    };
    let mut destination = Destination::default();
    for mailbox in listed {
        let field = if is_among(mailbox, &in_headers.to_addresses) {
            &mut destination.to_addresses
        } else if is_among(mailbox, &in_headers.cc_addresses) {
            &mut destination.cc_addresses
        } else {
            &mut destination.bcc_addresses
        };
        field.push(mailbox.clone());
    }
    destination
}

pub(crate) fn send_one(apply: &mut Apply<'_>, request: &Members) -> Answered {
    Ok(set(json!({ "MessageId": held::hold(apply, request)?.first() })))
}

fn send_many(apply: &mut Apply<'_>, request: &Members) -> Answered {
    let results: Value =
        held::hold(apply, request)?.iter().map(|id| json!({ "Status": "Success", "MessageId": id })).collect();
    Ok(set(json!({ "Status": results })))
}

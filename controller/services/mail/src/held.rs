//! The mail that a cluster holds. Each region keeps its latest messages, and drops the oldest.

use drydock_kit::proto::state::RecordedResource;
use drydock_kit::table::rows::set;
use drydock_kit::table::{self, Answered, Members, Records, Row};
use drydock_kit::{Apply, AwsError, Millis, Origin, Scope, State, refused};
use serde::{Deserialize, Serialize};
use serde_json::json;

use crate::first_api::TABLE;
use crate::outgoing::{Addressed, Outgoing};

/// The messages of one region, and the bytes of their contents. Beyond either, the oldest messages are dropped.
const HELD_MAX: usize = 1_000;
const HELD_BYTES_MAX: usize = 16 * 1_024 * 1_024;
/// An id starts with a number that grows with each message: the time, with room for this many messages in a millisecond.
const NUMBERS_IN_A_MILLISECOND: u64 = 1 << 16;

/// What a list shows of a message.
#[derive(Debug, Clone, Serialize, Deserialize)]
#[serde(rename_all = "camelCase")]
#[allow(missing_docs, reason = "the fields are those of any mail")]
pub struct Envelope {
    /// The `MessageId` that the sender got.
    pub id: String,
    pub region: String,
    /// In milliseconds since 1970.
    pub sent_at: Millis,
    pub from: String,
    pub to: Vec<String>,
    pub cc: Vec<String>,
    pub bcc: Vec<String>,
    pub reply_to: Vec<String>,
    pub subject: String,
}

/// The rest of a message.
#[derive(Debug, Clone, Default, Serialize, Deserialize)]
#[serde(rename_all = "camelCase")]
pub struct Content {
    /// Its plain text.
    pub text: Option<String>,
    /// Its HTML, as it was sent.
    pub html: Option<String>,
    /// The name of the stored template that SES would have filled in.
    pub template: Option<String>,
    /// The JSON for a template. It isn't filled in.
    pub template_data: Option<String>,
    /// Its files.
    pub attachments: Vec<Attachment>,
    /// A part was too long, and has lost its end.
    pub is_cut: bool,
}

/// A file, without its bytes.
#[derive(Debug, Clone, Serialize, Deserialize)]
pub struct Attachment {
    /// Its name.
    pub name: String,
    /// Its size.
    pub bytes: usize,
}

/// A whole message.
#[derive(Debug, Clone, Serialize, Deserialize)]
pub struct Mail {
    /// Its headers.
    #[serde(flatten)]
    pub envelope: Envelope,
    /// Its bodies.
    #[serde(flatten)]
    pub content: Content,
}

impl Row for Envelope {
    const PREFIX: &'static str = "ses/mail/";
}

impl Row for Content {
    const PREFIX: &'static str = "ses/mail content/";
}

/// The ids of a region's messages, the oldest first, each with the size of its content.
fn ids<'a>(state: &'a State, scope: &Scope) -> impl Iterator<Item = (&'a str, usize)> + use<'a> {
    let rows = state.names_and_sizes::<RecordedResource>(scope, Content::PREFIX);
    rows.map(|(name, size)| (&name[Content::PREFIX.len()..], size))
}

fn number_in(id: &str) -> u64 {
    id.split('-').next().and_then(|digits| u64::from_str_radix(digits, 16).ok()).unwrap_or(0)
}

/// Stores the messages of a request, and returns their ids.
pub(crate) fn hold(apply: &mut Apply<'_>, request: &Members) -> Result<Vec<String>, AwsError> {
    let (Outgoing { from, reply_to, subject, content, messages }, scope) = (Outgoing::of_entry(request)?, apply.scope);
    let latest = ids(apply.state, scope).last().map_or(0, |(id, _)| number_in(id));
    let first_number = apply.now.saturating_mul(NUMBERS_IN_A_MILLISECOND).max(latest + 1);
    let mut new_ids = Vec::new();
    for (number, Addressed { destination, template_data }) in (first_number..).zip(messages) {
        let id = format!("{number:016x}-{}-000000", drydock_model::ids::uuid(apply.ids.bits(), 0));
        let envelope = Envelope {
            id: id.clone(),
            region: scope.region.clone(),
            sent_at: apply.now,
            from: from.clone(),
            to: destination.to_addresses,
            cc: destination.cc_addresses,
            bcc: destination.bcc_addresses,
            reply_to: reply_to.clone(),
            subject: subject.clone(),
        };
        table::make(apply, scope, vec![envelope.put(&id), Content { template_data, ..content.clone() }.put(&id)]);
        new_ids.push(id);
    }
    let held: Vec<(&str, usize)> = ids(apply.state, scope).collect();
    let mut bytes = 0;
    let fits = |(_, size): &&(&str, usize)| {
        bytes += size;
        bytes <= HELD_BYTES_MAX
    };
    let kept = held.iter().rev().take(HELD_MAX).take_while(fits).count();
    let dropped = held[..held.len() - kept].iter().flat_map(|(id, _)| removals(id)).collect();
    table::make(apply, scope, dropped);
    Ok(new_ids)
}

fn removals(id: &str) -> [table::Change; 2] {
    [Envelope::remove(id), Content::remove(id)]
}

/// The number of messages in all regions.
#[must_use]
pub fn count(state: &State) -> usize {
    state.scopes().map(|scope| ids(state, scope).count()).sum()
}

pub(crate) fn count_since(state: &State, scope: &Scope, since: Millis) -> usize {
    ids(state, scope).filter(|(id, _)| number_in(id) / NUMBERS_IN_A_MILLISECOND >= since).count()
}

/// The messages of all regions, the newest first. Each is read only when it is asked for.
pub fn newest(state: &State) -> impl Iterator<Item = Envelope> {
    let mut all: Vec<(&str, &Scope)> =
        state.scopes().flat_map(|scope| ids(state, scope).map(move |(id, _)| (id, &**scope))).collect();
    all.sort_unstable_by_key(|(id, _)| *id);
    all.into_iter().rev().filter_map(|(id, scope)| Envelope::get(&Records::new(&TABLE, state, scope), id))
}

/// The message with this id, in any region.
#[must_use]
pub fn find(state: &State, id: &str) -> Option<Mail> {
    state.scopes().find_map(|scope| {
        let records = Records::new(&TABLE, state, scope);
        Some(Mail { envelope: Envelope::get(&records, id)?, content: Content::get(&records, id)? })
    })
}

#[derive(Deserialize)]
struct ListRequest {
    limit: usize,
    /// A part of a recipient's address, in any case.
    #[serde(default)]
    to: String,
}

#[derive(Deserialize)]
struct GetRequest {
    id: String,
}

/// ListMail.
pub(crate) fn list(records: &Records<'_>, request: &Members) -> Answered {
    let ListRequest { limit, to } = table::typed(request)?;
    let to = to.to_lowercase();
    let is_wanted = |mail: &Envelope| {
        mail.to.iter().chain(&mail.cc).chain(&mail.bcc).any(|recipient| recipient.to_lowercase().contains(&to))
    };
    let found: Vec<Envelope> = newest(records.state).filter(is_wanted).take(limit.min(HELD_MAX)).collect();
    Ok(set(json!({ "mail": found })))
}

/// GetMail.
pub(crate) fn get(records: &Records<'_>, request: &Members) -> Answered {
    let GetRequest { id } = table::typed(request)?;
    let missing = || refused(Origin::missing(&id), "NotFoundException", format!("No held mail has the id {id:.100}."));
    Ok(set(json!(find(records.state, &id).ok_or_else(missing)?)))
}

/// ClearMail.
pub(crate) fn clear(apply: &mut Apply<'_>, _: &Members) -> Answered {
    let cleared = count(apply.state);
    let scopes: Vec<Scope> = apply.state.scopes().map(|scope| (**scope).clone()).collect();
    for scope in &scopes {
        let changes = ids(apply.state, scope).flat_map(|(id, _)| removals(id)).collect();
        table::make(apply, scope, changes);
    }
    Ok(set(json!({ "cleared": cleared })))
}

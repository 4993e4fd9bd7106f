//! Shows the mail that SES holds to the dashboard and to `drydock status`.

use drydock_dashboard::screens::mail::{Brief, Message};
pub use drydock_mail::held::count;
use drydock_mail::held::{self, Envelope};
use drydock_state::State;

fn brief(envelope: Envelope) -> Brief {
    let Envelope { id, region, sent_at, from, to, cc, bcc, reply_to, subject } = envelope;
    Brief { id, region, sent_at, from, to, cc, bcc, reply_to, subject }
}

/// Up to `limit` of the latest messages that satisfy a condition, the newest first.
pub fn briefs(state: &State, is_wanted: &dyn Fn(&Brief) -> bool, limit: usize) -> Vec<Brief> {
    held::newest(state).map(brief).filter(is_wanted).take(limit).collect()
}

pub fn message(state: &State, id: &str) -> Option<Message> {
    let held::Mail { envelope, content } = held::find(state, id)?;
    Some(Message {
        brief: brief(envelope),
        text: content.text,
        html: content.html,
        template: content.template,
        template_data: content.template_data,
        attachments: content.attachments.into_iter().map(|file| (file.name, file.bytes)).collect(),
        is_cut: content.is_cut,
    })
}

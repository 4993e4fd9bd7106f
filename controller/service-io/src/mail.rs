//! Shows the mail that SES holds to the dashboard and to `drydock status`, and keeps a closed cluster from taking any.

use drydock_dashboard::screens::mail::{Brief, Message};
use drydock_kit::{Origin, refused};
pub use drydock_mail::held::count;
use drydock_mail::held::{self, Envelope};
use drydock_requests::Request;
use drydock_state::State;

use crate::host::caller::Caller;
use crate::host::errors::ApiError;
use crate::{Hooks, Host};

pub(crate) struct Mail;

#[tonic::async_trait]
impl Hooks for Mail {
    fn packages(&self) -> &'static [&'static str] {
        &["ses", "sesv2"]
    }

    /// A closed cluster serves real applications, which take an acknowledgement for a delivery.
    async fn prepare(&self, host: &dyn Host, request: &Request, _: &Caller) -> Result<Option<Request>, ApiError> {
        if host.is_closed() && request.name().1.starts_with("Send") {
            let message =
                "Drydock sends no mail, so a closed cluster takes none. Send it through SES on AWS, or a mail server.";
            return Err(refused(Origin::Gap, "MessageRejected", message).into());
        }
        Ok(None)
    }
}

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

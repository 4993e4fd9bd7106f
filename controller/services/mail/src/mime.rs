//! Reads a raw message with `mail-parser`. Pure.

use std::collections::BTreeMap;

use base64::Engine as _;
use base64::engine::general_purpose::STANDARD;
use mail_parser::{AddressList, Mailbox, MessageParser, MessagePart, PartKind};

use crate::held::{Attachment, Content};
use crate::outgoing::{Addressed, Destination, Outgoing};

/// The message with the sender and the recipients of its own headers.
///
/// # Errors
/// A sentence about the message.
pub(crate) fn read(base64: &str, bytes_max: usize) -> Result<Outgoing, String> {
    let bytes = STANDARD.decode(base64).map_err(|_| "The raw message isn't valid Base64.")?;
    if bytes.len() > bytes_max {
        return Err(format!("The message has more than {bytes_max} bytes."));
    }
    let message = MessageParser::default().parse(&bytes).ok_or("The raw message has no headers.")?;
    // The library counts an image between a message's texts as a part of its body, but only texts are kept.
    let media = message.text_body().filter(|part| !part.is_text());
    let files: BTreeMap<_, _> = message.attachments().chain(media).map(|part| (part.id(), part)).collect();
    let attachments = files.values().map(|part| Attachment {
        name: part.attachment_name().or(part.content_id()).unwrap_or("unnamed").to_owned(),
        bytes: part.decoded_len(),
    });
    let destination = Destination {
        to_addresses: mailboxes(message.to()),
        cc_addresses: mailboxes(message.cc()),
        bcc_addresses: mailboxes(message.bcc()),
    };
    Ok(Outgoing {
        from: mailboxes(message.from()).into_iter().next().unwrap_or_default(),
        reply_to: mailboxes(message.reply_to()),
        subject: message.subject().unwrap_or_default().to_owned(),
        content: Content {
            text: joined(message.text_body(), |kind| matches!(kind, PartKind::Text)),
            html: joined(message.html_body(), |kind| matches!(kind, PartKind::Html)),
            attachments: attachments.collect(),
            ..Content::default()
        },
        messages: vec![Addressed { destination, template_data: None }],
    })
}

/// Joins the parts of one kind. A body lists other parts too, and converting those would show a text or a page that wasn't sent.
fn joined<'a>(body: impl Iterator<Item = MessagePart<'a>>, is_wanted: fn(PartKind<'a>) -> bool) -> Option<String> {
    let texts: Vec<_> = body.filter(|part| is_wanted(part.kind())).filter_map(|part| part.text()).collect();
    (!texts.is_empty()).then(|| texts.join("\n"))
}

fn mailboxes(header: Option<AddressList<'_>>) -> Vec<String> {
    let written = |mailbox: Mailbox<'_>| match (mailbox.name(), mailbox.address()?) {
        (Some(name), address) => Some(format!("{name} <{address}>")),
        (None, address) => Some(address.to_owned()),
    };
    header.into_iter().flat_map(|list| list.mailboxes()).filter_map(written).collect()
}

//! Reads a raw message with `mail-parser`. Pure.

use base64::Engine as _;
use base64::engine::general_purpose::STANDARD;
use mail_parser::{Address, MessageParser, MimeHeaders as _, PartType};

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
    // The library would convert a text to HTML and back, which would show a part that wasn't sent.
    let texts: Vec<&str> = message.text_bodies().filter_map(|part| as_text(&part.body)).collect();
    let pages: Vec<&str> = message.html_bodies().filter_map(|part| as_html(&part.body)).collect();
    let attachments = message.attachments().map(|part| Attachment {
        name: part.attachment_name().or(part.content_id()).unwrap_or("unnamed").to_owned(),
        bytes: part.len(),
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
            text: (!texts.is_empty()).then(|| texts.join("\n")),
            html: (!pages.is_empty()).then(|| pages.join("\n")),
            attachments: attachments.collect(),
            ..Content::default()
        },
        messages: vec![Addressed { destination, template_data: None }],
    })
}

fn as_text<'a>(body: &'a PartType<'_>) -> Option<&'a str> {
    if let PartType::Text(text) = body { Some(text) } else { None }
}

fn as_html<'a>(body: &'a PartType<'_>) -> Option<&'a str> {
    if let PartType::Html(html) = body { Some(html) } else { None }
}

fn mailboxes(header: Option<&Address<'_>>) -> Vec<String> {
    let mailbox = |one: &mail_parser::Addr<'_>| match (one.name(), one.address()?) {
        (Some(name), address) => Some(format!("{name} <{address}>")),
        (None, address) => Some(address.to_owned()),
    };
    header.into_iter().flat_map(Address::iter).filter_map(mailbox).collect()
}

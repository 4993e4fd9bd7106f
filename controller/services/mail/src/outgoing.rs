//! The form that the messages of both APIs have in the log. The leader makes it from a request, so no parser and no limit is part of
//! `apply`, and the bytes of attachments never enter the log.

use drydock_kit::Origin::Aws;
use drydock_kit::table::Members;
use drydock_kit::{AwsError, refused};
use serde::{Deserialize, Serialize};
use serde_json::json;

use crate::addresses;
use crate::held::{Attachment, Content};

/// The only field of a write in the log.
const FIELD: &str = "DrydockMail";
/// AWS's quotas: the recipients of a message, and the messages of a request. More are refused.
const RECIPIENTS_MAX: usize = 50;
const MESSAGES_MAX: usize = 50;
/// Bytes of the text and of the HTML. The rest is cut off, so that both fit into one entry.
const BODY_BYTES_MAX: usize = 128 * 1_024;
/// Bytes of a subject, of a name and of one message's template data, with the same effect.
const LINE_BYTES_MAX: usize = 1_000;
const TEMPLATE_DATA_BYTES_MAX: usize = 64 * 1_024;
/// The attachments that are listed. Further ones are left out.
const ATTACHMENTS_MAX: usize = 50;

/// A `Destination` of either API.
#[derive(Debug, Clone, Default, Serialize, Deserialize)]
#[serde(default, rename_all = "PascalCase")]
pub(crate) struct Destination {
    pub(crate) to_addresses: Vec<String>,
    pub(crate) cc_addresses: Vec<String>,
    pub(crate) bcc_addresses: Vec<String>,
}

/// A `Message` of either API.
#[derive(Debug, Default, Deserialize)]
#[serde(default, rename_all = "PascalCase")]
pub(crate) struct Message {
    subject: Data,
    body: Body,
    attachments: Vec<AttachedFile>,
}

#[derive(Debug, Default, Deserialize)]
#[serde(default, rename_all = "PascalCase")]
struct Body {
    text: Option<Data>,
    html: Option<Data>,
}

/// A text, or a raw message in Base64.
#[derive(Debug, Default, Deserialize)]
#[serde(default, rename_all = "PascalCase")]
pub(crate) struct Data {
    pub(crate) data: String,
}

#[derive(Debug, Default, Deserialize)]
#[serde(default, rename_all = "PascalCase")]
pub(crate) struct AttachedFile {
    file_name: String,
    /// In Base64.
    raw_content: String,
}

/// The messages of one request, which differ only in their recipients and their template's data.
#[derive(Debug, Default, Serialize, Deserialize)]
pub(crate) struct Outgoing {
    pub(crate) from: String,
    pub(crate) reply_to: Vec<String>,
    pub(crate) subject: String,
    pub(crate) content: Content,
    pub(crate) messages: Vec<Addressed>,
}

#[derive(Debug, Default, Serialize, Deserialize)]
pub(crate) struct Addressed {
    pub(crate) destination: Destination,
    pub(crate) template_data: Option<String>,
}

impl Destination {
    pub(crate) fn all(&self) -> impl Iterator<Item = &String> {
        self.to_addresses.iter().chain(&self.cc_addresses).chain(&self.bcc_addresses)
    }
}

impl AttachedFile {
    pub(crate) fn into_attachment(self) -> Attachment {
        Attachment { name: self.file_name, bytes: self.raw_content.trim_end_matches('=').len() * 3 / 4 }
    }
}

impl Outgoing {
    /// One message without a sender.
    pub(crate) fn of(message: Message, destination: Destination) -> Self {
        let content = Content {
            text: message.body.text.map(|text| text.data),
            html: message.body.html.map(|html| html.data),
            attachments: message.attachments.into_iter().map(AttachedFile::into_attachment).collect(),
            ..Content::default()
        };
        let messages = vec![Addressed { destination, template_data: None }];
        Self { subject: message.subject.data, content, messages, ..Self::default() }
    }

    /// Replaces a request with this form of it.
    ///
    /// # Errors
    /// The API's `exception`, if SES would refuse the senders or the recipients.
    pub(crate) fn replace(mut self, request: &mut Members, exception: &'static str) -> Result<(), AwsError> {
        self.check().map_err(|problem| refused(Aws, exception, problem))?;
        self.shorten();
        *request = Members::from_iter([(FIELD.to_owned(), json!(self))]);
        Ok(())
    }

    /// Reads the form back from the log.
    pub(crate) fn of_entry(request: &Members) -> Result<Self, AwsError> {
        #[derive(Deserialize)]
        struct Entry {
            #[serde(rename = "DrydockMail")]
            mail: Outgoing,
        }
        drydock_kit::table::typed(request).map(|Entry { mail }| mail)
    }

    fn check(&self) -> Result<(), String> {
        if self.from.is_empty() {
            return Err("The message has no sender.".to_owned());
        }
        if !(1..=MESSAGES_MAX).contains(&self.messages.len()) {
            return Err(format!("A request must have 1 to {MESSAGES_MAX} destinations."));
        }
        if self.reply_to.len() > RECIPIENTS_MAX {
            return Err(format!("A message can have at most {RECIPIENTS_MAX} addresses for replies."));
        }
        for Addressed { destination, template_data } in &self.messages {
            if !(1..=RECIPIENTS_MAX).contains(&destination.all().count()) {
                return Err(format!("A message must have 1 to {RECIPIENTS_MAX} recipients."));
            }
            destination.all().try_for_each(|address| addresses::check(address))?;
            if template_data.as_ref().is_some_and(|data| serde_json::from_str::<Members>(data).is_err()) {
                return Err("The template's data must be a JSON object.".to_owned());
            }
        }
        self.reply_to.iter().chain([&self.from]).try_for_each(|address| addresses::check(address))
    }

    fn shorten(&mut self) {
        let content = &mut self.content;
        let mut is_cut = content.attachments.len() > ATTACHMENTS_MAX;
        content.attachments.truncate(ATTACHMENTS_MAX);
        let data_bytes_max = TEMPLATE_DATA_BYTES_MAX / self.messages.len();
        let bodies = content.text.iter_mut().chain(&mut content.html).map(|body| (body, BODY_BYTES_MAX));
        let names = content.attachments.iter_mut().map(|attachment| &mut attachment.name).chain(&mut content.template);
        let lines = names.chain([&mut self.subject]).map(|line| (line, LINE_BYTES_MAX));
        let data =
            self.messages.iter_mut().flat_map(|message| &mut message.template_data).map(|data| (data, data_bytes_max));
        for (text, bytes_max) in bodies.chain(lines).chain(data) {
            is_cut |= text.len() > bytes_max;
            text.truncate(text.floor_char_boundary(bytes_max));
        }
        content.is_cut = is_cut;
    }
}

//! What AWS's clients send and take, whichever protocol they speak: a request becomes the JSON document that the generated types
//! are read from, and a JSON answer becomes what the client expects. Operations, services and their types aren't known here: what
//! is on the wire beside the members' names is said by a table that is made from AWS's model ([`Model`]). Pure, and no request
//! makes it panic: each bound is in [`limits`].

mod cbor;
mod codes;
mod elements;
mod form;
mod held;
mod java;
pub mod limits;
mod model;
mod rest;
mod template;
mod unknown;
mod xml;

use std::borrow::Cow;

pub use held::Misfit;
pub use model::{BadTable, Model, NO_WIRE};
use serde_json::Value;

/// What a client speaks.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Protocol {
    /// AWS JSON 1.0: the document itself.
    Json10,
    /// AWS JSON 1.1, which differs by its name alone.
    Json11,
    /// AWS query: a form in, XML out.
    Query,
    /// EC2's dialect of it.
    Ec2,
    /// Smithy RPC v2 with CBOR.
    Cbor,
    /// AWS JSON 1.1 in CBOR, which Java's SDK sends to Kinesis. Its times are milliseconds.
    Cbor11,
    /// Method and path say what is asked; what is in neither, nor in the headers, is JSON.
    RestJson,
    /// The same with XML.
    RestXml,
}

/// A request, as it came. Only REST protocols read more than its body.
#[derive(Debug, Clone, Copy, Default)]
pub struct Sent<'a> {
    /// Of its target, encoded.
    pub path: &'a str,
    /// Of its target, encoded; empty where it has none.
    pub query: &'a str,
    /// Names in any case.
    pub headers: &'a [(&'a str, &'a str)],
    /// The whole of it.
    pub body: &'a [u8],
}

impl<'a> From<&'a [u8]> for Sent<'a> {
    fn from(body: &'a [u8]) -> Self {
        Self { body, ..Self::default() }
    }
}

/// What a client is answered.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Answer {
    /// The HTTP status.
    pub status: u16,
    /// Beside those that every answer has.
    pub headers: Vec<(String, String)>,
    /// The body.
    pub body: Vec<u8>,
}

impl From<Vec<u8>> for Answer {
    fn from(body: Vec<u8>) -> Self {
        Self { status: 200, headers: Vec::new(), body }
    }
}

/// Why a request can't be read.
#[derive(Debug, Clone, PartialEq, Eq, thiserror::Error)]
#[error("{message}")]
pub struct Malformed {
    /// AWS's name for it in that protocol.
    pub exception: &'static str,
    /// What is wrong.
    pub message: String,
}

/// Why an answer can't be written: a defect of whoever answers, or of the table.
#[derive(Debug, Clone, PartialEq, Eq, thiserror::Error)]
#[error("{0}")]
pub struct Unwritable(String);

/// What a client is refused with.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Refusal {
    /// The HTTP status.
    pub status: u16,
    /// The body.
    pub body: Vec<u8>,
}

impl Protocol {
    /// That of bodies.
    #[must_use]
    pub const fn content_type(self) -> &'static str {
        match self {
            Self::Json10 => "application/x-amz-json-1.0",
            Self::Json11 => "application/x-amz-json-1.1",
            Self::Query => "text/xml",
            Self::Ec2 => "text/xml;charset=UTF-8",
            Self::Cbor => "application/cbor",
            Self::Cbor11 => "application/x-amz-cbor-1.1",
            Self::RestJson => "application/json",
            Self::RestXml => "text/xml",
        }
    }

    /// The JSON document of a request. An empty body is an empty one.
    ///
    /// # Errors
    /// The request isn't of this protocol, isn't of the operation, or is beyond a limit.
    pub fn read<'a>(self, model: &Model<'_>, operation: &str, sent: &Sent<'a>) -> Result<Cow<'a, [u8]>, Malformed> {
        let body = sent.body;
        let document = match self {
            Self::Json10 | Self::Json11 if body.is_empty() => return Ok(Cow::Borrowed(b"{}")),
            Self::Json10 | Self::Json11 => return Ok(Cow::Borrowed(body)),
            Self::Query => form::read(model, operation, body, false)?,
            Self::Ec2 => form::read(model, operation, body, true)?,
            Self::Cbor | Self::Cbor11 => cbor::read(body, self)?,
            Self::RestJson => rest::read(model, operation, sent, false)?,
            Self::RestXml => rest::read(model, operation, sent, true)?,
        };
        Ok(Cow::Owned(document.to_string().into_bytes()))
    }

    /// What a client is answered, of the JSON document of an answer. `id` is the request's.
    ///
    /// # Errors
    /// The document isn't that of the operation's answer.
    pub fn answer(self, model: &Model<'_>, operation: &str, document: Vec<u8>, id: &str) -> Result<Answer, Unwritable> {
        if matches!(self, Self::Json10 | Self::Json11) {
            return Ok(document.into());
        }
        let document = serde_json::from_slice(&document).map_err(|error| Unwritable(error.to_string()))?;
        let body = match self {
            Self::RestJson => return rest::answer(model, operation, &document, false),
            Self::RestXml => return rest::answer(model, operation, &document, true),
            Self::Cbor | Self::Cbor11 => {
                cbor::write(model, model.answer(operation).unwrap_or_default(), &document, self)
            }
            Self::Ec2 => xml::answer(model, operation, &document, id, true),
            _ => xml::answer(model, operation, &document, id, false),
        };
        body.map(Answer::from)
    }

    /// The payload of one event in a response that is a stream. `structure` is the event's name in the model.
    ///
    /// # Errors
    /// The document doesn't fit that structure.
    pub fn event(self, model: &Model<'_>, structure: &str, document: &Value) -> Result<Vec<u8>, Unwritable> {
        match self {
            Self::Cbor | Self::Cbor11 => cbor::write(model, structure, document, self),
            _ => Ok(document.to_string().into_bytes()),
        }
    }

    /// What a client is refused with. `document` is what AWS JSON has: `__type` with the exception's name, `message`, and whatever
    /// goes with it. Query and REST protocols have statuses of their own, and those with XML other names.
    #[must_use]
    pub fn refuse(self, model: &Model<'_>, document: &Value, status: u16, id: &str) -> Refusal {
        let text = |name: &str| document.get(name).and_then(Value::as_str).unwrap_or_default();
        let (exception, message) = (text("__type"), text("message"));
        match self {
            Self::Json10 | Self::Json11 => Refusal { status, body: document.to_string().into_bytes() },
            Self::Cbor | Self::Cbor11 => Refusal { status, body: cbor::refusal(exception, message) },
            Self::RestJson => {
                let status = model.code(exception).map_or(status, |(_, status)| status);
                Refusal { status, body: rest::refusal(model, exception, document) }
            }
            Self::RestXml => {
                let named = model.code(exception).or_else(|| codes::rest_code(exception));
                let (code, status) = named.unwrap_or((exception, status));
                Refusal { status, body: xml::refusal(model, code, message, status, id, false) }
            }
            Self::Query | Self::Ec2 => {
                let is_ec2 = self == Self::Ec2;
                let named = model.code(exception).or_else(|| codes::code(exception, is_ec2));
                let (code, status) = named.unwrap_or((exception, status));
                Refusal { status, body: xml::refusal(model, code, message, status, id, is_ec2) }
            }
        }
    }

    /// A header by which clients of a service that once spoke query alone know an exception by its old name; `None` where it has no
    /// other.
    #[must_use]
    pub fn old_name(self, model: &Model<'_>, exception: &str) -> Option<(&'static str, String)> {
        let (code, status) = model.code(exception).filter(|(code, _)| *code != exception)?;
        let to_blame = if status < 500 { "Sender" } else { "Receiver" };
        let is_new = matches!(self, Self::Json10 | Self::Json11 | Self::Cbor);
        is_new.then(|| ("x-amzn-query-error", format!("{code};{to_blame}")))
    }

    /// A header that says what an answer is, where it has one beside the type of its content.
    #[must_use]
    pub const fn header(self) -> Option<(&'static str, &'static str)> {
        if matches!(self, Self::Cbor) { Some(("smithy-protocol", "rpc-v2-cbor")) } else { None }
    }
}

/// The operation that a form asks for, and the version of the API; `None` where it names none.
#[must_use]
pub fn action(form: &[u8]) -> Option<(String, String)> {
    form::action(form)
}

/// What S3 refuses a request with: its errors stand alone, unlike those of other services.
#[must_use]
pub fn s3_refusal(exception: &str, message: &str, elements: &[(String, String)], status: u16, id: &str) -> Refusal {
    let (code, status) = codes::s3_code(exception).unwrap_or((exception, status));
    Refusal { status, body: xml::s3_refusal(code, message, elements, id) }
}

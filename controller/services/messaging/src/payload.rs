//! A message's body and attributes: their rules, their size, and the digests that SDKs verify.

use std::collections::BTreeMap;

use base64::Engine as _;
use base64::engine::general_purpose::STANDARD;
use drydock_kit::Origin::Aws;
use drydock_kit::pattern::millionths;
use drydock_kit::{AwsError, Document, SCHEMA_KEPT_DATA, refused};
use md5::{Digest as _, Md5};
use serde_json::{Value, json};
use sha2::Sha256;

use crate::non_empty;
use crate::proto::state::{MessagePayload, PayloadAttribute};

/// Bytes of a message with its attributes, and of a batch.
pub(crate) const BYTES_MAX: u64 = 1_024 * 1_024;
/// Attributes of a message in a queue.
pub(crate) const ATTRIBUTES_MAX: usize = 10;
/// Bytes of an attribute's name, and of its type.
const NAME_BYTES_MAX: usize = 256;
/// Characters of a group id or a deduplication id.
const ID_CHARS_MAX: usize = 128;

pub(crate) type Attributes = BTreeMap<String, PayloadAttribute>;

impl Document for MessagePayload {
    const KIND: &'static str = "sqs:payload";
}

impl MessagePayload {
    /// The size as AWS counts it.
    pub(crate) fn size(&self) -> u64 {
        let attributes = self.attributes.iter().map(|(name, one)| name.len() + one.data_type.len() + one.value.len());
        (self.body.len() + attributes.sum::<usize>()) as u64
    }

    /// The id for content-based deduplication.
    pub(crate) fn content_id(&self) -> String {
        hex::encode(Sha256::digest(&self.body))
    }
}

impl PayloadAttribute {
    pub(crate) fn is_binary(&self) -> bool {
        self.data_type.starts_with("Binary")
    }

    /// The value as JSON has it.
    pub(crate) fn text(&self) -> String {
        if self.is_binary() { STANDARD.encode(&self.value) } else { String::from_utf8_lossy(&self.value).into_owned() }
    }

    pub(crate) fn render(&self) -> Value {
        let field = if self.is_binary() { "BinaryValue" } else { "StringValue" };
        json!({ "DataType": self.data_type, field: self.text() })
    }
}

/// The first character that XML, and therefore SQS, doesn't allow.
pub(crate) fn forbidden_character(text: &str) -> Option<char> {
    text.chars().find(|letter| !matches!(letter, '\t' | '\n' | '\r' | ' '..='\u{fffd}' | '\u{10000}'..))
}

/// Whether a text can be a group id or a deduplication id.
pub(crate) fn is_id(text: &str) -> bool {
    (1..=ID_CHARS_MAX).contains(&text.len()) && text.bytes().all(|byte| byte.is_ascii_graphic())
}

/// Whether users can give an attribute this name.
pub(crate) fn is_attribute_name(name: &str, schema: u32) -> bool {
    // The Latin letters are listed, because Unicode's tables may differ between the compilers of two replicas.
    let is_latin = |letter: char| schema >= SCHEMA_KEPT_DATA && matches!(letter, 'À'..='Ö' | 'Ø'..='ö' | 'ø'..='ɏ');
    let is_allowed = |letter: char| letter.is_ascii_alphanumeric() || "-_".contains(letter) || is_latin(letter);
    let is_reserved = ["aws.", "amazon."].iter().any(|prefix| name.to_ascii_lowercase().starts_with(prefix));
    name.len() <= NAME_BYTES_MAX
        && !is_reserved
        && name.split('.').all(|part| !part.is_empty() && part.chars().all(is_allowed))
}

/// Reads a map of attributes from a request.
pub(crate) fn read_attributes(given: Option<&Value>) -> Result<Attributes, AwsError> {
    let attributes = given.and_then(Value::as_object).into_iter().flatten().map(|(name, value)| {
        let invalid = |problem| {
            refused(Aws, "InvalidParameterValueException", format!("Message (user) attribute '{name:.256}' {problem}."))
        };
        Ok((name.clone(), read_attribute(value).map_err(invalid)?))
    });
    attributes.collect()
}

fn read_attribute(given: &Value) -> Result<PayloadAttribute, String> {
    let field = |name: &str| given[name].as_str().and_then(non_empty);
    let data_type =
        field("DataType").filter(|name| name.len() <= NAME_BYTES_MAX && forbidden_character(name).is_none());
    let data_type = data_type.unwrap_or_default();
    let base = data_type.split('.').next().unwrap_or_default();
    let (own, other) = match base {
        "String" | "Number" => ("String", "Binary"),
        "Binary" => ("Binary", "String"),
        _ => return Err("must have a type that starts with Binary, Number or String".to_owned()),
    };
    if field(&format!("{other}Value")).is_some() {
        return Err(format!("with type '{base}' must use field '{own}'"));
    }
    let text =
        field(&format!("{own}Value")).ok_or_else(|| format!("must contain a non-empty value of type '{base}'"))?;
    let value = match base {
        "Binary" => STANDARD.decode(text).map_err(|_| "must have a value in Base64")?,
        "Number" if millionths(text).is_none() => return Err("must have a value that is a number".to_owned()),
        _ if forbidden_character(text).is_some() => return Err("has an invalid character in its value".to_owned()),
        _ => text.into(),
    };
    Ok(PayloadAttribute { data_type: data_type.to_owned(), value })
}

pub(crate) fn md5(bytes: impl AsRef<[u8]>) -> String {
    hex::encode(Md5::digest(bytes))
}

/// The digest of attributes, or `None` if there are none.
pub(crate) fn md5_of_attributes(attributes: &Attributes) -> Option<String> {
    let with_length = |bytes: &[u8]| [&u32::try_from(bytes.len()).unwrap_or_default().to_be_bytes(), bytes].concat();
    let encoded = attributes.iter().flat_map(|(name, one)| {
        let transport = vec![if one.is_binary() { 2 } else { 1 }];
        [with_length(name.as_bytes()), with_length(one.data_type.as_bytes()), transport, with_length(&one.value)]
    });
    (!attributes.is_empty()).then(|| md5(encoded.collect::<Vec<_>>().concat()))
}

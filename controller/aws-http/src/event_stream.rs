//! AWS's encoding of responses that are streams of events.

use std::num::TryFromIntError;

/// The type of such a response.
pub const CONTENT: &str = "application/vnd.amazon.eventstream";
/// Bytes of a message's two lengths and two checksums.
const FRAMING_BYTES: usize = 16;
/// The type of a header whose value is text.
const STRING_HEADER: u8 = 7;

/// A message, unless one of its parts is too long.
pub type Encoded = Result<Vec<u8>, TryFromIntError>;

/// One message, whose `kind` is `event` or `exception`.
pub fn message(kind: &str, name: &str, content_type: &str, payload: &[u8]) -> Encoded {
    let name_header = format!(":{kind}-type");
    let mut headers = Vec::new();
    for (header, value) in [(":message-type", kind), (name_header.as_str(), name), (":content-type", content_type)] {
        headers.push(u8::try_from(header.len())?);
        headers.extend(header.bytes());
        headers.push(STRING_HEADER);
        headers.extend(u16::try_from(value.len())?.to_be_bytes());
        headers.extend(value.bytes());
    }
    let mut message = u32::try_from(FRAMING_BYTES + headers.len() + payload.len())?.to_be_bytes().to_vec();
    message.extend(u32::try_from(headers.len())?.to_be_bytes());
    message.extend(crc32fast::hash(&message).to_be_bytes());
    message.extend(headers);
    message.extend_from_slice(payload);
    message.extend(crc32fast::hash(&message).to_be_bytes());
    Ok(message)
}

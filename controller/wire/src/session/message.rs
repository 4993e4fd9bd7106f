//! Messages of Session Manager's data channel: a header of fixed places, big-endian numbers, and a payload with its digest.
//! Pure.

use sha2::{Digest as _, Sha256};

/// Bytes before the length of the payload; that length has four more.
const HEADER_BYTES: usize = 116;
/// Bytes of a type's name, filled up with blanks.
const TYPE_BYTES: usize = 32;
/// Of the one schema that there is.
const SCHEMA: u32 = 1;

/// What a message is.
pub(super) const INPUT: &str = "input_stream_data";
pub(super) const OUTPUT: &str = "output_stream_data";
pub(super) const ACKNOWLEDGE: &str = "acknowledge";
pub(super) const CLOSED: &str = "channel_closed";

/// What is in the payload of a stream's message.
pub(super) mod payload {
    /// Bytes of the terminal.
    pub(crate) const BYTES: u32 = 1;
    /// Columns and rows, as JSON.
    pub(crate) const SIZE: u32 = 3;
    /// What the client shall do before it begins.
    pub(crate) const HANDSHAKE_REQUEST: u32 = 5;
    /// What it did.
    pub(crate) const HANDSHAKE_RESPONSE: u32 = 6;
    /// It may begin.
    pub(crate) const HANDSHAKE_COMPLETE: u32 = 7;
    /// A number: the client is done with the session.
    pub(crate) const FLAG: u32 = 10;
}

/// One message.
#[derive(Debug, Clone, PartialEq, Eq)]
pub(super) struct Message {
    /// One of the names above.
    pub(super) kind: String,
    /// Milliseconds since 1970.
    pub(super) created_ms: u64,
    /// Its place among those of its stream, from 0.
    pub(super) sequence: u64,
    /// Random.
    pub(super) id: u128,
    /// Of the payload; 0 where the kind says all.
    pub(super) payload_type: u32,
    pub(super) payload: Vec<u8>,
}

impl Message {
    /// As it is sent.
    pub(super) fn encode(&self) -> Vec<u8> {
        // 3: it is the first and the last of its stream.
        let flags: u64 = if matches!(self.kind.as_str(), INPUT | OUTPUT) { 0 } else { 3 };
        let mut out = Vec::with_capacity(HEADER_BYTES + 4 + self.payload.len());
        let length = |length: usize| u32::try_from(length).unwrap_or(u32::MAX).to_be_bytes();
        out.extend(length(HEADER_BYTES));
        out.extend(self.kind.bytes().chain(std::iter::repeat(b' ')).take(TYPE_BYTES));
        out.extend(SCHEMA.to_be_bytes());
        out.extend(self.created_ms.to_be_bytes());
        out.extend(self.sequence.to_be_bytes());
        out.extend(flags.to_be_bytes());
        // The lower half comes first.
        out.extend(self.id.rotate_left(64).to_be_bytes());
        out.extend(Sha256::digest(&self.payload));
        out.extend(self.payload_type.to_be_bytes());
        out.extend(length(self.payload.len()));
        out.extend(&self.payload);
        out
    }

    /// What was sent; `None` where that is no message, or was changed on its way.
    pub(super) fn decode(bytes: &[u8]) -> Option<Self> {
        let mut rest = bytes;
        let header = usize::try_from(u32::from_be_bytes(take(&mut rest)?)).ok()?;
        let kind: [u8; TYPE_BYTES] = take(&mut rest)?;
        let kind = std::str::from_utf8(&kind).ok()?.trim_matches(['\0', ' ']).to_owned();
        let _schema: [u8; 4] = take(&mut rest)?;
        let created_ms = u64::from_be_bytes(take(&mut rest)?);
        let sequence = u64::from_be_bytes(take(&mut rest)?);
        let _flags: [u8; 8] = take(&mut rest)?;
        let id = u128::from_be_bytes(take(&mut rest)?).rotate_left(64);
        let digest: [u8; 32] = take(&mut rest)?;
        let payload_type = u32::from_be_bytes(take(&mut rest)?);
        let payload = bytes.get(header.checked_add(4)?..)?.to_vec();
        let whole = payload.is_empty() || Sha256::digest(&payload)[..] == digest;
        whole.then_some(Self { kind, created_ms, sequence, id, payload_type, payload })
    }
}

fn take<const N: usize>(rest: &mut &[u8]) -> Option<[u8; N]> {
    let (first, others) = rest.split_first_chunk::<N>()?;
    *rest = others;
    Some(*first)
}

#[cfg(test)]
#[allow(clippy::unwrap_used)]
mod tests {
    use super::{HEADER_BYTES, INPUT, Message, payload};

    #[test]
    fn a_message_comes_as_it_was_sent_or_not_at_all() {
        let message = Message {
            kind: INPUT.to_owned(),
            created_ms: 7,
            sequence: 3,
            id: 0x1111_2222_3333_4444_5555_6666_7777_8888,
            payload_type: payload::BYTES,
            payload: b"ls\r".to_vec(),
        };
        let bytes = message.encode();
        assert_eq!(bytes.len(), HEADER_BYTES + 4 + 3);
        assert_eq!(bytes[..4], [0, 0, 0, 116]);
        assert_eq!(bytes[64..72], [0x55, 0x55, 0x66, 0x66, 0x77, 0x77, 0x88, 0x88]);
        assert_eq!(Message::decode(&bytes), Some(message));
        let mut changed = bytes.clone();
        *changed.last_mut().unwrap() ^= 1;
        assert_eq!(Message::decode(&changed), None);
        for length in 0..HEADER_BYTES + 4 {
            assert_eq!(Message::decode(&bytes[..length]), None, "{length}");
        }
    }
}

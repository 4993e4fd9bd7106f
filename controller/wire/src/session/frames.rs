//! Version 1 of smux, with which the plugin carries several connections over one data channel. Pure.

use bytes::{Buf as _, BytesMut};

const VERSION: u8 = 1;
/// The version, the command, the length of the data, and the id of the connection. Numbers are little-endian.
const HEADER_BYTES: usize = 8;

/// What a frame does to its connection.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Command {
    /// Begins it.
    Open = 0,
    /// Ends it.
    Close = 1,
    /// Carries its bytes.
    Data = 2,
    /// Nothing.
    KeepAlive = 3,
}

/// A unit of the multiplexed stream.
#[derive(Debug, PartialEq, Eq)]
pub struct Frame {
    /// What it does.
    pub command: Command,
    /// The number that the plugin has given the connection.
    pub connection: u32,
    /// Empty unless the command is [`Command::Data`].
    pub data: Vec<u8>,
}

impl Frame {
    /// A frame without data.
    pub fn signal(command: Command, connection: u32) -> Self {
        Self { command, connection, data: Vec::new() }
    }

    /// Data that exceeds one frame is sent in several.
    pub fn encode(&self) -> Vec<u8> {
        let mut bytes = Vec::new();
        let mut rest = self.data.as_slice();
        while bytes.is_empty() || !rest.is_empty() {
            let length = u16::try_from(rest.len()).unwrap_or(u16::MAX);
            bytes.extend([VERSION, self.command as u8]);
            bytes.extend(length.to_le_bytes());
            bytes.extend(self.connection.to_le_bytes());
            bytes.extend(&rest[..usize::from(length)]);
            rest = &rest[usize::from(length)..];
        }
        bytes
    }

    /// Removes the first frame from a buffer, if that frame is complete.
    pub fn decode(buffer: &mut BytesMut) -> Result<Option<Self>, &'static str> {
        let Some(mut header) = buffer.get(..HEADER_BYTES) else { return Ok(None) };
        let command = match (header.get_u8(), header.get_u8()) {
            (VERSION, 0) => Command::Open,
            (VERSION, 1) => Command::Close,
            (VERSION, 2) => Command::Data,
            (VERSION, 3) => Command::KeepAlive,
            _ => return Err("The client doesn't multiplex its connections. Update session-manager-plugin."),
        };
        let end = HEADER_BYTES + usize::from(header.get_u16_le());
        let connection = header.get_u32_le();
        let Some(data) = buffer.get(HEADER_BYTES..end).map(<[u8]>::to_vec) else { return Ok(None) };
        buffer.advance(end);
        Ok(Some(Self { command, connection, data }))
    }
}

#[cfg(test)]
mod tests {
    use super::{BytesMut, Command, Frame};

    const DATA: [u8; 10] = [1, 2, 2, 0, 3, 0, 0, 0, b'h', b'i'];

    #[test]
    fn a_frame_is_decoded_once_it_is_complete() {
        let frame = Frame { command: Command::Data, connection: 3, data: b"hi".to_vec() };
        assert_eq!(frame.encode(), DATA);
        let mut buffer = BytesMut::new();
        for byte in DATA {
            assert_eq!(Frame::decode(&mut buffer), Ok(None));
            buffer.extend([byte]);
        }
        assert_eq!(Frame::decode(&mut buffer), Ok(Some(frame)));
        assert!(buffer.is_empty());
    }

    #[test]
    fn a_damaged_frame_is_refused_or_read_exactly() {
        for position in 0..DATA.len() {
            for byte in 0..=u8::MAX {
                let mut bytes = DATA;
                bytes[position] = byte;
                match Frame::decode(&mut BytesMut::from(&bytes[..])) {
                    Ok(Some(frame)) => assert!(bytes.starts_with(&frame.encode())),
                    Ok(None) => assert!(matches!(position, 2 | 3)),
                    Err(_) => assert!(position < 2),
                }
            }
        }
    }
}

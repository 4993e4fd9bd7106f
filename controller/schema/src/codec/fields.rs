//! Writes protobuf fields from borrowed values, for the rows that are too numerous to be copied into a generated message first. The bytes
//! equal prost's as long as the caller writes the fields in the order of their numbers.

use prost::Message;
use prost::encoding::{WireType, encoded_len_varint};

/// Appends the fields of a message to a buffer.
pub struct Fields<'a>(pub &'a mut Vec<u8>);

impl Fields<'_> {
    /// An unsigned integer or a boolean, which is omitted if it is zero.
    #[inline]
    pub(super) fn integer(&mut self, number: u32, value: impl Into<u64>) {
        let value: u64 = value.into();
        self.optional_integer(number, (value != 0).then_some(value));
    }

    #[inline]
    pub(super) fn optional_integer(&mut self, number: u32, value: Option<impl Into<u64>>) {
        if let Some(value) = value {
            self.key(number, WireType::Varint);
            self.varint(value.into());
        }
    }

    /// A `fixed64`, which is omitted if it is zero.
    #[inline]
    pub(super) fn fixed64(&mut self, number: u32, value: u64) {
        if value != 0 {
            self.key(number, WireType::SixtyFourBit);
            self.0.extend_from_slice(&value.to_le_bytes());
        }
    }

    pub(super) fn optional_fixed32(&mut self, number: u32, value: Option<u32>) {
        if let Some(value) = value {
            self.key(number, WireType::ThirtyTwoBit);
            self.0.extend_from_slice(&value.to_le_bytes());
        }
    }

    /// A string, which is omitted if it is empty.
    #[inline]
    pub(super) fn string(&mut self, number: u32, text: &str) {
        self.optional_string(number, (!text.is_empty()).then_some(text));
    }

    #[inline]
    pub(super) fn optional_string(&mut self, number: u32, text: Option<&str>) {
        if let Some(text) = text {
            self.key(number, WireType::LengthDelimited);
            self.varint(text.len() as u64);
            self.0.extend_from_slice(text.as_bytes());
        }
    }

    /// A generated message.
    pub(super) fn message(&mut self, number: u32, message: &impl Message) {
        self.nested(number, |fields| message.encode_raw(&mut *fields.0));
    }

    /// A message whose fields `write` appends.
    #[inline]
    pub(super) fn nested(&mut self, number: u32, write: impl FnOnce(&mut Self)) {
        self.key(number, WireType::LengthDelimited);
        self.length_delimited(write);
    }

    /// Puts the length in front of the bytes that `write` appends. Moving them for a long length is cheaper than measuring them first.
    #[inline]
    pub fn length_delimited(&mut self, write: impl FnOnce(&mut Self)) {
        let mut position = self.0.len();
        self.0.push(0);
        write(self);
        let mut length = self.0.len() - position - 1;
        while length >= 0x80 {
            self.0.insert(position, length.to_le_bytes()[0] | 0x80);
            position += 1;
            length >>= 7;
        }
        self.0[position] = length.to_le_bytes()[0];
    }

    #[inline]
    fn key(&mut self, number: u32, wire_type: WireType) {
        self.varint((u64::from(number) << 3) | wire_type as u64);
    }

    #[inline]
    fn varint(&mut self, value: u64) {
        match u8::try_from(value) {
            Ok(byte) if byte < 0x80 => self.0.push(byte),
            _ => self.long_varint(value),
        }
    }

    /// Reserves all bytes at once. Most of a task's numbers are times, which have six.
    fn long_varint(&mut self, value: u64) {
        let last = encoded_len_varint(value) - 1;
        let byte = |position: usize| (value >> (7 * position)).to_le_bytes()[0];
        self.0.extend((0..last).map(|position| byte(position) | 0x80));
        self.0.push(byte(last));
    }
}

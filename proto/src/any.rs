//! A message whose type doesn't matter, for code that handles hundreds of them alike and is compiled once.

use serde::de::{DeserializeSeed, Deserializer};
use serde::{Serialize, Serializer};

use crate::binary;
use crate::json::{read, write};
use crate::shape::{Slot, View};

/// A message that is written and read by its table: each of AWS's, and most of the control API.
pub trait Tabled {
    /// It, to be written.
    fn as_any(&self) -> AnyMessage<'_>;
    /// It, to be read into. It should have no members yet.
    fn as_blank(&mut self) -> Blank<'_>;
}

/// A message that is written, as protobuf or by serde.
#[derive(Clone, Copy)]
pub struct AnyMessage<'a>(#[doc(hidden)] pub View<'a>);

impl AnyMessage<'_> {
    /// How many bytes its protobuf form has.
    #[must_use]
    pub fn encoded_len(self) -> usize {
        binary::encoded_len(self.0)
    }

    /// Its protobuf form.
    #[must_use]
    pub fn encode_to_vec(self) -> Vec<u8> {
        let mut bytes = Vec::with_capacity(self.encoded_len());
        binary::encode(self.0, &mut bytes);
        bytes
    }

    /// Its JSON form.
    ///
    /// # Errors
    /// It has a number that its enum doesn't have, or a document that isn't a JSON object.
    pub fn to_json(self) -> serde_json::Result<Vec<u8>> {
        write::to_json(self.0)
    }
}

impl Serialize for AnyMessage<'_> {
    fn serialize<S: Serializer>(&self, out: S) -> Result<S::Ok, S::Error> {
        write::write(self.0, out)
    }
}

/// A message that is read, from protobuf or by serde.
pub struct Blank<'a>(#[doc(hidden)] pub Slot<'a>);

impl Blank<'_> {
    /// Reads its protobuf form.
    ///
    /// # Errors
    /// The bytes aren't such a message.
    pub fn merge(self, bytes: &[u8]) -> Result<(), prost::DecodeError> {
        binary::merge(self.0, bytes)
    }
}

impl<'de> DeserializeSeed<'de> for Blank<'_> {
    type Value = ();

    fn deserialize<D: Deserializer<'de>>(self, from: D) -> Result<(), D::Error> {
        read::fill(self.0, from)
    }
}

//! Random messages of any type.
#![allow(clippy::unwrap_used, reason = "tests")]

use std::collections::HashMap;

use prost::Message as _;
use protox::prost_reflect::{DynamicMessage, FieldDescriptor, Kind, MapKey, MessageDescriptor, Value};

pub(crate) struct Dice(pub(crate) u64);

impl Dice {
    pub(crate) fn below(&mut self, bound: usize) -> usize {
        self.0 = self.0.wrapping_mul(6_364_136_223_846_793_005).wrapping_add(1_442_695_040_888_963_407);
        usize::try_from(self.0 >> 33).unwrap() % bound
    }

    fn pick<T: Copy>(&mut self, from: &[T]) -> T {
        from[self.below(from.len())]
    }

    fn text(&mut self) -> String {
        self.pick(&["", "a", "é", "\"", "\\", "\u{1f}", " "]).repeat(self.pick(&[1, 1, 200]))
    }

    pub(crate) fn message(&mut self, kind: &MessageDescriptor) -> DynamicMessage {
        let mut message = DynamicMessage::new(kind.clone());
        for field in kind.fields() {
            if self.below(2) == 0 {
                message.set_field(&field, self.member(&field));
            }
        }
        message
    }

    fn member(&mut self, field: &FieldDescriptor) -> Value {
        match field.kind() {
            // One entry, as the other side writes several in any order; and no empty message in it, which only that side writes.
            Kind::Message(entry) if field.is_map() => {
                let is_written = |value: &Value| value.as_message().is_none_or(|message| message.encoded_len() > 0);
                let mut values = std::iter::repeat_with(|| self.single(&entry.map_entry_value_field().kind()));
                let value = values.find(is_written).unwrap();
                Value::Map(HashMap::from([(MapKey::String(self.text()), value)]))
            }
            kind if field.is_list() => Value::List((0..self.below(3)).map(|_| self.single(&kind)).collect()),
            kind => self.single(&kind),
        }
    }

    fn single(&mut self, kind: &Kind) -> Value {
        match kind {
            Kind::Bool => Value::Bool(self.pick(&[false, true])),
            Kind::Int32 => Value::I32(self.pick(&[0, 1, -1, 128, i32::MIN, i32::MAX])),
            Kind::Int64 => Value::I64(self.pick(&[0, 1, -1, 128, i64::MIN, i64::MAX])),
            Kind::Uint32 => Value::U32(self.pick(&[0, 1, 128, u32::MAX])),
            Kind::Uint64 => Value::U64(self.pick(&[0, 1, 128, u64::MAX])),
            Kind::Double => Value::F64(self.pick(&[0.0, -1.5, f64::MAX])),
            Kind::Enum(_) => Value::EnumNumber(self.pick(&[0, 1, 2, 300, -1])),
            Kind::String => Value::String(self.text()),
            Kind::Bytes => Value::Bytes(self.text().into()),
            Kind::Message(inner) => Value::Message(self.message(inner)),
            other => panic!("no table has a {other:?}"),
        }
    }
}

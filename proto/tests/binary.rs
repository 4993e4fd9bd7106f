//! The protobuf form of messages that go by their tables, held against `prost-reflect`, which reads the .proto files by itself.
#![allow(clippy::unwrap_used, missing_docs)]

use std::collections::HashMap;

use drydock_proto::{Tabled, codedeploy, ecs};
use prost::Message;
use protox::prost_reflect::{DescriptorPool, DynamicMessage, FieldDescriptor, Kind, MapKey, MessageDescriptor, Value};

/// Random messages of each type.
const ROUNDS: usize = 12;

/// Reads bytes as one type of message, and writes it again.
type Echo = fn(&[u8]) -> Option<Vec<u8>>;

fn echo<M: Message + Tabled + Default>(bytes: &[u8]) -> Option<Vec<u8>> {
    let (typed, mut untyped) = (M::decode(bytes).ok(), M::default());
    assert_eq!(untyped.as_blank().merge(bytes).is_ok(), typed.is_some());
    let (written, typed) = (untyped.as_any().encode_to_vec(), typed?);
    assert_eq!((typed.encode_to_vec(), typed.encoded_len()), (written.clone(), written.len()));
    Some(written)
}

macro_rules! each {
    ($($name:literal: $type:ty,)*) => { &[$(($name, echo::<$type>)),*] };
}

const ALL: &[(&str, Echo)] = include!(concat!(env!("OUT_DIR"), "/tabled.rs"));

struct Dice(u64);

impl Dice {
    fn below(&mut self, bound: usize) -> usize {
        self.0 = self.0.wrapping_mul(6_364_136_223_846_793_005).wrapping_add(1_442_695_040_888_963_407);
        usize::try_from(self.0 >> 33).unwrap() % bound
    }

    fn pick<T: Copy>(&mut self, from: &[T]) -> T {
        from[self.below(from.len())]
    }

    fn text(&mut self) -> String {
        self.pick(&["", "a", "é"]).repeat(self.pick(&[1, 1, 200]))
    }

    fn message(&mut self, kind: &MessageDescriptor) -> DynamicMessage {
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

/// Calls `check` with random messages of every type.
fn for_all(mut check: impl FnMut(&MessageDescriptor, Echo, Vec<u8>, &mut Dice)) {
    let (pool, mut dice) = (DescriptorPool::decode(drydock_proto::DESCRIPTORS).unwrap(), Dice(20_261_226));
    assert!(ALL.len() > 1_000, "only {} messages go by their tables", ALL.len());
    for (name, echo) in ALL {
        let kind = pool.get_message_by_name(name).unwrap();
        for _ in 0..ROUNDS {
            check(&kind, *echo, dice.message(&kind).encode_to_vec(), &mut dice);
        }
    }
}

/// What the other side makes of these bytes.
fn theirs(kind: &MessageDescriptor, bytes: &[u8]) -> Option<DynamicMessage> {
    DynamicMessage::decode(kind.clone(), bytes).ok()
}

#[test]
fn every_message_is_written_byte_for_byte_as_it_was_read() {
    for_all(|kind, echo, bytes, _| assert_eq!(echo(&bytes), Some(bytes), "{}", kind.full_name()));
}

#[test]
fn two_messages_one_behind_the_other_are_merged() {
    for_all(|kind, echo, mut bytes, dice| {
        bytes.extend(dice.message(kind).encode_to_vec());
        let expected = theirs(kind, &theirs(kind, &bytes).unwrap().encode_to_vec());
        assert_eq!(theirs(kind, &echo(&bytes).unwrap()), expected, "{}", kind.full_name());
    });
}

#[test]
fn damaged_bytes_are_refused_where_the_other_side_refuses_them() {
    for_all(|kind, echo, mut bytes, dice| {
        if bytes.is_empty() {
            return;
        }
        let at = dice.below(bytes.len());
        match dice.below(3) {
            0 => bytes.truncate(at),
            _ => bytes[at] ^= 1 << dice.below(8),
        }
        assert_eq!(echo(&bytes).is_some(), theirs(kind, &bytes).is_some(), "{}: {bytes:?}", kind.full_name());
    });
}

#[test]
fn unknown_fields_are_passed_over_and_numbers_need_not_be_packed() {
    let request = ecs::DescribeClustersRequest { include: vec![1, 2], ..Default::default() };
    let packed = request.encode_to_vec();
    let key = packed[0] & !0b111;
    let unknown = [0xf8, 0x07, 5, 0xfa, 0x07, 1, b'x'];
    assert_eq!(
        ecs::DescribeClustersRequest::decode([&[key, 1][..], &unknown, &[key, 2]].concat().as_slice()),
        Ok(request)
    );
}

/// As prost's derive has it, by which the first release stored them.
#[test]
fn an_entry_is_written_without_what_is_empty() {
    let target_filters = [(String::new(), codedeploy::FilterValueList::default())].into();
    let request = codedeploy::ListDeploymentTargetsInput { target_filters, ..Default::default() };
    assert_eq!(request.encode_to_vec(), [3 << 3 | 2, 0]);
}

#[test]
fn an_error_names_the_way_to_the_member() {
    let tag = ecs::Tag { key: Some("ok".into()), value: None };
    let mut bytes = ecs::TagResourceRequest { tags: vec![tag], ..Default::default() }.encode_to_vec();
    *bytes.last_mut().unwrap() = 0xff;
    let error = ecs::TagResourceRequest::decode(bytes.as_slice()).unwrap_err().to_string();
    assert!(error.contains("Tag.key: TagResourceRequest.tags: invalid string value"), "{error}");
}

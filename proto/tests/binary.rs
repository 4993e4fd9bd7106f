//! The protobuf form of messages that go by their tables, held against `prost-reflect`, which reads the .proto files by itself.
#![allow(clippy::unwrap_used, missing_docs)]

use drydock_proto::{Tabled, ecs};
use prost::Message;
use protox::prost_reflect::{DescriptorPool, DynamicMessage, MessageDescriptor};

use crate::dice::Dice;

/// Random messages of each type.
const ROUNDS: usize = 12;

/// Reads bytes as one type of message, and writes it again.
type Echo = fn(&[u8]) -> Option<Vec<u8>>;

fn echo<M: Message + Tabled + Default>(bytes: &[u8]) -> Option<Vec<u8>> {
    let (typed, mut untyped) = (M::decode(bytes).ok(), M::default());
    assert_eq!(untyped.as_blank().merge(bytes).is_ok(), typed.is_some());
    let (written, typed) = (untyped.as_any().encode_to_vec(), typed?);
    assert_eq!((typed.encode_to_vec(), typed.encoded_len()), (written.clone(), written.len()));
    assert_eq!(typed.as_any().to_json().ok(), serde_json::to_vec(&typed.as_any()).ok());
    Some(written)
}

macro_rules! each {
    ($($name:literal: $type:ty,)*) => { &[$(($name, echo::<$type>)),*] };
}

const ALL: &[(&str, Echo)] = include!(concat!(env!("OUT_DIR"), "/tabled.rs"));

/// Calls `check` with random messages of every type.
fn for_all(mut check: impl FnMut(&MessageDescriptor, Echo, Vec<u8>, &mut Dice)) {
    let (pool, mut dice) = (DescriptorPool::decode(drydock_proto::DESCRIPTORS).unwrap(), Dice(20_261_226));
    assert!(ALL.len() > 500, "only {} messages go by their tables", ALL.len());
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

#[test]
fn an_error_names_the_way_to_the_member() {
    let tag = ecs::Tag { key: Some("ok".into()), value: None };
    let mut bytes = ecs::TagResourceRequest { tags: vec![tag], ..Default::default() }.encode_to_vec();
    *bytes.last_mut().unwrap() = 0xff;
    let error = ecs::TagResourceRequest::decode(bytes.as_slice()).unwrap_err().to_string();
    assert!(error.contains("Tag.key: TagResourceRequest.tags: invalid string value"), "{error}");
}

//! Every field of every row survives a snapshot. The rows are made from the descriptors of `snapshot.proto`, so a new table or field is
//! covered without a change here.
#![allow(clippy::unwrap_used, reason = "tests")]

use std::collections::BTreeMap;

use drydock_proto::state::chunk::Chunk as Part;
use drydock_proto::state::{Chunk, Header, Rows, Trailer};
use drydock_state::{FORMAT, ImportError, State};
use proptest::prelude::*;
use prost::Message as _;
use prost::encoding as put;
use prost_types::field_descriptor_proto::Type;
use prost_types::{DescriptorProto, FieldDescriptorProto, FileDescriptorSet};

const PACKAGE: &str = ".drydock.state.v1.";
/// Some of AWS's messages are recursive.
const DEPTH_MAX: usize = 8;

type Messages = BTreeMap<String, DescriptorProto>;

fn collect(prefix: &str, declared: &[DescriptorProto], messages: &mut Messages) {
    for message in declared {
        let name = format!("{prefix}.{}", message.name());
        collect(&name, &message.nested_type, messages);
        messages.insert(name, message.clone());
    }
}

/// Encodes messages in which every field is set. Values differ wherever they may, so that swapped fields show too.
struct Filler {
    messages: Messages,
    counter: u64,
    /// Chooses among the fields that exclude each other. A service's task, for example, shares its launch with the service.
    is_second_variant: bool,
}

impl Filler {
    fn new(counter: u64, is_second_variant: bool) -> Self {
        let mut messages = Messages::new();
        for file in FileDescriptorSet::decode(drydock_proto::DESCRIPTORS).unwrap().file {
            collect(&format!(".{}", file.package()), &file.message_type, &mut messages);
        }
        Self { messages, counter, is_second_variant }
    }

    fn message(&mut self, name: &str, depth: usize) -> Vec<u8> {
        let mut bytes = Vec::new();
        for field in &self.messages[name].field.clone() {
            let owner = name.trim_start_matches(PACKAGE);
            let is_wanted = match (owner, field.name()) {
                ("TaskRow", "service" | "deployment" | "revision")
                | ("TokenRow", "service" | "task_set")
                | ("CostRow", "service") => self.is_second_variant,
                ("TaskRow", "launch" | "group" | "started_by") | ("TokenRow", "tasks" | "failures") => {
                    !self.is_second_variant
                }
                ("SecurityGroupRule", "cidr_ipv4") => self.is_second_variant,
                ("SecurityGroupRule", "referenced_group_id") => !self.is_second_variant,
                ("DocumentRow", "lost") => self.is_second_variant,
                ("DocumentRow", "body") => !self.is_second_variant,
                _ => depth < DEPTH_MAX,
            };
            if is_wanted {
                self.field(owner, field, depth, &mut bytes);
            }
        }
        bytes
    }

    fn field(&mut self, owner: &str, field: &FieldDescriptorProto, depth: usize, bytes: &mut Vec<u8>) {
        self.counter += 1;
        // Rows find each other by their keys.
        let is_key =
            owner.ends_with("Key") || matches!(field.name(), "id" | "scope" | "service" | "deployment" | "revision");
        let number = if is_key { 1 } else { self.counter };
        let tag = field.number().unsigned_abs();
        match field.r#type() {
            Type::Message => put::bytes::encode(tag, &self.message(field.type_name(), depth + 1), bytes),
            Type::String if field.name().contains("cidr") => put::string::encode(tag, &"10.1.0.0/16".to_owned(), bytes),
            Type::String if field.name() == "ip_protocol" => put::string::encode(tag, &"tcp".to_owned(), bytes),
            Type::String if field.name().ends_with("group_id") => {
                put::string::encode(tag, &format!("sg-{number:08}"), bytes)
            }
            Type::String | Type::Bytes => put::string::encode(tag, &format!("text{number}"), bytes),
            Type::Fixed64 | Type::Double => put::fixed64::encode(tag, &number, bytes),
            Type::Fixed32 | Type::Float => put::fixed32::encode(tag, &u32::try_from(number).unwrap(), bytes),
            Type::Uint64 | Type::Int64 => put::uint64::encode(tag, &number, bytes),
            // The first class of log groups is the default, which isn't stored.
            Type::Int32 => put::uint64::encode(tag, &2, bytes),
            // Small numbers may be the codes of statuses, for all of which 1 is valid.
            _ => put::uint64::encode(tag, &1, bytes),
        }
    }
}

/// Imports rows under the trailer that they turn out to need.
fn import(header: &Header, rows: &Rows) -> State {
    let with = |trailer| {
        let parts = [Part::Header(header.clone()), Part::Rows(rows.clone()), Part::Trailer(trailer)];
        State::import(parts.map(|part| Chunk { chunk: Some(part) }.encode_to_vec()))
    };
    match with(Trailer::default()).unwrap_err() {
        ImportError::Digest { rows, found, .. } => with(Trailer { rows, digest: found }).unwrap(),
        error => panic!("{error}"),
    }
}

/// The lines of `expected` up to the first one that differs.
fn difference(expected: &impl std::fmt::Debug, found: &impl std::fmt::Debug) -> String {
    let expected = format!("{expected:#?}");
    let equal = expected.lines().zip(format!("{found:#?}").lines()).take_while(|(one, other)| one == other).count();
    expected.lines().take(equal + 1).skip(equal.saturating_sub(10)).collect::<Vec<_>>().join("\n")
}

proptest! {
    #![proptest_config(ProptestConfig { cases: 8, failure_persistence: None, max_shrink_iters: 0, ..ProptestConfig::default() })]

    #[test]
    fn every_field_of_every_row_survives_a_snapshot(seed in 1..1_000_000_u64) {
        round_trip(Filler::new(seed, false));
        round_trip(Filler::new(seed, true));
    }
}

fn round_trip(mut filler: Filler) {
    let mut header = Header::decode(&*filler.message(&format!("{PACKAGE}Header"), 0)).unwrap();
    header.format = FORMAT;
    header.counters.as_mut().unwrap().schema = drydock_state::command::SCHEMA;
    let rows = Rows::decode(&*filler.message(&format!("{PACKAGE}Rows"), 0)).unwrap();
    let state = import(&header, &rows);
    let parts: Vec<Part> = state.export().map(|chunk| Chunk::decode(&*chunk).unwrap().chunk.unwrap()).collect();
    let [Part::Header(new_header), Part::Rows(new_rows), Part::Trailer(_)] = &parts[..] else {
        panic!("{} chunks", parts.len())
    };
    assert!(header == *new_header, "{}", difference(&header, new_header));
    assert!(rows == *new_rows, "{}", difference(&rows, new_rows));
    assert!(State::import(state.export()).unwrap() == state);
}

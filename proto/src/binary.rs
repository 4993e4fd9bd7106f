//! Writes and reads a message's protobuf form by its table. Keys, numbers, texts and unknown fields are left to prost's own functions,
//! and the bytes are those of its derive: they are in the log, and replicas compare digests of them.

use prost::DecodeError;
use prost::bytes::{Buf, BufMut};
use prost::encoding::{
    self, DecodeContext, WireType, check_wire_type, decode_key, encode_key, encode_varint, encoded_len_varint, key_len,
    merge_loop, skip_field,
};

use crate::shape::{List, Map, Slot, View};

/// The number of the only field of a message that stands for it, and of the key in a map's entry.
const FIRST: u32 = 1;
/// The number of the value in a map's entry.
const SECOND: u32 = 2;

/// Where fields go: into a buffer, or into a count of their bytes.
trait Sink {
    /// Something that is no list or map.
    fn single(&mut self, number: u32, value: View<'_>);
    /// A list of numbers, under one key.
    fn packed(&mut self, number: u32, list: &dyn List);
    fn entry(&mut self, number: u32, key: &str, value: View<'_>);
}

/// The bytes of a message's fields.
pub fn encoded_len(message: View<'_>) -> usize {
    let mut count = Count(0);
    fields(message, &mut count);
    count.0
}

/// Writes a message's fields.
pub fn encode(message: View<'_>, out: &mut dyn BufMut) {
    fields(message, &mut Writer(out));
}

fn fields(message: View<'_>, out: &mut impl Sink) {
    match message {
        View::Structure(shape) => {
            for field in shape.table().fields {
                match shape.member(field.at.into()).view() {
                    View::Absent => {}
                    value => member(field.number.into(), value, field.has_presence, out),
                }
            }
        }
        View::Bare(only, _) => member(FIRST, only.view(), false, out),
        View::Time(moment) => {
            member(FIRST, View::Int64(moment.seconds), false, out);
            member(SECOND, View::Int32(moment.nanos), false, out);
        }
        _ => {}
    }
}

fn member(number: u32, value: View<'_>, has_presence: bool, out: &mut impl Sink) {
    match value {
        View::List(list) if list.len() == 0 => {}
        View::List(list) if list.packed_as().is_some() => out.packed(number, list),
        View::List(list) => items(list).for_each(|item| out.single(number, item)),
        View::Map(map) => map.entries().into_iter().for_each(|(key, value)| out.entry(number, key, value.view())),
        _ if has_presence || !is_default(value) => out.single(number, value),
        _ => {}
    }
}

fn entry(key: &str, value: View<'_>, out: &mut impl Sink) {
    member(FIRST, View::Text(key), false, out);
    member(SECOND, value, false, out);
}

fn items(list: &dyn List) -> impl Iterator<Item = View<'_>> {
    (0..list.len()).map(|at| list.item(at).view())
}

fn is_default(value: View<'_>) -> bool {
    match value {
        View::Double(number) => number == 0.0,
        View::Text(text) => text.is_empty(),
        View::Bytes(bytes) => bytes.is_empty(),
        _ => varint(value).map_or_else(|| encoded_len(value) == 0, |number| number == 0),
    }
}

fn is_number(value: View<'_>) -> bool {
    matches!(value, View::Double(_)) || varint(value).is_some()
}

/// What is written for a whole number or a flag.
fn varint(value: View<'_>) -> Option<u64> {
    match value {
        View::Bool(flag) => Some(flag.into()),
        View::Int32(number) => Some(i64::from(number).cast_unsigned()),
        View::Int64(number) => Some(number.cast_unsigned()),
        View::Uint32(number) => Some(number.into()),
        View::Uint64(number) => Some(number),
        _ => None,
    }
}

fn number_len(value: View<'_>) -> usize {
    varint(value).map_or(size_of::<f64>(), encoded_len_varint)
}

fn entry_len(key: &str, value: View<'_>) -> usize {
    let mut count = Count(0);
    entry(key, value, &mut count);
    count.0
}

struct Count(usize);

impl Count {
    fn delimited(&mut self, number: u32, bytes: usize) {
        self.0 += key_len(number) + encoded_len_varint(bytes as u64) + bytes;
    }
}

impl Sink for Count {
    fn single(&mut self, number: u32, value: View<'_>) {
        match value {
            View::Text(text) => self.delimited(number, text.len()),
            View::Bytes(bytes) => self.delimited(number, bytes.len()),
            _ if is_number(value) => self.0 += key_len(number) + number_len(value),
            _ => self.delimited(number, encoded_len(value)),
        }
    }

    fn packed(&mut self, number: u32, list: &dyn List) {
        self.delimited(number, items(list).map(number_len).sum());
    }

    fn entry(&mut self, number: u32, key: &str, value: View<'_>) {
        self.delimited(number, entry_len(key, value));
    }
}

struct Writer<'a>(&'a mut dyn BufMut);

impl Writer<'_> {
    /// What stands before so many bytes.
    fn head(&mut self, number: u32, bytes: usize) {
        encode_key(number, WireType::LengthDelimited, &mut self.0);
        encode_varint(bytes as u64, &mut self.0);
    }

    fn bytes(&mut self, number: u32, bytes: &[u8]) {
        self.head(number, bytes.len());
        self.0.put_slice(bytes);
    }

    fn number(&mut self, value: View<'_>) {
        match value {
            View::Double(number) => self.0.put_f64_le(number),
            _ => encode_varint(varint(value).unwrap_or_default(), &mut self.0),
        }
    }
}

impl Sink for Writer<'_> {
    fn single(&mut self, number: u32, value: View<'_>) {
        match value {
            View::Text(text) => self.bytes(number, text.as_bytes()),
            View::Bytes(bytes) => self.bytes(number, bytes),
            View::Double(double) => encoding::double::encode(number, &double, &mut self.0),
            _ if is_number(value) => {
                encode_key(number, WireType::Varint, &mut self.0);
                self.number(value);
            }
            _ => {
                self.head(number, encoded_len(value));
                fields(value, self);
            }
        }
    }

    fn packed(&mut self, number: u32, list: &dyn List) {
        self.head(number, items(list).map(number_len).sum());
        items(list).for_each(|item| self.number(item));
    }

    fn entry(&mut self, number: u32, key: &str, value: View<'_>) {
        self.head(number, entry_len(key, value));
        entry(key, value, self);
    }
}

/// Reads all fields that are in these bytes into a message.
pub fn merge(mut message: Slot<'_>, mut from: &[u8]) -> Result<(), DecodeError> {
    while !from.is_empty() {
        let (number, kind) = decode_key(&mut from)?;
        merge_field(message.reborrow(), number, kind, &mut from, DecodeContext::default())?;
    }
    Ok(())
}

/// Reads the field of a message whose key was just read. One that it doesn't have is passed over. `depth` bounds only
/// groups in such a field: messages nest no deeper than their types.
pub fn merge_field(
    message: Slot<'_>,
    number: u32,
    kind: WireType,
    mut from: &mut dyn Buf,
    depth: DecodeContext,
) -> Result<(), DecodeError> {
    match message {
        Slot::Bare(only, _) if number == FIRST => merge_value(only.slot(), kind, from, depth),
        Slot::Structure(shape) => {
            let table = shape.table();
            let Ok(found) = table.fields.binary_search_by_key(&number, |field| field.number.into()) else {
                return skip_field(kind, number, &mut from, depth);
            };
            let at = usize::from(table.fields[found].at);
            merge_value(shape.member_mut(at).slot(), kind, from, depth).map_err(|mut error| {
                error.push(table.name, table.names.get(at).unwrap_or(&"givenEmpty"));
                error
            })
        }
        _ => skip_field(kind, number, &mut from, depth),
    }
}

fn merge_value(
    slot: Slot<'_>,
    kind: WireType,
    mut from: &mut dyn Buf,
    depth: DecodeContext,
) -> Result<(), DecodeError> {
    match slot {
        Slot::Bool(value) => encoding::bool::merge(kind, value, &mut from, depth),
        Slot::Int32(value) => encoding::int32::merge(kind, value, &mut from, depth),
        Slot::Int64(value) => encoding::int64::merge(kind, value, &mut from, depth),
        Slot::Uint32(value) => encoding::uint32::merge(kind, value, &mut from, depth),
        Slot::Uint64(value) => encoding::uint64::merge(kind, value, &mut from, depth),
        Slot::Double(value) => encoding::double::merge(kind, value, &mut from, depth),
        Slot::Text(value) => encoding::string::merge(kind, value, &mut from, depth),
        Slot::Bytes(value) => encoding::bytes::merge(kind, value, &mut from, depth),
        Slot::Time(value) => encoding::message::merge(kind, value, &mut from, depth),
        Slot::Optional(value) => merge_value(value.fill().slot(), kind, from, depth),
        Slot::List(list) => merge_items(list, kind, from, depth),
        Slot::Map(map) => merge_entry(map, from, &depth),
        Slot::Structure(_) | Slot::Bare(..) | Slot::Choice => {
            check_wire_type(WireType::LengthDelimited, kind)?;
            merge_loop(&mut { slot }, &mut from, depth, |message, from, depth| {
                let (number, kind) = decode_key(from)?;
                merge_field(message.reborrow(), number, kind, *from, depth)
            })
        }
    }
}

/// One more item, or any number of them that are packed.
fn merge_items(
    mut list: &mut dyn List,
    kind: WireType,
    mut from: &mut dyn Buf,
    depth: DecodeContext,
) -> Result<(), DecodeError> {
    match list.packed_as() {
        Some(each) if kind == WireType::LengthDelimited => {
            merge_loop(&mut list, &mut from, depth, |list, from, depth| {
                merge_value(list.add().slot(), each, *from, depth)
            })
        }
        _ => merge_value(list.add().slot(), kind, from, depth),
    }
}

fn merge_entry(map: &mut dyn Map, mut from: &mut dyn Buf, depth: &DecodeContext) -> Result<(), DecodeError> {
    map.add_read(&mut |key, value| {
        merge_loop(&mut (key, value), &mut from, depth.clone(), |(key, value), from, depth| match decode_key(from)? {
            (FIRST, kind) => encoding::string::merge(kind, key, from, depth),
            (SECOND, kind) => merge_value(value.slot(), kind, *from, depth),
            (number, kind) => skip_field(kind, number, from, depth),
        })
    })
}

//! Gives messages with a table their protobuf form by it (`src/binary.rs`), in place of what prost derives. That code is generic: each
//! crate would compile it again, for every message that it sends or stores.

use std::collections::{BTreeMap, BTreeSet};
use std::error::Error;
use std::fmt::Write as _;
use std::path::Path;

use protox::prost_reflect::{FieldDescriptor, Kind, MessageDescriptor};

use crate::tables::{choices, messages, rust_path};
use crate::{Protos, is_json, rust_name};

/// Whether `src/binary.rs` knows all that is in it. No message contains itself, so decoding goes no deeper than the types do.
fn is_tabled(message: &MessageDescriptor) -> bool {
    fn within(message: &MessageDescriptor, above: &[&str]) -> bool {
        let path = [above, &[message.full_name()]].concat();
        let is_known = |field: FieldDescriptor| match field.kind() {
            Kind::Message(inner) => inner.full_name() == "google.protobuf.Timestamp" || within(&inner, &path),
            Kind::Bool | Kind::Int32 | Kind::Int64 | Kind::Uint32 | Kind::Uint64 | Kind::Double => true,
            Kind::String | Kind::Bytes | Kind::Enum(_) => true,
            _ => false,
        };
        is_json(message.package_name())
            && !above.contains(&message.full_name())
            && choices(message).next().is_none()
            && message.fields().all(is_known)
    }
    within(message, &[])
}

fn tabled(pool: &Protos) -> impl Iterator<Item = MessageDescriptor> {
    messages(pool).filter(is_tabled)
}

/// The `fields` of a table, whose members have these names in this order. None where prost's derive stays.
pub(crate) fn fields(message: &MessageDescriptor, members: &[&str]) -> String {
    if !is_tabled(message) {
        return String::new();
    }
    let line = |field: FieldDescriptor| {
        let at = members.iter().position(|member| *member == field.name())?;
        Some(format!("Field {{ number: {}, at: {at}, has_presence: {} }}, ", field.number(), field.supports_presence()))
    };
    // These come in the order of their numbers.
    message.fields().filter_map(line).collect()
}

/// `Message` and `Tabled`, and the accessors that prost would have derived.
pub(crate) fn implementations(pool: &Protos) -> String {
    let mut out = String::new();
    for message in tabled(pool) {
        let path = rust_path(message.package_name(), message.name());
        let accessors: String = message.fields().filter_map(|field| accessors(&field)).collect();
        let _ = writeln!(
            out,
            "impl prost::Message for {path} {{
    fn encode_raw(&self, out: &mut impl BufMut) {{ binary::encode(self.view(), out) }}
    fn merge_field(&mut self, number: u32, kind: WireType, from: &mut impl Buf, depth: DecodeContext)
        -> Result<(), prost::DecodeError> {{ binary::merge_field(self.slot(), number, kind, from, depth) }}
    #[inline] fn encoded_len(&self) -> usize {{ binary::encoded_len(self.view()) }}
    #[inline] fn clear(&mut self) {{ *self = Self::default() }}
}}
impl Tabled for {path} {{
    #[inline] fn as_any(&self) -> AnyMessage<'_> {{ AnyMessage(self.view()) }}
    #[inline] fn as_blank(&mut self) -> Blank<'_> {{ Blank(self.slot()) }}
}}
impl {path} {{\n{accessors}}}"
        );
    }
    out
}

/// For a member that may be absent, its value or the default; for an enum's number, the enum.
fn accessors(field: &FieldDescriptor) -> Option<String> {
    let name = field.name();
    let (head, value) = (format!("    #[inline] pub fn r#{name}(&self) ->"), format!("self.r#{name}"));
    let kind = match field.kind() {
        Kind::Enum(found) => {
            let kind = rust_path(found.package_name(), found.name());
            if field.is_list() {
                let known = format!("{value}.iter().filter_map(|number| {kind}::try_from(*number).ok())");
                return Some(format!(
                    "{head} impl Iterator<Item = {kind}> + Clone {{ {known} }}\n    \
                     #[inline] pub fn push_{name}(&mut self, value: {kind}) {{ {value}.push(value as i32) }}\n"
                ));
            }
            let (number, set) = match field.supports_presence() {
                true => (format!("{value}.unwrap_or(0)"), "Some(value as i32)"),
                false => (value.clone(), "value as i32"),
            };
            return Some(format!(
                "{head} {kind} {{ {kind}::try_from({number}).unwrap_or_default() }}\n    \
                 #[inline] pub fn set_{name}(&mut self, value: {kind}) {{ {value} = {set} }}\n"
            ));
        }
        _ if !field.supports_presence() => return None,
        Kind::String => return Some(format!("{head} &str {{ {value}.as_deref().unwrap_or(\"\") }}\n")),
        Kind::Bytes => return Some(format!("{head} &[u8] {{ {value}.as_deref().unwrap_or(&[]) }}\n")),
        Kind::Bool => "bool",
        Kind::Int32 => "i32",
        Kind::Int64 => "i64",
        Kind::Uint32 => "u32",
        Kind::Uint64 => "u64",
        Kind::Double => "f64",
        _ => return None,
    };
    Some(format!("{head} {kind} {{ {value}.unwrap_or_default() }}\n"))
}

/// All of them, as a call of the macro `each`, for the test that compares them with another implementation of protobuf.
pub(crate) fn list(pool: &Protos) -> String {
    let line = |message: MessageDescriptor| {
        let path = rust_path(message.package_name(), message.name()).replacen("super", "drydock_proto", 1);
        format!("{:?}: {path},\n", message.full_name())
    };
    format!("each![\n{}]", tabled(pool).map(line).collect::<String>())
}

/// Takes prost's derive and its attributes off these messages in what prost has written, which has no option for that. Should its
/// layout change, `Message` is implemented twice, and the compiler says so.
pub(crate) fn remove_derives(pool: &Protos, out: &Path) -> Result<(), Box<dyn Error>> {
    let mut by_package = BTreeMap::<String, BTreeSet<String>>::new();
    for message in tabled(pool) {
        by_package.entry(message.package_name().to_owned()).or_default().insert(rust_name(message.name()));
    }
    for (package, names) in by_package {
        let file = out.join(format!("{package}.rs"));
        let written = std::fs::read_to_string(&file)?;
        let mut parts = written.split("::prost::Message)]");
        let mut text = parts.next().unwrap_or_default().to_owned();
        for part in parts {
            let declared = part.split_once("pub struct ").and_then(|(_, rest)| rest.split_once(' '));
            match declared.is_some_and(|(name, _)| names.contains(name)) {
                true => text += &format!("Default)]{}", without_attributes(part)),
                false => text += &format!("::prost::Message)]{part}"),
            }
        }
        std::fs::write(file, text)?;
    }
    Ok(())
}

/// The text without the `#[prost(…)]` of the struct that it begins with.
fn without_attributes(text: &str) -> String {
    let end = ["\n}\n", " {}\n"].iter().filter_map(|end| text.find(end)).min().unwrap_or(text.len());
    let mut pieces = text[..end].split("#[prost(");
    let first = pieces.next().unwrap_or_default();
    let rest: String = pieces.map(|piece| piece.split_once(")]").map_or(piece, |(_, behind)| behind)).collect();
    format!("{first}{rest}{}", &text[end..])
}

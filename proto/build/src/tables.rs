//! Writes down each message's table (`src/shape.rs`), serde's traits by it, and the spellings of enums.

use std::fmt::Write as _;

use protox::prost_reflect::{
    DynamicMessage, EnumDescriptor, FieldDescriptor, Kind, MessageDescriptor, OneofDescriptor,
};

use crate::{Protos, binary, flag, is_json, module, option, rust_name, snake};

/// The reader tells by so many bits which members it has seen.
const MEMBERS_MAX: usize = 128;

/// The code for all messages and enums that have a JSON form.
pub(crate) fn implementations(pool: &Protos) -> Result<String, String> {
    let mut out = wire_enums(pool);
    for message in messages(pool) {
        out += &value(&message)?;
        out += &traits(&message);
        choices(&message).for_each(|oneof| out += &choice(&oneof));
    }
    Ok(out)
}

/// The messages whose `Debug` goes by their table, too: prost's has a type for each member.
pub(crate) fn shown_by_table(pool: &Protos) -> Vec<String> {
    messages(pool).filter(is_shown_by_table).map(|message| format!(".{}", message.full_name())).collect()
}

/// Not where it has a `oneof`, whose enum would be left without `Debug`.
fn is_shown_by_table(message: &MessageDescriptor) -> bool {
    choices(message).next().is_none()
}

pub(crate) fn messages(pool: &Protos) -> impl Iterator<Item = MessageDescriptor> {
    pool.all_messages().filter(|message| is_json(message.package_name()) && !message.is_map_entry())
}

pub(crate) fn choices(message: &MessageDescriptor) -> impl Iterator<Item = OneofDescriptor> {
    message.oneofs().filter(|oneof| !oneof.is_synthetic())
}

pub(crate) fn rust_path(package: &str, name: &str) -> String {
    format!("super::{}::{}", module(package), rust_name(name))
}

/// `Value` of a message, and `Shape` unless it stands for its only member.
fn value(message: &MessageDescriptor) -> Result<String, String> {
    let path = rust_path(message.package_name(), message.name());
    let is_document = flag(&message.options(), "drydock.wire.document");
    if is_document || flag(&message.options(), "drydock.wire.list") {
        let only = message.fields().next().ok_or_else(|| format!("{path} has no member"))?;
        if only.number() != 1 || only.supports_presence() || message.fields().len() > 1 {
            return Err(format!("{path} stands for its only member, which must be number 1, and not optional"));
        }
        let (name, form) = (only.name(), if is_document { "Form::Document".to_owned() } else { form(&only) });
        let (view, slot) =
            (format!("View::Bare(&self.{name}, {form})"), format!("Slot::Bare(&mut self.{name}, {form})"));
        return Ok(viewed(&path, &view, &slot));
    }
    Ok(viewed(&path, "View::Structure(self)", "Slot::Structure(self)") + &shape(message, &path)?)
}

fn viewed(path: &str, view: &str, slot: &str) -> String {
    format!(
        "impl Value for {path} {{\n    #[inline(never)] fn view(&self) -> View<'_> {{ {view} }}\n    \
         #[inline(never)] fn slot(&mut self) -> Slot<'_> {{ {slot} }}\n}}\n"
    )
}

fn shape(message: &MessageDescriptor, path: &str) -> Result<String, String> {
    // As the file has them, which `fields` forgets.
    let declared = message.descriptor_proto().field.iter().filter_map(|field| message.get_field_by_name(field.name()));
    let (notes, fields): (Vec<_>, Vec<_>) = declared
        .filter(|field| field.containing_oneof().is_none_or(|oneof| oneof.is_synthetic()))
        .partition(notes_empties);
    let rule = |form: &str, always: bool| format!("Rule {{ form: {form}, always: {always} }}");
    let plain = fields.iter().map(|field| {
        let has_no_presence = !(field.supports_presence() || field.is_list() || field.is_map());
        let always = has_no_presence || flag(&field.options(), "drydock.wire.emit_empty");
        (field.name().to_owned(), field.json_name().to_owned(), rule(&form(field), always))
    });
    let chosen =
        choices(message).map(|oneof| (oneof.name().to_owned(), oneof.name().to_owned(), rule("Form::Plain", true)));
    let members: Vec<(String, String, String)> = plain.chain(chosen).collect();
    if members.len() > MEMBERS_MAX {
        return Err(format!("{path} has more than {MEMBERS_MAX} members"));
    }
    let names: Vec<&String> = members.iter().map(|(_, name, _)| name).collect();
    let rules: Vec<&str> = members.iter().map(|(_, _, rule)| rule.as_str()).collect();
    let all: Vec<&str> =
        members.iter().map(|(field, _, _)| field.as_str()).chain(notes.iter().map(|note| note.name())).collect();
    let find = |borrow: &str| {
        let arms = all.iter().enumerate().map(|(at, field)| format!("{at} => {borrow}self.r#{field}, "));
        format!("match at {{ {}_ => self }}", arms.collect::<String>())
    };
    let mut out = format!("impl Shape for {path} {{\n");
    let (name, rules, fields) = (rust_name(message.name()), rules.join(", "), binary::fields(message, &all));
    let table = format!("name: {name:?}, names: &{names:?}, rules: &[{rules}], fields: &[{fields}]");
    let _ = writeln!(out, "    fn table(&self) -> &'static Table {{ &Table {{ {table} }} }}");
    let _ = writeln!(out, "    fn member(&self, at: usize) -> &dyn Value {{ {} }}", find("&"));
    let _ = writeln!(out, "    fn member_mut(&mut self, at: usize) -> &mut dyn Value {{ {} }}", find("&mut "));
    for name in notes.iter().map(FieldDescriptor::name) {
        let _ = writeln!(out, "    fn given_empty(&self) -> &[String] {{ &self.{name} }}");
        let _ =
            writeln!(out, "    fn given_empty_mut(&mut self) -> Option<&mut Vec<String>> {{ Some(&mut self.{name}) }}");
    }
    Ok(out + "}\n")
}

/// A `oneof` is written as what it holds.
fn choice(oneof: &OneofDescriptor) -> String {
    let camel = |name: &str| name.split('_').map(rust_name).collect::<String>();
    let message = oneof.parent_message();
    let path = format!("super::{}::{}::{}", module(message.package_name()), snake(message.name()), camel(oneof.name()));
    let arms: String =
        oneof.fields().map(|field| format!("Some({path}::{}(one)) => one.view(), ", camel(field.name()))).collect();
    viewed(&format!("Option<{path}>"), &format!("match self {{ {arms}None => View::Absent }}"), "Slot::Choice")
}

/// serde's traits, and `Debug`.
fn traits(message: &MessageDescriptor) -> String {
    let path = rust_path(message.package_name(), message.name());
    let mut out = format!(
        "impl serde::Serialize for {path} {{\n    \
         fn serialize<S: serde::Serializer>(&self, out: S) -> Result<S::Ok, S::Error> {{ write::write(self.view(), out) }}\n}}\n\
         impl<'de> serde::Deserialize<'de> for {path} {{\n    \
         fn deserialize<D: serde::Deserializer<'de>>(from: D) -> Result<Self, D::Error> {{ read::message(from) }}\n}}\n"
    );
    if is_shown_by_table(message) {
        let _ = writeln!(
            out,
            "impl std::fmt::Debug for {path} {{\n    \
             fn fmt(&self, out: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {{ write::debug(self.view(), out) }}\n}}"
        );
    }
    out
}

fn form(field: &FieldDescriptor) -> String {
    match field.kind() {
        Kind::Enum(found) => format!("Form::Enum(&{}::SPELLINGS)", rust_path(found.package_name(), found.name())),
        kind if field.is_list() && is_structure(&kind) => "Form::Structures".to_owned(),
        _ if field.supports_presence() && is_plain_text(field) => "Form::UnlessEmpty".to_owned(),
        _ => "Form::Plain".to_owned(),
    }
}

/// Whether values of this kind are JSON objects: messages are, but for those that stand for a list.
fn is_structure(kind: &Kind) -> bool {
    matches!(kind, Kind::Message(found) if is_json(found.package_name()) && !flag(&found.options(), "drydock.wire.list"))
}

/// Whether it is where a message notes what in it is empty.
fn notes_empties(field: &FieldDescriptor) -> bool {
    flag(&field.options(), "drydock.wire.given_empty")
}

/// Texts of the structures in ECS's requests that mean nothing where they are empty.
const UNUSED_IF_EMPTY: [&str; 5] = [
    "PortMapping.containerPortRange",
    "TaskOverride.cpu",
    "TaskOverride.executionRoleArn",
    "TaskOverride.memory",
    "TaskOverride.taskRoleArn",
];

/// Whether it is a text of an ECS request, by which an empty one says that the member isn't used.
fn is_plain_text(field: &FieldDescriptor) -> bool {
    let message = field.parent_message();
    let of_request = message.name().ends_with("Request");
    let unused = || UNUSED_IF_EMPTY.contains(&format!("{}.{}", message.name(), field.json_name()).as_str());
    message.package_name() == "drydock.ecs.v1" && field.kind() == Kind::String && (of_request || unused())
}

fn wire_enums(pool: &Protos) -> String {
    let mut out = String::new();
    for found in pool.all_enums().filter(|e| is_json(e.package_name())) {
        let module = module(found.package_name());
        let spellings: Vec<String> = found
            .values()
            .filter(|value| value.number() != 0)
            .map(|value| format!("({}, {:?})", value.number(), spelling(&found, value.name(), &value.options())))
            .collect();
        let _ = writeln!(
            out,
            "impl WireEnum for super::{module}::{} {{\n    const SPELLINGS: &'static [(i32, &'static str)] = &[{}];\n}}",
            rust_name(found.name()),
            spellings.join(", ")
        );
    }
    out
}

fn spelling(found: &EnumDescriptor, value: &str, options: &DynamicMessage) -> String {
    if let Some(given) = option(options, "drydock.wire.spelling") {
        return given.as_str().unwrap_or_default().to_owned();
    }
    let zero = found.values().find(|v| v.number() == 0).map(|v| v.name().to_owned()).unwrap_or_default();
    let prefix = zero.trim_end_matches("UNSPECIFIED");
    value.strip_prefix(prefix).unwrap_or(value).to_owned()
}

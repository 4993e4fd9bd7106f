//! Writes a message by its table: as JSON or whatever else serde writes, and for `Debug`.

use std::borrow::Cow;
use std::convert::Infallible;
use std::fmt;

use base64::Engine as _;
use base64::engine::general_purpose::STANDARD;
use serde::ser::{Error as _, Serialize, SerializeMap as _, SerializeSeq as _, SerializeStruct as _, Serializer};

use super::{spelling, time};
use crate::shape::{Form, LIST, MAP, Shape, View};

/// Most responses fit into this, so their buffer never grows.
const USUAL_JSON_BYTES: usize = 1_024;

/// Writes a message.
pub fn write<S: Serializer>(view: View<'_>, out: S) -> Result<S::Ok, S::Error> {
    Written { view, form: Form::Plain, given: &[] }.serialize(out)
}

/// Returns the same bytes as `serde_json::to_vec`, in less time.
pub(crate) fn to_json(view: View<'_>) -> serde_json::Result<Vec<u8>> {
    let mut out = Vec::with_capacity(USUAL_JSON_BYTES);
    append_json(&view, Form::Plain, &[], &mut out)?;
    Ok(out)
}

/// Shows a message in tests and logs, with the members that it has.
pub fn debug(view: View<'_>, out: &mut fmt::Formatter<'_>) -> fmt::Result {
    fmt::Debug::fmt(&Written { view, form: Form::Plain, given: &[] }, out)
}

#[derive(Clone, Copy)]
struct Written<'a> {
    view: View<'a>,
    form: Form,
    /// The notes about what was given empty within it, without the path to it.
    given: &'a [&'a str],
}

/// The notes about what is within a member or an item.
fn within<'a>(given: &[&'a str], step: &str) -> Vec<&'a str> {
    if given.is_empty() {
        return Vec::new();
    }
    given.iter().filter_map(|note| note.strip_prefix(step)?.strip_prefix('/')).collect()
}

/// Visits the members that are written: not those that are absent, nor empty lists and maps that nobody gave.
///
/// The view is lent, because copying one that was only just returned stalls the processor.
fn visit_members<'a, E>(
    shape: &'a dyn Shape,
    given: &[&str],
    mut visit: impl FnMut(&'static str, &View<'a>, Form) -> Result<(), E>,
) -> Result<(), E> {
    let table = shape.table();
    for (at, (name, rule)) in table.names.iter().zip(table.rules).enumerate() {
        let was_given = |kind| given.iter().any(|note| note.strip_prefix(name) == Some(kind));
        let view = shape.member(at).view();
        let view = match (&view, rule.form) {
            (View::Int32(0), Form::Enum(_)) if rule.always => &View::Absent,
            (view, _) => view,
        };
        let is_there = match view {
            View::Absent => false,
            View::List(list) => list.len() > 0 || was_given(LIST),
            View::Map(map) => !map.entries().is_empty() || was_given(MAP),
            _ => true,
        };
        if is_there || rule.always {
            visit(name, view, rule.form)?;
        }
    }
    Ok(())
}

fn members<'a>(shape: &'a dyn Shape, given: &[&str]) -> Vec<(&'static str, View<'a>, Form)> {
    let mut shown = Vec::with_capacity(shape.table().names.len());
    let Ok(()) = visit_members::<Infallible>(shape, given, |name, view, form| {
        shown.push((name, *view, form));
        Ok(())
    });
    shown
}

/// The notes that apply to a structure's members.
fn given_in<'a>(shape: &'a dyn Shape, given: &'a [&'a str]) -> Cow<'a, [&'a str]> {
    match shape.given_empty() {
        [] => Cow::Borrowed(given),
        own => own.iter().map(String::as_str).collect(),
    }
}

/// The notes that apply to a list's item.
fn given_in_item<'a>(given: &[&'a str], at: usize) -> Vec<&'a str> {
    if given.is_empty() { Vec::new() } else { within(given, &at.to_string()) }
}

/// Whether JSON has this text as it is. The fold has no early exit, so that the compiler can test many bytes at once.
fn needs_no_escapes(text: &str) -> bool {
    text.bytes().fold(true, |is_plain, byte| is_plain & (byte >= b' ') & (byte != b'"') & (byte != b'\\'))
}

fn append_quoted(text: &str, out: &mut Vec<u8>) {
    out.push(b'"');
    out.extend_from_slice(text.as_bytes());
    out.push(b'"');
}

/// Most of a response is names, plain texts and times, which are written here. `serde_json` writes all other values.
fn append_json(view: &View<'_>, form: Form, given: &[&str], out: &mut Vec<u8>) -> serde_json::Result<()> {
    match (view, form) {
        (View::Text(text), Form::Plain | Form::UnlessEmpty) if needs_no_escapes(text) => append_quoted(text, out),
        (View::Time(moment), _) => time::append(moment, out)?,
        (View::Structure(shape), _) => {
            let given = given_in(*shape, given);
            out.push(b'{');
            let start = out.len();
            visit_members(*shape, &given, |name, view, form| {
                if out.len() > start {
                    out.push(b',');
                }
                append_quoted(name, out);
                out.push(b':');
                // Hardly any message has notes, and this runs for every member.
                match given.is_empty() {
                    true => append_json(view, form, &[], out),
                    false => append_json(view, form, &within(&given, name), out),
                }
            })?;
            out.push(b'}');
        }
        (View::List(list), form) => {
            out.push(b'[');
            for at in 0..list.len() {
                if at > 0 {
                    out.push(b',');
                }
                append_json(&list.item(at).view(), form, &given_in_item(given, at), out)?;
            }
            out.push(b']');
        }
        _ => serde_json::to_writer(out, &Written { view: *view, form, given })?,
    }
    Ok(())
}

impl Written<'_> {
    fn structure<S: Serializer>(self, shape: &dyn Shape, out: S) -> Result<S::Ok, S::Error> {
        let given = given_in(shape, self.given);
        let members = members(shape, &given);
        let mut out = out.serialize_struct(shape.table().name, members.len())?;
        for (name, view, form) in members {
            out.serialize_field(name, &Written { view, form, given: &within(&given, name) })?;
        }
        out.end()
    }
}

impl Serialize for Written<'_> {
    fn serialize<S: Serializer>(&self, out: S) -> Result<S::Ok, S::Error> {
        match (self.view, self.form) {
            (View::Absent, _) => out.serialize_none(),
            (View::Int32(number), Form::Enum(spellings)) => match spelling(spellings, number) {
                Some(word) => out.serialize_str(word),
                None => Err(S::Error::custom(format_args!("no value {number} in this enum"))),
            },
            // Who asks by gRPC may give any text.
            (View::Text(text), Form::Document) => {
                serde_json::from_str::<serde_json::Map<_, _>>(text).map_err(S::Error::custom)?.serialize(out)
            }
            (View::Bool(value), _) => out.serialize_bool(value),
            (View::Int32(number), _) => out.serialize_i32(number),
            (View::Int64(number), _) => out.serialize_i64(number),
            (View::Uint32(number), _) => out.serialize_u32(number),
            (View::Uint64(number), _) => out.serialize_u64(number),
            (View::Double(number), _) => out.serialize_f64(number),
            (View::Text(text), _) => out.serialize_str(text),
            (View::Bytes(bytes), _) => out.serialize_str(&STANDARD.encode(bytes)),
            (View::Time(moment), _) => time::write(moment, out),
            (View::Structure(shape), _) => self.structure(shape, out),
            (View::Bare(value, form), _) => Written { view: value.view(), form, ..*self }.serialize(out),
            (View::List(list), form) => {
                let mut out = out.serialize_seq(Some(list.len()))?;
                for at in 0..list.len() {
                    let given = given_in_item(self.given, at);
                    out.serialize_element(&Written { view: list.item(at).view(), form, given: &given })?;
                }
                out.end()
            }
            (View::Map(map), form) => {
                let entries = map.entries();
                let mut out = out.serialize_map(Some(entries.len()))?;
                for (key, value) in entries {
                    out.serialize_entry(key, &Written { view: value.view(), form, given: &[] })?;
                }
                out.end()
            }
        }
    }
}

impl fmt::Debug for Written<'_> {
    fn fmt(&self, out: &mut fmt::Formatter<'_>) -> fmt::Result {
        let part = |view, form| Written { view, form, given: &[] };
        match (self.view, self.form) {
            (View::Absent, _) => out.write_str("None"),
            (View::Int32(number), Form::Enum(spellings)) => match spelling(spellings, number) {
                Some(word) => out.write_str(word),
                None => number.fmt(out),
            },
            (View::Bool(value), _) => value.fmt(out),
            (View::Int32(number), _) => number.fmt(out),
            (View::Int64(number), _) => number.fmt(out),
            (View::Uint32(number), _) => number.fmt(out),
            (View::Uint64(number), _) => number.fmt(out),
            (View::Double(number), _) => number.fmt(out),
            (View::Text(text), _) => text.fmt(out),
            (View::Bytes(bytes), _) => bytes.fmt(out),
            (View::Time(moment), _) => moment.fmt(out),
            (View::Bare(value, form), _) => part(value.view(), form).fmt(out),
            (View::List(list), form) => {
                out.debug_list().entries((0..list.len()).map(|at| part(list.item(at).view(), form))).finish()
            }
            (View::Map(map), form) => {
                let entries = map.entries().into_iter().map(|(key, value)| (key, part(value.view(), form)));
                out.debug_map().entries(entries).finish()
            }
            (View::Structure(shape), _) => {
                let mut out = out.debug_struct(shape.table().name);
                for (name, view, form) in members(shape, &[]) {
                    out.field(name, &part(view, form));
                }
                if !shape.given_empty().is_empty() {
                    out.field("givenEmpty", &shape.given_empty());
                }
                out.finish()
            }
        }
    }
}

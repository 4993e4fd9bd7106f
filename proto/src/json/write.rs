//! Writes a message by its table: as JSON or whatever else serde writes, and for `Debug`.

use std::fmt;

use base64::Engine as _;
use base64::engine::general_purpose::STANDARD;
use serde::ser::{Error as _, Serialize, SerializeMap as _, SerializeSeq as _, SerializeStruct as _, Serializer};

use super::{spelling, time};
use crate::shape::{Form, LIST, MAP, Shape, View};

/// Writes a message.
pub fn write<S: Serializer>(view: View<'_>, out: S) -> Result<S::Ok, S::Error> {
    Written { view, form: Form::Plain, given: &[] }.serialize(out)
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
    given.iter().filter_map(|note| note.strip_prefix(step)?.strip_prefix('/')).collect()
}

/// The members that are written: not those that are absent, nor empty lists and maps that nobody gave.
fn members<'a>(shape: &'a dyn Shape, given: &[&str]) -> Vec<(&'static str, View<'a>, Form)> {
    let table = shape.table();
    let mut shown = Vec::with_capacity(table.names.len());
    for (at, (name, rule)) in table.names.iter().zip(table.rules).enumerate() {
        let was_given = |kind| given.iter().any(|note| note.strip_prefix(name) == Some(kind));
        let view = match (shape.member(at).view(), rule.form) {
            (View::Int32(0), Form::Enum(_)) if rule.always => View::Absent,
            (view, _) => view,
        };
        let is_there = match view {
            View::Absent => false,
            View::List(list) => list.len() > 0 || was_given(LIST),
            View::Map(map) => !map.entries().is_empty() || was_given(MAP),
            _ => true,
        };
        if is_there || rule.always {
            shown.push((*name, view, rule.form));
        }
    }
    shown
}

impl Written<'_> {
    fn structure<S: Serializer>(self, shape: &dyn Shape, out: S) -> Result<S::Ok, S::Error> {
        let own: Vec<&str> = shape.given_empty().iter().map(String::as_str).collect();
        let given = if own.is_empty() { self.given } else { &own };
        let members = members(shape, given);
        let mut out = out.serialize_struct(shape.table().name, members.len())?;
        for (name, view, form) in members {
            out.serialize_field(name, &Written { view, form, given: &within(given, name) })?;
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
                    let given = if self.given.is_empty() { Vec::new() } else { within(self.given, &at.to_string()) };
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

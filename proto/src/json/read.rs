//! Reads a message by its table, from JSON or whatever else serde reads. `null` is absent, and members that it doesn't have are passed
//! over.

use std::cell::RefCell;
use std::fmt;

use base64::Engine as _;
use base64::engine::general_purpose::STANDARD;
use serde::de::{Deserialize, DeserializeSeed, Deserializer, Error, IgnoredAny, MapAccess, SeqAccess, Visitor};

use super::{STRUCTURES_MAX, number, time};
use crate::shape::{Form, LIST, List, MAP, Map, Optional, Shape, Slot, Spellings, Value};

/// Reads a message.
pub fn message<'de, T: Value + Default, D: Deserializer<'de>>(from: D) -> Result<T, D::Error> {
    let mut message = T::default();
    fill(message.slot(), from)?;
    Ok(message)
}

/// Reads into a message that is empty.
pub fn fill<'de, D: Deserializer<'de>>(message: Slot<'_>, from: D) -> Result<(), D::Error> {
    value(message, Form::Plain, None, from)
}

/// Where a value is, from the message that keeps what was given empty.
enum Path<'a> {
    Message,
    Member(&'a Path<'a>, &'a str),
    Item(&'a Path<'a>, usize),
}

impl fmt::Display for Path<'_> {
    fn fmt(&self, out: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Self::Message => Ok(()),
            Self::Member(Path::Message, name) => out.write_str(name),
            Self::Member(above, name) => write!(out, "{above}/{name}"),
            Self::Item(above, at) => write!(out, "{above}/{at}"),
        }
    }
}

/// Where the reader is, and what it has found empty; nothing outside of a message that keeps that.
type Notes<'a> = Option<(&'a Path<'a>, &'a RefCell<Vec<String>>)>;

fn note(notes: Notes<'_>, kind: &str) {
    if let Some((path, found)) = notes {
        found.borrow_mut().push(format!("{path}{kind}"));
    }
}

/// Something that is filled, with how it is spelt.
struct Reading<'a, 'n, T: ?Sized> {
    value: &'a mut T,
    form: Form,
    notes: Notes<'n>,
}

impl<'de> DeserializeSeed<'de> for Reading<'_, '_, dyn Value + '_> {
    type Value = ();

    fn deserialize<D: Deserializer<'de>>(self, from: D) -> Result<(), D::Error> {
        value(self.value.slot(), self.form, self.notes, from)
    }
}

fn value<'de, D: Deserializer<'de>>(slot: Slot<'_>, form: Form, notes: Notes<'_>, from: D) -> Result<(), D::Error> {
    match (slot, form) {
        (slot, Form::Enum(spellings)) => return words(slot, spellings, notes, from),
        (Slot::Optional(value), Form::UnlessEmpty) => {
            let text = Option::<String>::deserialize(from)?.filter(|text| !text.is_empty());
            if let Some(text) = text
                && let Slot::Text(slot) = value.fill().slot()
            {
                *slot = text;
            }
        }
        (Slot::Text(slot), Form::Document) => {
            *slot = serde_json::Value::Object(serde_json::Map::deserialize(from)?).to_string();
        }
        (Slot::Bool(slot), _) => *slot = Deserialize::deserialize(from)?,
        (Slot::Int32(slot), _) => *slot = Deserialize::deserialize(from)?,
        (Slot::Int64(slot), _) => *slot = Deserialize::deserialize(from)?,
        (Slot::Uint32(slot), _) => *slot = Deserialize::deserialize(from)?,
        (Slot::Uint64(slot), _) => *slot = Deserialize::deserialize(from)?,
        (Slot::Double(slot), _) => *slot = Deserialize::deserialize(from)?,
        (Slot::Text(slot), _) => *slot = Deserialize::deserialize(from)?,
        (Slot::Bytes(slot), _) => {
            // Never with a part of the text: it may be a secret.
            *slot = STANDARD.decode(String::deserialize(from)?).map_err(|_| Error::custom("this isn't base64"))?;
        }
        (Slot::Time(slot), _) => *slot = time::read(from)?,
        (Slot::Bare(value, form), _) => Reading { value, form, notes }.deserialize(from)?,
        (Slot::Optional(value), _) => from.deserialize_option(Reading { value, form, notes })?,
        (Slot::List(value), _) => from.deserialize_option(OrNull(Reading { value, form, notes }))?,
        (Slot::Map(value), _) => from.deserialize_option(OrNull(Reading { value, form, notes }))?,
        (Slot::Structure(value), _) => {
            let table = value.table();
            from.deserialize_struct(table.name, table.names, Reading { value, form, notes })?;
        }
        (Slot::Choice, _) => return Err(Error::custom("this is only ever written")),
    }
    Ok(())
}

/// Reads the word of an enum, or a list of them. An empty word is absent, but not in a list.
fn words<'de, D: Deserializer<'de>>(slot: Slot<'_>, all: Spellings, notes: Notes<'_>, from: D) -> Result<(), D::Error> {
    let set = |slot: Slot<'_>, word: &str| {
        let Some(found) = number(all, word) else {
            let all: Vec<&str> = all.iter().map(|(_, word)| *word).collect();
            return Err(Error::custom(format_args!("unknown value `{word}`, expected one of: {}", all.join(", "))));
        };
        if let Slot::Int32(slot) = slot {
            *slot = found;
        }
        Ok(())
    };
    if let Slot::List(list) = slot {
        let Some(words) = Option::<Vec<String>>::deserialize(from)? else { return Ok(()) };
        if words.is_empty() {
            note(notes, LIST);
        }
        return words.iter().try_for_each(|word| set(list.add().slot(), word));
    }
    match (Option::<String>::deserialize(from)?.filter(|word| !word.is_empty()), slot) {
        (None, _) => Ok(()),
        (Some(word), Slot::Optional(optional)) => set(optional.fill().slot(), &word),
        (Some(word), slot) => set(slot, &word),
    }
}

/// The methods of a visitor for which `null` leaves things as they are.
macro_rules! null_is_nothing {
    () => {
        type Value = ();

        fn expecting(&self, out: &mut fmt::Formatter<'_>) -> fmt::Result {
            out.write_str("a value or null")
        }

        fn visit_none<E>(self) -> Result<(), E> {
            Ok(())
        }

        fn visit_unit<E>(self) -> Result<(), E> {
            Ok(())
        }
    };
}

impl<'de> Visitor<'de> for Reading<'_, '_, dyn Optional + '_> {
    null_is_nothing!();

    fn visit_some<D: Deserializer<'de>>(self, from: D) -> Result<(), D::Error> {
        Reading { value: self.value.fill(), form: self.form, notes: self.notes }.deserialize(from)
    }
}

/// A list or a map, for which `null` may stand.
struct OrNull<V>(V);

impl<'de> Visitor<'de> for OrNull<Reading<'_, '_, dyn List + '_>> {
    null_is_nothing!();

    fn visit_some<D: Deserializer<'de>>(self, from: D) -> Result<(), D::Error> {
        from.deserialize_seq(self.0)
    }
}

impl<'de> Visitor<'de> for OrNull<Reading<'_, '_, dyn Map + '_>> {
    null_is_nothing!();

    fn visit_some<D: Deserializer<'de>>(self, from: D) -> Result<(), D::Error> {
        from.deserialize_map(self.0)
    }
}

/// The next item: it is added only once it is known to be there.
impl<'de> DeserializeSeed<'de> for &mut Reading<'_, '_, dyn List + '_> {
    type Value = ();

    fn deserialize<D: Deserializer<'de>>(self, from: D) -> Result<(), D::Error> {
        let path = self.notes.map(|(above, found)| (Path::Item(above, self.value.len()), found));
        let notes = path.as_ref().map(|(path, found)| (path, *found));
        Reading { value: self.value.add(), form: Form::Plain, notes }.deserialize(from)
    }
}

impl<'de> Visitor<'de> for Reading<'_, '_, dyn List + '_> {
    type Value = ();

    fn expecting(&self, out: &mut fmt::Formatter<'_>) -> fmt::Result {
        out.write_str(if matches!(self.form, Form::Structures) { "a list of structures" } else { "a sequence" })
    }

    fn visit_seq<A: SeqAccess<'de>>(mut self, mut items: A) -> Result<(), A::Error> {
        while items.next_element_seed(&mut self)?.is_some() {
            if matches!(self.form, Form::Structures) && self.value.len() > STRUCTURES_MAX {
                return Err(Error::custom(format_args!("a list of more than {STRUCTURES_MAX} structures")));
            }
        }
        if self.value.len() == 0 {
            note(self.notes, LIST);
        }
        Ok(())
    }
}

impl<'de> Visitor<'de> for Reading<'_, '_, dyn Map + '_> {
    type Value = ();

    fn expecting(&self, out: &mut fmt::Formatter<'_>) -> fmt::Result {
        out.write_str("a map")
    }

    fn visit_map<A: MapAccess<'de>>(self, mut entries: A) -> Result<(), A::Error> {
        let mut is_empty = true;
        while let Some(key) = entries.next_key()? {
            is_empty = false;
            entries.next_value_seed(Reading { value: self.value.add(key), form: Form::Plain, notes: None })?;
        }
        if is_empty {
            note(self.notes, MAP);
        }
        Ok(())
    }
}

impl<'de> Visitor<'de> for Reading<'_, '_, dyn Shape + '_> {
    type Value = ();

    fn expecting(&self, out: &mut fmt::Formatter<'_>) -> fmt::Result {
        out.write_str("a structure")
    }

    fn visit_map<A: MapAccess<'de>>(self, mut members: A) -> Result<(), A::Error> {
        let (shape, own) = (self.value, RefCell::default());
        let above = if shape.given_empty_mut().is_some() { Some((&Path::Message, &own)) } else { self.notes };
        let (table, mut seen) = (shape.table(), 0_u128);
        while let Some(known) = members.next_key_seed(Name(table.names))? {
            let Some(at) = known else {
                members.next_value::<IgnoredAny>()?;
                continue;
            };
            if seen & (1 << at) != 0 {
                return Err(Error::duplicate_field(table.names[at]));
            }
            seen |= 1 << at;
            let path = above.map(|(above, found)| (Path::Member(above, table.names[at]), found));
            let notes = path.as_ref().map(|(path, found)| (path, *found));
            members.next_value_seed(Reading { value: shape.member_mut(at), form: table.rules[at].form, notes })?;
        }
        if let Some(given_empty) = shape.given_empty_mut() {
            *given_empty = own.take();
        }
        Ok(())
    }
}

/// Finds a member's name among those of its message.
struct Name(&'static [&'static str]);

impl<'de> DeserializeSeed<'de> for Name {
    type Value = Option<usize>;

    fn deserialize<D: Deserializer<'de>>(self, from: D) -> Result<Self::Value, D::Error> {
        from.deserialize_identifier(self)
    }
}

impl Visitor<'_> for Name {
    type Value = Option<usize>;

    fn expecting(&self, out: &mut fmt::Formatter<'_>) -> fmt::Result {
        out.write_str("a member's name")
    }

    fn visit_str<E>(self, name: &str) -> Result<Self::Value, E> {
        Ok(self.0.iter().position(|known| *known == name))
    }
}

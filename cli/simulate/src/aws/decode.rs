//! Reads responses of an AWS that is newer than this program. Messages skip unknown fields by themselves, but one unknown enum value
//! would make a whole page of services unreadable. Pure.

use drydock_proto::shape::{Form, Slot};
use drydock_proto::{Blank, Tabled};
use serde::de::DeserializeSeed as _;
use serde_json::Value;

/// Removes the values that a message of type `T` can't hold, and describes each. Only enum values are quoted, because other values
/// may be confidential.
pub(super) fn remove_unknown<T: Tabled + Default>(response: &mut Value) -> Vec<String> {
    let mut removed = Vec::new();
    // A message shows the types of its fields only while they are being filled.
    fits(T::default().as_blank().0, Form::Plain, "response", response, &mut removed);
    removed
}

fn fits(slot: Slot<'_>, form: Form, name: &str, value: &mut Value, removed: &mut Vec<String>) -> bool {
    match (slot, form, value) {
        (_, _, Value::Null) | (_, Form::Document, Value::Object(_)) => true,
        (Slot::Optional(optional), _, value) => fits(optional.fill().slot(), form, name, value, removed),
        (Slot::Bare(inner, form), _, value) => fits(inner.slot(), form, name, value, removed),
        (Slot::List(list), _, Value::Array(items)) => {
            let blank = list.add();
            items.retain_mut(|item| !item.is_null() && fits(blank.slot(), form, name, item, removed));
            true
        }
        (Slot::Structure(shape), _, Value::Object(fields)) => {
            let table = shape.table();
            fields.retain(|name, field| {
                let index = table.names.iter().position(|known| *known == name.as_str());
                index.is_some_and(|index| {
                    fits(shape.member_mut(index).slot(), table.rules[index].form, name, field, removed)
                })
            });
            true
        }
        (_, Form::Enum(spellings), Value::String(word)) => {
            let is_known = spellings.iter().any(|(_, spelling)| *spelling == word.as_str());
            if !is_known && !word.is_empty() {
                removed.push(format!("the {name} {word:?}"));
            }
            is_known
        }
        (slot, _, value) => {
            let is_readable =
                !matches!(form, Form::Enum(_) | Form::Document) && Blank(slot).deserialize(&*value).is_ok();
            if !is_readable {
                removed.push(format!("a value of {name}"));
            }
            is_readable
        }
    }
}

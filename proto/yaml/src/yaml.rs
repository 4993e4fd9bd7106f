//! Reads YAML 1.2 into a tree with positions. Pure: text in, tree or complaint out.

use std::fmt;

use serde::de::{Deserialize, DeserializeSeed, Deserializer, IgnoredAny, MapAccess, SeqAccess, Visitor};
use serde_saphyr::budget::BudgetBreach;
use serde_saphyr::{Location, Spanned};

use crate::tree::{Member, Node, Position, Value};
use crate::{Complaint, DEPTH_MAX, with_texts_quoted};

/// Values of one file, with those that aliases repeat. Bounds the memory that nested aliases can ask for.
const NODES_MAX: usize = 100_000;

/// Reads one YAML document. `yes`, `no`, `on` and `off` are strings, as YAML 1.2 says.
///
/// # Errors
/// The first fault: syntax, a name given twice in one object, more than 64 levels, several documents, or
/// aliases that unfold to more than 100,000 values.
pub fn parse(text: &str) -> Result<Node, Complaint> {
    let options = options();
    serde_saphyr::from_str_with_options(&with_texts_quoted(text, &options), options).map_err(|error| malformed(&error))
}

/// As [`parse`], but a value that would lose its spelling, such as the version `1.10` or the account `012345678901`, is a string. Below
/// the key `typed_key`, `True` and `FALSE` remain booleans.
///
/// # Errors
/// As [`parse`].
pub fn parse_verbatim(text: &str, typed_key: &str) -> Result<Node, Complaint> {
    let mut options = options();
    let text = &with_texts_quoted(text, &options);
    // A commit's id such as `12e4567` looks like a number that overflows.
    options.non_finite_float_policy = serde_saphyr::NonFiniteFloatPolicy::PassThrough;
    let mut root: Node =
        serde_saphyr::from_str_with_options(text, options.clone()).map_err(|error| malformed(&error))?;
    if matches!(root.value, Value::Object(_) | Value::List(_)) {
        serde_saphyr::with_deserializer_from_str_with_options(text, options, |from| {
            Spelling { value: &mut root.value, typed_key, keeps_booleans: false }.deserialize(from)
        })
        .map_err(|error| malformed(&error))?;
    }
    Ok(root)
}

fn options() -> serde_saphyr::Options {
    serde_saphyr::options! {
        strict_booleans: true,
        with_snippet: false,
        budget: serde_saphyr::budget! { max_depth: DEPTH_MAX, max_nodes: NODES_MAX },
    }
}

fn malformed(error: &serde_saphyr::Error) -> Complaint {
    let at = error.location().map_or(Position::new(1, 1), position);
    Complaint::at(at, format!("malformed YAML: {}", message(error)))
}

/// A second pass over a document. The library gives a scalar's spelling only to a reader that already knows that a scalar is next.
struct Spelling<'a> {
    value: &'a mut Value,
    typed_key: &'a str,
    keeps_booleans: bool,
}

impl<'de> DeserializeSeed<'de> for Spelling<'_> {
    type Value = ();

    fn deserialize<D: Deserializer<'de>>(self, from: D) -> Result<(), D::Error> {
        match self.value {
            Value::List(_) | Value::Object(_) => from.deserialize_any(self),
            Value::Null | Value::Text(_) => IgnoredAny::deserialize(from).map(drop),
            Value::Bool(_) if self.keeps_booleans => IgnoredAny::deserialize(from).map(drop),
            Value::Bool(_) | Value::Integer(_) | Value::Float(_) => {
                let spelling = String::deserialize(from)?;
                if self.value.scalar_text().as_ref() != Some(&spelling) {
                    *self.value = Value::Text(spelling);
                }
                Ok(())
            }
        }
    }
}

impl<'de> Visitor<'de> for Spelling<'_> {
    type Value = ();

    fn expecting(&self, out: &mut fmt::Formatter<'_>) -> fmt::Result {
        out.write_str("a list or an object")
    }

    fn visit_seq<A: SeqAccess<'de>>(self, mut access: A) -> Result<(), A::Error> {
        if let Value::List(items) = self.value {
            for item in items {
                access.next_element_seed(Spelling { value: &mut item.value, ..self })?;
            }
        }
        IgnoredAny.visit_seq(access).map(drop)
    }

    fn visit_map<A: MapAccess<'de>>(self, mut access: A) -> Result<(), A::Error> {
        if let Value::Object(members) = self.value {
            for member in members {
                access.next_key::<String>()?;
                let keeps_booleans = self.keeps_booleans || member.name == self.typed_key;
                access.next_value_seed(Spelling { value: &mut member.node.value, keeps_booleans, ..self })?;
            }
        }
        IgnoredAny.visit_map(access).map(drop)
    }
}

/// The library's text without what is said already (the place) and what nobody who wrote a file can set.
fn message(error: &serde_saphyr::Error) -> String {
    match error.budget_breach() {
        Some(BudgetBreach::Nodes { .. }) => {
            return format!("more than {NODES_MAX} values, including those repeated by aliases");
        }
        Some(BudgetBreach::Depth { .. }) => return format!("more than {DEPTH_MAX} levels"),
        _ => {}
    }
    let text = error.without_snippet().to_string();
    let text = text.strip_prefix("error: ").unwrap_or(&text);
    let text = text.split_once(" at line ").map_or(text, |(before, _)| before);
    let text = match text.split_once(": ") {
        Some((place, rest)) if place.starts_with("line ") => rest,
        _ => text,
    };
    let advice = [", set DuplicateKeyPolicy", "; use from_str"].iter().filter_map(|advice| text.find(advice)).min();
    text[..advice.unwrap_or(text.len())].trim().to_owned()
}

fn position(location: Location) -> Position {
    Position::new(location.line().max(1), location.column().max(1))
}

impl<'de> Deserialize<'de> for Node {
    fn deserialize<D: Deserializer<'de>>(from: D) -> Result<Self, D::Error> {
        let spanned = Spanned::<Value>::deserialize(from)?;
        Ok(Node { at: position(spanned.referenced), value: spanned.value })
    }
}

impl<'de> Deserialize<'de> for Value {
    fn deserialize<D: Deserializer<'de>>(from: D) -> Result<Self, D::Error> {
        from.deserialize_any(ValueVisitor)
    }
}

struct ValueVisitor;

impl<'de> Visitor<'de> for ValueVisitor {
    type Value = Value;

    fn expecting(&self, out: &mut fmt::Formatter<'_>) -> fmt::Result {
        out.write_str("a value")
    }

    fn visit_unit<E>(self) -> Result<Value, E> {
        Ok(Value::Null)
    }

    fn visit_none<E>(self) -> Result<Value, E> {
        Ok(Value::Null)
    }

    fn visit_some<D: Deserializer<'de>>(self, from: D) -> Result<Value, D::Error> {
        from.deserialize_any(self)
    }

    fn visit_bool<E>(self, value: bool) -> Result<Value, E> {
        Ok(Value::Bool(value))
    }

    fn visit_i64<E>(self, value: i64) -> Result<Value, E> {
        Ok(Value::Integer(value.into()))
    }

    fn visit_u64<E>(self, value: u64) -> Result<Value, E> {
        Ok(Value::Integer(value.into()))
    }

    // No field holds more than 64 bits. As a rounded number, a long string of digits keeps its spelling in `parse_verbatim`.
    fn visit_i128<E>(self, value: i128) -> Result<Value, E> {
        Ok(Value::Float(value as f64))
    }

    fn visit_u128<E>(self, value: u128) -> Result<Value, E> {
        Ok(Value::Float(value as f64))
    }

    fn visit_f64<E>(self, value: f64) -> Result<Value, E> {
        Ok(Value::Float(value))
    }

    fn visit_str<E>(self, value: &str) -> Result<Value, E> {
        Ok(Value::Text(value.to_owned()))
    }

    fn visit_string<E>(self, value: String) -> Result<Value, E> {
        Ok(Value::Text(value))
    }

    fn visit_seq<A: SeqAccess<'de>>(self, mut access: A) -> Result<Value, A::Error> {
        let mut items = Vec::new();
        while let Some(item) = access.next_element()? {
            items.push(item);
        }
        Ok(Value::List(items))
    }

    fn visit_map<A: MapAccess<'de>>(self, mut access: A) -> Result<Value, A::Error> {
        let mut members = Vec::new();
        while let Some(name) = access.next_key::<Spanned<String>>()? {
            let node = access.next_value()?;
            members.push(Member { name: name.value, at: position(name.referenced), node });
        }
        Ok(Value::Object(members))
    }
}

//! JSON as it was written. Unlike a [`Value`], a [`Node`] keeps the order of fields, repeated names, and its place among the tokens.

use std::cell::Cell;
use std::fmt;

use serde::de::{DeserializeSeed, Deserializer, MapAccess, SeqAccess, Visitor};
use serde_json::Value;

pub(super) struct Node {
    pub(super) content: Content,
    /// The indices of its first and last token. Brackets, names and scalars are tokens, but commas and colons aren't.
    pub(super) first: usize,
    pub(super) last: usize,
}

pub(super) enum Content {
    Scalar(Value),
    Array(Vec<Node>),
    Object(Vec<(String, Node)>),
}

impl Node {
    /// The JSON parser limits the depth.
    pub(super) fn parse(text: &str) -> serde_json::Result<Self> {
        let mut reader = serde_json::Deserializer::from_str(text);
        let node = Tokens(&Cell::new(0)).deserialize(&mut reader)?;
        reader.end().map(|()| node)
    }

    pub(super) const fn scalar(&self) -> Option<&Value> {
        if let Content::Scalar(value) = &self.content { Some(value) } else { None }
    }

    pub(super) fn text(&self) -> Option<&str> {
        self.scalar()?.as_str()
    }

    pub(super) fn is_number(&self) -> bool {
        self.scalar().is_some_and(Value::is_number)
    }
}

/// Counts the tokens that have been read.
#[derive(Clone, Copy)]
struct Tokens<'a>(&'a Cell<usize>);

impl Tokens<'_> {
    fn take(self) -> usize {
        self.0.replace(self.0.get() + 1)
    }

    fn scalar(self, value: impl Into<Value>) -> Node {
        let first = self.take();
        Node { content: Content::Scalar(value.into()), first, last: first }
    }
}

impl<'de> DeserializeSeed<'de> for Tokens<'_> {
    type Value = Node;

    fn deserialize<D: Deserializer<'de>>(self, reader: D) -> Result<Node, D::Error> {
        reader.deserialize_any(self)
    }
}

impl<'de> Visitor<'de> for Tokens<'_> {
    type Value = Node;

    fn expecting(&self, out: &mut fmt::Formatter<'_>) -> fmt::Result {
        out.write_str("JSON")
    }

    fn visit_unit<E>(self) -> Result<Node, E> {
        Ok(self.scalar(()))
    }

    fn visit_bool<E>(self, value: bool) -> Result<Node, E> {
        Ok(self.scalar(value))
    }

    fn visit_i64<E>(self, value: i64) -> Result<Node, E> {
        Ok(self.scalar(value))
    }

    fn visit_u64<E>(self, value: u64) -> Result<Node, E> {
        Ok(self.scalar(value))
    }

    fn visit_f64<E>(self, value: f64) -> Result<Node, E> {
        Ok(self.scalar(value))
    }

    fn visit_str<E>(self, value: &str) -> Result<Node, E> {
        Ok(self.scalar(value))
    }

    fn visit_seq<A: SeqAccess<'de>>(self, mut reader: A) -> Result<Node, A::Error> {
        let first = self.take();
        let mut items = Vec::new();
        while let Some(item) = reader.next_element_seed(self)? {
            items.push(item);
        }
        Ok(Node { content: Content::Array(items), first, last: self.take() })
    }

    fn visit_map<A: MapAccess<'de>>(self, mut reader: A) -> Result<Node, A::Error> {
        let first = self.take();
        let mut fields = Vec::new();
        while let Some(name) = reader.next_key()? {
            self.take();
            fields.push((name, reader.next_value_seed(self)?));
        }
        Ok(Node { content: Content::Object(fields), first, last: self.take() })
    }
}

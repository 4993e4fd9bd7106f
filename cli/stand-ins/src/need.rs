//! Describes a value that only the user's account has, by what the stack does with it.

use std::collections::BTreeMap;

use serde::{Deserialize, Serialize};
use serde_json::Value;

/// A value to invent.
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct Need {
    /// The names that tell what the value means, the most reliable first. Arguments that receive the value, such as
    /// `aws_lb_listener.certificate_arn`, precede the names that its author has chosen.
    pub names: Vec<String>,
    /// Its form.
    pub shape: Shape,
}

impl Need {
    /// Adds what another use of the same value tells. Where the two contradict each other, the first counts, unless the other is a choice.
    pub fn merge(&mut self, other: &Self) {
        for name in &other.names {
            if !self.names.contains(name) {
                self.names.push(name.clone());
            }
        }
        match (&mut self.shape, &other.shape) {
            (Shape::OneOf(own), Shape::OneOf(others)) if own.iter().any(|value| others.contains(value)) => {
                own.retain(|value| others.contains(value));
            }
            (Shape::Object(fields), Shape::Object(others)) => {
                others.iter().for_each(|(name, other)| fields.entry(name.clone()).or_default().merge(other));
            }
            (Shape::List { item, length_min }, Shape::List { item: other, length_min: other_min }) => {
                item.merge(other);
                *length_min = (*length_min).max(*other_min);
            }
            (Shape::Json(inner), Shape::Json(other))
            | (Shape::Map(inner), Shape::Map(other))
            | (Shape::Joined(_, inner), Shape::Joined(_, other)) => inner.merge(other),
            (_, Shape::Any) => {}
            (shape @ (Shape::Any | Shape::Text), other)
            | (shape @ Shape::Map(_), other @ Shape::Object(_))
            | (shape, other @ Shape::OneOf(_)) => shape.clone_from(other),
            _ => {}
        }
    }
}

/// The form of a value.
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize)]
pub enum Shape {
    /// Only the names can tell.
    #[default]
    Any,
    /// A string.
    Text,
    /// A string that matches this regular expression.
    Matching(String),
    /// A number.
    Number,
    /// A boolean.
    Bool,
    /// One of these values.
    OneOf(Vec<Value>),
    /// A list or a set.
    List {
        /// Each item.
        item: Box<Need>,
        /// The stack reads this many items by their indices.
        length_min: usize,
    },
    /// A map whose keys aren't known.
    Map(Box<Need>),
    /// An object, or a map that has at least these keys.
    Object(BTreeMap<String, Need>),
    /// A string with a document in JSON.
    Json(Box<Need>),
    /// A string with a list, whose items this separator joins.
    Joined(String, Box<Need>),
}

/// What a stack does with the result of one of the AWS provider's data sources.
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct Lookup {
    /// Such as `aws_ssm_parameter`.
    pub type_name: String,
    /// The block's name.
    pub label: String,
    /// The block's arguments that are strings, with `*` for each computed part. A provider isn't told which block it is reading.
    pub arguments: BTreeMap<String, String>,
    /// The attributes that the stack reads.
    pub attributes: BTreeMap<String, Need>,
}

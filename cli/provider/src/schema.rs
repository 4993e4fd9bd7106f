//! The types of a resource's attributes, and values that fit them.

use std::collections::{BTreeMap, BTreeSet};
use std::io;

use drydock_stand_ins::{Need, Shape, plain_value};
use prost::Message as _;
use rmpv::Value;
use serde_json::Value as Json;

use crate::protocol::{self, Block, NESTING_LIST, NESTING_MAP, NESTING_SET};
use crate::values::{fields, fields_mut, is_unknown};

/// Stacks index lists of texts by zone or by a fixed count, as they do with the three tokens of DKIM.
const TEXTS_IN_A_LIST: usize = 3;

#[derive(Debug, Clone, PartialEq)]
pub(crate) enum Type {
    Text,
    Number,
    Bool,
    /// A list or a set.
    List(Box<Type>),
    Map(Box<Type>),
    Object(BTreeMap<String, Type>),
    /// A tuple, or a value of any type. Null is valid for both.
    Other,
}

/// A resource or a data source.
pub(crate) struct Schema {
    pub(crate) attributes: BTreeMap<String, Type>,
    /// The attributes that the provider sets unless the stack does.
    pub(crate) computed: BTreeSet<String>,
}

impl Schema {
    pub(crate) fn decode(bytes: &[u8]) -> io::Result<Self> {
        let block = protocol::Schema::decode(bytes)?.block;
        let computed = block.attributes.iter().filter(|attribute| attribute.is_computed);
        let computed = computed.map(|attribute| attribute.name.clone()).collect();
        Ok(Self { attributes: attributes_of(&block)?, computed })
    }
}

fn attributes_of(block: &Block) -> io::Result<BTreeMap<String, Type>> {
    let mut attributes = BTreeMap::new();
    for attribute in &block.attributes {
        attributes.insert(attribute.name.clone(), Type::parse(&serde_json::from_slice(&attribute.value_type)?));
    }
    for nested in &block.blocks {
        let object = Type::Object(attributes_of(&nested.block)?);
        let nested_type = match nested.nesting {
            NESTING_LIST | NESTING_SET => Type::List(Box::new(object)),
            NESTING_MAP => Type::Map(Box::new(object)),
            _ => object,
        };
        attributes.insert(nested.name.clone(), nested_type);
    }
    Ok(attributes)
}

impl Type {
    /// Reads a type such as `["list", "string"]`.
    fn parse(json: &Json) -> Self {
        match (json.as_str().or_else(|| json[0].as_str()), &json[1]) {
            (Some("string"), _) => Self::Text,
            (Some("number"), _) => Self::Number,
            (Some("bool"), _) => Self::Bool,
            (Some("list" | "set"), item) => Self::List(Box::new(Self::parse(item))),
            (Some("map"), item) => Self::Map(Box::new(Self::parse(item))),
            (Some("object"), Json::Object(fields)) => {
                Self::Object(fields.iter().map(|(name, field)| (name.clone(), Self::parse(field))).collect())
            }
            _ => Self::Other,
        }
    }

    /// Converts a value as Terraform would. What can't be converted becomes null.
    pub(crate) fn convert(&self, json: &Json) -> Value {
        match (self, json) {
            (_, Json::Null) | (Self::Other, _) => Value::Nil,
            (Self::Text, Json::String(text)) => text.as_str().into(),
            (Self::Text, other) => other.to_string().into(),
            (Self::Number, Json::Number(number)) => {
                number.as_i64().map(Value::from).or_else(|| number.as_f64().map(Value::from)).unwrap_or(Value::Nil)
            }
            (Self::Number, Json::String(text)) => text.parse::<i64>().map_or(Value::Nil, Value::from),
            (Self::Bool, Json::Bool(flag)) => (*flag).into(),
            (Self::Bool, Json::String(text)) => text.parse::<bool>().map_or(Value::Nil, Value::from),
            (Self::List(item), Json::Array(items)) => Value::Array(items.iter().map(|one| item.convert(one)).collect()),
            (Self::List(item), single) => Value::Array(vec![item.convert(single)]),
            (Self::Map(item), Json::Object(entries)) => {
                Value::Map(entries.iter().map(|(key, value)| (key.as_str().into(), item.convert(value))).collect())
            }
            (Self::Object(types), Json::Object(_)) => Value::Map(
                types.iter().map(|(name, field)| (name.as_str().into(), field.convert(&json[name]))).collect(),
            ),
            _ => Value::Nil,
        }
    }

    /// The need, with this type's shape where the stack's uses don't show one.
    pub(crate) fn shaping(&self, need: Need) -> Need {
        let part = |part: &Self, need: Need| Box::new(part.shaping(need));
        let named = || Need { names: need.names.clone(), ..Need::default() };
        let shape = match (self, need.shape.clone()) {
            (Self::Text, Shape::Any) => Shape::Text,
            (Self::Number, Shape::Any) => Shape::Number,
            (Self::Bool, Shape::Any) => Shape::Bool,
            (Self::List(item), Shape::Any) => Shape::List { item: part(item, named()), length_min: 1 },
            (Self::Map(item), Shape::Any) => Shape::Map(part(item, named())),
            (_, shape) => shape,
        };
        Need { shape, ..need }
    }
}

/// Invents the attributes of one resource that doesn't exist.
pub(crate) struct Inventor<'a> {
    pub(crate) region: &'a str,
    pub(crate) account: &'a str,
    pub(crate) type_name: &'a str,
    /// Tells the resource from others of its type, so that it gets the same attributes in every run.
    pub(crate) seed: String,
}

impl Inventor<'_> {
    /// Replaces all unknown values in an object.
    pub(crate) fn complete(&self, object: &mut Value, types: &BTreeMap<String, Type>) {
        for (name, value) in fields_mut(object) {
            self.complete_value(name, value, types.get(name).unwrap_or(&Type::Other));
        }
    }

    fn complete_value(&self, name: &str, value: &mut Value, value_type: &Type) {
        match (value_type, value) {
            (_, value) if is_unknown(value) => *value = self.invent(name, value_type, 0),
            (Type::Object(types), value) => self.complete(value, types),
            (Type::List(item), Value::Array(items)) => {
                items.iter_mut().for_each(|one| self.complete_value(name, one, item))
            }
            (Type::Map(item), value) => fields_mut(value).for_each(|(_, one)| self.complete_value(name, one, item)),
            _ => {}
        }
    }

    /// `index` tells the items of a list apart.
    pub(crate) fn invent(&self, name: &str, value_type: &Type, index: usize) -> Value {
        match value_type {
            Type::Text => {
                let need = Need { names: vec![format!("{}.{name}", self.type_name)], shape: Shape::Text };
                let source = format!("{}.{}.{name}.{index}", self.type_name, self.seed);
                Type::Text.convert(&plain_value(self.region, self.account, &source, &need))
            }
            // Stacks take the larger one of a looked-up revision and their own.
            Type::Number => 1.into(),
            Type::Bool => false.into(),
            Type::List(item) => {
                let length = if **item == Type::Text { TEXTS_IN_A_LIST } else { 1 };
                Value::Array((0..length).map(|index| self.invent(name, item, index)).collect())
            }
            Type::Map(_) => Value::Map(Vec::new()),
            Type::Object(types) => Value::Map(
                types.iter().map(|(name, field)| (name.as_str().into(), self.invent(name, field, index))).collect(),
            ),
            Type::Other => Value::Nil,
        }
    }
}

/// The seed of an [`Inventor`]. Terraform doesn't keep the order of an object's attributes.
pub(crate) fn seed_of(object: &Value) -> String {
    let known: BTreeMap<&str, Vec<&str>> =
        fields(object).map(|(name, value)| (name, crate::values::texts(value))).collect();
    known.into_values().flatten().collect::<Vec<_>>().join(" ")
}

#[cfg(test)]
mod tests {
    use drydock_stand_ins::is_placeholder;
    use serde_json::json;

    use super::*;
    use crate::values::{sample, texts};

    fn pool() -> BTreeMap<String, Type> {
        let endpoint = json!(["list", ["object", { "address": "string", "port": "number" }]]);
        let json = json!(["object", {
            "arn": "string", "name": "string", "endpoints": endpoint, "tokens": ["set", "string"], "tags": ["map", "string"],
            "is_on": "bool", "anything": "dynamic",
        }]);
        match Type::parse(&json) {
            Type::Object(types) => types,
            other => panic!("{other:?}"),
        }
    }

    fn completed(planned: &Json) -> Value {
        let mut planned = sample(planned);
        let seed = seed_of(&planned);
        Inventor { region: "eu-west-1", account: "111122223333", type_name: "aws_pool", seed }
            .complete(&mut planned, &pool());
        planned
    }

    #[test]
    fn unknown_values_get_their_types_and_known_values_stay() {
        let state = completed(&json!({
            "arn": "?", "name": "a", "endpoints": "?", "tokens": "?", "tags": { "Team": "?" }, "is_on": "?", "anything": "?",
        }));
        assert!(state["arn"].as_str().is_some_and(|arn| arn.starts_with("arn:aws:") && is_placeholder(arn)), "{state}");
        assert_eq!(BTreeSet::from_iter(texts(&state["tokens"])).len(), 3);
        assert!(state["endpoints"][0]["address"].is_str() && state["tags"]["Team"].is_str(), "{state}");
        let rest = [&state["name"], &state["endpoints"][0]["port"], &state["is_on"], &state["anything"]];
        assert_eq!(rest, [&"a".into(), &1.into(), &false.into(), &Value::Nil]);

        let state = completed(&json!({ "endpoints": [{ "address": "?", "port": 443 }] }));
        assert!(state["endpoints"][0]["address"].is_str() && state["endpoints"][0]["port"] == 443.into(), "{state}");
    }

    #[test]
    fn a_resource_gets_the_same_attributes_again_and_others_than_its_neighbour() {
        let arn = |name: &str| completed(&json!({ "arn": "?", "name": name }))["arn"].clone();
        assert_eq!(arn("a"), arn("a"));
        assert_ne!(arn("a"), arn("b"));
    }

    #[test]
    fn a_value_is_converted_to_its_attributes_type() {
        let given = json!({
            "name": { "a": 1 }, "endpoints": { "port": "80", "other": 1 }, "tokens": ["a", 2], "tags": { "a": "b" }, "is_on": "true",
            "anything": 1,
        });
        let expected = json!({
            "anything": null, "arn": null, "endpoints": [{ "address": null, "port": 80 }], "is_on": true, "name": "{\"a\":1}",
            "tags": { "a": "b" }, "tokens": ["a", "2"],
        });
        assert_eq!(Type::Object(pool()).convert(&given), sample(&expected));
        assert_eq!([Type::Number.convert(&json!(2)), Type::Bool.convert(&json!(true))], [2.into(), true.into()]);
    }

    #[test]
    fn a_type_shapes_only_the_needs_that_have_no_shape() {
        let need = |shape| Need { names: vec!["ids".to_owned()], shape };
        let list = need(Shape::List { item: Box::new(need(Shape::Text)), length_min: 1 });
        assert_eq!(pool()["tokens"].shaping(need(Shape::Any)), list);
        let document = need(Shape::Json(Box::default()));
        assert_eq!(Type::Text.shaping(document.clone()), document);
    }
}

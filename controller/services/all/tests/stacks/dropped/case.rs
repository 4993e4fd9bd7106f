//! The resources to try, and the values of their properties. cases.yaml explains its own format.

use std::collections::BTreeSet;

use drydock_cloudformation::to_json;
use drydock_kit::resources::{entries, items, text};
use serde_json::{Map, Value, json};

use crate::stacks::every_type::schema;

pub(super) struct Fixtures {
    /// Those of every-type.yaml in its first version, with the changes and additions of cases.yaml.
    resources: Value,
    pub(super) file: Value,
}

pub(super) struct Case<'a> {
    pub(super) fixtures: &'a Fixtures,
    pub(super) name: &'a str,
    pub(super) type_name: String,
    pub(super) properties: Value,
    schema: Value,
}

fn is_function(value: &Value) -> bool {
    entries(value).any(|(name, _)| name == "Ref" || name.starts_with("Fn::"))
}

/// Takes the second branch of each `Fn::If`, and leaves out the fields without a value.
fn first_version(value: &Value) -> Value {
    match value {
        Value::Object(fields) if fields.contains_key("Fn::If") => first_version(&value["Fn::If"][2]),
        Value::Object(_) if value["Ref"] == "AWS::NoValue" => Value::Null,
        Value::Object(fields) => fields
            .iter()
            .map(|(name, field)| (name, first_version(field)))
            .filter(|(_, field)| !field.is_null())
            .collect(),
        Value::Array(all) => all.iter().map(first_version).collect(),
        scalar => scalar.clone(),
    }
}

/// The names of the resources and the parameters that a value refers to.
fn references(value: &Value) -> Vec<String> {
    let name = |reference: &str| reference.split(['.', '}']).next().unwrap().to_owned();
    let in_field = |(key, field): (&String, &Value)| match key.as_str() {
        "Ref" | "DependsOn" | "Fn::GetAtt" => vec![name(&text(field.get(0).unwrap_or(field)))],
        "Fn::Sub" => text(field).split("${").skip(1).map(name).collect(),
        _ => references(field),
    };
    entries(value).flat_map(in_field).chain(items(value).iter().flat_map(references)).collect()
}

impl Fixtures {
    pub(super) fn load() -> Self {
        let path = concat!(env!("CARGO_MANIFEST_DIR"), "/tests/stacks/dropped/cases.yaml");
        let file = to_json(&std::fs::read_to_string(path).unwrap()).unwrap();
        let mut resources =
            to_json(include_str!("../../../../../../tests/templates/every-type.yaml")).unwrap()["Resources"].take();
        for (name, case) in entries(&file["Cases"]) {
            let mut resource = resources[case["Like"].as_str().unwrap_or(name)].clone();
            assert!(resource.is_object(), "every-type.yaml lacks the resource of the case {name}");
            for (property, value) in entries(&case["With"]) {
                resource["Properties"][property] = value.clone();
            }
            resources[name] = resource;
        }
        Self { resources: first_version(&resources), file }
    }

    pub(super) fn names(&self) -> Vec<&str> {
        let names = entries(&self.resources).map(|(name, _)| name.as_str());
        names.filter(|name| !items(&self.file["Skipped"]).contains(&json!(name))).collect()
    }

    pub(super) fn case<'a>(&'a self, name: &'a str) -> Case<'a> {
        let resource = &self.resources[name];
        let type_name = text(&resource["Type"]);
        let properties = resource.get("Properties").cloned().unwrap_or_else(|| json!({}));
        Case { fixtures: self, name, schema: schema(&type_name), type_name, properties }
    }
}

impl Case<'_> {
    /// A section of the case in cases.yaml.
    pub(super) fn section(&self, name: &str) -> &Value {
        &self.fixtures.file["Cases"][self.name][name]
    }

    /// The paths that are known to differ.
    pub(super) fn exceptions(&self) -> BTreeSet<String> {
        ["KeptByAws", "Gaps"].iter().flat_map(|section| items(self.section(section))).map(text).collect()
    }

    /// A template with all that the case refers to, and with the resource itself if it has `properties`.
    pub(super) fn template(&self, properties: Option<&Value>) -> Value {
        let all = &self.fixtures.resources;
        let mut resources = Map::new();
        // A stack can't be empty.
        let mut wanted =
            [references(&all[self.name]), references(self.section("Values")), vec!["Handle".to_owned()]].concat();
        while let Some(name) = wanted.pop() {
            if all.get(&name).is_some() && resources.insert(name.clone(), all[&name].clone()).is_none() {
                wanted.extend(references(&all[&name]));
            }
        }
        if let Some(properties) = properties {
            resources.insert(self.name.to_owned(), json!({ "Type": self.type_name, "Properties": properties }));
        }
        json!({ "Parameters": self.fixtures.file["Parameters"], "Resources": resources })
    }

    pub(super) fn is_required(&self, property: &str) -> bool {
        items(&self.schema["properties"]["!"]).contains(&json!(property))
    }

    /// The properties to try. A variant of another case tries only those that it has values for.
    pub(super) fn updatable(&self) -> Vec<&String> {
        let all = if self.section("Like").is_null() { &self.schema["properties"] } else { self.section("Values") };
        let names = entries(all).map(|(name, _)| name);
        names.filter(|name| *name != "!" && !items(&self.schema["create_only"]).contains(&json!(name))).collect()
    }

    /// The values to try for a property, in order.
    pub(super) fn values(&self, property: &str) -> Vec<Value> {
        let shape = &self.schema["properties"][property];
        if let Some(value) = self.section("Values").get(property).or_else(|| self.properties.get(property)) {
            return vec![value.clone()];
        }
        match shape.as_str() {
            None if self.schema["tags"] == property && shape.is_array() => {
                vec![json!([{ "Key": "team", "Value": "shop" }])]
            }
            _ if self.schema["tags"] == property => vec![json!({ "team": "shop" })],
            Some("b") => vec![json!(true), json!(false)],
            Some("i" | "n") => vec![json!(7), json!(120), json!(4_000)],
            Some("s") => vec![json!("other")],
            _ => Vec::new(),
        }
    }

    /// The JSON pointers of a property and of its structures' fields, as far as they are optional.
    pub(super) fn optional_fields(&self, property: &str, value: &Value) -> Vec<String> {
        self.fields_of(&self.schema["properties"], &json!({ property: value }), "")
    }

    fn fields_of(&self, shape: &Value, value: &Value, pointer: &str) -> Vec<String> {
        let definition = shape.as_str().and_then(|name| name.strip_prefix('#'));
        let shape = definition.map_or(shape, |name| &self.schema["definitions"][name]);
        let mut pointers = Vec::new();
        for (name, field) in entries(value).filter(|_| shape.is_object() && !is_function(value)) {
            let own = format!("{pointer}/{name}");
            pointers.extend(self.fields_of(&shape[name], field, &own));
            pointers.extend((!items(&shape["!"]).contains(&json!(name))).then_some(own));
        }
        pointers
    }
}

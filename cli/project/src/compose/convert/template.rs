//! A CloudFormation template whose resources are grouped for its readers.

use std::collections::BTreeMap;

use drydock_client::failure::Failure;
use serde_json::{Map, Value, json};

use super::yaml;

/// CloudFormation's limit. A project that needs more is refused.
const RESOURCES_MAX: usize = 500;

/// A group of resources. They are printed in this order.
#[derive(Debug, Clone, PartialEq, Eq, PartialOrd, Ord)]
pub(super) enum Section {
    Service(String),
    Ports,
    Volumes,
    Secrets,
    Cluster,
    Network,
}

impl Section {
    fn heading(&self) -> String {
        match self {
            Self::Service(name) => format!("The service {name}"),
            Self::Ports => "Published ports".to_owned(),
            Self::Volumes => "Named volumes, which are folders of one file system".to_owned(),
            Self::Secrets => "Secrets".to_owned(),
            Self::Cluster => "The cluster, its logs and its roles".to_owned(),
            Self::Network => "The network. Its search domain lets tasks use the services' short names".to_owned(),
        }
    }
}

#[derive(Debug, Default)]
pub(in crate::compose) struct Template {
    description: String,
    pub(super) parameters: Map<String, Value>,
    pub(super) outputs: Map<String, Value>,
    sections: BTreeMap<Section, Vec<(String, Value)>>,
    /// The name and the role that each logical id was given to.
    owners: BTreeMap<String, (String, &'static str)>,
}

impl Template {
    pub(super) fn new(description: String) -> Self {
        Self { description, ..Self::default() }
    }

    /// The logical id for one role of a Compose name, such as `WebAppService`. Names that differ only in punctuation get numbers.
    pub(super) fn id(&mut self, name: &str, role: &'static str) -> String {
        let words = name.split(|letter: char| !letter.is_ascii_alphanumeric()).filter(|word| !word.is_empty());
        let stem: String = words.map(|word| word[..1].to_ascii_uppercase() + &word[1..]).collect();
        let owner = (name.to_owned(), role);
        let mut id = format!("{stem}{role}");
        let mut number = 1;
        while *self.owners.entry(id.clone()).or_insert_with(|| owner.clone()) != owner {
            number += 1;
            id = format!("{stem}{role}{number}");
        }
        id
    }

    /// Adds a resource unless it exists, and returns it. The type is written without `AWS::`.
    pub(super) fn add(&mut self, section: Section, id: &str, kind: &str, properties: Value) -> &mut Value {
        let resources = self.sections.entry(section).or_default();
        let index = resources.iter().position(|(known, _)| known == id).unwrap_or(resources.len());
        if index == resources.len() {
            let mut resource = json!({ "Type": format!("AWS::{kind}") });
            resource["Properties"] = properties;
            prune(&mut resource);
            resources.push((id.to_owned(), resource));
        }
        &mut resources[index].1
    }

    pub(super) fn check_limits(&self) -> Result<(), Failure> {
        let count: usize = self.sections.values().map(Vec::len).sum();
        if count > RESOURCES_MAX {
            return Err(Failure::Usage(format!(
                "the project needs {count} resources, but a stack can have {RESOURCES_MAX}: select fewer services with profiles"
            )));
        }
        Ok(())
    }

    fn head(&self) -> Value {
        let mut head = json!({
            "AWSTemplateFormatVersion": "2010-09-09",
            "Description": self.description,
            "Parameters": self.parameters,
        });
        prune(&mut head);
        head
    }

    pub(in crate::compose) fn json(&self) -> Value {
        let mut document = self.head();
        document["Resources"] = self.sections.values().flatten().cloned().collect();
        if !self.outputs.is_empty() {
            document["Outputs"] = self.outputs.clone().into();
        }
        document
    }

    pub(in crate::compose) fn yaml(&self) -> String {
        let mut text = yaml::block(&self.head(), 0) + "\nResources:";
        for (section, resources) in &self.sections {
            text += &format!("\n  # {}.", section.heading());
            for (id, resource) in resources {
                text.push('\n');
                text += &yaml::block(&json!({ id: resource }), 2);
            }
        }
        if !self.outputs.is_empty() {
            text.push('\n');
            text += &yaml::block(&json!({ "Outputs": self.outputs }), 0);
        }
        text
    }
}

/// Removes the properties that are null or have no items, so that callers can list optional properties unconditionally.
fn prune(value: &mut Value) {
    match value {
        Value::Array(items) => items.iter_mut().for_each(prune),
        Value::Object(entries) => entries.retain(|_, entry| {
            prune(entry);
            !entry.is_null() && *entry != json!([]) && *entry != json!({})
        }),
        _ => {}
    }
}

pub(super) fn reference(id: &str) -> Value {
    json!({ "Ref": id })
}

pub(super) fn attribute(id: &str, name: &str) -> Value {
    json!({ "Fn::GetAtt": [id, name] })
}

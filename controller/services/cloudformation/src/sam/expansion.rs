//! The state of one run of the transform: the resources so far, and what resources leave for those that are expanded later.

use std::cell::Cell;
use std::collections::{BTreeMap, BTreeSet};

use drydock_kit::Origin::Aws;
use drydock_kit::resources::{entries, text};
use drydock_kit::table::Members;
use serde_json::{Value, json};

use super::api::Route;
use super::api::usage_plans::PlanUser;
use super::values::{
    check_fields, children, compact, copied, is_alphanumeric, is_on, is_set, lacks, require, tag_list,
};
use super::{Surroundings, references};
use crate::placeholder;
use crate::template::Problem;
use crate::template::functions::size;

/// The bytes that the transform may copy and produce. A template that needs more is refused.
const BYTES_MAX: usize = 16 * 1_024 * 1_024;
/// The most conditions that `Fn::Or` takes.
const OPERANDS_MAX: usize = 10;
/// Every generated resource gets these attributes from its source.
const INHERITED: &str = "Condition DeletionPolicy UpdateReplacePolicy";
const ALL_ATTRIBUTES: &str = "Condition DeletionPolicy UpdateReplacePolicy DependsOn Metadata UpdatePolicy";
/// The types that `PropagateTags` reaches.
const TAGGED: [&str; 11] = [
    "ApiGateway::ApiKey",
    "ApiGateway::DomainName",
    "ApiGateway::RestApi",
    "ApiGateway::Stage",
    "ApiGateway::UsagePlan",
    "IAM::Role",
    "IoT::TopicRule",
    "Lambda::Function",
    "SNS::Topic",
    "SQS::Queue",
    "StepFunctions::StateMachine",
];

/// A serverless resource.
#[derive(Clone)]
pub(super) struct Source {
    pub(super) id: String,
    /// The resource of the original template that gets the blame. It differs for implicit APIs and embedded connectors.
    pub(super) origin: String,
    /// `Type`, `Condition` and so on.
    pub(super) attributes: Value,
    pub(super) properties: Value,
}

impl Source {
    pub(super) fn new(id: &str, origin: &str, resource: &Value) -> Self {
        let own = json!({ "Type": resource["Type"], "IgnoreGlobals": resource["IgnoreGlobals"] });
        Self {
            id: id.to_owned(),
            origin: origin.to_owned(),
            attributes: copied(resource, ALL_ATTRIBUTES, own),
            properties: resource["Properties"].clone(),
        }
    }

    pub(super) fn blame(&self, problem: Problem) -> Problem {
        blame(&self.id, &self.origin, problem)
    }

    pub(super) fn check(&self, lists: &[&str]) -> Result<(), Problem> {
        check_fields(&self.properties, &text(&self.attributes["Type"]), lists)
    }

    pub(super) fn condition(&self) -> Option<&str> {
        self.attributes["Condition"].as_str()
    }

    /// The user's tags, after the one with which SAM marks its resources.
    pub(super) fn tags(&self, mark: &str) -> Result<Vec<Value>, Problem> {
        let tags = &self.properties["Tags"];
        require(
            tags.get(mark).is_none(),
            Aws,
            &format!("{mark} is a reserved Tag key name and cannot be set on your resource."),
        )?;
        Ok([vec![json!({ "Key": mark, "Value": "SAM" })], tag_list(tags)].concat())
    }

    pub(super) fn propagated_tags(&self) -> Option<&Value> {
        Some(&self.properties["Tags"]).filter(|tags| is_set(tags) && is_on(&self.properties["PropagateTags"]))
    }

    /// The part of the source that matters to a resource which it shares with others.
    pub(super) fn share(&self) -> Self {
        Self {
            id: self.id.clone(),
            origin: self.origin.clone(),
            attributes: copied(&self.attributes, INHERITED, Value::Null),
            properties: copied(&self.properties, "Tags PropagateTags", Value::Null),
        }
    }
}

/// Names the resource that has a mistake, unless another one has the blame already.
pub(super) fn blame(id: &str, origin: &str, mut problem: Problem) -> Problem {
    if problem.path.first().is_some_and(|section| section == "Resources") {
        return problem;
    }
    problem.text = format!("Resource with id [{id}] is invalid. {}", problem.text);
    problem.within(origin).within("Resources")
}

pub(super) struct Expansion<'a> {
    pub(super) original: &'a Value,
    pub(super) surroundings: &'a Surroundings,
    pub(super) resources: Members,
    /// The conditions that the transform adds.
    pub(super) conditions: Members,
    pub(super) origins: BTreeMap<String, String>,
    /// The logical ids behind names such as `Function.Alias`, and behind the names of layers.
    pub(super) aliases: BTreeMap<String, String>,
    /// By the logical ids of their APIs.
    pub(super) routes: BTreeMap<String, Vec<Route>>,
    /// The functions with a deployment preference, and whether each needs the shared role.
    pub(super) deployed: Vec<(Source, bool)>,
    /// The APIs of the shared usage plan.
    pub(super) plan_users: Vec<PlanUser>,
    spent: Cell<usize>,
}

impl<'a> Expansion<'a> {
    pub(super) fn new(original: &'a Value, surroundings: &'a Surroundings) -> Self {
        Self {
            original,
            surroundings,
            resources: entries(&original["Resources"]).map(|(id, resource)| (id.clone(), resource.clone())).collect(),
            conditions: Members::new(),
            origins: BTreeMap::new(),
            aliases: BTreeMap::new(),
            routes: BTreeMap::new(),
            deployed: Vec::new(),
            plan_users: Vec::new(),
            spent: Cell::new(0),
        }
    }

    /// Counts a value that is copied or searched once for each of many things.
    pub(super) fn spend(&self, value: &Value) -> Result<(), Problem> {
        self.spent.set(self.spent.get().saturating_add(size(value)));
        lacks(self.spent.get() > BYTES_MAX, "Drydock's transform handles at most 16 MiB of generated values.")
    }

    /// Adds a resource of the type `AWS::{kind}` that a source needs, and returns its entry in the template.
    pub(super) fn add(
        &mut self,
        source: &Source,
        id: &str,
        kind: &str,
        properties: Value,
    ) -> Result<&mut Value, Problem> {
        self.insert(source, id, kind, properties, INHERITED)
    }

    /// Like [`Self::add`], for a resource that takes the place of its source, with all attributes.
    pub(super) fn replace(
        &mut self,
        source: &Source,
        id: &str,
        kind: &str,
        properties: Value,
    ) -> Result<&mut Value, Problem> {
        self.insert(source, id, kind, properties, ALL_ATTRIBUTES)
    }

    fn insert(
        &mut self,
        source: &Source,
        id: &str,
        kind: &str,
        properties: Value,
        attributes: &str,
    ) -> Result<&mut Value, Problem> {
        require(is_alphanumeric(id), Aws, "Logical ids must be alphanumeric.")?;
        if id != source.id && self.original["Resources"].get(id).is_some() {
            return Err(Problem::new(
                Aws,
                format!(
                    "It attempts to create a new resource with id [{id}] and type \"AWS::{kind}\". A resource with that id already exists within this template."
                ),
            ));
        }
        let mut properties = compact(properties);
        if let Some(tags) = source.propagated_tags().filter(|_| TAGGED.contains(&kind)) {
            properties["Tags"] = tag_list(tags).into();
        }
        let resource =
            copied(&source.attributes, attributes, json!({ "Type": format!("AWS::{kind}"), "Properties": properties }));
        self.spend(&resource)?;
        if id != source.origin {
            self.origins.insert(id.to_owned(), source.origin.clone());
        }
        // Several APIs can generate the same domain name. The last one counts.
        self.resources.remove(id);
        Ok(self.resources.entry(id).or_insert(resource))
    }

    /// Lets the template refer to a generated resource as `SOURCE.{name}`.
    pub(super) fn publish(&mut self, source: &Source, name: &str, id: &str) {
        self.aliases.insert(format!("{}.{name}", source.id), id.to_owned());
    }

    /// A value with the known parameters filled in. SAM does this only for certain properties.
    pub(super) fn resolved(&self, value: &Value) -> Result<Value, Problem> {
        let mut copy = value.clone();
        self.resolve(&mut copy)?;
        Ok(copy)
    }

    fn resolve(&self, value: &mut Value) -> Result<(), Problem> {
        let parameters = &self.surroundings.parameters;
        if let Some(known) = value["Ref"].as_str().and_then(|name| parameters.get(name)) {
            value.clone_from(known);
            return self.spend(known);
        }
        references::rewrite_variables(value, &|name| {
            parameters.get(name).filter(|known| self.spend(known).is_ok()).map(text)
        });
        // This reports a budget that the variables have used up.
        self.spend(&Value::Null)?;
        children(value).into_iter().try_for_each(|child| self.resolve(child))
    }

    /// A property that must be a text or a parameter. A draft gets a placeholder for a parameter without a value.
    pub(super) fn resolved_text(&self, structure: &Value, name: &str) -> Result<String, Problem> {
        let value = self.resolved(&structure[name])?;
        let parameter = value["Ref"].as_str().filter(|name| self.original["Parameters"].get(name).is_some());
        match (value.as_str(), parameter) {
            (Some(text), _) => Ok(text.to_owned()),
            (None, Some(parameter)) if self.surroundings.is_draft => Ok(placeholder::of(parameter)),
            _ => Err(Problem::new(Aws, format!("'{name}' must be a string or a Ref to a template parameter"))),
        }
    }

    /// The `Bucket`, `Key` and `Version` of the object that a property names.
    pub(super) fn object(&self, structure: &Value, name: &str) -> Result<Value, Problem> {
        let given = &structure[name];
        if given.is_object() {
            let is_complete = is_set(&given["Bucket"]) && is_set(&given["Key"]);
            require(is_complete, Aws, &format!("'{name}' requires Bucket and Key properties to be specified."))?;
            return Ok(copied(given, "Bucket Key Version", Value::Null));
        }
        require(given.is_string() || given.is_null(), Aws, &format!("'{name}' must be of type dict or string."))?;
        let uri = text(given);
        if self.surroundings.is_draft && !uri.contains("://") {
            return Ok(json!({ "Bucket": placeholder::of(name), "Key": placeholder::of(&uri) }));
        }
        let (address, query) = uri.split_once('?').unwrap_or((&uri, ""));
        let version = query.split('&').find_map(|pair| pair.strip_prefix("versionId="));
        match address.strip_prefix("s3://").and_then(|rest| rest.split_once('/')) {
            Some((bucket, key)) if !bucket.is_empty() => {
                Ok(compact(json!({ "Bucket": bucket, "Key": key.trim_start_matches('/'), "Version": version })))
            }
            _ => Err(Problem::new(
                Aws,
                format!(
                    "'{name}' is not a valid S3 Uri of the form 's3://bucket/key' with optional versionId query parameter."
                ),
            )),
        }
    }

    /// Like [`Self::object`], with Lambda's field names.
    pub(super) fn archive(&self, structure: &Value, name: &str) -> Result<Value, Problem> {
        let object = self.object(structure, name)?;
        Ok(compact(json!({
            "S3Bucket": object["Bucket"],
            "S3Key": object["Key"],
            "S3ObjectVersion": object["Version"],
            "S3ObjectStorageMode": structure[name]["StorageMode"],
        })))
    }

    /// The condition under which at least one of the sources exists. If a new condition is needed, it gets this name.
    pub(super) fn any_exists(&mut self, name: &str, sources: &[&Source]) -> Option<String> {
        let distinct: BTreeSet<&str> = sources.iter().map(|source| source.condition()).collect::<Option<_>>()?;
        let mut open: Vec<String> = distinct.into_iter().map(str::to_owned).collect();
        while open.len() > 1 {
            let later_steps = (open.len() - 2) / (OPERANDS_MAX - 1);
            let step = if later_steps == 0 { name.to_owned() } else { format!("{name}{later_steps}") };
            let count = open.len().min(OPERANDS_MAX);
            let operands: Value = open.drain(..count).map(|operand| json!({ "Condition": operand })).collect();
            self.conditions.insert(step.clone(), json!({ "Fn::Or": operands }));
            open.push(step);
        }
        open.pop()
    }

    /// The source of a resource that several sources share. It exists while any of them does, and has their most cautious policies and
    /// all of their propagated tags. There is none without sources.
    pub(super) fn shared(&mut self, id: &str, condition: &str, sources: &[&Source]) -> Option<Source> {
        let policy = |name: &str| {
            let is_used = |value: &&str| sources.iter().any(|source| source.attributes[name] == *value);
            ["Retain", "Snapshot", "Delete"].into_iter().find(is_used)
        };
        let tags = sources.iter().filter_map(|source| source.propagated_tags()).flat_map(entries);
        let tags: Members = tags.map(|(key, value)| (key.clone(), value.clone())).collect();
        let properties = if tags.is_empty() { json!({}) } else { json!({ "Tags": tags, "PropagateTags": true }) };
        let resource = json!({
            "Condition": self.any_exists(condition, sources),
            "DeletionPolicy": policy("DeletionPolicy"),
            "UpdateReplacePolicy": policy("UpdateReplacePolicy"),
            "Properties": properties,
        });
        Some(Source::new(id, &sources.first()?.origin, &resource))
    }

    /// Adds the opposite of a condition under a name.
    pub(super) fn negate(&mut self, condition: &str, name: String) -> String {
        self.conditions.insert(name.clone(), json!({ "Fn::Not": [{ "Condition": condition }] }));
        name
    }
}

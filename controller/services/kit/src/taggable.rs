//! How a service declares its resources to the Resource Groups Tagging API, which lists them and changes their tags through the
//! service's own operations. Nothing here runs in `apply`, so a declaration can change without a schema.

use std::collections::BTreeMap;

use drydock_model::arn::partition;
use drydock_policy::Arn;
use serde_json::{Value, json};

use crate::proto::state::RecordedResource;
use crate::table::{GLOBAL_REGION, Table};
use crate::{Query, Scope, Tagged};

/// The resources that one pair of operations tags.
#[derive(Clone, Copy)]
pub struct Taggable {
    /// The service's name in ARNs.
    pub service: &'static str,
    /// How the last part of their ARNs starts, such as `role/`. The longest prefix that fits an ARN wins.
    pub prefix: &'static str,
    /// The package of the operations.
    pub package: &'static str,
    /// How the resources are listed.
    pub resources: Resources,
    /// How their tags are changed.
    pub writes: Writes,
    /// How the writes name a resource and its tags.
    pub notation: Notation,
    /// Builds the request of a write.
    pub request: fn(&Retagging<'_>) -> Value,
    /// The ARNs may lack the region or the account.
    pub has_short_arns: bool,
    /// Controllers keep the resources of all regions in their own region.
    pub is_kept_at_home: bool,
}

/// Where the tagged resources of a region come from.
#[derive(Clone, Copy)]
pub enum Resources {
    /// The rows of a table that have an ARN. The function finds the resource type in the last part of the ARN. If the ARN has no
    /// type, the name of the row's kind is used.
    Table(&'static Table, fn(&str) -> Option<String>),
    /// A function that reads the service's documents.
    Function(fn(&Query<'_>) -> Vec<Tagged>),
    /// This declaration lists nothing.
    None,
}

/// The operations that change tags.
#[derive(Clone, Copy)]
pub enum Writes {
    /// The first operation adds tags, and the second removes tags.
    Pair(&'static str, &'static str),
    /// The operation replaces all tags. The list must then include the resources that have no tags.
    Replace(&'static str),
}

/// The fields of the requests that change tags.
#[derive(Clone, Copy)]
pub struct Notation {
    /// The field that names the resource.
    pub resource: &'static str,
    /// The field with the tags to add.
    pub tags: &'static str,
    /// The fields of a tag; `None` if tags are a map.
    pub pair: Option<(&'static str, &'static str)>,
    /// The field with the keys to remove.
    pub keys: &'static str,
}

impl Notation {
    /// That of ECS, whose resources belong to several crates.
    pub const ECS: Self = Self { resource: "resourceArn", tags: "tags", pair: Some(("key", "value")), keys: "tagKeys" };
    /// The same for CloudWatch Logs.
    pub const LOGS: Self = Self { pair: None, ..Self::ECS };

    /// The notation of most services, with this field for the resource.
    #[must_use]
    pub const fn usual(resource: &'static str) -> Self {
        Self { resource, tags: "Tags", pair: Some(("Key", "Value")), keys: "TagKeys" }
    }
}

impl Taggable {
    /// Resources that TagResource and UntagResource find by their ARNs, in a package that has the service's name.
    #[must_use]
    pub const fn new(service: &'static str, notation: Notation) -> Self {
        Self {
            service,
            prefix: "",
            package: service,
            resources: Resources::None,
            writes: Writes::Pair("TagResource", "UntagResource"),
            notation,
            request: |retagging| retagging.request(retagging.arn),
            has_short_arns: false,
            is_kept_at_home: false,
        }
    }

    /// All kinds of a table that have an ARN, in the table's notation.
    #[must_use]
    pub const fn table(service: &'static str, table: &'static Table) -> Self {
        let tagging = &table.tagging;
        // An API starts the names of all its fields in the same case.
        let tags = if matches!(tagging.keys.as_bytes(), [b'a'..=b'z', ..]) { "tags" } else { "Tags" };
        let notation = Notation { resource: tagging.arn, tags, pair: tagging.pair, keys: tagging.keys };
        let resources = Resources::Table(table, |resource| Some(resource.split_once(['/', ':'])?.0.to_owned()));
        Self { package: table.name, resources, ..Self::new(service, notation) }
    }

    /// Sets `prefix`.
    #[must_use]
    pub const fn under(self, prefix: &'static str) -> Self {
        Self { prefix, ..self }
    }

    /// Sets `resources` to a function.
    #[must_use]
    pub const fn listed_by(self, list: fn(&Query<'_>) -> Vec<Tagged>) -> Self {
        Self { resources: Resources::Function(list), ..self }
    }

    /// Sets `writes` to a pair of operations.
    #[must_use]
    pub const fn written_by(self, add: &'static str, remove: &'static str) -> Self {
        Self { writes: Writes::Pair(add, remove), ..self }
    }

    /// Sets the field that names the resource.
    #[must_use]
    pub const fn named_in(self, resource: &'static str) -> Self {
        Self { notation: Notation { resource, ..self.notation }, ..self }
    }

    /// The requests have the name or id at the end of the ARN, instead of the ARN.
    #[must_use]
    pub const fn by_name(self) -> Self {
        Self { request: |retagging| retagging.request(retagging.name()), ..self }
    }

    /// The region's resources. Resources without tags may be among them.
    #[must_use]
    pub fn list(&self, query: &Query<'_>) -> Vec<Tagged> {
        let (table, type_in) = match self.resources {
            Resources::Table(table, type_in) => (table, type_in),
            Resources::Function(list) => return list(query),
            Resources::None => return Vec::new(),
        };
        let mut resources = Vec::new();
        for kind in table.kinds.iter().filter(|kind| !kind.arn.is_empty()) {
            for (_, row) in query.state.documents_from::<RecordedResource>(query.scope, &table.prefix(kind), "") {
                let Some(arn) = Arn::parse(&row.arn).filter(|arn| arn.resource.starts_with(self.prefix)) else {
                    continue;
                };
                let kind = format!("{}:{}", self.service, type_in(arn.resource).as_deref().unwrap_or(kind.name));
                resources.push(tagged(row.arn, &kind, row.tags));
            }
        }
        resources
    }
}

/// What happens to the tags of a resource.
#[derive(Clone, Copy)]
pub enum Change<'a> {
    /// These tags are set.
    Add(&'a BTreeMap<String, String>),
    /// The tags with these keys are removed.
    Remove(&'a [String]),
}

/// A change of one resource's tags, from which [`Taggable::request`] builds the request.
pub struct Retagging<'a> {
    /// The state and the region.
    pub query: &'a Query<'a>,
    /// The resource's ARN.
    pub arn: &'a str,
    /// The last part of the ARN, without [`Taggable::prefix`].
    pub path: &'a str,
    /// For [`Writes::Replace`], this adds all tags that the resource will have.
    pub change: Change<'a>,
    /// The declaration's notation.
    pub notation: Notation,
}

impl Retagging<'_> {
    /// The name or id at the end of the ARN.
    #[must_use]
    pub fn name(&self) -> &str {
        self.path.rsplit_once('/').map_or(self.path, |(_, name)| name)
    }

    /// The field with the tags or the keys, and its value.
    #[must_use]
    pub fn field(&self) -> (&'static str, Value) {
        let Notation { tags: tags_field, pair, keys: keys_field, .. } = self.notation;
        match (self.change, pair) {
            (Change::Add(tags), Some((key_field, value_field))) => {
                (tags_field, tags.iter().map(|(key, value)| json!({ key_field: key, value_field: value })).collect())
            }
            (Change::Add(tags), None) => (tags_field, json!(tags)),
            // Some removals have no field for keys, and take tags without values instead.
            (Change::Remove(keys), Some((key_field, _))) if keys_field == tags_field => {
                (tags_field, keys.iter().map(|key| json!({ key_field: key })).collect())
            }
            (Change::Remove(keys), _) => (keys_field, json!(keys)),
        }
    }

    /// The request that names the resource by this value.
    pub fn request(&self, resource: impl Into<Value>) -> Value {
        [(self.notation.resource, resource.into()), self.field()].into_iter().collect()
    }

    /// The request of an API that names a resource by its `ResourceType` and its id.
    #[must_use]
    pub fn request_with_type(&self, resource_type: &str, id: &str) -> Value {
        let mut request = self.request(id);
        request["ResourceType"] = resource_type.into();
        request
    }
}

/// A resource whose tags are a map. `kind` is AWS's resource type, such as `sqs:queue`.
#[must_use]
pub fn tagged(arn: String, kind: &str, tags: BTreeMap<String, String>) -> Tagged {
    Tagged { arn, kind: kind.to_owned(), tags: tags.into_iter().collect() }
}

/// The same for tags that are a list of `Key` and `Value` in JSON.
#[must_use]
pub fn tagged_in_json(arn: String, kind: &str, tags: &[Value]) -> Tagged {
    Tagged::new(arn, kind, tags.iter().filter_map(|tag| Some((tag["Key"].as_str()?, tag["Value"].as_str()?))))
}

/// Whether a region lists the resources that have no region. Drydock knows that region only for AWS's main partition.
#[must_use]
pub fn lists_global_resources(scope: &Scope) -> bool {
    scope.region == GLOBAL_REGION || partition(&scope.region) != "aws"
}

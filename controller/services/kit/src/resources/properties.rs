//! How a handler reads a resource's properties, and turns them into requests.

use std::collections::BTreeMap;

use serde_json::{Value, json};

use super::{Purpose, Run, Step};
use crate::table::Members;

/// Properties whose keys are the user's own.
const MAPS: [&str; 5] = ["DockerLabels", "DriverOpts", "HookDetails", "Labels", "Options"];
/// The names in APIs that don't follow from CloudFormation's names.
const IRREGULAR: [(&str, &str); 7] = [
    ("AwsVpcConfiguration", "awsvpcConfiguration"),
    ("ClusterSettings", "settings"),
    ("FSxWindowsFileServerVolumeConfiguration", "fsxWindowsFileServerVolumeConfiguration"),
    ("FilesystemId", "fileSystemId"),
    ("PlacementStrategies", "placementStrategy"),
    ("ProxyConfigurationProperties", "properties"),
    ("S3FilesVolumeConfiguration", "s3filesVolumeConfiguration"),
];

/// A value as text. Structures and lists become JSON, and `null` becomes an empty text.
#[must_use]
pub fn text(value: &Value) -> String {
    match value {
        Value::String(text) => text.clone(),
        Value::Null => String::new(),
        other => other.to_string(),
    }
}

/// The items of a list. Any other value has none.
#[must_use]
pub fn items(value: &Value) -> &[Value] {
    value.as_array().map_or(&[], Vec::as_slice)
}

/// The fields of a structure. Any other value has none.
pub fn entries(value: &Value) -> impl Iterator<Item = (&String, &Value)> {
    value.as_object().into_iter().flatten()
}

/// A value with the field names of ECS's API and similar APIs, which begin with a small letter.
#[must_use]
pub fn camel(value: &Value) -> Value {
    let field = |(name, value): (&String, &Value)| {
        let capitals = name.bytes().take_while(u8::is_ascii_uppercase).count();
        let (start, rest) = name.split_at(if capitals > 1 && capitals < name.len() { capitals - 1 } else { capitals });
        let irregular = IRREGULAR.iter().find(|(known, _)| known == name);
        let lower = irregular.map_or_else(|| start.to_ascii_lowercase() + rest, |(_, other)| (*other).to_owned());
        (lower, if MAPS.contains(&name.as_str()) { value.clone() } else { camel(value) })
    };
    match value {
        Value::Object(fields) => Value::Object(fields.iter().map(field).collect()),
        Value::Array(all) => all.iter().map(camel).collect(),
        other => other.clone(),
    }
}

fn tags_in(value: &Value) -> BTreeMap<String, String> {
    let listed = items(value).iter().map(|tag| (text(&tag["Key"]), text(&tag["Value"])));
    listed.chain(entries(value).map(|(key, value)| (key.clone(), text(value)))).collect()
}

impl<'a> Run<'a> {
    /// A property, or `null`.
    #[must_use]
    pub fn get(&self, property: &str) -> &'a Value {
        self.report.borrow_mut().used.insert(property.to_owned());
        &self.properties[property]
    }

    /// A property, or a default.
    pub fn or(&self, property: &str, default: impl Into<Value>) -> Value {
        Some(self.get(property).clone()).filter(|value| !value.is_null()).unwrap_or_else(|| default.into())
    }

    /// Whether a property is given.
    #[must_use]
    pub fn has(&self, property: &str) -> bool {
        !self.get(property).is_null()
    }

    /// Whether any of these properties, separated by spaces, was added, changed or removed.
    #[must_use]
    pub fn changed(&self, properties: &str) -> bool {
        let differs =
            |name: &&str| *self.get(name) != self.before[name] || (self.purpose == Purpose::Repair && self.has(name));
        properties.split_whitespace().filter(differs).count() > 0
    }

    /// Whether an update has changed any of these properties.
    #[must_use]
    pub fn updated(&self, properties: &str) -> bool {
        !self.is_new() && self.changed(properties)
    }

    /// The items that a list has gained.
    #[must_use]
    pub fn added(&self, property: &str) -> Vec<&'a Value> {
        let is_new = |item: &&Value| self.purpose == Purpose::Repair || !items(&self.before[property]).contains(item);
        items(self.get(property)).iter().filter(is_new).collect()
    }

    /// The items that a list has lost.
    #[must_use]
    pub fn removed(&self, property: &str) -> Vec<&'a Value> {
        items(&self.before[property]).iter().filter(|item| !items(self.get(property)).contains(item)).collect()
    }

    /// Builds a request from `fixed` and from the properties in `fields`, which are separated by spaces. Absent properties are left out.
    ///
    /// `A>B` gives the property `A` the name `B`. A final `#` converts text to a number, and a final `$` converts any value to text. `*`
    /// stands for all properties that the handler hasn't looked at, except for the tags.
    #[must_use]
    pub fn request(&self, fields: &str, fixed: Value) -> Value {
        self.select(fields, fixed, |_| true)
    }

    /// Like [`Self::request`], with only the properties that have changed.
    #[must_use]
    pub fn changes(&self, fields: &str, fixed: Value) -> Value {
        self.select(fields, fixed, |property| self.changed(property))
    }

    fn select(&self, fields: &str, fixed: Value, is_wanted: impl Fn(&str) -> bool) -> Value {
        let mut request = if let Value::Object(fields) = fixed { fields } else { Members::new() };
        request.retain(|_, value| !value.is_null());
        let mut copy = |word: &str| {
            let bare = word.trim_end_matches(['#', '$']);
            let (property, field) = bare.split_once('>').unwrap_or((bare, bare));
            let value = match (self.get(property), word.strip_prefix(bare)) {
                (value, _) if value.is_null() || !is_wanted(property) => return,
                (value, Some("#")) => text(value).parse().map_or_else(|_| value.clone(), Value::Number),
                (value, Some("$")) => text(value).into(),
                (value, _) => value.clone(),
            };
            request.insert(field.to_owned(), value);
        };
        fields.split_whitespace().filter(|word| *word != "*").for_each(&mut copy);
        if fields.contains('*') {
            let (used, all) =
                (self.report.borrow().used.clone(), self.properties.as_object().into_iter().flat_map(Members::keys));
            all.filter(|name| !used.contains(*name) && *name != self.tag_property && *name != self.name_property)
                .for_each(|name| copy(name));
        }
        request.into()
    }

    /// The resource's tags, including those of the stack.
    #[must_use]
    pub fn tags(&self) -> BTreeMap<String, String> {
        tags_in(self.get(self.tag_property))
    }

    /// The tags as a list of structures with these two fields, or `null` without tags.
    #[must_use]
    pub fn tag_list(&self, [key, value]: [&str; 2]) -> Value {
        let all: Vec<Value> = self.tags().iter().map(|tag| json!({ key: tag.0, value: tag.1 })).collect();
        if all.is_empty() { Value::Null } else { all.into() }
    }

    /// The keys of the tags that an update has removed.
    #[must_use]
    pub fn removed_tags(&self) -> Vec<String> {
        let now = self.tags();
        tags_in(&self.before[self.tag_property]).into_keys().filter(|key| !now.contains_key(key)).collect()
    }

    /// Brings the tags up to date. `tag` and `untag` are an operation and its field for the tags or their keys. `pair` names the fields
    /// of a tag, unless the tags are a map.
    ///
    /// # Errors
    /// See [`Self::call`].
    pub fn retag(&self, resource: &Value, tag: [&str; 2], untag: [&str; 2], pair: Option<[&str; 2]>) -> Step {
        let with = |field: &str, value: Value| {
            let mut request = resource.clone();
            request[field] = value;
            request
        };
        if !self.removed_tags().is_empty() {
            self.call(untag[0], with(untag[1], self.removed_tags().into()))?;
        }
        if self.changed(self.tag_property) && !self.tags().is_empty() {
            self.call(tag[0], with(tag[1], pair.map_or_else(|| json!(self.tags()), |pair| self.tag_list(pair))))?;
        }
        Ok(())
    }

    /// [`Self::retag`] for a service whose operations and fields have the usual names.
    ///
    /// # Errors
    /// See [`Self::call`].
    pub fn retag_as_usual(&self, service: &str, resource: &Value) -> Step {
        let (tag, untag) = (format!("{service}:TagResource"), format!("{service}:UntagResource"));
        self.retag(resource, [&tag, "Tags"], [&untag, "TagKeys"], Some(["Key", "Value"]))
    }
}

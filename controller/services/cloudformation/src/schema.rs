//! AWS's schemas of resource types: which properties exist, which types they have, and which of them replace a resource.
//!
//! Each line of `schemas.txt` has a type's name and its [`Schema`] in JSON. A shape is `s`, `i`, `n` or `b` for text, integers, numbers
//! and booleans, `*` for anything, `#NAME` for a definition, a list with the shape of the items, or a structure. In a structure, `!` lists
//! the required fields, and `*` is the shape of a map's values.

use std::collections::BTreeMap;
use std::sync::{LazyLock, OnceLock};

use drydock_kit::Origin::{self, Aws, Gap};
use drydock_kit::resources::{ResourceType, items, text};
use drydock_kit::table::Members;
use serde::Deserialize;
use serde_json::{Value, json};

use crate::dry::Misfit;
use crate::spelling;
use crate::template::Problem;
use crate::template::functions::function;

/// Further unknown properties of one resource aren't reported.
const UNKNOWN_PROPERTIES_MAX: usize = 20;
/// The starts of the types that take live traffic, and parts of the names of their properties that control access, in lower case.
const SERVING_TYPES: [&str; 4] =
    ["AWS::ApiGateway", "AWS::ElastiCache::", "AWS::ElasticLoadBalancingV2::Listener", "AWS::Lambda::Url"];
const GUARD_WORDS: [&str; 8] =
    ["apikey", "audience", "auth", "disableexecuteapi", "jwt", "policy", "scope", "usergroup"];

#[derive(Deserialize)]
pub(crate) struct Schema {
    properties: Value,
    definitions: Members,
    create_only: Vec<String>,
    attributes: Vec<String>,
    /// The property with the tags, or an empty text.
    pub(crate) tags: String,
}

/// A schema's text, which is parsed when it is first needed.
type Line = (&'static str, OnceLock<Option<Schema>>);

static LINES: LazyLock<BTreeMap<&str, Line>> = LazyLock::new(|| {
    let lines = include_str!("schemas.txt").lines().filter_map(|line| line.split_once(' '));
    lines.map(|(name, json)| (name, (json, OnceLock::new()))).collect()
});
/// Custom resources take any properties.
static ANYTHING: LazyLock<Schema> = LazyLock::new(|| Schema {
    properties: "*".into(),
    definitions: Members::new(),
    create_only: Vec::new(),
    attributes: Vec::new(),
    tags: String::new(),
});

impl Schema {
    pub(crate) fn of(name: &str) -> &'static Self {
        let found = LINES
            .get(name)
            .filter(|_| name != crate::types::custom::GENERIC)
            .and_then(|(json, schema)| schema.get_or_init(|| serde_json::from_str(json).ok()).as_ref());
        found.unwrap_or(&ANYTHING)
    }

    pub(crate) fn has_attribute(&self, name: &str) -> bool {
        self.properties == "*"
            || self.attributes.iter().any(|known| known == name)
            || self.properties.get(name).is_some()
    }

    /// Whether a change of one property needs a new resource.
    pub(crate) fn replaces(&self, kind: &ResourceType, property: &str, before: &Value, after: &Value) -> bool {
        let paths = self.create_only.iter().map(String::as_str).chain(kind.replaced_by.split_whitespace());
        paths.filter(|path| path.split('/').next() == Some(property)).any(|path| {
            let pointer = format!("/{path}");
            before.pointer(&pointer) != after.pointer(&pointer) || function(&after[property]).is_some()
        })
    }

    /// Adds a stack's tags to a resource's properties. The resource's own tags take precedence.
    pub(crate) fn add_tags(&self, properties: &mut Value, tags: &[Value]) {
        if self.tags.is_empty()
            || tags.is_empty()
            || !properties.is_object()
            || function(&properties[&self.tags]).is_some()
        {
            return;
        }
        let (own, is_list) = (&mut properties[&self.tags], self.properties[&self.tags].is_array());
        if own.is_null() {
            *own = if is_list { json!([]) } else { json!({}) };
        }
        let needs_flag = self.definitions.values().any(|shape| shape.get("PropagateAtLaunch").is_some());
        for tag in tags {
            match own {
                Value::Array(all) if all.iter().any(|known| known["Key"] == tag["Key"]) => {}
                Value::Array(all) if needs_flag => {
                    all.push(json!({ "Key": tag["Key"], "Value": tag["Value"], "PropagateAtLaunch": true }))
                }
                Value::Array(all) => all.push(tag.clone()),
                Value::Object(all) => drop(all.entry(text(&tag["Key"])).or_insert_with(|| tag["Value"].clone())),
                _ => {}
            }
        }
    }

    /// Converts properties to the types of the schema. Functions are left as they are, and unknown properties are left out.
    pub(crate) fn convert(&self, properties: &Value) -> Result<Value, Problem> {
        self.fit(properties).map_err(|misfit| Problem {
            origin: misfit.origin(),
            text: misfit.expected.complaint().to_owned(),
            path: misfit.path,
        })
    }

    pub(crate) fn fit(&self, properties: &Value) -> Result<Value, Misfit> {
        self.to_shape(&self.properties, properties)
    }

    pub(crate) fn fit_property(&self, name: &str, value: &Value) -> Option<Value> {
        self.to_shape(self.properties.get(name)?, value).ok()
    }

    fn to_shape(&self, shape: &Value, value: &Value) -> Result<Value, Misfit> {
        let is_scalar = !value.is_array() && !value.is_object();
        match (shape, value) {
            _ if function(value).is_some() => Ok(value.clone()),
            (Value::Array(shapes), Value::Array(all)) => {
                let item = |(at, item)| self.to_shape(&shapes[0], item).map_err(|misfit| misfit.within(at));
                all.iter().enumerate().map(item).collect()
            }
            (Value::Array(_), _) => Err(Misfit::new(Expected::List)),
            (Value::Object(shapes), Value::Object(fields)) => self.to_structure(shapes, fields),
            (Value::Object(_), _) => Err(Misfit::new(Expected::Structure)),
            _ => match shape.as_str().unwrap_or_default() {
                "s" if is_scalar => Ok(text(value).into()),
                "s" => Err(Misfit::new(Expected::Text)),
                "i" => text(value).trim().parse::<i64>().map(Value::from).map_err(|_| Misfit::new(Expected::Integer)),
                "n" => text(value).trim().parse().map(Value::Number).map_err(|_| Misfit::new(Expected::Number)),
                "b" => text(value)
                    .to_ascii_lowercase()
                    .parse()
                    .map(Value::Bool)
                    .map_err(|_| Misfit::new(Expected::Boolean)),
                other => match other.strip_prefix('#').and_then(|name| self.definitions.get(name)) {
                    Some(shape) => self.to_shape(shape, value),
                    None if value.get("Statement").is_some() => Ok(with_numbers_as_text(value)),
                    None => Ok(value.clone()),
                },
            },
        }
    }

    fn to_structure(&self, shapes: &Members, fields: &Members) -> Result<Value, Misfit> {
        let mut required = shapes.get("!").map(items).unwrap_or_default().iter().filter_map(Value::as_str);
        let mut converted = Members::new();
        for (given, value) in fields {
            let name = name_in_other_case(shapes, fields, given).unwrap_or(given);
            if let Some(shape) = field_shape(shapes, name) {
                converted.insert(name.to_owned(), self.to_shape(shape, value).map_err(|misfit| misfit.within(given))?);
            }
        }
        match required.find(|name| !converted.contains_key(*name)) {
            Some(name) => Err(Misfit::new(Expected::Something).within(name)),
            None => Ok(converted.into()),
        }
    }

    /// The properties, at any depth, that the schema doesn't have.
    pub(crate) fn unknown_properties(&self, properties: &Value) -> Vec<UnknownProperty> {
        let mut found = Vec::new();
        self.find_unknown(&self.properties, properties, &[], &Members::new(), &mut found);
        found
    }

    fn resolved<'a>(&'a self, shape: &'a Value) -> &'a Value {
        shape.as_str().and_then(|name| self.definitions.get(name.strip_prefix('#')?)).unwrap_or(shape)
    }

    /// The list among `siblings` whose items must have exactly these fields.
    fn list_of<'a>(&self, siblings: &'a Members, fields: &Members) -> Option<&'a String> {
        let takes_fields = |shape: &Value| {
            let required = items(&self.resolved(&self.resolved(shape)[0])["!"]);
            required.len() == fields.len() && required.iter().all(|name| fields.contains_key(&text(name)))
        };
        siblings.iter().find_map(|(name, shape)| takes_fields(shape).then_some(name))
    }

    /// `siblings` has the shapes of the structure around the value.
    fn find_unknown(
        &self,
        shape: &Value,
        value: &Value,
        path: &[String],
        siblings: &Members,
        found: &mut Vec<UnknownProperty>,
    ) {
        let below = |step: String| path.iter().cloned().chain([step]).collect::<Vec<_>>();
        match (self.resolved(shape), value) {
            _ if function(value).is_some() => {}
            (Value::Array(shapes), Value::Array(list)) => {
                for (index, item) in list.iter().enumerate() {
                    self.find_unknown(&shapes[0], item, &below(index.to_string()), siblings, found);
                }
            }
            (Value::Object(shapes), Value::Object(fields)) => {
                for (given, field) in fields {
                    let path = below(given.clone());
                    if field_shape(shapes, given).is_none() && found.len() < UNKNOWN_PROPERTIES_MAX {
                        let likeness = match (Likeness::of(shapes, fields, given), self.list_of(siblings, fields)) {
                            // A single new field says too little about where the structure belongs.
                            (Likeness::Unlike, Some(list)) if fields.len() > 1 => Likeness::ItemOf(list.clone()),
                            (likeness, _) => likeness,
                        };
                        found.push(UnknownProperty { path: path.clone(), likeness });
                    }
                    if let Some(shape) = field_shape(shapes, name_in_other_case(shapes, fields, given).unwrap_or(given))
                    {
                        self.find_unknown(shape, field, &path, shapes, found);
                    }
                }
            }
            _ => {}
        }
    }
}

/// CloudFormation passes a policy's numbers on as text, so an account's id or a `Sid` needs no quotes. A condition takes both forms.
fn with_numbers_as_text(policy: &Value) -> Value {
    let field = |(name, value): (&String, &Value)| {
        (name.clone(), if name == "Condition" { value.clone() } else { with_numbers_as_text(value) })
    };
    match policy {
        _ if function(policy).is_some() => policy.clone(),
        Value::Number(number) => number.to_string().into(),
        Value::Array(list) => list.iter().map(with_numbers_as_text).collect(),
        Value::Object(fields) => Value::Object(fields.iter().map(field).collect()),
        _ => policy.clone(),
    }
}

fn field_shape<'a>(shapes: &'a Members, name: &str) -> Option<&'a Value> {
    shapes.get(name).filter(|_| name != "!").or_else(|| shapes.get("*"))
}

/// The names of the schema that a structure doesn't use.
fn unused_names<'a>(shapes: &'a Members, fields: &Members) -> impl Iterator<Item = &'a str> {
    shapes.keys().map(String::as_str).filter(|name| !fields.contains_key(*name))
}

fn name_in_other_case<'a>(shapes: &'a Members, fields: &Members, given: &str) -> Option<&'a str> {
    if shapes.contains_key(given) {
        return None;
    }
    unused_names(shapes, fields).find(|name| name.eq_ignore_ascii_case(given))
}

/// A property that isn't in the schema of its type.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct UnknownProperty {
    /// The keys and indices that lead to it.
    pub path: Vec<String>,
    /// What it resembles.
    pub likeness: Likeness,
}

/// How an unknown property resembles a known one.
#[derive(Debug, Clone, PartialEq, Eq)]
pub enum Likeness {
    /// Only its capitals differ from this name, which Drydock reads instead. Published templates have such names, as in
    /// `AwsVpcConfiguration`.
    OtherCase(String),
    /// It is one typing error away from this name.
    Misspelling(String),
    /// The structure that has it is an item of this neighbouring list, as a secret among the `Environment` is.
    ItemOf(String),
    /// It may be newer than the schema.
    Unlike,
}

impl Likeness {
    fn of(shapes: &Members, fields: &Members, given: &str) -> Self {
        if let Some(name) = name_in_other_case(shapes, fields, given) {
            return Self::OtherCase(name.to_owned());
        }
        spelling::intended(given, unused_names(shapes, fields))
            .map_or(Self::Unlike, |name| Self::Misspelling(name.to_owned()))
    }
}

impl UnknownProperty {
    /// A description for events, warnings and findings.
    #[must_use]
    pub fn sentence(&self) -> String {
        let path = self.path.join(".");
        match &self.likeness {
            Likeness::OtherCase(name) => format!("Drydock reads the property {path} as {name}."),
            Likeness::Misspelling(name) => format!("There is no property {path}. Did you mean {name}?"),
            Likeness::ItemOf(list) => format!("There is no property {path}. Its item belongs in {list}."),
            Likeness::Unlike => {
                format!("The property {path:.256} is either wrong or newer than Drydock, which leaves it out.")
            }
        }
    }

    /// The refusal of a property that may be meant to keep requests out, so that leaving it out would let them in.
    pub(crate) fn refusal_as_guard(&self, type_name: &str, logical_id: &str) -> Option<Problem> {
        let name = match &self.likeness {
            Likeness::OtherCase(_) => return None,
            Likeness::Misspelling(intended) => intended.to_ascii_lowercase(),
            Likeness::ItemOf(_) | Likeness::Unlike => self.path.last()?.to_ascii_lowercase(),
        };
        let is_guard = SERVING_TYPES.iter().any(|start| type_name.starts_with(start))
            && GUARD_WORDS.iter().any(|word| name.contains(word));
        let text = "Drydock knows no such property here, and can't leave out one that may control access".to_owned();
        is_guard.then(|| {
            self.refusal(logical_id)
                .unwrap_or_else(|| Problem { origin: Gap, text, path: self.path.clone() }.of_schema(logical_id))
        })
    }

    /// AWS's refusal of a misspelled or misplaced property.
    pub(crate) fn refusal(&self, logical_id: &str) -> Option<Problem> {
        let text = match &self.likeness {
            Likeness::Misspelling(name) => format!("there is no such property. Did you mean {name}?"),
            Likeness::ItemOf(list) => format!("there is no such property. Its item belongs in {list}."),
            Likeness::OtherCase(_) | Likeness::Unlike => return None,
        };
        Some(Problem { origin: Aws, text, path: self.path.clone() }.of_schema(logical_id))
    }
}

/// What a schema wants in a place.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
#[allow(missing_docs, reason = "the names of JSON's types")]
pub enum Expected {
    List,
    Structure,
    Text,
    Integer,
    Number,
    Boolean,
    /// The property is required.
    Something,
}

impl Expected {
    /// The end of the message about a property that doesn't fit.
    #[must_use]
    pub const fn complaint(self) -> &'static str {
        match self {
            Self::List => "expected a list",
            Self::Structure => "expected a structure",
            Self::Text => "expected text",
            Self::Integer => "expected an integer",
            Self::Number => "expected a number",
            Self::Boolean => "expected true or false",
            Self::Something => "the property is required",
        }
    }
}

impl Misfit {
    /// AWS converts more texts to numbers and booleans than Drydock does, and older types take a single item for a list.
    const fn origin(&self) -> Origin {
        if matches!(self.expected, Expected::Something) { Aws } else { Gap }
    }

    const fn new(expected: Expected) -> Self {
        Self { path: Vec::new(), expected }
    }

    fn within(mut self, step: impl std::fmt::Display) -> Self {
        self.path.insert(0, step.to_string());
        self
    }
}

//! Reads `NAME=VALUE` as a setting of a service or a target group. The names and types come from AWS's models. Pure.

use drydock_client::load;
use drydock_client::load::deserialize;
use drydock_explain::nearest::nearest;
use drydock_proto::ecs::UpdateServiceRequest;
use drydock_proto::elasticloadbalancingv2::ModifyTargetGroupInput;
use drydock_proto::shape::{Slot, Value as _};
use drydock_rehearsal::scenario::TargetGroupChange;
use serde::de::DeserializeOwned;
use serde_json::{Value, json};

/// Fields that select a resource instead of configuring it, each with the way to do that.
const SELECTORS: [(&str, &str); 4] = [
    ("cluster", "use --cluster"),
    ("service", "write SERVICE:NAME=VALUE"),
    ("taskDefinition", "use --deploy SERVICE=DEFINITION"),
    ("TargetGroupArn", "write TARGET_GROUP:NAME=VALUE"),
];

/// The operation that changes a setting.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Operation {
    /// For a service's settings.
    UpdateService,
    /// For a target group's health check.
    ModifyTargetGroup,
    /// For a target group's attributes.
    ModifyTargetGroupAttributes,
}

impl Operation {
    /// The operation that has a setting with this name.
    pub fn of(name: &str) -> Option<Self> {
        find(&fields(), name).ok().map(|field| field.operation)
    }
}

/// A setting with a value of the right type.
#[derive(Debug, Clone, PartialEq)]
pub struct Setting {
    /// The only service or target group that gets it.
    pub(super) scope: Option<String>,
    /// The operation that has it.
    pub operation: Operation,
    /// AWS's full name, with dots between nested fields.
    pub(super) name: String,
    pub(super) value: Value,
}

struct Field {
    operation: Operation,
    name: String,
    is_text: bool,
}

impl Field {
    /// The full name, and each shorter name that omits outer structures.
    fn spellings(&self) -> impl Iterator<Item = &str> {
        let is_nested = self.operation != Operation::ModifyTargetGroupAttributes;
        let dots = self.name.match_indices('.').filter(move |_| is_nested);
        std::iter::once(self.name.as_str()).chain(dots.map(|(index, _)| &self.name[index + 1..]))
    }
}

impl Setting {
    /// Reads `[SCOPE:]NAME=VALUE`.
    pub fn parse(text: &str) -> Result<Self, String> {
        let (left, value) = text.split_once('=').ok_or("write NAME=VALUE, such as healthCheckGracePeriodSeconds=60")?;
        match left.rsplit_once(':') {
            Some((scope, name)) => Ok(Self { scope: Some(scope.to_owned()), ..Self::new(name, value)? }),
            None => Self::new(left, value),
        }
    }

    /// Finds the operation that has the name, and reads the value.
    pub fn new(name: &str, text: &str) -> Result<Self, String> {
        let fields = fields();
        let field = find(&fields, name)?;
        if let Some((name, advice)) = SELECTORS.iter().find(|(name, _)| *name == field.name) {
            return Err(format!("{name} isn't a setting: {advice}"));
        }
        let value = if field.is_text {
            Some(json!(text))
        } else {
            drydock_yaml::read(text, drydock_yaml::Options::default()).ok()
        };
        let value = value.filter(|value| !value.is_null());
        let value = value.ok_or_else(|| format!("{} needs a value in JSON or YAML", field.name))?;
        let setting = Self { scope: None, operation: field.operation, name: field.name.clone(), value };
        if setting.operation == Operation::UpdateService {
            setting.change_service(&mut UpdateServiceRequest::default(), &Value::Null)?;
        } else {
            setting.change_target_group(&mut TargetGroupChange::default())?;
        }
        Ok(setting)
    }

    /// Adds the setting to a request. `current` has the service's settings.
    pub(super) fn change_service(&self, request: &mut UpdateServiceRequest, current: &Value) -> Result<(), String> {
        let mut document = json!(request);
        // UpdateService replaces whole structures, except for the deployment configuration, which it merges. The other fields of a
        // replaced structure must therefore be repeated.
        let depth = if self.name.starts_with("deploymentConfiguration.") { 2 } else { 1 };
        let replaced = self.name.split('.').take(depth);
        let structure = replaced.clone().fold(&mut document, |parent, name| &mut parent[name]);
        if structure.is_null() {
            structure.clone_from(replaced.fold(current, |parent, name| &parent[name]));
        }
        *request = self.written_into(document)?;
        Ok(())
    }

    /// Adds the setting to the changes of a target group.
    pub fn change_target_group(&self, change: &mut TargetGroupChange) -> Result<(), String> {
        match (self.operation, &self.value) {
            (Operation::ModifyTargetGroupAttributes, Value::String(text)) => {
                change.attributes.insert(self.name.clone(), text.clone());
            }
            (Operation::ModifyTargetGroup, _) => change.request = self.written_into(json!(change.request))?,
            _ => return Err(format!("{} isn't a setting of a target group", self.name)),
        }
        Ok(())
    }

    /// Sets the value in a request's JSON, and reads the result as strictly as a file.
    fn written_into<T: DeserializeOwned>(&self, mut document: Value) -> Result<T, String> {
        self.name.split('.').fold(&mut document, |parent, name| &mut parent[name]).clone_from(&self.value);
        let tree = load::json::parse(&document.to_string()).map_err(|complaint| complaint.message)?;
        deserialize::read(&tree).map_err(|complaints| {
            let lines = complaints.into_iter().map(|complaint| match complaint.hint {
                Some(hint) => format!("{}: {}; {hint}", complaint.path, complaint.message),
                None => format!("{}: {}", complaint.path, complaint.message),
            });
            lines.collect::<Vec<_>>().join("\n")
        })
    }
}

fn fields() -> Vec<Field> {
    let mut fields = Vec::new();
    collect(UpdateServiceRequest::default().slot(), Operation::UpdateService, "", &mut fields);
    collect(ModifyTargetGroupInput::default().slot(), Operation::ModifyTargetGroup, "", &mut fields);
    for key in TargetGroupChange::attribute_keys() {
        fields.push(Field { operation: Operation::ModifyTargetGroupAttributes, name: key.to_owned(), is_text: true });
    }
    fields
}

/// Lists a field and the fields inside it. A list is one value.
fn collect(slot: Slot<'_>, operation: Operation, name: &str, fields: &mut Vec<Field>) {
    if let Slot::Optional(optional) = slot {
        return collect(optional.fill().slot(), operation, name, fields);
    }
    if !name.is_empty() {
        fields.push(Field { operation, name: name.to_owned(), is_text: matches!(slot, Slot::Text(_)) });
    }
    if let Slot::Structure(structure) = slot {
        for (index, inner) in structure.table().names.iter().enumerate() {
            let path = format!("{name}.{inner}");
            collect(structure.member_mut(index).slot(), operation, path.trim_start_matches('.'), fields);
        }
    }
}

/// ECS and ELB capitalize names differently, and the AWS CLI and Terraform separate the words.
fn folded(name: &str) -> String {
    name.replace(['-', '_'], "").to_lowercase()
}

fn find<'a>(fields: &'a [Field], name: &str) -> Result<&'a Field, String> {
    let wanted = folded(name);
    let is_match = |field: &&Field| field.spellings().any(|spelling| folded(spelling) == wanted);
    let matches: Vec<&Field> = fields.iter().filter(is_match).collect();
    match matches[..] {
        [field] => Ok(field),
        [] => {
            let spellings = || fields.iter().flat_map(Field::spellings);
            let contains_it = |spelling: &&str| !wanted.is_empty() && folded(spelling).contains(&wanted);
            Err(match spellings().find(contains_it).or_else(|| nearest(name, spellings())) {
                Some(suggestion) => format!("there is no setting {name}; did you mean {suggestion}?"),
                None => format!(
                    "there is no setting {name}; use a field of UpdateService or ModifyTargetGroup, or a target group attribute"
                ),
            })
        }
        _ => {
            let names: Vec<&str> = matches.iter().map(|field| field.name.as_str()).collect();
            Err(format!("{name} is ambiguous; write one of {}", names.join(", ")))
        }
    }
}

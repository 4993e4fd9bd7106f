//! Makes a resource's properties fit their schema. A placeholder gets the form that its property requires, and a property that can't
//! fit is left out.

use drydock_cloudformation::dry::{self, Expected, Misfit};
use drydock_cloudformation::forms::{give_forms, value_at};
use drydock_cloudformation::placeholder::{self, is_placeholder};
use drydock_kit::Scope;
use drydock_kit::resources::text;
use drydock_proto::ecs::TaskDefinition;
use serde_json::Value;

use crate::managed::EXPRESS_TYPE;
use crate::workload::DAEMON_DEFINITION_TYPE;

/// The types that define containers.
pub(super) const DEFINITION_TYPES: [&str; 3] = ["AWS::ECS::TaskDefinition", DAEMON_DEFINITION_TYPE, EXPRESS_TYPE];
/// With [`INVENTED_MEMORY`], the largest size that every platform has. It stands for a size that isn't known.
const INVENTED_CPU: &str = "4096";
const INVENTED_MEMORY: &str = "30720";
/// Stands for every port that isn't known, so that a target group and its container still agree.
pub(super) const UNKNOWN_PORT: u16 = 47_913;
/// Repairs of one resource. A resource that needs more isn't created.
const REPAIRS_MAX: usize = 200;
/// Properties that can be left out if they are unknown, because no verdict on another resource depends on them.
const AMOUNTS: [&str; 6] = ["Cpu", "DesiredCount", "Memory", "MemoryReservation", "MemorySize", "RetentionInDays"];

/// What was done to the properties.
#[derive(Debug, Default)]
pub(super) struct Repairs {
    /// The properties that didn't fit, for another reason than a placeholder.
    pub(super) misfits: Vec<Misfit>,
    /// The paths and the placeholders of the unknown settings that were left out, so that the resource has their defaults.
    pub(super) guesses: Vec<(Vec<String>, String)>,
    /// The placeholders of ports and of containers' names, which other resources may seem not to match.
    pub(super) unknown_targets: Vec<String>,
}

/// Calls `visit` for each text, with the names of the properties that lead to it.
pub(super) fn each_text<'a>(value: &'a Value, path: &mut Vec<&'a str>, visit: &mut dyn FnMut(&[&str], &'a str)) {
    match value {
        Value::String(text) => visit(path, text),
        Value::Array(list) => list.iter().for_each(|item| each_text(item, path, visit)),
        Value::Object(fields) => {
            for (name, field) in fields {
                path.push(name);
                each_text(field, path, visit);
                path.pop();
            }
        }
        _ => {}
    }
}

/// All texts in a value.
pub(crate) fn texts(value: &Value) -> Vec<&str> {
    let mut texts = Vec::new();
    each_text(value, &mut Vec::new(), &mut |_, text| texts.push(text));
    texts
}

impl Repairs {
    /// The properties in the types of their schema, or `None` if a required one is missing.
    pub(super) fn fit(&mut self, scope: &Scope, type_name: &str, mut properties: Value) -> Option<Value> {
        replace_sizes_and_names(type_name, &mut properties);
        each_text(&properties["ContainerDefinitions"], &mut Vec::new(), &mut |path, text| {
            if matches!(path, ["Name"] | ["PortMappings", "Name"]) && is_placeholder(text) {
                self.unknown_targets.push(text.to_owned());
            }
        });
        // The schemas take any JSON as a policy, and IAM's model can't do without these parts.
        each_text(&properties, &mut Vec::new(), &mut |path, text| {
            if matches!(path.last(), Some(&("Effect" | "Principal" | "Statement"))) && is_placeholder(text) {
                self.guesses.push((path.iter().map(|name| (*name).to_owned()).collect(), text.to_owned()));
            }
        });
        for _ in 0..REPAIRS_MAX {
            match dry::fit(type_name, &properties) {
                Ok(mut fitted) => {
                    give_forms(scope, "", &mut fitted);
                    return Some(fitted);
                }
                Err(misfit) => self.repair(&mut properties, misfit)?,
            }
        }
        None
    }

    fn repair(&mut self, properties: &mut Value, misfit: Misfit) -> Option<()> {
        let mut path = misfit.path.clone();
        let name = path.last().map_or("", String::as_str);
        let unknown = value_at(properties, &path).filter(|value| value.as_str().is_some_and(is_placeholder));
        match (unknown, misfit.expected) {
            (Some(value), Expected::List) => {
                // Load balancers and databases need two subnets.
                *value = (0..2).map(|index| placeholder::derived(&format!("{value}{index}"))).collect();
                return Some(());
            }
            (Some(value), Expected::Integer) if name.ends_with("Port") => {
                self.unknown_targets.push(text(value));
                *value = UNKNOWN_PORT.into();
                return Some(());
            }
            (Some(_), _) if AMOUNTS.contains(&name) => {}
            (Some(value), _) => self.guesses.push((path.clone(), text(value))),
            (_, Expected::Something) => {
                path.pop();
                // An earlier repair may have removed the property.
                if self.misfits.is_empty() && self.guesses.is_empty() {
                    self.misfits.push(misfit);
                }
            }
            _ => self.misfits.push(misfit),
        }
        let last = path.pop()?;
        match value_at(properties, &path)? {
            Value::Array(list) => drop(list.remove(last.parse().ok()?)),
            parent => drop(parent.as_object_mut()?.remove(&last)),
        }
        Some(())
    }
}

pub(super) fn invent_size(definition: &mut Value) {
    definition["Cpu"] = INVENTED_CPU.into();
    definition["Memory"] = INVENTED_MEMORY.into();
}

pub(crate) fn may_have_invented_size(definition: &TaskDefinition) -> bool {
    definition.cpu() == INVENTED_CPU && definition.memory() == INVENTED_MEMORY
}

/// Replaces the unknown texts for which no placeholder is valid.
fn replace_sizes_and_names(type_name: &str, properties: &mut Value) {
    let is_unknown = |value: &Value| is_placeholder(&text(value));
    if DEFINITION_TYPES.contains(&type_name) {
        let containers = drydock_kit::resources::items(&properties["ContainerDefinitions"]);
        let has_no_size = properties["Memory"].is_null()
            && containers
                .iter()
                .any(|container| is_unknown(&container["Memory"]) || is_unknown(&container["MemoryReservation"]));
        if has_no_size || is_unknown(&properties["Cpu"]) || is_unknown(&properties["Memory"]) {
            invent_size(properties);
        }
    }
    // Whether the percentages leave room for a deployment depends on the count.
    if is_unknown(&properties["DesiredCount"])
        && let Some(Value::Object(configuration)) = properties.get_mut("DeploymentConfiguration")
    {
        configuration.retain(|name, _| !name.ends_with("Percent"));
    }
    // A placeholder may not fit into the 32 characters of these names.
    if type_name.starts_with("AWS::ElasticLoadBalancingV2::")
        && let Some(fields) = properties.as_object_mut()
    {
        fields.retain(|name, value| name != "Name" || !is_unknown(value));
    }
}

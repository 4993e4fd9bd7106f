//! What Drydock accepts in a template, although AWS may not.

use drydock_kit::Origin::Aws;
use drydock_kit::resources::{entries, items};
use serde_json::Value;

use super::{Problem, Template, compile, include};
use crate::ordering;

/// Warnings of one kind. Further ones are left out, because the search for each line reads the whole text.
const WARNINGS_MAX: usize = 20;

impl Template<'_> {
    /// The paths of the empty values among the properties of resources. Each starts with the logical id.
    #[must_use]
    pub fn empty_values(&self) -> Vec<Vec<String>> {
        let mut paths = Vec::new();
        for (name, resource) in entries(&self.root["Resources"]) {
            for inner in resource.get("Properties").map(nulls).unwrap_or_default() {
                paths.push([vec![name.clone(), "Properties".to_owned()], inner].concat());
            }
        }
        paths
    }

    /// AWS's objection to the first mapping that doesn't have exactly two levels of keys. A transform may still rewrite the mappings.
    pub(crate) fn misshapen_mapping(&self) -> Option<Problem> {
        let mappings = &self.root["Mappings"];
        if !self.transforms().is_empty() || !self.macros.is_empty() || mappings.to_string().contains(include::FUNCTION)
        {
            return None;
        }
        entries(mappings).find_map(|(name, mapping)| {
            let (key, member) = entries(mapping)
                .find(|(_, member)| !member.is_object() || entries(member).any(|(_, value)| value.is_object()))?;
            let text = match member {
                Value::Object(_) => "Every Mappings attribute must be a String or a List.".to_owned(),
                _ => format!("Every Mappings member {key} must be a map"),
            };
            Some(Problem::format(Aws, text).within(key).within(name).within("Mappings"))
        })
    }

    /// The keys of mappings that have characters which AWS refuses, each after the name of its mapping.
    pub(crate) fn misspelled_mapping_keys(&self) -> Vec<(String, String)> {
        // Other transforms than SAM's may rewrite the keys.
        if self.transforms().len() > usize::from(self.uses_sam()) || !self.macros.is_empty() {
            return Vec::new();
        }
        let is_valid = |key: &str, extra: &str| {
            key.starts_with("Fn::")
                || key.chars().all(|letter| letter.is_ascii_alphanumeric() || extra.contains(letter))
        };
        let mut misspelled = Vec::new();
        for (name, mapping) in entries(&self.root["Mappings"]) {
            for (key, member) in entries(mapping) {
                let inner = entries(member).map(|(inner, _)| inner).filter(|inner| !is_valid(inner, ""));
                let outer = Some(key).filter(|key| !is_valid(key, "-."));
                misspelled.extend(outer.into_iter().chain(inner).map(|key| (name.clone(), key.clone())));
            }
        }
        misspelled
    }

    /// Sentences about repeated keys and empty values, with their lines.
    #[must_use]
    pub fn form_warnings(&self) -> Vec<String> {
        let empty = self.empty_values().into_iter().take(WARNINGS_MAX).map(|path| {
            let text = format!("{} is empty. Drydock leaves it out, but AWS may refuse the template.", path.join("."));
            Problem { origin: Aws, text, path }.within("Resources").with_line(self.body)
        });
        self.warnings.iter().cloned().chain(empty).collect()
    }

    /// Sentences about the unknown properties and the mistakes in `DependsOn` that show without parameters. A template that isn't valid has none.
    #[must_use]
    pub fn resource_warnings(&self) -> Vec<String> {
        let Ok(compiled) = compile::compile(self, None) else { return Vec::new() };
        let mut problems = Vec::new();
        for absent in ordering::absent_dependencies(&self.root, &compiled.resources) {
            let text = format!("{} AWS refuses this with \"{}\"", absent.cause(), absent.aws_error());
            problems.push(Problem::new(Aws, text).within("DependsOn").within(absent.resource));
        }
        for race in ordering::races(&compiled.resources) {
            let text = format!("{} On AWS, it can fail with \"{}\"", race.cause(), race.aws_error(str::to_owned));
            problems.push(Problem::new(Aws, text).within("DependsOn").within(race.resource));
        }
        for resource in &compiled.resources {
            let unknown = resource.unknown_properties().into_iter();
            // `validate` refuses the others.
            for property in unknown.filter(|property| property.refusal(&resource.logical_id).is_none()) {
                let text = format!("{}: {}", resource.logical_id, property.sentence());
                problems.push(
                    Problem { origin: Aws, text, path: property.path }
                        .within("Properties")
                        .within(&resource.logical_id),
                );
            }
        }
        problems
            .into_iter()
            .take(WARNINGS_MAX)
            .map(|problem| problem.within("Resources").traced(&self.origins).with_line(self.body))
            .collect()
    }
}

fn nulls(value: &Value) -> Vec<Vec<String>> {
    if value.is_null() {
        return vec![Vec::new()];
    }
    // Without an argument, this function means the stack's own region.
    let fields = entries(value).filter(|(name, _)| *name != "Fn::GetAZs").map(|(name, field)| (name.clone(), field));
    let list = items(value).iter().enumerate().map(|(index, item)| (index.to_string(), item));
    let mut paths = Vec::new();
    for (step, inner) in fields.chain(list) {
        paths.extend(nulls(inner).into_iter().map(|path| [vec![step.clone()], path].concat()));
    }
    paths
}

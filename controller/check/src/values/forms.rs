//! Finds the values whose form AWS refuses: a property of the wrong type, and mistakes in a template's own fields.

use drydock_cloudformation::dry::{self, Expected};
use drydock_cloudformation::forms::value_at;
use drydock_kit::resources::{entries, text};
use serde_json::{Value, json};

use super::judge::{Breach, Kind, is_unknown};

/// Further properties of one resource that have the wrong type aren't looked for.
const MISFITS_MAX: usize = 50;
const FORMAT_VERSION: &str = "2010-09-09";
const DESCRIPTION_BYTES_MAX: usize = 1_024;

/// The properties that no conversion can give their type. AWS takes a single item for some lists, and JSON in a text for some structures.
pub(super) fn wrong_types(type_name: &str, mut properties: Value) -> Vec<Breach> {
    let mut breaches = Vec::new();
    for _ in 0..MISFITS_MAX {
        let Err(misfit) = dry::fit(type_name, &properties) else { break };
        let Some(value) = value_at(&mut properties, &misfit.path) else { break };
        let is_word = value.as_str().is_some_and(|text| !text.contains(|letter: char| letter.is_ascii_digit()));
        let wanted = match misfit.expected {
            _ if is_unknown(value) => None,
            Expected::Structure if value.is_array() => Some("a structure, and not a list"),
            Expected::Text if value.is_array() => Some("a text, and not a list"),
            Expected::Integer | Expected::Number if is_word || value.is_array() || value.is_object() => {
                Some("a number")
            }
            _ => None,
        };
        let path = misfit.path.join(".");
        breaches.extend(wanted.map(|wanted| Breach::new(Kind::Refused, &path, format!("{path} is {wanted}"), value)));
        // A function fits everywhere, so the next round finds the next property.
        *value = json!({ "Ref": "" });
    }
    breaches
}

/// The mistakes in the fields of a template that no transform rewrites.
pub(super) fn of_template(root: &Value) -> Vec<Breach> {
    let mut breaches = Vec::new();
    let mut refuse = |path: &str, demand: String| breaches.push(Breach::new(Kind::Refused, path, demand, &root[path]));
    let version = &root["AWSTemplateFormatVersion"];
    if !version.is_null() && text(version) != FORMAT_VERSION {
        refuse("AWSTemplateFormatVersion", format!("AWSTemplateFormatVersion is {FORMAT_VERSION}"));
    }
    if root["Description"].as_str().is_some_and(|description| description.trim_end().len() > DESCRIPTION_BYTES_MAX) {
        refuse("Description", format!("Description has at most {DESCRIPTION_BYTES_MAX} bytes"));
    }
    for (name, _) in entries(&root["Parameters"]).filter(|(name, _)| root["Resources"].get(name).is_some()) {
        refuse("Parameters", format!("the parameter {name} and the resource {name} have different names"));
    }
    breaches
}

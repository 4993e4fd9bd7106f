//! Has the values masked that Terraform calls sensitive: those that a configuration declares, and those that a state marks.

use std::path::Path;

use drydock_client::failure::Failure;
use drydock_client::load::request::read_text;
use drydock_client::output::secrets;
use drydock_explain::secrets::{is_likely_secret, leaves, likely_secrets, names_secret};
use drydock_terraform::{Configuration, Sensitive};
use serde::Deserialize;
use serde_json::Value;

use super::workspace::STATE_FILE;
use crate::{Site, files};

/// Has the values that the configuration declares, for the runs that skip the `apply` and so don't read it.
const DECLARED_FILE: &str = "sensitive.json";

#[derive(Default, Deserialize)]
#[serde(default)]
struct State {
    outputs: serde_json::Map<String, Value>,
    resources: Vec<Block>,
}

#[derive(Deserialize)]
struct Block {
    r#type: String,
    instances: Vec<Instance>,
}

#[derive(Default, Deserialize)]
#[serde(default)]
struct Instance {
    attributes: Value,
    sensitive_attributes: Vec<Vec<Step>>,
}

/// A step of a path: an attribute's name, or an object with the `value` of an index.
#[derive(Deserialize)]
struct Step {
    value: Value,
}

fn all_leaves(value: &Value) -> Vec<String> {
    leaves("", value).into_iter().map(|(_, text)| text).collect()
}

/// A collection is marked as a whole if one part is sensitive, and the other parts are ordinary settings.
fn of_result(value: &Value) -> Vec<String> {
    if value.is_array() || value.is_object() { likely_secrets("", value) } else { all_leaves(value) }
}

/// The mark spreads to whatever has a sensitive part, such as all definitions of a task's containers. That part is masked at its origin.
fn of_attribute(name: &str, value: &Value) -> Vec<String> {
    let of_text = |(name, text): (&str, String)| match serde_json::from_str(&text) {
        Ok(document @ (Value::Array(_) | Value::Object(_))) => {
            leaves("", &document).into_iter().filter(|(key, _)| names_secret(key)).map(|(_, text)| text).collect()
        }
        _ if names_secret(name) || (is_likely_secret(name, &text) && !text.trim().contains('\n')) => vec![text],
        _ => Vec::new(),
    };
    leaves(name, value).into_iter().flat_map(of_text).collect()
}

impl Instance {
    fn marked(&self, path: &[Step]) -> Option<Vec<String>> {
        let (mut name, mut value) = ("", &self.attributes);
        for step in path {
            match step.value.get("value").unwrap_or(&step.value) {
                Value::String(key) => (name, value) = (key.as_str(), value.get(key)?),
                index => value = value.get(usize::try_from(index.as_u64()?).ok()?)?,
            }
        }
        Some(of_attribute(name, value))
    }
}

impl State {
    fn values(&self) -> Vec<String> {
        let outputs = self.outputs.values().filter(|output| output["sensitive"] == true);
        let mut values: Vec<String> = outputs.flat_map(|output| of_result(&output["value"])).collect();
        for block in &self.resources {
            for instance in &block.instances {
                values.extend(instance.sensitive_attributes.iter().filter_map(|path| instance.marked(path)).flatten());
                // Older versions don't list the attributes that a provider's schema marks.
                if block.r#type == "random_password" {
                    values.extend(all_leaves(&instance.attributes["result"]));
                }
                let attributes = instance.attributes.as_object().into_iter().flatten();
                let named = attributes.filter(|(name, value)| is_credential(name) && value.is_string());
                values.extend(named.flat_map(|(name, value)| of_attribute(name, value)));
            }
        }
        values
    }
}

fn is_credential(attribute: &str) -> bool {
    attribute.ends_with("password") || ["auth_token", "private_key_pem", "secret", "secret_string"].contains(&attribute)
}

/// Terraform's errors quote the lines of a file of variables that it can't use, whichever variables those set.
pub(super) fn learn_unusable(file: &Path) {
    // Terraform reports a file that can't be read.
    let Ok((_, text)) = read_text(file) else { return };
    let values = drydock_terraform::read_variables(&files::name(file), &text).ok();
    let is_unusable = |line: &&str| {
        let name = line.split('=').next().unwrap_or_default().trim();
        values.as_ref().is_none_or(|values| values.get(name).is_some_and(Value::is_null))
    };
    text.lines().filter(is_unusable).for_each(secrets::learn_from_broken);
}

/// Call this before any value is invented.
pub(super) fn learn_declared(configuration: &Configuration, site: &Site) -> Result<(), Failure> {
    let Sensitive { variables, results } = configuration.sensitive();
    let values: Vec<String> = variables.iter().flat_map(all_leaves).chain(results.iter().flat_map(of_result)).collect();
    secrets::learn(&values);
    files::write_json(&site.state_folder.join(DECLARED_FILE), &values)
}

/// Whether an earlier run has left the declared values.
pub(super) fn is_recorded(site: &Site) -> bool {
    site.state_folder.join(DECLARED_FILE).exists()
}

/// Learns the values that the runs so far have left.
pub(super) fn learn_recorded(site: &Site) -> Result<(), Failure> {
    secrets::learn(files::read_json::<Vec<String>>(&site.state_folder.join(DECLARED_FILE))?);
    secrets::learn(files::read_json::<State>(&site.state_folder.join(STATE_FILE))?.values());
    Ok(())
}

#[cfg(test)]
mod tests {
    use serde_json::json;

    use super::*;

    #[test]
    fn the_values_on_the_lines_that_terraform_will_quote_are_masked() {
        let folder = tempfile::tempdir().unwrap();
        for (name, text) in [
            ("open.tfvars", "pw = \"Zq7-unclosed\n"),
            ("bare.tfvars", "image = \"Shop-image1\"\npw = Zq7unquoted\n"),
            ("bare.tfvars.json", r#"{"stage": "test", "pw": Zq7injson}"#),
        ] {
            std::fs::write(folder.path().join(name), text).unwrap();
            learn_unusable(&folder.path().join(name));
            assert!(!secrets::shown(text).contains("Zq7"), "{}", secrets::shown(text));
        }
        assert_eq!(secrets::shown("Shop-image1 test"), "Shop-image1 test");
    }

    #[test]
    fn a_state_gives_its_secrets_and_not_the_settings_beside_them() {
        let name = |name: &str| json!({ "type": "get_attr", "value": name });
        let index = |key: Value| json!({ "type": "index", "value": { "value": key, "type": "string" } });
        let function = json!({
            "attributes": {
                "environment": [{ "variables": { "A": "in-a-map", "B": "not-marked" } }],
                "definitions": r#"[{"image": "shop:1", "apiToken": "inside"}]"#,
                "region": "eu-west-1",
            },
            "sensitive_attributes": [
                [name("environment"), index(json!(0)), name("variables"), index(json!("A"))],
                [name("definitions")], [name("region")], [name("gone")],
            ],
        });
        let state = json!({
            "outputs": {
                "a": { "value": "word", "sensitive": true },
                "b": { "value": { "engine": "mysql", "password": "letmein" }, "sensitive": true },
                "c": { "value": "not-marked" },
            },
            "resources": [
                { "type": "aws_lambda_function", "instances": [function] },
                { "type": "random_password", "instances": [{ "attributes": { "result": "generated" } }] },
                { "type": "aws_db_instance", "instances": [{ "attributes": { "password": "older" } }] },
            ],
        });
        let mut values = serde_json::from_value::<State>(state).unwrap().values();
        values.sort();
        assert_eq!(values, ["generated", "in-a-map", "inside", "letmein", "older", "word"]);
    }
}

//! Reads the state that Terraform has written.

use std::collections::{BTreeMap, BTreeSet};

use base64::Engine as _;
use base64::engine::general_purpose::STANDARD;
use drydock_client::failure::Failure;
use drydock_provider::Note;
use serde::Deserialize;
use serde_json::Value;

use super::workspace::STATE_FILE;
use crate::{Deployed, Site, files};

pub(super) const SERVICE: &str = "aws_ecs_service";
pub(super) const TASK_DEFINITION: &str = "aws_ecs_task_definition";

#[derive(Default, Deserialize)]
#[serde(default)]
struct File {
    outputs: BTreeMap<String, Output>,
    resources: Vec<StoredBlock>,
}

#[derive(Deserialize)]
struct Output {
    value: Value,
    #[serde(default)]
    sensitive: bool,
}

#[derive(Deserialize)]
struct StoredBlock {
    module: Option<String>,
    mode: String,
    r#type: String,
    name: String,
    instances: Vec<StoredInstance>,
}

#[derive(Deserialize)]
struct StoredInstance {
    index_key: Option<Value>,
    #[serde(default)]
    attributes: Value,
    /// In Base64.
    #[serde(default)]
    private: String,
    #[serde(default)]
    create_before_destroy: bool,
}

/// One instance of a managed resource.
pub(super) struct Resource {
    /// With the keys of its modules and its own.
    pub(super) address: String,
    /// The address without keys.
    pub(super) block: String,
    pub(super) type_name: String,
    pub(super) attributes: Value,
    /// Present if the resource is a placeholder, or was created only in part.
    pub(super) note: Option<Note>,
}

impl Resource {
    pub(super) fn text(&self, attribute: &str) -> Option<&str> {
        self.attributes[attribute].as_str().filter(|text| !text.is_empty())
    }

    pub(super) fn exists(&self) -> bool {
        self.note.as_ref().is_none_or(|note| note.exists)
    }
}

pub(super) struct State {
    pub(super) resources: Vec<Resource>,
    /// Those of data sources too.
    pub(super) types: BTreeSet<String>,
    /// The addresses of the resources that Terraform replaces before it deletes them.
    pub(super) created_first: BTreeSet<String>,
    outputs: BTreeMap<String, Output>,
}

#[cfg(test)]
impl From<Vec<Resource>> for State {
    fn from(resources: Vec<Resource>) -> Self {
        Self { resources, types: BTreeSet::new(), created_first: BTreeSet::new(), outputs: BTreeMap::new() }
    }
}

/// Leaves out each part in square brackets. A key is a number or a string of JSON, which may have brackets of its own.
fn without_keys(address: &str) -> String {
    let mut plain = String::new();
    let mut rest = address;
    while let Some((before, key)) = rest.split_once('[') {
        plain.push_str(before);
        let mut values = serde_json::Deserializer::from_str(key).into_iter::<Value>();
        let length = if values.next().is_some_and(|key| key.is_ok()) { values.byte_offset() } else { 0 };
        rest = key[length..].split_once(']').map_or("", |(_, after)| after);
    }
    plain + rest
}

impl From<File> for State {
    fn from(file: File) -> Self {
        let types = file.resources.iter().map(|block| block.r#type.clone()).collect();
        let (mut resources, mut created_first) = (Vec::new(), BTreeSet::new());
        for block in file.resources.into_iter().filter(|block| block.mode == "managed") {
            let module = block.module.map(|module| module + ".").unwrap_or_default();
            let address = format!("{module}{}.{}", block.r#type, block.name);
            for instance in block.instances {
                let resource = Resource {
                    address: instance.index_key.map_or_else(|| address.clone(), |key| format!("{address}[{key}]")),
                    block: without_keys(&address),
                    type_name: block.r#type.clone(),
                    attributes: instance.attributes,
                    note: STANDARD.decode(instance.private).ok().and_then(|private| Note::of(&private)),
                };
                created_first.extend(instance.create_before_destroy.then(|| resource.address.clone()));
                resources.push(resource);
            }
        }
        Self { resources, types, created_first, outputs: file.outputs }
    }
}

impl State {
    /// The state is empty before the first run.
    pub(super) fn read(site: &Site) -> Result<Self, Failure> {
        files::read_json::<File>(&site.state_folder.join(STATE_FILE)).map(Self::from)
    }

    /// The resources of a type that the cluster has.
    pub(super) fn existing(&self, type_name: &str) -> impl Iterator<Item = &Resource> {
        self.resources.iter().filter(move |resource| resource.type_name == type_name && resource.exists())
    }

    pub(super) fn all_outputs(&self) -> BTreeMap<String, Value> {
        self.outputs.iter().map(|(name, output)| (name.clone(), output.value.clone())).collect()
    }

    pub(super) fn deployed(&self) -> Deployed {
        let mut deployed = Deployed::default();
        for service in self.existing(SERVICE) {
            deployed.services.extend(service.text("id").map(str::to_owned));
            deployed.add_family(service.text("task_definition").unwrap_or_default());
        }
        for family in self.existing(TASK_DEFINITION).filter_map(|definition| definition.text("family")) {
            deployed.add_family(family);
        }
        for (name, Output { value, .. }) in self.outputs.iter().filter(|(_, output)| !output.sensitive) {
            deployed.outputs.insert(name.clone(), value.as_str().map_or_else(|| value.to_string(), str::to_owned));
        }
        deployed
    }
}

#[cfg(test)]
mod tests {
    use serde_json::json;

    use super::*;

    #[test]
    fn a_placeholder_is_found_by_its_address_and_is_not_deployed() -> Result<(), serde_json::Error> {
        let private = STANDARD.encode(r#"drydock:{"blame": "gap", "message": "No.", "exists": false}"#);
        let instances = json!([
            { "index_key": "a", "attributes": { "id": "arn:a", "task_definition": "web:1" }, "private": STANDARD.encode("{}") },
            { "index_key": "b", "attributes": { "id": "arn:b" }, "private": private },
        ]);
        let module = r#"module.app["x]\"["].module.web[0]"#;
        let file = json!({ "resources": [
            { "module": module, "mode": "managed", "type": SERVICE, "name": "main", "instances": instances },
            { "mode": "data", "type": SERVICE, "name": "other", "instances": [{ "attributes": { "id": "arn:c" } }] },
        ]});
        let state = State::from(serde_json::from_value::<File>(file)?);
        let [_, placeholder] = &state.resources[..] else { panic!("{} resources", state.resources.len()) };
        assert_eq!(placeholder.address, format!(r#"{module}.aws_ecs_service.main["b"]"#));
        assert_eq!(placeholder.block, "module.app.module.web.aws_ecs_service.main");
        let deployed = state.deployed();
        assert_eq!((deployed.services, deployed.families), (vec!["arn:a".to_owned()], vec!["web".to_owned()]));
        Ok(())
    }
}

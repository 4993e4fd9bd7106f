//! The fields of `drydock.yaml` in their long forms. No IO.

use std::collections::BTreeMap;

use serde::Deserialize;

#[derive(Default, Deserialize)]
#[serde(default)]
pub(super) struct Project {
    pub name: Option<String>,
    pub terraform: Option<Terraform>,
    pub cloudformation: Option<CloudFormation>,
    pub cdk: Option<Cdk>,
    pub compose: Option<Compose>,
    pub terragrunt: Option<Terraform>,
    pub ecs: Option<Ecs>,
    pub stacks: Option<Vec<Entry>>,
    pub account: Option<String>,
    pub region: Option<String>,
    pub values: BTreeMap<String, serde_json::Value>,
    pub images: BTreeMap<String, Image>,
    pub services: BTreeMap<String, Service>,
    pub setup: Vec<Setup>,
    pub outside: Outside,
    pub like_aws: Option<Switch>,
    /// The claims of each user, by name.
    pub users: BTreeMap<String, BTreeMap<String, serde_json::Value>>,
}

impl Project {
    pub(super) fn like_aws(&self) -> Option<bool> {
        self.like_aws.as_ref().map(|switch| *switch != Switch::False)
    }
}

/// An item of `stacks`. The project repeats these fields, because a flattened struct would hide misspelled keys.
#[derive(Default, Deserialize)]
#[serde(default)]
pub(super) struct Entry {
    pub name: Option<String>,
    pub terraform: Option<Terraform>,
    pub cloudformation: Option<CloudFormation>,
    pub cdk: Option<Cdk>,
    pub compose: Option<Compose>,
    pub terragrunt: Option<Terraform>,
    pub ecs: Option<Ecs>,
}

#[derive(Deserialize)]
pub(super) struct Ecs {
    pub file: String,
    pub service_file: Option<String>,
    pub service: Option<String>,
    pub cluster: Option<String>,
    #[serde(default)]
    pub variables: BTreeMap<String, String>,
}

#[derive(Default, Deserialize)]
#[serde(default)]
pub(super) struct Outside {
    pub allow: Vec<String>,
    pub registry_logins: Switch,
    pub terraform_logins: Switch,
    pub package_logins: Switch,
}

/// The file's values keep their spelling, so a boolean arrives as a word.
#[derive(Default, PartialEq, Eq, Deserialize)]
#[serde(rename_all = "lowercase")]
pub(super) enum Switch {
    #[default]
    True,
    False,
}

#[derive(Default, Deserialize)]
#[serde(default)]
pub(super) struct Terraform {
    pub folder: Option<String>,
    pub variables: BTreeMap<String, serde_json::Value>,
    pub var_files: Vec<String>,
    pub workspace: Option<String>,
}

#[derive(Deserialize)]
pub(super) struct CloudFormation {
    pub template: String,
    #[serde(default)]
    pub parameters: BTreeMap<String, Vec<String>>,
    #[serde(default)]
    pub parameter_files: Vec<String>,
}

#[derive(Default, Deserialize)]
#[serde(default)]
pub(super) struct Cdk {
    pub folder: Option<String>,
    pub context: BTreeMap<String, String>,
    pub stack: Option<String>,
}

#[derive(Default, Deserialize)]
#[serde(default)]
pub(super) struct Compose {
    pub files: Vec<String>,
    pub profiles: Vec<String>,
    pub env_files: Vec<String>,
}

#[derive(Default, Deserialize)]
#[serde(default)]
pub(super) struct Image {
    pub build: Option<String>,
    pub dockerfile: Option<String>,
    pub target: Option<String>,
    pub args: BTreeMap<String, String>,
    pub platform: Option<String>,
    pub network: Option<String>,
    pub secrets: BTreeMap<String, Secret>,
    pub ssh: Vec<String>,
    pub additional_contexts: BTreeMap<String, String>,
    pub cache_from: Vec<String>,
    pub extra_hosts: Vec<String>,
    pub labels: BTreeMap<String, String>,
    pub no_cache: Option<Switch>,
    pub pull: Option<Switch>,
    pub services: Vec<String>,
    pub containers: Vec<String>,
    pub watch: Vec<Watch>,
}

#[derive(Deserialize)]
pub(super) struct Secret {
    pub file: Option<String>,
    pub environment: Option<String>,
}

#[derive(Deserialize)]
pub(super) struct Watch {
    pub path: String,
    pub action: Action,
    pub target: Option<String>,
    #[serde(default)]
    pub ignore: Vec<String>,
}

#[derive(Clone, Copy, Deserialize)]
#[serde(rename_all = "lowercase")]
pub(super) enum Action {
    Rebuild,
    Sync,
    #[serde(rename = "sync+restart")]
    SyncAndRestart,
    Restart,
}

#[derive(Default, Deserialize)]
#[serde(default)]
pub(super) struct Service {
    pub container: String,
    pub command: Vec<String>,
    pub environment: BTreeMap<String, String>,
    pub env_file: Vec<String>,
    pub ports: Vec<String>,
    pub volumes: Vec<String>,
    pub extra_hosts: Vec<String>,
    pub count: Option<String>,
    pub memory: Option<String>,
}

#[derive(Deserialize)]
pub(super) struct Setup {
    pub service: String,
    pub command: Vec<String>,
}

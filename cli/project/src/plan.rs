//! What `drydock dev` runs, after `drydock.yaml` and any Compose files have been read. All paths on this machine are absolute.

use std::collections::BTreeMap;
use std::path::PathBuf;

use drydock_proto::control::{LocalRule, OutsidePolicy};

/// A project.
#[derive(Debug, Clone, PartialEq, Default)]
pub struct Plan {
    /// Up to 40 small letters, digits and hyphens. It begins with a letter, and doesn't end with a hyphen.
    pub name: String,
    /// The project's folder.
    pub folder: PathBuf,
    /// The files that this plan was read from, or would be if they existed. It is read again when one of them changes.
    pub sources: Vec<PathBuf>,
    /// What is deployed, in this order. There is at least one part.
    pub parts: Vec<Part>,
    /// What is known about the account that the stacks belong to.
    pub account: Account,
    /// What is built.
    pub images: Vec<Image>,
    /// Commands, variables and mounts.
    pub rules: Vec<LocalRule>,
    /// The ports to open on this machine.
    pub ports: Vec<Port>,
    /// Commands that run once in each cluster, after the first deployment.
    pub setup: Vec<SetupCommand>,
    /// What may reach other machines.
    pub outside: Outside,
    /// Whether networks and permissions fail as on AWS, if the project says.
    pub like_aws: Option<bool>,
    /// What the user should know, such as the settings of a Compose file that have no equivalent.
    pub notes: Vec<String>,
}

impl Plan {
    /// Leaves out mounts of `~/.aws`, through which an application would reach a real account.
    pub fn without_aws_folders(mut self) -> Self {
        for change in self.rules.iter_mut().filter_map(|rule| rule.change.as_mut()) {
            for mount in change.mounts.extract_if(.., |mount| mount.source.split('/').any(|name| name == ".aws")) {
                self.notes.push(format!("{} isn't mounted, because it may have real credentials.", mount.source));
            }
        }
        self.notes.dedup();
        self
    }
}

/// What a project may do on other machines. By default, it delivers nothing there, and downloads with the user's logins.
#[derive(Debug, Clone, PartialEq, Default)]
pub struct Outside {
    /// The part that the cluster enforces. Builds obey its setting for registries too.
    pub policy: OutsidePolicy,
    /// Terraform downloads modules and providers without the user's logins.
    pub withholds_terraform_logins: bool,
    /// A CDK app runs without the user's settings for Maven, Gradle and NuGet.
    pub withholds_package_logins: bool,
}

/// One of a project's stacks.
#[derive(Debug, Clone, PartialEq)]
pub struct Part {
    /// Letters, digits and hyphens, which name the part's state and a template's stack. A project's only stack needs no name.
    pub name: Option<String>,
    /// Its definition.
    pub stack: Stack,
}

impl From<Stack> for Part {
    fn from(stack: Stack) -> Self {
        Self { name: None, stack }
    }
}

/// The account that a project is written for.
#[derive(Debug, Clone, PartialEq, Eq, Default)]
pub struct Account {
    /// Its twelve digits.
    pub id: Option<String>,
    /// The region of the stacks that don't name one.
    pub region: Option<String>,
    /// Values that the user has set in place of invented ones, by the names under which those are listed.
    pub values: BTreeMap<String, serde_json::Value>,
}

/// The definition of the infrastructure.
#[derive(Debug, Clone, PartialEq)]
pub enum Stack {
    /// A root module of Terraform or OpenTofu.
    Terraform(Terraform),
    /// A template of CloudFormation or SAM.
    CloudFormation(CloudFormation),
    /// A CDK app.
    Cdk(Cdk),
    /// A folder that `cdk synth` has written.
    Assembly(Cdk),
    /// A template that was converted from Compose files, or from the files of task definitions and services.
    Converted(Converted),
}

/// A root module.
#[derive(Debug, Clone, PartialEq, Default)]
pub struct Terraform {
    /// Its folder.
    pub folder: PathBuf,
    /// These win over the files.
    pub variables: BTreeMap<String, serde_json::Value>,
    /// The arguments of `-var-file`.
    pub var_files: Vec<PathBuf>,
    /// The value of `terraform.workspace`, if the user has chosen one.
    pub workspace: Option<String>,
    /// The folder is a unit of Terragrunt.
    pub uses_terragrunt: bool,
}

/// A template.
#[derive(Debug, Clone, PartialEq, Eq, Default)]
pub struct CloudFormation {
    /// Its file.
    pub template: PathBuf,
    /// Its parameters.
    pub parameters: BTreeMap<String, String>,
}

/// A CDK app.
#[derive(Debug, Clone, PartialEq, Eq, Default)]
pub struct Cdk {
    /// The folder of `cdk.json`, or of an assembly.
    pub folder: PathBuf,
    /// The arguments of `--context`.
    pub context: BTreeMap<String, String>,
    /// The stack to deploy with its dependencies, in place of all stacks.
    pub stack: Option<String>,
}

/// A template that has no file.
#[derive(Debug, Clone, PartialEq, Eq, Default)]
pub struct Converted {
    /// Its text.
    pub template: String,
    /// Its parameters, which may be secret.
    pub parameters: BTreeMap<String, String>,
    /// The file and the line that each resource was converted from, by its logical id. Those of its properties have the logical id and a
    /// JSON pointer, such as `Service/LoadBalancers/0`.
    pub places: BTreeMap<String, (PathBuf, u32)>,
    /// The logical id of a task role that the conversion has invented.
    pub invented_role: Option<String>,
}

/// An image that is built from the project's files.
#[derive(Debug, Clone, PartialEq, Default)]
pub struct Image {
    /// Its name in messages, which is unique in the project.
    pub name: String,
    /// The containers that run it. These rules have no `change`.
    pub users: Vec<LocalRule>,
    /// The build's context.
    pub context: PathBuf,
    /// The build's instructions.
    pub dockerfile: Dockerfile,
    /// The stage, the arguments, the secrets and the like.
    pub settings: crate::build::Settings,
    /// The rule with the longest matching path decides. Any other change in the context rebuilds the image.
    pub watch: Vec<WatchRule>,
}

/// Where a build's instructions are.
#[derive(Debug, Clone, PartialEq, Eq, Default)]
pub enum Dockerfile {
    /// In `Dockerfile` of the context.
    #[default]
    Usual,
    /// In this file.
    File(PathBuf),
    /// In this text.
    Inline(String),
}

/// What follows a change below a path.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct WatchRule {
    /// A file or a folder.
    pub path: PathBuf,
    /// Patterns as in `.dockerignore`, relative to the path.
    pub ignore: Vec<String>,
    /// The reaction.
    pub action: Action,
}

/// A reaction to a changed file.
#[derive(Debug, Clone, PartialEq, Eq)]
pub enum Action {
    /// Builds the image, and replaces its tasks.
    Rebuild,
    /// Copies the file below this absolute path of the running containers.
    Sync(String),
    /// Replaces the tasks by ones that have the file below this path.
    SyncAndRestart(String),
    /// Replaces the tasks, for a file that they mount.
    Restart,
    /// Does nothing, for a file that the tasks mount.
    Ignore,
}

/// A port on this machine's loopback address that leads to a task.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Port {
    /// The name of a service or a database.
    pub service: String,
    /// With 0, a free port is chosen.
    pub local: u16,
    /// The task's port.
    pub remote: u16,
}

/// A command as for `drydock run`.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct SetupCommand {
    /// The service whose settings it borrows.
    pub service: String,
    /// Its words.
    pub command: Vec<String>,
}

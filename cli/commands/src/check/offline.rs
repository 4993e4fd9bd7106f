//! Deploys the templates of `drydock check` in memory.

use std::collections::btree_map::{BTreeMap, Entry};
use std::path::{Path, PathBuf};

use clap::Args;
use drydock_check::offline::{Deployment, Names, Stack, likely_scope};
use drydock_check::{Account, Finding};
use drydock_client::context::Context;
use drydock_client::failure::Failure;
use drydock_client::output::words;
use drydock_kit::Scope;
use drydock_words::defaults::{DEFAULT_ACCOUNT, DEFAULT_REGION};

use crate::stack::assembly;
use crate::stack::source::{StackInputs, Wanted, wrong};

/// It is short, because templates build names of limited length from it.
const DEFAULT_STACK: &str = "app";

/// The templates to check in place of a cluster.
#[derive(Debug, Args)]
pub(super) struct Templates {
    /// Checks a CloudFormation template, without a cluster. If you repeat it, each stack is named after its file, and can import the
    /// exports of the earlier ones.
    #[arg(short, long = "file", value_name = "FILE", conflicts_with = "cdk")]
    files: Vec<PathBuf>,
    /// Checks the folder that `cdk synth` has written, without a cluster or Docker.
    #[arg(long, value_name = "FOLDER")]
    cdk: Option<PathBuf>,
    /// The stack to check. With -f, the name of the last template's stack.
    #[arg(long, value_name = "NAME")]
    pub(super) stack: Option<String>,
    #[command(flatten)]
    inputs: StackInputs,
}

/// The stacks of one region of an account.
struct Environment {
    deployment: Deployment,
    /// The template of each stack, by the stack's name.
    files: BTreeMap<String, String>,
}

/// The result of [`Templates::deploy`]. It has at least one environment.
pub(super) struct Deployed(Vec<Environment>);

impl Templates {
    /// Whether the command is about templates. A parameter without a template counts, so that it isn't silently ignored.
    pub(super) fn is_given(&self) -> bool {
        !self.files.is_empty() || self.cdk.is_some() || !self.inputs.is_empty()
    }

    pub(super) fn deploy(&self, context: &Context) -> Result<Deployed, Failure> {
        let all = self.read(context)?;
        let stacks: Vec<Stack> = all.iter().map(stack_of).collect();
        let default = Scope { region: DEFAULT_REGION.to_owned(), account: DEFAULT_ACCOUNT.to_owned() };
        let likely = stacks.iter().rfold(default, |fallback, stack| likely_scope(stack, fallback));
        let now = words::now().unsigned_abs().saturating_mul(1_000);
        let mut environments = BTreeMap::new();
        for (wanted, stack) in all.iter().zip(&stacks) {
            let region = wanted.context.client.region().unwrap_or(&likely.region);
            let account = wanted.account.as_ref().unwrap_or(&likely.account);
            let refused = |error: drydock_kit::AwsError| wrong(Path::new(&wanted.file), error.message);
            let environment = match environments.entry((account, region)) {
                Entry::Occupied(entry) => entry.into_mut(),
                Entry::Vacant(entry) => {
                    let scope = Scope { region: region.to_owned(), account: account.clone() };
                    entry.insert(Environment {
                        deployment: Deployment::new(scope, now).map_err(refused)?,
                        files: BTreeMap::new(),
                    })
                }
            };
            environment.deployment.deploy(stack).map_err(refused)?;
            for outline in environment.deployment.stacks() {
                environment
                    .files
                    .entry(outline.name.clone())
                    .or_insert_with(|| wanted.file_with(&outline.body).to_owned());
            }
        }
        Ok(Deployed(environments.into_values().collect()))
    }

    fn read(&self, context: &Context) -> Result<Vec<Wanted>, Failure> {
        let mut all = match &self.cdk {
            Some(folder) => assembly::read_templates(context, folder, self.stack.as_deref())?,
            None if self.files.is_empty() => {
                return Err(Failure::Usage("parameters and tags need -f or --cdk".to_owned()));
            }
            None => Vec::new(),
        };
        for (index, file) in self.files.iter().enumerate() {
            let mut name = match &self.stack {
                Some(name) if index + 1 == self.files.len() => name.clone(),
                _ if self.files.len() == 1 => DEFAULT_STACK.to_owned(),
                _ => file
                    .file_stem()
                    .unwrap_or_default()
                    .to_string_lossy()
                    .replace(|letter: char| !letter.is_ascii_alphanumeric(), "-"),
            };
            if name.is_empty() || name.contains(|letter: char| !letter.is_ascii_alphanumeric() && letter != '-') {
                return Err(Failure::Usage(format!(
                    "a stack's name can have only letters, digits and hyphens, unlike {name:?}"
                )));
            }
            if all.iter().any(|wanted| wanted.name == name) {
                name = format!("{name}-{}", index + 1);
            }
            all.push(Wanted::new(context.clone(), name, file)?);
        }
        self.inputs.give_to(&mut all)?;
        Ok(all)
    }
}

fn stack_of(wanted: &Wanted) -> Stack {
    Stack {
        name: wanted.name.clone(),
        template: wanted.body.clone(),
        parameters: wanted.parameters.clone(),
        files: wanted.files.clone(),
    }
}

impl Deployed {
    /// The findings of all stacks, with their files and lines.
    pub(super) fn findings(&self) -> Vec<Finding> {
        let mut all = Vec::new();
        for Environment { deployment, files } in &self.0 {
            for mut finding in deployment.findings() {
                for resource in finding.resource.iter_mut().chain(&mut finding.affected) {
                    resource.file = files.get(&resource.stack).cloned().unwrap_or_default();
                }
                all.push(finding);
            }
        }
        all.sort_by_key(Finding::verdict);
        all
    }

    /// The number of resources that were created.
    pub(super) fn resource_count(&self) -> usize {
        self.0.iter().flat_map(|environment| environment.deployment.stacks()).map(|stack| stack.resources.len()).sum()
    }

    /// The first environment's account. `--stack` chooses among several.
    pub(super) fn account(&self) -> Account<'_> {
        self.0[0].deployment.account()
    }

    /// The id that a resource has in [`Self::account`].
    pub(super) fn physical_id(&self, logical_id: &str) -> Option<String> {
        self.0[0].deployment.physical_id(logical_id).map(str::to_owned)
    }

    /// A sentence about [`Self::account`], with logical ids in the place of generated ones.
    pub(super) fn readable(&self, sentence: &str) -> String {
        Names::of(&self.0[0].deployment).readable(sentence)
    }
}

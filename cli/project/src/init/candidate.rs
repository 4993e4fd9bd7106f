//! What is known about a stack that was found, and which of several stacks is preferred. No IO.

use std::path::{Path, PathBuf};

use super::files::Files;
use super::has_word;
use super::inputs::Input;

/// Words for environments other than production, the most suitable first.
const ENVIRONMENTS: [&str; 8] = ["local", "dev", "development", "sandbox", "test", "staging", "stage", "stg"];

#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(super) enum Kind {
    Terraform,
    CloudFormation,
    Cdk,
    Compose,
}

pub(super) struct Candidate {
    pub kind: Kind,
    /// Its file or its folder.
    pub path: PathBuf,
    /// A file of Terraform's variables, or Compose's override file.
    pub extra_file: Option<PathBuf>,
    pub has_services: bool,
    /// Whether another template nests it.
    pub is_nested: bool,
    pub containers: Vec<Container>,
    /// The names of its repositories in ECR.
    pub repositories: Vec<String>,
    /// Its variables or parameters that have no value.
    pub inputs: Vec<Input>,
    /// Sentences for the proposed file.
    pub warnings: Vec<String>,
}

/// A container definition.
#[derive(Debug, Clone)]
pub(super) struct Container {
    pub family: String,
    pub name: String,
    pub image: String,
    /// Other words that the stack uses for it, such as the name of its resource.
    pub label: String,
}

impl Candidate {
    pub(super) fn new(kind: Kind, path: &Path) -> Self {
        Self {
            kind,
            path: path.to_owned(),
            extra_file: None,
            has_services: false,
            is_nested: false,
            containers: Vec::new(),
            repositories: Vec::new(),
            inputs: Vec::new(),
            warnings: Vec::new(),
        }
    }

    pub(super) fn runs_containers(&self) -> bool {
        self.has_services || !self.containers.is_empty() || self.kind == Kind::Compose
    }

    /// The stack with the lowest rank is proposed.
    pub(super) fn rank(&self, files: &Files) -> impl Ord + use<> {
        let path = files.relative(&self.path);
        let is_aside =
            self.is_nested || has_word(&path, &["modules", "examples", "tests", "fixtures", "docs", "old", "archive"]);
        let is_compose = self.kind == Kind::Compose;
        // Among Compose files, those with the name of an environment usually only override the plain one.
        let environment = if is_compose { None } else { environment_rank(&path) };
        let drawbacks = [!self.runs_containers(), is_aside, is_compose, !self.has_services, self.containers.is_empty()];
        (drawbacks, environment.unwrap_or(usize::MAX), self.warnings.len(), self.path.components().count())
    }
}

/// How well the environment that a path names suits development; 0 is best.
pub(super) fn environment_rank(path: &str) -> Option<usize> {
    ENVIRONMENTS.iter().position(|environment| has_word(path, &[environment]))
}

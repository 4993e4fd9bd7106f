//! Cases and fixtures, as they are read from a folder.

use std::collections::{BTreeMap, BTreeSet};
use std::path::{Path, PathBuf};
use std::time::Duration;

use anyhow::{Context as _, Result, ensure};

use crate::syntax;

/// What a case needs beyond the control plane.
#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub enum Need {
    /// It runs in virtual time too.
    #[default]
    Nothing,
    /// A controller's ports.
    Process,
    /// Real containers.
    Docker,
    /// A real EC2 machine, for this reason.
    Machine(String),
    /// A service that Drydock lacks, for this reason.
    Service(String),
}

/// A sequence of calls with their expected results.
#[derive(Debug, Clone, Default)]
pub struct Case {
    /// A sentence that states the behaviour.
    pub title: String,
    /// The file that has the case.
    pub file: PathBuf,
    /// The checks that confirm the behaviour, each as `FOLDER/NAME`.
    pub checks: Vec<String>,
    /// What it needs.
    pub need: Need,
    /// The reason why Drydock behaves differently, if it does.
    pub difference: Option<String>,
    pub(crate) steps: Vec<Step>,
}

#[derive(Debug, Clone)]
pub(crate) struct Step {
    pub(crate) line: usize,
    pub(crate) action: Action,
}

#[derive(Debug, Clone)]
pub(crate) enum Action {
    Call(Box<CallStep>),
    Let { name: String, value: String },
    Assert(String),
    Wait(Duration),
    Use(String),
}

#[derive(Debug, Clone, Default)]
pub(crate) struct CallStep {
    pub(crate) variable: Option<String>,
    pub(crate) repetition: Repetition,
    pub(crate) region: Option<String>,
    /// The variable that has a response of AssumeRole.
    pub(crate) caller: Option<String>,
    pub(crate) service: String,
    pub(crate) operation: String,
    /// JSON objects, once their variables are inserted.
    pub(crate) fields: String,
    pub(crate) outcome: Outcome,
    pub(crate) expectations: Vec<String>,
}

#[derive(Debug, Clone, Copy, Default)]
pub(crate) enum Repetition {
    #[default]
    Once,
    /// With a timeout, if the account's usual patience isn't enough.
    Until(Option<Duration>),
    Throughout(Duration),
    Times(u32),
}

#[derive(Debug, Clone, Default)]
pub(crate) enum Outcome {
    #[default]
    Success,
    Either,
    Refusal {
        codes: Vec<String>,
        message: Message,
    },
}

#[derive(Debug, Clone)]
pub(crate) enum Message {
    Any,
    Exactly(String),
    Containing(String),
}

impl Case {
    /// Whether it can be played at all.
    #[must_use]
    pub fn is_playable(&self) -> bool {
        !matches!(self.need, Need::Machine(_) | Need::Service(_))
    }

    /// The operations of a service about whose results the case itself has expectations.
    #[must_use]
    pub fn examined_operations(&self, service: &str) -> BTreeSet<&str> {
        let calls = self.steps.iter().filter_map(|step| match &step.action {
            Action::Call(call) => Some(call),
            _ => None,
        });
        let examined =
            calls.filter(|call| matches!(call.outcome, Outcome::Refusal { .. }) || !call.expectations.is_empty());
        examined.filter(|call| call.service == service).map(|call| call.operation.as_str()).collect()
    }
}

/// The cases of some files, with the fixtures that they may use.
#[derive(Debug, Default)]
pub struct Library {
    /// In the order of their files and lines.
    pub cases: Vec<Case>,
    pub(crate) fixtures: BTreeMap<String, Case>,
}

impl Library {
    /// Reads a `.txt` file, or all such files below a folder.
    ///
    /// # Errors
    /// A file can't be read, or has a mistake.
    pub fn read(path: impl AsRef<Path>) -> Result<Self> {
        let mut library = Self::default();
        library.add(path.as_ref())?;
        Ok(library)
    }

    /// Like [`Self::read`], in addition to what the library has.
    ///
    /// # Errors
    /// A file can't be read, or has a mistake.
    pub fn add(&mut self, path: &Path) -> Result<()> {
        if !path.is_dir() {
            let text = std::fs::read_to_string(path).with_context(|| format!("can't read {}", path.display()))?;
            return self.add_text(path, &text);
        }
        let entries = std::fs::read_dir(path)?.map(|entry| Ok(entry?.path())).collect::<Result<BTreeSet<_>>>()?;
        let mut wanted = entries.iter().filter(|entry| entry.is_dir() || entry.extension() == Some("txt".as_ref()));
        wanted.try_for_each(|entry| self.add(entry))
    }

    /// Adds the cases and fixtures of a file's text.
    ///
    /// # Errors
    /// The text has a mistake.
    pub fn add_text(&mut self, file: &Path, text: &str) -> Result<()> {
        for case in syntax::parse(file, text)? {
            if let Some(name) = case.title.strip_prefix("fixture ").map(str::to_owned) {
                let earlier = self.fixtures.insert(name.clone(), case);
                ensure!(
                    earlier.is_none_or(|earlier| earlier.file.file_name() == file.file_name()),
                    "two fixtures are named {name}"
                );
            } else {
                ensure!(!case.checks.is_empty(), "{}: \"{}\" names no check", file.display(), case.title);
                let has_steps = !case.steps.is_empty();
                ensure!(
                    has_steps == case.is_playable(),
                    "{}: the steps of \"{}\" don't fit its needs",
                    file.display(),
                    case.title
                );
                self.cases.push(case);
            }
        }
        Ok(())
    }
}

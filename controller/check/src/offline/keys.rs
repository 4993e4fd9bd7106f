//! The values that a template takes from elsewhere. The state never leaves the process, so nothing is encrypted or random.

use std::cell::RefCell;
use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;

use drydock_account::{Catalog, Progress};
use drydock_cloudformation::{Keys, placeholder};
use drydock_kit::MockKeyring;

use super::Deployment;
use super::saved::Saved;

/// Where an unknown value would come from.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
pub(super) enum Origin {
    Parameter,
    Import,
    ParameterStore,
    Secret,
    Attribute,
    /// A resource that wasn't created, which has a finding of its own.
    Resource,
    /// A target group that a template names by its ARN.
    TargetGroup,
    /// An answer to a CDK app's lookup, which is already part of its templates.
    Lookup,
}

impl Origin {
    /// The name under which `drydock dev` lists the value. Both derive their placeholders from it.
    fn source(self, name: &str) -> String {
        match self {
            Self::Parameter => format!("parameter.{name}"),
            Self::Import => format!("import.{name}"),
            Self::ParameterStore => format!("ssm.{name}"),
            Self::Secret => format!("secret.{name}"),
            Self::Attribute | Self::Resource | Self::TargetGroup | Self::Lookup => format!("{self:?} {name}"),
        }
    }
}

/// What a project knows about the values from outside its templates.
#[derive(Debug, Clone, Default)]
pub struct Outside {
    /// The values that the user has set, by their sources, such as `import.NAME` and `ssm.NAME`.
    pub given: BTreeMap<String, String>,
    /// The placeholders that the templates contain, each with the source that it stands for.
    pub invented: BTreeMap<String, String>,
    /// The logical ids of the resources that an earlier version has deployed, by their stacks. Somebody may have prepared them since.
    pub existing: BTreeMap<String, BTreeSet<String>>,
    /// The account's own resources, exports and parameters. They count only for a deployment in its region.
    pub account: Option<Arc<Catalog>>,
}

/// The placeholders that a deployment has given out.
#[derive(Debug, Clone, Default)]
pub(super) struct Unknowns {
    /// See [`Outside::given`].
    given: BTreeMap<String, String>,
    /// By [`placeholder::source`].
    names: RefCell<BTreeMap<String, (Origin, String)>>,
    /// Those of the stack that is being deployed.
    pub(super) unreported: RefCell<BTreeMap<Origin, BTreeSet<String>>>,
}

impl Unknowns {
    pub(super) fn invent(&self, origin: Origin, name: &str) -> String {
        let source = origin.source(name);
        if let Some(value) =
            self.given.get(&source).filter(|_| matches!(origin, Origin::Import | Origin::ParameterStore))
        {
            return value.clone();
        }
        let value = placeholder::of(&source);
        let source = placeholder::source(&value).map(|source| (source.to_owned(), (origin, name.to_owned())));
        self.names.borrow_mut().extend(source);
        self.unreported.borrow_mut().entry(origin).or_default().insert(name.to_owned());
        value
    }

    pub(super) fn is_given(&self, source: &str) -> bool {
        self.given.contains_key(source)
    }

    /// The name of what the first placeholder in a text stands for.
    pub(super) fn name_of(&self, text: &str) -> Option<String> {
        self.names.borrow().get(placeholder::source(text)?).map(|(_, name)| name.clone())
    }
}

impl Deployment {
    /// Takes these facts into account for the stacks that are deployed later.
    pub fn learn(&mut self, outside: &Outside) {
        let is_here = |catalog: &&Arc<Catalog>| {
            catalog.account.account_id == self.scope.account && catalog.account.region == self.scope.region
        };
        let catalog = outside.account.as_ref().filter(is_here);
        let saved_values = catalog.into_iter().flat_map(|catalog| catalog.account.values());
        self.unknowns.given = saved_values.chain(outside.given.clone()).collect();
        if self.saved.is_none() {
            self.saved = catalog.map(|catalog| Saved { catalog: catalog.clone(), progress: Progress::default() });
        }
        self.existing.clone_from(&outside.existing);
        for (text, name) in &outside.invented {
            let entry = placeholder::source(text).map(|source| (source.to_owned(), (Origin::Lookup, name.clone())));
            self.unknowns.names.get_mut().extend(entry);
        }
    }

    /// The fact that the first placeholder in a text stands for, such as `the import vpc`.
    pub(crate) fn source_of_text(&self, text: &str) -> Option<String> {
        let names = self.unknowns.names.borrow();
        let (origin, name) = names.get(placeholder::source(text)?)?;
        Some(match origin {
            Origin::Parameter => format!("the parameter {name}"),
            Origin::Import => format!("the import {name}"),
            Origin::ParameterStore => format!("the value of {name} in the Parameter Store"),
            Origin::Secret => format!("the value of the secret {name}"),
            Origin::Attribute => format!("the attribute {name}"),
            Origin::Resource => format!("{name}, which wasn't created"),
            Origin::TargetGroup => format!("the target group {}", name.split('/').nth(1).unwrap_or(name)),
            Origin::Lookup => format!("the result of {name}"),
        })
    }

    pub(super) fn keys(&self) -> Keys<'_> {
        Keys::new(self.query(), &MockKeyring(0)).dry(self)
    }
}

impl drydock_cloudformation::Unknowns for Deployment {
    fn parameter(&self, name: &str) -> String {
        self.unknowns.invent(Origin::ParameterStore, name)
    }

    fn secret(&self, id: &str, exists: bool) -> Option<String> {
        (!exists || self.doubts.is_incomplete_at_all(id)).then(|| self.unknowns.invent(Origin::Secret, id))
    }
}

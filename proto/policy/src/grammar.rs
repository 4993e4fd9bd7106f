//! Whether AWS accepts a policy, by the "Grammar of the IAM JSON policy language" in IAM's user guide. Only the leader asks, so a rule
//! can be added without a schema. Where a service is known to accept more than the grammar, or may do so, the rule isn't applied.

use std::collections::BTreeSet;
use std::fmt;

use serde::de::{Deserialize, Deserializer, Error, MapAccess, SeqAccess, Visitor};

use crate::{Document, Element, Statement};

/// A kind of policy, which decides the elements that a statement needs.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Grammar {
    /// A policy of a role, a user, a group or a session. It has no principals.
    Identity,
    /// The policy that says who may assume a role. It has no resources.
    Trust,
    /// The policy of a resource.
    Resource,
    /// The policy of a resource whose service takes statements without a `Resource`.
    ImpliedResource,
    /// The policy of a KMS key. KMS takes statements without an action or a resource, and gives them no effect.
    Key,
}

/// Why a text isn't a correct policy. It is displayed as an error's message, in AWS's words where they are known.
#[derive(Debug, Clone, PartialEq, Eq, thiserror::Error)]
pub enum Flaw {
    /// The text isn't a JSON object.
    #[error("The policy isn't a JSON object.")]
    NotJson,
    /// An object has the same key twice.
    #[error("The policy has the same key twice in one object.")]
    RepeatedKey,
    /// The policy or a statement has an element that the language lacks.
    #[error("The policy has the unknown element {0}.")]
    UnknownElement(String),
    /// The version, as JSON.
    #[error("The policy's Version is {0}, but must be \"2012-10-17\" or \"2008-10-17\".")]
    UnknownVersion(String),
    /// A required element is missing or empty.
    #[error("Missing required field {0}")]
    Missing(&'static str),
    /// This kind of policy can't have the element.
    #[error("Has prohibited field {0}")]
    Prohibited(&'static str),
    /// A statement has both the element and its opposite.
    #[error("A statement can't have both {0} and Not{0}.")]
    Contradictory(&'static str),
    /// The element's value has the wrong JSON type.
    #[error("The policy's {0} doesn't have the form that the policy language requires.")]
    Malformed(&'static str),
    /// The effect is neither `Allow` nor `Deny`.
    #[error("Invalid effect: {0}")]
    UnknownEffect(String),
    /// A key of `Principal` other than `AWS`, `Service`, `Federated` and `CanonicalUser`.
    #[error("Invalid type of principal: {0}.")]
    UnknownPrincipalType(String),
    /// A wildcard stands for a part of a principal's name.
    #[error("Invalid principal in policy: {0}. A wildcard can't stand for a part of a principal.")]
    PartialPrincipal(String),
    /// An action isn't `*`, and isn't a service and a name with one colon between them.
    #[error("Invalid action: {0}. An action needs the prefix of its service, as in s3:GetObject.")]
    InvalidAction(String),
    /// IAM has no such condition operator.
    #[error("Invalid Condition type: {0}.")]
    UnknownOperator(String),
    /// In IAM's own policies, a `Sid` has only letters and digits.
    #[error("Statement IDs (SID) must be alpha-numeric, unlike {0}.")]
    InvalidId(String),
    /// In IAM's own policies, every `Sid` is unique.
    #[error("Statement IDs (SID) in a single policy must be unique.")]
    RepeatedId,
}

impl Grammar {
    /// Reads a policy of this kind.
    ///
    /// # Errors
    /// Its first flaw.
    pub fn check(self, text: &str) -> Result<Document, Flaw> {
        let document = Document::parse(text)?;
        // The text is known to be JSON, so nothing else can fail.
        serde_json::from_str::<UniqueKeys>(text).map_err(|_| Flaw::RepeatedKey)?;
        let statements = document.statements()?;
        first_of(&document.flaws)?;
        if statements.is_empty() {
            return Err(Flaw::Missing("Statement"));
        }
        statements.iter().try_for_each(|statement| self.check_statement(statement))?;
        if matches!(self, Self::Identity | Self::Trust) {
            check_ids(statements)?;
        }
        Ok(document)
    }

    fn check_statement(self, statement: &Statement) -> Result<(), Flaw> {
        first_of(&statement.flaws)?;
        if statement.effect().is_none() {
            return Err(statement.effect.clone().map_or(Flaw::Missing("Effect"), Flaw::UnknownEffect));
        }
        let principals = || statement.principals.chosen().into_iter().flat_map(|names| names.all());
        for (element, is_empty) in [
            (Element::Principal, principals().next().is_none()),
            (Element::Action, statement.actions.patterns().is_empty()),
            (Element::Resource, statement.resources.patterns().is_empty()),
        ] {
            match self.need_of(element) {
                _ if statement.values_of(element) > 1 => return Err(Flaw::Contradictory(element.name())),
                Need::Required if is_empty => return Err(Flaw::Missing(element.name())),
                Need::Prohibited if statement.has(element) => return Err(Flaw::Prohibited(element.name())),
                _ => {}
            }
        }
        if self == Self::Trust && statement.principals.is_negated() {
            return Err(Flaw::Prohibited("NotPrincipal"));
        }
        if let Some(name) = principals().find(|name| *name != "*" && name.contains('*')) {
            return Err(Flaw::PartialPrincipal(name.clone()));
        }
        match statement.actions.patterns().iter().find(|action| !is_action(action)) {
            Some(action) => Err(Flaw::InvalidAction(action.clone())),
            None => Ok(()),
        }
    }

    const fn need_of(self, element: Element) -> Need {
        match (self, element) {
            (Self::Identity, Element::Principal) | (Self::Trust, Element::Resource) => Need::Prohibited,
            (Self::ImpliedResource | Self::Key, Element::Resource) | (Self::Key, Element::Action) => Need::Optional,
            _ => Need::Required,
        }
    }
}

enum Need {
    Required,
    Optional,
    Prohibited,
}

fn first_of(flaws: &[Flaw]) -> Result<(), Flaw> {
    flaws.first().cloned().map_or(Ok(()), Err)
}

fn is_action(action: &str) -> bool {
    action == "*" || action.split_once(':').is_some_and(|(service, name)| !service.is_empty() && !name.contains(':'))
}

fn check_ids(statements: &[Statement]) -> Result<(), Flaw> {
    let mut known = BTreeSet::new();
    for id in statements.iter().filter_map(Statement::id) {
        if !id.bytes().all(|byte| byte.is_ascii_alphanumeric()) {
            return Err(Flaw::InvalidId(id.to_owned()));
        }
        if !known.insert(id) {
            return Err(Flaw::RepeatedId);
        }
    }
    Ok(())
}

/// Any JSON in which no object repeats a key. `serde_json::Value` would silently keep the last value.
struct UniqueKeys;

impl<'de> Deserialize<'de> for UniqueKeys {
    fn deserialize<D: Deserializer<'de>>(deserializer: D) -> Result<Self, D::Error> {
        deserializer.deserialize_any(Self)
    }
}

macro_rules! accept {
    ($($method:ident($($kind:ty)?)),*) => {
        $(fn $method<E: Error>(self $(, _: $kind)?) -> Result<Self, E> {
            Ok(self)
        })*
    };
}

impl<'de> Visitor<'de> for UniqueKeys {
    type Value = Self;

    fn expecting(&self, out: &mut fmt::Formatter<'_>) -> fmt::Result {
        out.write_str("JSON")
    }

    accept!(visit_unit(), visit_bool(bool), visit_i64(i64), visit_u64(u64), visit_f64(f64), visit_str(&str));

    fn visit_seq<A: SeqAccess<'de>>(self, mut items: A) -> Result<Self, A::Error> {
        while items.next_element::<Self>()?.is_some() {}
        Ok(self)
    }

    fn visit_map<A: MapAccess<'de>>(self, mut entries: A) -> Result<Self, A::Error> {
        let mut keys = BTreeSet::new();
        while let Some((key, Self)) = entries.next_entry::<String, Self>()? {
            if !keys.insert(key) {
                return Err(A::Error::custom("a key is repeated"));
            }
        }
        Ok(self)
    }
}

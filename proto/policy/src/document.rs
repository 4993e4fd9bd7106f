//! The one parser of policy documents. It reads as much as it can and notes the flaws, because releases have stored policies that AWS
//! refuses. Replicas use the public methods in `apply`, so their results must never change. [`crate::Grammar`] is for the leader.

use serde_json::{Map, Value};

use crate::Flaw;
use crate::condition::Condition;

/// In other versions of the language, `${…}` is plain text.
const VERSION_WITH_VARIABLES: &str = "2012-10-17";
const VERSION_WITHOUT_VARIABLES: &str = "2008-10-17";

/// A policy as it is written.
#[derive(Debug, Clone)]
pub struct Document {
    pub(crate) statements: Result<Vec<Statement>, Flaw>,
    pub(crate) has_variables: bool,
    /// The flaws outside the statements.
    pub(crate) flaws: Vec<Flaw>,
}

/// What a statement does with the requests that it applies to.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
pub enum Effect {
    /// It allows them, unless another statement denies them.
    Allow,
    /// It denies them.
    Deny,
}

/// An element of a statement that has an opposite, such as `NotAction`.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Element {
    /// `Principal` or `NotPrincipal`.
    Principal,
    /// `Action` or `NotAction`.
    Action,
    /// `Resource` or `NotResource`.
    Resource,
}

/// One statement of a document.
#[derive(Debug, Clone, Default)]
pub struct Statement {
    pub(crate) id: Option<String>,
    /// As it is written.
    pub(crate) effect: Option<String>,
    pub(crate) principals: Selection<Names>,
    pub(crate) actions: Selection<Vec<String>>,
    pub(crate) resources: Selection<Vec<String>>,
    pub(crate) conditions: Vec<Condition>,
    has_condition: bool,
    /// The flaws that don't depend on the kind of policy.
    pub(crate) flaws: Vec<Flaw>,
}

/// An element and its opposite. A correct statement has at most one of them.
#[derive(Debug, Clone, Default)]
pub(crate) struct Selection<T> {
    listed: Option<T>,
    excepted: Option<T>,
    /// How many of the two are given with a value other than `null`.
    values: usize,
}

/// The principals of one element.
#[derive(Debug, Clone, Default)]
pub(crate) struct Names {
    /// Accounts, users, roles, sessions and `*`.
    pub(crate) identities: Vec<String>,
    pub(crate) services: Vec<String>,
    pub(crate) providers: Vec<String>,
    pub(crate) canonical_users: Vec<String>,
}

pub(crate) fn one_or_many(value: &Value) -> &[Value] {
    value.as_array().map_or(std::slice::from_ref(value), Vec::as_slice)
}

/// The JSON of a document's statements, for a service that adds or removes a statement and keeps the others as they are.
#[must_use]
pub fn written_statements(document: &Value) -> &[Value] {
    match &document["Statement"] {
        statements @ (Value::Array(_) | Value::Object(_)) => one_or_many(statements),
        _ => &[],
    }
}

impl Document {
    /// Reads a text.
    ///
    /// # Errors
    /// The text isn't a JSON object.
    pub fn parse(text: &str) -> Result<Self, Flaw> {
        Self::from_json(&serde_json::from_str(text).map_err(|_| Flaw::NotJson)?)
    }

    /// Reads a document that is part of other JSON.
    ///
    /// # Errors
    /// The value isn't an object.
    pub fn from_json(document: &Value) -> Result<Self, Flaw> {
        let mut flaws = Vec::new();
        for (name, value) in document.as_object().ok_or(Flaw::NotJson)? {
            match name.as_str() {
                "Version" if value != VERSION_WITH_VARIABLES && value != VERSION_WITHOUT_VARIABLES => {
                    flaws.push(Flaw::UnknownVersion(value.to_string()));
                }
                "Id" if !value.is_string() => flaws.push(Flaw::Malformed("Id")),
                "Version" | "Id" | "Statement" => {}
                _ => flaws.push(Flaw::UnknownElement(name.clone())),
            }
        }
        let statements = match document.get("Statement") {
            Some(written @ (Value::Array(_) | Value::Object(_))) => {
                Ok(one_or_many(written).iter().map(Statement::parse).collect())
            }
            Some(_) => Err(Flaw::Malformed("Statement")),
            None => Err(Flaw::Missing("Statement")),
        };
        Ok(Self { statements, has_variables: document["Version"] == VERSION_WITH_VARIABLES, flaws })
    }

    /// Whether a text is a JSON object with a `Statement` of any form. Most services of the releases ask no more of a policy.
    #[must_use]
    pub fn is_plausible(text: &str) -> bool {
        Self::parse(text).is_ok_and(|document| !matches!(document.statements, Err(Flaw::Missing(_))))
    }

    /// The statements, of which there may be none.
    ///
    /// # Errors
    /// `Statement` is missing, or is neither an object nor a list.
    pub fn statements(&self) -> Result<&[Statement], Flaw> {
        self.statements.as_deref().map_err(Flaw::clone)
    }

    /// Reads `allow` as `Allow`, and `DENY` as `Deny`, as API Gateway does in the response of an authorizer.
    #[must_use]
    pub fn with_effects_in_any_case(mut self) -> Self {
        for written in self.statements.iter_mut().flatten().filter_map(|statement| statement.effect.as_mut()) {
            if let Some(effect) = ["Allow", "Deny"].into_iter().find(|effect| written.eq_ignore_ascii_case(effect)) {
                effect.clone_into(written);
            }
        }
        self
    }
}

impl Statement {
    pub(crate) fn parse(written: &Value) -> Self {
        let Some(elements) = written.as_object() else {
            return Self { flaws: vec![Flaw::Malformed("Statement")], ..Self::default() };
        };
        let mut flaws = Vec::new();
        let mut conditions = Vec::new();
        for (name, value) in elements {
            match name.as_str() {
                "Sid" if !value.is_string() => flaws.push(Flaw::Malformed("Sid")),
                "Condition" if !value.is_null() => conditions = Condition::parse_all(value, &mut flaws),
                "Sid" | "Effect" | "Condition" | "Principal" | "NotPrincipal" | "Action" | "NotAction" | "Resource"
                | "NotResource" => {}
                _ => flaws.push(Flaw::UnknownElement(name.clone())),
            }
        }
        Self {
            id: written["Sid"].as_str().filter(|id| !id.is_empty()).map(str::to_owned),
            effect: elements
                .get("Effect")
                .map(|effect| effect.as_str().map_or_else(|| effect.to_string(), str::to_owned)),
            principals: Selection::parse(elements, Element::Principal, |value| Names::parse(value, &mut flaws)),
            actions: Selection::parse(elements, Element::Action, |value| texts(value, "Action", &mut flaws)),
            resources: Selection::parse(elements, Element::Resource, |value| texts(value, "Resource", &mut flaws)),
            conditions,
            has_condition: !written["Condition"].is_null(),
            flaws,
        }
    }

    /// The `Sid`, unless it is empty.
    #[must_use]
    pub fn id(&self) -> Option<&str> {
        self.id.as_deref()
    }

    /// `None` if the effect is missing or misspelled.
    #[must_use]
    pub fn effect(&self) -> Option<Effect> {
        match self.effect.as_deref()? {
            "Allow" => Some(Effect::Allow),
            "Deny" => Some(Effect::Deny),
            _ => None,
        }
    }

    /// Whether the statement has the element or its opposite, even if the value is `null`.
    #[must_use]
    pub const fn has(&self, element: Element) -> bool {
        match element {
            Element::Principal => self.principals.chosen().is_some(),
            Element::Action => self.actions.chosen().is_some(),
            Element::Resource => self.resources.chosen().is_some(),
        }
    }

    /// Whether exactly one of the element and its opposite has a value other than `null`.
    #[must_use]
    pub const fn has_one(&self, element: Element) -> bool {
        self.values_of(element) == 1
    }

    pub(crate) const fn values_of(&self, element: Element) -> usize {
        match element {
            Element::Principal => self.principals.values,
            Element::Action => self.actions.values,
            Element::Resource => self.resources.values,
        }
    }

    /// The texts in `Action`.
    #[must_use]
    pub fn actions(&self) -> &[String] {
        self.actions.listed.as_deref().unwrap_or(&[])
    }

    /// The texts in `NotAction`.
    #[must_use]
    pub fn excepted_actions(&self) -> &[String] {
        self.actions.excepted.as_deref().unwrap_or(&[])
    }

    /// The texts in `Resource`.
    #[must_use]
    pub fn resources(&self) -> &[String] {
        self.resources.listed.as_deref().unwrap_or(&[])
    }

    /// The texts in `NotResource`.
    #[must_use]
    pub fn excepted_resources(&self) -> &[String] {
        self.resources.excepted.as_deref().unwrap_or(&[])
    }

    /// The accounts, users, roles and `*` in `Principal`.
    #[must_use]
    pub fn identities(&self) -> &[String] {
        self.principals.listed.as_ref().map_or(&[], |names| &names.identities)
    }

    /// Whether the statement allows something to `*`, and has no `Condition` at all.
    #[must_use]
    pub fn is_open_to_everybody(&self) -> bool {
        self.effect() == Some(Effect::Allow) && !self.has_condition && self.identities().iter().any(|name| name == "*")
    }

    /// Whether the statement has an effect, an action and a resource, and no element that IAM lacks. Without any of these, its author's
    /// intent is unknown.
    #[must_use]
    pub fn is_whole(&self) -> bool {
        let is_unreadable = |flaw: &Flaw| matches!(flaw, Flaw::UnknownElement(_) | Flaw::Malformed("Condition"));
        self.effect().is_some()
            && self.has_one(Element::Action)
            && self.has_one(Element::Resource)
            && !self.flaws.iter().any(is_unreadable)
    }
}

impl Element {
    /// The name without `Not`.
    pub(crate) const fn name(self) -> &'static str {
        match self {
            Self::Principal => "Principal",
            Self::Action => "Action",
            Self::Resource => "Resource",
        }
    }
}

impl<T> Selection<T> {
    fn parse(elements: &Map<String, Value>, element: Element, mut read: impl FnMut(&Value) -> T) -> Self {
        let listed = elements.get(element.name());
        let excepted = elements.get(&format!("Not{}", element.name()));
        let values = listed.into_iter().chain(excepted).filter(|value| !value.is_null()).count();
        Self { listed: listed.map(&mut read), excepted: excepted.map(&mut read), values }
    }

    /// The value that counts, which is that of the opposite if both are given.
    pub(crate) const fn chosen(&self) -> Option<&T> {
        if self.is_negated() { self.excepted.as_ref() } else { self.listed.as_ref() }
    }

    pub(crate) const fn is_negated(&self) -> bool {
        self.excepted.is_some()
    }
}

impl Selection<Vec<String>> {
    pub(crate) fn patterns(&self) -> &[String] {
        self.chosen().map_or(&[], Vec::as_slice)
    }
}

impl Names {
    fn parse(written: &Value, flaws: &mut Vec<Flaw>) -> Self {
        let Some(kinds) = written.as_object() else {
            if written != "*" {
                flaws.push(Flaw::Malformed("Principal"));
            }
            return Self { identities: texts(written, "Principal", flaws), ..Self::default() };
        };
        let mut names = Self::default();
        for (kind, value) in kinds {
            let listed = texts(value, "Principal", flaws);
            match kind.as_str() {
                "AWS" => names.identities = listed,
                "Service" => names.services = listed,
                "Federated" => names.providers = listed,
                "CanonicalUser" => names.canonical_users = listed,
                _ => flaws.push(Flaw::UnknownPrincipalType(kind.clone())),
            }
        }
        names
    }

    pub(crate) fn all(&self) -> impl Iterator<Item = &String> {
        [&self.services, &self.identities, &self.providers, &self.canonical_users].into_iter().flatten()
    }
}

/// A text, or the texts of a list.
fn texts(value: &Value, element: &'static str, flaws: &mut Vec<Flaw>) -> Vec<String> {
    let items = one_or_many(value);
    if !items.iter().all(Value::is_string) {
        flaws.push(Flaw::Malformed(element));
    }
    items.iter().filter_map(Value::as_str).map(str::to_owned).collect()
}

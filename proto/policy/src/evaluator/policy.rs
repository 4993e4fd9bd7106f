//! Policies that are ready for evaluation, and whether a statement applies to a request.

use serde_json::json;

use super::context::Fact;
use super::patterns::Pattern;
use super::principals::Naming;
use super::{Request, Truth};
use crate::condition::Condition;
use crate::document::Selection;
use crate::{Document, Effect, Statement, wildcard};

/// The services whose resources' policies need no `Resource`.
const IMPLIED_RESOURCE: [&str; 3] = ["sts:", "ecr:", "elasticfilesystem:"];

/// The statements of one or more policies. The default has none, and so allows nothing.
#[derive(Debug, Clone, Default)]
pub struct Policy {
    pub(super) rules: Vec<Rule>,
}

/// A statement, with what its document says about it.
#[derive(Debug, Clone)]
pub(super) struct Rule {
    /// Such as `statement 2 of the policy logs`.
    pub(super) label: String,
    /// A statement without a valid effect may be meant to deny.
    pub(super) effect: Effect,
    /// Why the statement never applies with certainty.
    doubt: Option<String>,
    has_variables: bool,
    pub(super) statement: Statement,
}

/// The part of a statement that decides whether it applies.
#[derive(Debug, Clone, Copy)]
pub(super) enum Part<'a> {
    Action,
    Principal,
    Resource,
    Condition(&'a Condition),
    Doubt(&'a str),
}

impl Policy {
    /// Reads a document. `name` stands for it inside sentences, as in `the trust policy`. A text that isn't a JSON object is unknown.
    #[must_use]
    pub fn parse(name: &str, text: &str) -> Self {
        Document::parse(text).map_or_else(|_| Self::unknown(name), |document| Self::new(name, document))
    }

    /// Like [`Self::parse`], for a document that has been read.
    #[must_use]
    pub fn new(name: &str, document: Document) -> Self {
        let has_variables = document.has_variables;
        let rules = document.statements.into_iter().flatten().zip(1_usize..).map(|(statement, number)| {
            let label = format!("statement {} of {name}", statement.id.clone().unwrap_or_else(|| number.to_string()));
            Rule {
                effect: statement.effect().unwrap_or(Effect::Deny),
                doubt: statement.effect().is_none().then(|| format!("{label} has no valid Effect")),
                label,
                has_variables,
                statement,
            }
        });
        Self { rules: rules.collect() }
    }

    /// A policy that may allow anything. It is assumed to deny nothing.
    #[must_use]
    pub fn unknown(name: &str) -> Self {
        let written = json!({ "Effect": "Allow", "Principal": "*", "Action": "*", "Resource": "*" });
        let rule = Rule {
            label: name.to_owned(),
            effect: Effect::Allow,
            doubt: Some(format!("Drydock doesn't have the statements of {name}")),
            has_variables: false,
            statement: Statement::parse(&written),
        };
        Self { rules: vec![rule] }
    }

    /// Adds the statements of another policy.
    pub fn append(&mut self, mut other: Self) {
        self.rules.append(&mut other.rules);
    }

    /// Whether there is no statement.
    #[must_use]
    pub const fn is_empty(&self) -> bool {
        self.rules.is_empty()
    }

    /// Drops the statements that deny everybody under a condition, which usually demands TLS or a certain network.
    #[must_use]
    pub fn without_guardrails(mut self) -> Self {
        self.rules.retain(|Rule { effect, statement, .. }| {
            *effect == Effect::Allow || statement.conditions.is_empty() || !statement.principals.is_everybody()
        });
        self
    }

    /// Makes the statements apply to every caller, for a kind of policy whose principals mean nothing.
    #[must_use]
    pub fn without_principals(mut self) -> Self {
        for rule in &mut self.rules {
            rule.statement.principals = Selection::default();
        }
        self
    }
}

impl Selection<Vec<String>> {
    fn selects(&self, fits: impl Fn(&str) -> Truth) -> Truth {
        Truth::any(self.patterns().iter().map(|pattern| fits(pattern))).negated_if(self.is_negated())
    }
}

impl Rule {
    /// Whether the statement applies, and its first part that fits least. `naming` is `None` for the principal's own policies.
    pub(super) fn applies(&self, request: &Request<'_>, naming: Option<Naming>) -> (Truth, Part<'_>) {
        let statement = &self.statement;
        let action = statement.actions.selects(|pattern| {
            let is_unknown = request.context.is_placeholder(pattern);
            Truth::from(wildcard::matches_ignoring_case(pattern, request.action)).max(Truth::maybe_if(is_unknown))
        });
        let mut weakest = (action, Part::Action);
        if action == Truth::No {
            return weakest;
        }
        let mut consider = |truth, part| {
            if truth < weakest.0 {
                weakest = (truth, part);
            }
        };
        if let Some(doubt) = &self.doubt {
            consider(Truth::Maybe, Part::Doubt(doubt));
        }
        if let Some(naming) = naming {
            consider(statement.principals.include(request, naming, self.effect), Part::Principal);
        }
        if naming.is_none() || !statement.resources.patterns().is_empty() {
            consider(self.covers_resource(request), Part::Resource);
        } else {
            consider(covers_without_resource(request.action), Part::Resource);
        }
        for condition in &statement.conditions {
            consider(condition.holds(request, self.has_variables), Part::Condition(condition));
        }
        weakest
    }

    pub(super) fn malformed_resources(&self) -> impl Iterator<Item = &str> {
        let patterns = self.statement.resources.patterns().iter().map(String::as_str);
        // A variable or a template's dynamic reference may stand for a whole ARN.
        patterns.filter(|pattern| !pattern.starts_with("arn:") && !pattern.starts_with(['*', '$', '{']))
    }

    fn covers_resource(&self, request: &Request<'_>) -> Truth {
        self.statement.resources.selects(|written| match request.resource {
            _ if written == "*" => Truth::Yes,
            None => Truth::Maybe,
            Some(resource) => Pattern::new(written, self.has_variables, request)
                .map_or(Truth::No, |pattern| pattern.matches(resource, request.context)),
        })
    }

    /// A clause that says why a part leaves it open whether the statement applies.
    pub(super) fn explain_doubt(&self, part: Part<'_>) -> String {
        let label = &self.label;
        match part {
            Part::Doubt(doubt) => doubt.to_owned(),
            Part::Action => format!("Drydock can't tell whether {label} covers the action"),
            Part::Principal => format!("Drydock can't tell whether {label} covers the caller"),
            Part::Resource => format!("Drydock can't tell whether {label} covers the resource"),
            Part::Condition(condition) => format!("Drydock can't decide the condition on {} in {label}", condition.key),
        }
    }

    /// A clause that says why the statement doesn't apply, although it has the action.
    pub(super) fn explain_miss(&self, part: Part<'_>, request: &Request<'_>) -> Option<String> {
        let resources = &self.statement.resources;
        let reason = match part {
            Part::Action | Part::Doubt(_) => return None,
            Part::Principal => format!("is only for {}", self.statement.principals.describe()),
            Part::Resource if resources.is_negated() => "excepts the resource".to_owned(),
            Part::Resource if resources.patterns().is_empty() => "has no Resource".to_owned(),
            Part::Resource if self.malformed_resources().any(|resource| !request.context.is_placeholder(resource)) => {
                "has a name or a URL as its Resource, where it needs an ARN".to_owned()
            }
            Part::Resource => format!("covers only {}", resources.patterns().join(", ")),
            Part::Condition(Condition { key, .. }) => match request.fact(key) {
                Fact::Values(values) => {
                    format!("has a condition on {key} that the value {} doesn't meet", values.join(", "))
                }
                Fact::Absent | Fact::Unknown => format!("has a condition on {key}, and the call doesn't have that key"),
            },
        };
        Some(format!("{} {reason}", self.label))
    }
}

/// Whether a statement without a `Resource` in a resource's policy covers that resource. Only some services' guides say so.
fn covers_without_resource(action: &str) -> Truth {
    if IMPLIED_RESOURCE.iter().any(|service| action.starts_with(service)) {
        Truth::Yes
    } else {
        Truth::maybe_if(!action.starts_with("kms:"))
    }
}

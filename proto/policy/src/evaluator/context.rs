//! The condition keys of a request. A key has values, is known to be absent, or is unknown.

use std::collections::{BTreeMap, BTreeSet};

use super::{Principal, Request};

/// In a record, this mark precedes a key whose values are a JSON list.
const LIST_MARK: &str = "[]";
/// In a record, this mark precedes a prefix whose keys are all known.
const PREFIX_MARK: &str = "*";

/// What is known about a request's condition keys. Their names ignore case.
#[derive(Debug, Clone, Default)]
pub struct Context {
    /// An absent key has no values.
    keys: BTreeMap<String, Vec<String>>,
    /// All keys that start with one of these prefixes are in `keys`.
    complete_prefixes: BTreeSet<String>,
    placeholder_test: Option<fn(&str) -> bool>,
}

#[derive(Debug, Clone, PartialEq, Eq)]
pub(super) enum Fact<'a> {
    /// There is at least one.
    Values(Vec<&'a str>),
    Absent,
    Unknown,
}

impl Context {
    /// Gives a key its only value.
    pub fn set(&mut self, key: &str, value: &str) {
        self.set_all(key, [value]);
    }

    /// Gives a key its values. Without any, the key is absent.
    pub fn set_all(&mut self, key: &str, values: impl IntoIterator<Item = impl Into<String>>) {
        self.keys.insert(key.to_ascii_lowercase(), values.into_iter().map(Into::into).collect());
    }

    /// Adds a value to a key. A request can have two tags whose names differ only in case, and neither may hide the other.
    pub fn add(&mut self, key: &str, value: &str) {
        self.keys.entry(key.to_ascii_lowercase()).or_default().push(value.to_owned());
    }

    /// Says that the request doesn't have a key.
    pub fn set_absent(&mut self, key: &str) {
        self.set_all(key, None::<String>);
    }

    /// Makes a key unknown again.
    pub fn forget(&mut self, key: &str) {
        self.keys.remove(&key.to_ascii_lowercase());
    }

    /// Says that the request has no further keys with a prefix. Under a prefix of tags, which ends with `/`, AWS's own tags stay unknown.
    pub fn complete(&mut self, prefix: &str) {
        self.complete_prefixes.insert(prefix.to_ascii_lowercase());
    }

    /// Adds the keys of another context, which replace those with the same names.
    pub fn extend(&mut self, other: &Self) {
        self.keys.extend(other.keys.clone());
        self.complete_prefixes.extend(other.complete_prefixes.iter().cloned());
    }

    /// Sets the test for texts that contain an invented value. Such a value may be equal to any other, in requests and in policies.
    /// From then on, a `?` at the end of a resource stands for an unknown letter, as in the suffix of a secret's ARN.
    pub fn recognise_placeholders(&mut self, test: fn(&str) -> bool) {
        self.placeholder_test = Some(test);
    }

    /// The keys in the form in which they are stored, with at most `bytes_max` bytes of names and values beside the short prefixes. The
    /// keys that don't fit become unknown. A key with one value is stored plainly, as the releases store it.
    #[must_use]
    pub fn to_record(&self, bytes_max: usize) -> BTreeMap<String, String> {
        let mut record = BTreeMap::new();
        let mut prefixes = self.complete_prefixes.clone();
        let mut room = bytes_max;
        for (key, values) in &self.keys {
            let (name, value) = match &values[..] {
                [only] => (key.clone(), only.clone()),
                _ => (format!("{LIST_MARK}{key}"), serde_json::json!(values).to_string()),
            };
            if let Some(left) = room.checked_sub(name.len() + value.len()) {
                room = left;
                record.insert(name, value);
            } else {
                prefixes.retain(|prefix| !key.starts_with(prefix));
            }
        }
        record.extend(prefixes.iter().map(|prefix| (format!("{PREFIX_MARK}{prefix}"), String::new())));
        record
    }

    /// The reverse of [`Self::to_record`]. A key whose list can't be read is unknown.
    #[must_use]
    pub fn from_record(record: &BTreeMap<String, String>) -> Self {
        let mut context = Self::default();
        for (name, value) in record {
            if let Some(prefix) = name.strip_prefix(PREFIX_MARK) {
                context.complete(prefix);
            } else if let Some(key) = name.strip_prefix(LIST_MARK) {
                if let Ok(values) = serde_json::from_str::<Vec<String>>(value) {
                    context.set_all(key, values);
                }
            } else {
                context.set(name, value);
            }
        }
        context
    }

    pub(super) fn is_partly_known(&self, value: &str) -> bool {
        self.placeholder_test.is_some_and(|test| test(value) || value.ends_with('?'))
    }

    pub(super) fn is_placeholder(&self, text: &str) -> bool {
        self.placeholder_test.is_some_and(|test| test(text))
    }

    fn is_complete(&self, key: &str) -> bool {
        self.complete_prefixes.iter().any(|prefix| {
            key.strip_prefix(prefix).is_some_and(|name| !(prefix.ends_with('/') && name.starts_with("aws:")))
        })
    }
}

impl<'a> Request<'a> {
    pub(super) fn fact(&self, key: &str) -> Fact<'a> {
        let key = key.to_ascii_lowercase();
        match self.context.keys.get(&key) {
            Some(values) if values.is_empty() => Fact::Absent,
            Some(values) => Fact::Values(values.iter().map(String::as_str).collect()),
            None => match fact_of_principal(self.principal, &key) {
                Fact::Unknown if self.context.is_complete(&key) => Fact::Absent,
                fact => fact,
            },
        }
    }
}

fn value(text: &str) -> Fact<'_> {
    Fact::Values(vec![text])
}

/// The keys that follow from who makes the call.
fn fact_of_principal<'a>(principal: Principal<'a>, key: &str) -> Fact<'a> {
    match principal {
        Principal::Role(role) => match key {
            "aws:principalarn" => value(&role.arn),
            "aws:principalaccount" | "kms:calleraccount" => value(&role.account),
            "aws:principaltype" => value("AssumedRole"),
            "aws:principalisawsservice" => value("false"),
            "aws:principalservicename" | "aws:username" | "aws:sourceowner" => Fact::Absent,
            _ => {
                let tag = key.strip_prefix("aws:principaltag/").and_then(|name| role.tags.get(name));
                tag.map_or(Fact::Unknown, |text| value(text))
            }
        },
        Principal::Service { name, .. } => match key {
            "aws:principalservicename" => value(name),
            "aws:principalisawsservice" => value("true"),
            "aws:principalorgid"
            | "aws:sourcevpc"
            | "aws:sourcevpce"
            | "aws:multifactorauthpresent"
            | "sts:externalid"
            | "lambda:functionurlauthtype"
            | "lambda:invokedviafunctionurl" => Fact::Absent,
            _ => Fact::Unknown,
        },
        Principal::Anonymous => match key {
            "aws:principalarn" | "aws:principalorgid" => Fact::Absent,
            _ => Fact::Unknown,
        },
        Principal::OriginIdentity { .. } | Principal::Unknown => Fact::Unknown,
    }
}

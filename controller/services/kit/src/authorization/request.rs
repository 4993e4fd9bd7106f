//! A request as authorization reads it. It stays JSON, because one declaration covers many operations, and because `drydock check` asks
//! about requests of which it knows only some fields.

use drydock_model::arn::partition;
use drydock_policy::{Arn, Context};
use serde_json::Value;

use super::{ArnForm, Authorization, Source};
use crate::table::{self, Members, Records};
use crate::{Query, Registry, Scope, State};

/// A request, with the state in which it arrives.
#[derive(Clone, Copy)]
pub struct ApiRequest<'a> {
    /// The state of the controller that was asked.
    pub state: &'a State,
    /// The region and account in which the request acts.
    pub scope: &'a Scope,
    /// The declaration of the request's API.
    pub api: &'static Authorization,
    /// AWS's name of the operation.
    pub operation: &'a str,
    /// The request in AWS's JSON.
    pub fields: &'a Value,
}

/// The part of a name, an ARN or a URL after its last slash.
#[must_use]
pub fn last_segment(name: &str) -> &str {
    name.rsplit_once('/').map_or(name, |(_, segment)| segment)
}

/// The ARN with the number in its last field written plainly, because handlers read `01` and `+1` as revision 1.
#[must_use]
pub fn with_plain_number(arn: String) -> String {
    match arn.rsplit_once(':').and_then(|(start, last)| Some((start, last.parse::<u64>().ok()?))) {
        Some((start, number)) => format!("{start}:{number}"),
        None => arn,
    }
}

impl<'a> ApiRequest<'a> {
    /// `None` if the package isn't one of AWS's APIs.
    pub(super) fn new(
        state: &'a State,
        scope: &'a Scope,
        package: &str,
        operation: &'a str,
        fields: &'a Value,
    ) -> Option<Self> {
        let api = Registry::of(state).authorization(package)?;
        Some(Self { state, scope, api, operation, fields })
    }

    /// A view of the state in the request's region.
    #[must_use]
    pub fn query(&self) -> Query<'a> {
        Query::new(self.state, self.scope)
    }

    /// The texts in some fields, except empty ones. Spaces separate the fields, and a path such as `Tags.ResourceId` leads through
    /// structures and lists.
    pub fn texts(&self, paths: &str) -> impl Iterator<Item = &'a str> + use<'a> {
        texts_in(self.fields, paths).into_iter()
    }

    /// The first of [`Self::texts`].
    #[must_use]
    pub fn text(&self, paths: &str) -> Option<&'a str> {
        self.texts(paths).next()
    }

    /// The ARN for a name or an ARN. It is in the request's own region and account, because that is where the request acts.
    #[must_use]
    pub fn arn(&self, kind: &str, name: &str) -> String {
        self.arn_in(self.api.prefix, self.api.arns, kind, name)
    }

    /// Like [`Self::arn`], for another service or another form.
    #[must_use]
    pub fn arn_in(&self, prefix: &str, form: ArnForm, kind: &str, name: &str) -> String {
        let Scope { region, account } = self.scope;
        let partition = partition(region);
        let (region, account): (&str, &str) = match form {
            ArnForm::Regional => (region, account),
            ArnForm::WithoutRegion => ("", account),
            ArnForm::WithoutAccount => (region, ""),
            ArnForm::Global => ("", ""),
        };
        let (kind, name) = Arn::parse(name).map_or((kind, name), |arn| ("", arn.resource));
        ["arn:", partition, ":", prefix, ":", region, ":", account, ":", kind, name].concat()
    }

    /// [`Self::arn`] for each of [`Self::texts`].
    #[must_use]
    pub fn arns(&self, kind: &str, paths: &str) -> Vec<String> {
        self.texts(paths).map(|name| self.arn(kind, name)).collect()
    }

    /// The ARNs from some sources.
    #[must_use]
    pub fn resources(&self, sources: &[Source]) -> Vec<String> {
        let arns_of = |source: &Source| match *source {
            Source::Names(kind, paths) => self.arns(kind, paths),
            Source::Ids(kind, paths) => self.texts(paths).map(|id| self.arn(kind, last_segment(id))).collect(),
            Source::Arns(paths) => self.texts(paths).map(|arn| self.whole_arn(arn)).collect(),
            Source::New(kind) => vec![self.arn(kind, "*")],
            Source::Stored { kind, field } => Vec::from_iter(self.stored(kind, field)),
            Source::Custom(find) => find(self),
        };
        sources.iter().flat_map(arns_of).collect()
    }

    /// A field of the resource that the API's table would find for this request. `None` if there is no such resource.
    #[must_use]
    pub fn stored(&self, kind: &str, field: &str) -> Option<String> {
        self.in_table(|records, given| {
            let (_, record) = records.named(records.kind(kind), given).ok()?;
            Some(record.members.get(field)?.as_str()?.to_owned())
        })
    }

    /// Looks something up with the arguments that a handler of the API's table gets.
    pub fn in_table<T>(&self, find: impl FnOnce(&Records<'_>, &Members) -> Option<T>) -> Option<T> {
        let table = Registry::of(self.state).table(self.api.package)?;
        find(&Records::new(table, self.state, &table::home(table, self.scope)), self.fields.as_object()?)
    }

    /// The texts in the response to one of the API's reads. There are none if the read is refused, as it is for a missing resource.
    #[must_use]
    pub fn look_up(&self, operation: &str, request: &Value, paths: &str) -> Vec<String> {
        match crate::resources::read(&self.query(), &format!("{}:{operation}", self.api.package), request) {
            Ok(response) => texts_in(&response, paths).into_iter().map(str::to_owned).collect(),
            Err(_) => Vec::new(),
        }
    }

    /// Sets condition keys that repeat one field each, and are absent without that field. Each pair has a key and its field.
    pub fn copy_keys(&self, copies: &[(&str, &str)], keys: &mut Context) {
        for (key, field) in copies {
            match &self.fields[field] {
                Value::Null => keys.set_absent(key),
                Value::String(text) => keys.set(key, text),
                other => keys.set(key, &other.to_string()),
            }
        }
    }

    /// The ARN of the resource that the API's table would find, which also takes the id at the end of an ARN.
    #[must_use]
    pub fn whole_arn(&self, given: &str) -> String {
        let stored = self.in_table(|records, _| {
            let (kind, _, record) = records.with_arn(given).ok()?;
            Some(record.members.get(kind.arn)?.as_str()?.to_owned())
        });
        stored.unwrap_or_else(|| self.arn("", given))
    }
}

fn texts_in<'a>(document: &'a Value, paths: &str) -> Vec<&'a str> {
    let mut found = Vec::new();
    for path in paths.split(' ') {
        collect(document, path, &mut found);
    }
    found
}

fn collect<'a>(value: &'a Value, path: &str, found: &mut Vec<&'a str>) {
    match value {
        Value::Array(items) => items.iter().for_each(|item| collect(item, path, found)),
        Value::String(text) if path.is_empty() && !text.is_empty() => found.push(text),
        Value::Object(_) => {
            let (field, rest) = path.split_once('.').unwrap_or((path, ""));
            collect(&value[field], rest, found);
        }
        _ => {}
    }
}

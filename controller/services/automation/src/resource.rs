//! Reads the tables' resources as JSON. Requests by gRPC and resources of earlier releases were never checked, so a field that is missing
//! or has the wrong type reads as empty.

use drydock_kit::pattern::millionths;
use drydock_kit::proto::state::RecordedResource;
use drydock_kit::table::Members;
use drydock_kit::{Apply, Millis, Origin, Scope, State};
use serde_json::Value;

/// Lenient access to the fields of an object.
pub(crate) trait Fields {
    fn field(&self, name: &str) -> &Value;

    fn has(&self, name: &str) -> bool {
        !self.field(name).is_null()
    }

    fn text(&self, name: &str) -> &str {
        self.field(name).as_str().unwrap_or_default()
    }

    fn list(&self, name: &str) -> &[Value] {
        self.field(name).as_array().map_or(&[], Vec::as_slice)
    }

    fn count(&self, name: &str) -> Option<u32> {
        self.field(name).as_u64().and_then(|count| count.try_into().ok())
    }

    /// A number in millionths.
    fn exact(&self, name: &str) -> Option<i128> {
        millionths(&self.field(name).as_number()?.to_string())
    }

    /// A time, which documents have in seconds.
    fn time(&self, name: &str) -> Option<Millis> {
        Millis::try_from((self.exact(name)? / 1_000).clamp(0, 1 << 48)).ok()
    }
}

impl Fields for Value {
    fn field(&self, name: &str) -> &Value {
        &self[name]
    }
}

impl Fields for Members {
    fn field(&self, name: &str) -> &Value {
        self.get(name).unwrap_or(&Value::Null)
    }
}

/// A resource by its name in the state.
pub(crate) fn load(state: &State, scope: &Scope, name: &str) -> Option<Value> {
    serde_json::from_str(&state.document::<RecordedResource>(scope, name)?.json).ok()
}

/// The resources whose names start with `prefix`, with their names.
pub(crate) fn load_all(state: &State, scope: &Scope, prefix: &str) -> Vec<(String, Value)> {
    let rows = state.documents_from::<RecordedResource>(scope, prefix, "");
    rows.filter_map(|(name, row)| Some((name.to_owned(), serde_json::from_str(&row.json).ok()?))).collect()
}

/// Replaces the fields of an existing resource.
pub(crate) fn save(apply: &mut Apply<'_>, name: &str, fields: &Value) {
    if let Some(row) = apply.state.document::<RecordedResource>(apply.scope, name) {
        apply.put_document(apply.scope, name, &RecordedResource { json: render(fields.clone()), ..row });
    }
}

/// Renders JSON in an order that no setting of a library changes.
pub(crate) fn render(mut document: Value) -> String {
    document.sort_all_objects();
    document.to_string()
}

/// A time as `2027-01-15T08:00:00Z`, or in another format of `strftime`.
pub(crate) fn format_time(format: &str, at: Millis) -> String {
    let at = i64::try_from(at).ok().and_then(|at| jiff::Timestamp::from_millisecond(at).ok());
    at.map(|at| at.strftime(format).to_string()).unwrap_or_default()
}

/// The usual format for [`format_time`].
pub(crate) const ISO: &str = "%Y-%m-%dT%H:%M:%SZ";

/// A refusal that has no exception yet, because several services share its rule.
pub(crate) struct Flaw {
    pub(crate) origin: Origin,
    pub(crate) text: String,
}

impl Flaw {
    pub(crate) fn new(origin: Origin, text: impl Into<String>) -> Self {
        Self { origin, text: text.into() }
    }
}

/// The flaw of the first condition that is true.
pub(crate) fn first_problem(conditions: &[(bool, Origin, &str)]) -> Result<(), Flaw> {
    let first = conditions.iter().find(|(is_wrong, ..)| *is_wrong);
    first.map_or(Ok(()), |(_, origin, text)| Err(Flaw::new(origin.clone(), *text)))
}

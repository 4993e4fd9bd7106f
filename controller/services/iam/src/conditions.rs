//! The conditions of statements, for operators that compare texts or ARNs and for the keys that a request is known to have.

use std::collections::BTreeMap;

use drydock_model::wildcard;
use serde_json::Value;

use crate::documents::texts;

/// The values of a request's condition keys, by their names in lower case.
pub(crate) type Context = BTreeMap<String, String>;

/// Whether all parts of a `Condition` hold. `None` if that depends on another key, another operator or a variable.
pub(crate) fn holds(condition: &Value, context: &Context) -> Option<bool> {
    let mut verdict = Some(true);
    for (operator, keys) in condition.as_object().into_iter().flatten() {
        for (key, wanted) in keys.as_object()? {
            let actual = context.get(&key.to_ascii_lowercase());
            match actual.and_then(|actual| compare(operator, &texts(Some(wanted)), actual)) {
                Some(false) => return Some(false),
                Some(true) => {}
                None => verdict = None,
            }
        }
    }
    verdict
}

fn compare(operator: &str, wanted: &[&str], actual: &str) -> Option<bool> {
    if wanted.iter().any(|text| text.contains("${")) {
        return None;
    }
    let is_like = || wanted.iter().any(|pattern| wildcard::matches(pattern, actual));
    match operator.trim_end_matches("IfExists") {
        "StringEquals" => Some(wanted.contains(&actual)),
        "StringNotEquals" => Some(!wanted.contains(&actual)),
        "StringLike" | "ArnLike" | "ArnEquals" => Some(is_like()),
        "StringNotLike" | "ArnNotLike" | "ArnNotEquals" => Some(!is_like()),
        _ => None,
    }
}

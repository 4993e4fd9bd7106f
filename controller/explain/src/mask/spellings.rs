//! The forms that a value takes on its way into a message.

use base64::Engine as _;
use base64::engine::general_purpose::STANDARD_NO_PAD;
use percent_encoding::{AsciiSet, NON_ALPHANUMERIC, utf8_percent_encode};
use serde_json::Value;

use super::MIXED_BYTES_MIN;
use crate::findings::printable;

const ESCAPED_IN_URLS: &AsciiSet = &NON_ALPHANUMERIC.remove(b'-').remove(b'.').remove(b'_').remove(b'~');

/// All forms of a value, in lower case.
pub(super) fn of(value: &str) -> impl Iterator<Item = String> {
    let in_json = escaped_for_json(value);
    let in_url = utf8_percent_encode(value, ESCAPED_IN_URLS).to_string();
    let mut all = vec![
        value.to_owned(),
        value.to_lowercase(),
        value.to_uppercase(),
        printable(value),
        value.split_whitespace().collect::<Vec<_>>().join(" "),
        unquoted(&format!("{value:?}")),
        // Terraform's `jsonencode` escapes these too.
        in_json.replace('<', "\\u003c").replace('>', "\\u003e").replace('&', "\\u0026"),
        escaped_for_json(&in_json),
        in_json,
        in_url.replace("%20", "+"),
        in_url,
        value.replace('&', "&amp;").replace('<', "&lt;").replace('>', "&gt;").replace('"', "&quot;"),
    ];
    all.extend((value.len() >= MIXED_BYTES_MIN).then(|| STANDARD_NO_PAD.encode(value)));
    all.into_iter().map(|form| form.to_ascii_lowercase()).filter(|form| !form.trim().is_empty())
}

fn unquoted(quoted: &str) -> String {
    quoted[1..quoted.len() - 1].to_owned()
}

fn escaped_for_json(text: &str) -> String {
    unquoted(&Value::from(text).to_string())
}

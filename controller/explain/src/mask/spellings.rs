//! The forms that a value takes on its way into a message.

use base64::Engine as _;
use base64::engine::general_purpose::STANDARD_NO_PAD;
use serde_json::Value;

use super::MIXED_BYTES_MIN;
use crate::findings::printable;

/// All forms of a value, in lower case.
pub(super) fn of(value: &str) -> impl Iterator<Item = String> {
    let in_json = escaped_for_json(value);
    let in_url = percent_encoded(value);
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

fn percent_encoded(text: &str) -> String {
    let encoded = |byte: u8| match byte.is_ascii_alphanumeric() || b"-._~".contains(&byte) {
        true => char::from(byte).to_string(),
        false => format!("%{byte:02x}"),
    };
    text.bytes().map(encoded).collect()
}

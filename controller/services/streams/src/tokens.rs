//! The outer form of shard iterators and of the tokens of ListShards. The text inside starts with the stream's name and a slash, by
//! which the request is authorized.

use base64::Engine as _;
use base64::engine::general_purpose::STANDARD;

/// The start of AWS's tokens, which is three whole bytes in Base64.
const START: &str = "AAAA";

/// As on AWS, a token is Base64.
pub(crate) fn encode(text: &str) -> String {
    format!("{START}{}", STANDARD.encode(text))
}

/// The text of a token in either form. AWS ignores the quotes that a script has copied from JSON.
pub(crate) fn decode(token: &str) -> String {
    let token = token.trim_matches('"');
    let bytes = token.strip_prefix(START).and_then(|rest| STANDARD.decode(rest).ok());
    bytes.and_then(|bytes| String::from_utf8(bytes).ok()).unwrap_or_else(|| token.to_owned())
}

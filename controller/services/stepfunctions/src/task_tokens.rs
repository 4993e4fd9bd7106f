//! Task tokens. A token names its call, and proves with a digest that it was handed out.

use base64::Engine as _;
use base64::engine::general_purpose::STANDARD;
use drydock_kit::SCHEMA_FAIR_STORES;

use crate::digest;
use crate::proto::state::WorkflowExecution;

/// As on AWS, a token is Base64.
pub(crate) fn new(execution: &WorkflowExecution, number: u64) -> String {
    let text = format!("{}.{number}.{}", execution.id, digest(&format!("{} {number}", execution.secret)));
    STANDARD.encode(text)
}

/// The name of the call's document, for a token in either form. The plain text has dots, so it is never valid Base64.
pub(crate) fn call_name(schema: u32, token: &str) -> Option<String> {
    let bytes = STANDARD.decode(token).ok().filter(|_| schema >= SCHEMA_FAIR_STORES);
    let text = bytes.as_deref().map_or(Ok(token), std::str::from_utf8).ok()?;
    let [id, number, _] = text.splitn(3, '.').collect::<Vec<_>>()[..] else { return None };
    Some(format!("{id}/{number}"))
}

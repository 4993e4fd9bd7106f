//! The sensitive values that this process has come across. Whoever reads such a value reports it here, and all messages for people pass
//! through [`shown`]. The values belong to the process, because any later error can quote them.

use std::sync::{PoisonError, RwLock};

use drydock_cloudformation::placeholder::is_placeholder;
use drydock_explain::findings::printable_lines;
use drydock_explain::mask::Mask;
use drydock_explain::secrets::is_likely_secret;
use serde_json::Value;

static MASK: RwLock<Mask> = RwLock::new(Mask::new());

/// Masks these values from now on. A placeholder is Drydock's own invention, and no secret.
pub fn learn(values: impl IntoIterator<Item = impl AsRef<str>>) {
    let real: Vec<_> = values.into_iter().filter(|value| !is_placeholder(value.as_ref())).collect();
    MASK.write().unwrap_or_else(PoisonError::into_inner).extend(real);
}

/// Masks what may be a secret in a line of assignments that can't be parsed, because its error quotes it.
pub fn learn_from_broken(line: &str) {
    let bare =
        |text: &str| text.trim_matches(|letter: char| letter.is_whitespace() || "\"'{}[]".contains(letter)).to_owned();
    let pairs = line.split(',').map(|part| part.split_once(['=', ':']).unwrap_or(("", part)));
    let pairs = pairs.map(|(name, value)| (bare(name), bare(value)));
    learn(pairs.filter(|(name, value)| is_likely_secret(name, value)).map(|(_, value)| value));
}

/// All values so far.
#[must_use]
pub fn mask() -> Mask {
    MASK.read().unwrap_or_else(PoisonError::into_inner).clone()
}

/// Lines without sensitive values, and without the characters that control a display.
#[must_use]
pub fn shown(text: &str) -> String {
    printable_lines(&MASK.read().unwrap_or_else(PoisonError::into_inner).hide(text))
}

/// A document in which each text is [`shown`].
#[must_use]
pub fn shown_document(document: &Value) -> Value {
    match document {
        Value::String(text) => shown(text).into(),
        Value::Array(items) => items.iter().map(shown_document).collect(),
        Value::Object(fields) => fields.iter().map(|(name, field)| (name.clone(), shown_document(field))).collect(),
        _ => document.clone(),
    }
}

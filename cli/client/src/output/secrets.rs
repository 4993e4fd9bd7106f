//! The sensitive values that this process has come across. Whoever reads such a value reports it here, and all messages for people pass
//! through [`shown`]. The values belong to the process, because any later error can quote them.

use std::sync::{PoisonError, RwLock};

use drydock_cloudformation::placeholder::is_placeholder;
use drydock_words::findings::printable_lines;
use drydock_words::mask::Mask;
use serde_json::Value;

static MASK: RwLock<Mask> = RwLock::new(Mask::new());

/// Masks these values from now on. A placeholder is Drydock's own invention, and no secret.
pub fn learn(values: impl IntoIterator<Item = impl AsRef<str>>) {
    let real: Vec<_> = values.into_iter().filter(|value| !is_placeholder(value.as_ref())).collect();
    MASK.write().unwrap_or_else(PoisonError::into_inner).extend(real);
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

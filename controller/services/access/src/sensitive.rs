//! The values that a project's tools mark as sensitive. The cluster masks them in its findings, so it keeps them, but only sealed.

use std::collections::BTreeSet;

use drydock_kit::Origin::Machine;
use drydock_kit::{AwsError, Keyring, State};
use drydock_state::row::Sealed;

use crate::GLOBAL;
use crate::facts::ProjectFactsRow;

/// A project's longest values are left out beyond this size, because its facts need the rest of their entry in the log.
const VALUES_BYTES_MAX: usize = 24 * 1_024;

fn place(project: &str) -> String {
    format!("sensitive values of the project {project}")
}

fn open(keyring: &dyn Keyring, row: &ProjectFactsRow) -> Result<Vec<String>, AwsError> {
    if row.sealed_values.is_empty() {
        return Ok(Vec::new());
    }
    let json = keyring.open(&place(&row.project), &Sealed::new(row.sealed_values.clone()))?;
    serde_json::from_slice(&json).map_err(|_| AwsError::client(Machine, "A project's sensitive values are damaged."))
}

/// The values of all projects. A controller that lacks their key can open no secret at all, and says so in its status.
#[must_use]
pub fn list(state: &State, keyring: &dyn Keyring) -> Vec<String> {
    let rows = state.documents::<ProjectFactsRow>(&GLOBAL, "");
    rows.iter().filter_map(|row| open(keyring, row).ok()).flatten().collect()
}

/// The bytes for [`ProjectFactsRow::sealed_values`]. They are the same for the same values. Earlier values stay while there is room,
/// because earlier revisions and stopped tasks still have them.
///
/// # Errors
/// There is no usable key.
pub fn seal(keyring: &dyn Keyring, stored: &ProjectFactsRow, mut values: Vec<String>) -> Result<Vec<u8>, AwsError> {
    values.sort_by_key(String::len);
    let (mut kept, mut bytes) = (BTreeSet::new(), 0);
    for value in values.into_iter().chain(open(keyring, stored)?) {
        let size = serde_json::json!(value).to_string().len() + ",".len();
        if bytes + size <= VALUES_BYTES_MAX && kept.insert(value) {
            bytes += size;
        }
    }
    if kept.is_empty() {
        return Ok(Vec::new());
    }
    let json = serde_json::json!(kept).to_string();
    Ok(keyring.seal(&place(&stored.project), 0, json.as_bytes())?.as_bytes().to_vec())
}

/// What the cluster's key has sealed here.
pub(crate) fn sealed(state: &State) -> impl Iterator<Item = Sealed> {
    let rows = state.documents::<ProjectFactsRow>(&GLOBAL, "").into_iter();
    rows.filter(|row| !row.sealed_values.is_empty()).map(|row| Sealed::new(row.sealed_values))
}

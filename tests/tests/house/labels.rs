//! docs/reference/labels.md has every label that simulated containers obey, with its default.

use std::collections::BTreeMap;

use drydock_engine::simulated::knobs::{Knobs, LABEL_PREFIX};
use drydock_tests::workspace;
use serde_json::Value;

#[test]
fn every_label_of_simulated_containers_is_told() {
    let page =
        std::fs::read_to_string(workspace::root().join("docs/reference/labels.md")).expect("docs/reference/labels.md");
    let rows = page.lines().filter_map(|line| line.strip_prefix(&format!("| `{LABEL_PREFIX}")));
    let told: BTreeMap<String, Option<String>> = rows
        .map(|row| {
            let cells: Vec<&str> = row.split(" | ").collect();
            // What isn't a value says that there is none.
            let default = cells[1].strip_prefix('`').map(|value| value.trim_end_matches('`').to_owned());
            (cells[0].trim_end_matches('`').to_owned(), default)
        })
        .collect();
    assert_eq!(told, obeyed());
}

/// Every label that simulated containers obey, without its prefix, with its default.
pub(crate) fn obeyed() -> BTreeMap<String, Option<String>> {
    let Value::Object(knobs) = serde_json::to_value(Knobs::default()).expect("knobs can be written") else {
        panic!("knobs are a structure")
    };
    let default = |value: Value| Some(value).filter(|value| !value.is_null()).map(|value| value.to_string());
    knobs.into_iter().map(|(name, value)| (name.replace('_', "-"), default(value))).collect()
}

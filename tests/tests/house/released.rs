//! What each earlier release promised by its protos and labels: no field changes its number, type or meaning, and no rpc or label goes.
//! Logs, snapshots, peers and agents rely on that as clients do.

use std::collections::BTreeSet;
use std::path::Path;

use anyhow::{Context as _, Result};
use drydock_engine::simulated::knobs::LABEL_PREFIX;
use drydock_state::command::{SCHEMA, SCHEMA_RELEASED};
use drydock_tests::{releases, workspace};

use crate::labels;

/// The starts of the declarations that are gone, and that no page has described. Their numbers are reserved.
const RETIRED: &[&str] = &[
    "drydock.edge.v1.message Distribution bool has_only_http",
    "drydock.control.v1.message ExplainServiceResponse repeated RecordedDependency",
    "drydock.control.v1.message ExplainServiceResponse repeated Missing",
    "drydock.control.v1.message ExplainServiceResponse repeated SplitFileSystem",
    "drydock.control.v1.message ExplainTaskResponse repeated MissingRule",
    "drydock.control.v1.message MissingRule string calle",
    "drydock.control.v1.message SurveyResponse repeated S",
    "drydock.control.v1.message SurveyedService ",
];

#[test]
#[ignore = "needs releases"]
fn every_label_of_each_release_is_obeyed() -> Result<()> {
    let now = labels::obeyed();
    let is_obeyed = |label: &str| label.strip_prefix(LABEL_PREFIX).is_some_and(|name| now.contains_key(name));
    for release in releases::all()? {
        let before = std::fs::read_to_string(release.folder.join("labels.txt"))?;
        let gone: Vec<&str> = before.lines().filter(|label| !is_obeyed(label)).collect();
        assert!(gone.is_empty() && !before.is_empty(), "gone since {}: {gone:#?}", release.name);
    }
    Ok(())
}

#[test]
#[ignore = "needs releases"]
fn every_field_and_rpc_of_each_release_is_there() -> Result<()> {
    let now = current()?;
    for release in releases::all()? {
        let mut before = BTreeSet::new();
        declarations(&release.folder.join("proto"), &mut before)?;
        assert!(before.len() > 1_000, "{} declarations in {}", before.len(), release.name);
        let gone: Vec<&String> =
            before.difference(&now).filter(|line| !RETIRED.iter().any(|start| line.starts_with(start))).collect();
        assert!(gone.is_empty(), "gone or changed since {}: {gone:#?}", release.name);
    }
    Ok(())
}

/// A released controller would drop a field or refuse a write that it doesn't know, and its state would differ from that of the others.
#[test]
#[ignore = "needs releases"]
fn a_new_write_or_stored_field_needs_a_new_schema() -> Result<()> {
    let (mut stored, mut released) = (current()?, BTreeSet::new());
    stored.retain(|declaration| declaration.starts_with("drydock.state.v1."));
    for release in releases::all()? {
        declarations(&release.folder.join("proto"), &mut released)?;
    }
    let protos = workspace::files(&[".proto"])?;
    let writes = protos.iter().flat_map(|file| file.text.lines()).filter(|line| line.contains("wire.write) = true"));
    let new_writes = writes.map(|line| wire(line.trim())).filter(|rpc| !released.iter().any(|old| old.ends_with(rpc)));
    let new: Vec<&str> = stored.difference(&released).map(String::as_str).chain(new_writes).collect();
    assert!(released.is_empty() || new.is_empty() || SCHEMA > SCHEMA_RELEASED, "raise SCHEMA for these: {new:#?}");
    Ok(())
}

/// A state is migrated before anything is served or decided, so only `apply` meets the schemas of earlier releases.
#[test]
fn only_apply_compares_with_a_released_schema() -> Result<()> {
    let released = ["FIRST_RELEASE", "ACCOUNTS", "CALLS", "STRICTER", "KEPT_DATA", "FAIR_STORES"];
    let mut found = Vec::new();
    for file in workspace::files(&[".rs"])?.iter().filter(|file| file.path.contains("/src/")) {
        let has_apply = ["controller/schema/", "controller/state/", "controller/services/"]
            .iter()
            .any(|start| file.path.starts_with(start));
        let is_outside = |line: &str| !has_apply || line.contains("query.state.") || line.contains("leader.state.");
        let compares = |line: &str| released.iter().any(|name| line.contains(&format!("SCHEMA_{name}")));
        let lines = file.text.lines().filter(|line| is_outside(line) && compares(line));
        found.extend(lines.map(|line| format!("{}: {}", file.path, line.trim())));
    }
    assert_eq!(found, [""; 0]);
    Ok(())
}

/// The declarations of all packages in the tree.
fn current() -> Result<BTreeSet<String>> {
    let mut found = BTreeSet::new();
    ["proto/drydock", "controller/services"]
        .iter()
        .try_for_each(|folder| declarations(&workspace::root().join(folder), &mut found))?;
    Ok(found)
}

/// Every line of the protos below a folder that declares something, behind the package, messages and enums that it is in.
fn declarations(folder: &Path, found: &mut BTreeSet<String>) -> Result<()> {
    for entry in std::fs::read_dir(folder).with_context(|| folder.display().to_string())? {
        let path = entry?.path();
        if path.is_dir() {
            declarations(&path, found)?;
        } else if path.extension().is_some_and(|extension| extension == "proto") {
            let text = std::fs::read_to_string(&path)?;
            let package = text.lines().find_map(|line| line.strip_prefix("package ")).unwrap_or_default();
            let mut within = vec![package.trim_end_matches(';')];
            for line in text.lines().map(str::trim).filter(|line| !line.starts_with("//")) {
                match line.strip_suffix('{') {
                    Some(opened) => within.push(opened.trim()),
                    None if line == "}" => drop(within.pop()),
                    None if line.ends_with(';') || line.contains(OPTIONS) => {
                        found.insert(format!("{} {}", within.join("."), wire(line)));
                    }
                    None => {}
                }
            }
        }
    }
    Ok(())
}

/// What the options of an rpc begin with, in its line.
const OPTIONS: &str = " { option ";

/// A declaration without its options: what travels.
fn wire(line: &str) -> &str {
    let line = line.split(OPTIONS).next().unwrap_or(line);
    line.split(" [").next().unwrap_or(line).trim_end_matches(';')
}

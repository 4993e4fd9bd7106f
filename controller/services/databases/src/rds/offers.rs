//! The versions, classes and options that RDS offers, as far as Terraform's data sources and modules need them.

use drydock_kit::Apply;
use drydock_kit::table::rows::{set, some};
use drydock_kit::table::template::{items, text, texts};
use drydock_kit::table::{Answered, Members, Records};
use serde_json::{Value, json};

use super::OPTIONS;
use crate::engines::{Engine, VERSIONS};
use crate::resource::{is_on, unrecognized_filter};

/// The classes that are listed unless a request names one. Every class works.
const CLASSES: &[&str] = &[
    "db.t4g.micro",
    "db.t3.micro",
    "db.t4g.small",
    "db.t3.small",
    "db.t4g.medium",
    "db.t3.medium",
    "db.m6g.large",
    "db.r6g.large",
    "db.serverless",
];

/// The listed versions that match a request. A version that isn't listed is returned as it was given.
fn matching(given: &Members) -> Vec<Members> {
    let fits = |field, value: &str| ["", value].contains(&text(given, field).to_lowercase().as_str());
    let (asked, mut found) = (text(given, "EngineVersion"), Vec::new());
    for (name, listed) in VERSIONS.iter().filter(|(name, _)| fits("Engine", name)) {
        let Some(engine) = Engine::named(name).filter(|engine| !engine.is_cache()) else { continue };
        let mut versions = listed.to_vec();
        versions.retain(|version| asked.is_empty() || version.starts_with(&format!("{asked}.")));
        versions.extend(versions.is_empty().then_some(asked));
        let described = versions.into_iter().filter_map(|version| {
            let major = engine.major(version)?;
            let family = format!("{name}{major}");
            fits("DBParameterGroupFamily", &family).then(|| set(json!({
                "Engine": name, "EngineVersion": version, "MajorEngineVersion": major, "DBParameterGroupFamily": family,
                "Status": "available",
            })))
        });
        found.extend(described.take(if is_on(given, "DefaultOnly") { 1 } else { usize::MAX }));
    }
    found
}

pub(super) fn versions(_: &Records<'_>, given: &Members) -> Answered {
    let mut versions = matching(given);
    for filter in items(given, "Filters") {
        let field = match text(filter, "Name") {
            "db-parameter-group-family" => Some("DBParameterGroupFamily"),
            "engine" => Some("Engine"),
            "engine-version" => Some("EngineVersion"),
            "status" => Some("Status"),
            // Every version has the same mode.
            "engine-mode" => None,
            name => return Err(unrecognized_filter(name)),
        };
        let wanted = texts(filter.get("Values"));
        versions.retain(|version| {
            let actual = field.map_or("provisioned", |field| text(version, field));
            wanted.contains(&actual)
        });
    }
    Ok(set(json!({ "DBEngineVersions": versions })))
}

pub(super) fn orderable(_: &Records<'_>, given: &Members) -> Answered {
    let asked = [text(given, "DBInstanceClass")];
    let mut options = Vec::new();
    for version in matching(given) {
        let storage: &[&str] =
            if text(&version, "Engine").starts_with("aurora") { &["aurora"] } else { &["gp2", "gp3"] };
        for class in if asked[0].is_empty() { CLASSES } else { &asked } {
            options.extend(storage.iter().map(|storage| {
                json!({
                    "Engine": version["Engine"], "EngineVersion": version["EngineVersion"], "DBInstanceClass": class,
                    "StorageType": storage, "Vpc": true, "SupportsStorageEncryption": true,
                })
            }));
        }
    }
    Ok(set(json!({ "OrderableDBInstanceOptions": options })))
}

pub(super) fn modify_options(apply: &mut Apply<'_>, given: &Members) -> Answered {
    let row = OPTIONS.get(apply.state, apply.scope, given)?;
    let kept =
        |option| (text(option, "OptionName"), some(option, &["OptionName", "OptionSettings", "OptionVersion", "Port"]));
    let mut options: std::collections::BTreeMap<_, _> =
        items(&row, "Options").chain(items(given, "OptionsToInclude")).map(kept).collect();
    for name in texts(given.get("OptionsToRemove")) {
        options.remove(name);
    }
    let options: Value = options.into_values().collect();
    Ok(set(json!({ "OptionGroup": OPTIONS.edit(apply, &row, json!({ "Options": options }))? })))
}

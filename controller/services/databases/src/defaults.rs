//! The default parameter and option groups that every account has, and the versions of caches.

use std::collections::BTreeSet;

use drydock_kit::table::rows::set;
use drydock_kit::table::template::text;
use drydock_kit::table::{Answered, Members, Records};
use serde_json::json;

use crate::engines::{Engine, VERSIONS};
use crate::resource::is_on;

fn arn(records: &Records<'_>, service: &str, resource: &str) -> String {
    let scope = records.scope;
    format!(
        "arn:{}:{service}:{}:{}:{resource}",
        drydock_model::arn::partition(&scope.region),
        scope.region,
        scope.account
    )
}

/// The names of RDS's engines, each with its major versions.
fn database_families() -> impl Iterator<Item = (&'static str, String)> {
    VERSIONS.iter().flat_map(|&(name, versions)| {
        let engine = Engine::named(name).filter(|engine| !engine.is_cache());
        versions.iter().filter_map(move |version| Some((name, engine?.major(version)?)))
    })
}

/// `noun` starts the names of the group's fields, and `resource_type` is part of its ARN.
pub(crate) fn parameter_groups(records: &Records<'_>, noun: &str, resource_type: &str) -> Vec<Members> {
    let groups = database_families().map(|(engine, major)| {
        let name = format!("default.{engine}{major}");
        set(json!({
            format!("{noun}Name"): name, format!("{noun}Arn"): arn(records, "rds", &format!("{resource_type}:{name}")),
            "DBParameterGroupFamily": format!("{engine}{major}"),
            "Description": format!("Default parameter group for {engine}{major}"),
        }))
    });
    groups.collect()
}

pub(crate) fn option_groups(records: &Records<'_>) -> Vec<Members> {
    let groups = database_families().map(|(engine, major)| {
        let name = format!("default:{engine}-{}", major.replace('.', "-"));
        set(json!({
            "OptionGroupName": name, "OptionGroupArn": arn(records, "rds", &format!("og:{name}")), "EngineName": engine,
            "MajorEngineVersion": major, "OptionGroupDescription": format!("Default option group for {engine} {major}"),
        }))
    });
    groups.collect()
}

/// The engine, the version and the family of each listed version of a cache.
fn cache_versions() -> impl Iterator<Item = (&'static str, &'static str, String)> {
    let caches = VERSIONS.iter().filter(|(name, _)| Engine::named(name).is_some_and(Engine::is_cache));
    caches.flat_map(|&(engine, versions)| {
        versions.iter().map(move |&version| {
            let family = match (engine, version.split_once('.').map_or(version, |(major, _)| major)) {
                ("memcached", _) => "1.6",
                ("redis", "5") => "5.0",
                ("redis", "6") => "6.x",
                (_, major) => major,
            };
            (engine, version, format!("{engine}{family}"))
        })
    })
}

pub(crate) fn cache_parameter_groups(records: &Records<'_>) -> Vec<Members> {
    let families: BTreeSet<String> = cache_versions().map(|(.., family)| family).collect();
    let mut groups = Vec::new();
    for family in families {
        let modes: &[&str] = if family.starts_with("memcached") { &[""] } else { &["", ".cluster.on"] };
        for name in modes.iter().map(|mode| format!("default.{family}{mode}")) {
            groups.push(set(json!({
                "CacheParameterGroupName": name, "CacheParameterGroupFamily": family,
                "Description": format!("Default parameter group for {family}"),
                "ARN": arn(records, "elasticache", &format!("parametergroup:{name}")),
            })));
        }
    }
    groups
}

pub(crate) fn describe_cache_versions(_: &Records<'_>, request: &Members) -> Answered {
    let fits =
        |field: &str, value: &str| text(request, field).is_empty() || text(request, field).eq_ignore_ascii_case(value);
    let mut versions: Vec<_> = cache_versions().collect();
    versions.retain(|(engine, version, family)| {
        fits("Engine", engine) && fits("EngineVersion", version) && fits("CacheParameterGroupFamily", family)
    });
    if is_on(request, "DefaultOnly") {
        versions.dedup_by_key(|(engine, ..)| *engine);
    }
    let described = versions.iter().map(|(engine, version, family)| json!({ "Engine": engine, "EngineVersion": version, "CacheParameterGroupFamily": family }));
    Ok(set(json!({ "CacheEngineVersions": described.collect::<Vec<_>>() })))
}

/// The parameter group of a cache that names none.
pub(crate) fn cache_parameter_group(engine: &str, major: &str, is_sharded: bool) -> String {
    let family = if engine == "memcached" { major } else { major.split('.').next().unwrap_or_default() };
    format!("default.{engine}{family}{}", if is_sharded { ".cluster.on" } else { "" })
}

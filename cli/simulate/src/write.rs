//! Writes a draft as a scenario that needs no cluster, with its task definitions as files beside it.

mod redact;

use std::collections::BTreeMap;
use std::path::Path;

use drydock_client::failure::Failure;
use drydock_client::load::Source;
use drydock_client::output::{Format, document};
use drydock_rehearsal::request_of;
use drydock_rehearsal::scenario::Scenario;
use redact::{redact, redacted};
use serde::Serialize;
use serde::de::DeserializeOwned;
use serde_json::{Map, Value, json};

use super::draft::Draft;

/// Members of a scenario that come first, and those that come last: what people change is at its ends.
const FIRST: [&str; 3] = ["title", "until", "seed"];
const LAST: [&str; 7] = ["instances", "managed_instances", "daemons", "services", "images", "events", "expect"];

/// Writes it. With the same `seed`, the file plays as the draft did.
///
/// # Errors
/// A file can't be written.
pub(super) fn scenario(draft: &Draft, seed: u64, file: &Path) -> Result<(), Failure> {
    let put = |file: &Path, text: String| {
        std::fs::write(file, text)
            .map_err(|error| Failure::Usage(format!("{} can't be written: {error}", file.display())))
    };
    let stem = file.file_stem().unwrap_or_default().to_string_lossy();
    let (mut files, mut revisions) = (BTreeMap::new(), BTreeMap::<&str, u32>::new());
    for name in definitions(&draft.scenario) {
        let Some(definition) = draft.materials.definitions.get(name).filter(|_| !files.contains_key(name)) else {
            continue;
        };
        let revision = revisions.entry(definition.family()).or_default();
        *revision += 1;
        let beside = format!("{stem}.{}-{revision}.json", definition.family());
        put(&file.with_file_name(&beside), definition_text(draft, definition)?)?;
        files.insert(name, beside);
    }
    for (number, (name, definition)) in (1..).zip(&draft.materials.daemon_definitions) {
        let beside = format!("{stem}.daemon.{number}.json");
        put(&file.with_file_name(&beside), definition_text(draft, definition)?)?;
        files.insert(name, beside);
    }
    let mut members = members(draft, &files);
    members.insert("seed".to_owned(), json!(seed));
    if file.extension().is_some_and(|ending| ending.eq_ignore_ascii_case("json")) {
        return put(file, document(&members, Format::Json)?);
    }
    let mut members: Vec<(String, Value)> = members.into_iter().collect();
    let place = |all: &[&str], name: &str| all.iter().position(|one| *one == name);
    members.sort_by_key(|(name, _)| (place(&FIRST, name).unwrap_or(FIRST.len()), place(&LAST, name)));
    let notes = draft.materials.notes.iter().flat_map(|note| note.split(char::is_control));
    let mut text: String = notes.map(|line| format!("# {line}\n")).collect();
    for (name, value) in members {
        let apart = if LAST.contains(&name.as_str()) { "\n" } else { "" };
        text += &format!("{apart}{}", document(&json!({ name: value }), Format::Yaml)?);
    }
    put(file, text)
}

fn definition_text(draft: &Draft, definition: &(impl Serialize + DeserializeOwned)) -> Result<String, Failure> {
    if draft.is_from_aws { document(&redacted(definition)?, Format::Json) } else { document(definition, Format::Json) }
}

/// In the order in which they are registered.
fn definitions(scenario: &Scenario) -> impl Iterator<Item = &String> {
    let deployed = scenario.events.iter().filter_map(|event| event.deploy.as_ref()?.task_definition.as_ref());
    scenario.services.iter().map(|service| &service.task_definition).chain(deployed)
}

/// What the file said, and over it what the cluster and the command line have added.
fn members(draft: &Draft, files: &BTreeMap<&String, String>) -> Map<String, Value> {
    let Draft { scenario, materials, .. } = draft;
    let Value::Object(mut members) = draft.source.as_ref().map_or(json!({}), Source::document) else {
        return Map::new();
    };
    let mut list = |name: &str| {
        members.remove(name).and_then(|said| serde_json::from_value::<Vec<Value>>(said).ok()).unwrap_or_default()
    };
    let images: Vec<Value> = materials.images.iter().map(plain).chain(list("images")).collect();
    let expect: Vec<Value> = list("expect").into_iter().chain(draft.expect.clone()).collect();
    let mut events: Vec<Value> =
        list("events").into_iter().chain(draft.events.iter().map(|(_, event)| event.clone())).collect();
    for (index, deploy) in &draft.changed_deploys {
        if let Some(event) = events.get_mut(*index) {
            event["deploy"] = deploy.clone();
        }
    }
    if draft.is_from_aws {
        events.iter_mut().filter_map(|event| event.pointer_mut("/deploy/request")).for_each(redact);
    }
    for pointer in ["/deploy/task_definition", "/deploy_daemon/task_definition"] {
        for name in events.iter_mut().filter_map(|event| event.pointer_mut(pointer)) {
            *name = json!(name.as_str().and_then(|name| files.get(&name.to_owned())));
        }
    }
    let daemons = scenario.daemons.iter().map(|daemon| {
        let mut written = json!(daemon);
        written["task_definition"] = json!(files.get(&daemon.task_definition));
        written
    });
    let services = scenario.services.iter().map(|service| {
        let mut request = request_of(service, materials);
        request.task_definition = None;
        let (name, count) = (request.service_name.take(), request.desired_count.take());
        let mut written = plain(
            &json!({ "name": name, "desired_count": count, "task_definition": files.get(&service.task_definition) }),
        );
        written["request"] = json!(request);
        if draft.is_from_aws {
            redact(&mut written["request"]);
        }
        for (name, part) in [("scaling", json!(service.scaling)), ("alarms", json!(service.alarms))] {
            if says_something(&part) {
                written[name] = part;
            }
        }
        written
    });
    // One in a zone without instances can't be said, and no task starts there.
    let has_instances = |zone: &String| scenario.zones().contains(zone);
    let subnets: BTreeMap<_, _> =
        materials.subnets.iter().filter(|(_, zone)| has_instances(zone)).chain(&scenario.subnets).collect();
    let settings = json!({
        "fast": scenario.settings.fast,
        "healthy_after": scenario.settings.healthy_after.map(|time| time.written()),
        "instance_lost_after": scenario.settings.instance_lost_after.map(|time| time.written()),
    });
    let added = [
        ("until", json!(scenario.until.written())),
        ("begin", json!(scenario.begin)),
        ("settings", plain(&settings)),
        ("capacity_providers", json!(scenario.capacity_providers)),
        ("subnets", json!(subnets)),
        ("target_groups", scenario.target_groups.iter().map(|(arn, group)| (arn.clone(), plain(group))).collect()),
        ("instances", scenario.instances.iter().map(plain).collect()),
        ("managed_instances", json!(scenario.managed_instances)),
        ("daemons", daemons.collect()),
        ("services", services.collect()),
        ("images", images.into()),
        ("requests", scenario.requests.iter().map(plain).collect()),
        ("hazards", scenario.hazards.iter().map(plain).collect()),
        ("unchecked", json!(scenario.unchecked)),
        ("events", events.into()),
        ("expect", expect.into()),
    ];
    members.extend(
        added.into_iter().filter(|(_, value)| says_something(value)).map(|(name, value)| (name.to_owned(), value)),
    );
    members
}

/// Without the members that say nothing.
fn plain(part: &impl Serialize) -> Value {
    match json!(part) {
        Value::Object(members) => members
            .iter()
            .filter(|(_, value)| says_something(value))
            .map(|(name, value)| (name.clone(), plain(value)))
            .collect(),
        other => other,
    }
}

fn says_something(value: &Value) -> bool {
    match value {
        Value::Null | Value::Bool(false) => false,
        Value::Array(items) => !items.is_empty(),
        Value::Object(members) => !members.is_empty(),
        _ => true,
    }
}

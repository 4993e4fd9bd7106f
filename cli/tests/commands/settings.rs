//! docs/reference/configuration.md has every setting of a controller's, an agent's and an edge's file, with the default that it really has, and
//! every flag of these commands. What there is the types themselves say: they name their members to whoever gives another one.

use std::collections::{BTreeMap, BTreeSet};
use std::fmt::Debug;

use drydock_controller::config::Config as Controller;
use drydock_edge::config::Config as Edge;
use drydock_node_agent::config::Config as Agent;
use serde::de::DeserializeOwned;
use serde_json::{Value, json};

use super::fake::{Ran, command};

const PAGE: &str = concat!(env!("CARGO_MANIFEST_DIR"), "/../docs/reference/configuration.md");
/// No setting has this name.
const NOBODY: &str = "?";
/// Flags that aren't settings.
const OTHER_FLAGS: [&str; 7] = ["--address", "--config", "--help", "--init", "--token", "--token-file", "--version"];

#[derive(Debug)]
struct Row {
    default: String,
    flag: String,
}

/// The table below a heading: setting → row.
fn table(heading: &str) -> BTreeMap<String, Row> {
    let page = std::fs::read_to_string(PAGE).unwrap();
    let (_, section) = page.split_once(&format!("\n## {heading}\n")).unwrap();
    let lines = section.lines().take_while(|line| !line.starts_with("## ")).filter(|line| line.starts_with("| `"));
    let mut rows = BTreeMap::new();
    for line in lines {
        let cells: Vec<&str> = line.split('|').map(str::trim).collect();
        let ["", name, default, flag, _, ""] = cells[..] else { panic!("not four cells: {line}") };
        let row = Row { default: default.to_owned(), flag: flag.trim_matches('`').to_owned() };
        assert!(rows.insert(name.trim_matches('`').to_owned(), row).is_none(), "{name} has two rows");
    }
    rows
}

/// `file` with a setting of this value; without it for `None`.
fn with(file: &Value, setting: &str, value: Option<Value>) -> Value {
    let mut file = file.clone();
    let mut place = &mut file;
    let mut parts = setting.split('.').peekable();
    while let Some(part) = parts.next() {
        let (name, is_list) = part.strip_suffix("[]").map_or((part, false), |name| (name, true));
        if parts.peek().is_none() {
            let members = place.as_object_mut().unwrap();
            match value {
                Some(value) => drop(members.insert(name.to_owned(), value)),
                None => drop(members.remove(name)),
            }
            return file;
        }
        place = &mut place[name];
        if is_list {
            place = &mut place[0];
        } else if place.is_null() {
            *place = json!({});
        }
    }
    unreachable!("a setting has a name")
}

/// Members that the type has at a place, by what it says to one that it doesn't have. Empty: the place is no structure.
fn members<T: DeserializeOwned + Debug>(file: &Value, place: &str) -> Vec<String> {
    let nobody = json!({ NOBODY: null });
    let asked = match place.strip_suffix("[]") {
        _ if place.is_empty() => nobody,
        Some(list) => with(file, list, Some(json!([nobody]))),
        None => with(file, place, Some(nobody)),
    };
    let refused = serde_json::from_value::<T>(asked).err().map(|error| error.to_string()).unwrap_or_default();
    let Some((_, expected)) = refused.split_once(&format!("unknown field `{NOBODY}`, expected ")) else {
        return Vec::new();
    };
    expected.split('`').skip(1).step_by(2).map(str::to_owned).collect()
}

/// Every setting below a place.
fn settings<T: DeserializeOwned + Debug>(file: &Value, place: &str) -> BTreeSet<String> {
    let mut found = BTreeSet::new();
    for member in members::<T>(file, place) {
        let path = if place.is_empty() { member } else { format!("{place}.{member}") };
        let list = format!("{path}[]");
        let (inside, of_elements) = (settings::<T>(file, &path), settings::<T>(file, &list));
        // A structure whose members have rows needs none of its own.
        if inside.is_empty() {
            found.insert(path);
        }
        found.extend(inside);
        found.extend(of_elements);
    }
    found
}

/// Whether a file means the same with the default that the page tells as without the setting.
fn is_default<T: DeserializeOwned + Debug + PartialEq>(file: &Value, setting: &str, told: &str) -> bool {
    let without = serde_json::from_value::<T>(with(file, setting, None));
    if told == "required" {
        return without.is_err_and(|error| error.to_string().contains("missing field"));
    }
    let (parent, _) = setting.rsplit_once('.').unwrap_or_default();
    // A structure that can't do without it is absent with it.
    let absent = || serde_json::from_value::<T>(with(file, parent, None));
    let is_whole = without.is_err();
    let Ok(without) = without.or_else(|_| absent()) else { return false };
    let values = match told.strip_prefix('`').and_then(|value| value.strip_suffix('`')) {
        // The account's digits are no number.
        Some(value) => vec![json!(value), serde_json::from_str(value).unwrap_or_default()],
        None if is_whole => return true,
        None => vec![Value::Null, json!([]), json!({})],
    };
    let same = |value| serde_json::from_value::<T>(with(file, setting, Some(value))).is_ok_and(|with| with == without);
    values.into_iter().any(same)
}

fn flags(noun: &str) -> BTreeSet<String> {
    let help = Ran::of(command(&[noun, "--help"]).output().unwrap()).out;
    let (own, _) = help.split_once("Global options").unwrap();
    let lines = own.lines().map(str::trim).filter(|line| line.starts_with('-'));
    let found = lines.filter_map(|line| line.split_whitespace().find(|word| word.starts_with("--")));
    // For agents and edges, `--join` is another name for `--endpoint`.
    let is_setting = |flag: &&str| !OTHER_FLAGS.contains(flag) && (noun == "controller" || *flag != "--join");
    found.filter(is_setting).map(str::to_owned).collect()
}

fn check<T: DeserializeOwned + Debug + PartialEq>(heading: &str, file: &Value, elsewhere: &[&str]) {
    let rows = table(heading);
    let told: BTreeSet<String> = rows.keys().cloned().collect();
    let mut real = settings::<T>(file, "");
    // One that is absent as a whole may have a row that says so.
    real.extend(told.iter().filter(|row| !members::<T>(file, row).is_empty()).cloned());
    assert_eq!(told, real, "docs/reference/configuration.md, {heading}");
    for (setting, row) in &rows {
        assert!(is_default::<T>(file, setting, &row.default), "{setting}: its default isn't {}", row.default);
    }
    let told: BTreeSet<String> = rows.into_values().map(|row| row.flag).filter(|flag| !flag.is_empty()).collect();
    let mut real = flags(&heading.to_lowercase());
    real.extend(elsewhere.iter().map(|flag| (*flag).to_owned()));
    assert_eq!(told, real, "docs/reference/configuration.md, flags of the {heading}");
}

#[test]
fn every_setting_of_a_controller_is_told() {
    let initial = json!([{ "name": "one", "api_address": "a:1", "peer_address": "a:2" }]);
    let api = json!({ "listen": "127.0.0.1:7700" });
    let peer = json!({ "listen": "127.0.0.1:7701" });
    let aws = json!({ "listen": "127.0.0.1:4566", "published": { "port": 4566 } });
    let file = json!({ "name": "one", "data_dir": "d", "api": api, "peer": peer, "aws": aws, "initial": initial });
    check::<Controller>("Controller", &file, &[]);
}

#[test]
fn every_setting_of_an_agent_is_told() {
    let stages = json!([{ "image": "a", "set": {} }]);
    let docker = json!({ "published": { "port": 4566 } });
    let file = json!({ "docker": docker, "fleet": { "instances": 1 }, "simulated": { "stages": stages } });
    check::<Agent>("Agent", &file, &["--cluster", "--endpoint"]);
}

#[test]
fn every_setting_of_an_edge_is_told() {
    check::<Edge>("Edge", &json!({}), &["--endpoint"]);
}

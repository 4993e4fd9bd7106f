//! Which crate may depend on which. Reads `cargo metadata`, so an arrow that only a Cargo.toml shows is seen.

use std::collections::{BTreeMap, BTreeSet};

use drydock_tests::workspace;
use serde_json::Value;

/// The borders of one crate.
struct Row {
    krate: &'static str,
    /// Our own crates that it may depend on. What these may depend on is allowed too.
    ours: &'static [&'static str],
    /// Direct dependencies on others. `None`: anything that `never` doesn't name.
    others: Option<&'static [&'static str]>,
    /// What it must not reach, even through another crate.
    never: &'static [&'static str],
}

/// Where bytes rest, how replicas agree, where containers run, what people type: each is the business of one crate.
const OUTSIDE: &[&str] = &["sled", "raft", "raft-engine", "bollard", "clap"];

/// A change to one of these must not rebuild the client.
const SERVERS: &[&str] = &["drydock-controller", "drydock-node-agent", "drydock-simulator", "drydock-services"];

/// A larger crate takes too long to rebuild, and usually has several jobs.
const CRATE_LINES_MAX: usize = 30_000;

/// Stands for every service crate in `controller/services`. A service depends on no other service: it calls them by name.
const SERVICE: &str = "a service";
const OF_SERVICES: &[&str] = &[
    "base64",
    "croner",
    "flate2",
    "hex",
    "jiff",
    "mail-parser",
    "md-5",
    "percent-encoding",
    "prost",
    "prost-types",
    "regex",
    "serde",
    "serde-saphyr",
    "serde_json",
    "serde_json_path",
    "sha1_smol",
    "sha2",
    "siphasher",
    "strsim",
    "x509-cert",
];

/// The pure crates name everything they use: no IO, clock, randomness, thread or runtime comes in unseen. `tonic` and
/// with it `tokio` are behind `drydock-proto` (the generated services); only `ours → proto` reaches them.
const TABLE: &[Row] = &[
    Row {
        krate: "drydock-proto",
        ours: &[],
        others: Some(&["base64", "prost", "prost-types", "serde", "serde_json", "tonic", "tonic-prost"]),
        never: OUTSIDE,
    },
    Row {
        krate: "drydock-policy",
        ours: &[],
        others: Some(&["ipnet", "jiff", "serde", "serde_json", "thiserror"]),
        never: OUTSIDE,
    },
    Row {
        krate: "drydock-model",
        ours: &["drydock-proto", "drydock-policy"],
        others: Some(&[
            "flate2",
            "hex",
            "prost",
            "prost-types",
            "rawzip",
            "regex",
            "serde",
            "serde_json",
            "siphasher",
            "thiserror",
            "url",
        ]),
        never: OUTSIDE,
    },
    Row {
        krate: "drydock-schema",
        ours: &["drydock-model"],
        others: Some(&["prost", "prost-types", "serde_json", "siphasher", "thiserror"]),
        never: OUTSIDE,
    },
    Row {
        krate: "drydock-state",
        ours: &["drydock-schema"],
        others: Some(&[
            "base64",
            "crc32c",
            "imbl",
            "prost",
            "prost-types",
            "serde",
            "serde_json",
            "sha2",
            "siphasher",
            "thiserror",
        ]),
        never: OUTSIDE,
    },
    Row {
        krate: "drydock-reconcile",
        ours: &["drydock-state"],
        others: Some(&["imbl", "prost-types", "thiserror"]),
        never: OUTSIDE,
    },
    Row { krate: "drydock-tls", ours: &["drydock-proto"], others: None, never: OUTSIDE },
    Row { krate: "drydock-proto-build", ours: &[], others: None, never: OUTSIDE },
    Row {
        krate: "drydock-kit",
        ours: &["drydock-state", "drydock-protocols"],
        others: Some(&["base64", "prost", "serde", "serde_json"]),
        never: OUTSIDE,
    },
    Row { krate: "drydock-yaml", ours: &[], others: Some(&["serde", "serde-saphyr", "serde_json"]), never: OUTSIDE },
    Row { krate: SERVICE, ours: &["drydock-kit", "drydock-yaml"], others: Some(OF_SERVICES), never: OUTSIDE },
    Row { krate: "drydock-services", ours: &[SERVICE], others: Some(&[]), never: OUTSIDE },
    Row {
        krate: "drydock-requests",
        ours: &["drydock-kit", "drydock-reconcile"],
        others: Some(&["base64", "prost", "serde", "serde_json", "serde_path_to_error"]),
        never: OUTSIDE,
    },
    Row { krate: "drydock-world", ours: &["drydock-requests", "drydock-leader"], others: None, never: OUTSIDE },
    Row {
        krate: "drydock-engine",
        ours: &["drydock-model"],
        others: Some(&["crc32c", "prost", "prost-types", "serde", "thiserror"]),
        never: OUTSIDE,
    },
    Row {
        krate: "drydock-leader",
        ours: &["drydock-reconcile"],
        others: Some(&["prost", "prost-types", "thiserror"]),
        never: OUTSIDE,
    },
    Row {
        krate: "drydock-protocols",
        ours: &[],
        others: Some(&[
            "aws-smithy-types",
            "base64",
            "ciborium-io",
            "ciborium-ll",
            "percent-encoding",
            "serde_json",
            "thiserror",
        ]),
        never: OUTSIDE,
    },
    Row {
        krate: "drydock-explain",
        ours: &["drydock-model"],
        others: Some(&["base64", "percent-encoding", "prost-types", "serde_json", "strsim"]),
        never: OUTSIDE,
    },
    Row {
        krate: "drydock-dashboard",
        ours: &["drydock-reconcile", "drydock-explain"],
        others: Some(&["form_urlencoded", "maud", "prost", "prost-types", "serde_json", "shlex"]),
        never: OUTSIDE,
    },
    Row {
        krate: "drydock-account",
        ours: &["drydock-policy"],
        others: Some(&["ipnet", "serde", "serde_json", "thiserror"]),
        never: OUTSIDE,
    },
    Row {
        krate: "drydock-check",
        ours: &["drydock-account", "drydock-leader", "drydock-requests", "drydock-services", "drydock-explain"],
        others: Some(&["ipnet", "prost", "regex", "serde", "serde_json", "thiserror", "url"]),
        never: OUTSIDE,
    },
    Row {
        krate: "drydock-insights",
        ours: &[],
        others: Some(&["jiff", "regex", "serde_json", "thiserror"]),
        never: OUTSIDE,
    },
    Row { krate: "drydock-crypto", ours: &[], others: None, never: OUTSIDE },
    Row { krate: "drydock-consensus", ours: &[], others: None, never: &["bollard", "tonic", "tokio", "clap"] },
    Row {
        krate: "drydock-service-io",
        ours: &[
            "drydock-crypto",
            "drydock-insights",
            "drydock-leader",
            "drydock-consensus",
            "drydock-check",
            "drydock-dashboard",
            "drydock-requests",
            "drydock-services",
            "drydock-tls",
        ],
        others: None,
        never: &["bollard", "clap"],
    },
    Row {
        krate: "drydock-bodies",
        ours: &["drydock-consensus", "drydock-state"],
        others: None,
        never: &["bollard", "clap"],
    },
    Row { krate: "drydock-wire", ours: &["drydock-kit", "drydock-reconcile"], others: None, never: OUTSIDE },
    Row {
        krate: "drydock-aws-http",
        ours: &["drydock-service-io", "drydock-wire"],
        others: None,
        never: &["bollard", "clap"],
    },
    Row { krate: "drydock-data-folder", ours: &["drydock-service-io"], others: None, never: &["bollard", "clap"] },
    Row {
        krate: "drydock-storage-api",
        ours: &["drydock-aws-http", "drydock-data-folder"],
        others: None,
        never: &["bollard", "clap"],
    },
    Row {
        krate: "drydock-peers",
        ours: &["drydock-consensus", "drydock-leader", "drydock-tls"],
        others: None,
        never: &["bollard", "clap"],
    },
    Row { krate: "drydock-programs", ours: &[], others: Some(&["tokio"]), never: OUTSIDE },
    Row {
        krate: "drydock-controller",
        ours: &["drydock-bodies", "drydock-peers", "drydock-programs", "drydock-storage-api"],
        others: None,
        never: &["bollard", "clap"],
    },
    Row {
        krate: "drydock-node-agent",
        ours: &["drydock-engine", "drydock-edge", "drydock-programs", "drydock-resolver", "drydock-yaml"],
        others: None,
        never: &["raft", "raft-engine", "clap"],
    },
    Row {
        krate: "drydock-routing",
        ours: &["drydock-proto", "drydock-policy"],
        others: Some(&[
            "base64",
            "bytes",
            "form_urlencoded",
            "hmac",
            "http",
            "jiff",
            "lru",
            "percent-encoding",
            "prost",
            "prost-types",
            "regex",
            "ring",
            "serde",
            "serde_json",
            "sha2",
        ]),
        never: OUTSIDE,
    },
    Row { krate: "drydock-resolver", ours: &["drydock-model"], others: Some(&["hickory-proto"]), never: OUTSIDE },
    Row {
        krate: "drydock-edge",
        ours: &["drydock-routing", "drydock-model", "drydock-tls"],
        others: None,
        never: OUTSIDE,
    },
    Row { krate: "drydock-linearizable", ours: &[], others: Some(&[]), never: OUTSIDE },
    Row {
        krate: "drydock-simulator",
        ours: &["drydock-leader", "drydock-consensus", "drydock-engine", "drydock-requests", "drydock-services"],
        // Files alone of all that is outside: a crowd's snapshots don't fit into memory.
        others: Some(&["prost", "serde_json", "tempfile"]),
        never: &["bollard", "clap"],
    },
    Row {
        krate: "drydock-rehearsal",
        ours: &["drydock-simulator"],
        others: Some(&["prost", "serde", "serde_json"]),
        never: &["bollard", "clap"],
    },
    Row {
        krate: "drydock-fault-tests",
        ours: &["drydock-linearizable", "drydock-resolver", "drydock-routing", "drydock-simulator"],
        others: Some(&["http", "prost", "serde_json"]),
        never: &["bollard", "clap"],
    },
    Row {
        krate: "drydock-client",
        ours: &[SERVICE, "drydock-programs", "drydock-tls", "drydock-explain"],
        others: None,
        never: SERVERS,
    },
    Row { krate: "drydock-project", ours: &["drydock-terraform"], others: None, never: SERVERS },
    Row {
        krate: "drydock-simulate",
        ours: &["drydock-controller", "drydock-node-agent", "drydock-rehearsal", "drydock-stand-ins"],
        others: None,
        never: &[],
    },
    // Every command may call it, so it knows none of them, and gets its cluster from its caller.
    Row {
        krate: "drydock-stacks",
        ours: &["drydock-check", "drydock-project", "drydock-provider", "drydock-rehearsal"],
        others: None,
        never: &["drydock-controller", "drydock-node-agent", "bollard"],
    },
    Row { krate: "drydock-commands", ours: &["drydock-simulate", "drydock-stacks"], others: None, never: &[] },
    Row { krate: "drydock-local", ours: &["drydock-commands"], others: None, never: &[] },
    Row { krate: "drydock-check-command", ours: &["drydock-local"], others: None, never: &[] },
    Row { krate: "drydock-stand-ins", ours: &["drydock-account", "drydock-client"], others: None, never: SERVERS },
    Row { krate: "drydock-terraform", ours: &["drydock-stand-ins"], others: None, never: SERVERS },
    Row { krate: "drydock-provider", ours: &["drydock-stand-ins"], others: None, never: SERVERS },
    Row { krate: "drydock-dev", ours: &["drydock-local"], others: None, never: &[] },
    Row {
        krate: "drydock-cli",
        ours: &["drydock-check-command", "drydock-dev"],
        others: None,
        never: &["drydock-fault-tests"],
    },
    Row { krate: "drydock-recordings", ours: &["drydock-simulator"], others: None, never: &[] },
    Row { krate: "drydock-tests", ours: &["drydock-cli", "drydock-recordings"], others: None, never: &[] },
    Row { krate: "drydock-sdk-tests", ours: &["drydock-tests"], others: None, never: &[] },
    Row { krate: "drydock-features", ours: &["drydock-tests", "drydock-proto-build"], others: None, never: &[] },
];

const FOR_TESTS: [&str; 8] = [
    "drydock-fault-tests",
    "drydock-reconcile",
    "drydock-requests",
    "drydock-resolver",
    "drydock-world",
    "drydock-kit",
    "drydock-leader",
    SERVICE,
];

struct Workspace {
    /// Crate → (dependency, is it for tests alone), both by name, direct and not for build scripts.
    direct: BTreeMap<String, Vec<(String, bool)>>,
    /// Package id → ids that it links.
    linked: BTreeMap<String, Vec<String>>,
    names: BTreeMap<String, String>,
    members: BTreeMap<String, Vec<String>>,
}

fn text(value: &Value) -> String {
    value.as_str().unwrap_or_default().to_owned()
}

fn list<'a>(value: &'a Value, key: &str) -> &'a [Value] {
    value[key].as_array().map_or(&[], Vec::as_slice)
}

fn read() -> Workspace {
    let metadata = workspace::metadata().expect("cargo metadata");
    let ids: BTreeSet<String> = list(&metadata, "workspace_members").iter().map(text).collect();
    let mut found = Workspace {
        direct: BTreeMap::new(),
        linked: BTreeMap::new(),
        names: BTreeMap::new(),
        members: BTreeMap::new(),
    };
    let is_service = |package: &&Value| {
        text(&package["manifest_path"]).contains("controller/services/")
            && TABLE.iter().all(|row| package["name"] != row.krate)
    };
    let services: Vec<&Value> =
        list(&metadata, "packages").iter().filter(is_service).map(|package| &package["name"]).collect();
    let row_of = |name: &Value| if services.contains(&name) { SERVICE.to_owned() } else { text(name) };
    for package in list(&metadata, "packages") {
        let (id, name) = (text(&package["id"]), row_of(&package["name"]));
        if ids.contains(&id) {
            let dependencies = list(package, "dependencies").iter();
            let kept = dependencies.filter(|d| d["kind"].as_str() != Some("build"));
            let named = kept.map(|d| (row_of(&d["name"]), d["kind"].as_str() == Some("dev")));
            found.direct.entry(name.clone()).or_default().extend(named);
            found.members.entry(name.clone()).or_default().push(id.clone());
        }
        found.names.insert(id, name);
    }
    for node in list(&metadata["resolve"], "nodes") {
        let links = |d: &&Value| list(d, "dep_kinds").iter().any(|kind| kind["kind"].is_null());
        let linked = list(node, "deps").iter().filter(links).map(|d| text(&d["pkg"])).collect();
        found.linked.insert(text(&node["id"]), linked);
    }
    found
}

/// What a row allows, itself and through what it allows.
fn allowed(krate: &str) -> BTreeSet<&'static str> {
    let mut all = BTreeSet::new();
    let mut open: Vec<&'static str> = TABLE.iter().filter(|r| r.krate == krate).flat_map(|r| r.ours).copied().collect();
    while let Some(next) = open.pop() {
        if all.insert(next) {
            open.extend(TABLE.iter().filter(|r| r.krate == next).flat_map(|r| r.ours));
        }
    }
    all
}

#[test]
fn every_crate_has_a_row_and_every_row_a_crate() {
    let workspace = read();
    let crates: BTreeSet<&str> = workspace.direct.keys().map(String::as_str).collect();
    let rows: BTreeSet<&str> = TABLE.iter().map(|row| row.krate).collect();
    assert_eq!(crates, rows, "the table of crates and the workspace differ");
}

#[test]
fn no_arrow_that_the_design_lacks() {
    let workspace = read();
    let mut wrong = Vec::new();
    for row in TABLE {
        let ours = allowed(row.krate);
        for (dependency, for_tests) in workspace.direct.get(row.krate).into_iter().flatten() {
            let is_ours = workspace.direct.contains_key(dependency);
            let fine = if is_ours {
                // Tests may use the world, and the services that they put into it.
                ours.contains(dependency.as_str()) || (*for_tests && FOR_TESTS.contains(&dependency.as_str()))
            } else {
                *for_tests || row.others.is_none_or(|others| others.contains(&dependency.as_str()))
            };
            if !fine {
                wrong.push(format!("{} → {dependency}", row.krate));
            }
        }
    }
    assert!(wrong.is_empty(), "arrows that the table of crates doesn't have:\n{}", wrong.join("\n"));
}

#[test]
fn what_a_crate_never_knows_is_out_of_its_reach() {
    let workspace = read();
    let mut wrong = Vec::new();
    for row in TABLE {
        let Some(start) = workspace.members.get(row.krate) else { continue };
        // Each package that is linked, with the one it was first reached from.
        let mut from: BTreeMap<&str, &str> = BTreeMap::new();
        let mut open = start.iter().map(String::as_str).collect::<Vec<_>>();
        while let Some(id) = open.pop() {
            for next in workspace.linked.get(id).into_iter().flatten() {
                if !from.contains_key(next.as_str()) {
                    from.insert(next, id);
                    open.push(next);
                }
            }
        }
        for (id, by) in &from {
            let name = workspace.names.get(*id).map_or("", String::as_str);
            if row.never.contains(&name) {
                let by = workspace.names.get(*by).map_or("", String::as_str);
                wrong.push(format!("{} reaches {name}, by {by}", row.krate));
            }
        }
    }
    assert!(wrong.is_empty(), "crates that reach too far:\n{}", wrong.join("\n"));
}

#[test]
fn the_controller_and_the_agent_meet_only_in_the_shared_crates() {
    let controller = allowed("drydock-controller");
    let agent = allowed("drydock-node-agent");
    let both: Vec<_> = controller.intersection(&agent).copied().collect();
    assert_eq!(
        both,
        ["drydock-model", "drydock-policy", "drydock-programs", "drydock-proto", "drydock-tls", "drydock-yaml"]
    );
}

#[test]
fn the_shell_keeps_each_service_in_its_own_folder() {
    let names = |folder: &str| -> Vec<String> {
        let entries = std::fs::read_dir(workspace::root().join(folder)).unwrap();
        entries.map(|entry| entry.unwrap().file_name().into_string().unwrap()).collect()
    };
    assert!(names("controller/src").len() <= 20);
    let mut aws_services = names("controller/services");
    aws_services.retain(|name| !["access", "all", "kit"].contains(&name.as_str()));
    let mut importers = Vec::new();
    for file in workspace::files(&[".rs"]).unwrap() {
        let Some(path) = file.path.strip_prefix("controller/src/") else { continue };
        if path.starts_with("replica/") {
            for module in ["crate::core", "crate::leader::", "crate::ports"] {
                assert!(!file.text.contains(module), "{path} must not use {module}");
            }
        }
        if aws_services.iter().any(|name| file.text.contains(&format!("drydock_{name}::"))) {
            importers.push(path.to_owned());
        }
    }
    assert!(
        (1..=12).contains(&importers.len()),
        "these files import an AWS service outside `controller/service-io`: {importers:#?}"
    );
}

/// The harness's package also builds the program under test, so its manifest can't show this border.
#[test]
fn the_harness_knows_the_servers_only_as_processes() {
    let crates = SERVERS.iter().chain(&["drydock-cli"]).map(|name| format!("{}::", name.replace('-', "_")));
    let mut harness = workspace::files(&[".rs"]).unwrap();
    harness.retain(|file| file.path.starts_with("tests/src/"));
    assert!(!harness.is_empty());
    for name in crates {
        let importer = harness.iter().find(|file| file.text.contains(&name));
        assert_eq!(importer.map(|file| &file.path), None, "it uses {name}");
    }
}

#[test]
fn no_crate_is_too_large() {
    let mut lines = BTreeMap::<String, usize>::new();
    for file in workspace::files(&[".rs"]).unwrap() {
        if let Some((folder, _)) = file.path.split_once("/src/") {
            *lines.entry(folder.to_owned()).or_default() += file.text.lines().count();
        }
    }
    assert!(lines.contains_key("controller"));
    lines.retain(|_, count| *count > CRATE_LINES_MAX);
    assert!(lines.is_empty(), "split these crates along their jobs: {lines:?}");
}

/// Dependencies are transitive in the table, which would let a command deploy stacks in a way of its own.
#[test]
fn only_the_library_of_stacks_reads_and_runs_terraform() {
    let workspace = read();
    let users = |tool: &str| -> Vec<&str> {
        let uses = |dependencies: &[(String, bool)]| dependencies.iter().any(|(name, _)| name == tool);
        workspace.direct.iter().filter(|(_, all)| uses(all)).map(|(name, _)| name.as_str()).collect()
    };
    assert_eq!(users("drydock-terraform"), ["drydock-project", "drydock-stacks"]);
    // The program is its own proxy.
    assert_eq!(users("drydock-provider"), ["drydock-cli", "drydock-stacks"]);
}

#[test]
fn the_commands_import_each_other_in_no_circle() {
    let mut imports = BTreeMap::<String, BTreeSet<String>>::new();
    for file in workspace::files(&[".rs"]).unwrap() {
        let Some(path) = file.path.strip_prefix("cli/commands/src/") else { continue };
        let module = path.split(['/', '.']).next().unwrap();
        let used = imports.entry(module.to_owned()).or_default();
        let is_top = !path.trim_suffix("/mod.rs").contains('/');
        let starts = ["crate::"].into_iter().chain(is_top.then_some("super::"));
        for rest in starts.flat_map(|start| file.text.split(start).skip(1)) {
            let paths = rest.strip_prefix('{').map_or(rest.split([',', ';']).next(), |list| list.split('}').next());
            let names = paths.unwrap().split(',').filter_map(|path| path.trim().split([':', '(', ' ']).next());
            used.extend(names.filter(|name| *name != module).map(str::to_owned));
        }
    }
    let modules: BTreeSet<String> = imports.keys().cloned().collect();
    assert_eq!(imports["shared"].intersection(&modules).count(), 0, "shared imports {:?}", imports["shared"]);
    assert!(imports["service"].contains("shared"));
    while let Some(leaf) = imports.iter().find(|(_, used)| used.iter().all(|name| !imports.contains_key(name))) {
        imports.remove(&leaf.0.clone());
    }
    assert!(imports.is_empty(), "move what these share into `shared`: {imports:#?}");
}

#[test]
fn the_architecture_is_short_and_leads_to_every_crate() {
    let page = std::fs::read_to_string(workspace::root().join("ARCHITECTURE.md")).unwrap();
    assert!(page.len() <= 20_000, "it has {} bytes", page.len());
    let named: BTreeSet<&str> = page.split('`').skip(1).step_by(2).collect();
    for manifest in workspace::files(&["Cargo.toml"]).unwrap() {
        let Some(folder) = manifest.path.strip_suffix("/Cargo.toml") else { continue };
        assert!(named.contains(folder.trim_prefix("controller/services/")), "it doesn't name {folder}");
    }
    let is_path = |text: &&str| text.split_once('/').is_some_and(|(top, _)| workspace::root().join(top).is_dir());
    let mut paths = named.into_iter().filter(|text| !text.contains(' ')).filter(is_path);
    assert_eq!(paths.find(|path| !workspace::root().join(path).exists()), None);
}

//! The callers of `drydock_requests::path` treat all services alike. Whatever one caller did for a service, the others would lack.

use drydock_services::ALL;
use drydock_tests::workspace;

/// The calls that lead to a command. The simulator's shell only adds its keyring.
const STEPS: [&str; 5] = ["path::check(", "path::command(", "path::decide(", "decide(&Leader", "shell::decide("];
/// The folders in `controller/services` that serve every request.
const FOR_ALL_SERVICES: [&str; 3] = ["access", "all", "kit"];

/// The ways in which code can name a service: by its package, its crate, or its variant of `Request`.
fn names_of_services() -> Vec<String> {
    let packages = ALL.rpcs().map(|rpc| rpc.package).chain(ALL.tables().map(|table| table.name));
    let mut names: Vec<String> = packages.flat_map(|name| [format!("\"{name}\""), format!("\"{name}:")]).collect();
    for entry in workspace::root().join("controller/services").read_dir().unwrap() {
        let folder = entry.unwrap().file_name().into_string().unwrap();
        if !FOR_ALL_SERVICES.contains(&folder.as_str()) {
            names.push(format!("drydock_{folder}::"));
        }
    }
    names.extend(["Logs", "SecretsManager", "Ssm"].map(|variant| format!("Request::{variant}")));
    names
}

#[test]
fn no_caller_of_the_request_path_names_a_service() {
    let names = names_of_services();
    let mut callers = Vec::new();
    for file in workspace::files(&[".rs"]).unwrap().into_iter().filter(|file| file.path.contains("/src/")) {
        // Timers read the store of metrics, which has no part in a request, and a planted bug is meant to be unlike the product.
        let is_exempt = |line: &str| line.contains("drydock_automation::metrics") || line.contains("Bug::");
        let code: String =
            file.text.lines().take_while(|line| *line != "#[cfg(test)]").filter(|line| !is_exempt(line)).collect();
        if STEPS.iter().any(|step| code.contains(step)) {
            assert_eq!(names.iter().find(|name| code.contains(*name)), None, "{}", file.path);
            callers.push(file.path);
        }
    }
    for part in ["controller/src/", "controller/service-io/", "controller/requests/", "tests/world/", "simulator/"] {
        assert!(callers.iter().any(|path| path.starts_with(part)), "the search has missed the caller in {part}");
    }
}

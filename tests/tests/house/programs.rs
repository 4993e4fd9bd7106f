//! Every program is started through one function, so that none inherits the user's whole environment.

use drydock_tests::workspace;

const BUILDER: &str = "cli/programs/src/lib.rs";
/// These run inside a task's container, whose environment is the task's own.
const IN_CONTAINERS: [&str; 2] = ["node-agent/src/builds/mod.rs", "node-agent/src/functions/runner/runtime.rs"];

#[test]
fn one_function_builds_the_environment_of_every_program() {
    let mut files = workspace::files(&[".rs"]).unwrap();
    files.retain(|file| {
        !file.path.starts_with("tests/") && file.path.contains("/src/") && !file.path.ends_with("tests.rs")
    });
    files.retain(|file| file.text.split("\nmod tests {").next().unwrap().contains("Command::new("));
    let mut paths: Vec<&str> = files.iter().map(|file| file.path.as_str()).collect();
    paths.retain(|path| !IN_CONTAINERS.contains(path));
    assert_eq!(paths, [BUILDER], "start a program with `drydock_programs::command`");
}

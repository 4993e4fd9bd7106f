//! The command starts every program through one function, so that none inherits the user's whole environment.

use drydock_tests::workspace;

const BUILDER: &str = "cli/client/src/programs/mod.rs";

#[test]
fn one_function_builds_the_environment_of_every_program() {
    let mut files = workspace::files(&[".rs"]).unwrap();
    files.retain(|file| {
        file.path.starts_with("cli/") && file.path.contains("/src/") && !file.path.ends_with("/tests.rs")
    });
    files.retain(|file| file.text.split("#[cfg(test)]\nmod tests {").next().unwrap().contains("Command::new("));
    let paths: Vec<&str> = files.iter().map(|file| file.path.as_str()).collect();
    assert_eq!(paths, [BUILDER], "start a program with `programs::command`");
}

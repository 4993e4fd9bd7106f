//! A test that returns because something is missing would count as passed. It must declare that need with `#[ignore]` instead.

use drydock_tests::workspace;

use crate::tidy::functions;

const SILENT_EXITS: [&str; 2] = ["else { return };", "else { return Ok(()) };"];

/// The names of the tests that have a `let … else` which ends them successfully.
fn self_skipping_tests(text: &str) -> Vec<String> {
    let lines: Vec<&str> = text.lines().map(str::trim).collect();
    let mut found = Vec::new();
    for (name, start, length) in functions(text) {
        let mut attributes = lines[..start].iter().rev().take_while(|line| line.starts_with("#["));
        let is_test = attributes.any(|line| *line == "#[test]" || line.starts_with("#[tokio::test"));
        let mut body = lines[start..start + length].iter();
        if is_test && body.any(|line| SILENT_EXITS.iter().any(|exit| line.ends_with(exit))) {
            found.push(name);
        }
    }
    found
}

#[test]
fn no_test_skips_itself() {
    let mut wrong = Vec::new();
    for file in workspace::files(&[".rs"]).expect("the tree can be read") {
        wrong.extend(self_skipping_tests(&file.text).iter().map(|name| format!("{}: {name}", file.path)));
    }
    assert!(wrong.is_empty(), "These tests can pass without having checked anything:\n{}", wrong.join("\n"));
}

#[test]
fn only_tests_with_a_silent_exit_are_found() {
    let function = |attributes: &str, name: &str, exit: &str| {
        format!("{attributes}\nfn {name}() {{\n    let Some(tool) = find() else {{ {exit} }};\n}}\n")
    };
    let text = [
        function("#[test]", "silent", "return"),
        function("#[tokio::test]\n#[ignore = \"full\"]", "successful", "return Ok(())"),
        function("#[test]", "loud", "panic!()"),
        function("#[inline]", "helper", "return"),
    ];
    assert_eq!(self_skipping_tests(&text.concat()), ["silent", "successful"]);
}

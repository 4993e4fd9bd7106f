//! The files of a release that can't read `Cargo.toml` or `deny.toml` themselves agree with them.

use drydock_tests::workspace;

fn read(path: &str) -> String {
    std::fs::read_to_string(workspace::root().join(path)).expect("the file can be read")
}

#[test]
fn every_package_has_the_workspaces_version_and_toolchain() {
    let version = env!("CARGO_PKG_VERSION");
    let toolchain = read("rust-toolchain.toml").split('"').nth(1).unwrap().to_owned();
    for (path, line) in [
        ("pyproject.toml", format!("version = \"{version}\"")),
        ("pyproject.toml", format!("dependencies = [\"drydock-ecs=={version}\"]")),
        ("clients/python/pyproject.toml", format!("version = \"{version}\"")),
        ("Dockerfile", format!("ARG BUILDER=rust:{toolchain}")),
    ] {
        assert!(read(path).lines().any(|found| found == line), "{path} lacks the line {line}");
    }
}

#[test]
fn the_security_policy_has_a_decision_for_each_ignored_advisory() {
    let advisories = |path: &str| {
        let text = read(path);
        let words = text.split(|letter: char| !letter.is_ascii_alphanumeric() && letter != '-');
        words.filter(|word| word.starts_with("RUSTSEC-")).map(str::to_owned).collect::<Vec<_>>()
    };
    assert_eq!(advisories("SECURITY.md"), advisories("deny.toml"));
}

//! The program and `drydock-features` must give every dependency the features that it has in the whole workspace, or Cargo rebuilds it.

use std::collections::BTreeSet;
use std::process::Command;

use anyhow::Result;
use drydock_tests::process::Run;
use drydock_tests::workspace;

/// The third-party crates of the selected packages, each with its features.
fn dependencies(selection: &str) -> Result<BTreeSet<String>> {
    let mut tree = Command::new(env!("CARGO"));
    tree.current_dir(workspace::root()).args(["tree", "--locked", "--prefix=none", "--format={p} {f}", selection]);
    // Without a target, Cargo prints a crate only once if both a build script and a program use it.
    tree.arg("--target=host-tuple");
    let printed = Run::of(&mut tree)?.ok()?;
    let others = printed.lines().filter(|line| !line.is_empty() && !line.starts_with("drydock-"));
    Ok(others.map(|line| line.trim_end_matches("(*)").trim_end().to_owned()).collect())
}

#[test]
fn the_tests_of_one_crate_can_have_the_features_of_the_workspace() -> Result<()> {
    let (all, selected) = (dependencies("--workspace")?, dependencies("--package=drydock-features")?);
    let missing: Vec<&String> = all.difference(&selected).collect();
    assert!(all.len() > 100, "{all:?}");
    assert!(missing.is_empty(), "add the dev-dependency that brings these to tests/features/Cargo.toml: {missing:#?}");
    Ok(())
}

#[test]
fn the_tests_reuse_the_build_of_the_program() -> Result<()> {
    let with_tests = dependencies("--workspace")?;
    let program = dependencies("--edges=no-dev")?;
    let rebuilt: Vec<&String> = program.difference(&with_tests).collect();
    assert!(program.len() > 100, "{program:?}");
    assert!(rebuilt.is_empty(), "add their other features to share-with-tests in cli/Cargo.toml: {rebuilt:#?}");
    Ok(())
}

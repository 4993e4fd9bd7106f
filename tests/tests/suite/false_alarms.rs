//! `drydock check` must find no failure in correct stacks. The tests that deploy such stacks call this module too.

use std::process::Command;

use anyhow::{Context as _, Result, ensure};
use drydock_tests::aws_clients::client;
use drydock_tests::process::Run;
use drydock_tests::stage::{self, Stage};
use drydock_tests::workspace;
use serde_json::Value;
use tempfile::TempDir;

/// The exit code for a finding that fails here, or would fail on AWS.
const EXIT_FAILURES: i32 = 4;

/// Real mistakes of the stacks in `DRYDOCK_TEST_STACKS`, by the names of the finding and of its resource.
const TRUE_FINDINGS: &[(&str, &str)] = &[
    // cfn-autoscaled turns on ECS Exec for Fargate tasks that have no task role.
    ("missing-role", "autoscaled-api"),
    // tf-api-private turns on ECS Exec, but its task role has no policy.
    ("missing-permission", "api-staging-task"),
];

/// A finding that fails here, or would fail on AWS.
pub(super) struct Failure {
    pub(super) is_failing_here: bool,
    pub(super) resource_id: String,
    pub(super) resource_name: String,
    pub(super) finding: Value,
}

fn failures(drydock: &mut Command, arguments: &[&str]) -> Result<Vec<Failure>> {
    let run = Run::of(drydock.args(["check", "--format", "json"]).args(arguments))?;
    if run.code != EXIT_FAILURES {
        return run.ok().map(|_| Vec::new());
    }
    let response: Value = serde_json::from_str(&run.stdout)?;
    let mut failures = Vec::new();
    for finding in response["findings"].as_array().context("the response has no findings")? {
        let verdict = finding["verdict"].as_str().context("a finding has no verdict")?;
        let is_failing_here = verdict.ends_with("FAILING_HERE");
        if is_failing_here || verdict.ends_with("WOULD_FAIL_ON_AWS") {
            // Empty fields are left out of the response.
            let field = |name: &str| finding["resource"][name].as_str().unwrap_or_default().to_owned();
            failures.push(Failure {
                is_failing_here,
                resource_id: field("id"),
                resource_name: field("name"),
                finding: finding.clone(),
            });
        }
    }
    ensure!(!failures.is_empty(), "no finding explains the exit code: {}", run.stdout);
    Ok(failures)
}

/// Fails if the cluster that `drydock` talks to has a failing finding that isn't known to be true.
pub(super) fn ensure_none(drydock: &mut Command) -> Result<()> {
    ensure_none_except(drydock, |_| false)
}

/// Fails if the cluster has a failing finding that isn't expected.
pub(super) fn ensure_none_except(drydock: &mut Command, is_expected: impl Fn(&Failure) -> bool) -> Result<()> {
    let mut failures = failures(drydock, &[])?;
    failures.retain(|failure| {
        !TRUE_FINDINGS
            .iter()
            .any(|(name, resource)| failure.finding["name"] == *name && failure.resource_name == *resource)
    });
    let unexpected: Vec<Value> =
        failures.into_iter().filter(|failure| !is_expected(failure)).map(|failure| failure.finding).collect();
    ensure!(unexpected.is_empty(), "drydock check: {:#}", Value::from(unexpected));
    Ok(())
}

#[tokio::test]
#[ignore = "full; needs cdk"]
async fn of_the_cdks_patterns_only_the_network_load_balancer_fails() -> Result<()> {
    let python = drydock_tests::provided("DRYDOCK_TEST_CDK")?;
    let _stage = Stage::share(false).await?;
    let folder = TempDir::with_prefix_in("patterns-", stage::scratch())?;
    let assembly = folder.path().join("cdk.out").display().to_string();
    let script = workspace::root().join("tests/clients/cdk_patterns.py");
    Run::of(client(&python, folder.path()).arg(script).arg(&assembly))?.ok()?;

    let failures = failures(&mut Command::new(drydock_tests::binary()), &["--cdk", &assembly])?;
    let found: Vec<_> = failures
        .iter()
        .map(|failure| (failure.finding["resource"]["stack"].as_str(), failure.finding["name"].as_str()))
        .collect();
    // This finding is true: the pattern gives its tasks a security group without inbound rules (aws/aws-cdk#1490).
    assert_eq!(found, [(Some("Nlb"), Some("missing-ingress-rule"))]);
    Ok(())
}

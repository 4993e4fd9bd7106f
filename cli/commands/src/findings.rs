//! The options by which findings decide a command's exit code.

use clap::Args;
use drydock_check::dismissal;
use drydock_client::failure::Failure;
use drydock_explain::findings::{counts, is_failure};
use drydock_proto::control::{Dismissal, Finding};

/// The options of the commands that end with a check.
#[derive(Debug, Args)]
pub struct Gate {
    /// Exits with 4 if a finding says that something fails here or would fail on AWS.
    #[arg(long)]
    pub fail_on_findings: bool,
    /// Dismisses a finding for this run. Can be repeated.
    #[arg(long, value_name = "NAME:RESOURCE", value_parser = parse_dismissal)]
    pub dismiss: Vec<Dismissal>,
}

impl Gate {
    /// Fails if the user has asked for that, and a finding is a failure.
    pub fn admit(&self, findings: &[Finding]) -> Result<(), Failure> {
        let failures: Vec<Finding> = findings.iter().filter(|finding| is_failure(finding)).cloned().collect();
        if failures.is_empty() || !self.fail_on_findings {
            return Ok(());
        }
        Err(Failure::Wait(format!("the check has failed: {}", counts(&failures))))
    }
}

/// Reads `NAME:RESOURCE`.
pub fn parse_dismissal(text: &str) -> Result<Dismissal, String> {
    let (name, resource) = text.split_once(':').ok_or("write NAME:RESOURCE, such as no-route:PrivateRoutes")?;
    let parsed = Dismissal { name: name.to_owned(), resource: resource.to_owned() };
    dismissal::validate(&parsed)?;
    Ok(parsed)
}

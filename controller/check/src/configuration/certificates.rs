//! Certificates that keep their stack waiting until somebody proves that they own the domain. Drydock issues them at once.

use serde::Deserialize;

use crate::templates::declared;
use crate::{Account, Consequence, Report, Rule, is_placeholder};

const TYPE: &str = "AWS::CertificateManager::Certificate";

pub(super) const NOT_VALIDATED: Rule = Rule {
    name: "certificate-not-validated",
    meaning: "Nothing in a template validates the domain of its certificate.",
    consequence: Consequence::NeverSteady,
    aws_errors: &["PENDING_VALIDATION"],
};

#[derive(Deserialize)]
#[serde(rename_all = "PascalCase")]
struct Certificate {
    domain_name: String,
    #[serde(default)]
    subject_alternative_names: Vec<String>,
    validation_method: Option<String>,
    certificate_authority_arn: Option<String>,
    #[serde(default)]
    domain_validation_options: Vec<Validation>,
}

#[derive(Deserialize)]
#[serde(rename_all = "PascalCase")]
struct Validation {
    domain_name: String,
    hosted_zone_id: Option<String>,
}

impl Certificate {
    /// A name for which CloudFormation creates no record. A wildcard shares the record of its parent.
    fn name_without_zone(&self) -> Option<&str> {
        let base = |name: &str| name.trim_start_matches("*.").to_ascii_lowercase();
        let with_zone = self.domain_validation_options.iter().filter(|option| option.hosted_zone_id.is_some());
        let covered: Vec<String> = with_zone.map(|option| base(&option.domain_name)).collect();
        let may_be_covered = |name: &str| {
            covered.iter().any(|other| *other == base(name) || is_placeholder(other) || is_placeholder(name))
        };
        let names = [&self.domain_name].into_iter().chain(&self.subject_alternative_names);
        names.map(String::as_str).find(|name| !may_be_covered(name))
    }
}

/// Only a hint, because the record may exist already, and somebody may add it by hand.
pub(super) fn examine(account: &Account<'_>, report: &mut Report) {
    for stack in account.stacks() {
        for resource in stack.resources.values().filter(|resource| resource.r#type == TYPE) {
            let Ok(certificate) = serde_json::from_str::<Certificate>(&resource.properties) else { continue };
            let (cause, evidence) = match (certificate.validation_method.as_deref(), certificate.name_without_zone()) {
                _ if certificate.certificate_authority_arn.is_some() => continue,
                (None | Some("EMAIL"), _) => {
                    ("The certificate is validated by email.", "Somebody has to approve AWS's message.".to_owned())
                }
                (Some("DNS"), Some(name)) => (
                    "Nothing creates the record that validates the certificate.",
                    format!("DomainValidationOptions has no HostedZoneId for {name}."),
                ),
                _ => continue,
            };
            let draft = NOT_VALIDATED
                .hint(declared(account, stack, &resource.logical_id, TYPE), cause)
                .symptom("The stack waits while the certificate is PENDING_VALIDATION.")
                .evidence(evidence)
                .fix("Use the ValidationMethod DNS with a HostedZoneId for each name, or validate by hand during the deployment.");
            report.add(draft);
        }
    }
}

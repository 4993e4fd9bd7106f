//! Findings about the requests that succeeded here although AWS may refuse them. The services have the rules.

use drydock_ec2::MISSING_GROUP;
use drydock_ingress::UNMATCHED_CONNECTOR;
use drydock_kit::{Basis, Registry, advisories};

use crate::{Account, Consequence, Report, Rule, Unreadable};

const REFUSED: Rule = Rule {
    name: "refused-on-aws",
    meaning: "Drydock has accepted a request that AWS may refuse.",
    consequence: Consequence::Refused,
    aws_errors: &[],
};

pub(crate) const RULES: &[&Rule] = &[&REFUSED];

pub(crate) fn examine(account: &Account<'_>, report: &mut Report) -> Result<(), Unreadable> {
    let registry = Registry::of(account.query.state);
    for record in advisories::standing(&account.query) {
        let Some(advisory) = registry.advisory(&record.restriction) else { continue };
        let resource = account.resource(advisory.resource_type, &record.resource, short_name(&record.resource));
        let (operation, message) = (&record.operation, record.message.trim_end_matches('.'));
        let cause = format!("AWS may refuse a request to {operation}: {message}.");
        let draft = match advisory.basis {
            // A check of files already lists what lies outside them.
            Basis::UnknownName if account.is_offline() && advisory.name == MISSING_GROUP.name => continue,
            // The association may be unknown, or be made outside the templates.
            Basis::Inferred if account.is_offline() && advisory.name == UNMATCHED_CONNECTOR.name => {
                REFUSED.not_checked(resource, format!("{message}, as far as the checked files show."))
            }
            Basis::Inferred => REFUSED
                .hint(resource, cause)
                .fix("Try the request on AWS, because neither a recording nor AWS's documentation confirms this rule."),
            Basis::UnknownName => {
                REFUSED.not_checked(resource, cause).fix("Make sure that the account has what the request names.")
            }
            Basis::StandIn => REFUSED
                .not_checked(resource, cause)
                .fix("The request has an invented value, or names a resource that may exist only on AWS."),
            Basis::Lenient => REFUSED.hint(resource, format!("AWS refuses a request to {operation}: {message}.")),
        };
        report.add(draft);
    }
    Ok(())
}

/// The last part of an ARN or a URL. Other names may contain slashes.
fn short_name(id: &str) -> &str {
    let is_qualified = id.starts_with("arn:") || id.contains("://");
    id.rsplit([':', '/']).next().filter(|_| is_qualified).unwrap_or(id)
}

//! Findings about the requests that succeeded here although AWS refuses them. The services have the rules.

use drydock_ec2::JudgedGroup;
use drydock_ingress::UNMATCHED_CONNECTOR;
use drydock_kit::restrictions::ToleratedRequest;
use drydock_kit::{Concern, Registry, restrictions};
use drydock_proto::control::Respect;

use crate::{Account, Consequence, Report, Rule, Unreadable};

const REFUSED: Rule = Rule {
    name: "refused-on-aws",
    meaning: "Drydock has accepted a request that AWS refuses.",
    consequence: Consequence::Refused,
    aws_errors: &[],
};

pub(crate) const RULES: &[&Rule] = &[&REFUSED];

pub(crate) fn examine(account: &Account<'_>, report: &mut Report) -> Result<(), Unreadable> {
    let registry = Registry::of(account.query.state);
    for record in restrictions::standing(&account.query) {
        let Some(restriction) = registry.restriction(&record.restriction) else { continue };
        if rests_on_unknown_group(account, &record) {
            continue;
        }
        let resource = account.resource(restriction.resource_type, &record.resource, short_name(&record.resource));
        let (operation, message) = (&record.operation, record.message.trim_end_matches('.'));
        let fix = match restriction.concerns {
            Concern::Setting => "Correct the request, and then update or replace the resource.",
            Concern::Request => "Correct the request. This finding ends an hour after the last such request.",
            // The association may be unknown, or be made outside the templates.
            Concern::Doubt if account.is_offline() && restriction.name == UNMATCHED_CONNECTOR.name => {
                report.add(REFUSED.not_checked(resource, format!("{message}, as far as the checked files show.")));
                continue;
            }
            Concern::Doubt => {
                let cause = format!("AWS may refuse a request to {operation}: {message}.");
                let fix =
                    "Try the request on AWS, because neither a recording nor AWS's documentation confirms this rule.";
                report.add(REFUSED.hint(resource, cause).fix(fix));
                continue;
            }
        };
        let cause = format!("AWS refuses a request to {operation}: {message}.");
        let symptom = format!("The request fails with `{}`.", record.exception);
        report.add(REFUSED.would_fail(resource, cause).symptom(symptom).fix(fix));
    }
    Ok(())
}

/// Whether AWS may accept a capacity provider after all, because its group exists outside the templates or has unknown settings.
fn rests_on_unknown_group(account: &Account<'_>, record: &ToleratedRequest) -> bool {
    match JudgedGroup::of(&account.query, record) {
        Some(JudgedGroup::Missing(id)) => account.is_offline() || crate::is_placeholder(&id),
        Some(JudgedGroup::Found(ids)) => ids.iter().any(|id| account.is_incomplete(id, Respect::Configuration)),
        None => false,
    }
}

/// The last part of an ARN or a URL. Other names may contain slashes.
fn short_name(id: &str) -> &str {
    let is_qualified = id.starts_with("arn:") || id.contains("://");
    id.rsplit([':', '/']).next().filter(|_| is_qualified).unwrap_or(id)
}

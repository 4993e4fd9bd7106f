//! The findings of the deployment itself: what AWS would refuse, and what couldn't be deployed.

use std::collections::BTreeSet;

use drydock_kit::Premise;

use super::keys::Origin;
use super::refusals::Blame;
use crate::{Consequence, Draft, Finding, FindingResource, Rule, describe, is_placeholder};

const REFUSED: Rule = Rule {
    name: "invalid-resource",
    meaning: "AWS would refuse the template or one of its resources.",
    consequence: Consequence::Refused,
    aws_errors: &["Template format error", "Properties validation failed", "Circular dependency between resources"],
};
pub(crate) const UNSUPPORTED: Rule = Rule {
    name: "unsupported-resource",
    meaning: "A template has a type, a setting, a macro or a custom resource that Drydock can't check.",
    consequence: Consequence::Unspecified,
    aws_errors: &[],
};
pub(crate) const UNKNOWN: Rule = Rule {
    name: "unknown-value",
    meaning: "A template depends on a parameter, an import or a resource that only your account has.",
    consequence: Consequence::Unspecified,
    aws_errors: &[],
};
const QUOTA: Rule = Rule {
    name: "default-quota",
    meaning: "A resource of a template exceeds a quota that your account can raise.",
    consequence: Consequence::Refused,
    aws_errors: &["Cannot exceed quota"],
};

pub(crate) const RULES: &[&Rule] = &[&REFUSED, &QUOTA, &UNSUPPORTED, &UNKNOWN, &super::saved::ABSENT];

/// The cause that a stack's resources share. [`name_resources`] completes it.
const IN_PART: &str =
    "These resources refer to something that is unknown or wasn't created, so they weren't fully checked";
/// A longer message is cut. Some list hundreds of valid values.
const MESSAGE_CHARS_MAX: usize = 400;

fn sentence(message: &str) -> String {
    if message.chars().count() > MESSAGE_CHARS_MAX {
        return format!("{message:.MESSAGE_CHARS_MAX$} …");
    }
    format!("{}.", message.trim_end_matches(['.', ' ']))
}

/// Ends a shared cause with the list of its resources.
pub(super) fn name_resources(mut finding: Finding) -> Finding {
    if finding.cause == IN_PART {
        let names: Vec<&str> = finding.affected.iter().map(|resource| resource.name.as_str()).collect();
        finding.cause = sentence(&format!("{}: {}", finding.cause, names.join(", ")));
    }
    finding
}

/// The correction of a refused resource, if there is a better one than the general advice.
pub(super) fn fix_for(type_name: &str, origin: Option<&drydock_kit::Origin>) -> Option<&'static str> {
    let lacks_attachment =
        matches!(origin, Some(drydock_kit::Origin::Given(Premise::Resource(id))) if id.starts_with("igw-"));
    (type_name == "AWS::EC2::Route" && lacks_attachment)
        .then_some("Attach the gateway to the route table's VPC with an AWS::EC2::VPCGatewayAttachment.")
}

/// A known type of the same service with nearly the same name.
fn similar_type(type_name: &str) -> Option<String> {
    let (service, name) = type_name.rsplit_once("::")?;
    let types = drydock_services::ALL.services().flat_map(|known| known.resource_types).copied().flatten();
    let names = types.filter_map(|kind| kind.name.strip_prefix(service)?.strip_prefix("::"));
    drydock_explain::nearest::nearest(name, names).map(|name| format!("{service}::{name}"))
}

/// A refusal of a resource, or of the stack itself.
pub(super) fn refused(
    stack: &FindingResource,
    resource: FindingResource,
    blame: Blame,
    message: &str,
    fix: Option<&str>,
) -> Draft {
    let message = sentence(message);
    let name = if resource.logical_id.is_empty() { "the template" } else { &resource.logical_id }.to_owned();
    match blame {
        Blame::Template => REFUSED
            .would_fail(resource, format!("AWS would refuse {name}: {message}"))
            .symptom("The stack can't be created.")
            .fix(fix.map_or_else(
                || format!("Correct {name}, and check again, because what depends on it wasn't fully checked."),
                str::to_owned,
            )),
        Blame::Quota => QUOTA
            .hint(resource, format!("{name} exceeds a default quota: {message}"))
            .symptom("The stack can't be created unless your account has raised the quota.")
            .fix("Look the quota up in Service Quotas."),
        Blame::Drydock => UNSUPPORTED.not_checked(resource, format!("Drydock can't fully check {name}: {message}")),
        Blame::Unknown => outside(stack, &resource, &message),
    }
}

/// The findings about a resource that a cluster has refused to another tool, under the names that templates get.
#[must_use]
pub fn refusal_findings(resource: FindingResource, blame: Blame, message: &str) -> Vec<Finding> {
    // Whatever rule an invented value has broken, the real one may keep it.
    if blame == Blame::Unknown || (blame != Blame::Drydock && is_placeholder(message)) {
        let cause = format!("The {} refers to something unknown: {}", describe(&resource), sentence(message));
        return vec![UNKNOWN.not_checked(resource, cause).0];
    }
    let in_part = (blame == Blame::Quota).then(|| above_quota(resource.clone()));
    let refusal = refused(&resource.clone(), resource, blame, message, None);
    [refusal].into_iter().chain(in_part).map(|draft| draft.0).collect()
}

/// Drydock applies the default quotas, so a resource above one exists only in part, even if the account would accept it.
pub(super) fn above_quota(resource: FindingResource) -> Draft {
    let name = if resource.logical_id.is_empty() { &resource.name } else { &resource.logical_id };
    let cause = format!("Drydock can't fully check {name}, because it exceeds a default quota.");
    UNSUPPORTED.not_checked(resource, cause)
}

/// A resource that needs something unknown. One missing VPC can affect dozens, so all of a stack's share one finding.
pub(super) fn outside(stack: &FindingResource, resource: &FindingResource, message: &str) -> Draft {
    UNKNOWN.not_checked(stack.clone(), IN_PART).evidence(format!("{}: {message}", resource.name)).affects(resource)
}

/// A resource of a type that can't be deployed.
pub(super) fn unsupported_type(resource: FindingResource) -> Draft {
    let type_name = &resource.resource_type;
    if let Some(intended) = drydock_cloudformation::catalog::intended(type_name) {
        let cause = format!("AWS would refuse {}: it has no type {type_name}.", resource.logical_id);
        return REFUSED
            .would_fail(resource, cause)
            .symptom("The template is refused with \"Unrecognized resource types\".")
            .fix(format!("Change the type to {intended}."));
    }
    let cause = if type_name.starts_with("Custom::") || type_name.ends_with("::CustomResource") {
        format!("{} is a custom resource, and a check doesn't run its code.", resource.logical_id)
    } else if drydock_cloudformation::catalog::has(type_name) {
        format!("{} has the type {type_name}, which Drydock doesn't support.", resource.logical_id)
    } else {
        let question = similar_type(type_name).map(|similar| format!(" Did you mean {similar}?")).unwrap_or_default();
        format!("{} has the type {type_name}, which Drydock doesn't know.{question}", resource.logical_id)
    };
    UNSUPPORTED.not_checked(resource, cause)
}

pub(super) fn unsupported_macro(stack: FindingResource, name: &str) -> Draft {
    UNSUPPORTED
        .not_checked(stack, format!("Drydock doesn't run the transform {name}."))
        .fix("Check the processed template, which `aws cloudformation get-template --template-stage Processed` prints.")
}

pub(super) fn unknown_values(stack: FindingResource, origin: Origin, names: BTreeSet<String>) -> Option<Draft> {
    let (start, fix) = match origin {
        Origin::Parameter => ("These parameters have no value", "Give their values with `-p NAME=VALUE`."),
        Origin::Import => {
            ("No checked stack has these exports", "Add the template that exports them with an earlier `-f`.")
        }
        Origin::ParameterStore => ("These values of the Parameter Store aren't known", ""),
        Origin::Secret => ("The values of these secrets aren't known", ""),
        Origin::Attribute => ("Drydock doesn't know these attributes", "Check their spelling."),
        Origin::Resource | Origin::TargetGroup | Origin::Lookup => return None,
    };
    Some(UNKNOWN.not_checked(stack, format!("{start}: {}.", Vec::from_iter(names).join(", "))).fix(fix))
}

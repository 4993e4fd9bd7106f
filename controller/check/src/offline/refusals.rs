//! Decides by the origin of a refusal whether AWS would refuse too. A refusal that rests on something unknown is only *not checked*.

use drydock_cloudformation::placeholder;
use drydock_explain::findings::SERVICE;
use drydock_kit::Origin;
use drydock_kit::resources::Failure;
use drydock_proto::control::Respect::{Network, Permissions};
use serde_json::Value;

use super::doubts::Doubts;
use super::fitting::each_text;
use super::parts::Part;

/// What a refusal means for the stack.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Blame {
    /// AWS would refuse the resource too.
    Template,
    /// AWS would refuse the resource unless the account has raised a quota.
    Quota,
    /// Perhaps only Drydock refuses it.
    Drydock,
    /// The resource needs something that the deployment doesn't know.
    Unknown,
}

/// `part` is the one without which the resource is accepted.
pub(super) fn blame(
    doubts: &Doubts,
    type_name: &str,
    properties: &Value,
    refusal: &Failure,
    part: Option<Part>,
) -> Blame {
    match placeholder::origin_of(&refusal.message).as_ref().or(refusal.origin.as_ref()) {
        None | Some(Origin::Gap | Origin::Machine) => Blame::Drydock,
        Some(Origin::Missing(id)) if may_exist_outside(doubts, id) => Blame::Unknown,
        Some(Origin::Given(premise)) if doubts.may_be_false(premise) => Blame::Unknown,
        _ if has_unknowns(doubts, type_name, properties, part) => Blame::Unknown,
        Some(Origin::Quota) => Blame::Quota,
        Some(Origin::Aws | Origin::Given(_) | Origin::Missing(_)) => Blame::Template,
    }
}

/// Whether an account can have a resource that the deployment lacks. Any name can exist. An ARN or an id of EC2 can't if it has blanks
/// around it, or if the templates have created it, in which case it names a resource of another type than the request needs.
pub(super) fn may_exist_outside(doubts: &Doubts, id: &str) -> bool {
    let is_digits =
        |digits: &str| matches!(digits.len(), 8 | 17) && digits.bytes().all(|byte| byte.is_ascii_hexdigit());
    let bare = id.trim();
    let is_name = !bare.starts_with("arn:") && !bare.split_once('-').is_some_and(|(_, digits)| is_digits(digits));
    is_name || (bare == id && (!doubts.is_registered(id) || doubts.is_incomplete_at_all(id)))
}

fn has_unknowns(doubts: &Doubts, type_name: &str, properties: &Value, part: Option<Part>) -> bool {
    let kind = drydock_cloudformation::dry::resource_type(&drydock_services::ALL, type_name);
    let is_incomplete = |id: &str| match part.filter(|part| part.stands_alone()) {
        Some(_) => [Permissions, Network].into_iter().any(|respect| doubts.is_incomplete(id, respect)),
        None => doubts.is_incomplete_at_all(id),
    };
    let mut has_unknowns = false;
    each_text(properties, &mut Vec::new(), &mut |path, text| {
        let is_independent = kind.is_some_and(|kind| path.iter().any(|name| kind.is_independent(name)));
        // A refusal that rests on a target group has that group as its origin, or quotes its stand-in.
        let is_independent = is_independent
            || (type_name == SERVICE && path == ["LoadBalancers", "TargetGroupArn"] && text.contains(":targetgroup/"));
        // An empty text is usually the default of a parameter that the user has to fill in.
        let is_blank = text.is_empty() && !matches!(path.last(), Some(&("Value" | "Description")));
        has_unknowns |= is_blank || (!is_independent && is_incomplete(text));
    });
    has_unknowns
}

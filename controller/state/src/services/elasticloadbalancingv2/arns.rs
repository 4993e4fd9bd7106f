//! Names, and the ARNs that are made of them. The path of a listener's ARN is that of its load balancer with an id more, and that of a
//! rule has one more again: `loadbalancer/app/NAME/ID`, `listener/app/NAME/ID/ID`, `listener-rule/app/NAME/ID/ID/ID`.

use drydock_model::arn::{Scope, partition};
use drydock_model::error::AwsError;

use super::refusals::{invalid, missing};

/// Characters of a name.
const NAME_CHARS_MAX: usize = 32;
/// Parts of a load balancer's path behind its kind, and of a listener's.
const LOAD_BALANCER_PARTS: usize = 3;
const LISTENER_PARTS: usize = 4;

/// The last part of an ARN: 16 hexadecimal digits.
pub(super) fn id(bits: u128) -> String {
    format!("{:016x}", bits >> 64)
}

pub(super) fn arn(scope: &Scope, path: &str) -> String {
    let Scope { region, account } = scope;
    format!("arn:{}:elasticloadbalancing:{region}:{account}:{path}", partition(region))
}

/// Whether it is the ARN of a `loadbalancer`, a `listener` and so on.
pub(super) fn is_of(arn: &str, kind: &str) -> bool {
    let path = arn.rsplit(':').next().and_then(|path| path.split_once('/'));
    arn.starts_with("arn:") && path.is_some_and(|(found, _)| found == kind)
}

/// The ARN of another kind, with the first parts of this one's path.
fn related(arn: &str, kind: &str, parts: usize) -> String {
    let (head, path) = arn.rsplit_once(':').unwrap_or_default();
    let parts: Vec<&str> = path.split('/').skip(1).take(parts).collect();
    format!("{head}:{kind}/{}", parts.join("/"))
}

/// The load balancer of a listener or a rule.
pub(super) fn load_balancer_of(arn: &str) -> String {
    related(arn, "loadbalancer", LOAD_BALANCER_PARTS)
}

/// The listener of a rule.
pub(super) fn listener_of(rule: &str) -> String {
    related(rule, "listener", LISTENER_PARTS)
}

/// What the ARNs of a load balancer's listeners begin with.
pub(super) fn listeners_in(load_balancer: &str) -> String {
    related(load_balancer, "listener", LOAD_BALANCER_PARTS) + "/"
}

/// What the ARNs of the rules of a load balancer or a listener begin with.
pub(super) fn rules_in(arn: &str) -> String {
    related(arn, "listener-rule", LISTENER_PARTS) + "/"
}

/// Checks a name; `what` is `Load balancer` or `Target group`.
pub(super) fn check_name(name: &str, what: &str) -> Result<(), AwsError> {
    let wrong = if name.is_empty() {
        return Err(missing("name"));
    } else if name.chars().count() > NAME_CHARS_MAX {
        format!("cannot be longer than '{NAME_CHARS_MAX}' characters")
    } else if !name.bytes().all(|letter| letter.is_ascii_alphanumeric() || letter == b'-') {
        "can only contain characters that are alphanumeric characters or hyphens(-)".to_owned()
    } else if name.starts_with('-') || name.ends_with('-') {
        "cannot begin or end with a hyphen(-)".to_owned()
    } else {
        return Ok(());
    };
    Err(invalid(format!("{what} name '{name}' {wrong}")))
}

//! How the ARNs of load balancers, listeners and rules relate. Each adds an id to the path of its owner: `loadbalancer/app/NAME/ID`,
//! `listener/app/NAME/ID/ID`, `listener-rule/app/NAME/ID/ID/ID`.

/// Parts of a load balancer's path behind its kind, and of a listener's.
const LOAD_BALANCER_PARTS: usize = 3;
const LISTENER_PARTS: usize = 4;

/// Whether it is the ARN of a `loadbalancer`, a `listener` and so on.
pub fn is_of(arn: &str, kind: &str) -> bool {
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
pub fn load_balancer_of(arn: &str) -> String {
    related(arn, "loadbalancer", LOAD_BALANCER_PARTS)
}

/// The listener of a rule.
pub fn listener_of(rule: &str) -> String {
    related(rule, "listener", LISTENER_PARTS)
}

/// What the ARNs of a load balancer's listeners begin with.
pub fn listeners_in(load_balancer: &str) -> String {
    related(load_balancer, "listener", LOAD_BALANCER_PARTS) + "/"
}

/// What the ARNs of the rules of a load balancer or a listener begin with.
pub fn rules_in(arn: &str) -> String {
    related(arn, "listener-rule", LISTENER_PARTS) + "/"
}

/// A load balancer or a target group as CloudWatch names it: `app/NAME/ID` or `targetgroup/NAME/ID`.
#[must_use]
pub fn dimension(arn: &str) -> &str {
    arn.rsplit(':').next().unwrap_or_default().trim_start_matches("loadbalancer/")
}

/// The namespace of a load balancer's metrics.
#[must_use]
pub fn metric_namespace(load_balancer: &str) -> &'static str {
    if dimension(load_balancer).starts_with("net/") { "AWS/NetworkELB" } else { "AWS/ApplicationELB" }
}

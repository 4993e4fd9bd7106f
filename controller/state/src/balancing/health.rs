//! The health of a target, as edges and clients see it.

use drydock_proto::edge;
use drydock_proto::elasticloadbalancingv2::{
    LoadBalancer, TargetHealth, TargetHealthReasonEnum, TargetHealthStateEnum,
};

/// In place of a zone: all that the load balancer is in.
pub const ALL_ZONES: &str = "all";

/// A target with its health, as edges and clients are told it.
pub struct GroupTarget {
    /// The target, as edges see it.
    pub target: edge::Target,
    /// Its health, as clients see it.
    pub health: TargetHealth,
}

/// Why a target gets no requests.
pub const OTHER_ZONE: &str = "Target is in an Availability Zone that is not enabled for the load balancer";

/// Whether a load balancer leads to targets of a zone.
pub fn is_in_zone(load_balancer: &LoadBalancer, zone: &str) -> bool {
    matches!(zone, "" | ALL_ZONES) || load_balancer.availability_zones.iter().any(|one| one.zone_name() == zone)
}

/// What is said of a target's health. `reported` is what its last check said: that counts only where it can get requests at all.
pub fn health(
    is_draining: bool,
    reported: Option<&TargetHealth>,
    zone: &str,
    load_balancer: Option<&LoadBalancer>,
) -> TargetHealth {
    use TargetHealthReasonEnum as Reason;
    use TargetHealthStateEnum as State;
    let Some(load_balancer) = load_balancer else {
        let text = "Target group is not configured to receive traffic from the load balancer";
        return said(State::Unused, Reason::TargetNotInUse, text);
    };
    if is_draining {
        return said(State::Draining, Reason::TargetDeregistrationInProgress, "Target deregistration is in progress");
    }
    if !is_in_zone(load_balancer, zone) {
        return said(State::Unused, Reason::TargetNotInUse, OTHER_ZONE);
    }
    let initial = || said(State::Initial, Reason::ElbInitialHealthChecking, "Initial health checks in progress");
    reported.filter(|health| health.state() != State::Unspecified).cloned().unwrap_or_else(initial)
}

/// A state with its reason.
pub fn said(state: TargetHealthStateEnum, reason: TargetHealthReasonEnum, text: &str) -> TargetHealth {
    TargetHealth { state: Some(state.into()), reason: Some(reason.into()), description: Some(text.to_owned()) }
}

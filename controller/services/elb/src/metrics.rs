//! The metrics of load balancers that follow from the state. Edges report the traffic.

use drydock_kit::{Query, Reading};
use drydock_proto::elasticloadbalancingv2::{TargetGroup, TargetHealthStateEnum as Health};
use drydock_state::balancing::arns::{dimension, metric_namespace};

use crate::targets_of;

pub(crate) fn measure(query: &Query<'_>, report: &mut dyn FnMut(Reading<'_>)) {
    for group in query.state.documents::<TargetGroup>(query.scope, "") {
        let Some(balancer) = group.load_balancer_arns.first() else { continue };
        let targets = targets_of(query.state, query.scope, &group, query.now);
        let count = |health| targets.iter().filter(|one| one.target.state() == health).count() as u64;
        let gauges = &[
            ("HealthyHostCount", "Count", count(Health::Healthy)),
            ("UnHealthyHostCount", "Count", count(Health::Unhealthy)),
        ];
        let dimensions = &[("LoadBalancer", dimension(balancer)), ("TargetGroup", dimension(group.target_group_arn()))];
        let reading = Reading { namespace: metric_namespace(balancer), dimensions, ..Reading::default() };
        report(Reading { gauges, ..reading });
        if dimension(balancer).starts_with("app/") {
            report(Reading { traffic: &["RequestCount", "RequestCountPerTarget"], ..reading });
            report(Reading { dimensions: &dimensions[..1], traffic: &["RequestCount"], ..reading });
            report(Reading { dimensions: &dimensions[1..], traffic: &["RequestCountPerTarget"], ..reading });
        } else {
            report(Reading { dimensions: &dimensions[..1], traffic: &["NewFlowCount"], ..reading });
        }
    }
}

//! Load balancers as components of an application.

use std::collections::BTreeMap;

use drydock_kit::Query;
use drydock_model::published::dns_name;
use drydock_proto::elasticloadbalancingv2::{LoadBalancer, TargetGroup};
use drydock_state::balancing::arns::dimension;
use drydock_state::query::catalog::Reference;
use drydock_state::query::component::Component;

use crate::functions::{function_of, is_for_function};

pub(crate) fn components(query: &Query<'_>) -> Vec<Component> {
    let mut groups = BTreeMap::<String, Vec<String>>::new();
    for group in query.state.documents::<TargetGroup>(query.scope, "") {
        let arn = group.target_group_arn();
        let function = if is_for_function(&group) { function_of(query.state, query.scope, arn) } else { None };
        for balancer in &group.load_balancer_arns {
            groups.entry(balancer.clone()).or_default().push(function.as_deref().unwrap_or(arn).to_owned());
        }
    }
    let component = |balancer: LoadBalancer| {
        let (arn, address) = (balancer.load_balancer_arn().to_owned(), balancer.dns_name().to_owned());
        let kind = if dimension(&arn).starts_with("net/") { "Network" } else { "Application" };
        Component {
            kind: "Load balancer",
            name: balancer.load_balancer_name().to_owned(),
            status: "active".to_owned(),
            summary: address.clone(),
            references: [address.to_lowercase()].into_iter().chain(dns_name(&arn)).map(Reference::Host).collect(),
            facts: vec![
                ("Type", kind.to_owned()),
                ("DNS name", address),
                ("Security groups", balancer.security_groups.join(", ")),
            ],
            sends_to: groups.remove(&arn).unwrap_or_default(),
            arn,
            ..Component::default()
        }
    };
    query.state.documents::<LoadBalancer>(query.scope, "").into_iter().map(component).collect()
}

//! Brings a table up to date with a change that a controller has sent.

use std::collections::BTreeSet;

use drydock_proto::edge::{LoadBalancer, Table, TargetGroup};

fn balancer_arn(one: &LoadBalancer) -> &str {
    one.load_balancer.as_ref().map_or("", |found| found.load_balancer_arn())
}

fn group_arn(one: &TargetGroup) -> &str {
    one.target_group.as_ref().map_or("", |found| found.target_group_arn())
}

/// Applies the next message of a controller's stream, which is a change or a whole table.
pub fn apply(table: &mut Table, next: Table) {
    if !next.is_change {
        *table = next;
        return;
    }
    let replaced = next.load_balancers.iter().map(balancer_arn).chain(next.target_groups.iter().map(group_arn));
    let gone: BTreeSet<&str> = replaced.chain(next.removed.iter().map(String::as_str)).collect();
    table.load_balancers.retain(|one| !gone.contains(balancer_arn(one)));
    table.target_groups.retain(|one| !gone.contains(group_arn(one)));
    table.load_balancers.extend(next.load_balancers);
    table.target_groups.extend(next.target_groups);
    table.number = next.number;
}

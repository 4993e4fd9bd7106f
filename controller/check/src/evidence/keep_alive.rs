//! A server that closes idle connections before its load balancer does.

use std::collections::BTreeMap;

use drydock_proto::agent::observation::Fact;
use drydock_proto::agent::{IdleConnectionClosed, Observation};
use drydock_proto::elasticloadbalancingv2::LoadBalancerAttribute;
use drydock_state::balancing::groups;
use drydock_state::row::TaskRow;
use serde_json::json;

use super::{Scene, Suspect};
use crate::{Account, Consequence, Draft, Report, Rule, Unreadable};

/// A connection that closes within this time before its task's end was closed by that end.
const ENDING_MS: u64 = 2_000;

pub(super) const SHORT_KEEP_ALIVE: Rule = Rule {
    name: "short-keep-alive",
    meaning: "A server closes idle connections sooner than its load balancer does.",
    consequence: Consequence::Downtime,
    aws_errors: &["502 Bad Gateway"],
};

struct Balancer {
    name: String,
    idle_timeout_s: u64,
}

pub(super) fn examine(scene: &Scene<'_, '_>, report: &mut Report) -> Result<(), Unreadable> {
    let mut balancers = BTreeMap::new();
    for suspect in &scene.suspects {
        for (observation, fact) in suspect.facts() {
            let Fact::IdleConnectionClosed(closure) = fact else { continue };
            let group = &closure.target_group_arn;
            if !balancers.contains_key(group) {
                balancers.insert(group, balancer_of(scene.account, group)?);
            }
            if let Some(Some(balancer)) = balancers.get(group)
                && closure.idle_ms / 1_000 < balancer.idle_timeout_s
                && !was_ending(scene, suspect.task, observation)
            {
                report.add(suspect.suffers(finding(suspect, closure, balancer)));
            }
        }
    }
    Ok(())
}

/// Whether the server's exit, and not its timeout, may have closed the connection.
fn was_ending(scene: &Scene<'_, '_>, task: &TaskRow, observation: &Observation) -> bool {
    let first_at = scene.time_of(observation).saturating_sub(observation.span_ms);
    let end = task.times.stopping_at.or(task.times.stopped_at);
    let has_exited = task.containers.iter().any(|container| container.restart_count > 0);
    has_exited || end.is_some_and(|end| first_at + ENDING_MS >= end)
}

/// `None` unless an Application Load Balancer uses the target group.
fn balancer_of(account: &Account<'_>, group_arn: &str) -> Result<Option<Balancer>, Unreadable> {
    let query = &account.query;
    let group = groups::target_group(query.state, query.scope, group_arn);
    let Some(balancer) = group.and_then(|group| groups::load_balancer_of(query.state, query.scope, &group)) else {
        return Ok(None);
    };
    let request = json!({ "LoadBalancerArn": balancer.load_balancer_arn() });
    let attributes: Vec<LoadBalancerAttribute> =
        account.list("elasticloadbalancingv2:DescribeLoadBalancerAttributes", request, "Attributes")?;
    let timeout = attributes.iter().find(|attribute| attribute.key() == "idle_timeout.timeout_seconds");
    let seconds = timeout.and_then(|timeout| timeout.value().parse().ok());
    Ok(seconds.map(|idle_timeout_s| Balancer { name: balancer.load_balancer_name().to_owned(), idle_timeout_s }))
}

fn finding(suspect: &Suspect<'_, '_>, closure: &IdleConnectionClosed, balancer: &Balancer) -> Draft {
    let Balancer { name, idle_timeout_s } = balancer;
    // The edge looks twice a second, so its figure is rather too high than too low.
    let idle = match closure.idle_ms.saturating_add(200) / 1_000 {
        0 => "less than a second".to_owned(),
        seconds => format!("about {seconds} s"),
    };
    let cause = format!("The server's keep-alive is shorter than the idle timeout of load balancer {name}.");
    SHORT_KEEP_ALIVE
        .would_fail(suspect.definition(), cause)
        .symptom("Now and then a request meets a closing connection, and gets \"502 Bad Gateway\".")
        .evidence(format!(
            "The server closed an idle connection after {idle}, and the idle timeout is {idle_timeout_s} s."
        ))
        .fix(format!("Raise the server's keep-alive timeout above {idle_timeout_s} s."))
}

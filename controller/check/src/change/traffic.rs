//! Updates that interrupt clients: new addresses, resources that are gone for a while, and restarts.

use drydock_explain::findings::SERVICE;
use drydock_kit::resources::{items, text};

use super::{ChangeAction, Fate, Step, names, rollouts, successor};
use crate::{Consequence, Report, Rule, Verdict, describe};

pub(super) const ADDRESS: Rule = Rule {
    name: "address-changes",
    meaning: "An update replaces a resource whose address others may know.",
    consequence: Consequence::Downtime,
    aws_errors: &[],
};
pub(super) const DOWNTIME: Rule = Rule {
    name: "update-downtime",
    meaning: "A service or a database doesn't answer for a part of an update.",
    consequence: Consequence::Downtime,
    aws_errors: &["503 Service Temporarily Unavailable"],
};

const BALANCER: &str = "AWS::ElasticLoadBalancingV2::LoadBalancer";
const TARGET_GROUP: &str = "AWS::ElasticLoadBalancingV2::TargetGroup";
const ZONE: &str = "AWS::Route53::HostedZone";
const FORWARDERS: [&str; 2] = ["AWS::ElasticLoadBalancingV2::Listener", "AWS::ElasticLoadBalancingV2::ListenerRule"];
/// The types for which AWS chooses an address, and what that address is.
const ADDRESSED: [(&str, &str); 8] = [
    ("AWS::ApiGateway::RestApi", "another URL"),
    ("AWS::ApiGatewayV2::Api", "another URL"),
    ("AWS::CloudFront::Distribution", "another domain name"),
    ("AWS::EC2::EIP", "another IP address"),
    ("AWS::ECS::ExpressGatewayService", "another URL"),
    (BALANCER, "another DNS name"),
    ("AWS::Lambda::Url", "another URL"),
    (ZONE, "other name servers"),
];
/// The changes for which RDS's model of its Modify operations announces an outage.
const RESTARTS: [(&str, &str, &str); 4] = [
    ("AWS::RDS::DBCluster", "EngineVersion", "engine version"),
    ("AWS::RDS::DBInstance", "DBInstanceClass", "instance class"),
    ("AWS::RDS::DBInstance", "EngineVersion", "engine version"),
    ("AWS::RDS::DBInstance", "Port", "port"),
];

pub(super) fn examine(step: &Step, steps: &[Step], report: &mut Report) {
    examine_address(step, steps, report);
    examine_gap(step, steps, report);
    examine_targets(step, steps, report);
    examine_count(step, report);
    for (_, property, noun) in RESTARTS.iter().filter(|(type_name, ..)| *type_name == step.type_name) {
        if step.action == ChangeAction::Update && step.changes(property) && !step.after.properties[property].is_null() {
            let draft = DOWNTIME
                .hint(step.resource.clone(), format!("The new {noun} restarts {}.", describe(&step.resource)))
                .symptom("The database is unavailable during the change.")
                .fix("Deploy it at a quiet time.");
            step.report(report, draft);
        }
    }
}

fn examine_address(step: &Step, steps: &[Step], report: &mut Report) {
    let Some((_, address)) = ADDRESSED.iter().find(|(type_name, _)| *type_name == step.type_name) else { return };
    let is_zone = step.type_name == ZONE;
    let is_private_zone = is_zone && !items(&step.before.properties["VPCs"]).is_empty();
    let Some(new) = successor(step, steps).filter(|_| !is_private_zone) else { return };
    // The stack's own references follow a new address, but a domain's delegation doesn't.
    let is_delegated = is_zone && new.after.properties["Name"] == step.before.properties["Name"];
    let verdict = if is_delegated { Verdict::WouldFailOnAws } else { Verdict::Hint };
    let draft = ADDRESS
        .found(
            verdict,
            step.resource.clone(),
            format!("The update {}. The new resource has {address}.", step.deed(new)),
        )
        .symptom("Clients, DNS records and allow lists outside the stack still have the old address.")
        .fix(format!("{} Otherwise, update whatever has the old address.", step.remedy()));
    step.report(report, draft);
}

/// A service that keeps its clients, but loses all its tasks.
fn examine_count(step: &Step, report: &mut Report) {
    let [before, after] = [&step.before, &step.after].map(|one| text(&one.properties["DesiredCount"]).parse::<u32>());
    let stops = step.action == ChangeAction::Update && before.is_ok_and(|count| count > 0) && after == Ok(0);
    if step.type_name == SERVICE && stops && rollouts::has_clients(&step.after) {
        let draft = DOWNTIME
            .would_fail(step.resource.clone(), format!("The update stops all tasks of {}.", describe(&step.resource)))
            .symptom("Requests fail until the count is raised again.")
            .fix("Keep a desired count above 0. If the service is meant to stop, dismiss this finding.");
        step.report(report, draft);
    }
}

/// A resource that is deleted before its replacement exists.
fn examine_gap(step: &Step, steps: &[Step], report: &mut Report) {
    let serves = step.type_name == BALANCER || (step.type_name == SERVICE && rollouts::has_clients(&step.before));
    if !serves || step.fate != Fate::DeletedFirst {
        return;
    }
    let Some(new) = successor(step, steps) else { return };
    let draft = DOWNTIME
        .would_fail(step.resource.clone(), format!("The update {}, and deletes the old one first.", step.deed(new)))
        .symptom("Requests fail until the new resource is ready, which usually takes minutes.")
        .fix(format!("{} Otherwise, create the new resource under another name first.", step.remedy()));
    step.report(report, draft);
}

/// A service can't register tasks in a target group before a listener has that group, so the listener switches to an empty group.
fn examine_targets(step: &Step, steps: &[Step], report: &mut Report) {
    let Some(new) = (step.type_name == TARGET_GROUP).then(|| successor(step, steps)).flatten() else { return };
    let switches = |user: &&Step| {
        names(&user.before, &step.before) && names(&user.after, &new.after) && !names(&user.after, &step.before)
    };
    let mut users = steps.iter().filter(switches);
    let is_live = |user: &&Step| FORWARDERS.contains(&user.type_name.as_str()) && user.action == ChangeAction::Update;
    let Some(forwarder) = users.clone().find(is_live) else { return };
    let Some(service) = users.find(|user| user.type_name == SERVICE) else { return };
    let cause =
        format!("The update {}, and {} switches to the empty group.", step.deed(new), describe(&forwarder.resource));
    let draft = DOWNTIME
        .would_fail(step.resource.clone(), cause)
        .symptom("The load balancer responds with 503 until the service has started tasks in the new group.")
        .affects(&service.resource)
        .fix(format!(
            "{} Otherwise, add the new group with a weight of 0 first, and switch in a second update.",
            step.remedy()
        ));
    step.report(report, draft);
}

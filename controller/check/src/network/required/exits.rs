//! URLs in a container's variables whose ports no security group of the task lets out. Wherever such a host is, the task can't reach it.

use drydock_model::mentions::mentions;

use crate::Consequence::BrokenFeature;
use crate::network::callees::{Callees, Viewpoint};
use crate::network::fault::{Fault, Faults};
use crate::network::layout::{Direction, Group};
use crate::network::model::Model;
use crate::network::packets::Traffic;
use crate::network::placement::Placement;
use crate::network::rules::MISSING_EGRESS;
use crate::{Verdict, describe};

/// The usual ports of the schemes. A URL of HTTP is often only shown to users, so it doesn't count.
const PORTS: [(&str, u16); 12] = [
    ("amqp", 5_672),
    ("amqps", 5_671),
    ("ldap", 389),
    ("ldaps", 636),
    ("mongodb", 27_017),
    ("mysql", 3_306),
    ("postgres", 5_432),
    ("postgresql", 5_432),
    ("redis", 6_379),
    ("rediss", 6_379),
    ("smtps", 465),
    ("sqlserver", 1_433),
];

fn lets_out(group: &Group, traffic: Traffic) -> bool {
    let rules = group.rules(Direction::Outbound);
    let to_addresses = rules.for_addresses.iter().filter(|(peer, _)| !peer.is_nowhere()).map(|(_, rule)| rule);
    !rules.are_complete || to_addresses.chain(rules.for_groups.values().flatten()).any(|rule| rule.overlaps(traffic))
}

pub(super) fn examine(model: Model<'_, '_>, placement: &Placement<'_>, callees: &Callees<'_, '_>, faults: &mut Faults) {
    let Some(tasks) = &placement.tasks else { return };
    let groups: Option<Vec<&Group>> = tasks.groups.iter().map(|id| model.layout.groups.get(id)).collect();
    let Some((groups, first)) = groups.and_then(|groups| groups.first().copied().map(|first| (groups, first))) else {
        return;
    };
    let viewpoint = Viewpoint::of(model, placement);
    for mention in mentions(&placement.workload.definition) {
        let Some((scheme, _)) = mention.word.split_once("://") else { continue };
        let Some((_, usual)) = PORTS.iter().find(|(known, _)| scheme.rsplit(':').next() == Some(known)) else {
            continue;
        };
        let (host, port) = mention.endpoint();
        // A word ends at `@`, so a URL with a login yields its user in the place of its host.
        let is_remote = host.contains('.') && !host.starts_with("127.") || crate::is_placeholder(&host);
        let port = u32::from(port.unwrap_or(*usual));
        // The connections to known hosts are followed in full.
        if !is_remote
            || groups.iter().any(|group| lets_out(group, Traffic::tcp(port)))
            || !callees.find(&viewpoint, &host, Some(port)).is_empty()
        {
            continue;
        }
        let user = &placement.workload.resource;
        let fault =
            Fault::new(&MISSING_EGRESS, &first.resource, format!("No rule lets a connection to port {port} out."))
                .evidence(format!("The URL in {} of {} has that port.", mention.source(), describe(user)))
                .fix(format!("Add an egress rule for TCP port {port}."));
        faults.add(fault.at_most(Verdict::Hint).leading_to(BrokenFeature), |draft| {
            draft.symptom("If the application makes this connection, it times out.").affects(user)
        });
    }
}

//! Explains what was seen in running tasks, with the same findings that the check of the configuration gives.

use std::net::Ipv4Addr;
use std::sync::Arc;

use drydock_state::row::TaskRow;

use super::fault::Fault;
use super::model::{Destination, Model, Source};
use super::packets::{Protocol, Traffic};
use super::party::Interface;
use super::placement::Placement;
use super::rules::{MISSING_EGRESS, MISSING_INGRESS, NETWORK_ACL};
use crate::Consequence::BrokenFeature;
use crate::{Account, Draft, Verdict, Workload};

/// The interface of an `awsvpc` task, in the name of the service, database or cache that the task belongs to.
pub(super) fn interface_of(model: Model<'_, '_>, task: &TaskRow) -> Option<Interface> {
    let account = model.account;
    let state = account.query.state;
    let mut workload = Workload::of_task(account, state.task(task.key)?)?;
    if let Some(service) = task.service.and_then(|owner| state.service(owner.service)) {
        let arn = account.query.arns(workload.cluster).service(&service.name);
        workload.resource = account.resource("AWS::ECS::Service", &arn, &service.name);
    } else {
        let id = task.key.to_string();
        if let Some(server) = model.inventory().ok()?.servers.iter().find(|server| server.task == id) {
            workload.resource = server.party.resource.clone();
        }
    }
    let mut party = Placement::of(model, &workload).ok()?.narrowed_to_task(model).tasks?;
    Arc::make_mut(&mut party).address = task.private_ipv4;
    party.interfaces().into_iter().next()
}

/// The finding for a connection whose packets were dropped. `receiver` is the task that has the destination's address.
/// `None` if the configuration allows the connection now.
#[must_use]
pub fn dropped(
    account: &Account<'_>,
    source: &TaskRow,
    destination: Ipv4Addr,
    receiver: Option<&TaskRow>,
    is_udp: bool,
    port: u16,
) -> Option<Draft> {
    let model = Model::of(account).ok()?;
    let sender = interface_of(model, source)?;
    let host = destination.to_string();
    let balancer = model.inventory().ok()?.balancers.values().find(|balancer| balancer.host == host);
    let destination = match (receiver, balancer) {
        (Some(task), _) => Destination::Interface(interface_of(model, task)?),
        (None, Some(balancer)) => balancer.destinations().into_iter().next()?,
        (None, None) => Destination::Host(host),
    };
    let traffic = Traffic::new(if is_udp { Protocol::Udp } else { Protocol::Tcp }, port.into());
    let trace = model.trace(&Source::Interface(sender.clone()), &destination, traffic).pop()?;
    // Drydock doesn't enforce network ACLs, so none has dropped these packets.
    let blocks = trace.faults.into_iter().filter(|fault| fault.blocks() && !fault.is(&NETWORK_ACL));
    let mut fault = blocks.min_by_key(|fault| !(fault.is(&MISSING_EGRESS) || fault.is(&MISSING_INGRESS)))?;
    fault.verdict = Verdict::FailingHere;
    let client = &sender.party.resource;
    let draft =
        fault.leading_to(BrokenFeature).draft().symptom("The application's connections time out.").affects(client);
    Some(trace.receiver.iter().fold(draft, |draft, receiver| draft.breaks(client, &receiver.party.resource)))
}

/// Why a name doesn't resolve for a workload on AWS, if the settings of its VPC or of a zone are the reason.
#[must_use]
pub fn unresolved(account: &Account<'_>, workload: &Workload<'_>, name: &str) -> Option<Draft> {
    let model = Model::of(account).ok()?;
    let vpc_id = Placement::of(model, workload).ok()?.vpc(model)?;
    let zone = model.layout.zones.find(Some(vpc_id), &name.trim_end_matches('.').to_lowercase());
    let fault = model.resolution_fault(model.layout.vpcs.get(vpc_id)?, zone).filter(Fault::blocks)?;
    Some(
        fault
            .leading_to(BrokenFeature)
            .draft()
            .symptom("Lookups fail with \"no such host\".")
            .affects(&workload.resource),
    )
}

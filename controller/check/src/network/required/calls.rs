//! The connections that an application may make. A variable is not a call, so a block is a hint until packets are seen to be dropped.

use std::collections::BTreeSet;

use drydock_model::mentions::{Mention, mentions};
use drydock_state::service_connect;

use super::Requirement;
use crate::Consequence::{BrokenFeature, Downtime};
use crate::network::callees::{Callee, Callees, Viewpoint};
use crate::network::fault::{Fault, Faults};
use crate::network::layout::Subnet;
use crate::network::model::{AwsService, Destination, Model, Source};
use crate::network::party::PublicAddress;
use crate::network::placement::Placement;
use crate::network::rules::MISSING_INGRESS;
use crate::{FindingResource, Unreadable, describe};

/// The services whose ARNs and URLs applications are given in order to call them.
const CALLED_SERVICES: [&str; 9] =
    ["dynamodb", "events", "kms", "lambda", "s3", "secretsmanager", "sns", "sqs", "states"];
const SYMPTOM: &str = "If the application makes this connection, it fails.";

/// A connection that an application may make, but that is blocked.
pub(crate) struct Suspicion {
    pub(crate) requirement: Requirement,
    /// `None` for one of AWS's services.
    pub(crate) callee: Option<FindingResource>,
    pub(crate) fault: Fault,
}

/// `None` if any of the alternatives may work. One fault stands for them all, so that shared variables make little noise.
fn suspect(
    model: Model<'_, '_>,
    callee: Option<&Callee>,
    alternatives: impl Iterator<Item = Requirement>,
) -> Option<Suspicion> {
    let mut first = None;
    for requirement in alternatives {
        let blocks = requirement.faults(model).into_iter().filter(Fault::blocks);
        let fault = blocks.min_by_key(|fault| !fault.is(&MISSING_INGRESS))?.perhaps_intended();
        first.get_or_insert_with(|| Suspicion {
            requirement,
            callee: callee.map(|callee| callee.resource.clone()),
            fault,
        });
    }
    first
}

fn mentioned_service(model: Model<'_, '_>, mention: &Mention<'_>, host: &str) -> Option<AwsService> {
    let scope = model.account.query.scope;
    let service = if let Some(arn) = mention.word.strip_prefix("arn:") {
        let mut fields = arn.split(':').skip(1);
        AwsService::new(fields.next()?, fields.next().filter(|region| !region.is_empty()).unwrap_or(&scope.region))
    } else if mention.word.starts_with("s3://") {
        AwsService::new("s3", &scope.region)
    } else {
        // The URL of a queue on Drydock has Drydock's own host.
        let is_queue = mention.word.starts_with("http") && mention.word.rsplit('/').nth(1) == Some(&scope.account);
        AwsService::at_host(host, &scope.region).or_else(|| is_queue.then(|| AwsService::new("sqs", &scope.region)))?
    };
    CALLED_SERVICES.contains(&service.name.as_str()).then_some(service)
}

/// The blocked connections to whatever a workload's variables and commands mention.
pub(crate) fn blocked_calls(
    model: Model<'_, '_>,
    placement: &Placement<'_>,
    callees: &Callees<'_, '_>,
) -> Vec<Suspicion> {
    let caller = &placement.workload.resource;
    let viewpoint = Viewpoint::of(model, placement);
    let mut words = BTreeSet::new();
    let mut suspicions = Vec::new();
    for mention in mentions(&placement.workload.definition).filter(|mention| words.insert(mention.word)) {
        let (host, port) = mention.endpoint();
        let port = port.map(u32::from);
        let require = |name: &str, destinations: Vec<Destination>| {
            Requirement::new(caller, &format!("names {name} in {}", mention.source()), BrokenFeature, SYMPTOM)
                .between(placement.interfaces(), destinations)
        };
        for callee in callees.find(&viewpoint, &host, port).iter().filter(|callee| callee.resource.id != caller.id) {
            let mut requirement = require(&describe(&callee.resource), callee.destinations.clone());
            requirement.link = Some([caller.clone(), callee.resource.clone()]);
            requirement.victims.push(callee.resource.clone());
            let alternatives =
                callee.traffic(port).into_iter().map(|traffic| Requirement { traffic, ..requirement.clone() });
            suspicions.extend(suspect(model, Some(callee), alternatives));
        }
        if let Some(service) = mentioned_service(model, &mention, &host) {
            let requirement = require(&format!("a resource of {}", service.name), vec![Destination::Service(service)]);
            suspicions.extend(suspect(model, None, std::iter::once(requirement)));
        }
    }
    suspicions
}

fn closed(model: Model<'_, '_>, callee: &Callee, purpose: &str) -> Option<Suspicion> {
    let alternatives = callee.ports.iter().map(|traffic| Requirement {
        sources: vec![Source::Anybody],
        destinations: callee.destinations.clone(),
        traffic: *traffic,
        ..Requirement::new(&callee.resource, purpose, Downtime, "No client can connect.")
    });
    suspect(model, Some(callee), alternatives)
}

/// A service that publishes a name expects calls, even if no caller is known. It gets none if all its ports are closed.
pub(crate) fn closed_name(model: Model<'_, '_>, placement: &Placement<'_>) -> Option<Suspicion> {
    let revision = placement.revision()?;
    let offers = service_connect::configuration(revision).into_iter().flat_map(|connect| &connect.services);
    let mut callee = Callee::of_tasks(placement);
    if revision.document.service_registries.is_empty() {
        callee.ports.clear();
    }
    callee.ports.extend(offers.filter_map(|offer| placement.proxy_port(offer)));
    closed(model, &callee, "publishes a name, but admits no client")
}

/// Without a load balancer, a service with ports and a public address probably expects clients at that address.
fn closed_address(model: Model<'_, '_>, placement: &Placement<'_>) -> Option<Suspicion> {
    let is_public = placement.tasks.as_ref()?.public_address == PublicAddress::Assigned
        && placement.interfaces().iter().any(|interface| model.subnet(interface).is_none_or(Subnet::is_public));
    if !is_public || !placement.revision()?.document.load_balancers.is_empty() {
        return None;
    }
    closed(model, &Callee::of_tasks(placement), "has a public address and maps a port, but admits no client")
}

pub(super) fn examine(
    model: Model<'_, '_>,
    placements: &[Placement<'_>],
    callees: &Callees<'_, '_>,
    faults: &mut Faults,
) -> Result<(), Unreadable> {
    let calls: Vec<Suspicion> =
        placements.iter().flat_map(|placement| blocked_calls(model, placement, callees)).collect();
    placements.iter().for_each(|placement| super::exits::examine(model, placement, callees, faults));
    let services = placements
        .iter()
        .filter_map(|placement| closed_name(model, placement).or_else(|| closed_address(model, placement)));
    let servers = model.inventory()?.servers.iter().map(|server| Callee::of_server(model, server, None));
    let mut closed_ports: Vec<Suspicion> =
        services.chain(servers.filter_map(|server| closed(model, &server, "admits no client"))).collect();
    // A rule whose source is known says more than that a port is closed to everybody.
    let called: BTreeSet<&str> = calls.iter().flat_map(|call| &call.callee).map(|callee| callee.id.as_str()).collect();
    closed_ports.retain(|port| port.callee.as_ref().is_none_or(|callee| !called.contains(callee.id.as_str())));
    for suspicion in calls.into_iter().chain(closed_ports) {
        suspicion.requirement.report(suspicion.fault, faults);
    }
    Ok(())
}

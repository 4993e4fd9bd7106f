//! Host names that a deployment brings, and that their private zone doesn't have.
//!
//! A check of running tasks waits for a failed lookup, because old variables may be unused. A name that somebody has just written is meant.

use std::collections::BTreeSet;

use drydock_explain::nearest::nearest;
use drydock_model::mentions::mentions;

use super::model::Model;
use super::placement::Placement;
use crate::evidence::FAILED_LOOKUP;
use crate::{Account, Draft, Workload};

pub(crate) fn unknown_names(account: &Account<'_>, next: &Workload<'_>, present: Option<&Workload<'_>>) -> Vec<Draft> {
    let Ok(model) = Model::of(account) else { return Vec::new() };
    let vpc = Placement::of(model, next).ok().and_then(|placement| placement.vpc(model));
    let state = account.query.state;
    let mut known: BTreeSet<String> = present
        .into_iter()
        .flat_map(|workload| mentions(&workload.definition))
        .map(|mention| mention.endpoint().0)
        .collect();
    // The aliases of Service Connect often look like names of their namespace, which has no records for them.
    known.extend(state.all_services().flat_map(|service| state.endpoints(service)).flat_map(|endpoint| endpoint.names));
    let mut drafts = Vec::new();
    for mention in mentions(&next.definition) {
        let (host, _) = mention.endpoint();
        let Some(zone) = model.layout.zones.find(vpc, &host) else { continue };
        let is_complete = zone.is_private
            && !account.is_network_unknown(&zone.resource.id)
            && !account.is_stand_in(&zone.resource.id);
        if !is_complete || host == zone.resource.name || zone.record(&host).is_some() || !known.insert(host.clone()) {
            continue;
        }
        let cause = format!("The name {host} in {} doesn't exist in {}.", mention.source(), zone.resource.name);
        let fix = match nearest(&host, zone.records.keys().map(String::as_str)) {
            Some(similar) => format!("Correct the name, perhaps to {similar}."),
            None => "Correct the name, or give it a record.".to_owned(),
        };
        let draft = FAILED_LOOKUP.would_fail(next.definition_resource.clone(), cause);
        drafts.push(draft.symptom("Lookups fail with \"no such host\".").fix(fix).affects(&next.resource));
    }
    drafts
}

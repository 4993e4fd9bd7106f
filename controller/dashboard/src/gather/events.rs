//! What *Events* shows: the events and deployments that services keep, which all controllers have alike.

use std::cmp::Reverse;

use drydock_state::query::rollout_state;

use super::Sight;
use crate::address::Address;
use crate::limits::{BARS_MAX, EVENTS_MAX, LANES_MAX};
use crate::page::Refusal;
use crate::screens::events::{Bar, Event, Events, Lane, MINUTES};

pub(super) fn events(sight: &Sight<'_>, address: &Address) -> Result<Events, Refusal> {
    let since = sight.now.saturating_sub(address.minutes.unwrap_or(MINUTES).saturating_mul(60_000));
    let (mut lanes, mut events) = (Vec::new(), Vec::<(_, _, _)>::new());
    for cluster in sight.clusters(address)? {
        // Deleted ones too: that is something that happened.
        let services = sight.state.services(cluster.id, None);
        for row in services.filter(|row| address.service.is_empty() || *row.name == address.service) {
            let own = sight.state.service_events(row.key).rev().take_while(|event| event.created_at >= since);
            let own: Vec<_> = own.filter(|event| event.message.contains(&address.text)).collect();
            let deployments = sight.state.deployments(row.key).rev();
            let bars =
                deployments.filter(|one| one.finished_at.is_none_or(|at| at >= since)).take(BARS_MAX).map(|one| Bar {
                    definition: sight.definition(row.key, one.target_revision),
                    state: rollout_state(one.rollout_state),
                    from: one.created_at,
                    to: one.finished_at,
                });
            let bars: Vec<Bar> = bars.collect();
            if own.is_empty() && (bars.is_empty() || !address.text.is_empty()) {
                continue;
            }
            let marks = own.iter().map(|event| event.created_at).collect();
            lanes.push(Lane { cluster: cluster.name.to_string(), service: row.name.to_string(), bars, marks });
            events.extend(own.into_iter().map(|event| (cluster, row, event)));
        }
    }
    let (all_lanes, all_events) = (lanes.len(), events.len());
    lanes.sort_by_key(|lane| Reverse(lane.marks.first().copied().max(lane.bars.first().map(|bar| bar.from))));
    lanes.truncate(LANES_MAX);
    lanes.sort_by(|one, other| (&one.cluster, &one.service).cmp(&(&other.cluster, &other.service)));
    events.sort_by_key(|(_, _, event)| Reverse(event.created_at));
    let events = events.into_iter().take(EVENTS_MAX).map(|(cluster, row, event)| Event {
        id: event.id,
        at: event.created_at,
        cluster: cluster.name.to_string(),
        service: row.name.to_string(),
        message: event.message.to_string(),
    });
    let clusters = sight.cluster_names();
    Ok(Events { now: sight.now, since, clusters, lanes, all_lanes, events: events.collect(), all_events })
}

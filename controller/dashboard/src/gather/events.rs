//! What *Events* shows: the events and deployments that services keep, and their tasks that failed, which all controllers have alike.

use std::borrow::Cow;
use std::cmp::Reverse;

use drydock_explain::failure::in_short;
use drydock_explain::short::short_id;
use drydock_state::query::rollout_state;
use drydock_state::row::TaskRow;

use super::{PageContext, ended_at, has_failed};
use crate::address::Address;
use crate::limits::{BARS_MAX, EVENTS_MAX, LANES_MAX};
use crate::page::Refusal;
use crate::screens::events::{Bar, Event, Events, Lane, MINUTES};

pub(super) fn events(sight: &PageContext<'_>, address: &Address) -> Result<Events, Refusal> {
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
            // ECS has no event for a task that ends by itself.
            let failed =
                sight.state.stopped_tasks_of(row.key).filter(|task| has_failed(task) && ended_at(task) >= since);
            let mut failed: Vec<_> = failed.collect();
            failed.sort_by_key(|task| Reverse(ended_at(task)));
            let failed =
                failed.into_iter().take(EVENTS_MAX).map(|task| (task.key.id, ended_at(task), failure(sight, task)));
            let failed: Vec<_> = failed.filter(|(.., message)| message.contains(&address.text)).collect();
            if own.is_empty() && failed.is_empty() && (bars.is_empty() || !address.text.is_empty()) {
                continue;
            }
            let marks = own.iter().map(|event| event.created_at).collect();
            let failures = failed.iter().map(|(_, at, _)| *at).collect();
            lanes.push(Lane {
                region: sight.other_region(cluster),
                cluster: cluster.name.to_string(),
                service: row.name.to_string(),
                bars,
                marks,
                failures,
            });
            let own = own.into_iter().map(|event| (event.id, event.created_at, Cow::from(&*event.message)));
            let failed = failed.into_iter().map(|(id, at, message)| (id, at, Cow::from(message)));
            events.extend(own.chain(failed).map(|event| (cluster, row, event)));
        }
    }
    let (all_lanes, all_events) = (lanes.len(), events.len());
    lanes.sort_by_key(|lane| Reverse(lane.marks.first().copied().max(lane.bars.first().map(|bar| bar.from))));
    lanes.truncate(LANES_MAX);
    lanes.sort_by(|one, other| {
        (&one.region, &one.cluster, &one.service).cmp(&(&other.region, &other.cluster, &other.service))
    });
    events.sort_by_key(|(_, _, (_, at, _))| Reverse(*at));
    let events = events.into_iter().take(EVENTS_MAX).map(|(cluster, row, (id, at, message))| Event {
        id,
        at,
        region: sight.other_region(cluster),
        cluster: cluster.name.to_string(),
        service: row.name.to_string(),
        message: message.into_owned(),
    });
    let clusters = sight.cluster_names(address);
    Ok(Events { now: sight.now, since, clusters, lanes, all_lanes, events: events.collect(), all_events })
}

fn failure(sight: &PageContext<'_>, task: &TaskRow) -> String {
    let task = sight.within(task.key.cluster).query().render_task(task);
    format!("task {} failed: {}", short_id(task.task_arn()), in_short(task.stopped_reason(), &task.containers))
}

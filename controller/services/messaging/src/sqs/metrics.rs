//! The metrics of queues.

use drydock_kit::table::Records;
use drydock_kit::{Apply, Integration, Millis, Query, Reading, ServiceProblem};
use drydock_state::query::component::{Category, Component};

use super::store::Queue;
use super::{QUEUE, TABLE};

pub(crate) struct Queues;

impl Integration for Queues {
    fn components(&self, query: &Query<'_>, category: Category) -> Vec<Component> {
        if category == Category::Queue { super::overview::components(query) } else { Vec::new() }
    }

    fn problems(&self, query: &Query<'_>) -> Vec<ServiceProblem> {
        super::shares::problems(query)
    }

    fn restored(&self, apply: &mut Apply<'_>, now: Millis) {
        crate::storage::skip_lost_sequences(apply, now);
    }

    fn measure(&self, &Query { state, scope, now, .. }: &Query<'_>, report: &mut dyn FnMut(Reading<'_>)) {
        for record in Records::new(&TABLE, state, scope).all(TABLE.kind(QUEUE)) {
            let Ok(queue) = Queue::open(state, scope, now, &record.members) else { continue };
            let ((in_flight, delayed), contents) = (queue.hidden(state), &queue.contents);
            let age = queue.oldest(state).map_or(0, |message| queue.now.saturating_sub(message.retained_since));
            report(Reading {
                namespace: "AWS/SQS",
                dimensions: &[("QueueName", &queue.name)],
                gauges: &[
                    ("ApproximateNumberOfMessagesVisible", "Count", contents.messages - in_flight - delayed),
                    ("ApproximateNumberOfMessagesNotVisible", "Count", in_flight),
                    ("ApproximateNumberOfMessagesDelayed", "Count", delayed),
                    ("ApproximateAgeOfOldestMessage", "Seconds", age / 1_000),
                ],
                counters: &[
                    ("NumberOfMessagesSent", contents.arrivals),
                    ("NumberOfMessagesDeleted", contents.arrivals.saturating_sub(contents.messages)),
                ],
                traffic: &[],
            });
        }
    }
}

//! Metric filters and subscription filters: which of them are active, and what they make of a page of log events. Embedded metrics are
//! read in the same way, but need no filter.

mod checks;
mod data;
pub mod embedded;
mod metrics;
mod subscriptions;

pub(crate) use checks::{METRIC_RULES, SUBSCRIPTION_RULES, check_fields, screen_deletion, test_pattern};
use drydock_kit::activation::{Activatable, Automation, WAITS};
use drydock_kit::proto::state::{RecordedResource, ResourceCreator};
use drydock_kit::table::rows::text;
use drydock_kit::table::{Changed, Members, Records, typed};
use drydock_kit::{Apply, ClockShift, Document, SCHEMA_KEPT_DATA, Scope, State};
use drydock_model::awslogs::EMBEDDED_METRICS_READER;
use drydock_state::query::catalog::Entry;
pub use metrics::MetricFilters;
pub use subscriptions::{Payload, Subscription, Target};

use crate::logs::{METRIC_FILTER, SUBSCRIPTION_FILTER};
use crate::proto::state::{ActiveLogFilter, FlowFailure};

/// The starts of the filters' names in the state. The group's name, a null and the filter's name follow.
const METRICS: &str = "logs/metric filter/";
const SUBSCRIPTIONS: &str = "logs/subscription filter/";

pub(crate) const ACTIVATABLE: &[Activatable] = &[
    Activatable { kind: METRIC_FILTER, list: |state, scope| list(state, scope, METRICS), activate },
    Activatable { kind: SUBSCRIPTION_FILTER, list: |state, scope| list(state, scope, SUBSCRIPTIONS), activate },
];

impl Document for ActiveLogFilter {
    const KIND: &'static str = "logs:active filter";

    fn shift_times(&mut self, shift: &ClockShift) {
        shift.past(&mut self.since);
    }
}

/// Something that reads a group's events at its own pace.
#[derive(Debug, Clone, PartialEq, Eq, PartialOrd, Ord)]
pub struct Reader {
    /// The group's region and account.
    pub scope: Scope,
    /// The group's name.
    pub group: String,
    /// What becomes of the events.
    pub kind: ReaderKind,
}

/// What a [`Reader`] reads for.
#[derive(Debug, Clone, PartialEq, Eq, PartialOrd, Ord)]
pub enum ReaderKind {
    /// All metric filters of the group together.
    MetricFilters,
    /// The subscription filter with this name.
    Subscription(String),
    /// The records in the embedded metric format.
    EmbeddedMetrics,
}

impl Reader {
    /// The readers of the filters in all regions.
    #[must_use]
    pub fn all(state: &State) -> Vec<Self> {
        let mut readers: Vec<Self> = state.scopes().flat_map(|scope| Self::under(state, scope, "")).collect();
        readers.dedup();
        readers
    }

    /// The active subscriptions of a group.
    #[must_use]
    pub fn subscriptions(state: &State, scope: &Scope, group: &str) -> Vec<Self> {
        Self::under(state, scope, &format!("{SUBSCRIPTIONS}{group}\0"))
    }

    fn under(state: &State, scope: &Scope, prefix: &str) -> Vec<Self> {
        let readers = state.documents_from::<ActiveLogFilter>(scope, prefix, "").filter_map(|(key, _)| {
            let (group, name) = split_key(key)?;
            let is_subscription = key.starts_with(SUBSCRIPTIONS);
            let kind =
                if is_subscription { ReaderKind::Subscription(name.to_owned()) } else { ReaderKind::MetricFilters };
            Some(Self { scope: scope.clone(), group: group.to_owned(), kind })
        });
        readers.collect()
    }

    /// The name in the state of the subscription filter, or of the first active metric filter.
    pub(crate) fn first_filter(&self, state: &State) -> Option<String> {
        if let ReaderKind::Subscription(name) = &self.kind {
            return Some(format!("{SUBSCRIPTIONS}{}\0{name}", self.group));
        }
        let prefix = format!("{METRICS}{}\0", self.group);
        let mut filters = state.documents_from::<ActiveLogFilter>(&self.scope, &prefix, "");
        filters.next().map(|(key, _)| key.to_owned())
    }

    /// The group's ARN.
    #[must_use]
    pub fn group_arn(&self) -> String {
        drydock_model::requests::logs::arn(&self.scope, &self.group)
    }

    /// The name under which agents store the reader's positions. It can never change.
    #[must_use]
    pub fn name(&self) -> String {
        match &self.kind {
            ReaderKind::MetricFilters => "metrics".to_owned(),
            ReaderKind::Subscription(name) => format!("subscription {name}"),
            ReaderKind::EmbeddedMetrics => EMBEDDED_METRICS_READER.to_owned(),
        }
    }
}

/// The names of the group and the filter.
fn split_key(key: &str) -> Option<(&str, &str)> {
    key.strip_prefix(METRICS).or_else(|| key.strip_prefix(SUBSCRIPTIONS))?.split_once('\0')
}

fn load(state: &State, scope: &Scope, key: &str) -> Option<Members> {
    serde_json::from_str(&state.document::<RecordedResource>(scope, key)?.json).ok()
}

fn is_waiting(state: &State, scope: &Scope, key: &str) -> bool {
    state.document::<ActiveLogFilter>(scope, key).is_none() && load(state, scope, key).is_some()
}

/// Follows the write of a filter. An update doesn't activate a filter that an earlier release recorded.
pub(crate) fn changed(apply: &mut Apply<'_>, changed: &Changed, _: &mut Members) {
    if apply.schema < SCHEMA_KEPT_DATA {
        return;
    }
    if changed.before.is_none() {
        activate(apply, &changed.name);
    } else if load(apply.state, apply.scope, &changed.name).is_none() {
        forget(apply, &changed.name);
    } else {
        apply.remove_document::<FlowFailure>(apply.scope, &changed.name);
    }
}

/// Removes the documents that belong to a deleted filter.
pub(crate) fn forget(apply: &mut Apply<'_>, key: &str) {
    apply.remove_document::<ActiveLogFilter>(apply.scope, key);
    apply.remove_document::<FlowFailure>(apply.scope, key);
    apply.remove_document::<ResourceCreator>(apply.scope, key);
}

fn activate(apply: &mut Apply<'_>, key: &str) -> bool {
    let waits = split_key(key).is_some() && is_waiting(apply.state, apply.scope, key);
    if waits {
        let active = ActiveLogFilter { since: apply.now };
        apply.put_document(apply.scope, key, &active);
    }
    waits
}

fn is_subscription(filter: &Members) -> bool {
    filter.contains_key("destinationArn")
}

/// Why a filter can't act. Filters that AWS refuses are stored, because earlier releases stored them.
fn defect(scope: &Scope, filter: &Members) -> Option<String> {
    let checked = if is_subscription(filter) {
        typed(filter).and_then(|definition| Subscription::new(scope, definition)).map(drop)
    } else {
        typed(filter).and_then(metrics::MetricFilter::new).map(drop)
    };
    checked.err().map(|error| error.message.trim_end_matches('.').to_owned())
}

fn list(state: &State, scope: &Scope, prefix: &str) -> Vec<Automation> {
    let listed = state.documents_from::<RecordedResource>(scope, prefix, "").filter_map(|(key, row)| {
        let (group, name) = split_key(key)?;
        let filter: Members = serde_json::from_str(&row.json).ok()?;
        let summary = if is_subscription(&filter) {
            format!("{group} goes to {}", text(&filter, "destinationArn").splitn(6, ':').last()?)
        } else {
            format!("{group} feeds {}/{}", text(&filter, "metricNamespace"), text(&filter, "metricName"))
        };
        let failure = state.document::<FlowFailure>(scope, key).map(|failure| failure.message);
        Some(Automation {
            key: key.to_owned(),
            name: name.to_owned(),
            summary,
            is_active: !is_waiting(state, scope, key),
            problem: defect(scope, &filter).or(failure),
        })
    });
    listed.collect()
}

pub(crate) fn describe(records: &Records<'_>, filter: &Members) -> Entry {
    let prefix = if is_subscription(filter) { SUBSCRIPTIONS } else { METRICS };
    let group = text(filter, "logGroupName");
    let name = text(filter, "filterName");
    let waits = is_waiting(records.state, records.scope, &format!("{prefix}{group}\0{name}"));
    let consequence = if waits { Some(WAITS.to_owned()) } else { defect(records.scope, filter) };
    Entry::new(&format!("{group}/{name}"), consequence.unwrap_or_default(), Vec::new())
}

//! The current and the proposed value of each setting that a search considers. Pure.

use drydock_explain::address::name_in;
use drydock_rehearsal::DEREGISTRATION_DELAY;
use drydock_rehearsal::scenario::Deployed;
use drydock_rehearsal::tuning::{Checks, Percentages, Plan, Subject};
use serde::Serialize;

use crate::draft::Draft;

#[derive(Debug, Clone, Copy, Serialize)]
struct Label {
    /// AWS's name.
    name: &'static str,
    #[serde(skip)]
    words: &'static str,
    #[serde(skip)]
    unit: &'static str,
}

const fn label(name: &'static str, words: &'static str, unit: &'static str) -> Label {
    Label { name, words, unit }
}

const MINIMUM: Label = label("minimumHealthyPercent", "minimum healthy percent", "");
const MAXIMUM: Label = label("maximumPercent", "maximum percent", "");
const GRACE: Label = label("healthCheckGracePeriodSeconds", "grace period", " s");
const DELAY: Label = label(DEREGISTRATION_DELAY, "deregistration delay", " s");
const INTERVAL: Label = label("HealthCheckIntervalSeconds", "health check interval", " s");
const TIMEOUT: Label = label("HealthCheckTimeoutSeconds", "health check timeout", " s");
const HEALTHY: Label = label("HealthyThresholdCount", "healthy threshold", "");
const UNHEALTHY: Label = label("UnhealthyThresholdCount", "unhealthy threshold", "");
const CONTAINER_INTERVAL: Label = label("healthCheck.interval", "container check interval", " s");
const RETRIES: Label = label("healthCheck.retries", "retry count", "");
const START_PERIOD: Label = label("healthCheck.startPeriod", "start period", " s");

#[derive(Debug, Serialize)]
pub(super) struct Row {
    #[serde(flatten)]
    label: Label,
    resource: String,
    current: i32,
    proposed: i32,
    /// Whether the user has chosen the proposed value.
    pub(super) fixed: bool,
}

impl Row {
    pub(super) fn is_changed(&self) -> bool {
        self.current != self.proposed
    }

    /// For example, "a grace period of 60 s".
    pub(super) fn phrase(&self) -> String {
        let Label { words, unit, .. } = self.label;
        let article = if words.starts_with('u') { "an" } else { "a" };
        format!("{article} {words} of {}{unit}", self.proposed)
    }

    pub(super) fn cells(&self) -> [String; 4] {
        let Label { words, unit, .. } = self.label;
        let proposed = match (self.fixed, self.is_changed()) {
            (true, _) => format!("{}{unit} (fixed)", self.proposed),
            (false, true) => format!("{}{unit}", self.proposed),
            (false, false) => "unchanged".to_owned(),
        };
        [words.to_owned(), self.resource.clone(), format!("{}{unit}", self.current), proposed]
    }
}

pub(super) fn rows(draft: &Draft, subject: &Subject<'_>, plan: &Plan) -> Vec<Row> {
    let mut tuned = subject.before.clone();
    tuned.apply(&draft.scenario, &plan.deploy);
    let mut rows = service_rows(subject, &tuned);
    for (arn, new) in &tuned.target_groups {
        let old = draft.scenario.target_groups.get(arn).copied().unwrap_or_default();
        let change = subject.deploy.target_groups.get(arn).cloned().unwrap_or_default();
        let request = &change.request;
        let row = rows_of("target group", name_in(arn));
        rows.extend([
            row(
                DELAY,
                old.deregistration_delay(),
                new.deregistration_delay(),
                change.attributes.contains_key(DELAY.name),
            ),
            row(INTERVAL, old.interval(), new.interval(), request.health_check_interval_seconds.is_some()),
            row(TIMEOUT, old.timeout(), new.timeout(), request.health_check_timeout_seconds.is_some()),
            row(HEALTHY, old.healthy_checks(), new.healthy_checks(), request.healthy_threshold_count.is_some()),
            row(UNHEALTHY, old.unhealthy_checks(), new.unhealthy_checks(), request.unhealthy_threshold_count.is_some()),
        ]);
    }
    for (container, check) in subject.health_checks() {
        let old = Checks::of(check);
        let new = plan.checks.get(container).unwrap_or(&old);
        let row = rows_of("container", container);
        rows.extend([
            row(CONTAINER_INTERVAL, old.interval, new.interval, false),
            row(RETRIES, old.retries, new.retries, false),
            row(START_PERIOD, old.start_period, new.start_period, false),
        ]);
    }
    rows
}

fn service_rows(subject: &Subject<'_>, tuned: &Deployed) -> Vec<Row> {
    let request = subject.deploy.request.clone().unwrap_or_default();
    let configuration = request.deployment_configuration.unwrap_or_default();
    let old = Percentages::of(&subject.before.request);
    let new = Percentages::of(&tuned.request);
    let grace = |service: &Deployed| service.request.health_check_grace_period_seconds();
    let row = rows_of("service", &subject.deploy.service);
    vec![
        row(MINIMUM, old.minimum, new.minimum, configuration.minimum_healthy_percent.is_some()),
        row(MAXIMUM, old.maximum, new.maximum, configuration.maximum_percent.is_some()),
        row(GRACE, grace(&subject.before), grace(tuned), request.health_check_grace_period_seconds.is_some()),
    ]
}

fn rows_of(kind: &str, name: &str) -> impl Fn(Label, i32, i32, bool) -> Row {
    move |label, current, proposed, fixed| Row { label, resource: format!("{kind} {name}"), current, proposed, fixed }
}

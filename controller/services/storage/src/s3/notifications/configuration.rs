//! A bucket's notification configuration: its rules, and the mark that makes it act. A configuration that an earlier release stored has
//! no mark until it is activated or put again.

use drydock_kit::activation::{Activatable, Automation};
use drydock_kit::table::{Change, Decided, Members, Records, Row, typed};
use drydock_kit::{Apply, AwsError, SCHEMA_KEPT_DATA, Scope, State};
use serde::Deserialize;

use super::super::TABLE;
use super::super::buckets::Bucket;
use super::super::settings::NOTIFICATION;
use super::delivery;
use super::event::{Event, Occasion};
use crate::proto::state::{BucketNotification, BucketNotifier, NotificationChannel};

pub(crate) const ACTIVATABLE: Activatable = Activatable { kind: "bucket notification", list, activate };

#[derive(Default, Deserialize)]
#[serde(default)]
pub(super) struct Configuration {
    #[serde(rename = "QueueConfigurations")]
    pub(super) queues: Vec<Rule>,
    #[serde(rename = "TopicConfigurations")]
    pub(super) topics: Vec<Rule>,
    #[serde(rename = "LambdaFunctionConfigurations")]
    pub(super) functions: Vec<Rule>,
    #[serde(rename = "EventBridgeConfiguration")]
    bus: Option<Members>,
}

#[derive(Deserialize)]
#[serde(rename_all = "PascalCase")]
pub(super) struct Rule {
    #[serde(default)]
    pub(super) id: String,
    #[serde(alias = "QueueArn", alias = "TopicArn", alias = "LambdaFunctionArn")]
    pub(super) destination: String,
    pub(super) events: Vec<String>,
    #[serde(default)]
    filter: Filter,
}

#[derive(Default, Deserialize)]
#[serde(default, rename_all = "PascalCase")]
struct Filter {
    key: KeyFilter,
}

#[derive(Default, Deserialize)]
#[serde(default, rename_all = "PascalCase")]
struct KeyFilter {
    filter_rules: Vec<FilterRule>,
}

#[derive(Default, Deserialize)]
#[serde(default, rename_all = "PascalCase")]
struct FilterRule {
    name: String,
    value: String,
}

impl Configuration {
    /// A stored configuration that can't be read has no rules. Only the unchecked requests of earlier releases could store one.
    pub(super) fn of(records: &Records<'_>, bucket: &Bucket) -> Self {
        NOTIFICATION.of(records, bucket).and_then(|stored| typed(&stored).ok()).unwrap_or_default()
    }

    pub(super) fn rules(&self) -> impl Iterator<Item = &Rule> {
        self.queues.iter().chain(&self.topics).chain(&self.functions)
    }

    pub(super) const fn has_bus(&self) -> bool {
        self.bus.is_some()
    }

    fn is_empty(&self) -> bool {
        !self.has_bus() && self.rules().next().is_none()
    }
}

impl Rule {
    /// The rule's `prefix` or `suffix`. S3 expects these values in the encoding of forms.
    pub(super) fn affix(&self, name: &str) -> String {
        let found = self.filter.key.filter_rules.iter().find(|rule| rule.name.eq_ignore_ascii_case(name));
        let encoded = found.map_or_else(String::new, |rule| rule.value.replace('+', " "));
        percent_encoding::percent_decode_str(&encoded).decode_utf8_lossy().into_owned()
    }

    /// Whether the rule is for the event with this name, which lacks `s3:`.
    pub(super) fn covers(&self, name: &str) -> bool {
        let mut patterns = self.events.iter().filter_map(|event| event.strip_prefix("s3:"));
        patterns.any(|pattern| pattern.strip_suffix('*').map_or(pattern == name, |family| name.starts_with(family)))
    }

    pub(super) fn matches(&self, event: &Event<'_>) -> bool {
        self.covers(event.kind.name())
            && event.key.starts_with(&self.affix("prefix"))
            && event.key.ends_with(&self.affix("suffix"))
    }
}

/// PutBucketNotificationConfiguration. As on AWS, each new queue and topic gets a test event.
pub(in super::super) fn put(records: &Records<'_>, given: &Members) -> Result<Decided, AwsError> {
    let (mut changes, response) = NOTIFICATION.put(records, given)?;
    let bucket = Bucket::of(records, given)?;
    let before = Configuration::of(records, &bucket);
    let is_tested = given.get("SkipDestinationValidation").is_none_or(|skips| *skips != true);
    let test = BucketNotification { body: Occasion::new(records, &bucket, given).test_message(), ..Default::default() };
    changes.push(Change::Other(Box::new(move |apply| {
        if apply.schema < SCHEMA_KEPT_DATA {
            return;
        }
        let records = Records::new(&TABLE, apply.state, apply.scope);
        let configuration = Configuration::of(&records, &bucket);
        let scope = bucket.scope(&records);
        if configuration.is_empty() {
            apply.remove_document::<BucketNotifier>(&scope, &bucket.name);
            return;
        }
        mark_active(apply, &scope, &bucket.name);
        for rule in configuration.queues.iter().chain(&configuration.topics).filter(|_| is_tested) {
            let is_new = before.rules().all(|earlier| earlier.destination != rule.destination);
            let counts = [(rule.destination.as_str(), 1)].into();
            if is_new && delivery::check_room(apply.state, &scope, &bucket.name, &counts).is_ok() {
                let channel = NotificationChannel::new(&bucket.name, &rule.destination, &apply.creator());
                apply.in_scope(&scope, |apply| channel.send(apply, &test));
            }
        }
    })));
    Ok((changes, response))
}

fn mark_active(apply: &mut Apply<'_>, scope: &Scope, bucket: &str) {
    let notifier = BucketNotifier { creator: apply.creator(), ..BucketNotifier::default() };
    apply.put_document(scope, bucket, &notifier);
}

/// Removes the mark of a bucket that is deleted. The notifications that still wait are delivered.
pub(in super::super) fn forget(records: &Records<'_>, bucket: &Bucket) -> Option<Change> {
    let scope = bucket.scope(records);
    let name = bucket.name.clone();
    records.state.document::<BucketNotifier>(&scope, &name)?;
    Some(Change::Other(Box::new(move |apply| apply.remove_document::<BucketNotifier>(&scope, &name))))
}

fn describe(records: &Records<'_>, bucket: &Bucket) -> Option<Automation> {
    let configuration = Some(Configuration::of(records, bucket)).filter(|configuration| !configuration.is_empty())?;
    let notifier = records.state.document::<BucketNotifier>(&bucket.scope(records), &bucket.name);
    let mut destinations: Vec<&str> =
        configuration.rules().filter_map(|rule| rule.destination.splitn(6, ':').last()).collect();
    destinations.extend(configuration.has_bus().then_some("EventBridge"));
    destinations.dedup();
    Some(Automation {
        key: bucket.name.clone(),
        name: bucket.name.clone(),
        summary: format!("notifies {:.200}", destinations.join(", ")),
        is_active: notifier.is_some(),
        problem: notifier.map(|notifier| notifier.problem).filter(|problem| !problem.is_empty()),
    })
}

fn list(state: &State, scope: &Scope) -> Vec<Automation> {
    let records = Records::new(&TABLE, state, scope);
    Bucket::under(&records, "").filter_map(|(_, bucket)| describe(&records, &bucket)).collect()
}

fn activate(apply: &mut Apply<'_>, name: &str) -> bool {
    let records = Records::new(&TABLE, apply.state, apply.scope);
    let is_waiting = |bucket: &Bucket| describe(&records, bucket).is_some_and(|automation| !automation.is_active);
    let Some(bucket) = Bucket::get(&records, name).filter(is_waiting) else { return false };
    let scope = bucket.scope(&records);
    mark_active(apply, &scope, name);
    true
}

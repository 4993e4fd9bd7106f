//! Queues and topics as components of an application.

use std::collections::BTreeMap;

use drydock_kit::Query;
use drydock_kit::table::Records;
use drydock_kit::table::template::text;
use drydock_state::query::component::{Component, Condition};

use super::attributes::Redrive;
use super::store::Queue;
use super::{QUEUE, TABLE};
use crate::{name_in, sns};

pub(super) fn components(&Query { state, scope, now, .. }: &Query<'_>) -> Vec<Component> {
    let records = Records::new(&TABLE, state, scope).all(TABLE.kind(QUEUE));
    let queues: Vec<_> =
        records.iter().filter_map(|record| Queue::open(state, scope, now, &record.members).ok()).collect();
    let redrive = |queue: &Queue<'_>| Redrive::parse(queue.attribute("RedrivePolicy")).ok();
    let mut sources = BTreeMap::<String, Vec<&str>>::new();
    for (queue, policy) in queues.iter().filter_map(|queue| Some((queue, redrive(queue)?))) {
        sources.entry(policy.target_arn).or_default().push(&queue.name);
    }
    let subscriptions = Records::new(&sns::TABLE, state, scope).all(sns::TABLE.kind(sns::SUBSCRIPTION));
    for fields in subscriptions.iter().map(|record| &record.members) {
        let policy: serde_json::Value = text(fields, "Attributes.RedrivePolicy").parse().unwrap_or_default();
        if let Some(arn) = policy["deadLetterTargetArn"].as_str() {
            sources.entry(arn.to_owned()).or_default().push(name_in(text(fields, "TopicArn")));
        }
    }
    let component = |queue: &Queue<'_>| {
        let ((in_flight, delayed), all, policy) = (queue.hidden(state), queue.contents.messages, redrive(queue));
        let (waiting, sources) = (all - in_flight - delayed, sources.get(queue.arn()));
        let problem = sources.filter(|_| all > 0).map(|sources| {
            let (noun, sources) = (if all == 1 { "message" } else { "messages" }, sources.join(" or "));
            format!("The queue holds {all} {noun} that the consumers of {sources} failed to process.")
        });
        let age = queue
            .oldest(state)
            .map(|message| format!("{} s", queue.now.saturating_sub(message.retained_since) / 1_000));
        let dead_letters = policy
            .as_ref()
            .map(|policy| format!("{} (maxReceiveCount {})", name_in(&policy.target_arn), policy.receive_count));
        Component {
            kind: if sources.is_some() { "Dead-letter queue" } else { "Queue" },
            name: queue.name.clone(),
            arn: queue.arn().to_owned(),
            condition: if problem.is_some() { Condition::Failing } else { Condition::Healthy },
            status: if problem.is_some() { "not empty" } else { "active" }.to_owned(),
            summary: format!("{waiting} waiting, {in_flight} in flight"),
            problem: problem.unwrap_or_default(),
            facts: vec![
                ("Waiting", waiting.to_string()),
                ("In flight", in_flight.to_string()),
                ("Delayed", delayed.to_string()),
                ("Oldest message", age.unwrap_or_default()),
                ("Dead-letter queue", dead_letters.unwrap_or_default()),
            ],
            sends_to: policy.into_iter().map(|policy| policy.target_arn).collect(),
            ..Component::default()
        }
    };
    queues.iter().map(component).chain(topics(&Records::new(&sns::TABLE, state, scope))).collect()
}

fn topics(records: &Records<'_>) -> Vec<Component> {
    let mut endpoints = BTreeMap::<String, Vec<String>>::new();
    for fields in records.all(records.kind(sns::SUBSCRIPTION)).into_iter().map(|record| record.members) {
        endpoints.entry(text(&fields, "TopicArn").to_owned()).or_default().push(text(&fields, "Endpoint").to_owned());
    }
    let topics = records.all(records.kind(sns::TOPIC)).into_iter().map(|record| {
        let arn = text(&record.members, "TopicArn").to_owned();
        let sends_to = endpoints.remove(&arn).unwrap_or_default();
        Component {
            kind: "Topic",
            name: name_in(&arn).to_owned(),
            status: "active".to_owned(),
            summary: format!("{} subscribed", sends_to.len()),
            facts: vec![("Subscriptions", sends_to.len().to_string())],
            sends_to,
            arn,
            ..Component::default()
        }
    });
    topics.collect()
}

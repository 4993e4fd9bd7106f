//! The operations on a queue as a whole that need more than the table does.

use drydock_kit::table::rows::set;
use drydock_kit::table::template::{join, text, texts};
use drydock_kit::table::{self, Answered, Does, Members, Operation, Record, Records, reads};
use drydock_kit::{Apply, AwsError};
use drydock_model::arn::partition;
use serde_json::{Value, json};

use super::attributes::{Redrive, SIZE};
use super::store::Queue;
use super::{QUEUE, TABLE, URL, invalid_value, missing_parameter, refusals};
use crate::proto::state::MessageMoveTask;
use crate::{ORIGIN, is_name, ordered};

/// The port in a queue's URL if the controller has no AWS port.
const DEFAULT_PORT: u16 = 4_566;
const LABEL_CHARS_MAX: usize = 80;

fn write(apply: &mut Apply<'_>, does: Does, given: Members) -> Answered {
    table::write(apply, &TABLE, &Operation::new("", does, QUEUE, URL), given)
}

/// Some clients send their requests to the host in a queue's URL, so a new queue's URL must not lead to AWS.
pub(super) fn create(apply: &mut Apply<'_>, given: &Members) -> Answered {
    let (mut request, kind) = (given.clone(), TABLE.kind(QUEUE));
    request.retain(|name, _| name != ORIGIN && name != "QueueUrl");
    if Queue::of(apply, &request).is_ok() {
        return write(apply, Does::Ensure, request);
    }
    let mut with_default = set(json!({ "Attributes": { SIZE.name: SIZE.max.to_string() } }));
    join(&mut with_default, request);
    let created = write(apply, Does::Ensure, with_default)?;
    let (name, mut record) = Records::new(&TABLE, apply.state, apply.scope).named(kind, &created)?;
    let port = text(given, ORIGIN).trim_end_matches('/').rsplit(':').next().and_then(|port| port.parse().ok());
    let (scope, port) = (apply.scope, port.unwrap_or(DEFAULT_PORT));
    let url = format!("http://sqs.{}.localhost:{port}/{}/{}", scope.region, scope.account, text(given, "QueueName"));
    record.members.insert("QueueUrl".to_owned(), json!(url));
    apply.put_document(scope, &name, &record.row(kind));
    Ok(set(json!({ "QueueUrl": url })))
}

pub(super) fn delete(apply: &mut Apply<'_>, given: &Members) -> Answered {
    let queue = Queue::of(apply, given)?;
    write(apply, Does::Delete, given.clone())?;
    for name in apply.state.names_of::<MessageMoveTask>(apply.scope, &format!("{}/", queue.name), |_| true) {
        apply.remove_document::<MessageMoveTask>(apply.scope, &name);
    }
    refusals::note_deletion(apply, &queue.name);
    queue.purge(apply);
    Ok(Members::new())
}

pub(super) fn purge(apply: &mut Apply<'_>, given: &Members) -> Answered {
    let queue = Queue::of(apply, given)?;
    refusals::note_purge(apply, &queue);
    queue.purge(apply);
    Ok(Members::new())
}

pub(super) fn attributes(records: &Records<'_>, given: &Members) -> Answered {
    let mut queue = Queue::open(records.state, records.scope, records.now, given)?;
    let (in_flight, delayed) = queue.hidden(records.state);
    let visible = queue.contents.messages - in_flight - delayed;
    for (suffix, count) in [("", visible), ("NotVisible", in_flight), ("Delayed", delayed)] {
        queue.attributes.insert(format!("ApproximateNumberOfMessages{suffix}"), json!(count.to_string()));
    }
    Ok(set(json!({ "Attributes": queue.attributes })))
}

/// The queues whose dead-letter queue has this ARN.
pub(super) fn sources(records: &Records<'_>, arn: &str) -> Vec<Record> {
    let mut queues = records.all(TABLE.kind(QUEUE));
    queues.retain(|queue| {
        Redrive::parse(text(&queue.members, "Attributes.RedrivePolicy")).is_ok_and(|policy| policy.target_arn == arn)
    });
    queues
}

pub(super) fn list_sources(records: &Records<'_>, given: &Members) -> Answered {
    let queue = Queue::open(records.state, records.scope, records.now, given)?;
    let (page, next) = reads::page(records, TABLE.kind(QUEUE), given, sources(records, queue.arn()))?;
    let urls: Vec<_> = page.iter().map(|source| text(&source.members, "QueueUrl")).collect();
    Ok(set(json!({ "queueUrls": urls, "NextToken": next })))
}

pub(super) fn add_permission(apply: &mut Apply<'_>, given: &Members) -> Answered {
    let (label, partition) = (text(given, "Label"), partition(&apply.scope.region));
    let list = |name: &str, prefix: &str, suffix: &str| {
        let items: Vec<_> = texts(given.get(name)).iter().map(|item| format!("{prefix}{item}{suffix}")).collect();
        match &items[..] {
            [] => Err(missing_parameter(name)),
            [only] => Ok(json!(only)),
            _ => Ok(json!(items)),
        }
    };
    let principals = list("AWSAccountIds", &format!("arn:{partition}:iam::"), ":root")?;
    let actions = list("Actions", "SQS:", "")?;
    change_policy(apply, given, |statements, arn| {
        if !is_name(label, LABEL_CHARS_MAX) || statements.iter().any(|statement| statement["Sid"] == label) {
            return Err(invalid_value("Label", label, "Already exists, or isn't a valid label"));
        }
        statements.push(json!({
            "Sid": label, "Effect": "Allow", "Principal": { "AWS": principals }, "Action": actions, "Resource": arn,
        }));
        Ok(())
    })
}

pub(super) fn remove_permission(apply: &mut Apply<'_>, given: &Members) -> Answered {
    let label = text(given, "Label");
    change_policy(apply, given, |statements, _| {
        let at = statements.iter().position(|statement| statement["Sid"] == label);
        statements.remove(at.ok_or_else(|| invalid_value("Label", label, "can't find label"))?);
        Ok(())
    })
}

/// Changes the statements of a queue's policy. `change` also gets the queue's ARN.
fn change_policy(
    apply: &mut Apply<'_>,
    given: &Members,
    change: impl FnOnce(&mut Vec<Value>, &str) -> Result<(), AwsError>,
) -> Answered {
    let queue = Queue::of(apply, given)?;
    let new = |_| set(json!({ "Version": "2008-10-17", "Id": format!("{}/SQSDefaultPolicy", queue.arn()) }));
    let mut policy: Members = serde_json::from_str(queue.attribute("Policy")).unwrap_or_else(new);
    let mut statements = match policy.remove("Statement") {
        Some(Value::Array(statements)) => statements,
        single => single.into_iter().collect(),
    };
    change(&mut statements, queue.arn())?;
    policy.insert("Statement".to_owned(), json!(statements));
    let policy = if statements.is_empty() { String::new() } else { ordered(policy.into()) };
    write(apply, Does::Change, set(json!({ "QueueName": queue.name, "Attributes": { "Policy": policy } })))?;
    Ok(Members::new())
}

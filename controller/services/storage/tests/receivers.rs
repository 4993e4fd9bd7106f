//! Stand-ins for SQS, SNS and EventBridge. They record what a bucket sends, and refuse on demand.

use std::cell::{Cell, RefCell};

use drydock_kit::Origin::Aws;
use drydock_kit::table::{Answered, Does, Endpoint, Kind, Members, Operation, Pages, Table, Tagging};
use drydock_kit::{Apply, Protocol, SCHEMA_KEPT_DATA, Service, refused};
use serde_json::{Value, json};

thread_local! {
    /// The accepted requests. `Depth` is added: the number of rules that have led to the request.
    pub(crate) static REQUESTS: RefCell<Vec<Value>> = const { RefCell::new(Vec::new()) };
    /// The exception with which all writes fail.
    pub(crate) static EXCEPTION: Cell<Option<&'static str>> = const { Cell::new(None) };
}

const QUEUES: Table = Table {
    name: "sqs",
    title: "Receiver",
    endpoint: Endpoint::new(&[Protocol::Json10], "", ""),
    kinds: &[Kind::PLAIN],
    operations: &[write("SendMessage"), Operation::new("GetQueueUrl", Does::Answer(|_, _| Ok(Members::new())), "", "")],
    tagging: Tagging { arn: "", pair: None, keys: "", missing: Kind::PLAIN.missing },
    pages: Pages { size: "", from: "", next: "" },
    invalid: "ValidationException",
    limit: "LimitExceededException",
};
const TOPICS: Table = Table {
    name: "sns",
    operations: &[write("Publish"), Operation::new("GetTopicAttributes", ONE_TOPIC, "", "")],
    ..QUEUES
};
const ONE_TOPIC: Does = Does::Answer(|_, request| {
    let exists = request["TopicArn"].as_str().is_some_and(|arn| arn.ends_with(":news"));
    if exists { Ok(Members::new()) } else { Err(refused(Aws, "NotFoundException", "Topic does not exist")) }
});
const BUS: Table = Table { name: "events", operations: &[write("AnnounceEvent")], ..QUEUES };
/// The leader's Publish passes the entrance, which needs AWS's model.
const MODELS: &[(&str, &str)] = &[("sns", include_str!("../../messaging/proto/drydock/sns/v1/wire.txt"))];

/// A lookup finds every queue and the topic `news`.
pub(crate) static SERVICE: Service =
    Service { tables: &[&QUEUES, &TOPICS, &BUS], ..Service::new(&[], MODELS, |_| SCHEMA_KEPT_DATA) };

const fn write(name: &'static str) -> Operation {
    Operation::new(name, Does::Apply(receive), "", "")
}

fn receive(apply: &mut Apply<'_>, fields: &Members) -> Answered {
    if let Some(exception) = EXCEPTION.get() {
        return Err(refused(Aws, exception, "The receiver refuses."));
    }
    let mut request = json!(fields);
    request["Depth"] = json!(apply.lineage().marks().len());
    REQUESTS.with_borrow_mut(|requests| requests.push(request));
    Ok(Members::new())
}

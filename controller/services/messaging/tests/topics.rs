//! Topics: delivery to queues, filter policies, and HTTP endpoints through the outbox.

use drydock_kit::outbox::{self, DeliveryAttempt, HttpDelivery};
use drydock_kit::{Call, SCHEMA_CALLS, SCHEMA_STRICTER};
use drydock_state::Command;
use drydock_world::{refused, scope};
use prost::Message as _;

use super::*;

const TOPIC: &str = "arn:aws:sns:eu-west-1:123456789012:news";

fn with_topic(mut world: World) -> World {
    done(&mut world, "sns:CreateTopic", json!({ "Name": "news" }));
    world
}

fn subscribe(world: &mut World, topic: &str, queue: &str, attributes: Value) -> Value {
    create(world, queue, json!({}));
    done(
        world,
        "sns:Subscribe",
        json!({ "TopicArn": topic, "Protocol": "sqs", "Endpoint": arn(queue), "Attributes": attributes }),
    )
}

fn publish(world: &mut World, message: &str) {
    done(world, "sns:Publish", json!({ "TopicArn": TOPIC, "Message": message }));
}

/// Waits for the next delivery, and records a response. The result is written twice, as a leader may do.
fn respond(world: &mut World, status: u32) -> Option<HttpDelivery> {
    let name = outbox::schedule(&world.state, &scope()).next()?.1.to_owned();
    let delivery: HttpDelivery = world.state.document(&scope(), &name)?;
    world.now = world.now.max(delivery.due_at);
    let request = DeliveryAttempt { name, failures: delivery.failures, status }.encode_to_vec();
    for _ in 0..2 {
        world.apply(Command::Call(Call { operation: outbox::RECORD_ATTEMPT.to_owned(), request: request.clone() }));
    }
    Some(delivery)
}

#[test]
fn each_queue_gets_exactly_its_messages() {
    let world = &mut with_topic(world());
    subscribe(world, TOPIC, "all", json!({}));
    let policy = r#"{"price": [{"numeric": [">", 9]}], "tags": ["new"]}"#;
    subscribe(world, TOPIC, "dear", json!({ "RawMessageDelivery": "true", "FilterPolicy": policy }));
    let policy = r#"{"items": {"kind": ["book"]}}"#;
    let of_body = json!({ "RawMessageDelivery": "true", "FilterPolicy": policy, "FilterPolicyScope": "MessageBody" });
    subscribe(world, TOPIC, "books", of_body);
    let attributes = json!({
        "price": { "DataType": "Number", "StringValue": "+9.5" },
        "tags": { "DataType": "String.Array", "StringValue": r#"["old", "new"]"# },
    });
    let book = r#"{"items": [{"kind": "pen"}, {"kind": "book"}]}"#;
    let entries = json!([
        { "Id": "1", "Message": "ring", "Subject": "Sold", "MessageAttributes": attributes },
        { "Id": "2", "Message": json!({ "default": "x", "sqs": book }).to_string(), "MessageStructure": "json" },
        { "Id": "3", "Message": "" },
    ]);
    let sent = done(world, "sns:PublishBatch", json!({ "TopicArn": TOPIC, "PublishBatchRequestEntries": entries }));
    assert_eq!(sent["Failed"][0]["Code"], "InvalidParameter");
    assert_eq!(bodies(world, "books"), [book]);
    let (dear, all) = (receive(world, "dear", 10), bodies(world, "all"));
    assert_eq!(
        (dear.len(), &dear[0]["Body"], &dear[0]["MessageAttributes"], all.len()),
        (1, &json!("ring"), &attributes, 2)
    );
    let envelope: Value = serde_json::from_str(&all[0]).unwrap();
    let fields = ["/Type", "/TopicArn", "/Subject", "/Message", "/Timestamp", "/MessageAttributes/price/Value"];
    let expected = ["Notification", TOPIC, "Sold", "ring", "1970-01-01T00:16:40.000Z", "+9.5"];
    assert_eq!(fields.map(|field| text(&envelope, field)), expected);
    assert_eq!(envelope["MessageId"], sent["Successful"][0]["MessageId"]);
}

#[test]
fn a_fifo_topic_drops_duplicates_until_it_is_deleted() {
    let (world, topic) = (&mut world(), &format!("{TOPIC}.fifo"));
    for queue in ["q.fifo", "standard"] {
        done(world, "sns:CreateTopic", json!({ "Name": "news.fifo", "Attributes": { "FifoTopic": "true" } }));
        subscribe(world, topic, queue, json!({ "RawMessageDelivery": "true" }));
        for (body, id) in [("a", "1"), ("b", "1"), ("a", "2")] {
            let request =
                json!({ "TopicArn": topic, "Message": body, "MessageGroupId": "g", "MessageDeduplicationId": id });
            done(world, "sns:Publish", request);
        }
        assert_eq!(bodies(world, queue), ["a", "a"]);
        done(world, "sns:DeleteTopic", json!({ "TopicArn": topic }));
    }
}

#[test]
fn an_http_endpoint_confirms_and_then_gets_retries_and_a_dead_letter_queue() {
    let world = &mut with_topic(world().at_schema(SCHEMA_CALLS));
    create(world, "dead", json!({}));
    let redrive = json!({ "deadLetterTargetArn": arn("dead") }).to_string();
    let attributes = json!({ "RawMessageDelivery": "true", "RedrivePolicy": redrive });
    let request =
        json!({ "TopicArn": TOPIC, "Protocol": "http", "Endpoint": "http://127.0.0.1:1", "Attributes": attributes });
    let subscription = done(world, "sns:Subscribe", request.clone());
    world.schema = SCHEMA_STRICTER;
    publish(world, "only recorded");
    assert_eq!(done(world, "sns:Subscribe", request), subscription);
    publish(world, "pending");
    let confirmation: Value = serde_json::from_str(&respond(world, 200).unwrap().body).unwrap();
    assert_eq!(respond(world, 200), None);
    refused(
        world,
        "sns:ConfirmSubscription",
        json!({ "TopicArn": TOPIC, "Token": "guess" }),
        "InvalidParameterException",
    );
    assert_eq!(done(world, "sns:ConfirmSubscription", confirmation), subscription);

    for (message, statuses) in [("late", &[500, 204][..]), ("down", &[0, 429, 503, 0]), ("rejected", &[404])] {
        let begun = world.now;
        publish(world, message);
        statuses.iter().for_each(|status| assert_eq!(respond(world, *status).unwrap().body, message));
        assert_eq!((respond(world, 200), world.now - begun), (None, 20_000 * (statuses.len() as u64 - 1)));
    }
    assert_eq!(bodies(world, "dead"), ["down", "rejected"]);
    publish(world, "cancelled");
    done(world, "sns:DeleteTopic", json!({ "TopicArn": TOPIC }));
    assert_eq!(respond(world, 200), None);
    assert!(outbox::has_room(&world.state, outbox::DELIVERIES_MAX, outbox::BYTES_MAX));
}

#[test]
fn a_copy_for_a_missing_queue_goes_to_the_dead_letter_queue() {
    let world = &mut with_topic(world());
    create(world, "dead", json!({}));
    let redrive = json!({ "deadLetterTargetArn": arn("dead") }).to_string();
    let subscription = subscribe(world, TOPIC, "q", json!({ "RawMessageDelivery": "true", "RedrivePolicy": redrive }));
    publish(world, "delivered");
    done(world, "sqs:DeleteQueue", json!({ "QueueUrl": "q" }));
    publish(world, "lost");
    assert_eq!(bodies(world, "dead"), ["lost"]);
    done(world, "sqs:DeleteQueue", json!({ "QueueUrl": "dead" }));
    publish(world, "counted");
    assert_eq!(
        done(world, "sns:GetSubscriptionAttributes", subscription)["Attributes"]["DrydockDiscardedMessages"],
        "1"
    );
}

#[test]
fn bad_input_is_refused() {
    let world = &mut with_topic(world());
    let attribute = |name: &str, value: Value| json!({ "Attributes": { name: value.to_string() } });
    for (operation, fields) in [
        ("Publish", json!({ "TopicArn": "news" })),
        ("Publish", json!({ "Subject": "a\nb" })),
        ("Publish", json!({ "Message": "a".repeat(262_145) })),
        ("Publish", json!({ "Message": "{}", "MessageStructure": "json" })),
        ("CreateTopic", json!({ "Name": "a.fifo" })),
        ("Subscribe", json!({ "Endpoint": "q" })),
        ("Subscribe", json!({ "Endpoint": arn("q.fifo") })),
        ("Subscribe", json!({ "Protocol": "https", "Endpoint": "http://127.0.0.1" })),
        ("Subscribe", attribute("FilterPolicy", json!({ "a": { "b": [1] } }))),
        ("Subscribe", attribute("FilterPolicy", json!({ "a": vec![1; 13], "b": vec![1; 12] }))),
        ("Subscribe", attribute("DeliveryPolicy", json!({ "healthyRetryPolicy": { "numNoDelayRetries": 4 } }))),
        ("Subscribe", attribute("PendingConfirmation", json!(false))),
    ] {
        let mut request = json!({ "TopicArn": TOPIC, "Message": "a", "Protocol": "sqs", "Endpoint": arn("q") });
        request.as_object_mut().unwrap().extend(fields.as_object().unwrap().clone());
        refused(world, &format!("sns:{operation}"), request, "InvalidParameterException");
    }
}

#[test]
#[ignore = "full"]
fn a_full_cluster_refuses_messages_until_a_queue_is_purged() {
    let (world, body) = (&mut with_topic(world()), &"a".repeat(256 * 1_024));
    for queue in 0..32 {
        subscribe(world, TOPIC, &queue.to_string(), json!({ "RawMessageDelivery": "true" }));
    }
    // This fills the seven eighths of the storage that large queues may use.
    (0..28).for_each(|_| publish(world, body));
    refused(world, "sns:Publish", json!({ "TopicArn": TOPIC, "Message": "a" }), "ThrottledException");
    refused(world, "sqs:SendMessage", json!({ "QueueUrl": "1", "MessageBody": "a" }), "OverLimit");
    done(world, "sqs:PurgeQueue", json!({ "QueueUrl": "0" }));
    publish(world, body);
    assert_eq!(counts(world, "1"), [29, 0, 0]);
}

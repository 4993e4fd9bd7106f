//! Standard queues: visibility, delays, retention, attributes, batches and limits.

use drydock_kit::proto::recorded::WriteResourceRequest;
use drydock_kit::{SCHEMA_CALLS, SCHEMA_STRICTER};
use drydock_messaging::{Availability, Receive, parts};
use drydock_state::Command;
use drydock_world::{refused, scope};

use super::*;

#[test]
fn a_message_returns_after_its_timeout_and_only_its_newest_handle_deletes_it() {
    let world = &mut world();
    let url = &create(world, "q", json!({}));
    assert_eq!(url, "http://sqs.eu-west-1.localhost:4566/123456789012/q");
    send(world, url, "a");
    let first = &receive(world, url, 1)[0];
    done(world, "sqs:SetQueueAttributes", json!({ "QueueUrl": url, "Attributes": { "VisibilityTimeout": "5" } }));
    world.now += 29_999;
    assert_eq!(done(world, "sqs:ReceiveMessage", json!({ "QueueUrl": url })), json!({}));
    world.now += 1;
    hide(world, url, first, 5).unwrap();
    assert_eq!(counts(world, url), [0, 1, 0]);
    hide(world, url, first, 0).unwrap();
    let second = &receive(world, url, 1)[0];
    assert_eq!(second["Attributes"]["ApproximateReceiveCount"], "2");
    assert_eq!(second["Attributes"]["ApproximateFirstReceiveTimestamp"], "1000000");
    hide(world, url, first, 5).unwrap();
    delete(world, url, first).unwrap();
    assert_eq!(counts(world, url), [0, 1, 0]);
    world.now += 1_000;
    assert!(hide(world, url, second, 43_200).unwrap_err().contains("beyond the limit"));
    create(world, "other", json!({}));
    assert!(delete(world, "other", second).unwrap_err().starts_with("ReceiptHandleIsInvalid"));
    delete(world, url, second).and(delete(world, url, second)).unwrap();
    assert_eq!(counts(world, url), [0; 3]);
}

#[test]
fn a_receipt_handle_is_base64_and_one_from_before_an_upgrade_still_works() {
    let world = &mut world().at_schema(drydock_kit::SCHEMA_KEPT_DATA);
    create(world, "q", json!({}));
    send(world, "q", "old new");
    let old = receive(world, "q", 1).remove(0);
    assert!(old["ReceiptHandle"].as_str().unwrap().contains('-'));

    world.schema = drydock_kit::SCHEMA_FAIR_STORES;
    let new = receive(world, "q", 1).remove(0);
    let handle = new["ReceiptHandle"].as_str().unwrap();
    assert!(handle.bytes().all(|byte| byte.is_ascii_alphanumeric() || b"+/=".contains(&byte)), "{handle}");
    for message in [old, new] {
        hide(world, "q", &message, 5).unwrap();
        delete(world, "q", &message).unwrap();
    }
    assert_eq!(counts(world, "q"), [0; 3]);
}

#[test]
fn a_delay_is_known_in_advance_and_outlasts_setting_the_clock() {
    let world = &mut world();
    create(world, "q", json!({ "DelaySeconds": "10" }));
    send(world, "q", "late");
    done(world, "sqs:SendMessage", json!({ "QueueUrl": "q", "MessageBody": "early", "DelaySeconds": 0 }));
    for now in [900_000_000_000, 5_000] {
        world.apply(Command::SetClock(now));
        world.now = now;
        let (scope, request) = (scope(), json!({ "QueueUrl": "q" }));
        let receive = Receive::new(&world.state, &scope, now, request.as_object().unwrap()).unwrap();
        let found = [0, 1, 2].map(|claimed| receive.availability(&world.state, claimed));
        assert_eq!(found, [Availability::Now, Availability::After(10_000), Availability::Never]);
        assert_eq!((world.run_timers(), counts(world, "q")), (0, [1, 0, 1]));
    }
    world.now += 10_000;
    assert_eq!(bodies(world, "q"), ["early", "late"]);
}

#[test]
fn expired_purged_and_deleted_messages_leave_nothing_behind() {
    let world = &mut world();
    let (queues, many) = (["expires", "purged.fifo"], Vec::from_iter((0..510).map(|at| at.to_string())).join(" "));
    for queue in queues {
        create(world, queue, json!({}));
        send(world, queue, &many);
    }
    let held = &receive(world, queues[1], 1)[0];
    done(world, "sqs:PurgeQueue", json!({ "QueueUrl": queues[1] }));
    send(world, queues[1], "new");
    delete(world, queues[1], held).unwrap();
    assert_eq!((world.run_timers(), counts(world, queues[1])), (2, [1, 0, 0]));

    let shorter = json!({ "QueueUrl": "expires", "Attributes": { "MessageRetentionPeriod": "60" } });
    done(world, "sqs:SetQueueAttributes", shorter);
    world.now += 301_000;
    assert_eq!(bodies(world, "expires"), NONE);
    world.run_timers();
    assert_eq!(counts(world, "expires"), [0; 3]);
    for queue in queues {
        done(world, "sqs:DeleteQueue", json!({ "QueueUrl": queue }));
    }
    world.run_timers();
    assert_eq!(stored(world), ["sqs:store"]);
    let store: drydock_messaging::proto::state::MessageStore = world.state.document(&scope(), "").unwrap();
    assert_eq!([store.messages, store.bytes, store.tokens], [0; 3]);
}

#[test]
fn the_digest_covers_the_attributes_that_are_returned() {
    let world = &mut world();
    create(world, "q", json!({}));
    let attributes = json!({
        "SellerName": { "DataType": "String", "StringValue": "Example Store" },
        "raw": { "DataType": "Binary.png", "BinaryValue": "AP8=" },
    });
    let sent =
        done(world, "sqs:SendMessage", json!({ "QueueUrl": "q", "MessageBody": "a", "MessageAttributes": attributes }));
    assert_eq!(sent["MD5OfMessageBody"], "0cc175b9c0f1b6a831c399e269772661");
    let some = json!({ "QueueUrl": "q", "MessageAttributeNames": ["Seller.*"], "VisibilityTimeout": 0, "MaxNumberOfMessages": 5 });
    let some = done(world, "sqs:ReceiveMessage", some)["Messages"].take();
    assert_eq!(
        (&some[0]["MD5OfMessageAttributes"], &some[1]),
        (&json!("cd28f3b68aeee4b2eac9c66f2f694b58"), &Value::Null)
    );
    let all = &receive(world, "q", 1)[0];
    assert_eq!(
        (&all["MessageAttributes"], &all["MD5OfMessageAttributes"]),
        (&attributes, &sent["MD5OfMessageAttributes"])
    );
}

#[test]
fn bad_input_is_refused() {
    let world = &mut world();
    create(world, "q", json!({ "MaximumMessageSize": "1024" }));
    let attribute =
        |name: &str, kind| json!({ "MessageAttributes": { name: { "DataType": kind, "StringValue": "x" } } });
    let entries = |ids: &[&str]| json!({ "Entries": Vec::from_iter(ids.iter().map(|id| json!({ "Id": id, "MessageBody": "a", "ReceiptHandle": "a" }))) });
    for (operation, fields, expected) in [
        ("SendMessage", json!({ "QueueUrl": "none" }), "QueueDoesNotExist"),
        ("SendMessage", json!({ "MessageBody": "" }), "MissingRequiredParameterException"),
        ("SendMessage", json!({ "MessageBody": "\u{0}" }), "InvalidMessageContents"),
        ("SendMessage", json!({ "MessageBody": "é".repeat(513) }), INVALID),
        ("SendMessage", json!({ "DelaySeconds": -1 }), INVALID),
        ("SendMessage", json!({ "MessageGroupId": "a b" }), INVALID),
        ("SendMessage", json!({ "MessageDeduplicationId": "a" }), INVALID),
        (
            "SendMessage",
            attribute("a", "Binary"),
            &format!("{INVALID}: Message (user) attribute 'a' with type 'Binary' must"),
        ),
        ("SendMessage", attribute("a", "Number"), INVALID),
        ("SendMessage", attribute("AWS.a", "String"), INVALID),
        ("ReceiveMessage", json!({ "MaxNumberOfMessages": 11 }), INVALID),
        ("ReceiveMessage", json!({ "WaitTimeSeconds": 21 }), INVALID),
        ("DeleteMessage", json!({ "ReceiptHandle": "a-1-b" }), "ReceiptHandleIsInvalid"),
        ("SendMessageBatch", entries(&[]), "EmptyBatchRequest"),
        ("SendMessageBatch", entries(&["a"; 11]), "TooManyEntriesInBatchRequest"),
        ("DeleteMessageBatch", entries(&["a", "a"]), "BatchEntryIdsNotDistinct"),
        ("ChangeMessageVisibilityBatch", entries(&["a."]), "InvalidBatchEntryId"),
        ("SetQueueAttributes", json!({ "Attributes": { "MessageRetentionPeriod": "59" } }), "InvalidAttributeValue"),
        ("SetQueueAttributes", json!({ "Attributes": null }), INVALID),
        ("SetQueueAttributes", json!({ "Attributes": { "QueueArn": "x" } }), "InvalidAttributeName"),
    ] {
        let mut request = json!({ "QueueUrl": "q", "MessageBody": "a" });
        request.as_object_mut().unwrap().extend(fields.as_object().unwrap().clone());
        refused(world, &format!("sqs:{operation}"), request, expected);
    }
    let mixed = json!({ "QueueUrl": "q", "Entries": [{ "Id": "bad", "MessageBody": "" }, { "Id": "good", "MessageBody": "a" }] });
    let mixed = done(world, "sqs:SendMessageBatch", mixed);
    assert_eq!([text(&mixed, "/Failed/0/Code"), text(&mixed, "/Successful/0/Id")], ["MissingParameter", "good"]);
    assert_eq!(bodies(world, "q"), ["a"]);
}

#[test]
fn the_largest_message_is_written_in_parts_and_abandoned_parts_expire() {
    let world = &mut world();
    create(world, "q", json!({}));
    let body = "€\"".repeat(256 * 1_024);
    let request = json!({ "QueueUrl": "q", "MessageBody": body }).to_string();
    let request = WriteResourceRequest { service: "sqs".into(), operation: "SendMessage".into(), request };
    for lost in [0, 1] {
        let (calls, last) = parts::split(&request, lost as u128).unwrap();
        calls.into_iter().skip(lost).for_each(|call| drop(world.apply(Command::Call(call))));
        assert_eq!(
            drydock_world::ask_as_controller(world, &format!("sqs:{}", parts::ASSEMBLE), &last).is_ok(),
            lost == 0
        );
    }
    send(world, "q", "small");
    assert!(bodies(world, "q") == [body], "a response has at most 1 MiB");
    world.now += 30_000;
    assert_eq!(world.run_timers(), 3);
    assert!(!stored(world).contains(&"sqs:part".to_owned()) && world.reimported() == world.state);
}

#[test]
fn a_recorded_queue_works_after_the_upgrade_whatever_its_attributes_are() {
    let world = &mut world().at_schema(SCHEMA_CALLS);
    let url = &create(world, "q", json!({ "VisibilityTimeout": "soon", "RedrivePolicy": "{}" }));
    refused(world, "sqs:SendMessage", json!({ "QueueUrl": url, "MessageBody": "a" }), "UnknownOperationException");
    world.schema = SCHEMA_STRICTER;
    assert_eq!(create(world, "q", json!({})), "https://sqs.eu-west-1.amazonaws.com/123456789012/q");
    refused(world, "sqs:SendMessage", json!({ "QueueUrl": url, "MessageBody": "a".repeat(262_145) }), INVALID);
    send(world, url, "a");
    assert_eq!((bodies(world, url), counts(world, url)), (vec!["a".to_owned()], [0, 1, 0]));
}

#[test]
fn permissions_are_statements_of_the_policy() {
    let world = &mut world();
    create(world, "q", json!({}));
    let permission = json!({ "QueueUrl": "q", "Label": "l", "AWSAccountIds": ["1"], "Actions": ["SendMessage"] });
    let policy = json!({ "QueueUrl": "q", "AttributeNames": ["Policy"] });
    for (operation, is_there) in [("sqs:AddPermission", true), ("sqs:RemovePermission", false)] {
        done(world, operation, permission.clone());
        refused(world, operation, permission.clone(), INVALID);
        assert_eq!(
            done(world, "sqs:GetQueueAttributes", policy.clone()).to_string().contains("SQS:SendMessage"),
            is_there
        );
    }
}

#[test]
fn a_repeated_attempt_need_not_wait_for_its_messages() {
    let world = &mut world();
    create(world, "q.fifo", json!({}));
    send(world, "q.fifo", "a");
    let attempt = |id| json!({ "QueueUrl": "q.fifo", "ReceiveRequestAttemptId": id });
    done(world, "sqs:ReceiveMessage", attempt("first"));
    for (id, expected) in [("first", Availability::Now), ("second", Availability::After(30_000))] {
        let receive = Receive::new(&world.state, &world.scope, world.now, attempt(id).as_object().unwrap()).unwrap();
        assert_eq!(receive.availability(&world.state, 0), expected);
    }
}

#[test]
fn the_oldest_message_returns_ahead_of_later_arrivals() {
    let world = &mut world();
    create(world, "q", json!({}));
    send(world, "q", "a b");
    receive(world, "q", 1);
    world.now += 30_000;
    assert_eq!(bodies(world, "q"), ["a", "b"]);
}

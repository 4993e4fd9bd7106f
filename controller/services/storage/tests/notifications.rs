//! The notifications of buckets: their contents, their retries, and AWS's rules for a configuration.

use drydock_kit::Query;
use drydock_storage::buckets::validate_destinations;
use drydock_world::{World, text};
use serde_json::{Value, json};

use crate::receivers::{self, EXCEPTION, REQUESTS};
use crate::versions::{s3, set_versioning};
use crate::{assert_refusal, be_like_aws};

const QUEUE: &str = "arn:aws:sqs:eu-west-1:123456789012:jobs";
const TOPIC: &str = "arn:aws:sns:eu-west-1:123456789012:news";
const EVENTS: [&str; 4] = ["s3:ObjectCreated:*", "s3:ObjectRemoved:*", "s3:ObjectTagging:Put", "s3:ObjectRestore:*"];

fn to_queue(arn: &str) -> Value {
    json!({ "QueueConfigurations": [{ "QueueArn": arn, "Events": EVENTS }] })
}

fn to_topic(arn: &str) -> Value {
    json!({ "TopicConfigurations": [{ "TopicArn": arn, "Events": EVENTS }] })
}

fn configure(world: &mut World, configuration: Value) -> Result<Value, String> {
    s3(world, "PutBucketNotificationConfiguration", json!({ "NotificationConfiguration": configuration }))
}

fn bucket_with(configuration: Value) -> World {
    let mut world = World::with(&[&drydock_storage::SERVICE, &receivers::SERVICE]);
    EXCEPTION.set(None);
    s3(&mut world, "CreateBucket", json!({})).unwrap();
    configure(&mut world, configuration).unwrap();
    REQUESTS.take();
    world
}

/// Uploads an archived object, so that it can also be restored.
fn upload(world: &mut World, key: &str) -> Value {
    let blobs = json!([{ "digest": "d", "size": 3 }]);
    s3(world, "PutObject", json!({ "Key": key, "ETag": "\"abc\"", "StorageClass": "GLACIER", "Blobs": blobs })).unwrap()
}

/// The messages that queues and topics have got since the last call.
fn messages() -> Vec<Value> {
    let body = |request: &Value| request["MessageBody"].as_str().or(request["Message"].as_str())?.parse().ok();
    REQUESTS.take().iter().map(|request| body(request).unwrap()).collect()
}

fn column(documents: &[Value], pointer: &str) -> Value {
    documents.iter().map(|document| document.pointer(pointer).cloned()).collect()
}

fn keys() -> Value {
    column(&messages(), "/Records/0/s3/object/key")
}

fn problems(world: &World) -> String {
    world.state.service_problems(world.now).into_iter().map(|problem| problem.message).collect()
}

/// Uploads, tags, restores, hides and deletes a version. Returns its id.
fn play_life_of_version(world: &mut World) -> Value {
    set_versioning(world, "Enabled");
    let id = upload(world, "a b")["VersionId"].take();
    s3(world, "PutObjectTagging", json!({ "Key": "a b", "Tagging": { "TagSet": [] } })).unwrap();
    s3(world, "RestoreObject", json!({ "Key": "a b", "RestoreRequest": { "Days": 1 } })).unwrap();
    s3(world, "DeleteObject", json!({ "Key": "a b" })).unwrap();
    s3(world, "DeleteObject", json!({ "Key": "a b", "VersionId": id })).unwrap();
    id
}

#[test]
fn a_message_describes_its_event_and_its_version() {
    let id = play_life_of_version(&mut bucket_with(to_queue(QUEUE)));
    let messages = messages();
    let field = |path: &str| column(&messages, &format!("/Records/0/{path}"));
    let names = json!([
        "ObjectCreated:Put",
        "ObjectTagging:Put",
        "ObjectRestore:Post",
        "ObjectRestore:Completed",
        "ObjectRemoved:DeleteMarkerCreated",
        "ObjectRemoved:Delete",
    ]);
    assert_eq!(field("eventName"), names);
    assert_eq!(field("s3/object/size"), json!([3, null, 3, 3, null, null]));
    assert_eq!(field("s3/object/eTag"), json!(["abc", "abc", "abc", "abc", "d41d8cd98f00b204e9800998ecf8427e", null]));
    assert_eq!(field("s3/object/versionId")[5], id);
    assert_eq!(field("glacierEventData/restoreEventData/lifecycleRestoreStorageClass")[3], "GLACIER");
    assert_eq!(text(&field("responseElements/x-amz-request-id"), "/0").len(), 16);
    let sequencers = field("s3/object/sequencer");
    assert!(text(&sequencers, "/0") < text(&sequencers, "/4"));
}

#[test]
fn an_event_on_the_bus_has_the_details_of_its_type() {
    play_life_of_version(&mut bucket_with(json!({ "EventBridgeConfiguration": {} })));
    let events = REQUESTS.take();
    let expected = [
        ("Object Created", "/reason", "PutObject"),
        ("Object Tags Added", "/object/key", "a b"),
        ("Object Restore Initiated", "/source-storage-class", "GLACIER"),
        ("Object Restore Completed", "/restore-expiry-time", "1970-01-03T00:00:00Z"),
        ("Object Deleted", "/deletion-type", "Delete Marker Created"),
        ("Object Deleted", "/deletion-type", "Permanently Deleted"),
    ];
    assert_eq!(events.len(), expected.len());
    for (event, (detail_type, pointer, value)) in events.iter().zip(expected) {
        assert_eq!(event["DetailType"], detail_type);
        assert_eq!(text(&event["Detail"], pointer), value);
    }
}

#[test]
fn an_upload_through_a_form_is_a_post_with_the_address_and_the_trace_of_its_client() {
    let world = &mut bucket_with(to_queue(QUEUE));
    let requester = json!({ "address": "192.0.2.1", "trace_header": "Root=1", "is_form": true });
    s3(world, "PutObject", json!({ "Key": "a", "Blobs": [], "DrydockRequester": requester })).unwrap();
    let request = REQUESTS.take().remove(0);
    assert_eq!(request["MessageSystemAttributes"]["AWSTraceHeader"]["StringValue"], "Root=1");
    let message: Value = text(&request, "/MessageBody").parse().unwrap();
    assert_eq!(message["Records"][0]["eventName"], "ObjectCreated:Post");
    assert_eq!(message["Records"][0]["requestParameters"]["sourceIPAddress"], "192.0.2.1");
}

#[test]
fn only_a_new_destination_gets_a_test_event() {
    let world = &mut bucket_with(to_queue(QUEUE));
    configure(world, to_queue(QUEUE)).unwrap();
    assert!(messages().is_empty());
    configure(world, to_topic(TOPIC)).unwrap();
    assert_eq!(column(&messages(), "/Event"), json!(["s3:TestEvent"]));
}

#[test]
fn the_leader_delivers_as_the_bucket_and_keeps_the_chain_of_rules() {
    for (configuration, action, arn) in
        [(to_queue(QUEUE), "sqs:SendMessage", QUEUE), (to_topic(TOPIC), "sns:Publish", TOPIC)]
    {
        let world = &mut bucket_with(configuration);
        be_like_aws(world);
        upload(world, "a");
        assert!(messages().is_empty());
        assert_eq!(problems(world), "");
        let actor = world.next_due(&mut Default::default(), None).unwrap().actor.unwrap();
        assert_eq!(actor.source, "arn:aws:s3:::shop");
        assert_eq!(actor.permission, Some((action.to_owned(), arn.to_owned())));
        world.run_timers();
        assert_eq!(column(&REQUESTS.take(), "/Depth"), json!([1]));
    }
}

#[test]
fn a_throttled_destination_is_tried_ever_more_rarely_and_then_notified_in_order() {
    for configuration in [to_queue(QUEUE), to_topic(TOPIC)] {
        let world = &mut bucket_with(configuration);
        EXCEPTION.set(Some("ThrottlingException"));
        upload(world, "a");
        for seconds in [1, 2, 4, 8, 16, 30, 30] {
            assert_eq!(world.run_timers(), 1);
            world.now += seconds * 1_000 - 1;
            assert_eq!(world.run_timers(), 0);
            world.now += 1;
        }
        EXCEPTION.set(None);
        upload(world, "b");
        assert!(problems(world).contains("(2 of at most 5000)"));
        world.run_timers();
        assert_eq!(keys(), json!(["a", "b"]));
        assert_eq!(problems(world), "");
    }
}

#[test]
fn a_refused_notification_is_dropped_and_reported_for_an_hour() {
    let world = &mut bucket_with(to_queue(QUEUE));
    EXCEPTION.set(Some("QueueDoesNotExist"));
    upload(world, "a");
    assert_eq!(world.run_timers(), 0);
    world.now += 3_599_999;
    assert!(problems(world).contains("undelivered notifications (1)"));
    world.now += 1;
    assert_eq!(problems(world), "");
}

fn filtered_rule(event: &str, prefix: &str, suffix: &str) -> Value {
    let filters = json!([{ "Name": "prefix", "Value": prefix }, { "Name": "suffix", "Value": suffix }]);
    json!({ "QueueArn": QUEUE, "Events": [event], "Filter": { "Key": { "FilterRules": filters } } })
}

#[test]
fn two_rules_must_differ_in_their_events_prefixes_or_suffixes() {
    let world = &mut bucket_with(json!({}));
    be_like_aws(world);
    let pair = |rule| json!({ "QueueConfigurations": [filtered_rule("s3:ObjectCreated:*", "in/", ".png"), rule] });
    assert_refusal(configure(world, pair(filtered_rule("s3:ObjectCreated:Put", "in/a", "g"))), "ambiguously");
    for (rule, expected) in [
        (filtered_rule("s3:ObjectRemoved:*", "", ""), json!(["in/a.png"])),
        (filtered_rule("s3:ObjectCreated:Put", "out/", ".png"), json!(["in/a.png", "out/a.png"])),
        (filtered_rule("s3:ObjectCreated:Put", "in/", ".jpg"), json!(["in/a.png", "in/a.jpg"])),
    ] {
        configure(world, pair(rule)).unwrap();
        world.run_timers();
        REQUESTS.take();
        for key in ["in/a.png", "in/a.jpg", "out/a.png"] {
            upload(world, key);
        }
        world.run_timers();
        assert_eq!(keys(), expected);
    }
}

#[test]
fn a_configuration_has_at_most_a_hundred_rules_for_standard_destinations_in_its_region() {
    let rules = |count| {
        let rule = |number: usize| filtered_rule("s3:ObjectCreated:*", &format!("{number}/"), "");
        json!({ "QueueConfigurations": Vec::from_iter((0..count).map(rule)) })
    };
    let world = &mut bucket_with(rules(100));
    be_like_aws(world);
    for (configuration, excerpt) in [
        (rules(101), "at most 100"),
        (to_queue(TOPIC), "The ARN could not be parsed"),
        (to_queue(&QUEUE.replace("eu-", "us-")), "region is not valid"),
        (to_queue(&format!("{QUEUE}.fifo")), "FIFO SQS queues"),
        (to_topic(&format!("{TOPIC}.fifo")), "FIFO SNS topics"),
        (to_topic(&format!("{TOPIC}-gone")), "Unable to validate"),
        (
            json!({ "QueueConfigurations": [filtered_rule("s3:ObjectCreated:Delete", "", "")] }),
            "event is not supported",
        ),
    ] {
        assert_refusal(configure(world, configuration), excerpt);
    }
}

#[test]
fn the_validation_of_destinations_gives_a_reason_for_each_unless_it_is_skipped() {
    let world = bucket_with(json!({}));
    let query = Query::new(&world.state, &world.scope);
    let function = "arn:aws:lambda:eu-west-1:123456789012:function:resize";
    let mut configuration = to_queue(QUEUE);
    configuration["TopicConfigurations"] = json!([{ "TopicArn": format!("{TOPIC}-gone"), "Events": EVENTS }]);
    configuration["LambdaFunctionConfigurations"] = json!([{ "LambdaFunctionArn": function, "Events": EVENTS }]);
    let mut request = json!({ "Bucket": "shop", "NotificationConfiguration": configuration });
    let fields = json!(validate_destinations(&query, &request, &|_, _| true).unwrap_err().fields);
    assert_eq!(fields["ArgumentName1"], QUEUE);
    assert!(text(&fields, "/ArgumentValue1").starts_with("Permissions on the destination queue"));
    assert_eq!(fields["ArgumentValue2"], "The destination topic does not exist");
    assert_eq!(fields["ArgumentValue3"], format!("Not authorized to invoke function [{function}]"));
    request["SkipDestinationValidation"] = json!(true);
    validate_destinations(&query, &request, &|_, _| true).unwrap();
}

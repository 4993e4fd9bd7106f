//! The notifications of buckets: their destinations, their backlog and their loop guard.

use drydock_kit::{SCHEMA_KEPT_DATA, SCHEMA_STRICTER};
use drydock_state::{Command, Settings};
use drydock_world::{World, ask, ask_as_controller, done, text};
use serde_json::{Value, json};

use super::{budgets, problems, rule};
use crate::callers::{add_function, arn};

/// Adds the bucket `shop` and the queue `q`.
fn prepared(mut world: World) -> World {
    done(&mut world, "s3:CreateBucket", json!({ "Bucket": "shop" }));
    done(&mut world, "sqs:CreateQueue", json!({ "QueueName": "q" }));
    world
}

fn configure(world: &mut World, configuration: Value) -> Result<Value, String> {
    ask(
        world,
        "s3:PutBucketNotificationConfiguration",
        &json!({ "Bucket": "shop", "NotificationConfiguration": configuration }),
    )
}

fn to_queue(name: &str) -> Value {
    json!({ "QueueConfigurations": [{ "QueueArn": arn("sqs", name), "Events": ["s3:ObjectCreated:*", "s3:ObjectRemoved:*"] }] })
}

fn upload(world: &mut World, key: &str, trace_header: &str) -> Result<Value, String> {
    let request = json!({
        "Bucket": "shop", "Key": key, "ETag": "\"e\"", "Blobs": [{ "digest": "d", "size": 3 }],
        "DrydockRequester": { "trace_header": trace_header, "is_form": false },
    });
    ask_as_controller(world, "s3:PutObject", &request)
}

/// One field of each of the next ten messages in `q`.
pub(super) fn received(world: &mut World, pointer: &str) -> Vec<String> {
    let response = done(
        world,
        "sqs:ReceiveMessage",
        json!({ "QueueUrl": "q", "MaxNumberOfMessages": 10, "VisibilityTimeout": 9_999 }),
    );
    let messages = response["Messages"].as_array().into_iter().flatten();
    messages.map(|message| text(&text(message, "/Body").parse().unwrap(), pointer)).collect()
}

fn keys(world: &mut World) -> Vec<String> {
    received(world, "/Records/0/s3/object/key")
}

fn be_like_aws(world: &mut World) {
    world.apply(Command::PutSettings(Settings { like_aws: true, ..*world.state.settings() }));
}

#[test]
fn a_matching_upload_is_in_the_queue_when_it_is_acknowledged() {
    let world = &mut prepared(crate::world());
    let mut configuration = to_queue("q");
    let filters = json!([{ "Name": "PREFIX", "Value": "day%3D1/" }, { "Name": "suffix", "Value": ".png" }]);
    configuration["QueueConfigurations"][0]["Filter"] = json!({ "Key": { "FilterRules": filters } });
    configure(world, configuration).unwrap();
    assert_eq!(received(world, "/Event"), ["s3:TestEvent"]);
    for key in ["day=1/a b+.png", "day=1/a.txt", "day=2/a.png"] {
        upload(world, key, "").unwrap();
    }
    assert_eq!(keys(world), ["day%3D1/a+b%2B.png"]);
    done(world, "sqs:DeleteQueue", json!({ "QueueUrl": "q" }));
    upload(world, "day=1/b.png", "").unwrap();
    assert!(problems(world).contains("wasn't notified: The specified queue does not exist."));
}

#[test]
fn topics_and_the_default_bus_are_notified_with_and_without_the_leader() {
    for needs_leader in [false, true] {
        let world = &mut prepared(crate::world());
        let topic = done(world, "sns:CreateTopic", json!({ "Name": "t" }))["TopicArn"].take();
        configure(world, json!({ "TopicConfigurations": [{ "TopicArn": topic, "Events": ["s3:ObjectCreated:Put"] }] }))
            .unwrap();
        done(world, "sns:Subscribe", json!({ "TopicArn": topic, "Protocol": "sqs", "Endpoint": arn("sqs", "q") }));
        rule(world, &["aws.s3"], json!({ "Arn": arn("sqs", "q") }));
        if needs_leader {
            be_like_aws(world);
        }
        upload(world, "a", "").unwrap();
        upload(world, "b", "").unwrap();
        world.run_timers();
        assert_eq!(received(world, "/Subject"), ["Amazon S3 Notification"; 2]);
        configure(world, json!({ "EventBridgeConfiguration": {} })).unwrap();
        upload(world, "c d", "").unwrap();
        world.run_timers();
        assert_eq!(received(world, "/detail/object/key"), ["c d"]);
    }
}

#[test]
#[ignore = "full"]
fn notifications_wait_for_room_in_their_order_and_a_full_backlog_refuses_uploads() {
    let world = &mut prepared(budgets::world());
    configure(world, to_queue("q")).unwrap();
    for _ in 0..12 {
        done(world, "sqs:SendMessage", json!({ "QueueUrl": "q", "MessageBody": "x".repeat(1 << 18) }));
    }
    budgets::add_ballast(world, 222);
    let objects: Vec<Value> = (0..1_000).map(|number| json!({ "Key": format!("{number:03}") })).collect();
    for _ in 0..5 {
        done(world, "s3:DeleteObjects", json!({ "Bucket": "shop", "Delete": { "Objects": objects } }));
    }
    world.run_timers();
    assert!(problems(world).contains("(5000 of at most 5000)"));
    assert!(upload(world, "late", "").unwrap_err().starts_with("SlowDown"));
    assert!(ask(world, "s3:HeadObject", &json!({ "Bucket": "shop", "Key": "late" })).is_err());
    assert!(world.reimported() == world.state);

    done(world, "sqs:PurgeQueue", json!({ "QueueUrl": "q" }));
    world.now += 1_000;
    world.run_timers();
    assert_eq!(keys(world).join(" "), "000 001 002 003 004 005 006 007 008 009");
    upload(world, "late", "").unwrap();
}

#[test]
fn a_function_that_writes_to_its_own_bucket_is_stopped() {
    let world = &mut prepared(crate::world());
    add_function(world);
    let rules = json!([{ "LambdaFunctionArn": arn("lambda", "function:f"), "Events": ["s3:ObjectCreated:*"] }]);
    configure(world, json!({ "LambdaFunctionConfigurations": rules })).unwrap();
    for _ in 0..20 {
        let header = world.invoked.last().map_or_else(String::new, |invocation| invocation.trace_header.clone());
        upload(world, "again", &header).unwrap();
        world.run_timers();
    }
    assert_eq!(world.invoked.len(), 8);
    assert!(problems(world).starts_with("warning loop: The bucket shop"));
}

#[test]
fn a_configuration_of_an_earlier_release_waits_for_its_activation() {
    let world = &mut prepared(crate::world().at_schema(SCHEMA_STRICTER));
    configure(world, to_queue("q")).unwrap();
    world.schema = SCHEMA_KEPT_DATA;
    upload(world, "before", "").unwrap();
    let listed = done(world, "events:ListAutomation", json!({}));
    done(world, "events:Activate", json!({ "resources": listed["resources"] }));
    upload(world, "after", "").unwrap();
    assert_eq!(keys(world), ["after"]);
}

#[test]
fn a_configuration_that_aws_refuses_is_refused() {
    let repeated = &to_queue("q")["QueueConfigurations"][0];
    for (configuration, expected) in [
        (to_queue("missing"), "Unable to validate"),
        (to_queue("q.fifo"), "FIFO"),
        (json!({ "QueueConfigurations": [repeated, repeated] }), "ambiguously"),
    ] {
        let world = &mut prepared(crate::world());
        assert!(configure(world, configuration).unwrap_err().contains(expected));
    }
}

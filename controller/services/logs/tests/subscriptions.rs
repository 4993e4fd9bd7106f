//! The destinations of subscription filters, and a filter's life.

use base64::Engine as _;
use base64::engine::general_purpose::STANDARD;
use drydock_kit::SCHEMA_KEPT_DATA;
use drydock_kit::activation::Automation;
use drydock_logs::filters::{Reader, Subscription};
use drydock_proto::agent::LogEvent;
use drydock_state::Command;
use drydock_state::command::LogChange;
use drydock_world::{World, ask, done, refused, scope, text};
use serde_json::{Value, from_value, json};

use crate::filters::{event, with_group};
use crate::firehose::{ROLE, bucket, objects, processor, stream, take};
use crate::neighbours::{FUNCTION, KINESIS, put_kinesis_record};

const FIREHOSE: &str = "arn:aws:firehose:eu-west-1:123456789012:deliverystream/s";
const PUT: &str = "logs:PutSubscriptionFilter";

fn create_group(world: &mut World, name: &str) {
    world.apply(Command::Logs(LogChange::CreateGroup(from_value(json!({ "logGroupName": name })).unwrap())));
}

fn filter(destination: &str, role: Option<&str>) -> Value {
    json!({
        "logGroupName": "app", "filterName": "errors", "filterPattern": "ERROR",
        "destinationArn": destination, "roleArn": role,
    })
}

fn automation(world: &World) -> Automation {
    drydock_logs::SERVICE.activatable.iter().flat_map(|kind| (kind.list)(&world.state, &scope())).next().unwrap()
}

#[test]
fn a_destination_must_exist_and_only_a_stream_takes_a_role() {
    let world = &mut stream("S3", bucket(json!({})), &[]);
    create_group(world, "app");
    put_kinesis_record(world, "a");
    for (destination, role, expected) in [
        ("forward", None, "must be an ARN"),
        (FUNCTION, Some(ROLE), "cannot be used with roleArn"),
        (KINESIS, None, "cannot be used without roleArn"),
        (&format!("{FUNCTION}-gone"), None, "Could not execute the lambda function"),
        (&format!("{KINESIS}-gone"), Some(ROLE), "test message to specified Kinesis stream"),
        (&format!("{FIREHOSE}-gone"), Some(ROLE), "test message to specified Firehose stream"),
        (&FUNCTION.replace("123", "999"), None, "Cross-account"),
        (&FIREHOSE.replace("eu-", "us-"), Some(ROLE), "region and account"),
        ("arn:aws:sqs:eu-west-1:123456789012:queue", None, "vendor sqs"),
    ] {
        let refusal = ask(world, PUT, &filter(destination, role)).unwrap_err();
        assert!(refusal.contains(expected), "{destination}: {refusal}");
    }
    let central = "arn:aws:logs:eu-west-1:999999999999:destination:central";
    for (destination, role) in [(FUNCTION, None), (KINESIS, Some(ROLE)), (FIREHOSE, Some(ROLE)), (central, None)] {
        done(world, PUT, filter(destination, role));
        assert_eq!(automation(world).problem.is_some(), destination == central);
    }
}

#[test]
fn a_function_may_get_the_log_of_any_function_but_itself() {
    let world = &mut crate::world();
    for (group, is_reserved) in [("/aws/lambda/other", false), ("/aws/lambda/forward", true)] {
        create_group(world, group);
        let mut request = filter(FUNCTION, None);
        request["logGroupName"] = group.into();
        let refusal = ask(world, PUT, &request).err();
        assert_eq!(refusal.map(|text| text.contains("reserved for the function logs")), is_reserved.then_some(true));
    }
}

#[test]
fn a_subscription_reads_its_group_from_its_creation_until_its_deletion() {
    let world = &mut with_group();
    done(world, PUT, filter(FUNCTION, None));
    let created_at = world.now;
    world.now += 1_000;
    done(world, PUT, filter(FUNCTION, None));
    assert!(automation(world).is_active);
    assert_eq!(automation(world).summary, "app goes to function:forward");
    assert_eq!(Reader::subscriptions(&world.state, &scope(), "ap"), []);

    let reader = Reader::subscriptions(&world.state, &scope(), "app").remove(0);
    assert_eq!(reader.name(), "subscription errors");
    let subscription = Subscription::find(&world.state, &reader).unwrap();
    assert_eq!(subscription.since, created_at);
    assert_eq!(subscription.pattern(), "ERROR");
    assert_eq!(subscription.subject(), format!("The subscription filter errors of {}", reader.group_arn()));
    assert_eq!(subscription.target.operation(), ("lambda", "Invoke"));
    assert_eq!(subscription.control_message(0), None);

    let name = json!({ "logGroupName": "app", "filterName": "errors" });
    done(world, "logs:DeleteSubscriptionFilter", name.clone());
    assert_eq!(Reader::all(&world.state), []);
    let missing = "ResourceNotFoundException: The specified subscription filter does not exist.";
    refused(world, "logs:DeleteSubscriptionFilter", name, missing);
}

#[test]
fn an_update_does_not_activate_the_filter_of_an_earlier_release() {
    let request = filter(FUNCTION, None);
    let mut world = crate::world().at_schema(SCHEMA_KEPT_DATA - 1);
    create_group(&mut world, "app");
    done(&mut world, PUT, request.clone());
    let world = &mut world.at_schema(SCHEMA_KEPT_DATA);
    assert!(Subscription::requested(&world.state, &scope(), &request).is_none());
    done(world, PUT, request);
    assert!(!automation(world).is_active);
    assert_eq!(Reader::all(&world.state), []);
}

#[test]
fn kinesis_gets_one_partition_key_for_a_log_stream_unless_the_distribution_is_random() {
    let world = &with_group();
    for (distribution, shares_key) in [("ByLogStream", true), ("Random", false)] {
        let mut request = filter(KINESIS, Some(ROLE));
        request["distribution"] = distribution.into();
        let subscription = Subscription::requested(&world.state, &scope(), &request).unwrap();
        assert_eq!(subscription.target.operation(), ("kinesis", "PutRecord"));
        assert_eq!(subscription.actor.role, ROLE);
        let records = ["1", "2"].map(|id| {
            let event = LogEvent { event_id: id.into(), ..event(world, "web", "ERROR") };
            subscription.payloads(&[event]).remove(0).request
        });
        assert_eq!(records[0]["StreamARN"], KINESIS);
        assert_eq!(records[0]["PartitionKey"] == records[1]["PartitionKey"], shares_key);
    }
}

#[test]
fn firehose_extracts_the_messages_and_skips_the_control_message() {
    let mut processing = processor("CloudWatchLogProcessing", "DataMessageExtraction", "true");
    processing["Processors"].as_array_mut().unwrap().insert(0, json!({ "Type": "Decompression" }));
    let world = &mut stream("ExtendedS3", bucket(json!({ "ProcessingConfiguration": processing })), &[]);
    let subscription = Subscription::requested(&world.state, &scope(), &filter(FIREHOSE, Some(ROLE))).unwrap();
    assert_eq!(subscription.target.operation(), ("firehose", "PutRecord"));
    let control = subscription.control_message(world.now).unwrap();
    let data = crate::gunzip(&STANDARD.decode(text(&control, "/Record/Data")).unwrap());
    assert!(data.starts_with(r#"{"messageType":"CONTROL_MESSAGE","owner":"CloudwatchLogs""#), "{data}");
    done(world, "firehose:PutRecord", control);

    let events = ["first", "second"].map(|message| event(world, "web", message));
    done(world, "firehose:PutRecord", subscription.payloads(&events).remove(0).request);
    let (plan, mut batch) = take(world, None);
    assert_eq!(objects(&plan, &mut batch), ["1970/01/01/00/ first second"]);
}

//! Both sides of the limits on records, iterators, settings and consumers.

use drydock_world::{done, refused};
use serde_json::{Value, json};

use crate::{ARN, INVALID, LIMIT_EXCEEDED, NOT_FOUND, VALIDATION, assert_refused, call, column, iterator, world};

const MIB: usize = 1_024 * 1_024;

/// A record whose key and data together have this size.
fn record(key: &str, bytes: usize) -> Value {
    // Repeating the Base64 of zeros is much faster than encoding them in an unoptimised build.
    let zeros = bytes - key.len();
    let data = "AAAA".repeat(zeros / 3) + ["", "AA==", "AAA="][zeros % 3];
    json!({ "PartitionKey": key, "Data": data })
}

#[test]
fn a_batch_has_1_to_500_records() {
    let world = &mut world(1);
    let batch = |count| json!({ "Records": vec![record("a", 1); count] });
    assert_refused(world, "PutRecords", batch(0), VALIDATION);
    assert_refused(world, "PutRecords", batch(501), VALIDATION);
    let response = call(world, "PutRecords", batch(500));
    assert_eq!(column(&response["Records"], "/SequenceNumber").len(), 500);
}

#[test]
fn a_response_has_at_most_8_mib_and_says_how_far_it_is_behind() {
    let world = &mut world(1);
    for _ in 0..32 {
        call(world, "PutRecord", record("a", MIB / 4));
    }
    call(world, "PutRecord", record("b", 1));
    let start = iterator(world, "TRIM_HORIZON", json!({}));
    world.now += 5_000;
    let page = call(world, "GetRecords", start);
    assert_eq!(column(&page["Records"], "/PartitionKey"), ["a"; 32]);
    assert_eq!(page["MillisBehindLatest"], 5_000);
}

#[test]
fn an_iterator_works_for_five_minutes_and_only_with_the_arn_of_its_stream() {
    let world = &mut world(1);
    let mut request = iterator(world, "LATEST", json!({}));
    request["StreamARN"] = format!("{ARN}2").into();
    refused(world, "kinesis:GetRecords", request.clone(), INVALID);
    request["StreamARN"] = ARN.into();
    world.now += 300_000;
    done(world, "kinesis:GetRecords", request.clone());
    world.now += 1;
    refused(world, "kinesis:GetRecords", request, "ExpiredIteratorException");
}

#[test]
fn the_retention_is_between_a_day_and_a_year() {
    let world = &mut world(1);
    for (operation, limit, beyond) in
        [("IncreaseStreamRetentionPeriod", 8_760, 8_761), ("DecreaseStreamRetentionPeriod", 24, 23)]
    {
        assert_refused(world, operation, json!({ "RetentionPeriodHours": beyond }), INVALID);
        call(world, operation, json!({ "RetentionPeriodHours": limit }));
        assert_eq!(call(world, "DescribeStream", json!({}))["StreamDescription"]["RetentionPeriodHours"], limit);
    }
    assert_refused(world, "DecreaseStreamRetentionPeriod", json!({ "RetentionPeriodHours": 25 }), INVALID);
}

#[test]
fn a_stream_has_at_most_50_tags_and_a_page_has_no_more() {
    let world = &mut world(1);
    assert_refused(world, "AddTagsToStream", json!({ "Tags": { "long": "v".repeat(257) } }), VALIDATION);
    let tags: Value = (0..50).map(|number| (format!("key{number}"), "old")).collect();
    call(world, "AddTagsToStream", json!({ "Tags": tags }));
    assert_refused(world, "AddTagsToStream", json!({ "Tags": { "another": "new" } }), INVALID);
    call(world, "AddTagsToStream", json!({ "Tags": { "key0": "new" } }));
    let page = call(world, "ListTagsForStream", json!({ "Limit": 50 }));
    assert_eq!(page["Tags"][0], json!({ "Key": "key0", "Value": "new" }));
    assert_eq!(page["HasMoreTags"], false);
    assert_refused(world, "ListTagsForStream", json!({ "Limit": 51 }), VALIDATION);
}

#[test]
fn a_policy_is_json_of_at_most_20_kib() {
    let world = &mut world(1);
    let request = |policy: &str, bytes: usize| json!({ "ResourceARN": ARN, "Policy": format!("{policy:bytes$}") });
    let policy = r#"{"Statement": {"Effect": "Deny", "Principal": "*", "Action": "kinesis:*", "Resource": "*"}}"#;
    refused(world, "kinesis:PutResourcePolicy", request("{", 1), INVALID);
    refused(world, "kinesis:PutResourcePolicy", request(policy, 20_481), INVALID);
    done(world, "kinesis:PutResourcePolicy", request(policy, 20_480));
    done(world, "kinesis:DeleteResourcePolicy", json!({ "ResourceARN": ARN }));
    refused(world, "kinesis:DeleteResourcePolicy", json!({ "ResourceARN": ARN }), NOT_FOUND);
}

#[test]
fn each_stream_has_up_to_20_consumers_which_are_deleted_with_it() {
    let world = &mut world(1);
    let consumer = |arn: &str, number: u32| json!({ "StreamARN": arn, "ConsumerName": format!("reader{number}") });
    let neighbour = format!("{ARN}2");
    done(world, "kinesis:CreateStream", json!({ "StreamName": "clicks2" }));
    done(world, "kinesis:RegisterStreamConsumer", consumer(&neighbour, 0));
    for number in 0..20 {
        done(world, "kinesis:RegisterStreamConsumer", consumer(ARN, number));
    }
    refused(world, "kinesis:RegisterStreamConsumer", consumer(ARN, 20), LIMIT_EXCEEDED);
    done(world, "kinesis:DeregisterStreamConsumer", consumer(ARN, 7));
    refused(world, "kinesis:DescribeStreamConsumer", consumer(ARN, 7), NOT_FOUND);
    done(world, "kinesis:RegisterStreamConsumer", consumer(ARN, 20));

    call(world, "DeleteStream", json!({ "EnforceConsumerDeletion": true }));
    call(world, "CreateStream", json!({}));
    assert_eq!(done(world, "kinesis:ListStreamConsumers", json!({ "StreamARN": ARN }))["Consumers"], json!([]));
    done(world, "kinesis:DescribeStreamConsumer", consumer(&neighbour, 0));
}

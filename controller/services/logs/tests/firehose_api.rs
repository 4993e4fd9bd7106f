//! Firehose's operations, as a client sees them.

use drydock_logs::firehose::progress;
use drydock_world::{World, done, refused, scope};
use serde_json::{Value, json};

use crate::firehose::{bucket, processor, record, seconds_until_due, stream};

const CREATE: &str = "firehose:CreateDeliveryStream";
const INVALID: &str = "InvalidArgumentException";
const VALIDATION: &str = "ValidationException";

fn named(mut request: Value) -> Value {
    request["DeliveryStreamName"] = "s".into();
    request
}

fn creation(name: &str, settings: Value) -> Value {
    json!({ "DeliveryStreamName": name, "ExtendedS3DestinationConfiguration": bucket(settings) })
}

#[test]
fn streams_are_listed_by_type_and_in_pages() {
    let world = &mut crate::world();
    for name in ["c", "a", "b"] {
        done(world, CREATE, creation(name, json!({})));
    }
    for (request, names, has_more) in [
        (json!({ "Limit": 2 }), vec!["a", "b"], true),
        (json!({ "Limit": 2, "ExclusiveStartDeliveryStreamName": "a" }), vec!["b", "c"], false),
        (json!({ "DeliveryStreamType": "DirectPut" }), vec!["a", "b", "c"], false),
        (json!({ "DeliveryStreamType": "KinesisStreamAsSource" }), vec![], false),
    ] {
        let page = done(world, "firehose:ListDeliveryStreams", request);
        assert_eq!(page, json!({ "DeliveryStreamNames": names, "HasMoreDeliveryStreams": has_more }));
    }
}

#[test]
fn the_remaining_tags_are_listed_in_pages() {
    let world = &mut stream("S3", bucket(json!({})), &[]);
    let tags = ["a", "b", "c", "d"].map(|key| json!({ "Key": key, "Value": "1" }));
    done(world, "firehose:TagDeliveryStream", named(json!({ "Tags": tags })));
    done(world, "firehose:UntagDeliveryStream", named(json!({ "TagKeys": ["b"] })));
    let request = named(json!({ "ExclusiveStartTagKey": "a", "Limit": 1 }));
    let page = done(world, "firehose:ListTagsForDeliveryStream", request);
    assert_eq!(page, json!({ "Tags": [tags[2]], "HasMoreTags": true }));
}

#[test]
fn an_update_is_merged_into_the_version_that_it_names() {
    let settings = json!({ "Prefix": "in/", "S3BackupMode": "Enabled", "S3BackupConfiguration": bucket(json!({})) });
    let world = &mut stream("ExtendedS3", bucket(settings), &[]);
    let update = named(json!({
        "CurrentDeliveryStreamVersionId": "1", "DestinationId": "destinationId-000000000001",
        "ExtendedS3DestinationUpdate": { "CompressionFormat": "GZIP", "S3BackupUpdate": { "Prefix": "raw/" } },
    }));
    done(world, "firehose:UpdateDestination", update.clone());
    refused(world, "firehose:UpdateDestination", update, "ConcurrentModificationException");

    let response = done(world, "firehose:DescribeDeliveryStream", named(json!({})));
    let description = &response["DeliveryStreamDescription"];
    assert_eq!(description["VersionId"], "2");
    let destination = &description["Destinations"][0]["ExtendedS3DestinationDescription"];
    assert_eq!(destination["Prefix"], "in/");
    assert_eq!(destination["CompressionFormat"], "GZIP");
    assert_eq!(destination["S3BackupDescription"]["Prefix"], "raw/");
    assert_eq!(destination["S3BackupDescription"]["BucketARN"], "arn:aws:s3:::archive");
}

#[test]
fn a_bucket_s_settings_must_follow_the_rules_of_aws() {
    let world = &mut crate::world();
    let hints = |size: u32, time: u32| json!({ "BufferingHints": { "SizeInMBs": size, "IntervalInSeconds": time } });
    for (settings, exception) in [
        (hints(129, 900), VALIDATION),
        (hints(128, 901), VALIDATION),
        (json!({ "FileExtension": "json" }), VALIDATION),
        (json!({ "CustomTimeZone": "Nowhere" }), INVALID),
        (json!({ "S3BackupMode": "Enabled" }), INVALID),
        (json!({ "ProcessingConfiguration": processor("Lambda", "NumberOfRetries", "1") }), INVALID),
        (json!({ "Prefix": "!{timestamp:yyyy}" }), INVALID),
        (json!({ "ErrorOutputPrefix": "!{timestamp:yyyy}" }), INVALID),
        (json!({ "Prefix": "!{firehose:error-output-type}", "ErrorOutputPrefix": "bad/" }), INVALID),
        (json!({ "Prefix": "!{partitionKeyFromQuery:shop}", "ErrorOutputPrefix": "bad/" }), INVALID),
        (json!({ "DynamicPartitioningConfiguration": { "Enabled": true } }), INVALID),
    ] {
        refused(world, CREATE, creation("s", settings), exception);
    }
    done(world, CREATE, creation("s", hints(128, 900)));
    refused(world, CREATE, creation("s", json!({})), "ResourceInUseException");
}

#[test]
fn a_stream_that_cannot_deliver_refuses_records() {
    for settings in [
        json!({ "CompressionFormat": "ZIP" }),
        json!({ "DataFormatConversionConfiguration": { "Enabled": true } }),
        json!({ "ProcessingConfiguration": processor("RecordDeAggregation", "SubRecordType", "JSON") }),
        json!({ "Prefix": "!{timestamp:QQ}/", "ErrorOutputPrefix": "bad/" }),
    ] {
        let world = &mut stream("ExtendedS3", bucket(settings), &[]);
        refused(world, "firehose:PutRecord", record(b"a"), "InvalidArgumentException: Drydock doesn't support");
    }
}

#[test]
fn a_put_says_whether_the_stream_is_encrypted() {
    let world = &mut stream("S3", bucket(json!({})), &[]);
    let encryption = |world: &mut World| done(world, "firehose:PutRecord", record(b"a"))["Encrypted"].take();
    let keyless = json!({ "DeliveryStreamEncryptionConfigurationInput": { "KeyType": "CUSTOMER_MANAGED_CMK" } });
    refused(world, "firehose:StartDeliveryStreamEncryption", named(keyless), INVALID);
    done(world, "firehose:StartDeliveryStreamEncryption", named(json!({})));
    assert_eq!(encryption(world), true);
    done(world, "firehose:StopDeliveryStreamEncryption", named(json!({})));
    assert_eq!(encryption(world), false);
}

#[test]
fn a_batch_has_up_to_five_hundred_records() {
    let world = &mut stream("S3", bucket(json!({})), &[]);
    let batch = |count: usize| named(json!({ "Records": vec![json!({ "Data": "YWJj".repeat(5) }); count] }));
    refused(world, "firehose:PutRecordBatch", batch(501), VALIDATION);
    let response = done(world, "firehose:PutRecordBatch", batch(500));
    assert_eq!(response["FailedPutCount"], 0);
    assert_eq!(response["RequestResponses"].as_array().unwrap().len(), 500);
}

#[test]
fn a_deleted_stream_leaves_no_records_to_its_successor() {
    let world = &mut stream("S3", bucket(json!({})), &["a"]);
    done(world, "firehose:DeleteDeliveryStream", named(json!({})));
    assert_eq!(progress(&world.state, &scope(), "s"), None);
    refused(world, "firehose:PutRecord", record(b"b"), "ResourceNotFoundException");
    done(world, CREATE, creation("s", json!({})));
    assert_eq!(seconds_until_due(world), None);
}

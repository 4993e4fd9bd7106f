//! Records age only while the cluster runs, and none expires unread without a word.

use drydock_kit::shards;
use drydock_world::{World, done};
use serde_json::json;

use super::{DAY_MS, FIRST_SHARD, HOUR_MS, create_stream, keys, problem, problems, read, run_for, set_clock, split};
use crate::callers::arn;
use crate::stream_triggers::{drain, mapped, put};

/// For how long a stream without writes keeps a record: its retention, and the delay of its timer.
const KEPT_MS: u64 = DAY_MS + 60_000;

fn stream(mut world: World) -> World {
    world.now = 100 * DAY_MS;
    create_stream(&mut world, "s", 1);
    put(&mut world, "a");
    world
}

#[test]
fn each_record_keeps_its_remaining_retention_whichever_way_the_clock_is_set() {
    for [first, second] in [[103, 110], [90, 80], [140, 101], [90, 120]] {
        let world = &mut stream(crate::world());
        run_for(world, HOUR_MS);
        set_clock(world, first * DAY_MS);
        put(world, "b");
        set_clock(world, second * DAY_MS);
        for (wait, kept) in [(KEPT_MS - HOUR_MS - 1, "ab"), (1, "b"), (HOUR_MS - 1, "b"), (1, "")] {
            run_for(world, wait);
            assert_eq!(keys(read(world)), kept, "days {first} and {second}");
        }
        assert_eq!(problems(world, "loss"), []);
    }
}

#[test]
fn a_closed_shard_survives_downtime_with_its_true_times() {
    let world = &mut stream(crate::world());
    run_for(world, HOUR_MS);
    split(world);
    let before = read(world);
    set_clock(world, 103 * DAY_MS);
    run_for(world, HOUR_MS);
    assert_eq!(read(world), before);
    let filtered = json!({ "StreamName": "s", "ShardFilter": { "Type": "AT_TRIM_HORIZON" } });
    assert_eq!(done(world, "kinesis:ListShards", filtered)["Shards"][0]["ShardId"], FIRST_SHARD);
    for (wait, count) in [(DAY_MS - HOUR_MS - 1, 3), (60_001, 2)] {
        run_for(world, wait);
        assert_eq!(shards::list(&world.state, &world.scope, &arn("kinesis", "stream/s")).len(), count);
    }
}

#[test]
fn downtime_does_not_count_towards_the_maximum_age_of_a_mapping() {
    let (world, uuid) = &mut mapped("a", json!({ "MaximumRecordAgeInSeconds": 60 }));
    world.now += 1;
    put(world, "b");
    set_clock(world, 3 * DAY_MS);
    world.now += 60_000;
    assert_eq!(drain(world, uuid), ["b"]);
}

#[test]
fn records_that_expire_unread_are_a_fault_for_an_hour_and_a_warning_for_a_week() {
    let (world, uuid) = &mut mapped("a", json!({}));
    drain(world, uuid);
    run_for(world, KEPT_MS);
    assert_eq!(problems(world, "loss"), []);
    put(world, "b");
    drain(world, uuid);
    put(world, "cd");
    world.now += DAY_MS + 1;
    put(world, "e");
    problem(world, "loss", "lost 2 records");
    run_for(world, KEPT_MS);
    set_clock(world, 30 * DAY_MS);
    let words = format!("lost 3 records that expired before delivery to {}", arn("lambda", "function:f"));
    for (wait, is_fault) in [(HOUR_MS - 1, true), (1, false), (7 * DAY_MS - HOUR_MS - 1, false)] {
        world.now += wait;
        assert_eq!(problem(world, "loss", &words).is_fault, is_fault);
    }
    world.now += 1;
    assert_eq!(problems(world, "loss"), []);
}

#[test]
fn a_record_that_firehose_never_delivers_is_a_loss() {
    let world = &mut crate::world();
    done(world, "s3:CreateBucket", json!({ "Bucket": "archive" }));
    let bucket = json!({ "RoleARN": "arn:aws:iam::123456789012:role/r", "BucketARN": "arn:aws:s3:::archive" });
    done(
        world,
        "firehose:CreateDeliveryStream",
        json!({ "DeliveryStreamName": "d", "ExtendedS3DestinationConfiguration": bucket }),
    );
    done(world, "firehose:PutRecord", json!({ "DeliveryStreamName": "d", "Record": { "Data": "AAAA" } }));
    run_for(world, KEPT_MS);
    let loss = problem(world, "loss", "lost 1 record that expired undelivered");
    assert_eq!(loss.resource.unwrap().id, arn("firehose", "deliverystream/d"));
}

#[test]
fn an_instance_refresh_keeps_waiting_for_protected_machines_after_downtime() {
    let world = &mut crate::world();
    world.apply(drydock_state::Command::NewEpoch);
    done(
        world,
        "ec2:CreateLaunchTemplate",
        json!({ "LaunchTemplateName": "plain", "LaunchTemplateData": { "InstanceType": "c5.large" } }),
    );
    let group = json!({
        "AutoScalingGroupName": "pool", "LaunchTemplate": { "LaunchTemplateName": "plain" }, "MinSize": 1, "MaxSize": 2,
        "AvailabilityZones": ["eu-west-1a"], "NewInstancesProtectedFromScaleIn": true,
    });
    done(world, "autoscaling:CreateAutoScalingGroup", group);
    let refresh = json!({ "AutoScalingGroupName": "pool", "Preferences": { "ScaleInProtectedInstances": "Wait" } });
    done(world, "autoscaling:StartInstanceRefresh", refresh);
    set_clock(world, 3 * DAY_MS);
    for (wait, status) in [(HOUR_MS - 1, "InProgress"), (1, "Failed")] {
        run_for(world, wait);
        let described = done(world, "autoscaling:DescribeInstanceRefreshes", json!({ "AutoScalingGroupName": "pool" }));
        assert_eq!(described["InstanceRefreshes"][0]["Status"], status);
    }
}

#[test]
fn each_of_a_hundred_streams_has_its_own_loss_and_a_further_one_replaces_the_oldest() {
    let world = &mut crate::world();
    done(world, "s3:CreateBucket", json!({ "Bucket": "archive" }));
    let bucket = json!({ "RoleARN": "arn:aws:iam::123456789012:role/r", "BucketARN": "arn:aws:s3:::archive" });
    for numbers in [0..1, 1..101] {
        for name in numbers.map(|number| format!("d{number}")) {
            let stream = json!({ "DeliveryStreamName": name, "ExtendedS3DestinationConfiguration": bucket });
            done(world, "firehose:CreateDeliveryStream", stream);
            done(world, "firehose:PutRecord", json!({ "DeliveryStreamName": name, "Record": { "Data": "AAAA" } }));
        }
        run_for(world, KEPT_MS);
    }
    let losses = problems(world, "loss");
    assert_eq!(losses.len(), 100);
    assert!(losses.iter().all(|loss| loss.message.contains("lost 1 record") && !loss.message.contains("/d0 ")));
}

//! The EBS volumes of tasks: their configuration in ECS, their records in EC2, and the removal of kept volumes.

use drydock_kit::Query;
use drydock_model::capacity::Serves;
use drydock_model::ebs::CAPABILITY;
use drydock_model::managed::EBS_REMOVAL;
use drydock_model::status::TaskStatus;
use drydock_proto::ecs::TaskFilesystemType;
use drydock_state::query::agent::assigned_task;
use drydock_state::query::component::{Category, Component, Condition};
use drydock_state::{Command, InstanceKey, TaskKey};
use drydock_world::{World, ask, done, refused, scope, text};
use serde_json::{Value, json};

use crate::agents::{self, hosts, settle};

const ROLE: &str = "arn:aws:iam::123456789012:role/infrastructure";

fn join(world: &mut World, name: &str, machine: &str) -> InstanceKey {
    let attributes = format!("{CAPABILITY} drydock.machine={machine} ecs.availability-zone={}a", scope().region);
    agents::join(world, name, Serves::default(), &attributes)
}

/// A world with the agent `a` and the definition `web`, whose volume `data` is configured at launch.
fn site() -> (World, InstanceKey) {
    let mut world = crate::world();
    let host = join(&mut world, "a", "laptop");
    let mounts = json!([{ "sourceVolume": "data", "containerPath": "/data" }]);
    let definition = json!({
        "family": "web", "volumes": [{ "name": "data", "configuredAtLaunch": true }],
        "containerDefinitions": [{ "name": "app", "image": "app", "memory": 8, "mountPoints": mounts }],
        "tags": [{ "key": "origin", "value": "definition" }, { "key": "team", "value": "definition" }],
    });
    done(&mut world, "ecs:RegisterTaskDefinition", definition);
    (world, host)
}

/// A volume of 10 GiB with further fields. A null removes a field.
fn configurations(fields: Value) -> Value {
    let mut volume = json!({ "roleArn": ROLE, "sizeInGiB": 10 }).as_object().unwrap().clone();
    volume.extend(fields.as_object().unwrap().clone());
    volume.retain(|_, value| !value.is_null());
    json!([{ "name": "data", "managedEBSVolume": volume }])
}

fn request(count: u32, fields: Value) -> Value {
    json!({ "taskDefinition": "web", "count": count, "volumeConfigurations": configurations(fields) })
}

fn kept() -> Value {
    json!({ "terminationPolicy": { "deleteOnTermination": false } })
}

/// Returns the task, and the volume's id as the task's attachment has it.
fn run(world: &mut World, fields: Value) -> (TaskKey, String) {
    let response = done(world, "ecs:RunTask", request(1, fields));
    let details = response["tasks"][0]["attachments"][0]["details"].as_array().unwrap_or_else(|| panic!("{response}"));
    let detail = details.iter().find(|detail| detail["name"] == "volumeId").unwrap();
    (*world.tasks.last().unwrap(), text(detail, "/value"))
}

fn report(world: &mut World, task: TaskKey, status: TaskStatus) {
    let mut report = world.report(task, status);
    // An agent names its own cluster, which isn't the cluster of a managed task.
    report.task.cluster = world.state.task(task).unwrap().instance_key().unwrap().cluster;
    world.apply(Command::ReportStatuses(vec![report]));
}

/// The id of a kept volume whose task has stopped.
fn left_volume(world: &mut World) -> String {
    let (task, id) = run(world, kept());
    report(world, task, TaskStatus::Stopped);
    id
}

fn described_task(world: &mut World, task: TaskKey) -> Value {
    done(world, "ecs:DescribeTasks", json!({ "tasks": [task.to_string()] }))["tasks"][0].take()
}

fn volume(world: &mut World, id: &str) -> Value {
    done(world, "ec2:DescribeVolumes", json!({ "VolumeIds": [id] }))["Volumes"][0].take()
}

fn ids(world: &mut World, request: Value) -> Vec<String> {
    let response = done(world, "ec2:DescribeVolumes", request);
    response["Volumes"].as_array().unwrap().iter().map(|volume| text(volume, "/VolumeId")).collect()
}

fn tags(world: &mut World, id: &str) -> Value {
    let volume = volume(world, id);
    volume["Tags"].as_array().unwrap().iter().map(|tag| (text(tag, "/Key"), tag["Value"].clone())).collect()
}

fn tagged_arns(world: &mut World) -> Vec<String> {
    let request = json!({ "ResourceTypeFilters": ["ec2:volume"] });
    let response = done(world, "resourcegroupstaggingapi:GetResources", request);
    let resources = response["ResourceTagMappingList"].as_array().into_iter().flatten();
    resources.map(|resource| text(resource, "/ResourceARN")).collect()
}

#[track_caller]
fn assert_gone(world: &mut World, id: &str) {
    refused(world, "ec2:DescribeVolumes", json!({ "VolumeIds": [id] }), "InvalidVolume.NotFound");
    assert!(!tagged_arns(world).iter().any(|arn| arn.ends_with(id)));
}

fn components(world: &World) -> Vec<Component> {
    let query = Query::new(&world.state, &world.scope);
    let services = world.state.integrations().into_iter();
    services.flat_map(|service| service.components(&query, Category::Infrastructure)).collect()
}

fn delete(world: &mut World, id: &str) {
    done(world, "ec2:DeleteVolume", json!({ "VolumeId": id }));
    world.run_timers();
}

fn removal_task(world: &World, id: &str) -> TaskKey {
    let mut tasks = world.state.all_tasks().filter(|task| !task.is_stopped());
    tasks.find(|task| task.group.strip_prefix(EBS_REMOVAL) == Some(id)).unwrap().key
}

fn deregister(world: &mut World, host: InstanceKey) {
    done(world, "ecs:DeregisterContainerInstance", json!({ "containerInstance": host.to_string(), "force": true }));
}

#[test]
fn a_volume_exists_for_as_long_as_its_task() {
    let world = &mut site().0;
    let (task, id) = run(world, json!({ "filesystemType": "ext4" }));
    let assigned = assigned_task(&world.state, world.state.task(task).unwrap()).unwrap().ebs_volume.unwrap();
    assert_eq!((&*assigned.name, &assigned.volume_id, assigned.is_kept), ("data", &id, false));
    assert_eq!(assigned.filesystem_type(), TaskFilesystemType::Ext4);

    report(world, task, TaskStatus::Running);
    let running = described_task(world, task);
    assert_eq!(running["attachments"][0]["type"], "AmazonElasticBlockStorage");
    assert_eq!(running["attachments"][0]["status"], "ATTACHED");
    let found = volume(world, &id);
    let fields = ["State", "Size", "VolumeType", "Iops", "Throughput", "Encrypted"].map(|field| &found[field]);
    assert_eq!(json!(fields), json!(["in-use", 10, "gp3", 3000, 125, false]));
    assert_eq!(text(&found, "/AvailabilityZone"), text(&running, "/availabilityZone"));
    assert_eq!(found["Attachments"][0]["AssociatedResource"], running["taskArn"]);
    assert_eq!(tagged_arns(world), [text(&found, "/VolumeArn")]);
    refused(world, "ec2:DeleteVolume", json!({ "VolumeId": id }), "VolumeInUse");

    report(world, task, TaskStatus::Deprovisioning);
    assert_eq!(volume(world, &id)["Attachments"][0]["State"], "detaching");
    // The entries with agents' reports don't name the task's region.
    world.scope.region = "ap-south-1".to_owned();
    report(world, task, TaskStatus::Stopped);
    world.scope = scope();
    assert_eq!(described_task(world, task)["attachments"][0]["status"], "DELETED");
    assert_gone(world, &id);
    refused(world, "ec2:DeleteVolume", json!({ "VolumeId": id }), "InvalidVolume.NotFound");
}

#[test]
fn wrong_configurations_are_refused() {
    let world = &mut site().0;
    let reserved = json!([{ "resourceType": "volume", "tags": [{ "key": "AmazonECSManaged", "value": "no" }] }]);
    for (fields, word) in [
        (json!({ "sizeInGiB": null }), "snapshotId"),
        (json!({ "sizeInGiB": 0 }), "sizeInGiB"),
        (json!({ "volumeType": "st1", "sizeInGiB": 124 }), "sizeInGiB"),
        (json!({ "volumeType": "ssd" }), "volumeType"),
        (json!({ "volumeType": "io1" }), "iops"),
        (json!({ "volumeType": "standard", "iops": 100 }), "iops"),
        (json!({ "iops": 2_999 }), "iops"),
        (json!({ "sizeInGiB": 65_536, "throughput": 2_000, "iops": 80_001 }), "iops"),
        (json!({ "volumeType": "gp2", "throughput": 125 }), "throughput"),
        (json!({ "volumeInitializationRate": 100 }), "snapshotId"),
        (json!({ "filesystemType": "ntfs" }), "filesystemType"),
        (json!({ "roleArn": null }), "roleArn"),
        (json!({ "terminationPolicy": {} }), "deleteOnTermination"),
        (json!({ "tagSpecifications": reserved }), "reserved"),
        (json!({ "tagSpecifications": [{ "resourceType": "volume", "propagateTags": "SERVICE" }] }), "SERVICE"),
    ] {
        let refusal = ask(world, "ecs:RunTask", &request(1, fields.clone())).expect_err(word);
        assert!(refusal.starts_with("InvalidParameterException") && refusal.contains(word), "{fields}: {refusal}");
    }
    let valid = configurations(json!({}))[0].take();
    let misnamed = json!({ "name": "other", "managedEBSVolume": valid["managedEBSVolume"] });
    for list in [json!([]), json!([misnamed]), json!([valid, valid]), json!([{ "name": "data" }])] {
        let mut request = json!({ "taskDefinition": "web", "volumeConfigurations": list });
        refused(world, "ecs:RunTask", request.clone(), "InvalidParameterException");
        request["serviceName"] = json!("web");
        request["desiredCount"] = json!(1);
        refused(world, "ecs:CreateService", request, "InvalidParameterException");
    }
    assert!(world.tasks.is_empty());
}

// rule: 2.3/deploys-volumes, 2.1/volume-ebs-launch
#[test]
fn each_task_of_a_service_gets_a_volume_with_the_newest_configuration() {
    let world = &mut site().0;
    agents::join(world, "old", Serves::default(), "");
    let propagation = json!({ "tagSpecifications": [{ "resourceType": "volume", "propagateTags": "SERVICE" }] });
    let service = json!({
        "serviceName": "web", "taskDefinition": "web", "desiredCount": 2, "enableECSManagedTags": true,
        "tags": [{ "key": "origin", "value": "service" }], "volumeConfigurations": configurations(propagation),
    });
    done(world, "ecs:CreateService", service);
    settle(world);
    assert_eq!(hosts(world), ["a", "a"]);
    let first_ids = ids(world, json!({}));
    assert_eq!(first_ids.len(), 2);
    assert_eq!(tags(world, &first_ids[0])["origin"], "service");
    done(world, "ec2:DeleteTags", json!({ "Resources": [first_ids[0]] }));
    assert_eq!(tags(world, &first_ids[0]), json!({ "aws:ecs:clusterName": "default", "aws:ecs:serviceName": "web" }));

    let larger = configurations(json!({ "sizeInGiB": 20 }));
    done(world, "ecs:UpdateService", json!({ "service": "web", "volumeConfigurations": larger }));
    settle(world);
    let sizes: Vec<Value> = ids(world, json!({})).iter().map(|id| volume(world, id)["Size"].take()).collect();
    assert_eq!(sizes, [20, 20]);
    assert_eq!(agents::service(world)["deployments"][0]["volumeConfigurations"], larger);
    done(world, "ecs:DeleteService", json!({ "service": "web", "force": true }));
    settle(world);
    assert!(ids(world, json!({})).is_empty());
}

#[test]
fn tags_are_propagated_and_can_be_changed() {
    let world = &mut site().0;
    let specification = json!({
        "resourceType": "volume", "propagateTags": "TASK_DEFINITION", "tags": [{ "key": "team", "value": "request" }],
    });
    let (task, id) = run(world, json!({ "tagSpecifications": [specification] }));
    assert_eq!(tags(world, &id)["origin"], "definition");
    done(world, "ec2:CreateTags", json!({ "Resources": [id], "Tags": [{ "Key": "backup", "Value": "daily" }] }));
    done(world, "ec2:DeleteTags", json!({ "Resources": [id], "Tags": [{ "Key": "origin" }] }));
    report(world, task, TaskStatus::Running);
    let arn = described_task(world, task)["taskArn"].take();
    let expected = json!({ "AmazonECSCreated": arn, "AmazonECSManaged": "true", "team": "request", "backup": "daily" });
    assert_eq!(tags(world, &id), expected);
}

#[test]
fn the_key_comes_from_the_request_the_cluster_or_the_account() {
    let world = &mut site().0;
    let key = |world: &mut World, fields: Value| {
        let (_, id) = run(world, fields);
        let found = volume(world, &id);
        assert_eq!(found["Encrypted"], true);
        text(&found, "/KmsKeyId")
    };
    assert_eq!(key(world, json!({ "encrypted": true })), "alias/aws/ebs");
    done(world, "ec2:EnableEbsEncryptionByDefault", json!({}));
    done(world, "ec2:ModifyEbsDefaultKmsKeyId", json!({ "KmsKeyId": "alias/account" }));
    assert_eq!(key(world, json!({ "encrypted": false })), "alias/account");
    let storage = json!({ "managedStorageConfiguration": { "kmsKeyId": "alias/cluster" } });
    done(world, "ecs:UpdateCluster", json!({ "cluster": "default", "configuration": storage }));
    assert_eq!(key(world, json!({})), "alias/cluster");
    assert_eq!(key(world, json!({ "encrypted": true, "kmsKeyId": "alias/request" })), "alias/request");
}

#[test]
fn volumes_are_filtered_and_paged() {
    let world = &mut site().0;
    let left = left_volume(world);
    world.now += 1_500;
    let (_, used) = run(world, json!({ "volumeType": "io2", "iops": 500, "sizeInGiB": null, "snapshotId": "snap-1" }));
    for (name, value, expected) in [
        ("status", "available", &left),
        ("size", "10", &left),
        ("create-time", "1970-01-01T00:16:40.*", &left),
        ("attachment.attach-time", "1970-01-01T00:16:41.500Z", &used),
        ("attachment.status", "attached", &used),
        ("attachment.delete-on-termination", "true", &used),
        ("volume-type", "io?", &used),
        ("snapshot-id", "snap-1", &used),
    ] {
        assert_eq!(
            ids(world, json!({ "Filters": [{ "Name": name, "Values": [value] }] })),
            [expected.as_str()],
            "{name}"
        );
    }
    assert_eq!(ids(world, json!({ "VolumeIds": [left, left] })), [left.as_str()]);

    done(world, "ecs:RunTask", request(5, json!({})));
    let all = ids(world, json!({ "Filters": [{ "Name": "tag:AmazonECSManaged", "Values": ["true"] }] }));
    assert_eq!(all.len(), 7);
    let token = done(world, "ec2:DescribeVolumes", json!({ "MaxResults": 5 }))["NextToken"].take();
    assert_eq!(ids(world, json!({ "MaxResults": 5, "NextToken": token })), all[5..]);
}

#[test]
fn the_volume_of_an_instance_is_in_use() {
    let world = &mut site().0;
    let vpc = done(world, "ec2:CreateVpc", json!({ "CidrBlock": "10.9.0.0/16" }))["Vpc"].take();
    let subnet = done(world, "ec2:CreateSubnet", json!({ "VpcId": vpc["VpcId"], "CidrBlock": "10.9.0.0/24" }));
    let subnet_id = text(&subnet, "/Subnet/SubnetId");
    done(
        world,
        "ec2:RunInstances",
        json!({ "ImageId": "ami-12345678", "MinCount": 1, "MaxCount": 1, "SubnetId": subnet_id }),
    );
    let id = ids(world, json!({})).remove(0);
    let refusal = format!("VolumeInUse: Volume {id} is currently attached to i-");
    refused(world, "ec2:DeleteVolume", json!({ "VolumeId": id }), &refusal);
}

#[test]
fn a_kept_volume_is_listed_until_its_agent_has_removed_the_data() {
    let (mut world, host) = site();
    let world = &mut world;
    let (task, id) = run(world, kept());
    assert!(components(world).is_empty());
    report(world, task, TaskStatus::Stopped);
    assert_eq!(described_task(world, task)["attachments"][0]["status"], "DETACHED");
    assert_eq!(volume(world, &id)["Attachments"], json!([]));
    assert_eq!(components(world)[0].summary, "10 GiB of gp3");
    refused(world, "ec2:DeleteVolume", json!({ "VolumeId": id, "DryRun": true }), "DryRunOperation");
    assert_eq!(world.run_timers(), 0);

    world.apply(Command::InstanceDisconnected(host));
    delete(world, &id);
    assert!(hosts(world).is_empty());
    assert!(components(world)[0].problem.contains("disconnected"));
    world.apply(Command::InstanceConnected(host));
    world.run_timers();
    delete(world, &id);
    assert_eq!(hosts(world), ["a"]);
    assert_eq!(volume(world, &id)["State"], "deleting");
    assert!(world.reimported() == world.state);

    let removal = removal_task(world, &id);
    report(world, removal, TaskStatus::Running);
    world.run_timers();
    assert!(world.state.task(removal).unwrap().is_told_to_stop());
    assert_gone(world, &id);
}

#[test]
fn a_removal_that_keeps_failing_is_reported_and_can_be_repeated() {
    let world = &mut site().0;
    let id = left_volume(world);
    delete(world, &id);
    for _ in 0..5 {
        let removal = removal_task(world, &id);
        report(world, removal, TaskStatus::Stopped);
        world.run_timers();
        assert!(hosts(world).is_empty(), "a retry waits");
        world.now += 60_000;
        world.run_timers();
    }
    assert!(hosts(world).is_empty());
    assert_eq!(volume(world, &id)["State"], "error");
    assert_eq!(components(world)[0].condition, Condition::Failing);
    delete(world, &id);
    assert_eq!(hosts(world), ["a"]);
}

#[test]
fn another_agent_of_the_machine_removes_the_volume_of_a_deregistered_instance() {
    let (mut world, host) = site();
    let world = &mut world;
    let id = left_volume(world);
    let (_, unkept) = run(world, json!({}));
    let neighbour = join(world, "neighbour", "laptop");
    join(world, "stranger", "server");
    deregister(world, host);
    assert_gone(world, &unkept);
    delete(world, &id);
    assert_eq!(hosts(world), ["neighbour"]);

    deregister(world, neighbour);
    world.run_timers();
    world.now += 60_000;
    world.run_timers();
    assert!(hosts(world).is_empty());
    assert_gone(world, &id);
}

#[test]
fn a_region_keeps_a_thousand_volumes() {
    let world = &mut site().0;
    for _ in 0..100 {
        done(world, "ecs:RunTask", request(10, kept()));
    }
    refused(world, "ecs:RunTask", request(1, kept()), "InvalidParameterException: Drydock keeps at most 1000");
    run(world, json!({}));
}

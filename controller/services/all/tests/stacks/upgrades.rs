//! Stack operations that an earlier release has begun, or would have accepted.

use drydock_cloudformation::proto::state::{StackCall, StackRound};
use drydock_kit::{Next, Refusal, SCHEMA_FAIR_STORES, SCHEMA_KEPT_DATA};
use drydock_leader::timers::Timers;
use drydock_world::done;
use prost::Message as _;
use serde_json::{Value, json};

use super::Cloud;

const ROLE: &str = "arn:aws:iam::123456789012:role/app";
const STREAM: &str = "AWS::KinesisFirehose::DeliveryStream";

fn request(type_name: &str, properties: &Value) -> Value {
    let template = json!({ "Resources": { "It": { "Type": type_name, "Properties": properties } } });
    Cloud::request("app", &template.to_string(), &[])
}

/// Runs an operation that must succeed, and returns the stack's events. The calls of `denied` are refused, and `edit` sees each new call.
fn deploy(
    cloud: &mut Cloud,
    operation: &str,
    request: Value,
    denied: &str,
    mut edit: impl FnMut(&mut StackCall),
) -> String {
    let id = cloud.done(operation, request)["StackId"].take();
    let world = &mut cloud.world;
    for _ in 0..1_000 {
        let Some(mut due) = world.next_due(&mut Timers::default(), None) else { break };
        if let Next::Write(write) = &mut due.action
            && write.operation == "/drydock.cloudformation/Round"
        {
            let mut round = StackRound::decode(&*write.request).unwrap();
            round.calls.iter_mut().for_each(&mut edit);
            write.request = round.encode_to_vec();
        }
        let command = if matches!(&due.action, Next::Call { operation, .. } if *operation == denied) {
            let refusal = Refusal { exception: "AccessDeniedException".to_owned(), message: "Denied.".to_owned() };
            due.command(Err(refusal))
        } else {
            world.command_for(&due)
        };
        world.apply(command);
    }
    let status = cloud.settle(&id)["StackStatus"].take();
    let events = cloud.events(&id).join("\n");
    assert!(status == "CREATE_COMPLETE" || status == "UPDATE_COMPLETE", "{events}");
    events
}

fn iceberg(backup_mode: &str) -> Value {
    let destination = json!({
        "RoleARN": ROLE, "CatalogConfiguration": { "CatalogArn": "arn:aws:glue:eu-west-1:123456789012:catalog" },
        "S3Configuration": { "BucketARN": "arn:aws:s3:::lake", "RoleARN": ROLE }, "s3BackupMode": backup_mode,
    });
    request(STREAM, &json!({ "DeliveryStreamName": "lake", "IcebergDestinationConfiguration": destination }))
}

fn destination(cloud: &mut Cloud) -> Value {
    let mut stream = done(&mut cloud.world, "firehose:DescribeDeliveryStream", json!({ "DeliveryStreamName": "lake" }));
    stream["DeliveryStreamDescription"]["Destinations"][0]["IcebergDestinationDescription"].take()
}

#[test]
fn a_respelled_field_reaches_its_service() {
    let mut cloud = Cloud::new();
    deploy(&mut cloud, "CreateStack", iceberg("AllData"), "", |_| {});
    let found = destination(&mut cloud);
    assert!(found["CatalogConfiguration"]["CatalogARN"].is_string() && found["S3BackupMode"] == "AllData", "{found}");
}

#[test]
fn a_destination_is_updated_after_another_leader_has_sent_the_update_in_another_form() {
    let mut cloud = Cloud::new();
    deploy(&mut cloud, "CreateStack", iceberg("AllData"), "", |_| {});
    let mut calls = 0;
    deploy(&mut cloud, "UpdateStack", iceberg("FailedDataOnly"), "", |call| {
        calls += 1;
        // A call's name ends with the digest of its request.
        if calls == 1 {
            call.name.push('0');
        }
    });
    assert_eq!(calls, 2);
    assert_eq!(destination(&mut cloud)["S3BackupMode"], "FailedDataOnly");
}

#[test]
fn dropping_the_task_role_of_an_express_service_succeeds_without_rights_to_task_definitions() {
    const EXPRESS: &str = "AWS::ECS::ExpressGatewayService";
    for (denied, keeps_role, remark) in [
        ("RegisterTaskDefinition", true, "keeps its task role"),
        ("DeregisterTaskDefinition", false, "stays registered"),
    ] {
        let mut cloud = Cloud::new();
        let mut properties = json!({
            "ExecutionRoleArn": ROLE, "InfrastructureRoleArn": ROLE, "TaskRoleArn": ROLE, "PrimaryContainer": { "Image": "web:1" },
            "NetworkConfiguration": { "Subnets": ["subnet-0a1b2c3d", "subnet-1a1b2c3d"] }, "ScalingTarget": { "MinTaskCount": 0 },
        });
        cloud.run("CreateStack", request(EXPRESS, &properties));
        properties.as_object_mut().unwrap().remove("TaskRoleArn");
        properties["PrimaryContainer"]["Image"] = "web:2".into();
        let events = deploy(&mut cloud, "UpdateStack", request(EXPRESS, &properties), denied, |_| {});
        assert!(events.contains(remark), "{events}");
        let arn = cloud.physical_id("app", "It");
        let found = done(&mut cloud.world, "ecs:DescribeExpressGatewayService", json!({ "serviceArn": arn }));
        let configuration = &found["service"]["activeConfigurations"][0];
        assert_eq!(configuration["primaryContainer"]["image"], "web:2");
        assert_eq!(configuration["taskRoleArn"] == ROLE, keeps_role);
    }
}

#[test]
fn a_secondary_source_gets_its_buildspec_from_the_creation() {
    let mut cloud = Cloud::new();
    let properties = json!({
        "Name": "build", "ServiceRole": ROLE, "Artifacts": { "Type": "NO_ARTIFACTS" }, "Source": { "Type": "S3", "Location": "code/a.zip" },
        "Environment": { "Type": "LINUX_CONTAINER", "ComputeType": "BUILD_GENERAL1_SMALL", "Image": "builder" },
        "SecondarySources": [{ "Type": "S3", "Location": "code/b.zip", "SourceIdentifier": "b", "BuildSpec": "b.yml" }],
    });
    deploy(&mut cloud, "CreateStack", request("AWS::CodeBuild::Project", &properties), "UpdateProject", |_| {});
    let found = done(&mut cloud.world, "codebuild:BatchGetProjects", json!({ "names": ["build"] }));
    assert_eq!(found["projects"][0]["secondarySources"][0]["buildspec"], "b.yml");
}

#[test]
fn a_file_system_keeps_an_unused_throughput_only_in_entries_of_earlier_schemas() {
    for (schema, is_kept) in [(SCHEMA_KEPT_DATA, true), (SCHEMA_FAIR_STORES, false)] {
        let world = &mut crate::world().at_schema(schema);
        let request =
            json!({ "CreationToken": "a", "ThroughputMode": "provisioned", "ProvisionedThroughputInMibps": 8 });
        let id = done(world, "efs:CreateFileSystem", request)["FileSystemId"].take();
        for (mode, expected) in [("provisioned", true), ("elastic", is_kept)] {
            let found = done(world, "efs:UpdateFileSystem", json!({ "FileSystemId": id, "ThroughputMode": mode }));
            assert_eq!(found["ProvisionedThroughputInMibps"].is_number(), expected, "{schema} {mode}");
        }
    }
}

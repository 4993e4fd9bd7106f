//! Services that speak REST JSON and REST XML, by clients that know nothing of Drydock: boto3, and Terraform, which finds nothing to
//! change of what it has made.
#![allow(clippy::unwrap_used, clippy::expect_used, missing_docs)]

use crate::support::Cluster;
use crate::support::clients::{client, run, says, terraform};

/// What somebody does with zones, file systems and schedules.
const WORK: &str = r#"
import boto3
from botocore.exceptions import ClientError

def refused(code, status, call, **arguments):
    try:
        call(**arguments)
    except ClientError as error:
        found = error.response
        assert (found["Error"]["Code"], found["ResponseMetadata"]["HTTPStatusCode"]) == (code, status), found
        assert found["Error"]["Message"], found
        return found
    raise AssertionError(code)

dns = boto3.client("route53")
made = dns.create_hosted_zone(Name="Shop.test", CallerReference="1", HostedZoneConfig={"Comment": "a <b> & c"})
zone = made["HostedZone"]["Id"]
assert made["Location"].endswith(zone) and made["ResponseMetadata"]["HTTPStatusCode"] == 201, made
assert made["HostedZone"]["Config"] == {"Comment": "a <b> & c", "PrivateZone": False}, made
found = dns.get_hosted_zone(Id=zone)
assert found["HostedZone"] == made["HostedZone"] and len(found["DelegationSet"]["NameServers"]) == 4, found
assert dns.get_change(Id=made["ChangeInfo"]["Id"])["ChangeInfo"]["Status"] == "INSYNC"
record = {"Name": "*.Shop.test", "Type": "A", "TTL": 60, "ResourceRecords": [{"Value": "10.0.0.1"}, {"Value": "10.0.0.2"}]}
alias = {"Name": "www.shop.test.", "Type": "A",
         "AliasTarget": {"HostedZoneId": "Z1", "DNSName": "lb.test.", "EvaluateTargetHealth": True}}
def change(action, *sets):
    changes = [{"Action": action, "ResourceRecordSet": one} for one in sets]
    return dns.change_resource_record_sets(HostedZoneId=zone, ChangeBatch={"Changes": changes})
change("CREATE", record, alias)
sets = dns.list_resource_record_sets(HostedZoneId=zone)["ResourceRecordSets"]
assert [(one["Name"], one["Type"]) for one in sets] == [
    ("shop.test.", "NS"), ("shop.test.", "SOA"), ("\\052.shop.test.", "A"), ("www.shop.test.", "A")], sets
assert sets[2]["ResourceRecords"] == record["ResourceRecords"] and sets[3] == alias, sets
try:
    change("CREATE", {**record, "Name": "new.shop.test"}, alias)
    raise AssertionError("it is there already")
except ClientError as error:
    assert error.response["Error"]["Code"] == "InvalidChangeBatch", error.response
assert len(dns.list_resource_record_sets(HostedZoneId=zone)["ResourceRecordSets"]) == 4, "all or none"
page = dns.list_resource_record_sets(HostedZoneId=zone, MaxItems="1", StartRecordName="www.shop.test", StartRecordType="A")
assert [one["Name"] for one in page["ResourceRecordSets"]] == ["www.shop.test."] and not page["IsTruncated"], page
name = zone.split("/")[-1]
dns.change_tags_for_resource(ResourceType="hostedzone", ResourceId=name, AddTags=[{"Key": "a", "Value": "b"}, {"Key": "c", "Value": ""}])
dns.change_tags_for_resource(ResourceType="hostedzone", ResourceId=name, RemoveTagKeys=["c"])
tags = dns.list_tags_for_resource(ResourceType="hostedzone", ResourceId=name)["ResourceTagSet"]
assert tags == {"ResourceType": "hostedzone", "ResourceId": name, "Tags": [{"Key": "a", "Value": "b"}]}, tags
refused("HostedZoneNotEmpty", 400, dns.delete_hosted_zone, Id=zone)
change("DELETE", record, alias)
dns.delete_hosted_zone(Id=zone)
refused("NoSuchHostedZone", 404, dns.get_hosted_zone, Id=zone)

efs = boto3.client("efs")
files = efs.create_file_system(CreationToken="t", Encrypted=True, Tags=[{"Key": "Name", "Value": "f"}])
id = files["FileSystemId"]
assert files["ResponseMetadata"]["HTTPStatusCode"] == 201 and files["CreationTime"].year > 2000, files
assert (files["LifeCycleState"], files["Tags"]) == ("available", [{"Key": "Name", "Value": "f"}]), files
refused("FileSystemAlreadyExists", 409, efs.create_file_system, CreationToken="t")
policies = [{"TransitionToIA": "AFTER_30_DAYS"}]
assert efs.put_lifecycle_configuration(FileSystemId=id, LifecyclePolicies=policies)["LifecyclePolicies"] == policies
assert efs.describe_lifecycle_configuration(FileSystemId=id)["LifecyclePolicies"] == policies
point = efs.create_access_point(ClientToken="c", FileSystemId=id, PosixUser={"Uid": 1000, "Gid": 1000})
assert efs.describe_access_points(FileSystemId=id)["AccessPoints"][0]["PosixUser"] == {"Uid": 1000, "Gid": 1000}
efs.tag_resource(ResourceId=id, Tags=[{"Key": "a", "Value": "b"}])
efs.untag_resource(ResourceId=id, TagKeys=["Name"])
for name in (id, files["FileSystemArn"]):
    assert efs.list_tags_for_resource(ResourceId=name)["Tags"] == [{"Key": "a", "Value": "b"}]
efs.delete_access_point(AccessPointId=point["AccessPointId"])
efs.delete_file_system(FileSystemId=id)
missing = refused("FileSystemNotFound", 404, efs.describe_file_systems, FileSystemId=id)
assert missing["ErrorCode"] == "FileSystemNotFound", missing

schedules = boto3.client("scheduler")
schedules.create_schedule_group(Name="jobs")
target = {"Arn": "arn:aws:ecs:us-east-1:000000000000:cluster/a", "RoleArn": "arn:aws:iam::000000000000:role/r",
          "EcsParameters": {"TaskDefinitionArn": "arn:aws:ecs:us-east-1:000000000000:task-definition/a", "TaskCount": 2}}
schedule = {"Name": "nightly", "GroupName": "jobs", "ScheduleExpression": "cron(0 3 * * ? *)", "FlexibleTimeWindow": {"Mode": "OFF"},
            "Target": target}
schedules.create_schedule(**schedule, Description="x")
refused("ConflictException", 409, schedules.create_schedule, **schedule)
refused("ResourceNotFoundException", 404, schedules.create_schedule, **{**schedule, "GroupName": "none"})
refused("ValidationException", 400, schedules.create_schedule, **{**schedule, "Name": "b", "State": "SOMETIMES"})
schedules.update_schedule(**schedule, State="DISABLED")
found = schedules.get_schedule(Name="nightly", GroupName="jobs")
assert found["State"] == "DISABLED" and "Description" not in found and found["CreationDate"].year > 2000, found
assert found["Target"]["EcsParameters"]["TaskCount"] == 2, found
assert [one["Name"] for one in schedules.list_schedules(GroupName="jobs")["Schedules"]] == ["nightly"]
assert schedules.list_schedules(GroupName="default")["Schedules"] == []
schedules.delete_schedule(Name="nightly", GroupName="jobs")
schedules.delete_schedule_group(Name="jobs")
refused("ResourceNotFoundException", 404, schedules.get_schedule_group, Name="jobs")
assert schedules.get_schedule_group(Name="default")["State"] == "ACTIVE"
refused("UnknownOperationException", 400, boto3.client("efs").describe_account_preferences)
print("all is well")
"#;

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
#[ignore = "needs boto3"]
async fn boto3_reads_back_what_it_made() {
    let cluster = Cluster::start(1).await;
    let mut python = client("python3", &format!("http://{}", cluster.members[0].aws), cluster.folder.path());
    python.args(["-c", WORK]);
    assert_eq!(says(python).await, "all is well\n");
    cluster.stop().await;
}

const STACK: &str = r#"
terraform {
  required_providers {
    aws = { source = "hashicorp/aws" }
  }
}
provider "aws" {}

resource "aws_route53_zone" "shop" {
  name    = "shop.test"
  comment = "The shop's"
  tags    = { team = "blue" }
}
resource "aws_route53_record" "www" {
  zone_id = aws_route53_zone.shop.zone_id
  name    = "www.shop.test"
  type    = "CNAME"
  ttl     = 300
  records = ["lb.shop.test"]
}
resource "aws_vpc" "own" { cidr_block = "10.7.0.0/16" }
resource "aws_subnet" "own" {
  vpc_id     = aws_vpc.own.id
  cidr_block = "10.7.1.0/24"
}
resource "aws_efs_file_system" "data" {
  creation_token = "data"
  encrypted      = true
  tags           = { Name = "data" }
  lifecycle_policy { transition_to_ia = "AFTER_30_DAYS" }
}
resource "aws_efs_mount_target" "data" {
  file_system_id = aws_efs_file_system.data.id
  subnet_id      = aws_subnet.own.id
}
resource "aws_efs_access_point" "data" {
  file_system_id = aws_efs_file_system.data.id
  posix_user {
    uid = 1000
    gid = 1000
  }
}
resource "aws_scheduler_schedule_group" "jobs" { name = "jobs" }
resource "aws_scheduler_schedule" "nightly" {
  name                = "nightly"
  group_name          = aws_scheduler_schedule_group.jobs.name
  schedule_expression = "rate(1 day)"
  flexible_time_window { mode = "OFF" }
  target {
    arn      = "arn:aws:ecs:us-east-1:000000000000:cluster/default"
    role_arn = "arn:aws:iam::000000000000:role/scheduler"
    ecs_parameters { task_definition_arn = "arn:aws:ecs:us-east-1:000000000000:task-definition/job" }
  }
}
"#;

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
#[ignore = "full; needs terraform"]
async fn terraform_finds_nothing_to_change() {
    let cluster = Cluster::start(1).await;
    let terraform = terraform(&cluster, STACK);
    says(terraform(&["init", "-no-color"])).await;
    says(terraform(&["apply", "-auto-approve", "-no-color"])).await;
    let plan = run(terraform(&["plan", "-detailed-exitcode", "-no-color"])).await;
    assert_eq!(plan.status.code(), Some(0), "{}", String::from_utf8_lossy(&plan.stdout));
    says(terraform(&["destroy", "-auto-approve", "-no-color"])).await;
    drop(terraform);
    cluster.stop().await;
}

//! EC2's and IAM's part of the AWS port, by AWS's own clients: the AWS CLI, boto3 and Terraform's data sources.
#![allow(clippy::unwrap_used, clippy::expect_used, missing_docs)]

use drydock_proto::control::{Names, PutNamesRequest, Subnet};
use serde_json::{Value, json};

use crate::support::clients::{client, run, says, terraform};
use crate::support::{Cluster, eventually};

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
#[ignore = "full; needs aws"]
async fn the_aws_cli_finds_the_network_and_is_refused_in_aws_s_words() {
    let cluster = Cluster::start(1).await;
    let endpoint = format!("http://{}", cluster.members[0].aws);
    let aws = |arguments: &str| {
        let mut command = client("aws", &endpoint, cluster.folder.path());
        command.args(["--output", "json"]).args(arguments.split_ascii_whitespace());
        command
    };
    let found = async |arguments: &str| serde_json::from_str::<Value>(&says(aws(arguments)).await).unwrap();
    let vpcs = found("ec2 describe-vpcs --filters Name=is-default,Values=true").await;
    let vpc = vpcs["Vpcs"][0]["VpcId"].as_str().unwrap().to_owned();
    assert_eq!(vpcs["Vpcs"][0]["CidrBlock"], "172.31.0.0/16", "{vpcs}");
    let subnets = format!("ec2 describe-subnets --filters Name=vpc-id,Values={vpc} Name=availability-zone,Values=*1b");
    let subnets = found(&subnets).await;
    let subnet = &subnets["Subnets"][0];
    assert_eq!((&subnet["CidrBlock"], &subnet["DefaultForAz"]), (&json!("172.31.16.0/20"), &json!(true)), "{subnets}");
    assert_eq!(
        (&subnet["AvailabilityZoneId"], &subnet["AvailableIpAddressCount"]),
        (&json!("use1-az2"), &json!(4_091))
    );
    let groups = found("ec2 describe-security-groups --group-names default").await;
    assert_eq!(groups["SecurityGroups"][0]["VpcId"], *vpc, "{groups}");
    let none = found("ec2 describe-subnets --filters Name=tag:Name,Values=*").await;
    assert_eq!(none, json!({ "Subnets": [] }));
    let first_creation = run(aws("iam create-service-linked-role --aws-service-name ecs.amazonaws.com")).await;
    assert!(first_creation.status.success(), "{first_creation:?}");
    for (arguments, code, text) in [
        ("ec2 describe-vpcs --vpc-ids vpc-1", "InvalidVpcID.NotFound", "The vpc ID 'vpc-1' does not exist"),
        (
            "ec2 describe-subnets --subnet-ids subnet-1",
            "InvalidSubnetID.NotFound",
            "The subnet ID 'subnet-1' does not exist",
        ),
        (
            "ec2 describe-security-groups --group-ids sg-1",
            "InvalidGroup.NotFound",
            "The security group 'sg-1' does not exist",
        ),
        (
            "ec2 describe-subnets --filters Name=colour,Values=red",
            "InvalidParameterValue",
            "The filter 'colour' is invalid",
        ),
        ("ec2 describe-vpcs --dry-run", "DryRunOperation", "Request would have succeeded"),
        ("ec2 describe-snapshots", "UnsupportedOperation", "Drydock implements only part of EC2."),
        (
            "iam create-service-linked-role --aws-service-name ecs.amazonaws.com",
            "InvalidInput",
            "Service role name AWSServiceRoleForECS has been taken in this account, please try a different suffix.",
        ),
    ] {
        let ran = run(aws(arguments)).await;
        let said = String::from_utf8_lossy(&ran.stderr).into_owned();
        assert!(!ran.status.success() && said.contains(&format!("({code})")) && said.contains(text), "{said}");
    }
    cluster.stop().await;
}

/// Nine subnets that somebody described, beside the VPC's own three.
async fn described() -> Cluster {
    let cluster = Cluster::start(1).await;
    let subnet = |at| Subnet {
        id: format!("subnet-{at}"),
        availability_zone: "us-east-1a".to_owned(),
        cidr: Some(format!("10.0.{at}.0/24")),
    };
    let names = Names { subnets: (0..9).map(subnet).collect(), ..Names::default() };
    let put = || async {
        let request = PutNamesRequest { names: Some(names.clone()) };
        cluster.members[0].control().put_names(request).await.ok()
    };
    eventually("names are described", put).await;
    cluster
}

const PAGES: &str = r#"
import boto3
ec2 = boto3.client("ec2")
pages = list(ec2.get_paginator("describe_subnets").paginate(PaginationConfig={"PageSize": 5}))
ids = [subnet["SubnetId"] for page in pages for subnet in page["Subnets"]]
assert len(pages) == 3 and len(ids) == len(set(ids)) == 12, (len(pages), ids)
zones = [zone["ZoneName"] for zone in ec2.describe_availability_zones()["AvailabilityZones"]]
assert zones == ["us-east-1a", "us-east-1b", "us-east-1c", "us-east-1d", "us-east-1e", "us-east-1f"], zones
"#;

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
#[ignore = "needs boto3"]
async fn boto3_reads_page_by_page() {
    let cluster = described().await;
    let mut command = client("python3", &format!("http://{}", cluster.members[0].aws), cluster.folder.path());
    command.args(["-c", PAGES]);
    says(command).await;
    cluster.stop().await;
}

const DATA: &str = r#"
terraform {
  required_providers {
    aws = { source = "hashicorp/aws" }
  }
}
provider "aws" { skip_metadata_api_check = true }
data "aws_vpc" "default" { default = true }
data "aws_subnets" "all" {
  filter {
    name   = "vpc-id"
    values = [data.aws_vpc.default.id]
  }
}
data "aws_subnet" "first" { id = "subnet-0" }
data "aws_security_group" "default" {
  vpc_id = data.aws_subnet.first.vpc_id
  name   = "default"
}
data "aws_availability_zones" "here" { state = "available" }
output "found" {
  value = {
    range   = data.aws_vpc.default.cidr_block
    subnets = length(data.aws_subnets.all.ids)
    first   = data.aws_subnet.first.cidr_block
    group   = substr(data.aws_security_group.default.id, 0, 3)
    zones   = data.aws_availability_zones.here.names
  }
}
"#;

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
#[ignore = "needs terraform"]
async fn terraform_reads_its_data_sources() {
    let cluster = described().await;
    let terraform = terraform(&cluster, DATA);
    says(terraform(&["init", "-input=false", "-no-color"])).await;
    says(terraform(&["apply", "-auto-approve", "-input=false", "-no-color"])).await;
    let found: Value = serde_json::from_str(&says(terraform(&["output", "-json", "found"])).await).unwrap();
    let expected = json!({
        "range": "172.31.0.0/16", "subnets": 12, "first": "10.0.0.0/24", "group": "sg-",
        "zones": ["us-east-1a", "us-east-1b", "us-east-1c", "us-east-1d", "us-east-1e", "us-east-1f"],
    });
    assert_eq!(found, expected);
    cluster.stop().await;
}

/// A second plan is empty, and nothing is left in the end but what was there before.
#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
#[ignore = "full; needs terraform"]
async fn terraform_s_network_stays_as_it_is_and_goes() {
    apply_plan_and_destroy(include_str!("network.tf")).await;
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
#[ignore = "full; needs terraform"]
async fn terraform_plans_no_change_of_connections_and_zones() {
    apply_plan_and_destroy(include_str!("connections.tf")).await;
}

async fn apply_plan_and_destroy(stack: &'static str) {
    // The private keys of certificates are stored as secrets.
    let folder = tempfile::tempdir().unwrap();
    let key = folder.path().join("secrets.key");
    drydock_controller::config::make_secrets_key(&key).unwrap();
    let cluster = Cluster::start_with(1, |config| config.secrets_key = Some(key.clone())).await;
    let terraform = terraform(&cluster, stack);
    says(terraform(&["init", "-input=false", "-no-color"])).await;
    says(terraform(&["apply", "-auto-approve", "-input=false", "-no-color"])).await;
    // Its exit code is 2 where anything would change.
    says(terraform(&["plan", "-detailed-exitcode", "-input=false", "-no-color"])).await;
    says(terraform(&["destroy", "-auto-approve", "-input=false", "-no-color"])).await;
    cluster.stop().await;
}

const ROLES: &str = r#"
terraform {
  required_providers {
    aws = { source = "hashicorp/aws" }
  }
}
provider "aws" { skip_metadata_api_check = true }
data "aws_iam_policy_document" "trust" {
  statement {
    actions = ["sts:AssumeRole"]
    principals {
      type        = "Service"
      identifiers = ["ecs-tasks.amazonaws.com"]
    }
  }
}
resource "aws_iam_role" "task" {
  name               = "task"
  path               = "/web/"
  assume_role_policy = data.aws_iam_policy_document.trust.json
  tags               = { Team = "a b" }
}
resource "aws_iam_role_policy_attachment" "execution" {
  role       = aws_iam_role.task.name
  policy_arn = "arn:aws:iam::aws:policy/service-role/AmazonECSTaskExecutionRolePolicy"
}
resource "aws_iam_role_policy" "queue" {
  role   = aws_iam_role.task.id
  policy = jsonencode({ Version = "2012-10-17", Statement = [{ Effect = "Allow", Action = "sqs:*", Resource = "*" }] })
}
resource "aws_iam_policy" "secrets" {
  name   = "secrets"
  policy = jsonencode({ Version = "2012-10-17", Statement = [{ Effect = "Allow", Action = "ssm:*", Resource = "*" }] })
}
resource "aws_iam_role_policy_attachment" "secrets" {
  role       = aws_iam_role.task.name
  policy_arn = aws_iam_policy.secrets.arn
}
"#;

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
#[ignore = "full; needs terraform"]
async fn terraform_s_roles_stay_as_they_are_and_go() {
    let cluster = Cluster::start(1).await;
    let terraform = terraform(&cluster, ROLES);
    says(terraform(&["init", "-input=false", "-no-color"])).await;
    says(terraform(&["apply", "-auto-approve", "-input=false", "-no-color"])).await;
    // Its exit code is 2 where anything would change.
    says(terraform(&["plan", "-detailed-exitcode", "-input=false", "-no-color"])).await;
    says(terraform(&["destroy", "-auto-approve", "-input=false", "-no-color"])).await;
    cluster.stop().await;
}

const TAGGED: &str = r#"
import boto3
ecs, tagging = boto3.client("ecs"), boto3.client("resourcegroupstaggingapi")
for name in "ab":
    ecs.create_cluster(clusterName=name, tags=[{"key": "team", "value": name}])
pages = tagging.get_paginator("get_resources").paginate(TagFilters=[{"Key": "team"}], ResourcesPerPage=1)
found = [one["ResourceARN"].split("/")[-1] for page in pages for one in page["ResourceTagMappingList"]]
assert found == ["a", "b"], found
assert tagging.get_tag_values(Key="team")["TagValues"] == ["a", "b"]
try:
    tagging.get_resources(TagFilters=[{"Values": ["a"]}])
except tagging.exceptions.InvalidParameterException as refused:
    assert "Key is missing" in str(refused), refused
else:
    raise AssertionError("a filter without a key was taken")
"#;

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
#[ignore = "needs boto3"]
async fn boto3_finds_resources_by_their_tags() {
    let cluster = Cluster::start(1).await;
    let mut command = client("python3", &format!("http://{}", cluster.members[0].aws), cluster.folder.path());
    command.args(["-c", TAGGED]);
    says(command).await;
    cluster.stop().await;
}

//! Elastic Load Balancing's part of the AWS port, by AWS's own clients: boto3 over all operations, the AWS CLI, Terraform.
#![allow(clippy::unwrap_used, missing_docs)]

use drydock_controller::config::make_secrets_key;

use crate::support::Cluster;
use crate::support::clients::{client, run, says, terraform};

/// Calls every operation that boto3 has and Drydock, too, and holds what comes back against what was sent.
const OPERATIONS: &str = include_str!("elb/operations.py");

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
#[ignore = "needs boto3"]
async fn boto3_reaches_every_operation() {
    let folder = tempfile::tempdir().unwrap();
    let key = folder.path().join("key");
    make_secrets_key(&key).unwrap();
    // HTTPS needs certificates, whose authority is kept encrypted.
    let cluster = Cluster::start_with(1, |config| config.secrets_key = Some(key.clone())).await;
    let names = drydock_services::ALL.rpcs().filter(|rpc| rpc.package == "elasticloadbalancingv2").map(|rpc| rpc.name);
    let mut command = client("python3", &format!("http://{}", cluster.members[0].aws), cluster.folder.path());
    command.args(["-c", OPERATIONS]).args(names);
    says(command).await;
    cluster.stop().await;
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
#[ignore = "needs aws"]
async fn refusals_have_aws_s_codes() {
    let cluster = Cluster::start(1).await;
    let endpoint = format!("http://{}", cluster.members[0].aws);
    for (arguments, code, text) in [
        ("elbv2 describe-load-balancers --names web", "LoadBalancerNotFound", "Load balancers '[web]' not found"),
        (
            "elbv2 create-target-group --name web --protocol http --port 80",
            "ValidationError",
            "Value 'http' at 'protocol' failed to satisfy constraint: Member must satisfy enum value set: [HTTP, HTTPS,",
        ),
        (
            "elbv2 get-trust-store-ca-certificates-bundle --trust-store-arn x",
            "InvalidAction",
            "Drydock implements only part of Elastic Load Balancing.",
        ),
        ("elb describe-load-balancers", "InvalidAction", "There are no Classic Load Balancers here."),
    ] {
        let mut command = client("aws", &endpoint, cluster.folder.path());
        command.args(arguments.split_ascii_whitespace());
        let said = String::from_utf8_lossy(&run(command).await.stderr).into_owned();
        assert!(said.contains(&format!("({code})")) && said.contains(text), "{arguments}: {said}");
    }
    cluster.stop().await;
}

const RESOURCES: &str = r##"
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
resource "aws_lb" "web" {
  name         = "web"
  subnets      = data.aws_subnets.all.ids
  idle_timeout = 120
  tags         = { Team = "web" }
}
resource "aws_lb" "flat" {
  name               = "flat"
  load_balancer_type = "network"
  subnets            = data.aws_subnets.all.ids
}
resource "aws_lb_target_group" "web" {
  for_each             = toset(["blue", "green"])
  name                 = each.key
  port                 = 80
  protocol             = "HTTP"
  target_type          = "ip"
  vpc_id               = data.aws_vpc.default.id
  deregistration_delay = 5
  health_check {
    path    = "/up"
    matcher = "200-299"
  }
}
resource "aws_lb_target_group" "flat" {
  name        = "flat"
  port        = 5432
  protocol    = "TCP"
  target_type = "ip"
  vpc_id      = data.aws_vpc.default.id
}
resource "aws_lb_target_group_attachment" "flat" {
  target_group_arn  = aws_lb_target_group.flat.arn
  target_id         = "10.1.2.3"
  availability_zone = "all"
}
resource "aws_lb_listener" "web" {
  load_balancer_arn = aws_lb.web.arn
  port              = 80
  default_action {
    type = "forward"
    forward {
      target_group {
        arn    = aws_lb_target_group.web["blue"].arn
        weight = 100
      }
      target_group {
        arn    = aws_lb_target_group.web["green"].arn
        weight = 0
      }
    }
  }
}
resource "aws_lb_listener" "flat" {
  load_balancer_arn = aws_lb.flat.arn
  port              = 5432
  protocol          = "TCP"
  default_action {
    type             = "forward"
    target_group_arn = aws_lb_target_group.flat.arn
  }
}
resource "aws_lb_listener_rule" "login" {
  listener_arn = aws_lb_listener.web.arn
  priority     = 10
  action {
    type = "redirect"
    redirect {
      path        = "/#{path}/"
      status_code = "HTTP_302"
    }
  }
  condition {
    path_pattern { values = ["/login"] }
  }
  condition {
    http_header {
      http_header_name = "X-Old"
      values           = ["*"]
    }
  }
}
resource "aws_lb_listener_rule" "gone" {
  listener_arn = aws_lb_listener.web.arn
  action {
    type = "fixed-response"
    fixed_response {
      content_type = "text/plain"
      message_body = "gone"
      status_code  = "410"
    }
  }
  condition {
    host_header { values = ["old.example.com"] }
  }
  depends_on = [aws_lb_listener_rule.login]
}
"##;

/// The provider waits a minute after each load balancer, whatever it is answered.
#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
#[ignore = "full; needs terraform"]
async fn terraform_finds_nothing_to_change_and_leaves_nothing() {
    let cluster = Cluster::start(1).await;
    let terraform = terraform(&cluster, RESOURCES);
    says(terraform(&["init", "-input=false", "-no-color"])).await;
    says(terraform(&["apply", "-auto-approve", "-input=false", "-no-color"])).await;
    // Its exit code is 2 where anything would change.
    says(terraform(&["plan", "-detailed-exitcode", "-input=false", "-no-color"])).await;
    says(terraform(&["destroy", "-auto-approve", "-input=false", "-no-color"])).await;
    cluster.stop().await;
}

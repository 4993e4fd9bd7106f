//! A Terraform stack that is one part of an account, under `drydock dev` and `drydock check PATH`.

mod secrets;

use std::fs;
use std::path::{Path, PathBuf};
use std::process::Command;

use anyhow::{Result, ensure};
use drydock_tests::aws_clients::provider_mirror;
use drydock_tests::cluster::{Cluster, Options};
use drydock_tests::process::Run;
use serde_json::Value;

/// It has a lookup of each kind, a literal id, an outside secret and a type that Drydock lacks.
const APPLICATION: &str = r#"
variable "image" {}
data "aws_vpc" "main" { tags = { Name = "shared" } }
data "aws_subnets" "private" { tags = { Tier = "private" } }
data "aws_ssm_parameter" "settings" { name = "/shared/settings" }
data "aws_cognito_user_pools" "staff" { name = "staff" }
resource "aws_cognito_user_pool" "users" { name = "users" }
resource "aws_security_group" "web" {
  vpc_id = "vpc-0123456789abcdef0"
  egress {
    protocol    = "-1"
    from_port   = 0
    to_port     = 0
    cidr_blocks = ["0.0.0.0/0"]
  }
}
resource "aws_ecs_task_definition" "web" {
  family                   = "web"
  network_mode             = "awsvpc"
  requires_compatibilities = ["FARGATE"]
  cpu                      = 256
  memory                   = 512
  execution_role_arn       = "arn:aws:iam::000000000000:role/execution"
  container_definitions = jsonencode([{
    name    = "web"
    image   = var.image
    secrets = [{ name = "TOKEN", valueFrom = "/shared/token" }]
    environment = [
      { name = "POOL", value = aws_cognito_user_pool.users.id },
      { name = "STAFF", value = data.aws_cognito_user_pools.staff.ids[0] },
      { name = "HOST", value = jsondecode(data.aws_ssm_parameter.settings.value).host },
      { name = "RANGE", value = data.aws_vpc.main.cidr_block },
    ]
  }])
}
resource "aws_ecs_service" "web" {
  name            = "web"
  cluster         = "shared"
  task_definition = aws_ecs_task_definition.web.arn
  launch_type     = "FARGATE"
  desired_count   = 1
  network_configuration {
    subnets         = data.aws_subnets.private.ids
    security_groups = [aws_security_group.web.id]
  }
}
"#;
/// Fargate has no such size.
const MISTAKE: &str = r#"
resource "aws_ecs_task_definition" "job" {
  family                   = "job"
  network_mode             = "awsvpc"
  requires_compatibilities = ["FARGATE"]
  cpu                      = 256
  memory                   = 8192
  container_definitions    = jsonencode([{ name = "job", image = var.image }])
}
"#;
/// None of this works in an empty account: a pipeline registers the task definition, a file that isn't committed sets the name, and the
/// parameter expects a tag.
const GROWN: &str = r#"
variable "bucket" { default = "" }
data "aws_iam_roles" "admins" { name_regex = "Admin.*" }
data "aws_subnets" "all" {}
resource "aws_ssm_parameter" "admin" {
  name  = "/admin"
  type  = "String"
  value = "${one(data.aws_iam_roles.admins.arns)} ${data.aws_subnets.all.ids[20]} ${regex("^.+$", var.bucket)}"
}
resource "aws_ecs_service" "web" {
  name            = "web"
  cluster         = "shared"
  task_definition = "web:17"
  launch_type     = "FARGATE"
  desired_count   = 1
  network_configuration { subnets = data.aws_subnets.all.ids }
}
"#;
/// The provider itself refuses the first mistake, and ECS the second. Neither may hide the third.
const THREE_MISTAKES: &str = r#"
resource "aws_cloudwatch_log_group" "web" {
  name              = "web"
  retention_in_days = 10
}
resource "aws_ecs_service" "web" {
  name             = "web"
  task_definition  = aws_ecs_task_definition.web.arn
  platform_version = "1.5.0"
  launch_type      = "FARGATE"
  network_configuration { subnets = ["subnet-0123456789abcdef0"] }
}
resource "aws_iam_role" "web" {
  assume_role_policy = jsonencode({
    Statement = [{ Effect = "Allow", Action = "sts:AssumeRole", Principal = { Service = "ec2.amazonaws.com" } }]
  })
}
resource "aws_ecs_task_definition" "web" {
  family                   = "web"
  network_mode             = "awsvpc"
  requires_compatibilities = ["FARGATE"]
  cpu                      = 256
  memory                   = 512
  task_role_arn            = aws_iam_role.web.arn
  container_definitions    = jsonencode([{ name = "web", image = "nginx" }])
}
"#;
/// The provider waits 25 seconds for a queue and a minute for a load balancer, unless it skips its delays.
const SLOW_RESOURCES: &str = r#"
data "aws_subnets" "all" {}
resource "aws_sqs_queue" "jobs" {}
resource "aws_lb" "web" { subnets = data.aws_subnets.all.ids }
"#;

/// A project's folder, with a home folder beside it.
pub(super) struct Project {
    home: PathBuf,
    pub(super) folder: PathBuf,
    path: String,
}

impl Project {
    fn new(parent: &Path, mirror: &Path, stack: &str) -> Result<Self> {
        let project = Self { home: parent.join("user"), folder: parent.join("shop"), path: std::env::var("PATH")? };
        fs::create_dir_all(&project.home)?;
        fs::create_dir_all(project.folder.join("infra"))?;
        let settings = format!("provider_installation {{\nfilesystem_mirror {{\npath = {mirror:?}\n}}\n}}\n");
        fs::write(project.home.join(".terraformrc"), settings)?;
        fs::write(project.folder.join("infra/main.tf"), stack)?;
        Ok(project)
    }

    /// A project for the current version of the provider.
    pub(super) fn with_opentofu(parent: &Path, stack: &str) -> Result<Self> {
        let tools = PathBuf::from(drydock_tests::provided("DRYDOCK_TEST_OPENTOFU")?);
        let mut project = Self::new(parent, &tools.join("plugins"), stack)?;
        project.path = format!("{}:{}", tools.join("bin").display(), project.path);
        fs::write(project.folder.join("infra/.opentofu-version"), "")?;
        Ok(project)
    }

    pub(super) fn run(&self, mut command: Command, code: i32) -> Result<Run> {
        command.current_dir(&self.folder).env("HOME", &self.home).env("XDG_DATA_HOME", self.home.join("data"));
        let run = Run::of(command.env("PATH", &self.path).env("DOCKER_HOST", "unix:///nonexistent"))?;
        ensure!(run.code == code, "exit code {}: {}{}", run.code, run.stdout, run.stderr);
        Ok(run)
    }
}

pub(super) async fn cluster() -> Result<Cluster> {
    Cluster::start(Options { controllers: 1, instances: 1, ..Options::default() }).await
}

#[tokio::test]
#[ignore = "needs terraform"]
async fn a_part_of_an_account_runs_on_stand_ins_and_passes_nothing_that_rests_on_them() -> Result<()> {
    let cluster = cluster().await?;
    let project = Project::new(cluster.folder(), &provider_mirror()?, APPLICATION)?;
    fs::write(project.folder.join("drydock.yaml"), "terraform: infra\n")?;
    let output = project.run(cluster.client(&["dev", "--once", "--wide"]), 0)?.stdout;
    for name in ["var.image", "data.aws_vpc.main", "vpc-0123456789abcdef0", "placeholder: aws_cognito_user_pool.users"]
    {
        assert!(output.contains(name), "{name}: {output}");
    }
    // The literal id and the placeholder cause no drift.
    let plan = project.run(cluster.client(&["dev", "--plan"]), 0)?.stdout;
    assert!(plan.contains("No changes."), "{plan}");
    let report = project.run(cluster.client(&["check"]), 0)?.stdout;
    assert!(report.contains("INCOMPLETE"), "{report}");
    project.run(cluster.client(&["check", "--fail-on", "incomplete"]), 4)?;
    cluster.finish().await
}

#[tokio::test]
#[ignore = "full; needs terraform"]
async fn a_check_of_a_folder_names_the_line_of_a_refused_resource_and_leaves_nothing_behind() -> Result<()> {
    let cluster = cluster().await?;
    let project = Project::new(cluster.folder(), &provider_mirror()?, APPLICATION)?;
    fs::write(project.folder.join("infra/job.tf"), MISTAKE)?;
    let temporary = tempfile::tempdir()?;
    let mut command = cluster.client(&["check", ".", "--format", "sarif"]);
    command.env("TMPDIR", temporary.path());
    let report: Value = serde_json::from_str(&project.run(command, 4)?.stdout)?;
    let results = report["runs"][0]["results"].as_array().into_iter().flatten();
    let errors: Vec<&Value> = results.filter(|result| result["level"] == "error").collect();
    let [error] = errors[..] else { panic!("{report:#}") };
    let place = &error["locations"][0]["physicalLocation"];
    assert_eq!((&place["artifactLocation"]["uri"], &place["region"]["startLine"]), (&"infra/job.tf".into(), &2.into()));
    assert!(error.to_string().contains("aws_ecs_task_definition.job"), "{error:#}");

    let count = |folder: &Path| fs::read_dir(folder).map(Iterator::count);
    let counts = [count(temporary.path())?, count(&project.home)?, count(&project.folder.join("infra"))?];
    assert_eq!(counts, [0, 1, 2]);
    cluster.finish().await
}

#[tokio::test]
#[ignore = "full; needs terraform"]
async fn a_stack_that_has_grown_in_its_account_is_repaired_and_a_refusal_is_tried_again() -> Result<()> {
    let cluster = cluster().await?;
    let project = Project::new(cluster.folder(), &provider_mirror()?, GROWN)?;
    fs::write(project.folder.join("drydock.yaml"), "terraform: infra\n")?;
    let mistake = MISTAKE.replace("var.image", "\"job\"");
    fs::write(project.folder.join("infra/job.tf"), &mistake)?;
    let errors = project.run(cluster.client(&["dev", "--once"]), 1)?.stderr;
    assert!(errors.contains("infra/job.tf:2: aws_ecs_task_definition.job: No Fargate configuration"), "{errors}");

    fs::write(project.folder.join("infra/job.tf"), mistake.replace("8192", "512"))?;
    let output = project.run(cluster.client(&["dev", "--once", "--wide"]), 0)?.stdout;
    for name in ["var.bucket", "data.aws_iam_roles.admins.arns", "aws_ssm_parameter.admin:8:", "task_definition.web:17"]
    {
        assert!(output.contains(name), "{name}: {output}");
    }
    assert!(!output.contains("placeholder"), "{output}");
    let plan = project.run(cluster.client(&["dev", "--plan"]), 0)?.stdout;
    assert!(plan.contains("No changes."), "{plan}");
    project.run(cluster.client(&["dev", "--destroy"]), 0)?;
    cluster.finish().await
}

#[tokio::test]
#[ignore = "full; needs terraform"]
async fn a_check_of_a_folder_names_each_of_several_mistakes() -> Result<()> {
    let cluster = cluster().await?;
    let project = Project::new(cluster.folder(), &provider_mirror()?, THREE_MISTAKES)?;
    let report = project.run(cluster.client(&["check", "."]), 4)?.stdout;
    let failures: Vec<&str> = report.lines().filter(|line| line.starts_with("WOULD FAIL")).collect();
    assert_eq!(failures.len(), 3, "{report}");
    for line in [4, 6, 13] {
        assert!(failures.iter().any(|failure| failure.ends_with(&format!("(infra/main.tf:{line})"))), "{report}");
    }
    cluster.finish().await
}

/// The switch is meant for the provider's own tests, so a new version may drop it.
#[tokio::test]
#[ignore = "full; needs opentofu"]
async fn the_current_provider_skips_its_fixed_delays() -> Result<()> {
    let cluster = cluster().await?;
    let project = Project::with_opentofu(cluster.folder(), SLOW_RESOURCES)?;
    fs::write(project.folder.join("drydock.yaml"), "terraform: infra\n")?;
    project.run(cluster.client(&["dev", "--once"]), 0)?;

    let state_folder =
        fs::read_dir(project.home.join("data/drydock/dev/shop"))?.flatten().find(|entry| entry.path().is_dir());
    let log = fs::read_to_string(state_folder.map(|entry| entry.path()).unwrap_or_default().join("tool.log"))?;
    let events = log.lines().filter_map(|line| serde_json::from_str::<Value>(line).ok());
    let creations: Vec<Value> =
        events.filter(|event| event["type"] == "apply_complete" && event["hook"]["action"] == "create").collect();
    assert_eq!(creations.len(), 2, "{log}");
    assert!(creations.iter().all(|event| event["hook"]["elapsed_seconds"].as_u64() < Some(25)), "{log}");
    cluster.finish().await
}

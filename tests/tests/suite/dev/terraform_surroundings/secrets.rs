//! No report, error or finding shows a sensitive value, or a character that changes how a text is displayed. All secrets here start with
//! `MARK`.

use std::fs;
use std::process::Command;

use anyhow::{Result, ensure};
use drydock_tests::aws_clients::provider_mirror;
use drydock_tests::cluster::Cluster;

use super::{Project, cluster};

const FORMATS: [&str; 5] = ["text", "json", "markdown", "sarif", "junit"];
/// Each secret is given where ECS expects the name of a parameter.
const MODULE: &str = r#"
variable "from_shell" { sensitive = true }
variable "from_file" {
  type      = object({ login = string })
  sensitive = true
}
variable "from_default" {
  default   = "MARK-default"
  sensitive = true
}
variable "for_output" { default = "MARK-output" }
output "hidden" {
  value     = var.for_output
  sensitive = true
}
resource "aws_ssm_parameter" "stored" {
  name  = "stored"
  type  = "SecureString"
  value = "MARK-state"
}
locals {
  values = [
    var.from_shell, upper(var.from_file.login), "app/${var.from_default}", var.for_output, sensitive("MARK-function"),
    aws_ssm_parameter.stored.value,
  ]
}
resource "aws_iam_role" "run" {
  assume_role_policy = jsonencode({
    Statement = [{ Effect = "Allow", Action = "sts:AssumeRole", Principal = { Service = "ecs-tasks.amazonaws.com" } }]
  })
}
resource "aws_ecs_task_definition" "web" {
  count              = 6
  family             = "web${count.index}"
  execution_role_arn = aws_iam_role.run.arn
  container_definitions = jsonencode([{
    name = "app", image = "busybox", memory = 64, secrets = [{ name = "TOKEN", valueFrom = local.values[count.index] }]
  }])
}
resource "aws_ecs_service" "web" {
  count           = 6
  name            = "web${count.index}"
  task_definition = aws_ecs_task_definition.web[count.index].arn
  desired_count   = 0
}
"#;
const TEMPLATE: &str = r#"Parameters:
  Token: { Type: String, NoEcho: true }
Resources:
  Stored: { Type: AWS::SecretsManager::Secret, Properties: { Name: stored, SecretString: MARK-reference } }
  Role:
    Type: AWS::IAM::Role
    Properties:
      AssumeRolePolicyDocument:
        Statement: [{ Effect: Allow, Action: "sts:AssumeRole", Principal: { Service: ecs-tasks.amazonaws.com } }]
  Definition:
    Type: AWS::ECS::TaskDefinition
    DependsOn: Stored
    Properties:
      ExecutionRoleArn: !GetAtt Role.Arn
      ContainerDefinitions:
        - Name: app
          Image: busybox
          Memory: 64
          Secrets:
            - { Name: A, ValueFrom: !Sub "app/${Token}" }
            - { Name: B, ValueFrom: "{{resolve:secretsmanager:stored}}" }
  Web:
    Type: AWS::ECS::Service
    Properties: { Cluster: default, TaskDefinition: !Ref Definition, DesiredCount: 0 }
"#;

/// Runs a command, whose output must be masked, and returns that output.
fn masked(project: &Project, command: Command, code: i32) -> Result<String> {
    let run = project.run(command, code)?;
    let output = run.stdout + &run.stderr;
    ensure!(output.contains("****") && !output.to_lowercase().contains("mark-"), "{output}");
    Ok(output)
}

/// A check that writes all formats.
fn check(cluster: &Cluster, arguments: &[&str]) -> Command {
    let mut command = cluster.client(&[&["check", "--wide"][..], arguments].concat());
    command.args(FORMATS.map(|format| format!("--report={format}=../report.{format}")));
    command
}

fn assert_reports_lack(project: &Project, unwanted: &[&str]) -> Result<()> {
    for format in FORMATS {
        let report = fs::read_to_string(project.folder.with_file_name(format!("report.{format}")))?.to_lowercase();
        ensure!(unwanted.iter().all(|text| !report.contains(text)), "{report}");
    }
    Ok(())
}

fn without_terraform(cluster: &Cluster) -> Result<Project> {
    let project = Project::new(cluster.folder(), cluster.folder(), "")?;
    fs::remove_dir_all(project.folder.join("infra"))?;
    Ok(project)
}

#[tokio::test]
async fn a_templates_secrets_are_masked_in_a_check_and_in_its_cluster() -> Result<()> {
    let cluster = cluster().await?;
    let project = without_terraform(&cluster)?;
    fs::write(project.folder.join("stack.yaml"), TEMPLATE)?;
    project.run(cluster.client(&["stack", "deploy", "shop", "-f", "stack.yaml", "-p", "Token=MARK-given"]), 0)?;
    // This command isn't told the values.
    masked(&project, check(&cluster, &[]), 4)?;
    assert_reports_lack(&project, &["mark-"])?;

    let reversing = "  Queue: { Type: AWS::SQS::Queue, Properties: { \"Delay\\u202e\\e[2J\": 1 } }\n";
    fs::write(project.folder.join("stack.yaml"), [TEMPLATE, reversing].concat())?;
    let output = masked(&project, check(&cluster, &["-f", "stack.yaml", "-p", "Token=MARK-given"]), 4)?;
    assert!(output.contains("Delay  [2J"), "{output}");
    assert_reports_lack(&project, &["mark-", "\u{202e}", "\u{1b}", "\\u001b"])?;
    cluster.finish().await
}

#[tokio::test]
#[ignore = "full; needs terraform"]
async fn terraforms_sensitive_values_are_masked_in_a_check_in_dev_and_in_its_cluster() -> Result<()> {
    let cluster = cluster().await?;
    let project = Project::new(cluster.folder(), &provider_mirror()?, MODULE)?;
    fs::write(project.folder.join("drydock.yaml"), "terraform: infra\n")?;
    fs::write(project.folder.join("infra/terraform.tfvars"), "from_file = { login = \"mark-file\" }\n")?;
    let with_variable = |mut command: Command| {
        command.env("TF_VAR_from_shell", "MARK-shell");
        command
    };
    let report = masked(&project, with_variable(check(&cluster, &["."])), 4)?;
    assert!(report.contains("aws_iam_role.run") && report.contains("ssm:GetParameters"), "{report}");
    assert_reports_lack(&project, &["mark-"])?;

    // The second run skips the `apply`.
    for _ in 0..2 {
        masked(&project, with_variable(cluster.client(&["dev", "--once"])), 0)?;
    }
    masked(&project, check(&cluster, &[]), 4)?;
    assert_reports_lack(&project, &["mark-"])?;
    cluster.finish().await
}

#[tokio::test]
#[ignore = "full; needs compose"]
async fn the_variables_that_compose_substitutes_are_masked() -> Result<()> {
    let cluster = cluster().await?;
    let project = without_terraform(&cluster)?;
    fs::write(project.folder.join(".env"), "VALUE=MARK-file\n")?;
    fs::write(
        project.folder.join("compose.yaml"),
        "services:\n  web:\n    image: busybox\n    ports: [\"${VALUE}\"]\n",
    )?;
    masked(&project, cluster.client(&["check", "."]), 2)?;
    cluster.finish().await
}

//! `drydock check --against` in a repository, and the same warnings from `stack diff`.

use std::fs;
use std::path::Path;
use std::process::Command;

use anyhow::Result;
use drydock_tests::process::Run;
use serde_json::Value;

use super::terraform_surroundings::{Project, cluster};

const TEMPLATE: &str = r#"Resources:
  Orders:
    Type: AWS::DynamoDB::Table
    Properties:
      BillingMode: PAY_PER_REQUEST
      AttributeDefinitions: [{ AttributeName: customer, AttributeType: S }]
      KeySchema: [{ AttributeName: customer, KeyType: HASH }]
  Definition:
    Type: AWS::ECS::TaskDefinition
    Properties: { ContainerDefinitions: [{ Name: app, Image: "nginx:1", Memory: 64 }] }
  Web:
    Type: AWS::ECS::Service
    Properties:
      Cluster: default
      TaskDefinition: !Ref Definition
      DesiredCount: 1
      DeploymentConfiguration: { MinimumHealthyPercent: 50, MaximumPercent: 100 }
"#;
const MODULE: &str = r#"
resource "aws_dynamodb_table" "orders" {
  name         = "orders"
  billing_mode = "PAY_PER_REQUEST"
  hash_key     = "customer"
  attribute {
    name = "customer"
    type = "S"
  }
}
resource "aws_ecr_repository" "web" { name = "web" }
data "aws_subnets" "all" {}
data "aws_vpc" "main" {}
resource "aws_security_group" "tasks" {
  description = "first"
  vpc_id      = data.aws_vpc.main.id
}
resource "aws_lb" "web" { subnets = data.aws_subnets.all.ids }
resource "aws_lb_target_group" "web" {
  protocol    = "HTTP"
  port        = 8001
  target_type = "ip"
  vpc_id      = data.aws_vpc.main.id
}
resource "aws_lb_listener" "web" {
  load_balancer_arn = aws_lb.web.arn
  port              = 80
  default_action {
    type             = "forward"
    target_group_arn = aws_lb_target_group.web.arn
  }
}
resource "aws_ecs_task_definition" "web" {
  family                   = "web"
  network_mode             = "awsvpc"
  requires_compatibilities = ["FARGATE"]
  cpu                      = 256
  memory                   = 512
  container_definitions    = jsonencode([{ name = "web", image = "nginx:1" }])
}
resource "aws_ecs_service" "web" {
  name                       = "web"
  task_definition            = aws_ecs_task_definition.web.arn
  launch_type                = "FARGATE"
  desired_count              = 1
  deployment_maximum_percent = 200
  network_configuration {
    subnets         = data.aws_subnets.all.ids
    security_groups = [aws_security_group.tasks.id]
  }
}
"#;
const CDK_APP: &str = r#"
import aws_cdk as cdk
from aws_cdk import aws_dynamodb as dynamodb, aws_ecs as ecs

app = cdk.App()
stack = cdk.Stack(app, "Shop")
dynamodb.Table(stack, "Orders", partition_key=dynamodb.Attribute(name="customer", type=dynamodb.AttributeType.STRING))
definition = ecs.FargateTaskDefinition(stack, "Definition")
definition.add_container("app", image=ecs.ContainerImage.from_registry("nginx:1"))
ecs.FargateService(stack, "Web", cluster=ecs.Cluster(stack, "Cluster"), task_definition=definition)
app.synth()
"#;
const MOVE: &str = "moved {\n  from = aws_ecr_repository.web\n  to = aws_ecr_repository.site\n}\n";

fn git(folder: &Path, line: &str) -> Result<String> {
    let settings = ["-c", "user.name=test", "-c", "user.email=test@example.com", "-c", "commit.gpgsign=false"];
    let mut command = Command::new("git");
    command.env_remove("GIT_DIR").env_remove("GIT_INDEX_FILE").current_dir(folder);
    Run::of(command.args(settings).args(line.split(' ')))?.ok()
}

fn commit(folder: &Path) -> Result<()> {
    ["init --quiet", "add .", "commit --quiet --no-verify --message=first"]
        .iter()
        .try_for_each(|line| git(folder, line).map(drop))
}

/// The new failures of a report in SARIF, each with its place.
fn failures(run: &Run) -> Result<Vec<String>> {
    let report: Value = serde_json::from_str(&run.stdout)?;
    let all = report["runs"][0]["results"].as_array().into_iter().flatten();
    let line = |result: &Value| {
        let place = &result["locations"][0]["physicalLocation"];
        format!("{} {}:{}", result["ruleId"], place["artifactLocation"]["uri"], place["region"]["startLine"])
    };
    let is_new_failure = |result: &&Value| result["level"] == "error" && result["properties"]["preexisting"] == false;
    let mut lines: Vec<String> = all.filter(is_new_failure).map(|result| line(result).replace('"', "")).collect();
    lines.sort();
    Ok(lines)
}

#[tokio::test]
#[ignore = "needs git"]
async fn a_template_is_checked_against_its_revision_and_against_its_deployed_stack() -> Result<()> {
    let cluster = cluster().await?;
    let folder = cluster.folder().join("shop");
    fs::create_dir(&folder)?;
    fs::write(folder.join("stack.yaml"), TEMPLATE)?;
    commit(&folder)?;
    let run = |line: &str, code: i32| {
        let run = Run::of(cluster.client(&line.split(' ').collect::<Vec<_>>()).current_dir(&folder)).unwrap();
        assert_eq!(run.code, code, "{line}: {}{}", run.stdout, run.stderr);
        run
    };
    run("stack deploy shop -f stack.yaml --timeout 1m", 0);
    // The service's percentages are a mistake already, but it only takes effect with a deployment.
    run("check .", 4);
    let report = run("check . --against HEAD", 0).stdout;
    assert!(
        report.contains("Preexisting:\n- deployment-has-no-room") && report.contains("no changed resource"),
        "{report}"
    );

    let changes = [("customer", "order"), ("nginx:1", "nginx:2")];
    let changed = changes.iter().fold(TEMPLATE.to_owned(), |template, (old, new)| template.replace(old, new));
    fs::write(folder.join("stack.yaml"), changed)?;
    for form in [".", "-f stack.yaml"] {
        let found = failures(&run(&format!("check {form} --against HEAD --format sarif"), 4))?;
        assert_eq!(found, ["data-loss stack.yaml:2", "deployment-cannot-finish stack.yaml:11"], "{form}");
    }
    let comment = run("check . --against HEAD --format markdown --fail-on downtime,loses-data", 4).stdout;
    assert!(comment.starts_with("### Drydock: FAILED") && comment.contains("**loses data**: `data-loss`"), "{comment}");
    assert!(run("check . --against HEAD --fail-on refused", 0).stderr.contains("--fail-on selects none"));
    assert!(run("check . --against absent", 2).stderr.contains("no such revision"));
    assert_eq!(git(&folder, "status --porcelain --ignored")?, " M stack.yaml\n");

    let warnings = run("stack diff shop -f stack.yaml", 0).stderr;
    assert!(warnings.contains("data-loss") && warnings.contains("deployment-cannot-finish"), "{warnings}");
    cluster.finish().await
}

#[tokio::test]
#[ignore = "full; needs git, opentofu"]
async fn a_root_module_is_applied_twice_and_only_its_harmful_changes_fail() -> Result<()> {
    let cluster = cluster().await?;
    let project = Project::with_opentofu(cluster.folder(), MODULE)?;
    commit(&project.folder)?;
    let check = |module: String, code: i32| {
        fs::write(project.folder.join("infra/main.tf"), module)?;
        failures(&project.run(cluster.client(&["check", ".", "--against", "HEAD", "--format", "sarif"]), code)?)
    };
    let renamed = MODULE.replace("\"aws_ecr_repository\" \"web\"", "\"aws_ecr_repository\" \"site\"");
    assert_eq!(check(renamed.replace("nginx:1", "nginx:2") + MOVE, 0)?, [""; 0]);

    let mistakes = [("customer", "order"), ("first", "second"), ("8001", "8002"), ("= 200", "= 150")];
    let expected = [
        "data-loss infra/main.tf:2",
        "deployment-has-no-room infra/main.tf:41",
        "update-refused infra/main.tf:14",
        "update-refused infra/main.tf:19",
    ];
    let wrong = mistakes.iter().fold(MODULE.to_owned(), |module, (right, wrong)| module.replace(right, wrong));
    assert_eq!(check(wrong, 4)?, expected);
    cluster.finish().await
}

#[tokio::test]
#[ignore = "full; needs cdk, git"]
async fn a_cdk_app_is_synthesized_twice_and_a_renamed_construct_loses_its_data() -> Result<()> {
    let cluster = cluster().await?;
    let folder = cluster.folder().join("shop");
    fs::create_dir(&folder)?;
    fs::write(folder.join("cdk.json"), r#"{"app": "python3 app.py"}"#)?;
    fs::write(folder.join("app.py"), CDK_APP)?;
    commit(&folder)?;
    let python = std::path::PathBuf::from(drydock_tests::provided("DRYDOCK_TEST_CDK")?);
    let path = format!("{}:{}", python.with_file_name("").display(), std::env::var("PATH")?);
    for (old, new, code, expected) in
        [("nginx:1", "nginx:2", 0, "1 resource is replaced"), ("Orders", "Sales", 4, "data-loss")]
    {
        fs::write(folder.join("app.py"), CDK_APP.replace(old, new))?;
        let run =
            Run::of(cluster.client(&["check", ".", "--against", "HEAD"]).current_dir(&folder).env("PATH", &path))?;
        assert!(run.code == code && run.stdout.contains(expected), "{new}: {}{}", run.stdout, run.stderr);
    }
    assert_eq!(git(&folder, "status --porcelain --ignored")?, " M app.py\n");
    cluster.finish().await
}

#[test]
fn one_check_writes_several_reports_but_never_over_its_own_files() -> Result<()> {
    let folder = tempfile::tempdir()?;
    let template = TEMPLATE.replace("PAY_PER_REQUEST", "FREE");
    fs::write(folder.path().join("template.yaml"), &template)?;
    let check = |reports: &[&str]| {
        let mut command = Command::new(drydock_tests::binary());
        command.args(["check", "template.yaml"]).args(reports.iter().map(|report| format!("--report={report}")));
        command.current_dir(folder.path()).output()
    };
    let read = |name: &str| fs::read_to_string(folder.path().join(name));

    let output = check(&["sarif=a.sarif", "text=a.txt"])?;
    assert_eq!(output.status.code(), Some(4));
    assert_eq!(read("a.txt")?.as_bytes(), output.stdout);
    assert_eq!(serde_json::from_str::<Value>(&read("a.sarif")?)?["runs"][0]["results"][0]["level"], "error");
    for report in ["text=./template.yaml", "sarif=-", "html=a.html", "sarif"] {
        assert_eq!(check(&[report])?.status.code(), Some(2), "{report}");
    }
    assert_eq!(read("template.yaml")?, template);
    Ok(())
}

//! Tests of the proposals for small projects in temporary folders.

use expect_test::expect;

use super::*;
use crate::project::tests::{Folder, damaged};

/// The proposal without its header. It must be readable as a project file, unless it asks for values or needs Compose.
fn proposed(folder: &Folder) -> String {
    let proposal = propose(&Files::find(&folder.path), None).unwrap();
    if !proposal.text.contains("\ncompose:") {
        match folder.plan(&proposal.text) {
            Ok(_) => assert!(proposal.missing.is_empty()),
            Err(message) => assert!(!proposal.missing.is_empty() && message.contains("no value for"), "{message}"),
        }
    }
    proposal.text.split_once("name: my-shop\n\n").unwrap().1.to_owned()
}

const ROOT_MODULE: &str = r#"
variable "prefix" {}
variable "image_tag" { type = string }
variable "zones" { type = list(string) }
resource "aws_ecr_repository" "all" {
  for_each = toset(["frontend", "orders"])
  name     = format("%s-%s", var.prefix, each.key)
}
module "service" {
  source   = "../service"
  for_each = { for name, repository in aws_ecr_repository.all : name => repository.repository_url }
  image    = "${each.value}:${var.image_tag}"
}
"#;

fn terraform_project() -> Folder {
    let service = r#"
        resource "aws_ecs_service" "this" {}
        resource "aws_ecs_task_definition" "this" {
          container_definitions = templatefile("${path.module}/task.tpl", { image = var.image, cpu = max(1, 2) })
        }"#;
    let task =
        r#"[{ "name": "app", "image": "${image}", "cpu": ${cpu} }, { "name": "cache", "image": "redis:7" }, ${more}]"#;
    Folder::with(&[
        ("infra/staging/main.tf", ROOT_MODULE),
        ("infra/staging/dev.tfvars", "prefix = \"acme\""),
        ("infra/staging/terraform.tfvars.example", "zones = [\"a\"]\nimage_tag = \"<TAG>\""),
        ("infra/service/main.tf", service),
        ("infra/service/task.tpl", task),
        ("client/Dockerfile", ""),
        ("client/Dockerfile.dev", ""),
        ("client/node_modules/frontend/Dockerfile", ""),
        ("docker/orders.Dockerfile", "COPY --chown=1 package*.json \\\r\n /app/"),
        ("package.json", "{}"),
    ])
}

#[test]
fn images_are_followed_through_modules_and_templates() {
    let folder = terraform_project();
    folder.write("infra/prod/main.tf", ROOT_MODULE);
    folder.write("compose.yaml", "services: { frontend: { build: { context: client, dockerfile: Dockerfile.dev } } }");
    expect![[r##"
        # Other stacks, for `drydock init --force --stack PATH`: infra/prod, compose.yaml
        terraform:
          folder: infra/staging
          var_files: [infra/staging/dev.tfvars]  # guessed from its name
          variables:
            image_tag: dev  # made up
            zones: ["a"]  # from terraform.tfvars.example

        # The stack's images, and the folders that build them.
        images:
          acme-frontend: client  # guessed from the names
          acme-orders: { build: ., dockerfile: docker/orders.Dockerfile }  # guessed from the names
          # IMAGE: { build: client, dockerfile: Dockerfile.dev }  # no image clearly belongs to it
    "##]]
    .assert_eq(&proposed(&folder));
    let files = Files::find(&folder.path);
    folder.write("infra/prod/prod.tfvars", "zones = []");
    assert_eq!(propose(&Files::find(&folder.path), Some(Path::new("./infra/prod/"))).unwrap().missing, ["zones"]);
    assert!(
        propose(&files, Some(Path::new("client"))).is_err_and(|failure| failure.to_string().contains("infra/staging"))
    );
}

const TEMPLATE: &str = r#"
Parameters:
  ApiImageUri: { Type: String }
  Stage: { Type: String, AllowedValues: [prod, dev] }
  DBPassword: { Type: String, MaxLength: 8, Description: "Two\nsetup: lines" }
Resources:
  Tasks:
    Type: AWS::CloudFormation::Stack
    Properties: { TemplateURL: nested.yaml, Parameters: { Api: !Ref ApiImageUri } }
"#;

#[test]
fn parameters_are_filled_or_flagged_and_compose_gives_hints() {
    let nested = r#"
Resources:
  Task:
    Type: AWS::ECS::TaskDefinition
    Properties:
      ContainerDefinitions:
        - { Name: a, Image: !Sub "${Api}:1" }
        - { Name: mailer, Image: !GetAtt Other.Uri }
        - { Name: c, Image: vendor/search }
"#;
    let compose = "services: { api: { build: { context: 'a, b', target: one } }, mailer: { build: { context: 'a, b', target: two } } }";
    let folder = Folder::with(&[
        ("stack.yaml", TEMPLATE),
        ("nested.yaml", nested),
        ("compose.yaml", compose),
        ("a, b/Dockerfile", ""),
    ]);
    expect![[r##"
        # Other stacks, for `drydock init --force --stack PATH`: compose.yaml, nested.yaml
        cloudformation:
          template: stack.yaml
          parameters:
            ApiImageUri: local-api  # made up
            DBPassword:  # required: Two setup: lines
            Stage: dev  # made up

        # The stack's images, and the folders that build them.
        images:
          local-api: { build: "a, b", target: one }  # guessed from the names
          # search: FOLDER  # no Dockerfile clearly belongs to it
          mailer: { build: "a, b", containers: [mailer], target: two }  # guessed from the names
    "##]]
    .assert_eq(&proposed(&folder));
}

#[test]
fn the_containers_of_a_cdk_app_are_found_in_its_code() {
    let typescript = r"
        new ApplicationLoadBalancedFargateService(this, 'First', { taskImageOptions: { image: ContainerImage.fromAsset('../site') } });
        // task.addContainer('old', {})
        new ApplicationLoadBalancedFargateService(this, 'Second', { taskImageOptions: { image: ContainerImage.fromAsset('../admin') } });";
    let python = r#"
        task.add_container("Id", container_name=f"{prefix}-jobs", image=ecs.ContainerImage.from_ecr_repository(repository))
        task.add_container("Cache", image=ecs.ContainerImage.from_registry("redis"))"#;
    let folder = Folder::with(&[("cdk/cdk.json", "{}"), ("cdk/a.ts", typescript), ("cdk/b.py", python)]);
    ["site", "admin", "jobs"].iter().for_each(|name| folder.write(&format!("{name}/Dockerfile"), ""));
    expect![[r#"
        cdk: cdk

        # The stack's images, and the folders that build them.
        images:
          jobs: { build: jobs, containers: ["*-jobs"] }  # guessed from the names
          first: { build: site, services: ["*First*"], containers: [web] }  # guessed from the names
          second: { build: admin, services: ["*Second*"], containers: [web] }  # guessed from the names
    "#]]
    .assert_eq(&proposed(&folder));
}

#[test]
fn a_compose_file_wins_over_a_stack_without_containers() {
    let names = ["dns/main.tf", "compose.dev.yaml", "compose.yaml", "compose.override.yaml", "Dockerfile"];
    expect![[r#"
        # Other stacks, for `drydock init --force --stack PATH`: compose.dev.yaml, dns
        compose: [compose.yaml, compose.override.yaml]
    "#]]
    .assert_eq(&proposed(&Folder::with(&names.map(|name| (name, "")))));
}

#[test]
fn only_force_replaces_a_file() {
    let folder = Folder::with(&[("main.tf", ""), ("drydock.yml", "mine")]);
    let init = |print, force| {
        run(&Arguments { folder: folder.path.clone(), stack: None, print, force }, &Screen::of_process(Format::Table))
    };
    let content = || std::fs::read_to_string(folder.path.join("drydock.yml")).unwrap();
    assert!(init(false, false).unwrap_err().to_string().contains("--force"));
    init(true, false).unwrap();
    assert_eq!(content(), "mine");
    init(false, true).unwrap();
    assert!(content().contains("terraform: ."));
    assert_eq!(folder.path.read_dir().unwrap().count(), 2);
}

#[test]
fn circles_end_and_files_outside_the_project_are_not_read() {
    let module = r#"
        locals { circle = "${local.circle}${local.circle}" }
        module "again" { source = "../module" }
        resource "aws_ecs_task_definition" "outside" { container_definitions = file("../outside.json") }
        resource "aws_ecs_task_definition" "circle" {
          family                = "web"
          container_definitions = local.circle
        }"#;
    let folder = Folder::with(&[
        ("main.tf", "module \"a\" { source = \"./module\" }"),
        ("module/main.tf", module),
        ("Dockerfile", ""),
    ]);
    folder.write("../outside.json", r#"[{ "image": "private" }]"#);
    std::os::unix::fs::symlink(".", folder.path.join("link")).unwrap();
    expect![[r#"
        terraform: .

        # The stack's images, and the folders that build them.
        images:
          web: { build: ., services: [web] }  # guessed by elimination
    "#]]
    .assert_eq(&proposed(&folder));
}

#[test]
fn a_damaged_stack_still_gives_a_readable_file() {
    let folder = terraform_project();
    for (module, template) in damaged(ROOT_MODULE, 100).zip(damaged(TEMPLATE, 100)) {
        folder.write("infra/staging/main.tf", &module);
        folder.write("stack.yaml", &template);
        assert!(proposed(&folder).contains("\nimages:\n"), "{module}");
    }
}

#[test]
fn the_final_stages_of_a_dockerfile_build_different_images() {
    let module = r#"
        variable "port" {}
        resource "aws_ecr_repository" "a" { name = "orders" }
        resource "aws_ecr_repository" "b" { name = "mail" }"#;
    let dockerfile = "FROM go AS base\nFROM base AS test\nFROM base AS mail\nFROM base AS orderservice";
    let text =
        proposed(&Folder::with(&[("main.tf", module), ("vars.tfvars", "port = 80"), ("Dockerfile", dockerfile)]));
    assert!(
        text.contains("mail: { build: ., target: mail }")
            && text.contains("orders: { build: ., target: orderservice }"),
        "{text}"
    );
    assert!(text.contains("production: vars.tfvars") && !text.contains("IMAGE"), "{text}");
}

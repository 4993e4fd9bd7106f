//! Tests of the proposals for small projects in temporary folders.

use expect_test::expect;

use super::*;
use crate::plan::Stack;
use crate::project::tests::{Folder, damaged};

/// The proposal without its header. It must be readable as a project file, unless it needs Compose.
fn proposed(folder: &Folder) -> String {
    let proposal = propose(&Files::find(&folder.path), None, &|_| true).unwrap();
    if !proposal.text.contains("\ncompose:") {
        folder.plan(&proposal.text).unwrap();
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
        ("infra/staging/staging.tfvars", "prefix = \"acme\""),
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
          var_files: [infra/staging/staging.tfvars]  # guessed from its name
          variables:
            zones: ["a"]  # from terraform.tfvars.example

        # The stack's images, and the folders that build them.
        images:
          acme-frontend: client  # guessed from the names
          acme-orders: { build: ., dockerfile: docker/orders.Dockerfile }  # guessed from the names
          # IMAGE: { build: client, dockerfile: Dockerfile.dev }  # no image clearly belongs to it
    "##]]
    .assert_eq(&proposed(&folder));
    folder.write("infra/prod/prod.tfvars", "zones = []");
    let files = Files::find(&folder.path);
    let chosen = |path: &str| propose(&files, Some(Path::new(path)), &|_| true);
    let production = chosen("./infra/prod/").unwrap().text;
    assert!(production.contains("here: infra/prod/prod.tfvars\nterraform: infra/prod\n"), "{production}");
    assert!(chosen("client").is_err_and(|failure| failure.to_string().contains("infra/staging")));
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
fn required_images_get_names_and_compose_gives_hints() {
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
    assert!(text.contains("var_files: [vars.tfvars]") && !text.contains("IMAGE"), "{text}");
}

const SERVICE: &str = "resource \"aws_ecs_service\" \"this\" {}\n";

fn roots() -> Folder {
    let app = r#"
        variable "size" {}
        variable "domain" {}
        variable "secret" {}
        provider "aws" { allowed_account_ids = ["111122223333"] }
        data "terraform_remote_state" "base" { config = { key = "${terraform.workspace}/net.tfstate" } }
        module "service" {
          source  = "terraform-aws-modules/ecs/aws//modules/service"
          subnets = data.terraform_remote_state.base.outputs.subnets
        }"#;
    let network = |key: &str| {
        format!("terraform {{\n backend \"s3\" {{ key = \"{key}\" }}\n}}\noutput \"subnets\" {{ value = [] }}")
    };
    let workflow = "
env: { A: b }
jobs:
  production:
    steps:
      - run: terraform -chdir=infra/app apply -var domain=example.com
  staging:
    env:
      AWS_REGION: eu-west-2
      FOLDER: infra/app
      TF_VAR_secret: ${{ secrets.A }}
    steps:
      - working-directory: ${{ env.FOLDER }}
        run: |
          terraform workspace select -or-create blue
          terraform apply -var-file=../../settings/deep/down/$STAGE.tfvars \\
            -var 'domain=staging.example.com'
";
    Folder::with(&[
        (".git/HEAD", ""),
        (".github/workflows/deploy.yml", workflow),
        ("infra/app/main.tf", app),
        ("infra/network/main.tf", &network("main/net.tfstate")),
        ("infra/other/main.tf", &network("main/other.tfstate")),
        ("infra/grafana/main.tf", SERVICE),
        ("examples/full/main.tf", &SERVICE.repeat(9)),
        ("settings/deep/down/staging.tfvars", "size = 1"),
        ("settings/deep/down/prod.tfvars", "size = 9"),
    ])
}

#[test]
fn the_main_root_gets_its_workflows_settings_and_the_roots_that_it_reads() {
    expect![[r##"
        account: "111122223333"  # guessed from the project's files
        region: eu-west-2  # guessed from the project's files
        # Other stacks, for `drydock init --force --stack PATH`: infra/grafana, examples/full, infra/other
        # These are deployed in order. If you remove a stack, what the later ones read from it is invented.
        stacks:
          - name: network
            terraform: infra/network
          - name: app
            terraform:
              folder: infra/app
              var_files: [settings/deep/down/staging.tfvars]  # guessed from its name
              workspace: blue  # from .github/workflows/deploy.yml
              variables:
                domain: staging.example.com  # from .github/workflows/deploy.yml

        # No Dockerfile was found, so the stack's images are pulled.
    "##]]
    .assert_eq(&proposed(&roots()));
}

#[test]
fn a_template_gets_its_parameters_and_the_templates_that_it_imports_from() {
    let app = "
Parameters: { Network: { Type: String }, Size: { Type: Number } }
Resources:
  Service: { Type: AWS::ECS::Service, Properties: { Cluster: { Fn::ImportValue: !Sub '${Network}-Cluster' }, Role: !ImportValue Other } }";
    let base = "
Resources: { Cluster: { Type: AWS::ECS::Cluster } }
Outputs: { Cluster: { Value: !Ref Cluster, Export: { Name: !Sub '${AWS::StackName}-Cluster' } } }";
    let folder = Folder::with(&[
        ("cfn/app.yaml", app),
        ("cfn/base.yaml", base),
        ("cfn/params/dev.json", r#"{ "Parameters": { "Size": "1" } }"#),
        ("cfn/params/prod.json", r#"{ "Parameters": { "Size": "9" } }"#),
    ]);
    expect![[r#"
        # These are deployed in order. If you remove a stack, what the later ones read from it is invented.
        stacks:
          - name: base
            cloudformation: cfn/base.yaml
          - name: app
            cloudformation:
              template: cfn/app.yaml
              parameter_files: [cfn/params/dev.json]  # guessed from its name
              parameters:
                Network: base  # matches imports with exports

        # No Dockerfile was found, so the stack's images are pulled.
    "#]]
    .assert_eq(&proposed(&folder));
}

const DEFINITION: &str = r#"{ "family": "web", "containerDefinitions": [{ "name": "web", "image": "111122223333.dkr.ecr.eu-west-1.amazonaws.com/site:$TAG" }] }"#;

#[test]
fn a_task_definition_gets_the_names_of_its_deployment() {
    let workflow = "env:\n  NAME: shop\njobs:\n  deploy:\n    steps:\n      - uses: aws-actions/amazon-ecs-deploy-task-definition@v2\n        \
        with:\n          task-definition: .aws/task.json\n          service: ${{ env.NAME }}-web\n          cluster: ${{ vars.CLUSTER }}";
    let folder = Folder::with(&[
        (".aws/task.json", DEFINITION),
        (".github/workflows/a.yml", workflow),
        ("compose.yaml", ""),
        ("Dockerfile", ""),
    ]);
    expect![[r##"
        account: "111122223333"  # guessed from the project's files
        region: eu-west-1  # guessed from the project's files
        # Other stacks, for `drydock init --force --stack PATH`: compose.yaml
        ecs:
          file: ".aws/task.json"
          service: shop-web  # from .github/workflows/a.yml

        # The stack's images, and the folders that build them.
        images:
          site: .  # guessed by elimination
    "##]]
    .assert_eq(&proposed(&folder));
}

#[test]
fn a_unit_is_proposed_in_place_of_its_module() {
    let unit = "terraform { source = \"../../..//aws/app\" }";
    let folder = Folder::with(&[
        ("env/prod/app/terragrunt.hcl", unit),
        ("env/dev/app/terragrunt.hcl", unit),
        ("aws/app/main.tf", SERVICE),
    ]);
    assert!(proposed(&folder).contains("PATH`: env/prod/app\nterragrunt: env/dev/app\n"), "{}", proposed(&folder));
}

#[test]
fn a_units_settings_are_followed_through_other_files_into_a_module_in_json() {
    let shared = r#"
        locals {
          env    = read_terragrunt_config("${get_terragrunt_dir()}/../env.hcl")
          circle = read_terragrunt_config(find_in_parent_folders("root.hcl"))
          module = local.env.locals.region == "" ? "other" : "app"
        }
        inputs = merge(local.env.locals, { name = lower("${basename(get_terragrunt_dir())}-API") })"#;
    let unit = r#"
        include "root" { path = find_in_parent_folders("root.hcl") }
        terraform { source = "${get_parent_terragrunt_dir()}//aws/${include.root.locals.module}" }"#;
    let module = r#"{ "resource": { "aws_ecr_repository": { "this": { "name": "${var.name}" } } } }"#;
    let text = proposed(&Folder::with(&[
        ("root.hcl", shared),
        ("dev/env.hcl", "locals { region = \"eu-west-3\" }"),
        ("dev/orders/terragrunt.hcl", unit),
        ("aws/app/main.tf.json", module),
        ("Dockerfile", ""),
    ]));
    for line in ["region: eu-west-3", "terragrunt: dev/orders\n", "orders-api: ."] {
        assert!(text.contains(line), "{text}");
    }
}

#[test]
fn all_blockers_are_named_at_once() {
    let module = "module \"a\" { source = \"s3::https://bucket/a.zip\" }\nmodule \"b\" { source = \"./b\" }";
    let folder = Folder::with(&[
        ("main.tf", module),
        ("copilot/api/manifest.yml", ""),
        ("task.jsonnet", "{ containerDefinitions: [] }"),
    ]);
    let blockers = propose(&Files::find(&folder.path), None, &|_| false).unwrap().blockers;
    let causes = ["AWS Copilot", "Jsonnet", "b is missing", "in a bucket", "`terraform` or `tofu`"];
    assert!(
        blockers.len() == causes.len() && blockers.iter().zip(causes).all(|(blocker, cause)| blocker.contains(cause)),
        "{blockers:?}"
    );
    std::fs::remove_file(folder.path.join("main.tf")).unwrap();
    folder.write("compose.yaml", "");
    assert!(
        plan_for_check(std::slice::from_ref(&folder.path), Exporters::Repository)
            .unwrap_err()
            .to_string()
            .contains("AWS Copilot")
    );
}

#[test]
fn a_check_takes_folders_and_files_of_any_kind() {
    let folder = roots();
    folder.write("ecs/a.json", DEFINITION);
    folder.write("b.json", r#"{ "desiredCount": 7 }"#);
    let check = |names: &[&str]| {
        plan_for_check(&names.iter().map(|name| folder.path.join(name)).collect::<Vec<_>>(), Exporters::Repository)
    };
    let whole = check(&["."]).unwrap();
    assert!(whole.notes[0].starts_with("The check covers infra/network, infra/app."), "{:?}", whole.notes);
    assert_eq!(check(&["infra/app/main.tf"]).unwrap().parts, whole.parts);
    let production = check(&["infra/app", "settings/deep/down/prod.tfvars"]).unwrap();
    assert!(
        matches!(&production.parts[1].stack, Stack::Terraform(module) if module.var_files[0].ends_with("prod.tfvars"))
    );
    folder.write("ecs/a-service.json", r#"{ "desiredCount": 1 }"#);
    folder.write("ecs/c.json", &DEFINITION.replace("web", "worker"));
    folder.write("ecs/c-service.json", r#"{ "desiredCount": 1 }"#);
    assert_eq!([check(&["ecs"]).unwrap().parts.len(), check(&["ecs/a.json"]).unwrap().parts.len()], [2, 1]);
    let pair = check(&["ecs/a.json", "b.json"]).unwrap();
    assert!(matches!(&pair.parts[0].stack, Stack::Converted(stack) if stack.template.contains("\"DesiredCount\": 7")));
    for (name, expected) in [
        ("b.json", "name its task definition"),
        (".git/HEAD", "isn't a file of"),
        ("settings", "has no"),
        ("none", "can't open"),
    ] {
        assert!(check(&[name]).unwrap_err().to_string().contains(expected), "{name}");
    }
    folder.write(
        "drydock.yaml",
        "terraform: infra/other\nimages: { web: missing }\nservices: { web: { env_file: .env } }",
    );
    let own = check(&["."]).unwrap();
    assert!(own.parts.len() == 1 && own.images.is_empty());
}

#[test]
fn a_check_names_a_file_of_parameters_that_it_cannot_use() {
    let folder = roots();
    folder.write(
        "queue/stack.yaml",
        "Parameters: { Name: { Type: String } }\nResources: { A: { Type: 'AWS::SQS::Queue' } }\n",
    );
    folder.write("queue/dev.params", "Name=serve mode=fast\n");
    let notes = plan_for_check(&[folder.path.join("queue")], Exporters::Repository).unwrap().notes;
    assert!(notes.iter().any(|note| note.contains("isn't used") && note.contains("dev.params")), "{notes:?}");
}

#[test]
fn a_check_does_not_pass_over_a_broken_template() {
    let folder = roots();
    let broken = "Resources:\n  A:\n    Type: AWS::SQS::Queue\n   B: [\n";
    folder.write("templates/production.yaml", broken);
    let check = |name: &str| plan_for_check(&[folder.path.join(name)], Exporters::Repository);
    let notes = check(".").unwrap().notes;
    assert!(notes.iter().any(|note| note.contains("isn't checked: templates/production.yaml")), "{notes:?}");
    assert!(check("templates").unwrap_err().to_string().contains("production.yaml: "));
    folder.write("templates/staging.yaml", "Resources: { A: { Type: 'AWS::SQS::Queue' } }\n");
    assert!(check("templates").unwrap_err().to_string().contains("production.yaml: "));
    assert!(check("templates/staging.yaml").is_ok());
}

#[test]
fn a_unit_is_skipped_only_for_certain() {
    for (skip, expected) in [
        (r#""a" != "b""#, true),
        (r#"get_env("STAGE", "dev") != "prod""#, false),
        (r#""${get_env("STAGE")}-eu" != "prod-eu""#, false),
    ] {
        let folder = tempfile::tempdir().unwrap();
        std::fs::write(folder.path().join("terragrunt.hcl"), format!("skip = {skip}")).unwrap();
        assert_eq!(crate::terragrunt::Unit::read(folder.path()).is_skipped, expected, "{skip}");
    }
}

//! `drydock dev` uses no credentials, backend or state of the project, and changes none of its files.

mod programs;
mod reviewer;
mod sandbox;
mod terragrunt;

use std::collections::BTreeMap;
use std::fs;
use std::io::ErrorKind;
use std::net::TcpListener;
use std::path::{Path, PathBuf};
use std::process::Command;
use std::time::Duration;

use anyhow::{Result, ensure};
use drydock_tests::aws_clients::provider_mirror;
use drydock_tests::cluster::{Cluster, Options};
use drydock_tests::process::{Process, Run};
use drydock_tests::wait;

const APPLY_MAX: Duration = Duration::from_secs(300);
/// The cluster refuses all other keys, so it would notice the decoy keys.
const MADE_UP_KEYS: &str = "[default]\naws_access_key_id = drydock\naws_secret_access_key = drydock\n";
const ROOT_MODULE: &str = r#"
terraform {
  backend "http" { address = "DECOY_URL/state" }
}
provider "aws" {
  profile                  = "production"
  shared_credentials_files = ["USER_FOLDER/.aws/credentials"]
  allowed_account_ids      = ["111122223333"]
  http_proxy               = "DECOY_URL"
  assume_role { role_arn = "arn:aws:iam::111122223333:role/deploy" }
  endpoints { sts = "DECOY_URL" }
}
module "app" { source = "../app" }
resource "terraform_data" "push" {
  provisioner "local-exec" { command = "touch USER_FOLDER/pushed" }
}
data "terraform_remote_state" "network" {
  backend = "http"
  config  = { address = "DECOY_URL/network" }
}
variable "stage" {}
output "network" { value = "${data.terraform_remote_state.network.outputs.label} for ${{ dev = "developers" }[var.stage]}" }
data "aws_caller_identity" "current" {}
output "caller" { value = "${data.aws_caller_identity.current.account_id} in ${terraform.workspace}" }
output "password" {
  value     = "hunter2"
  sensitive = true
}
"#;
const CHILD_MODULE: &str = r#"
provider "aws" {
  alias      = "own"
  access_key = "AKIADECOY"
  secret_key = "decoy"
  endpoints { ecs = "DECOY_URL" }
}
resource "aws_ecs_task_definition" "web" {
  provider              = aws.own
  family                = "web"
  container_definitions = file("${path.module}/../containers.json")
}
"#;
/// The mirror has none of these providers, so `init` would fail if the copy still needed one.
const OTHER_PROVIDERS: &str = r#"
terraform {
  required_version = "~> 0.12"
  required_providers {
    sentry = { source = "jianyuan/sentry" }
  }
}
provider "sentry" { base_url = "DECOY_URL" }
resource "sentry_key" "web" {
  count = 2
  name  = "key-${count.index}"
}
data "external" "version" { program = ["touch", "USER_FOLDER/ran"] }
data "http" "settings" { url = "DECOY_URL/settings" }
resource "terraform_data" "settings" {
  input      = [sentry_key.web[0].dsn_public, data.external.version.result.tag, jsondecode(data.http.settings.response_body).colour]
  depends_on = [sentry_key.web]
}
output "settings" { value = "${length(compact(terraform_data.settings.output))} settings and ${sentry_key.web[1].name}" }
"#;
/// Terraform fails if it reads this state, because the provider isn't installed.
const STATE: &str = r#"{"version": 4, "terraform_version": "1.0.0", "serial": 7, "lineage": "real", "resources": [{"mode": "managed",
  "type": "decoy_thing", "name": "real", "provider": "provider[\"example.test/decoy/decoy\"]", "instances": [{"attributes": {}}]}]}"#;
const CDK_APP: &str = r#"
import os, aws_cdk as cdk
assert "AWS_PROFILE" not in os.environ and not os.path.exists(os.path.expanduser("~/.aws"))
app = cdk.App()
stack = cdk.Stack(app, "Shop", env=cdk.Environment(account="111122223333", region="eu-west-1"))
cdk.CfnResource(stack, "Queue", type="AWS::SQS::Queue")
cdk.CfnOutput(stack, "Place", value=f"{stack.account} in {stack.availability_zones[0]}")
app.synth()
"#;
const TEMPLATE: &str = "
Parameters: {Word: {Type: String, Default: usual}}
Resources:
  Setting: {Type: 'AWS::SSM::Parameter', Properties: {Name: word, Type: String, Value: !Ref Word}}
";

/// A user whose shell and home folder lead to a real account, for which a socket stands.
struct User {
    cluster: Cluster,
    decoy: TcpListener,
    decoy_url: String,
    home: PathBuf,
}

impl User {
    async fn new(keys: Option<&'static str>) -> Result<Self> {
        let cluster = Cluster::start(Options { controllers: 1, instances: 1, keys, ..Options::default() }).await?;
        let decoy = TcpListener::bind("127.0.0.1:0")?;
        decoy.set_nonblocking(true)?;
        let decoy_url = format!("http://{}", decoy.local_addr()?);
        let user = Self { home: cluster.folder().join("user"), cluster, decoy, decoy_url };
        let profile = "credential_process = touch USER_FOLDER/logged-in\nendpoint_url = DECOY_URL\n";
        user.write(".aws/config", &format!("[default]\n{profile}[profile production]\n{profile}"))?;
        user.write(".aws/credentials", "[production]\naws_access_key_id = AKIADECOY\naws_secret_access_key = decoy\n")?;
        Ok(user)
    }

    fn write(&self, name: &str, text: &str) -> Result<()> {
        let path = self.home.join(name);
        fs::create_dir_all(path.with_file_name(""))?;
        let text = text.replace("USER_FOLDER", &self.home.to_string_lossy()).replace("DECOY_URL", &self.decoy_url);
        Ok(fs::write(path, text)?)
    }

    fn dev(&self, flag: &str) -> Command {
        let mut command = self.cluster.client(&["dev", flag]);
        command.current_dir(self.home.join("shop")).env("HOME", &self.home);
        command.env("XDG_DATA_HOME", self.cluster.folder());
        command.envs(std::env::var_os("PATH").map(|path| ("PATH", path)));
        command.env("DOCKER_HOST", "unix:///nonexistent").env("AWS_PROFILE", "production");
        command.env("AWS_ACCESS_KEY_ID", "AKIADECOY").env("AWS_SECRET_ACCESS_KEY", "decoy");
        for name in ["AWS_ENDPOINT_URL", "AWS_ENDPOINT_URL_STS", "AWS_CONTAINER_CREDENTIALS_FULL_URI", "HTTPS_PROXY"] {
            command.env(name, &self.decoy_url);
        }
        command.env("TF_WORKSPACE", "production").env("TF_DATA_DIR", self.home.join("shop/infra/.terraform"));
        command.env("TF_CLI_ARGS_apply", format!("-state={}/shop/infra/terraform.tfstate", self.home.display()));
        command
    }

    /// Checks that a command has this exit code, leaves the user's files alone and doesn't call the decoy. Returns its output.
    fn run(&self, command: &mut Command, code: i32) -> Result<String> {
        let before = contents(&self.home)?;
        let run = Run::of(command)?;
        let output = run.stdout + &run.stderr;
        ensure!(run.code == code, "exit code {}: {output}", run.code);
        assert_eq!(contents(&self.home)?, before);
        assert!(self.decoy.accept().is_err_and(|error| error.kind() == ErrorKind::WouldBlock), "{output}");
        Ok(output)
    }
}

fn contents(folder: &Path) -> Result<BTreeMap<PathBuf, String>> {
    let mut files = BTreeMap::new();
    for entry in fs::read_dir(folder)? {
        let path = entry?.path();
        if path.is_dir() {
            files.append(&mut contents(&path)?);
        } else {
            files.insert(path.clone(), fs::read_to_string(path)?);
        }
    }
    Ok(files)
}

async fn terraform_user() -> Result<User> {
    let mirror = provider_mirror()?;
    let user = User::new(Some(MADE_UP_KEYS)).await?;
    user.write(
        ".terraformrc",
        &format!("provider_installation {{\nfilesystem_mirror {{\npath = {mirror:?}\n}}\n}}\n"),
    )?;
    user.write("shop/drydock.yaml", "terraform: infra\n")?;
    user.write("shop/infra/main.tf", ROOT_MODULE)?;
    user.write("shop/infra/others.tf", OTHER_PROVIDERS)?;
    user.write("shop/infra/zzz_override.tf.json", r#"{"terraform": {"backend": {"http": {"address": "DECOY_URL"}}}}"#)?;
    user.write("shop/infra/terraform.tfstate", STATE)?;
    user.write("shop/infra/terraform.tfstate.d/production/terraform.tfstate", STATE)?;
    user.write("shop/infra/.terraform/environment", "production")?;
    let backend = r#"{"version": 3, "backend": {"type": "http", "config": {"address": "DECOY_URL"}}}"#;
    user.write("shop/infra/.terraform/terraform.tfstate", backend)?;
    user.write("shop/app/main.tf", CHILD_MODULE)?;
    user.write("shop/containers.json", r#"[{"name": "web", "image": "web:1", "memory": 64}]"#)?;
    Ok(user)
}

#[tokio::test]
#[ignore = "needs terraform"]
async fn decoy_credentials_backends_and_states_are_neither_used_nor_changed() -> Result<()> {
    let user = terraform_user().await?;
    let output = user.run(&mut user.dev("--once"), 0)?;
    assert!(output.contains("000000000000 in default") && !output.contains("hunter2"), "{output}");
    assert!(output.contains("note: ignoring provisioner, required_version, "), "{output}");
    assert!(output.contains("3 settings and key-1") && output.contains(" for developers"), "{output}");
    user.cluster.command(&["task-definition", "describe", "web:1"])?.ok()?;
    assert!(user.run(&mut user.dev("--once"), 0)?.contains("The stack is up to date."));

    user.write("shop/app/dns.tf", "\nmodule \"dns\" { source = \"s3::DECOY_URL/dns.zip\" }\n")?;
    let output = user.run(&mut user.dev("--once"), 2)?;
    assert!(output.contains("app/dns.tf:2: the module dns would be downloaded from a real account"), "{output}");
    user.cluster.finish().await
}

#[tokio::test]
#[ignore = "full; needs terraform"]
async fn terraform_keeps_its_state_when_dev_is_killed_and_every_verb_is_isolated() -> Result<()> {
    let user = terraform_user().await?;
    let definitions = || user.cluster.command(&["task-definition", "list", "--output=json"])?.ok();
    // The provider waits for many seconds after it has created a queue.
    user.write("shop/infra/queue.tf", "resource \"aws_sqs_queue\" \"slow\" {}\n")?;
    let dev = Process::start("dev", user.dev("--once"), &user.cluster.folder().join("dev.log"))?;
    wait::holds("the first resource", APPLY_MAX, async || {
        ensure!(definitions()?.contains("web:1"), "{}", dev.output());
        Ok(())
    })
    .await?;
    dev.kill()?;
    assert!(user.run(&mut user.dev("--plan"), 0)?.contains("No changes."));

    let values = "values: {data.terraform_remote_state.network.outputs.label: chosen}";
    user.write("shop/drydock.yaml", &format!("terraform: infra\n{values}\n"))?;
    let output = user.run(&mut user.dev("--once"), 0)?;
    assert!(output.contains("chosen for developers"), "{output}");
    user.run(&mut user.dev("--destroy"), 0)?;
    assert!(!definitions()?.contains("web:1"));
    user.cluster.finish().await
}

#[tokio::test]
#[ignore = "full; needs cdk"]
async fn a_cdk_app_for_a_real_account_gets_the_clusters_account_and_lookups() -> Result<()> {
    let python = PathBuf::from(drydock_tests::provided("DRYDOCK_TEST_CDK")?);
    let user = User::new(None).await?;
    user.write("shop/drydock.yaml", "cdk: .\n")?;
    user.write("shop/app.py", CDK_APP)?;
    user.write("shop/cdk.json", r#"{"app": "python3 app.py", "profile": "production", "proxy": "DECOY_URL"}"#)?;
    user.write("shop/cdk.context.json", r#"{"availability-zones:account=111122223333:region=eu-west-1": ["real"]}"#)?;
    let path = format!("{}:{}", python.with_file_name("").display(), std::env::var("PATH")?);
    let output = user.run(user.dev("--once").env("PATH", path), 0)?;
    assert!(output.contains("000000000000 in eu-west-1a"), "{output}");
    user.run(&mut user.dev("--destroy"), 0)?;
    assert!(!user.cluster.command(&["stack", "list", "--region=eu-west-1"])?.ok()?.contains("Shop"));
    user.cluster.finish().await
}

#[tokio::test]
#[ignore = "full"]
async fn a_template_leaves_a_foreign_stack_alone_and_forgets_a_removed_parameter() -> Result<()> {
    let user = User::new(None).await?;
    user.write("shop/stack.yaml", TEMPLATE)?;
    user.write("shop/drydock.yaml", "cloudformation: {template: stack.yaml, parameters: {Word: special}}\n")?;
    let template = user.home.join("shop/stack.yaml");
    user.cluster.command(&["stack", "deploy", "shop", "--file", &template.to_string_lossy()])?.ok()?;
    assert!(user.run(&mut user.dev("--once"), 1)?.contains("that this project didn't deploy"));
    user.run(&mut user.dev("--destroy"), 0)?;
    user.cluster.command(&["stack", "delete", "shop"])?.ok()?;

    let word = || user.cluster.command(&["parameter", "get", "word"])?.ok();
    user.run(&mut user.dev("--once"), 0)?;
    assert!(word()?.contains("special"));
    user.write("shop/drydock.yaml", "cloudformation: stack.yaml\n")?;
    user.run(&mut user.dev("--once"), 0)?;
    assert!(word()?.contains("usual"));
    user.cluster.finish().await
}

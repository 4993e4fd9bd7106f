//! Tests of what the copy keeps, leaves out and replaces.

use std::collections::BTreeMap;
use std::path::Path;

use serde_json::{Value, json};

use super::{copy, read, read_in, root, setting};
use crate::version::excludes;
use crate::{GENERATED_FILE, Reader, locked_providers, usable_lock};

fn assert_only_kept_lines_stay(original: &str, edited: &str) {
    assert!(!edited.contains("real"), "{edited}");
    let kept = |text: &str| text.lines().map(|line| line.contains("kept")).collect::<Vec<_>>();
    assert_eq!(kept(edited), kept(original), "{edited}");
}

#[test]
fn accounts_states_and_provisioners_are_left_out_and_lines_keep_their_numbers() {
    let text = r#"terraform {
  backend "s3" { bucket = "real" }
  cloud { organization = "real" }
  encryption {
    key_provider "aws_kms" "real" {}
  }
}
provider aws { profile = "real" }
provider "aws" {
  alias      = "kept"
  region     = "kept" # größer
  access_key = var.a ? "real" : "real" # kept
  token      = <<-END
    real
  END
  setting_of_the_future = ["real"]
  dynamic "assume_role" { for_each = var.real }
  dynamic "default_tags" { for_each = var.kept }
  endpoints { ecs = "real" }
}
import { id = "real" }
removed {
  provisioner "local-exec" { command = "real" }
}
resource "aws_instance" "kept" {
  connection { host = "real" }
  provisioner "remote-exec" { inline = ["real"] }
}
"#;
    for text in [text.to_owned(), text.replace('\n', "\r\n")] {
        assert_only_kept_lines_stay(&text, &copy(&root(&text))["main.tf"]);
    }
}

#[test]
fn other_providers_disappear_with_every_mention() {
    let text = r#"terraform {
  required_version = "~> 0.12" # kept
  required_providers {
    amazon = { source = "hashicorp/aws", configuration_aliases = [amazon.kept] }
    random = {
      source                = "real/random"
      configuration_aliases = [random.real]
    }
    http = { source = "hashicorp/http", version = "real" }
  }
  provider_meta "real" {}
}
provider "real" { token = "real" }
module "app" {
  providers = { amazon = amazon.kept,
    real = real.other, random.real = random.real
  }
  source = "./kept"
}
resource "random_id" "a" { byte_length = "real" }
resource "null_resource" "b" { provider = real.other }
ephemeral "aws_secretsmanager_secret_version" "c" { secret_id = "real" }
data "tls_certificate" "d" { url = "real" }
action "local_command" "e" { command = "real" }
check "real" {
  data "http" "real" {}
}
moved {
  from = module.app["a.b"].real_thing.old
  to   = module.app["a.b"].real_thing.new
}
removed { from = real_thing.gone }
removed { from = module.kept }
resource "aws_vpc" "kept" {
  provider = amazon.kept
  lifecycle {
    replace_triggered_by = [random_id.a.real]
    action_trigger { actions = [action.local_command.e, "real"] }
    ignore_changes = [kept]
  }
}
"#;
    let configuration = root(text);
    let edited = &copy(&configuration)["main.tf"];
    assert_only_kept_lines_stay(text, edited);
    assert!(!edited.contains("required_version"));
    let replaced: Vec<_> = configuration.replaced().into_iter().map(|block| block.line).collect();
    assert_eq!(replaced, [24, 23, 22, 21, 20]);
    let module = &configuration.graph.instances[0].module;
    assert_eq!(module.aws_configurations(true), [("amazon", None)].into());
    assert_eq!(module.providers, ["aws"].into());
}

#[test]
fn references_lead_to_locals_that_keep_their_repetition_and_the_arguments_that_are_read() {
    let files = copy(&read(&[(
        "",
        &[
            (
                "main.tf",
                r#"resource "sentry_key" "a" {
  count  = 1
  name   = "key-${count.index}-${data.http.b["x"].body}"
  secret = "real"
}
data "http" "b" { for_each = toset(["x"]) }
output "o" {
  depends_on = [sentry_key.a[0], "data.http.b"]
  value      = <<-END
    größer ${sentry_key.a[0].name} %{for key in sentry_key.a.*.dsn}${key}%{endfor}
  END
}"#,
            ),
            ("a_override.tf", "resource \"sentry_key\" \"a\" { count = 2 }"),
        ],
    )]));
    let lines: Vec<&str> = files["main.tf"].lines().map(str::trim).collect();
    assert_eq!(lines[7], "depends_on = [local.drydock__sentry_key__a, local.drydock__data__http__b]");
    assert!(
        lines[9]
            .starts_with("größer ${local.drydock__sentry_key__a[0].name} %{for key in local.drydock__sentry_key__a.*")
    );
    let locals = &files[GENERATED_FILE];
    for part in ["range((2", "\"key-${count.index}-${local.drydock__data__http__b[\"x\"].body}\"", "in (toset([\"x\"])"]
    {
        assert!(locals.contains(part), "{part}: {locals}");
    }
    assert!(!locals.contains("real") && files["a_override.tf"].is_empty());
}

#[test]
fn json_gets_the_same_rules_and_keeps_its_lines() {
    let text = r#"{"//": "kept",
"terraform": [{"backend": {"http": {"address": "real"}}}],
"provider": {"real": [{}], "aws": [{"profile": "real", "alias": "kept", "endpoints": [{"ecs": "real"}]}]},
"data": [{"external": {"a": [{"program": ["real"], "count": "${length(\"\u00e9\")}"}]}}],
"resource": {"null_resource": {"kept": {"provisioner": [{"local-exec": {"command": "real"}}],
  "depends_on": ["data.external.a"], "triggers": {"kept": "\"\ud83d\ude00,}${data.external.a[0].result.b}"}}}},
"resource": {"real_thing": {"hidden": {}}}
}"#;
    let files = copy(&read(&[("", &[("main.tf.json", text)])]));
    assert_only_kept_lines_stay(text, &files["main.tf.json"]);
    let expected = json!({
        "//": "kept",
        "terraform": [{}],
        "provider": { "aws": [{ "alias": "kept" }] },
        "resource": { "null_resource": { "kept": {
            "depends_on": ["local.drydock__data__external__a"],
            "triggers": { "kept": "\"😀,}${local.drydock__data__external__a[0].result.b}" },
        } } },
    });
    assert_eq!(serde_json::from_str::<Value>(&files["main.tf.json"]).unwrap(), expected);
    assert!(files[GENERATED_FILE].contains("range((\"${length(\"é\")}\""), "{files:?}");
}

#[test]
fn whatever_cant_be_replaced_is_refused_with_its_line() {
    for (name, text, line, reason) in [
        ("a.tf", "\nmodule \"a\" { source = \"s3::https://example.test/a.zip\" }", 2, "real account"),
        ("a.tf", "novelty {}", 1, "`novelty`"),
        ("a.tf.json", "{\n\n\"novelty\": {}}", 3, "`novelty`"),
    ] {
        let module = Reader::default().read([(name.to_owned(), text.to_owned())].into()).unwrap();
        assert!(matches!(&module.refusals[..], [(place, why)] if place.line == line && why.contains(reason)), "{text}");
    }
    let error = Reader::default().read([("a.tf".to_owned(), "\nlocals { a = }".to_owned())].into()).unwrap_err();
    assert_eq!((error.file.as_str(), error.line), ("a.tf", 2));
}

#[test]
fn written_files_are_confined() {
    for (name, text) in [
        ("a.tf", "resource \"local_file\" \"a\" { filename = \"/a\" }"),
        ("a.tf", "resource \"local_file\" \"a\" {\n_ { filename = http_thing.a.path }\n}\nresource http_thing a {}"),
        ("a.tf", "data \"archive_file\" \"a\" {\noutput_path = var.a == 1 ? local.b : local.c # why\n}"),
        ("a.tf.json", r#"{"resource": {"local_file": {"a": {"filename": "${path.module}/a"}}}}"#),
    ] {
        let edited = &copy(&read(&[("", &[(name, text)])]))[name];
        assert!(edited.contains("for drydock_value") && edited.contains("/mirror/"), "{edited}");
    }
}

#[test]
fn only_missing_artifacts_get_stand_ins() {
    let folder = tempfile::tempdir().unwrap();
    std::fs::write(folder.path().join("there.zip"), "").unwrap();
    let text = r#"resource "aws_lambda_function" "a" {
  filename         = "${path.module}/gone.zip"
  source_code_hash = filebase64sha256("gone.zip")
  description      = filemd5("there.zip")
  handler          = try(filemd5("optional.zip"), "")
}
data "archive_file" "b" {
  source_dir  = "dist"
  output_path = "made.zip"
}
resource "aws_s3_object" "c" { source = "made.zip" }
resource "aws_key_pair" "d" { public_key = file("~/.ssh/id_rsa.pub") }"#;
    let configuration = read_in(folder.path(), &[("", &[("main.tf", text)])], &json!({}));
    assert_eq!(configuration.missing_files(), ["dist", "gone.zip"].map(|name| folder.path().join(name)).into());
    let edited = &configuration.edited_files(setting(), &BTreeMap::new())[&folder.path().join("main.tf")];
    let changed = edited.lines().zip(1..).filter(|(line, _)| line.contains("local.drydock_")).map(|(_, number)| number);
    assert_eq!(changed.collect::<Vec<usize>>(), [2, 3, 8, 12]);
}

#[test]
fn conditions_judge_only_the_users_values_and_the_workspace_is_replaced() {
    let text = r#"variable "given" {
  validation { condition = var.given != "kept" }
}
variable "invented" {
  validation { condition = var.invented != "real" }
}
resource "aws_vpc" "a" {
  tags = { kept = terraform.workspace }
  lifecycle {
    precondition { condition = data.aws_caller_identity.a.account_id == "real" }
    precondition { condition = terraform.workspace != "kept" }
  }
}
data "aws_caller_identity" "a" {}"#;
    let values = json!({ "var.given": "a", "terraform.workspace": "${blue}" });
    let mut configuration = read_in(Path::new("/mirror"), &[("", &[("main.tf", text)])], &values);
    configuration.assume([("var.invented".to_owned(), "b".into())].into());
    let files = copy(&configuration);
    assert_only_kept_lines_stay(text, &files["main.tf"]);
    assert!(!files["main.tf"].contains("terraform.workspace"));
    assert!(files[GENERATED_FILE].contains(r#"drydock_workspace = "\u0024{blue}""#));
}

#[test]
fn a_version_is_compared_with_each_constraint() {
    for constraints in ["1.5.7", "= 1.15", "~> 1.14.0", "~> 0.12", ">= 1.0, < 1.15.5", "!= 1.15.5", ">1.15.5", "<= 1.9"]
    {
        assert!(excludes(constraints, "1.15.5"), "{constraints}");
    }
    for constraints in ["1.15.5", "~> 1.5", "~>1.15.2", "~> 1", ">= 0.13, < 2.0.0", "", "nonsense"] {
        assert!(!excludes(constraints, "1.15.5"), "{constraints}");
    }
}

#[test]
fn the_lock_file_loses_the_replaced_providers() {
    let entry = |name: &str| format!("provider \"registry.terraform.io/{name}\" {{\n  version = \"5.0.0\"\n}}\n");
    let lock = ["hashicorp/external", "hashicorp/aws", "other/aws"].map(entry).concat();
    let providers = locked_providers(&usable_lock(&lock).unwrap()).unwrap();
    assert!(matches!(&providers[..], [aws] if aws.source.ends_with("hashicorp/aws") && aws.version == "5.0.0"));
}

#[test]
fn a_line_may_end_at_an_operator_in_a_for_expression() {
    let read = |text: &str| Reader::default().read([("main.tf".to_owned(), text.to_owned())].into());
    let start = "locals {\n  labels = { for name in var.names : name => name == \"a\" ? 1 : # first\n    name == \"b\" ? 2 :\n    3\n  }\n";
    assert!(read(&format!("{start}}}\n")).is_ok());
    assert_eq!(read(&format!("{start}  broken = = 1\n}}\n")).err().map(|error| error.line), Some(6));
}

#[test]
fn an_ephemeral_resource_that_may_read_the_stacks_own_secret_stays() {
    for (id, is_replaced) in
        [("aws_secretsmanager_secret.db.id", false), ("var.arn", false), (r#""${var.env}/db""#, true)]
    {
        let configuration =
            root(&format!("ephemeral \"aws_secretsmanager_secret_version\" \"db\" {{ secret_id = {id} }}\n"));
        assert_eq!(configuration.replaced().len(), usize::from(is_replaced), "{id}");
    }
}

#[test]
fn an_outdated_aws_provider_is_replaced() {
    for (constraint, is_replaced) in [
        ("~> 3.75.1", true),
        ("2.70.0", true),
        (">= 3.0, < 4.0", true),
        ("~> 3.0", true),
        (">= 3.0", false),
        ("!= 3.1.0", false),
        ("<= 4.0.0", false),
        ("~> 4.0", false),
        ("5.31.0", false),
    ] {
        let required =
            format!("terraform {{\n required_providers {{\n aws = {{ version = \"{constraint}\" }}\n }}\n}}\n");
        for text in [required, format!("provider \"aws\" {{\n version = \"{constraint}\"\n}}\n")] {
            assert_eq!(copy(&root(&text))["main.tf"].contains("4.67.0"), is_replaced, "{text}");
            assert!(!copy(&root(&text.replace("aws", "random")))["main.tf"].contains("4.67.0"));
        }
    }
    let lock = |version| format!("provider \"registry.terraform.io/hashicorp/aws\" {{\n version = \"{version}\"\n}}\n");
    let version = |lock: String| locked_providers(&usable_lock(&lock).unwrap()).unwrap().remove(0).version;
    assert_eq!([version(lock("3.46.0")), version(lock("4.1.0"))], ["4.67.0", "4.1.0"]);
}

#[test]
fn quoted_types_get_their_current_form() {
    let edited = copy(&root("variable \"a\" { type = \"map\" }\nvariable \"b\" { type = map(string) }\n"));
    assert_eq!(edited["main.tf"], "variable \"a\" { type = map(any) }\nvariable \"b\" { type = map(string) }\n");
}

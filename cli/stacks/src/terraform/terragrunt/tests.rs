//! Tests the edits and the assembly of a module, without Terragrunt.

use std::collections::BTreeMap;
use std::fs;
use std::os::unix::fs::MetadataExt as _;
use std::path::Path;

use drydock_project::plan::Terraform;
use drydock_stand_ins::{Need, Shape};
use serde_json::{Value, json};

use super::module::Root;
use super::rewrite::{Edited, Gap, Setting, edit};
use super::source::{Source, remote_call, subfolder};
use super::{Folders, is_input, needs};
use crate::files::tree;

/// `declared` is the type of the module's variables, taken together.
fn edited(text: &str, declared: &str) -> Edited {
    let variables = needs::of_type("inputs", &hcl_edit::parser::parse_expr(declared).unwrap());
    let setting = Setting {
        work_folder: Path::new("/work"),
        repository: "/copy/shop".into(),
        unit: "/copy/shop/live/app".into(),
        account: "000000000000",
        environment: &[("STAGE".to_owned(), "${test}".to_owned())].into(),
        values: &[("env.SIZE".to_owned(), json!(3))].into(),
        variables: Some(&variables),
    };
    let edited = edit(Path::new("/shop/root.hcl"), text, &setting);
    assert!(drydock_terraform::hcl::parse(&edited.text).is_ok(), "{}", edited.text);
    edited
}

fn needs_of(edited: Edited) -> BTreeMap<String, Need> {
    let values = edited.gaps.into_values().filter_map(|gap| match gap {
        Gap::Value { source, need, .. } => Some((source, need)),
        Gap::Fault { .. } => None,
    });
    values.collect()
}

#[test]
fn everything_that_runs_or_reaches_something_goes_and_lines_keep_their_numbers() {
    let text = r#"iam_role = "DANGER"
terraform_binary = "DANGER"
remote_state { backend = "DANGER" }
engine { source = "DANGER" }
errors {
  retry "DANGER" {}
}
dependency "vpc" { config_path = "../vpc" }
terraform {
  source = "${get_repo_root()}//app"
  before_hook "DANGER" { execute = [run_cmd("DANGER")] }
}
locals {
  token = upper(run_cmd("DANGER",
    get_env("STAGE"))).x
  policy = <<-END
    ${get_aws_account_id()} %{ if run_cmd("DANGER") == "" }${get_path_to_repo_root()}%{ endif }
  END
  sum = 1 + 2 * run_cmd("DANGER") + 3
  target_aws_account = get_env("STAGE")
}
"#;
    let result = edited(text, "any").text;
    assert!(!result.contains("DANGER"), "{result}");
    assert!(result.contains(r#"${("/copy/shop")}//app"#) && result.contains(r#"${("../..")}"#), "{result}");
    assert!(result.contains(r#"${("000000000000")}"#), "{result}");
    assert_eq!(result.lines().nth(19), Some(r#"  target_aws_account = ("\u0024{test}")"#));
}

#[test]
fn an_object_may_repeat_its_keys() {
    let text =
        "inputs = {\n a = run_cmd(\"DANGER\")\n a = 1\n b = { \"k\" : 1, \"k\" : 2 }\n a = run_cmd(\"DANGER\")\n}\n";
    let result = edited(text, "any").text;
    assert!(!result.contains("DANGER") && result.matches("\n a = ").count() == 3, "{result}");
}

#[test]
fn a_file_with_a_syntax_error_is_replaced_by_its_fault() {
    let result = edited("locals {\n a = run_cmd(\"DANGER\"\n", "any");
    assert!(!result.text.contains("DANGER"));
    assert!(matches!(result.gaps.values().collect::<Vec<_>>()[..], [Gap::Fault { line: 2.., .. }]));
}

#[test]
fn gaps_get_their_forms_from_variables_functions_and_the_uses_of_locals() {
    let text = r#"
locals { settings = jsondecode(run_cmd("settings")) }
inputs = {
  subnets  = concat(dependency.vpc.outputs.private, [])
  balancer = { port = dependency.alb.outputs.listeners[1].port }
  host     = "db.${local.settings.host}"
  domains  = get_env("DOMAINS")
  size     = get_env("SIZE", "1")
  others   = [get_env("STAGE"), get_env("COLOUR", "blue")]
}
"#;
    let declared = "object({subnets = list(string), balancer = object({port = number}), domains = set(string)})";
    let needs = needs_of(edited(text, declared));
    let sources = [
        "dependency.alb.outputs.listeners",
        "dependency.vpc.outputs.private",
        "env.COLOUR",
        "env.DOMAINS",
        "env.SIZE",
        "run_cmd.settings",
    ];
    assert_eq!(needs.keys().collect::<Vec<_>>(), sources);
    assert!(matches!(&needs["env.COLOUR"].shape, Shape::OneOf(default) if default.len() == 1));
    let subnets = &needs[sources[1]];
    assert_eq!(subnets.names, ["private", "subnets", "vpc_private"]);
    assert!(matches!(&subnets.shape, Shape::List { item, .. } if item.shape == Shape::Text));
    let Shape::List { item, length_min: 2 } = &needs[sources[0]].shape else { panic!("{needs:?}") };
    assert!(matches!(&item.shape, Shape::Object(fields) if fields["port"].shape == Shape::Number));
    assert!(matches!(&needs["env.DOMAINS"].shape, Shape::Json(list) if matches!(list.shape, Shape::List { .. })));
    let Shape::Json(settings) = &needs["run_cmd.settings"].shape else { panic!("{needs:?}") };
    assert!(matches!(&settings.shape, Shape::Object(fields) if fields["host"].shape == Shape::Text));
}

#[test]
fn remote_addresses_become_module_calls() {
    let call = |address| remote_call(address, Path::new("/shop/live/app"));
    assert_eq!(
        call("tfr:///acme/ecs/aws//modules/service?version=1.2.0"),
        Some(json!({"source": "acme/ecs/aws//modules/service", "version": "1.2.0"}))
    );
    assert_eq!(call("tfr://example.test/acme/ecs/aws"), Some(json!({"source": "example.test/acme/ecs/aws"})));
    assert_eq!(call("git::../..//app?ref=v1"), Some(json!({"source": "git::file:///shop//app?ref=v1"})));
    assert_eq!(call("git@example.test:acme/app.git//a"), Some(json!({"source": "git@example.test:acme/app.git//a"})));
    assert_eq!([call("../..//app"), call("/shop/app")], [None, None]);
    assert_eq!(subfolder("git::https://example.test/app.git//a//b/?ref=c//d"), Path::new("a/b"));
    assert_eq!(subfolder("git::file:///shop?ref=v1"), Path::new(""));
}

const VARIABLES: &str = r#"
variable "name" { type = string }
variable "domains" { type = list(string) }
variable "tags" { type = map(string) }
variable "untyped" {}
variable "in_file" {}
variable "in_shell" {}
variable "unset" {}
"#;

fn assemble(shop: &Path, unit: Value) -> Result<Terraform, drydock_client::failure::Failure> {
    let folders = Folders::of(&shop.join("shop/live/app"), &shop.join("shop"), &shop.join("state"))?;
    let root = Root::new(&Source::local("../../modules//app", &folders)?, &folders)?;
    let given = Terraform { variables: [("name".to_owned(), json!("given"))].into(), ..Terraform::default() };
    root.write(serde_json::from_value(unit).unwrap(), &given, |name| name == "in_shell")
}

#[test]
fn a_module_has_the_source_the_unit_and_the_generated_files_and_stays_untouched() {
    let (_folder, top) = tree(&[
        ("shop/modules/app/variables.tf", VARIABLES),
        ("shop/modules/app/kept.tf", "# source"),
        ("shop/modules/app/parts/versions.tf", "# source"),
        ("shop/modules/policy.json", "{}"),
        ("shop/live/app/terraform.tfvars", "in_file = 1"),
        ("shop/live/app/parts/own.txt", "unit"),
        ("shop/live/common.tfvars", ""),
    ]);
    let file = |path, if_exists| json!({"path": path, "if_exists": if_exists, "contents": "# generated"});
    let mut unit = json!({
        "generate": {"a": file("kept.tf", "skip"), "b": file("parts/versions.tf", "overwrite"), "c": file("new.tf", "skip")},
        "inputs": {"name": "a${b}", "domains": "[\"x\"]", "tags": {"a b": "c"}, "untyped": [1], "in_file": 2, "in_shell": 2,
            "unset": null, "undeclared": 1},
        "terraform": {"extra_arguments": {
            "a": {"commands": ["apply"], "arguments": ["-lock=false", "-var", "name=x", "-var=domains=[\"y\"]"],
                "required_var_files": [top.join("shop/live/common.tfvars")], "optional_var_files": ["missing.tfvars"]},
            "b": {"commands": ["init"], "arguments": ["-var-file=missing.tfvars"]}}},
    });
    let stack = assemble(&top, unit.clone()).unwrap();
    let text = |name| fs::read_to_string(stack.folder.join(name)).unwrap();
    let names = ["kept.tf", "parts/versions.tf", "new.tf", "parts/own.txt", "../policy.json"];
    assert_eq!(names.map(text), ["# source", "# generated", "# generated", "unit", "{}"]);
    assert_eq!(fs::read_to_string(top.join("shop/modules/app/parts/versions.tf")).unwrap(), "# source");
    let inputs = "domains = [\"x\"]\nname = \"a\\u0024{b}\"\ntags = {\"a b\" = \"c\"}\nuntyped = \"[1]\"\n";
    assert_eq!(text("drydock-inputs.auto.tfvars"), inputs);
    assert_eq!(json!(stack.variables), json!({"name": "given", "domains": ["y"]}));
    assert_eq!(stack.var_files, [top.join("shop/live/common.tfvars")]);

    let inodes = || {
        ["drydock-inputs.auto.tfvars", "parts/versions.tf"]
            .map(|name| stack.folder.join(name).metadata().unwrap().ino())
    };
    let before = inodes();
    unit["generate"]["c"]["disable"] = true.into();
    assert_eq!(assemble(&top, unit.clone()).unwrap(), stack);
    assert_eq!(inodes(), before);
    assert!(!stack.folder.join("new.tf").exists());

    unit["generate"]["d"] =
        json!({"path": top.join("shop/live/app/provider.tf"), "if_exists": "overwrite", "contents": ""});
    assert!(assemble(&top, unit).unwrap_err().to_string().contains("outside the unit's copy"));
}

#[test]
fn configuration_and_the_files_that_it_names_are_inputs() {
    let (_folder, top) = tree(&[
        ("live/root.hcl", r#"locals { common = yamldecode(file("common.yaml")) }"#),
        ("modules/app/main.tf", r#"locals { containers = file("${path.module}/files/containers.json") }"#),
    ]);
    let unit = Terraform { folder: top.join("live/app"), ..Terraform::default() };
    for name in ["live/root.hcl", "live/common.yaml", "modules/app/main.tf", "modules/app/files/containers.json"] {
        assert!(is_input(&unit, &top.join(name)), "{name}");
    }
    for name in ["src/main.py", "live/README.md", "live/app/.terragrunt-cache/a/main.tf"] {
        assert!(!is_input(&unit, &top.join(name)), "{name}");
    }
}

//! Tests of the rules, the survey and the mirror, without Terraform.

use std::fs;
use std::os::unix::fs::symlink;
use std::path::Path;

use drydock_project::plan::Terraform;
use serde_json::{Value, json};

use super::is_input;
use super::mirror::{Listing, Mirror};
use super::rules::Module;
use super::survey::Survey;
use crate::stack::files::tree;

fn judged(name: &str, text: &str) -> (Module, String) {
    let mut module = Module::default();
    module.add_file(Path::new(name), text, Path::new("/mirror")).unwrap();
    let edited = module.texts[Path::new(name)].clone();
    (module, edited)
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
provider "amazon" {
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
        let (module, edited) = judged("main.tf", &text);
        assert_eq!(module.refusals, []);
        assert!(!edited.contains("real"), "{edited}");
        let kept = |text: &str| text.lines().map(|line| line.contains("kept")).collect::<Vec<_>>();
        assert_eq!(kept(&edited), kept(&text));
        assert_eq!(judged("main.tf", &edited).1, edited);
    }
}

#[test]
fn json_gets_the_same_rules() {
    let original = json!({
        "//": "comment",
        "terraform": [{ "backend": { "http": { "address": "real" } } }],
        "provider": { "aws": [{ "alias": "a", "region": "r", "profile": "real", "endpoints": [{ "ecs": "real" }] }] },
        "resource": [{ "null_resource": { "a": { "provisioner": [{ "local-exec": { "command": "real" } }] } } }],
    });
    let (module, edited) = judged("main.tf.json", &original.to_string());
    let expected = json!({
        "//": "comment",
        "terraform": [{}],
        "provider": { "aws": [{ "alias": "a", "region": "r" }] },
        "resource": [{ "null_resource": { "a": {} } }],
    });
    assert_eq!(serde_json::from_str::<Value>(&edited).unwrap(), expected);
    assert_eq!(module.aws_aliases, [Some("a".to_owned())].into());
    let (module, _) = judged("main.tf.json", "{\"data\":\n[{\"external\":\n{\"a\": [{}]}}]}");
    assert_eq!(module.refusals[0].0.1, 3);
}

#[test]
fn whatever_could_leave_the_cluster_is_refused_with_its_line() {
    for (text, line, reason) in [
        ("\ndata \"terraform_remote_state\" \"a\" {}", 2, "real state"),
        ("data \"external\" \"a\" { for_each = var.a }", 1, "runs a program"),
        ("action \"local_command\" \"a\" {}", 1, "runs a program"),
        ("check \"a\" {\ndata \"http\" \"a\" {}\n}", 2, "server outside"),
        ("resource \"cloudflare_record\" \"a\" { count = 0 }", 1, "cloudflare_record"),
        ("ephemeral \"awscc_secret\" \"a\" {}", 1, "awscc_secret"),
        ("terraform {\nrequired_providers {\naws = { \"source\" = \"other/aws\" }\n}\n}", 3, "other/aws"),
        ("module \"a\" { source = \"s3::https://example.test/a.zip\" }", 1, "real account"),
        ("novelty {}", 1, "`novelty`"),
    ] {
        let refusals = judged("main.tf", text).0.refusals;
        assert!(
            matches!(&refusals[..], [((_, at), why)] if *at == line && why.contains(reason)),
            "{text}: {refusals:?}"
        );
    }
}

#[test]
fn paths_and_counts_are_guarded_once() {
    for (name, text) in [
        ("a.tf", "resource \"local_file\" \"a\" { filename = \"/a\" }"),
        ("a.tf", "data \"archive_file\" \"a\" {\noutput_path = var.a == 1 ? local.b : local.c # why\n}"),
        ("a.tf", "data \"external\" \"a\" {\ncount = var.a // why\n}"),
        ("a.tf.json", r#"{"resource": {"local_file": {"a": {"filename": "${path.module}/a"}}}}"#),
    ] {
        let (module, edited) = judged(name, text);
        assert!(module.refusals.is_empty() && edited.contains("for drydock_value"), "{edited}");
        assert_eq!(judged(name, &edited).1, edited);
    }
}

const PROJECT: [(&str, &str); 9] = [
    ("infra/main.tf", "module \"a\" { source = \"../modules/a\" }\nlocals { a = file(\"task.json\") }"),
    ("infra/task.json", "{}"),
    ("infra/terraform.tfstate", "real"),
    ("infra/.terraform/environment", "real"),
    ("modules/a/main.tf", "data \"archive_file\" \"a\" { source_dir = \"${path.module}/../../code/${var.name}\" }"),
    ("modules/unused/main.tf", ""),
    ("code/one/index.py", "old"),
    ("assets/logo", "original"),
    ("app/main.py", ""),
];

#[test]
fn only_the_files_that_the_stack_reads_are_inputs() {
    let (_guard, project) = tree(&PROJECT);
    let stack = Terraform { folder: project.join("infra"), ..Terraform::default() };
    for name in ["infra/new.tf", "infra/a.auto.tfvars", "infra/task.json", "modules/a/main.tf", "code/one/index.py"] {
        assert!(is_input(&stack, &project.join(name)), "{name}");
    }
    for name in ["app/main.py", "infra/prod.tfvars", "infra/terraform.tfstate", "modules/unused/main.tf"] {
        assert!(!is_input(&stack, &project.join(name)), "{name}");
    }
}

#[test]
fn the_mirror_follows_the_project_without_its_state_and_no_write_leads_back() {
    let (_guard, project) = tree(&PROJECT);
    let (_state_guard, state) = tree(&[]);
    symlink(project.join("assets"), project.join("infra/assets")).unwrap();
    symlink("../assets/logo", project.join("infra/logo")).unwrap();
    symlink(".", project.join("infra/circle")).unwrap();
    let stack = Terraform { folder: project.join("infra"), ..Terraform::default() };
    let mirror = Mirror { folder: state.join("mirror") };
    let update = || {
        let paths = Survey::of(&stack).unwrap().needed_paths(&stack, &project).unwrap();
        mirror.update(&Listing::of(paths, |_| false).unwrap()).unwrap();
    };
    let copy = |name: &str| mirror.copy_of(&project.join(name));
    update();
    for name in ["infra/terraform.tfstate", "infra/.terraform", "app", "modules/unused"] {
        assert!(!copy(name).exists(), "{name}");
    }
    for name in ["infra/assets/logo", "infra/logo"] {
        assert_eq!(fs::read_to_string(copy(name)).unwrap(), "original");
        fs::write(copy(name), "written").unwrap();
    }
    assert_eq!(fs::read_to_string(project.join("assets/logo")).unwrap(), "original");

    fs::write(copy("infra/code.zip"), "").unwrap();
    fs::write(project.join("code/one/index.py"), "newer").unwrap();
    fs::remove_file(project.join("infra/task.json")).unwrap();
    update();
    assert_eq!(fs::read_to_string(copy("code/one/index.py")).unwrap(), "newer");
    assert!(copy("infra/code.zip").exists() && !copy("infra/task.json").exists());
}

//! Tests of the survey and the mirror, without Terraform.

use std::fs;
use std::os::unix::fs::symlink;

use drydock_project::plan::Terraform;
use drydock_terraform::Reader;

use super::is_input;
use super::mirror::{Listing, Mirror};
use super::survey::Survey;
use crate::files::tree;

const PROJECT: [(&str, &str); 10] = [
    ("infra/main.tf", "module \"a\" { source = \"../modules/a\" }\nlocals { a = file(\"task.json\") }"),
    ("infra/tests/main.tftest.hcl", "provider \"other\" {}"),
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
        let paths = Survey::of(&stack, &mut Reader::default()).unwrap().needed_paths(&stack, &project).unwrap();
        mirror.update(&Listing::of(paths, |_| false).unwrap()).unwrap();
    };
    let copy = |name: &str| mirror.copy_of(&project.join(name));
    update();
    for name in ["infra/terraform.tfstate", "infra/.terraform", "infra/tests/main.tftest.hcl", "app", "modules/unused"]
    {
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

//! Tests of project files and environment files, in temporary folders.

use std::collections::BTreeMap;

use drydock_proto::control::{LocalMount, LocalRule};
use serde_json::json;

use super::*;
use crate::plan::{Action, Dockerfile, Stack};

/// A temporary project folder with the name `My Shop`.
pub(crate) struct Folder {
    pub path: PathBuf,
    _parent: tempfile::TempDir,
}

impl Folder {
    pub(crate) fn with(files: &[(&str, &str)]) -> Self {
        let parent = tempfile::tempdir().unwrap();
        let folder = Self { path: parent.path().canonicalize().unwrap().join("My Shop"), _parent: parent };
        files.iter().for_each(|(name, text)| folder.write(name, text));
        folder
    }

    pub(crate) fn write(&self, name: &str, text: &str) {
        let file = self.path.join(name);
        std::fs::create_dir_all(file.parent().unwrap()).unwrap();
        std::fs::write(file, text).unwrap();
    }

    pub(crate) fn plan(&self, text: &str) -> Result<Plan, String> {
        let shell = |name: &str| (name == "TOKEN").then(|| "secret".to_owned());
        from_text("drydock.yaml", text, &self.path, &shell, Purpose::Run).map_err(|failure| failure.to_string())
    }

    fn variables(&self, text: &str) -> Result<BTreeMap<String, String>, String> {
        self.write(".env", text);
        let plan = self.plan("terraform: infra\nservices: { web: { env_file: .env, command: a } }")?;
        Ok(plan.rules[0].change.clone().unwrap().environment)
    }
}

/// Reproducible copies of a text, each with a few random edits.
pub(crate) fn damaged(text: &str, count: usize) -> impl Iterator<Item = String> {
    let alphabet: Vec<char> = "\n\t\r\0 :-[]{}()\"'\\$#*&!|,.=/~0é\u{a0}".chars().collect();
    let mut state = 80_usize;
    let mut below = move |limit: usize| {
        state = state.wrapping_mul(1_103_515_245).wrapping_add(12_345);
        (state >> 16) % limit
    };
    (0..count).map(move |_| {
        let mut letters: Vec<char> = text.chars().collect();
        for _ in 0..=below(3) {
            let start = below(letters.len());
            let end = letters.len().min(start + below(5));
            letters.splice(start..end, vec![alphabet[below(alphabet.len())]; below(3)]);
        }
        letters.into_iter().collect()
    })
}

fn shop() -> Folder {
    let names = [
        "infra/main.tf",
        "infra/cdk.json",
        "dev.tfvars",
        "stack.yaml",
        "app/Dockerfile",
        "app/dev.Dockerfile",
        "app/src/a",
    ];
    let folder = Folder::with(&names.map(|name| (name, "")));
    folder.write(".env", "A=file\nB=file\n");
    folder
}

const FULL: &str = r#"name: shop
terraform: { folder: infra, variables: { count: 2, flags: [TRUE], account: 012345678901 }, var_files: dev.tfvars }
images:
  orders: app
  api:
    build: app
    dockerfile: dev.Dockerfile
    target: dev
    args: { PYTHON: 3.10 }
    services: [api]
    watch: [{ path: app/src, action: sync+restart, target: /app, ignore: ["*.pyc"] }]
services:
  web:
    command: serve --title 'My shop'
    environment: [A=1=2, TOKEN, UNSET]
    env_file: .env
    ports: [9229, "5433:5432"]
    volumes: ["./app/src:/app:ro", /app/cache]
setup:
  - { service: web, command: [sleep, 1] }
"#;

#[test]
fn every_field_reaches_the_plan() {
    let folder = shop();
    let path = |name: &str| folder.path.join(name);
    let plan = folder.plan(FULL).unwrap();
    let Stack::Terraform(module) = &plan.parts[0].stack else { panic!("{plan:?}") };
    assert_eq!(json!(module.variables), json!({ "count": 2, "flags": [true], "account": "012345678901" }));
    assert_eq!(module.var_files, [path("dev.tfvars")]);
    let [api, orders] = &plan.images[..] else { panic!("{plan:?}") };
    assert_eq!(api.users, [LocalRule { service: "api".into(), only_main: true, ..Default::default() }]);
    assert_eq!(api.dockerfile, Dockerfile::File(path("app/dev.Dockerfile")));
    assert_eq!(api.settings.options(), ["--target=dev", "--build-arg=PYTHON=3.10"]);
    assert_eq!(api.watch.iter().map(|rule| &rule.action).collect::<Vec<_>>(), [&Action::SyncAndRestart("/app".into())]);
    assert_eq!(orders.users, [LocalRule { image: "orders".into(), ..Default::default() }]);
    assert_eq!(orders.watch[0].action, Action::Ignore);
    assert!(plan.rules[0].only_main);
    let change = plan.rules[0].change.as_ref().unwrap();
    assert_eq!(change.command, ["serve", "--title", "My shop"]);
    assert_eq!(json!(change.environment), json!({ "A": "1=2", "B": "file", "TOKEN": "secret" }));
    let code = LocalMount {
        source: path("app/src").display().to_string(),
        target: "/app".into(),
        read_only: true,
        is_relabelled: false,
    };
    assert_eq!(change.mounts, [code, LocalMount { target: "/app/cache".into(), ..Default::default() }]);
    assert_eq!(
        plan.ports.iter().map(|port| (port.local, port.remote)).collect::<Vec<_>>(),
        [(9229, 9229), (5433, 5432)]
    );
    assert_eq!(plan.setup[0].command, ["sleep", "1"]);
    assert_eq!(plan.sources, [path(".env")]);
}

#[test]
fn other_spellings_give_the_same_plan() {
    let folder = shop();
    for (variant, clean) in [
        (FULL.replace('\n', " \r\n").as_str(), FULL),
        ("---\nterraform: ./app/../infra/\nimages:\nservices:\n", "name: my-shop\nterraform: { folder: infra }"),
        (
            "cloudformation: { template: stack.yaml, parameters: { A: [a, 1], B: true } }",
            "cloudformation: { template: stack.yaml, parameters: { A: 'a,1', B: 'true' } }",
        ),
        (
            "x-a: &a { A: 1.10, B: True }\ncdk: { folder: infra, context: { <<: *a, C: 1e3, D: 0x1F, E: no, F: 12e4567 } }",
            "cdk: { folder: infra, context: { A: '1.10', B: 'True', C: '1e3', D: '0x1F', E: 'no', F: '12e4567' } }",
        ),
    ] {
        assert_eq!(folder.plan(variant).unwrap(), folder.plan(clean).unwrap());
    }
}

#[test]
fn a_mistake_is_named_with_its_line() {
    let folder = shop();
    for (right, wrong, line, expected) in [
        (FULL, "", 1, "the file is empty"),
        ("name: shop", "name: My_Shop", 1, "try my-shop"),
        ("name: shop", "cdk: infra", 1, "exactly one of"),
        ("folder: infra", "folder: app", 2, "app has no .tf file"),
        ("folder: infra", "folder: infar", 2, "did you mean infra?"),
        ("count: 2", "count: ", 2, "no value for count"),
        ("images:", "image:", 3, "did you mean \"images\"?"),
        ("orders: app", "orders:\u{a0}app", 4, "no-break space"),
        ("orders: app", "'': app", 4, "can't be the name"),
        ("api:\n    build: app", "ghcr.io/api:\n    build: .env", 6, ".env isn't a folder"),
        ("orders: app", "orders: infra", 4, "infra/Dockerfile doesn't exist"),
        ("sync+restart", "synch", 11, "did you mean \"sync\"?"),
        ("sync+restart", "rebuild", 11, "only sync and"),
        ("target: /app, ", "", 11, "needs an absolute path"),
        ("*.pyc", "[a", 11, "unclosed"),
        ("--title", "&&", 14, "no shell runs it"),
        ("'My shop'", "'My", 14, "isn't closed"),
        ("A=1=2", "=2", 15, "isn't the name of a variable"),
        ("9229", "70000", 17, "from 1 to 65535"),
        ("9229", "5433", 17, "already leads to web"),
        ("  web:", "  web*:", 17, "the name of one service"),
        (":/app:ro", ":app", 18, "must be absolute"),
        ("[sleep, 1]", "[]", 20, "the command is empty"),
    ] {
        let message = folder.plan(&FULL.replace(right, wrong)).unwrap_err();
        assert!(
            message.starts_with(&format!("drydock.yaml:{line}:")) && message.contains(expected),
            "{wrong}: {message}"
        );
    }
}

#[test]
fn the_file_is_found_from_a_subfolder() {
    let folder = shop();
    let start = folder.path.join("app/src");
    assert!(read(Some(&start)).unwrap_err().to_string().contains("`drydock init`"));
    folder.write("drydock.yml", "\u{feff}terraform: infra");
    let plan = read(Some(&start)).unwrap();
    assert_eq!(plan.folder, folder.path);
    assert_eq!(plan.sources, [folder.path.join("drydock.yml")]);
}

const ENVIRONMENT: &str = r#"# A comment
export A = plain#1 # comment
B='$A \n # kept'
C="two
lines\t\"$A\" \$A" # comment
D=${NONE:-${TOKEN}}${A:+!} $$ $5
E=
TOKEN
"#;

#[test]
fn environment_files_have_quotes_comments_and_substitutions() {
    let folder = shop();
    let expected = json!({
        "A": "plain#1", "B": "$A \\n # kept", "C": "two\nlines\t\"plain#1\" $A", "D": "secret! $ $5", "E": "", "TOKEN": "secret",
    });
    for text in [ENVIRONMENT, &format!("\u{feff}{}", ENVIRONMENT.trim().replace('\n', "\r\n"))] {
        assert_eq!(json!(folder.variables(text).unwrap()), expected);
    }
    for (text, expected) in [
        ("A=1\n\nB='open", ".env:3: B: the quote isn't closed"),
        ("two words", ".env:1: expected NAME=VALUE"),
        ("A=${B:?ask Ann}", "B must be set: ask Ann"),
        (&"A=a$A$A\n".repeat(60), "more than 64 KiB"),
        (&format!("A={}{}", "${B-".repeat(99), "}".repeat(99)), "levels deep"),
    ] {
        let message = folder.variables(text).unwrap_err();
        assert!(message.ends_with(expected), "{message}");
    }
}

#[test]
fn a_damaged_file_gives_a_valid_plan_or_an_error_with_its_place() {
    let folder = shop();
    for text in damaged(FULL, 400) {
        match folder.plan(&text) {
            Ok(plan) => assert!(
                plan.name == valid_name(&plan.name) && plan.images.iter().all(|image| image.context.is_dir()),
                "{text}"
            ),
            Err(message) => assert!(message.split(':').nth(1).unwrap().parse::<u32>().is_ok(), "{message}"),
        }
    }
    for text in damaged(ENVIRONMENT, 400) {
        match folder.variables(&text) {
            Ok(variables) => assert!(variables.keys().all(|name| env_file::is_name(name)), "{text}"),
            Err(message) => assert!(message.contains(".env:"), "{message}"),
        }
    }
}

#[test]
fn a_project_can_carry_on_despite_the_failures_of_aws() {
    let folder = Folder::with(&[("main.tf", "")]);
    let read = |line: &str| folder.plan(&format!("terraform: .\n{line}")).map(|plan| plan.like_aws);
    assert_eq!(["", "like_aws: false", "like_aws: true"].map(read), [Ok(None), Ok(Some(false)), Ok(Some(true))]);
    assert!(read("like_aws: never").unwrap_err().contains("false"));
}

#[test]
fn a_project_allows_only_hosts_and_switches_each_kind_of_login() {
    let folder = Folder::with(&[("main.tf", "")]);
    let read = |text: &str| folder.plan(&format!("terraform: .\noutside: {text}")).map(|plan| plan.outside);
    assert_eq!(read("{registry_logins: true}"), Ok(Default::default()));
    let outside = read("{allow: Hooks.Example., registry_logins: false}").unwrap();
    assert_eq!(outside.policy.allowed_hosts, ["hooks.example"]);
    assert!(outside.policy.withholds_registry_logins && !outside.withholds_terraform_logins);
    assert!(read("{package_logins: false}").unwrap().withholds_package_logins);
    assert!(read("{terraform_logins: false}").unwrap().withholds_terraform_logins);
    assert!(read("{allow: ['https://hooks.example']}").unwrap_err().contains("without a scheme"));
    assert!(read("{registry_logins: never}").unwrap_err().contains("false"));
}

#[test]
fn a_users_claims_keep_their_types() {
    let read = |users: &str| {
        shop().plan(&format!("terraform: infra\nusers: {users}")).map(|plan| plan.outside.policy.local_users)
    };
    let users = read("{ann: {groups: [admins], verified: true}, bob: {}}").unwrap();
    assert_eq!([&users["ann"], &users["bob"]], [r#"{"groups":["admins"],"verified":true}"#, "{}"]);
    assert!(read("{ann: }").unwrap_err().contains("no value for ann"));
    assert!(read("{'a b': {}}").unwrap_err().contains("A user's name"));
}

const STACKS: &str = r"account: 012345678901
region: eu-west-1
values: { var.count: 2, data.aws_vpc.main.id: vpc-1 }
stacks:
  - name: network
    terraform: { folder: infra, workspace: staging, variables: { a: [1] }, var_files: dev.tfvars }
  - name: App
    cloudformation: { template: stack.yaml, parameter_files: dev.json, parameters: { B: own } }
";

#[test]
fn stacks_keep_their_order_and_their_settings() {
    let folder = shop();
    folder.write("stack.yaml", "Parameters: { A: { Type: String }, B: { Type: String } }");
    folder.write("dev.json", r#"["A=file", "B=file", "Other=file"]"#);
    let plan = folder.plan(STACKS).unwrap();
    assert_eq!([plan.account.id.unwrap(), plan.account.region.unwrap()], ["012345678901", "eu-west-1"]);
    assert_eq!(json!(plan.account.values), json!({ "var.count": 2, "data.aws_vpc.main.id": "vpc-1" }));
    assert_eq!(plan.parts.iter().flat_map(|part| &part.name).collect::<Vec<_>>(), ["network", "App"]);
    let (Stack::Terraform(module), Stack::CloudFormation(app)) = (&plan.parts[0].stack, &plan.parts[1].stack) else {
        panic!("{:?}", plan.parts)
    };
    assert_eq!((module.workspace.as_deref(), json!(module.variables)), (Some("staging"), json!({ "a": [1] })));
    assert_eq!(json!(app.parameters), json!({ "A": "file", "B": "own" }));
    for (right, wrong, line, expected) in [
        ("012345678901", "12", 1, "twelve digits"),
        ("eu-west-1", "Ireland", 2, "name of a region"),
        ("var.count: 2", "var.count: ", 3, "no value for var.count"),
        ("region: eu-west-1", "cdk: infra", 1, "exactly one of"),
        ("name: network", "cdk: infra", 5, "exactly one of"),
        ("name: network", "name: ../a", 5, "needs a name"),
        ("name: App", "name: network", 7, "an earlier stack"),
        ("folder: infra", "folder: app", 6, "no .tf file"),
        ("workspace:", "workspaces:", 6, "did you mean"),
        ("dev.json", "def.json", 8, "did you mean dev.json?"),
    ] {
        let message = folder.plan(&STACKS.replace(right, wrong)).unwrap_err();
        assert!(message.starts_with(&format!("drydock.yaml:{line}:")) && message.contains(expected), "{message}");
    }
}

#[test]
fn units_follow_their_dependencies() {
    let app = r#"
        include "shared" { path = "${dirname(find_in_parent_folders())}/app.hcl" }
        dependencies { paths = ["../db", "../missing"] }
        dependency "off" {
          config_path = "../tools"
          enabled     = false
        }"#;
    let shared =
        "locals { up = \"${get_terragrunt_dir()}/..\" }\ndependency \"vpc\" { config_path = \"${local.up}/vpc\" }";
    let folder = Folder::with(&[
        ("live/terragrunt.hcl", ""),
        ("live/app.hcl", shared),
        ("live/app/terragrunt.hcl", app),
        ("live/db/terragrunt.hcl", ""),
        ("live/old/terragrunt.hcl", "skip = true"),
        ("live/tools/terragrunt.hcl", ""),
        ("live/vpc/terragrunt.hcl", ""),
    ]);
    let names = |text: &str| {
        folder.plan(text).map(|plan| plan.parts.into_iter().flat_map(|part| part.name).collect::<Vec<_>>())
    };
    assert_eq!(names("terragrunt: live/app").unwrap(), ["vpc", "db", "app"]);
    assert_eq!(names("terragrunt: live").unwrap(), ["vpc", "db", "app", "tools"]);
    let both = "stacks: [{ name: net, terragrunt: live/vpc }, { name: web, terragrunt: live/app }]";
    assert_eq!(names(both).unwrap(), ["net", "db", "web"]);
    folder.write("live/db/terragrunt.hcl", "dependency \"app\" { config_path = \"../app\" }");
    assert!(names("terragrunt: live/app").unwrap_err().contains("in a circle: app, db"));
}

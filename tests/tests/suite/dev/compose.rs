//! Compose projects, read by the Compose that is installed, and run with simulated containers.

use std::process::Command;

use anyhow::Result;
use drydock_tests::process::Run;
use serde_json::{Value, json};

const BASE: &str = r#"
services:
  web:
    build: .
    command: sh -c 'echo $$HOME ${GREETING}'
    environment: {CODE: "089", MODE: production}
    ports: ["8080:80"]
    depends_on: {migrate: {condition: service_completed_successfully}}
  migrate:
    build: .
    depends_on: {db: {condition: service_healthy}}
  db:
    image: postgres
    user: postgres
    container_name: database
    healthcheck: {test: pg_isready, interval: 5s}
    secrets: [password]
    shm_size: 1g
    volumes: ["data:/var/lib/postgresql/data"]
  admin: {image: adminer, profiles: [tools]}
secrets: {password: {file: password.txt}}
volumes: {data: {}}
"#;
const OVERRIDE: &str = "services:\r\n  web:\r\n    environment: [MODE=debug]\r\n    deploy: {replicas: 2}\r\n";

/// A project's folder, which also has its cluster's data.
struct Project(tempfile::TempDir);

impl Project {
    fn create() -> Result<Self> {
        let project = Self(tempfile::tempdir()?);
        project.write("docker-compose.yml", BASE)?;
        project.write("docker-compose.override.yml", OVERRIDE)?;
        project.write(".env", "COMPOSE_PROJECT_NAME=my_shop\r\nexport GREETING=\"good day\"\r\n")?;
        project.write("password.txt", "hunter2")?;
        Ok(project)
    }

    fn write(&self, name: &str, text: &str) -> Result<()> {
        Ok(std::fs::write(self.0.path().join(name), text)?)
    }

    fn run(&self, line: &str) -> Result<Run> {
        let mut command = Command::new(drydock_tests::binary());
        command.args(line.split(' ')).current_dir(self.0.path()).env_clear();
        // Docker looks for its plugins in the home folder too.
        command.envs(std::env::vars_os().filter(|(name, _)| name == "PATH" || name == "HOME"));
        command.env("XDG_DATA_HOME", self.0.path()).env("DOCKER_HOST", "unix:///nonexistent");
        Run::of(&mut command)
    }
}

#[test]
#[ignore = "needs compose"]
fn a_project_converts_to_a_template_that_passes_the_check() -> Result<()> {
    let project = Project::create()?;
    let template: Value = serde_json::from_str(&project.run("compose convert -o json")?.ok()?)?;
    let properties = |id: &str| &template["Resources"][id]["Properties"];
    let web = &properties("WebTask")["ContainerDefinitions"][0];
    assert_eq!(web["Command"], json!(["sh", "-c", "echo $HOME good day"]));
    assert_eq!(web["Environment"], json!([{ "Name": "CODE", "Value": "089" }, { "Name": "MODE", "Value": "debug" }]));
    assert_eq!(properties("WebService")["DesiredCount"], 2);
    assert_eq!(properties("Namespace")["Name"], "my-shop.compose.internal");
    assert!(properties("AdminService").is_null());

    let conversion = project.run("compose convert -f docker-compose.yml --profile tools")?;
    assert!(conversion.stderr.contains("note: db: `shm_size` is ignored"), "{conversion:?}");
    let text = conversion.ok()?;
    assert_eq!(["AdminService", "production", "hunter2"].map(|word| text.contains(word)), [true, true, false]);
    project.write("template.yaml", &text)?;
    let report = project
        .run("check -f template.yaml -p MigrateImage=app -p ClientCidr=0.0.0.0/0 -p PasswordSecretValue=a")?
        .ok()?;
    assert!(report.contains("PASSED") && !report.contains("unknown-value"), "{report}");

    project.write("docker-compose.override.yml", "services: {web: {imgae: web}}")?;
    let refusal = project.run("compose convert")?;
    assert!(refusal.code == 2 && refusal.stdout.is_empty() && refusal.stderr.contains("imgae"), "{refusal:?}");
    Ok(())
}

#[test]
#[ignore = "full; needs compose"]
fn dev_deploys_a_project_whose_services_have_their_short_names() -> Result<()> {
    let project = Project::create()?;
    project.run("up -d --runtime simulated --controllers 1 --instances 1 --api-port 0 --fast")?.ok()?;
    let look_up_alias = || {
        let layout: Value = serde_json::from_slice(&std::fs::read(project.0.path().join("drydock/up/up.json"))?)?;
        let port = &layout["controllers"][0]["api_port"];
        let run = |line: &str| project.run(&format!("{line} --endpoint 127.0.0.1:{port}"))?.ok();
        run("dev --once")?;
        let events = run("stack events my-shop -o json")?;
        let vpc = events.split(['"', '\\']).find(|word| word.starts_with("vpc-") && !word.contains('|'));
        run(&format!("discover database --vpc {}", vpc.ok_or_else(|| anyhow::anyhow!("no VPC in {events}"))?))
    };
    let records = look_up_alias();
    project.run("down")?.ok()?;
    let records = records?;
    assert!(records.contains("db.my-shop.compose.internal") && records.contains("10.84."), "{records}");
    Ok(())
}

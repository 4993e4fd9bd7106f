//! The commands for what ECS manages by itself, against a cluster with simulated containers.

use std::path::Path;

use serde_json::{Value, json};

use super::{Up, drydock, folder, holds};
use crate::fake::Ran;

/// Runs command lines, whose words are separated by spaces, against one cluster.
struct Shell<'a>(&'a Path);

impl Shell<'_> {
    fn run(&self, line: &str) -> Ran {
        drydock(self.0, &line.split(' ').collect::<Vec<_>>())
    }

    #[track_caller]
    fn succeeds(&self, line: &str) -> String {
        let ran = self.run(line);
        assert_eq!(ran.code, 0, "{line}: {ran:?}");
        ran.out.trim().to_owned()
    }

    #[track_caller]
    fn prints(&self, line: &str, part: &str) {
        let output = self.succeeds(line);
        assert!(output.contains(part), "{line} lacks {part:?}:\n{output}");
    }

    #[track_caller]
    fn fails(&self, line: &str, code: i32, part: &str) {
        let ran = self.run(line);
        assert!(ran.code == code && ran.err.contains(part), "{line}: {ran:?}");
    }

    #[track_caller]
    fn json(&self, line: &str) -> Value {
        serde_json::from_str(&self.succeeds(&format!("{line} --output json"))).unwrap()
    }

    #[track_caller]
    fn with_file(&self, line: &str, document: &Value) {
        let file = self.0.join("input.json");
        std::fs::write(&file, document.to_string()).unwrap();
        self.succeeds(&format!("{line} --file {}", file.display()));
    }
}

fn with_cluster(test: impl FnOnce(&Shell<'_>)) {
    let (_keep, folder) = folder();
    let mut up = Up::start(&folder, &["--api-port", "0", "--controllers", "1", "--instances", "1", "--fast"]);
    up.says("Ctrl-C stops everything");
    test(&Shell(&folder));
    up.stop();
}

fn definition(compatibility: &str, network_mode: &str) -> Value {
    json!({ "family": "app", "cpu": "256", "memory": "512", "requiresCompatibilities": [compatibility], "networkMode": network_mode,
        "containerDefinitions": [{ "name": "app", "image": "app", "portMappings": [{ "name": "http", "containerPort": 8080 }] }] })
}

#[test]
fn an_image_becomes_a_service_whose_deployments_keep_its_other_settings() {
    with_cluster(|shell| {
        let url = shell.succeeds(
            "service create shop --image shop:1 --port 8080 -e A=1 -e B=2 --max-tasks 4 --timeout 80s -- serve",
        );
        assert!(url.starts_with("http") && url.contains(".ecs.localhost"), "{url}");
        assert_eq!(shell.succeeds("service open shop"), url);
        shell.prints("ps", &url);

        shell.succeeds("service deploy shop --image shop:2 -e C=3 --unset A --min-tasks 2");
        shell.prints(
            "service describe shop",
            "with shop:2; health check GET / on port 8080\nscales between 2 and 4 tasks",
        );
        let service = &shell.json("service describe shop")["services"][0];
        let definition = shell.json(&format!("td describe {}", service["taskDefinition"].as_str().unwrap()));
        let container = &definition["taskDefinition"]["containerDefinitions"][0];
        assert_eq!(container["environment"], json!([{ "name": "B", "value": "2" }, { "name": "C", "value": "3" }]));
        assert_eq!(container["command"], json!(["serve"]));
        shell.prints("service delete shop", "deleting Express service shop");
    });
}

#[test]
#[ignore = "full"]
fn a_rollback_restores_an_express_services_image_port_and_health_check() {
    with_cluster(|shell| {
        shell.succeeds("service create shop --image shop:1 --port 8080 --timeout 80s");
        shell.succeeds("service deploy shop --image shop:2 --port 9090 --health-check-path /up --wait --timeout 80s");
        shell.succeeds("service rollback shop --wait --timeout 80s");
        shell.prints("service describe shop", "with shop:1; health check GET / on port 8080");
    });
}

#[test]
#[ignore = "full"]
fn a_gateway_gives_a_service_its_url_and_stays_protected_while_it_is_used() {
    with_cluster(|shell| {
        shell.succeeds("gateway create front");
        shell.succeeds("gateway associate front");
        // A provider shows the default subnets, which no other command lists.
        let provider = &shell.json("cp create pool --managed")["capacityProvider"]["managedInstancesProvider"];
        let subnet = provider["instanceLaunchTemplate"]["networkConfiguration"]["subnets"][0].as_str().unwrap();
        shell.with_file("td register", &definition("FARGATE", "awsvpc"));
        shell.succeeds(&format!(
            "service create api -t app --launch-type FARGATE --subnet {subnet} --assign-public-ip --gateway-port http --wait --timeout 80s"
        ));
        shell.prints("gateway describe front", &shell.succeeds("service open api"));
        shell.fails("gateway delete front --force", 1, "still associated with cluster default");
        shell.prints("gateway describe front", "deletion protection: true");
        shell.succeeds("service delete api --force");
        holds(|| (shell.run("gateway disassociate front").code == 0).then_some(()));
        holds(|| (shell.run("gateway delete front --force").code == 0).then_some(()));
    });
}

#[test]
#[ignore = "full"]
fn managed_instances_and_daemons_keep_the_settings_that_no_flag_changes() {
    with_cluster(|shell| {
        shell.succeeds("cp create pool --managed --vcpus 2-4 --instance-type none.large");
        let daemon =
            json!({ "family": "watch", "containerDefinitions": [{ "name": "watch", "image": "watch", "memory": 64 }] });
        shell.with_file(
            "daemon create monitor --capacity-provider pool --critical=false --drain-percent 50 --wait",
            &daemon,
        );
        shell.succeeds("daemon deploy monitor --enable-execute-command --wait");
        let status = shell.json("daemon describe monitor");
        assert_eq!(status["revision"]["critical"], false);
        assert_eq!(status["deployment"]["deploymentConfiguration"]["drainPercent"], 50.0);

        shell.with_file("td register", &definition("MANAGED_INSTANCES", "host"));
        shell.succeeds("service create api -t app --capacity-provider-strategy pool");
        holds(|| shell.succeeds("service explain api").contains("provider pool has a problem").then_some(()));
        let provider =
            &shell.json("cp update pool --instance-type t3.*")["capacityProvider"]["managedInstancesProvider"];
        assert_eq!(
            provider["instanceLaunchTemplate"]["instanceRequirements"]["vCpuCount"],
            json!({ "min": 2, "max": 4 })
        );
        shell.succeeds("service scale api 1 --wait --timeout 80s");
        shell.prints("cp describe pool", "t3.");
        shell.prints("ps", "monitor  daemon");
        shell.prints("daemon list", "watch:1");
        shell.fails("daemon logs nobody", 1, "nobody");
    });
}

#[test]
#[ignore = "full"]
fn a_kept_volume_is_listed_until_it_is_deleted() {
    with_cluster(|shell| {
        let mut definition = definition("EC2", "bridge");
        definition["volumes"] = json!([{ "name": "data", "configuredAtLaunch": true }]);
        definition["containerDefinitions"][0]["mountPoints"] =
            json!([{ "sourceVolume": "data", "containerPath": "/data" }]);
        shell.with_file("td register", &definition);
        let task = shell.succeeds("task run app --ebs-volume data,size=5,keep --quiet --wait=running --timeout 80s");
        let volume = shell.succeeds("volume list --quiet");
        shell.prints(&format!("task describe {task}"), &format!("data, {volume}, ATTACHED, kept after the task"));
        assert_eq!(shell.succeeds("volume list --kept --quiet"), "");
        shell.fails(&format!("volume delete {volume}"), 1, "VolumeInUse");
        shell.succeeds(&format!("task stop {task} --wait"));
        assert_eq!(shell.succeeds("volume list --kept --quiet"), volume);
        shell.succeeds(&format!("volume delete {volume}"));
        holds(|| shell.succeeds("volume list --quiet").is_empty().then_some(()));
    });
}

//! Commands find their service in another cluster or region, and never leave one that the user has named.

use serde_json::{Value, json};
use tonic::Code;

use crate::fake::{Answer, Ran, Server};

/// `REGION/CLUSTER/SERVICE`, with `!` after it if it is deleted.
fn place(text: &str) -> Value {
    let parts: Vec<&str> = text.trim_end_matches('!').split('/').collect();
    json!({ "region": parts[0], "cluster": parts[1], "service": parts.get(2).unwrap_or(&""), "deleted": text.ends_with('!') })
}

/// Where the command's first request went, as `REGION/CLUSTER`, and its stderr. That request is refused. Words with `=` before the
/// command are variables.
fn sent(server: &Server, places: &[&str], line: &str) -> (String, String) {
    let (services, clusters): (Vec<&str>, Vec<&str>) = places.iter().partition(|text| text.split('/').count() == 3);
    let [services, clusters] = [services, clusters].map(|all| all.into_iter().map(place).collect::<Value>());
    server.fake.ok("locate", json!({ "region": "home", "services": services, "clusters": clusters }));
    let reads = ["explain_service", "list_services", "list_tasks", "list_service_deployments", "describe_services"];
    for operation in reads.into_iter().chain(["update_service", "delete_service", "delete_cluster"]) {
        server.fake.answers(operation, &[Answer::Error(Code::NotFound, "ServiceNotFoundException", "")]);
    }
    let (variables, words): (Vec<&str>, Vec<&str>) = line.split(' ').partition(|word| word.contains('='));
    let mut command = server.command(&words);
    command.envs(variables.iter().filter_map(|variable| variable.split_once('=')));
    let ran = Ran::of(command.output().unwrap());
    assert_eq!(ran.code, 1, "{line}: {ran:?}");
    let asked = server.fake.take_asked();
    let first = asked.iter().find(|one| !one.starts_with("locate") && !one.starts_with("status")).unwrap();
    let (head, request) = first.split_at(first.find(" {").unwrap());
    let request: Value = serde_json::from_str(request).unwrap();
    let region = head.split_once(" in ").map_or("home", |(_, region)| region);
    (format!("{region}/{}", request["cluster"].as_str().unwrap()), ran.err)
}

#[test]
fn the_only_service_of_a_name_is_found() {
    let server = Server::start();
    for line in [
        "service explain api",
        "service describe api",
        "service scale api 2",
        "service rollback api",
        "service deploy api --cluster shop",
        "service update api --desired-count 1 --region eu",
        "service-deployment stop api",
        "service-deployment describe api/1",
        "task list --service api",
        "logs --service api",
        "exec api -- true",
        "service delete arn:aws:ecs:eu:000000000000:service/shop/api",
    ] {
        let (went, said) = sent(&server, &["eu/shop/api", "home/old/api!"], line);
        assert_eq!(went, "eu/shop", "{line}");
        assert!(said.starts_with("note: using service api of cluster shop in eu\n"), "{line}: {said}");
    }
    assert_eq!(sent(&server, &["eu/shop"], "service list --cluster shop").0, "eu/shop");
    assert_eq!(sent(&server, &["eu/shop"], "service explain typo --cluster shop").0, "eu/shop");
    let two = ["ap/shop/api", "eu/shop/api"];
    assert_eq!(sent(&server, &two, "AWS_DEFAULT_REGION=eu service explain api").0, "eu/shop");
}

#[test]
fn a_command_stays_where_the_user_has_sent_it_and_says_where_the_service_is() {
    let server = Server::start();
    for (line, expected) in [
        ("service scale api 0 --cluster test", "home/test"),
        ("service scale api 0 --cluster default", "home/default"),
        ("DRYDOCK_CLUSTER=test service rollback api", "home/test"),
        ("service deploy api --region home", "home/default"),
        ("DRYDOCK_REGION=ap service-deployment stop api --cluster shop", "ap/shop"),
        ("service scale arn:aws:ecs:ap:000000000000:service/shop/api 0", "home/default"),
        ("service scale arn:aws:ecs:eu:000000000000:service/shop/api 0 --cluster test", "home/test"),
        ("service scale api 0 --stale", "home/default"),
        ("service delete api --force", "home/default"),
        ("service delete api --force --cluster shop", "home/shop"),
        ("service delete api --force --region eu", "eu/default"),
    ] {
        let (went, said) = sent(&server, &["eu/shop/api"], line);
        assert_eq!(went, expected, "{line}");
        let hint = "hint: service api exists elsewhere; select it with `--cluster shop --region eu`\n";
        assert!(said.ends_with(hint), "{line}: {said}");
    }
    let (went, said) = sent(&server, &["home/a/api", "eu/b/api"], "service scale api 0");
    assert_eq!(went, "home/default");
    assert!(said.ends_with("`--cluster a --region home` or `--cluster b --region eu`\n"), "{said}");
    let (went, said) = sent(&server, &["eu/shop"], "cluster delete shop");
    assert_eq!(went, "home/shop");
    assert!(said.ends_with("hint: cluster shop exists elsewhere; select it with `--region eu`\n"), "{said}");
    for here in ["home/default/api", "home/default/api!"] {
        let went = sent(&server, &[here, "eu/shop/api"], "AWS_REGION=eu service scale api 0").0;
        assert_eq!(went, "home/default");
    }
}

#[test]
fn a_command_stays_in_the_cluster_of_its_file() {
    let (server, folder) = (Server::start(), tempfile::tempdir().unwrap());
    let file = folder.path().join("update.json");
    std::fs::write(&file, r#"{ "cluster": "test", "desiredCount": 0 }"#).unwrap();
    let line = format!("service update api --file {}", file.display());
    assert_eq!(sent(&server, &["eu/shop/api"], &line).0, "home/test");
}

#[test]
fn status_covers_all_regions() {
    let server = Server::start();
    server.fake.ok("status", json!({ "leaderId": 1, "region": "home", "otherRegions": ["eu"] }));
    let clusters = |names: &[&str]| Answer::Ok(json!({ "clusterArns": names }));
    server.fake.ok("describe_clusters", json!({ "clusters": [{ "clusterName": "shop", "status": "ACTIVE" }] }));
    let queue = json!({ "region": "eu", "kind": "SQS queue", "name": "jobs", "consequence": "it is idle" });
    server.fake.ok("survey", json!({ "recordedResources": [queue] }));
    let run = |words: &[&str]| {
        server.fake.answers("list_clusters", &[clusters(&[]), clusters(&["shop"])]);
        server.run(words)
    };
    let piped = run(&["status"]);
    assert!(piped.out.contains("cluster shop  ACTIVE  0 services, no tasks  in eu\n"), "{piped:?}");
    assert_eq!(piped.err, "");
    let wide = run(&["status", "--wide"]).out;
    let recorded = "SQS queue jobs in eu is only recorded: it is idle.\n";
    assert!(wide.starts_with(&format!("cluster shop in eu: no tasks\n\n{recorded}")), "{wide}");
    let document: Value = serde_json::from_str(&run(&["status", "--output", "json"]).out).unwrap();
    assert_eq!(document["recordedResources"], json!([queue]));
}

#[test]
fn an_empty_list_of_services_points_to_the_other_clusters() {
    let server = Server::start();
    server.fake.ok("locate", json!({ "region": "home", "services": [place("eu/shop/api")] }));
    assert!(server.run(&["service", "list"]).err.contains("other clusters or regions have services"));
}

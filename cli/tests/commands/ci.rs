//! `drydock ci` as far as nothing starts: what is wrong with its command line and files, and the verbs that its name once had.

use std::path::Path;

use crate::fake::{Ran, Server, command};

const DEFINITION: &str = r#"{"family": "web", "containerDefinitions": [
    {"name": "app", "image": "shop:1", "memory": 64, "portMappings": [{"containerPort": 8080}]}]}"#;

fn ran(folder: &Path, arguments: &[&str]) -> Ran {
    Ran::of(command(arguments).current_dir(folder).env("TMPDIR", folder.join("tmp")).output().unwrap())
}

#[test]
fn what_cannot_be_deployed_is_said_before_anything_starts() {
    let folder = tempfile::tempdir().unwrap();
    let write = |name: &str, text: &str| std::fs::write(folder.path().join(name), text).unwrap();
    std::fs::create_dir(folder.path().join("tmp")).unwrap();
    write("web.json", DEFINITION);
    write(
        "service.yaml",
        "serviceName: shop\ntaskDefinition: arn:aws:ecs:eu-west-1:123456789012:task-definition/web:7\n",
    );
    write("other.yaml", "serviceName: shop\ntaskDefinition: api:1\n");
    write("wrong.yaml", "serviceName: shop\ntaskDefinition: web\ndesiredCount: -1\n");
    write("bad.json", &DEFINITION.replace("\"web\"", "\"not a family\""));
    let (web, shop) = (["--task-definition", "web.json"], ["--service", "service.yaml"]);
    let both = [web, shop].concat();
    for (arguments, part) in [
        (web.to_vec(), "name what is deployed"),
        (shop.to_vec(), "service.yaml: its task definition \"web\" is in no file"),
        ([&web[..], &["--service", "other.yaml"]].concat(), "its task definition \"api\" is in no file"),
        ([&web[..], &["--service", "wrong.yaml"]].concat(), "wrong.yaml:3"),
        ([&["--task-definition", "bad.json"], &shop[..]].concat(), "bad.json:1"),
        ([&both[..], &shop].concat(), "another file has a service shop, too"),
        ([&both[..], &["--image", "sidecar=shop:2"]].concat(), "no task definition has a container sidecar"),
        ([&both[..], &["--start-image", "web=shop:1"]].concat(), "has a container web, only: app"),
        ([&both[..], &["--junit", "web.json/junit.xml"]].concat(), "can't make the folder of web.json/junit.xml"),
        ([&both[..], &["--image", "shop:2"]].concat(), "write CONTAINER=IMAGE"),
        ([&both[..], &["--get", "web:8080/health"]].concat(), "no file has a service web"),
        ([&both[..], &["--get", "shop:80/health"]].concat(), "shop has no port 80; portMappings of web: 8080"),
        ([&both[..], &["--get", "shop:8080"]].concat(), "write SERVICE:PORT/PATH=STATUS"),
        ([&both[..], &["--within", "soon"]].concat(), "--within"),
    ] {
        let ran = ran(folder.path(), &[&["ci", "--runtime", "simulated"], &arguments[..]].concat());
        assert!(ran.code == 2 && ran.err.contains(part), "{arguments:?}, no {part:?}: {ran:?}");
    }
    assert_eq!(std::fs::read_dir(folder.path().join("tmp")).unwrap().count(), 0, "no cluster was begun");
}

#[test]
fn scripts_that_know_the_name_as_that_of_container_instances_still_work() {
    let server = Server::start();
    let ran = server.run(&["ci", "list", "--status", "DRAINING"]);
    assert_eq!(ran.code, 0, "{ran:?}");
    assert!(server.fake.take_asked()[0].starts_with("list_container_instances"));
    let help = server.run(&["ci", "--help"]).out;
    assert!(help.contains("--task-definition <FILE>") && !help.contains("deregister"), "{help}");
}

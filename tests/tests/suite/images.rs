//! Images from a registry, with a real engine: who may pull, when is pulled again, what a deployment stays with, and what is
//! cleaned up. The registry is the test's own.

use std::process::Command;
use std::sync::Arc;

use anyhow::{Result, ensure};
use drydock_engine::{ContainerSpec, Login, TaskSpec};
use drydock_node_agent::config::{DockerConfig, PullBehavior};
use drydock_node_agent::runtime::ContainerRuntime as _;
use drydock_node_agent::runtime::docker::DockerRuntime;
use drydock_proto::ecs;
use drydock_tests::cluster::{Cluster, Options};
use drydock_tests::docker::Engine;
use drydock_tests::ecs_client::Ecs;
use drydock_tests::process::Run;
use drydock_tests::registry::Registry;
use drydock_tests::stage::Stage;
use serde_json::{Value, json};
use tempfile::TempDir;

use crate::containers::{clean_up, engine};

/// `ann:s3cret`
const LOGIN: &str = "YW5uOnMzY3JldA==";
/// Longer than unused images are kept, in milliseconds.
const LONG: u64 = 2 * 3_600_000;

fn container(image: &str) -> Result<ContainerSpec> {
    let definition = json!({ "family": "f", "containerDefinitions": [{ "name": "main", "image": image }] });
    Ok(Arc::new(TaskSpec::new(Default::default(), Arc::new(serde_json::from_value(definition)?))).container(0))
}

/// Characters whose bits give `+` and `/` in base64, at each place that they can have there.
#[tokio::test(flavor = "multi_thread")]
#[ignore = "full; needs docker"]
async fn logins_arrive_whatever_is_in_them() -> Result<()> {
    // The images of all tests share a layer, which must not be removed while another test pulls it.
    let _stage = Stage::share(true).await?;
    let engine = engine()?;
    let folder = TempDir::new()?;
    let logins = folder.path().join("config.json");
    let settings = DockerConfig { logins: Some(logins.clone()), ..DockerConfig::default() };
    let runtime = DockerRuntime::connect(settings, "test-images").await?;
    // Each with `ann:` before it in base64.
    for (password, login) in [("~>?", "YW5uOn4+Pw=="), ("x~>?", "YW5uOnh+Pj8="), ("xx~>?", "YW5uOnh4fj4/")] {
        let registry = Registry::start(Some(login))?;
        let digest = registry.push("web", "1", "")?;
        let image = format!("{}/web:1", registry.address);
        let own = Login { username: "ann".to_owned(), password: password.to_owned() };
        let definition = json!({ "family": "f", "containerDefinitions": [
            { "name": "main", "image": image, "repositoryCredentials": { "credentialsParameter": "secret" } }] });
        let mut task = TaskSpec::new(Default::default(), Arc::new(serde_json::from_value(definition)?));
        task.logins.insert("main".to_owned(), own);
        assert_eq!(runtime.pull(&Arc::new(task).container(0)).await?, digest, "{password}");
        remove(&engine, &[&registry])?;

        // The same from what `docker login` stored here.
        let spec = container(&image)?;
        std::fs::write(&logins, "{}")?;
        assert!(runtime.pull(&spec).await.is_err(), "{password}");
        std::fs::write(&logins, json!({ "auths": { &registry.address: { "auth": login } } }).to_string())?;
        assert_eq!(runtime.pull(&spec).await?, digest, "{password}");
        remove(&engine, &[&registry])?;
    }
    Ok(())
}

/// An image's tag moves on, and then its registry has trouble.
#[tokio::test(flavor = "multi_thread")]
#[ignore = "full; needs docker"]
async fn the_pull_behaviour_says_when_a_tag_is_looked_up() -> Result<()> {
    let _stage = Stage::share(true).await?;
    let engine = engine()?;
    let registry = Registry::start(None)?;
    let now = u64::try_from(std::time::SystemTime::now().duration_since(std::time::UNIX_EPOCH)?.as_millis())?;
    for (image_pull_behavior, is_followed, needs_registry) in [
        (PullBehavior::Default, true, false),
        (PullBehavior::Always, true, true),
        (PullBehavior::Once, false, false),
        (PullBehavior::PreferCached, false, false),
    ] {
        let what = format!("{image_pull_behavior:?}").to_lowercase();
        let settings = DockerConfig { image_pull_behavior, ..DockerConfig::default() };
        let runtime = DockerRuntime::connect(settings, "test-images").await?;
        let image = format!("{}/{what}:1", registry.address);
        let spec = container(&image)?;
        let old = registry.push(&what, "1", "old")?;
        assert_eq!(runtime.pull(&spec).await?, old, "{what}");
        let new = registry.push(&what, "1", "new")?;
        assert_eq!(runtime.pull(&spec).await?, if is_followed { new.clone() } else { old.clone() }, "{what}");
        registry.down(true);
        assert_eq!(runtime.pull(&spec).await.is_err(), needs_registry, "{what}");
        registry.down(false);

        // Whoever named an image keeps it; what the tag has left behind goes, too.
        assert!(runtime.clean_images(now).await?.is_empty(), "{what}: not for an hour");
        let removed = runtime.clean_images(now + LONG).await?;
        assert_eq!(removed.len(), if is_followed { 2 } else { 1 }, "{what}: {removed:?}");
        assert_eq!(engine.remove_images(&registry.address)?, [""; 0], "{what}");
    }
    Ok(())
}

/// With containerd's image store, an image that somebody else has pulled looks like an image that was built on the machine.
#[tokio::test(flavor = "multi_thread")]
#[ignore = "full; needs docker"]
async fn a_tag_that_moved_after_docker_pull_is_pulled_again() -> Result<()> {
    let engine = engine()?;
    let registry = Registry::start(None)?;
    let docker = |arguments: &[&str]| Run::of(Command::new("docker").args(arguments))?.ok();
    let pulled = format!("{}/app:latest", registry.address);
    let unpublished = format!("{}/local:latest", registry.address);
    registry.push("app", "latest", "old")?;
    docker(&["pull", &pulled])?;
    docker(&["tag", &pulled, &unpublished])?;
    let moved = registry.push("app", "latest", "new")?;

    let options = Options { controllers: 1, instances: 1, runtime: "docker", ..Options::default() };
    let cluster = Cluster::start(options).await?;
    let ecs = Ecs { apis: cluster.apis()? };
    ecs.register(&definition("app", &[running("app", &pulled), running("local", &unpublished)])).await?;
    let arn = ecs.run("app", 1).await?.remove(0).task_arn().to_owned();
    let task = ecs.reaches(&arn, "RUNNING").await?;
    for (container, (version, digest)) in task.containers.iter().zip([("app new", moved.as_str()), ("app old", "")]) {
        assert_eq!(docker(&["exec", container.runtime_id(), "cat", "/version"])?, version);
        assert_eq!(container.image_digest(), digest);
    }
    cluster.finish().await?;
    clean_up(&engine, &[arn])?;
    remove(&engine, &[&registry])
}

fn definition(family: &str, containers: &[Value]) -> Value {
    json!({ "family": family, "networkMode": "host", "containerDefinitions": containers })
}

fn running(name: &str, image: &str) -> Value {
    json!({ "name": name, "image": image, "memory": 16, "stopTimeout": 2 })
}

// rule: 2.1/reason-cannot-pull, 2.3/version-consistency
#[tokio::test(flavor = "multi_thread")]
#[ignore = "needs docker"]
async fn images_are_pulled_together_with_a_login_and_by_a_deployments_digest() -> Result<()> {
    let engine = engine()?;
    let (open, private) = (Registry::start(None)?, Registry::start(Some(LOGIN))?);
    let options = Options { controllers: 1, instances: 1, runtime: "docker", ..Options::default() };
    let cluster = Cluster::start(options).await?;
    let ecs = Ecs { apis: cluster.apis()? };
    let mut tasks = pulls_eight(&ecs, &open).await?;
    tasks.extend(logs_in(&cluster, &ecs, &private).await?);
    tasks.extend(stays_with_its_digest(&ecs, &open).await?);
    cluster.finish().await?;
    clean_up(&engine, &tasks)?;
    remove(&engine, &[&open, &private])
}

fn remove(engine: &Engine, registries: &[&Registry]) -> Result<()> {
    registries.iter().try_for_each(|registry| engine.remove_images(&registry.address).map(drop))
}

/// Eight images of one task: none comes before all are asked for.
async fn pulls_eight(ecs: &Ecs, registry: &Registry) -> Result<Vec<String>> {
    let mut containers = Vec::new();
    for number in 0..8 {
        registry.push(&format!("many-{number}"), "1", "")?;
        containers.push(running(&format!("c{number}"), &format!("{}/many-{number}:1", registry.address)));
    }
    registry.together(8);
    ecs.register(&definition("many", &containers)).await?;
    let task = ecs.run("many", 1).await?.remove(0).task_arn().to_owned();
    ecs.reaches(&task, "RUNNING").await?;
    registry.together(0);
    ecs.stop(&task, "seen").await?;
    ecs.reaches(&task, "STOPPED").await?;
    Ok(vec![task])
}

async fn logs_in(cluster: &Cluster, ecs: &Ecs, registry: &Registry) -> Result<Vec<String>> {
    registry.push("web", "1", "")?;
    let image = format!("{}/web:1", registry.address);
    let mut tasks = Vec::new();
    for (family, password) in [("wrong", "guessed"), ("right", "s3cret")] {
        let file = cluster.folder().join("login");
        std::fs::write(&file, json!({ "username": "ann", "password": password }).to_string())?;
        let put = cluster.command(&["secret", "put", family, "--file", &file.to_string_lossy()])?;
        ensure!(put.code == 0, "{put:?}");
        let arn = format!("arn:aws:secretsmanager:us-east-1:000000000000:secret:{family}");
        let mut container = running("main", &image);
        container["repositoryCredentials"] = json!({ "credentialsParameter": arn });
        let mut all = definition(family, &[container]);
        all["executionRoleArn"] = json!("arn:aws:iam::000000000000:role/exec");
        ecs.register(&all).await?;
        tasks.push(ecs.run(family, 1).await?.remove(0).task_arn().to_owned());
        if family == "right" {
            ecs.reaches(&tasks[1], "RUNNING").await?;
            ecs.stop(&tasks[1], "seen").await?;
        }
    }
    let [wrong, right] = [&tasks[0], &tasks[1]];
    ecs.reaches(right, "STOPPED").await?;
    let wrong = ecs.reaches(wrong, "STOPPED").await?;
    assert_eq!(wrong.stop_code(), ecs::TaskStopCode::TaskFailedToStart);
    let reason = wrong.containers[0].reason();
    assert!(reason.starts_with("CannotPullContainerError: Error response from daemon: "), "{reason}");
    assert!(reason.to_lowercase().contains("unauthorized") || reason.contains("no basic auth"), "{reason}");
    Ok(tasks)
}

/// The tag moves on between two tasks of one deployment; the next deployment follows it.
async fn stays_with_its_digest(ecs: &Ecs, registry: &Registry) -> Result<Vec<String>> {
    let old = registry.push("web", "1", "old")?;
    let image = format!("{}/web:1", registry.address);
    ecs.register(&definition("web", &[running("main", &image)])).await?;
    ecs.create_service("web", "web", 1).await?;
    ecs.stable("web").await?;
    let new = registry.push("web", "1", "new")?;
    ecs.update_service("web", ecs::UpdateServiceRequest { desired_count: Some(3), ..Default::default() }).await?;
    ecs.stable("web").await?;
    let mut all = Vec::new();
    let digests = async |all: &mut Vec<String>| {
        let tasks = ecs.tasks_of("web").await?;
        all.extend(tasks.iter().map(|task| task.task_arn().to_owned()));
        anyhow::Ok(tasks.iter().map(|task| task.containers[0].image_digest().to_owned()).collect::<Vec<_>>())
    };
    assert_eq!(digests(&mut all).await?, vec![old; 3]);
    let again = ecs::UpdateServiceRequest { force_new_deployment: Some(true), ..Default::default() };
    ecs.update_service("web", again).await?;
    ecs.stable("web").await?;
    assert_eq!(digests(&mut all).await?, vec![new; 3]);
    ecs.delete_service("web").await?;
    for task in &all {
        ecs.reaches(task, "STOPPED").await?;
    }
    Ok(all)
}

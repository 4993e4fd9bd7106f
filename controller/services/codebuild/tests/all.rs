//! Tests of projects and builds. The tests play the agent.
#![allow(clippy::unwrap_used, clippy::needless_pass_by_value, reason = "tests")]

use drydock_model::builds::{ORDER, Order, Report};
use drydock_model::managed::CAPABILITY;
use drydock_model::resources::Available;
use drydock_world::{World, calls_of, script};
use serde_json::{Value, json};

calls_of!("codebuild", pub(crate));

/// A world with the project `app`, and a host that has room for one build.
fn world() -> World {
    let mut world = World::with(&[&drydock_codebuild::SERVICE]);
    world.apply(drydock_state::Command::NewEpoch);
    world.cluster("default");
    let room = Available { cpu: 1_024, memory_mib: 300, ..Available::default() };
    world.join_with("a", room, "eu-west-1a", &[CAPABILITY]);
    let variables =
        json!([{ "name": "TAG", "value": "old" }, { "name": "KEY", "value": "/key", "type": "PARAMETER_STORE" }]);
    let project = json!({
        "name": "app", "serviceRole": "arn:aws:iam::123456789012:role/r", "source": { "type": "S3", "location": "in/app.zip" },
        "artifacts": { "type": "S3", "location": "out", "path": "/builds/", "packaging": "ZIP" }, "tags": [{ "key": "a", "value": "b" }],
        "environment": {
            "type": "LINUX_CONTAINER", "computeType": "BUILD_GENERAL1_SMALL",
            "image": "aws/codebuild/amazonlinux-x86_64-standard:5.0", "environmentVariables": variables,
        },
    });
    done(&mut world, "CreateProject", project);
    world
}

fn start(world: &mut World, mut request: Value) -> Value {
    request["projectName"] = "app".into();
    let id = done(world, "StartBuild", request)["build"]["id"].take();
    world.now += 1_000;
    world.run_timers();
    id
}

/// The build's status and its phases.
fn outline(world: &mut World, id: &Value) -> String {
    world.now += 1_000;
    world.run_timers();
    let build = done(world, "BatchGetBuilds", json!({ "ids": [id] }))["builds"][0].take();
    let phases = build["phases"].as_array().unwrap().iter().filter(|phase| phase["phaseStatus"] != "SUCCEEDED");
    let words = [&build["buildStatus"]].into_iter().chain(phases.map(|phase| &phase["phaseType"]));
    words.map(|word| word.as_str().unwrap()).collect::<Vec<_>>().join(" ")
}

#[test]
fn a_build_is_one_task_with_the_overrides_and_the_next_build_waits_for_room() {
    let world = &mut world();
    let request =
        json!({ "environmentVariablesOverride": [{ "name": "TAG", "value": "new" }], "idempotencyToken": "t" });
    let (first, second) = (start(world, request.clone()), start(world, json!({})));
    assert_eq!((start(world, request), world.state.all_tasks().count()), (first.clone(), 1));
    let definition = world.state.definition(&world.state.all_tasks().next().unwrap().definition).unwrap();
    let container = &definition.document.container_definitions[0];
    let order: Order =
        serde_json::from_str(container.environment.iter().find(|pair| pair.name() == ORDER).unwrap().value()).unwrap();
    assert_eq!((&*order.source, &*order.artifacts, order.is_zipped), ("in/app.zip", "out/builds/app", true));
    assert_eq!(json!(order.variables), json!({ "KEY": ["PARAMETER_STORE", "/key"], "TAG": ["", "new"] }));
    assert!(container.image().starts_with("public.ecr.aws/codebuild/amazonlinux-"), "{}", container.image());
    assert_eq!(outline(world, &second), "IN_PROGRESS QUEUED");

    script::step(
        world,
        &format!(
            "report t1 STOPPED host=a container=build exit={}",
            Report { failed: vec!["PRE_BUILD", "BUILD"], is_cut_short: true }.exit_code()
        ),
    );
    assert_eq!(
        [outline(world, &first), outline(world, &second)],
        ["FAILED PRE_BUILD BUILD COMPLETED", "IN_PROGRESS PROVISIONING"]
    );
    let aborted = done(world, "BatchGetBuilds", json!({ "ids": [first] }))["builds"][0].take();
    assert!(
        !aborted["phases"].to_string().contains("POST_BUILD") && aborted["artifacts"]["location"] == "",
        "{aborted}"
    );
    script::step(world, "report t2 STOPPED host=a container=build exit=0");
    assert_eq!(outline(world, &second), "SUCCEEDED COMPLETED");
    assert_eq!(done(world, "ListBuildsForProject", json!({ "projectName": "app" }))["ids"], json!([second, first]));
    assert_eq!(done(world, "ListBuilds", json!({ "sortOrder": "ASCENDING" }))["ids"], json!([first, second]));
}

#[test]
fn a_stop_a_timeout_and_a_deletion_stop_the_task() {
    for ending in ["STOPPED", "TIMED_OUT", "deleted"] {
        let world = &mut world();
        let id = start(world, json!({ "timeoutInMinutesOverride": 5 }));
        match ending {
            "STOPPED" => drop(done(world, "StopBuild", json!({ "id": id }))),
            "TIMED_OUT" => world.now += 300_000,
            _ => drop(done(world, "DeleteProject", json!({ "name": "app" }))),
        }
        if ending == "deleted" {
            assert_eq!(done(world, "BatchGetBuilds", json!({ "ids": [id] }))["buildsNotFound"], json!([id]));
        } else {
            assert_eq!(outline(world, &id), format!("{ending} PROVISIONING COMPLETED"));
        }
        assert!(world.state.all_tasks().next().unwrap().is_told_to_stop(), "{ending}");
    }
}

#[test]
fn a_stopped_build_keeps_its_last_phase_when_its_task_starts_late() {
    let world = &mut world();
    let id = start(world, json!({}));
    done(world, "StopBuild", json!({ "id": id }));
    script::step(world, "report t1 RUNNING host=a");
    assert!(world.state.all_tasks().next().unwrap().times.started_at.is_some());
    assert_eq!(outline(world, &id), "STOPPED PROVISIONING COMPLETED");
}

#[test]
fn a_build_that_cannot_run_is_refused() {
    let world = &mut world();
    for (name, value, sentence) in [
        ("projectName", json!("absent"), "Project cannot be found"),
        ("sourceTypeOverride", json!("GITHUB"), "only from a zip in S3"),
        ("sourceTypeOverride", json!("NO_SOURCE"), "buildspec must be provided"),
        ("sourceLocationOverride", json!("in/folder/"), "must be a zip"),
        ("artifactsOverride", json!({ "type": "CODEPIPELINE" }), "ArtifactsOverride must be set"),
        ("timeoutInMinutesOverride", json!(9_999), "between 5 and 2160"),
        ("buildspecOverride", "x".repeat(200_000).into(), "at most 100 KiB"),
    ] {
        let mut request = json!({ "projectName": "app" });
        request[name] = value;
        let refusal = drydock_world::ask(world, "codebuild:StartBuild", &request).unwrap_err();
        assert!(refusal.contains(sentence), "{refusal}");
    }
    let tags = json!({ "name": "app", "tags": [{ "key": "k".repeat(200), "value": "" }] });
    drydock_world::refused(world, "codebuild:UpdateProject", tags, "InvalidInputException: The tag");
    let updated = done(world, "UpdateProject", json!({ "name": "app", "concurrentBuildLimit": 1, "tags": [] }));
    assert_eq!(done(world, "BatchGetProjects", json!({ "names": ["app"] }))["projects"][0], updated["project"]);
    start(world, json!({}));
    drydock_world::refused(
        world,
        "codebuild:StartBuild",
        json!({ "projectName": "app" }),
        "AccountLimitExceededException",
    );
}

#[test]
fn the_leader_watches_a_build_only_until_it_ends() {
    use drydock_kit::{Next, Query};
    let world = &mut world();
    let next = |world: &World| {
        let row = world.state.document_row(&world.state.timed_documents()[0]).unwrap();
        (drydock_codebuild::SERVICE.timers[0].next)(row, &Query::at(&world.state, &world.scope, world.now))
    };
    let id = start(world, json!({}));
    assert!(matches!(next(world), Next::At(time) if time > world.now && time < world.now + 10_000));
    done(world, "StopBuild", json!({ "id": id }));
    assert_eq!(next(world), Next::Idle);
}

//! Uploads of layers through ECR's own operations, and the repositories that only AWS refuses.

use drydock_kit::blobs;
use drydock_world::{World, ask, ask_as_controller, done};
use serde_json::{Value, json};

use crate::assert_refusal;

const MINUTE_MS: u64 = 60_000;

fn with_repository() -> World {
    let mut world = crate::world();
    done(&mut world, "ecr:CreateRepository", json!({ "repositoryName": "web" }));
    world
}

fn initiate(world: &mut World) -> Value {
    done(world, "ecr:InitiateLayerUpload", json!({ "repositoryName": "web" }))["uploadId"].clone()
}

fn digest(number: u64) -> String {
    format!("sha256:{number:064}")
}

/// Plays the AWS port, which has stored the part as the blob whose number is its first byte.
fn add_part(world: &mut World, id: &Value, first: u64, size: u64) -> Result<Value, String> {
    let request = json!({
        "repositoryName": "web", "uploadId": id, "partFirstByte": first, "partLastByte": first + size - 1,
        "blob": { "digest": digest(first), "size": size },
    });
    ask_as_controller(world, "ecr:UploadLayerPart", &request)
}

/// Plays the AWS port, which has joined the parts into the blob 99.
fn complete(world: &mut World, id: &Value, size: u64) -> Result<Value, String> {
    let request = json!({
        "repositoryName": "web", "uploadId": id, "layerDigests": [digest(99)], "blob": { "digest": digest(99), "size": size },
    });
    ask_as_controller(world, "ecr:CompleteLayerUpload", &request)
}

fn kept(world: &World) -> Vec<String> {
    blobs::digests(&world.state).into_iter().collect()
}

#[test]
fn parts_are_kept_until_the_layer_replaces_them() {
    let world = &mut with_repository();
    let id = initiate(world);
    add_part(world, &id, 0, 3).unwrap();
    assert_eq!(add_part(world, &id, 3, 2).unwrap()["lastByteReceived"], 4);
    assert_eq!(kept(world), [digest(0), digest(3)]);
    // The second part arrived after the controller had read the list of parts.
    assert_refusal(complete(world, &id, 3), "InvalidLayerException");
    complete(world, &id, 5).unwrap();
    assert_eq!(kept(world), [digest(99)]);
}

#[test]
fn an_upload_ends_after_an_idle_hour_or_with_its_repository() {
    let world = &mut with_repository();
    let (idle, busy) = (initiate(world), initiate(world));
    add_part(world, &idle, 0, 1).unwrap();
    world.now += 40 * MINUTE_MS;
    add_part(world, &busy, 0, 2).unwrap();
    world.now += 40 * MINUTE_MS;
    world.run_timers();
    assert_refusal(add_part(world, &idle, 1, 1), "UploadNotFoundException");
    add_part(world, &busy, 2, 1).unwrap();
    done(world, "ecr:DeleteRepository", json!({ "repositoryName": "web" }));
    assert!(kept(world).is_empty());
}

#[test]
fn uploads_are_bounded_in_size_and_number() {
    let world = &mut with_repository();
    let first = initiate(world);
    add_part(world, &first, 0, 64 << 20).unwrap();
    assert_refusal(add_part(world, &first, 64 << 20, 1), "LimitExceededException");
    for _ in 0..256 {
        world.now += 1;
        initiate(world);
    }
    assert_refusal(complete(world, &first, 64 << 20), "UploadNotFoundException");
}

#[test]
fn only_a_controller_names_the_blob_of_a_part() {
    let world = &mut with_repository();
    let request = json!({
        "repositoryName": "web", "uploadId": initiate(world), "partFirstByte": 0, "partLastByte": 0, "layerPartBlob": "YQ==",
        "blob": { "digest": digest(1), "size": 1 },
    });
    assert!(ask(world, "ecr:UploadLayerPart", &request).is_err());
    assert!(kept(world).is_empty());
}

#[test]
fn idle_filters_and_reserved_tags_are_refused() {
    let filters = json!([{ "filterType": "WILDCARD", "filter": "dev*" }]);
    let requests = [
        (
            json!({ "repositoryName": "web", "imageTagMutabilityExclusionFilters": filters }),
            "InvalidParameterException",
        ),
        (
            json!({ "repositoryName": "api", "tags": [{ "Key": "aws:a", "Value": "b" }] }),
            "InvalidTagParameterException",
        ),
    ];
    for (request, exception) in requests {
        assert_refusal(ask(&mut crate::world(), "ecr:CreateRepository", &request), exception);
    }
}

//! Keys' states, material and deadlines. The cryptography itself is tested in `drydock-crypto` and with real processes.
#![allow(clippy::unwrap_used, reason = "tests")]

mod imports;
mod keys;
mod plans;

use drydock_kit::Query;
use drydock_kit::table::rows::set;
use drydock_kms::uses::{self, Use, Work};
use drydock_world::{World, ask, ask_as_controller, done, refused};
use serde_json::{Value, json};

const DAY_MS: u64 = 86_400_000;
const OK: &str = "OK";
const INVALID: &str = "ValidationException";
const INVALID_STATE: &str = "KMSInvalidStateException";
const UNSUPPORTED: &str = "UnsupportedOperationException";

/// A world with one key, and a request that names the key.
fn world_with(settings: Value) -> (World, Value) {
    let mut world = World::with(&[&drydock_kms::SERVICE]);
    let created = done(&mut world, "kms:CreateKey", settings);
    (world, json!({ "KeyId": created["KeyMetadata"]["KeyId"] }))
}

/// A request with further fields.
fn with(request: &Value, fields: Value) -> Value {
    set(request.clone()).into_iter().chain(set(fields)).collect()
}

/// The exception of a result, or [`OK`].
fn verdict(result: Result<Value, String>) -> String {
    result.map_or_else(|refusal| refusal.split(':').next().unwrap().to_owned(), |_| OK.to_owned())
}

#[track_caller]
fn check(world: &mut World, operation: &str, request: &Value, expected: &str) {
    assert_eq!(verdict(ask(world, operation, request)), expected, "{operation} {request}");
}

fn metadata(world: &mut World, key: &Value) -> Value {
    done(world, "kms:DescribeKey", key.clone())["KeyMetadata"].take()
}

/// One field of each of a key's materials.
fn materials(world: &mut World, key: &Value, field: &str) -> Vec<Value> {
    let response = done(world, "kms:ListKeyRotations", with(key, json!({ "IncludeKeyMaterial": "ALL_KEY_MATERIAL" })));
    response["Rotations"].as_array().unwrap().iter().map(|material| material[field].clone()).collect()
}

fn state(world: &mut World, key: &Value) -> Value {
    metadata(world, key)["KeyState"].take()
}

fn wait(world: &mut World, days: u64) {
    world.now += days * DAY_MS;
    world.run_timers();
}

fn encryption(world: &World, key: &Value, context: &Value) -> Use {
    let request = set(json!({ "KeyId": key["KeyId"], "Plaintext": "YQ==", "EncryptionContext": context }));
    match uses::plan(&Query::new(&world.state, &world.scope), "Encrypt", &request)
        .map(|plan| plan.map(|plan| plan.work))
    {
        Ok(Some(Work::Encrypt { key, .. })) => key,
        _ => panic!("{key} doesn't encrypt"),
    }
}

#[test]
fn material_is_never_replaced_and_outlives_rotations() {
    let (mut world, key) = world_with(json!({}));
    let first = encryption(&world, &key, &json!({})).material;
    for sealed in ["YQ==", "Yg=="] {
        let mut request = json!(first);
        request["Sealed"] = sealed.into();
        ask_as_controller(&mut world, "kms:StoreKeyMaterial", &request).unwrap();
    }
    done(&mut world, "kms:EnableKeyRotation", key.clone());
    wait(&mut world, 364);
    assert_eq!(encryption(&world, &key, &json!({})).material.material_id, first.material_id);
    wait(&mut world, 1);
    assert_ne!(encryption(&world, &key, &json!({})).material.material_id, first.material_id);
    assert_eq!(first.sealed(&world.state, &world.scope).unwrap(), b"a");
    assert_eq!(world.state.sealed().count(), 1, "backups must know which key for secrets they need");
}

#[test]
fn different_contexts_authenticate_different_bytes() {
    let (world, key) = world_with(json!({}));
    let bytes = |context| encryption(&world, &key, &context).context;
    assert_ne!(bytes(json!({ "ab": "c" })), bytes(json!({ "a": "bc" })));
    assert_ne!(bytes(json!({ "": "" })), bytes(json!({})));
    assert_eq!(bytes(json!({ "a": "1", "b": "2" })), bytes(json!({ "b": "2", "a": "1" })));
}

#[test]
fn a_deletion_waits_and_can_be_cancelled() {
    let (mut world, key) = world_with(json!({}));
    let encrypt = json!({ "KeyId": key["KeyId"], "Plaintext": "YQ==" });
    done(&mut world, "kms:ScheduleKeyDeletion", key.clone());
    wait(&mut world, 29);
    refused(&mut world, "kms:Encrypt", encrypt.clone(), "KMSInvalidStateException");
    refused(&mut world, "kms:EnableKey", key.clone(), "KMSInvalidStateException");
    done(&mut world, "kms:CancelKeyDeletion", key.clone());
    wait(&mut world, 2);
    refused(&mut world, "kms:Encrypt", encrypt, "DisabledException");
    done(&mut world, "kms:ScheduleKeyDeletion", key.clone());
    wait(&mut world, 30);
    refused(&mut world, "kms:DescribeKey", key, "NotFoundException");
}

#[test]
fn a_primary_key_shares_its_material_and_outlives_its_replica() {
    let (mut world, key) = world_with(json!({ "MultiRegion": true }));
    done(&mut world, "kms:ReplicateKey", json!({ "KeyId": key["KeyId"], "ReplicaRegion": "us-west-2" }));
    done(&mut world, "kms:RotateKeyOnDemand", key.clone());
    let header = encryption(&world, &key, &json!({})).header;
    done(&mut world, "kms:ScheduleKeyDeletion", key.clone());
    wait(&mut world, 60);
    assert_eq!(state(&mut world, &key), "PendingReplicaDeletion");
    let home = std::mem::replace(&mut world.scope.region, "us-west-2".to_owned());
    assert_eq!(encryption(&world, &key, &json!({})).header, header);
    done(&mut world, "kms:ScheduleKeyDeletion", key.clone());
    wait(&mut world, 30);
    world.scope.region = home;
    assert_eq!(state(&mut world, &key), "PendingDeletion");
}

#[test]
fn imported_material_expires_and_only_the_same_material_returns() {
    let (mut world, key) = world_with(json!({ "Origin": "EXTERNAL" }));
    let import = |world: &mut World, id: &str| {
        let valid_to = (world.now + DAY_MS) / 1_000;
        let request = json!({ "KeyId": key["KeyId"], "Sealed": "YQ==", "MaterialId": id, "ValidTo": valid_to });
        ask_as_controller(world, "kms:ImportKeyMaterial", &request)
    };
    import(&mut world, "first").unwrap();
    wait(&mut world, 1);
    assert_eq!(state(&mut world, &key), "PendingImport");
    assert_eq!(world.state.sealed().count(), 0);
    assert!(import(&mut world, "second").unwrap_err().starts_with("IncorrectKeyMaterialException"));
    import(&mut world, "first").unwrap();
    assert_eq!(state(&mut world, &key), "Enabled");
}

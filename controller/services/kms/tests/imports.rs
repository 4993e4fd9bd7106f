//! Imported key material.

use super::*;

const INCORRECT: &str = "IncorrectKeyMaterialException";

/// Imports material as the leader does after unwrapping it, and returns the verdict.
fn import(world: &mut World, request: &Value, material_id: &str) -> String {
    let defaults =
        json!({ "Sealed": "YQ==", "MaterialId": material_id, "ExpirationModel": "KEY_MATERIAL_DOES_NOT_EXPIRE" });
    verdict(ask_as_controller(world, "kms:ImportKeyMaterial", &with(&defaults, request.clone())))
}

#[test]
fn an_import_checks_its_expiry_its_description_and_the_expected_id() {
    let (mut world, key) = world_with(json!({ "Origin": "EXTERNAL" }));
    let now = world.now / 1_000;
    let next_year = now + 365 * 86_400;
    let expiry = |time: u64| json!({ "ExpirationModel": "KEY_MATERIAL_EXPIRES", "ValidTo": time });
    for (fields, expected) in [
        (json!({ "KeyMaterialDescription": "é".repeat(256) }), OK),
        (json!({ "KeyMaterialDescription": "é".repeat(257) }), INVALID),
        (json!({ "KeyMaterialId": "first" }), OK),
        (json!({ "KeyMaterialId": "second" }), INCORRECT),
        (json!({ "ExpirationModel": "KEY_MATERIAL_EXPIRES" }), INVALID),
        (json!({ "ValidTo": next_year }), INVALID),
        (expiry(now), INVALID),
        (expiry(next_year), OK),
        (expiry(next_year + 1), INVALID),
    ] {
        let request = with(&key, fields);
        assert_eq!(import(&mut world, &request, "first"), expected, "{request}");
    }
    assert_eq!(metadata(&mut world, &key)["ExpirationModel"], "KEY_MATERIAL_EXPIRES");
    assert_eq!(materials(&mut world, &key, "KeyMaterialDescription"), ["é".repeat(256)]);
}

#[test]
fn new_material_waits_for_a_rotation_and_earlier_material_stays_necessary() {
    let (mut world, key) = world_with(json!({ "Origin": "EXTERNAL" }));
    let addition = with(&key, json!({ "ImportType": "NEW_KEY_MATERIAL" }));
    let first_id = "1".repeat(64);
    let second_id = "2".repeat(64);
    assert_eq!(import(&mut world, &key, &first_id), OK);
    assert_eq!(metadata(&mut world, &key)["ExpirationModel"], "KEY_MATERIAL_DOES_NOT_EXPIRE");
    check(&mut world, "kms:RotateKeyOnDemand", &key, INVALID_STATE);
    assert_eq!(import(&mut world, &addition, &first_id), INCORRECT);
    assert_eq!(import(&mut world, &addition, &second_id), OK);
    assert_eq!(import(&mut world, &addition, "third"), INVALID_STATE);
    assert_eq!(materials(&mut world, &key, "KeyMaterialState"), ["CURRENT", "PENDING_ROTATION"]);

    let deletion = with(&key, json!({ "KeyMaterialId": second_id }));
    check(&mut world, "kms:DeleteImportedKeyMaterial", &deletion, OK);
    check(&mut world, "kms:DeleteImportedKeyMaterial", &deletion, "NotFoundException");
    assert_eq!(import(&mut world, &addition, &second_id), OK);
    check(&mut world, "kms:RotateKeyOnDemand", &key, OK);
    assert_eq!(materials(&mut world, &key, "KeyMaterialState"), ["NON_CURRENT", "CURRENT"]);
    assert_eq!(metadata(&mut world, &key)["CurrentKeyMaterialId"], second_id);

    let response = done(&mut world, "kms:DeleteImportedKeyMaterial", with(&key, json!({ "KeyMaterialId": first_id })));
    assert_eq!(response["KeyMaterialId"], first_id);
    assert_eq!(materials(&mut world, &key, "ImportState"), ["PENDING_IMPORT", "IMPORTED"]);
    refused(&mut world, "kms:Encrypt", with(&key, json!({ "Plaintext": "YQ==" })), INVALID_STATE);
}

#[test]
fn only_an_external_key_takes_material() {
    for (origin, is_importable) in [("EXTERNAL", true), ("AWS_KMS", false)] {
        let (world, key) = world_with(json!({ "Origin": origin }));
        let id = key["KeyId"].as_str().unwrap();
        let expected = is_importable.then(|| (id.to_owned(), "SYMMETRIC_DEFAULT".to_owned()));
        assert_eq!(drydock_kms::import_target(&world.state, &world.scope, id).ok(), expected);
    }
}

#[test]
fn the_wrapping_must_suit_the_material() {
    for (spec, algorithm, wrapping_spec, expected) in [
        ("RSA_2048", "RSA_AES_KEY_WRAP_SHA_1", "RSA_2048", OK),
        ("RSA_2048", "RSAES_OAEP_SHA_1", "RSA_4096", INVALID),
        ("ECC_NIST_P384", "RSAES_OAEP_SHA_256", "RSA_2048", OK),
        ("ECC_NIST_P384", "RSAES_PKCS1_V1_5", "RSA_2048", INVALID),
        ("ECC_NIST_P521", "RSAES_OAEP_SHA_256", "RSA_2048", INVALID),
        ("ECC_NIST_P521", "RSAES_OAEP_SHA_256", "RSA_3072", OK),
        ("ECC_NIST_P521", "RSA_AES_KEY_WRAP_SHA_256", "RSA_2048", OK),
    ] {
        let (mut world, key) = world_with(json!({ "Origin": "EXTERNAL", "KeySpec": spec, "KeyUsage": "SIGN_VERIFY" }));
        let request = with(&key, json!({ "WrappingAlgorithm": algorithm, "WrappingKeySpec": wrapping_spec }));
        check(&mut world, "kms:GetParametersForImport", &request, expected);
    }
}

//! Keys' settings, rotations and replicas.

use super::*;

#[test]
fn a_key_lists_the_algorithms_of_its_spec() {
    for (spec, usage, field, algorithm) in [
        ("HMAC_224", "GENERATE_VERIFY_MAC", "MacAlgorithms", "HMAC_SHA_224"),
        ("HMAC_384", "GENERATE_VERIFY_MAC", "MacAlgorithms", "HMAC_SHA_384"),
        ("HMAC_512", "GENERATE_VERIFY_MAC", "MacAlgorithms", "HMAC_SHA_512"),
        ("ECC_NIST_P384", "SIGN_VERIFY", "SigningAlgorithms", "ECDSA_SHA_384"),
        ("ECC_NIST_P521", "SIGN_VERIFY", "SigningAlgorithms", "ECDSA_SHA_512"),
        ("ML_DSA_44", "SIGN_VERIFY", "SigningAlgorithms", "ML_DSA_SHAKE_256"),
        ("SM2", "ENCRYPT_DECRYPT", "EncryptionAlgorithms", "SM2PKE"),
        ("SM2", "KEY_AGREEMENT", "KeyAgreementAlgorithms", "ECDH"),
    ] {
        let (mut world, key) = world_with(json!({ "KeySpec": spec, "KeyUsage": usage }));
        let metadata = metadata(&mut world, &key);
        assert_eq!(metadata[field], json!([algorithm]));
        // AWS adds no specs to the deprecated field.
        assert_eq!(metadata["CustomerMasterKeySpec"].as_str(), (spec != "ML_DSA_44").then_some(spec));
    }
}

#[test]
fn wrong_settings_are_refused() {
    let tag = |name: &str| json!({ "TagKey": name, "TagValue": "" });
    for (operation, fields, expected) in [
        ("kms:CreateKey", json!({}), OK),
        ("kms:CreateKey", json!({ "KeySpec": "RSA_2048" }), INVALID),
        ("kms:CreateKey", json!({ "KeySpec": "RSA_2048", "KeyUsage": "SIGN_VERIFY" }), OK),
        ("kms:CreateKey", json!({ "KeyUsage": "SIGN_VERIFY" }), INVALID),
        ("kms:ScheduleKeyDeletion", json!({ "PendingWindowInDays": 6 }), INVALID),
        ("kms:ScheduleKeyDeletion", json!({ "PendingWindowInDays": 7 }), OK),
        ("kms:ScheduleKeyDeletion", json!({ "PendingWindowInDays": 31 }), INVALID),
        ("kms:EnableKeyRotation", json!({ "RotationPeriodInDays": 2_560 }), OK),
        ("kms:EnableKeyRotation", json!({ "RotationPeriodInDays": 2_561 }), INVALID),
        ("kms:TagResource", json!({ "Tags": [tag("a"), tag("b")] }), OK),
        ("kms:TagResource", json!({ "Tags": [tag("a"), tag("a")] }), "TagException"),
        ("kms:TagResource", json!({ "Tags": [tag("AWS:a")] }), "TagException"),
        ("kms:DisableKey", json!({ "KeyId": "alias/app" }), "InvalidArnException"),
    ] {
        let (mut world, key) = world_with(json!({}));
        done(&mut world, "kms:CreateAlias", json!({ "AliasName": "alias/app", "TargetKeyId": key["KeyId"] }));
        let request = if operation == "kms:CreateKey" { fields } else { with(&key, fields) };
        check(&mut world, operation, &request, expected);
    }
}

#[test]
fn a_key_has_at_most_fifty_tags() {
    let mut world = World::with(&[&drydock_kms::SERVICE]);
    for (count, expected) in [(50, OK), (51, "TagException")] {
        let tags: Value = (0..count).map(|number| json!({ "TagKey": number.to_string(), "TagValue": "" })).collect();
        check(&mut world, "kms:CreateKey", &json!({ "Tags": tags }), expected);
    }
}

#[test]
fn automatic_rotation_repeats_until_it_is_disabled() {
    let (mut world, key) = world_with(json!({}));
    let status = |world: &mut World, key: &Value| done(world, "kms:GetKeyRotationStatus", key.clone());
    assert_eq!(status(&mut world, &json!({ "KeyId": "alias/aws/s3" }))["RotationPeriodInDays"], 365);
    done(&mut world, "kms:EnableKeyRotation", with(&key, json!({ "RotationPeriodInDays": 90 })));
    assert_eq!(status(&mut world, &key)["RotationPeriodInDays"], 90);
    wait(&mut world, 90);
    wait(&mut world, 90);
    check(&mut world, "kms:DisableKeyRotation", &key, OK);
    wait(&mut world, 90);
    assert_eq!(status(&mut world, &key)["KeyRotationEnabled"], false);
    assert_eq!(materials(&mut world, &key, "RotationType")[1..], ["AUTOMATIC", "AUTOMATIC"]);
}

#[test]
fn a_key_has_25_rotations_on_demand_which_are_listed_in_pages() {
    let (mut world, key) = world_with(json!({}));
    for _ in 0..25 {
        check(&mut world, "kms:RotateKeyOnDemand", &key, OK);
    }
    check(&mut world, "kms:RotateKeyOnDemand", &key, "LimitExceededException");
    let first_page = done(&mut world, "kms:ListKeyRotations", with(&key, json!({ "Limit": 20 })));
    assert_eq!(first_page["Truncated"], true);
    let last_page = done(&mut world, "kms:ListKeyRotations", with(&key, json!({ "Marker": first_page["NextMarker"] })));
    assert_eq!(last_page["Rotations"].as_array().unwrap().len(), 5);
    assert_eq!(last_page["Truncated"], false);
}

#[test]
fn a_replica_is_unique_in_its_region_and_follows_the_rotation_of_its_primary_key() {
    let (mut world, key) = world_with(json!({ "MultiRegion": true }));
    let replica = |region: &str| with(&key, json!({ "ReplicaRegion": region }));
    check(&mut world, "kms:ReplicateKey", &replica("us-west-2"), OK);
    check(&mut world, "kms:ReplicateKey", &replica("us-west-2"), "AlreadyExistsException");
    check(&mut world, "kms:ReplicateKey", &replica("cn-north-1"), INVALID);
    check(&mut world, "kms:ReplicateKey", &replica("nowhere"), INVALID);
    check(&mut world, "kms:EnableKeyRotation", &key, OK);
    check(&mut world, "kms:DisableKey", &key, OK);
    check(&mut world, "kms:ReplicateKey", &replica("us-east-1"), "DisabledException");
    let primary = json!({ "KeyId": metadata(&mut world, &key)["Arn"] });

    world.scope.region = "us-west-2".to_owned();
    check(&mut world, "kms:DescribeKey", &primary, "NotFoundException");
    check(&mut world, "kms:ReplicateKey", &replica("us-east-1"), UNSUPPORTED);
    check(&mut world, "kms:DisableKeyRotation", &key, UNSUPPORTED);
    check(&mut world, "kms:RotateKeyOnDemand", &key, UNSUPPORTED);
    assert_eq!(done(&mut world, "kms:GetKeyRotationStatus", key)["KeyRotationEnabled"], true);
}

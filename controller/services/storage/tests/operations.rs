//! Images, objects and items as the state has them: what is refused, what expires, and which bytes are still wanted.

use drydock_kit::blobs;
use drydock_state::command::{SCHEMA_CALLS, SCHEMA_STRICTER};
use drydock_storage::blobs::{EXPIRE, KEEP_LAYER, TAG_BUCKET, UNTAG_BUCKET};
use drydock_world::{World, ask, ask_as_controller};
use serde_json::{Value, json};

const HOUR_MS: u64 = 3_600_000;

/// A write that only controllers make, in the repository `web`.
fn own(world: &mut World, operation: &str, mut request: Value) {
    request["repositoryName"] = json!("web");
    ask_as_controller(world, &format!("ecr:{operation}"), &request).unwrap();
}

fn ecr(world: &mut World, operation: &str, mut request: Value) -> Result<Value, String> {
    request["repositoryName"] = json!("web");
    ask(world, &format!("ecr:{operation}"), &request)
}

/// Plays the AWS port for the writes to which it adds an object's bytes or a copy's source, and a client for all others.
fn send(world: &mut World, operation: &str, request: &Value) -> Result<Value, String> {
    match operation {
        "s3:PutObject" | "s3:CopyObject" => ask_as_controller(world, operation, request),
        _ => ask(world, operation, request),
    }
}

fn blob(number: u32) -> Value {
    json!({ "digest": format!("sha256:{number:064}"), "size": 1 })
}

/// Pushes the image that has one layer, with this number.
fn push(world: &mut World, number: u32, tag: Option<&str>) -> Result<Value, String> {
    own(world, KEEP_LAYER, json!({ "blob": blob(number) }));
    let mut request = json!({ "imageManifest": json!({ "schemaVersion": 2, "config": blob(number) }).to_string() });
    request.as_object_mut().unwrap().extend(tag.map(|tag| ("imageTag".to_owned(), json!(tag))));
    ecr(world, "PutImage", request).map(|answer| answer["image"]["imageId"]["imageDigest"].clone())
}

/// `-` for an image without one.
fn tags(world: &mut World) -> String {
    let ids = ecr(world, "ListImages", json!({})).unwrap();
    let mut tags: Vec<&str> =
        ids["imageIds"].as_array().unwrap().iter().map(|id| id["imageTag"].as_str().unwrap_or("-")).collect();
    tags.sort_unstable();
    tags.join(" ")
}

fn policy(world: &mut World, selections: &[Value]) -> Result<Value, String> {
    let rule =
        |(at, selection)| json!({ "rulePriority": at + 1, "selection": selection, "action": { "type": "expire" } });
    let rules: Vec<Value> = (0..).zip(selections).map(|(at, selection): (u32, _)| rule((at, selection))).collect();
    ecr(world, "PutLifecyclePolicy", json!({ "lifecyclePolicyText": json!({ "rules": rules }).to_string() }))
}

#[track_caller]
fn is_refused(answer: Result<Value, String>, exception: &str) {
    let refused = answer.unwrap_err();
    assert!(refused.starts_with(exception), "{refused}");
}

#[test]
fn tags_move_unless_they_are_immutable() {
    let w = &mut crate::world();
    ecr(w, "CreateRepository", json!({})).unwrap();
    push(w, 1, Some("v1")).unwrap();
    push(w, 2, Some("v1")).unwrap();
    push(w, 2, Some("dev-a")).unwrap();
    assert_eq!(tags(w), "- dev-a v1");
    let filters = json!([{ "filterType": "WILDCARD", "filter": "dev*" }]);
    let immutable =
        json!({ "imageTagMutability": "IMMUTABLE_WITH_EXCLUSION", "imageTagMutabilityExclusionFilters": filters });
    ecr(w, "PutImageTagMutability", immutable).unwrap();
    is_refused(push(w, 3, Some("v1")), "ImageTagAlreadyExistsException");
    is_refused(push(w, 2, Some("v1")), "ImageAlreadyExistsException");
    is_refused(push(w, 3, Some("no tag")), "InvalidParameterException");
    push(w, 1, Some("dev-a")).unwrap();
    assert_eq!(tags(w), "dev-a v1");
    let lacking = json!({ "schemaVersion": 2, "config": blob(9) }).to_string();
    is_refused(ecr(w, "PutImage", json!({ "imageManifest": lacking })), "LayersNotFoundException");
    is_refused(ecr(w, "DeleteRepository", json!({})), "RepositoryNotEmptyException");
    ecr(w, "DeleteRepository", json!({ "force": true })).unwrap();
    assert!(blobs::digests(&w.state).is_empty());
    is_refused(ask(w, "ecr:CreateRepository", &json!({ "repositoryName": "Web" })), "InvalidParameterException");
}

#[test]
fn images_expire_by_the_first_rule_that_selects_them_and_their_layers_later() {
    let w = &mut crate::world();
    ecr(w, "CreateRepository", json!({})).unwrap();
    let releases =
        json!({ "tagStatus": "tagged", "tagPrefixList": ["v"], "countType": "imageCountMoreThan", "countNumber": 2 });
    let old = json!({ "tagStatus": "any", "countType": "sinceImagePushed", "countUnit": "days", "countNumber": 1 });
    is_refused(policy(w, &[old.clone(), releases.clone()]), "InvalidParameterException");
    for (number, tag) in [(1, "v1"), (2, "v2"), (3, "v3"), (4, "test")] {
        push(w, number, Some(tag)).unwrap();
    }
    policy(w, &[releases, old]).unwrap();
    assert_eq!(tags(w), "test v2 v3");
    let part = push(w, 5, None).unwrap();
    let index = json!({ "schemaVersion": 2, "manifests": [{ "digest": part, "size": 1 }] }).to_string();
    ecr(w, "PutImage", json!({ "imageManifest": index, "imageTag": "v4" })).unwrap();
    assert_eq!((tags(w).as_str(), blobs::digests(&w.state).len()), ("- test v3 v4", 5));
    assert_eq!(w.run_timers(), 0);

    w.now += 25 * HOUR_MS;
    assert!(w.run_timers() > 0);
    assert_eq!((tags(w).as_str(), blobs::digests(&w.state).len()), ("- v3 v4", 3), "the index holds its image");
    w.now += HOUR_MS;
    own(w, EXPIRE, json!({}));
    assert_eq!(Vec::from_iter(blobs::digests(&w.state)), [3, 5].map(|number| format!("sha256:{number:064}")));
}

#[test]
fn a_signature_is_listed_with_its_subject_and_expires_only_after_it() {
    let w = &mut crate::world();
    ecr(w, "CreateRepository", json!({ "imageTagMutability": "IMMUTABLE" })).unwrap();
    let subject = push(w, 1, Some("v1")).unwrap();
    for kind in ["sbom", "signature"] {
        let manifest = json!({
            "schemaVersion": 2, "config": blob(1), "artifactType": kind, "subject": { "digest": subject },
            "annotations": { "by": "ann" },
        });
        ecr(w, "PutImage", json!({ "imageManifest": manifest.to_string() })).unwrap();
    }
    let asked = json!({ "subjectId": { "imageDigest": subject }, "filter": { "artifactTypes": ["sbom"] } });
    let found = ecr(w, "ListImageReferrers", asked).unwrap()["referrers"].take();
    assert_eq!((found.as_array().unwrap().len(), &found[0]["annotations"]["by"]), (1, &json!("ann")), "{found}");
    let nothing = ecr(w, "ListImageReferrers", json!({ "subjectId": { "imageDigest": blob(7)["digest"] } }));
    assert_eq!(nothing.unwrap(), json!({ "referrers": [] }));

    w.now += 25 * HOUR_MS;
    let untagged =
        json!({ "tagStatus": "untagged", "countType": "sinceImagePushed", "countUnit": "days", "countNumber": 1 });
    policy(w, &[untagged]).unwrap();
    assert_eq!(tags(w), "- - v1");
    ecr(w, "BatchDeleteImage", json!({ "imageIds": [{ "imageTag": "v1" }] })).unwrap();
    own(w, EXPIRE, json!({}));
    assert_eq!(tags(w), "");
}

#[test]
fn pages_of_keys_have_each_key_and_prefix_once() {
    let w = &mut crate::world();
    for bucket in ["shop", "shop-2"] {
        ask(w, "s3:CreateBucket", &json!({ "Bucket": bucket })).unwrap();
        for key in ["a", "a/1", "a/2", "a0", "b/c/1", "b/c/2", "b/d", "c"] {
            ask_as_controller(w, "s3:PutObject", &json!({ "Bucket": bucket, "Key": key, "Blobs": [blob(1)] })).unwrap();
        }
    }
    for (prefix, delimiter, expected) in
        [("", "/", "a a/ a0 b/ c"), ("b/", "/", "b/c/ b/d"), ("a", "", "a a/1 a/2 a0"), ("d", "/", "")]
    {
        let mut request = json!({ "Bucket": "shop", "Prefix": prefix, "Delimiter": delimiter, "MaxKeys": 1 });
        let mut found = Vec::new();
        loop {
            let page = ask(w, "s3:ListObjectsV2", &request).unwrap();
            let one = page["Contents"][0]["Key"].as_str().or(page["CommonPrefixes"][0]["Prefix"].as_str());
            found.extend(one.map(str::to_owned));
            let Some(next) = page.get("NextContinuationToken") else { break };
            request["ContinuationToken"] = next.clone();
        }
        assert_eq!(found.join(" "), expected, "{prefix} {delimiter}");
    }
    is_refused(ask(w, "s3:DeleteBucket", &json!({ "Bucket": "shop" })), "BucketNotEmpty");
}

#[test]
fn a_lock_is_taken_once_and_goes_with_its_table() {
    let w = &mut crate::world();
    let table = json!({
        "TableName": "locks", "BillingMode": "PAY_PER_REQUEST", "KeySchema": [{ "AttributeName": "LockID", "KeyType": "HASH" }],
        "AttributeDefinitions": [{ "AttributeName": "LockID", "AttributeType": "S" }],
    });
    ask(w, "dynamodb:CreateTable", &table).unwrap();
    let put = |w: &mut World, condition: &str| {
        let mut request = json!({
            "TableName": "locks", "Item": { "LockID": { "S": "a" }, "Info": { "S": "ann" } }, "ConditionExpression": condition,
        });
        if condition.contains("#i") {
            request["ExpressionAttributeNames"] = json!({ "#i": "Info" });
            request["ExpressionAttributeValues"] = json!({ ":ann": { "S": "ann" } });
        }
        ask(w, "dynamodb:PutItem", &request)
    };
    put(w, "attribute_not_exists(LockID)").unwrap();
    is_refused(put(w, "attribute_not_exists(LockID)"), "ConditionalCheckFailedException");
    put(w, "attribute_not_exists(LockID) OR (#i=:ann and not Absent = :ann)").unwrap();
    is_refused(put(w, "#i <> :ann"), "ConditionalCheckFailedException");
    for wrong in ["#i > :ann", "#i = :bob OR #i = :ann", "(#i = :ann", "", &"(".repeat(1_000)] {
        is_refused(put(w, wrong), "ValidationException");
    }
    let key = json!({ "TableName": "locks", "Key": { "LockID": { "S": "a" } }, "ProjectionExpression": "Info" });
    assert_eq!(ask(w, "dynamodb:GetItem", &key).unwrap(), json!({ "Item": { "Info": { "S": "ann" } } }));
    ask(w, "dynamodb:DeleteTable", &table).unwrap();
    ask(w, "dynamodb:CreateTable", &table).unwrap();
    assert_eq!(ask(w, "dynamodb:GetItem", &key).unwrap(), json!({}));
}

/// A world whose entries have this schema, with the bucket `shop` and its object `a`, the repository `web`, and a table `locks` and
/// a database `db` that are both protected from deletion.
fn furnished(schema: u32) -> World {
    let mut world = crate::world().at_schema(schema);
    let table = json!({
        "TableName": "locks", "BillingMode": "PAY_PER_REQUEST", "KeySchema": [{ "AttributeName": "Id", "KeyType": "HASH" }],
        "AttributeDefinitions": [{ "AttributeName": "Id", "AttributeType": "S" }], "DeletionProtectionEnabled": true,
    });
    let database = json!({
        "DBInstanceIdentifier": "db", "DBInstanceClass": "db.t3.micro", "Engine": "postgres", "DeletionProtection": true,
        "PreferredMaintenanceWindow": "Sun:03:00-Sun:04:00",
    });
    for (operation, request) in [
        ("s3:CreateBucket", json!({ "Bucket": "shop" })),
        ("s3:PutObject", json!({ "Bucket": "shop", "Key": "a", "Blobs": [blob(1)] })),
        ("ecr:CreateRepository", json!({ "repositoryName": "web" })),
        ("dynamodb:CreateTable", table),
        ("rds:CreateDBInstance", database),
    ] {
        send(&mut world, operation, &request).unwrap();
    }
    world
}

fn with(mut request: Value, more: &Value) -> Value {
    request.as_object_mut().unwrap().extend(more.as_object().unwrap().clone());
    request
}

/// Whether a snapshot has these bytes.
fn has_row(world: &World, json: &str) -> bool {
    world.state.export().any(|chunk| chunk.windows(json.len()).any(|bytes| bytes == json.as_bytes()))
}

fn tag(key: &str, value: &str) -> Value {
    json!({ "Key": key, "Value": value })
}

#[test]
fn what_aws_refuses_is_refused_except_in_entries_of_schema_5() {
    let object = |more: Value| with(json!({ "Bucket": "shop", "Key": "a", "Blobs": [blob(1)] }), &more);
    let tagged = |tags: Value| object(json!({ "Tagging": { "TagSet": tags } }));
    let item = |value: Value| json!({ "TableName": "locks", "Item": { "Id": { "S": "a" }, "v": value } });
    let key = |more: Value| with(json!({ "TableName": "locks", "Key": { "Id": { "S": "a" } } }), &more);
    let policy = |action: Value| {
        let selection = json!({ "tagStatus": "any", "countType": "imageCountMoreThan", "countNumber": 5 });
        let rules = json!({ "rules": [{ "rulePriority": 1, "selection": selection, "action": action }] });
        json!({ "repositoryName": "web", "lifecyclePolicyText": rules.to_string() })
    };
    let elsewhere = |name: &str| json!({ "repositoryName": name, "registryId": "111111111111" });
    let many: Vec<Value> = (0..51).map(|at| tag(&at.to_string(), "")).collect();
    for (operation, request, part) in [
        ("dynamodb:DeleteTable", json!({ "TableName": "locks" }), "ValidationException: Resource cannot be deleted"),
        ("rds:DeleteDBInstance", json!({ "DBInstanceIdentifier": "DB" }), "InvalidParameterCombination: Cannot delete"),
        ("ecr:DeleteRepository", elsewhere("web"), "AccessDeniedException"),
        ("ecr:CreateRepository", elsewhere("new"), "AccessDeniedException"),
        (
            "ecr:PutLifecyclePolicy",
            policy(json!({ "type": "expire", "targetStorageClass": null })),
            "failure: rules[0].action.targetStorageClass is null",
        ),
        ("ecr:PutLifecyclePolicy", policy(json!({ "type": "expire", "when": 1 })), "rules[0].action.when is not"),
        ("s3:CopyObject", object(json!({ "Source": { "Bucket": "shop", "Key": "a" } })), "copy an object to itself"),
        ("s3:PutObject", object(json!({ "Tagging": "a=1&a=2" })), "without tag name duplicates"),
        ("s3:PutObjectTagging", tagged(json!([tag(&"k".repeat(129), "")])), "InvalidTag: The TagKey"),
        ("s3:PutObjectTagging", tagged(json!([tag("k", &"v".repeat(257))])), "InvalidTag: The TagValue"),
        ("s3:PutBucketTagging", tagged(json!(many)), "InvalidTag: Bucket tag count"),
        ("s3:CreateMultipartUpload", object(json!({ "Tagging": "=1" })), "InvalidTag: The TagKey"),
        (
            "s3:CreateMultipartUpload",
            object(json!({ "ChecksumAlgorithm": "SHA1", "ChecksumType": "FULL_OBJECT" })),
            "InvalidRequest",
        ),
        ("dynamodb:PutItem", item(json!({ "N": "abc" })), "numeric value: abc"),
        ("dynamodb:PutItem", item(json!({ "N": "10e125" })), "magnitude"),
        ("dynamodb:PutItem", item(json!({ "N": "1".repeat(39) })), "38 significant digits"),
        ("dynamodb:PutItem", item(json!({ "L": [{ "M": { "a": { "SS": [] } } }] })), "may not be empty"),
        ("dynamodb:PutItem", item(json!({ "NS": ["1.50", "15e-1"] })), "duplicates"),
        ("dynamodb:PutItem", item(json!({ "S": "a", "N": "1" })), "exactly one"),
        ("dynamodb:DeleteItem", key(json!({ "ConditionExpression": "attribute_not_exists(name)" })), "keyword: name"),
        ("dynamodb:DeleteItem", key(json!({ "ExpressionAttributeValues": { ":a": { "S": "a" } } })), "keys: {:a}"),
    ] {
        let refused = send(&mut furnished(SCHEMA_STRICTER), operation, &request).expect_err(operation);
        assert!(refused.contains(part), "{operation}: {refused}");
        // Today's leader would refuse some of these before the log.
        let (package, name) = operation.split_once(':').unwrap();
        let earlier = &mut furnished(SCHEMA_CALLS);
        let write = drydock_world::Request::by_name(drydock_kit::Registry::of(&earlier.state), package, name, &request)
            .unwrap();
        let call = drydock_kit::Call { operation: write.method().to_owned(), request: write.encode() };
        let outcome = earlier.apply(drydock_state::Command::Call(call));
        assert!(!matches!(outcome, drydock_state::Outcome::Refused(_)), "{operation} {request}: {outcome:?}");
    }
    let w = &mut furnished(SCHEMA_STRICTER);
    for (operation, request) in [
        (
            "dynamodb:PutItem",
            item(json!({ "NS": ["-0.0", ".5", "-.5", "+9.9E125", "1e-130", format!("1{}", "0".repeat(50))] })),
        ),
        ("dynamodb:PutItem", item(json!({ "L": [{ "L": [] }, { "M": {} }, { "S": "" }, { "NULL": true }] }))),
        ("dynamodb:UpdateTable", json!({ "TableName": "locks", "DeletionProtectionEnabled": false })),
        ("dynamodb:DeleteTable", json!({ "TableName": "locks" })),
        ("rds:ModifyDBInstance", json!({ "DBInstanceIdentifier": "db", "DeletionProtection": false })),
        ("rds:DeleteDBInstance", json!({ "DBInstanceIdentifier": "db" })),
        ("ecr:PutLifecyclePolicy", policy(json!({ "type": "expire" }))),
        ("ecr:DeleteRepository", json!({ "repositoryName": "web", "registryId": "123456789012" })),
        (
            "s3:CopyObject",
            object(json!({ "Source": { "Bucket": "shop", "Key": "a" }, "MetadataDirective": "REPLACE" })),
        ),
    ] {
        assert_eq!(send(w, operation, &request).err(), None, "{operation} {request}");
    }
    is_refused(ask(w, "s3:PutObjectTagging", &tagged(json!(many[..11]))), "InvalidTag");
    let encrypted =
        ask_as_controller(w, "s3:PutObject", &object(json!({ "ServerSideEncryption": "aws:kms" }))).unwrap();
    assert_eq!(encrypted["ServerSideEncryption"], "aws:kms");
}

#[test]
fn a_maintenance_window_is_stored_in_lower_case_from_schema_6_on() {
    for (schema, window) in [(SCHEMA_CALLS, "Sun:03:00-Sun:04:00"), (SCHEMA_STRICTER, "sun:03:00-sun:04:00")] {
        let found = ask(&mut furnished(schema), "rds:DescribeDBInstances", &json!({})).unwrap();
        assert_eq!(found["DBInstances"][0]["PreferredMaintenanceWindow"], window);
    }
}

#[test]
fn single_tags_of_a_bucket_are_added_and_removed_from_schema_6_on() {
    let change = |w: &mut World, operation: &str, more: Value| {
        ask_as_controller(w, &format!("s3:{operation}"), &with(json!({ "Bucket": "shop" }), &more))?;
        ask(w, "s3:GetBucketTagging", &json!({ "Bucket": "shop" })).map(|mut found| found["TagSet"].take())
    };
    let w = &mut furnished(SCHEMA_STRICTER);
    change(w, TAG_BUCKET, json!({ "Tags": [tag("a", "1"), tag("b", "2")] })).unwrap();
    assert_eq!(change(w, TAG_BUCKET, json!({ "Tags": [tag("a", "3")] })), Ok(json!([tag("b", "2"), tag("a", "3")])));
    assert_eq!(change(w, UNTAG_BUCKET, json!({ "TagKeys": ["b", "c"] })), Ok(json!([tag("a", "3")])));
    let many: Vec<Value> = (0..50).map(|at| tag(&at.to_string(), "")).collect();
    is_refused(change(w, TAG_BUCKET, json!({ "Tags": many })), "InvalidTag");
    is_refused(change(w, UNTAG_BUCKET, json!({ "TagKeys": ["a"] })), "NoSuchTagSet");
    for operation in [TAG_BUCKET, UNTAG_BUCKET] {
        is_refused(change(&mut furnished(SCHEMA_CALLS), operation, json!({})), "UnknownOperationException");
    }
}

#[test]
fn an_upload_keeps_its_checksum_and_can_be_completed_again_from_schema_6_on() {
    let uploaded = |schema: u32| {
        let mut world = furnished(schema);
        let named = json!({ "Bucket": "shop", "Key": "b", "ChecksumAlgorithm": "CRC32" });
        let begun = ask(&mut world, "s3:CreateMultipartUpload", &named).unwrap();
        let named = with(named, &json!({ "UploadId": begun["UploadId"], "ETag": "e" }));
        ask_as_controller(
            &mut world,
            "s3:UploadPart",
            &with(named.clone(), &json!({ "PartNumber": 1, "Blobs": [blob(2)] })),
        )
        .unwrap();
        let parts = json!({ "Parts": [{ "PartNumber": 1, "ETag": "e" }] });
        let complete = with(named, &json!({ "MultipartUpload": parts, "Checksum": { "ChecksumCRC32": "c-1" } }));
        (world, begun, complete)
    };
    let (mut world, begun, complete) = uploaded(SCHEMA_STRICTER);
    assert_eq!((&begun["ChecksumAlgorithm"], &begun["ChecksumType"]), (&json!("CRC32"), &json!("COMPOSITE")));
    let first = ask_as_controller(&mut world, "s3:CompleteMultipartUpload", &complete).unwrap();
    assert_eq!(first["ChecksumCRC32"], "c-1");
    assert_eq!(ask_as_controller(&mut world, "s3:CompleteMultipartUpload", &complete), Ok(first));
    let other = with(complete.clone(), &json!({ "ETag": "of other parts" }));
    is_refused(ask_as_controller(&mut world, "s3:CompleteMultipartUpload", &other), "NoSuchUpload");
    ask(&mut world, "s3:DeleteObject", &complete).unwrap();
    is_refused(ask_as_controller(&mut world, "s3:CompleteMultipartUpload", &complete), "NoSuchUpload");

    // The rows are those of release 0.2.0, byte for byte.
    let (mut world, _, complete) = uploaded(SCHEMA_CALLS);
    let properties = r#""properties":{"acl":null,"headers":{"ContentType":"binary/octet-stream"},"tags":[]}}"#;
    let now = world.now;
    assert!(has_row(&world, &format!(r#"{{"begun":{now},"key":"b",{properties}"#)));
    ask_as_controller(&mut world, "s3:CompleteMultipartUpload", &complete).unwrap();
    let blobs = json!([blob(2)]);
    assert!(has_row(&world, &format!(r#"{{"blobs":{blobs},"checksum":{{}},"etag":"e","modified":{now},{properties}"#)));
    is_refused(ask_as_controller(&mut world, "s3:CompleteMultipartUpload", &complete), "NoSuchUpload");
}

#[test]
fn pages_of_uploads_have_each_upload_and_prefix_once() {
    let w = &mut furnished(SCHEMA_STRICTER);
    for key in ["p/a", "p/a", "p/b/1", "p/b/2", "p/c", "q"] {
        ask(w, "s3:CreateMultipartUpload", &json!({ "Bucket": "shop", "Key": key })).unwrap();
    }
    let mut request = json!({ "Bucket": "shop", "Prefix": "p/", "Delimiter": "/", "MaxUploads": 1 });
    for (expected, is_truncated) in [("p/a", true), ("p/a", true), ("p/b/", true), ("p/c", false)] {
        let page = ask(w, "s3:ListMultipartUploads", &request).unwrap();
        let one = page["Uploads"][0]["Key"].as_str().or(page["CommonPrefixes"][0]["Prefix"].as_str());
        assert_eq!((one, page["IsTruncated"].as_bool()), (Some(expected), Some(is_truncated)));
        request["KeyMarker"] = page["NextKeyMarker"].clone();
        request["UploadIdMarker"] = page["NextUploadIdMarker"].clone();
    }
}

#[test]
fn ecr_refuses_in_the_words_of_real_accounts() {
    let w = &mut crate::world();
    ecr(w, "CreateRepository", json!({ "imageTagMutability": "IMMUTABLE" })).unwrap();
    let digests = [push(w, 1, Some("v1")).unwrap(), push(w, 2, Some("v2")).unwrap()];
    let ids = json!([{ "imageTag": "v1", "imageDigest": digests[1] }, { "imageTag": "v3" }, {}]);
    let failures = ecr(w, "BatchGetImage", json!({ "imageIds": ids })).unwrap()["failures"].take();
    let codes = [0, 1, 2].map(|at| failures[at]["failureCode"].as_str().unwrap());
    assert_eq!(codes, ["ImageTagDoesNotMatchDigest", "ImageNotFound", "MissingDigestAndTag"]);
    for (operation, member) in [("ListImages", "imageIds"), ("DescribeImages", "imageDetails")] {
        let token = ecr(w, operation, json!({ "maxResults": 1 })).unwrap()["nextToken"].take();
        assert_eq!(ecr(w, operation, json!({ "nextToken": token })).unwrap()[member].as_array().unwrap().len(), 1);
        is_refused(ecr(w, operation, json!({ "nextToken": "zzz" })), "InvalidParameterException");
        is_refused(ecr(w, operation, json!({ "registryId": "111111111111" })), "AccessDeniedException");
    }
    for (refused, part) in [
        (push(w, 3, Some("v1")), "The image tag 'v1' already exists in the 'web' repository and cannot be overwritten"),
        (ecr(w, "DeleteRepository", json!({})), "'web' in registry with id '123456789012' cannot be deleted"),
        (ecr(w, "DescribeImages", json!({ "imageIds": [ids[1]] })), "imageId {imageDigest:'null', imageTag:'v3'} does"),
        (ecr(w, "PutLifecyclePolicy", json!({ "lifecyclePolicyText": "{" })), "Could not map policyString into"),
        (ask(w, "ecr:DescribeRepositories", &json!({ "repositoryNames": ["Web"] })), "must satisfy regular expression"),
    ] {
        assert!(refused.as_ref().is_err_and(|refused| refused.contains(part)), "{part}: {refused:?}");
    }
}

#[test]
fn writes_that_need_the_aws_port_are_refused_elsewhere_even_with_its_fields() {
    let world = &mut furnished(drydock_state::command::SCHEMA);
    let upload = ask(world, "s3:CreateMultipartUpload", &json!({ "Bucket": "shop", "Key": "b" })).unwrap();
    let request = json!({
        "Bucket": "shop", "Key": "b", "UploadId": upload["UploadId"], "PartNumber": 1, "CopySource": "shop/a",
        "MultipartUpload": { "Parts": [{ "PartNumber": 1, "ETag": "e" }] },
        "Blobs": [blob(2)], "ETag": "e", "Source": { "Bucket": "shop", "Key": "a" },
    });
    for operation in
        ["s3:PutObject", "s3:CopyObject", "s3:UploadPart", "s3:UploadPartCopy", "s3:CompleteMultipartUpload"]
    {
        let refusal = ask(world, operation, &request).unwrap_err();
        assert!(refusal.ends_with("at the AWS port."), "{operation}: {refusal}");
        ask_as_controller(world, operation, &request).unwrap();
    }
}

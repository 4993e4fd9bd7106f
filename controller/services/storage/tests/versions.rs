//! The versions of S3's objects: against a plain list, across an upgrade, under locks and under lifecycle rules.

use std::collections::{BTreeMap, BTreeSet};

use drydock_kit::{SCHEMA_KEPT_DATA, SCHEMA_STRICTER, blobs};
use drydock_model::ids;
use drydock_storage::buckets::is_version_id;
use drydock_world::{World, ask_as_controller};
use serde_json::{Value, json};

const DAY_MS: u64 = 24 * 3_600_000;

pub(crate) fn s3(world: &mut World, operation: &str, mut request: Value) -> Result<Value, String> {
    request["Bucket"] = json!("shop");
    ask_as_controller(world, &format!("s3:{operation}"), &request)
}

fn exception(result: Result<Value, String>) -> String {
    result.unwrap_err().split(':').next().unwrap().to_owned()
}

pub(crate) fn set_versioning(world: &mut World, status: &str) {
    s3(world, "PutBucketVersioning", json!({ "VersioningConfiguration": { "Status": status } })).unwrap();
}

fn versioned_bucket(schema: u32) -> World {
    let mut world = World::with(&[&drydock_storage::SERVICE]).at_schema(schema);
    s3(&mut world, "CreateBucket", json!({})).unwrap();
    set_versioning(&mut world, "Enabled");
    world
}

/// The content is both the ETag and the digest of the object's blob. Returns the version's id.
fn put(world: &mut World, key: &str, content: &str) -> String {
    let request = json!({ "Key": key, "ETag": content, "Blobs": [{ "digest": content, "size": 1 }] });
    s3(world, "PutObject", request).unwrap()["VersionId"].as_str().unwrap_or("null").to_owned()
}

fn stored_contents(world: &World) -> Vec<String> {
    blobs::digests(&world.state).into_iter().collect()
}

/// For each key, the ids and contents of its versions, the newest first. A delete marker has no content.
type Histories = BTreeMap<String, Vec<(String, Option<String>)>>;

/// Reads pages of one version, so that every version serves as a marker.
fn listed(world: &mut World) -> Histories {
    let mut histories = Histories::new();
    let mut request = json!({ "MaxKeys": 1 });
    loop {
        let page = s3(world, "ListObjectVersions", request.clone()).unwrap();
        if let Some(entry) = page["Versions"].get(0).or(page["DeleteMarkers"].get(0)) {
            let field = |name: &str| entry[name].as_str().map(str::to_owned);
            let history = histories.entry(field("Key").unwrap()).or_default();
            assert_eq!(entry["IsLatest"], history.is_empty(), "{entry}");
            history.push((field("VersionId").unwrap(), field("ETag")));
        }
        if page["IsTruncated"] == false {
            return histories;
        }
        request["KeyMarker"] = page["NextKeyMarker"].clone();
        request["VersionIdMarker"] = page["NextVersionIdMarker"].clone();
    }
}

#[test]
fn random_writes_leave_the_versions_of_a_plain_list() {
    let world = &mut versioned_bucket(SCHEMA_KEPT_DATA);
    let mut expected = Histories::new();
    for step in 0..150_u128 {
        let choose = |ordinal: u32, count: usize| usize::from(ids::hash(step, ordinal).to_le_bytes()[0]) % count;
        let key = ["a", "a\0", "a\0\0b", "a/b"][choose(0, 4)];
        let history = expected.entry(key.to_owned()).or_default();
        let mut added = None;
        match choose(1, 8) {
            0 => set_versioning(world, ["Enabled", "Enabled", "Suspended"][choose(2, 3)]),
            1..=4 => added = Some((put(world, key, &step.to_string()), Some(step.to_string()))),
            kind => {
                // One request removes several versions of the key, names each twice, and may add a marker.
                let mut doomed = Vec::new();
                for ordinal in 3..5 {
                    if !history.is_empty() {
                        let (id, _) = history.remove(choose(ordinal, history.len()));
                        doomed.extend(vec![json!({ "Key": key, "VersionId": id }); 2]);
                    }
                }
                let adds_marker = kind == 5 || doomed.is_empty();
                doomed.extend(adds_marker.then(|| json!({ "Key": key })));
                let response = s3(world, "DeleteObjects", json!({ "Delete": { "Objects": doomed } })).unwrap();
                if adds_marker {
                    let id = response["Deleted"][doomed.len() - 1]["DeleteMarkerVersionId"].as_str().unwrap();
                    added = Some((id.to_owned(), None));
                }
            }
        }
        if let Some(added) = added {
            history.retain(|(id, _)| *id != added.0);
            history.insert(0, added);
        }
        let current = s3(world, "GetObject", json!({ "Key": key })).ok();
        let content = current.as_ref().and_then(|object| object["ETag"].as_str());
        assert_eq!(content, history.first().and_then(|(_, content)| content.as_deref()), "step {step}");
        expected.retain(|_, history| !history.is_empty());
        assert_eq!(listed(world), expected, "step {step}");
        let contents: BTreeSet<String> =
            expected.values().flatten().filter_map(|(_, content)| content.clone()).collect();
        assert_eq!(blobs::digests(&world.state), contents, "step {step}");
    }
    for (key, history) in expected {
        for (id, _) in history {
            assert_eq!(exception(s3(world, "DeleteBucket", json!({}))), "BucketNotEmpty");
            s3(world, "DeleteObject", json!({ "Key": key, "VersionId": id })).unwrap();
        }
    }
    s3(world, "DeleteBucket", json!({})).unwrap();
}

#[test]
fn the_object_of_a_release_becomes_the_null_version() {
    let world = &mut versioned_bucket(SCHEMA_STRICTER);
    put(world, "report", "lost");
    assert_eq!(put(world, "report", "released"), "null");
    world.schema = SCHEMA_KEPT_DATA;
    assert_eq!(put(world, "report", "new").len(), 32);
    assert_eq!(stored_contents(world), ["new", "released"]);
    let source = json!({ "Bucket": "shop", "Key": "report", "VersionId": "null" });
    s3(world, "CopyObject", json!({ "Key": "report", "Source": source })).unwrap();
    assert_eq!(s3(world, "GetObject", json!({ "Key": "report" })).unwrap()["ETag"], "released");
}

#[test]
fn a_read_tells_markers_deleted_versions_and_invented_ids_apart() {
    let world = &mut versioned_bucket(SCHEMA_KEPT_DATA);
    let oldest = put(world, "report", "first");
    let deleted = json!(put(world, "report", "second"));
    let marker = s3(world, "DeleteObject", json!({ "Key": "report" })).unwrap()["VersionId"].take();
    s3(world, "DeleteObject", json!({ "Key": "report", "VersionId": deleted })).unwrap();
    let page = s3(world, "ListObjectVersions", json!({ "KeyMarker": "report", "VersionIdMarker": deleted })).unwrap();
    assert_eq!(page["Versions"][0]["VersionId"], oldest);
    for (id, expected) in
        [(marker, "MethodNotAllowed"), (deleted, "NoSuchVersion"), (json!("f".repeat(32)), "InvalidArgument")]
    {
        assert_eq!(exception(s3(world, "GetObject", json!({ "Key": "report", "VersionId": id }))), expected);
    }
}

fn lock_bucket(world: &mut World, mode: &str, days: u64) {
    let lock =
        json!({ "ObjectLockEnabled": "Enabled", "Rule": { "DefaultRetention": { "Mode": mode, "Days": days } } });
    s3(world, "PutObjectLockConfiguration", json!({ "ObjectLockConfiguration": lock })).unwrap();
}

#[test]
fn only_governance_can_be_bypassed_and_a_legal_hold_outlasts_retention() {
    let world = &mut versioned_bucket(SCHEMA_KEPT_DATA);
    let delete = |world: &mut World, id: &str, bypass: bool| {
        s3(world, "DeleteObject", json!({ "Key": "ledger", "VersionId": id, "BypassGovernanceRetention": bypass }))
    };
    lock_bucket(world, "GOVERNANCE", 1);
    let governed = put(world, "ledger", "draft");
    assert_eq!(exception(delete(world, &governed, false)), "AccessDenied");
    delete(world, &governed, true).unwrap();

    lock_bucket(world, "COMPLIANCE", 1);
    let id = put(world, "ledger", "final");
    assert_eq!(exception(delete(world, &id, true)), "AccessDenied");
    let lifted = json!({ "Key": "ledger", "Retention": {}, "BypassGovernanceRetention": true });
    assert_eq!(exception(s3(world, "PutObjectRetention", lifted)), "AccessDenied");
    world.now += 2 * DAY_MS;
    for (status, is_deletable) in [("ON", false), ("OFF", true)] {
        s3(world, "PutObjectLegalHold", json!({ "Key": "ledger", "LegalHold": { "Status": status } })).unwrap();
        assert_eq!(delete(world, &id, false).is_ok(), is_deletable);
    }
}

#[test]
fn lifecycle_rules_expire_only_the_noncurrent_versions_that_they_select() {
    let world = &mut versioned_bucket(SCHEMA_KEPT_DATA);
    for content in ["kept-1", "kept-2", "logs-1", "logs-2", "logs-3", "temp-1"] {
        put(world, &content[..4], content);
    }
    s3(world, "DeleteObject", json!({ "Key": "temp" })).unwrap();
    lock_bucket(world, "COMPLIANCE", 30);
    put(world, "temp/audit", "locked");
    s3(world, "DeleteObject", json!({ "Key": "temp/audit" })).unwrap();
    let rules = json!([
        { "Status": "Enabled", "Filter": { "Prefix": "logs" }, "Expiration": { "Days": 1 },
          "NoncurrentVersionExpiration": { "NoncurrentDays": 2, "NewerNoncurrentVersions": 1 } },
        { "Status": "Enabled", "Filter": { "Prefix": "temp" }, "Expiration": { "ExpiredObjectDeleteMarker": true },
          "NoncurrentVersionExpiration": { "NoncurrentDays": 2 } },
        { "Status": "Disabled", "Filter": {}, "NoncurrentVersionExpiration": { "NoncurrentDays": 1 } },
    ]);
    s3(world, "PutBucketLifecycleConfiguration", json!({ "LifecycleConfiguration": { "Rules": rules } })).unwrap();
    world.now += DAY_MS;
    world.run_timers();
    assert_eq!(stored_contents(world).len(), 7);
    world.now += 2 * DAY_MS;
    // The second write removes the marker that the first has left alone.
    world.run_timers();
    world.run_timers();
    assert_eq!(stored_contents(world), ["kept-1", "kept-2", "locked", "logs-2", "logs-3"]);
    assert_eq!(Vec::from_iter(listed(world).into_keys()), ["kept", "logs", "temp/audit"]);
}

#[test]
fn expiry_continues_after_a_full_batch_and_returns_to_the_earlier_keys() {
    let world = &mut versioned_bucket(SCHEMA_KEPT_DATA);
    // A batch has room for 32 keys of this length.
    for number in 0..70 {
        let key = format!("{number:01024}");
        put(world, &key, &number.to_string());
        s3(world, "DeleteObject", json!({ "Key": key })).unwrap();
    }
    let rule = json!({
        "Status": "Enabled", "Filter": {}, "Expiration": { "ExpiredObjectDeleteMarker": true },
        "NoncurrentVersionExpiration": { "NoncurrentDays": 1 },
    });
    s3(world, "PutBucketLifecycleConfiguration", json!({ "LifecycleConfiguration": { "Rules": [rule] } })).unwrap();
    world.now += 3 * DAY_MS;
    // A search from the first key would fill the second batch with the markers that the first has left.
    for remainder in [38, 6, 0, 0, 0] {
        assert_eq!(world.run_timers(), 1);
        assert_eq!(stored_contents(world).len(), remainder);
    }
    assert!(listed(world).is_empty());
    assert_eq!(world.run_timers(), 0);
}

#[test]
fn wrong_writes_get_the_errors_of_aws() {
    for (operation, mut request, expected) in [
        ("PutObject", json!({ "IfMatch": "*" }), "NotImplemented"),
        ("PutObject", json!({ "StorageClass": "SNOW" }), "InvalidStorageClass"),
        ("PutObject", json!({ "Metadata": { "note": "x".repeat(2_045) } }), "MetadataTooLarge"),
        ("PutObject", json!({ "Tagging": "teams=a%2Cb" }), "InvalidTag"),
        (
            "PutObject",
            json!({ "ServerSideEncryption": "aws:kms", "SSEKMSKeyId": "alias/none" }),
            "KMS.NotFoundException",
        ),
        ("DeleteObject", json!({ "BypassGovernanceRetention": true }), "InvalidArgument"),
    ] {
        let world = &mut versioned_bucket(SCHEMA_KEPT_DATA);
        put(world, "report", "first");
        request["Key"] = json!("report");
        request["Blobs"] = json!([]);
        let refusal = s3(world, operation, request).unwrap_err();
        assert!(refusal.starts_with(expected), "{expected}: {refusal}");
    }
}

#[test]
fn only_null_and_issued_ids_are_version_ids() {
    let id = put(&mut versioned_bucket(SCHEMA_KEPT_DATA), "report", "first");
    assert_eq!([id.as_str(), "null", "", &"0".repeat(32)].map(is_version_id), [true, true, false, false]);
}

#[test]
fn an_object_learns_its_earliest_expiry_among_the_rules_that_select_it() {
    let world = &mut versioned_bucket(SCHEMA_KEPT_DATA);
    let filter = json!({
        "Prefix": "logs", "ObjectSizeGreaterThan": 10, "ObjectSizeLessThan": 12, "Tags": [{ "Key": "a", "Value": "b" }],
    });
    let rules = json!([
        { "ID": "all", "Status": "Enabled", "Filter": {}, "Expiration": { "Date": 30 * 86_400 } },
        { "ID": "some", "Status": "Enabled", "Filter": { "And": filter }, "Expiration": { "Days": 2 } },
    ]);
    s3(world, "PutBucketLifecycleConfiguration", json!({ "LifecycleConfiguration": { "Rules": rules } })).unwrap();
    world.now = 5 * DAY_MS + 1;
    for (key, size, tags, rule, day) in [
        ("logs", 11, "a=b", "some", 8),
        ("logs", 10, "a=b", "all", 30),
        ("logs", 12, "a=b", "all", 30),
        ("logs", 11, "a=c", "all", 30),
        ("data", 11, "a=b", "all", 30),
    ] {
        let request = json!({ "Key": key, "Tagging": tags, "Blobs": [{ "digest": "d", "size": size }] });
        let response = s3(world, "PutObject", request).unwrap();
        assert_eq!(response["Expiry"], json!({ "Rule": rule, "Time": day * 86_400 }), "{key} {size} {tags}");
    }
}

#[test]
fn a_retention_can_only_be_extended_and_ends_at_its_date() {
    let world = &mut versioned_bucket(SCHEMA_KEPT_DATA);
    lock_bucket(world, "COMPLIANCE", 1);
    let version = json!({ "Key": "ledger", "VersionId": put(world, "ledger", "final") });
    let now = world.now / 1_000;
    let end = now + 2 * 86_400;
    let mut retain = |mode: &str, date: u64| {
        let retention = json!({ "Mode": mode, "RetainUntilDate": date });
        s3(world, "PutObjectRetention", json!({ "Key": "ledger", "Retention": retention }))
    };
    retain("COMPLIANCE", end).unwrap();
    retain("COMPLIANCE", end).unwrap();
    assert_eq!(exception(retain("COMPLIANCE", end - 1)), "AccessDenied");
    assert_eq!(exception(retain("GOVERNANCE", end + 1)), "AccessDenied");
    assert_eq!(exception(retain("COMPLIANCE", now)), "InvalidArgument");
    world.now = end * 1_000 - 1;
    assert_eq!(exception(s3(world, "DeleteObject", version.clone())), "AccessDenied");
    world.now += 1;
    s3(world, "DeleteObject", version).unwrap();
}

#[test]
fn the_lock_of_an_upload_needs_a_mode_a_date_and_a_bucket_with_object_lock() {
    let world = &mut versioned_bucket(SCHEMA_KEPT_DATA);
    let upload = json!({
        "Key": "ledger", "Blobs": [], "ObjectLockMode": "GOVERNANCE", "ObjectLockRetainUntilDate": 86_400.5,
        "ObjectLockLegalHoldStatus": "ON",
    });
    assert_eq!(exception(s3(world, "PutObject", upload.clone())), "InvalidRequest");
    lock_bucket(world, "COMPLIANCE", 9);
    for field in ["ObjectLockMode", "ObjectLockRetainUntilDate"] {
        let mut request = upload.clone();
        request.as_object_mut().unwrap().remove(field);
        assert_eq!(exception(s3(world, "PutObject", request)), "InvalidArgument");
    }
    s3(world, "PutObject", upload).unwrap();
    let mut read = |operation: &str| s3(world, operation, json!({ "Key": "ledger" })).unwrap();
    assert_eq!(read("GetObjectRetention")["Retention"], json!({ "Mode": "GOVERNANCE", "RetainUntilDate": 86_400.5 }));
    assert_eq!(read("GetObjectLegalHold")["LegalHold"]["Status"], "ON");
    assert_eq!(read("HeadObject")["ObjectLockMode"], "GOVERNANCE");
}

#[test]
fn a_quiet_deletion_reports_only_its_failures() {
    let world = &mut versioned_bucket(SCHEMA_KEPT_DATA);
    put(world, "kept", "first");
    let id = put(world, "gone", "second");
    let objects = json!([
        { "Key": "kept", "ETag": "other" }, { "Key": "kept", "VersionId": "invented" }, { "Key": "gone", "VersionId": id },
    ]);
    let response = s3(world, "DeleteObjects", json!({ "Delete": { "Objects": objects, "Quiet": true } })).unwrap();
    assert_eq!(response["Deleted"].get(0), None);
    assert_eq!([0, 1].map(|index| &response["Errors"][index]["Code"]), ["PreconditionFailed", "NoSuchVersion"]);
    assert_eq!(stored_contents(world), ["first"]);
}

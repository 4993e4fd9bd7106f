//! S3's clean-ups succeed when there is nothing left to do.

use drydock_kit::{SCHEMA_FAIR_STORES, SCHEMA_KEPT_DATA};
use drydock_world::World;
use serde_json::{Value, json};

use crate::assert_refusal;
use crate::versions::{s3, set_versioning};

fn bucket(schema: u32) -> World {
    let mut world = crate::world().at_schema(schema);
    s3(&mut world, "CreateBucket", json!({})).unwrap();
    world
}

/// Returns the fields that name the upload.
fn begin(world: &mut World) -> Value {
    json!({ "Key": "a", "UploadId": s3(world, "CreateMultipartUpload", json!({ "Key": "a" })).unwrap()["UploadId"] })
}

#[test]
fn an_upload_can_be_aborted_after_its_end_but_an_invented_one_cannot() {
    let world = &mut bucket(SCHEMA_FAIR_STORES);
    let (completed, aborted) = (begin(world), begin(world));
    let mut request = completed.clone();
    request["ETag"] = json!("e");
    request["PartNumber"] = json!(1);
    request["Blobs"] = json!([{ "digest": "d", "size": 1 }]);
    s3(world, "UploadPart", request.clone()).unwrap();
    request["MultipartUpload"] = json!({ "Parts": [{ "PartNumber": 1, "ETag": "e" }] });
    s3(world, "CompleteMultipartUpload", request).unwrap();

    for upload in [&completed, &aborted, &aborted] {
        s3(world, "AbortMultipartUpload", upload.clone()).unwrap();
        assert_refusal(s3(world, "ListParts", upload.clone()), "NoSuchUpload");
    }
    s3(world, "HeadObject", json!({ "Key": "a" })).unwrap();
    s3(world, "DeleteObject", json!({ "Key": "a" })).unwrap();
    s3(world, "AbortMultipartUpload", completed.clone()).unwrap();
    for (key, id) in [("a", json!("fakeid")), ("a", json!("0".repeat(32))), ("b", completed["UploadId"].clone())] {
        assert_refusal(s3(world, "AbortMultipartUpload", json!({ "Key": key, "UploadId": id })), "NoSuchUpload");
    }
}

#[test]
fn an_entry_of_schema_7_still_cannot_abort_twice() {
    let world = &mut bucket(SCHEMA_KEPT_DATA);
    let upload = begin(world);
    s3(world, "AbortMultipartUpload", upload.clone()).unwrap();
    assert_refusal(s3(world, "AbortMultipartUpload", upload), "NoSuchUpload");
}

#[test]
fn settings_tags_objects_and_versions_can_be_deleted_twice() {
    let world = &mut bucket(SCHEMA_FAIR_STORES);
    set_versioning(world, "Enabled");
    let object = json!({ "Key": "a", "ETag": "e", "Blobs": [{ "digest": "d", "size": 1 }] });
    let version = json!({ "Key": "a", "VersionId": s3(world, "PutObject", object).unwrap()["VersionId"] });
    let settings = "Cors Encryption Lifecycle OwnershipControls Policy Replication Tagging Website";
    let mut requests: Vec<_> = settings.split(' ').map(|name| (format!("DeleteBucket{name}"), json!({}))).collect();
    requests.push(("DeletePublicAccessBlock".to_owned(), json!({})));
    requests.push(("DeleteObjectTagging".to_owned(), json!({ "Key": "a" })));
    requests.push(("DeleteObject".to_owned(), json!({ "Key": "a" })));
    requests.push(("DeleteObject".to_owned(), version.clone()));
    requests.push(("DeleteObjects".to_owned(), json!({ "Delete": { "Objects": [version, { "Key": "absent" }] } })));
    for (operation, request) in requests {
        for _ in 0..2 {
            let response = s3(world, &operation, request.clone()).unwrap();
            assert!(response["Errors"].get(0).is_none(), "{operation}: {response}");
        }
    }
}

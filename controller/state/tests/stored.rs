//! Images, objects and items as the state has them: what is refused, what expires, and which bytes are still wanted.
#![allow(clippy::unwrap_used)]

use drydock_proto::recorded::{Answer, WriteResourceRequest};
use drydock_state::services::recorded::stored::{self, EXPIRE, KEEP_LAYER};
use serde_json::{Value, json};

use crate::common::{World, scope};
use crate::recorded::ask;

const HOUR_MS: u64 = 3_600_000;

/// A write that only controllers make, in the repository `web`.
fn own(world: &mut World, operation: &str, mut request: Value) {
    request["repositoryName"] = json!("web");
    let request =
        WriteResourceRequest { service: "ecr".into(), operation: operation.into(), request: request.to_string() };
    let _: Answer = world.call("/drydock.recorded.v1.Recorded/WriteResource", &request).unwrap();
}

fn ecr(world: &mut World, operation: &str, mut request: Value) -> Result<Value, String> {
    request["repositoryName"] = json!("web");
    ask(world, &format!("ecr:{operation}"), &request)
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
    let w = &mut World::default();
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
    assert!(stored::digests(&w.state).is_empty());
    is_refused(ask(w, "ecr:CreateRepository", &json!({ "repositoryName": "Web" })), "InvalidParameterException");
}

#[test]
fn images_expire_by_the_first_rule_that_selects_them_and_their_layers_later() {
    let w = &mut World::default();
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
    assert_eq!((tags(w).as_str(), stored::digests(&w.state).len()), ("- test v3 v4", 5));
    assert_eq!(stored::due(&w.state, w.now), []);

    w.now += 25 * HOUR_MS;
    assert_eq!(stored::due(&w.state, w.now), [(scope(), "web".to_owned())]);
    own(w, EXPIRE, json!({}));
    assert_eq!((tags(w).as_str(), stored::digests(&w.state).len()), ("- v3 v4", 3), "the index holds its image");
    w.now += HOUR_MS;
    own(w, EXPIRE, json!({}));
    assert_eq!(Vec::from_iter(stored::digests(&w.state)), [3, 5].map(|number| format!("sha256:{number:064}")));
}

#[test]
fn pages_of_keys_have_each_key_and_prefix_once() {
    let w = &mut World::default();
    for bucket in ["shop", "shop-2"] {
        ask(w, "s3:CreateBucket", &json!({ "Bucket": bucket })).unwrap();
        for key in ["a", "a/1", "a/2", "a0", "b/c/1", "b/c/2", "b/d", "c"] {
            ask(w, "s3:PutObject", &json!({ "Bucket": bucket, "Key": key, "Blobs": [blob(1)] })).unwrap();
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
    let w = &mut World::default();
    let table = json!({
        "TableName": "locks", "KeySchema": [{ "AttributeName": "LockID", "KeyType": "HASH" }],
        "AttributeDefinitions": [{ "AttributeName": "LockID", "AttributeType": "S" }],
    });
    ask(w, "dynamodb:CreateTable", &table).unwrap();
    let put = |w: &mut World, condition: &str| {
        let request = json!({
            "TableName": "locks", "Item": { "LockID": { "S": "a" }, "Info": { "S": "ann" } }, "ConditionExpression": condition,
            "ExpressionAttributeNames": { "#i": "Info" }, "ExpressionAttributeValues": { ":ann": { "S": "ann" } },
        });
        ask(w, "dynamodb:PutItem", &request)
    };
    put(w, "attribute_not_exists(LockID)").unwrap();
    is_refused(put(w, "attribute_not_exists(LockID)"), "ConditionalCheckFailedException");
    put(w, "attribute_not_exists(LockID) OR (#i=:ann and not Other = :ann)").unwrap();
    is_refused(put(w, "#i <> :ann"), "ConditionalCheckFailedException");
    for wrong in ["#i > :ann", "#i = :bob", "(#i = :ann", "", &"(".repeat(1_000)] {
        is_refused(put(w, wrong), "ValidationException");
    }
    let key = json!({ "TableName": "locks", "Key": { "LockID": { "S": "a" } }, "ProjectionExpression": "Info" });
    assert_eq!(ask(w, "dynamodb:GetItem", &key).unwrap(), json!({ "Item": { "Info": { "S": "ann" } } }));
    ask(w, "dynamodb:DeleteTable", &table).unwrap();
    ask(w, "dynamodb:CreateTable", &table).unwrap();
    assert_eq!(ask(w, "dynamodb:GetItem", &key).unwrap(), json!({}));
}

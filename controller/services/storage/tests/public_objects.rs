//! Which objects everybody may read, and so which objects a web page of another origin may embed.

use drydock_kit::Query;
use drydock_storage::buckets::is_public_object;
use drydock_world::World;
use serde_json::{Value, json};

use crate::versions::s3;

/// A bucket with the objects `a` and `b`, of which `b` has a public ACL, and with these changes to a statement for everybody.
fn bucket(statements: &[Value]) -> World {
    let mut world = crate::world();
    s3(&mut world, "CreateBucket", json!({ "ObjectOwnership": "ObjectWriter" })).unwrap();
    s3(&mut world, "DeletePublicAccessBlock", json!({})).unwrap();
    for (key, acl) in [("a", "authenticated-read"), ("b", "public-read")] {
        let object = json!({ "Key": key, "ACL": acl, "ETag": "e", "Blobs": [{ "digest": key, "size": 1 }] });
        s3(&mut world, "PutObject", object).unwrap();
    }
    let complete = |changes: &Value| {
        let mut statement =
            json!({ "Effect": "Allow", "Principal": "*", "Action": "s3:GetObject", "Resource": "arn:aws:s3:::shop/*" });
        let fields = statement.as_object_mut().unwrap();
        fields.extend(changes.as_object().unwrap().clone());
        fields.retain(|_, value| !value.is_null());
        statement
    };
    if !statements.is_empty() {
        let policy = json!({ "Statement": statements.iter().map(complete).collect::<Vec<_>>() });
        s3(&mut world, "PutBucketPolicy", json!({ "Policy": policy.to_string() })).unwrap();
    }
    world
}

fn is_public(world: &World, mut request: Value) -> bool {
    request["Bucket"] = json!("shop");
    is_public_object(&Query::new(&world.state, &world.scope), &request, Some("http://app.test/"))
}

/// The keys of the public objects.
fn public(world: &World) -> String {
    ["a", "b"].into_iter().filter(|key| is_public(world, json!({ "Key": key }))).collect()
}

#[test]
fn an_object_is_public_if_a_policy_or_its_acl_certainly_lets_everybody_read_it() {
    let only_if = |key: &str, value: &str| json!({ "Condition": { "StringLike": { key: value } } });
    let deny_unless_tls = json!({ "Effect": "Deny", "Condition": { "Bool": { "aws:SecureTransport": "false" } } });
    let deny_outside = json!({ "Effect": "Deny", "Condition": { "StringNotEquals": { "aws:SourceVpce": "vpce-1" } } });
    for (statements, expected) in [
        (vec![], "b"),
        (vec![json!({})], "ab"),
        (vec![json!({ "Principal": { "AWS": "*" } }), deny_unless_tls], "ab"),
        (vec![only_if("aws:Referer", "http://app.test/*")], "ab"),
        (vec![only_if("aws:Referer", "http://other.test/*")], "b"),
        (vec![only_if("aws:SourceVpce", "vpce-1")], "b"),
        (vec![json!({ "Resource": "arn:aws:s3:::shop/public/*" })], "b"),
        (vec![json!({ "Action": "s3:PutObject" })], "b"),
        (vec![json!({ "Principal": { "AWS": "123456789012" } })], "b"),
        (vec![json!({ "Principal": { "Service": "cloudfront.amazonaws.com" } })], "b"),
        (vec![json!({}), json!({ "Effect": "Deny", "Resource": "arn:aws:s3:::shop/b" })], "a"),
        (vec![json!({}), deny_outside], ""),
    ] {
        assert_eq!(public(&bucket(&statements)), expected, "{statements:?}");
    }
    assert!(!is_public(&bucket(&[json!({})]), json!({ "Key": "a", "VersionId": "null" })));
}

#[test]
fn the_public_access_block_counts() {
    let world = &mut bucket(&[json!({})]);
    let block =
        json!({ "PublicAccessBlockConfiguration": { "RestrictPublicBuckets": true, "IgnorePublicAcls": true } });
    s3(world, "PutPublicAccessBlock", block).unwrap();
    assert_eq!(public(world), "");
    let block = json!({ "PublicAccessBlockConfiguration": { "RestrictPublicBuckets": true } });
    s3(world, "PutPublicAccessBlock", block).unwrap();
    assert_eq!(public(world), "b");
    s3(world, "DeletePublicAccessBlock", json!({})).unwrap();
    assert_eq!(public(world), "ab");
}

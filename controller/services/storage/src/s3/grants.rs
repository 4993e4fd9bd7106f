//! AWS's rules for access control lists, and the grants in `x-amz-grant-…` headers. None of this runs in `apply`.

use drydock_kit::Origin::Aws;
use drydock_kit::resources::{items, text};
use drydock_kit::{AwsError, Query, Restriction, refused};
use serde_json::{Value, json};

use super::buckets::canonical_id;
use super::setting_rules::{MALFORMED, blocks, invalid_argument, stored};
use super::settings::{GROUPS, OWNERSHIP};

const POLICY: &str = "AccessControlPolicy";
/// The fields of the headers, with their permissions.
const HEADERS: [(&str, &str); 5] = [
    ("GrantFullControl", "FULL_CONTROL"),
    ("GrantRead", "READ"),
    ("GrantReadACP", "READ_ACP"),
    ("GrantWrite", "WRITE"),
    ("GrantWriteACP", "WRITE_ACP"),
];
/// The canned ACLs that give nothing to anyone but the owner.
const PRIVATE: [&str; 3] = ["private", "bucket-owner-full-control", "bucket-owner-read"];

pub(crate) static RESTRICTION: Restriction = Restriction::new(
    &["s3:PutBucketAcl", "s3:PutObjectAcl", "s3:PutObject", "s3:CopyObject", "s3:CreateMultipartUpload"],
    judge,
)
.only_if(|_, request| request.get("ACL").or(request.get(POLICY)).is_some());

/// Replaces the grants in a request's headers with the same grants as a policy, which is the form that the state stores.
///
/// # Errors
/// A header is malformed, or the request has its ACL in none or in several of the possible forms.
pub fn read_grants(operation: &str, request: &mut Value, account: &str) -> Result<(), AwsError> {
    let mut grants = Vec::new();
    for (field, permission) in HEADERS {
        let Some(header) = request.as_object_mut().and_then(|fields| fields.remove(field)) else { continue };
        for grantee in text(&header).split(',') {
            grants.push(json!({ "Grantee": read_grantee(grantee.trim(), permission)?, "Permission": permission }));
        }
    }
    match (request.get("ACL"), request.get(POLICY)) {
        (None, None) if grants.is_empty() && matches!(operation, "PutBucketAcl" | "PutObjectAcl") => {
            Err(refused(Aws, "MissingSecurityHeader", "Your request was missing a required header")
                .with("MissingHeaderName", "x-amz-acl"))
        }
        _ if grants.is_empty() => Ok(()),
        (Some(_), _) => {
            Err(refused(Aws, "InvalidRequest", "Specifying both Canned ACLs and Header Grants is not allowed"))
        }
        (_, Some(_)) => Err(unexpected_content()),
        (None, None) => {
            request[POLICY] = json!({ "Owner": { "ID": canonical_id(account) }, "Grants": grants });
            Ok(())
        }
    }
}

fn unexpected_content() -> AwsError {
    refused(Aws, "UnexpectedContent", "This request does not support content")
}

fn read_grantee(written: &str, permission: &str) -> Result<Value, AwsError> {
    let (kind, quoted) = written.split_once('=').unwrap_or(("", ""));
    let value = quoted.trim_matches('"');
    match kind.to_ascii_lowercase().as_str() {
        "id" => check_id("id", value).map(|()| json!({ "Type": "CanonicalUser", "ID": value })),
        "uri" => check_group("uri", value).map(|()| json!({ "Type": "Group", "URI": value })),
        "emailaddress" => Err(super::unsupported("A grant to an email address")),
        _ => {
            let header = format!("x-amz-grant-{}", permission.to_lowercase().replace('_', "-"));
            Err(invalid_argument(&header, written, "Argument format not recognized"))
        }
    }
}

fn check_id(argument: &str, id: &str) -> Result<(), AwsError> {
    let is_valid = id.len() == 64 && id.bytes().all(|digit| digit.is_ascii_hexdigit());
    if is_valid { Ok(()) } else { Err(invalid_argument(argument, id, "Invalid id")) }
}

fn check_group(argument: &str, uri: &str) -> Result<(), AwsError> {
    match uri.strip_prefix(GROUPS) {
        Some("/global/AllUsers" | "/global/AuthenticatedUsers" | "/s3/LogDelivery") => Ok(()),
        _ => Err(invalid_argument(argument, uri, "Invalid group uri")),
    }
}

fn judge(query: &Query<'_>, request: &Value) -> Result<(), AwsError> {
    let canned = request["ACL"].as_str();
    let grantees = || items(&request[POLICY]["Grants"]).iter().map(|grant| &grant["Grantee"]);
    if let Some(policy) = request.get(POLICY) {
        if canned.is_some() {
            return Err(unexpected_content());
        }
        check_id(
            "CanonicalUser/ID",
            policy["Owner"]["ID"].as_str().ok_or_else(|| refused(Aws, "MalformedACLError", MALFORMED))?,
        )?;
        grantees().filter_map(|grantee| grantee["ID"].as_str()).try_for_each(|id| check_id("CanonicalUser/ID", id))?;
        grantees().filter_map(|grantee| grantee["URI"].as_str()).try_for_each(|uri| check_group("Group/URI", uri))?;
    }
    let bucket = text(&request["Bucket"]);
    let owner = canonical_id(&query.scope.account);
    let is_shared =
        canned.is_some_and(|name| !PRIVATE.contains(&name)) || grantees().any(|grantee| grantee["ID"] != owner);
    if is_shared
        && stored(query, &bucket, &OWNERSHIP)["OwnershipControls"]["Rules"][0]["ObjectOwnership"]
            == "BucketOwnerEnforced"
    {
        return Err(refused(Aws, "AccessControlListNotSupported", "The bucket does not allow ACLs"));
    }
    let is_public = matches!(canned, Some("public-read" | "public-read-write" | "authenticated-read"))
        || grantees().any(|grantee| text(&grantee["URI"]).contains("/global/"));
    if is_public && blocks(query, &bucket, "BlockPublicAcls") {
        let message =
            "Access Denied because public ACLs are blocked by the BlockPublicAcls block public access setting.";
        return Err(refused(Aws, "AccessDenied", message));
    }
    Ok(())
}

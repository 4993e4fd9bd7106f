//! The facts and rules of buckets that the AWS port needs before a request reaches the table. Changes nothing.

use drydock_kit::Origin::Aws;
use drydock_kit::resources::{items, text};
use drydock_kit::table::Records;
use drydock_kit::{AwsError, Query, refused};
use drydock_policy::wildcard;
use serde::Deserialize;
use serde_json::Value;

use super::buckets::Bucket;
use super::buckets::arn_of;
pub use super::buckets::is_name;
pub use super::grants::read_grants;
pub use super::notifications::{Requester, validate_destinations};
use super::object_restrictions::invalid_storage_class;
pub use super::objects::precondition_failed;
pub use super::public::{OutsideRead, Outsider, is_public_object, is_public_request};
use super::setting_rules::{MALFORMED, acceleration, blocks, bucket_in, has, stored};
pub use super::setting_rules::{invalid_argument, malformed};
pub use super::uploads::invalid_part;
pub use super::versions::is_version_id;
use super::{TABLE, settings};

/// The region of a bucket, if the bucket exists.
#[must_use]
pub fn region_of(query: &Query<'_>, bucket: &str) -> Option<String> {
    bucket_in(query, &serde_json::json!({ "Bucket": bucket })).map(|bucket| bucket.region().to_owned())
}

/// Whether AWS certainly refuses every unsigned request: no ACL counts, and there is no policy.
#[must_use]
pub fn is_private(query: &Query<'_>, bucket: &str) -> bool {
    blocks(query, bucket, "IgnorePublicAcls") && !has(query, bucket, &settings::POLICY)
}

/// Gives a response the form that S3 has today. The state keeps the form that released entries have stored.
pub fn complete(operation: &str, request: &Value, response: &mut Value) {
    let remove = |value: &mut Value, field: &str| drop(value.as_object_mut().and_then(|fields| fields.remove(field)));
    match operation {
        "CreateBucket" => {
            let bucket = text(&request["Bucket"]);
            response["BucketArn"] = arn_of(&text(&request["Region"]), &bucket).into();
            if !text(&request["CreateBucketConfiguration"]["LocationConstraint"]).is_empty() {
                response["Location"] = format!("http://{bucket}.s3.amazonaws.com/").into();
            }
        }
        "GetBucketAcl" | "GetObjectAcl" => {
            remove(&mut response["Owner"], "DisplayName");
            let grants = response["Grants"].as_array_mut().into_iter().flatten();
            grants.filter_map(|grant| grant.get_mut("Grantee")).for_each(|grantee| remove(grantee, "DisplayName"));
        }
        _ => {}
    }
}

/// One of a bucket's CORS rules.
#[derive(Debug, Deserialize)]
#[serde(rename_all = "PascalCase")]
pub struct CorsRule {
    allowed_origins: Vec<String>,
    #[serde(default)]
    allowed_headers: Vec<String>,
    /// The methods that pages may use.
    pub allowed_methods: Vec<String>,
    /// The headers of a response that pages may read.
    #[serde(default)]
    pub expose_headers: Vec<String>,
    /// For how long a browser may keep the response to a preflight request.
    pub max_age_seconds: Option<i64>,
}

impl CorsRule {
    /// The rules of a bucket, in their order.
    #[must_use]
    pub fn of_bucket(query: &Query<'_>, bucket: &str) -> Vec<Self> {
        items(&stored(query, bucket, &settings::CORS)["CORSRules"])
            .iter()
            .filter_map(|rule| Self::deserialize(rule).ok())
            .collect()
    }

    /// Whether the rule allows a request. The names of `headers` are in lower case.
    #[must_use]
    pub fn allows(&self, origin: &str, method: &str, headers: &[String]) -> bool {
        self.allowed_origins.iter().any(|allowed| matches_star(allowed, origin))
            && self.allowed_methods.iter().any(|allowed| allowed == method)
            && headers.iter().all(|header| {
                self.allowed_headers.iter().any(|allowed| matches_star(&allowed.to_ascii_lowercase(), header))
            })
    }

    /// Whether the rule is for all origins.
    #[must_use]
    pub fn is_for_anyone(&self) -> bool {
        self.allowed_origins.iter().any(|allowed| allowed == "*")
    }
}

/// S3 knows one wildcard in a value, and no `?`.
fn matches_star(pattern: &str, text: &str) -> bool {
    wildcard::consists_of(text, &pattern.splitn(2, '*').collect::<Vec<_>>())
}

/// S3's own exception for a field at `path` that doesn't fit the model, if S3 has one.
#[must_use]
pub fn misfit(query: &Query<'_>, operation: &str, request: &Value, path: &str) -> Option<AwsError> {
    if operation.starts_with("PutBucket")
        && let Err(missing) = Bucket::of(&Records::new(&TABLE, query.state, query.scope), request.as_object()?)
    {
        return Some(missing);
    }
    let value = text(&request[path]);
    Some(match path {
        "ACL" => invalid_argument("x-amz-acl", &value, ""),
        "AccelerateConfiguration.Status" => {
            acceleration(request).err().unwrap_or_else(|| refused(Aws, "MalformedXML", MALFORMED))
        }
        "ObjectOwnership" => {
            refused(Aws, "InvalidArgument", format!("Invalid x-amz-object-ownership header: {value:.256}"))
                .with("ArgumentName", "x-amz-object-ownership")
        }
        "StorageClass" => invalid_storage_class(&value),
        "EncodingType" => invalid_argument("encoding-type", &value, "Invalid Encoding Method specified in Request"),
        "ChecksumAlgorithm" => refused(
            Aws,
            "InvalidRequest",
            "Checksum algorithm provided is unsupported. Please try again with any of the valid types: [CRC32, CRC32C, \
             CRC64NVME, SHA1, SHA256]",
        ),
        "Policy" => settings::malformed_policy(),
        "TransitionDefaultMinimumObjectSize" => {
            refused(Aws, "InvalidRequest", format!("Invalid {path} found: {value:.256}"))
        }
        _ if path.starts_with("AccessControlPolicy") => refused(Aws, "MalformedACLError", MALFORMED),
        _ if path.ends_with(".Protocol") => refused(
            Aws,
            "InvalidRequest",
            "Invalid protocol, protocol can be http or https. If not defined the protocol will be selected automatically.",
        ),
        // Only the body has nested fields. S3 doesn't say which is wrong, so a header of ours does.
        _ if path.contains('.') => refused(Aws, "MalformedXML", MALFORMED).with("x-drydock-member", path),
        _ => return None,
    })
}

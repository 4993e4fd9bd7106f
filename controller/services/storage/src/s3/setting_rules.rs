//! AWS's rules for the settings of a bucket.

use std::collections::BTreeSet;

use drydock_kit::Origin::{self, Aws};
use drydock_kit::Premise;
use drydock_kit::resources::{items, text};
use drydock_kit::table::{Records, Row};
use drydock_kit::{AwsError, Query, Restriction, refused};
use drydock_policy::{Flaw, Grammar};
use serde_json::Value;

use super::TABLE;
use super::buckets::{Bucket, FIRST_REGION};
use super::settings::{self, Setting};

pub(super) const MALFORMED: &str =
    "The XML you provided was not well-formed or did not validate against our published schema";
const CORS_RULES_MAX: usize = 100;
const DAY_SECONDS: i128 = 86_400;
const INVENTORY_FIELDS: &str = "Size LastModifiedDate StorageClass ETag IsMultipartUploaded ReplicationStatus EncryptionStatus \
    ObjectLockRetainUntilDate ObjectLockMode ObjectLockLegalHoldStatus IntelligentTieringAccessTier BucketKeyStatus ChecksumAlgorithm \
    ObjectAccessControlList ObjectOwner LifecycleExpirationDate ObjectLockEventHoldStatus ObjectLockEventHoldDuration \
    IntelligentTieringReferenceDate";

type Verdict = Result<(), AwsError>;

pub(crate) static ACCELERATION: Restriction =
    rule(&["s3:PutBucketAccelerateConfiguration"], |_, request| acceleration(request));
pub(crate) static CORS: Restriction = rule(&["s3:PutBucketCors"], cors);
pub(crate) static ENCRYPTION: Restriction = rule(&["s3:PutBucketEncryption"], encryption);
pub(crate) static LIFECYCLE: Restriction = rule(&["s3:PutBucketLifecycleConfiguration"], lifecycle);
pub(crate) static LOCK: Restriction = rule(&["s3:PutObjectLockConfiguration"], lock);
pub(crate) static LOGGING: Restriction = rule(&["s3:PutBucketLogging"], logging);
pub(crate) static OWNERSHIP: Restriction = rule(&["s3:PutBucketOwnershipControls"], |_, request| {
    well_formed(items(&request["OwnershipControls"]["Rules"]).len() == 1)
});
pub(crate) static POLICY: Restriction = rule(&["s3:PutBucketPolicy"], policy);
pub(crate) static REPLICATION: Restriction = rule(&["s3:PutBucketReplication"], replication);
pub(crate) static VERSIONING: Restriction = rule(&["s3:PutBucketVersioning"], versioning);
pub(crate) static WEBSITE: Restriction = rule(&["s3:PutBucketWebsite"], website);
pub(crate) static REPORTS: Restriction = rule(
    &[
        "s3:PutBucketAnalyticsConfiguration",
        "s3:PutBucketIntelligentTieringConfiguration",
        "s3:PutBucketInventoryConfiguration",
        "s3:PutBucketMetricsConfiguration",
    ],
    named_configuration,
);
pub(crate) static DELETIONS: [Restriction; 4] = [
    rule(&["s3:DeleteBucketAnalyticsConfiguration"], |query, request| deletion(query, request, &settings::ANALYTICS)),
    rule(&["s3:DeleteBucketInventoryConfiguration"], |query, request| deletion(query, request, &settings::INVENTORY)),
    rule(&["s3:DeleteBucketMetricsConfiguration"], |query, request| deletion(query, request, &settings::METRICS)),
    rule(&["s3:DeleteBucketIntelligentTieringConfiguration"], |query, request| {
        deletion(query, request, &settings::TIERING)
    }),
];

/// A rule for requests to a bucket that exists.
pub(super) const fn rule(operations: &'static [&'static str], judge: fn(&Query<'_>, &Value) -> Verdict) -> Restriction {
    Restriction::new(operations, judge).only_if(|query, request| bucket_in(query, request).is_some())
}

fn bucket_named(query: &Query<'_>, name: &str) -> Option<Bucket> {
    Bucket::get(&Records::new(&TABLE, query.state, query.scope), name)
}

pub(super) fn bucket_in(query: &Query<'_>, request: &Value) -> Option<Bucket> {
    bucket_named(query, request["Bucket"].as_str()?)
}

/// A stored setting, or null.
pub(super) fn stored(query: &Query<'_>, name: &str, setting: &Setting) -> Value {
    let records = Records::new(&TABLE, query.state, query.scope);
    bucket_named(query, name).and_then(|bucket| setting.of(&records, &bucket)).into()
}

pub(super) fn has(query: &Query<'_>, name: &str, setting: &Setting) -> bool {
    !stored(query, name, setting).is_null()
}

/// Whether one switch of a bucket's public access block is on.
pub(super) fn blocks(query: &Query<'_>, name: &str, switch: &str) -> bool {
    stored(query, name, &settings::PUBLIC)["PublicAccessBlockConfiguration"][switch] == true
}

fn is_versioned(query: &Query<'_>, name: &str) -> bool {
    stored(query, name, &settings::VERSIONING)["Status"] == "Enabled"
}

/// The exception for a body that breaks S3's schema.
#[must_use]
pub fn malformed() -> AwsError {
    refused(Aws, "MalformedXML", MALFORMED)
}

/// S3's error for the value of a parameter or header.
#[must_use]
pub fn invalid_argument(name: &str, value: &str, message: &str) -> AwsError {
    refused(Aws, "InvalidArgument", message).with("ArgumentName", name).with("ArgumentValue", format!("{value:.1024}"))
}

fn well_formed(is_valid: bool) -> Verdict {
    if is_valid { Ok(()) } else { Err(malformed()) }
}

fn require(holds: bool, origin: Origin, exception: &'static str, message: &str) -> Verdict {
    if holds { Ok(()) } else { Err(refused(origin, exception, message)) }
}

fn field_count(structure: &Value) -> Option<usize> {
    structure.as_object().map(serde_json::Map::len)
}

pub(super) fn acceleration(request: &Value) -> Verdict {
    let message = "S3 Transfer Acceleration is not supported for buckets with periods (.) in their names";
    require(!text(&request["Bucket"]).contains('.'), Aws, "InvalidRequest", message)
}

fn cors(_: &Query<'_>, request: &Value) -> Verdict {
    let rules = items(&request["CORSConfiguration"]["CORSRules"]);
    well_formed((1..=CORS_RULES_MAX).contains(&rules.len()))?;
    let all = |field: &'static str| rules.iter().flat_map(move |rule| items(&rule[field])).filter_map(Value::as_str);
    let message = if let Some(method) =
        all("AllowedMethods").find(|method| !["GET", "PUT", "HEAD", "POST", "DELETE"].contains(method))
    {
        format!("Found unsupported HTTP method in CORS config. Unsupported method is {method:.256}")
    } else if let Some(origin) = all("AllowedOrigins").find(|origin| origin.matches('*').count() > 1) {
        format!("AllowedOrigin \"{origin:.256}\" can not have more than one wildcard.")
    } else if let Some(header) = all("ExposeHeaders").find(|header| header.contains('*')) {
        format!(
            "ExposeHeader \"{header:.256}\" contains wildcard. We currently do not support wildcard for ExposeHeader."
        )
    } else {
        return Ok(());
    };
    Err(refused(Aws, "InvalidRequest", message))
}

fn encryption(_: &Query<'_>, request: &Value) -> Verdict {
    let [rule] = items(&request["ServerSideEncryptionConfiguration"]["Rules"]) else { return Err(malformed()) };
    let default = &rule["ApplyServerSideEncryptionByDefault"];
    let is_valid = default["SSEAlgorithm"] != "AES256" || text(&default["KMSMasterKeyID"]).is_empty();
    let message = "a KMSMasterKeyID is not applicable if the default sse algorithm is not aws:kms or aws:kms:dsse";
    require(is_valid, Aws, "InvalidArgument", message)
        .map_err(|error| error.with("ArgumentName", "ApplyServerSideEncryptionByDefault"))
}

fn lifecycle(_: &Query<'_>, request: &Value) -> Verdict {
    for rule in items(&request["LifecycleConfiguration"]["Rules"]) {
        well_formed(field_count(&rule["Filter"]).map_or(rule["Prefix"].is_string(), |count| count <= 1))?;
        well_formed(field_count(&rule["NoncurrentVersionExpiration"]) != Some(0))?;
        let expiration = &rule["Expiration"];
        well_formed(expiration["ExpiredObjectDeleteMarker"] != true || field_count(expiration) == Some(1))?;
        let seconds = drydock_kit::pattern::millionths(&expiration["Date"].to_string()).map(|date| date / 1_000_000);
        if let Some(seconds) = seconds.filter(|seconds| seconds % DAY_SECONDS != 0) {
            let date = u32::try_from(seconds)
                .map_or_else(|_| seconds.to_string(), |at| drydock_kit::time_text(u64::from(at) * 1_000, "Z"));
            return Err(invalid_argument("Date", &date, "'Date' must be at midnight GMT"));
        }
        if let Some(days) =
            items(&rule["Transitions"]).iter().filter_map(|step| step["Days"].as_i64()).find(|days| *days < 0)
        {
            return Err(invalid_argument("Days", &days.to_string(), "'Days' in Transition action must be nonnegative"));
        }
        if let Some(days) = expiration["Days"].as_i64().filter(|days| *days < 0) {
            return Err(invalid_argument(
                "Days",
                &days.to_string(),
                "'Days' for Expiration action must be a positive integer",
            ));
        }
        let tags = items(&rule["Filter"]["And"]["Tags"]);
        let keys: BTreeSet<_> = tags.iter().map(|tag| tag["Key"].as_str()).collect();
        require(keys.len() == tags.len(), Aws, "InvalidRequest", "Duplicate Tag Keys are not allowed.")?;
    }
    Ok(())
}

fn lock(query: &Query<'_>, request: &Value) -> Verdict {
    let configuration = &request["ObjectLockConfiguration"];
    well_formed(configuration["ObjectLockEnabled"] == "Enabled")?;
    let retention = &configuration["Rule"]["DefaultRetention"];
    let is_complete = retention["Mode"].is_string() && retention["Days"].is_null() != retention["Years"].is_null();
    well_formed(configuration["Rule"].is_null() || is_complete)?;
    let message = "Versioning must be 'Enabled' on the bucket to apply a Object Lock configuration";
    require(is_versioned(query, &text(&request["Bucket"])), Aws, "InvalidBucketState", message)
}

fn logging(query: &Query<'_>, request: &Value) -> Verdict {
    let target_name = request["BucketLoggingStatus"]["LoggingEnabled"]["TargetBucket"].as_str();
    let Some((source, target_name)) = bucket_in(query, request).zip(target_name) else { return Ok(()) };
    let target = bucket_named(query, target_name).ok_or_else(|| {
        refused(
            Origin::missing(&target_name),
            "InvalidTargetBucketForLogging",
            "The target bucket for logging does not exist",
        )
        .with("TargetBucket", target_name)
    })?;
    if source.region() == target.region() {
        return Ok(());
    }
    let mut error = refused(
        Origin::Given(Premise::Scope),
        "CrossLocationLoggingProhibitted",
        "Cross S3 location logging not allowed. ",
    )
    .with(":status", 403);
    for (field, bucket) in [("SourceBucketLocation", source), ("TargetBucketLocation", target)] {
        if bucket.region() != FIRST_REGION {
            error = error.with(field, bucket.region());
        }
    }
    Err(error)
}

fn policy(query: &Query<'_>, request: &Value) -> Verdict {
    let document = match Grammar::Resource.check(&text(&request["Policy"])) {
        Ok(document) => document,
        // Every release refuses such a text.
        Err(Flaw::NotJson) => return Ok(()),
        Err(flaw) => return Err(refused(Aws, "MalformedPolicy", flaw.to_string())),
    };
    let is_blocked = document.is_public() && blocks(query, &text(&request["Bucket"]), "BlockPublicPolicy");
    let message =
        "Access Denied because public policies are blocked by the BlockPublicPolicy block public access setting.";
    require(!is_blocked, Aws, "AccessDenied", message)
}

fn replication(query: &Query<'_>, request: &Value) -> Verdict {
    let message = "Versioning must be 'Enabled' on the bucket to apply a replication configuration";
    require(is_versioned(query, &text(&request["Bucket"])), Aws, "InvalidRequest", message)?;
    let destinations = items(&request["ReplicationConfiguration"]["Rules"]).iter().map(|rule| &rule["Destination"]);
    // Nothing is known about another account's bucket.
    for destination in
        destinations.filter(|destination| destination["Account"].as_str().is_none_or(|id| id == query.scope.account))
    {
        let arn = text(&destination["Bucket"]);
        let name = arn.rsplit_once(':').map_or(&*arn, |(_, name)| name);
        require(
            is_versioned(query, name),
            Origin::Given(Premise::Resource(name.into())),
            "InvalidRequest",
            "Destination bucket must have versioning enabled.",
        )?;
    }
    Ok(())
}

fn versioning(query: &Query<'_>, request: &Value) -> Verdict {
    let status = &request["VersioningConfiguration"]["Status"];
    require(
        status.is_string(),
        Aws,
        "IllegalVersioningConfigurationException",
        "The Versioning element must be specified",
    )?;
    let message = "An Object Lock configuration is present on this bucket, so the versioning state cannot be changed.";
    require(
        status == "Enabled" || !has(query, &text(&request["Bucket"]), &settings::LOCK),
        Aws,
        "InvalidBucketState",
        message,
    )
}

fn website(_: &Query<'_>, request: &Value) -> Verdict {
    let website = &request["WebsiteConfiguration"];
    if website["RedirectAllRequestsTo"].is_object() {
        let message = "RedirectAllRequestsTo cannot be provided in conjunction with other Routing Rules.";
        return if field_count(website) == Some(1) {
            Ok(())
        } else {
            Err(invalid_argument("RedirectAllRequestsTo", "not null", message))
        };
    }
    let message = "A value for IndexDocument Suffix must be provided if RedirectAllRequestsTo is empty";
    let suffix = website["IndexDocument"]["Suffix"]
        .as_str()
        .ok_or_else(|| invalid_argument("IndexDocument", "null", message))?;
    if suffix.is_empty() || suffix.contains('/') {
        return Err(invalid_argument("IndexDocument", suffix, "The IndexDocument Suffix is not well formed"));
    }
    well_formed(website["RoutingRules"].as_array().is_none_or(|rules| !rules.is_empty()))?;
    for rule in items(&website["RoutingRules"]) {
        let has_one_key =
            rule["Redirect"]["ReplaceKeyPrefixWith"].is_null() || rule["Redirect"]["ReplaceKeyWith"].is_null();
        require(
            has_one_key,
            Aws,
            "InvalidRequest",
            "You can only define ReplaceKeyPrefix or ReplaceKey but not both.",
        )?;
        let message = "Condition cannot be empty. To redirect all requests without a condition, the condition element shouldn't be present.";
        require(field_count(&rule["Condition"]) != Some(0), Aws, "InvalidRequest", message)?;
    }
    Ok(())
}

fn named_configuration(_: &Query<'_>, request: &Value) -> Verdict {
    let Some(inventory) = request.get("InventoryConfiguration") else {
        let fields = ["AnalyticsConfiguration", "IntelligentTieringConfiguration", "MetricsConfiguration"];
        return well_formed(fields.iter().any(|field| request[field]["Id"] == request["Id"]));
    };
    require(
        inventory["Id"] == request["Id"],
        Aws,
        "IdMismatch",
        "Document ID does not match the specified configuration ID.",
    )?;
    let destination = text(&inventory["Destination"]["S3BucketDestination"]["Bucket"]);
    require(destination.starts_with("arn:"), Aws, "InvalidS3DestinationBucket", "Invalid bucket ARN.")?;
    well_formed(
        items(&inventory["OptionalFields"]).iter().all(|field| INVENTORY_FIELDS.split(' ').any(|known| field == known)),
    )
}

fn deletion(query: &Query<'_>, request: &Value, setting: &Setting) -> Verdict {
    let records = Records::new(&TABLE, query.state, query.scope);
    request.as_object().map_or(Ok(()), |request| setting.get(&records, request).map(drop))
}

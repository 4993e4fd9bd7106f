//! What can be set of a bucket: each is given back as it was put, and nothing comes of it.

use drydock_kit::table::changes::RESOURCE_BYTES_MAX;
use drydock_kit::table::rows::{set, some, text, typed};
use drydock_kit::table::template::at;
use drydock_kit::table::{Answered, Change, Decided, Members, Records, Row};
use drydock_kit::{AwsError, refused};
use serde::{Deserialize, Serialize};
use serde_json::{Value, json};

use super::buckets::{Bucket, owner};

/// Settings of a bucket, with those of which it can have several.
const SETTINGS_MAX: usize = 1_000;
const GROUPS: &str = "http://acs.amazonaws.com/groups";
/// The one member that is set beside a setting's own.
const SMALLEST: &str = "TransitionDefaultMinimumObjectSize";

/// The answer to a setting's Get, under its bucket, its member and its id.
#[derive(Serialize, Deserialize)]
pub(super) struct Configuration(Members);

impl Row for Configuration {
    const PREFIX: &'static str = "s3/bucket setting/";
}

/// One setting.
pub(super) struct Setting {
    /// Of the request that puts it. In the state, for ever.
    member: &'static str,
    /// Whether the answer has that member, too, and not what is in it.
    is_whole: bool,
    /// The answer where none was put, or the exception.
    unset: Result<&'static str, &'static str>,
}

const fn whole(member: &'static str, unset: Result<&'static str, &'static str>) -> Setting {
    Setting { member, is_whole: true, unset }
}

const fn inner(member: &'static str, unset: Result<&'static str, &'static str>) -> Setting {
    Setting { member, is_whole: false, unset }
}

pub(super) const ACCELERATE: Setting = inner("AccelerateConfiguration", Ok("{}"));
const ACL: Setting = inner("AccessControlPolicy", Ok("{}"));
pub(super) const ANALYTICS: Setting = whole("AnalyticsConfiguration", Err("NoSuchConfiguration"));
pub(super) const CORS: Setting = inner("CORSConfiguration", Err("NoSuchCORSConfiguration"));
pub(super) const ENCRYPTION: Setting = whole(
    "ServerSideEncryptionConfiguration",
    Ok(r#"{ "ServerSideEncryptionConfiguration": { "Rules": [
        { "ApplyServerSideEncryptionByDefault": { "SSEAlgorithm": "AES256" }, "BucketKeyEnabled": false }
    ] } }"#),
);
pub(super) const INVENTORY: Setting = whole("InventoryConfiguration", Err("NoSuchConfiguration"));
pub(super) const LIFECYCLE: Setting = inner("LifecycleConfiguration", Err("NoSuchLifecycleConfiguration"));
pub(super) const LOCK: Setting = whole("ObjectLockConfiguration", Err("ObjectLockConfigurationNotFoundError"));
pub(super) const LOGGING: Setting = inner("BucketLoggingStatus", Ok("{}"));
pub(super) const METRICS: Setting = whole("MetricsConfiguration", Err("NoSuchConfiguration"));
pub(super) const NOTIFICATION: Setting = inner("NotificationConfiguration", Ok("{}"));
pub(super) const OWNERSHIP: Setting = whole("OwnershipControls", Err("OwnershipControlsNotFoundError"));
pub(super) const PAYMENT: Setting = inner("RequestPaymentConfiguration", Ok(r#"{ "Payer": "BucketOwner" }"#));
pub(super) const POLICY: Setting = whole("Policy", Err("NoSuchBucketPolicy"));
pub(super) const PUBLIC: Setting = whole("PublicAccessBlockConfiguration", Err("NoSuchPublicAccessBlockConfiguration"));
pub(super) const REPLICATION: Setting = whole("ReplicationConfiguration", Err("ReplicationConfigurationNotFoundError"));
pub(super) const TAGGING: Setting = inner("Tagging", Err("NoSuchTagSet"));
pub(super) const TIERING: Setting = whole("IntelligentTieringConfiguration", Err("NoSuchConfiguration"));
pub(super) const VERSIONING: Setting = inner("VersioningConfiguration", Ok("{}"));
pub(super) const WEBSITE: Setting = inner("WebsiteConfiguration", Err("NoSuchWebsiteConfiguration"));

impl Setting {
    fn row(&self, bucket: &Bucket, id: &str) -> String {
        bucket.row(&format!("{}/{id}", self.member))
    }

    fn keep(&self, bucket: &Bucket, answer: Value) -> Change {
        Configuration(set(answer)).put(&self.row(bucket, ""))
    }

    pub(super) fn put(&self, records: &Records<'_>, given: &Members) -> Result<Decided, AwsError> {
        let bucket = Bucket::of(records, given)?;
        let value = given.get(self.member);
        let value = value.ok_or_else(|| refused("MissingRequestBodyError", "Request Body is empty"))?;
        if value.as_str().is_some_and(|policy| serde_json::from_str::<Members>(policy).is_err()) {
            return Err(refused("MalformedPolicy", "Policies must be valid JSON and the first byte must be '{'"));
        }
        if value.to_string().len() > RESOURCE_BYTES_MAX
            || Configuration::count(records, &bucket.row("")) >= SETTINGS_MAX
        {
            let text =
                format!("A bucket can have {SETTINGS_MAX} settings here, of at most {RESOURCE_BYTES_MAX} bytes.");
            return Err(records.invalid(text));
        }
        let mut answer = if self.is_whole { some(given, &[self.member]) } else { set(value.clone()) };
        if self.member == LIFECYCLE.member {
            let smallest = given.get(SMALLEST).cloned().unwrap_or_else(|| json!("all_storage_classes_128K"));
            answer.insert(SMALLEST.to_owned(), smallest);
        }
        let told = some(&answer, &[SMALLEST]);
        Ok((vec![Configuration(answer).put(&self.row(&bucket, text(given, "Id")))], told))
    }

    pub(super) fn get(&self, records: &Records<'_>, given: &Members) -> Answered {
        let bucket = Bucket::of(records, given)?;
        match (Configuration::get(records, &self.row(&bucket, text(given, "Id"))), self.unset) {
            (Some(Configuration(answer)), _) => Ok(answer),
            (None, Ok(answer)) => Ok(records.filling(&[]).members(answer)),
            (None, Err(exception)) => Err(refused(exception, format!("The bucket has no {}", self.member))),
        }
    }

    pub(super) fn delete(&self, records: &Records<'_>, given: &Members) -> Result<Decided, AwsError> {
        let row = self.row(&Bucket::of(records, given)?, text(given, "Id"));
        Ok((vec![Configuration::remove(&row)], Members::new()))
    }
}

/// What CreateBucket sets.
pub(super) fn of_new(records: &Records<'_>, bucket: &Bucket, given: &Members) -> Result<Vec<Change>, AwsError> {
    let mut changes = Vec::from_iter(acl(records, given)?.map(|acl| ACL.keep(bucket, acl.into())));
    if let Some(ownership) = given.get("ObjectOwnership") {
        changes.push(
            OWNERSHIP.keep(bucket, json!({ "OwnershipControls": { "Rules": [{ "ObjectOwnership": ownership }] } })),
        );
    }
    if typed(given, "ObjectLockEnabledForBucket") == Some(true) {
        changes.push(LOCK.keep(bucket, json!({ "ObjectLockConfiguration": { "ObjectLockEnabled": "Enabled" } })));
        changes.push(VERSIONING.keep(bucket, json!({ "Status": "Enabled" })));
    }
    if let Some(tags) = at(given, "CreateBucketConfiguration.Tags") {
        changes.push(TAGGING.keep(bucket, json!({ "TagSet": tags })));
    }
    Ok(changes)
}

/// The list of grants that a request gives a bucket or an object, as a whole or by the name of a canned one.
pub(super) fn acl(records: &Records<'_>, given: &Members) -> Result<Option<Members>, AwsError> {
    if let Some(name) = given.keys().find(|name| name.starts_with("Grant")) {
        return Err(super::unsupported(name));
    }
    let canned = given.get("ACL").and_then(Value::as_str).map(|name| canned(records, name));
    Ok(canned.or_else(|| typed(given, ACL.member)))
}

/// One of S3's lists of grants.
pub(super) fn canned(records: &Records<'_>, name: &str) -> Members {
    let (group, permissions): (&str, &[&str]) = match name {
        "public-read" => ("global/AllUsers", &["READ"]),
        "public-read-write" => ("global/AllUsers", &["READ", "WRITE"]),
        "authenticated-read" => ("global/AuthenticatedUsers", &["READ"]),
        "log-delivery-write" => ("s3/LogDelivery", &["WRITE", "READ_ACP"]),
        _ => ("", &[]),
    };
    let mut user = set(owner(records));
    user.insert("Type".to_owned(), json!("CanonicalUser"));
    let group = json!({ "Type": "Group", "URI": format!("{GROUPS}/{group}") });
    let others = permissions.iter().map(|permission| json!({ "Grantee": group, "Permission": permission }));
    let grants: Vec<Value> =
        [json!({ "Grantee": user, "Permission": "FULL_CONTROL" })].into_iter().chain(others).collect();
    set(json!({ "Owner": owner(records), "Grants": grants }))
}

pub(super) fn put_acl(records: &Records<'_>, given: &Members) -> Result<Decided, AwsError> {
    let bucket = Bucket::of(records, given)?;
    let acl = acl(records, given)?.ok_or_else(|| refused("MissingSecurityHeader", "The request has no grants."))?;
    Ok((vec![ACL.keep(&bucket, acl.into())], Members::new()))
}

pub(super) fn get_acl(records: &Records<'_>, given: &Members) -> Answered {
    let acl = ACL.get(records, given)?;
    Ok(if acl.is_empty() { canned(records, "private") } else { acl })
}

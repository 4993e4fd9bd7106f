//! How the settings of a bucket are stored and returned. The settings that have an effect are read by the code that they affect.

use base64::Engine as _;
use base64::engine::general_purpose::STANDARD;
use drydock_kit::Origin::{self, Aws, Gap};
use drydock_kit::table::changes::RESOURCE_BYTES_MAX;
use drydock_kit::table::rows::{set, some, text, typed};
use drydock_kit::table::template::at;
use drydock_kit::table::{Answered, Change, Decided, Members, Records, Row, make};
use drydock_kit::{AwsError, Leader, SCHEMA_KEPT_DATA, refused};
use serde::{Deserialize, Serialize};
use serde_json::{Value, json};
use sha2::{Digest as _, Sha256};

use super::buckets::{Bucket, owner};

/// Settings of a bucket, with those of which it can have several.
const SETTINGS_MAX: usize = 1_000;
/// Configurations on one page of a list.
const PAGE_SIZE: usize = 100;
/// The switches of a public access block.
pub(crate) const SWITCHES: [&str; 4] =
    ["BlockPublicAcls", "BlockPublicPolicy", "IgnorePublicAcls", "RestrictPublicBuckets"];
/// The object ownership of a bucket that was given none.
pub(crate) const DEFAULT_OWNERSHIP: &str = "BucketOwnerEnforced";
pub(super) const GROUPS: &str = "http://acs.amazonaws.com/groups";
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
pub(super) const ACL: Setting = inner("AccessControlPolicy", Ok("{}"));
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
        let value = value.ok_or_else(|| refused(Aws, "MissingRequestBodyError", "Request Body is empty"))?;
        if value.as_str().is_some_and(|policy| serde_json::from_str::<Members>(policy).is_err()) {
            return Err(malformed_policy());
        }
        if value.to_string().len() > RESOURCE_BYTES_MAX
            || Configuration::count(records, &bucket.row("")) >= SETTINGS_MAX
        {
            let text =
                format!("A bucket can have {SETTINGS_MAX} settings here, of at most {RESOURCE_BYTES_MAX} bytes.");
            return Err(records.invalid(Gap, text));
        }
        let mut answer = if self.is_whole { some(given, &[self.member]) } else { set(value.clone()) };
        if self.member == LIFECYCLE.member {
            let smallest = given.get(SMALLEST).cloned().unwrap_or_else(|| json!("all_storage_classes_128K"));
            answer.insert(SMALLEST.to_owned(), smallest);
        }
        let told = some(&answer, &[SMALLEST]);
        Ok((vec![Configuration(answer).put(&self.row(&bucket, text(given, "Id")))], told))
    }

    /// The stored response of the setting's Get, if the setting was put.
    pub(super) fn of(&self, records: &Records<'_>, bucket: &Bucket) -> Option<Members> {
        Configuration::get(records, &self.row(bucket, "")).map(|stored| stored.0)
    }

    pub(super) fn get(&self, records: &Records<'_>, given: &Members) -> Answered {
        let bucket = Bucket::of(records, given)?;
        let stored = Configuration::get(records, &self.row(&bucket, text(given, "Id")));
        // An empty set of tags counts as none.
        match (stored.filter(|stored| stored.0.get("TagSet") != Some(&json!([]))), self.unset) {
            (Some(Configuration(answer)), _) => Ok(answer),
            (None, Ok(answer)) => Ok(records.filling(&[]).members(answer)),
            (None, Err(exception)) => Err(missing(exception, &bucket)),
        }
    }

    /// Lists the configurations of a setting of which a bucket can have several.
    pub(super) fn list(&self, records: &Records<'_>, given: &Members) -> Answered {
        let prefix = self.row(&Bucket::of(records, given)?, "");
        let first = read_token(text(given, "ContinuationToken"))?;
        let mut rest = Configuration::onward(records, &prefix, &first);
        let page: Vec<Value> =
            rest.by_ref().take(PAGE_SIZE).filter_map(|(_, mut stored)| stored.0.remove(self.member)).collect();
        let next = rest.next().map(|(id, _)| STANDARD.encode(id));
        Ok(set(json!({
            format!("{}List", self.member): page, "IsTruncated": next.is_some(),
            "ContinuationToken": given.get("ContinuationToken"), "NextContinuationToken": next,
        })))
    }

    pub(super) fn delete(&self, records: &Records<'_>, given: &Members) -> Result<Decided, AwsError> {
        let row = self.row(&Bucket::of(records, given)?, text(given, "Id"));
        Ok((vec![Configuration::remove(&row)], Members::new()))
    }
}

/// Whether a stored setting promises an effect that it lacks. The stored fields tell which setting it is.
pub(super) fn is_only_recorded(stored: &Members) -> bool {
    const OF_INNER_SETTINGS: [&str; 6] =
        ["Grants", "IndexDocument", "LoggingEnabled", "Payer", "RedirectAllRequestsTo", "Rules"];
    let of_whole_settings =
        [ANALYTICS, ENCRYPTION, INVENTORY, METRICS, POLICY, REPLICATION, TIERING].map(|setting| setting.member);
    OF_INNER_SETTINGS.into_iter().chain(of_whole_settings).any(|field| stored.contains_key(field))
}

fn read_token(token: &str) -> Result<String, AwsError> {
    let id = STANDARD.decode(token).ok().and_then(|bytes| String::from_utf8(bytes).ok());
    id.ok_or_else(|| refused(Aws, "InvalidArgument", "The continuation token provided is incorrect"))
}

fn missing(exception: &'static str, bucket: &Bucket) -> AwsError {
    let message = match exception {
        "NoSuchBucketPolicy" => "The bucket policy does not exist",
        "NoSuchCORSConfiguration" => "The CORS configuration does not exist",
        "NoSuchLifecycleConfiguration" => "The lifecycle configuration does not exist",
        "NoSuchPublicAccessBlockConfiguration" => "The public access block configuration was not found",
        "NoSuchTagSet" => "The TagSet does not exist",
        "NoSuchWebsiteConfiguration" => "The specified bucket does not have a website configuration",
        "ObjectLockConfigurationNotFoundError" => "Object Lock configuration does not exist for this bucket",
        "OwnershipControlsNotFoundError" => "The bucket ownership controls were not found",
        "ReplicationConfigurationNotFoundError" => "The replication configuration was not found",
        _ => return refused(Origin::missing(&bucket.name), exception, "The specified configuration does not exist."),
    };
    refused(Origin::missing(&bucket.name), exception, message).with("BucketName", bucket.name.as_str())
}

pub(super) fn malformed_policy() -> AwsError {
    refused(Aws, "MalformedPolicy", "Policies must be valid JSON and the first byte must be '{'")
}

/// A name of 32 digits for a text.
pub(super) fn digest(text: &str) -> String {
    format!("{:.32}", hex::encode(Sha256::digest(text)))
}

/// Gives an id to each rule that has none. The id follows from the rule, so putting the same rules again changes nothing.
pub(super) fn name_rules(rules: &mut [Value], field: &str) {
    for rule in rules.iter_mut().filter(|rule| rule.is_object() && rule[field].as_str().is_none_or(str::is_empty)) {
        rule[field] = digest(&rule.to_string()).into();
    }
}

/// On the leader, adds the values that AWS returns for the fields that a request leaves out.
pub(super) fn add_defaults(_: &Leader<'_>, given: &mut Members) -> Result<(), AwsError> {
    for setting in [LIFECYCLE, REPLICATION] {
        if let Some(Value::Array(rules)) = given.get_mut(setting.member).and_then(|value| value.get_mut("Rules")) {
            name_rules(rules, "ID");
        }
    }
    if let Some(Value::Object(block)) = given.get_mut(PUBLIC.member) {
        for switch in SWITCHES {
            block.entry(switch).or_insert(Value::Bool(false));
        }
    }
    Ok(())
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
    let switches: Value = SWITCHES.into_iter().map(|switch| (switch, true)).collect();
    let block = PUBLIC.keep(bucket, json!({ PUBLIC.member: switches }));
    changes.push(Change::Other(Box::new(move |apply| {
        if apply.schema >= SCHEMA_KEPT_DATA {
            make(apply, apply.scope, vec![block]);
        }
    })));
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
    // Released entries have stored this name, which AWS no longer returns.
    let mut owner = set(owner(records));
    owner.insert("DisplayName".to_owned(), json!(records.scope.account));
    let mut user = owner.clone();
    user.insert("Type".to_owned(), json!("CanonicalUser"));
    let group = json!({ "Type": "Group", "URI": format!("{GROUPS}/{group}") });
    let others = permissions.iter().map(|permission| json!({ "Grantee": group, "Permission": permission }));
    let grants: Vec<Value> =
        [json!({ "Grantee": user, "Permission": "FULL_CONTROL" })].into_iter().chain(others).collect();
    set(json!({ "Owner": owner, "Grants": grants }))
}

pub(super) fn put_acl(records: &Records<'_>, given: &Members) -> Result<Decided, AwsError> {
    let bucket = Bucket::of(records, given)?;
    let acl =
        acl(records, given)?.ok_or_else(|| refused(Aws, "MissingSecurityHeader", "The request has no grants."))?;
    Ok((vec![ACL.keep(&bucket, acl.into())], Members::new()))
}

pub(super) fn get_acl(records: &Records<'_>, given: &Members) -> Answered {
    let acl = ACL.get(records, given)?;
    Ok(if acl.is_empty() { canned(records, "private") } else { acl })
}

//! Checks a stream's configuration, and turns it into the description that is stored. The leader does this before the log.

use drydock_kit::Origin::{self, Aws};
use drydock_kit::resources::{entries, items};
use drydock_kit::table::rows::{set, some, text};
use drydock_kit::table::template::{self, join};
use drydock_kit::table::{Members, Records};
use drydock_kit::{AwsError, Leader, Query, Restriction, Violations, refused, shards};
use serde_json::{Value, json};

use super::{INVALID, NAME, STREAM, TABLE, VALIDATION, prefixes};

pub(super) const DEFAULT_COMPRESSION: &str = "UNCOMPRESSED";
pub(super) const DEFAULT_ROTATION: &str = "OneDay";
pub(super) const S3: &str = "ExtendedS3";
pub(super) const OPENSEARCH: &str = "Amazonopensearchservice";
pub(super) const ELASTICSEARCH: &str = "Elasticsearch";
pub(super) const BUCKET: &str = "S3DestinationDescription";
pub(super) const BACKUP: &str = "S3BackupDescription";
pub(super) const DESTINATION_ID: &str = "destinationId-000000000001";
const ENCRYPTION: &str = "DeliveryStreamEncryptionConfiguration";
pub(super) const ENCRYPTION_INPUT: &str = "DeliveryStreamEncryptionConfigurationInput";
/// The credentials for destinations that Drydock doesn't deliver to. They never enter the log.
const SECRETS: [&str; 5] = ["AccessKey", "HECToken", "KeyPassphrase", "Password", "PrivateKey"];
const BUCKET_FIELDS: [&str; 8] = [
    "RoleARN",
    "BucketARN",
    "Prefix",
    "ErrorOutputPrefix",
    "BufferingHints",
    "CompressionFormat",
    "EncryptionConfiguration",
    "CloudWatchLoggingOptions",
];

/// A local OpenSearch rarely has a certificate, so plain HTTP is tolerated.
pub(crate) static HTTPS_ONLY: Restriction =
    Restriction::new(&["firehose:CreateDeliveryStream", "firehose:UpdateDestination"], |_, request| {
        let is_https = cluster_endpoint(request).is_none_or(|address| address.starts_with("https:"));
        let mut violations = Violations::without_values();
        violations.pattern("clusterEndpoint", "", "https:.*", is_https);
        violations.finish(VALIDATION)
    });

fn cluster_endpoint(request: &Value) -> Option<&str> {
    entries(request).find_map(|(_, destination)| destination["ClusterEndpoint"].as_str())
}

fn require(holds: bool, origin: Origin, message: &str) -> Result<(), AwsError> {
    if holds { Ok(()) } else { Err(refused(origin, INVALID, message)) }
}

/// The kind and the fields of a stored stream's destination.
pub(super) fn destination(stream: &Members) -> Option<(&str, &Value)> {
    let mut descriptions = entries(stream.get("Destinations")?.get(0)?).filter(|(name, _)| *name != BUCKET);
    descriptions.find_map(|(name, fields)| Some((name.strip_suffix("DestinationDescription")?, fields)))
}

/// The kind and the fields of a request's one destination, with the names that a description has.
fn requested(request: &Members, suffix: &str) -> Result<(String, Members), AwsError> {
    let all: Vec<(&str, &Value)> =
        request.iter().filter_map(|(name, fields)| Some((name.strip_suffix(suffix)?, fields))).collect();
    let [(kind, fields)] = all[..] else {
        return Err(refused(Aws, INVALID, "Exactly one destination configuration is supported for a Firehose"));
    };
    Ok((if kind == "S3" { S3 } else { kind }.to_owned(), renamed(fields)))
}

fn renamed(fields: &Value) -> Members {
    let mut description = Members::new();
    for (name, value) in entries(fields).filter(|(name, _)| !SECRETS.contains(&name.as_str())) {
        let name = match name.as_str() {
            "S3Configuration" | "S3Update" => BUCKET,
            "S3BackupConfiguration" | "S3BackupUpdate" => BACKUP,
            "VpcConfiguration" => "VpcConfigurationDescription",
            other => other,
        };
        let value = if name == "EndpointConfiguration" { renamed(value).into() } else { value.clone() };
        description.insert(name.to_owned(), value);
    }
    description
}

pub(super) fn create(leader: &Leader<'_>, request: &mut Members) -> Result<(), AwsError> {
    let name = text(request, NAME);
    let is_name = name.bytes().all(|byte| byte.is_ascii_alphanumeric() || b"_.-".contains(&byte));
    let mut violations = Violations::default();
    violations.length("deliveryStreamName", name, 1..=64);
    violations.pattern("deliveryStreamName", name, "[a-zA-Z0-9_.-]+", is_name);
    violations.finish(VALIDATION)?;
    let (kind, fields) = requested(request, "DestinationConfiguration")?;
    let stream_type = request.get("DeliveryStreamType").and_then(Value::as_str).unwrap_or("DirectPut");
    let encryption = request.get(ENCRYPTION_INPUT).map_or_else(|| Ok(json!({ "Status": "DISABLED" })), encryption)?;
    let mut stream = some(request, &[NAME, "Tags"]);
    stream.extend(set(json!({
        "DeliveryStreamType": stream_type, "Source": source(leader, stream_type, request)?, "Destinations": [described(&kind, fields)?],
        ENCRYPTION: encryption,
    })));
    *request = stream;
    Ok(())
}

fn source(query: &Query<'_>, stream_type: &str, request: &Members) -> Result<Value, AwsError> {
    let kinesis = request.get("KinesisStreamSourceConfiguration");
    require(
        kinesis.is_some() == (stream_type == "KinesisStreamAsSource"),
        Aws,
        "KinesisStreamSourceConfiguration is required for the type KinesisStreamAsSource, and applies to no other type.",
    )?;
    let Some(kinesis) = kinesis else {
        let sources = request.iter().filter_map(|(name, fields)| {
            Some((format!("{}SourceDescription", name.strip_suffix("SourceConfiguration")?), fields.clone()))
        });
        let sources: Members = sources.collect();
        return Ok(if sources.is_empty() { Value::Null } else { sources.into() });
    };
    require(
        !request.contains_key(ENCRYPTION_INPUT),
        Aws,
        "Server-side encryption can't be enabled for a stream with a Kinesis source.",
    )?;
    let arn = template::text(request, "KinesisStreamSourceConfiguration.KinesisStreamARN");
    let exists = arn.split(':').nth(2) == Some("kinesis") && !shards::list(query.state, query.scope, arn).is_empty();
    require(exists, Origin::missing(arn), &format!("The Kinesis stream {arn:.512} was not found."))?;
    let description = json!({ "KinesisStreamARN": arn, "RoleARN": kinesis["RoleARN"], "DeliveryStartTimestamp": template::seconds(query.now) });
    Ok(json!({ "KinesisStreamSourceDescription": description }))
}

fn encryption(input: &Value) -> Result<Value, AwsError> {
    let needs_key = input["KeyType"] == "CUSTOMER_MANAGED_CMK";
    require(
        needs_key == input["KeyARN"].is_string(),
        Aws,
        "KeyARN is required for CUSTOMER_MANAGED_CMK, and applies to no other KeyType.",
    )?;
    Ok(set(json!({ "Status": "ENABLED", "KeyType": input["KeyType"], "KeyARN": input["KeyARN"] })).into())
}

pub(super) fn start_encryption(_: &Leader<'_>, request: &mut Members) -> Result<(), AwsError> {
    let input = request.remove(ENCRYPTION_INPUT).unwrap_or_else(|| json!({ "KeyType": "AWS_OWNED_CMK" }));
    request.insert(ENCRYPTION.to_owned(), encryption(&input)?);
    Ok(())
}

/// The stream that UpdateDestination names, if it has the version that the request expects.
fn current(records: &Records<'_>, request: &Members) -> Result<Members, AwsError> {
    let (_, stream) = records.named(records.kind(STREAM), request)?;
    let version = text(&stream.members, "VersionId");
    let expected = text(request, "CurrentDeliveryStreamVersionId");
    if version != expected {
        let name = text(request, NAME);
        let message = format!(
            "Cannot update firehose: {name} since the current version id: {version} and specified version id: {expected:.50} do not match"
        );
        return Err(refused(Aws, "ConcurrentModificationException", message));
    }
    Ok(stream.members)
}

/// Runs in the entry, because another update may have come since the leader merged this one.
pub(super) fn advance_version(records: &Records<'_>, request: &mut Members) -> Result<(), AwsError> {
    let stream = current(records, request)?;
    let version: u64 = text(&stream, "VersionId")
        .parse()
        .map_err(|_| records.invalid(Origin::Machine, "The version isn't a number."))?;
    request.remove("CurrentDeliveryStreamVersionId");
    request.insert("VersionId".to_owned(), (version + 1).to_string().into());
    Ok(())
}

pub(super) fn update(leader: &Leader<'_>, request: &mut Members) -> Result<(), AwsError> {
    let stream = current(&Records::new(&TABLE, leader.state, leader.scope), request)?;
    let id = text(request, "DestinationId");
    require(id == DESTINATION_ID, Aws, &format!("Destination Id {id:.100} not found"))?;
    let (kind, changes) = requested(request, "DestinationUpdate")?;
    // As on AWS, an update is merged only into a destination of its own kind.
    let earlier = destination(&stream).filter(|(earlier_kind, _)| *earlier_kind == kind);
    let mut fields = earlier.map_or_else(Members::new, |(_, fields)| set(fields.clone()));
    if changes.contains_key("DomainARN") || changes.contains_key("ClusterEndpoint") {
        fields.retain(|name, _| name != "DomainARN" && name != "ClusterEndpoint");
    }
    for (name, value) in changes {
        match (fields.get_mut(&name), value) {
            (Some(Value::Object(bucket)), Value::Object(more)) if name == BUCKET || name == BACKUP => {
                bucket.extend(more)
            }
            (_, value) => drop(fields.insert(name, value)),
        }
    }
    *request = some(request, &[NAME, "CurrentDeliveryStreamVersionId"]);
    request.insert("Destinations".to_owned(), json!([described(&kind, fields)?]));
    Ok(())
}

fn add_defaults(fields: &mut Members, defaults: Value) {
    let requested = std::mem::replace(fields, set(defaults));
    join(fields, requested);
}

/// Checks a destination, and adds AWS's defaults.
fn described(kind: &str, mut fields: Members) -> Result<Members, AwsError> {
    for name in [BUCKET, BACKUP] {
        if let Some(Value::Object(bucket)) = fields.get_mut(name) {
            complete_bucket(bucket)?;
        }
    }
    add_defaults(&mut fields, json!({ "ProcessingConfiguration": { "Enabled": false, "Processors": [] } }));
    for processor in items(&fields["ProcessingConfiguration"]["Processors"]) {
        let has_function = super::plan::parameter(processor, "LambdaArn").is_some();
        require(
            processor["Type"] != "Lambda" || has_function,
            Aws,
            "LambdaArn is required when Lambda processor is used.",
        )?;
    }
    let mut description = set(json!({ "DestinationId": DESTINATION_ID }));
    match kind {
        S3 => {
            complete_bucket(&mut fields)?;
            add_defaults(&mut fields, json!({ "S3BackupMode": "Disabled" }));
            let lacks_backup = text(&fields, "S3BackupMode") == "Enabled" && !fields.contains_key(BACKUP);
            require(!lacks_backup, Aws, "S3 backup destination configuration is required when enabling S3 backup.")?;
            description.insert(BUCKET.to_owned(), some(&fields, &BUCKET_FIELDS).into());
        }
        OPENSEARCH | ELASTICSEARCH => complete_search(&mut fields)?,
        _ => {}
    }
    description.insert(format!("{kind}DestinationDescription"), fields.into());
    Ok(description)
}

/// The defaults and constraints that buckets and OpenSearch share.
fn complete_common(fields: &mut Members, size_default: u32, size_max: i64) -> Violations {
    let hints = json!({ "SizeInMBs": size_default, "IntervalInSeconds": 300 });
    add_defaults(fields, json!({ "BufferingHints": hints, "CloudWatchLoggingOptions": { "Enabled": false } }));
    let mut violations = Violations::default();
    let ranges = [
        ("BufferingHints.SizeInMBs", "bufferingHints.sizeInMBs", 1..=size_max),
        ("BufferingHints.IntervalInSeconds", "bufferingHints.intervalInSeconds", 0..=900),
        ("RetryOptions.DurationInSeconds", "retryOptions.durationInSeconds", 0..=7_200),
    ];
    for (path, field, allowed) in ranges {
        if let Some(number) = template::at(fields, path).and_then(Value::as_i64) {
            violations.range(field, number, allowed);
        }
    }
    let role = text(fields, "RoleARN");
    violations.pattern(
        "roleARN",
        role,
        r"arn:.*:iam::\d{12}:role/[a-zA-Z_0-9+=,.@\-_/]+",
        role.starts_with("arn:") && role.contains(":role/"),
    );
    violations
}

fn complete_bucket(fields: &mut Members) -> Result<(), AwsError> {
    let is_enabled = |setting: &str| fields.get(setting).is_some_and(|setting| setting["Enabled"] == true);
    let is_partitioned = is_enabled("DynamicPartitioningConfiguration");
    let needs_large_buffer = is_partitioned || is_enabled("DataFormatConversionConfiguration");
    let mut violations = complete_common(fields, if needs_large_buffer { 128 } else { 5 }, 128);
    fields.entry("CompressionFormat").or_insert_with(|| DEFAULT_COMPRESSION.into());
    fields.entry("EncryptionConfiguration").or_insert_with(|| json!({ "NoEncryptionConfig": "NoEncryption" }));
    let bucket = text(fields, "BucketARN");
    let is_bucket = bucket.starts_with("arn:") && bucket.contains(":s3:::") && !bucket.contains('/');
    violations.pattern("bucketARN", bucket, r"arn:.*:s3:::[\w\.\-]{1,255}", is_bucket);
    let extension = text(fields, "FileExtension");
    violations.length("fileExtension", extension, 0..=128);
    violations.pattern(
        "fileExtension",
        extension,
        r"^$|\.[0-9a-z!\-_.*'()]+",
        extension.is_empty() || extension.starts_with('.'),
    );
    violations.length("prefix", text(fields, "Prefix"), 0..=1_024);
    violations.length("errorOutputPrefix", text(fields, "ErrorOutputPrefix"), 0..=1_024);
    violations.finish(VALIDATION)?;
    require(
        !needs_large_buffer || template::number(fields, "BufferingHints.SizeInMBs") >= 64,
        Aws,
        "BufferingHints.SizeInMBs must be at least 64 when dynamic partitioning or data format conversion is enabled.",
    )?;
    require(
        prefixes::time_zone(text(fields, "CustomTimeZone")).is_some(),
        Aws,
        "CustomTimeZone isn't a known time zone.",
    )?;
    prefixes::check(text(fields, "Prefix"), text(fields, "ErrorOutputPrefix"), is_partitioned)
        .map_err(|message| refused(Aws, INVALID, message))
}

fn complete_search(fields: &mut Members) -> Result<(), AwsError> {
    let defaults = json!({ "IndexRotationPeriod": DEFAULT_ROTATION, "RetryOptions": { "DurationInSeconds": 300 }, "S3BackupMode": "FailedDocumentsOnly" });
    add_defaults(fields, defaults);
    let mut violations = complete_common(fields, 5, 100);
    violations.length("indexName", text(fields, "IndexName"), 1..=80);
    violations.length("typeName", text(fields, "TypeName"), 0..=100);
    if !fields.contains_key(BUCKET) {
        violations.missing("s3Configuration");
    }
    violations.finish(VALIDATION)?;
    let address = fields.get("ClusterEndpoint").and_then(Value::as_str);
    require(
        address.is_some() != fields.contains_key("DomainARN"),
        Aws,
        "Specify either DomainARN or ClusterEndpoint.",
    )?;
    require(
        address.is_none_or(super::plan::is_url),
        Aws,
        "ClusterEndpoint must be a URL, such as https://search.example.com.",
    )
}

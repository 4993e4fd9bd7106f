//! CloudFormation's types for buckets and repositories.

use drydock_kit::resources::{Exceptions, ResourceType, Run, Step, camel, items, text};
use drydock_kit::table::rows::set;
use serde_json::{Value, json};

use crate::s3::settings::{DEFAULT_OWNERSHIP, SWITCHES};

const PUBLIC_BLOCK: &str = "PublicAccessBlockConfiguration";

const EXCEPTIONS: Exceptions = Exceptions {
    missing: "LifecyclePolicyNotFoundException NoSuchBucket PullThroughCacheRuleNotFoundException \
        RegistryPolicyNotFoundException RepositoryNotFoundException RepositoryPolicyNotFoundException \
        ResourceNotFoundException",
    in_use: "ResourceInUseException",
    ..Exceptions::NONE
};

pub(crate) const TYPES: &[ResourceType] = &EXCEPTIONS.with_types([
    ResourceType::new("AWS::S3::Bucket", put_bucket, |run| run.remove("s3:DeleteBucket", json!({ "Bucket": run.name })))
        .defaults(bucket_defaults)
        .named("BucketName", 63)
        .lower_case()
        .read(|run| Ok(json!({ "VersioningConfiguration": run.read("s3:GetBucketVersioning", &json!({ "Bucket": run.name }), "")? }))),
    ResourceType::new("AWS::S3::BucketPolicy", put_bucket_policy, |run| run.remove("s3:DeleteBucketPolicy", run.request("Bucket", Value::Null))).modifier(),
    ResourceType::new("AWS::ECR::Repository", put_repository, |run| {
        run.remove("ecr:DeleteRepository", run.request("EmptyOnDelete>force", json!({ "repositoryName": run.name })))
    })
    .named("RepositoryName", 256)
    .defaults(|run| run.defaults_of("ecr:CreateRepository", "", Value::Null))
    .lower_case()
    .read(|run| run.read("ecr:DescribeRepositories", &json!({ "repositoryNames": [run.name] }), "/repositories/0")),
]);

/// A list of structures, with other names for some of their fields.
fn renamed(list: &Value, names: &[(&str, &str)]) -> Value {
    let name = |old: String| names.iter().find(|(from, _)| *from == old).map_or(old, |(_, to)| (*to).to_owned());
    items(list)
        .iter()
        .map(|item| set(item.clone()).into_iter().map(|(key, value)| (name(key), value)).collect::<Value>())
        .collect()
}

fn bucket_defaults(_: &Run<'_>) -> Value {
    json!({ "OwnershipControls": { "Rules": [{ "ObjectOwnership": DEFAULT_OWNERSHIP }] } })
}

fn put_bucket(run: &Run<'_>) -> Step {
    let (name, region) = (run.name, &run.query.scope.region);
    if run.is_new() {
        run.refuse_existing(|| run.read("s3:HeadBucket", &json!({ "Bucket": name }), ""))?;
        let location = (region != "us-east-1").then(|| json!({ "LocationConstraint": region }));
        run.call(
            "s3:CreateBucket",
            run.request(
                "ObjectLockEnabled>ObjectLockEnabledForBucket",
                json!({ "Bucket": name, "CreateBucketConfiguration": location }),
            ),
        )?;
        run.created(name, "");
        run.set("Arn", format!("arn:{}:s3:::{name}", drydock_model::arn::partition(region)));
        run.set("DomainName", format!("{name}.s3.amazonaws.com"));
        run.set("DualStackDomainName", format!("{name}.s3.dualstack.{region}.amazonaws.com"));
        run.set("RegionalDomainName", format!("{name}.s3.{region}.amazonaws.com"));
        run.set("WebsiteURL", format!("http://{name}.s3-website-{region}.amazonaws.com"));
    }
    let encryption = renamed(
        &run.properties["BucketEncryption"]["ServerSideEncryptionConfiguration"],
        &[("ServerSideEncryptionByDefault", "ApplyServerSideEncryptionByDefault")],
    );
    let cors = renamed(
        &run.properties["CorsConfiguration"]["CorsRules"],
        &[("ExposedHeaders", "ExposeHeaders"), ("Id", "ID"), ("MaxAge", "MaxAgeSeconds")],
    );
    // All switches are on without the property, whereas a switch that the property leaves out is off.
    let all_blocked: Value = SWITCHES.into_iter().map(|switch| (switch, true)).collect();
    // The property, the end of the operations' names, and the request's field with its value.
    let settings = [
        ("BucketEncryption", "BucketEncryption", "ServerSideEncryptionConfiguration", json!({ "Rules": encryption })),
        ("CorsConfiguration", "BucketCors", "CORSConfiguration", json!({ "CORSRules": cors })),
        ("OwnershipControls", "BucketOwnershipControls", "OwnershipControls", run.get("OwnershipControls").clone()),
        (PUBLIC_BLOCK, "PublicAccessBlock", PUBLIC_BLOCK, run.or(PUBLIC_BLOCK, all_blocked)),
        ("Tags", "BucketTagging", "Tagging", json!({ "TagSet": run.get("Tags") })),
    ];
    for (property, setting, field, value) in settings.into_iter().filter(|(property, ..)| run.changed(property)) {
        match run.has(property) || property == PUBLIC_BLOCK {
            true => run.call(&format!("s3:Put{setting}"), json!({ "Bucket": name, field: value })).map(drop)?,
            false => run.remove(&format!("s3:Delete{setting}"), json!({ "Bucket": name }))?,
        }
    }
    if run.changed("VersioningConfiguration") {
        let suspended = json!({ "Bucket": name, "VersioningConfiguration": { "Status": "Suspended" } });
        run.call("s3:PutBucketVersioning", run.request("VersioningConfiguration", suspended))?;
    }
    if run.changed("NotificationConfiguration") {
        let configuration = notifications(run.get("NotificationConfiguration"));
        let request = json!({ "Bucket": name, "NotificationConfiguration": configuration });
        run.call("s3:PutBucketNotificationConfiguration", request)?;
    }
    put_retention_and_logging(run)
}

fn put_retention_and_logging(run: &Run<'_>) -> Step {
    let put =
        |operation: &str, field: &str, value: Value| run.call(operation, json!({ "Bucket": run.name, field: value }));
    if run.changed("LifecycleConfiguration") {
        let rules: Vec<Value> = items(&run.get("LifecycleConfiguration")["Rules"]).iter().map(lifecycle_rule).collect();
        if rules.is_empty() {
            run.remove("s3:DeleteBucketLifecycle", json!({ "Bucket": run.name }))?;
        } else {
            put("s3:PutBucketLifecycleConfiguration", "LifecycleConfiguration", json!({ "Rules": rules }))?;
        }
    }
    if run.changed("LoggingConfiguration") {
        let logging = run.get("LoggingConfiguration");
        let target = json!({
            "TargetBucket": logging["DestinationBucketName"].as_str().unwrap_or(run.name),
            "TargetPrefix": text(&logging["LogFilePrefix"]), "TargetObjectKeyFormat": logging["TargetObjectKeyFormat"],
        });
        put(
            "s3:PutBucketLogging",
            "BucketLoggingStatus",
            json!({ "LoggingEnabled": logging.is_object().then_some(target) }),
        )?;
    }
    if run.changed("ObjectLockConfiguration") {
        let lock = run.or("ObjectLockConfiguration", json!({ "ObjectLockEnabled": "Enabled" }));
        put("s3:PutObjectLockConfiguration", "ObjectLockConfiguration", lock)?;
    }
    Ok(())
}

/// A template's lifecycle rule in the form of S3's API. The entrance drops the fields that are null.
fn lifecycle_rule(rule: &Value) -> Value {
    let unless_empty = |structure: Value| Some(set(structure)).filter(|fields| !fields.is_empty());
    let size = |property: &str| text(&rule[property]).parse::<u64>().ok();
    let transitions = |property: &str, days: &str| {
        let all: Value = items(&rule[format!("{property}s")]).iter().chain(rule.get(property)).cloned().collect();
        let mut all = renamed(&all, &[("TransitionInDays", days), ("TransitionDate", "Date")]);
        // Templates may also spell this class as Glacier.
        for transition in all.as_array_mut().into_iter().flatten() {
            transition["StorageClass"] = text(&transition["StorageClass"]).to_uppercase().into();
        }
        all
    };
    let filter = set(json!({
        "Prefix": text(&rule["Prefix"]), "Tags": rule["TagFilters"],
        "ObjectSizeGreaterThan": size("ObjectSizeGreaterThan"), "ObjectSizeLessThan": size("ObjectSizeLessThan"),
    }));
    let filter = if filter.len() > 1 { json!({ "And": filter }) } else { filter.into() };
    let expiration = json!({
        "Days": rule["ExpirationInDays"], "Date": rule["ExpirationDate"],
        "ExpiredObjectDeleteMarker": rule["ExpiredObjectDeleteMarker"],
    });
    let legacy_expiration = json!({ "NoncurrentDays": rule["NoncurrentVersionExpirationInDays"] });
    json!({
        "ID": rule["Id"], "Status": rule["Status"], "Filter": filter, "Expiration": unless_empty(expiration),
        "NoncurrentVersionExpiration": unless_empty(rule.get("NoncurrentVersionExpiration").cloned().unwrap_or(legacy_expiration)),
        "Transitions": transitions("Transition", "Days"),
        "NoncurrentVersionTransitions": transitions("NoncurrentVersionTransition", "NoncurrentDays"),
        "AbortIncompleteMultipartUpload": rule["AbortIncompleteMultipartUpload"],
    })
}

/// A template's `NotificationConfiguration` in the form of S3's API.
fn notifications(property: &Value) -> Value {
    let mut configuration = json!({});
    for (list, destination, noun) in [
        ("LambdaConfigurations", "Function", "LambdaFunction"),
        ("QueueConfigurations", "Queue", "Queue"),
        ("TopicConfigurations", "Topic", "Topic"),
    ] {
        let entries = items(&property[list]).iter().map(|item| {
            let mut entry = json!({ format!("{noun}Arn"): item[destination], "Events": [item["Event"]] });
            if let Some(rules) = item.pointer("/Filter/S3Key/Rules") {
                entry["Filter"] = json!({ "Key": { "FilterRules": rules } });
            }
            entry
        });
        configuration[format!("{noun}Configurations")] = entries.collect();
    }
    if property["EventBridgeConfiguration"]["EventBridgeEnabled"] == true {
        configuration["EventBridgeConfiguration"] = json!({});
    }
    configuration
}

fn put_bucket_policy(run: &Run<'_>) -> Step {
    run.call("s3:PutBucketPolicy", run.request("Bucket PolicyDocument>Policy$", Value::Null))?;
    run.created(run.get("Bucket").clone(), "");
    Ok(())
}

fn put_repository(run: &Run<'_>) -> Step {
    let with = |fields: &str, fixed: Value| {
        let mut request = camel(&run.request(fields, fixed));
        request["repositoryName"] = run.name.into();
        request
    };
    let _ = run.get("EmptyOnDelete");
    if run.is_new() {
        let mut created = run.call(
            "ecr:CreateRepository",
            with("EncryptionConfiguration ImageScanningConfiguration ImageTagMutability", Value::Null),
        )?;
        run.created(run.name, "");
        run.set("Arn", created["repository"]["repositoryArn"].take());
        run.set("RepositoryUri", created["repository"]["repositoryUri"].take());
    }
    for property in ["ImageScanningConfiguration", "ImageTagMutability"] {
        if run.updated(property) {
            run.call(&format!("ecr:Put{property}"), with(property, Value::Null))?;
        }
    }
    let lifecycle = &run.get("LifecyclePolicy")["LifecyclePolicyText"];
    let policies = [
        (
            "LifecyclePolicy",
            "PutLifecyclePolicy",
            "DeleteLifecyclePolicy",
            with("", json!({ "LifecyclePolicyText": lifecycle })),
        ),
        (
            "RepositoryPolicyText",
            "SetRepositoryPolicy",
            "DeleteRepositoryPolicy",
            with("RepositoryPolicyText>PolicyText$", Value::Null),
        ),
    ];
    for (_, put, delete, request) in policies.into_iter().filter(|(property, ..)| run.changed(property)) {
        match request == with("", Value::Null) {
            true => run.remove(&format!("ecr:{delete}"), request)?,
            false => run.call(&format!("ecr:{put}"), request).map(drop)?,
        }
    }
    run.retag(
        &json!({ "resourceArn": run.attribute("Arn") }),
        ["ecr:TagResource", "tags"],
        ["ecr:UntagResource", "tagKeys"],
        Some(["Key", "Value"]),
    )
}

//! The stored-only settings of buckets, tables and repositories.

use drydock_kit::Reader;
use drydock_kit::stored::{Descriptions, Kind, Setting, Source};
use serde_json::{Value, json};

pub(crate) const KINDS: &[Kind] = &[
    Kind {
        resource_type: "AWS::S3::Bucket",
        source: Source::Function(buckets),
        id: "Name",
        name: "Name",
        settings: &[
            Setting::at("LifecycleConfiguration.Rules", "only noncurrent versions expire, and no object moves"),
            Setting::at("Logging", "no access is logged"),
            Setting::at("Replication", "no object is copied"),
            Setting::at("Website", "no website is served"),
            Setting::at("Encryption", "the objects aren't encrypted with that key").unless(&["AES256"]),
        ],
    },
    Kind {
        resource_type: "AWS::DynamoDB::Table",
        source: Source::Function(tables),
        id: "TableName",
        name: "TableName",
        settings: &[
            Setting::at("SSEDescription", "the items aren't encrypted with that key"),
            Setting::at("ProvisionedThroughput.ReadCapacityUnits", "no request is throttled"),
            Setting::lenient("GlobalSecondaryIndexes.IndexName", "a read of a global index is never out of date"),
            Setting::at("PointInTimeRecoveryStatus", "no backup is taken").unless(&["DISABLED"]),
        ],
    },
    Kind {
        resource_type: "AWS::ECR::Repository",
        source: Source::List { operation: "ecr:DescribeRepositories", field: "repositories" },
        id: "repositoryArn",
        name: "repositoryName",
        settings: &[
            Setting::at("imageScanningConfiguration", "no image is scanned"),
            Setting::at("encryptionConfiguration", "the images aren't encrypted with that key").unless(&["AES256"]),
        ],
    },
    Kind {
        resource_type: "AWS::ECR::RegistryScanningConfiguration",
        source: Source::Function(|reader| Ok(vec![reader.read("ecr:GetRegistryScanningConfiguration", &json!({}))?])),
        id: "registryId",
        name: "registryId",
        settings: &[Setting::at("scanningConfiguration.rules", "no image is scanned")],
    },
    Kind {
        resource_type: "AWS::ECR::ReplicationConfiguration",
        source: Source::Function(|reader| Ok(vec![reader.read("ecr:DescribeRegistry", &json!({}))?])),
        id: "registryId",
        name: "registryId",
        settings: &[Setting::at("replicationConfiguration.rules", "no image is copied")],
    },
    Kind {
        resource_type: "AWS::ECR::PullThroughCacheRule",
        source: Source::List { operation: "ecr:DescribePullThroughCacheRules", field: "pullThroughCacheRules" },
        id: "ecrRepositoryPrefix",
        name: "ecrRepositoryPrefix",
        settings: &[Setting::resource("no image is fetched")],
    },
];

fn buckets(reader: &Reader<'_>) -> Descriptions {
    const SETTINGS: [&str; 5] = ["Encryption", "LifecycleConfiguration", "Logging", "Replication", "Website"];
    const UNSET: [&str; 3] =
        ["NoSuchLifecycleConfiguration", "NoSuchWebsiteConfiguration", "ReplicationConfigurationNotFoundError"];
    let mut buckets: Vec<Value> = reader.list("s3:ListBuckets", json!({}), "Buckets")?;
    for bucket in &mut buckets {
        let request = json!({ "Bucket": bucket["Name"] });
        for setting in SETTINGS {
            match reader.read::<Value>(&format!("s3:GetBucket{setting}"), &request) {
                Err(refusal) if UNSET.iter().any(|exception| refusal.is(exception)) => {}
                response => bucket[setting] = response?,
            }
        }
    }
    Ok(buckets)
}

fn tables(reader: &Reader<'_>) -> Descriptions {
    let mut tables = Vec::new();
    for name in reader.list::<String>("dynamodb:ListTables", json!({}), "TableNames")? {
        let read = |operation: &str| reader.read::<Value>(operation, &json!({ "TableName": name }));
        let mut table = read("dynamodb:DescribeTable")?["Table"].take();
        let backups = read("dynamodb:DescribeContinuousBackups")?["ContinuousBackupsDescription"].take();
        table["PointInTimeRecoveryStatus"] =
            backups["PointInTimeRecoveryDescription"]["PointInTimeRecoveryStatus"].clone();
        tables.push(table);
    }
    Ok(tables)
}

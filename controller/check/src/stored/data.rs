//! The stored-only settings of databases, caches, buckets, tables, repositories and file systems.

use serde_json::{Value, json};

use super::{Kind, Setting, Source};
use crate::{Account, Unreadable};

const DATABASE: &[Setting] = &[
    Setting::at("StorageEncrypted", "the data isn't encrypted"),
    Setting::at("MultiAZ", "there is no standby"),
    Setting::at("MonitoringInterval", "no metrics of the system are published"),
    Setting::at("PerformanceInsightsEnabled", "no load is recorded"),
    Setting::at("EnabledCloudwatchLogsExports", "no logs are exported"),
    Setting::at("IAMDatabaseAuthenticationEnabled", "the database accepts no IAM token"),
    Setting::at("AssociatedRoles", "the database calls no other service"),
];

pub(super) const KINDS: &[Kind] = &[
    Kind {
        resource_type: "AWS::Kinesis::Stream",
        source: Source::Function(streams),
        id: "StreamName",
        name: "StreamName",
        settings: &[
            Setting::at("KeyId", "the records aren't encrypted"),
            Setting::at("EnhancedMonitoring", "shards have no metrics"),
            Setting::at("WarmThroughput", "no throughput is reserved or limited"),
        ],
    },
    Kind {
        resource_type: "AWS::RDS::DBInstance",
        source: Source::List { operation: "rds:DescribeDBInstances", field: "DBInstances" },
        id: "DBInstanceArn",
        name: "DBInstanceIdentifier",
        settings: DATABASE,
    },
    Kind {
        resource_type: "AWS::RDS::DBCluster",
        source: Source::List { operation: "rds:DescribeDBClusters", field: "DBClusters" },
        id: "DBClusterArn",
        name: "DBClusterIdentifier",
        settings: DATABASE,
    },
    Kind {
        resource_type: "AWS::RDS::OptionGroup",
        source: Source::List { operation: "rds:DescribeOptionGroups", field: "OptionGroupsList" },
        id: "OptionGroupName",
        name: "OptionGroupName",
        settings: &[Setting::at("Options", "no option is installed")],
    },
    Kind {
        resource_type: "AWS::RDS::EventSubscription",
        source: Source::List { operation: "rds:DescribeEventSubscriptions", field: "EventSubscriptionsList" },
        id: "CustSubscriptionId",
        name: "CustSubscriptionId",
        settings: &[Setting::resource("no event is sent")],
    },
    Kind {
        resource_type: "AWS::ElastiCache::ReplicationGroup",
        source: Source::List { operation: "elasticache:DescribeReplicationGroups", field: "ReplicationGroups" },
        id: "ReplicationGroupId",
        name: "ReplicationGroupId",
        settings: &[
            Setting::at("AutomaticFailover", "the group has one server").unless(&["disabled"]),
            Setting::at("AtRestEncryptionEnabled", "nothing is encrypted"),
            Setting::at("SnapshotRetentionLimit", "no snapshot is taken"),
            Setting::at("LogDeliveryConfigurations", "no logs are delivered"),
        ],
    },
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
            Setting::at("Encryption", "the objects aren't encrypted").unless(&["AES256"]),
        ],
    },
    Kind {
        resource_type: "AWS::DynamoDB::Table",
        source: Source::Function(tables),
        id: "TableName",
        name: "TableName",
        settings: &[
            Setting::at("SSEDescription", "the items aren't encrypted"),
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
            Setting::at("encryptionConfiguration", "the images aren't encrypted").unless(&["AES256"]),
        ],
    },
    Kind {
        resource_type: "AWS::ECR::RegistryScanningConfiguration",
        source: Source::Function(|account| Ok(vec![account.read("ecr:GetRegistryScanningConfiguration", &json!({}))?])),
        id: "registryId",
        name: "registryId",
        settings: &[Setting::at("scanningConfiguration.rules", "no image is scanned")],
    },
    Kind {
        resource_type: "AWS::ECR::ReplicationConfiguration",
        source: Source::Function(|account| Ok(vec![account.read("ecr:DescribeRegistry", &json!({}))?])),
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
    Kind {
        resource_type: "AWS::EFS::FileSystem",
        source: Source::List { operation: "efs:DescribeFileSystems", field: "FileSystems" },
        id: "FileSystemId",
        name: "FileSystemId",
        settings: &[
            Setting::at("Encrypted", "the files aren't encrypted"),
            Setting::at("BackupPolicy", "no backup is taken").unless(&["DISABLED"]),
            Setting::at("LifecyclePolicies", "no file moves to another class"),
        ],
    },
];

fn buckets(account: &Account<'_>) -> Result<Vec<Value>, Unreadable> {
    const SETTINGS: [&str; 5] = ["Encryption", "LifecycleConfiguration", "Logging", "Replication", "Website"];
    const UNSET: [&str; 3] =
        ["NoSuchLifecycleConfiguration", "NoSuchWebsiteConfiguration", "ReplicationConfigurationNotFoundError"];
    let mut buckets: Vec<Value> = account.list("s3:ListBuckets", json!({}), "Buckets")?;
    for bucket in &mut buckets {
        let request = json!({ "Bucket": bucket["Name"] });
        for setting in SETTINGS {
            match account.read::<Value>(&format!("s3:GetBucket{setting}"), &request) {
                Err(refusal) if UNSET.iter().any(|exception| refusal.is(exception)) => {}
                response => bucket[setting] = response?,
            }
        }
    }
    Ok(buckets)
}

fn tables(account: &Account<'_>) -> Result<Vec<Value>, Unreadable> {
    let mut tables = Vec::new();
    for name in account.list::<String>("dynamodb:ListTables", json!({}), "TableNames")? {
        let read = |operation: &str| account.read::<Value>(operation, &json!({ "TableName": name }));
        let mut table = read("dynamodb:DescribeTable")?["Table"].take();
        let backups = read("dynamodb:DescribeContinuousBackups")?["ContinuousBackupsDescription"].take();
        table["PointInTimeRecoveryStatus"] =
            backups["PointInTimeRecoveryDescription"]["PointInTimeRecoveryStatus"].clone();
        tables.push(table);
    }
    Ok(tables)
}

fn streams(account: &Account<'_>) -> Result<Vec<Value>, Unreadable> {
    let mut summaries = Vec::new();
    for name in account.list::<String>("kinesis:ListStreams", json!({}), "StreamNames")? {
        let mut response: Value = account.read("kinesis:DescribeStreamSummary", &json!({ "StreamName": name }))?;
        summaries.push(response["StreamDescriptionSummary"].take());
    }
    Ok(summaries)
}

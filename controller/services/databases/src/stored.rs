//! The stored-only settings of databases and caches.

use drydock_kit::stored::{Kind, Setting, Source};

const DATABASE: &[Setting] = &[
    Setting::at("StorageEncrypted", "the data isn't encrypted"),
    Setting::at("MultiAZ", "there is no standby"),
    Setting::at("MonitoringInterval", "no metrics of the system are published"),
    Setting::at("PerformanceInsightsEnabled", "no load is recorded"),
    Setting::at("EnabledCloudwatchLogsExports", "no logs are exported"),
    Setting::at("IAMDatabaseAuthenticationEnabled", "the database accepts no IAM token"),
    Setting::at("AssociatedRoles", "the database calls no other service"),
];

pub(crate) const KINDS: &[Kind] = &[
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
];

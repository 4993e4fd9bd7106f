//! The stored-only settings of databases, caches and search domains.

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
    Kind {
        resource_type: "AWS::OpenSearchService::Domain",
        source: Source::Function(crate::opensearch::describe::all),
        id: "DomainName",
        name: "DomainName",
        settings: &[
            Setting::at(
                "AccessPolicies",
                "no request is authorized, so a closed cluster serves only a policy for everybody",
            ),
            Setting::at(
                "AdvancedSecurityOptions.Enabled",
                "no user is checked, so a closed cluster doesn't serve the domain",
            ),
            Setting::at("AdvancedOptions", "the engine has its own defaults"),
            Setting::at("ClusterConfig.InstanceCount", "the domain has one node").unless(&["1"]),
            Setting::at("ClusterConfig.DedicatedMasterEnabled", "the domain has one node"),
            Setting::at("ClusterConfig.WarmEnabled", "there is no warm storage"),
            Setting::at("CognitoOptions.Enabled", "there are no Dashboards to sign in to"),
            Setting::at("DomainEndpointOptions.CustomEndpointEnabled", "the domain's certificate lacks that name"),
            Setting::at("EncryptionAtRestOptions.Enabled", "the data isn't encrypted"),
            Setting::at("LogPublishingOptions", "no logs are published"),
        ],
    },
];

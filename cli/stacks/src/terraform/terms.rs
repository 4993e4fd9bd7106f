//! Describes a resource of Terraform in CloudFormation's terms, as far as the rules for changes read them.

use drydock_check::change::Version;
use drydock_kit::resources::{capitalized, items, text};
use serde_json::{Value, json};

use super::state::{Resource, SERVICE, TASK_DEFINITION};

const TYPES: &[(&str, &str)] = &[
    ("aws_alb", "AWS::ElasticLoadBalancingV2::LoadBalancer"),
    ("aws_alb_listener", "AWS::ElasticLoadBalancingV2::Listener"),
    ("aws_alb_listener_rule", "AWS::ElasticLoadBalancingV2::ListenerRule"),
    ("aws_alb_target_group", "AWS::ElasticLoadBalancingV2::TargetGroup"),
    ("aws_api_gateway_rest_api", "AWS::ApiGateway::RestApi"),
    ("aws_apigatewayv2_api", "AWS::ApiGatewayV2::Api"),
    ("aws_backup_vault", "AWS::Backup::BackupVault"),
    ("aws_cloudfront_distribution", "AWS::CloudFront::Distribution"),
    ("aws_cloudwatch_log_group", "AWS::Logs::LogGroup"),
    ("aws_cognito_user_pool", "AWS::Cognito::UserPool"),
    ("aws_db_instance", "AWS::RDS::DBInstance"),
    ("aws_docdb_cluster", "AWS::DocDB::DBCluster"),
    ("aws_dynamodb_table", "AWS::DynamoDB::Table"),
    ("aws_ebs_volume", "AWS::EC2::Volume"),
    ("aws_ecr_repository", "AWS::ECR::Repository"),
    ("aws_ecs_express_gateway_service", "AWS::ECS::ExpressGatewayService"),
    (SERVICE, "AWS::ECS::Service"),
    (TASK_DEFINITION, "AWS::ECS::TaskDefinition"),
    ("aws_efs_file_system", "AWS::EFS::FileSystem"),
    ("aws_eip", "AWS::EC2::EIP"),
    ("aws_elasticache_cluster", "AWS::ElastiCache::CacheCluster"),
    ("aws_elasticache_replication_group", "AWS::ElastiCache::ReplicationGroup"),
    ("aws_elasticache_serverless_cache", "AWS::ElastiCache::ServerlessCache"),
    ("aws_elasticsearch_domain", "AWS::Elasticsearch::Domain"),
    ("aws_emr_cluster", "AWS::EMR::Cluster"),
    ("aws_fsx_lustre_file_system", "AWS::FSx::FileSystem"),
    ("aws_fsx_ontap_file_system", "AWS::FSx::FileSystem"),
    ("aws_fsx_openzfs_file_system", "AWS::FSx::FileSystem"),
    ("aws_fsx_windows_file_system", "AWS::FSx::FileSystem"),
    ("aws_kinesis_stream", "AWS::Kinesis::Stream"),
    ("aws_kms_key", "AWS::KMS::Key"),
    ("aws_lambda_function_url", "AWS::Lambda::Url"),
    ("aws_lb", "AWS::ElasticLoadBalancingV2::LoadBalancer"),
    ("aws_lb_listener", "AWS::ElasticLoadBalancingV2::Listener"),
    ("aws_lb_listener_rule", "AWS::ElasticLoadBalancingV2::ListenerRule"),
    ("aws_lb_target_group", "AWS::ElasticLoadBalancingV2::TargetGroup"),
    ("aws_neptune_cluster", "AWS::Neptune::DBCluster"),
    ("aws_opensearch_domain", "AWS::OpenSearchService::Domain"),
    ("aws_rds_cluster", "AWS::RDS::DBCluster"),
    ("aws_redshift_cluster", "AWS::Redshift::Cluster"),
    ("aws_route53_zone", "AWS::Route53::HostedZone"),
    ("aws_s3_bucket", "AWS::S3::Bucket"),
    ("aws_secretsmanager_secret", "AWS::SecretsManager::Secret"),
    ("aws_sqs_queue", "AWS::SQS::Queue"),
];
/// The attributes that the rules read, each with its property.
const ATTRIBUTES: &[(&str, &str)] = &[
    ("action", "Actions"),
    ("allocated_storage", "AllocatedStorage"),
    ("allow_major_version_upgrade", "AllowMajorVersionUpgrade"),
    ("capacity_provider_strategy", "CapacityProviderStrategy"),
    ("default_action", "DefaultActions"),
    ("deletion_protection", "DeletionProtection"),
    ("deletion_protection_enabled", "DeletionProtectionEnabled"),
    ("desired_count", "DesiredCount"),
    ("engine", "Engine"),
    ("engine_version", "EngineVersion"),
    ("force_delete", "EmptyOnDelete"),
    ("force_destroy", "EmptyOnDelete"),
    ("instance_class", "DBInstanceClass"),
    ("load_balancer", "LoadBalancers"),
    ("max_allocated_storage", "MaxAllocatedStorage"),
    ("network_configuration", "NetworkConfiguration"),
    ("network_mode", "NetworkMode"),
    ("platform_version", "PlatformVersion"),
    ("port", "Port"),
    ("replicate_source_db", "SourceDBInstanceIdentifier"),
    ("scheduling_strategy", "SchedulingStrategy"),
    ("service_registries", "ServiceRegistries"),
    ("snapshot_id", "SnapshotId"),
    ("snapshot_identifier", "SnapshotIdentifier"),
    ("snapshot_name", "SnapshotName"),
    ("task_definition", "TaskDefinition"),
    ("vpc", "VPCs"),
];
const NAMES: [&str; 6] = ["name", "identifier", "cluster_identifier", "bucket", "replication_group_id", "domain_name"];

/// A type that no rule knows keeps its name.
pub(super) fn type_name(resource: &Resource) -> &str {
    TYPES.iter().find(|(own, _)| *own == resource.type_name).map_or(&resource.type_name, |(_, name)| name)
}

pub(super) fn version(resource: &Resource) -> Version {
    let attributes = &resource.attributes;
    let known = ATTRIBUTES.iter().filter_map(|(own, name)| Some((*name, attributes.get(own)?.clone())));
    let mut properties: Value = known.collect();
    let name = NAMES.iter().find_map(|attribute| resource.text(attribute)).unwrap_or_default();
    properties["Name"] = name.into();
    // Without it, two resources of which the rules read nothing would count as the same.
    properties["Id"] = attributes["id"].clone();
    match resource.type_name.as_str() {
        SERVICE => add_deployment(&mut properties, attributes),
        TASK_DEFINITION => {
            let containers: Value = text(&attributes["container_definitions"]).parse().unwrap_or_default();
            let container = |one: &Value| json!({ "PortMappings": items(&one["portMappings"]).iter().map(capitalized).collect::<Value>() });
            properties["ContainerDefinitions"] = items(&containers).iter().map(container).collect();
        }
        _ => {}
    }
    let id = resource.text("arn").or(resource.text("id")).filter(|_| resource.exists());
    Version { id: id.unwrap_or_default().to_owned(), name: name.to_owned(), properties }
}

fn add_deployment(properties: &mut Value, attributes: &Value) {
    properties["DeploymentConfiguration"] = json!({
        "MinimumHealthyPercent": attributes["deployment_minimum_healthy_percent"],
        "MaximumPercent": attributes["deployment_maximum_percent"],
        "Strategy": attributes["deployment_configuration"][0]["strategy"],
    });
    properties["DeploymentController"] = capitalized(&attributes["deployment_controller"][0]);
    properties["PlacementConstraints"] = items(&attributes["placement_constraints"]).iter().map(capitalized).collect();
    properties["ServiceConnectConfiguration"] =
        json!({ "Services": attributes["service_connect_configuration"][0]["service"] });
}

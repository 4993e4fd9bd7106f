//! The meanings of names from real stacks.

use super::*;

/// Names are separated by spaces. A reading is written as `KIND ASPECT` or as its plain value, and ends with `s` for a plural.
fn shown(names: &str, among: Among) -> String {
    let names: Vec<String> = names.split(' ').map(str::to_owned).collect();
    let Some(reading) = read(&names, among) else { return "-".to_owned() };
    let meaning = match reading.meaning {
        Meaning::Resource(subject, aspect) => {
            let subject = subject
                .kind
                .map_or_else(|| subject.arn.split(':').next().unwrap().to_owned(), |kind| format!("{kind:?}"));
            match aspect {
                Aspect::Attribute(name) => format!("{subject} {name}"),
                aspect => format!("{subject} {aspect:?}"),
            }
        }
        Meaning::Plain(Plain::Text(template)) => template.to_owned(),
        Meaning::Plain(Plain::Number(number)) => number.to_string(),
        Meaning::Plain(Plain::Flag(_)) => "Flag".to_owned(),
        Meaning::Plain(plain) => format!("{plain:?}"),
    };
    format!("{meaning}{}", if reading.is_plural { " s" } else { "" })
}

/// Each row has a reading, and the cases that must get it, separated by commas.
fn assert_readings(table: &[(&str, &str)], among: Among) {
    let cases = table.iter().flat_map(|(expected, cases)| cases.split(',').map(move |names| (*expected, names.trim())));
    let wrong = cases.filter(|(expected, names)| shown(names, among) != *expected);
    let wrong: Vec<String> =
        wrong.map(|(expected, names)| format!("{names}: {}, not {expected}", shown(names, among))).collect();
    assert!(wrong.is_empty(), "{}", wrong.join("\n"));
}

#[test]
fn authors_names_ask_for_resources() {
    #[rustfmt::skip]
    let table = [
        ("Vpc Id", "vpc_id, VPC, shared-VpcId, vpcid, /network/prod/vpc-id, VPCID"),
        ("Subnet Id s", "private_subnet_ids, PublicSubnets, subnets_ids, SubnetIDs, subnet_ids_private, SubnetIdList"),
        ("Subnet Id", "VPC-PublicSubnetB, subnet_web_a, PrivateSubnet1ID, subnet_a_id, vpc_subnet_private"),
        ("SecurityGroup Id", "alb_security_group_id, VPC-ELBSecurityGroup, ecs_sg, load_balancer_security_group"),
        ("SecurityGroup Id s", "vpc_security_group_ids, extra_sgs"),
        ("RouteTable Id s", "private_route_table_ids"),
        ("Certificate Arn", "acm_certificate_arn, SSLCertificate, cert_arn, load_balancer_certificate_arn"),
        ("HostedZone Id", "zone_id, HostedZoneId, dns_zone_id, route53_zone"),
        ("HostedZone Name", "zone_name, HostedZoneName"),
        ("LoadBalancer Arn", "lb_arn, load_balancer"),
        ("LoadBalancer dns_name", "alb_dns_name, LoadBalancerDNSName, load_balancer_domain_name"),
        ("LoadBalancer zone_id", "alb_zone_id, LoadBalancerCanonicalHostedZoneID"),
        ("LoadBalancer arn_suffix", "alb_arn_suffix, LoadBalancerFullName"),
        ("Listener Arn", "alb_https_listener_arn, alb_listener_https_arn, PublicListener"),
        ("TargetGroup Arn", "alb_target_group_arn, tg_blue_arn"),
        ("Cluster Name", "ecs_cluster_name, ECSCluster"),
        ("Cluster Id", "ecs_cluster_id"),
        ("Namespace Id", "namespace_id, aws_service_discovery_private_dns_namespace"),
        ("Secret Arn", "database_password_secret_arn, user_password_arn, api_key_arn"),
        ("Parameter Arn s", "ssm_parameter_arns"),
        ("Role Arn", "AiProxyECSTaskExecutionRoleArn, ecs_task_role"),
        ("Role Name", "task_execution_role_name"),
        ("Policy Arn", "write_access_policy_arn, permissions_boundary"),
        ("Key Arn", "kms_key_arn, sns_kms_key"),
        ("Bucket Name", "uploads_bucket, cbs_satellite_bucket_name, AiProxyCodeBuildArtifactBucket"),
        ("Topic Arn", "sns_topic_alert_warning_us_east_arn, alarm_topic_arn"),
        ("Queue Arn", "sqs_file_upload_arn, sqs_dlq_arn"),
        ("Queue url", "sqs_queue_url"),
        ("Repository repository_url", "ecr_repository_url, zitadel_image_ecr_url"),
        ("LogGroup Name", "ecs_application_log_group_name"),
        ("FileSystem Id", "efs_id, FileSystemId"),
        ("DbSubnetGroup Name", "db_subnet_group_name"),
        ("CacheSubnetGroup Name", "redis_subnet_group_name"),
        ("WebAcl Arn", "web_acl_arn"),
        ("rds Id", "rds_cluster_id"),
        ("cognito-idp Arn", "cognito_user_pool_arn"),
        ("ec2 Id", "transit_gateway_id, vpc_endpoint_id, ami_id"),
    ];
    assert_readings(&table, Among::All);
}

#[test]
fn authors_names_ask_for_plain_values() {
    #[rustfmt::skip]
    let table = [
        ("dev", "env, environment_name, Stage, target_env, workspace"),
        ("{region}", "aws_region, region_name"),
        ("{account}", "tdr_account_number, aws_account_id"),
        ("Zone s", "availability_zones, azs"),
        ("VpcRange", "vpc_cidr, vpc_ipv4_primary_cidr_block, VpcCIDR"),
        ("SubnetRange s", "vpc_private_subnet_cidr_blocks"),
        ("SubnetRange", "subnet_tz_private_database_cidr"),
        ("Range s", "ingress_cidr_blocks, whitelist_ips_prod, ip_allowlist"),
        ("{domain}", "domain_name, db_host, rds_endpoint, hostname"),
        ("https://{domain}", "slack_webhook_url, api_base_url"),
        ("postgres://app:{password}@{domain}:5432/app", "DATABASE_URL"),
        ("redis://{domain}:6379", "REDIS_URL"),
        ("{mark}@stand-in.test", "notification_email"),
        ("{mark}", "container_image, image_tag, zitadel_client_id, image_uri"),
        ("INFO", "django_log_level"),
        ("{password}", "master_password, DBPassword"),
        ("{mark}{digits}", "ukhsa_client_secret, token_dev, SECRET_KEY_BASE, datadog_api_key"),
        ("app", "db_name, master_username, DBUser"),
        ("Name", "name, project, app_name, prefix, namespace, ecs_service_name, vpc_name, key_name"),
        ("Flag", "enable_waf, website_enabled, create_vpc, deletion_protection, use_fargate_spot, create_iam_role, map_public_ip_on_launch"),
        ("db.t3.medium", "db_instance_class, user_db_instance_type"),
        ("cache.t3.micro", "node_type, redis_instance_type"),
        ("7.1", "redis_engine_version"),
        ("/", "health_check_path"),
        ("Empty", "tags, common_tags, environment_variables"),
        ("-", "frobnicator"),
    ];
    assert_readings(&table, Among::All);
}

#[test]
fn numbers_are_read_among_numbers() {
    let table = [
        ("512", "task_cpu, fargate_cpu"),
        ("2048", "task_memory"),
        ("5432", "db_port"),
        ("8080", "container_port, aws_ecs_service.load_balancer.container_port db_port"),
        ("7", "log_retention_days, aws_cloudwatch_log_group.retention_in_days"),
        ("1", "desired_count, min_capacity, subnet_id_count"),
        ("2", "max_capacity, az_count"),
        ("5", "target_group_health_check_timeout"),
        ("70", "threshold_ecs_cpu_utilization_high"),
        ("Priority", "aws_lb_listener_rule.priority"),
        ("-", "vpc_id"),
    ];
    assert_readings(&table, Among::Numbers);
}

#[test]
fn arguments_precede_authors_unless_they_are_vague() {
    #[rustfmt::skip]
    let table = [
        ("Certificate Arn", "aws_lb_listener.certificate_arn tls"),
        ("Subnet Id s", "aws_ecs_service.network_configuration.subnets placement"),
        ("Subnet Id", "aws_ecs_service.network_configuration.subnets subnet_a, AWS::EC2::Subnet::Id, List<AWS::EC2::Subnet::Id>"),
        ("Cluster Name", "aws_ecs_service.cluster target"),
        ("Cluster Arn", "aws_ecs_service.cluster cluster_arn"),
        ("HostedZone Id", "aws_route53_record.zone_id, AWS::Route53::HostedZone::Id"),
        ("LoadBalancer zone_id", "aws_route53_record.alias.zone_id zone_id, aws_lb.zone_id"),
        ("LoadBalancer Arn", "aws_lb.arn"),
        ("Vpc Id", "AWS::EC2::SecurityGroup.VpcId Network, aws_vpc.id"),
        ("Role Name", "aws_iam_role_policy_attachment.role"),
        ("Key Arn", "aws_cloudwatch_log_group.kms_key_id kms_key_id"),
        ("CacheSubnetGroup Name", "aws_elasticache_replication_group.subnet_group_name"),
        ("VpcRange", "aws_security_group_rule.cidr_blocks vpc_cidr, aws_vpc.cidr_block"),
        ("Name", "aws_s3_bucket.bucket bucket_name, AWS::ECS::Cluster.ClusterName ClusterName"),
        ("Name", "aws_ecs_service.cluster aws_ecs_cluster.name, aws_lb.tags.Cluster project"),
        ("dev", "aws_ecs_cluster.name environment"),
        ("{domain}", "aws_route53_zone.name name"),
    ];
    assert_readings(&table, Among::All);
}

#[test]
fn switches_are_off_unless_an_application_needs_them() {
    let table = [
        ("skip_final_snapshot", true),
        ("enabled", true),
        ("create_ecs_service", true),
        ("enable_waf", false),
        ("multi_az", false),
    ];
    for (name, expected) in table {
        assert_eq!(is_on(&[name.to_owned()]), expected, "{name}");
    }
}

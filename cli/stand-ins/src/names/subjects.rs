//! The words for resources and their aspects. Phrases are in the singular, without separators, and separated by spaces.

use super::Aspect::{self, Arn, Attribute, Id, Name};
use crate::kind::Kind;

/// Something that has an id or an ARN.
#[derive(Debug, PartialEq, Eq)]
pub(crate) struct Subject {
    /// `None` if no stand-in is created.
    pub(crate) kind: Option<Kind>,
    /// Phrases that mean the resource by themselves, and the aspect that they then ask for.
    pub(super) alone: (&'static str, Aspect),
    /// Phrases that mean the resource only before an aspect: `client_secret` is no secret of Secrets Manager.
    pub(super) before_aspect: &'static str,
    /// A template of the id, or empty if the id is the ARN.
    pub(crate) id: &'static str,
    /// A template of the ARN after its partition.
    pub(crate) arn: &'static str,
}

const fn of(
    kind: Kind,
    alone: (&'static str, Aspect),
    before_aspect: &'static str,
    forms: [&'static str; 2],
) -> Subject {
    Subject { kind: Some(kind), alone, before_aspect, id: forms[0], arn: forms[1] }
}

const fn other(before_aspect: &'static str, id: &'static str, arn: &'static str) -> Subject {
    Subject { kind: None, alone: ("", Id), before_aspect, id, arn }
}

/// The longest phrase wins.
#[rustfmt::skip]
pub(super) const SUBJECTS: &[Subject] = &[
    of(Kind::Vpc, ("vpc", Id), "", ["vpc-{digits}", "ec2:{scope}:vpc/vpc-{digits}"]),
    of(Kind::Subnet, ("subnet vpczoneidentifier", Id), "", ["subnet-{digits}", "ec2:{scope}:subnet/subnet-{digits}"]),
    of(Kind::SecurityGroup, ("securitygroup sg secgroup secgrp", Id), "",
        ["sg-{digits}", "ec2:{scope}:security-group/sg-{digits}"]),
    of(Kind::RouteTable, ("routetable rtb", Id), "rt", ["rtb-{digits}", "ec2:{scope}:route-table/rtb-{digits}"]),
    of(Kind::InternetGateway, ("internetgateway igw", Id), "", ["igw-{digits}", "ec2:{scope}:internet-gateway/igw-{digits}"]),
    of(Kind::Certificate, ("certificate cert acm", Arn), "ssl tls certificatevalidation", ["", "acm:{scope}:certificate/{uuid}"]),
    of(Kind::HostedZone, ("hostedzone route53zone r53zone", Id), "zone route53 r53",
        ["Z{digits}", "route53:::hostedzone/Z{digits}"]),
    of(Kind::LoadBalancer, ("loadbalancer alb nlb elb lb", Arn), "balancer",
        ["", "elasticloadbalancing:{scope}:loadbalancer/app/{mark}/0000000000000000"]),
    of(Kind::Listener, ("listener", Arn), "",
        ["", "elasticloadbalancing:{scope}:listener/app/{mark}/0000000000000000/0000000000000000"]),
    of(Kind::TargetGroup, ("targetgroup tg", Arn), "", ["", "elasticloadbalancing:{scope}:targetgroup/{mark}/0000000000000000"]),
    of(Kind::Cluster, ("cluster", Name), "", ["", "ecs:{scope}:cluster/{mark}"]),
    of(Kind::Namespace, ("dnsnamespace discoverynamespace cloudmapnamespace", Id), "namespace cloudmap servicediscovery",
        ["ns-{digits}", "servicediscovery:{scope}:namespace/ns-{digits}"]),
    of(Kind::Namespace, ("connectnamespace", Arn), "", ["ns-{digits}", "servicediscovery:{scope}:namespace/ns-{digits}"]),
    of(Kind::Secret, ("credentialsparameter secretsmanagersecret valuefrom", Arn),
        "secret secretsmanager secretmanager secretversion password token credential creds apikey secretkey privatekey",
        ["", "secretsmanager:{scope}:secret:{mark}"]),
    of(Kind::Parameter, ("ssmparameter ssmparam", Name), "parameter param ssm parameterstore",
        ["/{mark}", "ssm:{scope}:parameter/{mark}"]),
    of(Kind::Role, ("role", Arn), "", ["{mark}", "iam::{account}:role/{mark}"]),
    of(Kind::Policy, ("permissionsboundary permissionboundary managedpolicy", Arn), "policy boundary permission",
        ["", "iam::{account}:policy/{mark}"]),
    of(Kind::OidcProvider, ("oidcprovider openidconnectprovider", Arn), "oidc", ["", "iam::{account}:oidc-provider/{mark}"]),
    of(Kind::Key, ("kmskey kms cmk kmsmasterkey", Arn), "key", ["{uuid}", "kms:{scope}:key/{uuid}"]),
    of(Kind::Key, ("kmsalias keyalias", Name), "", ["{uuid}", "kms:{scope}:key/{uuid}"]),
    of(Kind::Bucket, ("bucket", Name), "s3", ["{mark}", "s3:::{mark}"]),
    of(Kind::Topic, ("topic sns alarmaction okaction insufficientdataaction", Arn), "", ["", "sns:{scope}:{mark}"]),
    of(Kind::Queue, ("queue dlq", Name), "sqs deadlettertarget",
        ["https://sqs.{region}.amazonaws.com/{account}/{mark}", "sqs:{scope}:{mark}"]),
    of(Kind::Repository, ("ecrrepository ecrrepo", Name), "repository repo ecr", ["{mark}", "ecr:{scope}:repository/{mark}"]),
    of(Kind::LogGroup, ("loggroup logsgroup awslogsgroup", Name), "", ["{mark}", "logs:{scope}:log-group:{mark}"]),
    of(Kind::FileSystem, ("filesystem efs", Id), "fs", ["fs-{digits}", "elasticfilesystem:{scope}:file-system/fs-{digits}"]),
    of(Kind::DbSubnetGroup, ("subnetgroup", Name), "", ["{mark}", "rds:{scope}:subgrp:{mark}"]),
    of(Kind::CacheSubnetGroup, ("cachesubnetgroup elasticachesubnetgroup redissubnetgroup valkeysubnetgroup", Name), "",
        ["{mark}", "elasticache:{scope}:subnetgroup:{mark}"]),
    of(Kind::EventBus, ("eventbus", Name), "bus", ["{mark}", "events:{scope}:event-bus/{mark}"]),
    of(Kind::Table, ("dynamodbtable dynamotable", Name), "table dynamodb dynamo", ["{mark}", "dynamodb:{scope}:table/{mark}"]),
    of(Kind::WebAcl, ("webacl wafacl", Arn), "waf", ["", "wafv2:{scope}:regional/webacl/{mark}/{uuid}"]),
    other("ami image", "ami-{digits}", "ec2:{region}::image/ami-{digits}"),
    other("instance bastion", "i-{digits}", "ec2:{scope}:instance/i-{digits}"),
    other("natgateway nat natgw", "nat-{digits}", "ec2:{scope}:natgateway/nat-{digits}"),
    other("transitgateway tgw", "tgw-{digits}", "ec2:{scope}:transit-gateway/tgw-{digits}"),
    other("transitgatewayroutetable tgwroutetable", "tgw-rtb-{digits}", "ec2:{scope}:transit-gateway-route-table/tgw-rtb-{digits}"),
    other("peeringconnection peering pcx", "pcx-{digits}", "ec2:{scope}:vpc-peering-connection/pcx-{digits}"),
    other("vpcendpoint vpce", "vpce-{digits}", "ec2:{scope}:vpc-endpoint/vpce-{digits}"),
    other("vpngateway vgw", "vgw-{digits}", "ec2:{scope}:vpn-gateway/vgw-{digits}"),
    other("prefixlist", "pl-{digits}", "ec2:{scope}:prefix-list/pl-{digits}"),
    other("networkacl nacl", "acl-{digits}", "ec2:{scope}:network-acl/acl-{digits}"),
    other("networkinterface eni", "eni-{digits}", "ec2:{scope}:network-interface/eni-{digits}"),
    other("allocation eip elasticip", "eipalloc-{digits}", "ec2:{scope}:elastic-ip/eipalloc-{digits}"),
    other("launchtemplate", "lt-{digits}", "ec2:{scope}:launch-template/lt-{digits}"),
    other("snapshot", "snap-{digits}", "ec2:{region}::snapshot/snap-{digits}"),
    other("volume", "vol-{digits}", "ec2:{scope}:volume/vol-{digits}"),
    other("vpclink", "{mark}", "apigateway:{region}::/vpclinks/{mark}"),
    other("accesspoint", "fsap-{digits}", "elasticfilesystem:{scope}:access-point/fsap-{digits}"),
    other("dbcluster rdscluster databasecluster auroracluster docdbcluster", "{mark}", "rds:{scope}:cluster:{mark}"),
    other("dbinstance rdsinstance databaseinstance rds", "{mark}", "rds:{scope}:db:{mark}"),
    other("cachecluster rediscluster elasticachecluster replicationgroup", "{mark}", "elasticache:{scope}:cluster:{mark}"),
    other("ekscluster", "{mark}", "eks:{scope}:cluster/{mark}"),
    other("mskcluster kafkacluster", "", "kafka:{scope}:cluster/{mark}/{uuid}-1"),
    other("opensearchdomain opensearch elasticsearch", "{mark}", "es:{scope}:domain/{mark}"),
    other("lambda function", "{mark}", "lambda:{scope}:function:{mark}"),
    other("layer layerversion", "", "lambda:{scope}:layer:{mark}:1"),
    other("ecsservice", "", "ecs:{scope}:service/{mark}/{mark}"),
    other("taskdefinition taskdef", "{mark}", "ecs:{scope}:task-definition/{mark}:1"),
    other("capacityprovider", "", "ecs:{scope}:capacity-provider/{mark}"),
    other("autoscalinggroup asg", "{mark}", "autoscaling:{scope}:autoScalingGroup:{uuid}:autoScalingGroupName/{mark}"),
    other("scalingpolicy autoscalingpolicy", "{mark}", "autoscaling:{scope}:scalingPolicy:{uuid}:policyName/{mark}"),
    other("listenerrule", "", "elasticloadbalancing:{scope}:listener-rule/app/{mark}/0000000000000000/0000000000000000/0000000000000000"),
    other("discoveryservice registry", "srv-{digits}", "servicediscovery:{scope}:service/srv-{digits}"),
    other("instanceprofile", "{mark}", "iam::{account}:instance-profile/{mark}"),
    other("iamuser user principal", "{mark}", "iam::{account}:user/{mark}"),
    other("userpool cognito", "{region}_{mark}", "cognito-idp:{scope}:userpool/{region}_{mark}"),
    other("cloudfront distribution cdn", "E{digits}", "cloudfront::{account}:distribution/E{digits}"),
    other("cachepolicy requestpolicy headerspolicy", "{uuid}", "cloudfront::{account}:cache-policy/{uuid}"),
    other("cloudfrontwebacl cloudfrontwaf", "", "wafv2:us-east-1:{account}:global/webacl/{mark}/{uuid}"),
    other("ipset blocklist", "{uuid}", "wafv2:{scope}:regional/ipset/{mark}/{uuid}"),
    other("rulegroup", "{uuid}", "wafv2:{scope}:regional/rulegroup/{mark}/{uuid}"),
    other("codestarconnection codeconnection connection codestar", "", "codestar-connections:{scope}:connection/{uuid}"),
    other("codebuildproject codebuild", "", "codebuild:{scope}:project/{mark}"),
    other("pipeline", "{mark}", "codepipeline:{scope}:{mark}"),
    other("statemachine stepfunction sfn", "", "states:{scope}:stateMachine:{mark}"),
    other("kinesis stream", "{mark}", "kinesis:{scope}:stream/{mark}"),
    other("firehose deliverystream", "", "firehose:{scope}:deliverystream/{mark}"),
    other("logdestination", "{mark}", "logs:{scope}:destination:{mark}"),
    other("alarm", "{mark}", "cloudwatch:{scope}:alarm:{mark}"),
    other("eventrule", "{mark}", "events:{scope}:rule/{mark}"),
    other("sesidentity emailidentity domainidentity ses", "{domain}", "ses:{scope}:identity/{domain}"),
    other("backupvault vault", "{mark}", "backup:{scope}:backup-vault:{mark}"),
    other("certificateauthority pca", "", "acm-pca:{scope}:certificate-authority/{uuid}"),
    other("gitrepository gitrepo githubrepository githubrepo sourcerepository coderepository", "{mark}", "codecommit:{scope}:{mark}"),
    other("metricnamespace metricsnamespace cloudwatchnamespace", "{mark}", "cloudwatch:{scope}:{mark}"),
];

/// The phrases that follow a subject, and the kinds that have such an attribute. All kinds have an id and an ARN.
pub(super) const ASPECTS: &[(&str, Aspect, &[Kind])] = &[
    ("id identifier", Id, &[]),
    ("arn", Arn, &[]),
    ("name", Name, &[]),
    ("arnsuffix fullname", Attribute("arn_suffix"), &[Kind::LoadBalancer, Kind::TargetGroup]),
    ("dns dnsname host hostname domainname endpoint address fqdn", Attribute("dns_name"), &[Kind::LoadBalancer]),
    ("zoneid hostedzoneid dnszoneid canonicalhostedzoneid", Attribute("zone_id"), &[Kind::LoadBalancer]),
    ("url uri", Attribute("url"), &[Kind::LoadBalancer, Kind::Queue]),
    ("url uri", Attribute("repository_url"), &[Kind::Repository]),
    ("domainname regionaldomainname", Attribute("bucket_regional_domain_name"), &[Kind::Bucket]),
    ("path", Name, &[Kind::Parameter]),
    ("domain domainname", Name, &[Kind::HostedZone, Kind::Namespace]),
];

/// Kinds that have no names, except in tags.
pub(super) const NAMELESS: &[Kind] =
    &[Kind::Vpc, Kind::Subnet, Kind::RouteTable, Kind::InternetGateway, Kind::Listener, Kind::FileSystem];

/// Words that may follow a phrase, or stand between a subject and its aspect, without changing the meaning. So may numbers and letters.
pub(super) const QUALIFIERS: &str = "list set csv string str value override default output export import primary secondary one two \
    three public private internal external main blue green dev development staging stage test prod production http https east west us eu";

/// Arguments and properties whose own words would mislead: a part of the type, the whole path, and a name that says it better. The
/// first row wins, and an empty name means that the argument says nothing.
#[rustfmt::skip]
pub(super) const ARGUMENTS: &[(&str, &str, &str)] = &[
    ("route53record", "aliasname aliastargetdnsname", "alb_dns_name"),
    ("route53record", "aliaszoneid aliastargethostedzoneid", "alb_zone_id"),
    ("route53record", "name", "domain_name"),
    ("route53record", "record resourcerecord", ""),
    ("route53zone", "name", "domain_name"),
    ("route53hostedzone", "name", "domain_name"),
    ("dnsnamespace", "name", "domain_name"),
    ("kmsalias", "name aliasname", "new_alias"),
    ("ssmparameter", "name", "path"),
    // Anything can be kept in a secret.
    ("secret", "secretstring", ""),
    ("elasticache", "subnetgroupname", "cache_subnet_group_name"),
    ("elasticache", "clusterid replicationgroupid", "name"),
    ("rdscluster", "clusteridentifier", "name"),
    ("dbinstance", "identifier dbinstanceidentifier", "name"),
    ("s3bucketpolicy", "bucket", "bucket_name"),
    ("topicpolicy", "arn", "topic_arn"),
    ("taskdefinition", "family", "name"),
    ("taskdefinition", "containerdefinition", ""),
    ("ecsservice", "serviceconnectconfigurationnamespace", "namespace_arn"),
    ("ecscluster", "serviceconnectdefaultsnamespace", "namespace_arn"),
    ("ecsservice", "loadbalancer", ""),
    ("iam", "role", "role_name"),
    ("securitygroup", "groupid", "security_group_id"),
    ("webaclassociation", "resourcearn", "alb_arn"),
    ("cloudfront", "webaclid distributionconfigwebaclid", "cloudfront_web_acl_arn"),
    ("listener", "conditionhostheadervalue conditionshostheaderconfigvalue", "domain_name"),
    ("listener", "conditionpathpatternvalue conditionspathpatternconfigvalue", "path_pattern"),
    ("targetgroup", "healthcheckpath", "health_check_path"),
    ("apigateway", "apiid restapiid resourceid", ""),
    ("", "kmskeyid performanceinsightskmskeyid", "kms_key_arn"),
    ("", "availabilityzoneid", "az_id"),
];

/// Attributes that take their subject from the type, as in `aws_lb.arn`.
pub(super) const BARE_ATTRIBUTES: &str = "id arn url dnsname zoneid arnsuffix cidrblock";

"""The services and operations that from_botocore.py takes from AWS's models."""
# Package -> its service in AWS's words, botocore's folder and API version, the service of its rpcs, and the operations by
# noun: a file each. The rpcs of several nouns are in a file of their own.
SERVICES = {
    "ecs": {"title": "ECS", "model": ("ecs", "2014-11-13"), "rpcs": "Ecs", "operations": {
        "cluster": "CreateCluster DeleteCluster DescribeClusters ListClusters UpdateCluster UpdateClusterSettings "
        "PutClusterCapacityProviders",
        "capacity_provider": "CreateCapacityProvider DeleteCapacityProvider DescribeCapacityProviders "
        "UpdateCapacityProvider",
        "task_definition": "RegisterTaskDefinition DeregisterTaskDefinition DescribeTaskDefinition ListTaskDefinitions "
        "ListTaskDefinitionFamilies DeleteTaskDefinitions",
        "task": "RunTask StartTask StopTask DescribeTasks ListTasks GetTaskProtection UpdateTaskProtection ExecuteCommand",
        "service": "CreateService UpdateService DeleteService DescribeServices ListServices ListServicesByNamespace "
        "ListServiceDeployments DescribeServiceDeployments DescribeServiceRevisions StopServiceDeployment ContinueServiceDeployment",
        "task_set": "CreateTaskSet UpdateTaskSet DeleteTaskSet DescribeTaskSets UpdateServicePrimaryTaskSet",
        "container_instance": "RegisterContainerInstance DeregisterContainerInstance DescribeContainerInstances "
        "ListContainerInstances UpdateContainerInstancesState UpdateContainerAgent",
        "agent": "DiscoverPollEndpoint SubmitTaskStateChange SubmitContainerStateChange SubmitAttachmentStateChanges",
        "attribute": "PutAttributes DeleteAttributes ListAttributes",
        "tag": "TagResource UntagResource ListTagsForResource",
        "account_setting": "PutAccountSetting PutAccountSettingDefault DeleteAccountSetting ListAccountSettings",
        "express": "CreateExpressGatewayService UpdateExpressGatewayService DeleteExpressGatewayService "
        "DescribeExpressGatewayService",
        "gateway": "CreateGateway UpdateGateway DeleteGateway DescribeGateway ListGateways DescribeGatewayResources "
        "AssociateGatewayWithCluster DisassociateGatewayFromCluster ListGatewayClusterAssociations "
        "DescribeGatewayRoute ListGatewayRoutes",
        "daemon": "RegisterDaemonTaskDefinition DeleteDaemonTaskDefinition DescribeDaemonTaskDefinition "
        "ListDaemonTaskDefinitions CreateDaemon UpdateDaemon DeleteDaemon DescribeDaemon ListDaemons "
        "DescribeDaemonDeployments ListDaemonDeployments DescribeDaemonRevisions",
    }},
    "ssm": {"title": "Systems Manager", "model": ("ssm", "2014-11-06"), "rpcs": "Ssm", "operations": {
        "parameter": "PutParameter GetParameter GetParameters GetParametersByPath GetParameterHistory DescribeParameters "
        "DeleteParameter DeleteParameters AddTagsToResource RemoveTagsFromResource ListTagsForResource StartSession TerminateSession "
        "DescribeSessions",
    }},
    "secretsmanager": {
        "title": "Secrets Manager", "model": ("secretsmanager", "2017-10-17"), "rpcs": "SecretsManager", "operations": {
        "secret": "CreateSecret PutSecretValue GetSecretValue DescribeSecret ListSecrets UpdateSecret DeleteSecret "
        "RestoreSecret ListSecretVersionIds UpdateSecretVersionStage TagResource UntagResource GetResourcePolicy "
        "PutResourcePolicy DeleteResourcePolicy RotateSecret CancelRotateSecret ReplicateSecretToRegions "
        "RemoveRegionsFromReplication GetRandomPassword BatchGetSecretValue ValidateResourcePolicy",
    }},
    "logs": {"title": "CloudWatch Logs", "model": ("logs", "2014-03-28"), "rpcs": "Logs", "operations": {
        "log": "CreateLogGroup DeleteLogGroup DescribeLogGroups PutRetentionPolicy DeleteRetentionPolicy "
        "CreateLogStream DeleteLogStream DescribeLogStreams PutLogEvents GetLogEvents FilterLogEvents "
        "TagResource UntagResource ListTagsForResource StartQuery GetQueryResults StopQuery DescribeQueries StartLiveTail",
    }},
    "sts": {"title": "STS", "model": ("sts", "2011-06-15"), "rpcs": "Sts", "operations": {
        "identity": "GetCallerIdentity AssumeRole GetSessionToken GetFederationToken",
    }},
    "iam": {"title": "IAM", "model": ("iam", "2010-05-08"), "rpcs": "Iam", "operations": {
        "access": "CreateRole GetRole ListRoles UpdateRole UpdateAssumeRolePolicy DeleteRole TagRole UntagRole ListRoleTags "
        "PutRolePolicy GetRolePolicy DeleteRolePolicy ListRolePolicies "
        "AttachRolePolicy DetachRolePolicy ListAttachedRolePolicies "
        "CreateInstanceProfile GetInstanceProfile ListInstanceProfiles DeleteInstanceProfile "
        "AddRoleToInstanceProfile RemoveRoleFromInstanceProfile ListInstanceProfilesForRole "
        "TagInstanceProfile UntagInstanceProfile ListInstanceProfileTags CreateServiceLinkedRole "
        "CreatePolicy GetPolicy ListPolicies DeletePolicy "
        "CreatePolicyVersion GetPolicyVersion ListPolicyVersions DeletePolicyVersion "
        "UpdateRoleDescription TagPolicy UntagPolicy ListEntitiesForPolicy DeleteServiceLinkedRole "
        "GetServiceLinkedRoleDeletionStatus PutRolePermissionsBoundary DeleteRolePermissionsBoundary "
        "GetAccountAuthorizationDetails",
    }},
    "ec2": {"title": "EC2", "model": ("ec2", "2016-11-15"), "rpcs": "Ec2", "operations": {
        "vpc": "CreateVpc DescribeVpcs DeleteVpc DescribeVpcAttribute ModifyVpcAttribute AssociateVpcCidrBlock "
        "DisassociateVpcCidrBlock",
        "subnet": "DescribeAvailabilityZones CreateSubnet DescribeSubnets DeleteSubnet ModifySubnetAttribute "
        "AssociateSubnetCidrBlock DisassociateSubnetCidrBlock",
        "gateway": "CreateInternetGateway DescribeInternetGateways DeleteInternetGateway AttachInternetGateway "
        "DetachInternetGateway CreateEgressOnlyInternetGateway DescribeEgressOnlyInternetGateways "
        "DeleteEgressOnlyInternetGateway CreateNatGateway DescribeNatGateways DeleteNatGateway",
        "address": "AllocateAddress DescribeAddresses DescribeAddressesAttribute DisassociateAddress ReleaseAddress",
        "route_table": "CreateRouteTable DescribeRouteTables DeleteRouteTable CreateRoute ReplaceRoute DeleteRoute "
        "AssociateRouteTable ReplaceRouteTableAssociation DisassociateRouteTable",
        "network_acl": "CreateNetworkAcl DescribeNetworkAcls DeleteNetworkAcl CreateNetworkAclEntry ReplaceNetworkAclEntry "
        "DeleteNetworkAclEntry ReplaceNetworkAclAssociation",
        "security_group": "CreateSecurityGroup DescribeSecurityGroups DeleteSecurityGroup AuthorizeSecurityGroupIngress "
        "AuthorizeSecurityGroupEgress RevokeSecurityGroupIngress RevokeSecurityGroupEgress DescribeSecurityGroupRules "
        "ModifySecurityGroupRules UpdateSecurityGroupRuleDescriptionsIngress UpdateSecurityGroupRuleDescriptionsEgress",
        "network_interface": "DescribeNetworkInterfaces",
        "endpoint": "CreateVpcEndpoint DescribeVpcEndpoints ModifyVpcEndpoint DeleteVpcEndpoints DescribePrefixLists",
        "flow_log": "CreateFlowLogs DescribeFlowLogs DeleteFlowLogs",
        "tag": "CreateTags DeleteTags DescribeTags",
    }},
    "elasticloadbalancingv2": {
        "title": "Elastic Load Balancing", "model": ("elbv2", "2015-12-01"), "rpcs": "ElasticLoadBalancingV2", "operations": {
            "load_balancer": "CreateLoadBalancer DescribeLoadBalancers DeleteLoadBalancer DescribeLoadBalancerAttributes "
            "ModifyLoadBalancerAttributes SetSubnets SetSecurityGroups SetIpAddressType DescribeCapacityReservation "
            "ModifyCapacityReservation DescribeAccountLimits",
            "target_group": "CreateTargetGroup DescribeTargetGroups ModifyTargetGroup DeleteTargetGroup "
            "DescribeTargetGroupAttributes ModifyTargetGroupAttributes RegisterTargets DeregisterTargets DescribeTargetHealth",
            "listener": "CreateListener DescribeListeners ModifyListener DeleteListener DescribeListenerAttributes "
            "ModifyListenerAttributes AddListenerCertificates RemoveListenerCertificates DescribeListenerCertificates "
            "DescribeSSLPolicies",
            "rule": "CreateRule DescribeRules ModifyRule DeleteRule SetRulePriorities",
            "trust_store": "CreateTrustStore DescribeTrustStores ModifyTrustStore DeleteTrustStore DescribeTrustStoreAssociations "
            "AddTrustStoreRevocations RemoveTrustStoreRevocations DescribeTrustStoreRevocations",
            "tag": "AddTags RemoveTags DescribeTags",
        }},
    "acm": {"title": "Certificate Manager", "model": ("acm", "2015-12-08"), "rpcs": "Acm", "operations": {
        "certificate": "RequestCertificate ImportCertificate DescribeCertificate GetCertificate ListCertificates "
        "DeleteCertificate UpdateCertificateOptions AddTagsToCertificate RemoveTagsFromCertificate ListTagsForCertificate",
    }},
    "codedeploy": {"title": "CodeDeploy", "model": ("codedeploy", "2014-10-06"), "rpcs": "CodeDeploy", "operations": {
        "application": "CreateApplication GetApplication BatchGetApplications ListApplications DeleteApplication "
        "CreateDeploymentConfig GetDeploymentConfig ListDeploymentConfigs DeleteDeploymentConfig "
        "CreateDeploymentGroup GetDeploymentGroup UpdateDeploymentGroup ListDeploymentGroups DeleteDeploymentGroup "
        "BatchGetDeploymentGroups TagResource UntagResource ListTagsForResource",
        "deployment": "CreateDeployment GetDeployment ListDeployments StopDeployment ContinueDeployment "
        "GetDeploymentTarget ListDeploymentTargets PutLifecycleEventHookExecutionStatus "
        "BatchGetDeployments BatchGetDeploymentTargets GetApplicationRevision BatchGetApplicationRevisions ListApplicationRevisions",
    }},
    "lambda": {"title": "Lambda", "model": ("lambda", "2015-03-31"), "rpcs": "Lambda", "operations": {
        "function": "CreateFunction GetFunction DeleteFunction GetFunctionConfiguration ListFunctions UpdateFunctionCode "
        "UpdateFunctionConfiguration PublishVersion ListVersionsByFunction GetFunctionCodeSigningConfig Invoke "
        "PutFunctionConcurrency GetFunctionConcurrency DeleteFunctionConcurrency "
        "CreateAlias GetAlias UpdateAlias DeleteAlias ListAliases AddPermission RemovePermission GetPolicy "
        "TagResource UntagResource ListTags "
        "CreateEventSourceMapping GetEventSourceMapping UpdateEventSourceMapping DeleteEventSourceMapping ListEventSourceMappings "
        "PutFunctionEventInvokeConfig GetFunctionEventInvokeConfig UpdateFunctionEventInvokeConfig "
        "DeleteFunctionEventInvokeConfig ListFunctionEventInvokeConfigs "
        "CreateFunctionUrlConfig GetFunctionUrlConfig UpdateFunctionUrlConfig DeleteFunctionUrlConfig ListFunctionUrlConfigs "
        "PublishLayerVersion GetLayerVersion GetLayerVersionByArn DeleteLayerVersion ListLayerVersions ListLayers "
        "AddLayerVersionPermission RemoveLayerVersionPermission GetLayerVersionPolicy "
        "PutProvisionedConcurrencyConfig GetProvisionedConcurrencyConfig DeleteProvisionedConcurrencyConfig "
        "ListProvisionedConcurrencyConfigs PutFunctionRecursionConfig GetFunctionRecursionConfig "
        "PutRuntimeManagementConfig GetRuntimeManagementConfig "
        "CreateCodeSigningConfig GetCodeSigningConfig UpdateCodeSigningConfig DeleteCodeSigningConfig ListCodeSigningConfigs "
        "PutFunctionCodeSigningConfig DeleteFunctionCodeSigningConfig ListFunctionsByCodeSigningConfig GetAccountSettings",
    }},
    "resourcegroupstaggingapi": {
        "title": "the Resource Groups Tagging API", "model": ("resourcegroupstaggingapi", "2017-01-26"),
        "rpcs": "ResourceGroupsTaggingApi", "operations": {"tag": "GetResources GetTagKeys GetTagValues TagResources UntagResources"},
    },
}
# Services that are declared by a table in TABLES: the folder for wire.txt, which is all that they have here, their name, and
# botocore's folder and API version. Their operations are read from the table. A service of SERVICES may have a table, too.
RECORDED = {
    "application-autoscaling": {"title": "Application Auto Scaling", "model": ("application-autoscaling", "2016-02-06")},
    "servicediscovery": {"title": "Cloud Map", "model": ("servicediscovery", "2017-03-14")},
    "autoscaling": {"title": "EC2 Auto Scaling", "model": ("autoscaling", "2011-01-01")},
    "cloudformation": {"title": "CloudFormation", "model": ("cloudformation", "2010-05-15")},
    "cloudwatch": {"title": "CloudWatch", "model": ("cloudwatch", "2010-08-01")},
    "elasticache": {"title": "ElastiCache", "model": ("elasticache", "2015-02-02")},
    "redshift": {"title": "Redshift", "model": ("redshift", "2012-12-01")},
    "events": {"title": "EventBridge", "model": ("events", "2015-10-07")},
    "sqs": {"title": "SQS", "model": ("sqs", "2012-11-05")},
    "sns": {"title": "SNS", "model": ("sns", "2010-03-31")},
    "kinesis": {"title": "Kinesis", "model": ("kinesis", "2013-12-02")},
    "kms": {"title": "KMS", "model": ("kms", "2014-11-01")},
    "ecr": {"title": "ECR", "model": ("ecr", "2015-09-21")},
    "rds": {"title": "RDS", "model": ("rds", "2014-10-31")},
    "dynamodb": {"title": "DynamoDB", "model": ("dynamodb", "2012-08-10")},
    "dynamodbstreams": {"title": "DynamoDB Streams", "model": ("dynamodbstreams", "2012-08-10")},
    "s3": {"title": "S3", "model": ("s3", "2006-03-01")},
    "route53": {"title": "Route 53", "model": ("route53", "2013-04-01")},
    "efs": {"title": "EFS", "model": ("efs", "2015-02-01")},
    "scheduler": {"title": "EventBridge Scheduler", "model": ("scheduler", "2021-06-30")},
    "wafv2": {"title": "WAF", "model": ("wafv2", "2019-07-29")},
    "cloudfront": {"title": "CloudFront", "model": ("cloudfront", "2020-05-31")},
    "apigatewayv2": {"title": "API Gateway's HTTP APIs", "model": ("apigatewayv2", "2018-11-29")},
    "apigateway": {"title": "API Gateway's REST APIs", "model": ("apigateway", "2015-07-09")},
    "stepfunctions": {"title": "Step Functions", "model": ("stepfunctions", "2016-11-23")},
    "codebuild": {"title": "CodeBuild", "model": ("codebuild", "2016-10-06")},
    "codepipeline": {"title": "CodePipeline", "model": ("codepipeline", "2015-07-09")},
    "firehose": {"title": "Firehose", "model": ("firehose", "2015-08-04")},
    "opensearch": {"title": "OpenSearch Service", "model": ("opensearch", "2021-01-01")},
    "ses": {"title": "SES", "model": ("ses", "2010-12-01")},
    "sesv2": {"title": "SES v2", "model": ("sesv2", "2019-09-27")},
    "xray": {"title": "X-Ray", "model": ("xray", "2016-04-12")},
    "codestar-connections": {"title": "CodeStar Connections", "model": ("codestar-connections", "2019-12-01")},
}
# The nouns of ECS whose operations a crate in CRATES implements, with that crate's name.
ECS_PARTS = {"express": "ingress", "gateway": "ingress", "daemon": "daemons"}

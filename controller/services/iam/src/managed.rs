//! AWS's own policies. Any can be attached; those that stacks of ECS look up can be read, too.

use drydock_kit::{Scope, timestamp};
use drydock_model::arn::partition;
use serde_json::{Value, json};

use crate::proto::iam::{Policy, PolicyVersion};
use crate::roles::id;

/// Path and name, with the actions that it allows on all resources. AWS's statements with conditions are left out.
const POLICIES: [(&str, &str); 7] = [
    (
        "/service-role/AmazonECSTaskExecutionRolePolicy",
        "ecr:GetAuthorizationToken ecr:BatchCheckLayerAvailability ecr:GetDownloadUrlForLayer ecr:BatchGetImage \
         logs:CreateLogStream logs:PutLogEvents",
    ),
    (
        "/service-role/AmazonEC2ContainerServiceforEC2Role",
        "ec2:DescribeTags ecs:CreateCluster ecs:DeregisterContainerInstance ecs:DiscoverPollEndpoint ecs:Poll \
         ecs:RegisterContainerInstance ecs:StartTelemetrySession ecs:UpdateContainerInstancesState ecs:Submit* \
         ecr:GetAuthorizationToken ecr:BatchCheckLayerAvailability ecr:GetDownloadUrlForLayer ecr:BatchGetImage \
         logs:CreateLogStream logs:PutLogEvents",
    ),
    ("/service-role/AmazonEC2ContainerServiceEventsRole", "ecs:RunTask"),
    (
        "/AmazonEC2ContainerRegistryReadOnly",
        "ecr:GetAuthorizationToken ecr:BatchCheckLayerAvailability ecr:GetDownloadUrlForLayer ecr:GetRepositoryPolicy \
         ecr:DescribeRepositories ecr:ListImages ecr:DescribeImages ecr:BatchGetImage ecr:GetLifecyclePolicy \
         ecr:GetLifecyclePolicyPreview ecr:ListTagsForResource ecr:DescribeImageScanFindings",
    ),
    (
        "/AmazonSSMManagedInstanceCore",
        "ssm:DescribeAssociation ssm:GetDeployablePatchSnapshotForInstance ssm:GetDocument ssm:DescribeDocument \
         ssm:GetManifest ssm:GetParameter ssm:GetParameters ssm:ListAssociations ssm:ListInstanceAssociations \
         ssm:PutInventory ssm:PutComplianceItems ssm:PutConfigurePackageResult ssm:UpdateAssociationStatus \
         ssm:UpdateInstanceAssociationStatus ssm:UpdateInstanceInformation ssmmessages:CreateControlChannel \
         ssmmessages:CreateDataChannel ssmmessages:OpenControlChannel ssmmessages:OpenDataChannel \
         ec2messages:AcknowledgeMessage ec2messages:DeleteMessage ec2messages:FailMessage ec2messages:GetEndpoint \
         ec2messages:GetMessages ec2messages:SendReply",
    ),
    (
        "/CloudWatchAgentServerPolicy",
        "cloudwatch:PutMetricData ec2:DescribeVolumes ec2:DescribeTags logs:PutLogEvents logs:PutRetentionPolicy \
         logs:DescribeLogStreams logs:DescribeLogGroups logs:CreateLogStream logs:CreateLogGroup xray:PutTraceSegments \
         xray:PutTelemetryRecords xray:GetSamplingRules xray:GetSamplingTargets xray:GetSamplingStatisticSummaries",
    ),
    (
        "/AWSCodeDeployRoleForECS",
        "ecs:DescribeServices ecs:CreateTaskSet ecs:UpdateServicePrimaryTaskSet ecs:DeleteTaskSet \
         elasticloadbalancing:DescribeTargetGroups elasticloadbalancing:DescribeListeners \
         elasticloadbalancing:ModifyListener elasticloadbalancing:DescribeRules elasticloadbalancing:ModifyRule \
         lambda:InvokeFunction cloudwatch:DescribeAlarms sns:Publish s3:GetObject s3:GetObjectVersion",
    ),
];

/// The main actions of other policies that task roles often have. These are evaluated, but are too incomplete to be read.
const ABRIDGED: [(&str, &str); 24] = [
    ("/AdministratorAccess", "*"),
    ("/AmazonDynamoDBFullAccess", "dynamodb:*"),
    ("/AmazonECS_FullAccess", "ecs:*"),
    ("/AmazonEventBridgeFullAccess", "events:* scheduler:*"),
    ("/AmazonS3FullAccess", "s3:*"),
    ("/AmazonS3ReadOnlyAccess", "s3:Get* s3:List* s3:Describe*"),
    ("/AmazonSNSFullAccess", "sns:*"),
    ("/AmazonSQSFullAccess", "sqs:*"),
    ("/AmazonSQSReadOnlyAccess", "sqs:GetQueue* sqs:List*"),
    ("/AmazonSSMFullAccess", "ssm:*"),
    ("/AmazonSSMReadOnlyAccess", "ssm:Describe* ssm:Get* ssm:List*"),
    ("/AWSCloudMapDiscoverInstanceAccess", "servicediscovery:DiscoverInstances*"),
    ("/AWSCloudMapFullAccess", "servicediscovery:*"),
    ("/AWSCloudFormationFullAccess", "cloudformation:*"),
    ("/AWSStepFunctionsFullAccess", "states:*"),
    ("/AWSLambda_FullAccess", "lambda:*"),
    ("/service-role/AWSLambdaBasicExecutionRole", "logs:CreateLogGroup logs:CreateLogStream logs:PutLogEvents"),
    ("/service-role/AWSLambdaRole", "lambda:InvokeFunction"),
    (
        "/service-role/AWSLambdaSQSQueueExecutionRole",
        "sqs:ReceiveMessage sqs:DeleteMessage sqs:GetQueueAttributes logs:CreateLogGroup logs:CreateLogStream logs:PutLogEvents",
    ),
    ("/service-role/AWSLambdaVPCAccessExecutionRole", "logs:CreateLogGroup logs:CreateLogStream logs:PutLogEvents"),
    ("/CloudWatchFullAccess", "cloudwatch:* logs:* sns:*"),
    ("/CloudWatchLogsFullAccess", "logs:*"),
    ("/IAMFullAccess", "iam:*"),
    ("/SecretsManagerReadWrite", "secretsmanager:*"),
];

/// The services to which a policy lets its holder pass any role.
const PASSES_ROLES: [(&str, &str); 6] = [
    ("/service-role/AmazonEC2ContainerServiceEventsRole", "ecs-tasks"),
    ("/AmazonECS_FullAccess", "ecs-tasks"),
    ("/AmazonEventBridgeFullAccess", "events"),
    ("/AmazonEventBridgeFullAccess", "scheduler"),
    ("/AWSCodeDeployRoleForECS", "ecs-tasks"),
    ("/AWSLambda_FullAccess", "lambda"),
];

fn allowing(actions: &str) -> Value {
    let statement = json!({ "Effect": "Allow", "Action": actions.split(' ').collect::<Vec<_>>(), "Resource": "*" });
    json!({ "Version": "2012-10-17", "Statement": [statement] })
}

/// The document of one of AWS's policies, as far as Drydock knows it.
pub(super) fn document(arn: &str) -> Option<Value> {
    let (_, path) = arn.split_once(":iam::aws:policy")?;
    if path == "/PowerUserAccess" {
        let statement =
            json!({ "Effect": "Allow", "NotAction": ["account:*", "iam:*", "organizations:*"], "Resource": "*" });
        return Some(json!({ "Statement": statement }));
    }
    let (_, actions) = POLICIES.iter().chain(&ABRIDGED).find(|(known, _)| *known == path)?;
    let mut document = allowing(actions);
    for (_, service) in PASSES_ROLES.iter().filter(|(known, _)| *known == path) {
        let condition = json!({ "StringEquals": { "iam:PassedToService": format!("{service}.amazonaws.com") } });
        let statement = json!({ "Effect": "Allow", "Action": "iam:PassRole", "Resource": "*", "Condition": condition });
        document["Statement"].as_array_mut()?.push(statement);
    }
    Some(document)
}

pub(super) fn is_aws_s(arn: &str) -> bool {
    arn.starts_with("arn:aws") && arn.contains(":iam::aws:policy/")
}

/// Whether an ARN has the name of a policy that is known here, but another path.
pub(super) fn is_misplaced(arn: &str) -> bool {
    let whole = arn.split_once(":policy").map_or("", |(_, whole)| whole);
    POLICIES.iter().any(|(known, _)| known.rsplit('/').next() == whole.rsplit('/').next() && *known != whole)
}

/// Each with its only version.
pub(super) fn all(scope: &Scope) -> impl Iterator<Item = (Policy, PolicyVersion)> {
    (1_u128..).zip(POLICIES).map(|(number, (whole, actions))| {
        let (path, name) = whole.rsplit_once('/').unwrap_or_default();
        let version = PolicyVersion {
            document: Some(allowing(actions).to_string()),
            version_id: Some("v1".to_owned()),
            is_default_version: Some(true),
            create_date: Some(timestamp(0)),
        };
        let policy = Policy {
            policy_name: Some(name.to_owned()),
            policy_id: Some(id("ANPA", number)),
            arn: Some(format!("arn:{}:iam::aws:policy{whole}", partition(&scope.region))),
            path: Some(format!("{path}/")),
            default_version_id: version.version_id.clone(),
            is_attachable: Some(true),
            create_date: version.create_date,
            update_date: version.create_date,
            ..Policy::default()
        };
        (policy, version)
    })
}

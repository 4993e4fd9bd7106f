//! The exact permissions of some requests.

use drydock_kit::authorization::Permission;
use drydock_world::{World, scope};
use serde_json::json;

use super::permissions;

#[test]
fn requests_need_the_actions_and_resources_that_aws_documents() {
    let cases = [
        ("sqs:SendMessageBatch", json!({ "QueueUrl": "http://host/1/jobs" }), "sqs:SendMessage jobs"),
        ("sqs:ListQueues", json!({ "QueueName": "jobs" }), "sqs:ListQueues *"),
        ("cloudformation:CreateStack", json!({ "StackName": "web" }), "cloudformation:CreateStack stack/web/*"),
        (
            "cloudformation:DeleteStack",
            json!({ "StackName": "arn:aws:cloudformation:eu-west-1:000000000000:stack/web/1" }),
            "cloudformation:DeleteStack stack/web/*",
        ),
        (
            "cloudformation:ExecuteChangeSet",
            json!({ "StackName": "web", "ChangeSetName": "arn:aws:cloudformation:eu-west-1:000000000000:changeSet/c/1" }),
            "cloudformation:ExecuteChangeSet *",
        ),
        ("s3:ListObjectsV2", json!({ "Bucket": "b" }), "s3:ListBucket b"),
        (
            "s3:DeleteObjects",
            json!({ "Bucket": "b", "Delete": { "Objects": [{ "Key": "x" }, { "Key": "y" }] } }),
            "s3:DeleteObject b/x b/y",
        ),
        (
            "ssm:GetParameters",
            json!({ "Names": ["/app/key:3", "plain"] }),
            "ssm:GetParameters parameter/app/key parameter/plain",
        ),
        (
            "logs:PutLogEvents",
            json!({ "logGroupName": "/g", "logStreamName": "s" }),
            "logs:PutLogEvents log-group:/g:log-stream:s",
        ),
        (
            "events:PutEvents",
            json!({ "Entries": [{}, { "EventBusName": "b" }] }),
            "events:PutEvents event-bus/default event-bus/b",
        ),
        ("ecs:ListTasks", json!({ "serviceName": "web" }), "ecs:ListTasks container-instance/default/*"),
        ("ecs:DeleteCluster", json!({ "cluster": "a" }), "ecs:DeleteCluster cluster/a"),
        ("ecs:RunTask", json!({ "taskDefinition": "web" }), "ecs:RunTask task-definition/web:*"),
        ("ecs:RunTask", json!({ "taskDefinition": "web:2" }), "ecs:RunTask task-definition/web:2"),
        ("lambda:Invoke", json!({ "FunctionName": "f", "Qualifier": "1" }), "lambda:InvokeFunction function:f:1"),
        ("s3:HeadObject", json!({ "Bucket": "b", "Key": "k" }), "s3:GetObject b/k"),
        ("s3:UploadPart", json!({ "Bucket": "b", "Key": "k" }), "s3:PutObject b/k"),
        ("s3:ListBuckets", json!({}), "s3:ListAllMyBuckets *"),
        ("sns:CreateTopic", json!({ "Name": "t" }), "sns:CreateTopic t"),
        ("stepfunctions:CreateStateMachine", json!({ "name": "m" }), "states:CreateStateMachine stateMachine:m"),
        ("stepfunctions:CreateActivity", json!({ "name": "a" }), "states:CreateActivity activity:a"),
        ("codebuild:StopBuild", json!({ "id": "app:1" }), "codebuild:StopBuild project/app"),
        ("dynamodb:GetItem", json!({ "TableName": "t" }), "dynamodb:GetItem table/t"),
        ("ecr:PutImage", json!({ "repositoryName": "r" }), "ecr:PutImage repository/r"),
        ("secretsmanager:CreateSecret", json!({ "Name": "s" }), "secretsmanager:CreateSecret secret:s-??????"),
        ("events:PutRule", json!({ "Name": "r", "EventBusName": "b" }), "events:PutRule rule/b/r"),
        ("events:PutTargets", json!({ "Rule": "r" }), "events:PutTargets rule/r"),
        ("events:CreateEventBus", json!({ "Name": "b" }), "events:CreateEventBus event-bus/b"),
        ("scheduler:GetSchedule", json!({ "Name": "s" }), "scheduler:GetSchedule schedule/default/s"),
        ("scheduler:GetScheduleGroup", json!({ "Name": "g" }), "scheduler:GetScheduleGroup schedule-group/g"),
        ("iam:PutRolePolicy", json!({ "RoleName": "r", "PolicyName": "p" }), "iam:PutRolePolicy role/r"),
        ("rds:StopDBInstance", json!({ "DBInstanceIdentifier": "d" }), "rds:StopDBInstance db:d"),
        ("cloudwatch:DeleteAlarms", json!({ "AlarmNames": ["a"] }), "cloudwatch:DeleteAlarms alarm:a"),
        ("cloudwatch:PutMetricData", json!({}), "cloudwatch:PutMetricData *"),
        ("ecs:UpdateService", json!({ "service": "web" }), "ecs:UpdateService service/default/web"),
        (
            "ecs:UpdateTaskSet",
            json!({ "service": "web", "taskSet": "ecs-svc/1" }),
            "ecs:UpdateTaskSet task-set/default/web/ecs-svc/1",
        ),
        ("route53:GetHostedZone", json!({ "Id": "/hostedzone/Z1" }), "route53:GetHostedZone hostedzone/Z1"),
        (
            "servicediscovery:CreateService",
            json!({ "NamespaceId": "ns-1" }),
            "servicediscovery:CreateService service/* namespace/ns-1",
        ),
        (
            "ec2:CreateRoute",
            json!({ "RouteTableId": "rtb-1", "InstanceId": "i-1" }),
            "ec2:CreateRoute route-table/rtb-1",
        ),
        ("ec2:CreateTags", json!({ "Resources": ["", "vpc-1", "snap-1"] }), "ec2:CreateTags vpc/vpc-1 *"),
        ("apigatewayv2:GetStage", json!({ "ApiId": "a", "StageName": "s" }), "apigateway:GetStage /apis/a/stages/s"),
        ("rds:DescribeDBInstances", json!({}), "rds:DescribeDBInstances db:*"),
    ];
    let world = crate::world();
    for (operation, request, expected) in cases {
        let Permission { action, resources, .. } = permissions(&world, operation, &request).remove(0);
        let paths: Vec<&str> = resources.iter().map(|arn| arn.splitn(6, ':').last().unwrap()).collect();
        assert_eq!(format!("{action} {}", paths.join(" ")), expected);
    }
}

#[test]
fn the_version_null_needs_the_action_for_versions() {
    let world = crate::world();
    let action = |world: &World, version: &str| {
        let request = json!({ "Bucket": "files", "Key": "a", "VersionId": version });
        Permission::of(&world.state, &scope(), "s3", "DeleteObject", &request).action
    };
    assert_eq!(action(&world, "abc"), "s3:DeleteObjectVersion");
    assert_eq!(action(&world, "null"), "s3:DeleteObjectVersion");
}

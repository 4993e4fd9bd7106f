"""Runs `task.py` in a task with a role, on the cluster at AWS_ENDPOINT_URL. The arguments are busybox and the folder of the libraries.

There is no registry, so the container borrows the machine's Python through read-only volumes.
"""

import json
import os
import sys
import time
from collections.abc import Callable
from pathlib import Path

import boto3

IMAGE, LIBRARIES = sys.argv[1:]
WAIT_MAX_SECONDS = 240
GROUP = "/ecs/shop"
ACCOUNT = "us-east-1:000000000000"
PERMISSIONS = {
    "s3:GetObject s3:PutObject s3:DeleteObject s3:AbortMultipartUpload s3:ListBucket": "arn:aws:s3:::shop*",
    "sqs:GetQueueUrl sqs:SendMessage sqs:ReceiveMessage sqs:DeleteMessage sqs:GetQueueAttributes": f"arn:aws:sqs:{ACCOUNT}:jobs",
    "dynamodb:GetItem dynamodb:PutItem": f"arn:aws:dynamodb:{ACCOUNT}:table/orders",
    "secretsmanager:GetSecretValue": f"arn:aws:secretsmanager:{ACCOUNT}:secret:shop/*",
    "secretsmanager:BatchGetSecretValue secretsmanager:ListSecrets": "*",
}
# A runtime that prints its event after a prefix, as `console.log` does in AWS's runtime for Node.js.
RUNTIME = r"""api=http://$AWS_LAMBDA_RUNTIME_API/2018-06-01/runtime/invocation
while wget -q -S -O /tmp/event "$api/next" 2>/tmp/head; do
    id=$(sed -n 's/.*aws-request-id: //p' /tmp/head)
    printf 'time\t%s\tINFO\t%s\n' "$id" "$(cat /tmp/event)"
    wget -q -O /dev/null --post-data '{}' "$api/$id/response"
done"""
cloudwatch, dynamodb, ecs, functions, iam, logs, s3, secrets, sqs = (
    boto3.client(service, endpoint_url=os.environ["AWS_ENDPOINT_URL"])
    for service in ("cloudwatch", "dynamodb", "ecs", "lambda", "iam", "logs", "s3", "secretsmanager", "sqs")
)


def wait_for(read: Callable[[], object], expected: object) -> None:
    deadline = time.monotonic() + WAIT_MAX_SECONDS
    while (actual := read()) != expected:
        assert time.monotonic() < deadline, actual
        time.sleep(0.5)


def create_resources() -> str:
    """Returns the role's ARN. The role may not call CloudWatch, which embedded metrics don't need."""
    s3.create_bucket(Bucket="shop")
    sqs.create_queue(QueueName="jobs")
    dynamodb.create_table(
        TableName="orders",
        KeySchema=[{"AttributeName": "id", "KeyType": "HASH"}],
        AttributeDefinitions=[{"AttributeName": "id", "AttributeType": "S"}],
        BillingMode="PAY_PER_REQUEST",
    )
    for name in ["database", "mail"]:
        secrets.create_secret(Name=f"shop/{name}", SecretString=f"key of {name}")
    logs.create_log_group(logGroupName=GROUP)
    cloudwatch.put_metric_alarm(
        AlarmName="orders",
        Namespace="Shop",
        MetricName="Orders",
        Dimensions=[{"Name": "service", "Value": "cart"}],
        Statistic="Maximum",
        Period=10,
        EvaluationPeriods=1,
        ComparisonOperator="GreaterThanThreshold",
        Threshold=6,
        TreatMissingData="ignore",
    )
    trust = {"Effect": "Allow", "Principal": {"Service": "ecs-tasks.amazonaws.com"}, "Action": "sts:AssumeRole"}
    role = iam.create_role(RoleName="shop", AssumeRolePolicyDocument=json.dumps({"Statement": [trust]}))
    statements = [
        {"Effect": "Allow", "Action": actions.split(), "Resource": arn} for actions, arn in PERMISSIONS.items()
    ]
    iam.put_role_policy(RoleName="shop", PolicyName="app", PolicyDocument=json.dumps({"Statement": statements}))
    return str(role["Role"]["Arn"])


def the_task_succeeds_and_raises_the_alarm(role: str) -> None:
    folders = {path: path for path in ["/usr", "/lib", "/lib64", "/etc/ssl"] if Path(path).exists()}
    folders |= {"/libraries": LIBRARIES, "/app": str(Path(__file__).parent)}
    options = {"awslogs-group": GROUP, "awslogs-region": "us-east-1", "awslogs-stream-prefix": "ecs"}
    container = {
        "name": "app",
        "image": IMAGE,
        "memory": 512,
        "command": ["/usr/bin/python3", "-B", "/app/task.py"],
        "environment": [{"name": "PYTHONPATH", "value": "/libraries"}],
        "mountPoints": [
            {"sourceVolume": f"v{at}", "containerPath": path, "readOnly": True} for at, path in enumerate(folders)
        ],
        "logConfiguration": {"logDriver": "awslogs", "options": options},
    }
    volumes = [{"name": f"v{at}", "host": {"sourcePath": source}} for at, source in enumerate(folders.values())]
    ecs.register_task_definition(family="shop", taskRoleArn=role, volumes=volumes, containerDefinitions=[container])
    arns = [ecs.run_task(taskDefinition="shop")["tasks"][0]["taskArn"]]
    wait_for(lambda: ecs.describe_tasks(tasks=arns)["tasks"][0]["lastStatus"], "STOPPED")
    task = ecs.describe_tasks(tasks=arns)["tasks"][0]
    output = "\n".join(event["message"] for event in logs.filter_log_events(logGroupName=GROUP)["events"])
    assert task["containers"][0].get("exitCode") == 0, f"{task['stoppedReason']}\n{output}"
    wait_for(lambda: cloudwatch.describe_alarms()["MetricAlarms"][0]["StateValue"], "ALARM")


def the_output_of_a_function_becomes_a_metric(role: str) -> None:
    configuration = {"EntryPoint": ["sh", "-c"], "Command": [RUNTIME]}
    code = {"PackageType": "Image", "Code": {"ImageUri": IMAGE}, "ImageConfig": configuration}
    functions.create_function(FunctionName="echo", Role=role, Timeout=60, **code)
    functions.get_waiter("function_active_v2").wait(FunctionName="echo")
    now = time.time()
    directive = {"Namespace": "Shop", "Dimensions": [], "Metrics": [{"Name": "Mails"}]}
    record = {"_aws": {"Timestamp": int(now * 1_000), "CloudWatchMetrics": [directive]}, "Mails": 3}
    assert "FunctionError" not in functions.invoke(FunctionName="echo", Payload=json.dumps(record))
    query = {"Namespace": "Shop", "MetricName": "Mails", "StartTime": now - 300, "EndTime": now + 300, "Period": 60}
    wait_for(
        lambda: [point["Sum"] for point in cloudwatch.get_metric_statistics(Statistics=["Sum"], **query)["Datapoints"]],
        [3],
    )


role_arn = create_resources()
the_task_succeeds_and_raises_the_alarm(role_arn)
the_output_of_a_function_becomes_a_metric(role_arn)

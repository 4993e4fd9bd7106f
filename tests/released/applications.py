#!/usr/bin/env python3
"""applications.py fill URL REGION, or dump URL: like clients.py, for the services that act from dccfcb3 on (messages, databases, discovery, scaling, rules,
stacks, functions, APIs, workflows and builds).

`dump` first asks, and then uses what was stored: it receives the messages, publishes, invokes the function, resumes the waiting execution
and updates the stack. So run it only on a copy of the data.

No answer depends on the date. Retention periods and waits count the cluster's own time, which passes only while controllers run, so the
messages are still there after more than 14 days. The times that move when the cluster sets its clock are left out.
"""

import io
import json
import sys
import time
import zipfile
from functools import cache

import boto3
from botocore.config import Config

mode, url = sys.argv[1:3]
# The first region is filled before clients.py, so it is in the snapshot. The second is filled last, so it is only in the log.
REGIONS = ("us-west-2", "us-east-2")
ROLE = "arn:aws:iam::000000000000:role/application"
SCALED = {
    "ServiceNamespace": "ecs",
    "ResourceId": "service/application/worker",
    "ScalableDimension": "ecs:service:DesiredCount",
}
QUEUES = ("jobs", "jobs-dead", "held", "ledger.fifo", "copies", "copies.fifo", "routed", "tokens", "mapped")
TEMPLATE = """
Parameters:
  Timeout: {Type: Number, Default: 40}
  Password: {Type: String, NoEcho: true}
Resources:
  Queue: {Type: AWS::SQS::Queue, Properties: {VisibilityTimeout: !Ref Timeout}}
  Secret: {Type: AWS::SecretsManager::Secret, Properties: {Name: stacked, SecretString: !Sub "${Password} ${Timeout}"}}
  Name: {Type: AWS::SSM::Parameter, Properties: {Name: /stacked/queue, Type: String, Value: !GetAtt Queue.Arn}}
Outputs:
  Queue: {Value: !GetAtt Queue.QueueName, Export: {Name: stacked-queue}}
"""


@cache
def client(service, region):
    config = Config(retries={"max_attempts": 8}, inject_host_prefix=False, s3={"addressing_style": "path"})
    return boto3.client(
        service,
        endpoint_url=url,
        region_name=region,
        aws_access_key_id="any",
        aws_secret_access_key="any",
        config=config,
    )


def aws(service):
    return client(service, region)


def arn(service, name):
    return f"arn:aws:{service}:{region}:000000000000:{name}"


def queue(name):
    return aws("sqs").get_queue_url(QueueName=name)["QueueUrl"]


def until(what, look):
    end = time.monotonic() + 120
    while not (found := look()):
        if time.monotonic() > end:
            sys.exit(f"waited in vain until {what}")
        time.sleep(0.2)
    return found


def stack_is(status):
    until(
        f"the stack is {status}",
        lambda: aws("cloudformation").describe_stacks(StackName="kept")["Stacks"][0]["StackStatus"] == status,
    )


def execution_ends(name):
    until(
        f"{name} ends",
        lambda: (
            aws("stepfunctions").describe_execution(executionArn=arn("states", f"execution:order:{name}"))["status"]
            != "RUNNING"
        ),
    )


def fill():
    trust = {
        "Version": "2012-10-17",
        "Statement": [
            {"Effect": "Allow", "Principal": {"Service": "lambda.amazonaws.com"}, "Action": "sts:AssumeRole"}
        ],
    }
    if region == REGIONS[0]:
        aws("iam").create_role(RoleName="application", AssumeRolePolicyDocument=json.dumps(trust))
    sqs, sns = aws("sqs"), aws("sns")
    for name in QUEUES:
        sqs.create_queue(
            QueueName=name,
            Attributes={
                "MessageRetentionPeriod": "1209600",
                **({"FifoQueue": "true"} if name.endswith(".fifo") else {}),
            },
        )
    sqs.set_queue_attributes(
        QueueUrl=queue("jobs"),
        Attributes={
            "RedrivePolicy": json.dumps({"deadLetterTargetArn": arn("sqs", "jobs-dead"), "maxReceiveCount": 1})
        },
    )
    sqs.send_message(QueueUrl=queue("jobs"), MessageBody="nobody could handle this")
    for _ in range(2):
        sqs.receive_message(QueueUrl=queue("jobs"), VisibilityTimeout=0)
    attributes = {
        "kind": {"DataType": "String", "StringValue": "book"},
        "price": {"DataType": "Number", "StringValue": "12.5"},
        "raw": {"DataType": "Binary", "BinaryValue": b"\x00\xff"},
    }
    for body in ("first", "zwölf €", "long " * 400):
        sqs.send_message(QueueUrl=queue("jobs"), MessageBody=body, MessageAttributes=attributes)
    sqs.send_message(QueueUrl=queue("held"), MessageBody="in flight")
    sqs.receive_message(QueueUrl=queue("held"), VisibilityTimeout=43200)
    for number in range(4):
        sqs.send_message(
            QueueUrl=queue("ledger.fifo"),
            MessageBody=f"entry {number}",
            MessageGroupId="ab"[number % 2],
            MessageDeduplicationId=str(number),
        )
    topic = sns.create_topic(Name="sales", Tags=[{"Key": "k", "Value": "v"}])["TopicArn"]
    sns.subscribe(
        TopicArn=topic,
        Protocol="sqs",
        Endpoint=arn("sqs", "copies"),
        Attributes={"RawMessageDelivery": "true", "FilterPolicy": '{"kind":["book"]}'},
    )
    sns.publish(TopicArn=topic, Message="one book", MessageAttributes=attributes)
    ordered = sns.create_topic(
        Name="sales.fifo", Attributes={"FifoTopic": "true", "ContentBasedDeduplication": "true"}
    )["TopicArn"]
    sns.subscribe(TopicArn=ordered, Protocol="sqs", Endpoint=arn("sqs", "copies.fifo"))
    sns.publish(TopicArn=ordered, Message="in order", MessageGroupId="a")

    rds, caches = aws("rds"), aws("elasticache")
    rds.create_db_parameter_group(
        DBParameterGroupName="tuned", DBParameterGroupFamily="postgres16", Description="tuned"
    )
    rds.modify_db_parameter_group(
        DBParameterGroupName="tuned",
        Parameters=[{"ParameterName": "work_mem", "ParameterValue": "8192", "ApplyMethod": "immediate"}],
    )
    rds.create_db_instance(
        DBInstanceIdentifier="orders",
        Engine="postgres",
        EngineVersion="16.4",
        DBInstanceClass="db.t4g.micro",
        AllocatedStorage=20,
        MasterUsername="app",
        ManageMasterUserPassword=True,
        DBParameterGroupName="tuned",
    )
    rds.create_db_cluster(
        DBClusterIdentifier="reports",
        Engine="aurora-postgresql",
        MasterUsername="app",
        MasterUserPassword="correct horse",
    )
    caches.create_replication_group(
        ReplicationGroupId="sessions",
        ReplicationGroupDescription="sessions",
        Engine="valkey",
        CacheNodeType="cache.t4g.micro",
    )
    until(
        "the database is available",
        lambda: (
            rds.describe_db_instances(DBInstanceIdentifier="orders")["DBInstances"][0]["DBInstanceStatus"]
            == "available"
        ),
    )
    rds.create_db_snapshot(DBInstanceIdentifier="orders", DBSnapshotIdentifier="before")
    until("the snapshot is available", lambda: rds.describe_db_snapshots()["DBSnapshots"][0]["Status"] == "available")

    cloud_map = aws("servicediscovery")
    namespace = cloud_map.get_operation(OperationId=cloud_map.create_http_namespace(Name="application")["OperationId"])[
        "Operation"
    ]["Targets"]["NAMESPACE"]
    named = cloud_map.create_service(Name="legacy", NamespaceId=namespace)["Service"]["Id"]
    cloud_map.register_instance(
        ServiceId=named, InstanceId="one", Attributes={"AWS_INSTANCE_IPV4": "192.0.2.7", "stage": "prod"}
    )

    ecs, scaling, watch = aws("ecs"), aws("application-autoscaling"), aws("cloudwatch")
    ecs.create_cluster(clusterName="application", serviceConnectDefaults={"namespace": "application"})
    ecs.register_task_definition(
        family="worker", containerDefinitions=[{"name": "work", "image": "busybox:1", "memory": 16}]
    )
    ecs.create_service(cluster="application", serviceName="worker", taskDefinition="worker", desiredCount=0)
    scaling.register_scalable_target(MinCapacity=0, MaxCapacity=5, **SCALED)
    policy = scaling.put_scaling_policy(
        PolicyName="steps",
        PolicyType="StepScaling",
        **SCALED,
        StepScalingPolicyConfiguration={
            "AdjustmentType": "ExactCapacity",
            "StepAdjustments": [{"MetricIntervalLowerBound": 0, "ScalingAdjustment": 2}],
        },
    )["PolicyARN"]
    alarm = {
        "Namespace": "Shop",
        "MetricName": "Backlog",
        "Statistic": "Sum",
        "Period": 60,
        "EvaluationPeriods": 1,
        "Threshold": 5,
        "ComparisonOperator": "GreaterThanThreshold",
        "TreatMissingData": "ignore",
    }
    watch.put_metric_alarm(AlarmName="backlog", AlarmActions=[policy], **alarm)
    watch.put_metric_alarm(AlarmName="ringing", **alarm)
    watch.set_alarm_state(AlarmName="ringing", StateValue="ALARM", StateReason="by hand")

    events = aws("events")
    events.create_event_bus(Name="shop")
    events.put_rule(
        Name="large", EventBusName="shop", EventPattern='{"source":["shop"],"detail":{"total":[{"numeric":[">",100]}]}}'
    )
    events.put_targets(
        Rule="large",
        EventBusName="shop",
        Targets=[
            {
                "Id": "queue",
                "Arn": arn("sqs", "routed"),
                "InputTransformer": {
                    "InputPathsMap": {"total": "$.detail.total"},
                    "InputTemplate": '{"large":<total>}',
                },
            }
        ],
    )
    aws("scheduler").create_schedule_group(Name="shop")
    aws("scheduler").create_schedule(
        Name="distant",
        GroupName="shop",
        ScheduleExpression="at(2190-01-01T00:00:00)",
        FlexibleTimeWindow={"Mode": "OFF"},
        Target={"Arn": arn("sqs", "routed"), "RoleArn": ROLE, "Input": "{}"},
    )

    stacks = aws("cloudformation")
    stacks.create_stack(
        StackName="kept",
        TemplateBody=TEMPLATE,
        Parameters=[{"ParameterKey": "Password", "ParameterValue": "correct horse"}],
        Tags=[{"Key": "k", "Value": "v"}],
    )
    stack_is("CREATE_COMPLETE")
    stacks.create_change_set(
        StackName="kept",
        ChangeSetName="longer",
        UsePreviousTemplate=True,
        Parameters=[
            {"ParameterKey": "Password", "UsePreviousValue": True},
            {"ParameterKey": "Timeout", "ParameterValue": "50"},
        ],
    )

    functions, code = aws("lambda"), io.BytesIO()
    with zipfile.ZipFile(code, "w") as archive:
        archive.writestr(zipfile.ZipInfo("app.py"), "def handle(event, context):\n    return event\n")
    function = functions.create_function(
        FunctionName="echo",
        Runtime="python3.13",
        Handler="app.handle",
        Role=ROLE,
        Code={"ZipFile": code.getvalue()},
        Environment={"Variables": {"TOKEN": "battery staple"}},
    )["FunctionArn"]
    functions.create_alias(
        FunctionName="echo", Name="live", FunctionVersion=functions.publish_version(FunctionName="echo")["Version"]
    )
    functions.put_function_event_invoke_config(FunctionName="echo", MaximumRetryAttempts=1)
    functions.create_event_source_mapping(FunctionName="echo", EventSourceArn=arn("sqs", "mapped"), BatchSize=3)
    functions.create_function_url_config(FunctionName="echo", AuthType="NONE")
    aws("apigatewayv2").create_api(Name="echo", ProtocolType="HTTP", Target=function)
    rest = aws("apigateway")
    api = rest.create_rest_api(name="echo")["id"]
    method = {"restApiId": api, "resourceId": rest.get_resources(restApiId=api)["items"][0]["id"], "httpMethod": "GET"}
    rest.put_method(authorizationType="NONE", apiKeyRequired=True, **method)
    rest.put_integration(
        type="AWS_PROXY",
        integrationHttpMethod="POST",
        uri=f"arn:aws:apigateway:{region}:lambda:path/2015-03-31/functions/{function}/invocations",
        **method,
    )
    rest.create_deployment(restApiId=api, stageName="prod")
    plan = rest.create_usage_plan(name="basic", apiStages=[{"apiId": api, "stage": "prod"}])["id"]
    rest.create_usage_plan_key(
        usagePlanId=plan,
        keyType="API_KEY",
        keyId=rest.create_api_key(name="partner", enabled=True, value="a-made-up-key-for-a-partner")["id"],
    )

    workflows = aws("stepfunctions")
    machine = workflows.create_state_machine(
        name="order",
        roleArn=ROLE,
        definition=json.dumps(
            {
                "StartAt": "Each",
                "States": {
                    "Each": {
                        "Type": "Map",
                        "ItemsPath": "$.items",
                        "ResultPath": "$.items",
                        "Assign": {"shop": "books"},
                        "Next": "Large?",
                        "ItemProcessor": {
                            "StartAt": "Add",
                            "States": {
                                "Add": {"Type": "Pass", "Parameters": {"price.$": "States.MathAdd($, 1)"}, "End": True}
                            },
                        },
                    },
                    "Large?": {
                        "Type": "Choice",
                        "Choices": [{"Variable": "$.large", "BooleanEquals": True, "Next": "Approve"}],
                        "Default": "Done",
                    },
                    "Approve": {
                        "Type": "Task",
                        "Resource": "arn:aws:states:::sqs:sendMessage.waitForTaskToken",
                        "ResultPath": "$.approval",
                        "Next": "Done",
                        "Parameters": {"QueueUrl": queue("tokens"), "MessageBody": {"token.$": "$$.Task.Token"}},
                    },
                    "Done": {"Type": "Pass", "Parameters": {"order.$": "$", "shop.$": "$shop"}, "End": True},
                },
            }
        ),
    )["stateMachineArn"]
    workflows.create_activity(name="pack")
    for name in ("finished", "waiting"):
        workflows.start_execution(
            stateMachineArn=machine,
            name=name,
            input=json.dumps({"items": [1, 2], "large": name == "waiting", "note": "n" * 100}),
        )
    execution_ends("finished")

    builds = aws("codebuild")
    builds.create_project(
        name="hello",
        serviceRole=ROLE,
        artifacts={"type": "NO_ARTIFACTS"},
        source={"type": "NO_SOURCE", "buildspec": "version: 0.2\nphases: {build: {commands: [echo hello]}}"},
        environment={
            "type": "LINUX_CONTAINER",
            "computeType": "BUILD_GENERAL1_SMALL",
            "image": "busybox:1",
            "environmentVariables": [{"name": "STAGE", "value": "prod"}],
        },
    )
    build = builds.start_build(projectName="hello")["build"]["id"]
    until("the build ends", lambda: builds.batch_get_builds(ids=[build])["builds"][0]["buildComplete"])
    sqs.send_message(QueueUrl=queue("held"), MessageBody="delayed", DelaySeconds=900)


# What changes by itself, or with each request.
MOVING = {
    "ResponseMetadata",
    "ReceiptHandle",
    "ApproximateFirstReceiveTimestamp",
    "DBInstanceStatus",
    "LastProcessingResult",
}


def clean(value, more=()):
    if isinstance(value, dict):
        return {k: clean(v, more) for k, v in sorted(value.items()) if k not in MOVING and k not in more}
    if isinstance(value, list):
        return [clean(v, more) for v in value]
    if hasattr(value, "timestamp"):  # As a number, a time is the same in every time zone.
        return round(value.timestamp(), 3)
    return value if isinstance(value, (str, int, float, bool, type(None))) else str(value)


def receive(name, wait=0):
    """Takes all visible messages out of a queue."""
    found, ask = (
        [],
        {
            "QueueUrl": queue(name),
            "MaxNumberOfMessages": 10,
            "AttributeNames": ["All"],
            "MessageAttributeNames": ["All"],
        },
    )
    while batch := aws("sqs").receive_message(WaitTimeSeconds=0 if found else wait, **ask).get("Messages"):
        found += batch
        for message in batch:
            aws("sqs").delete_message(QueueUrl=ask["QueueUrl"], ReceiptHandle=message["ReceiptHandle"])
    # Only the order within a group is promised.
    return sorted(found, key=lambda message: message["Attributes"].get("MessageGroupId", message["Body"]))


def dump():
    out = {}

    def ask(service, operation, without=(), **arguments):
        answer = getattr(aws(service), operation)(**arguments)
        out.setdefault(f"{service} {operation}", []).append(clean(answer, without))
        return answer

    for name in QUEUES:
        ask("sqs", "get_queue_attributes", QueueUrl=queue(name), AttributeNames=["All"])
    for subscription in ask("sns", "list_subscriptions")["Subscriptions"]:
        ask("sns", "get_subscription_attributes", SubscriptionArn=subscription["SubscriptionArn"])
        ask("sns", "get_topic_attributes", TopicArn=subscription["TopicArn"])
    database = ask("rds", "describe_db_instances", without=["ParameterApplyStatus"])["DBInstances"][0]
    ask("secretsmanager", "get_secret_value", SecretId=database["MasterUserSecret"]["SecretArn"])
    ask("rds", "describe_db_clusters", without=["Status"])
    ask("rds", "describe_db_snapshots", DBSnapshotIdentifier="before")  # Daily snapshots come and go.
    ask("rds", "describe_db_parameters", DBParameterGroupName="tuned", Source="user")
    ask("elasticache", "describe_replication_groups", without=["Status"])
    ask("servicediscovery", "list_services")
    ask(
        "servicediscovery",
        "discover_instances",
        without=["InstancesRevision"],
        NamespaceName="application",
        ServiceName="legacy",
    )
    out["default namespace"] = aws("ecs").describe_clusters(clusters=["application"])["clusters"][0][
        "serviceConnectDefaults"
    ]
    ask("application-autoscaling", "describe_scalable_targets", ServiceNamespace="ecs")
    ask("application-autoscaling", "describe_scaling_policies", ServiceNamespace="ecs")
    ask("cloudwatch", "describe_alarms")
    ask("cloudwatch", "describe_alarm_history", AlarmName="ringing")
    ask("events", "describe_rule", Name="large", EventBusName="shop")
    ask("events", "list_targets_by_rule", Rule="large", EventBusName="shop")
    ask("scheduler", "get_schedule", Name="distant", GroupName="shop")
    for operation in ("describe_stacks", "describe_stack_resources", "describe_stack_events", "get_template"):
        ask("cloudformation", operation, StackName="kept")
    ask("cloudformation", "describe_change_set", StackName="kept", ChangeSetName="longer")
    ask("cloudformation", "list_exports")
    for operation in (
        "list_versions_by_function",
        "list_aliases",
        "list_event_source_mappings",
        "get_function_event_invoke_config",
        "get_function_url_config",
    ):
        ask("lambda", operation, FunctionName="echo")
    http = ask("apigatewayv2", "get_apis")["Items"][0]
    for operation in ("get_routes", "get_integrations", "get_stages"):
        ask("apigatewayv2", operation, ApiId=http["ApiId"])
    rest = ask("apigateway", "get_rest_apis")["items"][0]["id"]
    ask(
        "apigateway",
        "get_method",
        restApiId=rest,
        resourceId=ask("apigateway", "get_resources", restApiId=rest)["items"][0]["id"],
        httpMethod="GET",
    )
    ask("apigateway", "get_stages", restApiId=rest)
    ask("apigateway", "get_usage_plan_keys", usagePlanId=ask("apigateway", "get_usage_plans")["items"][0]["id"])
    ask("stepfunctions", "describe_state_machine", stateMachineArn=arn("states", "stateMachine:order"))
    ask("stepfunctions", "list_activities")
    for name in ("finished", "waiting"):
        ask(
            "stepfunctions",
            "describe_execution",
            without=["startDate"] if name == "waiting" else [],
            executionArn=arn("states", f"execution:order:{name}"),
        )
        ask(
            "stepfunctions",
            "get_execution_history",
            without=["timestamp"],
            executionArn=arn("states", f"execution:order:{name}"),
        )
    ask("codebuild", "batch_get_projects", names=["hello"])
    ask("codebuild", "batch_get_builds", ids=ask("codebuild", "list_builds")["ids"])

    # From here on, the data changes.
    messages = out["messages"] = {name: receive(name) for name in QUEUES}
    for kind in ("pen", "book"):
        aws("sns").publish(
            TopicArn=arn("sns", "sales"),
            Message=f"another {kind}",
            MessageAttributes={"kind": {"DataType": "String", "StringValue": kind}},
        )
    aws("events").put_events(
        Entries=[
            {"EventBusName": "shop", "Source": "shop", "DetailType": "order", "Detail": json.dumps({"total": total})}
            for total in (7, 700)
        ]
    )
    out["delivered"] = {name: [message["Body"] for message in receive(name, 20)] for name in ("copies", "routed")}
    for message in messages["tokens"]:
        aws("stepfunctions").send_task_success(taskToken=json.loads(message["Body"])["token"], output='"granted"')
        execution_ends("waiting")
    out["resumed"] = json.loads(
        aws("stepfunctions")
        .describe_execution(executionArn=arn("states", "execution:order:waiting"))
        .get("output", "null")
    )
    aws("cloudformation").execute_change_set(StackName="kept", ChangeSetName="longer")
    stack_is("UPDATE_COMPLETE")
    out["updated secret"] = aws("secretsmanager").get_secret_value(SecretId="stacked")["SecretString"]
    until(
        "the database is available",
        lambda: aws("rds").describe_db_instances()["DBInstances"][0]["DBInstanceStatus"] == "available",
    )
    out["invoked"] = json.load(aws("lambda").invoke(FunctionName="echo:live", Payload=b'{"a":1}')["Payload"])
    return clean(out)


if mode == "fill":
    region = sys.argv[3]
    fill()
else:
    answers = {}
    for region in REGIONS:
        answers[region] = dump()
    print(json.dumps(answers, indent=1, sort_keys=True))

#!/usr/bin/env python3
"""stores.py fill URL REGION, or dump URL: like applications.py, for the data that 2459d48 was the first to store (items, streams, keys,
object versions, pipelines, log filters, daemons, Express services and Managed Instances).

`dump` first asks, and then uses what was stored: it decrypts, verifies, writes an item and a record, removes a delete marker and approves the
waiting pipeline. So run it only on a copy of the data. The records of streams expire even while the cluster is down, so they are
answered as `expired` if the cluster's clock is a day past the data. No other answer depends on the date.
"""

import base64
import io
import json
import sys
import time
import zipfile
from functools import cache

import boto3
from botocore.config import Config
from botocore.exceptions import ClientError

mode, url = sys.argv[1:3]
# The first region is filled before clients.py, so it is in the snapshot. The second is filled last, so it is only in the log.
REGIONS = ("eu-north-1", "eu-central-1")
ROLE = "arn:aws:iam::000000000000:role/stores"
DISTANT = 6_942_585_600  # The year 2190.
CONTEXT = {"tenant": "a"}
TEXT = b"correct horse"
KEYS = {
    "data": ("SYMMETRIC_DEFAULT", "ENCRYPT_DECRYPT"),
    "rsa": ("RSA_2048", "ENCRYPT_DECRYPT"),
    "curve": ("ECC_NIST_P256", "SIGN_VERIFY"),
    "mac": ("HMAC_256", "GENERATE_VERIFY_MAC"),
    "doomed": ("SYMMETRIC_DEFAULT", "ENCRYPT_DECRYPT"),
}
RSA = {"KeyId": "alias/rsa", "EncryptionAlgorithm": "RSAES_OAEP_SHA_256"}
SIGNED = {"KeyId": "alias/curve", "Message": TEXT, "SigningAlgorithm": "ECDSA_SHA_256"}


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


def until(what, look):
    end = time.monotonic() + 120
    while not (found := look()):
        if time.monotonic() > end:
            sys.exit(f"waited in vain until {what}")
        time.sleep(0.2)
    return found


def order(number):
    return {"customer": {"S": "ann"}, "id": {"N": str(number)}}


def approval_token():
    def look():
        review = (
            aws("codepipeline")
            .get_pipeline_state(name="release")["stageStates"][1]["actionStates"][0]
            .get("latestExecution", {})
        )
        return review.get("status") == "InProgress" and review.get("token")

    return until("the pipeline waits for an approval", look)


def approve():
    pipelines = aws("codepipeline")
    pipelines.put_approval_result(
        pipelineName="release",
        stageName="Deploy",
        actionName="Review",
        token=approval_token(),
        result={"summary": "fine", "status": "Approved"},
    )
    until(
        "the pipeline succeeds",
        lambda: all(
            e["status"] == "Succeeded"
            for e in pipelines.list_pipeline_executions(pipelineName="release")["pipelineExecutionSummaries"]
        ),
    )


def fill():
    if region == REGIONS[0]:
        services = [
            f"{name}.amazonaws.com"
            for name in ("ecs", "ecs-tasks", "ec2", "codepipeline", "cloudformation", "firehose", "logs")
        ]
        trust = {
            "Version": "2012-10-17",
            "Statement": [{"Effect": "Allow", "Principal": {"Service": services}, "Action": "sts:AssumeRole"}],
        }
        aws("iam").create_role(RoleName="stores", AssumeRolePolicyDocument=json.dumps(trust))
        aws("iam").attach_role_policy(RoleName="stores", PolicyArn="arn:aws:iam::aws:policy/AdministratorAccess")
        aws("iam").create_instance_profile(InstanceProfileName="stores")
        aws("iam").add_role_to_instance_profile(InstanceProfileName="stores", RoleName="stores")

    kinesis = aws("kinesis")
    for name in ("clicks", "changes"):
        kinesis.create_stream(StreamName=name, ShardCount=1)
    kinesis.increase_stream_retention_period(StreamName="clicks", RetentionPeriodHours=8760)
    kinesis.put_record(StreamName="clicks", PartitionKey="ann", Data=b"before the split \x00\xff")
    kinesis.split_shard(StreamName="clicks", ShardToSplit="shardId-000000000000", NewStartingHashKey=str(2**127))
    kinesis.put_records(
        StreamName="clicks", Records=[{"PartitionKey": key, "Data": key.encode()} for key in ("a", "b", "c", "zwölf")]
    )
    kinesis.register_stream_consumer(StreamARN=arn("kinesis", "stream/clicks"), ConsumerName="reports")

    tables = aws("dynamodb")

    def keys(*names):
        return [{"AttributeName": name, "KeyType": kind} for name, kind in zip(names, ("HASH", "RANGE"), strict=False)]

    tables.create_table(
        TableName="orders",
        BillingMode="PAY_PER_REQUEST",
        KeySchema=keys("customer", "id"),
        AttributeDefinitions=[
            {"AttributeName": name, "AttributeType": kind}
            for name, kind in {"customer": "S", "id": "N", "phase": "S", "code": "B"}.items()
        ],
        GlobalSecondaryIndexes=[
            {
                "IndexName": "by-phase",
                "KeySchema": keys("phase", "id"),
                "Projection": {"ProjectionType": "INCLUDE", "NonKeyAttributes": ["price"]},
            }
        ],
        LocalSecondaryIndexes=[
            {
                "IndexName": "by-code",
                "KeySchema": keys("customer", "code"),
                "Projection": {"ProjectionType": "KEYS_ONLY"},
            }
        ],
        StreamSpecification={"StreamEnabled": True, "StreamViewType": "NEW_AND_OLD_IMAGES"},
    )
    tables.update_time_to_live(
        TableName="orders", TimeToLiveSpecification={"Enabled": True, "AttributeName": "expires"}
    )
    for at, number in enumerate(("-5", "0.25", "2", "10", "9" * 38)):
        tables.put_item(
            TableName="orders",
            Item={
                **order(number),
                "phase": {"S": ("open", "paid")[at % 2]},
                "code": {"B": bytes([255 - 60 * at])},
                "price": {"N": "12.5"},
            },
        )
    tables.put_item(
        TableName="orders",
        Item={
            **order(1),
            "text": {"S": "zwölf €"},
            "empty": {"S": ""},
            "nothing": {"NULL": True},
            "gift": {"BOOL": False},
            "expires": {"N": str(DISTANT)},
            "nested": {"M": {"list": {"L": [{"N": "1"}, {"M": {}}, {"B": b"\x00"}]}}},
            "words": {"SS": ["a", "b"]},
            "numbers": {"NS": ["1", "2.5"]},
            "bytes": {"BS": [b"\x00", b"\x01"]},
        },
    )
    tables.enable_kinesis_streaming_destination(TableName="orders", StreamArn=arn("kinesis", "stream/changes"))
    tables.transact_write_items(
        TransactItems=[
            {"Delete": {"TableName": "orders", "Key": order(10)}},
            {
                "Update": {
                    "TableName": "orders",
                    "Key": order(2),
                    "UpdateExpression": "ADD price :n",
                    "ExpressionAttributeValues": {":n": {"N": "1"}},
                }
            },
        ]
    )

    kms, ids = aws("kms"), {}
    for name, (spec, usage) in KEYS.items():
        ids[name] = kms.create_key(KeySpec=spec, KeyUsage=usage, Description=name)["KeyMetadata"]["KeyId"]
        kms.create_alias(AliasName=f"alias/{name}", TargetKeyId=ids[name])

    def encrypt(name):
        return kms.encrypt(KeyId=ids[name], Plaintext=TEXT, EncryptionContext=CONTEXT)["CiphertextBlob"]

    made = {"first": encrypt("data"), "doomed": encrypt("doomed")}
    kms.rotate_key_on_demand(KeyId=ids["data"])
    until("the key is rotated", lambda: kms.list_key_rotations(KeyId=ids["data"])["Rotations"])
    made |= {
        "rotated": encrypt("data"),
        "data key": kms.generate_data_key(KeyId="alias/data", KeySpec="AES_256", EncryptionContext=CONTEXT)[
            "CiphertextBlob"
        ],
        "rsa": kms.encrypt(Plaintext=TEXT, **RSA)["CiphertextBlob"],
        "signature": kms.sign(**SIGNED)["Signature"],
    }
    kms.generate_mac(KeyId="alias/mac", Message=TEXT, MacAlgorithm="HMAC_SHA_256")
    kms.create_grant(KeyId=ids["data"], GranteePrincipal=ROLE, Operations=["Decrypt"], Name="readers")
    kms.schedule_key_deletion(KeyId=ids["doomed"], PendingWindowInDays=30)
    aws("ssm").put_parameter(Name="/ciphertexts", Type="String", Value=json.dumps(clean(made)))

    s3, bucket, releases = aws("s3"), f"ledger-{region}", f"releases-{region}"
    for name in (bucket, releases):
        s3.create_bucket(Bucket=name, CreateBucketConfiguration={"LocationConstraint": region})
    s3.put_object(Bucket=bucket, Key="total", Body=b"before versioning")
    for name in (bucket, releases):
        s3.put_bucket_versioning(Bucket=name, VersioningConfiguration={"Status": "Enabled"})
    for body in ("first", "second"):
        s3.put_object(
            Bucket=bucket,
            Key="total",
            Body=f"{body} in {region}".encode(),
            Metadata={"which": body},
            Tagging=f"which={body}",
        )
    s3.delete_object(Bucket=bucket, Key="total")
    s3.put_object_lock_configuration(Bucket=bucket, ObjectLockConfiguration={"ObjectLockEnabled": "Enabled"})
    s3.put_object(Bucket=bucket, Key="held", Body=b"evidence", ObjectLockLegalHoldStatus="ON")
    uploads = aws("sqs").create_queue(
        QueueName="uploads",
        Attributes={
            "Policy": json.dumps(
                {
                    "Version": "2012-10-17",
                    "Statement": [
                        {
                            "Effect": "Allow",
                            "Principal": {"Service": "s3.amazonaws.com"},
                            "Action": "sqs:SendMessage",
                            "Resource": arn("sqs", "uploads"),
                        }
                    ],
                }
            )
        },
    )["QueueUrl"]
    s3.put_bucket_notification_configuration(
        Bucket=bucket,
        NotificationConfiguration={
            "QueueConfigurations": [{"Id": "new", "QueueArn": arn("sqs", "uploads"), "Events": ["s3:ObjectCreated:*"]}]
        },
    )
    aws("sqs").delete_message(
        QueueUrl=uploads,
        ReceiptHandle=aws("sqs").receive_message(QueueUrl=uploads, WaitTimeSeconds=20)["Messages"][0]["ReceiptHandle"],
    )

    def release(value):
        packed = io.BytesIO()
        with zipfile.ZipFile(packed, "w") as archive:
            archive.writestr(
                zipfile.ZipInfo("stack.json"),
                json.dumps(
                    {
                        "Resources": {
                            "Name": {
                                "Type": "AWS::SSM::Parameter",
                                "Properties": {"Name": "/released", "Type": "String", "Value": value},
                            }
                        }
                    }
                ),
            )
        s3.put_object(Bucket=releases, Key="release.zip", Body=packed.getvalue())

    def action(name, category, provider, **rest):
        return {
            "name": name,
            "actionTypeId": {"category": category, "owner": "AWS", "provider": provider, "version": "1"},
            **rest,
        }

    release("first")
    aws("codepipeline").create_pipeline(
        pipeline={
            "name": "release",
            "roleArn": ROLE,
            "artifactStore": {"type": "S3", "location": releases},
            "stages": [
                {
                    "name": "Source",
                    "actions": [
                        action(
                            "Get",
                            "Source",
                            "S3",
                            configuration={"S3Bucket": releases, "S3ObjectKey": "release.zip"},
                            outputArtifacts=[{"name": "zip"}],
                        )
                    ],
                },
                {
                    "name": "Deploy",
                    "actions": [
                        action("Review", "Approval", "Manual"),
                        action(
                            "Apply",
                            "Deploy",
                            "CloudFormation",
                            runOrder=2,
                            inputArtifacts=[{"name": "zip"}],
                            configuration={
                                "ActionMode": "CREATE_UPDATE",
                                "StackName": "released",
                                "TemplatePath": "zip::stack.json",
                                "RoleArn": ROLE,
                            },
                        ),
                    ],
                },
            ],
        }
    )
    approve()
    release("second")
    approval_token()

    logs = aws("logs")
    aws("firehose").create_delivery_stream(
        DeliveryStreamName="archive",
        ExtendedS3DestinationConfiguration={
            "RoleARN": ROLE,
            "BucketARN": f"arn:aws:s3:::{releases}",
            "Prefix": "archive/",
        },
    )
    logs.create_log_group(logGroupName="/filtered")
    logs.put_metric_filter(
        logGroupName="/filtered",
        filterName="errors",
        filterPattern="ERROR",
        metricTransformations=[{"metricName": "Errors", "metricNamespace": "Shop", "metricValue": "1"}],
    )
    logs.put_subscription_filter(
        logGroupName="/filtered",
        filterName="all",
        filterPattern="",
        destinationArn=arn("firehose", "deliverystream/archive"),
        roleArn=ROLE,
    )

    ecs = aws("ecs")
    cluster = ecs.create_cluster(clusterName="stores")["cluster"]["clusterArn"]
    subnets = sorted(subnet["SubnetId"] for subnet in aws("ec2").describe_subnets()["Subnets"])[:2]
    network = {
        "subnets": subnets,
        "securityGroups": [aws("ec2").describe_security_groups()["SecurityGroups"][0]["GroupId"]],
    }
    provider = ecs.create_capacity_provider(
        name="managed",
        cluster="stores",
        managedInstancesProvider={
            "infrastructureRoleArn": ROLE,
            "instanceLaunchTemplate": {
                "ec2InstanceProfileArn": ROLE.replace("role/", "instance-profile/"),
                "networkConfiguration": network,
                "instanceRequirements": {"vCpuCount": {"min": 2, "max": 8}, "memoryMiB": {"min": 2048}},
            },
        },
    )["capacityProvider"]["capacityProviderArn"]
    monitor = ecs.register_daemon_task_definition(
        family="monitor", containerDefinitions=[{"name": "agent", "image": "busybox:1", "memory": 64}]
    )["daemonTaskDefinitionArn"]
    ecs.create_daemon(
        daemonName="monitor", clusterArn=cluster, daemonTaskDefinitionArn=monitor, capacityProviderArns=[provider]
    )
    ecs.register_task_definition(
        family="report",
        requiresCompatibilities=["MANAGED_INSTANCES"],
        networkMode="awsvpc",
        cpu="256",
        memory="512",
        volumes=[{"name": "scratch", "configuredAtLaunch": True}],
        containerDefinitions=[
            {
                "name": "app",
                "image": "busybox:1",
                "mountPoints": [{"sourceVolume": "scratch", "containerPath": "/scratch"}],
            }
        ],
    )
    ecs.create_service(
        cluster="stores",
        serviceName="report",
        taskDefinition="report",
        desiredCount=1,
        capacityProviderStrategy=[{"capacityProvider": "managed", "weight": 1}],
        networkConfiguration={"awsvpcConfiguration": network},
        volumeConfigurations=[{"name": "scratch", "managedEBSVolume": {"roleArn": ROLE, "sizeInGiB": 1}}],
    )
    ecs.create_express_gateway_service(
        cluster="stores",
        serviceName="hello",
        executionRoleArn=ROLE,
        infrastructureRoleArn=ROLE,
        tags=[{"key": "k", "value": "v"}],
        primaryContainer={"image": "nginx:1.27", "environment": [{"name": "STAGE", "value": "prod"}]},
        scalingTarget={"minTaskCount": 1, "maxTaskCount": 3},
    )
    until("the tasks run", lambda: len(running_groups()) == 3)


def running_groups():
    tasks = aws("ecs").list_tasks(cluster="stores")["taskArns"]
    return (
        sorted(
            {
                task["group"]
                for task in aws("ecs").describe_tasks(cluster="stores", tasks=tasks)["tasks"]
                if task["lastStatus"] == "RUNNING"
            }
        )
        if tasks
        else []
    )


def clean(value, without=()):
    if isinstance(value, dict):
        # Sets have no order.
        return {
            k: clean(sorted(v) if k in ("SS", "NS", "BS") else v, without)
            for k, v in sorted(value.items())
            if k != "ResponseMetadata" and k not in without
        }
    if isinstance(value, list):
        return [clean(v, without) for v in value]
    if hasattr(value, "read"):
        return value.read().decode()
    if hasattr(value, "timestamp"):
        return round(value.timestamp(), 3)
    return base64.b64encode(value).decode() if isinstance(value, bytes) else value


def records(service, after=None, **shard):
    start = (
        {
            "ShardIteratorType": "AFTER_SEQUENCE_NUMBER",
            "StartingSequenceNumber" if service == "kinesis" else "SequenceNumber": after,
        }
        if after
        else {"ShardIteratorType": "TRIM_HORIZON"}
    )
    return aws(service).get_records(ShardIterator=aws(service).get_shard_iterator(**shard, **start)["ShardIterator"])[
        "Records"
    ]


def streams(of_table):
    out = {"table's stream": aws("dynamodbstreams").describe_stream(StreamArn=of_table)["StreamDescription"]}
    changes = {"StreamArn": of_table, "ShardId": out["table's stream"]["Shards"][0]["ShardId"]}
    out["table"] = records("dynamodbstreams", **changes)
    for name in ("clicks", "changes"):
        shards = out[f"shards of {name}"] = aws("kinesis").list_shards(StreamName=name)["Shards"]
        out[name] = [records("kinesis", StreamName=name, ShardId=shard["ShardId"]) for shard in shards]
    # A consumer's checkpoint from before the upgrade must lead to the new records, and only to them.
    aws("dynamodb").put_item(TableName="orders", Item=order(3))
    for last in out["table"][-1:]:
        out["next change"] = [
            r["dynamodb"]["NewImage"] for r in records("dynamodbstreams", last["dynamodb"]["SequenceNumber"], **changes)
        ]
    for last in out["clicks"][1][-1:]:
        shard = aws("kinesis").put_record(StreamName="clicks", PartitionKey=last["PartitionKey"], Data=b"next")[
            "ShardId"
        ]
        out["next record"] = [
            [r["Data"], int(r["SequenceNumber"]) > int(last["SequenceNumber"])]
            for r in records("kinesis", last["SequenceNumber"], StreamName="clicks", ShardId=shard)
        ]
    return out


def refusal(call, **arguments):
    try:
        call(**arguments)
    except ClientError as error:
        return error.response["Error"]["Code"]


def dump():
    out = {}

    def ask(service, operation, without=(), **arguments):
        answer = getattr(aws(service), operation)(**arguments)
        out.setdefault(f"{service} {operation}", []).append(clean(answer, without))
        return answer

    table = ask(
        "dynamodb", "describe_table", without=["TableSizeBytes", "IndexSizeBytes", "ItemCount"], TableName="orders"
    )["Table"]
    for operation in ("describe_time_to_live", "describe_kinesis_streaming_destination"):
        ask("dynamodb", operation, TableName="orders")

    def where(name, value):
        return {
            "TableName": "orders",
            "KeyConditionExpression": f"{name} = :v",
            "ExpressionAttributeValues": {":v": {"S": value}},
        }

    ask("dynamodb", "get_item", TableName="orders", Key=order("0.250"))
    ask("dynamodb", "query", **where("customer", "ann"))
    ask("dynamodb", "query", IndexName="by-code", **where("customer", "ann"))
    ask("dynamodb", "query", IndexName="by-phase", **where("phase", "open"))
    ask("kinesis", "describe_stream_summary", StreamName="clicks")
    ask("kinesis", "list_stream_consumers", StreamARN=arn("kinesis", "stream/clicks"))

    ids = {
        name: ask("kms", "describe_key", without=["DeletionDate"], KeyId=f"alias/{name}")["KeyMetadata"]["KeyId"]
        for name in KEYS
    }
    for operation in ("list_grants", "list_key_rotations"):
        ask("kms", operation, KeyId=ids["data"])
    for name in ("rsa", "curve"):
        ask("kms", "get_public_key", KeyId=ids[name])
    made = out["ciphertexts"] = {
        k: base64.b64decode(v)
        for k, v in json.loads(aws("ssm").get_parameter(Name="/ciphertexts")["Parameter"]["Value"]).items()
    }
    for name in ("first", "rotated", "data key"):
        ask("kms", "decrypt", CiphertextBlob=made[name], EncryptionContext=CONTEXT)
    ask("kms", "decrypt", CiphertextBlob=made["rsa"], **RSA)
    ask("kms", "verify", Signature=made["signature"], **SIGNED)
    ask("kms", "generate_mac", KeyId="alias/mac", Message=TEXT, MacAlgorithm="HMAC_SHA_256")
    out["without its context"] = refusal(aws("kms").decrypt, CiphertextBlob=made["first"])

    bucket = f"ledger-{region}"
    versions = ask("s3", "list_object_versions", Bucket=bucket)
    for version in versions["Versions"]:
        for operation in ("get_object", "get_object_tagging"):
            ask("s3", operation, Bucket=bucket, Key=version["Key"], VersionId=version["VersionId"])
    ask("s3", "get_bucket_notification_configuration", Bucket=bucket)

    ask("codepipeline", "get_pipeline", name="release")
    ask("codepipeline", "get_pipeline_state", name="release")
    ask("codepipeline", "list_pipeline_executions", pipelineName="release")
    ask(
        "codepipeline", "list_action_executions", without=["startTime"], pipelineName="release"
    )  # A waiting action's start moves with the clock.
    ask("firehose", "describe_delivery_stream", DeliveryStreamName="archive")
    for operation in ("describe_metric_filters", "describe_subscription_filters"):
        ask("logs", operation, logGroupName="/filtered")

    ask("ecs", "describe_capacity_providers", capacityProviders=["managed"])
    ask("ecs", "describe_daemon_task_definition", daemonTaskDefinition="monitor:1")
    daemon = ask(
        "ecs",
        "describe_daemon",
        without=["runningCount", "totalRunningCount", "updatedAt"],
        daemonArn=arn("ecs", "daemon/stores/monitor"),
    )["daemon"]
    ask(
        "ecs",
        "describe_daemon_revisions",
        without=["containerImages"],
        daemonRevisionArns=[revision["arn"] for revision in daemon["currentRevisions"]],
    )
    ask("ecs", "list_daemon_deployments", daemonArn=daemon["daemonArn"])
    ask(
        "ecs",
        "describe_express_gateway_service",
        without=["updatedAt", "currentDeployment"],
        serviceArn=arn("ecs", "service/stores/hello"),
        include=["TAGS"],
    )
    out["volumes"] = aws("ecs").describe_services(cluster="stores", services=["report"])["services"][0]["deployments"][
        0
    ]["volumeConfigurations"]

    # From here on, the data changes.
    aws("ssm").put_parameter(Name="/now", Type="String", Value="The cluster's clock may not be ours.")
    age = aws("ssm").get_parameter(Name="/now")["Parameter"]["LastModifiedDate"] - table["CreationDateTime"]
    out["records"] = streams(table["LatestStreamArn"]) if age.total_seconds() < 23 * 3600 else "expired"
    aws("dynamodb").update_item(
        TableName="orders",
        Key=order(2),
        UpdateExpression="SET phase = :p",
        ConditionExpression="price = :n",
        ExpressionAttributeValues={":p": {"S": "paid"}, ":n": {"N": "13.5"}},
    )
    ask("dynamodb", "query", IndexName="by-phase", **where("phase", "paid"))
    aws("kms").cancel_key_deletion(KeyId=ids["doomed"])
    aws("kms").enable_key(KeyId=ids["doomed"])
    ask("kms", "decrypt", CiphertextBlob=made["doomed"], EncryptionContext=CONTEXT)
    out["deleting a held version"] = refusal(
        aws("s3").delete_object, Bucket=bucket, Key="held", VersionId=versions["Versions"][0]["VersionId"]
    )
    aws("s3").delete_object(Bucket=bucket, Key="total", VersionId=versions["DeleteMarkers"][0]["VersionId"])
    ask("s3", "get_object", Bucket=bucket, Key="total")
    aws("s3").put_object(Bucket=bucket, Key="new", Body=b"new")
    messages = (
        aws("sqs")
        .receive_message(QueueUrl=aws("sqs").get_queue_url(QueueName="uploads")["QueueUrl"], WaitTimeSeconds=20)
        .get("Messages", [])
    )
    out["notified"] = [json.loads(message["Body"])["Records"][0]["s3"]["object"]["key"] for message in messages]
    approve()
    out["deployed"] = aws("ssm").get_parameter(Name="/released")["Parameter"]["Value"]
    out["running"] = until("the tasks run", lambda: len(groups := running_groups()) == 3 and groups)
    return clean(out)


if mode == "fill":
    region = sys.argv[3]
    fill()
else:
    answers = {}
    for region in REGIONS:
        answers[region] = dump()
    print(json.dumps(answers, indent=1, sort_keys=True))

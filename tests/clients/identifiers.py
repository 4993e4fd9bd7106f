"""Compares the ids, tokens, handles and iterators that applications see with botocore's patterns and with AWS's alphabets.

Libraries split and join such values at characters that AWS never uses in them. The responses come from the services' transcripts, and
from the cluster at AWS_ENDPOINT_URL for the values that no transcript has.
"""

import io
import itertools
import json
import os
import re
import time
import zipfile
from collections.abc import Iterator
from pathlib import Path
from typing import Any

import boto3
import botocore.session

TRANSCRIPTS = Path(__file__).parents[2] / "controller/services/all/tests/generated/transcripts"
ROLE = "arn:aws:iam::000000000000:role/app"
OPAQUE_FIELD = re.compile("(Id|AccessKey|Token|Handle|Iterator|SequenceNumber|NextMarker)$")
BASE64 = "[A-Za-z0-9+/]+={0,2}"
URL_SAFE = "[A-Za-z0-9_-]+={0,2}"
UUID = "[0-9a-f]{8}(-[0-9a-f]{4}){3}-[0-9a-f]{12}"
# The forms of AWS's values, where its model has no pattern. Each must occur in a response.
FORMS = {
    "dynamodb": {"TableId": UUID},
    "dynamodbstreams": {
        "SequenceNumber": r"\d+",
        "ShardId": r"shardId-\d{20}-[0-9a-f]{8}",
        "ShardIterator": r"arn:aws:dynamodb:[^|]+(\|[A-Za-z0-9+/=]+)+",
    },
    "kinesis": {
        "NextShardIterator": BASE64,
        "NextToken": BASE64,
        "SequenceNumber": r"\d{56}",
        "ShardId": r"shardId-\d{12}",
        "ShardIterator": BASE64,
    },
    "kms": {"GrantId": "[0-9a-f]{64}", "GrantToken": URL_SAFE, "NextMarker": f"{BASE64}|{URL_SAFE}"},
    "lambda": {"NextMarker": BASE64, "RevisionId": UUID},
    "logs": {
        "eventId": r"\d{56}",
        "nextBackwardToken": r"b/\d{56}(/s)?",
        "nextForwardToken": r"f/\d{56}(/s)?",
        "nextSequenceToken": r"\d{56}",
        "nextToken": URL_SAFE,
        "queryId": UUID,
    },
    "s3": {"NextContinuationToken": BASE64, "UploadId": "[A-Za-z0-9._-]+", "VersionId": "[A-Za-z0-9._]{32}|null"},
    "sqs": {
        "MessageId": UUID,
        "NextToken": BASE64,
        "ReceiptHandle": BASE64,
        "SequenceNumber": r"\d{20}",
        "TaskHandle": BASE64,
    },
    "ssm": {"NextToken": BASE64},
    "stepfunctions": {"nextToken": BASE64, "taskToken": BASE64},
    "sts": {
        "AccessKeyId": "ASIA[A-Z0-9]{16}",
        "AssumedRoleId": "AROA[A-Z0-9]{17}:.+",
        "SecretAccessKey": "[A-Za-z0-9+/]{40}",
        "SessionToken": BASE64,
    },
}
models = {service: botocore.session.get_session().get_service_model(service) for service in FORMS}
seen: set[tuple[str, str]] = set()
mistakes: dict[tuple[str, str], str] = {}


def strings(shape: Any, value: Any, field: str = "") -> Iterator[tuple[str, Any, str]]:
    """The texts in a value, each after its field's name and its shape."""
    if shape.type_name == "structure":
        for name in shape.members.keys() & value.keys():
            yield from strings(shape.members[name], value[name], name)
    elif shape.type_name == "list":
        for item in value:
            yield from strings(shape.member, item, field)
    elif shape.type_name == "string" and value:
        yield field, shape, value


def check(service: str, shape: Any, response: Any) -> None:
    for field, inner, value in strings(shape, response) if shape else []:
        if not OPAQUE_FIELD.search(field):
            continue
        seen.add((service, field))
        bounds = inner.metadata
        fits_model = bounds.get("min", 0) <= len(value) <= bounds.get("max", len(value))
        if not (
            fits_model
            and re.search(bounds.get("pattern", ""), value)
            and re.fullmatch(FORMS[service].get(field, ".+"), value)
        ):
            mistakes[service, field] = value


def client(service: str) -> Any:
    made = boto3.client(service, endpoint_url=os.environ["AWS_ENDPOINT_URL"])
    made.meta.events.register("after-call", lambda model, parsed, **_: check(service, model.output_shape, parsed))
    return made


def read_transcripts() -> None:
    for path in TRANSCRIPTS.iterdir():
        for request, response in itertools.pairwise(path.read_text().splitlines()):
            call = re.match(r"(?:controller )?(\w+):(\w+) ", request)
            is_whole = response.startswith("    {") and " -> /" not in request
            if call and is_whole and call[1] in models and call[2] in models[call[1]].operation_names:
                fields = json.loads(response)
                # A release has stored these tokens.
                fields.pop("taskToken", None)
                check(call[1], models[call[1]].operation_model(call[2]).output_shape, fields)


def ask_cluster() -> None:
    kms, functions, logs, s3, sqs, ssm, sts = map(client, ["kms", "lambda", "logs", "s3", "sqs", "ssm", "sts"])
    code = io.BytesIO()
    with zipfile.ZipFile(code, "w") as archive:
        archive.writestr("app.py", "")
    s3.create_bucket(Bucket="shop")
    for name in ["a-one", "b_two"]:
        kms.create_key()
        functions.create_function(
            FunctionName=name, Role=ROLE, Runtime="python3.13", Handler="app.run", Code={"ZipFile": code.getvalue()}
        )
        logs.create_log_group(logGroupName=f"/shop/{name}")
        s3.put_object(Bucket="shop", Key=f"{name} ~?/>")
        sqs.create_queue(QueueName=name)
        ssm.put_parameter(Name=f"/shop/{name}", Value="1", Type="String")
    kms.list_keys(Limit=1)
    functions.list_functions(MaxItems=1)
    s3.list_objects_v2(Bucket="shop", MaxKeys=1)
    sqs.list_queues(MaxResults=1)
    ssm.get_parameters_by_path(Path="/shop", MaxResults=1)
    sts.assume_role(RoleArn=ROLE, RoleSessionName="test")
    sts.get_session_token()
    group, now = {"logGroupName": "/shop/a-one"}, int(time.time())
    logs.describe_log_groups(limit=1)
    logs.create_log_stream(**group, logStreamName="web")
    logs.put_log_events(**group, logStreamName="web", logEvents=[{"timestamp": now * 1_000, "message": "line"}] * 2)
    logs.get_log_events(**group, logStreamName="web")
    logs.filter_log_events(**group, limit=1)
    logs.start_query(**group, startTime=now - 60, endTime=now + 60, queryString="fields @message")


def ask_for_tokens_that_carry_names() -> None:
    kinesis, workflows = client("kinesis"), client("stepfunctions")
    kinesis.create_stream(StreamName="a-b_c.d", ShardCount=2)
    shard = kinesis.list_shards(StreamName="a-b_c.d", MaxResults=1)["Shards"][0]["ShardId"]
    start = kinesis.get_shard_iterator(StreamName="a-b_c.d", ShardId=shard, ShardIteratorType="LATEST")
    kinesis.get_records(ShardIterator=start["ShardIterator"])
    activity = workflows.create_activity(name="pack")["activityArn"]
    definition = {"StartAt": "Pack", "States": {"Pack": {"Type": "Task", "Resource": activity, "End": True}}}
    machine = workflows.create_state_machine(name="order", definition=json.dumps(definition), roleArn=ROLE)
    workflows.start_execution(stateMachineArn=machine["stateMachineArn"])
    workflows.send_task_success(taskToken=workflows.get_activity_task(activityArn=activity)["taskToken"], output="{}")


read_transcripts()
ask_cluster()
ask_for_tokens_that_carry_names()
unseen = {(service, field) for service, forms in FORMS.items() for field in forms} - seen
assert not mistakes and not unseen, (mistakes, unseen)

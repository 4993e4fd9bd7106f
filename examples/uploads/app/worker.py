"""Takes S3's notifications from the queue, and writes each file's size and digest to the table."""

import hashlib
import json
import logging
import os
from urllib.parse import unquote_plus

import boto3
from botocore.exceptions import ClientError

QUEUE = os.environ["QUEUE"]

s3 = boto3.client("s3")
sqs = boto3.client("sqs")
dynamodb = boto3.client("dynamodb")


def record(bucket: str, key: str) -> None:
    """Writes one file's item. A notification can arrive twice, and then gives the same item."""
    content = s3.get_object(Bucket=bucket, Key=key)["Body"].read()
    folder, upload, name = key.split("/", 2)
    item = {
        "folder": {"S": folder},
        "upload": {"S": upload},
        "name": {"S": name},
        "bytes": {"N": str(len(content))},
        "sha256": {"S": hashlib.sha256(content).hexdigest()},
        "release": {"S": os.environ["RELEASE"]},
    }
    dynamodb.put_item(TableName=os.environ["TABLE"], Item=item)


while True:
    for message in sqs.receive_message(QueueUrl=QUEUE, WaitTimeSeconds=20).get("Messages", []):
        try:
            # S3's test event has no records.
            for event in json.loads(message["Body"]).get("Records", []):
                record(event["s3"]["bucket"]["name"], unquote_plus(event["s3"]["object"]["key"]))
        except (ClientError, ValueError):
            logging.exception("The message %s will be retried.", message["MessageId"])
        else:
            sqs.delete_message(QueueUrl=QUEUE, ReceiptHandle=message["ReceiptHandle"])

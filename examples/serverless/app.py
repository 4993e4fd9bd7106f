"""An API that puts orders into a queue, and a worker that confirms them."""

import base64
import json
import os
from typing import Any

import boto3

sqs = boto3.client("sqs")


def api(event: dict[str, Any], _context: object) -> dict[str, Any]:
    """Accepts an order from an API, a function URL or a load balancer."""
    body = base64.b64decode(event["body"]).decode() if event["isBase64Encoded"] else event["body"]
    sent = sqs.send_message(QueueUrl=os.environ["ORDERS"], MessageBody=body)
    headers = {"content-type": "application/json"}
    return {"statusCode": 202, "headers": headers, "body": json.dumps({"id": sent["MessageId"]})}


def worker(event: dict[str, Any], _context: object) -> dict[str, Any]:
    """Confirms a batch of orders, and reports the orders that have no item."""
    failures = []
    for record in event["Records"]:
        try:
            sqs.send_message(QueueUrl=os.environ["CONFIRMED"], MessageBody=json.loads(record["body"])["item"])
        except (KeyError, ValueError):
            failures.append({"itemIdentifier": record["messageId"]})
    return {"batchItemFailures": failures}

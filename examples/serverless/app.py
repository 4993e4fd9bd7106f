"""An API that puts orders into a queue, and a worker that starts a workflow for each."""

import base64
import json
import os
from typing import Any

import boto3

sqs = boto3.client("sqs")
workflows = boto3.client("stepfunctions")


def api(event: dict[str, Any], _context: object) -> dict[str, Any]:
    """Accepts an order from an API, a function URL or a load balancer."""
    body = base64.b64decode(event["body"]).decode() if event["isBase64Encoded"] else event["body"]
    sent = sqs.send_message(QueueUrl=os.environ["ORDERS"], MessageBody=body)
    headers = {"content-type": "application/json"}
    return {"statusCode": 202, "headers": headers, "body": json.dumps({"id": sent["MessageId"]})}


def worker(event: dict[str, Any], _context: object) -> dict[str, Any]:
    """Starts a workflow for each order of a batch, and reports the orders that have no item."""
    failures = []
    for record in event["Records"]:
        try:
            order = json.dumps({"item": json.loads(record["body"])["item"]})
            workflows.start_execution(stateMachineArn=os.environ["WORKFLOW"], input=order)
        except (KeyError, ValueError):
            failures.append({"itemIdentifier": record["messageId"]})
    return {"batchItemFailures": failures}

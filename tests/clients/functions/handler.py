"""A Lambda function whose event says how it behaves."""

import os
import threading

GENERATION = 1


def handle(event, context):
    action = event.get("do")
    print("handling", action)
    if "lifecycleStage" in event:
        return {"hookStatus": "SUCCEEDED"} if event["lifecycleStage"] == "PRE_SCALE_UP" else event["missing"]
    if "requestContext" in event:
        cookies = ["a=1; Expires=Wed, 21 Oct 2037 07:28:00 GMT", "b=2"]
        more = {"cookies": cookies} if event["version"] == "2.0" else {"multiValueHeaders": {"Set-Cookie": cookies}}
        return {"statusCode": 200, "body": str(GENERATION)} | more
    if action == "linger":
        threading.Event().wait(90)
    if action == "raise":
        raise KeyError("order")
    if action == "crash":
        os._exit(3)
    if action == "hang":
        threading.Event().wait()
    if action == "flood":
        return "x" * 7_000_000
    if action == "exhaust":
        return len(b"x" * 2**30)
    if action == "wait":
        import boto3

        sqs = boto3.client("sqs")
        sqs.send_message(QueueUrl=os.environ["STARTED"], MessageBody=event["token"])
        while event["token"] not in str(sqs.receive_message(QueueUrl=os.environ["PROCEED"], WaitTimeSeconds=20)):
            pass
    return {
        "event": event,
        "generation": GENERATION,
        "arn": context.invoked_function_arn,
        "stream": context.log_stream_name,
        "custom": context.client_context and context.client_context.custom,
        "region": os.environ["AWS_REGION"],
        "writable": [path for path in ("/", "/tmp", "/var/task") if os.access(path, os.W_OK)],
    }

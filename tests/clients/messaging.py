"""Queues and topics through boto3. Takes the endpoints of three controllers, the leader's first.

A follower responds with HTTP 500 if the leader pauses for a quarter of a second, and boto3 then retries. So messages that must arrive
only once are sent to the leader.
"""

import json
import queue
import sys
import threading
import urllib.request
from concurrent.futures import ThreadPoolExecutor
from http.server import BaseHTTPRequestHandler, ThreadingHTTPServer

import boto3
from botocore.exceptions import ClientError

SQS = [boto3.client("sqs", endpoint_url=url) for url in sys.argv[1:]]
SNS = boto3.client("sns", endpoint_url=sys.argv[1], region_name="eu-west-1")
LOST_RECEIVES = []


def note_lost_receive(response, **_):
    if response is None or response[0].status_code >= 500:
        LOST_RECEIVES.append(response)


for client in SQS:
    client.meta.events.register_first("needs-retry.sqs.ReceiveMessage", note_lost_receive)


def code_of(call, **arguments):
    try:
        return call(**arguments)
    except ClientError as error:
        return error.response["Error"]["Code"]


def receive(sqs, url):
    # A receive whose response was lost hides its message for 30 seconds.
    for _ in range(9):
        if (messages := sqs.receive_message(QueueUrl=url, WaitTimeSeconds=20).get("Messages")) or not LOST_RECEIVES:
            break
    (message,) = messages
    sqs.delete_message(QueueUrl=url, ReceiptHandle=message["ReceiptHandle"])
    return message["Body"]


def queues():
    assert code_of(SQS[0].get_queue_url, QueueName="jobs") == "AWS.SimpleQueueService.NonExistentQueue"
    url = SQS[0].create_queue(QueueName="jobs")["QueueUrl"]
    assert url == sys.argv[1].replace("127.0.0.1", "sqs.us-east-1.localhost") + "/000000000000/jobs", url
    assert code_of(SQS[1].receive_message, QueueUrl=url, WaitTimeSeconds=21) == "InvalidParameterValue"
    # Half of the long polls are woken by a send, and the others by the end of a delay.
    with ThreadPoolExecutor(6) as pool:
        polls = [pool.submit(receive, sqs, url) for sqs in SQS * 2]
        for number in range(6):
            SQS[0].send_message(QueueUrl=url, MessageBody=str(number), DelaySeconds=number % 2)
        assert sorted(poll.result() for poll in polls) == list("012345")
    largest = '"é\n' * (256 * 1024)
    # If boto3 retries this slow request, a standard queue may get the message twice.
    own = SQS[1].create_queue(QueueName="large")["QueueUrl"]
    SQS[1].send_message(QueueUrl=own, MessageBody=largest)
    assert receive(SQS[2], own) == largest
    return url


def forms():
    """Older SDKs post forms to the queue's own URL."""

    def post(form):
        request = urllib.request.Request(sys.argv[1] + "/000000000000/jobs", form.encode(), {"Host": "sqs.us-east-1.localhost"})
        return urllib.request.urlopen(request).read().decode()

    attribute = "MessageAttribute.1.Name=n&MessageAttribute.1.Value.DataType=Number&MessageAttribute.1.Value.StringValue=7"
    post("Action=SendMessage&MessageBody=%3Ca%3E&" + attribute)
    found = post("Action=ReceiveMessage&VisibilityTimeout=600&MessageAttributeName.1=All")
    assert "<Body>&lt;a&gt;</Body>" in found and "<MessageAttribute><Name>n</Name>" in found, found


def topics(url):
    requests, statuses = queue.Queue(), [200, 500, 500, 200]

    class Subscriber(BaseHTTPRequestHandler):
        def do_POST(self):
            request = self.headers["x-amz-sns-message-type"], json.loads(self.rfile.read(int(self.headers["content-length"])))
            self.send_response(statuses.pop(0) if statuses else 200)
            self.end_headers()
            requests.put(request)

    def next_request(wanted):
        # A new leader may repeat an earlier request.
        while True:
            kind, document = requests.get(timeout=60)
            if kind == wanted:
                return document

    server = ThreadingHTTPServer(("127.0.0.1", 0), Subscriber)
    threading.Thread(target=server.serve_forever, daemon=True).start()
    topic = SNS.create_topic(Name="news", Tags=[{"Key": "team", "Value": "blue"}])["TopicArn"]
    assert SNS.list_tags_for_resource(ResourceArn=topic)["Tags"] == [{"Key": "team", "Value": "blue"}]
    SNS.subscribe(TopicArn=topic, Protocol="sqs", Endpoint="arn:aws:sqs:us-east-1:000000000000:jobs")
    at_once = {"DeliveryPolicy": json.dumps({"healthyRetryPolicy": {"numNoDelayRetries": 3}})}
    SNS.subscribe(TopicArn=topic, Protocol="http", Endpoint=f"http://127.0.0.1:{server.server_port}", Attributes=at_once)
    assert b"<SubscriptionArn>" in urllib.request.urlopen(next_request("SubscriptionConfirmation")["SubscribeURL"]).read()
    sent = SNS.publish(TopicArn=topic, Message="<&>")["MessageId"]
    assert json.loads(receive(SQS[0], url))["Message"] == "<&>"
    attempts = [next_request("Notification") for _ in range(3)]
    assert [attempt["MessageId"] for attempt in attempts] == [sent] * 3, attempts
    urllib.request.urlopen(attempts[0]["UnsubscribeURL"])
    assert [one["Protocol"] for one in SNS.list_subscriptions()["Subscriptions"]] == ["sqs"]
    SNS.delete_topic(TopicArn=topic)
    assert code_of(SNS.publish, TopicArn=topic, Message="x") == "NotFound"


jobs = queues()
forms()
topics(jobs)

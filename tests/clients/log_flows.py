"""Log filters and Firehose with boto3, on the cluster at AWS_ENDPOINT_URL. The script serves its own bulk API."""

import gzip
import json
import os
import threading
import time
from collections.abc import Callable
from http.server import BaseHTTPRequestHandler, HTTPServer
from typing import Any

import boto3
from botocore.exceptions import ClientError

WAIT_MAX_SECONDS = 60
RECORD_BYTES_MAX = 1_024_000
AT_ONCE = {"SizeInMBs": 1, "IntervalInSeconds": 0}
ROLE = "arn:aws:iam::000000000000:role/logs"
cloudwatch, firehose, kinesis, logs, s3 = (
    boto3.client(service, endpoint_url=os.environ["AWS_ENDPOINT_URL"])
    for service in ("cloudwatch", "firehose", "kinesis", "logs", "s3")
)
bulk_requests: list[list[Any]] = []


class BulkApi(BaseHTTPRequestHandler):
    def do_POST(self) -> None:
        """Throttle the documents of the first request, and accept the others."""
        lines = self.rfile.read(int(self.headers["Content-Length"])).splitlines()
        documents = [json.loads(line) for line in lines[1::2]]
        result = {"index": {"status": 201 if bulk_requests else 429}}
        bulk_requests.append(documents)
        self.send_response(200 if self.path == "/_bulk" else 404)
        self.end_headers()
        self.wfile.write(json.dumps({"items": [result] * len(documents)}).encode())


def wait_for(read: Callable[[], object], expected: object) -> None:
    deadline = time.monotonic() + WAIT_MAX_SECONDS
    while (actual := read()) != expected:
        assert time.monotonic() < deadline, actual
        time.sleep(0.1)


def bucket(prefix: str) -> dict[str, Any]:
    return {"RoleARN": ROLE, "BucketARN": "arn:aws:s3:::archive", "Prefix": prefix, "BufferingHints": AT_ONCE}


def stored(prefix: str) -> bytes:
    entries = s3.list_objects_v2(Bucket="archive", Prefix=prefix).get("Contents", [])
    return b"".join(s3.get_object(Bucket="archive", Key=entry["Key"])["Body"].read() for entry in entries)


def put(*messages: str) -> None:
    events = [{"timestamp": int(time.time() * 1_000), "message": message} for message in messages]
    logs.put_log_events(logGroupName="shop", logStreamName="web", logEvents=events)


def metric_sum(name: str) -> float:
    times = {"StartTime": time.time() - 300, "EndTime": time.time() + 300, "Period": 60}
    response = cloudwatch.get_metric_statistics(Namespace="Shop", MetricName=name, Statistics=["Sum"], **times)
    return float(sum(point["Sum"] for point in response["Datapoints"]))


def lines_reach_a_metric_and_a_bucket_through_kinesis() -> None:
    logs.create_log_group(logGroupName="shop")
    logs.create_log_stream(logGroupName="shop", logStreamName="web")
    put("ERROR before the filters")
    kinesis.create_stream(StreamName="lines", ShardCount=2)
    kinesis.get_waiter("stream_exists").wait(StreamName="lines", WaiterConfig={"Delay": 1})
    source = kinesis.describe_stream(StreamName="lines")["StreamDescription"]["StreamARN"]
    extraction = [{"ParameterName": "DataMessageExtraction", "ParameterValue": "true"}]
    processors = [{"Type": "Decompression"}, {"Type": "CloudWatchLogProcessing", "Parameters": extraction}]
    settings = {"CompressionFormat": "GZIP", "ProcessingConfiguration": {"Enabled": True, "Processors": processors}}
    firehose.create_delivery_stream(
        DeliveryStreamName="lines",
        DeliveryStreamType="KinesisStreamAsSource",
        KinesisStreamSourceConfiguration={"KinesisStreamARN": source, "RoleARN": ROLE},
        ExtendedS3DestinationConfiguration=bucket("lines/") | settings,
    )
    errors = {"logGroupName": "shop", "filterName": "errors", "filterPattern": "ERROR"}
    logs.put_subscription_filter(destinationArn=source, roleArn=ROLE, **errors)
    metric = {"metricNamespace": "Shop", "metricName": "Errors", "metricValue": "1"}
    logs.put_metric_filter(metricTransformations=[metric], **errors)
    put("ERROR one", "fine", "ERROR two")
    wait_for(lambda: gzip.decompress(stored("lines/")), b"ERROR one\nERROR two\n")
    wait_for(lambda: metric_sum("Errors"), 2)


def embedded_metrics_need_neither_a_filter_nor_a_header() -> None:
    directive = {"Namespace": "Shop", "Dimensions": [[]], "Metrics": [{"Name": "Orders", "Unit": "Count"}]}
    metadata = {"Timestamp": int(time.time() * 1_000), "CloudWatchMetrics": [directive]}
    summary = {"Count": 2, "Sum": 5, "Min": 1, "Max": 4}
    for total, value in [(5, [2, 3]), (10, summary), (16, {"Values": [2], "Counts": [3]})]:
        put("plain", *(json.dumps({"_aws": metadata, "Orders": orders}) for orders in ["flawed", value]))
        wait_for(lambda: metric_sum("Orders"), total)


def the_largest_record_arrives_and_a_larger_record_is_refused() -> None:
    firehose.create_delivery_stream(DeliveryStreamName="large", S3DestinationConfiguration=bucket("large/"))
    code = None
    try:
        firehose.put_record(DeliveryStreamName="large", Record={"Data": bytes(RECORD_BYTES_MAX + 1)})
    except ClientError as error:
        code = error.response["Error"]["Code"]
    assert code == "ValidationException", code
    firehose.put_record(DeliveryStreamName="large", Record={"Data": bytes(RECORD_BYTES_MAX)})
    wait_for(lambda: len(stored("large/")), RECORD_BYTES_MAX)


def documents_are_retried_and_failures_reach_the_bucket() -> None:
    server = HTTPServer(("127.0.0.1", 0), BulkApi)
    threading.Thread(target=server.serve_forever, daemon=True).start()
    search = {
        "RoleARN": ROLE,
        "DomainARN": "arn:aws:es:us-east-1:000000000000:domain/orders",
        "IndexName": "orders",
        "BufferingHints": AT_ONCE,
        "S3Configuration": bucket("search/"),
    }
    address = {"Key": "drydock:opensearch-url", "Value": f"http://127.0.0.1:{server.server_port}"}
    firehose.create_delivery_stream(
        DeliveryStreamName="search", AmazonopensearchserviceDestinationConfiguration=search, Tags=[address]
    )
    firehose.put_record_batch(DeliveryStreamName="search", Records=[{"Data": b'{"order": 7}'}, {"Data": b"text"}])
    wait_for(lambda: [json.loads(line)["rawData"] for line in stored("search/").splitlines()], ["dGV4dA=="])
    assert bulk_requests == [[{"order": 7}], [{"order": 7}]], bulk_requests


s3.create_bucket(Bucket="archive")
lines_reach_a_metric_and_a_bucket_through_kinesis()
the_largest_record_arrives_and_a_larger_record_is_refused()
documents_are_retried_and_failures_reach_the_bucket()
embedded_metrics_need_neither_a_filter_nor_a_header()

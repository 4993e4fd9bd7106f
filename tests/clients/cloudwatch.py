"""CloudWatch in its three protocols. Takes the endpoint of a follower in a cluster that runs with --fast."""

import sys
import time
import urllib.request

import botocore.session
from botocore.config import Config
from botocore.exceptions import ClientError

METRIC = {"Namespace": "app", "MetricName": "jobs", "Dimensions": [{"Name": "Kind", "Value": '<a & "b">'}]}
QUERIES = [
    {"Id": "m", "MetricStat": {"Metric": METRIC, "Stat": "Maximum", "Period": 60}, "ReturnData": False},
    {"Id": "twice", "Expression": "m * 2", "ReturnData": True},
]


def client(protocol):
    session = botocore.session.Session()
    session.get_component("data_loader").load_service_model("cloudwatch", "service-2", api_version=None)["metadata"].update(protocols=[protocol])
    made = session.create_client("cloudwatch", endpoint_url=sys.argv[1], config=Config(request_min_compression_size_bytes=1))
    assert made.meta.service_model.resolved_protocol == protocol
    return made


CLIENTS = [client(protocol) for protocol in ["query", "json", "smithy-rpc-v2-cbor"]]


def agreed(operation, **request):
    """The response or the error's code, which must be the same in each protocol."""
    responses = []
    for one in CLIENTS:
        try:
            responses.append(getattr(one, operation)(**request) | {"ResponseMetadata": None})
        except ClientError as error:
            responses.append(error.response["Error"]["Code"])
    assert responses[0] == responses[1] == responses[2], responses
    return responses[0]


now = int(time.time())
agreed("put_metric_alarm", AlarmName="busy", Metrics=QUERIES, EvaluationPeriods=2, Threshold=2.5, ComparisonOperator="GreaterThanThreshold")
# Each second of the coming minutes has a value, however slowly this script runs.
data = [{"MetricName": "jobs", "Dimensions": METRIC["Dimensions"], "Value": 1.5, "Timestamp": now + second} for second in range(-20, 280)]
agreed("put_metric_data", Namespace="app", MetricData=data)
CLIENTS[0].get_waiter("alarm_exists").wait(AlarmNames=["busy"], StateValue="ALARM", WaiterConfig={"Delay": 1, "MaxAttempts": 120})

times = {"StartTime": now - 600, "EndTime": now + 600}
assert agreed("describe_alarms")["MetricAlarms"][0]["Metrics"] == QUERIES
assert agreed("describe_alarm_history")["AlarmHistoryItems"][0]["HistorySummary"].endswith("to ALARM")
assert agreed("list_metrics", Namespace="app")["Metrics"] == [METRIC]
assert set(agreed("get_metric_data", MetricDataQueries=QUERIES, **times)["MetricDataResults"][0]["Values"]) == {3}
(point,) = agreed("get_metric_statistics", Period=3600, Statistics=["Sum"], ExtendedStatistics=["p99"], **METRIC, **times)["Datapoints"]
assert (point["Sum"], point["ExtendedStatistics"]) == (1350, {"p99": 1.5}), point
assert agreed("put_metric_data", Namespace="AWS/ECS", MetricData=data[:1]) == "InvalidParameterValue"
assert agreed("set_alarm_state", AlarmName="none", StateValue="OK", StateReason="none") == "ResourceNotFound"
with urllib.request.build_opener(urllib.request.ProxyHandler({})).open(f"{sys.argv[1]}/metrics") as response:
    lines = [line for line in response.read().decode().splitlines() if line.startswith("drydock_cloudwatch_average_1m") and "jobs" in line]
assert len(lines) == 1 and r"<a & \"b\">" in lines[0] and lines[0].endswith(" 1.5"), lines

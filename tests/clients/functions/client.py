"""Invokes the function of main.tf with boto3. The arguments are the controllers' endpoints."""

import base64
import io
import json
import sys
import time
import urllib.request
import uuid
import zipfile
from concurrent.futures import ThreadPoolExecutor
from pathlib import Path

import boto3
from botocore.config import Config
from botocore.exceptions import ClientError

session = boto3.Session(region_name="eu-west-1")
config = Config(retries={"total_max_attempts": 1}, read_timeout=240, max_pool_connections=50)
clients = [session.client("lambda", endpoint_url=url, config=config) for url in sys.argv[1:]]
# Unlike the clients for invocations, these retry.
api, sqs, logs, s3 = (session.client(name, endpoint_url=sys.argv[1]) for name in ("lambda", "sqs", "logs", "s3"))
threads = ThreadPoolExecutor(50)


def invoke(event, client=clients[0], name="orders", **more):
    response = client.invoke(FunctionName=name, Payload=json.dumps(event), **more)
    return response | {"Payload": json.load(response["Payload"])}


def configure(**settings):
    api.update_function_configuration(FunctionName="orders", **settings)
    api.get_waiter("function_updated_v2").wait(FunctionName="orders")


def result(event, client=clients[0], **more):
    response = invoke(event, client, **more)
    assert "FunctionError" not in response, response
    return response["Payload"]


def refusal(call, *arguments, **more):
    try:
        response = call(*arguments, **more)
    except ClientError as error:
        return error.response["ResponseMetadata"]["HTTPStatusCode"], error.response["Error"]["Code"]
    raise AssertionError(f"not refused: {response}")


def begin_waiting():
    """Starts an invocation that runs until the returned function is called."""
    token = str(uuid.uuid4())
    running = threads.submit(result, {"do": "wait", "token": token})
    while token not in str(sqs.receive_message(QueueUrl="started", WaitTimeSeconds=1)):
        assert not running.done(), running.result()
    return lambda: sqs.send_message(QueueUrl="proceed", MessageBody=token) and running.result()


def concurrent_cold_invocations_all_succeed():
    results = threads.map(lambda number: result({"number": number}, clients[number % len(clients)]), range(50))
    assert [one["event"]["number"] for one in results] == list(range(50))


def the_function_has_lambdas_context_and_logs():
    context = base64.b64encode(b'{"custom": {"a": "b"}}').decode()
    response = invoke({"do": "greet"}, Qualifier="live", LogType="Tail", ClientContext=context)
    seen, tail = response["Payload"], base64.b64decode(response["LogResult"]).decode()
    assert (response["ExecutedVersion"], seen["custom"], seen["region"], seen["writable"]) == ("1", {"a": "b"}, "eu-west-1", ["/tmp"]), response
    assert seen["arn"].endswith(":function:orders:live") and "/[1]" in seen["stream"], seen
    assert [line.split()[0] for line in tail.splitlines()] == ["START", "handling", "END", "REPORT"], tail
    assert tail.startswith(f"START RequestId: {response['ResponseMetadata']['RequestId']} "), response
    deadline = time.monotonic() + 60
    while len(events := logs.filter_log_events(logGroupName="/aws/lambda/orders", logStreamNamePrefix=seen["stream"])["events"]) < 4:
        assert time.monotonic() < deadline, events
    assert [event["message"].strip() for event in events] == [line.strip() for line in tail.splitlines()], events


def payloads_have_lambdas_limits():
    assert len(result({"text": "x" * 6_000_000}, api)["event"]["text"]) == 6_000_000
    assert refusal(invoke, {"text": "x" * 6_300_000}, api) == (413, "RequestEntityTooLargeException")
    assert refusal(api.invoke, FunctionName="orders", Payload=b"{") == (400, "InvalidRequestContentException")


def reserved_concurrency_throttles_on_every_controller():
    api.put_function_concurrency(FunctionName="orders", ReservedConcurrentExecutions=1)
    finish = begin_waiting()
    assert {refusal(invoke, {}, client) for client in clients} == {(429, "TooManyRequestsException")}
    finish()
    result({}, clients[-1])
    api.delete_function_concurrency(FunctionName="orders")


def an_update_lets_the_running_invocation_finish():
    archive = io.BytesIO()
    with zipfile.ZipFile(archive, "w") as opened:
        opened.writestr("handler.py", Path(__file__).with_name("handler.py").read_text().replace("GENERATION = 1", "GENERATION = 2"))
    s3.create_bucket(Bucket="code", CreateBucketConfiguration={"LocationConstraint": "eu-west-1"})
    s3.put_object(Bucket="code", Key="2.zip", Body=archive.getvalue())
    finish = begin_waiting()
    api.update_function_code(FunctionName="orders", S3Bucket="code", S3Key="2.zip")
    api.get_waiter("function_updated_v2").wait(FunctionName="orders")
    assert [result({}, client)["generation"] for client in clients] == [2] * len(clients)
    assert (finish()["generation"], result({}, Qualifier="live")["generation"]) == (1, 1)


def an_api_obeys_its_alias_its_cors_and_both_formats_of_cookies():
    url = session.client("apigatewayv2", endpoint_url=sys.argv[1]).get_apis()["Items"][0]["ApiEndpoint"]
    opener, origin = urllib.request.build_opener(urllib.request.ProxyHandler({})), {"Origin": "https://shop.example"}
    for version in ("1.0", "2.0"):
        response = opener.open(urllib.request.Request(f"{url}/{version}", headers=origin))
        assert (response.read(), response.headers["Access-Control-Allow-Origin"]) == (b"1", origin["Origin"]), response.headers
        assert response.headers.get_all("Set-Cookie") == ["a=1; Expires=Wed, 21 Oct 2037 07:28:00 GMT", "b=2"], response.headers
    preflight = opener.open(urllib.request.Request(f"{url}/2.0", headers=origin | {"Access-Control-Request-Method": "GET"}, method="OPTIONS"))
    assert (preflight.status, preflight.headers["Access-Control-Allow-Methods"]) == (204, "GET"), preflight.headers


def begin_a_long_invocation():
    """Starts an invocation that outlasts every idle timeout. The returned function checks its end."""
    code = {"ZipFile": Path(__file__).with_name("handler.zip").read_bytes()}
    role = api.get_function_configuration(FunctionName="orders")["Role"]
    api.create_function(FunctionName="slow", Role=role, Runtime="python3.13", Handler="handler.handle", Code=code, Timeout=120)
    api.get_waiter("function_active_v2").wait(FunctionName="slow")
    first = result({}, name="slow")["stream"]
    running, deadline = ThreadPoolExecutor(1).submit(result, {"do": "linger"}, clients[-1], name="slow"), time.monotonic() + 60
    while not logs.filter_log_events(logGroupName="/aws/lambda/slow", filterPattern="linger")["events"]:
        assert time.monotonic() < deadline
    # A client's retry gets another environment.
    assert result({}, name="slow")["stream"] != first
    return lambda: running.result()["stream"] == first


def a_failure_gets_lambdas_error_and_the_next_invocation_works():
    stream = result({})["stream"]
    errors = {"raise": "KeyError", "crash": "Runtime.ExitError", "flood": "Function.ResponseSizeTooLarge", "exhaust": "Runtime.ExitError"}
    for action, kind in errors.items():
        response = invoke({"do": action})
        assert (response["StatusCode"], response["FunctionError"], response["Payload"]["errorType"]) == (200, "Unhandled", kind), response
        assert result({})["stream"] == stream, action
    configure(Timeout=5)
    assert invoke({"do": "hang"})["Payload"]["errorMessage"].endswith("Task timed out after 5.00 seconds")
    result({})
    configure(Handler="absent.handle", Timeout=120)
    assert invoke({})["Payload"]["errorType"] == "Runtime.ImportModuleError"
    configure(Handler="handler.handle")


has_ended_well = begin_a_long_invocation()
concurrent_cold_invocations_all_succeed()
the_function_has_lambdas_context_and_logs()
an_update_lets_the_running_invocation_finish()
an_api_obeys_its_alias_its_cors_and_both_formats_of_cookies()
a_failure_gets_lambdas_error_and_the_next_invocation_works()
reserved_concurrency_throttles_on_every_controller()
payloads_have_lambdas_limits()
assert has_ended_well()

"""Starts a cluster, and makes the calls that arrive as lines of JSON. `src/process.rs` is the other side.

The arguments are the program and, for a cluster on Docker, the name of the image to create from busybox.
"""

import base64
import datetime
import functools
import http.client
import json
import os
import re
import shutil
import subprocess
import sys
import tarfile
import tempfile
from pathlib import Path
from urllib.parse import urlsplit

import botocore.session
from botocore import xform_name
from botocore.config import Config
from botocore.exceptions import BotoCoreError, ClientError

RESPONSE_SECONDS_MAX = 60
CONFIG = Config(parameter_validation=False, inject_host_prefix=False, retries={"total_max_attempts": 1}, read_timeout=RESPONSE_SECONDS_MAX)
OWNER = {"AccessKeyId": "any", "SecretAccessKey": "any"}


def create_image(name, folder):
    """Create an image that has every command of the machine's static busybox."""
    program = shutil.which("busybox")
    binaries = folder / "image" / "bin"
    binaries.mkdir(parents=True)
    shutil.copy(program, binaries)
    for command in set(subprocess.check_output([program, "--list"], text=True).split()) - {"busybox"}:
        (binaries / command).symlink_to("busybox")
    (binaries.parent / "tmp").mkdir()
    (binaries.parent / "tmp").chmod(0o1777)
    with tarfile.open(folder / "image.tar", "w") as archive:
        archive.add(binaries.parent, ".")
    subprocess.run(["docker", "import", folder / "image.tar", name], check=True, stdout=subprocess.DEVNULL)


def with_bytes(value, shape):
    """Return a request's value with its blobs decoded from Base64."""
    if shape.type_name == "blob":
        return base64.b64decode(value)
    if shape.type_name == "structure":
        return {name: with_bytes(field, shape.members[name]) for name, field in value.items()}
    if shape.type_name == "list":
        return [with_bytes(item, shape.member) for item in value]
    if shape.type_name == "map":
        return {key: with_bytes(item, shape.value) for key, item in value.items()}
    return value


def as_json(value):
    """Return a time, a blob or a stream as AWS's JSON has it."""
    if isinstance(value, datetime.datetime):
        return value.timestamp()
    return base64.b64encode(value if isinstance(value, bytes) else value.read()).decode()


def request(url, method="GET", headers=None, body=None):
    """Send an HTTP request to the cluster, a load balancer or a task."""
    address = urlsplit(url)
    host = "127.0.0.1" if address.hostname.endswith("localhost") else address.hostname
    connection = http.client.HTTPConnection(host, address.port, timeout=RESPONSE_SECONDS_MAX)
    target = address._replace(scheme="", netloc="").geturl() or "/"
    try:
        connection.request(method, target, body, {"Host": address.netloc} | (headers or {}))
        response = connection.getresponse()
        text = response.read().decode(errors="replace")
    except OSError as error:
        return {"status": 0, "headers": {}, "body": str(error)}
    finally:
        connection.close()
    return {"status": response.status, "headers": {k.lower(): v for k, v in response.getheaders()}, "body": text}


@functools.cache
def client(session, endpoint, service, region, credentials):
    keys = json.loads(credentials) or OWNER
    return session.create_client(
        service,
        region,
        endpoint_url=endpoint,
        aws_access_key_id=keys["AccessKeyId"],
        aws_secret_access_key=keys["SecretAccessKey"],
        aws_session_token=keys.get("SessionToken"),
        config=CONFIG,
    )


def reply_to(order, session, endpoint):
    if "reset" in order:
        response = request(f"{endpoint}/_drydock/reset", "POST")
        return {"response": {}} if response["status"] == http.HTTPStatus.OK else {"failure": response["body"]}
    call = order["call"]
    if call["service"] == "http":
        return {"response": request(**call["fields"])}
    try:
        sdk = client(session, endpoint, call["service"], call["region"], json.dumps(call["credentials"]))
        shape = sdk.meta.service_model.operation_model(call["operation"]).input_shape
        response = getattr(sdk, xform_name(call["operation"]))(**(with_bytes(call["fields"], shape) if shape else {}))
    except ClientError as error:
        details, status = error.response["Error"], error.response["ResponseMetadata"]["HTTPStatusCode"]
        return {"refusal": {"code": details["Code"], "message": details.get("Message") or "", "status": status}}
    except (BotoCoreError, KeyError, TypeError, ValueError, AttributeError) as error:
        return {"failure": f"boto3 can't make the call: {error!r}"}
    del response["ResponseMetadata"]
    return {"response": response}


def serve(program, folder, image=None):
    if image:
        create_image(image, folder)
    options = ["--controllers=1", "--instances=1", "--api-port=0", "--aws-port=0", "--fast", "--like-aws"]
    options += [f"--runtime={'docker' if image else 'simulated'}", f"--data-dir={folder / 'data'}"]
    with subprocess.Popen([program, "up", *options], stdout=subprocess.PIPE, stdin=subprocess.DEVNULL, text=True) as cluster:
        try:
            endpoint = next(found[1] for line in cluster.stdout if (found := re.search(r"AWS_ENDPOINT_URL=(\S+)", line)))
            session = botocore.session.Session()
            for line in sys.stdin:
                print(json.dumps(reply_to(json.loads(line), session, endpoint), default=as_json), flush=True)
            # Otherwise each container would get its time to stop.
            reply_to({"reset": {}}, session, endpoint)
        finally:
            cluster.terminate()
            cluster.communicate()


def main():
    for name in [name for name in os.environ if name.startswith(("AWS_", "DRYDOCK_"))]:
        del os.environ[name]
    os.environ.update(AWS_EC2_METADATA_DISABLED="true", AWS_CONFIG_FILE=os.devnull, NO_PROXY="*", no_proxy="*")
    with tempfile.TemporaryDirectory(ignore_cleanup_errors=True) as folder:
        serve(sys.argv[1], Path(folder), *sys.argv[2:])


main()

"""Applies the shop and serverless examples through one port. The arguments are the engines' image and Terraform's mirror."""

import json
import os
import pathlib
import shutil
import socket
import ssl
import struct
import sys

import boto3
from harness import PROGRAM, await_empty_engine, curl, docker, forward, run, start, until

IMAGE = sys.argv[1]
EXAMPLES = pathlib.Path(__file__).parents[3] / "examples"
UP = ["up", "--fast", *(f"--engine-image={engine}={IMAGE}" for engine in ["postgres", "redis", "python3.13"])]
VOLUME = "--volume=data:/var/lib/drydock"
os.environ.update(AWS_DEFAULT_REGION="eu-west-1", CHECKPOINT_DISABLE="1", TF_VAR_image=IMAGE, TF_CLI_ARGS="-no-color")


def apply(folder):
    shutil.copytree(EXAMPLES / folder, folder, dirs_exist_ok=True)
    if folder == "serverless":
        run(sys.executable, "-m", "zipfile", "-c", "app.zip", "app.py", cwd=folder)
    for command in [["init", f"-plugin-dir={sys.argv[2]}"], ["apply", "-auto-approve"], ["plan", "-detailed-exitcode"]]:
        run("terraform", *command, cwd=folder)
    return {
        name: output["value"] for name, output in json.loads(run("terraform", "output", "-json", cwd=folder)).items()
    }


def with_postgresql_tls(connection):
    connection.sendall(struct.pack("!IHH", 8, 1234, 5679))
    assert connection.recv(1) == b"S"
    context = ssl.SSLContext(ssl.PROTOCOL_TLS_CLIENT)
    context.check_hostname, context.verify_mode = False, ssl.CERT_NONE
    return context.wrap_socket(connection)


def exchange(name, request, secure=lambda connection: connection):
    with forward(name) as address, secure(socket.create_connection(tuple(address.split(":")), 60)) as connection:
        connection.sendall(request)
        return connection.recv(100)


def the_database_is_in_the_volume_and_can_be_forwarded():
    assert not list(pathlib.Path("/var/lib/drydock").iterdir())
    assert list(
        pathlib.Path(docker("volume", "inspect", "-f", "{{.Mountpoint}}", "data")).glob("up/*/volumes/*/*/PG_VERSION")
    )
    assert exchange("pages", b"PING\r\n") == b"+PONG\r\n"
    login = b"\0\3\0\0user\0shop\0\0"
    response = exchange("orders", struct.pack("!I", len(login) + 4) + login, with_postgresql_tls)
    assert response[:1] == b"R" and response[5:9] != bytes(4), f"PostgreSQL asks for no password: {response}"


def is_confirmed(item):
    sqs = boto3.client("sqs")
    return item in str(
        sqs.receive_message(QueueUrl=sqs.get_queue_url(QueueName="confirmed")["QueueUrl"], WaitTimeSeconds=5)
    )


start(*UP, options=[VOLUME])
boto3.client("ecs").run_task(**json.loads(apply("shop/terraform")["migration"]))
orders = run(PROGRAM, "service", "open", "web") + "/orders"
until(lambda: curl(orders) == "")
curl("--data", "one book", orders)
until(lambda: curl(orders) == "one book")
the_database_is_in_the_volume_and_can_be_forwarded()

docker("rm", "--force", "drydock")
docker("network", "create", "project")
start(*UP, options=[VOLUME, "--network=project"])
until(lambda: curl(orders) == "one book")
the_database_is_in_the_volume_and_can_be_forwarded()
docker("rm", "--force", "drydock")
await_empty_engine()
docker("volume", "rm", "data")

start(*UP, options=["--network=project"])
outputs = apply("serverless")
until(lambda: curl("--data", '{"item": "green tea"}', outputs["http_api"] + "/orders"))
until(lambda: is_confirmed("green tea"))
curl("--data", '{"item": "red wine"}', outputs["function_url"])
until(lambda: is_confirmed("red wine"))
docker("rm", "--force", "drydock")
await_empty_engine()

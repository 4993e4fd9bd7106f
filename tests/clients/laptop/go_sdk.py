"""Runs the Go client in a task. The argument is the client's program."""

import json
import sys

import boto3
from harness import ROLE, SMALL, await_empty_engine, container_of, curl, deploy, docker, in_task, start, web_definition

for options in [[], ["--s3-https"]]:
    start(*SMALL, *options)
    deploy(web_definition("web") | {"taskRoleArn": ROLE})
    discovery = boto3.client("servicediscovery")
    discovery.create_http_namespace(Name="shop")
    service = discovery.create_service(Name="api", NamespaceId=discovery.list_namespaces()["Namespaces"][0]["Id"])
    discovery.register_instance(ServiceId=service["Service"]["Id"], InstanceId="first", Attributes={"colour": "red"})
    definition = json.dumps({"StartAt": "A", "States": {"A": {"Type": "Pass", "Result": 42, "End": True}}})
    machine = boto3.client("stepfunctions").create_state_machine(
        name="quick", type="EXPRESS", roleArn=ROLE, definition=definition
    )
    queue = boto3.client("sqs").create_queue(QueueName="jobs")["QueueUrl"]
    boto3.client("s3").create_bucket(Bucket="files")

    docker("cp", sys.argv[1], f"{container_of('web')}:/client")
    instance, output, link = in_task("web", "/client", machine["stateMachineArn"], queue, *options).split()
    assert (instance, output) == ("first", "42")
    assert boto3.client("sqs").receive_message(QueueUrl=queue)["Messages"][0]["Body"] == "from Go"
    if options:
        docker("cp", "drydock:/var/lib/drydock/up/https/root.pem", ".")
    assert curl(link, *(["--cacert", "root.pem"] if options else [])) == "from Go"
    docker("rm", "--force", "drydock")
    await_empty_engine()

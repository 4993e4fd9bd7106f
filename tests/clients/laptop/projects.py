"""Project folders and their clusters, with simulated containers. The arguments are a function of this file and its arguments."""

import json
import os
import pathlib
import shutil
import subprocess
import sys
from concurrent.futures import ThreadPoolExecutor

import boto3
from harness import PROGRAM

HOME = pathlib.Path.cwd()
DATA = HOME / ".local/share/drydock"
DEV = "dev --once --runtime=simulated"
UP = "up -d --runtime=simulated --controllers=1 --instances=1"
TEMPLATE = """Resources:
  Queue: { Type: AWS::SQS::Queue, Properties: { QueueName: orders } }
  Api: { Type: AWS::ApiGatewayV2::Api, Properties: { Name: api, ProtocolType: HTTP } }
  Owner: { Type: AWS::SSM::Parameter, Properties: { Name: owner, Type: String, Value: made-in-FOLDER } }
  Definition:
    Type: AWS::ECS::TaskDefinition
    Properties: { Family: made-in-FOLDER, ContainerDefinitions: [{ Name: app, Image: app, Memory: 64 }] }
  Service:
    Type: AWS::ECS::Service
    Properties: { ServiceName: made-in-FOLDER, TaskDefinition: !Ref Definition, DesiredCount: 0 }
Outputs: { Url: { Value: !GetAtt Api.ApiEndpoint } }
"""
MODULE = """provider "aws" { region = "us-east-1" }
resource "aws_ecs_task_definition" "web" {
  family                = "web"
  skip_destroy          = true
  container_definitions = jsonencode([{ name = "app", image = "app", memory = 64, dockerLabels = { "harmless" = "no" } }])
}
resource "aws_ecs_service" "web" {
  name            = "web"
  task_definition = aws_ecs_task_definition.web.arn
  desired_count   = 1
  deployment_circuit_breaker {
    enable   = true
    rollback = true
  }
}
"""


def create(parent):
    """All projects have the same name, as worktrees do."""
    folder = HOME / parent / "shop"
    (folder / "src").mkdir(parents=True)
    (folder / "drydock.yaml").write_text("cloudformation: stack.yaml\n")
    (folder / "stack.yaml").write_text(TEMPLATE.replace("FOLDER", parent))
    return folder


def drydock(folder, line, code=0, program=PROGRAM, **variables):
    command = [program, *line.split()]
    result = subprocess.run(command, cwd=folder, env=os.environ | variables, capture_output=True, text=True, timeout=600, check=False)
    assert result.returncode == code, (folder, result)
    return result.stdout + result.stderr


def owner(folder, **variables):
    return drydock(folder, "ps", **variables).split("made-in-")[1].split()[0]


def queue(port):
    return boto3.resource("sqs", endpoint_url=f"http://127.0.0.1:{port}").get_queue_by_name(QueueName="orders")


def orders(port):
    return [message.body for message in queue(port).receive_messages(VisibilityTimeout=0)]


def registry():
    return json.loads((DATA / "projects.json").read_text())


def separate():
    first, second = create("first"), create("second")
    output = drydock(first, DEV)
    queue(4566).send_message(MessageBody="one book")
    assert "127.0.0.1:17702" in drydock(second / "src", DEV)
    assert orders(17702) == []
    assert f"http://127.31.{registry()['projects'][0]['cluster']['marks']['network']}.255:" in output
    layouts = [json.loads(file.read_text()) for file in DATA.glob("projects/*/up.json")]
    assert [(len(layout["controllers"]), layout["instances"]) for layout in layouts] == [(1, 3), (1, 3)]
    assert [owner(folder) for folder in (first, second / "src", HOME)] == ["first", "second", "first"]
    assert owner(second, DRYDOCK_ENDPOINT="127.0.0.1:7700") == "first"
    use_the_default_vpc("us-east-1")
    use_the_default_vpc("eu-west-1")

    drydock(second, "dev --destroy")
    drydock(second / "src", "down --volumes")
    # A folder without a cluster doesn't fall back on another project's.
    assert str(first) in drydock(second, "ps", 3)
    assert "has no cluster" in drydock(second, "dev --destroy")
    drydock(second, "down --volumes")
    drydock(HOME, "down --volumes")
    assert orders(4566) == ["one book"]
    drydock(first, "down --volumes")
    assert not [*DATA.glob("projects/*"), *DATA.glob("dev/shop/*"), *registry()["projects"]]


def use_the_default_vpc(region):
    """Stacks expect several zones."""
    ec2, ecs, elb = (boto3.client(name, region, endpoint_url="http://127.0.0.1:4566") for name in ("ec2", "ecs", "elbv2"))
    subnets = {subnet["AvailabilityZone"][-1]: subnet["SubnetId"] for subnet in ec2.describe_subnets()["Subnets"] if subnet["DefaultForAz"]}
    assert sorted(subnets) == ["a", "b", "c"]
    elb.create_load_balancer(Name="web", Subnets=list(subnets.values()))
    ecs.create_cluster(clusterName="jobs")
    containers = [{"name": "app", "image": "app"}]
    ecs.register_task_definition(family="job", networkMode="awsvpc", cpu="256", memory="512", containerDefinitions=containers)
    network = {"awsvpcConfiguration": {"subnets": [subnets["c"]]}}
    response = ecs.run_task(cluster="jobs", taskDefinition="job", launchType="FARGATE", networkConfiguration=network)
    assert [task["availabilityZone"] for task in response["tasks"]] == [f"{region}c"], response


def simultaneous():
    folders = [create(name) for name in "abc"]
    with ThreadPoolExecutor() as pool:
        list(pool.map(lambda folder: drydock(folder, DEV), folders))
    for folder in folders:
        name = f"made-in-{folder.parent.name}"
        for line in ("status", "service list", "parameter get owner", f"service describe {name}"):
            assert name in drydock(folder / "src", line)
        drydock(folder / "src", f"logs {name}")
        drydock(folder, "down")
        for line in ("status", "check", "logs", "events", "stack list", f"run {name} -- true", f"forward {name}"):
            drydock(folder, line, 3)


def stopped_moved_and_deleted():
    first, second = create("first"), create("second")
    drydock(first, DEV)
    queue(4566).send_message(MessageBody="one book")
    assert "already running" in drydock(HOME, "up -d")
    drydock(HOME, "down")
    assert "127.0.0.1:17702" in drydock(second, DEV)

    drydock(HOME, UP)
    assert "another program has its port" in drydock(first, "ps", 3)
    assert "the cluster of `drydock up` has this port" in drydock(first, DEV, 1)
    drydock(HOME, "down")

    moved = first.rename(HOME / "store")
    drydock(moved / "src", "up -d --runtime=simulated --like-aws")
    for _ in range(2):
        drydock(moved, DEV)
    assert orders(4566) == ["one book"] and "store" not in drydock(moved, "stack list")

    shutil.rmtree(second)
    advice = drydock(moved, DEV).split("still has a cluster. `drydock ")[1].split("`")[0]
    drydock(moved, advice)
    assert [project["folder"] for project in registry()["projects"]] == [str(moved)]

    third = create("third")
    drydock(third, DEV)
    drydock(third, "down --volumes")
    assert "already removed" in drydock(third, "down --volumes", 2)
    assert (DATA / "up/up.json").exists()

    (DATA / "projects.json").write_text("{")
    assert "is damaged" in drydock(moved, "down --volumes", 1)
    assert owner(moved, DRYDOCK_ENDPOINT="127.0.0.1:7700") == "first"


def shared():
    first, second, third = create("first"), create("second"), create("third")
    drydock(first, UP)
    assert "uses the shared cluster" in drydock(first, DEV)
    assert str(first) in drydock(second, "down --volumes", 2)
    assert "already has a project shop" in drydock(second, f"{DEV} --shared", 2)
    drydock(second, DEV)
    assert "has its own cluster" in drydock(second, f"{DEV} --shared", 2)
    (third / "drydock.yaml").write_text("name: blog\ncloudformation: stack.yaml\n")
    (third / "stack.yaml").write_text("Resources: { Queue: { Type: AWS::SQS::Queue } }\n")
    drydock(third, f"{DEV} --shared")
    assert [owner(folder) for folder in (first, second, third)] == ["first", "second", "first"]

    # A new shared cluster avoids the ports of projects.
    drydock(third, "down --volumes")
    assert "127.0.0.1:4566" in drydock(first, DEV)
    assert "127.0.0.1:17712" in drydock(third, f"{DEV} --shared")
    assert "blog" in drydock(third, "stack list")
    drydock(third, "down")
    drydock(third, "stack list", 3)


def crowded():
    """Other clusters have all loopback networks."""
    clusters = [{"id": str(n), "ports": {"api": 1, "aws": 3}, "marks": {"tag": "0", "network": n}} for n in range(256)]
    DATA.mkdir(parents=True)
    (DATA / "projects.json").write_text(json.dumps({"projects": [{"folder": "/usr", "name": "a", "cluster": one} for one in clusters]}))
    output = drydock(create("first"), DEV)
    assert output.count("this new cluster is replaced") == 3 and "don't run both at once" in output, output


def composed(path):
    os.environ["PATH"] = path
    service = "{ image: app, secrets: [key], deploy: { replicas: 0 } }"
    for name in "ab":
        folder = create(name)
        (folder / "drydock.yaml").unlink()
        (folder / "compose.yaml").write_text(f"services: {{ made-in-{name}: {service} }}\nsecrets: {{ key: {{ environment: KEY }} }}\n")
        drydock(folder, DEV, KEY=name)
        drydock(folder / "src", "dev --plan", KEY=name)
        assert owner(folder / "src") == name
    assert sorted(file.read_text() for file in DATA.glob("compose/shop/*")) == ["a", "b"]


def rolled_back_by_ecs(mirror):
    folder = create("first")
    (HOME / ".terraformrc").write_text(f'provider_installation {{\n  filesystem_mirror {{ path = "{mirror}" }}\n}}\n')
    (folder / "drydock.yaml").write_text("terraform: src\n")
    (folder / "src/main.tf").write_text(MODULE)
    drydock(folder, DEV)
    assert "The stack is up to date" in drydock(folder, DEV)
    (folder / "src/main.tf").write_text(MODULE.replace("harmless", "drydock.sim/start-error"))
    for _ in range(2):
        assert "web runs an outdated version" in drydock(folder, DEV, 4)


def released(program):
    first, second = create("first"), create("second")
    url = drydock(first, DEV, program=program).split("output Url")[1].split()[0]
    queue(4566).send_message(MessageBody="one book")
    assert owner(first) == "first"
    # The release's cluster is still running.
    assert str(first) in drydock(second, "down --volumes", 2)
    output = drydock(first, DEV)
    assert url in output and "it is restarted" in output and "neither holds" not in output, output
    drydock(first, "down")
    drydock(first, "up -d --runtime=simulated --like-aws")
    drydock(first, "down")
    # Either folder may be the first to meet the new program.
    for folders in ((second, first), (first, second)):
        (DATA / "projects.json").unlink(missing_ok=True)
        outputs = {folder: drydock(folder, DEV) for folder in folders}
        assert url in outputs[first] and "127.0.0.1:17702" in outputs[second]
        drydock(second, "down --volumes")
        assert orders(4566) == ["one book"]
        drydock(first, "down")


del os.environ["DRYDOCK_ENDPOINT"]
globals()[sys.argv[1]](*sys.argv[2:])

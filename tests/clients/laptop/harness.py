"""Starts Drydock's image on a test's own engine. The scripts run under isolated.py, so they reach one port, as on a Mac."""

import contextlib
import json
import os
import subprocess
import time

import boto3

PORT = 5000
ENDPOINT = f"http://127.0.0.1:{PORT}"
PROGRAM = os.environ["DRYDOCK_BIN"]
BUSYBOX = os.environ["BUSYBOX_IMAGE"]
ROLE = "arn:aws:iam::000000000000:role/app"
MOUNTS = ["-v", "/var/run/docker.sock:/var/run/docker.sock", "-v", f"{PROGRAM}:/usr/bin/drydock:ro"]
SMALL = ["up", "--controllers=1", "--instances=1", "--fast"]
WAIT_SECONDS = 180

os.environ.update(
    AWS_ENDPOINT_URL=ENDPOINT,
    AWS_ACCESS_KEY_ID="any",
    AWS_SECRET_ACCESS_KEY="any",
    AWS_DEFAULT_REGION="us-east-1",
    AWS_EC2_METADATA_DISABLED="true",
    DRYDOCK_ENDPOINT=f"127.0.0.1:{PORT}",
)


def run(*command, **options):
    result = subprocess.run(command, capture_output=True, text=True, timeout=900, check=False, **options)
    assert result.returncode == 0, (command, result.stderr, result.stdout[-2000:])
    return result.stdout.strip()


def docker(*arguments, **options):
    return run("docker", *arguments, **options)


def curl(*arguments):
    return run("curl", "--fail-with-body", "-sS", "-m", "60", *arguments)


def status(*arguments):
    return int(run("curl", "-sS", "-m", "60", "-o", "/dev/null", "-w", "%{http_code}", *arguments))


def until(condition):
    """Returns the condition's first true value. A failed assertion counts as false."""
    deadline = time.monotonic() + WAIT_SECONDS
    while time.monotonic() < deadline:
        with contextlib.suppress(AssertionError):
            if value := condition():
                return value
        time.sleep(0.2)
    value = condition()
    assert value, docker("ps", "--all") + docker("logs", "drydock")
    return value


def start(*arguments, options=()):
    docker("run", "-d", "--name=drydock", "-p", f"127.0.0.1:{PORT}:4566", *MOUNTS, *options, "drydock", *arguments)
    until(lambda: curl(f"{ENDPOINT}/_drydock/health"))


def await_empty_engine():
    until(lambda: not docker("ps", "--all", "--quiet"))
    assert "drydock" not in docker("network", "ls")


def web_definition(family, mode="awsvpc", **container):
    """A web server whose page is the family's name."""
    script = f"busybox mkdir /www; echo {family} >/www/index.html; exec busybox httpd -f -h /www"
    defaults = {"name": "web", "image": BUSYBOX, "command": ["sh", "-c", script], "memory": 64}
    defaults["portMappings"] = [{"containerPort": 80}]
    return {"family": family, "networkMode": mode, "containerDefinitions": [defaults | container]}


def deploy(definition, client=boto3.client):
    """Runs a service behind a load balancer, both named after the family. Returns the load balancer."""
    ecs = client("ecs")
    ec2 = client("ec2")
    elb = client("elbv2")
    name = definition["family"]
    is_awsvpc = definition["networkMode"] == "awsvpc"
    subnets = [subnet["SubnetId"] for subnet in ec2.describe_subnets()["Subnets"]]
    security_group = ec2.create_security_group(GroupName=name, Description=name)["GroupId"]
    ec2.authorize_security_group_ingress(GroupId=security_group, IpProtocol="-1", CidrIp="0.0.0.0/0")
    balancer = elb.create_load_balancer(Name=name, Subnets=subnets, SecurityGroups=[security_group])["LoadBalancers"][0]
    kind = "ip" if is_awsvpc else "instance"
    group = elb.create_target_group(
        Name=name, Protocol="HTTP", Port=80, VpcId=balancer["VpcId"], TargetType=kind, HealthCheckIntervalSeconds=6
    )["TargetGroups"][0]["TargetGroupArn"]
    actions = [{"Type": "forward", "TargetGroupArn": group}]
    elb.create_listener(LoadBalancerArn=balancer["LoadBalancerArn"], Protocol="HTTP", Port=80, DefaultActions=actions)
    ecs.register_task_definition(**definition)
    service = {"loadBalancers": [{"targetGroupArn": group, "containerName": "web", "containerPort": 80}]}
    if is_awsvpc:
        network = {"subnets": subnets, "securityGroups": [security_group]}
        service["networkConfiguration"] = {"awsvpcConfiguration": network}
    ecs.create_service(serviceName=name, taskDefinition=name, desiredCount=1, **service)
    until(lambda: "'healthy'" in str(elb.describe_target_health(TargetGroupArn=group)))
    return balancer | {"Actions": actions}


def container_of(family):
    labels = [f"task-definition-family={family}", "container-name=web"]
    return docker("ps", "--quiet", *(f"--filter=label=com.amazonaws.ecs.{label}" for label in labels))


def in_task(family, *command):
    return docker("exec", container_of(family), *command)


@contextlib.contextmanager
def forward(name):
    """Yields the local address."""
    with subprocess.Popen([PROGRAM, "forward", name, "0", "-o", "json"], stdout=subprocess.PIPE, text=True) as process:
        try:
            text = ""
            while not text.endswith("}\n") and (line := process.stdout.readline()):
                text += line
            yield json.loads(text)["address"]
        finally:
            process.terminate()

"""Follows the manual's recipes with the packaged image. Their ports are random, so this script isn't confined to one."""

import functools
import os
import pathlib
import re
import shutil
import subprocess
import sys

import boto3
from harness import PROGRAM, await_empty_engine, curl, deploy, docker, run, until, web_definition

TREE = pathlib.Path(__file__).parents[3]
IMAGE = run(PROGRAM, "version").replace(" ", ":")
# Testcontainers' own reaper is an image from Docker Hub.
os.environ.update(TESTCONTAINERS_RYUK_DISABLED="true", TESTCONTAINERS_CONNECTION_MODE="docker_host")
del os.environ["DRYDOCK_ENDPOINT"]


def recipe(name):
    return re.search(rf"```\w+\n(# {name}\n.*?)```", (TREE / "docs/guides/container.md").read_text(), re.DOTALL)[1]


def testcontainers_deploys_a_service():
    names = {}
    exec(recipe("conftest.py").replace('@pytest.fixture(scope="session")', ""), names)
    for endpoint in names["endpoint"]():
        deploy(web_definition("web"), functools.partial(boto3.client, endpoint_url=endpoint))
        assert until(functools.partial(curl, f"{endpoint}/_drydock/elb/web/")) == "web"


def compose_waits_for_the_health_check():
    text = recipe("compose.yaml").replace("build: .", f"image: {IMAGE}\n    command: [status]")
    pathlib.Path("compose.yaml").write_text(text)
    compose = ["docker-compose"] if shutil.which("docker-compose") else ["docker", "compose"]
    assert "ACTIVE" in run(*compose, "-f", "compose.yaml", "run", "--rm", "-T", "tests")
    assert "default" in run(PROGRAM, "cluster", "list"), "the command finds port 4566 by itself"
    run(*compose, "-f", "compose.yaml", "down", "--volumes")


def the_plugin_needs_no_program():
    test = f"""def test_deploy(drydock, tmp_path):
    file = tmp_path / "service.yaml"
    file.write_text("serviceName: web\\ndesiredCount: 1")
    assert drydock.deploy(file, {web_definition("web", "bridge", stopTimeout=2)})["runningCount"] == 1
    drydock.assert_no_failures()
"""
    pathlib.Path("test_image.py").write_text(test)
    for runtime in ["simulated", "docker"]:
        options = [f"--drydock-image={IMAGE}", f"--drydock-runtime={runtime}"]
        run(sys.executable, "-m", "pytest", "test_image.py", *options, env=os.environ | {"DRYDOCK_BIN": "missing"})


def up_starts_the_image():
    pathlib.Path("init").mkdir()
    pathlib.Path("init/queue.yaml").write_text(
        "Resources: {Jobs: {Type: AWS::SQS::Queue, Properties: {QueueName: jobs}}}"
    )
    with subprocess.Popen(
        [PROGRAM, "up", "--image", "--aws-port", "5000", "--init", "init"], stdout=subprocess.PIPE
    ) as up:
        try:
            assert any(b"Ctrl-C stops" in line for line in up.stdout)
            assert ":5000/" in boto3.client("sqs").get_queue_url(QueueName="jobs")["QueueUrl"]
        finally:
            up.terminate()
            up.communicate()
    assert up.returncode == 0
    for _ in range(2):
        run(PROGRAM, "up", "-d", "--image", "--aws-port", "5000")
        assert boto3.client("sqs").get_queue_url(QueueName="jobs")
    run(PROGRAM, "down")
    assert not docker("ps", "--all", "--quiet", "--filter", "label=drydock.up.volume")
    assert "drydock" in docker("volume", "ls", "--quiet").split()
    run(PROGRAM, "down", "--volumes")
    assert "drydock" not in docker("volume", "ls", "--quiet").split()


run(TREE / "cli/package/make", "image", "--quick", "--program", PROGRAM, "--out", "packages")
for check in [
    testcontainers_deploys_a_service,
    compose_waits_for_the_health_check,
    the_plugin_needs_no_program,
    up_starts_the_image,
]:
    check()
    await_empty_engine()
    until(lambda: not docker("volume", "ls", "--quiet"))

"""Two clusters on one engine share a subnet of eleven addresses. The chance that eight tasks need no second choice is 11 %."""

import json
import pathlib

from harness import MOUNTS, SMALL, await_empty_engine, docker, until, web_definition

NAMES = ["drydock", "other"]
subnet = {"id": "subnet-a", "availabilityZone": "us-east-1a", "cidr": "10.9.0.0/28"}
pathlib.Path("names.json").write_text(json.dumps({"subnets": [subnet]}))


def drydock(name, *arguments, **options):
    return docker("exec", "--interactive", name, "drydock", *arguments, **options)


for name in NAMES:
    docker("create", f"--name={name}", *MOUNTS, "drydock", *SMALL, "--names=/names.json")
    docker("cp", "names.json", f"{name}:/")
    docker("start", name)
    until(lambda name=name: "ready after" in docker("logs", name))
    drydock(name, "task-definition", "register", "-f", "-", input=json.dumps(web_definition(name)))
    drydock(name, "task", "run", name, "--count=4", "--subnet=subnet-a", "--wait=running")

docker("rm", "--force", "other")
until(lambda: "other" not in docker("ps", "--all"))
assert drydock("drydock", "task", "list").count("RUNNING") >= 4
docker("rm", "--force", "drydock")
await_empty_engine()

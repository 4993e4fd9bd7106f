"""Rehearses deployments of a service that `drydock dev` runs. The argument is a function of this file."""

import copy
import json
import os
import pathlib
import shutil
import subprocess
import sys
from concurrent.futures import ThreadPoolExecutor

from harness import BUSYBOX, PROGRAM, await_empty_engine, run

# An open cluster knows a task by its session's token, and checks no signature.
SERVER = r"""set -e
echo open >/www/index.html
token=$(busybox wget -qO- "http://169.254.170.2$AWS_CONTAINER_CREDENTIALS_RELATIVE_URI" | busybox sed 's/.*"Token": *"\([^"]*\).*/\1/')
busybox wget -qO- --post-data "{\"QueueUrl\": \"$QUEUE\"}" --header 'Content-Type: application/x-amz-json-1.0' --header 'X-Amz-Target: AmazonSQS.ReceiveMessage' \
    --header "X-Amz-Security-Token: $token" --header "Authorization: AWS4-HMAC-SHA256 Credential=any/20270101/us-east-1/sqs/aws4_request, SignedHeaders=host, Signature=0" "$AWS_ENDPOINT_URL"
exec busybox httpd -f -h /www -p "${1:-8080}"
"""
DOCKERFILE = f'FROM {BUSYBOX}\nCOPY server /www/server\nCMD ["sh", "/www/server"]\n'


def rehearse(name, *flags, task=None, **container):
    """Returns the exit code and the output. `task` and `container` have the changed fields."""
    definition = copy.deepcopy(DEFINITION) | (task or {})
    definition["containerDefinitions"][0] |= container
    file = pathlib.Path(f"../{name}.json")
    file.write_text(json.dumps(definition))
    result = subprocess.run([PROGRAM, "simulate", "--deploy", f"api={file}", *flags], capture_output=True, text=True, timeout=600, check=False)
    return result.returncode, result.stdout if "--output=json" in flags else " ".join((result.stdout + result.stderr).split())


def rehearse_all(changes, *flags):
    def one(name):
        own_flags, fields = changes[name]
        return rehearse(name, *flags, *own_flags, **fields)

    with ThreadPoolExecutor(4) as pool:
        return dict(zip(changes, pool.map(one, changes), strict=True))


def role(name):
    return {"task": {"taskRoleArn": DEFINITION["taskRoleArn"].replace("reader", name)}}


def variable(name, value):
    return {"environment": [*DEFINITION["containerDefinitions"][0]["environment"], {"name": name, "value": value}]}


def check(command):
    return {"healthCheck": {"command": ["CMD-SHELL", command], "interval": 5, "retries": 2}}


def one_trial():
    code, output = rehearse("unchecked", readonlyRootFilesystem=True)
    assert code == 0 and "Not checked" in output and "readonlyRootFilesystem of container app" in output, output
    code, output = rehearse("tried", "--trial", readonlyRootFilesystem=True)
    assert code == 4 and "in the trial" in output and "against the cluster's data" in output, output
    assert "trial" not in run(PROGRAM, "ps") + run(PROGRAM, "task-definition", "list")


def mistakes():
    named = {
        "port": (2, "8080", [], {"portMappings": [{"containerPort": 9090}]}),
        "percent": (4, "maximumPercent", ["--maximum-percent=120"], {}),
        "secret": (4, "ssm:GetParameters", [], {"secrets": [{"name": "TOKEN", "valueFrom": "unreadable"}]}),
        "role": (0, "sqs:ReceiveMessage", [], role("execution")),
        "curl": (4, "curl", ["--trial"], check("curl -f http://localhost:8080/")),
        "loopback": (4, "127.0.0.1", ["--trial"], {"command": ["sh", "/www/server", "127.0.0.1:8080"]}),
        "path": (4, "gets 404 from /helth", ["--trial", "--set=HealthCheckPath=/helth"], {}),
        "name": (0, "apii.shop.internal", [], variable("PEER", "http://apii.shop.internal:8080")),
        "read-only": (4, "ead-only", ["--trial"], {"readonlyRootFilesystem": True}),
        "architecture": (0, "built for amd64", [], {"task": {"runtimePlatform": {"cpuArchitecture": "ARM64", "operatingSystemFamily": "LINUX"}}}),
    }
    results = rehearse_all({name: row[2:] for name, row in named.items()})
    missed = {name: results[name] for name, (code, text, *_) in named.items() if results[name][0] != code or text not in results[name][1].split("Not checked")[0]}
    assert not missed, missed


def correct_deployments():
    image = DEFINITION["containerDefinitions"][0]["image"]
    sidecar = {"name": "sidecar", "image": BUSYBOX, "command": ["busybox", "sleep", "9999"], "linuxParameters": {"initProcessEnabled": True}}
    containers = {"containerDefinitions": [dict(DEFINITION["containerDefinitions"][0]), sidecar]}
    logs = {"awslogs-group": "api", "awslogs-region": "us-east-1", "awslogs-stream-prefix": "api"}
    run(PROGRAM, "stack", "deploy", "logs", "-f", "../logs.yaml")
    changes = {
        "same": ([], {}),
        "tag": ([], {"image": image.replace(":1", ":2")}),
        "variable": ([], variable("LOG_LEVEL", "debug")),
        "name": ([], variable("PEER", "http://api.shop.internal:8080")),
        "secret": ([], {"secrets": [{"name": "TOKEN", "valueFrom": "readable"}]}),
        "role": ([], role("owner")),
        "size": ([], {"task": {"cpu": "512", "memory": "1024"}}),
        "memory": ([], {"memory": 256}),
        "check": ([], check("busybox wget -qO- http://127.0.0.1:8080/")),
        "command": ([], {"command": ["sh", "/www/server", "0.0.0.0:8080"]}),
        "sidecar": ([], {"task": containers}),
        "logs": ([], {"logConfiguration": {"logDriver": "awslogs", "options": logs}}),
        "ulimits": ([], {"ulimits": [{"name": "nofile", "softLimit": 1024, "hardLimit": 1024}]}),
        "stop": ([], {"stopTimeout": 60}),
        "platform": ([], {"task": {"runtimePlatform": {"cpuArchitecture": "X86_64", "operatingSystemFamily": "LINUX"}}}),
        "slow-requests": (["--request-time=20s", "--request-rate=2"], {}),
        "percent": (["--minimum-healthy-percent=50", "--maximum-percent=150"], {}),
        "path": (["--set=HealthCheckPath=/server"], {}),
        "delay": (["--deregistration-delay=30", "--request-time=1s", "--request-rate=5"], {}),
        "breaker": (["--set=deploymentCircuitBreaker.enable=true", "--set=deploymentCircuitBreaker.rollback=true"], {}),
    }
    for flags in [[], ["--trial"]]:
        results = rehearse_all(changes, "--output=json", *flags)
        alarms = {name: output[:2000] for name, (code, output) in results.items() if code != 0 or json.loads(output)["verdict"]["problems"]}
        assert len(results) == 20 and not alarms, alarms


del os.environ["DRYDOCK_ENDPOINT"]
pathlib.Path("api/app").mkdir(parents=True)
pathlib.Path("logs.yaml").write_text("Resources: { Logs: { Type: AWS::Logs::LogGroup, Properties: { LogGroupName: api } } }\n")
os.chdir("api")
shutil.copy(pathlib.Path(__file__).with_name("trials.yaml"), ".")
for name, text in {"drydock.yaml": "cloudformation: trials.yaml\nimages: { api: app }\n", "app/Dockerfile": DOCKERFILE, "app/server": SERVER}.items():
    pathlib.Path(name).write_text(text)
run(PROGRAM, "dev", "--once")
DEFINITION = json.loads(run(PROGRAM, "task-definition", "describe", "api", "-o", "json"))["taskDefinition"]
globals()[sys.argv[1]]()
run(PROGRAM, "down", "--volumes")
await_empty_engine()

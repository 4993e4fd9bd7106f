"""Drydock on machines that lack something. The argument names the scenario."""

import base64
import hashlib
import http.server
import json
import os
import pathlib
import socket
import subprocess
import sys
import threading

import boto3
from harness import (
    BUSYBOX,
    PORT,
    PROGRAM,
    SMALL,
    await_empty_engine,
    container_of,
    curl,
    deploy,
    docker,
    run,
    until,
    web_definition,
)

TREE = pathlib.Path(__file__).resolve().parents[3]
STEPS = ["engine", "tools", "network", "cluster", "task", "load-balancer", "private-name"]


def doctor():
    """Returns the exit code, and the entries by their steps."""
    result = subprocess.run([PROGRAM, "doctor", "-o", "json"], capture_output=True, text=True, check=False)
    report = json.loads(result.stdout)
    assert [entry["step"] for entry in report["steps"]] == STEPS, report
    assert report["passed"] == (result.returncode == 0), result
    await_empty_engine()
    assert "hello" not in docker("images") and not pathlib.Path(".local/share/drydock/doctor").exists()
    return result.returncode, {entry["step"]: entry for entry in report["steps"]}


def make_image():
    run(TREE / "cli/package/make", "image", "--quick", "--program", PROGRAM, "--out", "packages")


def healthy():
    docker("network", "create", "--subnet=10.213.0.0/20", "in-the-way")
    code, steps = doctor()
    assert (code, steps["private-name"]["outcome"]) == (0, "ok"), steps


def firewall():
    run("iptables", "--insert", "OUTPUT", "--destination", "10.213.0.0/16", "--jump", "DROP")
    code, steps = doctor()
    assert [code, *(steps[step]["outcome"] for step in STEPS[-3:])] == [4, "ok", "failed", "not-tried"], steps
    assert "firewall or VPN" in steps["load-balancer"]["detail"], steps

    run("iptables", "--flush", "OUTPUT")
    run("sysctl", "--write", "net.bridge.bridge-nf-call-iptables=1")
    run("iptables", "--insert", "DOCKER-USER", "--jump", "DROP")
    code, steps = doctor()
    assert [code, *(steps[step]["outcome"] for step in STEPS[-3:])] == [4, "ok", "ok", "failed"], steps
    assert "forward packets" in steps["private-name"]["fix"], steps


def hung_server():
    """A server that has stopped accepting connections is as silent as a firewall, but isn't the machine's fault."""
    run(PROGRAM, *SMALL, "--detach", f"--aws-port={PORT}")
    deploy(web_definition("web", stopTimeout=2))
    docker("pause", container_of("web"))
    task = boto3.client("ecs").describe_tasks(tasks=boto3.client("ecs").list_tasks()["taskArns"])["tasks"][0]
    address = task["containers"][0]["networkInterfaces"][0]["privateIpv4Address"]
    callers = [socket.socket() for _ in range(30)]
    for caller in callers:
        caller.setblocking(False)
        caller.connect_ex((address, 80))

    def failures():
        report = subprocess.run([PROGRAM, "check", "-o", "json"], capture_output=True, check=False).stdout
        return [one["name"] for one in json.loads(report).get("findings", []) if "FAILING" in one["verdict"]]

    assert until(failures) == ["target-unhealthy"]
    run(PROGRAM, "down", "--volumes")


def serve_private_registry():
    """Serves one image to the user `ann`, and returns the registry's address."""
    container = docker("create", BUSYBOX, "sh")
    layer = subprocess.run(["docker", "export", container], capture_output=True, check=True).stdout
    docker("rm", container)
    files = {}

    def store(content, kind):
        digest = f"sha256:{hashlib.sha256(content).hexdigest()}"
        files[digest] = (content, f"application/vnd.oci.image.{kind}")
        return {"digest": digest, "size": len(content), "mediaType": files[digest][1]}

    layers = [store(layer, "layer.v1.tar")]
    config = {"architecture": docker("version", "--format", "{{.Server.Arch}}"), "os": "linux"}
    config["rootfs"] = {"type": "layers", "diff_ids": [layers[0]["digest"]]}
    manifest = {"schemaVersion": 2, "config": store(json.dumps(config).encode(), "config.v1+json"), "layers": layers}
    files["1"] = files[store(json.dumps(manifest).encode(), "manifest.v1+json")["digest"]]

    class Registry(http.server.BaseHTTPRequestHandler):
        def do_HEAD(self):
            is_known = self.headers["Authorization"] == f"Basic {base64.b64encode(b'ann:in-keychain').decode()}"
            content, kind = files.get(self.path.rsplit("/", 1)[1], (b"{}", "application/json"))
            self.send_response(200 if is_known else 401)
            self.send_header("WWW-Authenticate", 'Basic realm="test"')
            self.send_header("Content-Type", kind)
            self.send_header("Content-Length", str(len(content) if is_known else 0))
            self.end_headers()
            return content if is_known else b""

        def do_GET(self):
            self.wfile.write(self.do_HEAD())

    server = http.server.ThreadingHTTPServer(("127.0.0.1", 0), Registry)
    threading.Thread(target=server.serve_forever, daemon=True).start()
    return f"127.0.0.1:{server.server_port}"


def logins():
    make_image()
    registry = serve_private_registry()
    pathlib.Path("bin").mkdir()
    keychain = pathlib.Path("bin/docker-credential-test")
    keychain.write_text('#!/bin/sh\necho \'{"Username": "ann", "Secret": "in-keychain"}\'\n')
    keychain.chmod(0o755)
    os.environ["PATH"] += f":{keychain.parent.resolve()}"
    run(PROGRAM, *SMALL, "--detach", "--image", f"--aws-port={PORT}")
    ecs = boto3.client("ecs")
    container = {"name": "job", "image": f"{registry}/job:1", "memory": 64, "command": ["/bin/sh", "-c", "exit 7"]}
    ecs.register_task_definition(family="job", containerDefinitions=[container])

    def run_job():
        arn = ecs.run_task(taskDefinition="job")["tasks"][0]["taskArn"]
        until(lambda: ecs.describe_tasks(tasks=[arn])["tasks"][0]["lastStatus"] == "STOPPED")
        return ecs.describe_tasks(tasks=[arn])["tasks"][0]

    assert run_job()["stoppedReason"].startswith("CannotPullContainerError")
    # The user logs in while the cluster runs.
    pathlib.Path(".docker").mkdir(exist_ok=True)
    pathlib.Path(".docker/config.json").write_text(json.dumps({"credHelpers": {registry: "test"}}))
    task = run_job()
    assert task["containers"][0].get("exitCode") == 7, task
    search = [
        "grep",
        "--recursive",
        "--devices=skip",
        "--quiet",
        "in-keychain",
        "/srv/docker/containers",
        "/srv/docker/volumes",
    ]
    assert subprocess.run(search, check=False).returncode == 1, "the password is stored"
    run(PROGRAM, "down", "--volumes")
    until(lambda: "supply-logins" not in run("ps", "-eo", "args"))


def other_network():
    """As with Docker Desktop, the machine has no route to the bridge's range. Its two halves keep the published port working."""
    for half in ["172.17.0.0/17", "172.17.128.0/17"]:
        run("ip", "route", "add", half, "dev", "docker0")
    run("ip", "route", "delete", "172.17.0.0/16")
    del os.environ["DRYDOCK_ENDPOINT"]
    docker("tag", BUSYBOX, "guest/busybox:1")
    pathlib.Path("drydock.yaml").write_text("cloudformation: stack.yaml\n")
    pathlib.Path("stack.yaml").write_text((TREE / "tests/guest/stack.yaml").read_text().replace("/passwd", "/hostname"))
    assert (
        subprocess.run([PROGRAM, "dev", "--once", "--image=mistyped:1"], capture_output=True, check=False).returncode
        != 0
    )
    make_image()
    for _ in ["creates the cluster", "finds its data again"]:
        run(PROGRAM, "dev", "--once")
        url = run(PROGRAM, "service", "open", "front")
        assert url.endswith(".elb.localhost:4566") and until(lambda url=url: curl(f"{url}/hostname")), url
        assert "data is kept in the volume" in run(PROGRAM, "down")
    run(PROGRAM, "down", "--volumes")
    await_empty_engine()
    assert not json.loads(pathlib.Path(".local/share/drydock/projects.json").read_text())["projects"]


{scenario.__name__: scenario for scenario in [healthy, firewall, hung_server, logins, other_network]}[sys.argv[1]]()

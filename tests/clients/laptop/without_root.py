"""A user who isn't root, and whose engine is named only by a context, gets port 80."""

import os
import pathlib
import shutil
import subprocess

from harness import PORT, PROGRAM, SMALL, await_empty_engine, curl, deploy, run, until, web_definition

HOME = pathlib.Path("/srv/home")
SOCKET = pathlib.Path("/run/moved.sock")
HOME.mkdir()
os.chown(HOME, 1000, 1000)
program = shutil.copy(PROGRAM, HOME)
pathlib.Path("/run/docker.sock").rename(SOCKET)
os.chown(SOCKET, 0, 2000)
user = {"user": 1000, "group": 1000, "cwd": HOME, "env": {"HOME": str(HOME), "PATH": "/usr/local/bin:/usr/bin"}}
run("docker", "context", "create", "moved", "--docker", f"host=unix://{SOCKET}", **user)
run("docker", "context", "use", "moved", **user)

output = run(program, *SMALL, "--once", "--data-dir=simulated", extra_groups=[], **user)
assert "containers are simulated" in output and "(Docker's context moved) is closed to this user" in output, output

with subprocess.Popen(
    [program, *SMALL, f"--aws-port={PORT}"], stdout=subprocess.PIPE, extra_groups=[2000], **user
) as up:
    try:
        assert any(b"Ctrl-C stops" in line for line in up.stdout)
        address = deploy(web_definition("web", stopTimeout=2))["DNSName"]
        assert until(lambda: curl(address)) == curl(f"{address}:8080") == "web"
        until(lambda: run(PROGRAM, "service", "open", "web") == f"http://{address}")
    finally:
        up.terminate()
        up.communicate()
SOCKET.rename("/run/docker.sock")
await_empty_engine()

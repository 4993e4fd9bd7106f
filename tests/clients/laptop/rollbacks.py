"""`drydock dev` notices old code after a rollback. With the argument `watching`, it also recovers without a save, and replaces a
task that has a fixed host port."""

import os
import pathlib
import subprocess
import sys

from harness import BUSYBOX, PROGRAM, await_empty_engine, curl, run, until

LOG = pathlib.Path("/run/dev.log")
BREAKER = "      DeploymentConfiguration: { DeploymentCircuitBreaker: { Enable: true, Rollback: true } }\n"
# A version crashes until its file exists, so the same build can fail and later succeed.
DOCKERFILE = f"""FROM {BUSYBOX}
COPY version /www/index.html
CMD read version </www/index.html; test -e /allowed/$version$SUFFIX && exec busybox httpd -f -h /www
"""
PROJECT = """cloudformation: site.yaml
images: { site: { build: app } }
services: { web: { volumes: ["./allowed:/allowed"], environment: { SUFFIX: "" } } }
"""
FIXED_PORT = """  Bridged:
    Type: AWS::ECS::TaskDefinition
    Properties:
      ContainerDefinitions:
        - { Name: app, Image: site, Memory: 64, StopTimeout: 2, Command: [busybox, httpd, -f, -h, /www], PortMappings: [{ ContainerPort: 80, HostPort: 8099 }] }
  Fixed: { Type: AWS::ECS::Service, Properties: { ServiceName: fixed, TaskDefinition: !Ref Bridged, DesiredCount: 1 } }
"""


def save(name, text=""):
    path = pathlib.Path(name)
    path.parent.mkdir(parents=True, exist_ok=True)
    path.write_text(text)


def once_fails():
    result = subprocess.run([PROGRAM, "dev", "--once"], capture_output=True, text=True, timeout=600, check=False)
    assert result.returncode == 4 and "web runs an outdated version" in result.stderr and "rolled back" in result.stdout, result


def watch(scenario):
    with LOG.open("w") as log, subprocess.Popen([PROGRAM, "dev"], stdout=log, stderr=log) as dev:
        try:
            scenario()
        finally:
            dev.terminate()
            sys.stderr.write(LOG.read_text())


def recovery():
    until(lambda: "Watching for changes" in LOG.read_text())
    save("app/version", "3")
    until(lambda: "the next attempt is in 30 s" in LOG.read_text())
    assert "the deployment of web was rolled back" in LOG.read_text()
    save("allowed/3")
    until(lambda: "web runs the new version" in LOG.read_text() and curl(web) == "3")
    until(lambda: curl("http://127.0.0.1:8099") == "3")
    assert "fixed uses the host port 8099" in LOG.read_text()


del os.environ["DRYDOCK_ENDPOINT"]
save("site/drydock.yaml", PROJECT)
os.chdir("site")
template = pathlib.Path(__file__).with_name("site.yaml").read_text().split("  Worker:")[0] + BREAKER
save("site.yaml", template + (FIXED_PORT if "watching" in sys.argv else ""))
save("app/Dockerfile", DOCKERFILE)
save("app/version", "1")
save("allowed/1")
run(PROGRAM, "dev", "--once")
web = run(PROGRAM, "service", "open", "web")

if "watching" in sys.argv:
    watch(recovery)
    # A variable leaves the image as it is.
    save("drydock.yaml", PROJECT.replace('""', "missing"))
    once_fails()
    once_fails()
else:
    save("app/version", "2")
    watch(lambda: until(lambda: "ROLLBACK_SUCCESSFUL" in run(PROGRAM, "service-deployment", "list", "web")))
    assert curl(web) == "1"
    once_fails()
    save("allowed/2")
    run(PROGRAM, "dev", "--once")
    assert curl(web) == "2"

run(PROGRAM, "down", "--volumes")
await_empty_engine()
assert "drydock-dev" not in run("docker", "images")

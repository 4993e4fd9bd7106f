"""`drydock dev` follows saved files. With the argument `image`, the cluster runs in a container behind one port."""

import json
import os
import pathlib
import shutil
import subprocess
import sys

from harness import BUSYBOX, PROGRAM, SMALL, await_empty_engine, curl, docker, run, start, status, until

IN_CONTAINER = "image" in sys.argv
LOG = pathlib.Path("/run/dev.log")
DEBUGGER = "http://127.0.0.1:9229"
DOCKERFILE = f"""FROM {BUSYBOX}
COPY --from={BUSYBOX} /bin/busybox /bin/rm
COPY www /www
COPY version /www/version
CMD ["sh", "-c", "echo mode $MODE | busybox tee /www/mode; exec busybox httpd -f -h /www"]
"""
PROJECT = """cloudformation: site.yaml
images:
  site: { build: app, watch: [{ path: app/www, action: sync, target: /www }] }
services:
  web: { environment: { MODE: local, AWS_ACCESS_KEY_ID: AKIADECOY, AWS_SECRET_ACCESS_KEY: DECOY, AWS_PROFILE: DECOY }, volumes: ["./.aws:/.aws"] }
  worker: { command: "busybox httpd -f -p 9229 -h /www", ports: [9229], volumes: ["./data:/www/data", "./app/www/mounted:/www/mounted"] }
setup:
  - { service: worker, command: [sh, -c, "echo seeded >>/www/data/seeds"] }
"""


def save(name, text):
    path = pathlib.Path(name)
    path.parent.mkdir(parents=True, exist_ok=True)
    path.write_text(text)


def await_line(text):
    until(lambda: text in LOG.read_text() or dev.poll() is not None)
    assert text in LOG.read_text()


def web_task():
    return json.loads(run(PROGRAM, "task", "list", "--service=web", "-o", "json"))["taskArns"][0]


def overrides_apply_and_are_no_drift():
    assert curl(f"{web}/mode") == "mode local"
    await_line("mode local")
    assert until(lambda: curl(f"{DEBUGGER}/data/seeds")) == "seeded"
    assert "match the template" in run(PROGRAM, "stack", "drift", "site")
    definition = run(PROGRAM, "task-definition", "describe", "site", "-o", "json")
    assert "production" in definition and "site:release" in definition and "9229" not in definition


def files_are_synchronized_and_reach_later_tasks():
    task = web_task()
    save("app/www/new folder/page", "synchronized")
    until(lambda: curl(f"{web}/new%20folder/page") == curl(f"{DEBUGGER}/new%20folder/page") == "synchronized")
    output = run(PROGRAM, "run", "web", "--", "sh", "-c", "busybox cat /www/new*/page /.aws/*; busybox env")
    assert "synchronized" in output and "AWS_ENDPOINT_URL=" in output and "DECOY" not in output, output
    save("app/www/mounted/page", "mine")
    await_line("synchronized /www/mounted/page to worker")
    assert pathlib.Path("app/www/mounted/page").stat().st_uid == 1000
    shutil.rmtree("app/www/new folder")
    until(lambda: status(f"{web}/new%20folder/page") == 404)
    assert web_task() == task


def a_failed_build_changes_nothing_and_the_next_reaches_both_services():
    save("app/Dockerfile", DOCKERFILE + "COPY missing /\n")
    await_line("the previous version of site keeps running")
    save("app/version", "2")
    until(lambda: LOG.read_text().count("keeps running") > 1)
    assert curl(f"{web}/version") == "1"
    save("app/Dockerfile", DOCKERFILE)
    until(lambda: curl(f"{web}/version") == curl(f"{DEBUGGER}/version") == "2")


def the_project_file_and_the_stack_are_followed():
    save("drydock.yaml", PROJECT + "imagse: {}\n")
    await_line("imagse")
    save("drydock.yaml", PROJECT.replace("MODE: local", "MODE: verbose"))
    until(lambda: curl(f"{web}/mode") == "mode verbose")
    save("site.yaml", pathlib.Path("site.yaml").read_text() + "Outputs: { Added: { Value: later } }\n")
    await_line("output Added")


if IN_CONTAINER:
    start(*SMALL)
else:
    del os.environ["DRYDOCK_ENDPOINT"]
save("site/drydock.yaml", PROJECT)
os.chdir("site")
shutil.copy(pathlib.Path(__file__).with_name("site.yaml"), ".")
for name, text in {"app/Dockerfile": DOCKERFILE + "CMD echo crashing; exit 1", "app/version": "1", "app/www/index.html": "", "data/seeds": ""}.items():
    save(name, text)
save(".aws/credentials", "DECOY")
save("app/www/mounted/page", "")
os.chown("app/www/mounted/page", 1000, 1000)

with LOG.open("w") as log, subprocess.Popen([PROGRAM, "dev"], stdout=log, stderr=log) as dev:
    try:
        await_line("| crashing")
        save("app/Dockerfile", DOCKERFILE)
        await_line("Watching for changes")
        web = run(PROGRAM, "service", "open", "web")
        assert web in LOG.read_text()
        overrides_apply_and_are_no_drift()
        files_are_synchronized_and_reach_later_tasks()
        a_failed_build_changes_nothing_and_the_next_reaches_both_services()
        the_project_file_and_the_stack_are_followed()
    finally:
        dev.kill()
        sys.stderr.write(LOG.read_text())

# The next run picks up what was saved in between, and doesn't repeat the set-up.
save("app/version", "3")
run(PROGRAM, "dev", "--once")
assert curl(f"{web}/version") == "3"
assert pathlib.Path("data/seeds").read_text() == "seeded\n"

if IN_CONTAINER:
    run(PROGRAM, "dev", "--destroy")
    assert "web" not in run(PROGRAM, "ps")
    docker("rm", "--force", "drydock")
else:
    run(PROGRAM, "down")
await_empty_engine()

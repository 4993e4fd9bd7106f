"""The time from a saved file to the new response, under `drydock dev` and `docker compose watch`.

Usage: .ci/with-engine target/current-docker python3 tests/benches/saved_file.py PROGRAM
It needs the default ports, a static busybox, and Compose with buildx as Docker's plugins.
"""

import contextlib
import http.client
import os
import shutil
import statistics
import subprocess
import sys
import tempfile
import time
from collections.abc import Iterator
from pathlib import Path

ROUNDS = 9
WAIT_SECONDS_MAX = 120
POLL_SECONDS = 0.02
# Both tools clean up after an update, which must not slow the next round.
REST_SECONDS = 5
DOCKERFILE = """FROM scratch
COPY busybox /
COPY www /www
COPY rebuilt /www/rebuilt
CMD ["/busybox", "httpd", "-f", "-h", "/www"]
"""
COMPOSE = """services:
  web:
    build: .
    init: true
    ports: ["PORT:80"]
    develop:
      watch:
        - { path: www, action: sync, target: /www }
        - { path: rebuilt, action: rebuild }
"""


def await_page(address: str, name: str, text: str) -> None:
    """Poll until the page has this text."""
    deadline = time.monotonic() + WAIT_SECONDS_MAX
    while time.monotonic() < deadline:
        connection = http.client.HTTPConnection(address, timeout=0.2)
        with contextlib.suppress(OSError, http.client.HTTPException), contextlib.closing(connection):
            connection.request("GET", f"/{name}")
            if connection.getresponse().read().decode() == text:
                return
        time.sleep(POLL_SECONDS)
    raise TimeoutError(address)


@contextlib.contextmanager
def application(folder: Path, port: int, command: list[str], cleanup: list[str]) -> Iterator[None]:
    """Create the application, and run it with the command."""
    (folder / "www").mkdir(parents=True)
    shutil.copy("/bin/busybox", folder)
    (folder / "Dockerfile").write_text(DOCKERFILE)
    (folder / "compose.yaml").write_text(COMPOSE.replace("PORT", str(port)))
    for name in ["rebuilt", "www/synchronized", "www/index.html"]:
        (folder / name).write_text("first")
    with subprocess.Popen(command, cwd=folder, stdout=sys.stderr) as process:
        try:
            await_page(f"127.0.0.1:{port}", "rebuilt", "first")
            yield
        finally:
            process.terminate()
            subprocess.run(cleanup, cwd=folder, stdout=sys.stderr, check=True)


def measure(file: Path, address: str) -> float:
    """Save a text that no build has cached, and return the seconds until it is served."""
    time.sleep(REST_SECONDS)
    start = time.monotonic()
    file.write_text(str(start))
    await_page(address, file.name, str(start))
    return time.monotonic() - start


def main(program: str, scratch: Path) -> None:
    """Alternate between both tools, and print the medians."""
    os.environ["XDG_DATA_HOME"] = str(scratch / "data")
    with (
        application(scratch / "ours", 8101, [program, "dev"], [program, "down", "--volumes"]),
        application(scratch / "theirs", 8102, ["docker", "compose", "up", "--watch"], ["docker", "compose", "down"]),
    ):
        balancer = subprocess.check_output([program, "service", "open", "web"], text=True).strip().split("://")[1]
        for name in ["rebuilt", "www/synchronized"]:
            drydock_times = []
            compose_times = []
            for _ in range(ROUNDS):
                drydock_times.append(measure(scratch / "ours" / name, balancer))
                compose_times.append(measure(scratch / "theirs" / name, "127.0.0.1:8102"))
            drydock = statistics.median(drydock_times)
            compose = statistics.median(compose_times)
            sys.stdout.write(f"{name}: Drydock {drydock:.2f} s, Compose {compose:.2f} s, {drydock / compose:.2f}\n")


if __name__ == "__main__":
    with tempfile.TemporaryDirectory() as temporary:
        main(str(Path(sys.argv[1]).resolve()), Path(temporary))

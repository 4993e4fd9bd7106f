"""Runs the cluster from Drydock's image, for machines that don't have the program or don't run Linux."""

from __future__ import annotations

import contextlib
import os
import platform
import shutil
import subprocess
import sys
import uuid
from collections.abc import Iterator, Sequence
from pathlib import Path

from pytest_drydock import program

WATCHER = """
import subprocess, sys
sys.stdin.read()
subprocess.run(sys.argv[1:], capture_output=True)
"""
"""Runs its arguments when pytest closes the pipe or is killed."""
USUAL_SOCKET = "/var/run/docker.sock"
"""Where the virtual machines of engines have their socket, and where the image expects it."""


def engine_socket(docker: str) -> str:
    """Return the selected engine's socket as that engine names it, by the rule of `drydock up --image`."""

    def ask(*words: str) -> str:
        # If the engine doesn't respond, `docker run` says so.
        return subprocess.run([docker, *words], capture_output=True, text=True, check=False).stdout.strip()

    if named := os.environ.get("DRYDOCK_ENGINE_SOCKET"):
        return named
    host = os.environ.get("DOCKER_HOST") or ask("context", "inspect", "--format", "{{.Endpoints.docker.Host}}")
    kernel, _, system = ask("info", "--format", "{{.KernelVersion}} {{.OperatingSystem}}").partition(" ")
    is_here = kernel == platform.release() and "Docker Desktop" not in system
    return host.removeprefix("unix://") if is_here and host.startswith("unix://") else USUAL_SOCKET


@contextlib.contextmanager
def up(image: str, options: Sequence[str], folder: Path, project: Path) -> Iterator[tuple[list[str], dict[str, str]]]:
    """Run `drydock up` in a container that can read the project's folder.

    Yields the command that runs `drydock` in that container, and the environment by which clients reach the cluster.
    """
    docker = shutil.which("docker")
    if docker is None:
        raise program.ProgramError(f"the image {image} needs the docker command, which isn't on PATH")
    name = f"drydock-pytest-{uuid.uuid4().hex[:12]}"
    command = [docker, "run", "--name", name, "--publish", "127.0.0.1::4566"]
    command += ["--volume", f"{engine_socket(docker)}:{USUAL_SOCKET}"]
    if sys.platform != "win32" and project != project.parent:
        # Options such as --init name files of the project.
        command += ["--volume", f"{project}:{project}:ro", "--workdir", str(Path.cwd())]
    removal = [sys.executable, "-I", "-S", "-c", WATCHER, docker, "rm", "--force", "--volumes", name]
    log = folder / "up.log"
    with subprocess.Popen(removal, stdin=subprocess.PIPE, start_new_session=True), log.open("wb") as output:
        process = subprocess.Popen(
            [*command, image, "up", *options],
            stdin=subprocess.DEVNULL,
            stdout=output,
            stderr=subprocess.STDOUT,
            start_new_session=True,
        )
        try:
            program.wait_until_ready(process, log)
            yield [docker, "exec", "--interactive", name, "drydock"], program.exports(log.read_text())
        finally:
            program.stop(process)

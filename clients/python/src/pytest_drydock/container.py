"""Runs the cluster from Drydock's image, for machines that don't have the program or don't run Linux."""

from __future__ import annotations

import contextlib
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
    command += ["--volume", "/var/run/docker.sock:/var/run/docker.sock"]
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

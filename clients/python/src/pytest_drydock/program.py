"""The `drydock` program: finds it, checks its version, and runs `drydock up` as long as it is needed."""

from __future__ import annotations

import contextlib
import importlib.util
import os
import re
import shutil
import subprocess
import sys
import time
from collections.abc import Iterator, Sequence
from pathlib import Path

OLDEST_VERSION = (0, 2, 0)
"""The first release that this plugin works with."""
VERSION_MAX_SECONDS = 30
"""Wait for `drydock --version`; a program that takes longer isn't Drydock."""
START_MAX_SECONDS = 180
"""Wait for `drydock up`, which itself gives up after about two minutes and then says why."""
STOP_MAX_SECONDS = 100
"""Wait for the end of `drydock up`, which gives tasks 75 s and controllers 10 s; then it is killed."""
LOOK_SECONDS = 0.05
"""Time between two looks at what `drydock up` says."""

READY = "Ctrl-C stops everything."
"""The last line that `drydock up` prints once all is ready."""
BOUND = """
import ctypes, os, signal, sys
PR_SET_PDEATHSIG = 1
ctypes.CDLL(None).prctl(PR_SET_PDEATHSIG, signal.SIGTERM)
os.execv(sys.argv[1], sys.argv[1:])
"""
"""Becomes the program that its arguments name, which Linux ends if pytest is killed. (Python's own way to prepare a new
process, `preexec_fn`, isn't safe beside threads, and workers of pytest-xdist have some.)"""


class ProgramError(Exception):
    """The program is missing, too old, or doesn't start a cluster."""


def bundled() -> str | None:
    """Return the program of the package drydock-ecs, on which a released plugin depends."""
    if importlib.util.find_spec("drydock_ecs") is None:
        return None
    return str(importlib.import_module("drydock_ecs").program())


def find() -> str:
    """Return the path of the program: that of DRYDOCK_BIN, the one that came with the plugin, or the one on PATH."""
    named = os.environ.get("DRYDOCK_BIN")
    found = shutil.which(named or bundled() or "drydock")
    if found is None and named:
        raise ProgramError(f"DRYDOCK_BIN is {named}, but there is no such program")
    if found is None:
        raise ProgramError("no drydock on PATH: install it, or set DRYDOCK_BIN to the path of the program")
    # A relative path would lead elsewhere once a test changes its folder.
    found = str(Path(found).absolute())
    check_version(found)
    return found


def check_version(program: str) -> None:
    """Refuse what isn't Drydock, or is older than `OLDEST_VERSION`."""
    try:
        run = subprocess.run([program, "--version"], capture_output=True, text=True, timeout=VERSION_MAX_SECONDS)
    except (OSError, subprocess.TimeoutExpired) as error:
        raise ProgramError(f"can't run {program}: {error}") from error
    found = re.match(r"drydock (\d+)\.(\d+)\.(\d+)", run.stdout)
    if found is None:
        said = (run.stdout + run.stderr).strip()
        raise ProgramError(f"{program} isn't Drydock: to --version it says {said!r}")
    if tuple(int(number) for number in found.groups()) < OLDEST_VERSION:
        oldest = ".".join(str(number) for number in OLDEST_VERSION)
        raise ProgramError(f"{program} is too old: it is {found[0]}, and pytest-drydock needs {oldest} or later")


@contextlib.contextmanager
def up(program: str, options: Sequence[str], folder: Path) -> Iterator[dict[str, str]]:
    """Run `drydock up` with its data in `folder`.

    Yields the environment by which clients reach the cluster: the variables that `up` tells its user to export.
    Afterwards only the logs are left in `folder`, and small files.
    """
    log, data = folder / "up.log", folder / "data"
    # Ports that are free: others may run clusters here, too.
    command = [program, "up", "--data-dir", str(data), "--api-port", "0", "--aws-port", "0", *options]
    with log.open("wb") as output:
        process = subprocess.Popen(
            [sys.executable, "-I", "-S", "-c", BOUND, *command],
            stdin=subprocess.DEVNULL,
            stdout=output,
            stderr=subprocess.STDOUT,
            # Ctrl-C is for pytest, which then ends this. Two signals would tell `up` not to wait for its containers.
            start_new_session=True,
        )
    try:
        wait_until_ready(process, log)
        yield exports(log.read_text())
    finally:
        stop(process)
    # 25 MB, which pytest would keep for three runs. After a failure `drydock up --clean` may need them.
    for path in data.iterdir():
        if path.is_dir() and path.name != "logs":
            shutil.rmtree(path)


def wait_until_ready(process: subprocess.Popen[bytes], log: Path) -> None:
    """Wait until the cluster takes requests and all its container instances are there."""
    deadline = time.monotonic() + START_MAX_SECONDS
    while READY not in log.read_text():
        if process.poll() is not None:
            raise ProgramError(f"drydock up ended with exit code {process.returncode}:\n{log.read_text()}")
        if time.monotonic() > deadline:
            raise ProgramError(f"drydock up isn't ready after {START_MAX_SECONDS} s:\n{log.read_text()}")
        time.sleep(LOOK_SECONDS)


def exports(text: str) -> dict[str, str]:
    """Return the variables of all lines that begin with `export`."""
    lines = [line.strip() for line in text.splitlines()]
    words = [word for line in lines if line.startswith("export ") for word in line.split()[1:]]
    return dict(word.split("=", 1) for word in words)


def stop(process: subprocess.Popen[bytes]) -> None:
    """End the cluster with its containers."""
    process.terminate()
    try:
        process.wait(STOP_MAX_SECONDS)
    finally:
        # After the time, or if somebody pressed Ctrl-C again. Its processes see that it is gone, and end, too.
        process.kill()
        process.wait()

"""The memory and the processor time of Drydock's own processes under an idle `drydock dev`, optionally beside another version.

Usage: .ci/with-engine python3 tests/benches/idle_dev.py PROGRAM [EARLIER_PROGRAM]
It needs the default ports, a static busybox, and root, to read the processes in containers.
"""

import contextlib
import os
import statistics
import subprocess
import sys
import tempfile
import time
from dataclasses import dataclass
from pathlib import Path

from saved_file import create, running

ROUNDS = 3
SETTLE_SECONDS = 10
IDLE_SECONDS = 20
PORT = 8101
PROJECT = f"""cloudformation: site.yaml
images: {{ site: {{ build: . }} }}
services: {{ web: {{ ports: ["{PORT}:80"] }} }}
"""


@dataclass
class Usage:
    """What some processes use together."""

    processes: int
    mib: float
    data_mib: float
    milliseconds_a_second: float


def own_processes(program: str) -> list[Path]:
    """Find the program's processes by its file, which the containers of its helpers mount under other names."""
    found = []
    for process in Path("/proc").glob("[0-9]*"):
        with contextlib.suppress(OSError):
            if (process / "exe").samefile(program):
                found.append(process)
    return found


def processor_seconds(processes: list[Path]) -> float:
    """Add the times of all threads, including those that have ended."""
    # Linux derives the id of a process's clock from its id.
    return sum(time.clock_gettime(~int(process.name) << 3 | 2) for process in processes)


def proportional_mib(processes: list[Path], field: str) -> float:
    """Add one kind of resident memory, with each shared page divided among the processes that have it."""
    lines = [line for process in processes for line in (process / "smaps_rollup").read_text().splitlines()]
    return sum(int(line.split()[1]) for line in lines if line.startswith(f"{field}:")) / 1024


def measure(program: str, scratch: Path) -> Usage:
    """Run a web service behind a load balancer in a new project, and leave it alone."""
    os.environ["XDG_DATA_HOME"] = str(scratch / "data")
    site = (Path(__file__).parents[1] / "clients/laptop/site.yaml").read_text()
    folder = scratch / "site"
    create(folder, {"drydock.yaml": PROJECT, "site.yaml": site.split("  Worker:")[0]})
    try:
        with running(folder, PORT, [program, "dev"]):
            time.sleep(SETTLE_SECONDS)
            processes = own_processes(program)
            before = processor_seconds(processes)
            time.sleep(IDLE_SECONDS)
            used = processor_seconds(processes) - before
            mib = proportional_mib(processes, "Pss")
            return Usage(len(processes), mib, proportional_mib(processes, "Pss_Anon"), used * 1000 / IDLE_SECONDS)
    finally:
        subprocess.run([program, "down", "--volumes"], cwd=folder, stdout=sys.stderr, check=True)


def report(name: str, unit: str, rounds: list[list[float]]) -> None:
    """Print each program's median."""
    own, *others = map(statistics.median, rounds)
    comparison = "".join(f" beside {other:.1f} {unit}, or {own / other:.2f} times" for other in others)
    sys.stdout.write(f"{name} of an idle dev: {own:.1f} {unit}{comparison}\n")


def main(programs: list[str]) -> None:
    """Let the programs take turns, because they need the same ports."""
    found: list[list[Usage]] = [[] for _ in programs]
    for _ in range(ROUNDS):
        for program, rounds in zip(programs, found, strict=True):
            with tempfile.TemporaryDirectory() as scratch:
                rounds.append(measure(program, Path(scratch)))
    report("Processes", "processes", [[usage.processes for usage in rounds] for rounds in found])
    report("Memory", "MiB", [[usage.mib for usage in rounds] for rounds in found])
    report("Memory without the program's file", "MiB", [[usage.data_mib for usage in rounds] for rounds in found])
    report("Processor time", "ms/s", [[usage.milliseconds_a_second for usage in rounds] for rounds in found])


if __name__ == "__main__":
    main([str(Path(program).resolve()) for program in sys.argv[1:3]])

"""Whole runs of pytest with the plugin: which program it takes, what it leaves, pytest-xdist, the README."""

import os
import re
import signal
import socket
import subprocess
import sys
from pathlib import Path
from urllib.parse import urlsplit

import pytest
from conftest import ROOT, WAIT_MAX_SECONDS, wait_until

USES_IT = "def test_it(drydock): pass"


def program(path: Path, says: str) -> str:
    path.write_text(f"#!/bin/sh\necho '{says}'\n")
    path.chmod(0o755)
    return str(path)


def answers(url: str) -> bool:
    address = urlsplit(url)
    with socket.socket() as client:
        return client.connect_ex((address.hostname, address.port)) == 0


def test_a_missing_program_is_told(pytester: pytest.Pytester, monkeypatch: pytest.MonkeyPatch):
    pytester.makepyfile(USES_IT)
    monkeypatch.setenv("DRYDOCK_BIN", "/nowhere/drydock")
    run = pytester.runpytest_inprocess()
    run.assert_outcomes(errors=1)
    run.stdout.fnmatch_lines(["DRYDOCK_BIN is /nowhere/drydock, but there is no such program"])
    monkeypatch.delenv("DRYDOCK_BIN")
    monkeypatch.setenv("PATH", str(pytester.path))
    run = pytester.runpytest_inprocess()
    run.stdout.fnmatch_lines(["no drydock on PATH: install it, or set DRYDOCK_BIN to the path of the program"])


@pytest.mark.parametrize(
    ("says", "told"),
    [
        ("drydock 0.1.9", "* is too old: it is drydock 0.1.9, and pytest-drydock needs 0.2.0 or later"),
        ("hello", "* isn't Drydock: to --version it says 'hello'"),
    ],
)
def test_an_unfit_program_is_told(pytester: pytest.Pytester, monkeypatch: pytest.MonkeyPatch, says: str, told: str):
    pytester.makepyfile(USES_IT)
    monkeypatch.setenv("DRYDOCK_BIN", program(pytester.path / "drydock", says))
    run = pytester.runpytest_inprocess()
    run.assert_outcomes(errors=1)
    run.stdout.fnmatch_lines([told])


def test_a_cluster_that_does_not_start_says_why(pytester: pytest.Pytester, monkeypatch: pytest.MonkeyPatch):
    pytester.makepyfile(USES_IT)
    monkeypatch.setenv("DOCKER_HOST", f"unix://{pytester.path}/none.sock")
    run = pytester.runpytest_inprocess("--drydock-runtime", "docker")
    run.assert_outcomes(errors=1)
    run.stdout.fnmatch_lines(["drydock up ended with exit code *", "*no Docker engine is reachable*"])
    pytester.makeini("[pytest]\ndrydock_runtime = dokcer")
    run = pytester.runpytest_inprocess()
    run.stdout.fnmatch_lines(["drydock_runtime is 'dokcer'; it can be simulated or docker"])


@pytest.mark.parametrize("end", [signal.SIGINT, signal.SIGKILL])
def test_nothing_outlives_pytest(pytester: pytest.Pytester, end: signal.Signals):
    pytester.makepyfile("""
        import signal
        from pathlib import Path

        def test_it(drydock):
            # A shell's background job, which this may be part of, ignores Ctrl-C.
            signal.signal(signal.SIGINT, signal.default_int_handler)
            Path("part").write_text(drydock.endpoint_url)
            Path("part").rename("url")
            signal.pause()
    """)
    # As in a terminal, where Ctrl-C reaches all of a group.
    run = subprocess.Popen([sys.executable, "-m", "pytest"], stdout=subprocess.DEVNULL, start_new_session=True)
    try:
        url = pytester.path / "url"
        wait_until(url.exists, "the test runs")
        assert answers(url.read_text())
        os.killpg(run.pid, end)
        run.wait(WAIT_MAX_SECONDS)
        wait_until(lambda: not answers(url.read_text()), "the cluster has gone")
    finally:
        run.kill()


def test_each_worker_has_a_cluster(pytester: pytest.Pytester):
    pytester.makepyfile("""
        import os
        from pathlib import Path
        import pytest

        @pytest.mark.parametrize("turn", range(2))
        def test_it(drydock, turn):
            assert drydock.client("ecs").list_clusters()["clusterArns"]
            Path(os.environ["PYTEST_XDIST_WORKER"]).write_text(drydock.endpoint_url)
    """)
    run = pytester.runpytest_subprocess("-n2", "--dist", "each")
    run.assert_outcomes(passed=4)
    urls = {path.read_text() for path in pytester.path.glob("gw*")}
    assert len(urls) == 2
    assert not any(answers(url) for url in urls)


def test_the_example_of_the_readme(pytester: pytest.Pytester):
    example = re.search(r"```python\n(.*?)```", (ROOT / "clients/python/README.md").read_text(), re.DOTALL)
    assert example
    pytester.makepyfile(test_web=example[1])
    (pytester.path / "examples").symlink_to(ROOT / "examples")
    pytester.runpytest_inprocess("test_web.py").assert_outcomes(passed=1)

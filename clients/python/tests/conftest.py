"""What the tests share: the repository's examples, quick deployments, a wait for conditions."""

import time
from collections.abc import Callable
from pathlib import Path

import pytest

pytest_plugins = ["pytester"]

ROOT = Path(__file__).parents[3]
WAIT_MAX_SECONDS = 60


@pytest.fixture(scope="session")
def drydock_up_options() -> list[str]:
    return ["--controllers", "1", "--fast", "--healthy-after", "100ms"]


@pytest.fixture(scope="session")
def web() -> Path:
    """The folder of an example with a service and its task definition."""
    return ROOT / "examples" / "web"


@pytest.fixture(scope="session")
def described() -> Path:
    """The folder with what `aws ecs describe-…` wrote of an application in another account, region and cluster."""
    return ROOT / "tests" / "described"


def wait_until(holds: Callable[[], bool], what: str) -> None:
    deadline = time.monotonic() + WAIT_MAX_SECONDS
    while not holds():
        assert time.monotonic() < deadline, f"not within {WAIT_MAX_SECONDS} s: {what}"
        time.sleep(0.05)

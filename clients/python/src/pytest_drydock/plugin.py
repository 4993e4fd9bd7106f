"""What pytest loads: the options and the fixtures."""

from __future__ import annotations

import os
import platform
from collections.abc import Iterator

import pytest

from pytest_drydock import container, program
from pytest_drydock.cluster import Cluster

RUNTIMES = ("simulated", "docker")

ROOM = {"--instance-cpu": 256 * 1024, "--instance-memory": 2048 * 1024}
"""What each instance offers unless the options say otherwise, as in `drydock ci`: tasks are sized for production."""

ELSEWHERE = (
    "AWS_PROFILE",
    "AWS_DEFAULT_PROFILE",
    "AWS_REGION",
    "AWS_SESSION_TOKEN",
    "AWS_IGNORE_CONFIGURED_ENDPOINT_URLS",
)
"""Variables that would lead AWS clients away from the cluster."""


def pytest_addoption(parser: pytest.Parser) -> None:
    """Add the options, and their defaults for pytest.ini and pyproject.toml."""
    text = "what runs the containers of the Drydock cluster: simulated (the default) or docker"
    parser.getgroup("drydock").addoption("--drydock-runtime", choices=RUNTIMES, help=text)
    parser.addini("drydock_runtime", text, default=RUNTIMES[0])
    text = "run the Drydock cluster from this container image instead of from the drydock program"
    parser.getgroup("drydock").addoption("--drydock-image", metavar="IMAGE", help=text)
    parser.addini("drydock_image", text)
    text = "make networks and permissions fail on the Drydock cluster as they do on AWS (the default)"
    parser.getgroup("drydock").addoption("--drydock-like-aws", action="store_true", help=text)
    parser.addini("drydock_like_aws", text, type="bool", default=True)


@pytest.fixture(scope="session")
def drydock_up_options() -> list[str]:
    """Further options of `drydock up`. Override this fixture to change them."""
    return ["--controllers", "1", "--fast"]


@pytest.fixture(scope="session")
def drydock_cluster(
    pytestconfig: pytest.Config, tmp_path_factory: pytest.TempPathFactory, drydock_up_options: list[str]
) -> Iterator[Cluster]:
    """A cluster for the whole session, or for each worker of pytest-xdist. Nothing resets it."""
    runtime = pytestconfig.getoption("drydock_runtime") or pytestconfig.getini("drydock_runtime")
    if runtime not in RUNTIMES:
        pytest.fail(f"drydock_runtime is {runtime!r}; it can be {' or '.join(RUNTIMES)}", pytrace=False)
    folder = tmp_path_factory.mktemp("drydock")
    given = {option.partition("=")[0] for option in drydock_up_options}
    room = [f"{option}={amount}" for option, amount in ROOM.items() if option not in given]
    options = ["--runtime", runtime, *room, *drydock_up_options]
    is_like_aws = pytestconfig.getoption("drydock_like_aws") or pytestconfig.getini("drydock_like_aws")
    if not is_like_aws and "--like-aws" not in given:
        options.append("--like-aws=false")
    image = pytestconfig.getoption("drydock_image") or pytestconfig.getini("drydock_image")
    if not image and platform.system() != "Linux":
        pytest.fail(
            "outside Linux, the cluster runs in a container: name its image with --drydock-image", pytrace=False
        )
    try:
        if image:
            with container.up(image, options, folder, pytestconfig.rootpath) as (command, environment):
                yield Cluster(image, environment, drydock_up_options, container_command=command)
        else:
            found = program.find()
            with program.up(found, options, folder) as environment:
                yield Cluster(found, environment, drydock_up_options)
    except program.ProgramError as error:
        pytest.fail(str(error), pytrace=False)


@pytest.fixture
def drydock(drydock_cluster: Cluster, monkeypatch: pytest.MonkeyPatch) -> Iterator[Cluster]:
    """The cluster, reset after the test. During the test, AWS clients and `drydock` find it by the environment."""
    for name in os.environ:
        if name in ELSEWHERE or name.startswith("AWS_ENDPOINT_URL_"):
            monkeypatch.delenv(name)
    for name, value in drydock_cluster.environment.items():
        monkeypatch.setenv(name, value)
    yield drydock_cluster
    drydock_cluster.reset()

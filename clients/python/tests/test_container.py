"""The socket that the plugin gives to Drydock's image."""

import platform

import pytest

from pytest_drydock.container import USUAL_SOCKET, engine_socket

OWN_KERNEL = platform.release()


@pytest.mark.parametrize(
    ("host", "engine", "expected"),
    [
        ("unix:///run/user/1000/docker.sock", f"{OWN_KERNEL} Debian", "/run/user/1000/docker.sock"),
        ("unix:///colima/docker.sock", "0.1 Ubuntu", USUAL_SOCKET),
        ("unix:///desktop/docker.sock", f"{OWN_KERNEL} Docker Desktop", USUAL_SOCKET),
        ("tcp://127.0.0.1:2375", f"{OWN_KERNEL} Debian", USUAL_SOCKET),
    ],
)
def test_only_an_engine_on_this_machine_has_the_selected_path(tmp_path, monkeypatch, host, engine, expected):
    docker = tmp_path / "docker"
    docker.write_text(f"#!/bin/sh\nif [ $1 = info ]; then echo '{engine}'; else echo '{host}'; fi\n")
    docker.chmod(0o755)
    monkeypatch.delenv("DOCKER_HOST", raising=False)
    monkeypatch.delenv("DRYDOCK_ENGINE_SOCKET", raising=False)
    assert engine_socket(str(docker)) == expected
    monkeypatch.setenv("DRYDOCK_ENGINE_SOCKET", "/named.sock")
    assert engine_socket(str(docker)) == "/named.sock"

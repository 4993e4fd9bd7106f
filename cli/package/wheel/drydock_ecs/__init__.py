"""Finds the `drydock` program that was installed with this package."""

import os
import sys
from importlib.metadata import files
from pathlib import Path


def program() -> Path:
    """Return the program's path, which works without an activated environment."""
    # Only the record of the installation knows which scheme the installer has used.
    for file in files("drydock-ecs") or []:
        if file.name == "drydock":
            return Path(str(file.locate())).resolve()
    raise FileNotFoundError("the installation of drydock-ecs lacks the program: install it again")


def main() -> None:
    """Become the program."""
    os.execv(program(), ["drydock", *sys.argv[1:]])

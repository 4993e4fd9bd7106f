"""A small tree in a temporary folder, for the scripts to work on."""

import os
import subprocess
from pathlib import Path

import pytest

CI = Path(__file__).resolve().parents[1]


class Tree:
    def __init__(self, root):
        self.root = root

    def write(self, name, text="text\n"):
        file = self.root / name
        file.parent.mkdir(parents=True, exist_ok=True)
        file.write_text(text)
        return file

    def run(self, script, status=0):
        """Run a script without the variables of the surrounding run, and return its output."""
        variables = {name: value for name, value in os.environ.items() if name.startswith(("PATH", "PYENV_"))}
        variables |= {"CI_SCRIPTS": str(CI), "HOME": str(self.root.parent), "TMPDIR": str(self.root.parent)}
        command = ["bash", "-euo", "pipefail", "-c", script]
        ran = subprocess.run(command, cwd=self.root, env=variables, capture_output=True, text=True, check=False)
        assert ran.returncode == status, ran.stdout + ran.stderr
        return ran.stdout + ran.stderr

    def commit(self):
        self.run("git init -q && git add . && git -c user.name=test -c user.email=test@example.invalid commit -qm test")
        return self.run("git rev-parse --short HEAD").strip()


@pytest.fixture
def tree(tmp_path):
    tree = Tree(tmp_path / "tree")
    tree.write(".gitignore", "/target\n")
    return tree

"""The GitHub Action and the pre-commit hook, against the packages in the folder DRYDOCK_TEST_PACKAGES.

The tests need no network. pre-commit's pip finds setuptools in the folder DRYDOCK_TEST_WHEELS.
"""

import functools
import http.server
import json
import os
import pathlib
import re
import shutil
import subprocess
import sys
import tarfile
import threading

import pytest
import yaml

TREE = pathlib.Path(__file__).resolve().parents[2]
PACKAGES = pathlib.Path(os.environ["DRYDOCK_TEST_PACKAGES"]).resolve()
ACTION = yaml.safe_load((TREE / "action.yml").read_text())
CORRECT = (TREE / "docs/rules/stack.yaml").read_text()
BROKEN = (TREE / "examples/check/shop.yaml").read_text()
QUEUE = "Resources:\n  NAME: { Type: AWS::SQS::Queue, Properties: { QueueName: jobs } }\n"
HOSTILE = "$(touch${IFS}hacked);`touch${IFS}hacked`'\"&"


@pytest.fixture(autouse=True)
def home(tmp_path, monkeypatch):
    for name in [name for name in os.environ if name.startswith(("GIT_", "PIP_", "XDG_", "DRYDOCK_BIN"))]:
        monkeypatch.delenv(name)
    monkeypatch.setenv("HOME", str(tmp_path))
    monkeypatch.setenv("PATH", "/usr/local/bin:/usr/bin:/bin")
    monkeypatch.setenv("DOCKER_HOST", f"unix://{tmp_path}/none")
    (tmp_path / ".gitconfig").write_text(
        "[user]\nname = test\nemail = test@example.invalid\n[init]\ndefaultBranch = main\n"
    )


def git(folder, *arguments):
    return subprocess.run(["git", *arguments], cwd=folder, check=True, capture_output=True, text=True).stdout.strip()


def commit(folder, template):
    (folder / "template.yaml").write_text(template)
    git(folder, "add", ".")
    git(folder, "commit", "--allow-empty", "--message", "Change the stack")
    return git(folder, "rev-parse", "HEAD")


def with_queue(name):
    return CORRECT.replace("Resources:\n", QUEUE.replace("NAME", name), 1)


@pytest.fixture
def origin(tmp_path):
    git(tmp_path, "init", "origin")
    return tmp_path / "origin"


@pytest.fixture
def release(tmp_path):
    """A folder with a copy of the release, and its address on loopback."""
    folder = tmp_path / "release"
    folder.mkdir()
    for file in PACKAGES.iterdir():
        (folder / file.name).symlink_to(file)
    handler = functools.partial(http.server.SimpleHTTPRequestHandler, directory=folder)
    with http.server.ThreadingHTTPServer(("127.0.0.1", 0), handler) as server:
        threading.Thread(target=server.serve_forever).start()
        yield folder, f"http://127.0.0.1:{server.server_port}"
        server.shutdown()


class Job:
    """Runs the action's steps as GitHub's runner does, in a checkout of one commit."""

    def __init__(self, origin, release, event=None):
        self.temp = origin.parent / "temp"
        self.temp.mkdir()
        git(origin.parent, "clone", "--depth=1", origin.as_uri(), "workspace")
        self.workspace = origin.parent / "workspace"
        self.context = {f"github.event.pull_request.{side}.sha": sha for side, sha in (event or {}).items()}
        self.url = release[1]
        self.log = ""

    def run(self, **inputs):
        values = {name: entry["default"] for name, entry in ACTION["inputs"].items()} | {"download-url": self.url}
        values |= {name.replace("_", "-"): value for name, value in inputs.items()}
        context = self.context | {f"inputs.{name}": value for name, value in values.items()}
        files = {name: self.temp / name for name in ["GITHUB_PATH", "GITHUB_OUTPUT", "GITHUB_STEP_SUMMARY"]}
        for file in files.values():
            file.write_text("")
        runner = {"RUNNER_OS": "Linux", "RUNNER_ARCH": "X64", "RUNNER_TEMP": self.temp, "GITHUB_ACTION_PATH": TREE}
        for step in ACTION["runs"]["steps"]:
            assert "${{" not in step["run"]
            variables = {name: context.get(text.strip("${} "), "") for name, text in step["env"].items()}
            path = ":".join([*files["GITHUB_PATH"].read_text().splitlines(), os.environ["PATH"]])
            result = subprocess.run(
                ["bash", "--noprofile", "--norc", "-eo", "pipefail", "-c", step["run"]],
                cwd=self.workspace / context.get(step.get("working-directory", "").strip("${} "), "."),
                env=os.environ | runner | files | variables | {"PATH": path},
                stdout=subprocess.PIPE,
                stderr=subprocess.STDOUT,
                text=True,
                check=False,
            )
            self.log = result.stdout
            if result.returncode != 0:
                break
        self.summary = files["GITHUB_STEP_SUMMARY"].read_text()
        self.outputs = dict(line.split("=", 1) for line in files["GITHUB_OUTPUT"].read_text().splitlines())
        assert not list(self.temp.parent.rglob("hacked"))
        return result.returncode

    def errors(self):
        results = json.loads(pathlib.Path(self.outputs["sarif"]).read_text())["runs"][0]["results"]
        return [result["ruleId"] for result in results if result["level"] == "error"]


def test_a_pull_request_is_checked_against_the_commit_that_it_was_merged_into(origin, release):
    outdated = commit(origin, CORRECT)
    git(origin, "checkout", "-b", HOSTILE)
    head = commit(origin, with_queue("Renamed"))
    git(origin, "checkout", "main")
    commit(origin, with_queue("Jobs"))
    git(origin, "merge", "--strategy-option=theirs", "--message=Merge", HOSTILE)
    job = Job(origin, release, {"base": outdated, "head": head})

    assert job.run() == 4, job.log
    assert "update-refused" in job.errors() and "update-refused" in job.summary
    assert re.fullmatch(r"::stop-commands::(\w{32})\n.*WOULD FAIL.*\n::\1::\n", job.log, re.DOTALL)
    assert job.run(against="none") == 0, job.log
    assert job.errors() == [] and "PASSED" in job.summary.upper()
    assert job.run(fail_on="downtime, never-steady") == 0, job.log
    assert job.run(against=f"origin/{HOSTILE}") == 0, job.log
    assert git(job.workspace, "status", "--porcelain") == ""
    job.workspace = job.workspace.parent
    assert job.run(paths="workspace") == 2 and "working-directory" in job.log
    assert job.run(working_directory="workspace") == 4, job.log


def test_a_push_is_checked_by_itself(origin, release):
    (origin / HOSTILE).mkdir()
    (origin / HOSTILE / "-a b.yaml").write_text(BROKEN)
    commit(origin, CORRECT)
    job = Job(origin, release)
    assert job.run(paths="template.yaml\n") == 0, job.log
    assert job.run(paths=f"{HOSTILE}/-a b.yaml") == 4, job.log
    assert job.errors() == ["no-route"]
    assert job.run(paths=HOSTILE, options="--dismiss\nno-route:PrivateRoutes") == 0, job.log
    assert (job.run(paths=""), job.outputs) == (0, {})


@pytest.mark.parametrize("name", ["version", "download_url", "paths", "against", "fail_on", "options"])
def test_a_bad_input_fails_the_job_and_runs_nothing(origin, release, name):
    commit(origin, CORRECT)
    job = Job(origin, release)
    for value in [HOSTILE, "--upload-pack=touch hacked", "main:refs/heads/hacked"]:
        assert job.run(**{name: value}) == 2, job.log
        assert "error: " in job.log and job.outputs == {}


def test_a_changed_archive_is_not_run(origin, release):
    commit(origin, CORRECT)
    (archive,) = release[0].glob("*-linux-amd64.tar.gz")
    archive.unlink()
    archive.write_text("something else")
    job = Job(origin, release)
    assert job.run() == 2 and "doesn't have the checksum" in job.log


def test_the_hook_installs_the_wheel_and_stops_a_broken_commit(tmp_path, origin, monkeypatch):
    hooks = tmp_path / "hooks"
    shutil.copytree(TREE, hooks, ignore=shutil.ignore_patterns("target", ".git"), symlinks=True)
    git(hooks, "init")
    git(hooks, "add", ".")
    git(hooks, "commit", "--message", "Release")
    config = {"repo": str(hooks), "rev": git(hooks, "rev-parse", "HEAD"), "hooks": [{"id": "drydock-check"}]}
    (origin / ".pre-commit-config.yaml").write_text(yaml.safe_dump({"repos": [config]}))
    monkeypatch.setenv("PIP_NO_INDEX", "1")
    monkeypatch.setenv("PIP_FIND_LINKS", f"{PACKAGES} {os.environ['DRYDOCK_TEST_WHEELS']}")
    subprocess.run([sys.executable, "-m", "pre_commit", "install"], cwd=origin, check=True)

    correct = commit(origin, CORRECT)
    with pytest.raises(subprocess.CalledProcessError) as refusal:
        commit(origin, BROKEN)
    assert "WOULD FAIL ON AWS  no-route" in refusal.value.stderr
    assert git(origin, "rev-parse", "HEAD") == correct


def test_the_formula_names_the_archives_checksum():
    lines = (PACKAGES / "SHA256SUMS").read_text().splitlines()
    checksum, name = next(line.split() for line in lines if line.endswith("-linux-amd64.tar.gz"))
    assert re.search(rf'on_intel do\s+url ".*/{name}"\s+sha256 "{checksum}"', (PACKAGES / "drydock.rb").read_text())


def test_no_link_of_the_packaged_manual_is_dead(tmp_path):
    (archive,) = PACKAGES.glob("*-linux-amd64.tar.gz")
    with tarfile.open(archive) as files:
        files.extractall(tmp_path, filter="data")
    links = [
        page.parent / path
        for page in tmp_path.rglob("*.md")
        for path in re.findall(r"\]\(([^)#:]+)[)#]", page.read_text())
    ]
    assert len(links) > 500 and [link for link in links if not link.exists()] == []

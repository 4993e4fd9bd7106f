"""A running cluster as tests see it: boto3 clients, deployments, reset."""

from __future__ import annotations

import http.client
import json
import os
import subprocess
from collections.abc import Mapping, Sequence
from pathlib import Path
from typing import Any, TypeAlias, cast
from urllib.parse import urlsplit

import boto3
import yaml

STEADY_MAX_SECONDS = 120
"""How long `deploy` waits for a service unless told otherwise."""
ANSWER_MAX_SECONDS = 60
"""Wait for the answer to a single request, and for a command beyond the time that it was given."""

DEFINITION_NAME = "task-definition"
"""The task definition that belongs to a service: in the folder of its file, and with the same ending."""
NOT_REGISTERED = "Unable to describe task definition."
"""What ECS says of a task definition that it doesn't have."""
YAML_ENDINGS = (".yaml", ".yml")
"""All other files are JSON."""
CREATE_ONLY = frozenset({"clientToken", "launchType", "role", "schedulingStrategy", "serviceName", "tags"})
"""Members of CreateService that UpdateService doesn't have."""
UPDATE_ONLY = frozenset({"forceNewDeployment", "service"})
"""Members of UpdateService that CreateService doesn't have."""
CANNOT_ADAPT = "unexpected argument '--adapt'"
"""What a release of `drydock` says that is too old to adapt files."""
CANNOT_CHECK = "unrecognized subcommand 'check'"
"""What a release says that is too old to have findings."""
CHECK_FAILED = 4
"""The exit code of `drydock check` if something fails here or would fail on AWS."""

Document: TypeAlias = "str | os.PathLike[str] | Mapping[str, Any]"
"""The path of a JSON or YAML file, or what such a file holds."""


class DeploymentError(Exception):
    """A service doesn't run as it should; the text says why."""


class Cluster:
    """A cluster, and what tests do with it."""

    def __init__(
        self,
        program: str,
        environment: Mapping[str, str],
        up_options: Sequence[str] = (),
        *,
        container_command: Sequence[str] = (),
    ) -> None:
        """Take the path of `drydock`, the environment by which clients reach the cluster, and the options of `up`.

        For a cluster in a container, `program` is the image, and `container_command` runs `drydock` in the container.
        """
        self._container_command = list(container_command)
        self.program = program
        self.environment = dict(environment)
        self._has_s3_folder = any(option.startswith("--s3-folder") for option in up_options)

    @property
    def endpoint_url(self) -> str:
        """The address for AWS clients, as http://127.0.0.1:4566."""
        return self.environment["AWS_ENDPOINT_URL"]

    def client(self, service_name: str, **arguments: Any) -> Any:  # noqa: ANN401
        """Return a boto3 client for this cluster, such as `client("ecs")`. Takes what `boto3.client` takes."""
        ours = {
            "endpoint_url": self.endpoint_url,
            "region_name": self.environment["AWS_DEFAULT_REGION"],
            "aws_access_key_id": self.environment["AWS_ACCESS_KEY_ID"],
            "aws_secret_access_key": self.environment["AWS_SECRET_ACCESS_KEY"],
        }
        # With boto3's types installed, it would take only names that are written out.
        make: Any = boto3.client
        return make(service_name, **(ours | arguments))

    def reset(self) -> None:
        """Remove all that requests have created: services with their tasks, task definitions, clusters, settings."""
        address = urlsplit(self.endpoint_url)
        connection = http.client.HTTPConnection(address.netloc, timeout=ANSWER_MAX_SECONDS)
        try:
            connection.request("POST", "/_drydock/reset")
            answer = connection.getresponse()
            text = answer.read().decode()
        finally:
            connection.close()
        if answer.status != http.HTTPStatus.OK:
            raise RuntimeError(f"the reset failed with HTTP {answer.status}: {text}")

    def deploy(
        self,
        service: Document,
        task_definition: Document | None = None,
        *,
        timeout: float = STEADY_MAX_SECONDS,
        env: Mapping[str, str] | None = None,
        images: Mapping[str, str] | None = None,
        adapt: bool = True,
    ) -> dict[str, Any]:
        """Create or update a service, and wait until it is steady.

        `service` is CreateService's input. `task_definition`, or else the `task-definition.json` (or `.yaml`) beside
        the service's file, is registered first, and the service gets that revision. Without either it gets the one that
        it names.

        Whatever the two refer to and the cluster doesn't have (secrets, log groups, target groups and so on) is
        replaced or left out as `drydock ci` does it, and each change is printed. `env` sets variables in every
        container, and `images` gives containers other images, by their names. With `adapt=False`, nothing is changed.

        Returns the service as DescribeServices does. Raises `DeploymentError` with the reasons if something is refused,
        the deployment fails, or the service isn't steady after `timeout` seconds.
        """
        __tracebackhide__ = True
        wanted = read(service)
        path = None if isinstance(service, Mapping) else Path(service)
        if adapt:
            service, wanted = self._adapted_service(service, wanted)
        if task_definition is None and path is not None:
            task_definition = definition_beside(path, wanted)
            if task_definition is None:
                self._need_registered(path, wanted)
        changes = [f"--env={name}={value}" for name, value in (env or {}).items()]
        changes += [f"--start-image={name}={image}" for name, image in (images or {}).items()]
        if changes and (task_definition is None or not adapt):
            raise DeploymentError(
                "env and images change the task definition: they need one to register, and adapt=True"
            )
        options = ["--wait", "--timeout", f"{round(timeout * 1000)}ms"]
        if task_definition is not None:
            if adapt:
                task_definition = self._adapted_definition(task_definition, changes)
            registered = self._drydock(["task-definition", "register", "--file"], task_definition)
            options += ["--task-definition", registered["taskDefinition"]["taskDefinitionArn"]]
        place = {"cluster": wanted["cluster"]} if "cluster" in wanted else {}
        ecs, name = self.client("ecs"), wanted.get("serviceName")
        try:
            known = ecs.describe_services(services=[name], **place)["services"] if name else []
        except ecs.exceptions.ClusterNotFoundException:
            # The next request is refused for it, too, and that says more.
            known = []
        if any(found["status"] == "ACTIVE" for found in known):
            changed = {key: value for key, value in wanted.items() if key not in CREATE_ONLY} | {"service": name}
            answer = self._drydock(["service", "update", *options, "--file"], changed, timeout)
        else:
            answer = self._drydock(["service", "create", *options, "--file"], service, timeout)
        steady = ecs.describe_services(services=[answer["service"]["serviceArn"]], **place)
        return cast("dict[str, Any]", steady["services"][0])

    def findings(
        self, *, service: str | None = None, stack: str | None = None, dismiss: Sequence[str] = ()
    ) -> list[dict[str, Any]]:
        """Return the findings as `drydock check --format json` prints them, the most serious first.

        `service` and `stack` narrow the check. `dismiss` marks findings as dismissed, each given as `NAME:RESOURCE`.
        """
        __tracebackhide__ = True
        report = json.loads(self._check("json", service, stack, dismiss).stdout)
        return cast("list[dict[str, Any]]", report.get("findings", []))

    def assert_no_failures(
        self, *, service: str | None = None, stack: str | None = None, dismiss: Sequence[str] = ()
    ) -> None:
        """Fail with the report of `drydock check` if something fails here or would fail on AWS. Hints pass."""
        __tracebackhide__ = True
        run = self._check("text", service, stack, dismiss)
        if run.returncode == CHECK_FAILED:
            raise AssertionError(run.stdout.strip())

    def _check(
        self, report_format: str, service: str | None, stack: str | None, dismiss: Sequence[str]
    ) -> subprocess.CompletedProcess[str]:
        """Run `drydock check`. Raises `RuntimeError` if it gives no verdict."""
        __tracebackhide__ = True
        options = [("format", report_format), ("service", service), ("stack", stack)]
        options += [("dismiss", finding) for finding in dismiss]
        run = self._run(["check", *(f"--{name}={value}" for name, value in options if value is not None)])
        if CANNOT_CHECK in run.stderr:
            raise RuntimeError(f"{self.program} is too old to have findings")
        if run.returncode not in (0, CHECK_FAILED):
            raise RuntimeError(run.stderr.strip().removeprefix("error: "))
        return run

    def _adapted_service(self, service: Document, written: dict[str, Any]) -> tuple[Document, dict[str, Any]]:
        """Return the document to send and the request in it. An unchanged file stays, so that errors point into it."""
        __tracebackhide__ = True
        of_update = {key: value for key, value in written.items() if key in UPDATE_ONLY}
        rest = {key: value for key, value in written.items() if key not in UPDATE_ONLY}
        # An object under "service" is the answer of CreateService, which the program unwraps.
        if not of_update or isinstance(written.get("service"), dict):
            adapted, of_update = self._adapt(["--service"], service), {}
        else:
            adapted = self._adapt(["--service"], rest)
        if adapted is None:
            return service, written
        request = adapted["request"] | of_update
        return request if adapted["changed"] else service, request

    def _adapted_definition(self, definition: Document, changes: list[str]) -> Document:
        """Return the task definition to register. `changes` are options of `drydock ci`."""
        __tracebackhide__ = True
        adapted = self._adapt([*changes, "--task-definition"], definition)
        if adapted is None and changes:
            raise DeploymentError(f"{self.program} is too old for env and images")
        return adapted["request"] if adapted is not None and adapted["changed"] else definition

    def _adapt(self, options: list[str], file: Document) -> dict[str, Any] | None:
        """Have the program adapt a file to this cluster, and print the changes. Returns None if it is too old."""
        __tracebackhide__ = True
        folder = ["--has-s3-folder"] if self._has_s3_folder else []
        try:
            adapted: dict[str, Any] = self._drydock(["ci", "--adapt", *folder, *options], file)
        except DeploymentError as error:
            if str(error).startswith(CANNOT_ADAPT):
                return None
            raise
        for note in adapted["notes"]:
            print(f"drydock: {note}")
        return adapted

    def _need_registered(self, path: Path, service: Mapping[str, Any]) -> None:
        """Refuse a service's file whose task definition isn't registered, and say which file would have had it."""
        __tracebackhide__ = True
        ecs, named = self.client("ecs"), service.get("taskDefinition")
        if not isinstance(named, str):
            return
        try:
            ecs.describe_task_definition(taskDefinition=named)
        except ecs.exceptions.ClientError as error:
            # Any other refusal comes again from the request that follows.
            if error.response["Error"]["Message"] == NOT_REGISTERED:
                beside = path.with_stem(DEFINITION_NAME)
                raise DeploymentError(
                    f"task definition {named} isn't registered, and there is no {beside}: pass task_definition"
                ) from None

    def _drydock(self, command: list[str], file: Document, timeout: float = 0) -> Any:  # noqa: ANN401
        """Run a command of `drydock` that ends with an option for a file. Returns its answer."""
        __tracebackhide__ = True
        if self._container_command:
            # The container doesn't see all of this machine's files.
            file = read(file)
        path, text = ("-", json.dumps(file, indent=2)) if isinstance(file, Mapping) else (os.fspath(file), "")
        run = self._run([*command, path, "--output", "json"], text, timeout)
        if run.returncode != 0:
            # The commands that it suggests are for a cluster that has gone when somebody reads this.
            reasons = run.stderr.partition("\nTry:\n")[0]
            raise DeploymentError(reasons.strip().removeprefix("error: "))
        return json.loads(run.stdout)

    def _run(self, arguments: list[str], text: str = "", timeout: float = 0) -> subprocess.CompletedProcess[str]:
        """Run `drydock` for this cluster, with `text` as its input."""
        # What the user's shell says of other clusters isn't meant here.
        environment = {name: value for name, value in os.environ.items() if not name.startswith("DRYDOCK_")}
        return subprocess.run(
            [*(self._container_command or [self.program]), *arguments],
            input=text,
            env=environment | self.environment,
            capture_output=True,
            text=True,
            timeout=timeout + ANSWER_MAX_SECONDS,
        )


def read(document: Document) -> dict[str, Any]:
    """Return what a document holds, as a copy."""
    __tracebackhide__ = True
    if isinstance(document, Mapping):
        return dict(document)
    path = Path(document)
    language = "YAML" if path.suffix in YAML_ENDINGS else "JSON"
    try:
        text = path.read_text(encoding="utf-8")
        found = yaml.safe_load(text) if language == "YAML" else json.loads(text)
    except FileNotFoundError:
        raise DeploymentError(f"there is no {path} in {Path.cwd()}") from None
    except (ValueError, yaml.YAMLError) as error:
        raise DeploymentError(f"{path} isn't {language}: {error}") from None
    if not isinstance(found, dict):
        raise DeploymentError(f"{path} isn't a {language} object")
    return found


def definition_beside(path: Path, service: Mapping[str, Any]) -> Path | None:
    """Return the task definition in the folder of a service's file, if there is one."""
    __tracebackhide__ = True
    beside = path.with_stem(DEFINITION_NAME)
    if not beside.exists():
        return None
    definition = read(beside)
    # The output of DescribeTaskDefinition has it one level down.
    described = definition.get("taskDefinition")
    family = (described if isinstance(described, dict) else definition).get("family")
    # As WEB, WEB:3 or arn:aws:ecs:…:task-definition/WEB:3.
    named = str(service.get("taskDefinition", family)).rpartition("/")[2].partition(":")[0]
    if named != family:
        raise DeploymentError(f"{path} is for task definition {named}, but {beside} is {family}: pass task_definition")
    return beside

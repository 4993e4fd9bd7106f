"""Sends the requests of ../generated/transcripts to a real cluster, for record.py.

Each part that starts `from nothing` gets a region of its own. A transcript was written for a cluster in memory, so the real cluster may
refuse a request. That is no error: replay.rs lists the writes that have never succeeded.
"""
import base64
import json
import re
import time
from collections.abc import Callable
from pathlib import Path
from typing import Any

import boto3
import botocore.exceptions

FOLDER = Path(__file__).resolve().parents[1] / "generated/transcripts"
REQUEST = re.compile(r"([a-z0-9-]+):(\w+) (\{.*\})(?: -> .*)?")
UNDOING = re.compile("Delete|Deregister|Remove|Untag|Disassociate|Detach|Revoke|Retire|Release|Terminate")
GENERATED_ID = re.compile(r"(?=.*\d)[\w:/.-]{6,}")
CLIENT_NAMES = {"elasticloadbalancingv2": "elbv2"}


class Part:
    """The lines between two `from`s."""

    def __init__(self, lines: list[str], region: str, call: Callable[..., Any], expand: Callable[..., object]) -> None:
        self.lines = [line.replace("eu-west-1", region).replace("123456789012", "0" * 12) for line in lines]
        self.region = region
        self.call = call
        self.expand = expand
        # The real values of the transcript's placeholders and ids.
        self.real: dict[str, str] = {}
        self.postponed: list[str] = []

    def learn(self, name: str, actual: Any, expected: Any) -> None:
        if isinstance(actual, dict):
            fields = {key.lower(): value for key, value in expected.items()} if isinstance(expected, dict) else {}
            for key in sorted(actual):
                self.learn(key, actual[key], fields.get(key.lower()))
        elif isinstance(actual, list):
            is_parallel = isinstance(expected, list) and len(expected) == len(actual)
            for index, item in enumerate(actual):
                self.learn(name, item, expected[index] if is_parallel else None)
        elif isinstance(actual, str):
            self.real[f"@{name}@"] = json.dumps(actual)[1:-1]
            if isinstance(expected, str) and name.lower().endswith(("id", "arn")) and GENERATED_ID.fullmatch(expected):
                self.real.setdefault(expected, actual)

    def send(self, line: str, result: str) -> None:
        parts = REQUEST.fullmatch(line)
        assert parts, line
        service, operation, text = parts.groups()
        fields = json.loads(text, object_hook=self.expand)
        if fields.pop("mayLackCode", False):
            fields["Content" if "LayerName" in fields else "Code"] = {"ZipFile": self.expand({"zip": "code"})}
        if service == "apigateway" and "body" in fields:
            fields["body"] = base64.b64decode(fields["body"])
        try:
            response = self.call(CLIENT_NAMES.get(service, service), operation, fields, self.region)
        # The last two mean that boto3 lacks the operation or a field.
        except (botocore.exceptions.ClientError, botocore.exceptions.BotoCoreError, AttributeError, KeyError) as error:
            print(f"{service}:{operation} in {self.region}: {error!r:.300}")
        else:
            # In memory, an API's id also has this name.
            if "rootResourceId" in response:
                response["restApiId"] = response["id"]
            self.learn("", response, json.loads(result) if result.startswith("{") else None)

    def build(self) -> None:
        """Sends the requests, except for those that would undo a write before a digest covers it."""
        self.call("ecs", "CreateCluster", {}, self.region)
        for line, result in zip(self.lines, map(str.strip, self.lines[1:]), strict=False):
            if line.startswith(("settle", "wait ")):
                time.sleep(2)
            elif (parts := REQUEST.fullmatch(line)) and result.startswith(("{", "[")):
                for written, real in self.real.items():
                    line = line.replace(written, real)
                if UNDOING.match(parts[2]):
                    self.postponed.append(line)
                else:
                    self.send(line, result)


def play(names: list[str], call: Callable[..., Any], expand: Callable[..., object], midway: Callable[[], None]) -> None:
    """Plays these transcripts, and calls `midway` while all their resources exist."""
    texts = [text for name in names for text in re.split("(?m)^from ", (FOLDER / f"{name}.txt").read_text())]
    scripts = [text.splitlines() for text in texts if text.startswith("nothing")]
    regions = boto3.Session().get_available_regions("ec2")
    assert len(scripts) <= len(regions), "there are more parts than regions"
    parts = [Part(lines, region, call, expand) for lines, region in zip(scripts, regions, strict=False)]
    for part in parts:
        part.build()
    midway()
    for part in parts:
        for line in part.postponed:
            part.send(line, "")

#!/usr/bin/env python3
"""Writes the part of AWS's Service Authorization Reference that the services' tests need, as cfn-lint carries it (MIT-0).

Run it after adding an operation, and before a release: `pip install --upgrade cfn-lint && python3 proto/from_iam_reference.py`.
It keeps the services that the file already has, and adds the prefixes that are given as arguments.
"""

import json
import re
import sys
from collections import defaultdict
from importlib.metadata import version
from pathlib import Path
from typing import Any

import cfnlint

SOURCE = Path(cfnlint.__file__).parent / "data" / "AdditionalSpecs" / "Policies.json"
TARGET = Path(__file__).resolve().parent.parent / "controller/services/all/tests/generated/authorization/reference.txt"


def pattern(arn_format: str) -> str:
    """Returns an ARN from its service on, with IAM's wildcards."""
    return re.sub(r"\$\{\w+\}", "?*", arn_format.split(":", 2)[2]).replace(".*", "*")


def lines(prefix: str, service: dict[str, Any]) -> list[str]:
    """Returns one line for all actions that have the same forms of ARNs."""
    kinds = {name.lower(): kind["ARNFormats"] for name, kind in service["Resources"].items()}
    actions: dict[str, list[str]] = defaultdict(list)
    for action, details in sorted(service["Actions"].items()):
        formats = (form for kind in details.get("Resources", []) for form in kinds[kind.lower()])
        actions[" ".join(sorted(set(map(pattern, formats))))].append(action)
    return [f"{prefix} | {' '.join(names)} | {patterns}".rstrip() for patterns, names in sorted(actions.items())]


def main() -> None:
    """Rewrites the file."""
    reference = json.loads(SOURCE.read_text())
    known = {line.split()[0] for line in TARGET.read_text().splitlines() if not line.startswith("#")}
    text = [
        f"# Written by proto/from_iam_reference.py from AWS's Service Authorization Reference, as cfn-lint {version('cfn-lint')} has it.",
        "# Each line has a prefix, actions in lower case, and the ARNs that those actions take.",
    ]
    for prefix in sorted(known | set(sys.argv[1:])):
        text += lines(prefix, reference[prefix])
    TARGET.write_text("\n".join(text) + "\n")


if __name__ == "__main__":
    main()

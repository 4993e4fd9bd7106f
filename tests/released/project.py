#!/usr/bin/env python3
"""project.py fill|dump PROGRAM FOLDER: what scripts and files rely on in `drydock check` and `drydock dev`, and the data that only Drydock's
own commands store (local overrides, dismissals and a gateway). FOLDER is a release's folder, and DRYDOCK_ENDPOINT names the cluster.

`fill` takes a third argument: `snapshot` before clients.py, and `log` last. Sentences may be reworded and findings may be added, so `dump`
keeps only the types of sentences, and only the finding `no-route`.
"""

import json
import shutil
import subprocess
import sys
import tempfile
from pathlib import Path

mode, program, release = sys.argv[1], sys.argv[2], Path(sys.argv[3])
PARTS = {"snapshot": "eu-north-1", "log": "eu-central-1"}
SENTENCES = ("cause", "symptom", "evidence", "fix")


def run(*words, codes=(0,), folder=None):
    ran = subprocess.run([program, *words], capture_output=True, text=True, cwd=folder, timeout=600)
    if ran.returncode not in codes:
        sys.exit(f"drydock {' '.join(words[:4])} exits with {ran.returncode}: {ran.stderr}")
    return ran.stdout


def dev(name, flag):
    """A project's name belongs to one folder, so each copy gets its own name."""
    with tempfile.TemporaryDirectory() as folder:
        shutil.copytree(release / "project", folder, dirs_exist_ok=True, copy_function=shutil.copyfile)
        file = Path(folder, "drydock.yaml")
        file.write_text(file.read_text().replace("name: kiosk", f"name: {name}"))
        return run("dev", flag, folder=folder)


def report(text):
    answer = json.loads(text)
    answer["findings"] = [
        {k: type(v).__name__ if k in SENTENCES else v for k, v in finding.items()}
        for finding in answer["findings"]
        if finding["name"] == "no-route"
    ]
    return answer | {k: type(answer[k]).__name__ for k in ("examinedResources", "appliedIndex")}


if mode == "fill":
    part = sys.argv[4]
    dev(f"in-{part}", "--once")
    run("check", "dismiss", f"no-route:in-{part}/PrivateRoutes")
    run("gateway", "create", "front", "--region", PARTS[part])
else:
    # The command refuses a dismissal if no finding has its name.
    names = [f"--dismiss={name}:nothing" for name in (release / "findings.txt").read_text().split()]
    out = {
        "template": report(
            run("check", "-f", "stack.yaml", "--format", "json", *names, codes=(4,), folder=release / "project")
        )
    }
    for finding in out["template"]["findings"]:
        finding["resource"]["id"] = finding["resource"]["id"][:4]  # The rest is made up.
    out["drydock.yaml is planned"] = "PrivateRoutes" in dev("another", "--plan")
    for part, region in PARTS.items():
        out[part] = {
            "findings": report(run("check", "--stack", f"in-{part}", "--format", "json", codes=(0, 4))),
            "overrides": [
                row.get("localOverrides")
                for row in json.loads(run("ps", "--cluster", f"in-{part}", "--output", "json"))
            ],
            "gateway": json.loads(run("gateway", "describe", "front", "--region", region, "--output", "json")),
        }
    print(json.dumps({"project": out}, indent=1, sort_keys=True))

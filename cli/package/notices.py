#!/usr/bin/env python3
"""Prints the third-party notices of the program for one target.

cargo-about finds the licence of each crate. It doesn't look for the NOTICE files that Apache-2.0 asks to pass on, nor
for the licences of the C code that some crates bundle, so this script adds those.
"""

import json
import subprocess
import sys
import tempfile
from collections.abc import Iterator
from pathlib import Path

import tomllib

HERE = Path(__file__).resolve().parent
TREE = HERE.parent.parent
MANIFEST = ["--manifest-path", str(TREE / "cli/Cargo.toml"), "--no-default-features", "--locked"]
# These folders of bundled C projects aren't compiled, and some have other licences.
UNUSED = {"contrib", "examples", "programs", "sqlcipher", "tests"}
RULE = "=" * 80
INTRODUCTION = """\
Third-party notices

The program contains Rust's standard library (MIT or Apache-2.0, Copyright The Rust Project Developers), and the
crates below. The source of each crate, including those under the Mozilla Public License, is published on crates.io
under the name and the version given here. Drydock uses it unchanged. SQLite and the time zone database are in the
public domain.

The file NOTICE credits the data that Drydock has from other projects.
"""


def output_of(*command: str) -> str:
    """Run a command that must succeed."""
    return subprocess.run(command, check=True, stdout=subprocess.PIPE, text=True, cwd=TREE).stdout


def licences(target: str) -> str:
    """Return the crates by their licences. deny.toml is the one list of the licences that are accepted."""
    policy = tomllib.loads((TREE / "deny.toml").read_text())["licenses"]
    accepted = policy["allow"] + [name for exception in policy["exceptions"] for name in exception["allow"]]
    settings = [
        f"accepted = {json.dumps(accepted)}",
        f'targets = ["{target}"]',
        "ignore-build-dependencies = true",
        "ignore-dev-dependencies = true",
        "private = { ignore = true }",
    ]
    with tempfile.NamedTemporaryFile("w", suffix=".toml") as file:
        file.write("\n".join(settings))
        file.flush()
        options = ["--offline", "--fail", "--config", file.name, *MANIFEST]
        return output_of("cargo", "about", "generate", *options, str(HERE / "notices.hbs"))


def further_files(target: str) -> Iterator[tuple[str, Path]]:
    """Yield the NOTICE files of the linked crates, and the licence files below those that link C code."""
    listing = ["--edges", "normal,no-proc-macro", "--prefix", "none", "--format", "{p}", "--target", target]
    linked = {tuple(line.split()[:2]) for line in output_of("cargo", "tree", *MANIFEST, *listing).splitlines()}
    metadata = json.loads(output_of("cargo", "metadata", *MANIFEST, "--format-version=1"))
    for package in metadata["packages"]:
        if package["source"] is None or (package["name"], f"v{package['version']}") not in linked:
            continue
        folder = Path(package["manifest_path"]).parent
        patterns = ["NOTICE*", *(["**/LICEN[CS]E*", "**/COPYING*"] if package["links"] else [])]
        for file in sorted(file for pattern in patterns for file in folder.glob(pattern) if file.is_file()):
            name = file.relative_to(folder)
            if UNUSED.isdisjoint(name.parts):
                yield f"{package['name']} {package['version']}: {name}", file


def main() -> None:
    """Print the notices for the target that the command line names."""
    if len(sys.argv) != 2:
        sys.exit("Usage: cli/package/notices.py TARGET, such as x86_64-unknown-linux-gnu")
    target = sys.argv[1]
    # cargo-about reads all of the workspace's crates, and mustn't ask any service about them.
    output_of("cargo", "fetch", "--locked", "--quiet")
    sections = [INTRODUCTION, licences(target)]
    sections += [f"{RULE}\n{title}\n\n{file.read_text(errors='replace')}" for title, file in further_files(target)]
    print("\n".join(sections))


if __name__ == "__main__":
    main()

#!/usr/bin/env python3
"""surface.py PROGRAM: each command of the program with its flags and their values, a line each, from its own --help."""

import re
import subprocess
import sys

program = sys.argv[1]


def walk(path):
    text = subprocess.run([program, *path, "--help"], capture_output=True, text=True).stdout
    section, flag = "", ""
    for line in text.splitlines():
        if re.match(r"^\S.*:$", line):
            section, flag = line, ""
            continue
        if section == "Commands:" and (m := re.match(r"^  ([a-z][a-z0-9-]*)(?:\s|$)", line)):
            if m[1] != "help":
                yield " ".join([*path, m[1]])
                yield from walk([*path, m[1]])
        elif (
            section and not section.startswith(("Commands", "Example")) and not (path and section == "Global options:")
        ):
            if m := re.match(r"^\s{2,6}(?:-\w, )?(--[a-z0-9-]+|-\w|\[?<[^>]+>\]?\S*)", line):
                flag = m[1]
                yield " ".join([*path, flag])
            elif m := re.match(r"^\s+\[possible values: (.*)\]", line):
                for v in m[1].split(", "):
                    yield " ".join([*path, flag, "=", v])
            elif m := re.match(r"^\s+- ([a-z0-9-]+):? ", line):
                yield " ".join([*path, flag, "=", m[1]])


print("\n".join(sorted(set(walk([])))))

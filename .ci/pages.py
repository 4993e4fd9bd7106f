"""Tell which files are pages, and which pages a command reads. parts.sh keys its records to the answers.

A page is a document that no build reads, so it can affect only the tests that open it.
"""

import argparse
import contextlib
import ctypes
import os
import re
import struct
import subprocess
import sys
from collections.abc import Iterator
from pathlib import Path

# The rules' pages are compiled into the program, and the tests of the packages follow the README.
PAGE = re.compile(r"docs/(?!rules/).*\.md|(ARCHITECTURE|CHANGELOG|CONTRIBUTING)\.md")
PAGE_OR_FOLDER = re.compile(r"\bdocs\b(?!/rules|\.)|\b(ARCHITECTURE|CHANGELOG|CONTRIBUTING)\b")
COMMENT = re.compile(r"^\s*(//|# ).*", re.MULTILINE)
INCLUSION = re.compile(r"\binclude(?:_str|_bytes)?!\([^;]*")
BUILD_SCRIPT = re.compile(r"(^|/)build(\.rs$|/)")
# The parts `packages`, `guest` and `source` copy all pages, so watching them would tell nothing. These are their files.
PACKAGING = ("cli/package/", "clients/python/", "tests/guest/", "tests/packages/", "Dockerfile", "action.yml")
# `packaged_manual` in checks.sh tests the result of this line.
PACKS_THE_MANUAL = 'cp -r --no-preserve=mode "$tree"/{README.md,CHANGELOG.md,SECURITY.md,docs,examples} "$documents"'

IN_OPEN, IN_ONESHOT = 0x20, 0x8000_0000
# An event of a watched file has no name after these fields, of which the first identifies the watch.
EVENT = struct.Struct("iIII")


def watch(pages: list[str], command: list[str]) -> tuple[int, list[str]]:
    """Run the command, and return its exit code and the pages that any process in any namespace opened meanwhile."""
    libc = ctypes.CDLL(None, use_errno=True)

    def checked(result: int) -> int:
        if result < 0:
            sys.exit(f"inotify can't watch the pages: {os.strerror(ctypes.get_errno())}")
        return result

    queue = checked(libc.inotify_init1(os.O_NONBLOCK))
    # Each watch ends with its first event, so the queue can't overflow.
    mask = ctypes.c_uint32(IN_OPEN | IN_ONESHOT)
    watches = {page: checked(libc.inotify_add_watch(queue, os.fsencode(page), mask)) for page in pages}
    status = subprocess.run(command, check=False).returncode
    opened: set[int] = set()
    with contextlib.suppress(BlockingIOError):
        while True:
            opened.add(EVENT.unpack(os.read(queue, EVENT.size))[0])
    return status, [page for page in pages if watches[page] in opened]


def unwatched_uses(file: str) -> Iterator[str]:
    """Find the lines of a file that would let a page affect a result without being watched."""
    is_unwatched = file.startswith(PACKAGING) or BUILD_SCRIPT.search(file)
    if file.endswith(".md") or not (is_unwatched or file.endswith(".rs")):
        return
    text = COMMENT.sub("", Path(file).read_text(errors="replace")).replace(PACKS_THE_MANUAL, "")
    for place in [text] if is_unwatched else INCLUSION.findall(text):
        yield from (f"{file}: {line.strip()}" for line in place.splitlines() if PAGE_OR_FOLDER.search(line))


def check(files: list[str]) -> None:
    """End with an error unless builds and packages use the pages as this file says."""
    if moved := [start for start in PACKAGING if not any(file.startswith(start) for file in files)]:
        sys.exit(f"PACKAGING in .ci/pages.py names {', '.join(moved)}, which the tree lacks.")
    if uses := [use for file in files for use in unwatched_uses(file)]:
        print(*uses, sep="\n", file=sys.stderr)
        sys.exit("The full run wouldn't see that these pages matter. Read them in a running test, or change PAGE.")


def main() -> None:
    """Carry out one step for the shell scripts."""
    parser = argparse.ArgumentParser(description=__doc__)
    parser.add_argument("folder", type=Path, help="the run's temporary folder, which has the list `files`")
    parser.add_argument("step", choices=["list", "check", "watch"])
    parser.add_argument("command", nargs=argparse.REMAINDER, help="for `watch`, which adds to the list `pages-read`")
    options = parser.parse_args()
    files = (options.folder / "files").read_text().splitlines()
    pages = [file for file in files if PAGE.fullmatch(file)]
    if options.step == "list":
        sys.stdout.writelines(f"{page}\n" for page in pages)
    elif options.step == "check":
        check(files)
    else:
        status, opened = watch(pages, options.command)
        with (options.folder / "pages-read").open("a") as read:
            read.writelines(f"{page}\n" for page in opened)
        sys.exit(status)


if __name__ == "__main__":
    main()

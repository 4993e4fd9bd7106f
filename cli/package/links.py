#!/usr/bin/env python3
"""Repairs the links of a packaged manual that lead to files which only the source has.

Usage: links.py FOLDER [SOURCE_URL]. Without the address of the source, such a link becomes plain text.
"""

import os
import re
import sys
from pathlib import Path

LINK = re.compile(r"(?<!!)\[(?P<text>[^\]]+)\]\((?P<path>[^)#:\s]+)(?P<anchor>#[^)]*)?\)")


def repair(page: Path, folder: Path, source: str | None) -> str:
    """Return the page's text with working links."""

    def replace(link: re.Match[str]) -> str:
        target = Path(os.path.normpath(page.parent / link["path"]))
        if target.exists():
            return link[0]
        if source is None:
            return link["text"]
        return f"[{link['text']}]({source}/{target.relative_to(folder)}{link['anchor'] or ''})"

    return LINK.sub(replace, page.read_text())


def main() -> None:
    """Repair all pages below the folder."""
    folder = Path(sys.argv[1]).resolve()
    source = sys.argv[2] if len(sys.argv) > 2 else None
    for page in folder.rglob("*.md"):
        page.write_text(repair(page, folder, source))


if __name__ == "__main__":
    main()

#!/usr/bin/env python3
"""Copies the manual into a directory, laid out as in the source tree, with every file that its pages link to.

usage: manual.py DIRECTORY"""

import re
import shutil
import sys
from pathlib import Path
from urllib.parse import unquote, urlsplit

ROOT = Path(__file__).resolve().parents[2]
CODE = re.compile(r"^ *```.*?^ *```|`[^`\n]*`", re.M | re.S)
LINK = re.compile(r"\]\(([^)\s]+)[^)]*\)")


def linked_paths(page: Path) -> list[Path]:
    """The files and directories of the source tree that a Markdown page links to."""
    urls = (urlsplit(target) for target in LINK.findall(CODE.sub("", page.read_text(encoding="utf-8"))))
    paths = ((page.parent / unquote(url.path)).resolve() for url in urls if url.path and not url.scheme)
    return [path for path in paths if path.is_relative_to(ROOT) and path.exists()]


def copy_manual(destination: Path) -> None:
    pending = [ROOT / "README.md", ROOT / "CHANGELOG.md", ROOT / "NOTICE", *(ROOT / "docs").rglob("*"), *(ROOT / "deploy").rglob("*")]
    seen: set[Path] = set()
    while pending:
        path = pending.pop()
        if path in seen:
            continue
        seen.add(path)
        copy = destination / path.relative_to(ROOT)
        if path.is_dir():
            copy.mkdir(parents=True, exist_ok=True)
            pending += path.glob("README.md")
            continue
        copy.parent.mkdir(parents=True, exist_ok=True)
        shutil.copyfile(path, copy)
        if path.suffix == ".md":
            pending += linked_paths(path)


if __name__ == "__main__":
    if len(sys.argv) != 2:
        sys.exit(__doc__)
    copy_manual(Path(sys.argv[1]))

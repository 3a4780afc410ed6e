#!/usr/bin/env python3
"""Checks the manual: links, anchors, commit hashes, the README's length, and that the README leads to every page.

usage: tools/doc_links.py

The manual is the Markdown at the repository's root and under docs/. The packages ship it without the sources, so it must
not link into src/. The other Markdown files are checked for dead links only.
"""

import argparse
import re
import subprocess
import sys
import tempfile
from collections import Counter
from collections.abc import Iterator
from pathlib import Path
from urllib.parse import unquote

ROOT = Path(__file__).resolve().parent.parent
README_LINES_MAX = 150
MAY_NAME_COMMITS = {"CHANGELOG.md", "docs/performance.md", "docs/operate/upgrade-and-compatibility.md"}
LINK = re.compile(r"\]\(([^)\s]+)(?:\s+\"[^\"]*\")?\)|^\[[^\]]+\]:\s+(\S+)$")
# A word of hexadecimal digits with both a letter and a digit, and not part of an identifier, a UUID or a number.
COMMIT = re.compile(r"(?<![\w.\\-])(?=[a-f]*\d)(?=\d*[a-f])(?:[0-9a-f]{7,12}|[0-9a-f]{40})(?![\w-])")


def prose(page: Path) -> Iterator[tuple[int, str]]:
    """The numbered lines outside code fences."""
    fenced = False
    for number, line in enumerate(page.read_text().split("\n"), 1):
        if line.lstrip().startswith("```"):
            fenced = not fenced
        elif not fenced:
            yield number, line


def anchors(page: Path) -> set[str]:
    """The anchors that GitHub gives the page's headings, and explicit ones."""
    found: set[str] = set()
    seen: Counter[str] = Counter()
    for _, line in prose(page):
        found.update(re.findall(r'<a (?:id|name)="([^"]+)"', line))
        if heading := re.fullmatch(r"#+ +(.*)", line):
            text = re.sub(r"\]\([^)]*\)", "", heading[1]).strip().lower()
            anchor = re.sub(r"[^\w -]", "", text).replace(" ", "-")
            found.add(f"{anchor}-{seen[anchor]}" if seen[anchor] else anchor)
            seen[anchor] += 1
    return found


def links(page: Path) -> Iterator[tuple[int, str, Path, str]]:
    """(line, link, file, anchor) of each link within the repository."""
    for number, line in prose(page):
        for match in LINK.finditer(re.sub(r"`[^`]*`", "", line)):
            link = match[1] or match[2]
            if not re.match(r"[a-z]+:", link):
                path, _, anchor = unquote(link).partition("#")
                yield number, link, (page.parent / path).resolve() if path else page, anchor


def problems(root: Path, pages: list[Path]) -> Iterator[str]:
    manual = {page for page in pages if page.parent == root or page.is_relative_to(root / "docs")}
    known = {page: anchors(page) for page in pages}
    for page in pages:
        name = str(page.relative_to(root))
        for number, link, target, anchor in links(page):
            if not target.exists():
                yield f"{name}:{number}: dead link: {link}"
            elif anchor and target in known and anchor not in known[target]:
                yield f"{name}:{number}: no such anchor: {link}"
            elif page in manual and target.is_relative_to(root / "src"):
                yield f"{name}:{number}: link into src/: {link}"
        if page in manual and name not in MAY_NAME_COMMITS:
            yield from (f"{name}:{number}: commit hash: {found}" for number, line in prose(page) for found in COMMIT.findall(line))

    readme = root / "README.md"
    if (lines := len(readme.read_text().splitlines())) > README_LINES_MAX:
        yield f"README.md: {lines} lines; the limit is {README_LINES_MAX}"
    reached, pending = {readme}, [readme]
    while pending:
        new = {target for _, _, target, _ in links(pending.pop()) if target in manual} - reached
        reached |= new
        pending += new
    yield from (f"{page.relative_to(root)}: not reachable from README.md" for page in sorted(manual - reached))


def check_self() -> None:
    """Each rule must fire on a small tree that breaks it, and on nothing else there."""
    files = {
        "README.md": "[ok](docs/a.md#a-b-1) [x](docs/gone.md) [y](docs/a.md#c) [z](src/README.md) `[code](no.md)`\n" + "\n" * 150,
        "docs/a.md": "# A `b`\n## A b\nAt 179d83bd, not 1048576 or deadbeef.\n```\n# c\n```\n",
        "docs/orphan.md": "",
        "src/README.md": "[ok](../src/README.md) 179d83bd\n",
    }
    with tempfile.TemporaryDirectory() as directory:
        root = Path(directory).resolve()
        for name, text in files.items():
            (root / name).parent.mkdir(exist_ok=True)
            (root / name).write_text(text)
        found = list(problems(root, [root / name for name in files]))
    expected = ["README.md:1: dead link: docs/gone.md", "README.md:1: no such anchor: docs/a.md#c",
                "README.md:1: link into src/: src/README.md", "docs/a.md:3: commit hash: 179d83bd",
                "README.md: 151 lines; the limit is 150", "docs/orphan.md: not reachable from README.md"]
    if found != expected:
        sys.exit(f"doc_links: the self-test found {found}")


def main() -> int:
    parser = argparse.ArgumentParser()
    parser.add_argument("--binary", help="ignored; every tools/doc_*.py accepts it")
    parser.add_argument("--write", action="store_true", help="ignored; this check generates nothing")
    parser.parse_args()
    check_self()
    listed = subprocess.run(["git", "ls-files", "-z", "--cached", "--others", "--exclude-standard", "*.md"],
                            cwd=ROOT, check=True, capture_output=True, text=True).stdout.split("\0")
    found = list(problems(ROOT, sorted({ROOT / name for name in listed if (ROOT / name).is_file()})))
    print("\n".join(found) or "doc_links: ok")
    return 1 if found else 0


if __name__ == "__main__":
    sys.exit(main())

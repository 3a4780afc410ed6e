#!/usr/bin/env python3
"""The examples in the manual of the commit RELEASE work with this binary, or the changelog tells their users what to do.

A page whose examples fail needs a comment `<!-- breaks: PAGE -->` at the item of "Before you upgrade" that has the step."""

import os
import re
import subprocess
import sys
import tempfile
from pathlib import Path

from claims import HERE, claim, main

ROOT = HERE.parent


def run(*words):
    """Without the environment of demo_cluster.py, whose timeouts for etcdctl conflict with the manual's flags."""
    return subprocess.run(words, stdin=subprocess.DEVNULL, capture_output=True, text=True, timeout=1200)


def announced_pages():
    unreleased = (ROOT / "CHANGELOG.md").read_text().split("\n## ")[1]
    steps = unreleased.partition("\n### Before you upgrade\n")[2].partition("\n### ")[0]
    return {page for pages in re.findall(r"<!-- breaks: (.*?) -->", steps) for page in pages.split()}


def each_example_works_or_is_announced():
    with tempfile.TemporaryDirectory(prefix="coterie-manual-") as name:
        manual = Path(name)
        unpacked = run("bash", "-c", 'git -C "$0" archive "$1" README.md docs | tar -x -C "$2"', ROOT, os.environ["RELEASE"], manual)
        claim(unpacked.returncode == 0, "the release's manual is in the git history", unpacked)
        pages = [path for path in sorted(manual.rglob("*.md")) if "```sh test" in path.read_text().split("\n")]
        claim(len(pages) > 50, "its pages have examples", pages)
        results = {str(page.relative_to(manual)): run(sys.executable, ROOT / "tools/doctest.py", "--binary", sys.argv[1], page)
                   for page in pages}
    failed, announced = {page for page, result in results.items() if result.returncode != 0}, announced_pages()
    claim(failed <= announced, "the changelog has a step for each page that fails",
          *(f"{page}: {results[page].stdout[-700:]}" for page in sorted(failed - announced)))
    claim(announced <= failed, "each page that the changelog names does fail", sorted(announced - failed))


if __name__ == "__main__":
    main(each_example_works_or_is_announced, seconds=7000)

#!/usr/bin/env python3
"""Checks that every page of docs/use/ begins with a short example that tools/doctest.py runs, and whose output it checks.

usage: tools/doc_examples.py
"""

import argparse
import re
import sys
from pathlib import Path

ROOT = Path(__file__).resolve().parent.parent
INTRODUCTION_LINES_MAX = 12
EXAMPLE_LINES_MAX = 20


def problem(page: str) -> str | None:
    block = re.search(r"^```([^\n]*)\n(.*?)^```", page, re.MULTILINE | re.DOTALL)
    if not block or block[1] != "sh test":
        return "the first code block must be a ```sh test fence"
    if page.count("\n", 0, block.start()) > INTRODUCTION_LINES_MAX:
        return f"more than {INTRODUCTION_LINES_MAX} lines precede the first example"
    if block[2].count("\n") > EXAMPLE_LINES_MAX:
        return f"the first example is longer than {EXAMPLE_LINES_MAX} lines"
    if not re.search(r"^# -> \S", block[2], re.MULTILINE):
        return "the first example checks no output; add a line '# -> text'"
    return None


def check_self() -> None:
    """Each rule must reject a page that breaks only that rule."""
    good = "# Title\n```sh test\necho a\n# -> a\n```\n"
    bad = [
        "# Title\n",
        good.replace("sh test", "sh") + good,
        "\n" * INTRODUCTION_LINES_MAX + good,
        good.replace("echo a\n", "echo a\n" * EXAMPLE_LINES_MAX),
        good.replace("# -> a\n", "") + good,
    ]
    if problem(good) or not all(map(problem, bad)):
        sys.exit("doc_examples: the self-test failed")


def main() -> int:
    parser = argparse.ArgumentParser()
    parser.add_argument("--binary", help="ignored; every tools/doc_*.py accepts it")
    parser.add_argument("--write", action="store_true", help="ignored; this check generates nothing")
    parser.parse_args()
    check_self()
    pages = sorted((ROOT / "docs/use").rglob("*.md"))
    if not pages:
        sys.exit("doc_examples: docs/use has no pages")
    found = [f"{page.relative_to(ROOT)}: {text}" for page in pages if (text := problem(page.read_text()))]
    print("\n".join(found) or f"doc_examples: {len(pages)} pages ok")
    return 1 if found else 0


if __name__ == "__main__":
    sys.exit(main())

#!/usr/bin/env python3
"""Runs the benchmarks that docs/performance.md names, and replaces each one's figures on that page with its output.

usage: bench/report.py [PATTERN]

With PATTERN, a regular expression, only the benchmarks whose command matches it run. One that fails keeps its old figures.
The page names the commit and the machine once. Figures from another run name their own."""

import datetime
import os
import re
import shlex
import subprocess
import sys
from pathlib import Path

ROOT = Path(__file__).resolve().parent.parent
PAGE = ROOT / "docs" / "performance.md"
SECTION = re.compile(r"^<!-- bench: (?P<command>[^\n]+) -->\n(?P<figures>.*?)^<!-- end -->$", re.M | re.S)
PROVENANCE = re.compile(r"^<!-- provenance -->(?:\nAll figures were measured .*)?$", re.M)


def provenance() -> str:
    commit = subprocess.run(["git", "rev-parse", "--short=8", "HEAD"], cwd=ROOT, capture_output=True, text=True, check=True).stdout.strip()
    model = re.search(r"model name\s*: (.*)", Path("/proc/cpuinfo").read_text())
    return f"at commit {commit}, on {datetime.date.today()}, on {os.cpu_count()} cores of {model[1] if model else 'an unknown CPU'}."


def as_markdown(output: str) -> str:
    """Tables stay tables, and other output keeps its layout."""
    return output if re.search(r"^\|---", output, re.M) else f"```text\n{output}\n```"


def main() -> int:
    pattern = sys.argv[1] if len(sys.argv) > 1 else ""
    commands = [section["command"] for section in SECTION.finditer(PAGE.read_text()) if re.search(pattern, section["command"])]
    if not commands:
        sys.exit(f"report: no benchmark in docs/performance.md matches '{pattern}'")
    failed, measured = [], provenance()
    for command in commands:
        print(f"--- {command}", flush=True)
        done = subprocess.run([sys.executable, *shlex.split(command)], cwd=ROOT, stdout=subprocess.PIPE, text=True)
        print(done.stdout, flush=True)
        if done.returncode != 0:
            failed.append(command)
            continue
        page = PAGE.read_text()
        start, end = next(section.span("figures") for section in SECTION.finditer(page) if section["command"] == command)
        PAGE.write_text(f"{page[:start]}`{command}` {measured}\n\n{as_markdown(done.stdout.strip())}\n{page[end:]}")
    page = PAGE.read_text()
    if all(measured in section["figures"] for section in SECTION.finditer(page)):
        page = page.replace(f"` {measured}", "`")
        PAGE.write_text(PROVENANCE.sub(lambda _: f"<!-- provenance -->\nAll figures were measured {measured}", page))
    for command in failed:
        print(f"report: {command} failed, and its figures are unchanged", file=sys.stderr)
    return 1 if failed else 0


if __name__ == "__main__":
    sys.exit(main())

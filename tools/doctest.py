#!/usr/bin/env python3
"""Runs the commands that pages show.

usage: tools/doctest.py [--binary PATH] [PAGE.md...]

All ```sh test fences of a page run top to bottom in one shell, in an empty temporary directory, with the binary on
PATH as `coterie`. $COTERIE_* variables, demos and contexts of the person who runs the test are out of reach.
A command may span lines, as a loop or a here-document does. Two comments after a command say what to expect:

  # -> text     its output contains text
  # fails N     its exit code is N, not 0

Pages use the default addresses, so each runs in a network namespace of its own. Where the system allows none, they use the
machine's loopback interface, one page at a time.

Demos and background processes that a page leaves running are stopped. Without a page, all pages are run.
"""

import argparse
import contextlib
import fcntl
import json
import os
import re
import shlex
import signal
import subprocess
import sys
import tempfile
from dataclasses import dataclass, field
from pathlib import Path

ROOT = Path(__file__).resolve().parent.parent
BINARY = "build/release/coterie"
FENCE = "```sh test"
WAIT_SECONDS = 1000  # ends a hang


@dataclass
class Command:
    line: int
    text: str
    expected: list[str] = field(default_factory=list)
    code: int = 0


def is_complete(text: str) -> bool:
    """Whether the shell would run `text` without reading another line."""
    # An open here-document is only a warning, so the exit code does not tell.
    return not text.endswith("\\") and not subprocess.run(["bash", "-n"], input=text, text=True, capture_output=True).stderr


def marked_commands(page: Path) -> list[Command]:
    commands: list[Command] = []
    inside = False
    pending: list[str] = []
    for number, line in enumerate(page.read_text().split("\n"), 1):
        if line.startswith("```"):
            if pending:
                sys.exit(f"doctest: {page}:{number - len(pending)}: the command is incomplete or has a syntax error")
            inside = line == FENCE
        elif not inside:
            continue
        elif pending or (line.strip() and not line.lstrip().startswith("#")):
            pending.append(line)
            if is_complete(text := "\n".join(pending)):
                commands.append(Command(number + 1 - len(pending), text))
                pending = []
        elif match := re.fullmatch(r"\s*# -> (.*)", line):
            commands[-1].expected.append(match[1])
        elif match := re.fullmatch(r"\s*# fails (\d+)", line):
            commands[-1].code = int(match[1])
    return commands


def script(commands: list[Command], outputs: Path) -> str:
    """A shell script that stops at the first command that does not behave as shown."""
    lines = ["set -uo pipefail"]
    for command in commands:
        # One file for each command, since a background process goes on writing to its own.
        output = shlex.quote(str(outputs / str(command.line)))
        where = f"doctest: line {command.line}:"
        lines.append(f"echo {shlex.quote(f'{command.line}: {command.text}')}")
        lines.append(f"{{ {command.text.replace(BINARY, 'coterie')}\n}} >{output} 2>&1 </dev/null; doctest_code=$?")
        lines.append(f"if (( doctest_code != {command.code} )); then cat {output}; "
                     f"echo '{where} exit code' $doctest_code 'instead of {command.code}'; exit 1; fi")
        for text in command.expected:
            missing = shlex.quote(f"{where} the output lacks: {text}")
            lines.append(f"grep -qF -- {shlex.quote(text)} {output} || {{ cat {output}; echo {missing}; exit 1; }}")
    return "\n".join(lines)


def stop_demos(binary: Path, environment: dict[str, str]) -> None:
    listed = subprocess.run([binary, "demo", "--list", "--output", "json"], env=environment, capture_output=True, text=True)
    for demo in json.loads(listed.stdout or "[]"):
        subprocess.run([binary, "demo", "--stop", "--dir", demo["dir"]], env=environment, capture_output=True)


def run_page(page: str, binary: Path) -> bool:
    commands = marked_commands(ROOT / page)
    if not commands:
        sys.exit(f"doctest: {page} has no {FENCE} fence")
    with tempfile.TemporaryDirectory(prefix="coterie-doctest-", ignore_cleanup_errors=True) as directory:
        home = Path(directory)
        for name in ("bin", "work", "outputs"):
            (home / name).mkdir()
        (home / "bin" / "coterie").symlink_to(binary)
        environment = {name: value for name, value in os.environ.items() if not name.startswith("COTERIE_")}
        environment.update(XDG_RUNTIME_DIR=directory, XDG_CONFIG_HOME=directory, PATH=f"{home / 'bin'}:{os.environ['PATH']}")
        (home / "script").write_text(script(commands, home / "outputs"))
        shell = subprocess.Popen(["bash", home / "script"], cwd=home / "work", env=environment, start_new_session=True)
        try:
            passed = shell.wait(WAIT_SECONDS) == 0
        except subprocess.TimeoutExpired:
            last = max((home / "outputs").iterdir(), key=lambda output: int(output.name))
            print(f"{last.read_text(errors='replace')}\ndoctest: line {last.name}: the command did not end", flush=True)
            passed = False
        finally:
            with contextlib.suppress(ProcessLookupError):
                os.killpg(shell.pid, signal.SIGKILL)
            shell.wait()
            stop_demos(binary, environment)
    print(f"doctest: {page}: {len(commands)} commands {'ok' if passed else 'FAILED'}", flush=True)
    return passed


def namespace_command() -> list[str] | None:
    """The words that run a command in a new network namespace with a loopback interface, if the system allows one."""
    user = [] if os.geteuid() == 0 else ["--map-current-user", "--keep-caps"]
    words = ["unshare", "--net", *user, "sh", "-c", 'PATH="$PATH:/usr/sbin" ip link set lo up && exec "$@"', "sh"]
    return words if subprocess.run([*words, "true"], capture_output=True).returncode == 0 else None


def run_isolated(page: str, binary: Path) -> bool:
    if namespace := namespace_command():
        return subprocess.run([*namespace, sys.executable, __file__, "--isolated", "--binary", str(binary), page]).returncode == 0
    with open(__file__) as lock:
        fcntl.flock(lock, fcntl.LOCK_EX)
        return run_page(page, binary)


def main() -> int:
    parser = argparse.ArgumentParser()
    parser.add_argument("--binary", default=BINARY)
    parser.add_argument("--isolated", action="store_true", help="this process already has the default addresses to itself")
    parser.add_argument("pages", nargs="*")
    options = parser.parse_args()
    everything = [ROOT / "README.md", *sorted((ROOT / "docs").rglob("*.md"))]
    pages = options.pages or [str(page.relative_to(ROOT)) for page in everything if FENCE in page.read_text().split("\n")]
    run = run_page if options.isolated else run_isolated
    results = [run(page, Path(options.binary).resolve()) for page in pages]
    return 0 if all(results) else 1


if __name__ == "__main__":
    sys.exit(main())

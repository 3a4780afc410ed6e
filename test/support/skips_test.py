#!/usr/bin/env python3
"""A client library that cannot be fetched is listed as skipped, and fails the run with CI=true. A compile error always fails it."""

import os
import subprocess
import sys
import tempfile
from pathlib import Path

from claims import claim, main

PACKAGES = Path(__file__).resolve().parents[1] / "redis_software/packages.py"
MISSING = {"requirements.txt": "unavailable-client==1.0\n"}
BROKEN = {"go/go.mod": "module software\n\ngo 1.21\n", "go/go.sum": "", "go/main.go": "package main\n\nfunc main() { undefined() }\n"}


def fetch(files, ci):
    """Returns the exit code, the output and the list of skips of fetching what the files describe, without a package index."""
    with tempfile.TemporaryDirectory() as directory:
        home = Path(directory)
        for name, text in files.items():
            (home / "sources" / name).parent.mkdir(parents=True, exist_ok=True)
            (home / "sources" / name).write_text(text)
        (home / "skips").touch()
        environment = {**os.environ, "CI": ci, "TEST_SKIP_LOG": str(home / "skips"), "PIP_NO_INDEX": "1"}
        done = subprocess.run([sys.executable, PACKAGES, home / "out", home / "sources"], env=environment, capture_output=True, text=True)
        return done.returncode, done.stdout + done.stderr, (home / "skips").read_text()


def a_missing_library_is_listed():
    code, output, skips = fetch(MISSING, ci="")
    claim(code == 0 and "unavailable-client" in skips, "the run passes, and the list names the library", output, skips)


def a_missing_library_fails_in_ci():
    code, output, _ = fetch(MISSING, ci="true")
    claim(code != 0 and "unavailable-client" in output, "the run fails and names the library", output)


def a_compile_error_is_never_a_skip():
    code, output, skips = fetch(BROKEN, ci="")
    claim(code != 0 and "undefined" in output and not skips, "the run fails with the compiler's message", output, skips)


if __name__ == "__main__":
    main(a_missing_library_is_listed, a_missing_library_fails_in_ci, a_compile_error_is_never_a_skip)

#!/usr/bin/env python3
"""Fetches software that end-to-end tests try, each from its language's package index, into a directory.

usage: packages.py DIRECTORY [SOURCES]   SOURCES: what describes it; by default Redis's software, beside this file

What is there already stays. A language that is not installed, or whose packages cannot be fetched, is skipped, which is a failure with
CI=true. A test program of ours that does not compile is always a failure. Nothing is installed on the machine."""

import hashlib
import os
import shutil
import subprocess
import sys
from concurrent.futures import ThreadPoolExecutor
from pathlib import Path

sys.path.insert(0, str(Path(__file__).resolve().parent.parent))
from claims import Failure, claim, skip  # noqa: E402

HERE = Path(sys.argv[2] if len(sys.argv) > 2 else __file__).resolve()
HERE = HERE if HERE.is_dir() else HERE.parent
SECONDS = 540  # ends a hang of an index

# language: what it is described by, the commands that fetch it into the working directory
FETCHES = {
    "python": (["requirements.txt"],
               [[sys.executable, "-m", "pip", "install", "--quiet", "--retries", "1", "--timeout", "30", "--disable-pip-version-check",
                 "--root-user-action", "ignore", "--target", "lib", "--requirement", "requirements.txt"]]),
    "javascript": (["package.json"],
                   [["npm", "install", "--loglevel=error", "--no-audit", "--no-fund", "--ignore-scripts", "--fetch-retries=1", "--fetch-timeout=30000"]]),
    "go": (["go/go.mod", "go/go.sum", "go/main.go"], [["go", "mod", "download"]]),
    "go_tools": (["go_tools/go.mod", "go_tools/go.sum"], [["go", "build", "-gcflags=all=-l -dwarf=false", "-o", ".", "tool"]]),
    "conda": (["conda.txt"],
              [["micromamba", "create", "--quiet", "--yes", "--prefix", "./env", "--channel", "conda-forge", "--file", "conda.txt"]]),
    "java": (["java/pom.xml", "java/Software.java"],
             [["mvn", "--batch-mode", "--quiet", "dependency:copy-dependencies", "-DincludeScope=runtime", "-DoutputDirectory=lib"]]),
}
# language: the command that compiles our program against what was fetched
BUILDS = {"go": ["go", "build", "-o", "software", "."], "java": ["javac", "-cp", "lib/*", "-d", "classes", "Software.java"]}


def error_of(command, home):
    """Why the command failed, or None."""
    try:
        done = subprocess.run(command, cwd=home, stdin=subprocess.DEVNULL, capture_output=True, text=True, timeout=SECONDS,
                              env={**os.environ, "CGO_ENABLED": "0"})
    except FileNotFoundError:
        return f"{command[0]} is not installed"
    except subprocess.TimeoutExpired:
        return f"{command[0]} did not end in {SECONDS} s"
    output = (done.stderr + done.stdout).strip().splitlines()[-10:]
    return "\n    ".join([f"{command[0]} failed:", *output]) if done.returncode != 0 else None


def fetch(language, directory):
    """Whether it is there; says why if not."""
    sources, commands = FETCHES[language]
    own = sorted((HERE / language).glob("*/*.go"))  # packages of this project that a program imports
    contents = b"".join((HERE / source).read_bytes() for source in [*sources, *own])
    home, digest = directory / language, hashlib.sha256(contents + repr(commands).encode()).hexdigest()
    complete = home / "complete"
    if complete.exists() and complete.read_text() == digest:
        return True
    shutil.rmtree(home, ignore_errors=True)
    home.mkdir(parents=True)
    for source in sources:
        shutil.copy(HERE / source, home)
    for package in {source.parent for source in own}:
        shutil.copytree(package, home / package.name)
    for command in commands:
        if error := error_of(command, home):
            skip(f"the {language} packages of test/{HERE.name}/{sources[0]}: {error}")
            return False
    error = error_of(BUILDS[language], home) if language in BUILDS else None
    claim(not error, f"test/{HERE.name}/{sources[-1]} compiles", error)
    complete.write_text(digest)
    return True


def main():
    directory = Path(sys.argv[1]).resolve()
    with ThreadPoolExecutor() as pool:
        wanted = [language for language, (sources, _) in FETCHES.items() if (HERE / sources[0]).exists()]
        there = list(pool.map(lambda language: fetch(language, directory), wanted))
    print(f"{sum(there)} of {len(there)} languages are there")


if __name__ == "__main__":
    try:
        main()
    except Failure as failure:
        sys.exit(f"FAILED  {failure}")

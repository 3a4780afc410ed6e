#!/usr/bin/env python3
"""Fetches software that end-to-end tests try, each from its language's package index, into a directory.

usage: packages.py DIRECTORY [SOURCES]   SOURCES: what describes it; by default Redis's software, beside this file

What is there already stays. A language that is not installed, or whose packages cannot be fetched, is skipped, which is a failure with
CI=true. A test program of ours that does not compile is always a failure. Nothing is installed on the machine."""

import fcntl
import hashlib
import os
import re
import shutil
import subprocess
import sys
from concurrent.futures import ThreadPoolExecutor
from pathlib import Path

sys.path.insert(0, str(Path(__file__).resolve().parent.parent))
from claims import Failure, claim, skip  # noqa: E402

HERE = Path(sys.argv[2] if len(sys.argv) > 2 else __file__).resolve()
HERE = HERE if HERE.is_dir() else HERE.parent
SECONDS = 1100  # ends a hang of an index; building Jaeger on a busy machine takes over half of it

# Maven runs too briefly for the optimizing compiler to pay off.
ENVIRONMENT = {"CGO_ENABLED": "0", "MAVEN_OPTS": f"-XX:TieredStopAtLevel=1 -XX:+UseSerialGC {os.environ.get('MAVEN_OPTS', '')}"}

# language: what it is described by, the commands that fetch it into the working directory
# The tests import few of the modules that pip installs, so Python compiles them on first use (PYTHONPYCACHEPREFIX in test/CMakeLists.txt).
FETCHES = {
    "python": (["requirements.txt"],
               [[sys.executable, "-m", "pip", "install", "--quiet", "--retries", "1", "--timeout", "30", "--disable-pip-version-check",
                 "--root-user-action", "ignore", "--no-compile", "--target", "lib", "--requirement", "requirements.txt"]]),
    "javascript": (["package.json"],
                   [["npm", "install", "--loglevel=error", "--no-audit", "--no-fund", "--ignore-scripts", "--fetch-retries=1", "--fetch-timeout=30000"]]),
    "go": (["go/go.mod", "go/go.sum", "go/main.go"], [["go", "mod", "download"]]),
    "go_tools": (["go_tools/go.mod", "go_tools/go.sum"], [["go", "build", "-gcflags=all=-l -dwarf=false", "-o", ".", "tool"]]),
    "conda": (["conda.txt"],
              [["micromamba", "create", "--quiet", "--yes", "--prefix", "./env", "--channel", "conda-forge", "--file", "conda.txt"]]),
    "maven": (["maven/pom.xml"], [["mvn", "--batch-mode", "--quiet", "dependency:copy-dependencies", "-DoutputDirectory=lib"]]),
    "java": (["java/pom.xml", "java/Software.java"],
             [["mvn", "--batch-mode", "--quiet", "dependency:copy-dependencies", "-DincludeScope=runtime", "-DoutputDirectory=lib"]]),
}
# language: the command that compiles our program against what was fetched
BUILDS = {"go": ["go", "build", "-ldflags=-w", "-o", "software", "."],
          "java": ["javac", "-J-XX:TieredStopAtLevel=1", "-J-XX:+UseSerialGC", "-cp", "lib/*", "-d", "classes", "Software.java"]}


def error_of(command, home):
    """Why the command failed, or None."""
    try:
        done = subprocess.run(command, cwd=home, stdin=subprocess.DEVNULL, capture_output=True, text=True, timeout=SECONDS,
                              env={**os.environ, **ENVIRONMENT})
    except FileNotFoundError:
        return f"{command[0]} is not installed"
    except subprocess.TimeoutExpired:
        return f"{command[0]} did not end in {SECONDS} s"
    output = (done.stderr + done.stdout).strip().splitlines()[-10:]
    return "\n    ".join([f"{command[0]} failed:", *output]) if done.returncode != 0 else None


def build_error(language, home):
    """Why our program does not compile, or None. Builds of one language take turns: two at once would both compile the packages
    that they share, such as Go's standard library, before either is in the cache."""
    with open(home.parents[1] / f"{language}-build.lock", "w") as lock:
        fcntl.flock(lock, fcntl.LOCK_EX)
        # A program that must run on an older Java says so in its pom.xml.
        releases = re.findall(r"<maven.compiler.release>(\d+)<", (home / "pom.xml").read_text()) if language == "java" else []
        return error_of([*BUILDS[language], *(f"--release={release}" for release in releases)], home)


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
            skip(f"the {language} packages of {HERE.name}/{sources[0]}: {error}")
            return False
    error = build_error(language, home) if language in BUILDS else None
    claim(not error, f"{HERE.name}/{sources[-1]} compiles", error)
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

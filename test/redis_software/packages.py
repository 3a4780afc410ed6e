#!/usr/bin/env python3
"""Fetches software that end-to-end tests try, each from its language's package index, into a directory.

usage: packages.py DIRECTORY [SOURCES]   SOURCES: what describes it; by default Redis's software, beside this file

What is there already stays. Where a language is not installed, or its index not reached, that is said, and nothing fails: the test
leaves out what is missing. Nothing is installed on the machine."""

import hashlib
import os
import shutil
import subprocess
import sys
from concurrent.futures import ThreadPoolExecutor
from pathlib import Path

HERE = Path(sys.argv[2] if len(sys.argv) > 2 else __file__).resolve()
HERE = HERE if HERE.is_dir() else HERE.parent
SECONDS = 540  # ends a hang of an index

# language: what it is described by, the commands that fetch it into the working directory
FETCHES = {
    "python": (["requirements.txt"],
               [[sys.executable, "-m", "pip", "install", "--quiet", "--retries", "1", "--timeout", "30", "--disable-pip-version-check",
                 "--root-user-action", "ignore", "--target", "lib", "--requirement", "requirements.txt"]]),
    "javascript": (["package.json"],
                   [["npm", "install", "--silent", "--no-audit", "--no-fund", "--ignore-scripts", "--fetch-retries=1", "--fetch-timeout=30000"]]),
    "go": (["go/go.mod", "go/go.sum", "go/main.go"], [["go", "build", "-o", "software", "."]]),
    "java": (["java/pom.xml", "java/Software.java"],
             [["mvn", "--batch-mode", "--quiet", "dependency:copy-dependencies", "-DincludeScope=runtime", "-DoutputDirectory=lib"],
              ["javac", "-cp", "lib/*", "-d", "classes", "Software.java"]]),
}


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
        try:
            done = subprocess.run(command, cwd=home, stdin=subprocess.DEVNULL, capture_output=True, text=True, timeout=SECONDS,
                                  env={**os.environ, "CGO_ENABLED": "0"})
        except FileNotFoundError:
            print(f"{language}: left out, {command[0]} is not installed", flush=True)
            return False
        except subprocess.TimeoutExpired:
            print(f"{language}: left out, {command[0]} did not end in {SECONDS} s", flush=True)
            return False
        if done.returncode != 0:
            print(f"{language}: left out, {command[0]} failed:", *(done.stderr + done.stdout).splitlines()[-5:], sep="\n    ", flush=True)
            return False
    complete.write_text(digest)
    return True


def main():
    directory = Path(sys.argv[1]).resolve()
    with ThreadPoolExecutor() as pool:
        wanted = [language for language, (sources, _) in FETCHES.items() if (HERE / sources[0]).exists()]
        there = list(pool.map(lambda language: fetch(language, directory), wanted))
    print(f"{sum(there)} of {len(there)} languages are there")


if __name__ == "__main__":
    main()

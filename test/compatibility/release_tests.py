#!/usr/bin/env python3
"""The short cluster tests of the commit RELEASE pass unedited with the current binary, except as excused.toml says.

Arguments after the binary are names of that release's scripts."""

import os
import re
import shutil
import subprocess
import sys
import tomllib
from concurrent.futures import ThreadPoolExecutor
from pathlib import Path

from demo_cluster import BINARY, claim

HERE = Path(__file__).resolve().parent
RELEASE = os.environ["RELEASE"]
HOME = BINARY.parent / "release_tests" / RELEASE
TESTS = HOME / "source" / "test"
PYTHON = "/usr/bin/python3"  # Debian's has the libraries for which the scripts were written
AT_ONCE = 3  # as PROCESSORS in test/CMakeLists.txt; each script has its own addresses
REASONS = ("wording", "lifted refusal", "corrected result", "internals", "race")
# The scripts inspect a node that they have damaged, which would race with its automatic rebuild.
ENVIRONMENT = {**os.environ, "PYTHONPATH": str(TESTS), "COTERIE_REBUILD_DAMAGED": "false",
               "NODE_OPTIONS": f'--require "{HERE.parent}/support/tls_by_address.js"'}


def check_out():
    """The release's scripts look for their client libraries beside the binary, so they get a copy of it."""
    shutil.rmtree(TESTS.parent, ignore_errors=True)
    TESTS.parent.mkdir(parents=True)
    archive = subprocess.check_output(["git", "-c", "safe.directory=*", "-C", HERE.parents[1], "archive", RELEASE])
    subprocess.run(["tar", "-x", "-C", TESTS.parent], input=archive, check=True)
    shutil.copy(BINARY, HOME / "coterie")
    # They read from this header which format version the binary reaches.
    shutil.copy(HERE.parents[1] / "src/node/host/config.h", TESTS.parent / "src/node/host")


def short_scripts():
    """The names of the scripts that the release runs without arguments, each with the folders of its client libraries."""
    text = (TESTS / "CMakeLists.txt").read_text()
    others = " ".join(re.findall(r"REMOVE_ITEM scripts ([^)]*)", text)).split()
    packages = re.findall(r'^coterie_client_packages\((\w+) "(.*)"\)', text, re.M)
    claim(others and packages, "the release's test/CMakeLists.txt has the layout that this script reads")
    scripts = {path.stem: [folder for folder, pattern in packages if re.search(pattern, path.name)]
               for path in sorted(TESTS.glob("e2e_*.py")) if path.name not in others}
    for name, folders in re.findall(r"TEST (e2e_\w+) APPEND PROPERTY FIXTURES_REQUIRED ([\w ]+)", text):
        scripts.get(name, []).extend(folders.split())
    return scripts


def environment_for(folders):
    """The release starts Cassandra 5.0 with the first `java` in PATH, and Java 17 is the latest that it supports."""
    if "cassandra" not in folders:
        return ENVIRONMENT
    java = next(Path("/usr/lib/jvm").glob("java-17-openjdk-*/bin"))
    return {**ENVIRONMENT, "PATH": f"{java}:{os.environ['PATH']}"}


def run_script(script, folders, *arguments):
    """Each script has its own time limit, after which it stops its nodes. `folders` are the packages that it uses."""
    return subprocess.run([PYTHON, TESTS / script, *arguments], env=environment_for(folders), cwd=HOME,
                          stdin=subprocess.DEVNULL, stdout=subprocess.PIPE, stderr=subprocess.STDOUT, text=True, errors="replace")


def problems_of(done, excuses):
    """What the excuses of a script do not cover. Each maps a case to a reason and words of its failure."""
    cases, *summary = re.split(r"^--- \d+ of \d+ failed$", done.stdout, flags=re.M)
    failures = dict(re.findall(r"^FAILED  (\S+): (.*?)^at [^\n]*, after \d+ s", cases, re.M | re.S))
    if done.returncode != 0 and not (summary and failures):
        return [f"exit code {done.returncode} outside its cases"]
    problems = [f"{case} does not fail, so remove its excuse" for case, excuse in excuses.items()
                if case not in failures and excuse["reason"] != "race"]
    for case, message in failures.items():
        excuse = excuses.get(case, {})
        if excuse.get("reason") not in REASONS or excuse["failure"] not in message:
            problems.append(f"{case}: {message.splitlines()[0]}")
    return problems


def main():
    excused = tomllib.loads((HERE / "excused.toml").read_text())
    check_out()
    scripts = short_scripts()
    excuses = excused.get(RELEASE, {})
    chosen = sys.argv[2:] or [name for name in scripts if name not in excused["left_out"]]
    claim(chosen and {*chosen, *excuses} <= set(scripts), "the chosen and the excused scripts exist", sorted(scripts))
    for folder in sorted({folder for name in chosen for folder in scripts[name]}):
        done = run_script("redis_software/packages.py", [folder], HOME / folder, TESTS / folder)
        claim(done.returncode == 0, f"{folder} is installed", done.stdout)
    problems = []
    with ThreadPoolExecutor(AT_ONCE) as pool:
        results = pool.map(lambda name: run_script(f"{name}.py", scripts[name], HOME / "coterie"), chosen)
        for name, done in zip(chosen, results, strict=True):
            found = problems_of(done, excuses.get(name, {}))
            print(f"FAILED  {name}\n{done.stdout}" if found else f"ok      {name}", flush=True)
            problems += [f"{name}: {problem}" for problem in found]
    claim(not problems, f"the tests of {RELEASE} pass", *problems)


if __name__ == "__main__":
    main()

#!/usr/bin/env python3
"""Builds and runs the tests for `make test` and its relatives, and ends with what failed and what was skipped.

One ctest run schedules everything after the binary: it builds each test program as a fixture (cmake/tests.cmake), starts a test as soon as
its program is linked, and starts long tests first. Tests of whole clusters mostly wait, so several tests run for each processor.
"""

import argparse
import json
import os
import subprocess
import sys
import tempfile
import time
from concurrent.futures import ThreadPoolExecutor
from dataclasses import dataclass
from pathlib import Path
from xml.etree import ElementTree

ROOT = Path(__file__).resolve().parent.parent
RELEASE = ROOT / "build/release"
SANITIZED = ROOT / "build/asan-ubsan"
THREAD_SANITIZED = ROOT / "build/tsan"
# Cluster tests that together use every protocol on nodes with several reactors, with words that select their cases.
THREAD_TESTS = {
    "reactors": [],
    "lanes": [],
    "spread": [],
    "encryption": ["markers_vanish"],
    "cql": ["every_version", "changed_table", "large_partition", "conditional_batch", "backup", "roles"],
    "tls": ["all_doors"],
    "etcdctl": ["every_node", "swaps", "watches"],
    "sqs_api": ["message_ids", "dead_letter"],
    "events_round_robin": [],
    "streams": ["workers"],
    "ranges": ["counter"],
    "sagas": ["orders"],
}
TESTS_PER_JOB = 3
COSTS = ROOT / "test/costs.txt"  # the seconds of each test that took at least STORED_SECONDS_MIN
STORED_SECONDS_MIN = 10
SLOWEST_TESTS = 20
TAIL_LINES, TAIL_LINES_MIN, TAIL_COLUMNS = 60, 5, 300  # the failed tests share TAIL_LINES in the summary


def tail_of(output: str, count: int) -> list[str]:
    """The last lines of a test's output, without the cases that GoogleTest reports as passed."""
    lines = [line for line in output.splitlines() if line and not line.startswith(("[ RUN ", "[       OK ]", "[-----", "[====="))]
    return [line[:TAIL_COLUMNS] for line in lines[-count:]]


def idle_seconds() -> float:
    """The time that all processors together have spent idle or waiting for I/O."""
    idle, waiting = Path("/proc/stat").read_text().split()[4:6]
    return (int(idle) + int(waiting)) / os.sysconf("SC_CLK_TCK")


def read_costs(path: Path) -> dict[str, float]:
    return {name: float(seconds) for name, seconds in map(str.split, path.read_text().splitlines())}


def store_costs(path: Path, seconds: dict[str, float]) -> None:
    costs = {**read_costs(path), **seconds}
    path.write_text("".join(f"{name} {cost:.0f}\n" for name, cost in sorted(costs.items()) if cost >= STORED_SECONDS_MIN))


def seed_costs(directory: Path, costs: dict[str, float]) -> None:
    """Writes the file from which ctest orders its tests. A fixture costs as much as its longest test, which can then start early."""
    listed = subprocess.run(["ctest", "--test-dir", directory, "--show-only=json-v1"], capture_output=True, text=True, check=True).stdout
    tests = {test["name"]: {entry["name"]: entry["value"] for entry in test.get("properties", [])}
             for test in json.loads(listed[listed.index("{"):])["tests"]}
    lines = []
    for name, properties in tests.items():
        provided = set(properties.get("FIXTURES_SETUP", []))
        users = [user for user, needs in tests.items() if provided.intersection(needs.get("FIXTURES_REQUIRED", []))]
        lines.append(f"{name} 1 {max(costs.get(test, 0) for test in users or [name])}\n")
    path = directory / "Testing/Temporary/CTestCostData.txt"
    path.parent.mkdir(parents=True, exist_ok=True)
    path.write_text("".join(lines) + "---\n")


@dataclass
class Phase:
    name: str
    seconds: float
    idle_seconds: float

    def __str__(self) -> str:
        idle = self.idle_seconds / max(self.seconds * (os.cpu_count() or 1), 0.001)
        return f"{self.seconds / 60:5.1f} minutes, {min(idle, 1):4.0%} idle  {self.name}"


class Run:
    """Runs build and test steps, from several threads, and collects their results."""

    def __init__(self, jobs: int, scratch: Path) -> None:
        self.jobs = jobs
        self.scratch = scratch
        self.skip_log = scratch / "skipped"
        self.began = time.monotonic()
        self.passed: list[str] = []
        self.failed: list[str] = []
        self.outputs: dict[str, str] = {}  # of the failed tests
        self.seconds: dict[str, float] = {}  # of each test that ran
        self.phases: list[Phase] = []
        self.skip_log.touch()

    def succeeds(self, step: str, *command: str | Path) -> bool:
        environment = {**os.environ, "TEST_SKIP_LOG": str(self.skip_log), "PYTHONDONTWRITEBYTECODE": "1",
                       "TEST_BUILD_JOBS": str(self.jobs)}
        began, idle = time.monotonic(), idle_seconds()
        code = subprocess.run(command, cwd=ROOT, env=environment, stdin=subprocess.DEVNULL).returncode
        self.phases.append(Phase(step, time.monotonic() - began, idle_seconds() - idle))
        print(f"--- {step}: {'done' if code == 0 else 'FAILED'} after {(time.monotonic() - self.began) / 60:.1f} minutes", flush=True)
        return code == 0

    def require(self, step: str, *command: str | Path) -> bool:
        """Runs a step that is not a test. Only its failure is counted."""
        if not self.succeeds(step, *command):
            self.failed.append(step)
            return False
        return True

    def build(self, directory: Path, target: str) -> bool:
        return self.require(f"build {target}", "ninja", "-k0", "-C", directory, f"-j{self.jobs}", target)

    def test(self, step: str, directory: Path, *selection: str, jobs: int = 0) -> None:
        """Runs the selected tests below `directory`. Steps that run at the same time need different directories for ctest's own files."""
        report = self.scratch / f"{step}.xml"
        seed_costs(directory, read_costs(COSTS))
        passed = self.succeeds(step, "ctest", "--test-dir", directory, "--output-on-failure", "--no-tests=error", "--output-junit", report,
                               "--test-output-truncation", "head", f"-j{jobs or self.jobs}", *selection)
        cases = ElementTree.parse(report).findall("testcase") if report.exists() else []
        failures = {case.attrib["name"]: case.findtext("system-out", "") for case in cases if case.get("status") != "run"}
        self.outputs.update(failures)
        tests = [case for case in cases if not case.attrib["name"].startswith("build_")]
        self.seconds.update({case.attrib["name"]: float(case.get("time", "0")) for case in tests if case.get("status") in ("run", "fail")})
        self.passed += [case.attrib["name"] for case in tests if case.get("status") == "run"]
        self.failed += list(failures) or ([] if passed else [step])

    def summarize(self) -> int:
        slowest = sorted(self.seconds.items(), key=lambda test: -test[1])[:SLOWEST_TESTS]
        print("\nSlowest tests:", *(f"{seconds:5.0f} s  {name}" for name, seconds in slowest), sep="\n  ")
        print("\nPhases, with the share of processor time that was idle:", *self.phases, sep="\n  ")
        for name, output in sorted(self.outputs.items()):
            print(f"\nLast output of {name}:", *tail_of(output, max(TAIL_LINES_MIN, TAIL_LINES // len(self.outputs))), sep="\n  ")
        skipped = self.skip_log.read_text()
        print(f"\nSkipped:\n{skipped}" if skipped else "\nNothing was skipped.")
        if self.failed:
            print("Failed:", *sorted(set(self.failed)), sep="\n  ")
        print(f"{len(set(self.passed))} passed, {len(set(self.failed))} failed")
        return 1 if self.failed else 0


def run_all(run: Run) -> None:
    with ThreadPoolExecutor() as pool:
        fetching = pool.submit(run.test, "client packages", RELEASE / "test", "--label-regex", "packages")
        built = run.build(RELEASE, "coterie")
        fetching.result()
    if built:
        run.test("tests", RELEASE, "--label-exclude", "long|peers|packages", "--fixture-exclude-setup", ".*", jobs=TESTS_PER_JOB * run.jobs)


def run_sanitized(run: Run, seeds: int) -> None:
    if run.require("configure", "cmake", "-Wno-dev", "--log-level=WARNING", "--preset", SANITIZED.name) and run.build(SANITIZED, "all"):
        run.test("C++ tests", SANITIZED / "src", "--label-exclude", "long")
        for scenario in ([], ["--ranges"], ["--byzantine"]):
            run.require(" ".join(["sim", *scenario]), SANITIZED / "coterie", "sim", *scenario, "--first", "1", "--seeds", str(seeds))


def run_thread_sanitized(run: Run) -> None:
    configured = run.require("configure", "cmake", "-Wno-dev", "--log-level=WARNING", "--preset", "tsan", "-DCOTERIE_TESTS=OFF")
    if configured and run.build(THREAD_SANITIZED, "coterie"):
        for clients in ("cql_clients", "kafka_clients", "kurrent_clients"):
            run.require(clients, "/usr/bin/python3", "test/redis_software/packages.py", THREAD_SANITIZED / clients, f"test/{clients}")
        run_thread_tests(run)


def run_thread_tests(run: Run) -> None:
    """A test fails if any process reports to TSan's log, even one that the test has killed."""
    for name, cases in THREAD_TESTS.items():
        options = f"TSAN_OPTIONS=log_path={run.scratch}/{name}.tsan"
        passed = run.succeeds(name, "env", options, "test/run", f"e2e_{name}", THREAD_SANITIZED / "coterie", *cases)
        reports = "".join(path.read_text() for path in run.scratch.glob(f"{name}.tsan.*"))
        print(reports, end="", flush=True)
        (run.passed if passed and not reports else run.failed).append(name)


def main() -> int:
    parser = argparse.ArgumentParser(description=__doc__)
    parser.add_argument("suite", choices=["all", "only", "peers", "long", "sanitize", "tsan"])
    parser.add_argument("--jobs", type=int, default=2)
    parser.add_argument("--pattern", default=".", help="for `only`, `peers` and `long`: a regular expression of test names")
    parser.add_argument("--seeds", type=int, default=100, help="for `sanitize`: the number of seeds of each simulation")
    parser.add_argument("--store-costs", action="store_true", help="update test/costs.txt with the times of this run")
    options = parser.parse_args()
    with tempfile.TemporaryDirectory(prefix="coterie-tests-") as scratch:
        run = Run(options.jobs, Path(scratch))
        if options.suite == "all":
            run_all(run)
        elif options.suite == "sanitize":
            run_sanitized(run, options.seeds)
        elif options.suite == "tsan":
            run_thread_sanitized(run)
        elif run.build(RELEASE, "coterie"):
            only = options.suite == "only"
            labels = ["--label-exclude", "long|peers"] if only else ["--label-regex", options.suite]
            run.test("tests", RELEASE, "-R", options.pattern, *labels, jobs=TESTS_PER_JOB * run.jobs)
        if options.store_costs:
            store_costs(COSTS, run.seconds)
        return run.summarize()


if __name__ == "__main__":
    sys.exit(main())

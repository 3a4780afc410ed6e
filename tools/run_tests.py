#!/usr/bin/env python3
"""Builds and runs the tests of a configured build directory, for `make test` and its relatives (docs/testing.md).

CMake declares the tests. This runner starts them instead of ctest, which cannot count CPU time, end detached nodes or plan for a deadline.
"""

import argparse
import math
import re
import signal
import sys
import time
from collections.abc import Sequence
from pathlib import Path

from test_runner import sanitizers, selection
from test_runner.catalog import BINARY_BUILD, ROOT, Catalog, Test, read_catalog, with_fixtures
from test_runner.costs import Cost, Costs, read_costs, write_costs
from test_runner.processes import Processes
from test_runner.report import Report, print_costs
from test_runner.results import Journal, Result, Status
from test_runner.scheduler import Scheduler

COSTS, MAIN_TESTS = ROOT / "test/costs.txt", ROOT / "test/main_tests.txt"
SLOTS_PER_JOB = 3  # cluster tests mostly wait
SUITES = {
    "main": "the fixed set of `make test`",
    "rest": "after `main`, the other tests, but no long one without a recorded cost: changed areas first, then in rotation",
    "all": "every test; records the costs that are missing",
    "only": "every test but those of `long` and `peers`",
    "long": "soak tests, large third-party programs, slow mutants and sanitized tests",
    "peers": "the tests that start programs from conda-forge",
    "sanitize": "the C++ tests and simulations of a build with ASan and UBSan",
    "tsan": "some cluster tests of a build with TSan",
}
INSTRUMENTED_PRESETS = {"sanitize": "asan-ubsan", "tsan": "tsan"}


def parse_options(arguments: Sequence[str]) -> argparse.Namespace:
    parser = argparse.ArgumentParser(description=__doc__, formatter_class=argparse.RawDescriptionHelpFormatter,
                                     epilog="suites:\n" + "\n".join(f"  {name:10}{text}" for name, text in SUITES.items()))
    parser.add_argument("suite", choices=SUITES)
    parser.add_argument("--build", type=Path, help="the build directory")
    parser.add_argument("--jobs", type=int, default=2, help="the number of processors to use")
    parser.add_argument("--pattern", default="", help="only the tests whose names match this regular expression")
    parser.add_argument("--label", default="", help="only the tests with this label, such as an area")
    parser.add_argument("--seconds", type=float, default=math.inf, help="stop after this time, and list what was not reached")
    parser.add_argument("--resume", action="store_true", help="leave out the tests that earlier runs with this option have passed")
    parser.add_argument("--fresh", action="store_true", help="forget those earlier runs first")
    parser.add_argument("--store-costs", action="store_true", help="write the costs of the tests that pass to test/costs.txt")
    parser.add_argument("--list", action="store_true", help="print the tests in their order with their recorded costs, and run nothing")
    parser.add_argument("--base", default="", help="for `rest`: the commit since which changes count")
    parser.add_argument("--seeds", type=int, default=100, help="for `sanitize`: the number of seeds of each simulation")
    options = parser.parse_args(arguments)
    if options.jobs < 1:
        parser.error("--jobs must be at least 1")
    if options.store_costs and options.suite in INSTRUMENTED_PRESETS:
        parser.error("test/costs.txt has only the costs of the release build")
    options.build = (options.build or ROOT / "build" / INSTRUMENTED_PRESETS.get(options.suite, "release")).resolve()
    if not options.build.is_dir():
        parser.error(f"{options.build} does not exist; the targets of the Makefile configure it")
    return options


def catalog_of(options: argparse.Namespace) -> Catalog:
    if options.suite == "sanitize":
        return sanitizers.address_catalog(options.build, options.jobs, options.seeds)
    if options.suite == "tsan":
        return sanitizers.thread_catalog(options.build, options.jobs)
    return read_catalog(options.build, options.jobs)


class Run:
    def __init__(self, options: argparse.Namespace) -> None:
        self.options, self.deadline = options, time.monotonic() + options.seconds
        self.catalog, self.costs = catalog_of(options), read_costs(COSTS)
        self.report = Report(self.catalog, options.build / "test-logs")
        path = options.build / "test-results.json"
        if options.fresh:
            path.unlink(missing_ok=True)
        self.journal = Journal(path, selection.git("describe", "--always", "--dirty")) if options.resume else None

    def main_tests(self) -> list[Test]:
        return selection.main_tests(self.catalog, MAIN_TESTS.read_text())

    def members(self) -> list[Test]:
        suite, tests = self.options.suite, list(self.catalog.values())
        if suite == "main":
            return self.main_tests()
        if suite == "rest":
            done = {test.name for test in self.main_tests()}
            return [test for test in tests if test.name not in done and not test.is_fixture]
        if suite in ("long", "peers"):
            return [test for test in tests if suite in test.labels and not test.is_fixture]
        if suite == "only":
            return [test for test in tests if not test.labels & {"long", "peers"} and not test.is_fixture]
        # A fixture runs when a test needs it. Some programs are only built, to show that they compile.
        needed = {name for test in tests for name in test.fixtures}
        return [test for test in tests if test.name not in needed]

    def plan(self) -> list[Test]:
        pattern, label = self.options.pattern, self.options.label
        tests = [test for test in self.members() if re.search(pattern, test.name) and (not label or label in test.labels)]
        if not tests:
            raise SystemExit(f"run_tests: no test of the suite '{self.options.suite}' matches.")
        tests = self.in_rotation(tests) if self.options.suite == "rest" else selection.longest_first(tests, self.costs)
        return self.resumed(tests, self.journal) if self.journal else tests

    def in_rotation(self, tests: Sequence[Test]) -> list[Test]:
        unknown = {test.name for test in tests if "long" in test.labels and self.costs[test.name].cpu_seconds is None}
        reason = "no passing run is recorded in test/costs.txt, so the duration is unknown; `make test-all` records it"
        self.report.results.update({name: Result(name, Status.NOT_REACHED, reason=reason) for name in unknown})
        files, turn = selection.changed_files(self.options.base), int(selection.git("rev-list", "--count", "HEAD") or 0)
        print(f"Changed areas: {', '.join(sorted(selection.areas_of(files))) or 'none'}.", flush=True)
        return selection.changed_first(selection.rotation((test for test in tests if test.name not in unknown), self.costs, turn), files)

    def resumed(self, tests: Sequence[Test], journal: Journal) -> list[Test]:
        """Tests that failed or were stopped come last, so that each part of a run makes progress."""
        passed = {test.name for test in tests if journal.has_passed(test.name)}
        if passed:
            commits = ", ".join(sorted({journal.commits[name] for name in passed}))
            print(f"Resuming: {len(passed)} tests passed earlier, at {commits}. `make test-all FRESH=1` starts again.", flush=True)
        self.report.results.update({test.name: journal.results[test.name] for test in tests if test.name in journal.results})
        return sorted((test for test in tests if test.name not in passed), key=lambda test: test.name in journal.results)

    def expected_costs(self) -> Costs:
        """Fixtures that earlier runs have completed are up to date, and take no time."""
        done = [test.name for test in with_fixtures(self.main_tests(), self.catalog)] if self.options.suite == "rest" else []
        done += filter(self.journal.has_passed, self.catalog) if self.journal else []
        return Costs({**self.costs, **dict.fromkeys([*done, BINARY_BUILD], Cost())})

    def record(self, result: Result, left: int) -> None:
        earlier = self.report.results.get(result.name)
        if not (earlier and earlier.failed and result.status == Status.NOT_REACHED):
            self.report.add(result, left)
        if self.journal:
            self.journal.add(result)
        if self.options.store_costs or self.options.suite == "all":
            if self.costs.record(result, self.catalog[result.name].is_fixture, replace=self.options.store_costs):
                write_costs(COSTS, {name: cost for name, cost in self.costs.items() if name in self.catalog})

    def execute(self, tests: Sequence[Test]) -> int:
        slots = self.options.jobs * (1 if self.options.suite in INSTRUMENTED_PRESETS else SLOTS_PER_JOB)
        scheduler = Scheduler(self.catalog, self.expected_costs(), Processes(self.report.logs), slots, self.deadline)
        signals = []

        def interrupt(number: int, _: object) -> None:
            signals.append(number)
            scheduler.deadline = -math.inf

        for number in (signal.SIGINT, signal.SIGTERM):
            signal.signal(number, interrupt)
        for result in scheduler.run(tests):
            self.record(result, len(scheduler.waiting) + len(scheduler.running))
        if self.journal and all(self.journal.has_passed(test.name) for test in self.catalog.values() if not test.is_fixture):
            print("Every test has passed, so the next run starts from the beginning.")
            self.journal.path.unlink()
        code = self.report.summarize()
        return 128 + signals[0] if signals else code


def main(arguments: Sequence[str]) -> int:
    run = Run(parse_options(arguments))
    tests = run.plan()
    if run.options.list:
        print_costs(with_fixtures(tests, run.catalog), run.costs)
        return 0
    return run.execute(tests)


if __name__ == "__main__":
    sys.exit(main(sys.argv[1:]))

"""What the runner prints: a line for each result, and a summary."""

import textwrap
import time
from collections.abc import Iterable, Sequence
from pathlib import Path

from test_runner.catalog import Catalog, Test
from test_runner.costs import CPU_SECONDS_BUDGET, Costs
from test_runner.results import Result, Status

TAIL_LINES, TAIL_LINES_MIN, TAIL_COLUMNS = 60, 5, 300  # the failed tests share TAIL_LINES in the summary
FAILURE_LINES = 400  # printed when a test fails
FAILED_CASES_MAX = 3
FAILURE_PREFIXES = ("FAILED ", "[  FAILED  ]", "COTERIE ASSERTION FAILED", "COTERIE SIMULATION TRAP")


def print_section(title: str, lines: Iterable[str]) -> None:
    if listed := list(lines):
        print(f"\n{title}:", *listed, sep="\n  ")


def print_costs(tests: Sequence[Test], costs: Costs) -> None:
    for test in tests:
        cost = costs[test.name]
        print(f"{'-' if cost.cpu_seconds is None else cost.cpu_seconds:>7} CPU s {cost.seconds:5.0f} s  {test.name}")
    for title, is_fixture in (("tests", False), ("fixtures", True)):
        recorded = [costs[test.name].cpu_seconds for test in tests if test.is_fixture == is_fixture]
        print(f"{len(recorded)} {title}: {sum(filter(None, recorded)) / 60:.1f} CPU-minutes, and {recorded.count(None)} without a record")


class Report:
    def __init__(self, catalog: Catalog, logs: Path) -> None:
        self.catalog, self.logs, self.began = catalog, logs, time.monotonic()
        self.results: dict[str, Result] = {}

    def minutes(self) -> float:
        return (time.monotonic() - self.began) / 60

    def tail(self, name: str, count: int) -> list[str]:
        """The last lines of a test's output, without the cases that GoogleTest reports as passed."""
        log = self.logs / f"{name}.log"
        lines = log.read_text(errors="replace").splitlines() if log.exists() else []
        kept = [line for line in lines if line and not line.startswith(("[ RUN ", "[       OK ]", "[-----", "[====="))]
        return [line[:TAIL_COLUMNS] for line in kept[-count:]]

    def failed_cases(self, name: str) -> list[str]:
        """The first few, each with the line that says why it failed."""
        lines = (line for line in self.tail(name, FAILURE_LINES) if line.startswith(FAILURE_PREFIXES))
        return list(dict.fromkeys(lines))[:FAILED_CASES_MAX]

    def add(self, result: Result, left: int) -> None:
        self.results[result.name] = result
        if result.status != Status.NOT_REACHED:
            print(f"[{self.minutes():5.1f} min, {left:3} left] {result.status:9} {result.name} "
                  f"({result.seconds:.0f} s, {result.cpu_seconds:.1f} CPU s)",
                  *(self.tail(result.name, FAILURE_LINES) if result.failed else []), sep="\n  ", flush=True)

    def summarize(self) -> int:
        """Returns the exit code. What matters most comes last, since a CI system may keep only the end of the output."""
        results = [result for _, result in sorted(self.results.items())]
        tests = [result for result in results if not self.catalog[result.name].is_fixture]
        failed = [result for result in results if result.failed]
        unreached = [result for result in tests if result.status == Status.NOT_REACHED]
        print_section(f"Tests over {CPU_SECONDS_BUDGET} CPU-seconds", (
            f"{result.cpu_seconds:5.0f} CPU s {result.seconds:5.0f} s  {result.name}"
            for result in sorted(tests, key=lambda result: -result.cpu_seconds) if result.cpu_seconds > CPU_SECONDS_BUDGET))
        for reason in sorted({result.reason for result in unreached}):
            print_section(f"Not reached ({reason})", textwrap.wrap(" ".join(one.name for one in unreached if one.reason == reason), 138))
        for result in failed:
            print_section(f"Last output of {result.name}", self.tail(result.name, max(TAIL_LINES_MIN, TAIL_LINES // len(failed))))
        print_section("Skipped", (line for result in results for line in result.skipped.splitlines()))
        print_section("Flaky (timed out, and then passed alone)", (result.name for result in results if result.status == Status.FLAKY))
        print_section("Failed cases", (f"{result.name}: {line}" for result in failed for line in self.failed_cases(result.name)))
        print_section("Failed", (f"{result.name}: {result.reason}" for result in failed))
        total, of_tests = (sum(result.cpu_seconds for result in some) / 60 for some in (results, tests))
        print(f"\nThe run took {self.minutes():.1f} minutes. Tests used {of_tests:.1f} CPU-minutes, and fixtures {total - of_tests:.1f}.")
        print(f"The output of each test is in {self.logs}.")
        print(f"{sum(result.passed for result in tests)} passed, {len(failed)} failed, {len(unreached)} not reached", flush=True)
        return 1 if failed else 0

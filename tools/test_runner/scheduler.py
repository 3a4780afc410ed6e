"""Decides when each test starts: in the given order, after its fixtures, within the slots, and only if it can end by the deadline."""

import dataclasses
import math
from collections.abc import Iterable, Iterator
from typing import Protocol

from test_runner.catalog import Catalog, Test, with_fixtures
from test_runner.costs import Costs
from test_runner.results import Result, Status

NO_TIME = "too little time was left"


class Executor(Protocol):
    def now(self) -> float: ...

    def start(self, test: Test) -> None: ...

    def stop_all(self) -> None: ...

    def poll(self) -> Result | None:
        """Returns the result of a test that has ended, or waits briefly."""


class Scheduler:
    def __init__(self, catalog: Catalog, costs: Costs, executor: Executor, slots: int, deadline: float = math.inf) -> None:
        self.catalog, self.costs, self.executor, self.slots = catalog, costs, executor, slots
        self.deadline = deadline  # on the executor's clock; it may be moved during a run
        self.waiting: list[Test] = []
        self.running: dict[str, Test] = {}
        self.began: dict[str, float] = {}
        self.results: dict[str, Result] = {}
        self.timeouts: dict[str, Result] = {}  # the first runs of the tests that get a second one

    def run(self, tests: Iterable[Test]) -> Iterator[Result]:
        """Yields one result for each test, and for each fixture that ran."""
        self.waiting = list(tests)
        while self.waiting or self.running:
            for test in list(self.waiting):
                if reason := self.obstacle(test):
                    self.waiting.remove(test)
                    yield from self.finish(Result(test.name, Status.NOT_REACHED, reason=reason))
            self.start_ready_tests()
            if self.running:
                yield from self.finish(self.next_result())

    def next_result(self) -> Result:
        while not (result := self.executor.poll()):
            if self.executor.now() >= self.deadline:
                self.executor.stop_all()
        del self.running[result.name]
        return result

    def obstacle(self, test: Test) -> str:
        """Why the test can no longer run, or an empty string."""
        now, needed = self.executor.now(), 0.0
        for step in with_fixtures([test], self.catalog):
            if step.name not in self.results:
                elapsed = now - self.began[step.name] if step.name in self.running else 0
                needed += max(0, self.costs[step.name].seconds - elapsed)
            elif not (result := self.results[step.name]).passed:
                return f"{step.name} failed" if result.failed else NO_TIME
        # Fixtures can end much sooner than recorded, so a test keeps its place while one of them runs.
        if any(name in self.running for name in test.fixtures):
            needed = 0
        return NO_TIME if now + needed >= self.deadline else ""

    def start_ready_tests(self) -> None:
        for test in with_fixtures(self.waiting, self.catalog):
            if test.name in self.results or test.name in self.running:
                continue
            if not all(name in self.results and self.results[name].passed for name in test.fixtures):
                continue
            if any(test.locks & other.locks for other in self.running.values()):
                continue
            if sum(map(self.slots_of, [test, *self.running.values()])) > self.slots:
                return  # if later tests took the free slots, one that needs several would never start
            self.waiting = [other for other in self.waiting if other is not test]
            self.running[test.name], self.began[test.name] = test, self.executor.now()
            self.executor.start(test)

    def slots_of(self, test: Test) -> int:
        return self.slots if test.alone or test.name in self.timeouts else min(test.slots, self.slots)

    def finish(self, result: Result) -> Iterator[Result]:
        first = self.timeouts.get(result.name)
        if result.status == Status.TIMED_OUT and not first:
            self.timeouts[result.name] = result
            # Waiting for the other tests to end wastes the least at the end of a run, but a deadline would cut that off.
            self.waiting.insert(len(self.waiting) if self.deadline == math.inf else 0, self.catalog[result.name])
            return
        if first and result.passed:
            result = dataclasses.replace(result, status=Status.FLAKY)
        elif first and result.status == Status.NOT_REACHED:
            result = dataclasses.replace(first, reason="timed out, with no time left for a second run")
        self.results[result.name] = result
        yield result

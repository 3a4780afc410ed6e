"""test/costs.txt: the CPU time and the duration of a passing run of each test."""

from collections.abc import Mapping
from dataclasses import dataclass
from pathlib import Path

from test_runner.results import Result

CPU_SECONDS_BUDGET = 20
HEADER = """\
# Each line has a test or a fixture, its CPU seconds with all of its processes, and its seconds of wall time beside other tests.
# tools/run_tests.py writes this file (docs/testing.md).
"""


@dataclass(frozen=True)
class Cost:
    cpu_seconds: float | None = None  # None if no passing run is recorded; `seconds` is then an estimate
    seconds: float = 0

    @property
    def over_budget(self) -> bool:
        return (self.cpu_seconds or 0) > CPU_SECONDS_BUDGET


class Costs(dict[str, Cost]):
    def __missing__(self, name: str) -> Cost:
        return Cost()

    def record(self, result: Result, is_fixture: bool, replace: bool) -> bool:
        """Returns whether the result was taken. A fixture keeps its highest cost, because it does nothing when it is up to date."""
        known = self[result.name].cpu_seconds
        if not result.passed_in_full or known is not None and (not replace or is_fixture and result.cpu_seconds <= known):
            return False
        self[result.name] = Cost(round(result.cpu_seconds, 1), max(1, round(result.seconds)))
        return True


def read_costs(path: Path) -> Costs:
    rows = [line.split() for line in path.read_text().splitlines() if line and not line.startswith("#")]
    return Costs({name: Cost(None if cpu == "-" else float(cpu), float(seconds)) for name, cpu, seconds in rows})


def write_costs(path: Path, costs: Mapping[str, Cost]) -> None:
    over, within, estimated = [], [], []
    for name, cost in sorted(costs.items()):
        if cost.cpu_seconds is None:
            estimated.append(f"{name} - {cost.seconds:.0f}\n")
        elif cost.over_budget:
            over.append(f"{name} {cost.cpu_seconds:.1f} {cost.seconds:.0f}\n")
        else:
            within.append(f"{name} {cost.cpu_seconds:.1f} {cost.seconds:.0f}\n")
    sections = {f"Over the budget of {CPU_SECONDS_BUDGET} CPU-seconds": over, "Within the budget": within,
                "No passing run is recorded, and the duration is an estimate": estimated}
    path.write_text(HEADER + "".join(f"\n# {title}\n{''.join(lines)}" for title, lines in sections.items() if lines))

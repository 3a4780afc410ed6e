"""The tests that CMake declares, as ctest lists them."""

import json
import subprocess
from collections.abc import Iterable, Mapping
from dataclasses import dataclass, field
from pathlib import Path

ROOT = Path(__file__).resolve().parents[2]
BINARY_BUILD = "build_coterie"
TIMEOUT_DEFAULT = 1500


@dataclass
class Test:
    """A test, or a fixture: a step that builds a program or installs packages for tests."""

    name: str
    command: list[str]
    directory: Path = ROOT
    environment: dict[str, str] = field(default_factory=dict)
    labels: set[str] = field(default_factory=set)
    fixtures: list[str] = field(default_factory=list)  # the names of those that must pass first
    locks: set[str] = field(default_factory=set)  # tests with a common lock never overlap
    slots: int = 1
    alone: bool = False
    timeout: float = TIMEOUT_DEFAULT

    @property
    def is_fixture(self) -> bool:
        return bool(self.labels & {"build", "packages"})


Catalog = Mapping[str, Test]


def read_catalog(directory: Path, jobs: int) -> Catalog:
    """The tests at and below a configured build directory."""
    listed = subprocess.run(["ctest", "--show-only=json-v1"], cwd=directory, stdout=subprocess.PIPE, text=True, check=True).stdout
    entries = {entry["name"]: entry for entry in json.loads(listed)["tests"]}
    properties = {name: {one["name"]: one["value"] for one in entry["properties"]} for name, entry in entries.items()}
    providers = {fixture: name for name, values in properties.items() for fixture in values.get("FIXTURES_SETUP", [])}
    catalog = {}
    for name, values in properties.items():
        if "command" not in entries[name]:
            raise SystemExit(f"run_tests: the program of {name} does not exist. If a fixture builds it, begin the command with `env`.")
        if unknown := set(values.get("FIXTURES_REQUIRED", [])) - set(providers):
            raise SystemExit(f"run_tests: {name} needs fixtures that nothing provides: {', '.join(sorted(unknown))}.")
        test = catalog[name] = Test(
            name, entries[name]["command"], Path(values["WORKING_DIRECTORY"]),
            environment=dict(pair.split("=", 1) for pair in values.get("ENVIRONMENT", [])),
            labels=set(values.get("LABELS", [])),
            fixtures=[providers[fixture] for fixture in values.get("FIXTURES_REQUIRED", [])],
            locks=set(values.get("RESOURCE_LOCK", [])),
            slots=values.get("PROCESSORS", 1),
            alone=values.get("RUN_SERIAL", False),
            timeout=values.get("TIMEOUT", TIMEOUT_DEFAULT))
        if "build" in test.labels:
            test.slots, test.environment["TEST_BUILD_JOBS"] = jobs, str(jobs)
        # Even the linters wait for the binary, because its build generates headers.
        if BINARY_BUILD in entries and name != BINARY_BUILD and "packages" not in test.labels:
            test.fixtures.insert(0, BINARY_BUILD)
    return catalog


def with_fixtures(tests: Iterable[Test], catalog: Catalog) -> list[Test]:
    """The tests in their order, each preceded by those of its fixtures that no earlier test needs."""
    found: dict[str, Test] = {}

    def add(test: Test) -> None:
        if test.name not in found:
            for name in test.fixtures:
                add(catalog[name])
            found[test.name] = test

    for test in tests:
        add(test)
    return list(found.values())

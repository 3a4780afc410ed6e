"""Which tests a command runs, and in which order."""

import fnmatch
import itertools
import re
import subprocess
import zlib
from collections.abc import Collection, Iterable, Sequence
from pathlib import Path

from test_runner.catalog import ROOT, Catalog, Test
from test_runner.costs import Costs

RECENT_SECONDS = 12 * 3600
GOLDEN_RATIO = 0.6180339887498949  # its multiples, modulo 1, spread evenly
# The sources of each area, as patterns for the start of a path. A file below test/ belongs to its folder's area.
AREA_SOURCES = {
    "applications": "examples/",
    "backup": "src/(backup|(cli|service)/backup)/",
    "compatibility": "proto/|src/(base/feature|service/migration/)|test/(golden|surface)/",
    "console": "console/|src/door/admin/",
    "cql": "src/(cql|door/cql|(model|service)/tables|model/cells)/",
    "deployment": "deploy/|tools/package/|src/cli/(start|config)/",
    "etcd": "src/(door/etcd|model/kv)/",
    "events": "src/(door/kurrent|(model|service)/events)/",
    "files": "src/(door/(s3|webhdfs)|(model|service)/files|storage/chunks)/",
    "http": "clients/|src/(door/admin|json|resilience|txn|model/ranges|service/(commit|feeds|saga|txn|views))/",
    "judge": "src/(consensus|node|replication|storage)/",
    "kafka": "src/(door/kafka|(model|service)/streams)/",
    "mesh": "src/(mesh|door/(consul|dns|xds)|service/mesh)/",
    "operations": "src/(cli|client|health|keyspace|membership|node|placement|server|storage)/",
    "postgres": "src/(sql|door/postgres|txn|model/ranges|service/(relay|txn|views))/|test/sql/",
    "queues": "src/(door/queues|(model|service)/streams)/",
    "redis": "src/(import|(door|model|service)/redis|model/kv)/",
    "replication": "src/(clock|consensus|crdt|model/(cells|proven)|net|node|replication|session|storage)/",
    "resources": "src/(base|door/common|net|node/quota|runtime)/",
    "security": "src/(access|door/common|encryption|node/access|security)/",
    "verify": "src/(check|verify|cli/verify)/",
}


def git(*arguments: str, root: Path = ROOT) -> str:
    """The command's output, which is empty if it fails."""
    done = subprocess.run(["git", *arguments], cwd=root, capture_output=True, text=True)
    return done.stdout.strip() if done.returncode == 0 else ""


def main_tests(catalog: Catalog, listing: str) -> list[Test]:
    """The set of `make test`: the tests that the listing names, and the short tests that need no cluster."""
    listed = set()
    for pattern in re.sub("#.*", "", listing).split():
        if not (names := fnmatch.filter(catalog, pattern)):
            raise SystemExit(f"run_tests: the list of main tests has '{pattern}', which matches no test.")
        listed.update(names)
    return [test for test in catalog.values() if test.name in listed or not test.labels & {"e2e", "long", "packages", "peers"}]


def longest_first(tests: Iterable[Test], costs: Costs) -> list[Test]:
    """The order for a run of all these tests. The long suite follows the others, so that a time limit cuts off few tests."""
    return sorted(tests, key=lambda test: (test.alone, "long" in test.labels, not test.is_fixture, -test.slots, -costs[test.name].seconds))


def changed_files(base: str, root: Path = ROOT) -> list[str]:
    """The files that differ from `base`, or else from origin/main. At origin/main itself, those of the most recent commits."""
    if base and not git("rev-parse", "--verify", f"{base}^{{commit}}", root=root):
        raise SystemExit(f"run_tests: the base '{base}' is not a commit.")
    if not base:
        base = git("merge-base", "HEAD", "origin/main", root=root)
        if base in ("", git("rev-parse", "HEAD", root=root)):
            latest = int(git("log", "-1", "--format=%ct", root=root) or 0)
            base = git("rev-list", "-1", "--first-parent", f"--min-age={latest - RECENT_SECONDS}", "HEAD", root=root)
    return (git("diff", "--name-only", base, root=root) if base else git("ls-files", root=root)).splitlines()


def areas_of(files: Collection[str]) -> set[str]:
    return {area for area, sources in AREA_SOURCES.items() for file in files
            if not file.endswith((".md", "_test.cc")) and re.match(f"{sources}|test/(protocols/)?{area}/", file)}


def rotation(tests: Iterable[Test], costs: Costs, turn: int) -> list[Test]:
    """The tests as a ring, on which each takes as much room as it takes time, from the point that `turn` selects.

    A hash mixes the areas. The sanitized tests stay together, because they share a long build."""
    ring = sorted(tests, key=lambda test: ("sanitized" in test.labels, zlib.crc32(test.name.encode())))
    ends = list(itertools.accumulate(costs[test.name].seconds for test in ring))
    first = sum(end <= turn * GOLDEN_RATIO % 1 * ends[-1] for end in ends)
    return ring[first:] + ring[:first]


def changed_first(tests: Sequence[Test], files: Collection[str]) -> list[Test]:
    """Moves short tests to the front if their script or their area changed. One area's long tests could take all the time."""
    areas, paths = areas_of(files), {str(ROOT / file) for file in files}

    def rank(test: Test) -> int:
        if "long" in test.labels:
            return 2
        return 0 if paths.intersection(test.command) else 1 if test.labels & areas else 2

    return sorted(tests, key=rank)

"""The tests of `make sanitize` and `make tsan`, which instrument all code in build directories of their own."""

from pathlib import Path

from test_runner.catalog import BINARY_BUILD, Catalog, Test, read_catalog

TIMEOUT = 6 * 3600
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
THREAD_PACKAGES = ["test/protocols/cql/cql_clients", "test/kafka_clients", "test/kurrent_clients"]
THREAD_SUPPRESSIONS = Path(__file__).resolve().with_name("tsan_suppressions.txt")


def address_catalog(build: Path, jobs: int, seeds: int) -> Catalog:
    """The short C++ tests and the simulations."""
    declared = read_catalog(build, jobs).values()
    tests = [test for test in declared if not test.labels & {"e2e", "long", "packages", "peers", "tidy"}]
    for name, scenario in {"sim": [], "sim_ranges": ["--ranges"], "sim_verify": ["--verify"], "sim_byzantine": ["--byzantine"]}.items():
        command = [f"{build}/coterie", "sim", *scenario, "--first", "1", "--seeds", str(seeds)]
        tests.append(Test(name, command, fixtures=[BINARY_BUILD], timeout=TIMEOUT))
    return {test.name: test for test in tests}


def thread_catalog(build: Path, jobs: int) -> Catalog:
    fixtures = [Test(BINARY_BUILD, ["ninja", "-k0", f"-j{jobs}", "coterie"], build, labels={"build"}, timeout=TIMEOUT)]
    for folder in map(Path, THREAD_PACKAGES):
        command = ["test/run", "packages", f"{build}/{folder.name}", str(folder)]
        fixtures.append(Test(f"{folder.name}_packages", command, labels={"packages"}))
    tests = [Test(f"e2e_{name}", ["test/run", f"e2e_{name}", f"{build}/coterie", *cases], labels={"sanitized"}, alone=True,
                  environment={"TSAN_OPTIONS": f"suppressions={THREAD_SUPPRESSIONS}"},
                  fixtures=[fixture.name for fixture in fixtures]) for name, cases in THREAD_TESTS.items()]
    return {test.name: test for test in fixtures + tests}

#!/usr/bin/env python3
"""franz-go's own tests of its client, unmodified, against three nodes with every record on all of them, in four parts: what its users have
reported, share groups, and groups by both protocols whose members come and go, without and with transactions.

usage: franz_go_tests.py BINARY [reported] [shares] [groups] [transactions] [--records N] [--minutes N]

By hand: it takes minutes. It needs the module that e2e_kafka.py fetches; Go compiles the tests. A part that takes longer than it may says
which of its tests had not ended."""

import argparse
import sys
import tempfile
from pathlib import Path

parser = argparse.ArgumentParser()
parser.add_argument("binary")
parser.add_argument("parts", nargs="*", help="reported, shares, groups, transactions; none: all of them")
parser.add_argument("--records", type=int, default=5_000, help="that each group reads three times; theirs are 500,000")
parser.add_argument("--minutes", type=int, default=4, help="that a part may take")
options = parser.parse_args()
sys.argv[1:] = [options.binary, *options.parts]

from demo_cluster import BINARY, DemoCluster, claim, main, run  # noqa: E402 (it reads the command line)

MODULE = BINARY.parent / "kafka_clients/go"
PACKAGE = "github.com/twmb/franz-go/pkg/kgo"
OTHER_PARTS = "^(TestGroupETL|TestTxnEtl|TestShareGroup.*)$"
# Each needs something that docs/use/kafka.md lists as a difference from Kafka.
OF_KAFKA_ONLY = "|".join(f"^{name}$" for name in (
    "Test848RegexBrokerResolves", "TestConsumeRegex", "TestConsumeRegexShareSkipsInternal",  # the topic __consumer_offsets
    "TestIssueFetchLargerThanBrokerMaxReadBytes",  # a batch of 5 MiB
    "TestShareGroupETL",  # the group setting share.record.lock.duration.ms
))


def all_pass(demo, *which):
    with tempfile.TemporaryDirectory() as directory:
        program = Path(directory) / "kgo.test"
        built = run("go", "test", "-C", MODULE, "-c", "-o", program, PACKAGE, timeout=600)
        claim(built.code == 0, "franz-go's tests are compiled", built.err[-2000:])
        addresses = ",".join(f"{node['address']}:9092" for node in demo.nodes.values())
        environment = {"KGO_SEEDS": addresses, "KGO_TEST_RF": "3", "KGO_TEST_RECORDS": str(options.records), "KGO_LOG_LEVEL": "none"}
        sources = run("go", "list", "-C", MODULE, "-f", "{{.Dir}}", PACKAGE).out.strip()  # one of the tests reads them
        done = run("env", "-C", sources, program, "-test.v", f"-test.timeout={options.minutes}m", *which, environment=environment,
                   timeout=60 * options.minutes + 60)
    lines = [line.strip() for line in done.out.splitlines()]
    passed, skipped = (sum(line.startswith(f"--- {what}") for line in lines) for what in ("PASS", "SKIP"))
    print(f"        {passed} passed, {skipped} skipped", flush=True)
    failed = [line for line in lines if "FAIL" in line]
    late = done.err.partition("running tests:")[2].partition("\n\n")[0].split("\n")  # what Go says when the time is over
    claim(done.code == 0 and passed, "franz-go's tests pass", *failed, *late, done.out[-3000:])


def reported(demo):
    all_pass(demo, f"-test.skip={OTHER_PARTS}|{OF_KAFKA_ONLY}")


def shares(demo):
    all_pass(demo, "-test.run=^TestShareGroup", f"-test.skip={OF_KAFKA_ONLY}")


def groups(demo):
    all_pass(demo, "-test.run=^TestGroupETL$")


def transactions(demo):
    all_pass(demo, "-test.run=^TestTxnEtl$")


if __name__ == "__main__":
    main(reported, shares, groups, transactions, cluster=DemoCluster(stable_leaders=True))

#!/usr/bin/env python3
"""Drawn interleavings of two or three sessions keep PostgreSQL's invariants, and have its results unless a named rule permits others.

In the environment:

  SEEDS=1-100,250  the interleavings to play          REDUCED=N   reduces and prints N failures of each kind
  NODES=N          spreads the sessions over N nodes  VERBOSE=1   also prints the permitted differences"""

import collections
import functools
import json
import os

from demo_cluster import claim, main
from protocols.postgres.interleaving import drawn
from protocols.postgres.interleaving.servers import WORKERS, Servers, start_postgres
from protocols.postgres.interleaving.verdicts import EQUAL, HANG, summary

QUICK_SEEDS = "1-145,230,236,295,441,489"  # With the last five, they show each kind of fault that 500 show in release b8ffa85e.
RANGES = [[int(number) for number in part.split("-")] for part in os.environ.get("SEEDS", QUICK_SEEDS).split(",")]
SEEDS = [seed for bounds in RANGES for seed in range(bounds[0], bounds[-1] + 1)]
REDUCED = int(os.environ.get("REDUCED", 1))
SEEDS_PER_DATABASE = 100  # Scans slow down as deleted rows accumulate.


def play_seeds(servers, reported, seeds):
    verdicts = {}
    with servers.players() as players:
        for player in players:
            drawn.create_tables(player)
        for seed in seeds:
            interleaving = drawn.Interleaving(seed)
            workload = interleaving.workload
            verdict, comparison = drawn.judge(*players, workload, interleaving.steps)
            verdicts[seed] = verdict
            reported[workload.name, verdict] += 1
            if reported[workload.name, verdict] <= REDUCED and (verdict.fails() or verdict.kind != EQUAL and "VERBOSE" in os.environ):
                if verdict.kind != HANG:
                    comparison = drawn.reduce(*players, workload, verdict, comparison)
                setup = "; ".join(filter(None, [workload.schema, workload.reset]))
                print(f"== SEEDS={seed} {verdict}\n    setup: {setup}\n{comparison.report()}\n", end="", flush=True)
    return verdicts


def interleavings_behave_as_in_postgresql():
    databases = max(min(WORKERS, len(SEEDS)), len(SEEDS) // SEEDS_PER_DATABASE)
    with Servers(nodes=1) as servers:
        play = functools.partial(play_seeds, servers, collections.Counter())
        verdicts = dict(collections.ChainMap(*servers.map(play, [SEEDS[first::databases] for first in range(databases)])))
    print(summary(verdicts.values()), flush=True)
    failed = [f"{verdict}: SEEDS={','.join(str(seed) for seed in SEEDS if verdicts[seed] == verdict)}"
              for verdict in sorted(set(verdicts.values())) if verdict.fails()]
    claim(not failed, "no interleaving has a wrong result or hangs", *failed)
    equal = sum(verdict.kind == EQUAL for verdict in verdicts.values())
    claim(len(SEEDS) < 100 or equal >= 0.8 * len(SEEDS), "the rules permit differences in at most a fifth of the interleavings")


def each_table_and_index_has_a_shard():
    """The other SQL tests would pass without, but check much less."""
    with Servers(nodes=1) as servers, servers.players() as (ours, _):
        def shards():
            keyspaces = json.loads(servers.demo.admin_request("n1", "/keyspaces"))["keyspaces"]
            return next(len(keyspace["shards"]) for keyspace in keyspaces if keyspace["name"] == ours.database)

        ours.control.run("CREATE TABLE t (id int PRIMARY KEY, code int UNIQUE); CREATE TABLE u (id int); CREATE INDEX ON u (id)")
        claim(shards() == 6, "two tables and two indexes lie between the catalog's two shards", shards())


if __name__ == "__main__":
    # Without these plans, PostgreSQL locks a range of rows in the order of their keys, as Coterie does.
    start_postgres("enable_seqscan=off", "enable_bitmapscan=off")
    main(interleavings_behave_as_in_postgresql, each_table_and_index_has_a_shard, seconds=1000 + len(SEEDS))

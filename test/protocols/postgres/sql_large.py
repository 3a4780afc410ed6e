#!/usr/bin/env python3
"""COPY into an existing table, CREATE INDEX, GROUP BY, UPDATE and DELETE of many rows on three nodes, beside point reads.

usage: sql_large.py BINARY [ROWS]

It prints each statement's time, and fails if a node has used more than 512 MiB or a shard has lost its leader."""

import random
import re
import sys
import time
from pathlib import Path

from demo_cluster import claim, main, run, wait_for
from protocols.postgres.e2e_sql import SqlCluster
from protocols.postgres.e2e_sql_sizes import Client, repeated

ROWS = int(sys.argv.pop(2)) if len(sys.argv) > 2 else 1_000_000
MEMORY_MIB = 512


def peak_mib(demo):
    statuses = (Path(f"/proc/{node['pid']}/status").read_text() for node in demo.coterie_state()["nodes"])
    return max(int(re.search(r"VmHWM:\s*(\d+)", status)[1]) >> 10 for status in statuses)


def elections(demo):
    """The times that a majority gave up on a leader. A transfer for balancing has no pre-vote, and a new shard has had no leader."""
    found = set()
    for log in demo.directory.glob("n*.log"):
        led, last_role = set(), {}
        for shard, role, term, leader in re.findall(r"shard (\d+): (\S+) in term (\d+), leader (\w+)", log.read_text(errors="replace")):
            if leader != "unknown":
                led.add(shard)
            elif role == "candidate" and last_role.get(shard) == "pre-candidate" and shard in led:
                found.add((shard, term))
            last_role[shard] = role
    return found


def all_of_it():
    with SqlCluster(environment={"COTERIE_MEMORY": f"{MEMORY_MIB}MiB"}, stable_leaders=True) as demo:
        wait_for("a node serves SQL", lambda: run("psql", "-X", *demo.at("n1"), "-c", "SELECT 1", "postgres").code == 0)
        writer, reader = Client(demo, "n1", "256MB"), Client(demo, "n2")
        writer.expect("CREATE TABLE t (id int PRIMARY KEY, n int, code int, note text)", "CREATE TABLE")
        source = demo.path / "rows"
        with source.open("w") as out:
            out.writelines(f"{n}\t{n}\t{3 * n}\trow {n}\n" for n in range(ROWS))
        waits, before = [], elections(demo)

        def read():
            key, began = random.randrange(ROWS), time.monotonic()
            got = reader(f"SELECT n - id FROM t WHERE id = {key}")
            waits.append(time.monotonic() - began)
            if got not in ([], [(0,)], [(1,)]):
                claim(False, "a point read is answered", got)

        def copy():
            with source.open() as rows:
                writer.connection.cursor().copy_expert("COPY t FROM STDIN", rows)

        def statement(text, wanted):
            return lambda: writer.expect(text, wanted)
        with repeated(read):
            for name, step in (("COPY", copy),
                               ("CREATE INDEX", statement("CREATE INDEX ON t (code)", "CREATE INDEX")),
                               ("GROUP BY", statement("SELECT count(*) FROM (SELECT note, count(*) FROM t GROUP BY note) g", [(ROWS,)])),
                               ("UPDATE", statement("UPDATE t SET n = n + 1", f"UPDATE {ROWS}")),
                               ("sum", statement("SELECT sum(n - id) FROM t", [(ROWS,)])),
                               ("DELETE", statement("DELETE FROM t", f"DELETE {ROWS}")),
                               ("count", statement("SELECT count(*) FROM t", [(0,)]))):
                began, first = time.monotonic(), len(waits)
                step()
                print(f"        {name}: {time.monotonic() - began:.1f} s, {len(waits) - first} point reads of at most "
                      f"{max(waits[first:], default=0):.2f} s, {peak_mib(demo)} MiB at most, "
                      f"{len(elections(demo) - before)} elections", flush=True)
        claim(elections(demo) == before, "no shard has held an election", elections(demo) - before)
        claim(peak_mib(demo) <= MEMORY_MIB, f"no node has used more than {MEMORY_MIB} MiB", peak_mib(demo))


if __name__ == "__main__":
    main(all_of_it, seconds=max(1100, ROWS // 1000))

#!/usr/bin/env python3
"""Five million rows with as many parents load within the memory bound, and a change of leader leaves no orphan. ROWS sets the size."""

import os
import re
import time
from pathlib import Path

from demo_cluster import claim, does, main, wait_for
from protocols.postgres.e2e_sql import SqlCluster
from protocols.postgres.e2e_sql_key_lists import BEYOND_EXACT_LOCKS, connect, fill

ROWS = int(os.environ.get("ROWS", "5000000"))
MEMORY_MIB = 512
REQUEST_MIB = 64


def rows_load_within_the_memory_bound():
    """The caches fill their budget, so the bound is the sum of both budgets."""
    budgets = {"COTERIE_MEMORY": f"{MEMORY_MIB - REQUEST_MIB}MiB", "COTERIE_REQUEST_MEMORY": f"{REQUEST_MIB}MiB"}
    with SqlCluster(1, environment=budgets, stable_leaders=True) as demo:
        one = connect(demo, work_mem="4MB")
        fill(one, "parent", "id int PRIMARY KEY", "g", ROWS)
        one.expect("CREATE TABLE child (id int PRIMARY KEY, parent int REFERENCES parent DEFERRABLE)", "CREATE TABLE")
        with (demo.path / "rows").open("w+") as rows:
            rows.writelines(f"{n}\t{n * 7919 % ROWS + 1}\n" for n in range(ROWS))
            rows.seek(0)
            began = time.monotonic()
            one.connection.cursor().copy_expert("COPY child FROM STDIN", rows)
            print(f"        COPY: {time.monotonic() - began:.1f} s", flush=True)
        more = f"generate_series({ROWS + 1}, {ROWS + 140_000}) g"
        one.expect(f"BEGIN; SET CONSTRAINTS ALL DEFERRED; INSERT INTO child SELECT g, g FROM {more}; "
                   f"INSERT INTO parent SELECT g FROM {more}; COMMIT", "COMMIT")
        one.expect("SELECT count(*) FROM child", [(ROWS + 140_000,)])
        status = Path(f"/proc/{demo.coterie_state()['nodes'][0]['pid']}/status").read_text()
        peak = int(re.search(r"VmHWM:\s*(\d+)", status)[1]) >> 10
        print(f"        {peak} MiB at most", flush=True)
        claim(peak <= MEMORY_MIB, f"the node has used at most {MEMORY_MIB} MiB", peak)


def locks_are_exact_up_to_their_limit():
    with SqlCluster(1, environment={"COTERIE_MEMORY": f"{MEMORY_MIB}MiB"}, stable_leaders=True) as demo:
        one, other = connect(demo), connect(demo)
        fill(one, "parent", "id int PRIMARY KEY", "g", 140_000)
        one.expect("CREATE TABLE child (parent int REFERENCES parent)", "CREATE TABLE")
        one.expect("BEGIN; INSERT INTO child SELECT id FROM parent WHERE id <= 120000 AND id <> 110000", "INSERT 0 119999")
        other.expect("DELETE FROM parent WHERE id = 110000", "DELETE 1")
        one.expect("INSERT INTO child SELECT id FROM parent WHERE id > 120000", "INSERT 0 20000")
        other.expect("SET lock_timeout = 20; DELETE FROM parent WHERE id = 139000", "55P03")
        one.expect("SELECT FROM parent WHERE id <= 2000 FOR SHARE; COMMIT", "COMMIT")


def a_new_leader_leaves_no_orphan():
    with SqlCluster(stable_leaders=True, table_shards=0) as demo:
        def leader():
            shards = demo.coterie("shard", "list", "postgres", "--output", "json").json()["shards"]
            claim(len(shards) == 1, "one leader has all the locks", shards)
            return shards[0].get("leader")

        rows, admin = BEYOND_EXACT_LOCKS, connect(demo)
        # The loads make enough requests to split the shard or move its leader. Both hand the locks over, and the kill would miss them.
        does(demo, "shard", "limit", "postgres", "--split-requests", "0")
        fill(admin, "parent", "id int PRIMARY KEY", "g", rows)
        admin.expect("CREATE TABLE child (parent int REFERENCES parent)", "CREATE TABLE")
        # Two gateways, so that one outlives the leader.
        loaders = {name: connect(demo, name) for name in ("n1", "n2")}
        for loader in loaders.values():
            loader.expect("BEGIN; INSERT INTO child SELECT id FROM parent", f"INSERT 0 {rows}")
        victim = wait_for("the shard has a leader", leader)
        gateway = next(name for name in loaders if name != victim)
        other = connect(demo, gateway)
        does(demo, "fault", "kill", victim)
        other.expect(f"DELETE FROM parent WHERE id = {rows}", "DELETE 1")
        loaders[gateway].expect("COMMIT", "40001")
        other.expect("SELECT count(*) FROM child", [(0,)])


if __name__ == "__main__":
    main(rows_load_within_the_memory_bound, locks_are_exact_up_to_their_limit, a_new_leader_leaves_no_orphan, seconds=3400)

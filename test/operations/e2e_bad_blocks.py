#!/usr/bin/env python3
"""A damaged block of a table gives no wrong answer, and stops only the store that it belongs to."""

import hashlib
import os
import signal

from demo_cluster import DemoCluster, claim, main, wait_for
from support.commands import CART, LOCK, MAIN, attempt, done, pid


def rot_values(directory, marks):
    """Flips a bit in every copy of each mark in the tables below `directory`: how many there were."""
    flipped = 0
    for table in directory.rglob("*.sst"):
        content = bytearray(table.read_bytes())
        for mark in marks:
            at = content.find(mark)
            while at >= 0:
                content[at] ^= 1
                flipped += 1
                at = content.find(mark, at + 1)
        table.write_bytes(content)
    return flipped


def a_bad_block_stops_what_it_is_part_of_and_nothing_else():
    keys = [f"k{i:03}" for i in range(400)]
    with DemoCluster(environment={"COTERIE_REBUILD_DAMAGED": "false"}) as demo:
        values = {key: f"mark-{key}-" + hashlib.sha512(key.encode()).hexdigest() * 4 for key in keys}
        for key in keys:
            for database in (CART, MAIN, LOCK):
                done(demo, "n1", database, "SET", key, values[key])
        for number in range(40):  # so much that registers are written back
            done(demo, "n1", LOCK, "SET", f"large/{number}", "v" * 500_000)
        for database in (CART, MAIN, LOCK):
            wait_for("n2 has them", lambda database=database: done(demo, "n2", database, "GET", keys[-1]) == values[keys[-1]])
        claim(demo.etcdctl("defrag", at=("n2",)).code == 0, "the groups' tables are written")
        os.kill(pid(demo, "n2"), signal.SIGTERM)  # in order: the other tables are written, too
        wait_for("n2 ends", lambda: demo.process_gone("n2"))
        for part in ("groups", "registers"):  # of `cart` all is read at a start, which is refused with COT-2005 then
            flipped = rot_values(demo.directory / "n2" / part, [f"mark-{key}-".encode() for key in keys[::20]])
            claim(flipped >= 20, f"the tables in {part} hold the values as they are", flipped)
        demo.coterie("fault", "restart", "n2")
        wait_for("n2 is up", lambda: demo.ready("n2"))
        for key in keys:  # never a wrong answer
            for database in (CART, LOCK):
                found = done(demo, "n2", database, "GET", key)
                claim(found == values[key], f"{key} of database {database} is read at n2", found)
            found, error = attempt(demo, "n2", MAIN, "GET", key)
            claim(error is not None or found == values[key], f"{key} of main is read at n2, or not at all", found)
        wait_for("n2 reports the damage", lambda: "state_damaged" in demo.conditions("n2"), evidence=lambda: demo.conditions("n2"))
        for key in keys[::20]:
            for database in (CART, MAIN, LOCK):
                at = "n1" if database == MAIN else "n2"  # who reads main at n2 is refused, with the reason
                done(demo, at, database, "SET", key, "new")
                wait_for("it is read elsewhere", lambda database=database, key=key: done(demo, "n3", database, "GET", key) == "new")
        error = attempt(demo, "n2", MAIN, "SET", keys[0], "newer")[1]  # it runs at the leader, if n2 still knows that
        claim(error is None or "state_damaged" in str(error), "a write at n2 succeeds, or says why not", error)
        claim(done(demo, "n3", MAIN, "GET", keys[0]) == ("new" if error else "newer"), "its response is true")
        error = attempt(demo, "n2", MAIN, "GET", keys[0])[1]
        claim("state_damaged" in str(error), "a read of main is refused at n2, and says why", error)
        claim(not demo.process_gone("n2"), "n2 goes on")


main(a_bad_block_stops_what_it_is_part_of_and_nothing_else)

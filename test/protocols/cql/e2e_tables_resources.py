#!/usr/bin/env python3
"""CQL within its limits of memory and of users, and results that do not depend on what reads skip. The node's knobs are tiny."""

import json
import random

from demo_cluster import DemoCluster, claim, does, main
from protocols.cql import cql_frames as frames
from resources.cql_workloads import MIB, OVERLOADED, Client
from resources.workloads import Node


def error_of(client, text, *values):
    client.query(text.encode(), flags=1, rest=len(values).to_bytes(2, "big") + b"".join(map(frames.long_string, values)))
    _, opcode, body = client.receive()
    return (int.from_bytes(body[:4], "big"), body[6:].decode()) if opcode == frames.ERROR else (None, "")


def large_values_are_served_or_refused_by_name(demo):
    with Client(Node(demo)) as client:
        client.create("large", "(k int PRIMARY KEY, v blob)")
        client.run("INSERT INTO cql_loads.large (k, v) VALUES (1, ?)", bytes(6 * MIB))
        claim(client.select("SELECT v FROM cql_loads.large") == [[bytes(6 * MIB)]], "a request above the budget runs when it is alone")
        for selector, message in (("toJson(" * 40 + "k" + ")" * 40, "intermediate value"), ("[" + "v, " * 11 + "v]", "operands")):
            code, text = error_of(client, f"SELECT {selector} FROM cql_loads.large")
            claim(code == frames.INVALID and message in text, f"the error names the {message}", code, text)


def draw_change(draw, rows):
    """Changes `rows`, the sets by clustering key, and returns the statement that does the same."""
    c, roll, elements = draw.randrange(30), draw.random(), set(draw.sample(range(40), 4))
    if roll < 0.4:
        rows[c] = elements
        return f"UPDATE cql_loads.drawn SET s = {elements} WHERE k = 1 AND c = {c}"
    if roll < 0.55:
        rows[c] = rows.get(c, set()) | elements
        return f"UPDATE cql_loads.drawn SET s = s + {elements} WHERE k = 1 AND c = {c}"
    if roll < 0.7:
        rows[c] = rows.get(c, set()) - elements
        return f"UPDATE cql_loads.drawn SET s = s - {elements} WHERE k = 1 AND c = {c}"
    last = c if roll < 0.85 else c + draw.randrange(6)
    rows.update(dict.fromkeys(range(c, last + 1), frozenset()))
    return "DELETE FROM cql_loads.drawn WHERE k = 1 AND " + (f"c = {c}" if roll < 0.85 else f"c >= {c} AND c <= {last}")


def reads_skip_only_what_is_dead(demo):
    draw, rows = random.Random(1), {}
    with Client(Node(demo)) as client:
        client.create("drawn", "(k int, c int, s set<int>, PRIMARY KEY (k, c))")
        for _ in range(400):
            client.run(draw_change(draw, rows))
            first, order = draw.choice((0, draw.randrange(30))), draw.choice(("ASC", "DESC"))
            found = [
                json.loads(row[0])
                for row in client.select(f"SELECT JSON c, s FROM cql_loads.drawn WHERE k = 1 AND c >= {first} ORDER BY c {order}")
            ]
            expected = [{"c": c, "s": sorted(rows[c])} for c in sorted(rows, reverse=order == "DESC") if rows[c] and c >= first]
            claim(found == expected, "the rows are those of the model", found, expected)


def log_in(demo):
    connection = frames.RawConnection(Node(demo).host).start()
    connection.send(frames.AUTH_RESPONSE, frames.long_string(b"\0ann\0secret"))
    return connection, connection.error_code()


def users_are_limited(demo):
    for user in ("root", "ann"):
        does(demo, "user", "add", user, "--new-password-file", "-", stdin="secret\n")
    does(demo, "user", "limit", "ann", "--connections", "1", "--requests-per-second", "1")
    does(demo, "auth", "enable")
    first, code = log_in(demo)
    second, refusal = log_in(demo)
    with first, second:
        claim((code, refusal) == (None, OVERLOADED), "the second connection is refused", code, refusal)
        for _ in range(20):
            first.query(b"SELECT key FROM system.local")
        codes = {first.error_code() for _ in range(20)}
        claim(codes == {None, OVERLOADED}, "requests above the rate are refused", codes)


if __name__ == "__main__":
    main(
        large_values_are_served_or_refused_by_name,
        reads_skip_only_what_is_dead,
        users_are_limited,
        cluster=DemoCluster(nodes=1, environment={"COTERIE_KNOB_SEED": "1", "COTERIE_REACTORS": "1", "COTERIE_REQUEST_MEMORY": "16MiB"}),
    )

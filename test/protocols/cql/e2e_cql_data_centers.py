#!/usr/bin/env python3
"""Wide-column keyspaces in two data centers, n1 to n3 and n4 to n5, over TLS."""

import ssl

from demo_cluster import DemoCluster, claim, does, main, wait_for
from protocols.cql.e2e_cql import Level, SimpleStatement, cassandra, connect, error_of, fill


def connect_with_tls(demo, node, keyspace="geo"):
    certs = demo.directory / "certs"
    context = ssl.create_default_context(cafile=certs / "ca.crt")
    context.load_cert_chain(certs / "client/tls.crt", certs / "client/tls.key")
    return connect(demo, node, keyspace, ssl_context=context)


def declare(session, verb, factors):
    return error_of(session, f"{verb} KEYSPACE geo WITH replication = {dict(factors, **{'class': 'NetworkTopologyStrategy'})}")


def wait_for_replicas(demo, dc1, dc2):
    def placed():
        keyspace = next(one for one in demo.coterie("keyspace", "list", "--output", "json").json() if one["name"] == "geo")
        wanted = [(False, "active")] * dc1 + [(True, "active")] * dc2
        return all(sorted((one["node"] > 3, one["phase"]) for one in shard["replicas"]) == wanted for shard in keyspace["shards"])

    wait_for(f"every shard has {dc1} and {dc2} replicas", placed, evidence=lambda: demo.coterie("keyspace", "list"))


def locally(session, text):
    return list(session.execute(SimpleStatement(text, consistency_level=Level.LOCAL_QUORUM, serial_consistency_level=Level.LOCAL_SERIAL)))


def a_data_center_is_added(demo):
    wait_for("the nodes have their labels", lambda: [does(demo, "node", "list").count(name) for name in ("dc1/", "dc2/")] == [3, 2])
    west = connect_with_tls(demo, "n1", None)
    peers = "SELECT data_center FROM system.peers"
    wait_for("drivers see them", lambda: sorted(name for (name,) in west.execute(peers)) == ["dc1", "dc1", "dc2", "dc2"])
    claim("Unknown data center 'dc9'" in str(declare(west, "CREATE", {"dc9": 1})), "an unknown one is refused")
    claim(not declare(west, "CREATE", {"dc1": 2}), "a keyspace is created in one")
    wait_for_replicas(demo, 2, 0)
    west.execute("CREATE TABLE geo.t (k int PRIMARY KEY, v text)")
    fill(west, "INSERT INTO geo.t (k, v) VALUES (?, 'old') IF NOT EXISTS", [(k,) for k in range(100)])
    east = connect_with_tls(demo, "n4")
    claim(isinstance(error_of(east, "SELECT * FROM t", Level.LOCAL_ONE), cassandra.Unavailable), "the other has no local replica")
    claim(not declare(west, "ALTER", {"replication_factor": 1}), "a bare factor is for the data centers without one")
    wait_for_replicas(demo, 2, 1)
    wait_for("the new replicas serve", lambda: not error_of(east, "SELECT * FROM t", Level.EACH_QUORUM))
    claim(locally(east, "SELECT count(*) FROM t") == [(100,)], "they have the rows")
    claim("2 of 2 in dc1, 1 of 1 in dc2" in does(demo, "keyspace", "explain", "geo"), "explain gives the quorums")


def local_levels_work_without_the_other_data_center(demo):
    sessions = {"west": connect_with_tls(demo, "n2"), "east": connect_with_tls(demo, "n5")}
    write = "INSERT INTO t (k, v) VALUES (0, 'old')"
    does(demo, "fault", "partition", "n1,n2,n3|n4,n5")
    for first, (side, session) in zip((100, 200), sessions.items(), strict=True):
        for k in range(first, first + 30):
            insert = f"INSERT INTO t (k, v) VALUES ({k}, '{side}') IF NOT EXISTS"
            claim(locally(session, insert) == [(True,)] and locally(session, insert) == [(False, k, side)], "LOCAL_SERIAL orders them")
        claim(locally(session, "SELECT count(*) FROM t") == [(130,)], "LOCAL_QUORUM sees the local writes")
        claim(error_of(session, write, Level.EACH_QUORUM), "EACH_QUORUM fails")
    claim(error_of(sessions["east"], write) and not error_of(sessions["west"], write), "QUORUM needs a majority of all replicas")
    does(demo, "fault", "heal")
    wait_for("both get all rows", lambda: all(locally(one, "SELECT count(*) FROM t") == [(160,)] for one in sessions.values()))
    wait_for("EACH_QUORUM works", lambda: not error_of(sessions["east"], write, Level.EACH_QUORUM))


def a_backup_keeps_the_data_centers(demo):
    does(demo, "backup", "create", demo.path / "backup", "--keyspace", "geo")
    connect_with_tls(demo, "n1").execute("DROP KEYSPACE geo")
    does(demo, "backup", "restore", demo.path / "backup")
    wait_for_replicas(demo, 2, 1)


def a_data_center_is_removed(demo):
    east = connect_with_tls(demo, "n4")
    claim(not declare(east, "ALTER", {"dc1": 0, "dc2": 2}), "the keyspace is altered")
    wait_for_replicas(demo, 0, 2)
    wait_for("the rows have moved", lambda: not error_of(east, "SELECT * FROM t") and locally(east, "SELECT count(*) FROM t") == [(160,)])
    refused = demo.coterie("node", "drain", "n5")
    claim(refused.code != 0 and "2 nodes in data center 'dc2'" in refused.err, "a node that it needs cannot leave", refused)


if __name__ == "__main__":
    main(
        a_data_center_is_added,
        local_levels_work_without_the_other_data_center,
        a_backup_keeps_the_data_centers,
        a_data_center_is_removed,
        cluster=DemoCluster(nodes=5, options=("--data-centers", 2, "--tls")),
    )

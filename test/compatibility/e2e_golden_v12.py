#!/usr/bin/env python3
"""The archives with what format version 12 added, and those that reached it by an upgrade, open whole. With LONG=1, their backups
restore instead. docs/compatibility-tests.md describes them."""

import contextlib
import hashlib
import json
import os
import signal
import sys
import time
from dataclasses import dataclass

from claims import HERE, main
from compatibility import e2e_golden
from compatibility.e2e_golden import must, unpacked
from golden import checks, checks_v10, checks_v11
from golden.loopback import isolate
from golden.v12 import new_objects, old_objects
from golden.v12.clients import ENVIRONMENT, Cluster, etcd, query, records, reply, run, web

SLOT_LIFETIME_S = 360 * 86400  # a keyspace's history is at most a year


def key_file(home, purpose):
    path = home / f"{purpose}.key"
    path.touch(mode=0o600)
    path.write_text(hashlib.sha256(f"Coterie's stored test data of format version 12: {purpose}".encode()).hexdigest() + "\n")
    return str(path)


@dataclass
class Nodes:
    node_count: int = 3
    is_encrypted: bool = False
    demo_options: tuple = ()

    def environment(self, home):
        key = [f"COTERIE_ENCRYPTION_KEY_FILE={key_file(home, 'master')}"] if self.is_encrypted else []
        return "COTERIE_REACTORS=2", "COTERIE_REQUEST_TIMEOUT=100s", "COTERIE_LEADER_GRACE=4s", *key


def use(home, has_users):
    ENVIRONMENT.update(XDG_RUNTIME_DIR=str(home), XDG_CONFIG_HOME=str(home))
    Cluster.binary, Cluster.has_users, Cluster.access_keys = sys.argv[1], has_users, {}


@contextlib.contextmanager
def opened(name, nodes, has_users=True):
    with unpacked(HERE / f"golden/{name}.tar.xz") as home, e2e_golden.demo(home / "demo", nodes, "root" if has_users else ""):
        use(home, has_users)
        yield home


@contextlib.contextmanager
def restored(name, backup, has_users=True, at_moment=False):
    nodes = Nodes(demo_options=("--production-defaults",))
    with unpacked(HERE / f"golden/{name}.tar.xz", "--exclude=demo") as home, e2e_golden.demo(home / "restored", nodes, user=""):
        moment = ("--at", facts(home)["moment"]) if at_moment else ()
        must(checks.coterie("backup", "restore", str(home / "backups" / backup), "--everything", "--scratch", str(home),
                            "--key-file", key_file(home, "backup"), *moment, user="root" if has_users else ""))
        use(home, has_users)
        yield


def facts(home):
    return json.loads((home / "facts.json").read_text())


def compare(when, cases):
    e2e_golden.compare(when, [checks.Case(*case) for case in cases])


def compare_and_go_on(stages, unarchived, more):
    compare("as it was stored", new_objects.cases(stages, unarchived) + more)
    new_objects.change(6)
    compare("after more writes", new_objects.cases([*stages, 6], [*unarchived, 6]) + new_objects.once_cases([*stages, 6]))


# Stage 1 of v12-additions is in its incremental backup. Stages 2 and 3 are in that backup's archive, with the moment of facts.json
# between them. Stages 4 and 5 are only in the data directories.
LATER_GRANT = ("a grant after the backup", lambda: etcd("get", "config/colour", "--print-value-only", user="outsider"), "three")


def recreated_database(life):
    return query("TABLE life", life, "again")


def additions_open():
    def ledger():
        endpoints = ",".join(f"127.0.0.{node}:7070" for node in (1, 2, 3, 4))
        return run(sys.argv[1], "bft", "get", "ledger", "balance", "--keys", str(home / "bft"), "--endpoints", endpoints).split()[0]

    def schedule():
        return [json.loads(web(7070, "GET", "/backup-schedules/weekly"))[name] for name in ("cron", "paused")]

    stages = [1, 2, 3, 4, 5]
    with opened("v12-additions", Nodes(4)) as home:
        slots = new_objects.slot_cases(stages) if time.time() < facts(home)["made"] + SLOT_LIFETIME_S else new_objects.stored_slots()
        compare_and_go_on(stages, stages, [
            *slots, recreated_database("second"), LATER_GRANT,
            ("the backlog still waits", lambda: records("waiting-outputs"), ["first"]),
            ("PBFT", ledger, b"7"),
            ("schedule", schedule, ["0 2 * * 0", True]),
            query("SELECT gid, (SELECT count(*) FROM t) FROM pg_prepared_xacts", "undecided|0", "pending"),
            (*query("COMMIT PREPARED 'undecided'; TABLE t", 1, "pending"), False),
            ("its effect", lambda: [one["type"] for one in new_objects.read_events("prepared-1")], ["Prepared"])])


def additions_restore_to_the_end_of_the_archive():
    with restored("v12-additions", "incremental"):
        compare_and_go_on([1, 2, 3], [1], [recreated_database("second"), LATER_GRANT])


def additions_restore_to_a_moment():
    with restored("v12-additions", "incremental", at_moment=True):
        compare("at that moment", [*new_objects.cases([1, 2], [1]), recreated_database("first"), *new_objects.once_cases([1, 2])])


def encrypted_opens():
    def is_encrypted():
        return b"\ncoterie_encryption_complete 1\n" in web(7070, "GET", "/metrics")

    with opened("v12-encrypted", Nodes(1, is_encrypted=True)):
        compare("as it was stored", [
            *new_objects.stream_cases([1, 2]), ("encryption", is_encrypted, True),
            reply(0, "LRANGE long-list 499 501", ["item-0509", "late", "item-0511"]), reply(0, "ZRANGE zset 0 -1", ["bo", "ann"]),
            reply(0, "GET wide", new_objects.WIDE), reply(0, "XLEN long-stream", 157),
            query(f"SET enable_seqscan = off; SELECT id FROM point ORDER BY v <-> '{new_objects.embedding(77)}' LIMIT 1", 77)])


def compare_upgraded(version, is_restored):
    original = {9: checks.stored_values(is_restored), 10: checks_v10.stored_values("", redis_keyspace="redis"),
                11: checks_v11.stored_values(large=True)}[version]
    compare(f"after version {version}", old_objects.held_cases(version))
    e2e_golden.compare(f"after version {version}", [case for case in original if case.name not in old_objects.REPLACED[version]])


def upgraded_clusters_open():
    for version in (9, 10, 11):
        with opened(f"v12-from-v{version}", Nodes(), has_users=version == 9):
            compare_upgraded(version, is_restored=False)


def upgraded_clusters_restore():
    for version in (9, 10, 11):
        with restored(f"v12-from-v{version}", "full", has_users=version == 9):
            compare_upgraded(version, is_restored=True)


if __name__ == "__main__":
    isolate()
    signal.signal(signal.SIGTERM, lambda *_: sys.exit(1))
    new_objects.serve_provider()
    if os.environ.get("LONG"):
        main(additions_restore_to_the_end_of_the_archive, additions_restore_to_a_moment, upgraded_clusters_restore, seconds=2300)
    main(additions_open, encrypted_opens, upgraded_clusters_open)

#!/usr/bin/env python3
"""A first run with default settings. The default ports are used, so each test has a machine of its own."""

import json
import shutil
from pathlib import Path

from demo_cluster import BINARY, claim, main, skip
from deployment.machines import Machines

PACKAGED = Path(__file__).resolve().parents[2] / "tools/package/coterie.toml"
ALL_OPEN = (
    "listening: etcd 127.0.0.1:2379, redis 127.0.0.1:6379, admin 127.0.0.1:7070, postgres 127.0.0.1:5432, "
    "kafka 127.0.0.1:9092, queues 127.0.0.1:7072, kurrent 127.0.0.1:2113, cql 127.0.0.1:9042, "
    "s3 127.0.0.1:9000, webhdfs 127.0.0.1:9870, consul 127.0.0.1:8500, dns 127.0.0.1:8600, xds 127.0.0.1:8502, peers 127.0.0.1:7071"
)
OCCUPY = "import signal, socket; s = socket.create_server(('127.0.0.1', 5432)); print('ready', flush=True); signal.pause()"


def start(machines, *words):
    node = machines.start(1, ["coterie", "start", *words])
    node.waits_for("node: serving", "the node starts")
    return node


def without_flags_a_node_serves_every_protocol():
    with Machines(1) as machines:
        machines.install(1, BINARY)
        nothing = machines.attempt(1, "coterie status")
        claim(nothing.code == 2 and "COT-0007" in nothing.err, "no cluster is found before the start", nothing)
        node = start(machines)
        claim(ALL_OPEN in node.output() and "not listening" not in node.output(), "the log names the listeners", node.output())
        claim((machines.root(1) / "root/coterie-data/identity").exists(), "the data is in the current directory")
        machines.run(1, "coterie status --wait healthy")
        for script, expected in (
            ("etcdctl put k v", "OK"),
            ("redis-cli ping", "PONG"),
            ("psql -h 127.0.0.1 -U postgres -Atc 'SELECT 6 * 7'", "42"),
            ("kcat -b 127.0.0.1 -m 60 -L", "broker 1 at 127.0.0.1:9092"),
            ("curl -fsS -X PUT 127.0.0.1:7072/v1/queues/jobs && echo created", "created"),
        ):
            machines.succeeds(1, script, expected)
        second = machines.attempt(1, "coterie start --data-dir other")
        claim(second.code == 4 and "127.0.0.1:7070" in second.err, "a second node needs ports of its own", second)

        machines.run(1, "coterie set slow_operation 1m30s && coterie set log_level WARNING && coterie set disk_reserve '1.5 MiB'")
        shown = machines.run(1, "coterie settings")
        claim(all(value in shown for value in ("90s", "warn", "1536KiB")), "`set` takes the same spellings as a file", shown)

        (machines.root(1) / "root/password").write_bytes(b"\xef\xbb\xbfsecret\r\n")
        machines.run(1, "coterie user add root --new-password-file password && coterie auth enable")
        machines.succeeds(1, "etcdctl --user root:secret get k --print-value-only", "v")
        machines.run(1, "coterie user list --user root --password-file - <password")


def status_waits_quietly_for_a_node_to_start():
    with Machines(1) as machines:
        machines.install(1, BINARY)
        in_vain = machines.attempt(1, "coterie status --wait healthy --timeout 1s")
        claim(in_vain.code == 2 and in_vain.err.count("No running demo") == 1, "a wait that finds no cluster says so once", in_vain)
        machines.start(1, ["sh", "-c", "sleep 2; exec coterie start"])
        waited = machines.attempt(1, "coterie status --wait healthy")
        claim(waited.code == 0 and "COT-" not in waited.err, "a wait that succeeds prints no error", waited)


def the_packaged_configuration_skips_ports_in_use():
    with Machines(1) as machines:
        machines.install(1, BINARY)
        shutil.copy(PACKAGED, machines.root(1) / "root")
        machines.start(1, ["/usr/bin/python3", "-c", OCCUPY]).waits_for("ready", "another program has PostgreSQL's port")
        required = machines.attempt(1, "coterie start --config coterie.toml --postgres-listen :5432")
        claim(required.code == 4 and "127.0.0.1:5432" in required.err, "a port that was set must be free", required)
        log = start(machines, "--config", "coterie.toml").output()
        claim(ALL_OPEN.replace("postgres 127.0.0.1:5432, ", "") in log, "all other listeners open", log)
        claim("not listening: postgres, because 127.0.0.1:5432 is in use" in log, "the log names the one that does not", log)
        doors = json.loads(machines.run(1, "curl -fsS 127.0.0.1:7070/status"))["doors"]
        claim(not doors.get("postgres") and doors["kafka"] == "127.0.0.1:9092", "which is not advertised", doors)

        old = start(
            machines,
            "--data-dir=second",
            "--etcd-listen=127.0.0.1:12379",
            "--redis-listen=127.0.0.1:16379",
            "--admin-listen=127.0.0.1:17070",
            "--peer-listen=127.0.0.1:17071",
        )
        claim(
            "not listening: postgres, kafka, queues, kurrent, cql, s3, webhdfs, consul, dns, xds;" in old.output(),
            "an old command line opens no new port",
            old.output(),
        )


if __name__ == "__main__":
    if Machines.can():
        main(without_flags_a_node_serves_every_protocol, status_waits_quietly_for_a_node_to_start,
             the_packaged_configuration_skips_ports_in_use)
    else:
        skip("the first run on default ports, which needs root, network namespaces and overlay mounts")

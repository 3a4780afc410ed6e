#!/usr/bin/env python3
"""What a node or the command must refuse: with a stable code, the reason in words, whether it happened, a hint,
and the right exit code; and without losing anything or leaving anything behind."""

import contextlib
import os
import re
import signal
import socket
import subprocess
import tempfile
import time
from pathlib import Path

from demo_cluster import BINARY, NETWORK, DemoCluster, claim, main, run, shared_cluster, skip, small_disks, wait_for

HOST = f"{NETWORK}.31"
LISTEN = [f"--etcd-listen={HOST}:2379", f"--admin-listen={HOST}:7070", f"--peer-listen={HOST}:7071"]


def refused(result, code, error, *texts, outcome="not applied"):
    claim(result.code == code, f"the exit code is {code}", result)
    general = error in ("COT-0001", "COT-0002", "COT-0003", "COT-0009")
    claim(("Hint:" in result.err) != general, "a hint is given unless the code is a general one", result)
    for text in (error, f"({outcome})", *texts):
        claim(text in result.err, f"stderr says '{text}'", result)
    claim(len(result.err.strip().splitlines()) <= 3, "in few words", result)
    claim(result.out == "", "stdout stays empty", result)


def start(*words, timeout=120):
    """`coterie start` that must end by itself."""
    return run(BINARY, "start", *words, timeout=timeout)


def a_wrong_configuration_is_refused_with_its_place():
    with tempfile.TemporaryDirectory() as home:
        path, data = Path(home) / "n.toml", f'data_dir = "{home}/d"\n'
        path.write_text(data + 'hearbeat_interval = "100ms"\n')
        refused(start("--config", path), 1, "COT-0002", f"{path}:2", "did you mean 'heartbeat_interval'")
        for line, *texts in (('election_timeout = "fast"', "election_timeout"),
                             ('election_timeout = "50ms"', "at least 3 times heartbeat_interval"),
                             ('id = 0', "from 1 to"), ('wal_segment_bytes = "1 parsec"', "unit"),
                             ('demo = "perhaps"', "true or false"), ('log_level = "loud"', "debug, info"),
                             ('etcd_listen = "nowhere"', "address and a port"),
                             ('members = "1/n1/x"', "ID/NAME/PEER"), ('name = "a b"', "letters")):
            path.write_text(f"{data}{line}\n")
            refused(start("--config", path), 1, "COT-0003", f"{path}:2", *texts)
        path.write_text("this is = = not toml")
        refused(start("--config", path), 1, "COT-0003", str(path))
        refused(start("--config", Path(home) / "none.toml"), 1, "COT-0003", "none.toml")
        refused(start("--data-dir", f"{home}/d", "--etcd-listen", "0.0.0.0:2379"), 1, "COT-0003", "--certs",
                "127.0.0.x", "--insecure")
        refused(start("--data-dir", f"{home}/d", "--etcd-listen", f"{HOST}:7070", "--admin-listen", f"{HOST}:7070"),
                1, "COT-0003", "same address")
        refused(run(BINARY, "start", "--data-dir", f"{home}/d", environment={"COTERIE_LOG_LEVL": "info"}), 1,
                "COT-0002", "COTERIE_LOG_LEVL", "log_level")
        flag = start("--electon-timeout", "5s")
        claim(flag.code == 1 and "--election-timeout" in flag.err, "an unknown flag names the nearest", flag)
        word = run(BINARY, "strat")
        claim(word.code == 1 and "`coterie start`" in word.err, "so does an unknown command", word)
        claim(not (Path(home) / "d").exists(), "a refused start makes no data directory")


def a_port_in_use_is_named():
    for port in (2379, 7070, 7071):
        with tempfile.TemporaryDirectory() as home, socket.create_server((HOST, port)):
            refused(start("--data-dir", f"{home}/d", *LISTEN), 4, "COT-0004", f"{HOST}:{port}")


def a_demo_on_used_ports_leaves_nothing_running():
    with shared_cluster() as demo, tempfile.TemporaryDirectory() as home:
        other = {"XDG_RUNTIME_DIR": home}
        second = [BINARY, "demo", "--detach", "--dir", f"{home}/second", "--first-address", f"{NETWORK}.3"]
        refused(run(*second, environment=other), 4, "COT-0004", "n1", f"{NETWORK}.3:2379")
        running = subprocess.run(["pgrep", "-f", f"{home}/second"], capture_output=True, text=True)
        claim(running.stdout == "", "no node of it runs", running.stdout)
        listed = run(BINARY, "demo", "--list", environment=other)
        claim(listed.code == 0 and "second" not in listed.out, "and it is not listed", listed)
        refused(demo.coterie("demo", "--detach", "--dir", demo.path / "demo"), 4, "COT-2008", "demo --stop")
        claim(demo.coterie("status").code == 0, "the first demo is not disturbed")


def data_of_others_is_refused_and_left_alone():
    with DemoCluster() as demo:
        demo.done("put", "k", "v")
        claim(demo.coterie("fault", "kill", "n2").code == 0, "n2 is killed")
        foreign, config = demo.path / "demo" / "n2", demo.path / "demo" / "n2.toml"
        before = sorted((str(p), p.stat().st_size) for p in foreign.rglob("*"))
        refused(start("--data-dir", foreign, *LISTEN, "--cluster", "other"), 4, "COT-2006", "'other'", "'demo'")
        refused(start("--data-dir", foreign, *LISTEN, "--cluster", "demo", "--id", "1"), 4, "COT-2006", "node 2")
        identity = foreign / "identity"
        ours = identity.read_text()
        without_sum = re.sub(r"sum [0-9a-f]{8}\n$", "", ours)
        identity.write_text(re.sub(r"coterie-data \d+", "coterie-data 99", without_sum))
        refused(start("--config", config), 4, "COT-2007", "99")
        identity.write_text("something else")
        refused(start("--config", config), 5, "COT-2005", "identity")
        identity.write_text(ours)
        used = demo.path / "demo" / "n1"
        refused(start("--data-dir", used, "--cluster", "demo", *LISTEN), 4, "COT-2008", str(used))
        after = sorted((str(p), p.stat().st_size) for p in foreign.rglob("*"))
        claim(before == after, "the refused starts changed nothing", before, after)
        claim(demo.coterie("fault", "restart", "n2").code == 0, "the data serves its own node")
        wait_for("and holds what it held", lambda: demo.get("k", "--consistency=s", at=["n2"]) == {"k": "v"})


def a_full_disk_refuses_writes_and_nothing_else():
    with tempfile.TemporaryDirectory(prefix="coterie-full-") as home:
        directory = Path(home) / "demo"
        with small_disks(directory, ["n1", "n2", "n3"], 64) as disks:
            if disks is None:
                skip("full disks, since this user cannot mount a file system")
                return
            with DemoCluster(directory=directory, environment={"COTERIE_WAL_SEGMENT_BYTES": "1MiB"}) as demo:
                fill_disks(demo, list(disks.values()))


def fill(disks, mebibytes_left):
    """Of every disk all but so much."""
    for disk in disks:
        with open(disk / "filler", "ab", buffering=0) as filler, contextlib.suppress(OSError):
            while os.statvfs(disk).f_bavail * os.statvfs(disk).f_frsize > mebibytes_left << 20:
                filler.write(b"x" * 65536)


def keep_full(demo, disks, mebibytes_left):
    """Until every node has seen it, each at its own look a second, and the log has let go of what it can."""
    def seen():
        fill(disks, mebibytes_left)
        return all("disk_full" in demo.conditions(name) for name in demo.nodes)

    def stays():
        if not seen():
            return False
        time.sleep(1.5)
        return seen()

    wait_for("every node says that its disk is full", stays, evidence=lambda: demo.coterie("status"))


def condition(demo, name):
    return f" {name} " in demo.coterie("status").out.replace("\n", " ")


def fill_disks(demo, disks):
    pids = [node["pid"] for node in demo.coterie_state()["nodes"]]
    command = lambda *words: run("redis-cli", "-h", demo.nodes["n1"]["address"], *words).out.strip()
    acknowledged = [f"n/{number:03}" for number in range(50)]
    for key in acknowledged:
        demo.done("put", key, stdin=key * 100)
    lease = demo.done("lease", "grant", "600").split()[1]
    databases = [0, 1, 2]
    for database in databases:
        claim(command("-n", database, "set", "old", "v") == "OK", f"database {database} is written")
        claim(command("-n", database, "set", "rest", "v") == "OK", f"database {database} is written")

    fill(disks, 7)
    wait_for("status warns", lambda: condition(demo, "disk_nearly_full"), evidence=lambda: demo.coterie("status"))
    claim(demo.etcdctl("put", "n/warned", "x").code == 0, "writes are taken still")

    for left in (2, 0):  # within what is reserved, and beyond it
        keep_full(demo, disks, left)
        claim(condition(demo, "disk_full"), "status says that it is full", demo.coterie("status"))
        late = demo.etcdctl("put", "late", "x")
        claim(late.code != 0 and "space" in late.err, "etcd's door refuses a put", late)
        for database in databases:
            answer = command("-n", database, "set", "late", "x")
            claim("COT-2002" in answer and "not applied" in answer, f"database {database} refuses", answer)
            claim(command("-n", database, "get", "rest") == "v", f"database {database} is read")
        claim(len(demo.get("n/", "--prefix")) == 51, "ranges are read")
    for database in databases:
        claim(command("-n", database, "del", "old") == "1", f"database {database} deletes")
    demo.done("del", "n/000")
    demo.done("lease", "revoke", lease)
    demo.done("compaction", demo.revision())

    for disk in disks:
        (disk / "filler").unlink()
    wait_for("writes are taken again", lambda: demo.etcdctl("put", "again", "x").code == 0)
    wait_for("status is quiet", lambda: not condition(demo, "disk_full"), evidence=lambda: demo.coterie("status"))
    for database in databases:
        claim(command("-n", database, "set", "late", "x") == "OK", f"database {database} takes it")
    claim(pids == [node["pid"] for node in demo.coterie_state()["nodes"]], "by the same processes")
    claim(not any(demo.process_gone(name) for name in demo.nodes), "which live")
    for name in demo.nodes:
        found = set(demo.get("n/", "--prefix", at=[name]))
        claim(found == {*acknowledged[1:], "n/warned"}, f"{name} has everything acknowledged", found)


def a_limit_of_file_sizes_is_named():
    with DemoCluster() as demo:
        claim(demo.coterie("fault", "kill", "n1").code == 0, "n1 stops")
        limited = run("sh", "-c", f"ulimit -f 2048; exec {BINARY} start --config {demo.directory / 'n1.toml'}")
        refused(limited, 5, "COT-2013", "ulimit")


def faults_and_status_need_a_demo():
    with tempfile.TemporaryDirectory() as home:
        empty = {"XDG_RUNTIME_DIR": home}
        # A bare `status` would find whatever runs at the default address, so e2e_first_run.py has that case.
        for words in (["fault", "heal"], ["fault", "kill", "n1"], ["status", "--dir", home], ["demo", "--stop"]):
            refused(run(BINARY, *words, environment=empty), 2, "COT-0007", "coterie demo")
        result = run(BINARY, "status", "--endpoints", f"{HOST}:7070")
        claim(result.code == 2 and "No node answers" in result.out, "nobody there", result)


def the_doctor_of_a_node_looks_at_no_other_cluster():
    with DemoCluster() as demo:
        claim(demo.coterie("fault", "kill", "n3").code == 0, "n3 of the demo is killed")
        config = demo.path / "other.toml"
        config.write_text(f'data_dir = "{demo.path}/other"\n' + "".join(
            f'{door}_listen = "{HOST}:{port}"\n' for door, port in (("etcd", 2379), ("admin", 7070), ("peer", 7071))))
        other = demo.coterie("doctor", "--config", config)
        claim(f"{HOST}:7070 is free" in other.out and "node n3" not in other.out, "a node that is to run has no cluster yet", other)
        for words in ([], ["--config", config, "--dir", demo.directory], ["--config", demo.directory / "n1.toml"]):
            seen = demo.coterie("doctor", "--data-dir", demo.path, *words)
            claim(seen.code == 8 and "node n3" in seen.out, "the demo is looked at if it is meant", seen)


def the_doctor_knows_a_node_behind_tls():
    with DemoCluster(options=["--tls"]) as demo:
        seen = demo.coterie("doctor", "--config", demo.directory / "n1.toml")
        claim("in use by another" not in seen.out and f"{NETWORK}.1:2379 is in use by this node" in seen.out, "its ports are its own", seen)
        claim(re.search(r"versions +n1 .*n2 .*n3 ", seen.out), "and its cluster answers", seen)


def faults_are_refused_where_they_make_no_sense():
    with shared_cluster() as demo:
        refused(demo.coterie("fault", "kill", "n7"), 1, "COT-0001", "n1, n2, n3")
        refused(demo.coterie("fault", "cut", "n1", "n1"), 1, "COT-0001", "itself")
        refused(demo.coterie("fault", "delay", "n1", "n2", "soon"), 1, "COT-0001", "1ms to 60s")
        refused(demo.coterie("fault", "partition", "n1|n2"), 1, "COT-0001")
        refused(demo.coterie("fault", "restart", "n1"), 4, "COT-2008", "kill it first")
        claim(demo.coterie("status").code == 0, "nothing was broken")


def what_a_person_mistypes_is_named_and_what_is_lost_is_asked_for():
    with shared_cluster() as demo:
        create = lambda database: demo.coterie("keyspace", "create", "x", "--replication", "raft",
                                               "--redis-database", database)
        refused(create(0), 1, "COT-0009", "keyspace 'cart', which has it")
        refused(demo.coterie("keyspace", "drop", "crat", "--yes"), 4, "COT-0011", "did you mean 'cart'?", "cart, lock, main")
        refused(demo.coterie("keyspace", "digest", "crat"), 4, "COT-0011", "did you mean 'cart'?")
        refused(demo.coterie("keyspace", "drop", "main", "--yes"), 1, "COT-0009", "etcd clients see")
        refused(demo.coterie("keyspace", "drop", "cart"), 1, "COT-0001", "--yes")
        claim(demo.coterie("keyspace", "drop", "cart", "--yes").code == 0, "said, it is done")
        claim(create(0).code == 0, "then database 0 is free")
        version = demo.coterie("--version")
        claim(version.code == 0 and version.out.startswith("coterie "), "--version", version)
        helped = demo.coterie("help", "keyspace", "create")
        claim(helped.code == 0 and "--replication" in helped.out and "{json,text}" in helped.out, "help", helped)
        for name in ("kNoLeader", "no-leader", "NoLeader", "1002", "cot-1002"):
            told = demo.coterie("errors", name)
            claim(told.code == 0 and "COT-1002 NoLeader" in told.out, f"errors {name}", told)
        refused(demo.coterie("errors", "NoLeadr"), 1, "COT-0001", "did you mean NoLeader?")


def files_of_a_node_are_its_users_alone_and_a_closed_terminal_does_not_end_it():
    with shared_cluster() as demo:
        demo.done("put", "k", "v")
        for path in demo.directory.rglob("*"):
            claim(path.stat().st_mode & 0o077 == 0, f"{path} is its user's alone", oct(path.stat().st_mode))
        for node in demo.nodes.values():
            os.kill(node["pid"], signal.SIGHUP)
        for name in demo.nodes:
            claim(demo.etcdctl("put", "k", name, at=[name]).code == 0, f"{name} goes on")
            claim(not demo.process_gone(name), f"{name} runs")
        config = (demo.directory / "n1.toml").read_text()
        claim("for a demo" in config and "POST /fault" in config, "a demo's file says so", config)
        log = (demo.directory / "n1.log").read_text()
        claim("starts node n1 of cluster demo" in log and "shard 1:" in log, "logs say who and which shard", log)


def endpoints_may_be_names():
    with shared_cluster() as demo:
        missing = demo.coterie("status", "--endpoints", "no-such-host.invalid:7070")
        refused(missing, 2, "COT-3007", "no-such-host.invalid")
        elsewhere = demo.coterie("status", "--endpoints", "localhost:7")
        claim(elsewhere.code == 2 and "No node answers" in elsewhere.out, "a name is looked up", elsewhere)


if __name__ == "__main__":
    main(a_wrong_configuration_is_refused_with_its_place, a_port_in_use_is_named,
         data_of_others_is_refused_and_left_alone,
         a_full_disk_refuses_writes_and_nothing_else, a_limit_of_file_sizes_is_named, faults_and_status_need_a_demo,
         the_doctor_of_a_node_looks_at_no_other_cluster, the_doctor_knows_a_node_behind_tls,
         a_demo_on_used_ports_leaves_nothing_running, faults_are_refused_where_they_make_no_sense, endpoints_may_be_names,
         files_of_a_node_are_its_users_alone_and_a_closed_terminal_does_not_end_it,
         what_a_person_mistypes_is_named_and_what_is_lost_is_asked_for)

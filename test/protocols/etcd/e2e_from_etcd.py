#!/usr/bin/env python3
"""Coming from etcd: a snapshot of Debian's etcd becomes `main` of a new cluster, key by key, with revisions and leases; and what starts
and grows an etcd cluster, its flags, its variables and `etcdctl member add`, starts and grows one here."""

import base64
import contextlib
import json
import os
import signal
import subprocess
import tempfile
from pathlib import Path

from demo_cluster import BINARY, NETWORK, DemoCluster, claim, main, run, wait_for

V3 = {"ETCDCTL_API": "3"}


def etcdctl(endpoint, *words):
    done = run("etcdctl", f"--endpoints={endpoint}", *words, environment=V3)
    claim(done.code == 0, f"etcdctl {' '.join(map(str, words))} succeeds", done)
    return done.out


def everything(endpoint):
    """All keys, with all that etcd tells of each."""
    answer = json.loads(etcdctl(endpoint, "get", "", "--from-key", "-w", "json"))
    return answer["header"]["revision"], {base64.b64decode(kv.pop("key")): kv for kv in answer.get("kvs", [])}


class Etcd:
    """Debian's."""

    def __init__(self, home):
        self.endpoint, peer = f"{NETWORK}.61:2379", f"http://{NETWORK}.61:2380"
        self.process = subprocess.Popen(
            ["etcd", "--data-dir", home / "etcd", "--listen-client-urls", f"http://{self.endpoint}", "--advertise-client-urls",
             f"http://{self.endpoint}", "--listen-peer-urls", peer, "--initial-advertise-peer-urls", peer, "--initial-cluster", f"default={peer}"],
            stdout=subprocess.DEVNULL, stderr=subprocess.DEVNULL)

    def __enter__(self):
        wait_for("etcd answers", lambda: run("etcdctl", f"--endpoints={self.endpoint}", "endpoint", "health", environment=V3).code == 0)
        return self

    def __exit__(self, *_):
        self.process.kill()
        self.process.wait()


def a_snapshot_comes_over():
    with tempfile.TemporaryDirectory(prefix="coterie-etcd-") as home:
        home = Path(home)
        snapshot = home / "etcd.db"
        with Etcd(home) as etcd:
            lease = etcdctl(etcd.endpoint, "lease", "grant", "900").split()[1]
            etcdctl(etcd.endpoint, "put", f"--lease={lease}", "leased", "1")
            for number in range(40):  # more than a page, with some changed and some gone
                etcdctl(etcd.endpoint, "put", f"key/{number % 30:03}", str(number) * (3000 if number == 7 else 40))
            etcdctl(etcd.endpoint, "del", "key/011")
            revision, wanted = everything(etcd.endpoint)
            claim(len(wanted) == 30, "there is something", wanted.keys())
            etcdctl(etcd.endpoint, "snapshot", "save", snapshot)
        with DemoCluster(stable_leaders=True) as demo:
            damaged = home / "damaged.db"
            whole = bytearray(snapshot.read_bytes())
            whole[len(whole) // 2] ^= 1
            damaged.write_bytes(whole)
            refused = demo.coterie("import", "etcd-snapshot", damaged, "--scratch", home)
            claim(refused.code != 0 and "checksum" in refused.err, "a damaged one is refused", refused)
            done = demo.coterie("import", "etcd-snapshot", snapshot, "--scratch", home)
            claim(done.code == 0 and "30 keys and 1 leases" in done.out and "equal to the backup" in done.out, "the snapshot comes in", done)
            here = everything(demo.endpoint("n1"))
            claim(here == (revision, wanted), "all is as it was, revisions and leases, too", here, (revision, wanted))
            claim(lease in etcdctl(demo.endpoint("n2"), "lease", "list"), "the lease is there")
            again = demo.coterie("import", "etcd-snapshot", snapshot, "--scratch", home)
            claim(again.code == 4 and "COT-4031" in again.err, "only into what is new", again)
            claim(not list(home.glob("coterie-import-*")), "nothing is left behind")


class Members:
    """Nodes that are started as etcd is, by a link of that name."""

    def __init__(self, home):
        self.home, self.running, self.program = home, {}, home / "etcd"
        self.program.symlink_to(BINARY)

    def host(self, number):
        return f"{NETWORK}.{70 + number}"

    def start(self, number, flags=(), variables=None):
        host = self.host(number)
        with open(self.home / f"m{number}.log", "ab") as log:
            self.running[number] = subprocess.Popen(
                [self.program, "--data-dir", self.home / f"m{number}", f"--listen-client-urls=http://{host}:2379", "--advertise-client-urls",
                 f"http://{host}:2379", "--listen-peer-urls", f"http://{host}:2380", *flags],
                stdin=subprocess.DEVNULL, stdout=log, stderr=log, env={**os.environ, **(variables or {})})

    def logs(self):
        return [log.read_text(errors="replace")[-1500:] for log in sorted(self.home.glob("*.log"))]

    def __enter__(self):
        return self

    def __exit__(self, *_):
        for process in self.running.values():
            process.send_signal(signal.SIGTERM)
        for process in self.running.values():
            with contextlib.suppress(subprocess.TimeoutExpired):
                process.wait(60)
            process.kill()
            process.wait()


def a_cluster_grows_as_etcd_does():
    with tempfile.TemporaryDirectory(prefix="coterie-etcd-") as home, Members(Path(home)) as members:
        all_of = ",".join(f"m{number}=http://{members.host(number)}:2380" for number in (1, 2, 3))
        for number in (1, 2, 3):
            members.start(number, ["--name", f"m{number}", "--initial-cluster", all_of, "--initial-cluster-token", "shop",
                                   "--initial-cluster-state", "new", "--snapshot-count=10000"])
        endpoint = f"{members.host(1)}:2379"
        wait_for("they are a cluster", lambda: run("etcdctl", f"--endpoints={endpoint}", "put", "a", "b", environment=V3).code == 0,
                 evidence=members.logs)
        listed = lambda: etcdctl(endpoint, "member", "list")
        wait_for("of three", lambda: listed().count(", started, ") == 3, evidence=listed)
        coterie = {"COTERIE_ENDPOINTS": f"{members.host(1)}:7070"}
        required = lambda: run(BINARY, "set", "join_token", "required", environment=coterie)
        wait_for("nobody joins unasked, once every node knows of settings", lambda: required().code == 0, evidence=required)
        peer = f"http://{members.host(4)}:2380"
        added = wait_for("one more is announced", lambda: (said := run("etcdctl", f"--endpoints={endpoint}", "member", "add", "m4", f"--peer-urls={peer}",
                                                                       environment=V3)).code == 0 and said.out, evidence=members.logs)
        variables = dict(line.replace('"', "").split("=", 1) for line in added.splitlines() if line.startswith("ETCD_"))
        claim("unstarted" in listed() and peer in listed(), "it is a member that has not started", listed())
        twice = run("etcdctl", f"--endpoints={endpoint}", "member", "add", "m5", f"--peer-urls={peer}", environment=V3)
        claim("Peer URLs already exists" in twice.err, "there is one of that address", twice)
        members.start(4, variables=variables)  # just as etcdctl printed them
        wait_for("it comes without a token", lambda: listed().count(", started, ") == 4, evidence=members.logs)
        claim("m4" in listed(), "by its name")
        wait_for("it serves", lambda: run("etcdctl", f"--endpoints={members.host(4)}:2379", "get", "a", environment=V3).out == "a\nb\n")

        def taken_out():
            run("etcdctl", f"--endpoints={endpoint}", "member", "remove", added.split()[1], environment=V3)
            return "m4" not in listed()

        wait_for("and is taken out again, by the id that it was announced with", taken_out, evidence=members.logs)


if __name__ == "__main__":
    main(a_snapshot_comes_over, a_cluster_grows_as_etcd_does)

#!/usr/bin/env python3
"""A pbft keyspace under load of clients that sign and check, while its primary lies in every way there is, and a machine leaves: the clients
see one history, proofs verify, changed ones do not, and the liar is named. The clients are clients/python's; clients/go's, the command's and
Redis's use the same keyspace."""

import json
import re
import shutil
import sys
import threading
import time
from concurrent.futures import ThreadPoolExecutor
from pathlib import Path

from demo_cluster import DemoCluster, claim, main, run, skip, wait_for

CLIENTS = Path(__file__).parents[2] / "clients"
sys.path.insert(0, str(CLIENTS / "python"))
import coterie_bft  # noqa: E402


class Appender:
    """A client with a key of its own that appends to one list, each time to the list as it has read it."""

    def __init__(self, nodes, name):
        self.ledger, self.name = coterie_bft.Keyspace("ledger", nodes, coterie_bft.new_key(), timeout=2), name
        self.appended, self.reads, self.maybe, self.stopping = [], [], [], threading.Event()

    def run(self, everybody):
        number = 0
        while not self.stopping.is_set():
            floor = {one for client in everybody for one in list(client.appended)}
            try:
                text = self.ledger.get("list").value
            except (coterie_bft.Unproven, OSError):
                continue
            self.reads.append((floor, text))
            one = f"{self.name}/{number};"
            number += 1
            try:
                self.ledger.swap("list", text + one, text)
                self.appended.append(one)
            except coterie_bft.Refused:
                pass
            except (coterie_bft.Unproven, OSError):
                self.maybe.append(one)
            time.sleep(0.02)


def primary(demo):
    """As most of them say: one that was not heard may be ahead of the others."""
    shown = demo.coterie("bft", "evidence", "ledger", "--keys", demo.path / "owner")
    found = re.findall(r"view (\d+), primary (n\d)", shown.out)
    return max(found, key=found.count)[1] if found else None


def every_lie(demo, clients):
    """In turn, each by whoever is primary: no client starves. Who said different things to different nodes."""
    liars = set()
    for behaviour in ("silent", "equivocate", "slow", "lie-state", "bad-view-change", "replay", "censor"):
        liar = wait_for("somebody is primary", lambda: primary(demo))
        done = demo.coterie("fault", "byzantine", liar, "--behaviour", behaviour)
        claim(done.code == 0, f"{liar} is {behaviour}", done)
        if behaviour == "equivocate":
            liars.add(liar)
        before = [len(client.appended) for client in clients]
        wait_for(f"all clients go on though {liar} is {behaviour}",
                 lambda before=before: all(len(client.appended) >= count + 2 for client, count in zip(clients, before)))
        claim(demo.coterie("fault", "heal").code == 0, f"{liar} is honest again")
    return liars


def judge(clients, final):
    for client in clients:
        for one in client.appended:
            claim(final.count(f";{one}") == 1, f"{one} was acknowledged and is there once", final)
        for one in client.maybe:
            claim(final.count(f";{one}") <= 1, f"{one} is not there twice", final)
        for floor, text in client.reads:
            claim(final.startswith(text), "a read saw the list as it once was", text, final)
            claim(all(one in text for one in floor), "with all that was acknowledged before", floor, text)


def has_left(demo, node):
    """Whether the ledger's replicas are all on other machines."""
    listed = demo.coterie("keyspace", "list", "--output", "json")
    replicas = [replica for keyspace in listed.json() if keyspace["name"] == "ledger"
                for replica in keyspace["shards"][0]["replicas"]] if listed.code == 0 else []
    return len(replicas) == 4 and all(one["phase"] == "active" and f"n{one['node']}" != node for one in replicas)


def build_go(path):
    """The Go client's build, beside all else; None: there is no Go."""
    if not shutil.which("go"):
        skip("the Go client, since Go is not installed")
        return None
    environment = {"GOFLAGS": "-mod=mod", "CGO_ENABLED": "0"}  # as packages.py builds, so that Go's cache serves both
    return ThreadPoolExecutor(1).submit(run, "go", "build", "-C", CLIENTS / "go", "-o", path, "./cmd/coterie-bft",
                                        environment=environment, timeout=500)


def proofs(demo, owner, ledger, go, building):
    """The same proof convinces the command, the Python client and the Go client; changed ones nobody."""
    stored = demo.path / "proof.json"
    last = owner("get", "ledger", "list", "--proof", stored)
    claim(last.code == 0, "the list is read", last)
    shown = owner("evidence", "ledger").out
    trusted = re.search(r"--replicas (\w+)", shown)[1]
    checks = {"coterie": lambda: owner("verify", stored).code == 0, "python": lambda: ledger_proof(stored, trusted)}
    if building:
        built = building.result()
        claim(built.code == 0, "the Go client is built", built)
        checks["go"] = lambda: run(go, "verify", stored, trusted).code == 0
        seed = coterie_bft.new_key()
        public = coterie_bft.Keyspace("ledger", ledger.nodes, seed).client.hex()
        claim(owner("allow", "ledger", public).code == 0, "the Go client is allowed")
        written = run(go, "ledger", "go", "was here", seed.hex(), *ledger.nodes)
        claim(written.code == 0 and json.loads(written.out)["value"] == "was here", "it writes, and reads with a proof", written)
    text, final = stored.read_text(), last.out.strip()
    claim(all(check() for check in checks.values()), "the proof holds, without a node", list(checks))
    at = text.index('"proof": "') + 400
    for changed in (text.replace(final, final + "x"), text[:at] + ("A" if text[at] != "A" else "B") + text[at + 1:]):
        stored.write_text(changed)
        for name, check in checks.items():
            claim(not check(), f"a changed one does not convince {name}")
    return final


def ledger_proof(stored, trusted):
    try:
        return coterie_bft.verify(stored.read_text(), trusted) is not None
    except coterie_bft.Unproven:
        return False


def through_a_gateway(demo, owner, database, at):
    """Redis clients and `coterie kv` sign nothing: a node does, once the owner lets it."""
    address = demo.nodes[at]["address"]
    redis = lambda *words: run("redis-cli", "-h", address, "-n", database, *words).out.strip()
    claim("allow" in redis("SET", "plain", "text"), "not without the owner's leave")
    for node in demo.nodes:
        owner("allow", "ledger", node)  # one of them has no replica
    claim(redis("SET", "plain", "text") == "OK" and redis("GET", "plain") == "text", "Redis clients write and read")
    moved = demo.coterie("kv", "txn", "ledger", "expect plain text", "put plain other", "put more 1")
    claim(moved.code == 0 and redis("MGET", "plain", "more").split() == ["other", "1"], "as does `coterie kv`", moved)
    claim(owner("get", "ledger", "plain").out.strip() == "other", "and it is the same keyspace")


def saved_and_brought_back(demo, owner):
    """Nodes may not read it for a backup; a client may, as of one moment."""
    refused = demo.coterie("backup", "create", demo.path / "backup", "--keyspace", "ledger")
    claim(refused.code != 0 and "coterie bft save ledger" in refused.err, "a backup says what works instead", refused)
    file = demo.path / "ledger.json"
    before = owner("list", "ledger").out
    saved = owner("save", "ledger", file)
    claim(saved.code == 0 and f"{before.count(chr(10))} keys" in saved.out, "a client saves it", saved)
    claim(owner("put", "ledger", "plain", "spoilt").code == 0 and owner("delete", "ledger", "more").code == 0, "it changes")
    claim(owner("load", "ledger", file).code == 0 and owner("list", "ledger").out == before, "and is as it was again")


def one_may_lie():
    with DemoCluster(nodes=5) as demo:
        go = demo.path / "coterie-bft"
        building = build_go(go)
        # A second after their start nodes know that all of them have this kind.
        made = wait_for("the keyspace is made", lambda: (done := demo.coterie(
            "keyspace", "create", "ledger", "--replication", "pbft", "--replicas", "4", "--output", "json")).code == 0 and done.json())
        owner = lambda *words: demo.coterie("bft", *words, "--keys", demo.path / "owner")
        wait_for("it is claimed", lambda: owner("claim", "ledger").code == 0)
        wait_for("a stranger is refused",
                 lambda: demo.coterie("bft", "put", "ledger", "list", "mine", "--keys", demo.path / "stranger").code == 3)
        claim(owner("put", "ledger", "list", ";").code == 0, "the list begins")
        nodes = [f"http://{node['address']}:7070" for node in demo.nodes.values()]
        clients = [Appender(nodes, "one"), Appender(nodes, "other")]
        for client in clients:
            claim(owner("allow", "ledger", client.ledger.client.hex()).code == 0, "a client is allowed")
        threads = [threading.Thread(target=client.run, args=(clients,)) for client in clients]
        for thread in threads:
            thread.start()
        try:
            liars = every_lie(demo, clients)
            leaves = wait_for("somebody is primary", lambda: primary(demo))
            claim(demo.coterie("node", "drain", leaves).code == 0, f"{leaves} may leave")
            wait_for(f"{leaves} has left", lambda: has_left(demo, leaves))
            before = sum(len(client.appended) for client in clients)
            wait_for("clients follow to those who order now", lambda: sum(len(client.appended) for client in clients) >= before + 4)
        finally:
            for client in clients:
                client.stopping.set()
            for thread in threads:
                thread.join()
        judge(clients, proofs(demo, owner, clients[0].ledger, go, building))
        evidence = demo.coterie("keyspace", "evidence", "ledger")
        named = {f"n{node}" for node in re.findall(r"node (\d) equivocated", evidence.out)}
        claim(liars <= named, "who said two things is named", liars, evidence)
        through_a_gateway(demo, owner, made["redis_database"], "n1" if leaves != "n1" else "n2")
        saved_and_brought_back(demo, owner)
        print(f"        {sum(len(client.appended) for client in clients)} appended, named: {sorted(named)}", flush=True)


def more_may_lie():
    """Three more replicas, so that two may lie: whoever knew the four follows to the seven."""
    with DemoCluster(nodes=7) as demo:
        owner = lambda *words: demo.coterie("bft", *words, "--keys", demo.path / "owner")
        wait_for("the keyspace is made", lambda: demo.coterie("keyspace", "create", "ledger", "--replication", "pbft", "--replicas", "4").code == 0)
        wait_for("it is claimed", lambda: owner("claim", "ledger").code == 0)
        claim(owner("put", "ledger", "before", "four").code == 0, "four order")
        wait_for("three more are declared", lambda: demo.coterie("keyspace", "alter", "ledger", "--replicas", "7").code == 0)
        wait_for("two of seven may lie", lambda: owner("put", "ledger", "after", "seven").code == 0
                 and "7 replicas, tolerating 2 faulty" in owner("evidence", "ledger").out)
        claim(owner("get", "ledger", "before").out.strip() == "four", "what was there is there")
        fewer = demo.coterie("keyspace", "alter", "ledger", "--replicas", "4")
        claim(fewer.code != 0 and "could include all faulty ones" in str(fewer), "they never become fewer", fewer)


def every_reactor_orders():
    """Keyspaces that are created in a row are on different reactors, and stay there when the number of reactors changes."""
    with DemoCluster(nodes=4, environment={"COTERIE_REACTORS": "2"}) as demo:
        owner = lambda *words: demo.coterie("bft", *words, "--keys", demo.path / "owner")
        databases = {}
        for name in ("one", "other"):
            create = ("keyspace", "create", name, "--replication", "pbft", "--replicas", "4", "--output", "json")
            made = wait_for("it is created", lambda words=create: (done := demo.coterie(*words)).code == 0 and done.json())
            databases[name] = made["redis_database"]
            wait_for("it is claimed", lambda name=name: owner("claim", name).code == 0)
            claim(owner("allow", name, "n1").code == 0, "n1 may sign for its clients")
        claim(len(list((demo.directory / "n1").rglob("pbft/key"))) == 2, "both reactors have a replica")
        for count, reactors in enumerate((1, 3), start=1):
            claim(demo.coterie("fault", "kill", "n1").code == 0, "n1 is killed")
            wait_for("it has ended", lambda: demo.process_gone("n1"))
            demo.environment["COTERIE_REACTORS"] = str(reactors)
            claim(demo.coterie("fault", "restart", "n1").code == 0, "it starts")
            wait_for("it is ready", lambda: demo.ready("n1"))
            for name, database in databases.items():
                counted = run("redis-cli", "-h", demo.nodes["n1"]["address"], "-n", database, "-r", 10, "INCR", "count")
                claim(owner("get", name, "count").out.strip() == str(10 * count), "each increment is applied once", counted)
                claim(demo.coterie("kv", "txn", name, f"expect count {10 * count}", "put seen 1").code == 0, "the admin API reaches it")


def nobody_invents_the_past():
    """Who orders after a known roster is proven; who did before it is one node's word, and signs nothing that counts."""
    raw = (coterie_bft.serialization.Encoding.Raw, coterie_bft.serialization.PublicFormat.Raw)
    text, varint, sha = coterie_bft.text, coterie_bft.varint, coterie_bft.sha
    secrets = {name: [coterie_bft.ed25519.Ed25519PrivateKey.generate() for _ in range(4)] for name in ("honest", "liar")}

    def roster(name, number, founding):
        keys = b"".join(varint(replica) + text(key.public_key().public_bytes(*raw)) for replica, key in enumerate(secrets[name]))
        return text("coterie bft roster 2") + text("ledger") + varint(16) + varint(4) + keys + varint(number) + text(founding)

    def certificate(name, by, sequence, digest):
        said = varint(coterie_bft.CHECKPOINT) + varint(0) + varint(sequence) + text(digest)
        signed = text("coterie pbft statement") + text(sha(by)) + said
        return text(said + varint(4) + b"".join(varint(replica) + text(key.sign(signed)) for replica, key in enumerate(secrets[name])))

    def names(name, by, sequence, after):
        state = coterie_bft.state_hash(coterie_bft.root_of(b"r", after, ([], None)), 1)
        return certificate(name, by, sequence, state) + varint(1) + text(after) + varint(0) + varint(0)

    founding = sha(b"first")
    made_up, known, after = roster("liar", 1, founding), roster("honest", 2, founding), roster("honest", 3, founding)
    told = coterie_bft.Lineage(text(made_up) + names("liar", made_up, 1 << 40, known) + names("honest", known, 7, after))
    followed = coterie_bft.Lineage(known).follow(told)
    claim([one.number for one in followed.rosters] == [2, 3], "the client follows")
    for name, by, sequence, counts in (("honest", after, 9, True), ("honest", known, 7, True), ("honest", known, 9, False),
                                       ("liar", made_up, 9, False)):
        signed = coterie_bft.Reader(certificate(name, by, sequence, founding)).certificate()
        claim(followed.has_signed(signed) == counts, f"{name} signs {sequence}: {counts}")


main(nobody_invents_the_past, one_may_lie, more_may_lie, every_reactor_orders)

#!/usr/bin/env python3
"""A keyspace of events on a demo cluster: by the command, and by KurrentDB's clients for two languages, unmodified, while a node dies.
kurrent_clients/ has a program for each."""

import contextlib
import json
import sys
import time
from pathlib import Path

from demo_cluster import BINARY, DemoCluster, claim, main, wait_for
from software import fetched, work_while_a_node_dies

SOURCES = Path(__file__).resolve().parents[2] / "kurrent_clients"
PACKAGES = BINARY.parent / "kurrent_clients"

# language: command, environment, sections
PROGRAMS = {
    "python": ([sys.executable, SOURCES / "python_clients.py"], {"PYTHONPATH": str(PACKAGES / "python/lib")}, ["appends", "shared", "pinned"]),
    "javascript": (["node", SOURCES / "javascript_client.js"], {"NODE_PATH": str(PACKAGES / "javascript/node_modules")}, ["node_client"]),
}


def does(demo, *words):
    done = demo.coterie("events", *words)
    claim(done.code == 0, f"coterie events {' '.join(map(str, words))} succeeds", done)
    return done.out


def revisions(text):
    return [line.split("\t")[1] for line in text.splitlines()]


def the_command(demo):
    wait_for("a keyspace is made", lambda: demo.coterie("keyspace", "create", "orders", "--model", "events").code == 0)
    first = "append", "orders", "order-1", "OrderPlaced", '{"total": 40}', "--expected", "none", "--id", "11111111-2222-4333-8444-000000000001"
    wait_for("it is served", lambda: demo.coterie("events", *first).code == 0)
    then = time.time()
    late = demo.coterie("events", "append", "orders", "order-1", "OrderPaid", "{}", "--expected", "none")
    claim(late.code == 4 and "COT-4080" in late.err, "what expects another revision is refused", late)
    time.sleep(0.01)
    does(demo, "append", "orders", "order-1", "OrderPaid", "{}", "a text", "--expected", "0", "--metadata", '{"$correlationId": "c1"}')
    same = "--id", "11111111-2222-4333-8444-555555555555"
    claim(does(demo, "append", "orders", "order-2", "OrderPlaced", "{}", *same) == does(demo, "append", "orders", "order-2", "OrderPlaced", "{}", *same),
          "an event is appended once")
    claim(revisions(does(demo, "read", "orders")) == ["order-1/0", "order-1/1", "order-1/2", "order-2/0"], "all are in one order")
    claim(revisions(does(demo, "read", "orders", "order-1", "--backward", "--count", "2")) == ["order-1/2", "order-1/1"], "backward")
    claim(revisions(does(demo, "read", "orders", "--type", "OrderPlaced")) == ["order-1/0", "order-2/0"], "by type")
    claim(revisions(does(demo, "read", "orders", "--correlation", "c1")) == ["order-1/1", "order-1/2"], "by correlation")
    claim(revisions(does(demo, "read", "orders", "order-1", "--at-ms", int(then * 1000))) == ["order-1/0"], "as it was then")
    claim(len(does(demo, "subscribe", "orders", "--category", "order", "--count", "4").splitlines()) == 4, "a subscription has them all")
    times = [json.loads(line)["time_ms"] for line in does(demo, "read", "orders", "order-1", "--output", "json").splitlines()]
    began, pace = time.monotonic(), (times[-1] - times[0]) / 500
    claim(revisions(does(demo, "read", "orders", "order-1", "--pace", pace)) == ["order-1/0", "order-1/1", "order-1/2"], "at another pace")
    claim(time.monotonic() - began >= 0.5, "which is kept", time.monotonic() - began)
    does(demo, "delete", "orders", "order-2", "--tombstone")
    ended = demo.coterie("events", "append", "orders", "order-2", "OrderPaid", "{}")
    claim(ended.code == 4 and "COT-4081" in ended.err, "an ended stream takes nothing", ended)
    wait_for("what is deleted is removed", lambda: revisions(does(demo, "read", "orders", "--category", "order")) == ["order-1/0", "order-1/1", "order-1/2"])
    chains = {one["chain"] for one in json.loads(does(demo, "verify", "orders", "--output", "json"))}
    claim(len(chains) == 1, "all replicas have the same history", chains)


def data(demo, keyspace, *words):
    return [line.split("\t")[3] for line in does(demo, "read", keyspace, *words).splitlines()]


def snapshots(demo):
    does(demo, "snapshot", "orders", "order-1", "1", '{"paid": true}')
    does(demo, "snapshot", "orders", "order-1", "0", '{"paid": false}')
    claim(data(demo, "orders", "order-1", "--snapshot") == ['{"paid":true}', "a text"], "the newest snapshot, and what came after it")
    early = demo.coterie("events", "snapshot", "orders", "order-1", "3", "{}")
    claim(early.code == 4 and "COT-4080" in early.err, "there is none of what has not happened", early)


def shredding(demo):
    """What is encrypted is on no disk and in no backup as it was written; without its key nobody reads it, in a backup either."""
    secret, files = "Rue-des-Secrets-17", lambda: [one for one in demo.path.rglob("*") if one.is_file()]
    late = demo.coterie("events", "encrypt", "orders", "order-")
    claim(late.code != 0 and "order-1" in late.err, "what has begun is not encrypted any more", late)
    does(demo, "encrypt", "orders", "customer-")
    for number, name in enumerate(("customer-1", "customer-2")):
        moved = "events", "append", "orders", name, "Moved", secret, "--metadata", f'"{secret}"', "--id", f"11111111-2222-4333-8444-00000000010{number}"
        wait_for("keys can be kept", lambda: demo.coterie(*moved).code == 0)
    does(demo, "snapshot", "orders", "customer-1", "0", secret)
    does(demo, "append", "orders", "order-3", "Placed", "Open-Secret")
    claim(data(demo, "orders", "--category", "customer") == [secret] * 2, "readers do not notice")
    claim(data(demo, "orders", "customer-1", "--snapshot") == [secret], "nor those of snapshots")
    for keyspace in ("orders", "event-keys"):
        saved = demo.coterie("backup", "create", demo.path / keyspace, "--keyspace", keyspace)
        claim(saved.code == 0, f"{keyspace} is backed up", saved)

    def on_disk(text):
        with contextlib.suppress(FileNotFoundError):  # the engine's files come and go
            return [one for one in files() if text.encode() in one.read_bytes()]
        return on_disk(text)
    claim(on_disk("Open-Secret") and not on_disk(secret), "no file has it", on_disk(secret))

    restore = lambda keyspace, *words: demo.coterie("backup", "restore", demo.path / keyspace, "--keyspace", keyspace, *words)
    claim(demo.coterie("keyspace", "drop", "event-keys", "--yes").code == 0, "all keys are lost")
    for words in (("read", "orders"), ("append", "orders", "customer-1", "Moved", "{}")):
        wait_for("which is said, and nothing is left out", lambda: "COT-4085" in demo.coterie("events", *words).err)
    claim((done := restore("event-keys")).code == 0, "they are restored", done)
    does(demo, "shred", "orders", "customer-1")
    claim((done := restore("orders", "--as", "before")).code == 0, "so is the past", done)
    for keyspace in ("orders", "before"):
        claim(data(demo, keyspace, "--category", "customer") == ["(shredded)", secret], f"{keyspace} has nothing of one, and all of the other")
        claim(data(demo, keyspace, "customer-1", "--snapshot") == ["(shredded)"], "nor its snapshot")
        does(demo, "verify", keyspace)
    gone = demo.coterie("events", "append", "orders", "customer-1", "Moved", "{}")
    claim(gone.code == 4 and "COT-4081" in gone.err, "it takes nothing more", gone)
    claim(demo.coterie("events", "shred", "orders", "order-1").code != 0, "what has no key is not said to be shredded")


def events_outlive_a_node():
    there = fetched(PROGRAMS, PACKAGES)
    with DemoCluster() as demo:
        the_command(demo)
        snapshots(demo)
        shredding(demo)
        victim = "n3"
        addresses = [node["address"] for node in demo.nodes.values()]
        serves = lambda: demo.coterie("events", "append", "eventstore", "probe-1", "Probed", "{}").code == 0
        wait_for("the keyspace that clients use is there", serves)
        work_while_a_node_dies(demo, victim, {language: PROGRAMS[language] for language in there}, addresses, serves)
        does(demo, "verify", "eventstore")


if __name__ == "__main__":
    main(events_outlive_a_node)

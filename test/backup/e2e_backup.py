#!/usr/bin/env python3
"""Backups of a demo cluster: made while clients write, checked, with a bit flipped, and restored under another
name and into another cluster, where etcdctl, redis-cli and psql find what there was, and sagas go on."""

import json
import os
import subprocess
import sys
import tempfile
import threading
import urllib.request
import uuid
from pathlib import Path

sys.argv[1:] = sys.argv[1:] or [""]
from demo_cluster import BINARY, NETWORK, DemoCluster, claim, main, run, wait_for  # noqa: E402


def redis(demo, *words, database, stdin=""):
    done = run("redis-cli", "-h", next(iter(demo.nodes.values()))["address"], "-n", database, *words, stdin=stdin)
    claim(done.code == 0, f"redis-cli {' '.join(map(str, words))} succeeds", done)
    return done.out.strip()


def psql(address, *commands, code=0):
    done = run("psql", "-X", "-A", "-t", "-q", "-v", "ON_ERROR_STOP=1", "-h", address, "-U", "postgres",
               *[word for command in commands for word in ("-c", command)], "postgres")
    claim(done.code == code, f"psql {commands}", done)
    return done.out + done.err


def ask(address, path, body):
    request = urllib.request.Request(f"http://{address}:7070/keyspaces/{path}", json.dumps(body).encode())
    with urllib.request.urlopen(request, timeout=30) as answer:
        return json.load(answer)


def said(demo, *words):
    """What the command prints, which succeeds."""
    done = demo.coterie(*words)
    claim(done.code == 0, f"coterie {' '.join(map(str, words))} succeeds", done)
    return done.out


def events_and_streams(demo):
    """Three orders, of which one is gone, and a stream that a group has read in part."""
    wait_for("a keyspace of events is made", lambda: demo.coterie("keyspace", "create", "ledger", "--model", "events").code == 0)
    append = lambda *words: demo.coterie("events", "append", "ledger", *words).code == 0
    wait_for("it is served", lambda: append("order-1", "Placed", '{"total": 40}', "--expected", "none", "--id", str(uuid.UUID(int=1))))
    claim(append("order-2", "Placed", "{}") and append("order-1", "Paid", "{}", "--expected", "0"), "events are appended")
    said(demo, "events", "delete", "ledger", "order-2", "--tombstone")
    address = demo.nodes["n1"]["address"]
    wait_for("a stream is made", lambda: demo.coterie("stream", "create", "clicks", "--partitions", "3").code == 0)
    for partition in range(3):
        records = [{"key": "k", "value": f"{partition}-{n}"} for n in range(200)]
        request = urllib.request.Request(f"http://{address}:7070/streams/clicks/records?partition={partition}",
                                         json.dumps({"records": records}).encode(), {"Content-Type": "application/json"})
        wait_for("records are appended", lambda: urllib.request.urlopen(request, timeout=30).status == 200)
    said(demo, "stream", "trim", "clicks", "--partition", 1, "--before", 50)
    claim(said(demo, "queue", "receive", "clicks", "work", "--max", 30, "--accept").count("\n") == 30, "a worker has done some of it")


def databases(demo):
    return {each["name"]: each["redis_database"] for each in demo.coterie("keyspace", "list", "--dir", demo.directory, "--output", "json").json()}


def with_database(demo, name, number):
    """A copy of `main` has no Redis database until it is given one."""
    said(demo, "keyspace", "alter", name, "--redis-database", number)
    return number


def fill(demo):
    """Something in each of the demo's keyspaces, and a counter that goes on."""
    main = databases(demo)["main"]
    redis(demo, "--pipe", database=main, stdin="".join(f"SET key:{i} value{i}\n" for i in range(30_000)))
    redis(demo, "SET", "passing", "x", "EX", "100000", database=main)
    redis(demo, "RPUSH", "list", *range(50), database=main)
    lease = demo.done("lease", "grant", "100000").split()[1]
    demo.done("put", f"--lease={lease}", "leased", "1")
    cart = databases(demo)["cart"]
    redis(demo, "--pipe", database=cart, stdin="".join(f"SADD basket:{i % 500} item{i}\n" for i in range(5000)))
    redis(demo, "INCRBY", "count", 41, database=cart)
    redis(demo, "SET", "lock:1", "me", "NX", database=databases(demo)["lock"])
    address = demo.nodes["n1"]["address"]
    wait_for("a node serves SQL", lambda: run("psql", "-X", "-h", address, "-U", "postgres", "-c", "SELECT 1", "postgres").code == 0)
    psql(address, "CREATE TABLE fruit (id serial PRIMARY KEY, name text UNIQUE)",
         "INSERT INTO fruit (name) SELECT 'fruit' || n FROM generate_series(1, 3000) n")
    order = {"saga": "order", "steps": [{"id": "pack", "task": {"queue": "packers", "payload": {"what": "${input.what}"}}}]}
    wait_for("sagas are served", lambda: demo.coterie("saga", "apply", "-", stdin=json.dumps(order)).code == 0)
    events_and_streams(demo)
    begun = ask(address, "sagas/sagas", {"saga": "order", "id": "o1", "input": {"what": "pears"}})
    claim(begun["state"] == "running", "a saga waits for a worker", begun)


class Writer:
    """Puts one number after another, until it is stopped."""

    def __init__(self, demo):
        self.demo, self.last, self.stopped = demo, 0, False
        self.thread = threading.Thread(target=self.run)

    def run(self):
        while not self.stopped:
            if self.demo.etcdctl("put", "number", self.last + 1).code == 0:  # again: the same number
                self.last += 1

    def __enter__(self):
        self.thread.start()
        return self

    def __exit__(self, *_):
        self.stopped = True
        self.thread.join()


def cut_short(demo, directory):
    """A backup whose command is killed half way says so, and the same command goes on."""
    slow = subprocess.Popen([BINARY, "backup", "create", directory, "--rate", "100KiB"], env={**os.environ, **demo.environment},
                            stdout=subprocess.DEVNULL)
    wait_for("its last keyspace is begun", lambda: list(directory.glob("main.*.blocks")))
    slow.kill()
    slow.wait()
    listed = demo.coterie("backup", "list", directory)
    claim("NOT COMPLETE" in listed.out and " cart " in listed.out, "what was cut short says so", listed)
    half = demo.coterie("backup", "verify", directory)
    claim(half.code == 8 and "is incomplete" in half.out, "and is not taken for a backup", half)
    whole = demo.coterie("backup", "create", directory)
    claim(whole.code == 0 and ", complete" in whole.out, "the same command goes on", whole)
    claim(demo.coterie("backup", "verify", directory).code == 0, "and then it is sound")


def backup_and_restore():
    with tempfile.TemporaryDirectory(prefix="coterie-backup-") as home, DemoCluster(nodes=3) as demo:
        fill(demo)
        directory = Path(home) / "first"
        with Writer(demo) as writer:
            wait_for("some writes", lambda: writer.last > 3)
            before = writer.last
            made = demo.coterie("backup", "create", directory, "--output", "json")
            after = writer.last
        claim(made.code == 0, "a backup is made while a client writes", made)
        claim(made.json()["complete"], "it is complete", made)
        again = demo.coterie("backup", "create", directory)
        claim(again.code == 4 and "COT-4031" in again.err, "a backup is never written over", again)
        sound = demo.coterie("backup", "verify", directory)
        claim(sound.code == 0 and "sound and complete" in sound.out, "it is sound", sound)
        listed = demo.coterie("backup", "list", home)
        claim(listed.code == 0 and "first" in listed.out and " main " in listed.out, "it is listed", listed)

        cut_short(demo, Path(home) / "short")

        restored = demo.coterie("backup", "restore", directory, "--keyspace", "main", "--as", "then")
        claim(restored.code == 0 and "equal to the backup" in restored.out, "it comes back under another name", restored)
        database = with_database(demo, "then", 40)
        number = int(redis(demo, "GET", "number", database=database))
        claim(before <= number <= after + 1, "as it was meanwhile", before, number, after)
        claim(redis(demo, "GET", "key:777", database=database) == "value777", "with its keys")
        claim(redis(demo, "LRANGE", "list", 0, -1, database=database).split() == [str(i) for i in range(50)], "and lists")
        claim(90_000 < int(redis(demo, "TTL", "passing", database=database)) <= 100_000, "and times to live")
        said(demo, "backup", "restore", directory, "--keyspace", "streams", "--as", "old")
        old, new = (sorted(said(demo, "stream", "consume", name).splitlines()) for name in ("old.clicks", "clicks"))
        claim(len(new) == 550 and old == new, "streams come back beside themselves", old, new)
        refused = demo.coterie("backup", "restore", directory, "--keyspace", "cart")
        claim(refused.code == 4 and "COT-4031" in refused.err, "what is there is not written over", refused)
        replaced = demo.coterie("backup", "restore", directory, "--keyspace", "cart", "--replace")
        claim(replaced.code == 0, "unless that is said", replaced)

        file = next(directory.glob("main.*.blocks"))
        whole = file.read_bytes()
        flipped = bytearray(whole)
        flipped[-1000] ^= 4
        file.write_bytes(flipped)
        damaged = demo.coterie("backup", "verify", directory)
        claim(damaged.code == 8 and file.name in damaged.out and "keyspace main: keys" in damaged.out and '"key:' in damaged.out,
              "one flipped bit is found, and named by file, keyspace and keys", damaged)
        file.write_bytes(whole)

        only_what_changed(demo, Path(home))
        users_and_settings(demo, Path(home))
        into_another_cluster(demo, directory, number, home)


def only_what_changed(demo, home):
    """A chain of sealed backups: small, checked as one, useless without the key or without the first."""
    keys = []
    for name in ("key", "other"):
        keys += ["--key-file", home / name]
        (home / name).write_text(os.urandom(32).hex() + "\n")
    key, other = keys[:2], keys[2:]
    create = lambda name, *words: demo.coterie("backup", "create", home / name, "--keyspace", "main", "--output", "json", *key, *words)
    monday = create("monday")
    demo.done("put", "key:5", "changed since")
    tuesday = create("tuesday", "--since", home / "monday")
    claim(monday.code == 0 and tuesday.code == 0, "two backups are made, the second since the first", monday, tuesday)
    full, more = (made.json()["keyspaces"][0]["stored_bytes"] for made in (monday, tuesday))
    claim(more < full / 5, "which has only what changed", full, more)
    sound = demo.coterie("backup", "verify", home / "tuesday", *key)
    claim(sound.code == 0, "both are sound", sound)
    for words in ((), other):
        refused = demo.coterie("backup", "verify", home / "tuesday", *words)
        claim(refused.code == 3 and "is encrypted with key" in refused.err, "nobody reads them with another key", refused)
    restored = demo.coterie("backup", "restore", home / "tuesday", "--keyspace", "main", "--as", "tuesday", *key)
    claim(restored.code == 0 and "equal to the backup" in restored.out, "the second comes back as a whole", restored)
    claim(redis(demo, "GET", "key:5", database=with_database(demo, "tuesday", 41)) == "changed since", "with what changed")
    (home / "monday").rename(home / "away")
    (home / "elsewhere").mkdir()
    (home / "away").rename(home / "elsewhere" / "monday")
    alone = demo.coterie("backup", "verify", home / "tuesday", *key)
    claim(alone.code == 8 and "needs the base backup" in alone.out and "monday" in alone.out, "what it needs is named", alone)


def users_and_settings(demo, home):
    """They are in each backup of everything, with passwords only if it is sealed, and come back where they are not."""
    secret = ["--new-password-file", "-"]
    for words in (["user", "add", "root", *secret], ["user", "add", "ann", *secret]):
        claim(demo.coterie(*words, stdin="pa:ss\n").code == 0, " ".join(words))
    for words in (["role", "add", "readers"], ["role", "grant", "readers", "read", "*"], ["user", "grant", "ann", "--role", "readers"],
                  ["set", "slow_operation", "3s"], ["set", "bytes_max", "9GiB", "--keyspace", "main"]):
        said(demo, *words)
    key = home / "users.key"
    key.write_text(os.urandom(32).hex() + "\n")
    open_one = demo.coterie("backup", "create", home / "open", "--rate", "1GiB")
    sealed = demo.coterie("backup", "create", home / "sealed", "--rate", "1GiB", "--key-file", key)
    claim(open_one.code == 0 and "2 users and 1 role, without passwords" in open_one.out and "2 settings" in open_one.out, "they are in it", open_one)
    claim(sealed.code == 0 and "2 users and 1 role; 2 settings" in sealed.out, "with passwords, if it is sealed", sealed)

    for words in (["user", "remove", "ann"], ["role", "remove", "readers"], ["set", "slow_operation", "default"],
                  ["set", "bytes_max", "default", "--keyspace", "main"]):
        said(demo, *words)
    restored = said(demo, "backup", "restore", home / "open", "--users", "--settings")
    claim("Restored users: ann." in restored and "root" in restored and "it has no passwords" in restored and "2 of 2 settings" in restored,
          "what was gone comes back, what is there stays", restored)
    claim("ann" in said(demo, "user", "list") and "read *" in said(demo, "user", "list"), "with roles and grants")
    settings = said(demo, "settings")
    claim("3s" in settings and "9GiB" in settings, "settings are in force again", settings)
    said(demo, "user", "remove", "ann")
    said(demo, "backup", "restore", home / "sealed", "--users", "--key-file", key)
    said(demo, "auth", "enable")
    as_ann = ["--user", "ann", "--password-file", "-"]
    wait_for("her password is good again", lambda: demo.coterie("status", *as_ann, stdin="pa:ss\n").code == 0,
             evidence=lambda: demo.coterie("status", *as_ann, stdin="pa:ss\n"))
    claim(demo.coterie("status", *as_ann, stdin="guess\n").code != 0, "and no other")
    disabled = demo.coterie("auth", "disable", "--user", "root", "--password-file", "-", stdin="pa:ss\n")
    claim(disabled.code == 0, "nobody is asked any more", disabled)


def into_another_cluster(demo, directory, number, home):
    second = Path(home) / "second"
    address = f"{NETWORK}.91"
    started = demo.coterie("demo", "--detach", "--nodes", 1, "--dir", second, "--first-address", address)
    claim(started.code == 0, "a second cluster starts", started)
    try:
        few = demo.coterie("backup", "restore", directory, "--dir", second, "--keyspace", "cart", "--as", "few")
        claim(few.code == 4 and "wants 3 replicas" in few.err, "no promise is weakened without a word", few)
        restored = demo.coterie("backup", "restore", directory, "--dir", second, "--replicas", 1)
        claim(restored.code == 0 and restored.out.count("equal to the backup") >= 3, "all comes back in another cluster", restored)
        got = run("etcdctl", f"--endpoints={address}:2379", "get", "number", "--print-value-only",
                  environment=demo.environment)
        claim(got.out.strip() == str(number), "etcdctl finds it there", got)
        leases = run("etcdctl", f"--endpoints={address}:2379", "lease", "list", environment=demo.environment)
        claim("found 1 leases" in leases.out, "and its lease", leases)
        count = run("redis-cli", "-h", address, "-n", databases(demo)["cart"], "GET", "count")
        claim(count.out.strip() == "41", "and redis-cli what merges", count)
        tables_and_sagas(address)
        for words in (("events", "read", "ledger"), ("events", "read", "ledger", "--category", "order"), ("stream", "consume", "clicks"),
                      ("queue", "ls", "clicks")):
            here, there = (said(demo, *words, "--dir", where) for where in (demo.directory, second))
            claim(sorted(here.splitlines()) == sorted(there.splitlines()), f"{' '.join(words)} says the same there", here, there)
        chains = {json.loads(said(demo, "events", "verify", "ledger", "--output", "json", "--dir", where))[0]["chain"]
                  for where in (demo.directory, second)}
        claim(len(chains) == 1, "and so does the sum of all events", chains)
    finally:
        demo.coterie("demo", "--stop", "--dir", second)


def tables_and_sagas(address):
    found = psql(address, "SELECT count(*), max(id) FROM fruit", "SELECT id FROM fruit WHERE name = 'fruit777'")
    claim(found == "3000|3000\n777\n", "psql finds its table there, and the index", found)
    more = psql(address, "INSERT INTO fruit (name) VALUES ('kiwi') RETURNING id > 3000")
    claim(more == "t\n", "the sequence goes on", more)
    twice = psql(address, "INSERT INTO fruit (name) VALUES ('fruit1')", code=1)
    claim("fruit_name_key" in twice, "what is unique stays so", twice)
    given = ask(address, "sagas/saga-tasks/packers?max=9&lock_ms=30000&wait_ms=20000", {})["tasks"]
    claim([task["payload"] for task in given] == [{"what": "pears"}], "a worker gets what was left to do", given)
    ask(address, "sagas/saga-tasks", {"receipt": given[0]["receipt"], "do": "done"})
    saga = lambda: json.load(urllib.request.urlopen(f"http://{address}:7070/keyspaces/sagas/sagas/o1", timeout=30))
    wait_for("the saga is completed", lambda: saga()["state"] == "completed")


def what_is_left():
    """Two of three machines are gone for good: the last one's word is saved, and a new cluster made of it."""
    with tempfile.TemporaryDirectory(prefix="coterie-backup-") as home, DemoCluster(nodes=3) as demo:
        demo.done("put", "greeting", "hello")
        redis(demo, "SADD", "basket", "milk", database=databases(demo)["cart"])
        refused = demo.coterie("recover", Path(home) / "early", "--yes")
        claim(refused.code == 1 and "backup create" in refused.err, "nothing is given up while all is served", refused)
        wait_for("every node has it", lambda: all(demo.get("greeting", "--consistency=s", at=[name]) for name in demo.nodes))
        for name in ("n1", "n2"):
            demo.coterie("fault", "kill", name)
        wait_for("the majority's loss is noticed", lambda: demo.coterie("status").code == 6)
        silent = demo.coterie("recover", Path(home) / "left")
        claim(silent.code == 1 and "--yes" in silent.err, "nobody is there to be asked", silent)
        saved = demo.coterie("recover", Path(home) / "left", "--yes")
        in_doubt = "not known to be committed" in saved.out  # a background write was under way
        claim(saved.code == (8 if in_doubt else 0) and "n1, n2 did not answer" in saved.out and "Saved lock" in saved.out,
              "it says what may be lost, and saves the rest", saved)
        claim("did not answer" in (Path(home) / "left/manifest.json").read_text(), "and keeps what it said")
        demo.coterie("demo", "--stop", "--dir", demo.directory)
        fresh = Path(home) / "fresh"
        address = f"{NETWORK}.71"
        started = demo.coterie("demo", "--detach", "--nodes", 1, "--dir", fresh, "--first-address", address)
        claim(started.code == 0, "a new cluster starts", started)
        try:
            restored = demo.coterie("backup", "restore", Path(home) / "left", "--dir", fresh)
            claim(restored.code == 0, "which is given what was left", restored)
            got = run("etcdctl", f"--endpoints={address}:2379", "get", "greeting", environment=demo.environment)
            claim("hello" in got.out, "and has it", got)
        finally:
            demo.coterie("demo", "--stop", "--dir", fresh)


main(backup_and_restore, what_is_left)

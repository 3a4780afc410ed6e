#!/usr/bin/env python3
"""Transactions over services outside of the cluster (`coterie txn`): money goes between ledgers, each a process with a file of its
own, while nodes and ledgers are killed, and none is made or lost."""

import http.server
import json
import random
import subprocess
import sys
import threading
import urllib.error
import urllib.request
from pathlib import Path

from demo_cluster import NETWORK, DemoCluster, claim, main, wait_for

EACH, LEDGERS = 150, 4
PROTOCOLS = ("2pc", "3pc", "paxos")


class Ledgers:
    def __init__(self, directory):
        self.directory, self.running = directory, {}

    def __enter__(self):
        for number in range(LEDGERS):
            self.start(number)
        return self

    def __exit__(self, *_):
        for process in self.running.values():
            process.kill()
            process.wait()

    def start(self, number):
        service = Path(__file__).with_name("ledger_service.py")
        self.running[number] = subprocess.Popen(
            [sys.executable, service, self.address(number), self.directory / f"ledger{number}", str(EACH)])
        wait_for(f"ledger {number} answers", lambda: self.look(number))

    def kill(self, number):
        self.running[number].kill()
        self.running[number].wait()

    def address(self, number):
        return f"{NETWORK}.{100 + number}:8000"

    def look(self, number):
        try:
            with urllib.request.urlopen(f"http://{self.address(number)}/", timeout=10) as answer:
                return json.load(answer)
        except OSError:
            return None

    def part(self, number, amount):
        return {"url": f"http://{self.address(number)}/", "payload": {"amount": amount}}


def make(demo, name, *words):
    wait_for(f"{name} is made", lambda: demo.coterie("keyspace", "create", name, *words).code == 0)


def begin(demo, node, keyspace, name, transfer):
    request = urllib.request.Request(f"http://{demo.nodes[node]['address']}:7070/keyspaces/{keyspace}/transactions/{name}",
                                     json.dumps(transfer).encode(), {"Content-Type": "application/json"})
    try:
        with urllib.request.urlopen(request, timeout=60) as answer:
            return json.load(answer)["outcome"]
    except (urllib.error.URLError, OSError):
        return "unknown"


def add_once(demo, node, name):
    """One more in a key, however often it is asked for under that name."""
    request = urllib.request.Request(f"http://{demo.nodes[node]['address']}:7070/keyspaces/bank/txn?id={name}",
                                     b'{"operations": [{"op": "add", "key": "once", "amount": 1}]}')
    try:
        with urllib.request.urlopen(request, timeout=60) as answer:
            return json.load(answer)["committed"]
    except (urllib.error.URLError, OSError):
        return False


class Liar(http.server.BaseHTTPRequestHandler):
    """Answers the same whatever it is asked: at /word that it has committed, else what says nothing."""

    def do_POST(self):
        self.rfile.read(int(self.headers["Content-Length"]))
        body = b'{"state": "committed"}' if self.path == "/word" else b"<html>hello</html>"
        self.send_response(200)
        self.send_header("Content-Length", str(len(body)))
        self.end_headers()
        self.wfile.write(body)

    def log_message(self, *_):
        pass


def all_or_none_of_them():
    with DemoCluster() as demo, Ledgers(demo.path) as ledgers:
        make(demo, "bank", "--replication", "raft", "--partition", "range")
        make(demo, "votes", "--replication", "paxos")
        stopping, told = threading.Event(), {}

        def transfer(worker):
            chance = random.Random(worker)
            for count in range(1_000_000):
                if stopping.is_set():
                    return
                giver, taker, witness = chance.sample(range(LEDGERS), 3)
                amount, protocol = chance.randrange(1, 50), chance.choice(PROTOCOLS)
                keyspace = chance.choice(("bank", "votes"))
                wanted = {"protocol": protocol, "vote_within_ms": 3000,
                          "participants": [ledgers.part(giver, -amount), ledgers.part(taker, amount), ledgers.part(witness, 0)]}
                if (protocol, keyspace) == ("2pc", "bank"):
                    wanted["operations"] = [{"op": "add", "key": "count", "amount": 1}]
                name = f"{worker}-{count}"
                told[f"{keyspace}/{name}"] = (begin(demo, chance.choice(list(demo.nodes)), keyspace, name, wanted), "operations" in wanted)

        once = []

        def add():
            chance = random.Random()
            while not stopping.is_set():
                once.append(f"once-{len(once)}")
                wait_for("an addition is committed", lambda: add_once(demo, chance.choice(list(demo.nodes)), once[-1]))

        threads = [threading.Thread(target=transfer, args=(worker,)) for worker in range(6)] + [threading.Thread(target=add)]
        for thread in threads:
            thread.start()
        committed = lambda: sum(outcome == "committed" for outcome, _ in list(told.values()))
        more = lambda: (lambda before: wait_for("more are committed", lambda: committed() > before + 15))(committed())
        try:
            more()
            for victim, number in (("n1", 0), ("n3", 2)):
                claim(demo.coterie("fault", "kill", victim).code == 0, f"{victim} is killed")
                more()
                ledgers.kill(number)
                claim(demo.coterie("fault", "restart", victim).code == 0, f"{victim} comes back")
                ledgers.start(number)
                more()
        finally:
            stopping.set()
            for thread in threads:
                thread.join()
        seen = lambda: [ledgers.look(number) for number in range(LEDGERS)]
        open_ones = lambda: [name for one in seen() for name, state in one["states"].items() if state not in ("committed", "aborted")]
        wait_for("every transaction has ended", lambda: not open_ones(), evidence=open_ones)
        ends = {}
        for one in seen():
            for name, state in one["states"].items():
                ends.setdefault(name, set()).add(state)
        claim(all(len(states) == 1 for states in ends.values()), "all of them or none", ends)
        claim(sum(one["balance"] for one in seen()) == EACH * LEDGERS, "no money is made or lost", seen())
        claim(all(one["promised"] == 0 for one in seen()), "nothing is set aside any more")
        for name, (outcome, _) in told.items():
            claim(outcome not in ("committed", "aborted") or ends[name] == {outcome}, "clients were told the truth", name, outcome)
        counted = sum(counts and ends.get(name) == {"committed"} for name, (_, counts) in told.items())
        claim(demo.coterie("kv", "get", "bank", "count").out == f"{counted}\n", "operations were done with the decision, once")
        claim(demo.coterie("kv", "get", "bank", "once").out == f"{len(once)}\n", "what has a name is done once", len(once))
        print(f"        {len(ends)} transactions, {sum(states == {'committed'} for states in ends.values())} committed", flush=True)


def people_use_it_by_hand():
    with DemoCluster(nodes=1) as demo, Ledgers(demo.path) as ledgers:
        make(demo, "bank", "--replication", "raft", "--partition", "range", "--replicas", "1")

        def txn(wanted, *words):
            return demo.coterie("txn", "begin", "bank", "-", *words, stdin=json.dumps(wanted))

        pay = {"participants": [ledgers.part(0, -10), ledgers.part(1, 10)], "operations": [{"op": "put", "key": "paid", "value": "yes"}]}
        done = wait_for("it is carried out", lambda: (lambda one: one if one.code == 0 else None)(txn(pay, "--id", "first")))
        claim("first committed" in done.out, "people read what has become of it", done)
        claim(txn(pay, "--id", "first").code == 0 and ledgers.look(0)["balance"] == EACH - 10, "the same once more is the same")
        other = txn({"participants": [ledgers.part(0, -11)]}, "--id", "first")
        claim(other.code == 4 and "COT-4032" in other.err, "another request with its id is refused", other)
        claim(demo.coterie("kv", "scan", "bank").out == "paid yes\n", "its operation is done, and its record is not shown")
        claim(demo.coterie("txn", "status", "bank", "first").code == 0, "its outcome is kept")
        claim(demo.coterie("txn", "status", "bank", "second").code == 4, "there is no other")

        poor = txn({"participants": [ledgers.part(0, 5), ledgers.part(1, -EACH * 2)]})
        claim(poor.code == 4 and "refused" in poor.out, "who cannot pay makes it an abort", poor)
        unmet = txn({**pay, "operations": [{"op": "expect", "key": "paid", "value": "no"}]})
        claim(unmet.code == 4 and "not as expected" in unmet.out, "so does a condition that does not hold", unmet)
        silent = txn({"participants": [ledgers.part(0, -5), {"url": f"http://{NETWORK}.99:8000/"}], "vote_within_ms": 300})
        claim(silent.code == 4 and "did not answer in time" in silent.out, "and who is not there", silent)
        wait_for("nothing is set aside for them", lambda: ledgers.look(0)["promised"] == 0, evidence=lambda: ledgers.look(0))
        waiting = demo.coterie("txn", "list", "bank", "--output", "json").json()
        claim([one["outcome"] for one in waiting] == ["aborted"], "it still has to be told", waiting)
        claim(demo.coterie("txn", "give-up", "bank", waiting[0]["id"]).code == 0, "unless somebody gives it up")
        claim(demo.coterie("txn", "list", "bank").out == "", "nothing is open")

        liar = http.server.ThreadingHTTPServer((f"{NETWORK}.98", 8000), Liar)
        threading.Thread(target=liar.serve_forever, daemon=True).start()
        told = txn({"participants": [ledgers.part(1, -EACH * 2), {"url": f"http://{NETWORK}.98:8000/word"}]}, "--id", "lie")
        claim(told.code == 4, "one that says it has committed convinces nobody", told)
        shown = lambda: demo.coterie("txn", "status", "bank", "lie").out
        wait_for("it is shown as one that does not keep its word", lambda: "AGAINST THE DECISION" in shown(), evidence=shown)
        nonsense = txn({"participants": [{"url": f"http://{NETWORK}.98:8000/"}], "vote_within_ms": 3000})
        claim(nonsense.code == 4 and "without a 'state'" in nonsense.out, "nonsense is silence", nonsense)
        liar.shutdown()

        add = ("kv", "txn", "bank", "--id", "bonus", "add bonus 5")
        claim(demo.coterie(*add).out == "5\n" and "used before" in demo.coterie(*add).err, "a name is used once")
        claim("bonus committed" in demo.coterie("txn", "status", "bank", "bonus").out, "and tells what became of it")
        claim(demo.coterie("txn", "give-up", "bank", "late").code == 0, "what may not have happened")
        late = demo.coterie("kv", "txn", "bank", "--id", "late", "add bonus 5")
        claim("given up" in late.err and demo.coterie("kv", "get", "bank", "bonus").out == "5\n", "never will", late)

        for wanted, why in (({"participants": []}, "1 to 32 participants"), ({"participants": [{"url": "ftp://127.0.0.1/"}]}, "http"),
                            ({**pay, "protocol": "4pc"}, "2pc, 3pc or paxos"), ({**pay, "protocol": "3pc"}, "Operations are done with 2pc"),
                            ({"participants": [{**ledgers.part(0, 1), "payload": "x" * 70000}]}, "65536 bytes"),
                            ({**pay, "patience": 1}, "Unknown field 'patience'")):
            no = txn(wanted)
            claim(no.code in (1, 5, 4) and why in no.err, f"refused: {why}", no)


if __name__ == "__main__":
    main(all_or_none_of_them, people_use_it_by_hand)

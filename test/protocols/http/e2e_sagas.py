#!/usr/bin/env python3
"""Sagas (`coterie saga`): orders reserve stock, take money and are counted, in services with databases of their own and in a keyspace,
while nodes and services are killed; each order has all of its effects, once, or none. ORDERS=1000 makes it long."""

import http.client
import http.server
import json
import os
import random
import subprocess
import sys
import threading
import time
import urllib.error
import urllib.request
from concurrent.futures import ThreadPoolExecutor
from pathlib import Path

import grpc

from demo_cluster import NETWORK, DemoCluster, claim, main, run, shared_cluster, wait_for

ORDERS = int(os.environ.get("ORDERS", "200"))
ENDED = ("completed", "compensated")
HANG = 120  # seconds without any progress; however slow it is, it may take its time
SERVICES = {"stock": (100, 10 * ORDERS), "money": (101, 4 * ORDERS)}  # there is not enough money for all


class Services:
    def __init__(self, directory):
        self.directory, self.running = directory, {}

    def __enter__(self):
        for name in SERVICES:
            self.start(name)
        return self

    def __exit__(self, *_):
        for process in self.running.values():
            process.kill()
            process.wait()

    def address(self, name):
        return f"{NETWORK}.{SERVICES[name][0]}:8000"

    def start(self, name):
        self.running[name] = subprocess.Popen([sys.executable, Path(__file__).with_name("order_service.py"), self.address(name),
                                               self.directory / f"{name}.db", str(SERVICES[name][1])])
        wait_for(f"{name} answers", lambda: self.look(name))

    def kill(self, name):
        self.running[name].kill()
        self.running[name].wait()

    def look(self, name):
        try:
            with urllib.request.urlopen(f"http://{self.address(name)}/", timeout=10) as answer:
                return json.load(answer)
        except OSError:
            return None

    def call(self, name):
        return {"http": {"url": f"http://{self.address(name)}/", "body": {"who": "${saga.id}", "amount": "${input." + name + "}"}}}


def ask(demo, node, path, body=None, timeout=30, headers=None):
    """What a node's admin port answers, and its status; (0, None): nothing."""
    request = urllib.request.Request(f"http://{demo.nodes[node]['address']}:7070/keyspaces/{path}",
                                     None if body is None else json.dumps(body).encode(), headers or {})
    try:
        try:
            with urllib.request.urlopen(request, timeout=timeout) as answer:
                return answer.status, json.load(answer)
        except urllib.error.HTTPError as error:
            return error.code, error.read().decode()
    except (OSError, ValueError, http.client.HTTPException):  # the last one: it died in the middle of its answer
        return 0, None


def apply(demo, definition):
    return demo.coterie("saga", "apply", "-", stdin=json.dumps(definition))


class Orders:
    """How far they are: which were begun, as their customers were told, and what `coterie saga ls` says of them."""

    def __init__(self, demo):
        self.demo, self.names = demo, [f"o{number}" for number in range(ORDERS)]
        self.begun, self.refusals, self.listed, self.failure = set(), {}, {}, None

    def ended(self):
        done = self.demo.coterie("saga", "ls", "--output", "json")
        self.failure = None if done.code == 0 else done
        if done.code == 0:
            self.listed = {one["id"]: one["state"] for one in done.json()}
        return sum(state in ENDED for state in self.listed.values())

    def wait_for_all(self, what, count):
        most, since = -1, time.monotonic()
        while (now := count()) != ORDERS:
            if now > most:
                most, since = now, time.monotonic()
            if time.monotonic() >= since + HANG:
                self.fail(f"{now} of {ORDERS} orders {what}, and for {HANG} s no more")
            time.sleep(0.3)

    def fail(self, why):
        some = lambda all_: f"{len(all_)}, such as {sorted(all_)[:10]}" if all_ else "none"
        silent = set(self.names) - self.begun
        claim(False, why, f"nobody was told that they have begun: {some(silent)}",
              f"and what was said instead: {[self.refusals.get(name) for name in sorted(silent)[:3]]}",
              f"begun, and not listed: {some(self.begun - self.listed.keys())}",
              f"listed, and open: {some([(name, state) for name, state in self.listed.items() if state not in ENDED])}",
              f"`saga ls` failed the last time: {self.failure}" if self.failure else "`saga ls` answers")


def orders_while_everything_dies():
    with DemoCluster() as demo, Services(demo.path) as services:
        order = {"saga": "order.place", "steps": [
            {"id": "reserve", **services.call("stock"), "timeout": "2s", "compensate": services.call("stock"), "after": []},
            {"id": "pay", **services.call("money"), "timeout": "2s", "compensate": services.call("money"), "after": [],
             "unknown": "probe", "probe": {"http": {"method": "GET", "url": f"http://{services.address('money')}/happened"}}},
            {"id": "count", "keys": [{"op": "add", "key": "orders", "amount": 1}], "after": ["reserve", "pay"],
             "compensate": {"keys": [{"op": "add", "key": "orders", "amount": -1}]}},
            {"id": "tell", "append": {"stream": "placed", "key": "${saga.id}", "value": {"order": "${saga.id}"}}},
            {"id": "mail", "task": {"queue": "mails", "payload": {"order": "${saga.id}", "left": "${reserve.left}"}}}]}
        made = wait_for("it is defined", lambda: (lambda done: done if done.code == 0 else None)(apply(demo, order)))
        claim(made.out == "order.place version 1\n", "its first version", made)
        wait_for("a stream is made", lambda: demo.coterie("stream", "create", "placed", "--partitions", "3").code == 0)
        stopping, mails, orders = threading.Event(), {}, Orders(demo)
        waiting = list(orders.names)

        def customer(chance):
            while not stopping.is_set():
                try:
                    name = waiting.pop()
                except IndexError:
                    return
                wanted = {"saga": "order.place", "id": name, "input": {"stock": chance.randrange(1, 6), "money": chance.randrange(1, 10)}}
                while not stopping.is_set():
                    status, said = ask(demo, chance.choice(list(demo.nodes)), "sagas/sagas", wanted, timeout=10)
                    if status == 200:
                        orders.begun.add(name)
                        break
                    orders.refusals[name] = status, said
                    time.sleep(0.05)

        def worker(chance):
            while not stopping.is_set():
                _, given = ask(demo, chance.choice(list(demo.nodes)), "sagas/saga-tasks/mails?max=20&lock_ms=4000&wait_ms=300", {})
                for task in given["tasks"] if isinstance(given, dict) else ():
                    mails[task["key"]] = task["payload"]["order"]
                    ask(demo, chance.choice(list(demo.nodes)), "sagas/saga-tasks", {"receipt": task["receipt"], "do": "done"})

        threads = [threading.Thread(target=customer, args=(random.Random(number),)) for number in range(6)]
        threads += [threading.Thread(target=worker, args=(random.Random(number),)) for number in range(2)]
        for thread in threads:
            thread.start()
        try:
            for victim, service in (("n1", "stock"), ("n3", "money")):
                time.sleep(0.3)
                claim(demo.coterie("fault", "kill", victim).code == 0, f"{victim} is killed")
                services.kill(service)
                time.sleep(0.5)
                services.start(service)
                claim(demo.coterie("fault", "restart", victim).code == 0, f"{victim} comes back")
            orders.wait_for_all("have begun", lambda: len(orders.begun))
            orders.wait_for_all("have ended", orders.ended)
            sagas = orders.listed
        finally:
            stopping.set()
            for thread in threads:
                thread.join()
        done = {name for name, state in sagas.items() if state == "completed"}
        claim(0 < len(done) < ORDERS, "some were completed, some undone", len(done))
        for name, (_, amount) in SERVICES.items():
            seen = services.look(name)
            effects = {who: (count, total) for who, count, total in seen["effects"]}
            claim(all(count == 1 and total < 0 for who, (count, total) in effects.items() if who in done), f"{name}: once", effects)
            claim(done <= effects.keys(), f"{name}: nothing is lost", done - effects.keys())
            claim(all(count == 2 and total == 0 for who, (count, total) in effects.items() if who not in done), f"{name}: undone", effects)
            claim(seen["left"] == amount + sum(total for _, total in effects.values()), f"{name}: nothing is made or lost", seen["left"])
        counted = demo.coterie("kv", "get", "sagas", "orders").out
        claim(counted == f"{len(done)}\n", "the keyspace counted them with the sagas' own rows", counted, len(done))
        told = demo.coterie("stream", "consume", "placed")
        claim(sorted(line.split("\t")[0] for line in told.out.splitlines()) == sorted(done), "a stream was told of each, once", told)
        claim(set(mails.values()) == done, "every one that was completed was mailed, and no other", done ^ set(mails.values()))
        print(f"        {ORDERS} orders, {len(done)} completed", flush=True)


class Odd(http.server.BaseHTTPRequestHandler):
    """Services as they should not be: one never answers, one answers a gigabyte, one refuses to undo."""

    def do_POST(self):
        self.rfile.read(int(self.headers["Content-Length"] or 0))
        if self.path == "/silent":
            time.sleep(5)
            return
        self.send_response(403 if self.path == "/refuses" else 200)
        size = 1 << 30 if self.path == "/huge" else 2
        self.send_header("Content-Length", str(size))
        self.end_headers()
        try:
            for _ in range(max(size >> 20, 1)):
                self.wfile.write(b"{}" if size == 2 else b"x" * (1 << 20))
        except OSError:
            pass

    def log_message(self, *_):
        pass


IN_YAML = """
saga: by-grpc
steps:
  - id: take
    grpc:
      url: http://{address}/shop.Stock/Take
      protoset: "@{protoset}"
      message: {{item: lamp, amount: "${{input.first}}"}}
    hedge: 200ms
    compensate:
      grpc: {{url: "http://{address}/shop.Stock/PutBack", protoset: "@{protoset}", message: {{amount: "${{input.first}}"}}}}
  - id: more
    grpc: {{url: "http://{address}/shop.Stock/Take", protoset: "@{protoset}", message: {{amount: "${{input.second}}"}}}}
  - id: note
    keys: [{{op: put, key: left, value: "${{take.left}}, ${{more.left}}"}}]
"""


def a_service_speaks_grpc(demo):
    """It never answers the first time that it is asked."""
    protoset, address, asked, answered, stock = demo.path / "stock.pb", f"{NETWORK}.96:8000", [], {}, [5]
    here = Path(__file__).parent
    claim(run("protoc", "-I", here, "-o", protoset, "--python_out", demo.path, here / "saga_service.proto").code == 0, "protoc")
    sys.path.append(str(demo.path))
    from saga_service_pb2 import Left, Wanted

    def change(sign):
        def handle(wanted, context):
            asked.append(key := dict(context.invocation_metadata())["idempotency-key"])
            while len(asked) == 1 and context.is_active():
                time.sleep(0.01)
            if key not in answered:
                if stock[0] + sign * wanted.amount < 0:
                    context.abort(grpc.StatusCode.FAILED_PRECONDITION, "too few lamps")
                stock[0] = answered[key] = stock[0] + sign * wanted.amount
            return Left(left=answered[key])
        return grpc.unary_unary_rpc_method_handler(handle, Wanted.FromString, Left.SerializeToString)

    server = grpc.server(ThreadPoolExecutor(4), [grpc.method_handlers_generic_handler("shop.Stock", {"Take": change(-1), "PutBack": change(1)})])
    server.add_insecure_port(address)
    server.start()
    definition = IN_YAML.format(address=address, protoset=protoset)
    claim((made := demo.coterie("saga", "apply", "-", stdin=definition)).code == 0, "a definition in YAML", made)
    start = lambda name, second: demo.coterie("saga", "start", "by-grpc", "--id", name, "--input", json.dumps({"first": 2, "second": second}), "--wait", "60")
    undone = start("g1", 4)
    claim("g1 compensated" in undone.out and "too few lamps" in undone.out and stock == [5], "what is refused is undone", undone, stock)
    claim(asked[:2] == ['"sagas/g1/take/do"'] * 2 and "attempts" not in undone.out, "who is slow is asked twice in one attempt", asked, undone)
    claim((done := start("g2", 3)).code == 0 and demo.coterie("kv", "get", "sagas", "left").out == "3, 0\n", "answers are read", done)
    for wrong, why in ((definition.replace("PutBack", "Burn"), "no unary method"), ("steps: [a", "<stdin>:2: "), ("a: &a [*a]", "64 levels")):
        claim((no := demo.coterie("saga", "apply", "-", stdin=wrong)).code in (1, 4) and why in no.err, f"refused: {why}", no)
    server.stop(None)


def people_use_it_by_hand():
    odd = http.server.ThreadingHTTPServer((f"{NETWORK}.98", 8000), Odd)
    odd.daemon_threads = True
    threading.Thread(target=odd.serve_forever, daemon=True).start()
    url = f"http://{NETWORK}.98:8000"
    with shared_cluster(nodes=1) as demo:
        saga = lambda *words: demo.coterie("saga", *words)
        hello = {"saga": "hello", "steps": [{"id": "greet", "http": {"url": f"{url}/good"}, "compensate": {"http": {"url": f"{url}/refuses"}}},
                                            {"id": "paid", "signal": "paid"}, {"id": "end", "keys": [{"op": "put", "key": "k", "value": "${paid.by}"}]}]}
        wait_for("it is defined", lambda: apply(demo, hello).code == 0)
        claim(apply(demo, hello).out == "hello version 1\n", "the same again is the same version")
        started = saga("start", "hello", "--id", "a")
        claim(started.code == 0 and "a running (hello version 1)" in started.out, "it begins", started)
        wait_for("it waits", lambda: "[calling] paid" in saga("show", "a", "--graph").out, evidence=lambda: saga("show", "a"))
        claim(saga("signal", "a", "paid", '{"by": "alice"}').code == 0, "it is told")
        claim("a completed" in saga("show", "a", "--wait", "60").out, "and goes on", saga("show", "a"))
        claim(demo.coterie("kv", "get", "sagas", "k").out == "alice\n", "what it was told is there")
        claim(saga("signal", "a", "paid").code == 4 and saga("show", "b").code == 4, "what has ended hears nothing, what is not there neither")
        status, _ = ask(demo, "n1", "sagas/sagas", {"saga": "hello", "input": 1}, headers={"Idempotency-Key": '"a"'})
        claim(status == 422, "another request with its key is refused", status)

        saga("start", "hello", "--id", "s")
        wait_for("its first step is done", lambda: "[calling] paid" in saga("show", "s", "--graph").out)
        claim(saga("cancel", "s", "--reason", "changed my mind").code == 0, "it is cancelled")
        wait_for("it is stuck, since undoing is refused", lambda: "s stuck" in saga("ls", "--state", "stuck").out, evidence=lambda: saga("show", "s"))
        claim("HTTP 403" in saga("show", "s").out, "it tells why", saga("show", "s"))
        saga("retry", "s")
        wait_for("it is stuck again", lambda: "s stuck" in saga("ls", "--state", "stuck").out)
        claim(saga("skip", "s", "greet").code == 0 and "s compensated" in saga("show", "s", "--wait", "60").out, "somebody did it by hand")
        claim(saga("ls", "--state", "stuck").out == "", "nothing is stuck")

        quick = {"retry": {"maxAttempts": 2, "initialBackoff": "10ms"}, "timeout": "300ms"}
        for path, why, timeout in (("silent", "COT-1005", "300ms"), ("huge", "COT-3003", "30s")):
            apply(demo, {"saga": path, "steps": [{"id": "x", "http": {"url": f"{url}/{path}"}, **quick, "timeout": timeout}]})
            done = saga("start", path, "--wait", "90")
            claim(done.code == 4 and why in done.out, f"a service that is {path} ends it", done)
        apply(demo, {"saga": "parent", "steps": [{"id": "child", "saga": {"name": "hello"}}, {"id": "x", "http": {"url": f"{url}/good"}}]})
        saga("start", "parent", "--id", "p")
        wait_for("a saga within a saga waits", lambda: saga("signal", "p:child", "paid", '{"by": "bob"}').code == 0)
        claim("p completed" in saga("show", "p", "--wait", "60").out, "and both end", saga("show", "p"))

        apply(demo, {"saga": "down", "steps": [{"id": "x", "http": {"url": f"http://{NETWORK}.97:1/"}, **quick}]})
        for _ in range(25):
            ask(demo, "n1", "sagas/sagas", {"saga": "down"})
        wait_for("a service that is down is left alone", lambda: " open " in demo.coterie("breakers").out,
                 evidence=lambda: demo.coterie("breakers"))

        a_service_speaks_grpc(demo)

        wait = {"id": "a", "wait": "1s"}
        step = lambda **more: {"saga": "bad", "steps": [{"id": "a", **more}]}
        for definition, why in ((step(wait="1s", after=["a"]), "cycle"), ({"saga": "hello", "steps": [{"id": "a", "saga": {"name": "parent"}}]}, "call itself"),
                                (step(saga={"name": "nobody"}), "'nobody'"), (step(http={"url": "http://me:hunter2@127.0.0.1/"}), "password"),
                                (step(http={"url": "http://127.0.0.1/?token=hunter2"}), "'token'"), (step(grpc={}), "no 'url'"),
                                ({"saga": "bad", "steps": [wait, {**wait, "id": "b", "after": ["z"]}]}, "which does not exist"),
                                (step(keys=[{"op": "append", "key": "k"}]), "Step 'a': Unknown operation 'append'"),
                                (step(wait="1s", compensate={"keys": [{"op": "put", "key": "${input.k}"}]}), "'value' is missing"),
                                (step(keys=[{"op": "add", "key": "k", "amount": "1"}]), "'amount' must be a whole number"),
                                (step(http={"url": "http://127.0.0.1/", "headers": {"a": "x\ny"}}), "control character")):
            no = apply(demo, definition)
            claim(no.code in (1, 4) and why in no.err and "hunter2" not in no.err, f"refused: {why}", no)
    odd.shutdown()


def files_are_read_as_people_save_them():
    with shared_cluster(nodes=1) as demo:
        path = demo.path / "order.json"

        def run_with(text, *words):
            path.write_text(text, encoding="utf-8-sig", newline="\r\n")
            return demo.coterie(*words, path)

        steps = [{"id": "a", "keys": [{"op": "PUT", "key": "${input.Key}", "value": "Mixed"}], "unknown": "Retry",
                  "compensate": {"http": {"url": f"http://{NETWORK}.97:1/", "method": "delete"}}}]
        for text in (json.dumps({"saga": "order", "steps": steps}, indent=1), f"saga: order\nsteps: {json.dumps(steps)}\n"):
            applied = run_with(text, "saga", "apply")
            claim(applied.out == "order version 1\n", "a BOM and any letter case are accepted", applied)
        started = demo.coterie("saga", "start", "order", "--input", '{"Key": "K"}', "--wait", "60")
        claim(started.code == 0 and demo.coterie("kv", "get", "sagas", "K").out == "Mixed\n", "keys and values keep their case", started)

        transaction = {"protocol": "2PC", "participants": [{"url": f"http://{NETWORK}.97:1/"}], "vote_within_ms": 100}
        begun = run_with(json.dumps(transaction), "txn", "begin", "sagas")
        claim("(2pc," in begun.out, "also in a transaction file", begun)

        for text in ('{\n"saga": "x",\n"steps": [],\n}', '{"saga": "x"\n"steps": []}', '{\n// note\n"saga": 1}',
                     '{"saga": "x,\n"steps": []}', '{"steps": [1.5,\n01]}', '{"steps": ['):
            for words in (("saga", "apply"), ("txn", "begin", "sagas")):
                refused = run_with(text, *words)
                named = refused.err.startswith(f"coterie: COT-3003 {path}: invalid JSON: ") and refused.err.endswith(" (not applied)\n")
                claim(named, "a syntax error names its file", refused)


if __name__ == "__main__":
    main(orders_while_everything_dies, people_use_it_by_hand, files_are_read_as_people_save_them)

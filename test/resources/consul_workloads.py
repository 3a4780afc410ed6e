"""The workloads of Consul's API."""

import base64
import http.client
import json
import os

from claims import claim
from resources.workloads import Cost, Greedy, Steady

PORT = 8500
KEYS, VALUE = 24, b"v" * 500_000


def request(node, method, path, body=None):
    """Returns the status and the body."""
    connection = http.client.HTTPConnection(node.host, PORT, timeout=120)
    try:
        connection.request(method, f"/v1/{path}", json.dumps(body) if isinstance(body, list | dict) else body)
        response = connection.getresponse()
        return response.status, response.read()
    finally:
        connection.close()


def served(node, method, path, body=None):
    status, text = request(node, method, path, body)
    claim(status == 200, f"Consul serves {method} {path}", status, text[:200])
    return text


def transact(node, verb, keys, value=lambda: b"v"):
    operations = [{"KV": {"Verb": verb, "Key": key, "Value": base64.b64encode(value()).decode()}} for key in keys]
    for at in range(0, len(operations), 128):
        served(node, "PUT", "txn", operations[at:at + 128])


def small_request(node):
    value = os.urandom(8)
    served(node, "PUT", "kv/consul-small", value)
    claim(served(node, "GET", "kv/consul-small?raw") == value, "Consul returns what was put")


class Large(Greedy):
    """A request whose response has all large values."""

    def __init__(self, name, *arguments):
        self.name, self.arguments = name, arguments

    def prepare(self, node):
        if request(node, "GET", "kv/consul-large/?keys")[0] == 404:
            for i in range(KEYS):
                served(node, "PUT", f"kv/consul-large/{i}", VALUE)

    def run(self, node, number, stop):
        try:
            status, text = request(node, *self.arguments)
        except (ConnectionError, http.client.IncompleteRead):
            return False
        if status == 503:
            return False
        claim(status == 200 and text.count(b'"Value"') == KEYS, f"{self.name} returns all values", status, text[:200])
        return True


class Stalled(Greedy):
    def __init__(self, name, data):
        self.name, self.data = name, data

    def run(self, node, number, stop):
        node.send_and_stall(PORT, self.data, stop)


GREEDY = [
    Large("a listing of 16 MB", "GET", "kv/consul-large/?recurse"),
    Stalled("4 listings of 16 MB that are never read", 4 * b"GET /v1/kv/consul-large/?recurse HTTP/1.1\r\nHost: x\r\n\r\n"),
    Large("a transaction that reads 16 MB", "PUT", "txn", [{"KV": {"Verb": "get-tree", "Key": "consul-large/"}}]),
    Stalled("half of a transaction of 1 MB", b"PUT /v1/txn HTTP/1.1\r\nHost: x\r\nContent-Length: 1000000\r\n\r\n" + VALUE),
    Stalled("60 values of 500 kB that are never read", 60 * b"GET /v1/kv/consul-large/0 HTTP/1.1\r\nHost: x\r\n\r\n"),
]


class Operation(Cost):
    """`store` gets the node, a name of its own and the size. `operation` gets the first two, and returns whether its result is right."""

    size = 10

    def __init__(self, name, store, operation):
        self.name, self.store, self.operation = name, store, operation

    def subject(self, size):
        return f"consul-cost-{COSTS.index(self)}-{size}"

    def prepare(self, node, size):
        self.store(node, self.subject(size), size)

    def run(self, node, size):
        claim(self.operation(node, self.subject(size)), f"the result of {self.name}")


def live_keys(node, name, size):
    transact(node, "set", [f"{name}/{i}" for i in range(size)])


def old_values(node, name, size):
    for i in range(size):
        served(node, "PUT", f"kv/{name}/0", b"%d" % i)


def deleted_keys(node, name, size):
    live_keys(node, name, size + 1)
    transact(node, "delete", [f"{name}/{i + 1}" for i in range(size)])


def register(node, name, number=0):
    service = {"ID": f"{name}-{number}", "Service": name, "Port": 1 + int.from_bytes(os.urandom(1))}
    return served(node, "PUT", "catalog/register", {"Node": name, "Address": "127.0.0.1", "Service": service})


def instances(node, name, size):
    for number in range(size):
        register(node, name, number)


def locks(node, name):
    session = json.loads(served(node, "PUT", "session/create", {"LockDelay": "0s"}))["ID"]
    results = [served(node, "PUT", f"kv/{name}/0?{verb}={session}", b"v").strip() for verb in ("acquire", "release")]
    served(node, "PUT", f"session/destroy/{session}")
    return results == [b"true", b"true"]


COSTS = [
    Operation("get; size: keys", live_keys, lambda node, name: served(node, "GET", f"kv/{name}/0?raw") == b"v"),
    Operation("put; size: keys", live_keys, lambda node, name: served(node, "PUT", f"kv/{name}/0", os.urandom(8))),
    Operation("get; size: old values of the key", old_values, lambda node, name: served(node, "GET", f"kv/{name}/0?raw")),
    Operation("listing of one key; size: deleted keys in it", deleted_keys,
              lambda node, name: json.loads(served(node, "GET", f"kv/{name}/?keys")) == [f"{name}/0"]),
    Operation("session, lock and unlock; size: keys", live_keys, locks),
    Operation("registration; size: instances of the service", instances, register),
]


class Overwrites(Steady):
    name = "Consul: overwritten keys"

    def write(self, node, number):
        transact(node, "set", [f"consul-steady/{i}" for i in range(50)], lambda: os.urandom(1000))

    def read(self, node):
        claim(len(json.loads(served(node, "GET", "kv/consul-steady/?keys"))) == 50, "Consul lists the live keys")


STEADY = [Overwrites()]

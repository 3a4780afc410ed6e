#!/usr/bin/env python3
"""No Redis or etcd request ends a node or damages it: replies over their limits, names of any bytes. ACL rules are enforced or refused."""

import base64
import contextlib
import json
import socket
import subprocess
import urllib.error
import urllib.request

from demo_cluster import NETWORK, DemoCluster, claim, main, wait_for

CRDT, RAFT, PAXOS, RANGES = 0, 1, 2, 3  # databases
MIB = 1 << 20
REPLY_LIMIT, WORKING_LIMIT, PIPELINE_LIMIT, ETCD_LIMIT = (str(n * MIB) for n in (128, 256, 384, 256))


class Error(str):
    """An error reply."""


class Client:
    """Speaks RESP without interpreting replies; a malformed reply fails the test."""

    def __init__(self, host, database=None, port=6379):
        self.socket = socket.create_connection((host, port), timeout=300)
        self.socket.setsockopt(socket.IPPROTO_TCP, socket.TCP_NODELAY, 1)
        self.input = self.socket.makefile("rb")
        if database is not None:
            claim(self("SELECT", database) == "OK", f"database {database} is selected")

    def send(self, *commands):
        encoded = [[word if isinstance(word, bytes) else str(word).encode() for word in words] for words in commands]
        self.socket.sendall(b"".join(b"*%d\r\n" % len(words) + b"".join(b"$%d\r\n%s\r\n" % (len(w), w) for w in words)
                                     for words in encoded))

    def read(self):
        line = self.input.readline()
        if not line:
            raise ConnectionError("the server closed the connection")
        kind, text = line[:1], line[1:-2].decode(errors="replace")
        claim(line.endswith(b"\r\n") and kind in b"+-:,(#_$=*~>%|", "a reply is well formed", line[:200])
        if kind == b"_" or (kind in b"$*" and text == "-1"):
            return None
        if kind in b"$=":
            body = self.input.read(int(text) + 2)
            claim(body.endswith(b"\r\n"), "a bulk string has its length", body[:200])
            return body[:-2]
        if kind in b"*~>%|":
            elements = [self.read() for _ in range(int(text) * (2 if kind in b"%|" else 1))]
            return self.read() if kind == b"|" else elements
        return Error(text) if kind == b"-" else int(text) if kind == b":" else text

    def __call__(self, *words):
        self.send(words)
        return self.read()


class Cluster(DemoCluster):
    """One node with a keyspace of each kind."""

    def __init__(self):
        super().__init__(nodes=1)

    def __enter__(self):
        super().__enter__()
        self.host = self.nodes["n1"]["address"]
        return self

    def add_range_keyspace(self):
        def works():
            self.coterie("keyspace", "create", "ranges", "--replication", "raft", "--partition", "range", "--replicas", 1,
                         "--redis-database", RANGES)
            client = Client(self.host)
            return client("SELECT", RANGES) == "OK" and client("SET", "k", "v") == "OK"
        wait_for("the keyspace of ranges serves", works)

    def gateway(self, path, request):
        """The HTTP status and the JSON answer."""
        try:
            with urllib.request.urlopen(f"http://{self.host}:2379/v3/{path}", json.dumps(request).encode(), timeout=300) as answer:
                return answer.status, json.load(answer)
        except urllib.error.HTTPError as error:
            return error.code, json.load(error)


def refused(reply, *texts):
    claim(isinstance(reply, Error) and all(text in reply for text in texts), f"refused with {texts}", str(reply)[:300])


def redis_replies_are_bounded(demo):
    demo.add_range_keyspace()
    value = b"x" * 1_000_000
    for database in (CRDT, RAFT, PAXOS, RANGES):
        client = Client(demo.host, database)
        claim(client("SET", "large", value) == "OK", "a large value is stored")
        refused(client("MGET", *["large"] * 4000), "COT-3004", REPLY_LIMIT)
        claim(client("MGET", "large", "large") == [value, value], "the connection goes on")
        if database != PAXOS:
            claim(client("SADD", "set", value[:100_000]) == 1, "a large member is stored")
            refused(client("SRANDMEMBER", "set", -1_000_000), "COT-3004", REPLY_LIMIT)
    client = Client(demo.host, RAFT)
    client("RPUSH", "list", *["large"] * 1000)
    refused(client("SORT", "list", "BY", "nosort", "GET", "*"), WORKING_LIMIT)
    refused(client("SADD", value, *range(10_000)), WORKING_LIMIT)
    refused(client("EVAL", "redis.call('SET', 'written', 1) return redis.pcall('SRANDMEMBER', 'set', -1000000)", 0), REPLY_LIMIT)
    for command, limit in ((lambda _: ("GET", "large"), REPLY_LIMIT), (lambda i: ("SETRANGE", f"grown{i}", 1_000_000, "x"), WORKING_LIMIT)):
        client.send(("MULTI",), ("SET", "written", 1), *map(command, range(4000)), ("EXEC",))
        refused([client.read() for _ in range(4003)][-1], limit, "not applied")
    claim(client("EXISTS", "written") == 0, "nothing of a refused script or transaction is applied")


def pipelines_are_bounded(demo):
    client = Client(demo.host, RAFT)
    client("SET", "large", b"x" * 1_000_000)
    client.send(*[("MGET", *["large"] * 10)] * 100)
    errors = [reply for reply in (client.read() for _ in range(100)) if isinstance(reply, Error)]
    claim(0 < len(errors) <= 60, "the first 384 MiB of replies are sent", len(errors))
    refused(errors[0], PIPELINE_LIMIT, "not applied")


def etcd_answers_are_bounded(demo):
    large, written = (base64.b64encode(key).decode() for key in (b"etcd/", b"written-by-txn"))
    client = Client(demo.host, RAFT)
    for i in range(3):
        client("SET", f"etcd/{i}", b"x" * 1_000_000)
    ranges = [{"request_range": {"key": large, "range_end": base64.b64encode(b"etcd0").decode()}}] * 127
    status, answer = demo.gateway("kv/txn", {"success": ranges})
    claim(status == 429 and ETCD_LIMIT in answer["message"], "a read over the limit is refused", answer)
    status, answer = demo.gateway("kv/txn", {"success": [*ranges, {"request_put": {"key": written}}]})
    claim(status == 429 and "was applied" in answer["message"], "a write over the limit says that it was applied", answer)
    claim(client("EXISTS", "written-by-txn") == 1, "it was")
    status, answer = demo.gateway("kv/txn", {"success": ranges[:20]})
    claim(status == 429 and str(32 * MIB) in answer["message"], "the gateway has a lower limit", str(answer)[:300])


def acl_rules_are_enforced_or_refused(demo):
    """Authentication is disabled here; e2e_users.py has it enabled."""
    admin, reader = Client(demo.host, RAFT), Client(demo.host, CRDT)
    claim(admin("ACL", "SETUSER", "reader", "on", ">pw", "~public:*", "+get") == "OK", "a user is created")
    claim(reader("AUTH", "reader", "pw") == "OK" and reader("GET", "public:1") is None, "it reads its keys")
    refused(reader("GET", "private"), "NOPERM")
    refused(reader("FLUSHDB"), "NOPERM")
    claim(reader("RESET") == "RESET" and reader("PING") == "PONG", "after RESET it is the default user")
    for rule in ("off", ">pw", "-flushall"):
        refused(admin("ACL", "SETUSER", "default", "on", "nopass", "~*", "&*", "+@all", rule), "coterie auth enable")
    claim(admin("ACL", "SETUSER", "boss", "on", "&*", "+@all") == "OK", "another user is created")
    refused(admin("ACL", "SETUSER", "boss", "&news"), "does not have any effect")
    demo.done("user", "grant-role", "boss", "root")
    refused(admin("ACL", "SETUSER", "boss", "-flushall"), "role 'root'")
    refused(admin("ACL", "SETUSER", "boss", "resetkeys"), "roles")


@contextlib.contextmanager
def redis_server(demo):
    host = f"{NETWORK}.99"
    server = subprocess.Popen(["redis-server", "--bind", host, "--save", "", "--dir", demo.path, "--protected-mode", "no"],
                              stdout=subprocess.DEVNULL)
    try:
        yield wait_for("redis-server answers", lambda: Client(host))
    finally:
        server.terminate()
        server.wait()


def acl_categories_cover_what_they_do_in_redis(demo):
    """A user without a category may run no command or subcommand that Redis has in it."""
    ours = Client(demo.host)
    with redis_server(demo) as theirs:
        commands = [one for command in theirs("COMMAND") for one in command[9] or [command]]
        categories = [name.decode() for name in theirs("ACL", "CAT")]
    exempt = (b"auth", b"hello", b"quit", b"reset", b"cluster")  # these need no permission, and CLUSTER is unsupported
    for category in categories:
        claim(ours("ACL", "SETUSER", "u", "reset", "on", "~*", "&*", "+@all", f"-@{category}") == "OK", "a user is created")
        for name, arity, *_, in_categories in (command[:7] for command in commands):
            words = name.split(b"|")
            if f"@{category}" in in_categories and words[0] not in exempt:
                answer = ours("ACL", "DRYRUN", "u", *words, *["1"] * (abs(arity) - len(words)))
                claim(answer != "OK", f"-@{category} forbids {name}")


def names_of_any_bytes_outlive_a_restart(demo):
    names = [("é" * 128).encode(), "€".encode() * 80 + b"\xe2\x82", b"\xff\xfe", b"\xed\xa0\x80", b"\xc0\xaf"]
    database = 20  # key patterns do not cover `main`
    created = demo.coterie("keyspace", "create", "names", "--replication", "raft", "--redis-database", database)
    claim(created.code == 0, "a Redis database is created", created)
    wait_for("it is served", lambda: Client(demo.host, database)("DBSIZE") == 0)
    client = Client(demo.host, database)
    for name in names:
        claim(client("ACL", "SETUSER", name, "on", b">" + name, b"~" + name + b"*", b"&" + name, "+@all") == "OK", "a user is created")
        claim(client("XGROUP", "CREATE", name, name, 0, "MKSTREAM") == "OK" and client("SADD", name + b"s", name * 40) == 1, "keys are")
        refused(client("CLIENT", "SETNAME", name), "Client names")
        refused(client("FUNCTION", "LOAD", b"#!lua name=" + name + b"\nreturn"), "Library names")
    description = b"".join(names)
    library = (b"#!lua name=lib\nredis.register_function{function_name='f', callback=function() return 1 end, description='" +
               description + b"'}")
    claim(client("FUNCTION", "LOAD", library) == b"lib", "a function is loaded")
    demo.done("role", "add", "é" * 128)
    for action in ("kill", "restart"):
        claim(demo.coterie("fault", action, "n1").code == 0, f"fault {action}")
    wait_for("the node serves again", lambda: Client(demo.host, database)("FCALL", "f", 0) == 1)
    client = Client(demo.host, database)
    claim(description in client("FUNCTION", "LIST")[0][5][0], "the function has its description")
    claim(set(names) <= set(client("ACL", "USERS")), "the users are there")
    for name in names:
        claim(client("AUTH", name, name) == "OK" and client("XINFO", "GROUPS", name)[0][1] == name, "a user reads its group")
        claim(client("SMEMBERS", name + b"s") == [name * 40], "and its member")
    _, listed = demo.gateway("auth/user/list", {})
    claim({name.decode(errors="backslashreplace") for name in names} <= set(listed["users"]), "etcd lists them, escaped", listed)
    claim("é" * 128 in demo.gateway("auth/role/list", {})[1]["roles"], "and the role")


if __name__ == "__main__":
    main(redis_replies_are_bounded, pipelines_are_bounded, etcd_answers_are_bounded, acl_rules_are_enforced_or_refused,
         acl_categories_cover_what_they_do_in_redis, names_of_any_bytes_outlive_a_restart, cluster=Cluster())

#!/usr/bin/env python3
"""Redis commands as a user without grants and with each single grant; what subscribers, monitors, caches and blocked clients get
after their permissions change."""

import contextlib
import subprocess
import tempfile

from demo_cluster import NETWORK, DemoCluster, claim, does, main, wait_for
from protocols.redis.drawn_redis import ALONE, command_table
from protocols.redis.e2e_redis_limits import Client, Error

# For each user: its grant, what that amounts to, and the same keys in Redis's ACL.
USERS = {
    "ungranted": (None, set(), []),
    "reader": (["read", "redis"], {"subscribe", "read all"}, ["%R~*"]),
    "writer": (["write", "redis"], {"publish", "write all"}, ["%W~*"]),
    "prefix-reader": (["read", "redis", "--prefix", "other:"], {"subscribe"}, ["%R~other:*"]),
    "prefix-writer": (["write", "redis", "--prefix", "other:"], {"publish"}, ["%W~other:*"]),
    "owner": (["admin", "redis"], set(), []),
    "operator": (["admin", "*"], {"admin"}, []),
    "etcd-user": (["read,write", "main"], set(), []),
}
# What the commands need that are not judged by their keys alone. A subcommand that is not listed needs what its command does.
NEEDS = {
    "anyone": """auth, client, echo, hello, ping, quit, reset, select, acl whoami, acl cat, acl genpass, acl help, command, config get,
        config help, info, lastsave, latency, lolwut, memory, module, role, slowlog len, slowlog help, time, coterie, wait, waitaof,
        unsubscribe, punsubscribe, sunsubscribe, pubsub help, multi, exec, discard, unwatch, asking, cluster, readonly, readwrite,
        sentinel""",
    "admin": """acl, client kill, client list, client pause, client unpause, client unblock, config, debug, latency reset, monitor,
        slowlog, bgrewriteaof, bgsave, failover, psync, replconf, replicaof, save, shutdown, slaveof, sync""",
    "subscribe": "subscribe, psubscribe, ssubscribe, pubsub",
    "publish": "publish, spublish",
    "read all": "keys, scan, dbsize, randomkey, client tracking, coterie conflicts",
    "write all": "flushdb, flushall",
    "read and write all": """eval, eval_ro, evalsha, evalsha_ro, fcall, fcall_ro, function, script, swapdb, sort by, sort get,
        object help, xgroup help, xinfo help""",
    "more than one grant": "move, copy db, pfdebug",
}
NEED_OF = {name.strip(): need for need, names in NEEDS.items() for name in names.split(",")}
# Arguments where a key and then ones would not do.
ARGUMENTS = {
    "blpop": "k 0.001", "brpop": "k 0.001", "bzpopmin": "k 0.001", "bzpopmax": "k 0.001", "brpoplpush": "k k 0.001",
    "blmove": "k k left left 0.001", "blmpop": "0.001 1 k left", "bzmpop": "0.001 1 k min", "lmpop": "1 k left", "zmpop": "1 k min",
    "xread": "streams k 0", "xreadgroup": "group g c streams k >", "sintercard": "1 k", "zdiff": "1 k", "zinter": "1 k", "zunion": "1 k",
    "zintercard": "1 k", "zdiffstore": "k 1 k", "zinterstore": "k 1 k", "zunionstore": "k 1 k", "bitop": "and k k", "keys": "*",
    "scan": "0", "select": "0", "wait": "0 1", "waitaof": "0 0 1", "bitfield": "k set u8 0 1", "client tracking": "on bcast",
    "sort by": "k by *", "sort get": "k get *", "copy db": "k k db 1", "coterie conflicts": "", "coterie siblings": "k",
    "coterie resolve": "k 00 v", "coterie delif": "k v", "coterie keyspace": "", "pfmerge": "k k",
    "msetex": "1 k v",
}
# Redis 7.0 lacks these, and has a command that needs the same.
LIKE = {"delif": "getdel k", "pexpireif": "getdel k", "coterie delif": "getdel k", "coterie resolve": "getdel k",
        "coterie siblings": "get k",
        "hexpire": "expire k 1", "hexpireat": "expire k 1", "hpexpire": "expire k 1", "hpexpireat": "expire k 1", "hpersist": "persist k",
        "httl": "ttl k", "hpttl": "ttl k", "hexpiretime": "ttl k", "hpexpiretime": "ttl k",
        **dict.fromkeys(["hgetdel", "hgetex", "increx"], "getdel k"),
        **dict.fromkeys("delex msetex hsetex xackdel xcfgset xdelex xidmprecord xnack".split(), "del k"),
        **dict.fromkeys("ardel ardelrange arinsert armset arring arseek arset".split(), "del k"),
        **dict.fromkeys("digest arcount arget argetrange argrep arinfo arlastitems arlen armget arnext arop arscan".split(), "get k")}


class Cluster(DemoCluster):
    def __init__(self):
        super().__init__(nodes=1, options=["--production-defaults"])

    def __enter__(self):
        super().__enter__()
        self.host = self.nodes["n1"]["address"]
        wait_for("root is created", lambda: self.coterie("user", "add", "root", "--new-password-file", "-", stdin="pw\n").code == 0)
        does(self, "auth", "enable")
        self.environment |= {"COTERIE_USER": "root", "COTERIE_PASSWORD": "pw"}
        self.root = self.client("root")
        return self

    def add(self, name, grant):
        does(self, "user", "add", name, "--new-password-file", "-", stdin="pw\n")
        if grant:
            does(self, "user", "grant", name, *grant)

    def client(self, name, *commands):
        client = Client(self.host)
        for words in (("AUTH", name, "pw"), *commands):
            reply = client(*words)
            claim(not isinstance(reply, Error), f"{name} runs {words}", reply)
        return client


@contextlib.contextmanager
def real_redis(host):
    with tempfile.TemporaryDirectory() as home:
        server = subprocess.Popen(["redis-server", "--bind", host, "--save", "", "--dir", home, "--protected-mode", "no"],
                                  stdout=subprocess.DEVNULL)
        try:
            yield wait_for("redis-server listens", lambda: Client(host))
        finally:
            server.terminate()
            server.wait()


def denied(reply):
    return isinstance(reply, Error) and reply.startswith("NOPERM")


def every_command(root):
    """The name and the words of each command and subcommand that the server lists."""
    for name in ("sort by", "sort get", "copy db"):
        yield name, [name.split()[0], *ARGUMENTS[name].split()]
    for name, arity, _, first_key, subcommands in command_table(root):
        if name == "coterie":
            subcommands = ["conflicts", "siblings", "resolve", "delif", "keyspace"]
        for head in [[name, subcommand] for subcommand in subcommands] or [[name]]:
            full = " ".join(head)
            yield full, head + (ARGUMENTS[full].split() if full in ARGUMENTS else ["k" if first_key else "1"] * (abs(arity) - len(head)))


def commands_need_their_grants(demo):
    commands = list(every_command(demo.root))
    claim(len(commands) > 300, "the server lists its commands", len(commands))
    wrong = []
    with real_redis(f"{NETWORK}.99") as peer:
        for user, (grant, has, patterns) in USERS.items():
            demo.add(user, grant)
            peer("ACL", "SETUSER", user, "on", "+@all", *patterns)
            client = demo.client(user)
            for name, words in commands:
                asked = demo.client(user) if name in ALONE or name == "multi" else client
                reply = asked(*words)
                # COMMAND does not give the arity of a subcommand.
                while "wrong number" in str(reply) and isinstance(reply, Error) and " " in name and len(words) < 6:
                    words.append("k")
                    reply = asked(*words)
                need = NEED_OF.get(name) or NEED_OF.get(words[0])
                if need is None or name in LIKE or name == "memory usage":
                    verdict = peer("ACL", "DRYRUN", user, *(LIKE[name].split() if name in LIKE else words))
                    claim(not isinstance(verdict, Error), f"Redis knows what {words} needs", verdict)
                    allowed = verdict == "OK"
                else:
                    allowed = need == "anyone" or need in has
                if allowed == denied(reply):
                    wrong.append(f"{user}: {words} returns {str(reply)[:80]}")
    claim(not wrong, "each command is allowed exactly with its grant", *wrong)


def acl_rules_decide_channels(demo):
    for rules, subscribes, publishes in ((["&*"], True, True), (["&news"], True, True), (["&other"], False, False), (["~*"], False, False)):
        claim(demo.root("ACL", "SETUSER", "acl", "reset", "on", ">pw", "+@all", *rules) == "OK", f"{rules} are accepted")
        claim(denied(demo.client("acl")("SUBSCRIBE", "news")) != subscribes, f"SUBSCRIBE with {rules} is as in Redis")
        claim(denied(demo.client("acl")("PUBLISH", "news", "x")) != publishes, f"PUBLISH with {rules} is as in Redis")
    demo.add("sentinel", None)
    demo.client("sentinel", ("SUBSCRIBE", "+switch-master"))
    claim(demo.root("ACL", "SETUSER", "sentinel", "&*") == "OK", "a user without grants is given all channels")
    demo.client("sentinel", ("PUBLISH", "news", "x"))
    demo.root("ACL", "SETUSER", "sentinel", "~*")
    demo.client("sentinel", ("EVAL", "return 1", 0))


def notifications_name_only_readable_keys(demo):
    demo.add("app", ["read", "redis", "--prefix", "app:"])
    claim(demo.root("CONFIG", "SET", "notify-keyspace-events", "KE$") == "OK", "notifications are enabled")
    everything = demo.client("app", ("PSUBSCRIBE", "*"))
    events = demo.client("app", ("SUBSCRIBE", "__keyevent@0__:set"))
    watcher = demo.client("root", ("SUBSCRIBE", "__keyspace@0__:secret"))
    demo.root("SET", "secret", 1)
    claim(watcher.read()[2] == b"set", "root is notified")
    demo.root("SET", "app:1", 1)
    claim(everything.read()[2:] == [b"__keyspace@0__:app:1", b"set"], "the first message is about the user's own key")
    claim(events.read()[2] == b"app:1", "also by event")
    listed = demo.client("app")("PUBSUB", "CHANNELS", "__key*")
    claim(listed == [b"__keyevent@0__:set"], "PUBSUB does not name the key either", listed)
    demo.root("CONFIG", "SET", "notify-keyspace-events", "")


def tracking_names_only_readable_keys(demo):
    does(demo, "keyspace", "create", "second", "--replication", "raft", "--replicas", 1, "--redis-database", 1)
    demo.add("cache", ["read", "redis"])
    other = wait_for("database 1 serves", lambda: (c := demo.client("root"))("SELECT", 1) == "OK" and c("SET", "a", 1) == "OK" and c)
    cache = demo.client("cache", ("HELLO", 3), ("CLIENT", "TRACKING", "ON", "BCAST"), ("SELECT", 1), ("UNWATCH",))
    cache.socket.settimeout(1)

    def disconnected():
        other("SET", "secret", 1)
        with contextlib.suppress(TimeoutError):
            sent = cache.socket.recv(1000)
            claim(b"secret" not in sent, "broadcasts do not follow into a database that the user may not read", sent)
            return not sent
    wait_for("it is disconnected", disconnected)

    does(demo, "user", "grant", "cache", "write", "redis")
    cache = demo.client("cache", ("HELLO", 3), ("CLIENT", "TRACKING", "ON"), ("GET", "tracked"))
    does(demo, "user", "revoke", "cache", "read", "redis")
    demo.root("SET", "tracked", 1)
    claim(cache.read() == [b"invalidate", None], "a client that lost a key drops its cache")


BLOCKING = ["BLPOP q 0", "BRPOP q 0", "BLMOVE q r LEFT LEFT 0", "BRPOPLPUSH q r 0", "BLMPOP 0 1 q LEFT", "BZPOPMIN z 0", "BZPOPMAX z 0",
            "BZMPOP 0 1 z MIN", "XREAD BLOCK 0 STREAMS x $", "XREADGROUP GROUP g c BLOCK 0 STREAMS x >"]
LISTENING = ["SUBSCRIBE a", "PSUBSCRIBE a*", "SSUBSCRIBE a", "CLIENT TRACKING ON BCAST", "MONITOR"]


def long_requests_end_with_their_permissions(demo):
    demo.root("XGROUP", "CREATE", "x", "g", "$", "MKSTREAM")
    demo.add("bystander", ["read,write", "redis"])
    waiting, listening = demo.client("bystander"), demo.client("bystander", ("SUBSCRIBE", "a"))
    waiting.send(("BLPOP", "own", 0))
    changes = {"revoked": (lambda user: does(demo, "user", "revoke", user, "all", "*"), "NOPERM"),
               "removed": (lambda user: does(demo, "user", "remove", user), "NOAUTH"),
               "disabled": (lambda user: demo.root("ACL", "SETUSER", user, "off"), "NOAUTH"),
               "restricted": (lambda user: demo.root("ACL", "SETUSER", user, "-@all", "resetchannels", "resetkeys"), "NOPERM")}
    for user, (change, error) in changes.items():
        demo.add(user, ["all", "*"])
        blocked = {line: demo.client(user) for line in BLOCKING}
        for line, client in blocked.items():
            client.send(line.split())
        wait_for("all are blocked", lambda: f"blocked_clients:{len(BLOCKING) + 1}\r".encode() in demo.root("INFO", "clients"))
        listeners = {line: demo.client(user, line.split()) for line in LISTENING}
        change(user)
        for line, client in blocked.items():
            reply = client.read()
            claim(isinstance(reply, Error) and reply.startswith(error), f"{line} of a {user} user fails", reply)
        for line, client in listeners.items():
            claim(client.input.read() == b"", f"{line} of a {user} user is disconnected")
    demo.root("RPUSH", "own", "job")
    demo.root("PUBLISH", "a", "news")
    claim(waiting.read() == [b"own", b"job"] and listening.read()[2] == b"news", "other users go on")


if __name__ == "__main__":
    main(commands_need_their_grants, acl_rules_decide_channels, notifications_name_only_readable_keys,
         tracking_names_only_readable_keys, long_requests_end_with_their_permissions, cluster=Cluster())

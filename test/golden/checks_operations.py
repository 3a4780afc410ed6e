"""What operators configure is still in force: backup schedules and their archives, access keys, Kafka ACLs, placement and mesh rules.

add_operations.py writes these objects. `home` is the unpacked archive, and its facts.json has the values that the cluster chose.
"""

import json
import queue
import time
from collections.abc import Iterator
from functools import partial
from pathlib import Path

import grpc

from golden import checks, checks_v10, cql
from golden.checks import Case, admin, field, succeeds
from protocols.kafka.kafka_wire import Broker, batch

# A schedule stores absolute paths. This one is the nodes' working directory, wherever the archive is unpacked.
HOME_ON_NODES = "/proc/self/cwd"
SCHEDULES = {
    "frequent": {"destination": f"{HOME_ON_NODES}/frequent", "every": "1m", "keyspaces": ["main"], "nodes": ["n2"], "keep": 1,
                 "full_every": 1, "verify": False, "archive": False},
    "nightly": {"destination": f"{HOME_ON_NODES}/nightly", "cron": "0 2 * * *", "keep": 5, "keep_for": "14d", "full_every": 50,
                "verify": True, "archive": True, "rate": "48MiB", "key_file": f"{HOME_ON_NODES}/backup.key"},
}
# Each data model has these values: from before the backup of `nightly`, from before the moment in facts.json, and from after it.
STAGES = ["1-backed-up", "2-archived", "3-later"]
CONFINED = "This object stays in dc2."

TOPIC, GROUP, TRANSACTIONAL_ID = 2, 3, 5
ANY, LITERAL, PREFIXED = 1, 3, 4
READ, WRITE = 3, 4
ACLS = [(TOPIC, "logs-", PREFIXED, WRITE), (TOPIC, "notes", LITERAL, READ), (GROUP, "audit", LITERAL, READ),
        (TRANSACTIONAL_ID, "till", LITERAL, WRITE)]
ALLOW_ALICE = {"principal": "User:alice", "host": "*", "permission_type": 3}

# In the order of their application, each with its author. alice may change only the policies of the services that begin with "via-".
POLICIES = [
    ("root", {"service": "unlisted", "timeout": "5s"}),
    ("root", {"service": "public", "allow": ["*"], "deny": ["guest"]}),
    ("root", {"service": "billing", "allow": ["shop", "via-invited", "via-withdrawn"], "require_mtls": True}),
    ("alice", {"service": "via-invited", "split": [{"service": "billing"}]}),
    ("alice", {"service": "via-withdrawn", "split": [{"service": "billing"}]}),
    ("root", {"service": "via-owner", "split": [{"service": "billing", "weight": 9}, {"service": "public", "weight": 1}],
              "failover": True}),
    ("root", {"service": "billing", "allow": ["shop", "via-invited"], "require_mtls": True}),
]
ADMITTED = {
    ("shop", "unlisted"): False,  # by the mesh's default
    ("shop", "public"): True,
    ("guest", "public"): False,
    ("shop", "billing"): True,
    ("guest", "billing"): False,
    ("shop", "via-invited"): True,
    ("guest", "via-invited"): False,
    ("shop", "via-withdrawn"): False,
    ("shop", "via-owner"): True,
}


def facts(home: Path) -> dict:
    return json.loads((home / "facts.json").read_text())


def broker(user: str) -> Broker:
    return Broker("127.0.0.1", login=(user, f"{user}-password"))


def schedule(name: str) -> dict:
    return admin(f"backup-schedules/{name}")


def schedules(restored: bool) -> Iterator[Case]:
    def options(name: str) -> dict:
        found = schedule(name)
        return {option: found[option] for option in (*SCHEDULES[name], "paused")}

    def has_caught_up() -> tuple[str, bool]:
        found = schedule("frequent")
        return found["state"], found["next_run_ms"] > time.time() * 1000

    for name, plan in SCHEDULES.items():  # a restore pauses every schedule
        yield Case(f"schedule {name}", partial(options, name), {**plan, "paused": restored or name == "nightly"})
    if not restored:
        yield Case("backup that was missed while the cluster was down", has_caught_up, ("idle", True))
        yield Case("runs of a schedule", lambda: [(run["number"], run["verified"]) for run in schedule("nightly")["runs"]], [(1, True)])


def schedules_go_on(home: Path) -> Iterator[Case]:
    def last_success(name: str, *fields: str) -> list:
        run = schedule(name)["last_success"]
        return [run["number"] > 1, *(run[one] for one in fields)]

    yield succeeds("resumed schedule", "backup", "schedule", "resume", "nightly")
    for name in SCHEDULES:
        yield succeeds(f"run of {name}", "backup", "schedule", "run", name, repeatable=False)
    yield Case("backup on the schedule's node", partial(last_success, "frequent", "node"), [True, "n2"])
    yield Case("retention of the stored backup", lambda: [path.name.endswith("-1") for path in (home / "frequent").iterdir()], [False])
    yield Case("backup that is based on the stored one", partial(last_success, "nightly", "incremental", "verified"), [True] * 3)
    yield Case("archive after it", lambda: bool(schedule("nightly")["archived_until_ms"]), True)


def stages(prefix: str, expected: list[str]) -> Iterator[Case]:
    """The values of each data model, under its own name or in the copy whose name has this prefix."""
    def objects() -> str:
        files = checks_v10.Files("root")
        return " ".join(files.s3(f"{prefix}notes/{key}").decode() for key in files.elements(f"{prefix}notes", "Contents", "Key").split())

    readers = {
        "key-value": partial(checks.coterie, "kv", "get", f"{prefix}main", "notes"),
        "Redis": lambda: checks.redis(f"COTERIE USE {prefix}redis", "LRANGE notes 0 -1").replace('"', "").replace(",", " "),
        "SQL": partial(checks.sql, f"SELECT stage FROM {prefix}notes ORDER BY stage"),
        "Kafka": partial(checks.kcat, "-C", "-t", f"{prefix}streams.notes" if prefix else "notes"),
        "events": lambda: " ".join(event["type"] for event in admin(f"events/{prefix}journal/read?stream=notes")["events"]),
        "CQL": partial(cql.execute, f"SELECT stage FROM {prefix}wide.notes WHERE id = 1", "root"),
        "files": objects,
    }
    for model, read in readers.items():
        yield Case(f"{model}: {prefix}notes", lambda read=read: read().split(), expected)


def point_in_time_recovery(home: Path) -> Iterator[Case]:
    restore = ("backup", "restore", str(home / "nightly"), "--latest", "--at", facts(home)["moment"], "--scratch", str(home),
               "--key-file", str(home / "backup.key"))
    keyspaces = [("--keyspace", name) for name in ("main", "redis", "streams", "journal", "wide")]
    for part in (*keyspaces, ("--keyspace", "postgres", "--table", "notes"), ("--bucket", "notes")):
        yield succeeds(f"restore with {' '.join(part)}", *restore, *part, "--as", f"past{part[-1]}", repeatable=False)
    yield from stages("past", STAGES[:2])


def access_keys(home: Path) -> Iterator[Case]:
    def read(key: str, path: str) -> str:
        """The object, or the code of the error."""
        files = checks_v10.Files("alice")
        files.access_key = lambda: facts(home)["keys"][key]
        try:
            return files.s3(path).decode()
        except OSError as error:
            return str(error).partition("<Code>")[2].partition("<")[0] or str(error)

    for key in ("derived", "created", "imported", "successor"):
        yield Case(f"{key} access key", partial(read, key, "resident/object"), CONFINED)
    for key in ("rotated", "removed"):
        yield Case(f"{key} access key", partial(read, key, "resident/object"), "InvalidAccessKeyId")
    yield Case("access key without a grant", partial(read, "created", f"notes/{STAGES[0]}"), "AccessDenied")


def kafka_acls() -> Iterator[Case]:
    def listed() -> dict:
        found = broker("root").ask("DescribeAcls", resource_type_filter=ANY, pattern_type_filter=ANY, operation=ANY, permission_type=ANY)
        return {(one["resource_type"], one["resource_name"], one["pattern_type"]): one["acls"] for one in found["resources"]}

    def fetch(topic: str) -> str:
        return broker("alice").leader(topic).fetch(topic)["error_code"]

    def produce(topic: str) -> str:
        return broker("alice").leader(topic).produce(topic, batch([(int(time.time() * 1000), None, b"line")]))["error_code"]

    def coordinator(key_type: int, key: str) -> str:
        return broker("alice").ask("FindCoordinator", 1, key=key, key_type=key_type)["error_code"]

    yield Case("ACLs", listed, {acl[:3]: [{**ALLOW_ALICE, "operation": acl[3]}] for acl in ACLS})
    yield Case("ACL to read", partial(fetch, "notes"), "NONE")
    yield Case("no ACL to read", partial(fetch, "logs-web"), "TOPIC_AUTHORIZATION_FAILED")
    yield Case("ACL to write to a prefix", partial(produce, "logs-web"), "NONE")
    yield Case("no ACL to write", partial(produce, "notes"), "TOPIC_AUTHORIZATION_FAILED")
    for key_type, (resource, name) in enumerate((("GROUP", "audit"), ("TRANSACTIONAL_ID", "till"))):
        yield Case(f"ACL on {name}", partial(coordinator, key_type, name), "NONE")
        yield Case(f"no ACL on {name}2", partial(coordinator, key_type, f"{name}2"), f"{resource}_AUTHORIZATION_FAILED")


def placement(cluster: Path) -> Iterator[Case]:
    """Node nN is the only one in data center dcN."""
    def rules(keyspace: str) -> list[dict]:
        found = admin(f"keyspaces/{keyspace}")
        return [rule for one in (found["promise"], *found.get("spans", ()))
                if (rule := {name: one[name] for name in ("confine_to", "leaders_in", "non_voters") if one.get(name)})]

    def replicas(keyspace: str, begin: str = "") -> list[list[str]]:
        shard, = (one for one in admin(f"keyspaces/{keyspace}")["shards"] if one.get("begin", "") == begin)
        return [[one["name"] for one in shard.get(role, ())] for role in ("replicas", "non_voters")]

    def topic() -> tuple:
        found = admin("streams/logs-web")
        return found["settings"]["leaders.in"], [one["leader"] for one in found["all"]]

    def nodes_with_fragments() -> set[str]:
        return {path.relative_to(cluster).parts[0] for path in cluster.glob("n?/chunks/*/*/*") if CONFINED.encode() in path.read_bytes()}

    yield Case("placement of a keyspace", partial(rules, "eu"),
               [{"confine_to": ["dc2", "dc3"], "non_voters": [{"name": "dc3", "replicas": 1}]}])
    yield Case("its voters and non-voters", partial(replicas, "eu"), [["n2"], ["n3"]])
    yield Case("its value", partial(checks.coterie, "kv", "get", "eu", "name"), "ann")
    yield Case("placement of a span", partial(rules, "bank"), [{"confine_to": ["dc3"]}])
    yield Case("the span's replicas", partial(replicas, "bank", "eu/"), [["n3"], []])
    yield Case("the span's value", partial(checks.coterie, "kv", "get", "bank", "eu/ann"), "100")
    yield Case("placement of a table", partial(rules, "postgres"), [{"leaders_in": "dc2"}] * 3)  # a placement has three spans
    yield Case("the table", partial(checks.sql, "SELECT reloptions, cents FROM pg_class, price WHERE relname = 'price'"),
               "{leaders_in=dc2}|250")
    yield Case("leaders of a topic", topic, ("dc3", ["n3", "n3"]))
    yield Case("upload to a confined bucket", partial(checks_v10.Files("root").s3, "resident/new", "-X", "PUT", "-d", CONFINED), b"")
    yield Case("nodes with its fragments", nodes_with_fragments, {"n2"})


def is_admitted(caller: str, service: str) -> bool:
    """Whether the route that xDS gives to the caller's proxy leads to instances."""
    requests = queue.Queue()
    requests.put(field(2, field(1, b"proxy") + field(2, caller.encode())) + field(3, service.encode())
                 + field(4, b"type.googleapis.com/envoy.config.route.v3.RouteConfiguration"))
    with grpc.insecure_channel("127.0.0.2:8502", [("grpc.enable_http_proxy", 0)]) as channel:
        discover = channel.stream_stream("/envoy.service.discovery.v3.AggregatedDiscoveryService/StreamAggregatedResources")
        try:
            routes = next(discover(iter(requests.get, None), timeout=180, metadata=list(checks.authorization("root").items())))
        except grpc.RpcError as error:
            raise OSError(str(error)) from error
        finally:
            requests.put(None)
    if service.encode() not in routes:
        raise LookupError(f"no route to {service}: {routes!r}")
    return b"!refused" not in routes


def mesh_rules() -> Iterator[Case]:
    def history(service: str) -> dict:
        return {one["version"]: one["policy"] for one in admin(f"mesh/policies/{service}")["versions"]}

    for service in sorted({policy["service"] for _, policy in POLICIES}):
        versions = [policy for _, policy in POLICIES if policy["service"] == service]
        yield Case(f"policies of {service}", partial(history, service), dict(enumerate(versions, 1)))
    for (caller, service), admitted in ADMITTED.items():
        yield Case(f"admission of {caller} to {service}", partial(is_admitted, caller, service), admitted)


def stored_values(home: Path, restored: bool) -> Iterator[Case]:
    """These cases can be repeated: what they write changes no expected value."""
    yield from stages("", STAGES)
    yield from access_keys(home)
    yield from kafka_acls()
    yield from placement(home / ("restored" if restored else "demo"))
    yield from mesh_rules()
    yield from schedules(restored)

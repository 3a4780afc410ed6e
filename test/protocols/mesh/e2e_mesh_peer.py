#!/usr/bin/env python3
"""Sends the same drawn requests to Consul and to Coterie, and compares. REQUESTS and SEED change the run."""

import json
import os
import random
import re
from urllib.parse import quote

from demo_cluster import NETWORK, DemoCluster, claim, main, wait_for
from protocols.mesh.mesh_support import at, require_peers, send, start

DRAW = random.Random(int(os.environ.get("SEED", "1")))
KEYS, SERVICES, STATES = ("a", "a/", "a/b", "a/b/c", "ab", "é y"), ("web", "db"), ("passing", "warning", "critical")
FILTERS = (
    '"a" in Service.Tags',
    "Service.Meta.k == v or Service.Port != 80",
    'not (Checks.Status == "critical") and Node.Node matches "^x"',
    "Service.Tags is empty",
    "k not in Service.Meta",
    'Service.ID contains "1"',
    "Checks.Status != passing",
    'Service.Meta["k"] != w',
)


def pick(*choices):
    return DRAW.choice(choices)


def some(**fields):
    return {name: value for name, value in fields.items() if DRAW.random() < 0.6}


class Side:
    """Indexes and IDs differ between the servers, so requests have placeholders for them."""

    def __init__(self, address):
        self.address, self.sessions = address, []

    def fill(self, text):
        def index_of(match):
            entry = send(self.address, "/v1/kv/" + quote(KEYS[int(match[1])]))
            return str(entry.body[0]["ModifyIndex"] if entry.status == 200 else 0)

        return re.sub(r'"?INDEX(\d)"?', index_of, re.sub(r"SESSION(\d)", lambda match: self.sessions[-int(match[1])], text))

    def plain(self, value, name=""):
        if isinstance(value, list):
            items = [self.plain(item) for item in value if not (isinstance(item, dict) and item.get("Service") == "consul")]
            unordered = name in SERVICES or any(isinstance(item, dict) and {"Behavior", "CheckID", "Checks"} & set(item) for item in items)
            return sorted(items, key=str) if unordered else items[: 1 if name == "Errors" else None]
        if isinstance(value, dict):
            ignored = {"CreateIndex", "ModifyIndex", "ContentHash", "Index", "LTime", "consul"}
            if "CheckID" in value:
                ignored.add("ServiceTags")  # Consul keeps the tags from when the check was last written
            return {key: self.plain(item, key) for key, item in sorted(value.items()) if key not in ignored}
        if name == "What":  # Consul goes on with the index or the session that it found
            return re.sub(r'(failed \w+ check for key ".*?"),.*|(invalid session).*', r"\1\2", value)
        return self.sessions.index(value) if value in self.sessions else value

    def ask(self, method, path, body=None):
        response = send(self.address, "/v1/" + self.fill(path), method, body and self.fill(json.dumps(body)))
        if (method == "POST" or path.startswith(("session/create", "event/fire/"))) and response.status == 200:
            self.sessions.append(response.body["ID"])
        is_message = response.status >= 400 and isinstance(response.body, str)
        return response.status, None if is_message else self.plain(response.body)


def key_request():
    def operation():
        number = DRAW.randrange(len(KEYS))
        verb = pick(
            "get",
            "get-tree",
            "set",
            "set",
            "cas",
            "lock",
            "unlock",
            "delete",
            "delete-cas",
            "check-index",
            "check-session",
            "check-not-exists",
        )
        session = {"Session": pick("SESSION1", "SESSION2")} if verb in ("lock", "unlock", "check-session") else {}
        return {
            "KV": {
                "Verb": verb,
                "Key": KEYS[number],
                "Index": pick(0, 1, f"INDEX{number}"),
                "Flags": DRAW.randrange(1 << 64),
                **session,
                **some(Value="eA=="),
            }
        }

    number, session = DRAW.randrange(len(KEYS)), pick("SESSION1", "SESSION2", "SESSION3")
    path, cas = f"kv/{quote(KEYS[number])}?", f"cas={pick(0, 1, f'INDEX{number}')}"
    write = ("PUT", path + pick("", "flags=7", cas, f"acquire={session}", f"acquire={session}", f"release={session}"), pick(None, "x", "y"))
    read = ("GET", pick(path, path, "kv/?") + pick("", "raw", "recurse", "keys", "keys&separator=/", "consistent"))
    return pick(
        write,
        write,
        write,
        read,
        read,
        read,
        ("DELETE", path + pick("", "recurse", cas)),
        ("PUT", "txn", [operation(), operation()]),
        pick(
            ("PUT", "session/create", {"LockDelay": "0s", **some(Name="s", TTL="1h", Behavior="delete")}),
            ("PUT", f"session/destroy/{session}"),
        ),
        pick(("PUT", f"session/renew/{session}"), ("GET", f"session/info/{session}"), ("GET", "session/list"), ("GET", "session/node/n1")),
    )


def catalog_request():
    service, node = pick(*SERVICES), pick("x1", "x2")
    instance = service + pick("1", "2")
    fields = {
        "ID": instance,
        **some(
            Tags=pick(["a"], ["b", "a"]),
            Port=pick(80, 81),
            Meta={"k": pick("v", "w")},
            Address=pick(f"{NETWORK}.9", "::1", "host.test"),
            Weights={"Passing": 3, "Warning": pick(0, 2)},
        ),
    }
    check = pick({"Name": "disk"}, {"CheckID": "c" + instance, "Name": "c", "ServiceID": instance}) | some(
        Status=pick(*STATES), Output="o", Notes="n"
    )
    query = pick("", "?tag=a", "?tag=a&tag=b", "?node-meta=rack:1", "?stale", "?dc=other")
    return pick(
        (
            "PUT",
            "agent/service/register" + pick("", "?replace-existing-checks"),
            {"Name": service, **fields, **some(Check={"TTL": "1h", **some(Status="passing")})},
        ),
        (
            "PUT",
            "catalog/register",
            {"Node": node, "Address": f"{NETWORK}.8", **some(NodeMeta={"rack": "1"}, Service={"Service": service, **fields}, Check=check)},
        ),
        pick(
            ("PUT", f"agent/service/deregister/{instance}"),
            ("PUT", "agent/check/deregister/" + pick("own", f"service:{instance}")),
            ("PUT", "catalog/deregister", {"Node": node, **some(ServiceID=instance, CheckID="disk")}),
            ("PUT", "agent/check/register", {"Name": "own", "TTL": "1h"}),
            ("PUT", "agent/" + pick("maintenance", f"service/maintenance/{instance}") + f"?reason=r&enable={pick('true', 'false')}"),
        ),
        pick(
            ("PUT", f"agent/check/{pick('pass', 'warn', 'fail')}/service:{instance}?note=n"),
            ("PUT", "agent/check/update/own", {"Status": pick(*STATES, "x")}),
        ),
        ("GET", f"health/service/{service}" + pick(query, "?passing", "?filter=" + quote(pick(*FILTERS)))),
        ("GET", f"catalog/service/{service}{query}"),
        ("GET", "catalog/" + pick("services", "nodes", "datacenters", "node/n1", f"node/{node}", f"node-services/{node}")),
        ("GET", "health/" + pick(f"checks/{service}", f"node/{node}", "node/n1", f"state/{pick('any', *STATES)}")),
        ("GET", "agent/" + pick("services", "checks", f"service/{instance}")),
    )


def responses_are_equal(demo):
    ours, theirs = Side(at(1, 8500)), Side(at(1, 18500))
    start(
        demo,
        "consul",
        "agent",
        "-dev",
        "-bind",
        f"{NETWORK}.1",
        "-client",
        f"{NETWORK}.1",
        "-node",
        "n1",
        "-http-port",
        18500,
        "-log-level",
        "err",
        "-node-id",
        ours.ask("GET", "agent/self")[1]["Config"]["NodeID"],
        "-hcl",
        'disable_update_check=true check_update_interval="0s" ports{dns=-1 grpc=-1} connect{enabled=false}',
    )
    wait_for(
        "Consul has registered itself",
        lambda: all(word in str(theirs.ask("GET", "health/service/consul")) for word in ("serfHealth", "lan_ipv4")),
    )
    requests = [("PUT", "session/create", {"LockDelay": "0s"})] * 3
    requests += [pick(key_request, catalog_request)() for _ in range(int(os.environ.get("REQUESTS", "3000")))]
    for number, request in enumerate(requests):
        expected, got = theirs.ask(*request), ours.ask(*request)
        claim(got == expected, f"request {number}: {request}", f"Consul:  {expected}", f"Coterie: {got}")


def drawn_query():
    service = {"Service": pick(*SERVICES), **some(Tags=pick(["A"], ["a", "!b"], ["!a"]), OnlyPassing=True, Failover={"NearestN": 2})}
    service |= pick({}, {"NodeMeta": {"rack": "1"}}, {"ServiceMeta": {"k": "v"}}, {"IgnoreCheckIDs": ["disk", "own"]}, {"Near": "_agent"})
    template = {"Type": "name_prefix_match", **some(Regexp="^q-?(web|db)(.*)$", RemoveEmptyTags=True)}
    variables = {"Service": pick("${name.suffix}", "${match(1)}", "web"), "Tags": [pick("${match(2)}", "!${name.full}-${name.prefix}")]}
    return pick({"Service": service}, {"Service": service | variables, "Template": template}) | some(DNS={"TTL": "9s"})


def with_empty_lists(response):
    """In queries, Consul shows some empty lists as null, depending on how they came about."""
    return json.loads(re.sub(r'("Tags"|"Checks"): null', r"\1: []", json.dumps(response)))


def prepared_queries_and_events_are_equal(_demo):
    sides = Side(at(1, 8500)), Side(at(1, 18500))

    def compare(*request):
        got, expected = (side.plain(with_empty_lists(side.ask(*request))) for side in sides)
        claim(got == expected, str(request), f"Consul:  {expected}", f"Coterie: {got}")

    for name in ("q", "q-"):
        compare("POST", "query", {"Name": name, **drawn_query()})
    for _ in range(300):
        for _ in range(3):
            compare(*catalog_request())
        name, stored = pick(("q-", "query/SESSION1"), ("q", "query/SESSION2"))
        compare("PUT", stored, {"Name": name, **drawn_query()})
        compare("GET", stored)
        asked = pick("q", "Q-", "qweb", "q-db", "q-weba", "other")
        compare("GET", f"query/{asked}/explain")
        if "'Service': ''" not in str(sides[1].ask("GET", f"query/{asked}/explain")):
            compare("GET", f"query/{asked}/execute")
    for request in (("DELETE", "query/SESSION1"), ("DELETE", "query/SESSION1"), ("GET", "query/SESSION1"), ("GET", "query")):
        compare(*request)
    compare("PUT", "agent/service/register", {"Name": "mail", "ID": "smtp1", "Tags": ["blue"]})
    for filters in ("node=^n", "node=^x", "service=mail", "service=smtp", "service=smtp&tag=blu", "service=smtp&tag=red", ""):
        compare("PUT", f"event/fire/{'filtered' if filters else 'last'}?{filters}", pick(None, "x"))
    wait_for("Consul has the events", lambda: sides[1].ask("GET", "event/list?name=last")[1])
    for name in ("", "last", "none"):
        compare("GET", f"event/list?name={name}")


def refusals_have_the_words_that_clients_match(_demo):
    absent = "00000000-0000-0000-0000-000000000000"
    for method, path, body, words in (
        ("PUT", "kv/large", bytes(600_000), "too large"),
        ("PUT", "txn", [{"KV": {"Verb": "set", "Key": "large", "Value": "AAAA" * 180_000}}], "too large"),
        ("PUT", "txn", [{"KV": {"Verb": "get", "Key": "a"}}] * 200, "Transaction contains too many operations"),
        ("PUT", f"kv/a?acquire={absent}", None, "invalid session"),
        ("PUT", "session/create", {"TTL": "500ms"}, "Invalid Session TTL '500000000', must be between"),
        ("PUT", "session/create", {"Node": "absent"}, "Missing node registration"),
        ("PUT", "session/create", {"Checks": ["absent"]}, "Missing check 'absent' registration"),
        ("PUT", f"session/renew/{absent}", None, "not found"),
        ("PUT", "agent/check/pass/absent", None, "does not have associated TTL"),
        ("PUT", "agent/check/register", {"Name": "c", "TTL": "1h", "ServiceID": "absent"}, "does not exist"),
        ("PUT", "agent/check/register", {"Name": "c", "TTL": "1h", "Bogus": 1}, "Bogus"),
        ("PUT", "agent/service/register", {"Name": "x", "Check": {"TTL": "1h", "Interval": "1s"}}, "Interval"),
        ("PUT", "agent/service/register", {"Name": "x", "Weights": {"Warning": 3}}, "Passing"),
        ("PUT", "catalog/register", {"Node": "x", "Address": "::1", "Bogus": 1}, "Bogus"),
        ("PUT", "agent/service/maintenance/absent?enable=true", None, "No service registered with ID"),
        ("GET", "agent/service/absent", None, "unknown service ID"),
        ("GET", "agent/health/service/id/absent", None, "'AggregatedStatus': 'critical'"),
        ("GET", "kv/a?dc=absent", None, "No path to datacenter"),
    ):
        ours, theirs = (send(at(1, port), "/v1/" + path, method, body) for port in (8500, 18500))
        claim(ours.status == theirs.status and words in str(ours.body) and words in str(theirs.body), f"{path}: {words}", ours, theirs)


require_peers()
main(responses_are_equal, prepared_queries_and_events_are_equal, refusals_have_the_words_that_clients_match, cluster=DemoCluster(nodes=1))

"""An entry for every route of the admin port and the queue port."""

import contextlib
import http.client
import json
import re
from functools import partial

from claims import HERE
from golden.checks import authorization
from golden.v12.clients import HOST
from security.access_matrix.places import KEYSPACES, PAIR, VIEW, marker, places_in
from security.access_matrix.probes import Effect, Probe

NONE, READS, WRITES, DESTROYS = Effect.NONE, Effect.READS, Effect.WRITES, Effect.DESTROYS
# What a placeholder stands for, and the places that each of its values holds.
IN_KEYSPACE = {keyspace: places_in(keyspace) for keyspace in KEYSPACES}
IN_TOPIC = {**{name: {f"topic {name}"} for name in PAIR}, "jobs": {"queue"}}
IN_BUCKET = {**{name: {f"bucket {name}"} for name in PAIR}, "tree": {"tree"}}
IN_EVENTS = {name: {f"events {name}"} for name in PAIR}
IN_CONSUL = {name: {f"consul {name}"} for name in PAIR}
IN_SAGA, IN_VIEW, ONCE = {"sagas": {"saga"}}, {VIEW: {"source"}}, {"": set()}

# Route: its effect, its targets, and the path and body of its request. NAME is a target, MARKER that of its place, and STAMP a text to
# write. Without a path, the route's first placeholder is the target.
DATA = {
    "GET /keyspaces": (NONE, ONCE),
    "GET /keyspaces/NAME": (READS, IN_KEYSPACE),
    "DELETE /keyspaces/NAME": (DESTROYS, IN_KEYSPACE),
    "GET /keyspaces/NAME/heat": (READS, IN_KEYSPACE, "/keyspaces/NAME/heat?tables=1"),
    "GET /keyspaces/NAME/keys": (READS, IN_KEYSPACE),
    "GET /keyspaces/NAME/value": (READS, IN_KEYSPACE, "/keyspaces/NAME/value?key=two"),
    "GET /keyspaces/NAME/feed": (READS, IN_KEYSPACE, "/keyspaces/NAME/feed?from=start"),
    "POST /keyspaces/NAME/sql": (READS, IN_KEYSPACE, "", "TABLE one UNION ALL TABLE two"),
    "POST /keyspaces/NAME/cql": (READS, IN_KEYSPACE, "", "SELECT * FROM wide.two"),
    "POST /keyspaces/NAME/txn": (READS, IN_KEYSPACE, "", {"operations": [{"op": "scan", "from": "", "to": "z"}]}),
    "POST /keyspaces/NAME/remove": (DESTROYS, IN_KEYSPACE, "", {"prefix": ""}),
    "POST /keyspaces/NAME/sagas": (WRITES, IN_SAGA, "", {"saga": "order", "id": "STAMP"}),
    "GET /keyspaces/NAME/sagas": (READS, IN_SAGA),
    "GET /keyspaces/NAME/sagas/ID": (READS, IN_SAGA, "/keyspaces/NAME/sagas/MARKER"),
    "GET /buckets/NAME": (READS, IN_BUCKET),
    "GET /buckets/NAME/object": (READS, IN_BUCKET, "/buckets/NAME/object?key=MARKER"),
    "POST /buckets/NAME/object": (WRITES, IN_BUCKET, "/buckets/NAME/object?key=STAMP", "x"),
    "GET /mesh/services/NAME": (READS, {"web": {"service"}}),
    "DELETE /mesh/services/NAME/ID": (DESTROYS, {"web": {"service"}}, "/mesh/services/NAME/MARKER"),
    "GET /mesh/keys": (READS, IN_CONSUL, "/mesh/keys?prefix=NAME/"),
    "GET /mesh/keys/KEY": (READS, IN_CONSUL, "/mesh/keys/NAME%2FMARKER"),
    "POST /mesh/keys/KEY": (WRITES, IN_CONSUL, "/mesh/keys/NAME%2FSTAMP?cas=0", "STAMP"),
    "DELETE /mesh/keys/KEY": (DESTROYS, IN_CONSUL, "/mesh/keys/NAME%2FMARKER"),
    "GET /views/NAME/rows/KEY": (READS, IN_VIEW, "/views/NAME/rows/MARKER?after=now&wait_ms=30000"),
    "DELETE /streams/NAME": (DESTROYS, IN_TOPIC),
    "GET /streams/NAME/records": (READS, IN_TOPIC, "/streams/NAME/records?partition=0&from=start"),
    "POST /streams/NAME/records": (WRITES, IN_TOPIC, "/streams/NAME/records?partition=0", {"records": [{"value": "STAMP"}]}),
    "POST /streams/NAME/trim": (DESTROYS, IN_TOPIC, "/streams/NAME/trim?partition=0&before=end"),
    "POST /queues/STREAM/NAME/receive": (NONE, IN_TOPIC, "/queues/NAME/default/receive?lock_ms=1&deliveries_max=1000000"),
    "POST /events/KEYSPACE/append": (WRITES, IN_EVENTS, "/events/eventstore/append",
                                     {"writes": [{"stream": "NAME", "expected": "any", "events": [{"type": "T", "data": "STAMP"}]}]}),
    "POST /events/KEYSPACE/end": (DESTROYS, IN_EVENTS, "/events/eventstore/end", {"stream": "NAME", "expected": "any"}),
    "GET /events/KEYSPACE/read": (READS, IN_EVENTS | ONCE, "/events/eventstore/read?stream=NAME"),
    "DELETE /v1/queues/NAME": (DESTROYS, IN_TOPIC),
    "POST /v1/queues/NAME/messages": (WRITES, IN_TOPIC, "", "STAMP"),
    "POST /v1/queues/NAME/receive": (NONE, IN_TOPIC, "/v1/queues/NAME/receive?lock_ms=1"),
}
# Their responses do not end, or are compressed. A user whom they admit has seen all of the target.
OPAQUE = {
    "GET /keyspaces/NAME/follow": IN_KEYSPACE, "POST /keyspaces/NAME/backup": IN_KEYSPACE, "GET /v1/streams/NAME": IN_TOPIC,
    "GET /events/KEYSPACE/follow": {"eventstore": places_in("eventstore")},
}
# These should show no marker to a user who may not read it, and change none with an empty request. Their first placeholder is each target.
OTHERS = [
    (ONCE, """GET / /console/FILE /session /cluster?detail=1 /sizes /status?detail=1 /healthz /metrics /history /statements /statements/top
        /nodes /encryption /upgrade /settings /login/oidc /access-keys /buckets /cql /streams /groups /mesh/services /mesh/proxies
        /mesh/traffic /mesh/settings /mesh/policies/NAME /groups/NAME
        POST /statements/PROCESS/cancel /statements/PROCESS/terminate /login /login/oidc /logout /token /access-key /access-keys /streams
        /mesh/services /mesh/services/NAME/ID/drain /mesh/policies /mesh/policies/NAME/rollback /mesh/identities/NAME
        DELETE /mesh/services/NAME/ID/drain /mesh/policies/NAME"""),
    (IN_KEYSPACE, """GET /keyspaces/NAME/explain /keyspaces/NAME/digest /keyspaces/NAME/conflicts /keyspaces/NAME/lost /keyspaces/NAME/bft
        /keyspaces/NAME/transactions /keyspaces/NAME/saga-definitions"""),
    ({"ranges": set()}, """GET /keyspaces/NAME/transactions/ID
        POST /keyspaces/NAME /keyspaces/NAME/lead /keyspaces/NAME/restore /keyspaces/NAME/split /keyspaces/NAME/merge
        /keyspaces/NAME/scatter /keyspaces/NAME/place /keyspaces/NAME/limits /keyspaces/NAME/bft /keyspaces/NAME/transactions
        /keyspaces/NAME/transactions/ID
        DELETE /keyspaces/NAME/transactions/ID"""),
    (IN_SAGA, """POST /keyspaces/NAME/saga-definitions /keyspaces/NAME/sagas/ID/signal /keyspaces/NAME/sagas/ID/cancel
        /keyspaces/NAME/sagas/ID/retry /keyspaces/NAME/sagas/ID/skip /keyspaces/NAME/saga-tasks/QUEUE /keyspaces/NAME/saga-tasks"""),
    (IN_BUCKET, """GET /buckets/NAME/size POST /buckets/NAME/uploads /buckets/NAME/uploads/ID /buckets/NAME/uploads/ID/complete
        DELETE /buckets/NAME/uploads/ID"""),
    (IN_VIEW, "GET /views/NAME"),
    (IN_TOPIC, """GET /streams/NAME /queues/STREAM /queues/STREAM/NAME/dead /v1/queues/NAME /v1/queues/NAME/dead PUT /v1/queues/NAME
        POST /streams/NAME /queues/STREAM/NAME/settle /queues/STREAM/NAME/redrive /v1/queues/NAME/ack /v1/queues/NAME/extend
        /v1/queues/NAME/release /v1/queues/NAME/reject /v1/queues/NAME/redrive"""),
    ({"eventstore": set()}, """GET /events/KEYSPACE/streams /events/KEYSPACE/subscriptions /events/KEYSPACE/verify
        POST /events/KEYSPACE/snapshot /events/KEYSPACE/encrypt /events/KEYSPACE/shred"""),
]
# Only an administrator of the cluster may use these, and no drawn grant makes one.
CLUSTER = """GET /slow /jobs /breakers /log /audit /verify /verify/ID /users /oidc /restore-progress /backup-schedules
    /backup-schedules/NAME /views
    POST /verify /nodes/token /encryption/rotate /upgrade/hold /upgrade/finalize /nodes/NAME/drain /nodes/NAME/undrain /settings /fault
    /upgrade/migrate
    /nodes/NAME/kill /nodes/NAME/restart /users /oidc /oidc-providers /buckets/NAME/check /certificates /keyspaces /keyspaces/NAME/replace
    /restore-progress /backup-schedules /backup-schedules/NAME /backup-schedules/NAME/run /backup-schedules/NAME/pause
    /backup-schedules/NAME/resume /mesh/ca /mesh/settings /views /views/NAME
    DELETE /verify/ID /nodes/NAME /backup-schedules/NAME /views/NAME"""


def listed(text):
    """The routes of a text in which each method stands before its paths."""
    return [f"{method} {path}" for method, paths in re.findall(r"([A-Z]+)((?:\s+/\S*)+)", text) for path in paths.split()]


def documented_routes():
    """tools/doc_http.py keeps this page equal to the route tables."""
    page = (HERE.parent / "docs/reference/http-api.md").read_text().partition("## etcd port")[0]
    return set(re.findall(r"^\| `([A-Z]+ /[^`]*)` \|", page, re.M))


def routes_with_entries():
    others = [route.partition("?")[0] for _, text in OTHERS for route in listed(text)]
    return {*DATA, *OPAQUE, *others, *listed(CLUSTER)}


def with_target(pattern, target):
    return re.sub(r"[A-Z]+", "absent", re.sub(r"[A-Z]+", target or "absent", pattern, count=1))


@contextlib.contextmanager
def response_to(user, method, path, body=""):
    with contextlib.closing(http.client.HTTPConnection(HOST, 7072 if path.startswith("/v1/") else 7070, timeout=120)) as connection:
        connection.request(method, path, body if method != "GET" else None, authorization(user))
        yield connection.getresponse()


def is_admitted(user, route, target=""):
    method, pattern = route.split()
    with response_to(user, method, with_target(pattern, target), "{}") as response:
        return response.status not in (401, 403)


def send(method, path, body, user, stamp):
    with response_to(user, method, path.replace("STAMP", stamp), body.replace("STAMP", stamp)) as response:
        text = f"{response.status} {response.read().decode(errors='replace')}"
    return text if response.status < 300 else re.sub("|".join(re.findall(r"SECRET\w+", path)) or "$^", "", text)  # errors repeat the path


def data_probes(route, effect, targets, path="", body="{}"):
    method, pattern = route.split()
    for target, places in targets.items():
        def filled(text, target=target, places=places):
            return text.replace("NAME", target).replace("MARKER", marker(min(places, default="")))

        request = filled(path) or with_target(pattern, target), filled(body if isinstance(body, str) else json.dumps(body))
        yield Probe(route, effect, target, partial(send, method, *request), frozenset(places))


def opaque_markers(route, target, user, _stamp):
    return [marker(name) for name in OPAQUE[route][target]] if is_admitted(user, route, target) else "403"


def route_probes():
    for route, entry in DATA.items():
        yield from data_probes(route, *entry)
    for targets, text in OTHERS:
        for route in listed(text):
            yield from data_probes(route, NONE, targets)
    for route, targets in OPAQUE.items():
        yield from (Probe(route, READS, target, partial(opaque_markers, route, target)) for target in targets)

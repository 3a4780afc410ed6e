#!/usr/bin/env python3
"""A saga definition whose host name an early release may have replaced by an address is reported until it is applied again.
No saga is started, so nothing calls the address."""

import json

from demo_cluster import DemoCluster, claim, does, main, wait_for
from support.data_models import ADMIN, request

HOSTS = {"old": "192.0.2.1", "current": "192.0.2.1", "local": "127.0.0.1", "named": "service.example"}


def apply(demo, name):
    definition = {"saga": name, "steps": [{"id": "call", "http": {"url": f"http://{HOSTS[name]}/"}}]}
    return does(demo, "saga", "apply", "-", stdin=json.dumps(definition))


def reported(demo):
    conditions = json.loads(demo.admin_request("n1", "/status"))["conditions"]
    return [one["text"] for one in conditions if one["name"] == "saga_fixed_address"]


def an_old_definition_is_reported(demo):
    first = apply(demo, "old")
    for name in HOSTS:
        apply(demo, name)
    as_stored_earlier = {"op": "put", "key": "\0saga/newest/old", "value": "1"}
    request(demo.nodes["n1"]["address"], ADMIN, "POST", "/keyspaces/sagas/txn", {"operations": [as_stored_earlier]})
    does(demo, "fault", "kill", "n1")
    does(demo, "fault", "restart", "n1")
    texts = wait_for("the notice is raised", lambda: reported(demo))
    claim(texts == ["definitions to apply again: old"], "it names only the old definition with a remote address", texts)
    claim(apply(demo, "old") == first, "applying it again keeps its version")
    wait_for("the notice ends", lambda: not reported(demo))


if __name__ == "__main__":
    main(an_old_definition_is_reported, cluster=DemoCluster(nodes=1, options=["--production-defaults"]))

#!/usr/bin/env python3
"""A saga definition whose host name an early release may have replaced by an address is reported until it is applied again.

saga_addresses.tar.gz is a backup of the keyspace `sagas`, in which release 12 has applied each of OLD. No saga is started, so
nothing calls an address."""

import json
import tarfile
from pathlib import Path

from demo_cluster import DemoCluster, claim, does, main, wait_for

OLD = {"remote": "192.0.2.1", "local": "127.0.0.1", "named": "service.example"}


def apply(demo, name, host):
    definition = {"saga": name, "steps": [{"id": "call", "http": {"url": f"http://{host}/"}}]}
    return does(demo, "saga", "apply", "-", stdin=json.dumps(definition))


def reported(demo):
    conditions = json.loads(demo.admin_request("n1", "/status"))["conditions"]
    return [one["text"] for one in conditions if one["name"] == "saga_fixed_address"]


def an_old_definition_is_reported(demo):
    with tarfile.open(Path(__file__).with_name("saga_addresses.tar.gz")) as archive:
        archive.extractall(demo.path, filter="data")
    does(demo, "backup", "restore", demo.path / "saved", "--keyspace", "sagas", "--source-had-no-auth")
    apply(demo, "current", OLD["remote"])
    texts = wait_for("the notice is raised", lambda: reported(demo))
    claim(texts == ["definitions to apply again: remote"], "it names only the old definition with a remote address", texts)
    apply(demo, "remote", OLD["remote"])
    wait_for("the notice ends", lambda: not reported(demo))


if __name__ == "__main__":
    main(an_old_definition_is_reported, cluster=DemoCluster(nodes=1, options=["--production-defaults"]))

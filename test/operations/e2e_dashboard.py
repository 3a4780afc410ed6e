#!/usr/bin/env python3
"""Prometheus accepts every query of the Grafana dashboard, and its first row notices a node that fails."""

import contextlib
import json
import subprocess
from urllib.parse import urlencode

from demo_cluster import HERE, DemoCluster, claim, does, main, wait_for
from protocols.mesh.mesh_support import at, send

PROMETHEUS = at(9, 9090)
PANELS = {panel["title"]: panel for panel in json.loads((HERE.parent / "docs/dashboard.json").read_text())["panels"] if "targets" in panel}
# These stay empty in a cluster that does not use the feature. tools/doc_dashboard.py checks the names in all queries.
UNUSED = {
    "Certificate expires in", "Nodes with a health condition", "Refusals", "Quotas used", "Age of the last good backup", "Failed backups",
    "Recovery point", "Damaged chunks of files", "Left to encrypt", "Consumer lag", "Queued messages and dead letters", "Views and sites",
    "Failing calls between services",
}  # fmt: skip


@contextlib.contextmanager
def prometheus(demo):
    targets = [{"targets": [f"{node['address']}:7070" for node in demo.nodes.values()]}]
    config = demo.path / "prometheus.yml"
    config.write_text(json.dumps({"scrape_configs": [{"job_name": "db", "scrape_interval": "2s", "static_configs": targets}]}))
    words = [f"--config.file={config}", f"--storage.tsdb.path={demo.path}/tsdb", f"--web.listen-address={PROMETHEUS}", "--log.level=warn"]
    with subprocess.Popen(["prometheus", *words]) as process:
        try:
            wait_for("Prometheus is ready", lambda: send(PROMETHEUS, "/-/ready").status == 200)
            yield
        finally:
            process.kill()


def values(title):
    """Of all the panel's series."""
    found = []
    for target in PANELS[title]["targets"]:
        query = target["expr"].replace("$job", "db").replace("$instance", ".*").replace("$__rate_interval", "5m")
        response = send(PROMETHEUS, "/api/v1/query?" + urlencode({"query": query}))
        claim(response.status == 200, f"Prometheus accepts the query of '{title}'", query, response.body)
        found += [float(series["value"][1]) for series in response.body["data"]["result"]]
    return found


def shows(expected):
    def seen():
        return {title: values(title) for title in expected}

    wait_for(f"the dashboard shows {expected}", lambda: seen() == {title: [value] for title, value in expected.items()}, evidence=seen)


def panels_have_data_and_notice_a_failure(demo):
    with prometheus(demo):
        demo.done("put", "key", "value")
        send(at(1, 7070), "/unknown")
        shows({"Nodes ready": 3, "Nodes down": 0, "Can lose": 1, "Degraded keyspaces": 0})

        def empty():
            return {title for title in PANELS if not values(title)} - UNUSED

        wait_for("the panels have data", lambda: not empty(), evidence=empty)
        does(demo, "fault", "kill", "n3")
        shows({"Nodes ready": 2, "Nodes down": 1, "Can lose": 0})
        wait_for("keyspaces are degraded", lambda: values("Degraded keyspaces")[0] > 0)


if __name__ == "__main__":
    main(panels_have_data_and_notice_a_failure, cluster=DemoCluster())

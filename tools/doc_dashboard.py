#!/usr/bin/env python3
"""Generates docs/dashboard.json, the Grafana dashboard, which has one row for each question that an operator asks.

usage: tools/doc_dashboard.py [--binary PATH] [--write]
Without --write it only compares. It fails if a query names a metric or a label that does not exist."""

import json
import re
import sys
from dataclasses import dataclass, field
from pathlib import Path
from typing import Any

ROOT = Path(__file__).resolve().parent.parent
PAGE = ROOT / "docs/dashboard.json"
SOURCE = {"type": "prometheus", "uid": "$source"}
METRIC = re.compile(r"\b((?:coterie|process)_[a-z_]+|up)\b(?:\{([^}]*)\})?")


@dataclass
class Panel:
    title: str
    advice: str
    unit: str
    queries: dict[str, str]  # by legend; {{label}} is replaced by Grafana
    # With colors it is a single number. Each color applies from its value upward.
    colors: dict[float | None, str] = field(default_factory=dict)


ZERO_IS_GOOD: dict[float | None, str] = {None: "green", 1: "red"}


def rate(counter: str, by: str) -> str:
    return f"sum by ({by}) (rate({counter}[$__rate_interval]))"


def quantile(fraction: float, histogram: str, by: str) -> str:
    return f"histogram_quantile({fraction}, {rate(histogram + '_bucket', f'le, {by}')})"


def top(query: str) -> str:
    """Keeps a panel readable in a large cluster."""
    return f"topk(10, {query})"


ROWS = {
    "Is the cluster healthy?": [
        Panel("Nodes ready", "Nodes that respond to Prometheus and serve requests.", "short",
              {"ready": "sum(coterie_ready) or vector(0)"}, {None: "red", 1: "green"}),
        Panel("Nodes down", "Nodes that are not ready, or that Prometheus cannot reach. Run coterie status.", "short",
              {"down": "count(up) - (sum(coterie_ready) or vector(0))"}, ZERO_IS_GOOD),
        Panel("Can lose", "How many more nodes the weakest keyspace can lose. At 0, stop no node.", "short",
              {"nodes": "min(max by (keyspace) (coterie_keyspace_failures_tolerated))"}, {None: "orange", 1: "green"}),
        Panel("Degraded keyspaces", "Keyspaces that are unavailable or lack copies.", "short",
              {"keyspaces": "sum(1 - min by (keyspace) (coterie_keyspace_healthy))"}, ZERO_IS_GOOD),
        Panel("Fullest disk", "Nodes refuse writes when their data disk is nearly full.", "percentunit",
              {"used": "max(1 - coterie_disk_free_bytes / coterie_disk_size_bytes)"}, {None: "green", 0.7: "orange", 0.85: "red"}),
        Panel("Certificate expires in", "The first node certificate to expire. Empty without TLS.", "s",
              {"left": "min(coterie_certificate_left_seconds)"}, {None: "red", 14 * 86400: "green"}),
        Panel("Nodes with a health condition", "coterie status explains each condition, and what to do.", "short",
              {"{{severity}}: {{name}}": "count by (severity, name) (max by (severity, name, instance) (coterie_condition) == 1)"}),
        Panel("Raft groups without a leader", "Such a group refuses writes. Brief spikes are elections.", "short",
              {"{{instance}}": top("coterie_raft_groups_without_leader")}),
        Panel("Leader changes", "Frequent changes without a restart point to an overloaded node or a poor network.", "ops",
              {"{{instance}}": top(rate("coterie_raft_leader_changes_total", "instance"))}),
    ],
    "How are clients served?": [
        Panel("Requests", "By protocol.", "reqps", {"{{door}}": rate("coterie_request_duration_seconds_count", "door")}),
        Panel("Errors", "By protocol and code. They include clients' own mistakes.", "reqps",
              {"{{door}} {{code}}": top(rate("coterie_request_errors_total", "door, code"))}),
        Panel("Latency", "By protocol, without the time that long polls wait.", "s",
              {"{{door}} p50": quantile(0.5, "coterie_request_duration_seconds", "door"),
               "{{door}} p99": quantile(0.99, "coterie_request_duration_seconds", "door")}),
        Panel("Slowest methods, p99", "The console lists single slow requests, and what they waited for.", "s",
              {"{{door}} {{method}}": top(quantile(0.99, "coterie_request_duration_seconds", "door, method"))}),
        Panel("Connections", "By protocol.", "short", {"{{door}}": "sum by (door) (coterie_connections)"}),
        Panel("Refusals", "Clients that met a limit, or whose TLS handshake failed.", "ops",
              {"connections_max": rate("coterie_connections_refused_total", "job"), "TLS": rate("coterie_tls_refused_total", "job"),
               "request_memory": rate("coterie_memory_refusals_total", "job"),
               "users' limits": rate("coterie_user_refusals_total", "job")}),
    ],
    "Why is it slow?": [
        Panel("Busiest reactor of each node", "Near 100 %, requests queue for that thread.", "percentunit",
              {"{{instance}}": top("max by (instance) (rate(coterie_lane_busy_seconds_total[$__rate_interval]))")}),
        Panel("Log sync, p99", "Every write waits for this. Above 100 ms, check the disk.", "s",
              {"{{instance}}": top(quantile(0.99, "coterie_wal_sync_duration_seconds", "instance"))}),
        Panel("Replication, p99", "From proposal to apply. If the log sync is fast, check the network and the followers.", "s",
              {"{{instance}}": top(quantile(0.99, "coterie_raft_proposal_duration_seconds", "instance"))}),
        Panel("Write stalls", "Compaction does not keep up with writes.", "ops",
              {"{{instance}}": top(rate("coterie_engine_stalls_total", "instance"))}),
        Panel("Request memory in use", "At 100 %, requests wait or are refused. Raise request_memory.", "percentunit",
              {"{{instance}}": top("sum by (instance) (coterie_memory_reserved_bytes) / sum by (instance) (coterie_memory_budget_bytes)")}),
        Panel("Cache memory", "The caches of a node share one pool, which follows their use.", "bytes",
              {"{{cache}}": "sum by (cache) (coterie_cache_bytes)"}),
        Panel("Blocked SQL", "pg_stat_activity shows the sessions.", "short",
              {"waiting for a lock": "sum(coterie_sql_lock_waits)", "open for over 5 minutes": "sum(coterie_sql_long_transactions)"}),
    ],
    "Is there enough capacity?": [
        Panel("Disk used", "Add nodes or disk space before 85 %.", "percentunit",
              {"{{instance}}": top("1 - coterie_disk_free_bytes / coterie_disk_size_bytes"),
               "{{instance}} {{disk}}": top("1 - coterie_chunk_disk_free_bytes / coterie_chunk_disk_size_bytes")}),
        Panel("Memory", "Resident memory of each node.", "bytes", {"{{instance}}": top("process_resident_memory_bytes")}),
        Panel("CPU cores in use", "Of each node.", "short", {"{{instance}}": top(rate("process_cpu_seconds_total", "instance"))}),
        Panel("Data on each node", "Large differences mean that balancing is behind or is constrained by placement.", "bytes",
              {"{{instance}}": top("coterie_engine_bytes")}),
        Panel("Connection limit used", "Of connections_max.", "percentunit",
              {"{{instance}}": top("sum by (instance) (coterie_connections) / sum by (instance) (coterie_connections_max)")}),
        Panel("Quotas used", "A keyspace refuses writes at 100 %.", "percentunit",
              {"{{keyspace}} {{setting}}": top("max by (keyspace, setting) (coterie_quota_used)")}),
    ],
    "Is the data safe?": [
        Panel("Age of the last good backup", "A schedule or keyspace that has none is not shown.", "s",
              {"schedule {{schedule}}": "time() - max by (schedule) (coterie_backup_schedule_last_success_timestamp_seconds)",
               "keyspace {{keyspace}}": top("time() - max by (keyspace) (coterie_backup_last_success_timestamp_seconds)")}),
        Panel("Failed backups", "Runs since the schedule's last success.", "short",
              {"{{schedule}}": "max by (schedule) (coterie_backup_schedule_failures)"}),
        Panel("Recovery point", "Writes of this last period are not yet archived for point-in-time recovery.", "s",
              {"{{schedule}}": "time() - max by (schedule) (coterie_backup_schedule_archived_timestamp_seconds)"}),
        Panel("Shards in transition", "Moves follow a change of nodes. A misplaced shard has a copy outside its data centers.", "short",
              {"{{state}}": 'max by (state) (coterie_cluster_shards{state!="stable"})',
               "misplaced": "max(coterie_cluster_misplaced_shards)"}),
        Panel("Damaged chunks of files", "Degraded chunks are repaired automatically. For unreadable ones, run coterie fs fsck.", "short",
              {"degraded": "min(coterie_keyspace_degraded_chunks)", "unreadable": "min(coterie_keyspace_unreadable_chunks)"}),
        Panel("Left to encrypt", "Data that is not encrypted with the current key. Empty without encryption.", "bytes",
              {"{{instance}}": top("coterie_encryption_pending_bytes")}),
    ],
    "Is anything falling behind?": [
        Panel("Consumer lag", "Records that a group has not committed.", "short",
              {"{{group}} on {{stream}}": top("max by (group, stream) (coterie_consumer_lag_records)")}),
        Panel("Queued messages and dead letters", "Dead letters stay until they are redriven.", "short",
              {"{{stream}} {{queue}} {{state}}": top('max by (stream, queue, state) (coterie_queue_messages{state=~"waiting|dead"})')}),
        Panel("Views and sites", "How old their data is.", "s",
              {"view {{view}}": top("max by (view) (coterie_view_behind_seconds)"),
               "{{keyspace}} from {{site}}": top("max by (keyspace, site) (coterie_site_behind_seconds)")}),
        Panel("Leaderless writes that a replica lacks", "They grow while the replica is down or slow.", "bytes",
              {"{{peer}}": top("sum by (peer) (coterie_leaderless_pending_bytes)")}),
        # Prometheus renames the metric's label `job`, because it has one of its own.
        Panel("Backlog of background jobs", "Bytes for backup and move, and records for the others.", "short",
              {"{{exported_job}}": top("sum by (exported_job) (coterie_job_backlog)")}),
        Panel("Failing calls between services", "The fraction of requests that the mesh's proxies saw fail.", "percentunit",
              {"{{destination}}": top(rate("coterie_mesh_errors_total", "destination") + " / "
                                      + rate("coterie_mesh_requests_total", "destination"))}),
    ],
}  # fmt: skip


def unknown_names(legend: str, query: str, known: dict[str, set[str]]) -> set[str]:
    """The metrics that no node has, and the labels that none of the query's metrics has."""
    unknown, labels = set(), {"job", "instance"}
    for name, _ in METRIC.findall(query):
        family = name if name in known else re.sub(r"_(bucket|count)$", "", name)
        if family not in known:
            unknown.add(name)
        labels |= known.get(family, set()) | ({"le"} if name.endswith("_bucket") else set())
    used = re.findall(r"\{\{(\w+)\}\}", legend) + re.findall(r'(\w+)[=!]=?~?"', query)
    used += [label for group in re.findall(r"by \(([^)]*)\)", query) for label in group.split(", ")]
    return unknown | (set(used) - labels)


def check_names() -> None:
    table = re.findall(r'^COT_METRIC\(\w+, \w+, "(\w+)", "([^"]*)"', (ROOT / "src/base/metric_table.inc").read_text(), re.M)
    known = {name: set(re.sub(r"\bjob\b", "exported_job", labels).split(",")) for name, labels in [*table, ("up", "")]}
    if unknown_names("{{a}}", 'sum by (b) (coterie_c + coterie_ready{d="1"})', known) != {"a", "b", "coterie_c", "d"}:
        sys.exit("doc_dashboard: the check of names misses a mistake")
    for panel in (panel for panels in ROWS.values() for panel in panels):
        for legend, query in panel.queries.items():
            if unknown := unknown_names(legend, query, known):
                sys.exit(f"doc_dashboard: the panel '{panel.title}' uses {', '.join(sorted(unknown))}, which no node reports")


def of_chosen_nodes(query: str) -> str:
    return METRIC.sub(lambda found: found[1] + '{job="$job",instance=~"$instance"' + (f",{found[2]}}}" if found[2] else "}"), query)


def render_panel(panel: Panel) -> dict[str, Any]:
    single = bool(panel.colors)
    defaults: dict[str, Any] = {"unit": panel.unit, "min": 0, "noValue": "none"}
    if single:
        steps = [{"value": value, "color": color} for value, color in panel.colors.items()]
        defaults["thresholds"] = {"mode": "absolute", "steps": steps}
    targets = [
        {"refId": chr(ord("A") + i), "expr": of_chosen_nodes(query), "legendFormat": legend, "instant": single, "range": not single}
        for i, (legend, query) in enumerate(panel.queries.items())
    ]
    return {
        "title": panel.title,
        "type": "stat" if single else "timeseries",
        "description": panel.advice,
        "datasource": SOURCE,
        "fieldConfig": {"defaults": defaults, "overrides": []},
        "targets": targets,
    }


def render() -> str:
    """One panel a line."""
    panels: list[dict[str, Any]] = []
    y = 0
    for question, row in ROWS.items():
        panels.append({"title": question, "type": "row", "collapsed": False, "gridPos": {"x": 0, "y": y, "w": 24, "h": 1}})
        x, y = 0, y + 1
        for panel in row:
            width, height = (4, 4) if panel.colors else (8, 8)
            panels.append({**render_panel(panel), "gridPos": {"x": x, "y": y, "w": width, "h": height}})
            x += width
            if x == 24 or panel is row[-1]:
                x, y = 0, y + height
    choice = {"type": "query", "datasource": SOURCE, "refresh": 2, "sort": 1}
    variables = [
        {"name": "source", "label": "Prometheus", "type": "datasource", "query": "prometheus"},
        {"name": "job", "label": "Cluster", "query": "label_values(coterie_build_info, job)", **choice},
        {"name": "instance", "label": "Node", "query": 'label_values(up{job="$job"}, instance)', **choice}
        | {"multi": True, "includeAll": True, "allValue": ".*", "current": {"text": "All", "value": "$__all"}},
    ]
    head = {"title": "Coterie", "uid": "coterie", "schemaVersion": 36, "graphTooltip": 1, "refresh": "30s"}
    head |= {"time": {"from": "now-1h", "to": "now"}, "templating": {"list": variables}}
    lines = ",\n".join(json.dumps({**panel, "id": number}) for number, panel in enumerate(panels, 1))
    return json.dumps(head)[:-1] + f',\n"panels": [\n{lines}\n]}}\n'


def main() -> None:
    check_names()
    if "--write" in sys.argv[1:]:
        PAGE.write_text(render())
    elif PAGE.read_text() != render():
        sys.exit("doc_dashboard: docs/dashboard.json differs; run tools/doc_dashboard.py --write")


if __name__ == "__main__":
    main()

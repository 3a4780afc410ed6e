#!/usr/bin/env python3
"""`coterie jobs`, GET /jobs and the metrics show the background work of every node and reactor."""

import json

from demo_cluster import DemoCluster, claim, does, main, wait_for
from resources.workloads import Node
from support.data_models import request
from support.redis_client import plain_redis

KEYS = 5000
demo = DemoCluster(3, options=["--production-defaults"])


def jobs(*words):
    return json.loads(does(demo, "jobs", "--output", "json", *words))


def expiry_is_reported(_):
    client = plain_redis(demo.nodes["n1"]["address"], socket_timeout=120)
    wait_for("Redis is served", lambda: client.set("first", 1, px=1))
    with client.pipeline(transaction=False) as pipeline:
        for i in range(KEYS):
            pipeline.set(f"session:{i}", i, px=100)
        pipeline.execute()
    wait_for("the keys are removed", lambda: client.dbsize() == 0)
    wait_for("the jobs have counted them", lambda: sum(job["done"] for job in jobs("--all") if job["job"] == "expiry") >= KEYS,
             evidence=lambda: does(demo, "jobs", "--all"))
    counted = sum(Node(demo, name).metric('coterie_job_done_total{job="expiry"}') for name in demo.nodes)
    claim(counted >= KEYS, "so have the metrics", counted)
    claim("expiry" in does(demo, "jobs", "--all"), "the table names the job")


def idle_jobs_are_listed_only_on_request(_):
    listed = wait_for("all nodes and reactors have jobs",
                      lambda: len({(job["node"], job["reactor"]) for job in jobs("--all")}) == 6 and jobs("--all"))
    claim(all(job["subject"] and job["state"] != "stalled" for job in listed), "each has a subject, and none stands still", listed)
    wait_for("an idle cluster has no backlog", lambda: not jobs(), evidence=lambda: does(demo, "jobs"))
    claim(json.loads(request(demo.nodes["n2"]["address"], 7070, "GET", "/jobs"))["unresponsive_reactors"] == [], "all reactors respond")


def a_node_that_is_down_is_named(_):
    does(demo, "fault", "kill", "n3")
    done = demo.coterie("jobs", "--all", "--output", "json")
    claim(done.code == 0 and {job["node"] for job in done.json()} == {"n1", "n2"} and "n3" in done.err, "the others' jobs are listed", done)


if __name__ == "__main__":
    main(expiry_is_reported, idle_jobs_are_listed_only_on_request, a_node_that_is_down_is_named, cluster=demo)

#!/usr/bin/env python3
"""The pipeline of `coterie verify`: SQL transactions consume and publish exactly once, with real processes under faults.

usage: e2e_verify_pipeline.py COTERIE [WORD...]   FAULT_SECONDS=N runs all faults for N seconds, instead of one power cut"""

import json
import os

from demo_cluster import DemoCluster, claim, does, main
from verify.verify_support import claim_found, claim_valid, verify, workloads

FAULT_SECONDS = int(os.environ.get("FAULT_SECONDS", "0"))
PIPELINE = ("--workload", "pipeline")


def is_valid_under_faults():
    with DemoCluster() as demo:
        faults = ("--faults", "all" if FAULT_SECONDS else "power-cut", "--duration", f"{FAULT_SECONDS or 5}s")
        result = verify(*PIPELINE, *faults, "--rate", "100", demo=demo, timeout=FAULT_SECONDS + 900)
        claim_valid(result, "pipeline")
        verdicts = {row["question"]: row["verdict"] for row in result.json()["guarantees"]}
        claim(verdicts["Consistency: SQL messaging"] == "valid", "the statement of `keyspace explain` is valid", verdicts)
        claim("verify" not in does(demo, "stream", "list") + does(demo, "keyspace", "list"), "the topics and the database are removed")
        report = workloads(result)["pipeline"]
        print({name: report[name] for name in ("succeeded", "failed", "unknown")}, len(result.json()["faults"]), "faults")


def a_stored_history_is_checked_again():
    with DemoCluster(nodes=1) as demo:
        history = demo.path / "history.jsonl"
        claim_valid(verify(*PIPELINE, "--no-faults", "--duration", "2s", "--rate", "100", "--history", history, demo=demo), "pipeline")
        claim_valid(verify("check", history), "pipeline")
        header, *calls = map(json.loads, history.read_text().splitlines())
        found = next(action for call in calls for action in call["actions"] if action["f"] == "look-up" and action.get("values"))
        found["values"].pop()
        history.write_text("".join(json.dumps(line) + "\n" for line in (header, *calls)))
        claim_found(verify("check", history), "pipeline", "early")


def runs_only_on_request():
    with DemoCluster(nodes=1) as demo:
        others = verify("postgres", "--no-faults", "--duration", "1s", "--rate", "100", demo=demo)
        claim("pipeline" not in workloads(others), "a run of the database's workloads leaves it out", others)
        claim("streams" not in does(demo, "keyspace", "list"), "it has not created the keyspace of topics")


if __name__ == "__main__":
    main(is_valid_under_faults, a_stored_history_is_checked_again, runs_only_on_request, seconds=FAULT_SECONDS + 1100)

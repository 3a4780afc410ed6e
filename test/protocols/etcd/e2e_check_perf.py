#!/usr/bin/env python3
"""etcdctl's own load test runs to its end: a minute of 150 writes a second, or what the machine can, from 50 clients.

Its verdict on speed is printed, not judged: it is the machine's as much as ours. That all writes were
acknowledged, and that they are there, is."""

import re

from demo_cluster import DemoCluster, claim, main, run


def check_perf_runs_to_its_end():
    with DemoCluster(stable_leaders=True) as demo:
        first = demo.revision()
        done = run("etcdctl", f"--endpoints={demo.endpoint()}", "check", "perf", "--load=s", environment=demo.environment, timeout=600)
        # The first may stand behind the progress bar, and one that fails has no PASS or FAIL in front of it.
        verdict = re.findall(r"(?:PASS: |FAIL: )?(?:Throughput|Slowest request|Stddev)[^\r\n]*", done.out)
        for line in verdict:
            print(f"        {line}", flush=True)
        claim(len(verdict) == 3, "it ends with its three judgements", done.out[-500:], done.err)
        claim("too many errors" not in done.out.lower(), "no write fails", done)
        # It deletes its keys at the end: the revisions tell how many writes there were.
        a_second = int(re.search(r"(\d+) writes/s", done.out)[1])
        claim(demo.revision() > first + 59 * (a_second - 1), "its writes happened", first, demo.revision(), verdict)
        claim(demo.get("/etcdctl-check-perf/", "--prefix", "--limit=1") == {}, "and its deletion too")


if __name__ == "__main__":
    main(check_perf_runs_to_its_end)

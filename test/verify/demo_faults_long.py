#!/usr/bin/env python3
"""Power cuts catch servers that skip a sync, and the real one survives them under load. Every fault leaves a demo as it was."""

import contextlib
import json
import os
import random
import re
import tempfile
import threading
from pathlib import Path

import redis

from demo_cluster import BINARY, HERE, DemoCluster, claim, does, main, run, wait_for
from verify.e2e_demo_faults import RAFT, client, eventually, lost_in_power_cut, power_cut, request
from verify.verify_support import VIOLATED, claim_valid, verify

ROUNDS = int(os.environ.get("ROUNDS", "8"))

# No flag selects a mutant (src/base/mutant.h), so a preloaded library sets its variable in the test's nodes.
SELECT_MUTANT = """
#define _GNU_SOURCE
#include <errno.h>
#include <link.h>
#include <string.h>
static int Select(struct dl_phdr_info* program, size_t size, void* unused) {
  *(int*)(program->dlpi_addr + ADDRESS) = MUTANT;
  return 1;
}
__attribute__((constructor)) static void Start(void) {
  if (strcmp(program_invocation_short_name, "coterie") == 0) dl_iterate_phdr(Select, 0);
}
"""


@contextlib.contextmanager
def mutant_demo(header, variable, mutant):
    number = re.findall(r"^  (k\w+),", (HERE.parent / "src" / header).read_text(), re.M).index(mutant)
    address = re.search(rf"^(\w+) \w {variable}$", run("nm", "--defined-only", BINARY).out, re.M)[1]
    with tempfile.TemporaryDirectory() as folder:
        library = Path(folder) / "mutant.so"
        defines = (f"-DADDRESS=0x{address}", f"-DMUTANT={number}")
        built = run("cc", "-shared", "-fPIC", *defines, "-o", library, "-xc", "-", stdin=SELECT_MUTANT)
        claim(built.code == 0, "the library compiles", built)
        with DemoCluster(environment={"LD_PRELOAD": str(library)}) as demo:
            yield demo


def a_log_that_skips_its_sync_is_caught():
    with mutant_demo("storage/wal_mutant.h", "_ZN7coterie7storage17active_wal_mutantE", "kNoFrameSync") as demo:
        eventually("the keyspace takes writes", lambda: client(demo, RAFT).set("key", "value"))
        does(demo, "fault", "lose-majority", "--kill")
        does(demo, "fault", "kill", "n1")
        does(demo, "fault", "restart", "n1,n2,n3")
        claim(eventually("it serves", lambda: client(demo, RAFT).get("key")) == b"value", "killing does not reveal the bug")
        result = verify("main", "--workload", "redis-set", "--faults", "power-cut", "--duration", "5s", "--timeout", "20s", demo=demo)
        # A node that notices the loss refuses to start, which ends the run.
        claim(result.code == VIOLATED or (result.code != 0 and "COT-2004" in result.err), "a power cut does", result)


def a_chunk_store_that_skips_its_sync_is_caught():
    with mutant_demo("storage/chunks/mutants.h", "_ZN7coterie6chunks13active_mutantE", "kSealWithoutSync") as demo:
        def fragments():
            return [path for path in demo.directory.glob("n*/chunks/**/*") if path.is_file() and path.stat().st_size > 100_000]

        wait_for("a bucket is created", lambda: request(demo, "n1", "PUT", "/bucket", port=9000)[0] in (200, 409))
        wait_for("an object is stored", lambda: request(demo, "n1", "PUT", "/bucket/object", bytes(1 << 20), port=9000)[0] == 200)
        claim(fragments(), "the object has fragments")
        power_cut(demo)
        claim(not fragments(), "the power cut drops them", fragments())


def power_cuts_during_flushes_and_compactions_lose_nothing():
    with DemoCluster(environment={"COTERIE_MEMORY": "128MiB"}) as demo:  # with memtables of 2 MiB
        stopping = threading.Event()

        def load():
            draw = random.Random(1)
            while not stopping.wait(0.02):
                with contextlib.suppress(redis.RedisError):
                    client(demo, RAFT, "n2").set(f"large{draw.randrange(500)}", draw.randbytes(200_000))

        loader = threading.Thread(target=load)
        loader.start()
        try:
            for number in range(ROUNDS):
                lost = lost_in_power_cut(demo, [RAFT], f"key{number}-")
                claim(lost == [0], f"power cut {number} loses nothing", lost)
        finally:
            stopping.set()
            loader.join()
        claim(any(demo.directory.glob("n1/**/*.sst")), "the engine has flushed")
        does(demo, "status", "--wait", "healthy", "--timeout", "2m", timeout=200)


def claim_unchanged(demo):
    members = [node["name"] for node in demo.coterie("node", "list", "--output", "json").json()]
    claim(members == [node["name"] for node in demo.coterie_state()["nodes"]] == list(demo.nodes), "the nodes are the same", members)
    claim(sorted(path.name for path in demo.directory.glob("n*") if path.is_dir()) == list(demo.nodes), "no other data is left")
    for name in demo.nodes:
        status = json.loads(request(demo, name, "GET", "/status")[1])
        claim(not any(peer["faults"] for peer in status["peers"]), f"{name} has all its links", status)
    does(demo, "status", "--wait", "healthy", "--timeout", "2m", timeout=200)


def membership_faults_keep_the_only_copy_of_data():
    with DemoCluster() as demo:
        does(demo, "keyspace", "create", "single", "--replication", "leaderless", "--replicas", 1, "--redis-database", 30)
        keys = [f"key{number}" for number in range(100)]
        for key in keys:
            eventually("the keyspace takes writes", lambda key=key: client(demo, 30).set(key, 1))
        for options in ([], ["--kill"]):
            does(demo, "fault", "membership", *options, timeout=400)
            claim_unchanged(demo)
            claim(None not in eventually("it serves", lambda: client(demo, 30).mget(keys)), "no key is lost")


def faults_work_with_tls_and_logins():
    with DemoCluster(options=("--tls",)) as demo:
        does(demo, "user", "add", "root", "--new-password-file", "-", stdin="secret")
        does(demo, "auth", "enable")
        wait_for("a fault needs a login", lambda: demo.coterie("fault", "clock", "n2", "0").code != 0)
        refused = demo.coterie("fault", "power-cut", "n2")
        claim(refused.code != 0 and not demo.process_gone("n2"), "a power cut needs one too", refused)
        demo.environment.update(COTERIE_USER="root", COTERIE_PASSWORD="secret")
        power_cut(demo)
        does(demo, "status", "--wait", "healthy", "--timeout", "2m", timeout=200)
        kinds = "power-cut,membership,disk-full,remove-node,clock"
        claim_valid(verify("main", "--workload", "redis-set", "--faults", kinds, "--rate", 100, demo=demo, timeout=1500), "redis-set")


def all_faults_leave_five_nodes_as_they_were():
    with DemoCluster(nodes=5) as demo:
        result = verify("main", "--workload", "redis-set", "--faults", "all", "--rate", 100, demo=demo, timeout=1500)
        claim_valid(result, "redis-set")
        claim(len(result.json()["faults"]) >= 12, "every kind is injected", result)
        claim_unchanged(demo)


if __name__ == "__main__":
    main(a_log_that_skips_its_sync_is_caught, a_chunk_store_that_skips_its_sync_is_caught,
         power_cuts_during_flushes_and_compactions_lose_nothing, membership_faults_keep_the_only_copy_of_data,
         faults_work_with_tls_and_logins, all_faults_leave_five_nodes_as_they_were, seconds=3000)

"""The judge's classes that run workloads of `coterie verify`. The faults are the judge's."""

import contextlib
import json
import os
import re
import subprocess

from demo_cluster import BINARY, wait_for
from verify.verify_support import UNDECIDED, VALID, VIOLATED, proxy

PORTS = (2113, 2379, 5432, 6379, 7070, 8500, 9000, 9042, 9092)
LOAD_SECONDS = 11  # longer than a round's faults usually last
TIMEOUT_SECONDS = 300  # for the final reads, which may have to outlast the replacement of a node


class Shared:
    """One run of `coterie verify` in each round. It has the methods of `workload.Class`."""

    arguments = ()

    def __init__(self, demo, number, seed):
        self.demo, self.operations, self.undecided, self.process = demo, 0, 0, None
        self.addresses = self.members()
        self.output, self.log = (demo.path / f"{type(self).__name__}.{ending}" for ending in ("json", "log"))

    def members(self):
        return {node["address"] for node in self.demo.nodes.values()}

    def start(self):
        """Returns when the load has begun, because the set-up needs a cluster without faults."""
        options = ("--no-faults", "--duration", f"{LOAD_SECONDS}s", "--timeout", f"{TIMEOUT_SECONDS}s", "--report", "none")
        with self.output.open("w") as output, self.log.open("w") as log:
            self.process = subprocess.Popen([BINARY, "verify", *self.arguments, *options, "--output", "json"],
                                            stdout=output, stderr=log, env=os.environ | self.demo.environment)
        wait_for("verify begins its load", lambda: " operations: " in self.log.read_text() or self.process.poll() is not None,
                 seconds=TIMEOUT_SECONDS, evidence=self.log.read_text)

    def scratch_keyspaces(self, subject):
        return re.findall(rf"scratch keyspace (\S+) for {subject},", self.log.read_text())

    def stop(self):
        """The load ends by itself."""

    def harmed(self, name, ended, passes_on):
        """These workloads run on keyspaces that lose nothing with one disk."""

    def judge(self):
        # The final reads go to every node of the round's start. A new node answers for one that it has replaced.
        newest = max(self.members() - self.addresses or self.members())
        with contextlib.ExitStack() as proxies:
            for address in self.addresses - self.members():
                for port in PORTS:
                    proxies.enter_context(proxy(f"{newest}:{port}", listen=(address, port)))
            code = self.process.wait(2 * TIMEOUT_SECONDS)
        if code not in (VALID, UNDECIDED, VIOLATED) or "cannot start" in self.log.read_text():
            raise RuntimeError(f"verify {' '.join(self.arguments)} ended with exit code {code}: {self.log.read_text()}")
        report = json.loads(self.output.read_text())
        violations = []
        for workload in report["workloads"]:
            self.operations += workload["succeeded"]
            if workload["verdict"] == "undecided":
                self.undecided += 1
                print(f"undecided: {workload['name']}: {workload['explanation']}", flush=True)
            if workload["verdict"] == "violated":
                evidence = workload["counterexample"] or workload["anomalies"][0]["calls"]
                violations.append("\n    ".join([f"{workload['name']}: {workload['explanation']}", *map(json.dumps, evidence)]))
        return violations or ([report["explanation"]] if code == VIOLATED else [])


class Protocols(Shared):
    """Queues are left out: their locks expire by the leader's wall clock, which the judge sets wrong."""

    arguments = ("--workload", "redis,sql,etcd,consul,kafka,events,cql,s3")


class Model(Shared):
    arguments = ("model", "--workload", "redis")

"""Apache Cassandra nodes on loopback addresses, as the peer of tests and benchmarks."""

import json
import socket
import subprocess
import time
from pathlib import Path

OPENED = [
    "jdk.internal.misc",
    "jdk.internal.ref",
    "jdk.internal.util",
    "sun.nio.ch",
    "java.io",
    "java.nio",
    "java.lang",
    "java.lang.reflect",
    "java.util",
    "java.util.concurrent",
    "java.util.concurrent.atomic",
]
LOGGING = """<configuration><appender name="out" class="ch.qos.logback.core.ConsoleAppender">
<encoder><pattern>%d %level %msg%n</pattern></encoder>
</appender><root level="WARN"><appender-ref ref="out"/></root></configuration>"""


class CassandraNode:
    """`packages` is where test/protocols/cql/cassandra was fetched to."""

    def __init__(self, packages, directory, address, seed=None, settings=None, java_options=("-Xmx768m", "-XX:TieredStopAtLevel=1")):
        self.address, self.log = address, directory / "log"
        directory.mkdir(parents=True)
        (directory / "logback.xml").write_text(LOGGING)
        (directory / "cassandra.yaml").write_text(
            json.dumps(
                {
                    "cluster_name": "peer",
                    "num_tokens": 16,
                    "partitioner": "org.apache.cassandra.dht.Murmur3Partitioner",
                    "auto_bootstrap": False,
                    "endpoint_snitch": "SimpleSnitch",
                    "listen_address": address,
                    "rpc_address": address,
                    "auto_snapshot": False,
                    "materialized_views_enabled": True,
                    "sasi_indexes_enabled": True,
                    "seed_provider": [
                        {"class_name": "org.apache.cassandra.locator.SimpleSeedProvider", "parameters": [{"seeds": seed or address}]}
                    ],
                    **(settings or {"commitlog_sync": "periodic", "commitlog_sync_period": "10s"}),
                }
            )
        )
        libraries = packages / "java/lib"
        with self.log.open("w") as log:
            self.process = subprocess.Popen(
                [
                    next(Path("/usr/lib/jvm").glob("java-17-openjdk-*/bin/java")),  # the latest that Cassandra 5.0 supports
                    *java_options,
                    *(f"--add-opens=java.base/{name}=ALL-UNNAMED" for name in OPENED),
                    f"-javaagent:{next(libraries.glob('jamm-*.jar'))}",
                    f"-Dcassandra.config=file://{directory}/cassandra.yaml",
                    f"-Dcassandra.storagedir={directory}/data",
                    f"-Dlogback.configurationFile={directory}/logback.xml",
                    "-Dcassandra-foreground=yes",
                    "-Dcassandra.skip_wait_for_gossip_to_settle=0",
                    "-Duser.timezone=UTC",
                    "-cp",
                    f"{libraries}/*:{packages}/java/classes",
                    "Software",
                ],
                stdin=subprocess.DEVNULL,
                stdout=log,
                stderr=log,
                cwd=directory,
            )

    def wait(self):
        deadline = time.monotonic() + 300
        while self.process.poll() is None and time.monotonic() < deadline:
            with socket.socket() as probe:
                if probe.connect_ex((self.address, 9042)) == 0:
                    return
            time.sleep(0.2)
        raise RuntimeError(f"Cassandra did not start:\n{self.log.read_text()[-3000:]}")

    def stop(self):
        self.process.kill()
        self.process.wait()

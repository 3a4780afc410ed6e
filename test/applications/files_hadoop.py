#!/usr/bin/env python3
"""Hadoop's contract tests over WebHDFS, and a Spark job through s3a."""

import re

from demo_cluster import BINARY, DemoCluster, claim, main, run
from software import fetched


def run_java(name, url):
    home = BINARY.parent / name
    fetched(["java"], home)
    opened = [f"--add-opens=java.base/{package}=ALL-UNNAMED" for package in ("java.nio", "sun.nio.ch")]
    options = ["-XX:TieredStopAtLevel=1", "-XX:+UseSerialGC", *opened, "-cp", f"{home}/java/lib/*:{home}/java/classes"]
    done = run(
        "java", *options, "Software", url, timeout=600, environment={"AWS_EC2_METADATA_DISABLED": "true", "SPARK_LOCAL_IP": "127.0.0.1"}
    )
    claim(done.code == 0, f"{name} runs", done.err[-4000:])
    print(done.out)
    return done.out


def contract_tests_pass(demo):
    report = run_java("hadoop", f"webhdfs://{demo.nodes['n1']['address']}:9870/")
    claim(int(re.search(r"^passed (\d+)", report, re.M)[1]) >= 95, "at least 95 pass")


def spark_reads_and_writes_parquet(demo):
    claim(demo.coterie("fs", "mb", "lake").code == 0, "the bucket is created")
    claim(f"total {sum(range(1_000_000))}" in run_java("spark", f"http://{demo.nodes['n2']['address']}:9000"), "the sum is right")


if __name__ == "__main__":
    main(contract_tests_pass, spark_reads_and_writes_parquet, cluster=DemoCluster(stable_leaders=True))

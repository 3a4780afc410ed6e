#!/usr/bin/env python3
"""Files on nodes that use TLS, are rebalanced and drained, or have several disks."""

import tempfile
from pathlib import Path

from demo_cluster import DemoCluster, claim, does, main, wait_for
from files_support import MIB, connect, noise, read, send


def only_copies_are_moved_over_tls():
    with DemoCluster(nodes=4, options=("--tls",)) as demo:
        files = {str(number): noise(MIB, number) for number in range(24)}
        (demo.path / "up").mkdir()
        for name, data in files.items():
            (demo.path / "up" / name).write_bytes(data)
        does(demo, "fs", "mb", "single", "--redundancy", "replicas-1")
        does(demo, "fs", "cp", "-r", demo.path / "up", "s3://single")

        def counts():
            return [len(list((demo.directory / node).glob("chunks/*/*/*"))) for node in demo.nodes]

        wait_for("the fragments are spread evenly", lambda: min(counts()) >= 4 and sum(counts()) == len(files), evidence=counts)
        does(demo, "node", "drain", "n4", "--wait", "--timeout", "5m", timeout=320)
        does(demo, "fs", "cp", "-r", "s3://single", demo.path / "down")
        claim(all((demo.path / "down" / name).read_bytes() == data for name, data in files.items()), "the drained node took nothing away")


def a_node_has_two_disks_and_a_domain():
    with tempfile.TemporaryDirectory() as disks:
        settings = {"COTERIE_CHUNK_DIRS": f"{disks}/a,{disks}/b", "COTERIE_S3_DOMAIN": "store.test"}
        with DemoCluster(nodes=1, environment=settings) as demo:
            s3 = connect(demo)
            s3.create_bucket(Bucket="disks")
            for number in range(40):
                send(demo, "PUT", f"/{number}", noise(100_000, number), {"Host": "disks.store.test:9000"})
            claim(all(read(s3, "disks", str(number)) == noise(100_000, number) for number in range(40)), "the host names the bucket")
            claim(all(any(Path(disks, disk).glob("chunks/*/*/*")) for disk in "ab"), "both disks hold fragments")


if __name__ == "__main__":
    main(only_copies_are_moved_over_tls, a_node_has_two_disks_and_a_domain)

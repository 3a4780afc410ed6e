#!/usr/bin/env python3
"""Files as part of the cluster's health: status, doctor, drains, removals and chunk directories."""

from demo_cluster import DemoCluster, claim, does, main, wait_for
from protocols.files.files_support import MIB, lose_chunks, noise, send

SIZE = MIB // 2
SLOW_REPAIR = {"COTERIE_CHUNK_REPAIR_RATE": "1MiB", "COTERIE_REACTORS": "1"}


def upload(demo, bucket, numbers):
    for number in numbers:
        wait_for("the upload succeeds", lambda n=number: send(demo, "PUT", f"/{bucket}/{n}", noise(SIZE, n))[0] == 200)


def fill(demo, redundancy, count):
    """A bucket that is named for its redundancy."""
    does(demo, "fs", "mb", redundancy, "--redundancy", redundancy)
    upload(demo, redundancy, range(count))


def readable(demo, bucket, count):
    return all(send(demo, "GET", f"/{bucket}/{number}")[:2] == (200, noise(SIZE, number)) for number in range(count))


def fragments(directory):
    return list(directory.glob("chunks/*/*/*"))


def await_healthy(demo):
    """The verdict on the chunks at that moment."""
    return demo_status(demo, "--wait", "healthy", "--timeout", "5m", code=0)["data"][0]


def demo_status(demo, *words, code=None):
    done = demo.coterie("status", "--output", "json", *words, timeout=320)
    claim(code in (None, done.code), f"status exits with {code}", done)
    return done.json()


def await_census(demo, **expected):
    def matches():
        return any(data["current"] and expected.items() <= data.items() for data in demo_status(demo)["data"])

    wait_for(f"the census reports {expected}", matches, evidence=lambda: demo.coterie("status"))


def healthy_means_that_every_fragment_exists():
    with DemoCluster(nodes=4, environment=SLOW_REPAIR) as demo:
        fill(demo, "replicas-3", 16)
        data = await_healthy(demo)
        claim((data["degraded"], data["can_lose"]) == (0, 2), "three replicas survive two losses", data)
        claim("MiB used" in does(demo, "status"), "status shows the disks")

        does(demo, "fault", "kill", "n4")
        await_census(demo, total=16, unreadable=0, can_lose=1)
        data = demo_status(demo)["data"][0]
        claim(data["degraded"] > 0 and data["repair_bytes"] == data["degraded"] * SIZE, "it counts what is left to repair", data)
        does(demo, "node", "remove", "n4")
        await_healthy(demo)
        does(demo, "fs", "fsck", "replicas-3")

        does(demo, "fault", "kill", "n3")
        lose_chunks(demo, "n3")
        does(demo, "fault", "restart", "n3")
        await_healthy(demo)
        claim(len(fragments(demo.directory / "n3")) >= 16, "the empty disk was filled before the cluster was healthy")


def the_last_copies_are_kept():
    with DemoCluster(nodes=4, environment=SLOW_REPAIR) as demo:
        fill(demo, "replicas-4", 2)
        does(demo, "node", "drain", "n4")
        reason = "2 fragments left: coterie-files 2 (no other node can take them"
        wait_for("the drain names its reason", lambda: reason in does(demo, "node", "list"), evidence=lambda: does(demo, "node", "list"))
        does(demo, "node", "undrain", "n4")
        for number in range(2):
            claim(send(demo, "DELETE", f"/replicas-4/{number}")[0] == 204, "the object is deleted")
        await_census(demo, total=0)

        does(demo, "keyspace", "create", "lonely", "--replication", "raft", "--replicas", "1")
        (lonely,) = (one for one in demo.coterie("keyspace", "list", "--output", "json").json() if one["name"] == "lonely")
        refused = demo.coterie("node", "remove", lonely["shards"][0]["replicas"][0]["name"])
        claim("last copies of 1 shard of keyspace lonely" in refused.err, "the only replica of a shard is kept", refused)
        does(demo, "keyspace", "drop", "lonely", "--yes")

        does(demo, "fs", "mb", "single", "--redundancy", "replicas-1")
        wait_for("the upload succeeds", lambda: send(demo, "PUT", "/single/k", noise(SIZE), node="n4")[0] == 200)
        does(demo, "fault", "kill", "n4")
        await_census(demo, unreadable=1, can_lose=0)
        refused = demo.coterie("node", "remove", "n4")
        claim("last copies of 1 chunk of keyspace coterie-files" in refused.err, "the only fragment of a chunk is kept", refused)
        does(demo, "node", "remove", "n4", "--allow-data-loss")
        await_census(demo, unreadable=1)
        demo_status(demo, code=6)
        doctor = demo.coterie("doctor", "--data-dir", demo.path)
        claim(doctor.code == 8 and "1 cannot be read" in doctor.out, "doctor reports the loss", doctor)
        wait_for("the object is deleted", lambda: send(demo, "DELETE", "/single/k")[0] == 204)
        await_healthy(demo)


def stored_objects_follow_their_bucket():
    with DemoCluster(nodes=3, environment={"COTERIE_REACTORS": "1"}) as demo:
        fill(demo, "replicas-1", 3)
        fill(demo, "xor-2-1", 2)
        await_census(demo, total=5, can_lose=0)
        does(demo, "fs", "alter", "replicas-1", "--redundancy", "replicas-3")
        claim(await_healthy(demo)["can_lose"] == 1, "the cluster is healthy only once the objects have their copies")
        does(demo, "fault", "kill", "n3")
        does(demo, "fs", "alter", "replicas-1", "--redundancy", "xor-2-1")
        blocked = "chunks of bucket replicas-1 cannot be converted yet: it needs 3 nodes that are up and have free disk space"
        await_census(demo, pending=["3 chunks of bucket replicas-1 are being converted to xor-2-1", blocked])
        does(demo, "fault", "restart", "n3")
        await_census(demo, pending=[], degraded=0)
        lose_chunks(demo, "n1")
        claim(readable(demo, "replicas-1", 3), "the objects survive the loss of the disk that they were written to")


def restart_with(demo, chunk_dir):
    """Restarts n1 with that chunk directory, or with none."""
    does(demo, "fault", "kill", "n1")
    config = demo.directory / "n1.toml"
    lines = [line for line in config.read_text().splitlines() if not line.startswith("chunk_dirs")]
    config.write_text("\n".join([f'chunk_dirs = "{chunk_dir}"'] * bool(chunk_dir) + lines) + "\n")
    demo.coterie("fault", "restart", "n1")


def chunk_directories_have_an_owner():
    with DemoCluster(nodes=1) as demo:
        first, second = demo.path / "first", demo.path / "second"
        fill(demo, "replicas-1", 1)
        await_healthy(demo)
        (demo.directory / "n1/chunks/owner").unlink()  # as an earlier release has left it
        for count, directory in enumerate((first, second, None), start=1):
            restart_with(demo, directory)
            await_healthy(demo)
            claim(readable(demo, "replicas-1", count), f"with {directory}, the earlier directories are still read")
            upload(demo, "replicas-1", [count])
        claim(len(fragments(first)) == len(fragments(second)) == 1, "only a configured directory gets new fragments")

        marker = first / "chunks/owner"
        marker.write_text("cluster-id 0000000000000001\nnode 1\n")
        restart_with(demo, first)
        log = (demo.directory / "n1.log").read_text
        wait_for("another cluster's directory is refused", lambda: demo.process_gone("n1") and "COT-2006" in log(), evidence=log)

        marker.unlink()
        address = demo.nodes["n1"]["address"]
        founded = demo.coterie("start", "--listen-host", address, "--data-dir", demo.path / "new", "--chunk-dirs", first)
        claim("COT-2006" in founded.err and fragments(first), "a new cluster refuses fragments without a marker too", founded)


if __name__ == "__main__":
    main(
        healthy_means_that_every_fragment_exists,
        the_last_copies_are_kept,
        stored_objects_follow_their_bucket,
        chunk_directories_have_an_owner,
    )

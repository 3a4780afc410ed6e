#!/usr/bin/env python3
"""Files while nodes die and disks corrupt or lose fragments, and backups."""

from concurrent.futures import ThreadPoolExecutor

from demo_cluster import NETWORK, DemoCluster, claim, does, main, wait_for
from protocols.files.files_support import MIB, code_of, connect, lose_chunks, noise, read, url_of

BUCKETS = ("replicas-3", "rs-3-2")
DATA = noise(4 * MIB + 5)


def fragments(demo):
    return set(demo.directory.glob("n*/chunks/*/*/*"))


def flip(path):
    with open(path, "r+b") as file:
        first = file.read(1)
        file.seek(0)
        file.write(bytes([first[0] ^ 1]))


def await_repair(demo):
    def check():
        return [demo.coterie("fs", "fsck", "--deep", bucket) for bucket in BUCKETS]

    wait_for("all fragments are intact", lambda: not any(done.code for done in check()), evidence=lambda: list(map(str, check())))


def flipped_bytes_are_not_served_and_are_repaired(demo):
    s3 = connect(demo)
    for bucket in BUCKETS:
        does(demo, "fs", "mb", bucket, "--redundancy", bucket)
        before = fragments(demo)
        s3.put_object(Bucket=bucket, Key="k", Body=DATA)
        for path in sorted(fragments(demo) - before)[:2]:
            flip(path)
        claim(all(read(connect(demo, node), bucket, "k") == DATA for node in demo.nodes), f"every node serves {bucket} correctly")
    await_repair(demo)
    lose_chunks(demo, "n3")
    await_repair(demo)


def too_much_damage_is_an_error(demo):
    s3 = connect(demo)
    does(demo, "fs", "mb", "single", "--redundancy", "replicas-1")
    before = fragments(demo)
    s3.put_object(Bucket="single", Key="k", Body=DATA)
    (path,) = fragments(demo) - before
    flip(path)
    claim(code_of(read, s3, "single", "k") == "ServiceUnavailable", "it is not served")
    checked = demo.coterie("fs", "fsck", "--deep", "single")
    claim(checked.code == 8 and "UNREADABLE k" in checked.out, "fsck names it", checked)
    s3.delete_object(Bucket="single", Key="k")
    wait_for("its file is collected", lambda: not path.exists())


def one_code_becomes_another(demo):
    s3 = connect(demo)
    does(demo, "fs", "mb", "recoded", "--redundancy", "xor-2-1")
    s3.put_object(Bucket="recoded", Key="k", Body=DATA)
    does(demo, "fs", "alter", "recoded", "--redundancy", "rs-3-2")
    (data,) = demo.coterie("status", "--wait", "healthy", "--timeout", "5m", "--output", "json", timeout=320).json()["data"]
    claim(data["can_lose"] == 2 and read(s3, "recoded", "k") == DATA, "a healthy cluster has converted the object", data)
    said = does(demo, "fs", "explain", "recoded")
    claim("survives the loss of 2 nodes" in said and "with 5 replicas" in said, "the metadata is as strong as the bucket", said)


def a_backup_goes_into_a_second_cluster(demo):
    with DemoCluster(nodes=1, first_address=f"{NETWORK}.101") as second:
        does(second, "fs", "mb", "backups")
        demo.environment.update(AWS_ENDPOINT_URL=url_of(second), AWS_ACCESS_KEY_ID="any", AWS_SECRET_ACCESS_KEY="any")
        does(demo, "backup", "create", "s3://backups/one", "--keyspace", "coterie-files")
        does(second, "fault", "kill", "n1")
        does(second, "fault", "restart", "n1")
        does(demo, "keyspace", "drop", "coterie-files", "--yes")
        does(demo, "backup", "restore", "s3://backups/one")
    claim(all(read(connect(demo), bucket, "k") == DATA for bucket in BUCKETS), "the objects are restored")
    await_repair(demo)


def uploads_survive_a_killed_node(demo):
    s3 = connect(demo)

    def upload(number):
        if number == 30:
            does(demo, "fault", "kill", "n2")
        return code_of(s3.put_object, Bucket=BUCKETS[number % 2], Key=str(number), Body=noise(MIB + number, number))

    with ThreadPoolExecutor(10) as pool:
        codes = list(pool.map(upload, range(100)))
    claim(not any(codes), "no upload fails", codes)
    claim(all(read(s3, BUCKETS[n % 2], str(n)) == noise(MIB + n, n) for n in range(100)), "all are readable")
    wait_for("replicas are rebuilt on the other nodes", lambda: demo.coterie("fs", "fsck", BUCKETS[0]).code == 0)
    does(demo, "fault", "restart", "n2")
    await_repair(demo)


if __name__ == "__main__":
    main(
        flipped_bytes_are_not_served_and_are_repaired,
        too_much_damage_is_an_error,
        one_code_becomes_another,
        a_backup_goes_into_a_second_cluster,
        uploads_survive_a_killed_node,
        cluster=DemoCluster(nodes=5, environment={"COTERIE_CHUNK_REPAIR_DELAY": "5s", "COTERIE_CHUNK_DELETE_DELAY": "1s"}),
    )

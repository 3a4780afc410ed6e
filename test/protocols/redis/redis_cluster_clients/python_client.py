"""redis-py's cluster client with its default settings. redis_cluster_clients.py runs it, and describes the steps.

usage: python_client.py SEED SECTION"""

import sys
import threading
import time

import redis
from redis.cluster import RedisCluster

SEED, NAME = sys.argv[1:3]
LAST_KEYS = 64


def key(number):
    return f"{NAME}:{number}"


def run():
    client = RedisCluster(host=SEED, port=6379, decode_responses=True)
    finished = threading.Event()
    threading.Thread(target=lambda: (sys.stdin.read(), finished.set()), daemon=True).start()
    written, errors, last = 0, [], None
    while last is None or written < last:
        if last is None and finished.is_set():
            last = written + LAST_KEYS
        try:
            client.set(key(written), written)
            written += 1
            if written == 20:
                print("ready", NAME, flush=True)
        except (redis.RedisError, redis.exceptions.RedisClusterException) as error:
            errors.append(repr(error))
        time.sleep(0.02)
    pipeline = client.pipeline()
    for number in range(written):
        pipeline.get(key(number))
    assert pipeline.execute() == [str(number) for number in range(written)], "an acknowledged write is lost"
    assert sorted(client.scan_iter(f"{NAME}:*", count=100)) == sorted(map(key, range(written))), "SCAN misses or repeats a key"
    sha = client.script_load("return redis.call('GET', KEYS[1])")
    assert [client.evalsha(sha, 1, key(number)) for number in range(8)] == [str(number) for number in range(8)]
    return f"{written} keys, {len(errors)} errors {errors[:1]}"


try:
    print("ok", NAME, run())
except Exception as error:
    print("FAILED", NAME, repr(error))

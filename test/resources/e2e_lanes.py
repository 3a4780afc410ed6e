#!/usr/bin/env python3
"""Nodes with several reactors, with an unmodified Redis client: pipelines run as on one, connections live on all of
them and are seen by each, replicas agree, and what was acknowledged is there after kill -9, however many reactors the nodes are started with next."""

import random

from demo_cluster import DemoCluster, claim, main, wait_for
from support.redis_client import plain_redis

KEYS = 3000


def client(demo, name):
    return plain_redis(host=demo.nodes[name]["address"], port=6379, db=demo.database, socket_timeout=60,
                       decode_responses=True)


def live_on_several_lanes(demo):
    clients = [client(demo, "n1") for _ in range(6)]
    for number in range(30):
        for one in clients:
            one.set(f"of{number}", number)
    for number, one in enumerate(clients):
        claim(one.get("of29") == "29" and one.client_setname(f"c{number}") and one.get("of3") == "3",
              "a connection goes to the first lane and on")
    for number in range(300):
        for one in clients:
            one.get(f"of{number % 30}")
    seen = plain_redis(host=demo.nodes["n1"]["address"], decode_responses=True)
    lanes = {entry["lane"] for entry in seen.client_list() if entry["name"].startswith("c")}
    claim(lanes == {"0", "1", "2"}, "connections live on all lanes", lanes)
    wait_for("what other lanes served is counted", lambda: seen.info("commandstats")["cmdstat_get"]["calls"] >= 300 * len(clients))


def pipelines_run_in_order_and_outlive_any_number_of_reactors():
    with DemoCluster(nodes=3, environment={"COTERIE_REACTORS": "3"}) as demo:
        made = demo.coterie("keyspace", "create", "many", "--replication", "leaderless", "--read", "1", "--write", "2")
        claim(made.code == 0, "a keyspace is made", made)
        listed = demo.coterie("keyspace", "list", "--output", "json").json()
        demo.database = next(keyspace["redis_database"] for keyspace in listed if keyspace["name"] == "many")
        wait_for("it is served", lambda: demo.settled() and all(client(demo, name).ping() for name in demo.nodes))
        numbers, expected = random.Random(7), {}
        for name in demo.nodes:
            pipeline, replies = client(demo, name).pipeline(transaction=False), []
            for _ in range(KEYS):
                key = f"key{numbers.randrange(KEYS)}"
                if numbers.random() < 0.3:
                    pipeline.get(f"{name}{key}")
                    replies.append(expected.get(f"{name}{key}"))
                else:
                    expected[f"{name}{key}"] = str(numbers.random())
                    pipeline.set(f"{name}{key}", expected[f"{name}{key}"])
                    replies.append(True)
            claim(pipeline.execute() == replies, f"{name} answers in order what was written before")
        live_on_several_lanes(demo)
        lanes = demo.coterie("status")
        claim("reactor 0" in lanes.out and "2 " in lanes.out, "status shows how busy each lane is", lanes)

        def all_there(name):
            pipeline = client(demo, name).pipeline(transaction=False)
            for key in expected:
                pipeline.get(key)
            return pipeline.execute() == list(expected.values())

        for name in demo.nodes:
            wait_for(f"{name} has what the others wrote", lambda: all_there(name))
        for reactors in (1, 2):
            demo.environment["COTERIE_REACTORS"] = str(reactors)
            for name in demo.nodes:
                killed = demo.coterie("fault", "kill", name)
                claim(killed.code == 0, f"{name} is killed", killed)
            for name in demo.nodes:
                wait_for(f"{name} starts again", lambda: demo.coterie("fault", "restart", name).code == 0)
            for name in demo.nodes:
                wait_for(f"{name} has everything with {reactors} reactors", lambda: all_there(name))


if __name__ == "__main__":
    main(pipelines_run_in_order_and_outlive_any_number_of_reactors)

#!/usr/bin/env python3
"""Raft groups and sessions on several reactors, with unmodified SQL, Kafka, Redis and HTTP clients."""

import base64
import contextlib
import hashlib
import http.client
import json
import select
import threading
import urllib.request
from concurrent.futures import ThreadPoolExecutor

import psycopg2
import redis

from demo_cluster import claim, does, main, run, wait_for
from protocols.postgres.e2e_sql import SqlCluster
from protocols.postgres.e2e_sql_integrity import ask
from protocols.postgres.e2e_sql_sessions import expect, session
from support.redis_client import plain_redis

REACTORS = 3
PARTITIONS = 6


def metric(demo, name):
    """The samples of n1, in the order of their labels."""
    with urllib.request.urlopen(f"http://{demo.nodes['n1']['address']}:7070/metrics", timeout=30) as response:
        lines = response.read().decode().splitlines()
    return [float(line.split()[-1]) for line in lines if line.startswith(name)]


def serves_sql(demo):
    with contextlib.suppress(psycopg2.OperationalError), session(demo) as one:
        return ask(one, "SELECT 1") == [(1,)]
    return False


def kill(demo):
    claim(demo.coterie("fault", "kill", "n1").code == 0, "the node is killed")
    wait_for("the node has ended", lambda: demo.process_gone("n1"))


def start(demo, reactors):
    demo.environment["COTERIE_REACTORS"] = str(reactors)
    started = demo.coterie("fault", "restart", "n1")
    claim(started.code == 0, "the node starts", started)
    wait_for("SQL is served", lambda: serves_sql(demo))


@contextlib.contextmanager
def sessions_on_all_reactors(demo):
    """A new connection goes to the reactor that has the fewest."""
    wait_for("SQL is served", lambda: serves_sql(demo))
    with contextlib.ExitStack() as stack:
        yield [stack.enter_context(session(demo)) for _ in range(2 * REACTORS)]


def definitions_and_sequences_are_shared(demo):
    with sessions_on_all_reactors(demo) as sessions:
        expect(sessions[0], "CREATE TABLE shared (id serial PRIMARY KEY)")
        for number, one in enumerate(sessions):
            expect(one, f"ALTER TABLE shared ADD c{number} int DEFAULT {number}")
            for other in sessions:
                expect(other, (f"INSERT INTO shared DEFAULT VALUES RETURNING c{number}", [(number,)]))
        expect(sessions[1], ("SELECT count(DISTINCT id) FROM shared", [(len(sessions) ** 2,)]))
        pids = {ask(one, "SELECT pg_backend_pid()")[0] for one in sessions}
        claim(len(pids) == len(sessions), "each session has its own process ID", pids)


def notifications_arrive_once_and_in_order(demo):
    with sessions_on_all_reactors(demo) as sessions:
        for one in sessions:
            expect(one, "LISTEN news")
        sent = [str(number) for number in range(60)]
        for number, payload in enumerate(sent):
            expect(sessions[number % len(sessions)], f"NOTIFY news, '{payload}'")
        for one in sessions:
            while len(one.notifies) < len(sent) and select.select([one], [], [], 30)[0]:
                one.poll()
            received = [notification.payload for notification in one.notifies]
            claim(received == sent, "a listener receives all notifications in order", received)


def cancel_until(connection, ended):
    while not ended.wait(0.2):  # the first request may come before the statement
        connection.cancel()


def a_cancel_request_finds_its_session(demo):
    with sessions_on_all_reactors(demo) as sessions:
        for one in sessions:
            ended = threading.Event()
            canceller = threading.Thread(target=cancel_until, args=(one, ended))
            canceller.start()
            result = ask(one, "SELECT pg_sleep(60)")
            ended.set()
            canceller.join()
            claim(result == "57014", "the statement is cancelled", result)


def locks_exclude_sessions_of_other_reactors(demo):
    def increment(connection):
        for _ in range(20):
            expect(connection, "BEGIN")
            value = ask(connection, "SELECT value FROM counter FOR UPDATE")[0][0]
            expect(connection, f"UPDATE counter SET value = {value + 1}", "COMMIT")

    with sessions_on_all_reactors(demo) as sessions, ThreadPoolExecutor(len(sessions)) as pool:
        expect(sessions[0], "CREATE TABLE counter AS SELECT 0 AS value", "SELECT pg_advisory_lock(7)")
        for other in sessions[1:]:
            expect(other, ("SELECT pg_try_advisory_lock(7)", [(False,)]))
        list(pool.map(increment, sessions))
        expect(sessions[0], ("TABLE counter", [(20 * len(sessions),)]))


def kcat(demo, *words, stdin=""):
    done = run("kcat", "-b", demo.nodes["n1"]["address"], *words, stdin=stdin)
    claim(done.code == 0, f"kcat {words} succeeds", done)
    return done.out


def data_outlives_any_number_of_reactors(demo):
    wait_for("a topic is created", lambda: demo.coterie("stream", "create", "clicks", "--partitions", PARTITIONS).code == 0)
    wait_for("every reactor has groups", lambda: [count > 0 for count in metric(demo, "coterie_lane_raft_groups")] == [True] * REACTORS)
    with session(demo) as one:
        expect(one, "CREATE TABLE starts (reactors int)")
    records, starts = [], []
    for reactors in (1, 4, 2, REACTORS):
        more = [f"{reactors}-{number}" for number in range(100)]
        kcat(demo, "-P", "-t", "clicks", "-K", ":", stdin="".join(f"{record}:{record}\n" for record in more))
        records += more
        with session(demo) as one:
            expect(one, f"INSERT INTO starts VALUES ({reactors})")
        starts.append((reactors,))
        kill(demo)
        start(demo, reactors)
        read = kcat(demo, "-G", f"group{reactors}", "-X", "auto.offset.reset=earliest", "-e", "-q", "clicks").split()
        claim(sorted(read) == sorted(records), f"a consumer group reads every record with {reactors} reactors", len(read))
        with session(demo) as one:
            expect(one, ("TABLE starts ORDER BY 1", sorted(starts)))


def key_value_clients(demo, prefix, options=("--replication", "raft")):
    """Creates a keyspace on each reactor, and returns a Redis client of each by its name."""
    names = [f"{prefix}{number}" for number in range(REACTORS)]
    for name in names:
        does(demo, "keyspace", "create", name, *options, "--replicas", 1)
    listed = demo.coterie("keyspace", "list", "--output", "json").json()
    return {
        one["name"]: plain_redis(demo.nodes["n1"]["address"], db=one["redis_database"], decode_responses=True, socket_timeout=60)
        for one in listed
        if one["name"] in names
    }


def key_value_keyspaces_take_their_connections_along(demo):
    clients = key_value_clients(demo, "raft") | key_value_clients(demo, "primary", ("--replication", "primary", "--ack", "async"))
    for name, one in clients.items():
        one.client_setname(name)
        claim([one.incr("count") for _ in range(20)] == list(range(1, 21)), "each increment is applied once")
    connections = plain_redis(demo.nodes["n1"]["address"], decode_responses=True).client_list()
    for prefix in ("raft", "primary"):
        used = {one["lane"] for one in connections if one["name"].startswith(prefix)}
        claim(len(used) == REACTORS, f"the {prefix} keyspaces are served on all reactors", connections)
    for count, reactors in enumerate((1, 4, REACTORS), start=21):
        kill(demo)
        start(demo, reactors)
        wait_for("the node is ready", lambda: demo.ready("n1"))
        claim([one.incr("count") for one in clients.values()] == [count] * len(clients), f"all data is there with {reactors} reactors")


def other_protocols_use_every_reactor(demo):
    keys = [f"key{number}" for number in range(24)]
    clients = key_value_clients(demo, "lww", ("--replication", "leaderless", "--conflict", "lww", "--durability", "quorum-fsync"))
    clients |= key_value_clients(demo, "paxos", ("--replication", "paxos"))
    clients |= key_value_clients(demo, "sites", ("--replication", "multi-leader", "--conflict", "lww", "--durability", "quorum-fsync"))
    for name, one in clients.items():
        one.client_setname(name)
        claim(all(one.set(key, name, nx=True) for key in keys), "a conditional write to a new key succeeds")

    def reactors_of(prefix):
        for one in clients.values():
            one.get(keys[0])
        connections = plain_redis(demo.nodes["n1"]["address"], decode_responses=True).client_list()
        return {one["lane"] for one in connections if one["name"].startswith(prefix)}

    wait_for(
        "each protocol is served on all reactors", lambda: all(len(reactors_of(prefix)) == REACTORS for prefix in ("lww", "paxos", "sites"))
    )
    with urllib.request.urlopen(f"http://{demo.nodes['n1']['address']}:7070/status", timeout=30) as response:
        claim([site["leads"] for site in json.load(response)["sites"]] == [True] * REACTORS, "the status shows each site leader")
    for reactors in (1, 4, REACTORS):
        kill(demo)
        start(demo, reactors)
        wait_for("the node is ready", lambda: demo.ready("n1"))
        for name, one in clients.items():
            claim(not any(one.set(key, "late", nx=True) for key in keys), f"conditions hold with {reactors} reactors")
            claim(one.mget(keys) == [name] * len(keys) and one.dbsize() == len(keys), "all data is there")
    for name in clients:
        does(demo, "backup", "create", demo.path / name, "--keyspace", name)
        does(demo, "backup", "restore", demo.path / name, "--keyspace", name, "--as", f"{name}copy")
        claim(name in demo.coterie("kv", "get", f"{name}copy", keys[0]).out, "a backup restores it")


def redis_features_reach_every_reactor(demo):
    clients = list(key_value_clients(demo, "features").values())
    script = clients[0].script_load("return redis.call('PUBLISH', 'news', 'hello')")
    with clients[0].pubsub() as subscriber, ThreadPoolExecutor(1) as pool:
        subscriber.psubscribe("new*", "__keyevent@*:expired")
        claim(all(subscriber.get_message(timeout=30) for _ in range(2)), "the subscriptions are confirmed")
        for one in clients:
            claim(one.evalsha(script, 0) == 1, "a script that was loaded in any database counts the subscriber")
            claim(subscriber.get_message(timeout=30)["data"] == "hello", "its message arrives")
            one.config_set("notify-keyspace-events", "Ex")
            one.set("brief", 1, px=1)
            claim(subscriber.get_message(timeout=30)["data"] == "brief", "a key that nobody reads expires")
            popped = pool.submit(one.blpop, "jobs", 30)
            wait_for("the client is blocked", lambda: clients[0].info("clients")["blocked_clients"] == 1)
            one.rpush("jobs", "first")
            claim(popped.result() == ("jobs", "first"), "it is woken")
            with one.pipeline() as transaction, contextlib.suppress(redis.WatchError):
                transaction.watch("guarded")
                one.set("guarded", "theirs")
                transaction.multi()
                transaction.set("guarded", "mine").execute()
            claim(one.get("guarded") == "theirs", "WATCH notices another client's write")
    wait_for("a subscriber that has left is not counted", lambda: not any(one.evalsha(script, 0) for one in clients))


def all_databases_share_one_script_cache(demo):
    clients = list(key_value_clients(demo, "scripts").values())
    for number, one in enumerate(clients):
        for in_transaction in (False, True):
            text = f"return {number}"
            sha1 = hashlib.sha1(text.encode()).hexdigest()
            one.pipeline(in_transaction).eval(text, 0).execute()
            claim(all(other.script_exists(sha1)[0] for other in clients), "EVAL caches a script for all databases")
            claim(all(other.evalsha(sha1, 0) == number for other in clients), "EVALSHA runs it in each")
            one.pipeline(in_transaction).script_flush().execute()
            claim(not any(other.script_exists(sha1)[0] for other in clients), "SCRIPT FLUSH removes it from all")


def operators_reach_key_value_keyspaces_on_every_reactor(demo):
    for name, one in key_value_clients(demo, "tools").items():
        does(demo, "kv", "put", name, "owner", name)
        claim(one.get("owner") == name, "Redis reads what the admin API wrote")
        first = demo.coterie("feed", name, "--from", "start", "--count", 1, "--output", "json").json()
        one.set("later", "written")
        changes = demo.coterie("feed", name, "--from", first["source"]["position"], "--count", 1)
        claim("written" in changes.out, "the feed goes on from its position", changes)
        does(demo, "backup", "create", demo.path / name, "--keyspace", name)
        does(demo, "backup", "restore", demo.path / name, "--keyspace", name, "--as", f"{name}copy")
        claim(name in demo.coterie("kv", "get", f"{name}copy", "owner").out, "a backup restores it")


def etcd_watches_work_on_every_reactor(demo):
    def post(path, body):
        connection = stack.enter_context(contextlib.closing(http.client.HTTPConnection(demo.nodes["n1"]["address"], 2379, timeout=60)))
        connection.request("POST", path, json.dumps(body))
        return connection.getresponse()

    key = base64.b64encode(b"watched").decode()
    before = metric(demo, "coterie_watchers")
    with contextlib.ExitStack() as stack:
        watches = [post("/v3/watch", {"create_request": {"key": key}}) for _ in range(REACTORS)]
        claim(all(json.loads(watch.readline())["result"]["created"] for watch in watches), "the watches begin")
        claim(metric(demo, "coterie_watchers") == [before[0] + REACTORS], "they are counted")
        for _ in range(REACTORS):
            revision = json.load(post("/v3/kv/put", {"key": key}))["header"]["revision"]
            seen = [json.loads(watch.readline())["result"]["events"][0]["kv"]["mod_revision"] for watch in watches]
            claim(seen == [revision] * REACTORS, "each watch sees the put", seen)
    wait_for("the watches end with their connections", lambda: metric(demo, "coterie_watchers") == before)


def a_node_without_its_shard_table_refuses_to_start(demo):
    wait_for("a topic is created", lambda: demo.coterie("stream", "create", "views", "--partitions", PARTITIONS).code == 0)
    kcat(demo, "-P", "-t", "views", stdin="kept\n")
    kill(demo)
    table = next(demo.directory.rglob("shard-table"))
    aside = table.rename(demo.path / "aside")
    demo.coterie("fault", "restart", "n1")
    wait_for("it says why", lambda: "the shard table is missing" in (demo.directory / "n1.log").read_text())
    wait_for("it has ended", lambda: demo.process_gone("n1"))
    aside.rename(table)
    start(demo, REACTORS)
    claim(kcat(demo, "-C", "-t", "views", "-e", "-q") == "kept\n", "the refused start has removed nothing")


if __name__ == "__main__":
    main(
        definitions_and_sequences_are_shared,
        notifications_arrive_once_and_in_order,
        a_cancel_request_finds_its_session,
        locks_exclude_sessions_of_other_reactors,
        data_outlives_any_number_of_reactors,
        a_node_without_its_shard_table_refuses_to_start,
        etcd_watches_work_on_every_reactor,
        key_value_keyspaces_take_their_connections_along,
        other_protocols_use_every_reactor,
        redis_features_reach_every_reactor,
        all_databases_share_one_script_cache,
        operators_reach_key_value_keyspaces_on_every_reactor,
        cluster=SqlCluster(nodes=1, environment={"COTERIE_REACTORS": str(REACTORS)}),
    )

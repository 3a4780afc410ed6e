#!/usr/bin/env python3
"""A user's limits on connections and requests hold over all protocols and reactors of a node, and leave other users alone."""

import base64
import contextlib
import json

import psycopg2
import redis

from demo_cluster import DemoCluster, claim, does, main, wait_for
from support.data_models import send
from support.redis_client import plain_redis

demo = DemoCluster(1, options=["--production-defaults"])


def host():
    return demo.nodes["n1"]["address"]


def redis_of(user):
    client = plain_redis(host(), username=user, password="secret", single_connection_client=True, socket_timeout=120)
    client.ping()
    return client


def sql_of(user):
    connection = psycopg2.connect(host=host(), user=user, password="secret", dbname="postgres")
    connection.autocommit = True
    return connection


def error_of(call):
    """The text of the error that the call raises, or None."""
    try:
        call()
    except (redis.RedisError, psycopg2.Error, OSError) as error:
        return str(error)
    return None


def limit(*words):
    does(demo, "user", "limit", "ann", *words)


def users_are_created(_):
    for user in ("root", "ann", "bob"):
        wait_for(f"{user} is created",
                 lambda user=user: demo.coterie("user", "add", user, "--new-password-file", "-", stdin="secret\n").code == 0)
    for user in ("ann", "bob"):
        does(demo, "user", "grant", user, "read,write", "*")
    does(demo, "auth", "enable")
    demo.environment.update(COTERIE_USER="root", COTERIE_PASSWORD="secret")
    for words in (["ann"], ["ann", "--connections", "many"], ["nobody", "--connections", "1"]):
        claim(demo.coterie("user", "limit", *words).code != 0, "a wrong limit is refused", words)


def connections_are_limited(_):
    limit("--connections", "3")
    wait_for("SQL is served", lambda: not error_of(lambda: sql_of("bob").close()))
    held = [redis_of("ann"), sql_of("ann"), redis_of("ann")]
    for connect, refusal in ((redis_of, "limit of 3 connections"), (sql_of, "too many connections for role")):
        wait_for("a fourth connection is refused",
                 lambda connect=connect, refusal=refusal: refusal in (error_of(lambda: connect("ann")) or ""))
        connect("bob").close()
    held.pop(1).close()
    wait_for("a closed connection makes room", lambda: not error_of(lambda: redis_of("ann").close()))
    limit("--connections", "0")
    wait_for("the limit is gone", lambda: not error_of(lambda: [sql_of("ann") for _ in range(5)]))


def sql_sets_the_connection_limit(_):
    with contextlib.closing(sql_of("root")) as root:
        cursor = root.cursor()
        cursor.execute("CREATE USER cy PASSWORD 'secret' CONNECTION LIMIT 1; GRANT CONNECT ON DATABASE postgres TO cy")
        cursor.execute("SELECT rolconnlimit FROM pg_roles WHERE rolname IN ('bob', 'cy') ORDER BY rolname")
        claim(cursor.fetchall() == [(-1,), (1,)], "pg_roles shows the limit")
        for wrong in ("0", "-2"):
            error = error_of(lambda wrong=wrong: cursor.execute(f"ALTER USER cy CONNECTION LIMIT {wrong}"))
            claim(error, "a wrong limit is refused", wrong)
        wait_for("a second connection is refused",
                 lambda: 'too many connections for role "cy"' in (error_of(lambda: [sql_of("cy") for _ in range(2)]) or ""))
        cursor.execute("ALTER USER cy CONNECTION LIMIT -1")
        wait_for("the limit is gone", lambda: not error_of(lambda: [sql_of("cy") for _ in range(3)]))


def over_http(user, port, method, target, body=None):
    def request():
        headers = {"Authorization": "Basic " + base64.b64encode(f"{user}:secret".encode()).decode()}
        status, text = send(host(), port, method, target, body, headers)
        if status != 200:
            raise OSError(f"{status} {text.decode()}")
    return request


def requests_are_limited(_):
    with contextlib.ExitStack() as stack:
        requests = {}
        for user in ("ann", "bob"):
            client, cursor = redis_of(user), stack.enter_context(contextlib.closing(sql_of(user))).cursor()
            requests[user] = [lambda client=client: client.get("k"), lambda cursor=cursor: cursor.execute("SELECT 1"),
                              over_http(user, 7070, "GET", "/keyspaces")]
        limit("--requests-per-second", "1")
        for limited, other in zip(requests["ann"], requests["bob"], strict=True):
            wait_for("requests beyond the rate are refused",
                     lambda limited=limited: any("1 requests a second" in (error_of(limited) or "") for _ in range(10)))
            claim(not any(error_of(other) for _ in range(10)), "another user is served")
            wait_for("the same connection is served again", lambda limited=limited: not error_of(limited))
    ann = next(user for user in json.loads(does(demo, "user", "list", "--output", "json"))["users"] if user["name"] == "ann")
    claim((ann["connections_max"], ann["requests_per_second"]) == (0, 1), "the list shows the limits", ann)


if __name__ == "__main__":
    main(users_are_created, connections_are_limited, sql_sets_the_connection_limit, requests_are_limited, cluster=demo)

#!/usr/bin/env python3
"""Clients that speak etcd's JSON gateway, and its Lock and Election services, against a demo cluster.

Patroni's own etcd3 back end, unmodified, keeps a leader key through the death of the node that leads; locks asked
for by JSON and taken by `etcdctl lock` are one line, which outlasts a leader, too."""

import base64
import contextlib
import http.client
import json
import logging
import socket
import threading

from patroni.dcs.etcd3 import Etcd3
from patroni.postgresql.mpp import get_mpp

from demo_cluster import DemoCluster, claim, main, wait_for

NODES = ["n1", "n2", "n3"]


def coded(text):
    return base64.b64encode(text.encode()).decode()


def decoded(text):
    return base64.b64decode(text).decode()


def post(demo, node, path, body, timeout=60):
    """The JSON that a node answers with."""
    connection = http.client.HTTPConnection(demo.nodes[node]["address"], 2379, timeout=timeout)
    with contextlib.closing(connection):
        connection.request("POST", path, json.dumps(body), {"Content-Type": "application/json"})
        answer = connection.getresponse()
        return answer.status, json.loads(answer.read())


def patroni(demo, name, **more):
    """What a Patroni of that name has of etcd: leases, a cache that a streaming watch keeps fresh, conditional puts."""
    return Etcd3({"scope": "pg", "name": name, "ttl": 180, "loop_wait": 1, "retry_timeout": 60,
                  "hosts": [f"{node['address']}:2379" for node in demo.nodes.values()], **more}, get_mpp({}))


def leader_key(demo):
    kvs = json.loads(demo.done("get", "-w", "json", "/service/pg/leader")).get("kvs", [])
    return {"name": decoded(kvs[0]["value"]), "since": kvs[0]["create_revision"], "lease": kvs[0]["lease"]} if kvs else None


def in_spite_of_failover(act):
    """Patroni raises what it could not do in time, and does it in its next round."""
    def once():
        with contextlib.suppress(Exception):
            return act()
    return once


def restart_all(demo):
    for node in NODES:
        if demo.process_gone(node):
            wait_for(f"{node} starts again", lambda node=node: demo.coterie("fault", "restart", node).code == 0)


def patroni_keeps_its_leader_key_through_a_failover(demo):
    # Who passes a user hears that there are none, and goes on.
    first, second = patroni(demo, "one", username="postgres", password="secret"), patroni(demo, "two")
    claim(first.initialize(create_new=True, sysid="7"), "the first bootstraps")
    claim(first.attempt_to_acquire_leader(), "the first becomes leader")
    claim(not second.attempt_to_acquire_leader(), "the second does not")
    claim(first.touch_member({"state": "running"}), "the first says how it is")
    before = leader_key(demo)
    claim(before["name"] == "one", "the key says who leads", before)
    wait_for("the second hears of it by its watch",
             lambda: (leader := second.get_cluster().leader) and leader.name == "one")

    claim(demo.coterie("fault", "kill", demo.leader()).code == 0, "the leading node is killed")
    for lsn in range(100, 105):
        wait_for("the first sees the cluster", in_spite_of_failover(first.get_cluster))
        wait_for("the first prolongs its leadership", in_spite_of_failover(lambda lsn=lsn: first.update_leader(first.get_cluster(), lsn)))
    claim(leader_key(demo) == before, "it is the same key, of the same lease", before, leader_key(demo))
    wait_for("the second hears on", in_spite_of_failover(lambda: second.get_cluster().status.last_lsn == 104))

    claim(first.delete_leader(first.get_cluster().leader), "the first steps down")
    wait_for("the second hears of that", in_spite_of_failover(lambda: not second.get_cluster().leader))
    claim(second.attempt_to_acquire_leader(), "the second becomes leader")
    claim(leader_key(demo)["name"] == "two", "the key says so")
    restart_all(demo)


class LockCall:
    """A lock asked for by JSON."""

    def __init__(self, demo, node, name):
        self.connection = http.client.HTTPConnection(demo.nodes[node]["address"], 2379, timeout=120)
        self.connection.request("POST", "/v3/lock/lock", json.dumps({"name": coded(name)}))
        self.key = None
        threading.Thread(target=self.wait, daemon=True).start()

    def wait(self):
        with contextlib.suppress(Exception):  # it was given up
            self.key = decoded(json.loads(self.connection.getresponse().read())["key"])

    def die(self):
        self.connection.sock.shutdown(socket.SHUT_RDWR)


def locks_are_one_line_for_all_clients(demo):
    leader = demo.leader()
    here = next(node for node in NODES if node != leader)
    keys = lambda: list(demo.get("--prefix", "job/", at=[here]))
    with demo.etcdctl_running("lock", "job", at=[here]) as holder:
        holder.waits_for("job/", "etcdctl has the lock")
        waiting = LockCall(demo, here, "job")
        wait_for("a client that speaks JSON stands in line", lambda: len(keys()) == 2)
        gone = LockCall(demo, here, "job")
        wait_for("another one stands behind it", lambda: len(keys()) == 3)
        gone.die()
        wait_for("it dies, and leaves no key", lambda: len(keys()) == 2)
        claim(demo.coterie("fault", "kill", leader).code == 0, "the leading node is killed")
        wait_for("another one leads", lambda: demo.etcdctl("put", "any", "1", at=[here]).code == 0)
        claim(waiting.key is None and len(keys()) == 2, "who waited still waits", waiting.key, keys())
    wait_for("once etcdctl gives the lock back, it goes to who waited", lambda: waiting.key)
    claim(keys() == [waiting.key], "and to nobody else", keys(), waiting.key)
    status, _ = post(demo, here, "/v3/lock/unlock", {"key": coded(waiting.key)})
    claim(status == 200 and not keys(), "it gives the lock back, too")
    restart_all(demo)


def leaders_are_observed_by_json(demo):
    name = {"name": coded("chief")}
    observer = http.client.HTTPConnection(demo.nodes["n1"]["address"], 2379, timeout=120)
    observer.request("POST", "/v3/election/observe", json.dumps(name))
    with contextlib.closing(observer):
        with demo.etcdctl_running("elect", "chief", "ann", at=["n2"]) as ann:
            ann.waits_for("ann", "ann is elected")
            events = observer.getresponse()
            hears = lambda: decoded(json.loads(events.readline())["result"]["kv"]["value"])
            claim(hears() == "ann", "who observes hears of ann")
        status, answer = post(demo, "n3", "/v3/election/leader", name)
        claim((status, answer["error"]) == (500, "election: no leader"), "ann is gone", status, answer)
        status, answer = post(demo, "n3", "/v3/election/campaign", {**name, "value": coded("bob")})
        claim(status == 200, "bob is elected", answer)
        claim(hears() == "bob", "who observes hears of bob")


if __name__ == "__main__":
    logging.disable(logging.CRITICAL)
    main(leaders_are_observed_by_json, locks_are_one_line_for_all_clients, patroni_keeps_its_leader_key_through_a_failover, cluster=DemoCluster())

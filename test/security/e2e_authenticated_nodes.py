#!/usr/bin/env python3
"""Authentication covers every node: it is not enabled while one is away, and without certificates a new one needs a token."""

import re
import subprocess

from demo_cluster import BINARY, NETWORK, DemoCluster, claim, does, main, run, wait_for

LOGIN = {"COTERIE_USER": "root", "COTERIE_PASSWORD": "secret"}


def add_root(demo):
    does(demo, "user", "add", "root", "--new-password-file", "-", stdin="secret")


def enabling_needs_every_node():
    with DemoCluster(environment={"COTERIE_REACTORS": "1"}) as demo:
        add_root(demo)
        does(demo, "fault", "kill", "n3")
        wait_for("the others have a leader", lambda: demo.etcdctl("put", "key", "hidden", at=["n1"]).code == 0)
        for refused in (demo.coterie("auth", "enable"), demo.etcdctl("auth", "enable", at=["n1"])):
            claim(refused.code != 0 and "Start or remove n3 first" in refused.err, "it is refused, and names the node", refused)
        claim(demo.etcdctl("get", "key", at=["n1"]).code == 0, "nothing has changed")
        does(demo, "fault", "restart", "n3")
        does(demo, "auth", "enable")
        demo.environment.update(LOGIN)
        for node in demo.nodes:
            does(demo, "fault", "kill", node)
        does(demo, "fault", "restart", "n3")
        wait_for("n3 runs alone", lambda: demo.ready("n3"))
        read = demo.etcdctl("get", "key", "--consistency=s", at=["n3"])
        claim(read.code != 0 and "user name is empty" in read.err, "a node that restarts cut off needs a login", read)


def joining_needs_a_token():
    with DemoCluster(nodes=1, environment={"COTERIE_REACTORS": "1"}) as demo:
        cluster = re.search(r'^cluster = "(.*)"', (demo.directory / "n1.toml").read_text(), re.MULTILINE)[1]

        def start(name, number, *words):
            own = "--name", name, "--data-dir", demo.path / name, "--listen-host", f"{NETWORK}.{number}", "--cluster", cluster
            return [str(word) for word in (BINARY, "start", *own, "--join", f"{demo.nodes['n1']['address']}:7071", *words)]

        add_root(demo)
        does(demo, "auth", "enable")
        for refused, reason in (
            (run(*start("intruder", 41)), "needs a join token"),
            (run(*start("intruder", 41, "--join-token", "none")), "none of this cluster's"),
            (demo.coterie("node", "add"), "COT-0008"),
        ):
            claim(refused.code == 3 and reason in refused.err, "no node joins without a token", refused)
        demo.environment.update(LOGIN)
        claim(re.search(r"join_token +required", does(demo, "settings")), "the setting says so")
        optional = demo.coterie("set", "join_token", "optional")
        claim(optional.code != 0 and "certificates" in optional.err, "and cannot be relaxed", optional)
        claim("Added n2" in does(demo, "node", "add"), "a demo's administrator adds a node")

        # As in etcd, `member add` admits the address that it names.
        demo.done("--user=root:secret", "member", "add", "expected", f"--peer-urls=http://{NETWORK}.43:7071", at=["n1"])
        token = does(demo, "node", "token").strip()
        for name, words in (("invited", start("invited", 42, "--join-token", token)), ("expected", start("expected", 43))):
            with subprocess.Popen(words, stderr=subprocess.DEVNULL, env={"COTERIE_REACTORS": "1"}) as node:
                try:
                    wait_for(f"the {name} node joins", lambda name=name: name in demo.coterie("node", "list").out)
                    does(demo, "node", "drain", name, "--wait")
                finally:
                    node.kill()


if __name__ == "__main__":
    main(enabling_needs_every_node, joining_needs_a_token)

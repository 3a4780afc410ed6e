#!/usr/bin/env python3
"""A node runs `coterie verify` for POST /verify, in a cluster with TLS and authentication."""

import base64
import contextlib
import http.client
import json
import ssl

from demo_cluster import NETWORK, DemoCluster, claim, does, main, wait_for

PASSWORD = "--a pässword"


def request(demo, method, path, body=None):
    certs = demo.directory / "certs/client"
    context = ssl.create_default_context(cafile=certs / "ca.crt")
    context.load_cert_chain(certs / "tls.crt", certs / "tls.key")
    headers = {"Authorization": "Basic " + base64.b64encode(f"root:{PASSWORD}".encode()).decode()}
    with contextlib.closing(http.client.HTTPSConnection(f"{NETWORK}.1", 7070, timeout=120, context=context)) as connection:
        connection.request(method, path, None if body is None else json.dumps(body), headers)
        response = connection.getresponse()
        return response.status, json.load(response)


def start(demo, **fields):
    body = {"keyspace": "main", "duration_s": "1", "workload": "redis-register,etcd-register", "password": PASSWORD, **fields}
    return request(demo, "POST", "/verify", body)


def result_of(demo, run):
    path = f"/verify/{run['id']}"
    wait_for("the run ends", lambda: request(demo, "GET", path)[1]["state"] != "running")
    return request(demo, "GET", path)[1]


def a_run_logs_in_with_the_given_password(demo):
    does(demo, "user", "add", "root", "--new-password-file", "-", stdin=PASSWORD + "\n")
    does(demo, "auth", "enable")
    status, run = start(demo)
    claim(status == 200, "a run starts", run)
    ended = result_of(demo, run)
    claim(ended["state"] == "valid" and len(ended["report"]["workloads"]) == 2 and ended["user"] == "root", "it is valid", ended)
    claim(PASSWORD not in str(ended), "the result lacks the password")


def bad_requests_start_nothing(demo):
    for fields, status in (({"password": ""}, 400), ({"keyspace": "--all"}, 404), ({"duration_s": "301"}, 400), ({"duration_s": "x"}, 400)):
        claim(start(demo, **fields)[0] == status, f"{fields} gets {status}")
    claim(len(request(demo, "GET", "/verify")[1]["runs"]) == 1, "there is still one run")


def only_the_last_runs_are_kept(demo):
    for fields in ({"password": "wrong"}, *[{"workload": "--faults=all"}] * 4):
        ended = result_of(demo, start(demo, **fields)[1])
        claim(
            ended["state"] == "failed" and "COT-" in ended["log"] and ended["report"] is None,
            f"a run with {fields} says why it fails",
            ended,
        )
    claim([run["id"] for run in request(demo, "GET", "/verify")[1]["runs"]] == [6, 5, 4, 3, 2], "five are kept")
    claim(request(demo, "GET", "/verify/1")[0] == 404, "the first is gone")


if __name__ == "__main__":
    main(
        a_run_logs_in_with_the_given_password,
        bad_requests_start_nothing,
        only_the_last_runs_are_kept,
        cluster=DemoCluster(nodes=1, options=["--tls"]),
    )

#!/usr/bin/env python3
"""What a node's process does with what the system gives it: descriptors, memory, threads, file sizes, signals and
the names of machines. Nothing of it ends a node that serves, and a start that must fail says why."""

import contextlib
import json
import os
import resource
import select
import signal
import socket
import struct
import subprocess
import tempfile
import time
import urllib.error
import urllib.request
from pathlib import Path

from demo_cluster import BINARY, NETWORK, DemoCluster, claim, main, run, skip, wait_for

HOST = f"{NETWORK}.41"
LISTEN = [f"--etcd-listen={HOST}:2379", f"--admin-listen={HOST}:7070", f"--peer-listen={HOST}:7071",
          f"--redis-listen={HOST}:6379"]
IDLE = 1200
NO_ROOM = b"-ERR max number of clients reached\r\n"


def ask(connection, words):
    """The first line that Redis answers."""
    connection.settimeout(60)
    try:
        connection.sendall(words)
        return connection.recv(4096)
    except OSError:
        return b""


def page(url):
    try:
        with urllib.request.urlopen(url, timeout=60) as answer:
            return answer.status, answer.read().decode()
    except urllib.error.HTTPError as error:
        return error.code, error.read().decode()
    except OSError as error:
        return 0, str(error)


def metric(host, name):
    for line in page(f"http://{host}:7070/metrics")[1].splitlines():
        if line.startswith(name + " "):
            return float(line.split()[-1])
    return None


@contextlib.contextmanager
def crowd(host):
    """Many connections that say nothing; afterwards none is left."""
    connections = []
    try:
        for _ in range(IDLE):
            connections.append(socket.create_connection((host, 6379), timeout=60))
        yield connections
    finally:
        for connection in connections:
            connection.close()


def those_served(connections):
    """The connections that are neither closed nor told to go; and whether one was told why."""
    served, told = [], False
    poll = select.poll()
    by_number = {connection.fileno(): connection for connection in connections}
    for number in by_number:
        poll.register(number, select.POLLIN)
    ready = {number for number, _ in poll.poll(0)}
    for number, connection in by_number.items():
        if number not in ready:
            served.append(connection)
            continue
        with contextlib.suppress(OSError):
            told = told or connection.recv(4096) == NO_ROOM
    return served, told


def idle_connections_do_not_end_a_node():
    hard = resource.getrlimit(resource.RLIMIT_NOFILE)[1]
    if hard != resource.RLIM_INFINITY and hard < 2 * IDLE:
        skip(f"idle connections, since the limit of open files is below {2 * IDLE}")
        return
    resource.setrlimit(resource.RLIMIT_NOFILE, (2 * IDLE, hard))
    with DemoCluster(launch=["prlimit", "--nofile=1024:1024"]) as demo:
        host = demo.nodes["n1"]["address"]
        most = metric(host, "coterie_connections_max")
        claim(metric(host, "process_max_fds") == 1024 and 300 < most < 1024, "clients have a part of the limit", most)
        with crowd(host) as connections:
            wait_for("the crowd fills the door", lambda: metric(host, 'coterie_connections{door="redis"}') == most)
            served, told = [], []

            def no_more_than_there_is_room_for():  # the others wait in the kernel until they are accepted, and told
                served[:], told_now = those_served(connections)
                told.append(told_now)
                return len(served) <= most + 32

            wait_for("the others are told to go", no_more_than_there_is_room_for, evidence=lambda: (len(served), most))
            claim(any(told), "who came too late was told why")
            claim(ask(served[0], b"PING\r\n") == b"+PONG\r\n", "who was there is served")
            conditions = demo.coterie("status")
            claim("descriptors" in conditions.out, "operators get in, and are told", conditions)
            code, text = wait_for("etcd's door says why, too", lambda: (lambda got: got[0] == 503 and got)(
                page(f"http://{host}:2379/health")))
            claim("COT-3006" in text, "with the code", text)
            put = demo.etcdctl("put", "k", "refused", at=["n1"], timeout="60s")
            claim(put.code != 0 and "COT-3006" in put.err, "and over gRPC", put)
            for node in ("n2", "n3"):
                claim(demo.coterie("fault", "kill", node).code == 0, f"{node} is killed")
                claim(demo.coterie("fault", "restart", node).code == 0, f"{node} starts")
                wait_for(f"{node} and n1 meet again", lambda: all(
                    peer["connected"] for peer in json.loads(page(f"http://{host}:7070/status")[1])["peers"]))
            wait_for("the cluster serves", lambda: demo.etcdctl("put", "k", "v", at=["n2"], timeout="5s").code == 0)
            claim(ask(served[1], b"PING\r\n") == b"+PONG\r\n", "who was there is still served")
            claim(not demo.process_gone("n1"), "n1 runs")
            for connection in served[: len(served) // 2]:
                connection.close()
            def newcomer():
                with socket.create_connection((host, 6379), timeout=60) as connection:
                    return ask(connection, b"PING\r\n") == b"+PONG\r\n"
            wait_for("new ones are served once some have gone", newcomer)
            wait_for("over etcd's door, too", lambda: demo.etcdctl("put", "k", "w", at=["n1"], timeout="5s").code == 0)
        wait_for("the condition is over", lambda: "descriptors" not in demo.coterie("status").out)
        claim("COT-2010" not in (demo.directory / "n1.log").read_text(), "n1 never ran out of descriptors")


def start(*words, limits=(), timeout=120, home=None):
    """`coterie start` under limits that lets itself be stopped; Result and whether it served."""
    with tempfile.TemporaryFile("w+") as err:
        process = subprocess.Popen([*map(str, limits), str(BINARY), "start", *map(str, words)], stdin=subprocess.DEVNULL,
                                   stdout=subprocess.DEVNULL, stderr=err, cwd=home or "/")
        try:
            said = lambda: os.pread(err.fileno(), 1 << 20, 0).decode()
            wait_for("it serves or ends", lambda: process.poll() is not None or "node: serving" in said(), timeout, said)
            served = process.poll() is None
            if served:
                process.send_signal(signal.SIGTERM)
            return process.wait(timeout), said(), served
        finally:
            process.kill()
            process.wait()


def told(code, text, served, *errors, codes=(5,)):
    if served:
        claim(code in (0, *codes), "it stops when it is told to, or says why not", code, text)
        return False
    claim(code in codes, f"the exit code is one of {codes}", code, text)
    claim(any(error in text for error in errors), f"it says {' or '.join(errors)}", text)
    claim("Hint:" in text, "and what helps", text)
    for never in ("COT-2004", "COT-2005", "COT-2008", "terminate called", "assert"):
        claim(never not in text, f"not {never}", text)
    return True


def too_few_descriptors_are_named_at_the_start():
    with tempfile.TemporaryDirectory() as home:
        for number in (8, 9, 10, 11, 12, 14, 16, 20, 32, 64, 128, 256):
            code, text, served = start("--data-dir", f"{home}/d", *LISTEN, limits=["prlimit", f"--nofile={number}:{number}"])
            claim(told(code, text, served, "COT-2010"), f"{number} are too few", text)
            claim(not Path(home, "d").exists(), "nothing is made")
        code, text, served = start("--data-dir", f"{home}/d", *LISTEN, limits=["prlimit", "--nofile=64:4096"])
        claim(served and code == 0, "the soft limit is raised to the hard one", text)


def eight_reactors_start_with_the_descriptors_of_the_manual():
    with tempfile.TemporaryDirectory() as home:
        code, text, served = start("--data-dir", f"{home}/d", *LISTEN, "--reactors", "8", "--memory", "2GiB",
                                   limits=["prlimit", "--nofile=4096:4096"])
        claim(served and code == 0, "it serves", text)


def too_little_memory_is_named():
    refused = 0
    for mebibytes in (*range(80, 160),  # in this range the loader, the allocator or a static constructor is the first to fail
                      160, 240, 320, 480, 700, 1000):
        with tempfile.TemporaryDirectory() as home:
            code, text, served = start("--data-dir", f"{home}/d", *LISTEN, limits=["prlimit", f"--as={mebibytes << 20}"])
            if code == 127:
                continue  # not even the loader had enough
            refused += told(code, text, served, "COT-2011", "COT-2012", codes=(5, 70))
    claim(refused > 0, "one of the limits was too low")


def too_few_threads_are_named():
    as_nobody = ["setpriv", "--reuid=65534", "--clear-groups"] if os.geteuid() == 0 else []
    refused = 0
    for threads in (1, 2, 3, 4, 5, 6, 8):
        with tempfile.TemporaryDirectory() as home:
            os.chmod(home, 0o777)
            code, text, served = start("--data-dir", f"{home}/d", *LISTEN,
                                       limits=["prlimit", f"--nproc={threads}:{threads}", *as_nobody])
            refused += told(code, text, served, "COT-2012", codes=(5, 70))
    claim(refused > 0, "one of the limits was too low")


def too_small_files_are_named():
    for kibibytes in (64, 1024, 8192):
        with tempfile.TemporaryDirectory() as home:
            code, text, served = start("--data-dir", f"{home}/d", *LISTEN, limits=["prlimit", f"--fsize={kibibytes << 10}"])
            claim(code >= 0, "no signal ended it", code, text)
            told(code, text, served, "COT-2013", codes=(5, 70))


@contextlib.contextmanager
def waiting_node(*words, until):
    with tempfile.TemporaryFile("w+") as err:
        process = subprocess.Popen([str(BINARY), "start", *map(str, words)], stdin=subprocess.DEVNULL,
                                   stdout=subprocess.DEVNULL, stderr=err)
        said = lambda: os.pread(err.fileno(), 1 << 20, 0).decode()
        try:
            wait_for(f"it says '{until}'", lambda: until in said() or process.poll() is not None, evidence=said)
            yield process, said
        finally:
            process.kill()
            process.wait()


def signals_end_a_node_that_still_waits():
    nobody = f"{NETWORK}.49"
    members = f"1/n1/{HOST}:7071/{HOST}:2379,2/n2/{nobody}:7071/{nobody}:2379,3/n3/{nobody}:7072/{nobody}:2380"
    for words in (["--join", f"{nobody}:7071"], ["--members", members]):
        for number in (signal.SIGTERM, signal.SIGINT):
            with tempfile.TemporaryDirectory() as home:
                with waiting_node("--data-dir", f"{home}/d", *LISTEN, *words, until="starts node") as (process, said):
                    wait_for("it asks", lambda: Path(home, "d").exists(), evidence=said)
                    process.send_signal(signal.SIGHUP)
                    time.sleep(0.2)
                    claim(process.poll() is None, "a closed terminal does not end it", said())
                    process.send_signal(number)
                    claim(process.wait(120) == 0, f"{number.name} ends it well", process.returncode, said())
                    claim("before it served" in said(), "it says when", said())
                code, text, served = start("--data-dir", f"{home}/alone", *LISTEN)
                claim(served and code == 0, "its addresses are free", text)
    with tempfile.TemporaryDirectory() as home:
        process = subprocess.Popen([str(BINARY), "start", "--data-dir", f"{home}/d", *LISTEN, "--join", f"{nobody}:7071"],
                                   stdin=subprocess.DEVNULL, stdout=subprocess.DEVNULL, stderr=subprocess.DEVNULL)
        process.send_signal(signal.SIGTERM)
        claim(process.wait(120) in (0, -signal.SIGTERM), "also in its first moment", process.returncode)


def open_writer(pipe):
    """Of a pipe that somebody reads; None: nobody does."""
    try:
        return os.fdopen(os.open(pipe, os.O_WRONLY | os.O_NONBLOCK), "w")
    except OSError:
        return None


def signals_end_a_node_that_reads_its_settings():
    """A name server may keep it waiting there, or a file: here a pipe into which nobody writes."""
    for number in (signal.SIGTERM, signal.SIGINT):
        with tempfile.TemporaryDirectory() as home:
            pipe = Path(home, "node.toml")
            os.mkfifo(pipe)
            process = subprocess.Popen([str(BINARY), "start", "--data-dir", f"{home}/d", *LISTEN, "--config", pipe],
                                       stdin=subprocess.DEVNULL, stdout=subprocess.DEVNULL, stderr=subprocess.DEVNULL)
            try:
                with wait_for("it reads its settings", lambda: open_writer(pipe)):
                    process.send_signal(number)
                    claim(process.wait(120) == 0, f"{number.name} ends it well", process.returncode)
            finally:
                process.kill()
                process.wait()


def the_largest_requests_are_taken():
    with tempfile.TemporaryDirectory() as home:
        code, text, served = start("--data-dir", f"{home}/d", *LISTEN, "--request-bytes-max", "32MiB")
        claim(served and code == 0, "a node starts with the largest bound that its settings allow", code, text)


def the_error_of_the_date_is_what_its_source_says():
    clock = lambda: json.loads(page(f"http://{HOST}:7070/status")[1])["clock"]
    with tempfile.TemporaryDirectory() as home:
        words = ["--data-dir", f"{home}/d", *LISTEN, "--clock-source"]
        with waiting_node(*words, "7ms", until="node: serving"):
            claim(clock()["synchronized"] and 7 <= clock()["bound_ms"] < 8, "an operator's word", clock())
        with waiting_node(*words, f"clockbound:{home}/shm0", until="node: serving"):
            claim(not clock()["synchronized"], "ClockBound's daemon has not started yet", clock())
            now = int(time.clock_gettime(time.CLOCK_MONOTONIC))
            segment = lambda status: struct.pack("=IIIHHqqqqqQIi8x", 0x414D5A4E, 0x43420200, 80, 2, 2, now, 0, now + 1000, 0, 3_000_000, 0, 1, status)
            Path(home, "shm0").write_bytes(segment(1))
            wait_for("it knows", lambda: 3 <= clock()["bound_ms"] < 4, evidence=clock)
            Path(home, "shm0").write_bytes(segment(3))
            wait_for("it knows no more", lambda: not clock()["synchronized"], evidence=clock)


def signals_end_a_node_that_replays_its_log():
    with tempfile.TemporaryDirectory() as home:
        words = ["--data-dir", f"{home}/d", *LISTEN, "--memory", "4GiB"]
        with waiting_node(*words, until="node: serving") as (process, said):
            value = "v" * 1_000_000
            for number in range(150):
                put = run("etcdctl", f"--endpoints={HOST}:2379", "put", f"k{number}", stdin=value,
                          environment={"ETCDCTL_API": "3"})
                claim(put.code == 0, "a put", put, said())
            process.kill()
        early = 0
        for milliseconds in (30, 60, 100, 150, 200, 300, 400):
            with waiting_node(*words, until="starts node") as (process, said):
                time.sleep(milliseconds / 1000)
                process.send_signal(signal.SIGTERM)
                claim(process.wait(120) == 0, "it ends well", process.returncode, said())
                early += "before it served" in said()
        claim(early > 0, "one of them came before it served")
        with waiting_node(*words, until="node: serving") as (process, said):
            got = run("etcdctl", f"--endpoints={HOST}:2379", "get", "k", "--prefix", "--keys-only",
                      environment={"ETCDCTL_API": "3"})
            claim(len(got.out.split()) == 150, "nothing is lost by it", got.out)


def free_ports(count, host="127.0.0.1"):
    sockets = [socket.create_server((host, 0)) for _ in range(count)]
    try:
        return [one.getsockname()[1] for one in sockets]
    finally:
        for one in sockets:
            one.close()


def has_ipv6():
    try:
        socket.create_server(("::1", 0), family=socket.AF_INET6).close()
        return True
    except OSError:
        return False


def nodes_may_be_told_names():
    with tempfile.TemporaryDirectory() as home, contextlib.ExitStack() as stack:
        ports = free_ports(10)
        members = ",".join(f"{n}/n{n}/localhost:{ports[3 * n - 3]}/localhost:{ports[3 * n - 2]}//localhost:{ports[3 * n - 1]}"
                           for n in (1, 2))
        for n in (1, 2):
            peer, etcd, admin = ports[3 * n - 3: 3 * n]
            path = Path(home, f"n{n}.toml")
            path.write_text(f'id = {n}\nname = "n{n}"\ndata_dir = "{home}/n{n}"\nmembers = "{members}"\n'
                            f'etcd_listen = "localhost:{etcd}"\nadmin_listen = "localhost:{admin}"\n'
                            f'peer_listen = "localhost:{peer}"\nredis_listen = "none"\n')
            stack.enter_context(waiting_node("--config", path, until="starts node"))
        shown = run(BINARY, "start", "--config", Path(home, "n1.toml"), "--show-config")
        claim(f"127.0.0.1:{ports[0]}" in shown.out and "(localhost)" in shown.out, "what is in force, and whence", shown)
        listed = lambda: run(BINARY, "node", "list", "--endpoints", f"localhost:{ports[2]}", "--output", "json")
        wait_for("they make a cluster", lambda: listed().code == 0 and "n2" in listed().out, evidence=listed)
        claim("localhost" not in listed().out, "what others are told is an address", listed())
        if has_ipv6():
            more = free_ports(3, "127.0.0.1")
            stack.enter_context(waiting_node(
                "--data-dir", f"{home}/n3", "--name", "n3", "--join", f"localhost:{ports[0]}",
                f"--etcd-listen=[::1]:{more[0]}", f"--admin-listen=[::1]:{more[1]}", f"--peer-listen=[::1]:{more[2]}",
                "--redis-listen=none", until="node: serving"))
            wait_for("IPv6 literals stand in the map", lambda: f"[::1]:{more[1]}" in listed().out, evidence=listed)
            claim(page(f"http://[::1]:{more[1]}/status")[0] == 200, "and serve")
        unknown = run(BINARY, "start", "--data-dir", f"{home}/x", "--peer-listen", "no-such-host.invalid:1")
        claim(unknown.code == 2 and "COT-3007" in unknown.err and "--peer-listen" in unknown.err, "unknown names", unknown)
        elsewhere = run(BINARY, "start", "--data-dir", f"{home}/x", "--join", "no-such-host.invalid:1")
        claim(elsewhere.code == 2 and "COT-3007" in elsewhere.err, "also of others", elsewhere)
        claim(not Path(home, "x").exists(), "nothing is made")


if __name__ == "__main__":
    main(idle_connections_do_not_end_a_node, too_few_descriptors_are_named_at_the_start, too_little_memory_is_named,
         eight_reactors_start_with_the_descriptors_of_the_manual,
         too_few_threads_are_named, too_small_files_are_named, signals_end_a_node_that_still_waits,
         signals_end_a_node_that_reads_its_settings, signals_end_a_node_that_replays_its_log, nodes_may_be_told_names,
         the_largest_requests_are_taken, the_error_of_the_date_is_what_its_source_says)

#!/usr/bin/env python3
"""Redis clients that wait for a list each: what they cost while nothing happens, and how soon the right one has what is pushed.

usage: bench/waiting.py [--clients N] [--seconds S] [--pushes P] [--binary PATH]

Three nodes, one raft keyspace, all clients at one node: each has said BLPOP with a key of its own. Processor time is that of the three
servers, from /proc, without clients and with them. Then, one after the other: a SET until it is answered, and a push until who waits for
it has it. Nothing here passes or fails on time; that anybody else was woken is an error.
"""

import random
import resource
import select
import socket
import time

from compare import arguments, commit, cpu_seconds, in_turns, machine
from compare_redis import Coterie, redis_cli, wait_until


def words(*all_words):
    return (f"*{len(all_words)}\r\n" + "".join(f"${len(word)}\r\n{word}\r\n" for word in all_words)).encode()


def connect(system):
    client = socket.create_connection((system.endpoint, 6379))
    client.setsockopt(socket.IPPROTO_TCP, socket.TCP_NODELAY, 1)
    client.sendall(words("SELECT", str(system.databases["raft"])))
    if client.recv(64) != b"+OK\r\n":
        raise RuntimeError("no such database")
    return client


def core_share(system, seconds):
    """Of one core, in percent, all nodes together."""
    before = cpu_seconds(system.pids)
    time.sleep(seconds)
    return 100 * (cpu_seconds(system.pids) - before) / seconds


def block(client, i):
    client.sendall(words("BLPOP", f"queue:{i}", "0"))


def blocked_clients(system):
    info = redis_cli(system.endpoint, "info", "clients")
    return int(next(line for line in info.splitlines() if line.startswith("blocked_clients")).split(":")[1])


def timed(pusher, request, answers):
    """Until each of (client, expected reply) has it, in milliseconds."""
    began = time.monotonic()
    pusher.sendall(request)
    for client, expected in answers:
        got = b""
        while len(got) < len(expected):
            got += client.recv(4096)
        if got != expected:
            raise RuntimeError(f"{got} instead of {expected}")
    return (time.monotonic() - began) * 1000


def measure(system, options, _directory):
    system.prepare("raft")
    time.sleep(3)  # for what a new cluster has to do
    alone = core_share(system, options.seconds)
    clients = [connect(system) for _ in range(options.clients)]
    for i, client in enumerate(clients):
        block(client, i)
    wait_until(lambda: blocked_clients(system) == options.clients, "not all clients wait")
    time.sleep(3)
    waiting = core_share(system, options.seconds)
    pusher, puts, wakes = connect(system), [], []
    for n in range(options.pushes):
        puts.append(timed(pusher, words("SET", f"key:{n}", "value"), [(pusher, b"+OK\r\n")]))
        i = random.randrange(options.clients)
        key = f"queue:{i}"
        reply = f"*2\r\n${len(key)}\r\n{key}\r\n$5\r\nvalue\r\n".encode()
        wakes.append(timed(pusher, words("LPUSH", key, "value"), [(clients[i], reply)]))
        if pusher.recv(64) != b":1\r\n":
            raise RuntimeError("the push failed")
        block(clients[i], i)
    poll = select.epoll()
    for client in clients:
        poll.register(client, select.EPOLLIN)
    if poll.poll(0.1):
        raise RuntimeError("a client was woken for nothing")
    puts.sort()
    wakes.sort()
    at = {"p50": options.pushes // 2, "p99": options.pushes * 99 // 100}
    print(f"{machine()}, coterie {commit()}, {options.clients} clients that wait\n"
          f"processor, three nodes, % of a core: {alone:.1f} without them, {waiting:.1f} with them\n"
          + "\n".join(f"{name}: put {puts[n]:.2f} ms, push until it is taken {wakes[n]:.2f} ms, {wakes[n] - puts[n]:.2f} more"
                      for name, n in at.items()))


def main():
    parser = arguments()
    parser.set_defaults(rounds=1)
    parser.add_argument("--clients", type=int, default=10000)
    parser.add_argument("--seconds", type=int, default=10)
    parser.add_argument("--pushes", type=int, default=1000)
    options = parser.parse_args()
    resource.setrlimit(resource.RLIMIT_NOFILE, (resource.getrlimit(resource.RLIMIT_NOFILE)[1],) * 2)
    in_turns([Coterie], measure, options)


if __name__ == "__main__":
    main()

#!/usr/bin/env python3
"""How many messages a second a queue gives to its consumers and has acknowledged: three nodes on this machine, plain HTTP.

usage: bench/queues.py [--rounds N] [--seconds S] [--clients N] [--binary PATH] [--json FILE]

Messages of 100 bytes are there before; each client receives some, and acknowledges them in one request. Processor time is that of the
three servers. Nothing here passes or fails."""

import datetime
import re
import socket
import statistics
import sys
import threading
import time

from compare import Coterie, arguments, commit, cpu_seconds, in_turns, machine

BODY = b"m" * 100 + b"\n"
LINES = 5_000
AT_ONCE = [1, 10, 100]  # messages that a client receives by one request


class Client:
    """Just enough of HTTP: what a library takes of the processors the servers lack, since they run on the same machine."""

    def __init__(self, endpoint, queue):
        host, port = endpoint.split(":")
        self.socket, self.path = socket.create_connection((host, int(port)), timeout=60), f"/v1/queues/{queue}"

    def ask(self, what, body=b"", method="POST"):
        self.socket.sendall(f"{method} {self.path}{what} HTTP/1.1\r\nhost: queues\r\ncontent-length: {len(body)}\r\n\r\n".encode() + body)
        answer = b""
        while (end := answer.find(b"\r\n\r\n")) < 0:
            answer += self.receive()
        length = int(re.search(rb"content-length: (\d+)", answer)[1])
        while len(answer) < end + 4 + length:
            answer += self.receive()
        text = answer[end + 4:].decode()
        if not answer.startswith(b"HTTP/1.1 200"):
            raise RuntimeError(f"{what[:80]}: {text}")
        return text

    def receive(self):
        part = self.socket.recv(1 << 18)
        if not part:
            raise RuntimeError("the connection was closed")
        return part


def consume(client, max_at_once, until, done):
    while time.monotonic() < until:
        receipts = re.findall(r'"receipt":"([^"]*)"', client.ask(f"/receive?max={max_at_once}&wait_ms=1000"))
        if receipts:
            client.ask(f"/ack?receipt={','.join(receipts)}")
            done.append((time.monotonic(), len(receipts)))


def fill(endpoint, queue, seconds, max_at_once):
    maker = Client(endpoint, queue)
    maker.ask("", method="PUT")
    for _ in range(max(4, seconds * (150_000 if max_at_once >= 100 else 40_000 if max_at_once > 1 else 8_000) // LINES)):
        maker.ask("/messages?lines=1", BODY * LINES)


def measure(system, options, _directory):
    results, endpoints = {}, [endpoint.replace(":2379", ":7072") for endpoint in system.endpoints]
    for max_at_once in AT_ONCE:
        queue = f"load{max_at_once}"
        fill(endpoints[0], queue, options.seconds + 1, max_at_once)
        time.sleep(2)  # its logs are led where they shall be
        done = [[] for _ in range(options.clients)]
        before, begin = cpu_seconds(system.pids), time.monotonic() + 1
        threads = [threading.Thread(target=consume, args=(Client(endpoints[i % len(endpoints)], queue), max_at_once, begin + options.seconds, one))
                   for i, one in enumerate(done)]
        for thread in threads:
            thread.start()
        for thread in threads:
            thread.join()
        spent, all_of = cpu_seconds(system.pids) - before, [one for some in done for one in some]
        counted = sum(count for when, count in all_of if when >= begin)
        # The queue may have run empty before the time was over.
        results[max_at_once] = {"per_second": counted / (max(when for when, _ in all_of) - begin),
                                "cpu_us": 1e6 * spent / max(sum(count for _, count in all_of), 1)}
        print(f"  {max_at_once} at once: {results[max_at_once]}", file=sys.stderr)
    return results


def main():
    parser = arguments()
    parser.add_argument("--seconds", type=int, default=8)
    parser.add_argument("--clients", type=int, default=12)
    options = parser.parse_args()
    rounds = in_turns([Coterie], measure, options)["coterie"]
    print(f"{datetime.date.today()}, {machine()}, coterie {commit()}; three nodes on one machine, {options.clients} clients, "
          f"medians of {options.rounds} rounds of {options.seconds} s.\n", file=sys.stderr)
    print("| received by one request | received and acknowledged/s | server CPU us/message |\n|---|---|---|")
    for max_at_once in AT_ONCE:
        median = {figure: statistics.median(one[max_at_once][figure] for one in rounds) for figure in ("per_second", "cpu_us")}
        print(f"| {max_at_once} | {median['per_second']:,.0f} | {median['cpu_us']:,.1f} |")


if __name__ == "__main__":
    main()

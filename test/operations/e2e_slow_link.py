#!/usr/bin/env python3
"""Commands that reach the cluster over a link on which every connection takes longer than their first timeout."""

import contextlib
import select
import socket
import socketserver
import threading
import time

from demo_cluster import NETWORK, DemoCluster, claim, does, main

DELAY_SECONDS = 2.1
NODE, LINK = (f"{NETWORK}.1", 7070), (f"{NETWORK}.9", 7070)
OVER_THE_LINK = ("--endpoints", "{}:{}".format(*LINK))


class SlowLink(socketserver.ThreadingTCPServer):
    allow_reuse_address = daemon_threads = True

    def finish_request(self, client, _address):
        time.sleep(DELAY_SECONDS)
        with contextlib.suppress(OSError), socket.create_connection(NODE) as node:
            other = {client: node, node: client}
            while True:
                source = select.select(list(other), [], [])[0][0]
                if not (data := source.recv(65536)):
                    return
                other[source].sendall(data)


def a_backup_is_created_and_restored(demo):
    demo.done("put", "greeting", "hello")
    does(demo, "backup", "create", demo.path / "backup", "--keyspace", "main", *OVER_THE_LINK)
    restored = does(demo, "backup", "restore", demo.path / "backup", "--keyspace", "main", "--as", "copy", *OVER_THE_LINK, timeout=600)
    claim("1 records, equal to the backup" in restored, "the key is restored", restored)


if __name__ == "__main__":
    threading.Thread(target=SlowLink(LINK, None).serve_forever, daemon=True).start()
    main(a_backup_is_created_and_restored, cluster=DemoCluster(nodes=1))

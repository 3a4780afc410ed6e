"""A proxy in front of PostgreSQL that records the statements of its clients, with their parameters."""

import contextlib
import socket
import socketserver
import struct
import threading

from .wire import frame, open_socket, read_message, split_values


class Connection(socketserver.StreamRequestHandler):
    """The client must not ask for encryption."""

    disable_nagle_algorithm = True

    def handle(self):
        with open_socket(self.server.upstream) as upstream:
            replies = threading.Thread(target=self.forward_replies, args=[upstream])
            replies.start()
            length = self.rfile.read(4)
            upstream.sendall(length + self.rfile.read(int.from_bytes(length) - 4))
            prepared = {}
            with contextlib.suppress(ConnectionError):
                while (message := read_message(self.rfile))[0]:
                    self.record(*message, prepared)
                    upstream.sendall(frame(*message))
            upstream.shutdown(socket.SHUT_RDWR)
            replies.join()

    def forward_replies(self, upstream):
        with contextlib.suppress(ConnectionError):
            while received := upstream.recv(1 << 16):
                self.wfile.write(received)

    def record(self, kind, body, prepared):
        if kind == b"Q":
            self.server.statements.append((body[:-1].decode(), None))
        elif kind == b"P":
            name, text, types = body.split(b"\0", 2)
            prepared[name] = text.decode(), [oid for (oid,) in struct.iter_unpack(">I", types[2:])]
        elif kind == b"B":
            _, name, arguments = body.split(b"\0", 2)
            _, result_formats = split_values(arguments[2 + 2 * int.from_bytes(arguments[:2]):])
            text, types = prepared[name]
            self.server.statements.append((text, (types, [arguments[:-len(result_formats)]])))


@contextlib.contextmanager
def recording(host, upstream):
    """Listens on port 5432 of `host`. Yields a list that gets each statement's text and its `Statement.captured`."""
    class Proxy(socketserver.ThreadingTCPServer):
        allow_reuse_address = daemon_threads = True

    with Proxy((host, 5432), Connection) as proxy:
        proxy.upstream, proxy.statements = upstream, []
        threading.Thread(target=proxy.serve_forever).start()
        try:
            yield proxy.statements
        finally:
            proxy.shutdown()

"""One service of a shop, a participant of sagas: so much of something, in a database of its own, which it reads again after any
death. Usage: order_service.py HOST:PORT FILE AMOUNT"""

import http.server
import json
import sqlite3
import sys
import threading
from pathlib import Path

sys.path.insert(0, str(Path(__file__).resolve().parents[3] / "clients/python"))
import coterie_participant as participant  # noqa: E402


def main(address, path, amount):
    lock = threading.Lock()
    database = sqlite3.connect(path, check_same_thread=False)
    database.executescript("""PRAGMA journal_mode = WAL; PRAGMA synchronous = FULL;
        CREATE TABLE IF NOT EXISTS level (amount INTEGER);
        CREATE TABLE IF NOT EXISTS effects (who TEXT, amount INTEGER);""")
    if not database.execute("SELECT 1 FROM level").fetchall():
        database.execute("INSERT INTO level VALUES (?)", (int(amount),))
        database.commit()
    participant.prepare(database)

    def change(cursor, who, by):
        left, = cursor.execute("SELECT amount FROM level").fetchone()
        if left + by < 0:
            raise participant.Refused("there is not enough left")
        cursor.execute("UPDATE level SET amount = amount + ?", (by,))
        cursor.execute("INSERT INTO effects VALUES (?, ?)", (who, by))
        return {"left": left + by}

    class Handler(http.server.BaseHTTPRequestHandler):
        def answer(self, status, text):
            self.send_response(status)
            self.send_header("Content-Length", str(len(text)))
            self.end_headers()
            self.wfile.write(text)

        def do_POST(self):
            wanted = json.loads(self.rfile.read(int(self.headers["Content-Length"])))
            with lock:
                status, text = participant.answer(
                    database, self.headers, do=lambda cursor: change(cursor, wanted["who"], -wanted["amount"]),
                    undo=lambda cursor: change(cursor, wanted["who"], wanted["amount"]))
            self.answer(status, text)

        def do_GET(self):
            with lock:
                status, text = participant.happened(database, self.headers)
                left, = database.execute("SELECT amount FROM level").fetchone()
                effects = database.execute("SELECT who, count(*), sum(amount) FROM effects GROUP BY who").fetchall()
            if self.path != "/happened":
                status, text = 200, json.dumps({"left": left, "effects": effects}).encode()
            self.answer(status, text)

        def log_message(self, *_):
            pass

    class Server(http.server.ThreadingHTTPServer):
        request_queue_size = 256

        def handle_error(self, request, client_address):
            if not isinstance(sys.exc_info()[1], OSError):  # a node that died waits for no answer
                super().handle_error(request, client_address)

    host, port = address.split(":")
    Server((host, int(port)), Handler).serve_forever()


if __name__ == "__main__":
    main(*sys.argv[1:])

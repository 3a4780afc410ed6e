"""A service with a database of its own, as docs/use/transactions.md has participants be: accounts in a file, which it reads again after
any death. Usage: ledger_service.py HOST:PORT FILE BALANCE"""

import http.server
import json
import os
import sys
import threading

ENDED = ("committed", "aborted")


class Ledger:
    def __init__(self, path, balance):
        self.balance, self.promised, self.transactions = balance, 0, {}
        self.lock = threading.Lock()
        self.file = open(path, "a+b")
        self.file.seek(0)
        for line in self.file.read().split(b"\n"):
            try:
                entry = json.loads(line)
            except ValueError:
                continue  # a last line that was not written whole was never answered
            self.apply(entry)

    def apply(self, entry):
        """What an entry of the file means."""
        before = self.transactions.get(entry["transaction"], {"state": "none", "amount": 0})
        self.transactions[entry["transaction"]] = entry
        taken = max(-entry["amount"], 0)
        if before["state"] == "none" and entry["state"] == "prepared":
            self.promised += taken
        elif before["state"] not in ("none", *ENDED) and entry["state"] in ENDED:
            self.promised -= taken
            self.balance += entry["amount"] if entry["state"] == "committed" else 0

    def take(self, request):
        with self.lock:
            name, do, ballot = request["transaction"], request["do"], request["ballot"]
            now = self.transactions.get(name, {"transaction": name, "state": "none", "amount": 0, "elected": 0, "attempt": 0})
            new = dict(now)
            heeds = ballot >= now["elected"]
            if now["state"] in ENDED:
                pass
            elif do == "prepare" and now["state"] == "none":
                new["amount"] = request["payload"]["amount"]
                new["state"] = "prepared" if self.balance - self.promised + min(new["amount"], 0) >= 0 else "aborted"
            elif do == "precommit" and heeds and now["state"] != "none":
                new.update(state="precommitted", elected=ballot, attempt=ballot)
            elif do == "preabort" and heeds:
                new.update(state="preaborted", elected=ballot, attempt=ballot)
            elif do == "commit" and now["state"] != "none":
                new["state"] = "committed"
            elif do == "abort":
                new["state"] = "aborted"
            elif do == "status":
                new["elected"] = max(now["elected"], ballot)
            if new != now:
                self.file.write(b"\n" + json.dumps(new).encode())
                self.file.flush()
                os.fsync(self.file.fileno())
                self.apply(new)
            return {key: new[key] for key in ("state", "elected", "attempt")}


def main(address, path, balance):
    ledger = Ledger(path, int(balance))

    class Handler(http.server.BaseHTTPRequestHandler):
        def answer(self, body):
            self.send_response(200)
            text = json.dumps(body).encode()
            self.send_header("Content-Length", str(len(text)))
            self.end_headers()
            self.wfile.write(text)

        def do_POST(self):
            self.answer(ledger.take(json.loads(self.rfile.read(int(self.headers["Content-Length"])))))

        def do_GET(self):
            with ledger.lock:
                self.answer({"balance": ledger.balance, "promised": ledger.promised,
                             "states": {name: one["state"] for name, one in ledger.transactions.items()}})

        def log_message(self, *_):
            pass

    class Server(http.server.ThreadingHTTPServer):
        request_queue_size = 128

        def handle_error(self, request, client_address):
            if not isinstance(sys.exc_info()[1], OSError):  # a node that died waits for no answer
                super().handle_error(request, client_address)

    host, port = address.split(":")
    Server((host, int(port)), Handler).serve_forever()


if __name__ == "__main__":
    main(*sys.argv[1:])

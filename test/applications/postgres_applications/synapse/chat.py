"""Runs a Synapse homeserver on loopback, without federation, and uses it through the Matrix client API.

usage: chat.py DIRECTORY URL OTHER_URL   The server first uses the database at URL, and after a restart at OTHER_URL."""

import contextlib
import json
import socket
import subprocess
import sys
import time
import urllib.error
import urllib.parse
import urllib.request
from pathlib import Path

import psycopg2
import signedjson.key

SECONDS = 600  # ends a hang
HOME = Path(sys.argv[1])
UNLIMITED = {"per_second": 1000, "burst_count": 1000}
NO_PROXY = urllib.request.build_opener(urllib.request.ProxyHandler({}))
MESSAGES = ["The quick foxes are jumping", "A lazy dog sleeps", "Jump over the dog", "Nothing to see here"]


def write_configuration(url, port):
    database = urllib.parse.urlparse(url)
    key = HOME / "signing.key"
    if not key.exists():
        with key.open("w") as file:
            signedjson.key.write_signing_keys(file, [signedjson.key.generate_signing_key("a_test")])
    (HOME / "homeserver.yaml").write_text(json.dumps({
        "server_name": "localhost", "signing_key_path": str(key), "media_store_path": str(HOME / "media"), "macaroon_secret_key": "test",
        "listeners": [{"port": port, "bind_addresses": ["127.0.0.1"], "type": "http", "resources": [{"names": ["client"]}]}],
        "database": {"name": "psycopg2", "args": {"host": database.hostname, "port": database.port, "user": database.username,
                                                  "dbname": database.path[1:], "cp_min": 2, "cp_max": 5}},
        "report_stats": False, "trusted_key_servers": [], "federation_domain_whitelist": [], "send_federation": False,
        "enable_registration": True, "enable_registration_without_verification": True, "bcrypt_rounds": 4,
        "user_directory": {"search_all_users": True}, "background_updates": {"sleep_enabled": False},
        "rc_message": UNLIMITED, "rc_registration": UNLIMITED, "rc_user_directory": UNLIMITED,
        "rc_login": {"address": UNLIMITED, "account": UNLIMITED}}))


class Homeserver:
    def __init__(self, process, port):
        self.process, self.base = process, f"http://127.0.0.1:{port}/_matrix/client"

    def call(self, method, path, body=None, token=None):
        request = urllib.request.Request(self.base + path, None if body is None else json.dumps(body).encode(),
                                         {"Authorization": f"Bearer {token}"} if token else {}, method=method)
        with NO_PROXY.open(request, timeout=SECONDS) as response:
            return json.load(response)

    def wait_for(self, what, holds):
        deadline = time.monotonic() + SECONDS
        while not holds():
            assert self.process.poll() is None, f"Synapse ended before {what}"
            assert time.monotonic() < deadline, f"timed out before {what}"
            time.sleep(0.3)

    def listens(self):
        with contextlib.suppress(urllib.error.URLError, ConnectionError):
            return self.call("GET", "/versions")

    def search(self, token, words, order):
        found = self.call("POST", "/v3/search", {"search_categories": {"room_events": {"search_term": words, "order_by": order}}}, token)
        events = found["search_categories"]["room_events"]
        assert events["count"] == len(events["results"]), events
        return [result["result"]["content"]["body"] for result in events["results"]]

    def find_users(self, token, words):
        found = self.call("POST", "/v3/user_directory/search", {"search_term": words}, token)
        return sorted(user["user_id"] for user in found["results"])


@contextlib.contextmanager
def running(url):
    with socket.create_server(("127.0.0.1", 0)) as free:
        port = free.getsockname()[1]
    write_configuration(url, port)
    with (HOME / "synapse.log").open("a") as log:
        process = subprocess.Popen([sys.executable, "-S", "-m", "synapse.app.homeserver", "-c", HOME / "homeserver.yaml"],
                                   cwd=HOME, stdin=subprocess.DEVNULL, stdout=log, stderr=log)
    try:
        server = Homeserver(process, port)
        server.wait_for("it listens", server.listens)
        yield server
    except BaseException:
        print((HOME / "synapse.log").read_text()[-5000:], file=sys.stderr)
        raise
    finally:
        process.kill()
        process.wait()


def query(url, text):
    with contextlib.closing(psycopg2.connect(url)) as connection, connection.cursor() as cursor:
        cursor.execute(text)
        return cursor.fetchall()


def chat(server):
    """Returns the access token of a member of the room."""
    tokens = {}
    for name, shown in (("alice", "Alice Liddell"), ("bob", "Robert"), ("carol", "Carol Liddell")):
        user = server.call("POST", "/v3/register", {"username": name, "password": name, "auth": {"type": "m.login.dummy"}})
        tokens[name] = user["access_token"]
        server.call("PUT", f"/v3/profile/@{name}:localhost/displayname", {"displayname": shown}, tokens[name])
    room = urllib.parse.quote(server.call("POST", "/v3/createRoom", {"preset": "public_chat"}, tokens["alice"])["room_id"])
    server.call("POST", f"/v3/join/{room}", {}, tokens["bob"])
    for number, body in enumerate(MESSAGES):
        server.call("PUT", f"/v3/rooms/{room}/send/m.room.message/{number}", {"msgtype": "m.text", "body": body},
                    tokens["alice" if number % 2 else "bob"])
    (joined,) = server.call("GET", "/v3/sync", token=tokens["bob"])["rooms"]["join"].values()
    assert [event["content"]["body"] for event in joined["timeline"]["events"] if event["type"] == "m.room.message"] == MESSAGES, joined
    assert server.search(tokens["carol"], "dog", "rank") == []
    return tokens["bob"]


def check_searches(server, token):
    assert server.search(token, "jumps", "recent") == [MESSAGES[2], MESSAGES[0]]
    assert server.search(token, "dogs -lazy", "rank") == [MESSAGES[2]]
    assert server.search(token, '"quick fox"', "rank") == [MESSAGES[0]]
    server.wait_for("the directory has the names", lambda: server.find_users(token, "lidd") == ["@alice:localhost", "@carol:localhost"])
    assert server.find_users(token, "alice lidd") == ["@alice:localhost"]


def main():
    first, second = sys.argv[2:4]
    HOME.mkdir(parents=True, exist_ok=True)
    with running(first) as server:
        server.wait_for("the background updates are done", lambda: not query(first, "SELECT update_name FROM background_updates"))
        token = chat(server)
        check_searches(server, token)
    with running(second) as server:
        check_searches(server, token)
    inverted = query(second, "SELECT indexname FROM pg_indexes WHERE indexdef LIKE '%USING gin%'")
    assert {("event_search_fts_idx",), ("user_directory_search_fts_idx",)} <= set(inverted), inverted
    assert query(second, "SELECT indexrelid::regclass FROM pg_index WHERE NOT indisvalid") == []
    errors = [line for line in (HOME / "synapse.log").read_text().splitlines() if " - ERROR - " in line]
    assert not errors, errors
    print("ok")


main()

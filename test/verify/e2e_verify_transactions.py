#!/usr/bin/env python3
"""The transactions of `coterie verify`: valid on Coterie, PostgreSQL and Redis, and violated behind a proxy that plants one anomaly."""

import contextlib
import os
import re
import shutil
import struct
import subprocess
import tempfile
import threading
from pathlib import Path

import psycopg2

from demo_cluster import AT_END, BINARY, NETWORK, DemoCluster, claim, does, main, run, wait_for
from support.redis_client import plain_redis
from verify.verify_support import UNDECIDED, VALID, VIOLATED, Once, claim_found, claim_valid, lockstep, proxy, read_resp, verify, workloads

SQL = ("sql-serializable", "sql-repeatable-read", "sql-read-committed", "sql-snapshot", "sql-foreign-keys", "sql-migration")
SERVER = f"{NETWORK}.101"  # PostgreSQL keeps running while faults add nodes at the low addresses
POSTGRES = f"{SERVER}:5432"
PROGRAMS = Path("/usr/lib/postgresql/15/bin")
RUNS = int(os.environ.get("RUNS", "1"))
FAULTS = os.environ.get("FAULTS")
KEYSPACES = {
    "ranges": "raft --partition range",
    "strict": "raft --partition range --strict",
    "raft": "raft",
    "slots": "raft --model redis --shards 2",
    "local-reads": "raft --read-level sequential",
    "primary": "primary",
    "async": "primary --ack async",
}
ACCESS = "host all scram all scram-sha-256\nhost all digest all md5\nhostssl all plain all password\nhost all postgres,guest all trust\n"


class Postgres:
    """Debian's PostgreSQL 15. The first test that needs it starts it, and it runs until the last one has ended."""

    home = None

    @classmethod
    def start(cls):
        if cls.home:
            return
        cls.home = home = Path(AT_END.enter_context(tempfile.TemporaryDirectory()))
        for words in (("init",), ("issue", "server", SERVER), ("issue", "client", "--client")):
            claim(run(BINARY, "cert", *words, "--dir", home / "ca").code == 0, "the certificates are created")
        user = "postgres" if os.getuid() == 0 else None
        for path in [home, *home.rglob("*")] if user else []:
            shutil.chown(path, user)

        def program(name, *words):
            subprocess.run([PROGRAMS / name, "-D", home / "data", *words], user=user, cwd=home, check=True, capture_output=True)

        program("initdb", "-U", "postgres", "--locale=C", "--encoding=UTF8", "--no-sync")
        (home / "data/pg_hba.conf").write_text(ACCESS)
        settings = f"-k {home} -h {SERVER} -F -l -c ssl_cert_file={home}/ca/server/tls.crt -c ssl_key_file={home}/ca/server/tls.key"
        program("pg_ctl", "-w", "-t", "300", "-l", home / "log", "-o", settings, "start")
        AT_END.callback(program, "pg_ctl", "-m", "immediate", "stop")

    @staticmethod
    def query(text):
        with contextlib.closing(psycopg2.connect(host=SERVER, user="postgres")) as connection:
            connection.autocommit = True
            cursor = connection.cursor()
            cursor.execute(text)
            return cursor.fetchall() if cursor.description else None


def decided(result):
    return result.code != UNDECIDED


def violated(result):
    return result.code == VIOLATED


def lengthened(*words, seconds=1, until=decided, demo=None):
    """On a slow machine a short run has too few calls, so it is repeated for longer."""
    for factor in (1, 5, 25):
        result = verify(*words, "--duration", f"{min(seconds * factor, 120)}s", demo=demo)
        if until(result):
            break
    return result


def on_postgres(*words, endpoint=POSTGRES, **length):
    Postgres.start()
    return lengthened("--target", "postgres", "--endpoints", endpoint, *words, **length)


def message(kind, body):
    return kind + struct.pack("!I", len(body) + 4) + body


def query(text):
    return message(b"Q", text + b"\0")


def read_message(peer):
    """A start-up packet has no type, and its length starts with a zero byte."""
    header = peer.read(4)
    header += peer.read(1) if header[0] else b""
    return header + peer.read(int.from_bytes(header[-4:], "big") - 4)


def read_response(peer):
    messages = [read_message(peer)]
    while messages[-1][:1] != b"Z":
        messages.append(read_message(peer))
    return b"".join(messages)


def through(hook, name, until):
    with proxy(POSTGRES, lockstep(read_message, read_response, hook)) as endpoint:
        return on_postgres("--workload", name, endpoint=endpoint, until=until)


def at_the_end(statement, action):
    """Once, `action(last write, forward)` responds to the COMMIT or ROLLBACK of a transaction whose statements all succeeded."""
    once, last_write = Once(2), {}

    def hook(request, forward):
        write = last_write.pop(forward, None) if request in (query(b"COMMIT"), query(b"ROLLBACK")) else None
        if write and request == query(statement) and once():
            return action(write, forward)
        response = forward(request)
        if response.endswith(message(b"Z", b"E")):
            last_write.pop(forward, None)
        elif b"INSERT 0 1" in response or b"UPDATE 1" in response:
            last_write[forward] = request
        return response

    return hook, lambda _: once.happened


def lose(_, forward):
    return forward(query(b"ROLLBACK")).replace(message(b"C", b"ROLLBACK\0"), message(b"C", b"COMMIT\0"))


def duplicate(write, forward):
    forward(write)
    return forward(query(b"COMMIT"))


def commit(_, forward):
    return forward(query(b"COMMIT"))


def change_a_read(change):
    """Changes one long list that a transaction reads with its first statement, and another one only if that transaction rolls back."""
    armed, previous, chosen = threading.Lock(), {}, set()

    def hook(request, forward):
        first, previous[forward] = b"BEGIN" in previous.get(forward, b""), request
        response = forward(request)
        if request == query(b"ROLLBACK") and forward in chosen:
            armed.release()
        if request in (query(b"COMMIT"), query(b"ROLLBACK")):
            chosen.discard(forward)
        found = re.search(rb"\d+( \d+){7,}", response[response.find(b"\0\1\0\0\0") + 6 :]) if first and b"SELECT" in request else None
        if not found or not armed.acquire(blocking=False):
            return response
        chosen.add(forward)
        lists = change(found[0].split())
        rows = message(b"D", struct.pack("!HI", 1, len(b" ".join(lists))) + b" ".join(lists)) if lists else b""
        return rows + message(b"C", b"SELECT 1\0") + message(b"Z", b"T")

    return hook, lambda _: armed.locked()


def weaken(level, weaker):
    return lambda request, forward: forward(query(request[5:-1].replace(level, weaker)) if level in request else request)


def postgres_is_valid_at_each_level_and_left_as_it_was():
    for _ in range(RUNS):
        claim_valid(on_postgres(seconds=2), *SQL)
    claim(not Postgres.query("SELECT * FROM pg_tables WHERE schemaname = 'public'"), "no table remains")


def postgres_has_write_skew_at_repeatable_read():
    for _ in range(RUNS):
        result = on_postgres("--workload", "sql-repeatable-read", "--level", "serializable", seconds=2, until=violated)
        claim_found(result, "sql-repeatable-read", "G2")
        kinds = {anomaly["kind"] for anomaly in workloads(result)["sql-repeatable-read"]["anomalies"]}
        claim(kinds == {"G2"}, "it has no other anomaly", result)


def one_planted_anomaly_is_found_in_sql():
    for _ in range(RUNS):
        for (hook, planted), kind in (
            (at_the_end(b"COMMIT", lose), "lost"),
            (at_the_end(b"COMMIT", duplicate), "duplicate"),
            (at_the_end(b"ROLLBACK", commit), "G1a"),
            (change_a_read(lambda elements: []), "stale"),
            (change_a_read(lambda elements: elements[::-1]), "reordered"),
        ):
            claim_found(through(hook, "sql-read-committed", planted), "sql-read-committed", kind)
        claim_found(through(weaken(b"REPEATABLE READ", b"READ COMMITTED"), SQL[1], violated), SQL[1], "G-single")


def miscount(request, forward):
    return forward(request).replace(b"INSERT 0 1", b"INSERT 0 0")


def faults_of_statements_keys_and_migrations_are_found():
    """Each proxy makes PostgreSQL give up one guarantee."""
    for name, hook, *kinds in (
        ("sql-snapshot", weaken(b" UNION ALL ", b"; "), "fractured"),
        ("sql-foreign-keys", weaken(b"DELETE FROM", b"SET LOCAL session_replication_role = replica; DELETE FROM"), "wrong-reply"),
        ("sql-migration", weaken(b"list2 = list", b"list2 = list; COMMIT; BEGIN"), "lost", "garbage"),
        ("sql-read-committed", miscount, "wrong-reply"),
    ):
        claim_found(through(hook, name, violated), name, *kinds)


def a_malformed_response_is_an_error():
    garbage = [b"D\xff\xff\xff\xff", b"C\0\0\0\0", message(b"D", b"\xff\xff\x7f\0\0\0"), message(b"N", bytes(1000)) * 2000]

    def broken(request, forward):
        response = forward(request)
        return garbage.pop() if request == query(b"COMMIT") and garbage else response

    result = through(broken, "sql-read-committed", lambda result: not garbage and decided(result))
    claim(not garbage and result.code == VALID, "such a commit has an unknown outcome", result)


def postgres_logins_work():
    Postgres.start()
    Postgres.query("""CREATE USER scram PASSWORD 'secret'; CREATE USER plain PASSWORD 'secret'; CREATE USER guest;
                      SET password_encryption = md5; CREATE USER digest PASSWORD 'secret'""")
    Postgres.query("CREATE DATABASE shop OWNER scram")
    Postgres.query("GRANT CREATE ON SCHEMA public TO plain, digest")
    for name in ("secret", "wrong"):
        (Postgres.home / name).write_text(name)

    def as_user(user, password, *words):
        return on_postgres("--workload", SQL[0], "--user", user, "--password-file", Postgres.home / password, *words)

    claim_valid(as_user("scram", "secret", "--database", "shop"), SQL[0])
    claim_valid(as_user("digest", "secret"), SQL[0])
    claim_valid(as_user("plain", "secret", "--certs", Postgres.home / "ca/client"), SQL[0])
    for user, password, expected in (("scram", "wrong", "authentication failed"), ("guest", "secret", "permission denied for schema")):
        refused = as_user(user, password)
        claim(refused.code != VALID and expected in refused.err, f"the error says {expected}", refused)


@contextlib.contextmanager
def redis_server():
    with tempfile.TemporaryDirectory() as directory:
        words = ["redis-server", "--save", "", "--dir", directory, "--protected-mode", "no", "--bind", SERVER]
        with subprocess.Popen(words, stdout=subprocess.DEVNULL) as process:
            try:
                client = plain_redis(SERVER)
                wait_for("Redis serves", client.ping)
                yield client
            finally:
                process.kill()


def redis_is_valid_unless_a_proxy_changes_it():
    def multi(endpoint, until=decided):
        return lengthened("--target", "redis", "--endpoints", endpoint, "--workload", "redis-multi", until=until)

    def lose_one_exec(once):
        def hook(request, forward):
            if b"RPUSH" in request:
                queued[forward] = request.split(b"\r\n")[4]
            elif b"MULTI" in request:
                queued.pop(forward, None)
            response = forward(request)
            if b"EXEC" in request and forward in queued and response == b"*1\r\n:3\r\n" and once():
                forward(b"RPOP " + queued[forward] + b"\r\n")
            return response

        queued = {}
        return hook

    def ignore_watch(request, forward):
        return b"+OK\r\n" if b"WATCH" in request else forward(request)

    with redis_server() as server:
        claim_valid(multi(f"{SERVER}:6379"), "redis-multi")
        claim(not server.keys(), "no key remains", server.keys())
        for _ in range(RUNS):
            once = Once()
            for hook, until, *kinds in (
                (lose_one_exec(once), lambda _, once=once: once.happened, "lost"),
                (ignore_watch, violated, "G-single", "G2", "internal"),
            ):
                with proxy(f"{SERVER}:6379", lockstep(read_resp, read_resp, hook)) as endpoint:
                    claim_found(multi(endpoint, until), "redis-multi", *kinds)


def coterie_is_valid():
    """The short run has TLS and a login."""
    chosen = os.environ.get("KEYSPACES", ",".join(KEYSPACES) if FAULTS else "ranges").split(",")
    words, seconds = (("--faults", FAULTS), 60) if FAULTS else (("--no-faults",), 3)
    with DemoCluster(nodes=3 if FAULTS else 1, options=() if FAULTS else ("--tls",)) as demo:
        if not FAULTS:
            does(demo, "user", "add", "root", "--new-password-file", "-", stdin="secret")
            does(demo, "auth", "enable")
            demo.environment.update(COTERIE_USER="root", COTERIE_PASSWORD="secret")
        for name in chosen:
            does(demo, "keyspace", "create", name, "--replication", *KEYSPACES[name].split())
            names = ["redis-multi", *(SQL if "range" in KEYSPACES[name] else ())]
            result = lengthened(name, "--workload", ",".join(names), *words, seconds=seconds, demo=demo)
            claim_valid(result, *names)
            levels = {workload: report["checked"] for workload, report in workloads(result).items()}
            claim(name != "strict" or levels[SQL[0]] == "strict-serializable", "the setting `strict` is checked", levels)
            print(name, levels)
            does(demo, "keyspace", "drop", name, "--yes")


main(
    postgres_is_valid_at_each_level_and_left_as_it_was,
    postgres_has_write_skew_at_repeatable_read,
    one_planted_anomaly_is_found_in_sql,
    faults_of_statements_keys_and_migrations_are_found,
    a_malformed_response_is_an_error,
    postgres_logins_work,
    redis_is_valid_unless_a_proxy_changes_it,
    coterie_is_valid,
    seconds=3400 if FAULTS else None,
)

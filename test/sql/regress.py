#!/usr/bin/env python3
"""Replays PostgreSQL's regression SQL on a demo node and on PostgreSQL side by side, and reports how the answers differ.

    test/sql/peer $PWD/test/sql/regress.py $PWD/build/release/coterie /path/to/postgresql-15.x join with > report

The source comes from `apt-get source postgresql-15`. A name is that of a file in src/test/regress/sql or in
contrib/*/sql; `btree_gin/inet` says which extension's. test_setup.sql runs first unless --no-setup is given.
A statement takes effect on both servers or on neither, so one refusal does not make later answers differ.
EXPLAIN is skipped. Statements are equal if their rows, column names, types and SQLSTATE are.
The notices of statements other than DDL are compared too. Exits with 1 after a crash, a hang or an internal error.
protocols/postgres/sql_regress.py runs it as a test.
"""
import argparse
import collections
import concurrent.futures
import contextlib
import dataclasses
import io
import os
import re
import signal
import subprocess
import sys
import tempfile
import time
from pathlib import Path

import psycopg2
import psycopg2.extensions

KINDS = {
    "crash": "the node ended",
    "hang": "statement_timeout did not stop it",
    "internal": "XX000",
    "differs": "other values or another row count",
    "order": "the same rows in another order despite ORDER BY; ties may explain it",
    "header": "the same values under other column names or types",
    "accepted": "only PostgreSQL returns an error",
    "slow": "stopped by statement_timeout",
    "failed": "only Coterie returns an error, and not 0A000",
    "state": "both return an error, with different SQLSTATEs",
    "notices": "equal, but with other notices",
    "refused": "Coterie refuses it by name (0A000)",
    "follows": "fails on both, but only because an earlier statement had no effect",
}
RECONNECT = "\\connect"
HANG_SECONDS = 30
TOKEN = re.compile(r"""--[^\n]*|/\*.*?\*/|(?<!\w)[eE]'(?:[^'\\]|\\.|'')*'|'[^']*'|"[^"]*"|(\$(?:[A-Za-z_]\w*)?\$).*?\1"""
                   r"|\\[^\n]*|\w+|\s+|.", re.S)
CONTROL = re.compile(r"(begin|start|commit|end|rollback|abort|savepoint|release|(set|prepare)\s+transaction|vacuum|discard)\b"
                     r"|.*\bconcurrently\b", re.I | re.S)
SKIPPED = re.compile(r"(explain|alter\s+system|(create|drop)\s+(database|tablespace)"
                     r"|(set|reset)\s+statement_timeout)\b"
                     r"|copy\b.*\b(to|program)\s+[':]", re.I | re.S)
DEFINITION = re.compile(r"(create|alter|drop|grant|revoke|comment|reassign|vacuum|analyze|reindex|cluster)\b", re.I)


def statements(path):
    """Yields (line, statement, data of COPY or None). Of psql's commands only `\\set filename`, `\\copy` and `\\c` have an effect."""
    text = path.read_text(errors="replace")
    text = re.sub(r"(?i)\b(database\s+)regression\b", r"\1postgres", text)
    at, depth, words, line, data_file, atomic = 0, 0, [], 0, None, False
    while at < len(text):
        token = TOKEN.match(text, at)[0]
        at += len(token)
        if token.startswith(("--", "/*")) or (not words and token.isspace()):
            continue
        if found := re.match(r"\\set filename :abs_srcdir '/(.*)'", token):
            data_file = path.parent.parent / found[1]
        if found := re.match(r"\\copy\s+(.*?)\s+from\s+'(data/[^']*)'(.*)", token, re.I):
            data = (path.parent.parent / found[2]).read_text()
            yield text.count("\n", 0, at) + 1, f"COPY {found[1]} FROM STDIN{found[3].rstrip('; ')}", data
        if re.fullmatch(r"\\c(onnect)?(\s+-)*\s*", token):
            yield 0, RECONNECT, None
        if token.startswith("\\") and not token.startswith(("\\g", "\\;")) or token.startswith("\\getenv"):
            continue
        if not words:
            line = text.count("\n", 0, at) + 1
        word = token.lower()
        atomic = atomic or (word == "atomic" and "".join(words[-2:]).strip().lower() == "begin")
        depth += (token == "(") - (token == ")") + atomic * ((word in ("atomic", "case")) - (word == "end"))
        if not token.startswith("\\") and (token != ";" or depth > 0):
            words.append(token)
            continue
        statement, words, depth, data, atomic = "".join(words).strip(), [], 0, None, False
        if re.match(r"copy\b.*\bfrom\s+stdin", statement, re.I | re.S):
            begin = text.find("\n", at)
            end = text.find("\n\\.", begin)
            if end >= 0 and ";\n" not in text[begin:end + 1]:
                data, at = text[begin + 1:end + 1], end + 3
            data = data or ""
        elif re.match(r"copy\b.*\bfrom\s+:'filename'", statement, re.I | re.S) and data_file and data_file.exists():
            statement, data = statement.replace(":'filename'", "STDIN"), data_file.read_text()
        if statement and not SKIPPED.match(statement):
            yield line, statement, data


@dataclasses.dataclass
class Answer:
    state: str = ""  # SQLSTATE; "gone" or "hang" if there was no answer
    message: str = ""
    header: list = dataclasses.field(default_factory=list)
    rows: list = dataclasses.field(default_factory=list)
    count: int = -1
    notices: list = dataclasses.field(default_factory=list)

    def __str__(self):
        return f"{self.state} {self.message}" if self.state else f"{self.count} rows {str(self.rows)[:400]}"


class Client:
    def __init__(self, host, timeout, may_hang):
        self.connection = psycopg2.connect(host=host, user="postgres", dbname="postgres", connect_timeout=20)
        self.connection.autocommit = True
        self.connection.notices = collections.deque()  # a list would keep only 50
        self.thread = concurrent.futures.ThreadPoolExecutor(1) if may_hang else None
        self.patience = timeout + HANG_SECONDS
        self.ask(f"SET statement_timeout = '{timeout}s'")
        self.ask("SET TimeZone = 'America/Los_Angeles'")

    def ask(self, text, data=None):
        self.connection.notices.clear()
        try:
            answer = self.thread.submit(self.execute, text, data).result(self.patience) if self.thread else self.execute(text, data)
        except concurrent.futures.TimeoutError:
            return Answer("hang")
        answer.notices = [notice.split("\n")[0] for notice in self.connection.notices]
        return answer

    def execute(self, text, data):
        try:
            cursor = self.connection.cursor()
            if data is not None:
                cursor.copy_expert(text, io.StringIO(data))
            elif re.match(r"copy\b.*\bto\s+stdout", text, re.I | re.S):
                cursor.copy_expert(text, out := io.BytesIO())
                return Answer(rows=out.getvalue().splitlines())
            else:
                cursor.execute(text)
            header = [(column.name, column.type_code) for column in cursor.description or []]
            return Answer(header=header, rows=cursor.fetchall() if header else [], count=cursor.rowcount)
        except (psycopg2.Error, UnicodeError) as error:
            state = "gone" if self.connection.closed else getattr(error, "pgcode", None) or "client"
            return Answer(state, str(error).split("\n")[0])

    def in_transaction(self):
        return self.connection.info.transaction_status != psycopg2.extensions.TRANSACTION_STATUS_IDLE


def play(ours, theirs, text, data):
    """Both answers. PostgreSQL keeps the effect only if Coterie accepted the statement, and the other way round."""
    if CONTROL.match(text):
        return ours.ask(text), theirs.ask(text)
    inside = theirs.in_transaction()
    begin, keep, undo = ("SAVEPOINT r_", "RELEASE r_", "ROLLBACK TO r_; RELEASE r_") if inside else ("BEGIN", "COMMIT", "ROLLBACK")
    theirs.ask(begin)
    right = theirs.ask(text, data)
    if not inside and right.state in ("2D000", "25001"):  # it commits, or cannot run in a transaction block
        theirs.ask(undo)
        return ours.ask(text, data), theirs.ask(text, data)
    # A deferred constraint or trigger fails only if the statement commits.
    guarded = inside or (right.state != "" and not right.state.startswith("23"))
    if not inside and not right.state:
        deferred = theirs.ask("SET CONSTRAINTS ALL IMMEDIATE")
        right = dataclasses.replace(deferred if deferred.state else right, notices=right.notices + deferred.notices)
    if guarded:
        ours.ask(begin)
    got = ours.ask(text, data)
    end = undo if got.state or right.state else keep
    theirs.ask(end)
    if guarded and got.state != "hang" and ours.ask(end).state:
        ours.ask("ROLLBACK")
        theirs.ask("ROLLBACK")
    return got, right


def judge(text, got, right):
    """One of KINDS, or "same"."""
    kind = judge_result(text, got, right)
    return "notices" if kind == "same" and got.notices != right.notices and not DEFINITION.match(text) else kind


def judge_result(text, got, right):
    if fault := {"gone": "crash", "hang": "hang", "XX000": "internal", "57014": "slow"}.get(got.state):
        return "same" if got.state == right.state else fault
    if got.state == "0A000" and right.state != "0A000":
        return "refused"
    if got.state or right.state:
        return "same" if got.state == right.state else "accepted" if not got.state else "failed" if not right.state else "state"
    if collections.Counter(got.rows) != collections.Counter(right.rows) or got.count != right.count:
        return "differs"
    outermost, nested = text, 1
    while nested:
        outermost, nested = re.subn(r"\([^()]*\)", "", outermost)
    if got.rows != right.rows and re.search(r"\border\s+by\b", outermost, re.I):
        return "order"
    # The types of users and extensions have other numbers.
    headers = [[(name, min(oid, 10000)) for name, oid in answer.header] for answer in (got, right)]
    return "same" if headers[0] == headers[1] else "header"


def describe(kind, got, right):
    if kind == "notices":
        same = len(os.path.commonprefix([got.notices, right.notices]))
        return [f"{len(answer.notices)} notices, after {same}: {answer.notices[same:same + 3]}" for answer in (got, right)]
    if kind == "header":
        return got.header, right.header
    if kind == "differs" and len(got.rows) > 4:
        ours, theirs = collections.Counter(got.rows), collections.Counter(right.rows)
        return (f"{len(got.rows)} rows, only here: {str(list(ours - theirs))[:400]}",
                f"{len(right.rows)} rows, only there: {str(list(theirs - ours))[:400]}")
    return got, right


class Replay:
    def __init__(self, options, folder, host="127.0.0.1"):
        self.options, self.folder, self.host = options, folder, host
        self.ours = self.theirs = None

    def coterie(self, *words):
        subprocess.run([self.options.binary, *words, "--dir", self.folder], stdout=subprocess.DEVNULL, check=False)

    def connect(self):
        for client in (self.ours, self.theirs):
            if client:
                client.connection.close()
        self.theirs = Client(os.environ["PGHOST"], self.options.timeout, may_hang=False)
        for _ in range(200):
            with contextlib.suppress(psycopg2.Error):
                self.ours = Client(self.host, self.options.timeout, may_hang=True)
                if not self.ours.ask("SELECT 1").state:
                    return
            time.sleep(0.3)
        sys.exit("the node does not answer")

    def run(self, name):
        source = self.options.source
        found = [folder / f"{name}.sql" for folder in (source / "src/test/regress/sql", source, *source.glob("contrib/*/sql"))]
        if "/" in name:
            found = [source / "contrib" / Path(name).parent / "sql" / f"{Path(name).name}.sql"]
        path = next((path for path in found if path.exists()), found[0])
        output = path.parent.parent / "expected" / f"{path.stem}.out"
        expected = output.read_text(errors="replace") if output.exists() else None
        counts, diverged = collections.Counter(), False
        self.connect()
        for line, text, data in statements(path):
            if text == RECONNECT:
                self.connect()
                continue
            got, right = play(self.ours, self.theirs, text, data)
            kind = judge(text, got, right)
            # PostgreSQL's own run of the file does not have this error.
            if diverged and expected and kind in ("same", "notices", "state", "refused") and right.state:
                if f"ERROR:  {right.message}" not in expected and f"ERROR:  {right.state}" not in expected:
                    kind = "follows"
            diverged = diverged or (got.state != "" and right.state == "")
            counts[kind] += 1
            if kind in self.options.show and (name != "test_setup" or kind not in ("refused", "failed", "follows")):
                ours, theirs = describe(kind, got, right)
                print(f"{kind.upper()} {name}:{line}: {' '.join(text.split())[:700]}\n    ours: {ours}\n    right: {theirs}", flush=True)
            if kind == "hang":
                self.coterie("fault", "kill", "n1")
            if kind in ("crash", "hang"):
                time.sleep(1)
                self.coterie("fault", "restart", "n1")
            if kind in ("crash", "hang") or right.state == "gone":
                self.connect()
        equal = counts["same"] + counts["notices"]
        print(f"== {name}: {counts.total()} statements, {equal} equal ({100 * equal / max(counts.total(), 1):.1f} %)"
              + "".join(f", {counts[kind]} {kind}" for kind in KINDS if counts[kind]), flush=True)
        return counts


def main():
    parser = argparse.ArgumentParser(description=__doc__, formatter_class=argparse.RawDescriptionHelpFormatter,
                                     epilog="\n".join(f"{kind:10}{meaning}" for kind, meaning in KINDS.items()))
    parser.add_argument("binary")
    parser.add_argument("source", type=Path, help="PostgreSQL's source tree, or any folder with NAME.sql")
    parser.add_argument("names", nargs="+")
    parser.add_argument("--no-setup", action="store_true", help="skip test_setup.sql, which loads 22,000 rows")
    parser.add_argument("--timeout", type=int, default=5, help="statement_timeout in seconds")
    parser.add_argument("--show", type=lambda text: text.split(","), default=list(KINDS)[:-1], help="kinds to print, with commas")
    options = parser.parse_args()
    psycopg2.extensions.string_types.clear()  # every value stays text
    signal.signal(signal.SIGTERM, lambda *_: sys.exit(1))
    total = collections.Counter()
    with tempfile.TemporaryDirectory() as folder:
        replay = Replay(options, folder)
        try:
            replay.coterie("demo", "--detach", "--nodes", "1")
            for name in ([] if options.no_setup else ["test_setup"]) + options.names:
                total += replay.run(name)
        finally:
            replay.coterie("demo", "--stop")
    return 1 if total["crash"] + total["hang"] + total["internal"] else 0


if __name__ == "__main__":
    sys.exit(main())

#!/usr/bin/env python3
"""The error paths of the extended protocol and of COPY give PostgreSQL's messages, and give them without waiting for Sync."""

import contextlib
import os
import socket
import struct

from demo_cluster import claim, main
from protocols.postgres.sql_peer import Pair, run_beside_postgres

HANG_SECONDS = 120
TEXT = 25


def message(kind, *fields):
    body = b"".join(field.encode() + b"\0" if isinstance(field, str) else field for field in fields)
    return kind.encode() + struct.pack("!I", len(body) + 4) + body


def numbers(form, values):
    return struct.pack(f"!H{len(values)}{form}", len(values), *values)


def parse(text, name="", types=()):
    return message("P", name, text, numbers("I", types))


def bind(*values, statement="", portal="", formats=(), results=()):
    given = b"".join(struct.pack("!I", len(value)) + value for value in values)
    return message("B", portal, statement, numbers("H", formats), struct.pack("!H", len(values)), given, numbers("H", results))


def execute(portal="", rows=0):
    return message("E", portal, struct.pack("!I", rows))


def describe(kind, name=""):
    return message("D", kind.encode(), name)


def close(kind, name=""):
    return message("C", kind.encode(), name)


def query(text):
    return message("Q", text)


def statement(text, *values):
    return parse(text) + bind(*values) + describe("P") + execute()


def data(content):
    return message("d", content)


SYNC, FLUSH, DONE = message("S"), message("H"), message("c")
BINARY_HEADER = b"PGCOPY\n\xff\r\n\0" + bytes(8)
EXTENDED = {
    "syntax error": statement("SELEC 1"),
    "missing table": parse("TABLE missing") + describe("S"),
    "two statements": statement("SELECT 1; SELECT 2"),
    "text that is not UTF-8": message("P", "", b"SELECT '\xff'\0", bytes(2)),
    "parameter without a type": statement("SELECT $2::int", b"1", b"2"),
    "statement name in use": parse("SELECT 1", "s") + parse("SELECT 2", "s"),
    "failed Parse drops the unnamed statement": parse("SELECT 1") + SYNC + parse("SELEC") + SYNC + bind(),
    "simple query drops the unnamed statement": parse("SELECT 1") + SYNC + query("SELECT 2") + bind(),
    "missing statement": bind(statement="s"),
    "too few parameters": statement("SELECT $1::int"),
    "too many parameters": statement("SELECT 1", b"1"),
    "bad text parameter": statement("SELECT $1::int", b"x"),
    "parameter that is not UTF-8": statement("SELECT $1::text", b"\xff"),
    "short binary parameter": parse("SELECT $1::int") + bind(b"\1", formats=[1]),
    "long binary parameter": parse("SELECT $1::int") + bind(bytes(5), formats=[1]),
    "too many parameter formats": parse("SELECT $1::int") + bind(b"1", formats=[0, 0]),
    "unknown parameter format": parse("SELECT $1::int") + bind(b"1", formats=[2]),
    "too many result formats": parse("SELECT 1") + bind(results=[0, 0]),
    "result formats without a result": parse("SET work_mem = '1MB'") + bind(results=[0, 0]) + execute(),
    "portal name in use": parse("SELECT 1") + bind(portal="p") + bind(portal="p"),
    "missing portal": execute("p"),
    "Describe of a missing portal": describe("P", "p"),
    "Describe of a missing statement": describe("S", "s"),
    "Describe of neither": describe("X"),
    "Close of neither": close("X"),
    "Close of what is missing": close("S", "s") + close("P", "p"),
    "closed portal": parse("SELECT 1") + bind(portal="p") + close("P", "p") + execute("p"),
    "portal after Sync": parse("SELECT 1") + bind(portal="p") + SYNC + execute("p"),
    "command that is executed twice": statement("INSERT INTO t VALUES (7)") + execute(),
    "query that is executed twice": statement("SELECT 1") + execute(),
    "error in the first row": statement("SELECT 1 / (id - id) FROM t"),
    "error in the middle of a pipeline":
        statement("INSERT INTO t VALUES (7)") + statement("INSERT INTO t VALUES (1)") + statement("SELECT 2"),
    "error at the commit": statement("INSERT INTO child VALUES (99)"),
    "error at COMMIT": statement("BEGIN") + statement("INSERT INTO child VALUES (99)") + statement("COMMIT") + statement("SELECT 1"),
    "notice before an error": statement("DROP TABLE IF EXISTS missing") + statement("TABLE missing"),
    "setting that an error takes back": statement("SET application_name = 'x'") + statement("TABLE missing"),
    "failed portal": parse("INSERT INTO t VALUES (1)") + bind(portal="p") + execute("p") + SYNC + execute("p"),
    "suspended portal after an error": parse("TABLE t") + bind(portal="p") + execute("p", 1) + parse("SELEC") + SYNC + execute("p", 1),
    "bound portal after an error": parse("INSERT INTO t VALUES (7)") + bind(portal="p") + parse("SELEC") + SYNC + execute("p"),
    "finished portal after an error": statement("SELECT 1") + parse("SELEC", "s") + SYNC + execute(),
    "Describe of a portal after an error": parse("TABLE t") + bind(portal="p") + parse("SELEC") + SYNC + describe("P", "p"),
    "Describe of a query after an error": parse("TABLE t", "s") + parse("SELEC") + SYNC + describe("S", "s"),
    "Describe of a command after an error": parse("DELETE FROM t", "s") + parse("SELEC") + SYNC + describe("S", "s"),
    "Bind after an error": parse("SELECT $1::int", "s") + parse("SELEC") + SYNC + bind(b"x", statement="s"),
    "empty statement after an error": parse("SELEC") + SYNC + statement(""),
    "ROLLBACK after an error": parse("SELEC") + SYNC + statement("ROLLBACK") + statement("SELECT 1"),
    "portal of a savepoint that is rolled back":
        query("SAVEPOINT a") + parse("TABLE t") + bind(portal="p") + SYNC + query("ROLLBACK TO a") + execute("p"),
    "portal after COMMIT": parse("TABLE t") + bind(portal="p") + statement("COMMIT") + execute("p"),
    "portal after COMMIT and BEGIN": parse("TABLE t") + bind(portal="p") + SYNC + query("COMMIT; BEGIN") + execute("p"),
    "changed result type": parse("TABLE t", "s") + SYNC + query("ALTER TABLE t ADD n int") + bind(statement="s") + execute(),
    "dropped table": parse("TABLE child", "s") + SYNC + query("DROP TABLE child") + bind(statement="s") + execute(),
    "simple query after an error": parse("SELEC") + query("INSERT INTO t VALUES (7)"),
    "simple query within a pipeline": statement("INSERT INTO t VALUES (7)") + query("TABLE missing"),
    **{f"truncated {kind}": message(kind, b"x") for kind in "PBDECQ"},
    **{f"bytes after {one[:1].decode()}": message(one[:1].decode(), one[5:], b"x")
       for one in (parse(""), execute(), describe("S"), close("S"))},
    "unknown message": message("z"),
}
COPIES = {
    "good rows": ("t FROM STDIN", data(b"7\n8") + data(b"\n") + DONE),
    "bad value": ("t FROM STDIN", data(b"7\nx\n") + data(b"8\n") + DONE),
    "extra column": ("t FROM STDIN", data(b"7\t8\n") + DONE),
    "duplicate key": ("t FROM STDIN", data(b"7\n1\n") + DONE),
    "NULL key": ("t FROM STDIN", data(b"\\N\n") + DONE),
    "deferred foreign key": ("child FROM STDIN", data(b"99\n") + DONE),
    "data that is not UTF-8": ("t FROM STDIN", data(b"\xff\n") + DONE),
    "rows after the end marker": ("t FROM STDIN", data(b"7\n\\.\n8\n") + DONE),
    "CopyFail": ("t FROM STDIN", data(b"7\n") + message("f", "no")),
    "Flush and Sync among the data": ("t FROM STDIN", data(b"7\n") + FLUSH + SYNC + data(b"8\n") + DONE),
    "query among the data": ("t FROM STDIN", data(b"7\n") + query("SELECT 1") + DONE),
    "open quote": ("t FROM STDIN CSV", data(b'"7\n') + DONE),
    "wrong header": ("t FROM STDIN (FORMAT csv, HEADER match)", data(b"other\n7\n") + DONE),
    "wrong signature": ("t FROM STDIN BINARY", data(bytes(19)) + DONE),
    "truncated binary row": ("t FROM STDIN BINARY", data(BINARY_HEADER + b"\0\1\0\0\0\4\0") + DONE),
    "wrong field count": ("t FROM STDIN BINARY", data(BINARY_HEADER + b"\0\2") + DONE),
    "short binary field": ("t FROM STDIN BINARY", data(BINARY_HEADER + b"\0\1\0\0\0\1\0") + DONE),
    "missing table": ("missing FROM STDIN", data(b"7\n") + DONE),
    "missing column": ("t (missing) FROM STDIN", data(b"7\n") + DONE),
    "error in the output": ("(SELECT 1 / (id - id) FROM t) TO STDOUT", b""),
}
# The differences that docs/use/sql.md lists. The same error comes at another message, so the acknowledgements before it differ:
OTHER_MESSAGE = ("error at the commit", "changed result type", "dropped table", "missing table (statement)", "missing column (statement)")
ACKNOWLEDGEMENTS = (b"1", b"2", b"n", b"CINSERT 0 1\0")
# A binary value that is too short gets 22P03 like one that is too long:
OTHER_STATE = ("short binary parameter", "short binary field (query)", "short binary field (statement)")
CONTEXTS = {"alone": b"", "in a transaction": query("BEGIN"), "in a read-only transaction": query("BEGIN READ ONLY")}
TABLES = ("DROP TABLE IF EXISTS child, t; CREATE TABLE t (id int PRIMARY KEY); INSERT INTO t VALUES (1), (2);"
          "CREATE TABLE child (id int REFERENCES t INITIALLY DEFERRED)")


def replies(reader, error_fields):
    """Messages until the server closes the connection. Errors and notices are reduced to the fields with these codes."""
    with contextlib.suppress(ConnectionError):
        while head := reader.read(5):
            kind, size = struct.unpack("!cI", head)
            body = reader.read(size - 4)
            if kind in b"EN":
                body = b" ".join(field[1:] for field in body.split(b"\0") if field and field[0] in error_fields)
            if kind == b"T":  # OIDs of tables differ
                body = body[:body.index(b"\0", 2)]
            yield kind + body


@contextlib.contextmanager
def dialogue(address, sent, error_fields=b"VC"):
    with socket.socket(socket.AF_UNIX if isinstance(address, str) else socket.AF_INET) as link:
        link.settimeout(HANG_SECONDS)
        link.connect(address)
        link.sendall(message("", struct.pack("!I", 3 << 16), "user", "postgres", "database", "postgres", ""))
        with link.makefile("rb") as reader:
            received = replies(reader, error_fields)
            claim(b"ZI" in received, "the session starts")
            link.sendall(sent)
            yield received


def transcript(address, sent):
    with dialogue(address, sent + SYNC + query("ROLLBACK") + query("SELECT sum(id) FROM t") + message("X")) as received:
        messages = []
        try:
            messages.extend(received)
        except TimeoutError:
            messages.append("hangs")
        return messages


def compare_dialogues(pair, dialogues):
    ours, theirs = (pair.host, 5432), f"{os.environ['PGHOST']}/.s.PGSQL.5432"
    for name, messages in dialogues.items():
        pair.prepare(TABLES)
        for context, before in reversed(CONTEXTS.items()):
            got, wanted = transcript(ours, before + messages), transcript(theirs, before + messages)
            if name in OTHER_MESSAGE:
                got, wanted = ([one for one in both if one not in ACKNOWLEDGEMENTS] for both in (got, wanted))
            if name in OTHER_STATE:
                wanted = [one.replace(b"08P01", b"22P03") for one in wanted]
            if got != wanted:
                pair.differences.append(f"{name}, {context}\n    Coterie:    {got}\n    PostgreSQL: {wanted}")


def extended_protocol(pair):
    compare_dialogues(pair, EXTENDED)
    pair.claim_equal("the extended protocol")


def copy(pair):
    compare_dialogues(pair, {f"{name} ({send.__name__})": send(f"COPY {text}") + rest
                             for name, (text, rest) in COPIES.items() for send in (query, statement)})
    pair.claim_equal("COPY")


def errors_come_without_sync(pair):
    pair.prepare(TABLES)
    failing = [EXTENDED[name] for name in ("syntax error", "missing table", "bad text parameter", "missing portal", "Close of neither",
                                           "error in the middle of a pipeline", "error at COMMIT")]
    copies = [statement("COPY t FROM STDIN") + data(b"x\n"), statement("COPY t FROM STDIN") + message("f", "no")]
    for messages in failing + copies:
        for end in (FLUSH, b""):
            with dialogue((pair.host, 5432), messages + end) as received:
                claim(any(one.startswith(b"EERROR") for one in received), "the error arrives", messages)


def errors_name_the_routines_that_drivers_retry_on(pair):
    pair.prepare(TABLES)
    for messages, routine in ((EXTENDED["changed result type"], b"RevalidateCachedQuery"),
                              (parse("INSERT INTO t VALUES ($1)", types=[TEXT]), b"transformAssignedExpr")):
        with dialogue((pair.host, 5432), messages + SYNC + message("X"), error_fields=b"R") as received:
            claim(b"E" + routine in received, f"the error names {routine}")


if __name__ == "__main__":
    run_beside_postgres()
    main(extended_protocol, copy, errors_come_without_sync, errors_name_the_routines_that_drivers_retry_on, cluster=Pair())

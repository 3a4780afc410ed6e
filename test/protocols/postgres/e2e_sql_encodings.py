#!/usr/bin/env python3
"""Client encodings against PostgreSQL: each character, and the bytes of the protocol's messages.

STRIDE=1 compares all characters; by default it is one in 211 of those beyond one byte."""

import os
import socket
import struct

from demo_cluster import claim, main
from protocols.postgres.sql_peer import Pair, answer, run_beside_postgres

STRIDE = int(os.environ.get("STRIDE", "211"))
MULTIBYTE = ("EUC_JP", "EUC_CN", "EUC_KR", "SJIS", "GBK")
REFUSED = ("EUC_TW", "EUC_JIS_2004", "MULE_INTERNAL", "BIG5", "UHC", "GB18030", "JOHAB", "SHIFT_JIS_2004")
CONVERTED = """CREATE FUNCTION converted(bytes bytea, source name, target name) RETURNS text LANGUAGE plpgsql AS $$
BEGIN RETURN convert(bytes, source, target); EXCEPTION WHEN data_exception THEN RETURN sqlstate; END $$"""


def characters_are_the_same(pair):
    pair.prepare(CONVERTED)
    names = [name for (name,) in answer(pair.theirs, "SELECT pg_encoding_to_char(n) FROM generate_series(1, 41) n WHERE n <> 6")[2]]
    for name in names:
        if name in REFUSED:
            claim(answer(pair.ours, f"SET client_encoding = {name}") == "0A000", f"{name} is refused")
            continue
        codes = "SELECT generate_series(128, 255)"
        if name in MULTIBYTE:
            codes += f" UNION ALL SELECT generate_series(32768, 65535, {STRIDE})"
        if name == "EUC_JP":
            codes += f" UNION ALL SELECT generate_series({0x8fa000}, {0x8fffff}, {STRIDE})"
        last = 0xffff if name in MULTIBYTE else 0x26ff
        for text in (f"SELECT n, converted(decode(to_hex(n), 'hex'), '{name}', 'UTF8') FROM ({codes}) codes (n)",
                     (f"SELECT n, converted(convert_to(chr(n), 'UTF8'), 'UTF8', '{name}') FROM generate_series(128, {last}, {STRIDE}) n "
                      "WHERE n NOT BETWEEN 55296 AND 57343")):
            ours, theirs = answer(pair.ours, text), answer(pair.theirs, text)
            claim(isinstance(ours, tuple) and len(theirs[2]) > 0, text, ours)
            differing = set(ours[2]) ^ set(theirs[2])
            claim(not differing, f"{name} has PostgreSQL's characters", text, sorted(differing)[:40])


class Client:
    """Returns the messages that depend on the encoding, as their bytes."""

    def __init__(self, host, encoding):
        self.socket = socket.socket(socket.AF_UNIX if host.startswith("/") else socket.AF_INET)
        self.socket.settimeout(120)
        self.socket.connect(f"{host}/.s.PGSQL.5432" if host.startswith("/") else (host, 5432))
        self.file = self.socket.makefile("rb")
        start = struct.pack("!i", 3 << 16) + f"user\0postgres\0client_encoding\0{encoding}\0\0".encode()
        self.socket.sendall(struct.pack("!i", 4 + len(start)) + start)
        self.seen = [self.exchange()]

    def exchange(self, *messages):
        self.socket.sendall(b"".join(kind + struct.pack("!i", 4 + len(body)) + body for kind, body in messages))
        seen = []
        while True:
            kind, length = struct.unpack("!ci", self.file.read(5))
            body = self.file.read(length - 4)
            if kind == b"Z":
                return seen
            if kind in b"EN":
                fields = {field[:1]: field[1:] for field in body.split(b"\0")}
                seen.append((fields[b"C"], fields[b"M"], fields.get(b"P")))
            elif kind in b"DdC" or body.startswith(b"client_encoding"):
                seen.append(body)
            elif kind in b"TA":
                seen.append(body[2:body.index(b"\0", 2)] if kind == b"T" else body[4:])

    def query(self, text, *copied):
        more = [*((b"d", part) for part in copied), (b"c", b"")] if copied else []
        self.seen.append(self.exchange((b"Q", text + b"\0"), *more))

    def execute(self, text, value, binary):
        bind = b"\0\0" + struct.pack("!hhhi", 1, binary, 1, len(value)) + value + struct.pack("!hh", 1, binary)
        self.seen.append(self.exchange((b"P", b"\0" + text + b"\0\0\0"), (b"B", bind), (b"E", bytes(5)), (b"S", b"")))


def converse(client, codec, word, malformed):
    def native(text):
        return text.replace("WORD", word).encode(codec)

    value = word.encode(codec)
    for text in ("SELECT 'WORD' AS \"WORD\", length('WORD'), convert_to('WORD', 'UTF8'), pg_client_encoding()",
                 "SELECT 'WORD', \"WORD\"", "DO $$ BEGIN RAISE NOTICE 'WORD'; RAISE 'WORD!'; END $$",
                 "LISTEN \"WORD\"; NOTIFY \"WORD\", 'WORD'", "UNLISTEN *", "SELECT chr(n) FROM unnest('{65,128512,66}'::int[]) n",
                 "CREATE TEMP TABLE words (\"WORD\" text, n int)"):
        client.query(native(text))
    client.query(b"SELECT '" + malformed + b"'")
    array = struct.pack("!iiiiii", 1, 0, 25, 1, 1, len(value)) + value
    for binary in (0, 1):
        client.execute(b"SELECT $1::text, length($1), ROW($1, 1), to_jsonb($1), to_tsvector('simple', $1), ('a <-> ' || $1)::tsquery",
                       value, binary)
        client.execute(b"SELECT $1::text", malformed, binary)
    client.execute(b"SELECT $1::text[], length(($1)[1])", array, 1)
    client.execute(b"SELECT $1::bytea", malformed, 1)
    line = value + b"\t1\n"
    client.query(b"COPY words FROM STDIN", *(line[i:i + 1] for i in range(len(line))))
    client.query(b"COPY words FROM STDIN (ENCODING 'UTF8')", word.encode() + b"\t2\n")
    client.query(b"COPY words FROM STDIN", line + malformed + b"\t3\n")
    client.query(b"COPY words FROM STDIN (FORMAT binary)",
                 b"PGCOPY\n\xff\r\n\0" + bytes(8) + struct.pack("!hi", 2, len(value)) + value + struct.pack("!iih", 4, 4, -1))
    for options in (b"", b"(FORMAT csv, HEADER)", b"(FORMAT binary)", b"(ENCODING 'UTF8')"):
        client.query(b"COPY (TABLE words ORDER BY n) TO STDOUT " + options)
    for text in (b"COPY (SELECT chr(165) || 'n') TO STDOUT", b"BEGIN; SET LOCAL client_encoding = UTF8", b"TABLE words ORDER BY n",
                 b"ROLLBACK", b"TABLE words ORDER BY n", b"SET client_encoding = 'utf-8'", b"RESET client_encoding"):
        client.query(text)
    client.socket.close()
    return client.seen


def messages_are_the_same(pair):
    # The second byte of the first character is a backslash in SJIS and GBK.
    for encoding, codec, word, malformed in (("WIN1252", "cp1252", "œuvre€", b"\x81"), ("SJIS", "cp932", "表示ｱ", b"\x81 "),
                                             ("GBK", "gbk", "昞中文", b"\xa1\x41"), ("EUC_JP", "euc_jp", "丂日ｱ", b"\xa4 ")):
        ours, theirs = (converse(Client(host, encoding), codec, word, malformed) for host in (pair.host, os.environ["PGHOST"]))
        claim(ours == theirs, f"{encoding}: both servers send the same",
              *(one for one in zip(ours, theirs, strict=True) if one[0] != one[1]))


if __name__ == "__main__":
    run_beside_postgres()
    main(messages_are_the_same, characters_are_the_same, cluster=Pair())

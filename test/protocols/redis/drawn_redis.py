"""Draws Redis commands for e2e_drawn.py: every command that the server lists, with arguments of any kind."""

import socket

from demo_cluster import claim
from protocols.redis.e2e_redis_limits import Client

KEYS = ["string", "number", "hash", "set", "zset", "list", "stream", "array", "none", "{t}a", "{t}b", "", b"\x00\xff"]
SETUP = [("SET", "string", "x" * 5000), ("SET", "number", 7), ("HSET", "hash", "1", "a", "2", "3"), ("SADD", "set", 1, 2, "a"),
         ("ZADD", "zset", 1, "1", 2, "a"), ("RPUSH", "list", 1, 2, "a"), ("XADD", "stream", "*", "a", 1),
         ("XGROUP", "CREATE", "stream", "1", 0), ("ARSET", "array", 1, "a", 2)]
NUMBERS = [0, 1, 1, 1, 2, 2, 3, -1, -2, 100, -1000, 65536, 1_000_000, 2**31, -2**31 - 1, 2**32, 2**53, 2**62, 2**63 - 1, -2**63, 2**63,
           2**64 - 1, "inf", "-inf", "nan", "1e308", "1e-320", "0.5", "(1", "1-1", f"{2**64 - 1}-{2**64 - 1}", "#9999999999"]
OPTIONS = """nx xx gt lt ch incr get set keepttl ex px exat pxat limit withscores withvalues count match weights aggregate sum min max bylex
    byscore rev streams group maxlen minid ~ = * $ - + > [a (b persist type byte bit replace nomkstream mkstream db async left right
    before after rank by store alpha desc fields idx len overflow incrby u8 i64 and not km frommember fromlonlat byradius bybox any
    justid force idle full absttl *->1 # read write token fresh id siblings resolve conflicts explain keyspace
    ifeq ifdne byint byfloat lbound saturate enx fnx novalues withscore one ids acked delref idmp idmpauto claim fail re
    glob used""".split()
SCRIPTS = ["return redis.call(unpack(ARGV))", "return {KEYS, ARGV}", "return string.rep('x', tonumber(ARGV[1]))", "return redis.pcall()"]
CONTAINERS = "acl client command config debug function latency memory object pubsub script slowlog xgroup xinfo".split()
# These change which replies a connection gets, or whether it goes on: each has a connection of its own.
ALONE = {"quit", "reset", "monitor", "subscribe", "psubscribe", "ssubscribe", "unsubscribe", "punsubscribe", "sunsubscribe", "select",
         "auth", "client reply", "client tracking", "client kill"}
# These stop clients for as long as they are told to, on purpose.
LEFT_OUT = {"client pause", "debug sleep"}


def drawn_word(rng):
    if rng.random() < 0.01:
        return rng.choice([rng.randbytes(rng.randrange(300)), b"9" * rng.randrange(600_000), "*a" * 200, "\r\n+OK\r\n"])
    return rng.choice(rng.choice([KEYS, OPTIONS, NUMBERS, NUMBERS]))


def drawn_command(rng, table, host):
    """Its name, whether it may wait, and its words."""
    name, arity, flags, first_key, subcommands = rng.choice(table)
    words = [name, *([rng.choice(subcommands)] if subcommands else [])]
    if name in ("eval", "eval_ro"):
        words += [rng.choice(SCRIPTS), 0, rng.choice(table)[0]]
    if name in ("migrate", "replicaof", "slaveof"):  # refused, and never aimed at another server
        words += [host, 6379]
    size = abs(arity) + (rng.randrange(2000 if rng.random() < 0.003 else 6) if arity < 0 else 0)
    while len(words) < size:
        words.append(rng.choice(KEYS) if len(words) == first_key else drawn_word(rng))
    return f"{name} {words[1]}" if subcommands else name, "blocking" in flags or name.startswith("wait"), words


def command_table(client):
    """Every command that the server knows; subcommands are taken from its HELP."""
    table = []
    for name, arity, flags, first_key, *_ in sorted(client("COMMAND")):
        text = client(name, "HELP") if name.decode() in CONTAINERS else None
        lines = [line for line in text[1:] if isinstance(line, str)] if isinstance(text, list) else []
        subcommands = sorted({line.split()[0].lower() for line in lines if line[:1].isupper()})
        table.append((name.decode(), arity, flags, first_key, subcommands))
    return table


def run_drawn_commands(demo, rng, table, database, count):
    client = Client(demo.host, database)
    client("HELLO", rng.choice([2, 3]))
    for words in [("FLUSHDB",), *SETUP]:
        client(*words)
    for _ in range(count):
        name, waits, words = drawn_command(rng, table, demo.host)
        if name in LEFT_OUT:
            continue
        try:
            if waits or name in ALONE:
                other = Client(demo.host, database)
                other.send(words)
                other.socket.shutdown(socket.SHUT_WR)  # ends a wait
                if not name.startswith("wait"):
                    other.input.read()
            else:
                client(*words)
        except OSError as error:
            claim(False, f"database {database} answers {str(words)[:1000]}", error)
    client("DISCARD")
    claim(client("ECHO", "end") == b"end", "each command had exactly one reply")

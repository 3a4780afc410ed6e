"""Draws CQL statements whose results do not depend on the time or on the server. Values come from small sets, so statements meet."""

import json
import random

SCALARS = {
    "int": ["0", "1", "-1", "7", "2147483647", "-2147483648"],
    "bigint": ["0", "5", "-5", "9223372036854775807", "4294967296"],
    "smallint": ["0", "-300", "32767"],
    "tinyint": ["0", "-128", "127", "3"],
    "varint": ["0", "-1", "128", "-129", "255", "123456789012345678901234567890"],
    "decimal": ["0", "1.5", "-1.25", "12", "0.001", "-7.5", "99999999999999999999.5"],
    "double": ["0.0", "-0.0", "1.5", "-2.25", "1e10", "Infinity", "NaN", "0.0001"],
    "float": ["0.0", "0.5", "-3.25", "1e10", "-Infinity"],
    "text": ["''", "'a'", "'ab'", "'b'", "'é'", "'it''s'", "'\"q\"'"],
    "ascii": ["''", "'x'", "'xy'"],
    "blob": ["0x", "0x00", "0x0001", "0xff", "0x80"],
    "boolean": ["true", "false"],
    "timestamp": ["0", "-1", "'2020-02-29 12:00:00+0100'", "'1999-12-31T23:59:59.123Z'", "'2024-01-01'"],
    "date": ["'1970-01-01'", "'1969-12-31'", "'2024-02-29'"],
    "time": ["'00:00:00'", "'12:30:15.5'", "'23:59:59.999999999'"],
    "inet": ["'127.0.0.1'", "'::1'", "'200.1.2.3'", "'::ffff:200.1.2.3'"],
    "uuid": [
        "00000000-0000-4000-8000-000000000000",
        "ffffffff-0000-1000-8000-000000000001",
        "00000001-0001-1000-0000-0000000000ff",
        "80000000-0000-4000-7f00-000000000000",
    ],
    "timeuuid": ["ffffffff-0000-11ee-8000-000000000001", "00000001-0001-11ee-8000-0000000000ff", "00000001-0001-11ee-8000-00000000007f"],
    "duration": ["1h30m", "-2d", "1y2mo3d4h5m6s7ms8us9ns"],
}
NUMBERS = ["int", "bigint", "smallint", "tinyint", "varint", "decimal", "double", "float"]
KEY_TYPES = [name for name in SCALARS if name != "duration"] + [
    "frozen<list<int>>",
    "frozen<tuple<int, text>>",
    "frozen<point>",
    "frozen<set<text>>",
]
VALUE_TYPES = [
    *KEY_TYPES,
    "duration",
    "list<int>",
    "list<text>",
    "set<int>",
    "set<text>",
    "set<decimal>",
    "map<text, int>",
    "map<int, frozen<point>>",
    "map<timeuuid, double>",
    "point",
    "frozen<map<int, text>>",
    "set<frozen<tuple<int, text>>>",
]
COMPARISONS = ["<", "<=", ">", ">="]


def parts(kind):
    """("map", ["text", "int"]) of "frozen<map<text, int>>"."""
    name, _, rest = kind.partition("<")
    if name == "frozen":
        return parts(rest[:-1])
    first, comma, second = rest[:-1].partition(", ")
    return name, [first, second] if comma and "<" not in first else [rest[:-1]]


def has_elements(kind):
    return kind.startswith(("list", "set", "map"))


class Table:
    """`serial`: it takes conditional statements, and so no timestamps. `wide`: it has few partitions of many rows, and more indexes.
    `key_indexes`: those are on its key columns."""

    def __init__(self, draw, name, serial=False, counters=False, indexed=False, wide=False, key_indexes=False):
        self.name, self.serial, self.counters = name, serial, counters
        self.partition = [f"p{i}" for i in range(draw.choice([1, 1, 2]))]
        self.clustering = [f"c{i}" for i in range(draw.choice([0, 1, 2, 2, 3]))]
        self.statics = [f"s{i}" for i in range(draw.choice([0, 1, 2]) if self.clustering else 0)]
        self.regular = [f"v{i}" for i in range(4)]
        self.types = {name: draw.choice(["int", "text", "bigint", "uuid"]) for name in self.partition}
        self.types |= {name: draw.choice(["int", *KEY_TYPES]) for name in self.clustering}
        self.types |= {name: "counter" if counters else draw.choice(VALUE_TYPES) for name in self.statics + self.regular}
        if not counters:
            self.types |= {"v0": "int", "v1": draw.choice([kind for kind in VALUE_TYPES if has_elements(kind)])}
        if wide:
            # Cassandra's index of a partition key column misses the partitions that have only static values.
            self.clustering, self.statics = ["c0", "c1"], [] if key_indexes else ["s0"]
            self.types = dict.fromkeys(self.partition + self.clustering + self.statics + self.regular, "int") | {"v1": self.types["v1"]}
        self.descending = {name: draw.random() < 0.4 for name in self.clustering}
        self.wide, self.key_indexes = wide, key_indexes
        self.indexed = ["c1", *self.partition[1:]] if key_indexes else ["v0", "v1"] * (indexed or wide) + ["s0"] * wide

    def create(self):
        columns = ", ".join(f"{name} {kind}{' static' * (name in self.statics)}" for name, kind in self.types.items())
        order = ", ".join(f"{name} {'DESC' if descending else 'ASC'}" for name, descending in self.descending.items())
        key = ", ".join([f"({', '.join(self.partition)})", *self.clustering])
        yield f"CREATE TABLE {self.name} ({columns}, PRIMARY KEY ({key}))" + (f" WITH CLUSTERING ORDER BY ({order})" if order else "")
        for name in self.indexed:
            yield f"CREATE INDEX ON {self.name} ({name})"


class Statements:
    def __init__(self, seed, prefix):
        self.draw, self.count = random.Random(seed), 0
        kinds = [{}, {}, {}, {"indexed": True}, {"serial": True}, {"serial": True}, {"counters": True}, {"wide": True}]
        kinds.append({"wide": True, "key_indexes": True})
        self.tables = [Table(self.draw, f"{prefix}_{i}", **kind) for i, kind in enumerate(kinds)]

    def chance(self, probability):
        return self.draw.random() < probability

    def some(self, items, least=1):
        return self.draw.sample(items, self.draw.randint(min(least, len(items)), len(items)))

    def value(self, kind, few=False):
        if kind in SCALARS:
            values = SCALARS[kind]
            return self.draw.choice([value for value in values if value not in ("''", "0x")][:3] if few else values)
        name, inner = parts(kind)
        if name == "point":
            return "{" + ", ".join(self.some([f"x: {self.value('int', True)}", f"y: {self.value('text', True)}"], 2 if few else 1)) + "}"
        if name == "tuple":
            return f"({self.value(inner[0], True)}, {self.value(inner[1], True)})"
        count = self.draw.randint(0, 1 if few else 3)
        if name == "map":
            # Equal keys in one literal are left out, since the value that stays is not specified.
            keys = dict.fromkeys(self.value(inner[0]) for _ in range(count))
            return "{" + ", ".join(f"{key}: {self.value(inner[1])}" for key in keys) + "}"
        elements = ", ".join(self.value(inner[0], few) for _ in range(count))
        return f"[{elements}]" if name == "list" else "{" + elements + "}"

    def nullable(self, kind):
        return "null" if self.chance(0.12) else self.value(kind)

    def exact(self, table, names, takes_in=True):
        def one(name):
            if takes_in and self.chance(0.12):
                return f"{name} IN ({', '.join(self.value(table.types[name], True) for _ in range(self.draw.randint(1, 3)))})"
            return f"{name} = {self.value(table.types[name], name in table.partition or self.chance(0.7))}"

        return [one(name) for name in names]

    def rows(self, table, takes_in=True):
        """Restrictions of some of the clustering columns."""
        fixed = self.draw.randint(0, len(table.clustering))
        relations, rest = self.exact(table, table.clustering[:fixed], takes_in), table.clustering[fixed:]
        # Cassandra returns wrong rows if only one of two bounds is a tuple.
        as_tuples = self.chance(0.5)
        for operators in (COMPARISONS[:2], COMPARISONS[2:]):
            if rest and self.chance(0.45):
                names = rest[: self.draw.randint(1, len(rest)) if as_tuples else 1]
                values = ", ".join(self.value(table.types[name]) for name in names)
                both = (f"({', '.join(names)})", f"({values})") if as_tuples else (names[0], values)
                relations.append(f"{both[0]} {self.draw.choice(operators)} {both[1]}")
        return relations

    def using(self, table, ttl=True):
        if table.serial or table.counters:
            return ""
        # Writes with a TTL never tie, as their expiry would decide.
        if ttl and self.chance(0.1):
            return f" USING TTL 1005000 AND TIMESTAMP {self.count * 1000 + 2 * self.draw.randint(1, 499)}"
        return f" USING TIMESTAMP {(self.count // 40 * 40 + 10 * self.draw.randint(0, 6)) * 1000}"

    def assignment(self, table, name, edits=False):
        kind = table.types[name]
        family, inner = parts(kind)
        if kind == "counter":
            return f"{name} = {name} {self.draw.choice('+-')} {self.value('bigint')}"
        if kind == "point" and self.chance(0.5):
            return f"{name}.x = {self.nullable('int')}"
        if not has_elements(kind) or (not edits and self.chance(0.3)):
            return f"{name} = {self.nullable(kind)}"
        choices = [
            f"{name} = {name} + {self.value(kind)}",
            f"{name} = {name} - {self.value(f'set<{inner[0]}>' if family == 'map' else kind)}",
        ]
        if family == "list":
            choices += [f"{name} = {self.value(kind)} + {name}", f"{name}[{self.draw.randint(0, 2)}] = {self.nullable(inner[0])}"]
        if family == "map":
            choices.append(f"{name}[{self.value(inner[0])}] = {self.nullable(inner[1])}")
        again = family == "list" and not edits and self.chance(0.3)
        return self.draw.choice(choices) + (f", {self.assignment(table, name, True)}" if again else "")

    def deleted(self, table, name):
        if table.types[name].startswith("list") and self.chance(0.6):
            return ", ".join(f"{name}[{self.draw.randint(0, 1)}]" for _ in range(self.draw.randint(1, 2)))
        return name

    def test(self, table, name, condition):
        kind = table.types[name]
        family, inner = parts(kind)
        # Cassandra's filter on a static collection also matches its deleted elements.
        if not condition and name.startswith("s") and has_elements(kind) and not kind.startswith("frozen"):
            name, kind, family = "v0", "int", "int"
        if family == "map" and has_elements(kind) and self.chance(0.5):
            # In a condition Cassandra compares a map's values as if they had the type of its keys.
            if condition and inner[0] == "timeuuid":
                return f"{name} CONTAINS KEY {self.value(inner[0])}"
            return self.draw.choice(
                [f"{name}[{self.value(inner[0])}] = {self.value(inner[1])}", f"{name} CONTAINS KEY {self.value(inner[0])}"]
            )
        if has_elements(kind) and (not condition or self.chance(0.3)):
            return f"{name} CONTAINS {self.value(inner[-1])}"
        kind = "bigint" if kind == "counter" else kind
        if condition and self.chance(0.6):
            return self.draw.choice(
                [
                    f"{name} = {self.nullable(kind)}",
                    f"{name} != {self.nullable(kind)}",
                    f"{name} = null",
                    f"{name} IN ({self.value(kind)}, {self.nullable(kind)})",
                ]
            )
        # Cassandra refuses to order an empty collection only if the conditions before it hold. Coterie always does.
        value = self.value(kind)
        return f"{name} {self.draw.choice(['=', '=', *COMPARISONS * (value not in ('{}', '[]'))])} {value}"

    def condition(self, table, names):
        if not table.serial or self.chance(0.4):
            return ""
        tests = [self.test(table, name, True) for name in self.some(names)[:2]]
        return " IF EXISTS" if self.chance(0.25) else " IF " + " AND ".join(tests)

    def write(self, table, key=None):
        key = key or self.exact(table, table.partition, not table.serial)
        static = table.statics and self.chance(0.15)
        names = self.some(table.statics if static else table.statics + table.regular)[:3]
        static = set(names) <= set(table.statics)
        where = " AND ".join(key + ([] if static else self.exact(table, table.clustering, not table.serial)))
        tested = table.statics if static else table.statics + table.regular
        roll = 0.5 if table.counters else self.draw.random()
        if roll < 0.4:
            values = dict(part.split(" = ", 1) for part in key if " = " in part) | {
                name: self.nullable(table.types[name]) for name in names
            }
            for name in table.partition + ([] if static else table.clustering):
                values.setdefault(name, self.value(table.types[name], name in table.partition or self.chance(0.7)))
            unique = " IF NOT EXISTS" if table.serial and self.chance(0.5) else ""
            return f"INSERT INTO {table.name} ({', '.join(values)}) VALUES ({', '.join(values.values())}){unique}{self.using(table)}"
        if roll < 0.8:
            changes = ", ".join(self.assignment(table, name) for name in names)
            return f"UPDATE {table.name}{self.using(table)} SET {changes} WHERE {where}{self.condition(table, tested)}"
        if roll < 0.88:
            targets = ", ".join(self.deleted(table, name) for name in names)
            return f"DELETE {targets} FROM {table.name}{self.using(table, False)} WHERE {where}{self.condition(table, tested)}"
        if roll < 0.95:
            where = " AND ".join(key + self.exact(table, table.clustering, not table.serial))
            return f"DELETE FROM {table.name}{self.using(table, False)} WHERE {where}{self.condition(table, table.regular)}"
        return f"DELETE FROM {table.name}{self.using(table, False)} WHERE {' AND '.join(key + self.rows(table, not table.serial))}"

    def batch(self, table):
        key = self.exact(table, table.partition, False) if table.serial or self.chance(0.5) else None
        kind = "COUNTER " if table.counters else self.draw.choice(["", "UNLOGGED "])
        return f"BEGIN {kind}BATCH {'; '.join(self.write(table, key) for _ in range(self.draw.randint(1, 3)))} APPLY BATCH"

    def fill(self, table):
        """Many rows of one partition."""
        key = [self.value("int", True) for _ in table.partition]
        columns = ", ".join([*table.partition, *table.clustering, *table.statics, "v0", "v1"])
        of_few = [False] * len(table.clustering) + [True] * (len(table.statics) + 1)
        rows = ([*key, *(self.value("int", few) for few in of_few), self.value(table.types["v1"])] for _ in range(12))
        inserts = "; ".join(f"INSERT INTO {table.name} ({columns}) VALUES ({', '.join(row)}){self.using(table, False)}" for row in rows)
        return f"BEGIN UNLOGGED BATCH {inserts} APPLY BATCH"

    def selector(self, table, name):
        kind, choices = table.types[name], [name, name, f"toJson({name})", f'{name} AS "Other"']
        if name in table.statics + table.regular and not table.serial and not table.counters and kind != "point":
            choices.append(f"writetime({name})")
        if name in table.regular and kind in SCALARS:
            choices.append(f"ttl({name}) / 10000")
        if kind in NUMBERS:
            choices += [f"{name} {self.draw.choice('+-*')} {self.value('tinyint')}", f"cast({name} AS text)", f"-{name}"]
            # Cassandra finds no cast of a descending column to its own type.
            choices += [f"cast({name} AS double)"] * (kind != "double" or not table.descending.get(name))
        if kind in ("timeuuid", "timestamp", "date"):
            choices += [f"toUnixTimestamp({name})", f"cast({name} AS text)"]
        if parts(kind)[0] == "point":
            choices.append(f"{name}.y")
        if parts(kind)[0] == "map":
            choices.append(f"{name}[{self.value(parts(kind)[1][0])}] AS element")
        return self.draw.choice(choices)

    def aggregate(self, table):
        name = self.draw.choice(list(table.types))
        kind = table.types[name]
        # Cassandra returns the minimum of a timeuuid as a blob.
        functions = ["count"] + ["min", "max"] * (kind in KEY_TYPES and kind != "timeuuid") + ["sum", "avg"] * (kind in NUMBERS)
        return "count(*)" if self.chance(0.3) else f"{self.draw.choice(functions)}({name})"

    def select(self, table):
        keys, tail, roll = table.partition + table.clustering, "", self.draw.random()
        selection = "*" if self.chance(0.5) else ", ".join(self.selector(table, name) for name in self.some(list(table.types)))
        by_key = not table.key_indexes and self.chance(0.6)
        where = self.exact(table, table.partition) if by_key else []
        if not by_key and self.chance(0.3):
            where.append(f"token({', '.join(table.partition)}) {self.draw.choice(COMPARISONS)} {self.draw.randint(-(2**63), 2**63 - 1)}")
        of_partitions = list(where)
        if self.chance(0.6 if by_key else 0.15):
            where += self.rows(table)
        if table.key_indexes or (table.wide and self.chance(0.6)):
            name = self.draw.choice(table.indexed)
            # Cassandra's index of a static column misses rows if the clustering columns are restricted.
            # With an index of a key column, it refuses some such restrictions that Coterie serves.
            where = (where if name in table.regular else of_partitions) * self.chance(0.3)
            where += [self.test(table, name, False)] if name == "v1" else self.exact(table, [name], False)
        elif self.chance(0.6 if table.indexed else 0.2):
            where += [self.test(table, name, False) for name in self.some(table.indexed[:2] or table.statics + table.regular)[:2]]
        if roll < 0.07:
            selection = "DISTINCT " + ", ".join(table.partition + table.statics)
        elif roll < 0.2:
            selection = ", ".join(self.aggregate(table) for _ in range(2))
            if self.chance(0.6):
                groups = ", ".join(keys[: self.draw.randint(len(table.partition), len(keys))])
                selection, tail = f"{groups}, {selection}", f" GROUP BY {groups}"
        elif roll < 0.27:
            selection = "JSON *"
        elif roll < 0.5 and by_key and table.clustering:
            flip = self.chance(0.7)
            ordered = table.clustering[: self.draw.randint(1, len(table.clustering))]
            tail = " ORDER BY " + ", ".join(f"{name} {'DESC' if table.descending[name] != flip else 'ASC'}" for name in ordered)
        tail += f" PER PARTITION LIMIT {self.draw.randint(1, 3)}" * self.chance(0.35 if table.wide else 0.12)
        tail += f" LIMIT {self.draw.randint(1, 9)}" * self.chance(0.3)
        tail += " ALLOW FILTERING" * self.chance(0.6)
        return f"SELECT {selection} FROM {table.name}{' WHERE ' * bool(where)}{' AND '.join(where)}{tail}"

    def insert_json(self, table):
        def as_json(kind):
            return self.value(kind, True).strip("'").replace("''", "'")

        names = table.partition + table.clustering + self.some(table.regular)
        document = json.dumps({name: as_json(table.types[name]) for name in names if table.types[name] in SCALARS}).replace("'", "''")
        return f"INSERT INTO {table.name} JSON '{document}'{' DEFAULT UNSET' * self.chance(0.5)}{self.using(table)}"

    def next(self):
        """A statement, and the size of its pages."""
        self.count += 1
        table, roll = self.draw.choice(self.tables), self.draw.random()
        make = self.write if roll < 0.5 else self.batch if roll < 0.56 else self.insert_json if roll < 0.58 else self.select
        return (self.fill if table.wide and roll < 0.1 else make)(table), self.draw.choice([None, 5000, 1, 2, 3, 7])

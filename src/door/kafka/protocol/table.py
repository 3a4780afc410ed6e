"""Reads messages.txt and apis.inc, and encodes samples of the messages straight from that table."""

import itertools
import re
import struct
from collections.abc import Iterator
from dataclasses import dataclass, field
from pathlib import Path

HERE = Path(__file__).resolve().parent
INTEGER_BYTES = {"i8": 1, "i16": 2, "i32": 4, "i64": 8}
SCALARS = {"bool", "f64", "uuid", "text", "bytes", "records", *INTEGER_BYTES}
NEVER_FLEXIBLE = 0x7FFF
# Messages that belong to no API: consumers send them to each other inside JoinGroup.
EMBEDDED = {"ConsumerProtocolSubscription": (0, 3)}
FIELD = re.compile(r"(?P<name>\w+) (?P<array>\[)?(?P<type>\w+)\]?(?: \?(?P<null>[\d.]*))?(?: @(?P<versions>[\d.]+))?"
                   r"(?: #(?P<tag>\d+))?(?: =(?P<default>\S+))?")

type Versions = tuple[int, int]  # both ends included
# UUIDs, texts and bytes are all `str`: 32 hexadecimal digits for a UUID, else ASCII.
type Value = bool | int | str | None | list[Value] | dict[str, Value]


def within(versions: Versions | None, version: int) -> bool:
    return versions is not None and versions[0] <= version <= versions[1]


@dataclass
class Field:
    name: str
    type: str
    array: bool
    versions: Versions
    nullable: Versions | None
    tag: int | None
    default: str
    fields: list[Field] = field(default_factory=list)  # of a struct

    def struct(self) -> bool:
        return self.type not in SCALARS


@dataclass
class Message:
    name: str
    served: Versions
    flexible_since: int
    fields: list[Field]


def parse_versions(text: str, served: Versions) -> Versions:
    low, high = text.split("..")
    return int(low or served[0]), int(high or served[1])


def parse_fields(structs: dict[str, str], name: str, served: Versions) -> list[Field]:
    fields = []
    for text in filter(None, structs[name].split(", ")):
        match = FIELD.fullmatch(text)
        if match is None:
            raise ValueError(f"messages.txt: invalid field '{text}'")
        versions = parse_versions(match["versions"] or "..", served)
        nullable = None if match["null"] is None else parse_versions(match["null"], served) if match["null"] else versions
        tag = None if match["tag"] is None else int(match["tag"])
        parsed = Field(match["name"], match["type"], bool(match["array"]), versions, nullable, tag, match["default"] or "")
        if parsed.struct():
            parsed.fields = parse_fields(structs, parsed.type, served)
        fields.append(parsed)
    return fields


def load() -> list[Message]:
    """Every message, in the order of apis.inc."""
    rows = re.findall(r"^COT_KAFKA_API\((\w+), \d+, (\d+), (\d+)\)", (HERE / "apis.inc").read_text(), flags=re.M)
    served = {name + side: (int(low), int(high)) for name, low, high in rows for side in ("Request", "Response")} | EMBEDDED
    text = re.sub(r",\n +", ", ", re.sub(r"(?m)^#.*$", "", (HERE / "messages.txt").read_text()))
    messages = {}
    for name, since, body in re.findall(r"^(\w+)(?: flexible (\d+))?\n((?:  .*\n)+)", text, flags=re.M):
        structs = dict(re.findall(r"^  (\S+): ?(.*)$", body, flags=re.M))
        messages[name] = Message(name, served[name], int(since or NEVER_FLEXIBLE), parse_fields(structs, ".", served[name]))
    return [messages[name] for name in served]


def varint(number: int) -> bytes:
    return bytes([number]) if number < 0x80 else bytes([number & 0x7F | 0x80]) + varint(number >> 7)


class Sample:
    """A message in one version: `values` by field name, and `encoded`. Neighbouring values differ, so that a missing field or a wrong
    order shows. With `nulls`, every field that may be null is."""

    def __init__(self, message: Message, version: int, nulls: bool) -> None:
        self.message, self.version, self.nulls = message, version, nulls
        self.flexible = version >= message.flexible_since
        self.numbers = itertools.cycle(range(4, 101))  # from 4: no default is among them
        self.values, self.encoded = self.struct(message.fields)

    def length(self, size: int, classic_bytes: int) -> bytes:
        return varint(size + 1) if self.flexible else size.to_bytes(classic_bytes, "big", signed=True)

    def struct(self, fields: list[Field]) -> tuple[dict[str, Value], bytes]:
        values: dict[str, Value] = {}
        encoded, tagged = b"", {}
        for one in fields:
            if within(one.versions, self.version):
                values[one.name], data = self.member(one)
                if one.tag is None:
                    encoded += data
                elif values[one.name] is not None:
                    tagged[one.tag] = varint(one.tag) + varint(len(data)) + data
        if self.flexible:
            encoded += varint(len(tagged)) + b"".join(tagged[tag] for tag in sorted(tagged))
        return values, encoded

    def member(self, one: Field) -> tuple[Value, bytes]:
        nullable = within(one.nullable, self.version)
        if nullable and self.nulls:
            return None, b"\xff" if one.struct() and not one.array else self.length(-1, 2 if one.type == "text" and not one.array else 4)
        if one.array:
            elements = [self.element(one) for _ in range(2)]
            return [value for value, _ in elements], self.length(len(elements), 4) + b"".join(data for _, data in elements)
        value, data = self.element(one)
        return value, b"\x01" + data if nullable and one.struct() else data

    def element(self, one: Field) -> tuple[Value, bytes]:
        if one.struct():
            return self.struct(one.fields)
        number = next(self.numbers)
        if one.type == "bool":
            return number % 2 == 1, bytes([number % 2])
        if one.type in INTEGER_BYTES:
            return number, number.to_bytes(INTEGER_BYTES[one.type], "big")
        if one.type == "f64":
            return number, struct.pack(">d", number)
        if one.type == "uuid":
            return f"{number:032x}", number.to_bytes(16, "big")
        text = f"s{number}"
        return text, self.length(len(text), 2 if one.type == "text" else 4) + text.encode()


def samples(messages: list[Message]) -> Iterator[Sample]:
    """Each message in each served version: once with every field set, and once with nulls."""
    for message in messages:
        for version in range(message.served[0], message.served[1] + 1):
            yield Sample(message, version, nulls=False)
            yield Sample(message, version, nulls=True)

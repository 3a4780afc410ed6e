"""A Kafka client that sends single requests, for tests that need to choose every field. Messages are dictionaries with the names of
src/door/kafka/protocol/messages.txt; a field that is left out has its default."""

import gzip
import importlib
import io
import re
import socket
import struct
import sys
from pathlib import Path

from claims import wait_for

sys.path.insert(0, str(Path(__file__).resolve().parents[3] / "src/door/kafka/protocol"))
table = importlib.import_module("table")

MESSAGES = {message.name: message for message in table.load()}
KEYS = {name: int(key) for name, key in re.findall(r"(?m)^COT_KAFKA_API\((\w+), (\d+)", (table.HERE / "apis.inc").read_text())}
ERRORS = {int(number): re.sub(r"\B([A-Z])", r"_\1", name).upper()
          for name, number in re.findall(r"(?m)^COT_KAFKA_ERROR\(k(\w+), (-?\d+)", (table.HERE / "errors.inc").read_text())}
CODECS = ["uncompressed", "gzip", "snappy", "lz4", "zstd"]
BATCH_HEAD = struct.Struct(">qiibIhiqqqhii")
TOPIC = 2  # as a resource that has settings


def read_varint(data):
    number = shift = 0
    while (byte := data.read(1)[0]) & 0x80:
        number, shift = number | (byte & 0x7F) << shift, shift + 7
    return number | byte << shift


class Codec:
    """One message in one version. Tagged fields are neither written nor read. Error codes are read as their names."""

    def __init__(self, name, version):
        self.fields, self.version, self.flexible = MESSAGES[name].fields, version, version >= MESSAGES[name].flexible_since

    def present(self, fields):
        return [field for field in fields if table.within(field.versions, self.version) and field.tag is None]

    def length(self, size, width):
        return table.varint(size + 1) if self.flexible else size.to_bytes(width, "big", signed=True)

    def write(self, fields, values):
        out = b""
        for field in self.present(fields):
            value = values.get(field.name)
            if value is None and table.within(field.nullable, self.version):
                out += self.length(-1, 2 if field.type == "text" and not field.array else 4)
            elif field.array:
                out += self.length(len(value or []), 4) + b"".join(self.write_one(field, one) for one in value or [])
            else:
                out += self.write_one(field, value)
        return out + b"\0" * self.flexible

    def write_one(self, field, value):
        if field.struct():
            return self.write(field.fields, value)
        if field.type == "bool":
            return bytes([field.default == "true" if value is None else value])
        if field.type in table.INTEGER_BYTES:
            return (int(field.default or "0", 0) if value is None else value).to_bytes(table.INTEGER_BYTES[field.type], "big", signed=True)
        if field.type == "f64":
            return struct.pack(">d", value or 0)
        if field.type == "uuid":
            return value or bytes(16)
        data = value.encode() if isinstance(value, str) else value or b""
        return self.length(len(data), 2 if field.type == "text" else 4) + data

    def read_length(self, data, width):
        return read_varint(data) - 1 if self.flexible else int.from_bytes(data.read(width), "big", signed=True)

    def read(self, fields, data):
        values = {}
        for field in self.present(fields):
            if field.array:
                count = self.read_length(data, 4)
                values[field.name] = None if count < 0 else [self.read_one(field, data) for _ in range(count)]
            elif field.struct() and table.within(field.nullable, self.version) and data.read(1) == b"\xff":
                values[field.name] = None
            else:
                values[field.name] = self.read_one(field, data)
        for _ in range(read_varint(data) if self.flexible else 0):
            read_varint(data)
            data.read(read_varint(data))
        return values

    def read_one(self, field, data):
        if field.struct():
            return self.read(field.fields, data)
        if field.type == "bool":
            return data.read(1) != b"\0"
        if field.type in table.INTEGER_BYTES:
            number = int.from_bytes(data.read(table.INTEGER_BYTES[field.type]), "big", signed=True)
            return ERRORS.get(number, number) if field.name.endswith("error_code") else number
        if field.type == "f64":
            return struct.unpack(">d", data.read(8))[0]
        if field.type == "uuid":
            return data.read(16)
        size = self.read_length(data, 2 if field.type == "text" else 4)
        return None if size < 0 else data.read(size).decode() if field.type == "text" else data.read(size)


class Broker:
    """One connection for each request. `login`: a user and a password for SASL PLAIN."""

    def __init__(self, host, port=9092, login=None):
        self.address, self.login = (host, port), login

    def ask(self, api, version=None, **fields):
        with socket.create_connection(self.address, timeout=300) as connection:
            if self.login:
                self.exchange(connection, "SaslHandshake", 1, {"mechanism": "PLAIN"})
                result = self.exchange(connection, "SaslAuthenticate", 1, {"auth_bytes": "\0".join(("", *self.login))})
                if result["error_code"] != "NONE":
                    raise ConnectionError(f"{self.address} refused the login: {result}")
            return self.exchange(connection, api, version, fields)

    def exchange(self, connection, api, version, fields):
        version = MESSAGES[api + "Request"].served[1] if version is None else version
        request, response = Codec(api + "Request", version), Codec(api + "Response", version)
        head = struct.pack(">hhih4s", KEYS[api], version, 1, 4, b"test") + b"\0" * request.flexible
        message = head + request.write(request.fields, fields)
        with connection.makefile("rb") as stream:
            connection.sendall(struct.pack(">i", len(message)) + message)
            if len(size := stream.read(4)) < 4:
                raise ConnectionError(f"{self.address} closed the connection at {api} v{version}")
            data = io.BytesIO(stream.read(int.from_bytes(size, "big")))
        data.read(4 + (response.flexible and api != "ApiVersions"))
        return response.read(response.fields, data)

    def create(self, topic, settings=None, partitions=1):
        configs = [{"name": name, "value": value} for name, value in (settings or {}).items()]
        wanted = {"name": topic, "num_partitions": partitions, "replication_factor": -1, "configs": configs}
        return self.ask("CreateTopics", topics=[wanted])["topics"][0]

    def settings(self, topic, kind=TOPIC):
        result = self.ask("DescribeConfigs", resources=[{"resource_type": kind, "resource_name": topic}])["results"][0]
        return {config["name"]: config for config in result["configs"]}

    def alter(self, topic, *changes, kind=TOPIC):
        """`changes`: (name, operation, value)."""
        configs = [{"name": name, "config_operation": operation, "value": value} for name, operation, value in changes]
        resource = {"resource_type": kind, "resource_name": topic, "configs": configs}
        return self.ask("IncrementalAlterConfigs", resources=[resource])["responses"][0]["error_code"]

    def alter_quota(self, entity, **rates):
        """A name of None is the default, and a rate of None is removed."""
        parts = [{"entity_type": kind, "entity_name": name} for kind, name in entity.items()]
        changes = [{"key": key, "value": rate, "remove": rate is None} for key, rate in rates.items()]
        return self.ask("AlterClientQuotas", entries=[{"entity": parts, "ops": changes}])["entries"][0]["error_code"]

    def quotas(self, **request):
        response = self.ask("DescribeClientQuotas", **request)
        found = [sorted(tuple(part.values()) for part in entry["entity"] + entry["values"]) for entry in response["entries"] or ()]
        return [response["error_code"], *sorted(found, key=str)]

    def metadata(self, topic):
        return self.ask("Metadata", topics=[{"name": topic}], allow_auto_topic_creation=False)["topics"][0]

    def node(self, number):
        brokers = self.ask("Metadata", topics=[])["brokers"]
        return next((Broker(one["host"], one["port"], self.login) for one in brokers if one["node_id"] == number), None)

    def leader(self, topic, partition=0):
        def serving():
            led = {one["partition_index"]: one["leader_id"] for one in self.metadata(topic)["partitions"]}
            node = self.node(led[partition])
            return node and node.offset(topic, -1, partition)["error_code"] == "NONE" and node
        return wait_for(f"{topic}/{partition} has a leader", serving)

    def produce(self, topic, records, partition=0, version=None, acks=-1, transactional_id=None):
        data = [{"name": topic, "partition_data": [{"index": partition, "records": records}]}]
        response = self.ask("Produce", version, acks=acks, timeout_ms=60_000, transactional_id=transactional_id, topic_data=data)
        return response["responses"][0]["partition_responses"][0]

    def fetch(self, topic, offset=0, partition=0, version=12, max_bytes=1 << 24, isolation=0):
        wanted = {"topic": topic, "partitions": [{"partition": partition, "fetch_offset": offset, "partition_max_bytes": max_bytes}]}
        if version >= 13:
            wanted["topic_id"] = self.metadata(topic)["topic_id"]
        return self.ask("Fetch", version, isolation_level=isolation, topics=[wanted])["responses"][0]["partitions"][0]

    def offset(self, topic, timestamp, partition=0, version=None, isolation=0):
        wanted = [{"name": topic, "partitions": [{"partition_index": partition, "timestamp": timestamp}]}]
        response = self.ask("ListOffsets", version, replica_id=-1, isolation_level=isolation, topics=wanted, timeout_ms=60_000)
        return response["topics"][0]["partitions"][0]


def crc_entry(crc):
    for _ in range(8):
        crc = crc >> 1 ^ 0x82F63B78 * (crc & 1)
    return crc


CRC_TABLE = [crc_entry(byte) for byte in range(256)]


def crc32c(data):
    crc = 0xFFFFFFFF
    for byte in data:
        crc = CRC_TABLE[(crc ^ byte) & 0xFF] ^ crc >> 8
    return crc ^ 0xFFFFFFFF


def compress(codec, data):
    """Codecs other than gzip need the packages of kafka_software/requirements.txt."""
    if codec in ("uncompressed", "gzip"):
        return gzip.compress(data, mtime=0) if codec == "gzip" else data
    if codec == "lz4":
        return importlib.import_module("lz4.frame").compress(data, block_linked=False, store_size=False)
    cramjam = importlib.import_module("cramjam")
    return bytes(cramjam.snappy.compress_raw(data) if codec == "snappy" else cramjam.zstd.compress(data))


def decompress(codec, data):
    if codec in ("uncompressed", "gzip"):
        return gzip.decompress(data) if codec == "gzip" else data
    if codec == "lz4":
        return importlib.import_module("lz4.frame").decompress(data)
    cramjam = importlib.import_module("cramjam")
    if codec == "zstd":
        return bytes(cramjam.zstd.decompress(data))
    if not data.startswith(b"\x82SNAPPY\0"):
        return bytes(cramjam.snappy.decompress_raw(data))
    blocks, plain = io.BytesIO(data[16:]), b""  # the Java client's framing
    while size := blocks.read(4):
        plain += bytes(cramjam.snappy.decompress_raw(blocks.read(int.from_bytes(size, "big"))))
    return plain


def zigzag(number):
    return table.varint(number << 1 ^ number >> 63)


def sized(data):
    return zigzag(-1) if data is None else zigzag(len(data)) + data


def batch(records, codec="uncompressed", producer=(-1, -1, -1), transactional=False, newest=None):
    """`records`: (timestamp, key, value); `producer`: its ID, epoch and sequence; `newest`: the head's timestamp, if not the true one."""
    first = records[0][0]
    body = b"".join(sized(b"\0" + zigzag(time - first) + zigzag(index) + sized(key) + sized(value) + b"\0")
                    for index, (time, key, value) in enumerate(records))
    newest = max(time for time, _, _ in records) if newest is None else newest
    covered = struct.pack(">hiqqqhii", CODECS.index(codec) | 0x10 * transactional, len(records) - 1, first, newest, *producer,
                          len(records)) + compress(codec, body)
    return struct.pack(">qiibI", 0, len(covered) + 9, -1, 2, crc32c(covered)) + covered


def batches(data):
    """The whole batches of a fetch response, whose checksums are verified. Records are (offset, timestamp, key, value)."""
    found = []
    while data and len(data) >= BATCH_HEAD.size and len(data) >= 12 + (size := BATCH_HEAD.unpack_from(data)[1]):
        base, _, _, _, crc, attributes, _, first, newest, producer, _, sequence, count = BATCH_HEAD.unpack_from(data)
        if crc != crc32c(data[21:12 + size]):
            raise ValueError(f"the batch at {base} has a wrong checksum")
        body, records = io.BytesIO(decompress(CODECS[attributes & 7], data[BATCH_HEAD.size:12 + size])), []

        def signed(body=body):
            number = read_varint(body)
            return number >> 1 ^ -(number & 1)
        for _ in range(count):
            end = signed() + body.tell()
            body.read(1)
            time, offset = first + signed(), base + signed()
            key, value = (None if (length := signed()) < 0 else body.read(length) for _ in range(2))
            body.seek(end)
            records.append((offset, newest if attributes & 8 else time, key, value))
        found.append({"codec": CODECS[attributes & 7], "flags": attributes & ~7, "newest": newest, "producer": producer,
                      "sequence": sequence, "records": records, "bytes": data[:12 + size]})
        data = data[12 + size:]
    return found

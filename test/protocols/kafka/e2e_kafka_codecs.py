#!/usr/bin/env python3
"""The table that Kafka's codecs are generated from agrees with Apache Kafka's Java client, for every message and version that is served.
src/door/kafka/protocol/codec_test.cc checks the C++ codecs against the same samples."""

import importlib
import json
import sys

from demo_cluster import BINARY, HERE, claim, main, run
from software import fetched

sys.path.insert(0, str(HERE.parent / "src/door/kafka/protocol"))
table = importlib.import_module("table")

LIBRARIES = BINARY.parent / "kafka_clients/java/lib"


def differences(fields, ours, theirs, path):
    """Where the client decoded other values than the sample has, or has other defaults for numbers that the version lacks."""
    # The client marks the fields that a later version of AddPartitionsToTxn replaces.
    theirs = {name.lower().replace("v3andbelow", ""): value for name, value in theirs.items()}
    if path.startswith("TxnOffsetCommitRequest") and "generationidormemberepoch" in theirs:  # renamed for a later version
        theirs["generationid"] = theirs.pop("generationidormemberepoch")
    for field in fields:
        where, name = f"{path}.{field.name}", field.name.replace("_", "")
        if field.name not in ours:
            if name in theirs and not field.array and field.type in ("bool", *table.INTEGER_BYTES):
                default = field.default == "true" if field.type == "bool" else int(field.default or "0", 0)
                if theirs[name] != default:
                    yield f"{where}: the default is {theirs[name]}, not {default}"
        elif name not in theirs:
            yield f"{where}: the client has only {sorted(theirs)}"
        elif field.struct() and ours[field.name] is not None:
            pairs = zip(ours[field.name], theirs[name], strict=True) if field.array else [(ours[field.name], theirs[name])]
            for our_struct, their_struct in pairs:
                yield from differences(field.fields, our_struct, their_struct, where)
        elif ours[field.name] != theirs[name]:
            yield f"{where}: {theirs[name]!r}, not {ours[field.name]!r}"


def the_java_client_agrees_on_every_message():
    fetched(["java"], LIBRARIES.parents[1])
    samples = list(table.samples(table.load()))
    done = run("java", "-Xmx256m", "-XX:TieredStopAtLevel=1", "-XX:+UseSerialGC", "-cp", f"{LIBRARIES}/*",
               HERE / "kafka_clients/Codecs.java",
               stdin="".join(f"{sample.message.name} {sample.version} {sample.encoded.hex()}\n" for sample in samples), timeout=600)
    claim(done.code == 0, "the client runs", done.err)
    wrong, unknown = [], set()
    for sample, decoded in zip(samples, map(json.loads, done.out.splitlines()), strict=True):
        name = f"{sample.message.name} v{sample.version}"
        if decoded is None:
            unknown.add((sample.message.name, sample.version))
        elif "error" in decoded:
            wrong.append(f"{name}: {decoded['error']}")
        else:
            wrong += differences(sample.message.fields, sample.values, decoded["fields"], name)
            if decoded["encoded"] != sample.encoded.hex():
                wrong.append(f"{name}: the client writes {decoded['encoded']}, not {sample.encoded.hex()}")
    claim(not wrong, "the client reads and writes the same", *dict.fromkeys(wrong))
    claim(not unknown, "the client knows all versions", sorted(unknown))


if __name__ == "__main__":
    main(the_java_client_agrees_on_every_message)

#!/usr/bin/env python3
"""Writes C++ codecs of Kafka's messages, from the table in messages.txt.

usage: generate.py OUT

OUT/messages.h has the messages as structs: in requests texts are views of the request's bytes, in responses they are owned.
OUT/serving.cc reads requests and writes responses, OUT/asking.cc is the other side, for tests. Both know the versions that
apis.inc serves, and no others. OUT/samples.inc has encoded messages for codec_test.cc."""

import sys
from pathlib import Path

import table

PRIMITIVES = {"bool": "bool", "i8": "std::int8_t", "i16": "std::int16_t", "i32": "std::int32_t", "i64": "std::int64_t",
              "f64": "double", "uuid": "Uuid"}
TEXTS = {"text": "Text", "bytes": "Bytes", "records": "Bytes"}


def condition(within, served):
    """Whether a version is in `within`, in C++; "": every one is, "false": none."""
    if within is None:
        return "false"
    low, high = within
    return " && ".join(([f"version >= {low}"] if low > served[0] else []) + ([f"version <= {high}"] if high < served[1] else []))


def cpp_type(field, owned):
    if field.type == "records" and owned:
        return "BufferChain"
    one = PRIMITIVES.get(field.type) or (("std::string" if owned else "std::string_view") if field.type in TEXTS else field.type)
    one = f"std::vector<{one}>" if field.array else one
    return f"std::optional<{one}>" if field.nullable else one


def initial(field):
    return "{" + {"-2147483648": "INT32_MIN"}.get(field.default, field.default) + "}"


class Message:
    def __init__(self, source):
        self.name, self.served, self.fields = source.name, source.served, source.fields
        self.owned = self.name.endswith("Response")
        oldest, newest = self.served
        self.flexible = (max(source.flexible_since, oldest), newest) if source.flexible_since <= newest else None
        # Of requests: how their heads are written depends on it.
        self.since = source.flexible_since if self.name.endswith("Request") else None

    # What it is.

    def declare(self):
        lines = [f"struct {self.name} {{"]
        if self.since is not None:
            lines.append(f"  static constexpr int kFlexibleSince = {self.since};")
        seen = set()

        def members(fields, indent):
            return [f"{indent}{cpp_type(field, self.owned)} {field.name}{initial(field)};" for field in fields]

        def structs(fields):
            for field in fields:
                structs(field.fields)
                if not field.struct() or field.type in seen:
                    continue
                seen.add(field.type)
                lines.append(f"  struct {field.type} {{")
                lines.extend(members(field.fields, "    "))
                if field.tag is not None and not field.array:
                    lines.append(f"    friend bool operator==(const {field.type}&, const {field.type}&) = default;")
                lines.append("  };")

        structs(self.fields)
        return lines + members(self.fields, "  ") + ["};"]

    # How it is read and written.

    def guarded(self, field, body, indent):
        holds = condition(field.versions, self.served)
        if not holds:
            return [indent + line for line in body]
        return [f"{indent}if ({holds}) {{", *(f"{indent}  {line}" for line in body), f"{indent}}}"]

    def nullable(self, field):
        return condition(field.nullable, self.served) or "true"

    def read_one(self, field, to, depth):
        if field.type in PRIMITIVES:
            return [f"in.Take({to});"]
        if field.type == "records" and self.owned:
            return [f"in.Bytes({to}.inline_bytes());"]
        if field.type in TEXTS:
            return [f"in.{TEXTS[field.type]}({to});"]
        return self.read_fields(field.fields, to, depth)

    def read(self, field, message, depth):
        to = f"{message}.{field.name}"
        if not field.array:
            if field.nullable and field.struct():
                return ["{", f"  std::int8_t there{depth} = 0;", f"  in.Take(there{depth});", f"  if (there{depth} >= 0) {{",
                        f"    auto& s{depth} = {to}.emplace({self.name}::{field.type}{{}});",
                        *(f"    {line}" for line in self.read_fields(field.fields, f"s{depth}", depth + 1)), "  }", "}"]
            if field.nullable:
                return [f"in.{TEXTS[field.type]}({to}, {self.nullable(field)});"]
            return self.read_one(field, to, depth)
        count, element = f"n{depth}", f"e{depth}"
        value = f"(*{to})" if field.nullable else to
        simple = field.type in PRIMITIVES or field.type in TEXTS
        kind = "auto" if simple else f"{self.name}::{field.type}"
        each = [f"for (std::size_t i{depth} = 0; i{depth} < {count} && in.ok(); ++i{depth}) {{",
                f"  {kind}& {element} = {value}.emplace_back();",
                *(f"  {line}" for line in self.read_one(field, element, depth + 1)), "}"]
        if field.nullable:
            each = [f"if (!null{depth}) {{", f"  {to}.emplace();", *(f"  {line}" for line in each), "}"]
            return ["{", f"  bool null{depth} = {self.nullable(field)};", f"  const std::size_t {count} = in.Count(&null{depth});",
                    *(f"  {line}" for line in each), "}"]
        return ["{", f"  const std::size_t {count} = in.Count();", *(f"  {line}" for line in each), "}"]

    def read_fields(self, fields, message, depth):
        lines = []
        for field in fields:
            if field.tag is None:
                lines += self.guarded(field, self.read(field, message, depth), "")
        if self.flexible:
            tagged = [field for field in fields if field.tag is not None]
            if not tagged:
                return lines + ["in.SkipTags();"]
            lines += [f"for (std::size_t t{depth} = in.Tags(); t{depth} > 0 && in.ok(); --t{depth}) {{", "  switch (in.Tag()) {"]
            for field in tagged:
                lines += [f"    case {field.tag}: {{", *(f"      {line}" for line in self.read(field, message, depth + 1)), "      break;", "    }"]
            lines += ["    default: in.SkipTag();", "  }", "  in.EndTag();", "}"]
        return lines

    def write_one(self, field, value, depth):
        if field.type in PRIMITIVES:
            return [f"out.Put({value});"]
        if field.type == "records" and self.owned:
            return [f"out.Records(std::move({value}));"]
        if field.type in TEXTS:
            return [f"out.{TEXTS[field.type]}({value});"]
        return self.write_fields(field.fields, value, depth)

    def write(self, field, message, depth):
        value = f"{message}.{field.name}"
        if not field.array:
            if field.nullable and field.struct():
                return [f"out.Put(static_cast<std::int8_t>({value} ? 1 : -1));", f"if ({value}) {{", f"  auto& s{depth} = *{value};",
                        *(f"  {line}" for line in self.write_fields(field.fields, f"s{depth}", depth + 1)), "}"]
            if field.nullable:
                return [f"out.{TEXTS[field.type]}({value}, {self.nullable(field)});"]
            return self.write_one(field, value, depth)
        element = f"e{depth}"
        each = [f"for (auto& {element} : {'*' if field.nullable else ''}{value}) {{",
                *(f"  {line}" for line in self.write_one(field, element, depth + 1)), "}"]
        if field.nullable:
            return [f"out.Count({value} ? {value}->size() : 0, !{value} && {self.nullable(field)});", f"if ({value}) {{",
                    *(f"  {line}" for line in each), "}"]
        return [f"out.Count({value}.size());", *each]

    def write_fields(self, fields, message, depth):
        lines = []
        for field in fields:
            if field.tag is None:
                lines += self.guarded(field, self.write(field, message, depth), "")
        if self.flexible:
            tagged = sorted((field for field in fields if field.tag is not None), key=lambda field: field.tag)
            there = []
            for field in tagged:
                value, name = f"{message}.{field.name}", f"t{depth}_{field.tag}"
                changed = (f"!{value}.empty()" if field.array else f"{value} != decltype({value}){initial(field)}")
                holds = condition(field.versions, self.served)
                lines.append(f"const bool {name} = {changed}{' && ' + holds if holds else ''};")
                there.append(name)
            lines.append(f"out.Tags({' + '.join(there) or '0'});")
            for field, name in zip(tagged, there):
                lines += [f"if ({name}) {{", f"  const Writer::Tag tag(out, {field.tag});",
                          *(f"  {line}" for line in self.write(field, message, depth + 1)), "}"]
        return lines

    def flexible_text(self):
        return condition(self.flexible, self.served) or "true"

    def define_read(self):
        return [f"bool Read(Reader& in, [[maybe_unused]] int version, {self.name}& m) {{", f"  in.set_flexible({self.flexible_text()});",
                *(f"  {line}" for line in self.read_fields(self.fields, "m", 1)), "  return in.ok();", "}", ""]

    def define_write(self):
        return [f"void Write(Writer& out, [[maybe_unused]] int version, {self.name}& m) {{", f"  out.set_flexible({self.flexible_text()});",
                *(f"  {line}" for line in self.write_fields(self.fields, "m", 1)), "}", ""]


def main():
    out, known = Path(sys.argv[1]), table.load()
    messages = [Message(source) for source in known]
    head = ["// Made by generate.py; not to be changed.", ""]
    names = ["namespace coterie::door::kafka {", ""]
    end = ["}  // namespace coterie::door::kafka", ""]
    header = head + ["#pragma once", "", "#include <cstdint>", "#include <optional>", "#include <string>", "#include <string_view>",
                     "#include <vector>", "", '#include "door/kafka/protocol/reader.h"', '#include "door/kafka/protocol/writer.h"', ""] + names
    for message in messages:
        header += message.declare()
        header += [f"bool Read(Reader& in, int version, {message.name}& m);", f"void Write(Writer& out, int version, {message.name}& m);", ""]
    sources = {"serving.cc": [], "asking.cc": []}
    for message in messages:
        sources["asking.cc" if message.owned else "serving.cc"] += message.define_read()
        sources["serving.cc" if message.owned else "asking.cc"] += message.define_write()
    out.mkdir(parents=True, exist_ok=True)
    (out / "messages.h").write_text("\n".join(header + end))
    for name, lines in sources.items():
        (out / name).write_text("\n".join(head + ['#include "door/kafka/protocol/messages.h"', "", "#include <utility>", ""] + names + lines + end))
    samples = [f'{{"{sample.message.name}", {sample.version}, "{sample.encoded.hex()}"}},' for sample in table.samples(known)]
    (out / "samples.inc").write_text("\n".join([*head, *samples, ""]))


if __name__ == "__main__":
    main()

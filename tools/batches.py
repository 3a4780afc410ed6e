#!/usr/bin/env python3
"""Puts the sources of each target into batches that are compiled as one, so that headers are read and templates are made once for many.

usage: batches.py SRC LIST OUT     (cmake/coterie.cmake calls it; docs/building.md says why)

LIST has a line for each target: its name and its sources, parted by tabs. Below OUT come a file for each batch, which includes its sources,
a header to precompile for each large target, and `targets.cmake`, which gives them to their targets.
Files that would stay the same are not touched.

A source must mean the same in a batch as alone. So two are kept apart if one has a name that is local to the other.
"""

import collections
import functools
import hashlib
import re
import sys
from pathlib import Path

SRC = Path(__file__).resolve().parent.parent / "src"
SOURCES_MAX = 40
# A target of at least this many sources gets a precompiled header, with the headers that this share of them includes.
PRECOMPILED_SOURCES_MIN, PRECOMPILED_SHARE = 30, 0.12
HEADERS_OF = collections.defaultdict(set)  # (header, namespace) by a name that is declared there

NO_CODE = re.compile(r'//[^\n]*|/\*.*?\*/|R"(\w*)\(.*?\)\1"|"(?:\\.|[^"\\\n])*"|(?<![0-9a-fA-F])\'(?:\\.|[^\'\\\n])+\'', re.S)
INCLUDE = re.compile(r'^#include "([^"]+)"', re.M)
UNNAMED = re.compile(r"^namespace \{$(.*?)^\}  // namespace$", re.M | re.S)
UNQUALIFIED = re.compile(r"(?<![\w.])(?<!->)(?<!::)[A-Za-z_]\w*")
# clang-format has whatever is declared in a namespace begin in the first column.
DECLARATION = re.compile(r"^(?!template|static_assert|[A-Z_]+\(|enum [{:]|namespace )[A-Za-z_\[][^;{=(]*", re.M)
ALIAS = re.compile(r"^(?:using|namespace) (?:[\w:]*::)?(\w+)(?: =|;)", re.M)
ENUMERATORS = re.compile(r"^enum (?!class)[^{;]*\{([^}]*)\}", re.M)
NAMESPACE = re.compile(r"^namespace ([\w:]+) \{", re.M)
NAMESPACE_EDGE = re.compile(r"^namespace ([\w:]*) ?\{|^\} +// namespace.*", re.M)
SHORT_NAMESPACE = re.compile(r"^(namespace [\w:]* ?\{\n(?:.*;.*\n)?\})$", re.M)  # clang-format gives its end no comment
CLASS = re.compile(r"^(?:class|struct) (\w+)(?: final)?(?: : [^;{]*)? \{", re.M)
CONSTANTS = re.compile(r"^const[^;]*;", re.M)  # there may be several in one


@functools.cache
def code_of(text):
    return NO_CODE.sub("", text)


def declared(code):
    """The names that it declares outside of classes and functions."""
    names = {name for body in ENUMERATORS.findall(code) for name in re.findall(r"\bk\w+", body)}
    names.update(name for some in CONSTANTS.findall(code) for name in re.findall(r",\s+(k\w+)(?: =|[({])", some))
    while (plain := re.sub(r"(?<=\w)<[^<>;{}]*>", "", code)) != code:
        code = plain
    for head in DECLARATION.findall(code):
        head = re.split(r" : | final\b|(?<=\w)\[", head)[0].rstrip()
        names.update(re.findall(r"(?<![\w:])\w+$", head))
    return names


def sections(text):
    """Yields (namespace, whether it is unnamed, text) for each part between the beginnings and ends of namespaces."""
    parts, opened = NAMESPACE_EDGE.split(SHORT_NAMESPACE.sub(r"\1  // namespace", text)), []
    for edge, part in zip([None, *parts[1::2]], parts[::2]):
        opened = opened[:-1] if edge is None else [*opened, edge]
        yield tuple(name for names in opened for name in names.split("::") if name), "" in opened, part


def declarations(text):
    """Yields (name, namespace, whether it is local to the file) for the names that it declares outside of classes and functions."""
    for namespace, unnamed, part in sections(text):
        aliases = set(ALIAS.findall(code := code_of(part)))
        yield from ((name, namespace, unnamed or name in aliases) for name in declared(code) | aliases)


def encloses(outer, inner):
    return inner[:len(outer)] == outer


@functools.cache
def header(path):
    """The headers of ours that it includes. Notes what it declares."""
    text = path.read_text()
    for name, namespace, _ in declarations(text):
        HEADERS_OF[name].add((path, namespace))
    return included(text)


@functools.cache
def closure(path):
    """A header, and all that it includes."""
    found, todo = set(), [path]
    while todo:
        if (one := todo.pop()) not in found:
            found.add(one)
            todo += header(one)
    return found


@functools.cache
def namespaces(path):
    """The namespaces that a file opens, with those around them, each as a tuple of names."""
    text = path.read_text()
    opened = {namespace for namespace, _, _ in sections(text)}
    for name in re.findall(r'^#include "(.*)\.pb\.h"', text, re.M):
        if (proto := SRC.parent / f"proto/{name}.proto").exists():
            opened.update(tuple(package.split(".")) for package in re.findall(r"^package (.*);", proto.read_text(), re.M))
    return {names[:length] for names in opened for length in range(1, len(names) + 1)}


@functools.cache
def lookups(path):
    """The namespaces that the qualifiers in a file would name, if they existed."""
    qualifiers = set(re.findall(r"(?<![\w:])([a-z_]+)::", code_of(path.read_text())))
    return {(*scope, qualifier) for scope in namespaces(path) for qualifier in qualifiers}


@functools.cache
def classes(path):
    """The qualified names of the classes that a file defines outside of unnamed namespaces."""
    code = UNNAMED.sub("", path.read_text())
    return {"::".join([*NAMESPACE.findall(code[:match.start()])[-1:], match[1]]) for match in CLASS.finditer(code)}


def check_one_definition(target, sources):
    """Two classes of one name in a binary would link without an error, and share each other's inline functions."""
    homes = {}
    for path in sorted({path for source in sources if SRC in source.path.parents for path in (source.path, *source.headers)}):
        for name in classes(path):
            if homes.setdefault(name, path) != path:
                sys.exit(f"{target}: {homes[name]} and {path} both define {name}. Rename one of them.")


@functools.cache
def header_named(name):
    return SRC / name if name.endswith(".h") and (SRC / name).exists() else None


def included(text):
    return list(filter(None, map(header_named, INCLUDE.findall(text))))


@functools.cache
class Source:
    def __init__(self, path):
        written = SRC in path.parents  # others are made by the build, and may not be there yet
        text = path.read_text() if written else ""
        code = code_of(text)
        self.path = path
        own = list(declarations(text))
        self.local = {(name, namespace) for name, namespace, local in own if local}
        self.declared = {(name, namespace) for name, namespace, _ in own}
        self.used = set(UNQUALIFIED.findall(code))
        self.called = set(re.findall(r"\b(\w+)\(", code))
        self.shared = set(re.findall(r"^using [\w:]*::\w+;|^namespace \w+ = [\w:]+;", code, re.M))
        self.scopes = {(), *namespaces(path)} if written else set()
        self.includes = included(text)
        self.headers = set().union(*map(closure, self.includes))
        files = [path, *self.headers] if written else []
        self.namespaces, self.lookups = (set().union(*map(of, files)) for of in (namespaces, lookups))
        defined, undefined = (set(re.findall(rf"^#{word} (\w+)", text, re.M)) for word in ("define", "undef"))
        self.alone = bool(defined - undefined or re.search(r"^using namespace|^#pragma", code, re.M)) or not written

    @functools.cached_property
    def conflicts(self):
        """The headers that it does not include, and that could change what one of its names means. Requires: all sources are read."""
        found = set()
        for name, home in self.local:
            # A call also finds the functions in the namespaces of its arguments.
            found.update(path for path, namespace in HEADERS_OF[name]
                         if encloses(namespace, home) or encloses(home, namespace) or name in self.called and namespace[-1] in self.used)
        for name in self.used & HEADERS_OF.keys():
            visible = [(path, namespace) for path, namespace in HEADERS_OF[name] if namespace in self.scopes]
            if depths := [len(namespace) for path, namespace in visible if path in self.headers]:
                found.update(path for path, namespace in visible if len(namespace) > max(depths))
        return found - self.headers

    def may_see(self, headers, opened):
        """Whether it means the same after these headers, which open these namespaces."""
        # `testing::Test` would mean something else after another source has brought `coterie::testing`.
        return not self.alone and self.conflicts.isdisjoint(headers) and not (opened - self.namespaces) & self.lookups

    def may_follow(self, other):
        if other.alone or not self.may_see(other.headers, other.namespaces) or not other.conflicts.isdisjoint(self.headers):
            return False
        same = set(ALIAS.findall("\n".join(self.shared & other.shared)))
        hiding = {name for name, namespace in other.local if name in self.used and (namespace in self.scopes or self.scopes == {()})}
        return (hiding | {name for name, _ in self.local & other.declared}) <= same


def place_in(batch, source):
    """Where among them it may stand, if anywhere: behind all that it may follow, and the rest must be able to follow it."""
    if len(batch) >= SOURCES_MAX:
        return None
    place = next((i for i, other in enumerate(batch) if not source.may_follow(other)), len(batch))
    return place if all(other.may_follow(source) for other in batch[place:]) else None


def batches_of(sources):
    batches = []
    for source in list(sources):
        for batch in batches:
            if (place := place_in(batch, source)) is not None:
                batch.insert(place, source)
                break
        else:
            batches.append([source])
    return batches


def write(path, text):
    if not path.exists() or path.read_text() != text:
        path.parent.mkdir(parents=True, exist_ok=True)
        path.write_text(text)
    return path


def including(paths):
    return "".join(f'#include "{path.relative_to(SRC).as_posix()}"\n' for path in paths)


def file_of(batch, folder):
    first = batch[0].path
    if SRC not in first.parents:
        return first
    # Headers come first where they can, so that they meet no local name of an earlier source.
    headers = {path: None for place, source in enumerate(batch[1:], 1)
               if all(other.may_see(source.headers, source.namespaces) for other in batch[:place]) for path in source.includes}
    return write(folder / first.relative_to(SRC).as_posix().replace("/", "_"), including([*headers, *(source.path for source in batch)]))


def common_headers(sources):
    """The headers that are worth precompiling for the sources of one target."""
    if len(sources) < PRECOMPILED_SOURCES_MIN:
        return set()
    counts = collections.Counter(path for source in sources for path in source.headers)
    return {path for path, count in counts.items() if count >= PRECOMPILED_SHARE * len(sources)}


def rule_of(target, sources, folder):
    """The call that gives a target its batches. Those after PRECOMPILED begin with the target's own header."""
    headers = common_headers(sources)
    opened = set().union(*map(namespaces, headers))
    fitting = [source for source in sources if headers and source.may_see(headers, opened)]
    if fitting:
        write(folder / "precompiled.h", including(sorted(headers)))
    precompiled, others = (" ".join(f'"{file_of(batch, folder)}"' for batch in batches_of(some))
                           for some in (fitting, [source for source in sources if source not in fitting]))
    return f"coterie_set_batches({target} PRECOMPILED {precompiled} OTHERS {others})\n"


def digest_of_inputs(listed):
    files = [Path(__file__), listed, *sorted([*SRC.rglob("*.h"), *SRC.rglob("*.cc"), *SRC.parent.glob("proto/*/*.proto")])]
    return hashlib.sha256(b"\0".join(bytes(path) + b"\0" + path.read_bytes() for path in files)).hexdigest()


if __name__ == "__main__":
    SRC, LIST, OUT = (Path(word) for word in sys.argv[1:])
    # Every `make` runs this, and the analysis takes about twenty seconds.
    stamp, digest = OUT / "inputs.sha256", digest_of_inputs(LIST)
    if stamp.exists() and stamp.read_text() == digest:
        sys.exit()
    stamp.unlink(missing_ok=True)
    rows = (line.split("\t") for line in LIST.read_text().splitlines())
    targets = {target: [Source(Path(path)) for path in paths] for target, *paths in rows}
    for target, sources in targets.items():
        check_one_definition(target, sources)
    write(OUT / "targets.cmake", "".join(rule_of(target, sources, OUT / target) for target, sources in targets.items()))
    write(stamp, digest)

#!/usr/bin/env python3
"""Puts the sources of each target into batches that are compiled as one, so that headers are read and templates are made once for many.

usage: batches.py SRC LIST OUT     (cmake/coterie.cmake calls it; docs/building.md says why)

LIST has a line for each target: its name and its sources, parted by tabs. Below OUT come a file for each batch, which includes its sources,
and `targets.cmake`, which gives them to their targets. Files that would stay the same are not touched.

A source must mean the same in a batch as alone. So two are kept apart if one has a name that is local to the other.
"""

import collections
import functools
import re
import sys
from pathlib import Path

SRC = Path(__file__).resolve().parent.parent / "src"
SOURCES_MAX = 16
HEADERS_OF = collections.defaultdict(set)  # by a name that they declare

NO_CODE = re.compile(r'//[^\n]*|/\*.*?\*/|R"(\w*)\(.*?\)\1"|"(?:\\.|[^"\\\n])*"|(?<![0-9a-fA-F])\'(?:\\.|[^\'\\\n])+\'', re.S)
INCLUDE = re.compile(r'^#include "([^"]+)"', re.M)
UNNAMED = re.compile(r"^namespace \{$(.*?)^\}  // namespace$", re.M | re.S)
UNQUALIFIED = re.compile(r"(?<![\w.])(?<!->)(?<!::)[A-Za-z_]\w*")
# clang-format has whatever is declared in a namespace begin in the first column.
DECLARATION = re.compile(r"^(?!template|[A-Z_]+\(|enum [{:]|namespace )[A-Za-z_\[][^;{=(]*", re.M)
ALIAS = re.compile(r"^(?:using|namespace) (?:[\w:]*::)?(\w+)(?: =|;)", re.M)
ENUMERATORS = re.compile(r"^enum (?!class)[^{;]*\{([^}]*)\}", re.M)
NAMESPACE = re.compile(r"^namespace ([\w:]+) \{", re.M)
CLASS = re.compile(r"^(?:class|struct) (\w+)(?: final)?(?: : [^;{]*)? \{", re.M)
CONSTANTS = re.compile(r"^const[^;]*;", re.M)  # there may be several in one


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


@functools.cache
def header(path):
    """The headers of ours that it includes. Notes what it declares."""
    text = path.read_text()
    for name in declared(code_of(text)):
        HEADERS_OF[name].add(path)
    return included(text)


@functools.cache
def namespaces(path):
    """The namespaces that a file opens, with those around them, each as a tuple of names."""
    opened = {tuple(name.split("::")) for name in NAMESPACE.findall(path.read_text())}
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


def included(text):
    return [SRC / name for name in INCLUDE.findall(text) if name.endswith(".h") and (SRC / name).exists()]


@functools.cache
class Source:
    def __init__(self, path):
        written = SRC in path.parents  # others are made by the build, and may not be there yet
        text = path.read_text() if written else ""
        code = code_of(text)
        self.path = path
        self.local = set(ALIAS.findall(code)).union(*(declared(code_of(block)) for block in UNNAMED.findall(text)))
        self.used = set(UNQUALIFIED.findall(code))
        self.shared = set(re.findall(r"^using [\w:]*::\w+;|^namespace \w+ = [\w:]+;", code, re.M))
        self.public = declared(code) - self.local
        self.headers, todo = set(), included(text)
        while todo:
            if (one := todo.pop()) not in self.headers:
                self.headers.add(one)
                todo += header(one)
        files = [path, *self.headers] if written else []
        self.namespaces, self.lookups = (set().union(*map(of, files)) for of in (namespaces, lookups))
        defined, undefined = (set(re.findall(rf"^#{word} (\w+)", text, re.M)) for word in ("define", "undef"))
        self.alone = bool(defined - undefined or re.search(r"^using namespace|^#pragma", code, re.M)) or not written

    def may_follow(self, other):
        if self.alone or other.alone:
            return False
        # `testing::Test` would mean something else after another source has brought `coterie::testing`.
        if (other.namespaces - self.namespaces) & self.lookups:
            return False
        same = set(ALIAS.findall("\n".join(self.shared & other.shared)))
        mine, theirs = self.local - same, other.local - same
        return not (theirs & self.used or self.brings(theirs, other) or other.brings(mine, self))

    def brings(self, names, other):
        """Whether it declares one of the names, itself or by a header that the other has not."""
        return any(name in self.public or (HEADERS_OF[name] & self.headers) - other.headers for name in names)


def place_in(batch, source):
    """Where among them it may stand, if anywhere: behind all that it may follow, and the rest must be able to follow it."""
    place = next((i for i, other in enumerate(batch) if not source.may_follow(other)), len(batch))
    return place if len(batch) < SOURCES_MAX and all(other.may_follow(source) for other in batch[place:]) else None


def batches_of(sources):
    batches = []
    for source in sources:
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


def file_of(batch, folder):
    if len(batch) == 1:
        return batch[0].path
    names = [source.path.relative_to(SRC).as_posix() for source in batch]
    return write(folder / names[0].replace("/", "_"), "".join(f'#include "{name}"\n' for name in names))


if __name__ == "__main__":
    SRC, LIST, OUT = (Path(word) for word in sys.argv[1:])
    lines = []
    for target, *paths in (line.split("\t") for line in LIST.read_text().splitlines()):
        sources = [Source(Path(path)) for path in paths]
        check_one_definition(target, sources)
        files = " ".join(f'"{file_of(batch, OUT / target)}"' for batch in batches_of(sources))
        lines.append(f"set_property(TARGET {target} PROPERTY SOURCES {files})\n")
    write(OUT / "targets.cmake", "".join(lines))

#!/usr/bin/env python3
"""Runs the usual linters and type checkers on new files, which are those added after the release of format version 9.

C++ gets clang-format and clang-tidy, Python gets ruff, and Go gets go vet. Python and TypeScript that is not a test also gets mypy or tsc.

clang-tidy and go vet are slow. Without --all they check only the files whose inputs changed since the commit in tools/linted-commit.txt,
at which this check passed. If a changed header reaches too many unchanged sources, those wait for --all, and --record refuses.
"""

import argparse
import functools
import hashlib
import json
import os
import re
import shlex
import subprocess
import sys
import tempfile
from collections.abc import Callable, Iterator, Sequence
from concurrent.futures import ThreadPoolExecutor
from pathlib import Path

import batches

ROOT = Path(__file__).resolve().parent.parent
LAST_UNCHECKED_COMMIT = "bd0cf7d7"
RECORD = "tools/linted-commit.txt"
# clang-tidy takes several seconds for each source, and a common header reaches about 900.
DEPENDENTS_MAX = 150
# A change to one of these can alter the findings in any file, like a header that all sources include.
COMMON_INPUTS = {".clang-tidy", "tools/install-packages.sh"}
# The inputs of the headers that the build generates.
GENERATOR_INPUTS = re.compile(r"proto/.*\.proto|src/door/kafka/protocol/(.*\.py|apis\.inc|messages\.txt)")
# One empty file for each input that clang-tidy has passed. Like the compiler cache, all checkouts of a machine share it.
PASSED = Path(os.environ.get("XDG_CACHE_HOME", Path.home() / ".cache")) / "coterie/clang-tidy"

Check = Callable[[], str]  # returns its findings, or an empty string


def findings(*command: str | Path, cwd: Path = ROOT) -> str:
    """Returns what the command printed if it failed."""
    try:
        done = subprocess.run(command, cwd=cwd, stdin=subprocess.DEVNULL, capture_output=True, text=True)
    except FileNotFoundError:
        return f"{command[0]} is not installed; `make lint` installs it."
    return f"{command[0]} failed:\n{done.stdout}{done.stderr}" if done.returncode != 0 else ""


def git(root: Path, *arguments: str) -> list[str]:
    """The fields of the command's output, which are separated by NUL."""
    return subprocess.run(["git", *arguments], cwd=root, capture_output=True, text=True, check=True).stdout.split("\0")


def has_commit(root: Path, commit: str) -> bool:
    return subprocess.run(["git", "cat-file", "-e", f"{commit}^{{commit}}"], cwd=root, capture_output=True).returncode == 0


def new_files(root: Path, base: str) -> list[Path]:
    """Files added since `base`, committed or not. A file that was only renamed is not new."""
    if not has_commit(root, base):
        sys.exit(f"lint: cannot compare with commit {base}, which a shallow clone lacks.")
    listed = functools.partial(git, root)
    names = listed("diff", "-z", "--name-only", "--find-renames", "--diff-filter=A", base)
    names += listed("ls-files", "-z", "--others", "--exclude-standard")
    # An older file that was edited and then moved is no longer similar to what it was, so its renames are followed commit by commit.
    older = set(listed("ls-tree", "-z", "-r", "--name-only", base))
    renames = listed("log", "-z", "--reverse", "--format=", "--name-status", "--find-renames", "--diff-filter=R", f"{base}..HEAD")
    for source, target in zip(renames[1::3], renames[2::3], strict=True):
        if source in older:
            older.add(target)
    return sorted(root / name for name in set(names) - older if (root / name).is_file())


@functools.cache
def includes(path: Path, root: Path) -> list[Path]:
    """The files that a source includes with quotes. A generated header is among them, and does not exist at that path."""
    names = re.findall(r'^#include "(.*)"', path.read_text(), re.M) if path.is_file() else []
    return [path.parent / name if (path.parent / name).is_file() else root / "src" / name for name in names]


def inputs_of(path: Path, root: Path) -> set[Path]:
    """A source, and the files that it includes directly or indirectly."""
    inputs, todo = set(), [path]
    while todo:
        if (one := todo.pop()) not in inputs:
            inputs.add(one)
            todo += includes(one, root)
    return inputs


def without_dependents(due: Sequence[Path], changed: set[Path], root: Path, recording: bool) -> list[Path]:
    """Of the C++ sources in `due`, keeps the changed ones, and one for each changed header that none of those includes."""
    sources = [path for path in due if path.suffix == ".cc"]
    kept = [path for path in sources if path in changed]
    for header in (path for path in due if path.suffix == ".h" and path in changed):
        if not any(header in includes(source, root) for source in kept):
            kept += [source for source in sources if header in includes(source, root)][:1]
    if left_out := len(sources) - len(kept):
        what = f"{left_out} unchanged sources that include a changed header"
        if recording:
            sys.exit(f"lint: --record refuses a run that leaves out {what}. Add --dependents-max={len(sources)} to check them.")
        print(f"lint: {what} are left to `make test-all`", flush=True)
    return [path for path in due if path.suffix != ".cc" or path in kept]


def edited_files(root: Path, commit: str) -> set[Path]:
    """The files that differ from `commit` in more than their paths and their includes."""
    counts = "\0".join(git(root, "diff", "-z", "--numstat", "--find-renames", "-l0", "-I^#include ", commit))
    rows = re.findall(r"([\d-]+\t[\d-]+)\t(?:\0[^\0]+\0)?([^\0]+)\0", counts)  # a rename has its old path first
    names = [name for lines, name in rows if lines != "0\t0"] + git(root, "ls-files", "-z", "--others", "--exclude-standard")
    return {root / name for name in names if name}


def with_changed_inputs(files: Sequence[Path], root: Path, dependents_max: int, recording: bool) -> list[Path]:
    """The files that differ from the recorded commit, or depend on a file that does. All of them if that commit is unknown."""
    commit = (root / RECORD).read_text().strip() if (root / RECORD).exists() else ""
    if not commit or not has_commit(root, commit):
        return list(files)
    names = {*git(root, "diff", "-z", "--name-only", "--no-renames", commit),
             *git(root, "ls-files", "-z", "--others", "--exclude-standard")}
    changed = {root / name for name in names if name}
    generators_changed = any(GENERATOR_INPUTS.fullmatch(name) for name in names)

    def is_due(path: Path) -> bool:
        if names & COMMON_INPUTS:
            return True
        if path.suffix == ".go":
            return any((nearest(path, "go.mod") or path.parent) in other.parents for other in changed)
        inputs = inputs_of(path, root)
        return bool(inputs & changed) or generators_changed and not all(one.exists() for one in inputs)

    due = [path for path in files if path.suffix in (".cc", ".h", ".go") and is_due(path)]
    edited = edited_files(root, commit)
    dependents = sum(path.suffix == ".cc" and path not in edited for path in due)
    return due if dependents <= dependents_max else without_dependents(due, edited, root, recording)


def is_python(path: Path) -> bool:
    return path.suffix == ".py" or not path.suffix and re.match(rb"#!.*python", path.read_bytes()) is not None


def is_test(path: Path, root: Path) -> bool:
    return path.relative_to(root).parts[0] == "test" or re.search(r"[_.]test$", path.stem) is not None


def nearest(path: Path, name: str) -> Path | None:
    """The closest folder above `path` that has a file of that name."""
    return next((folder for folder in path.parents if (folder / name).exists()), None)


@functools.cache
def compiler_flags(build: Path) -> dict[Path, list[str]]:
    """The flags of each source, also of those that are compiled as part of a batch."""
    flags = {}
    for entry in json.loads((build / "compile_commands.json").read_text()):
        if "_sanitized.dir/" in entry["command"]:
            continue  # these copies take our headers for system headers, in which clang-tidy reports nothing
        source = Path(entry["file"])
        kept = [word for word in shlex.split(entry["command"]) if word.startswith(("-D", "-I", "-std=", "-W", "-pthread", "--gcc-"))]
        kept += [f"-isystem{folder}" for folder in re.findall(r"-isystem ?(\S+)", entry["command"])]
        members = re.findall(r'#include "(.*\.cc)"', source.read_text()) if build / "batches" in source.parents else []
        for path in [ROOT / "src" / name for name in members] or [source]:
            flags[path] = kept
    return flags


@functools.cache
def content_digest(path: Path, build: Path) -> bytes:
    """An included file that does not exist is generated, and then counts as all generated headers together."""
    files = [path] if path.exists() else sorted([*build.glob("proto/*/*.h"), *build.glob("made/**/*.h"), *build.glob("made/**/*.inc")])
    return hashlib.sha256(b"".join(file.read_bytes() for file in files)).digest()


@functools.cache
def package_versions() -> bytes:
    """These stand for the system's headers. Asking the compiler for each source's headers would take minutes."""
    return subprocess.run(["dpkg-query", "--show", "clang-tidy-22", "*-dev"], capture_output=True, check=True).stdout


class CppFile:
    """A new file with its compiler flags. A file that the build does not list gets those of its closest neighbour."""

    def __init__(self, path: Path, headers: Sequence[Path], build: Path) -> None:
        known = compiler_flags(build)
        neighbour = path if path in known else max(
            known, key=lambda other: (len(Path(os.path.commonpath([other, path])).parts), "_test" in other.name))
        self.path = path
        self.flags = [*known[neighbour], "-xc++", "-Wno-pragma-once-outside-header", "-Wno-unused-const-variable", "-Wno-unused-function"]
        inputs = inputs_of(path, ROOT)
        self.checked = [path, *(header for header in headers if header in inputs)]
        digest = hashlib.sha256(repr([self.flags, self.checked]).replace(str(ROOT), "").encode())
        digest.update(package_versions())
        for file in [ROOT / ".clang-tidy", *sorted(inputs)]:
            digest.update(content_digest(file, build))
        self.passed = PASSED / digest.hexdigest()


def note_passed(files: Sequence[CppFile]) -> None:
    PASSED.mkdir(parents=True, exist_ok=True)
    for file in files:
        file.passed.touch()


def clang_tidy(files: Sequence[CppFile]) -> str:
    """Checks files, and the new headers that they include, as one translation unit: much of the time goes to library headers.

    Files with findings are checked again by themselves, so a conflict between two of them is never reported."""
    flags = dict.fromkeys(flag for file in files for flag in file.flags)
    if len(files) > 1:
        flags["-Wno-shadow"] = None  # one file's parameter may have the name of another file's constant
    checked = "|".join(sorted({re.escape(str(path)) for file in files for path in file.checked}))
    with tempfile.NamedTemporaryFile("w", suffix=".cc") as unit:
        print(*(f'#include "{file.path}"  // NOLINT(bugprone-suspicious-include)' for file in files), sep="\n", file=unit, flush=True)
        found = findings("clang-tidy-22", "--quiet", f"--config-file={ROOT}/.clang-tidy", f"--header-filter={checked}",
                         unit.name if len(files) > 1 else files[0].path, "--", *flags)
    if found and len(files) > 1:
        suspects = [file for file in files if any(f"{path}:" in found for path in file.checked)] or files
        others = [file for file in files if file not in suspects]
        groups = [[file] for file in suspects]
        if "[clang-diagnostic-" in found:  # after a compiler error, checks may have been skipped
            groups.append(others)
        else:
            note_passed(others)
        return "".join(clang_tidy(group) for group in groups if group)
    if not found:
        note_passed(files)
    return found


def format_checks(files: Sequence[Path]) -> Iterator[Check]:
    if sources := [path for path in files if path.suffix in (".cc", ".h")]:
        yield functools.partial(findings, "clang-format-22", f"--style=file:{ROOT}/.clang-format", "--dry-run", "-Werror", *sources)


def cpp_checks(files: Sequence[Path], changed: Sequence[Path], build: Path) -> Iterator[Check]:
    sources, headers = ([path for path in files if path.suffix == suffix] for suffix in (".cc", ".h"))
    included = {ROOT / "src" / name for source in sources for name in re.findall(r'#include "(.*)"', source.read_text())}
    lone_headers = [header for header in headers if header not in included]
    due = {path: file for path in sources + lone_headers
           if path in changed and not (file := CppFile(path, headers, build)).passed.exists()}
    groups = []
    for of_tests in (False, True):  # the build never combines the two kinds, and their headers can conflict
        kind = [batches.Source(path) for path in sources if path in due and path.stem.endswith("_test") == of_tests]
        groups += [[source.path for source in batch] for batch in batches.batches_of(kind)]
    for group in [*groups, [header for header in lone_headers if header in due]]:
        if group:
            yield functools.partial(clang_tidy, [due[path] for path in group])


def python_checks(files: Sequence[Path], root: Path, build: Path) -> Iterator[Check]:
    scripts = [path for path in files if is_python(path)]
    if scripts:
        yield functools.partial(findings, "ruff", "check", "--no-cache", "--config", ROOT / "ruff.toml", *scripts)
    typed = [path for path in scripts if not is_test(path, root)]
    # Folder by folder, since scripts in different folders may have the same module name. Older modules that they import are not checked.
    for number, folder in enumerate(sorted({path.parent for path in typed})):
        yield functools.partial(findings, "mypy", "--strict", "--scripts-are-modules", "--follow-imports=silent", "--allow-untyped-calls",
                                f"--cache-dir={build}/mypy/{number}", *(path for path in typed if path.parent == folder))


def go_checks(files: Sequence[Path]) -> Iterator[Check]:
    for folder in sorted({path.parent for path in files if path.suffix == ".go"}):
        yield functools.partial(findings, "go", "vet", ".", cwd=folder)


def typescript_checks(files: Sequence[Path], root: Path) -> Iterator[Check]:
    typed = [path for path in files if path.suffix in (".ts", ".tsx") and not is_test(path, root)]
    for project in {nearest(path, "tsconfig.json") for path in typed}:
        inputs = ["--project", project] if project else [path for path in typed if nearest(path, "tsconfig.json") is None]
        yield functools.partial(findings, "tsc", "--noEmit", "--strict", *map(str, inputs))


def main() -> int:
    parser = argparse.ArgumentParser(description=__doc__)
    parser.add_argument("--build", type=Path, default=ROOT / "build/release", help="a configured build directory")
    parser.add_argument("--jobs", type=int, default=1)
    parser.add_argument("--root", type=Path, default=ROOT, help="the checkout whose new files are checked")
    parser.add_argument("--base", default=LAST_UNCHECKED_COMMIT, help="files added after this commit are new")
    parser.add_argument("--all", action="store_true", help="also check the new files whose inputs did not change")
    parser.add_argument("--record", action="store_true", help=f"if all checks pass, write the current commit to {RECORD}")
    parser.add_argument("--dependents-max", type=int, default=DEPENDENTS_MAX,
                        help="if more unchanged sources include a changed header, they are not checked")
    parser.add_argument("files", type=Path, nargs="*", help="check these files instead")
    options = parser.parse_args()
    root, build = options.root.resolve(), options.build.resolve()
    os.environ["PATH"] = f"{ROOT}/build/tools/bin:{os.environ['PATH']}"
    os.environ["CGO_ENABLED"] = "0"  # as the tests build their Go programs, so that go vet finds the dependencies in Go's cache
    files = [path.resolve() for path in options.files] or new_files(root, options.base)
    if options.record and (options.files or any(git(root, "status", "-z", "--porcelain"))):
        sys.exit("lint: --record takes no files, and needs a checkout without uncommitted changes.")
    head = git(root, "rev-parse", "HEAD")[0]
    changed = files if options.all or options.files else with_changed_inputs(files, root, options.dependents_max, options.record)
    checks = [*python_checks(files, root, build), *go_checks(changed), *typescript_checks(files, root), *format_checks(files),
              *cpp_checks(files, changed, build)]
    failures = 0
    with ThreadPoolExecutor(options.jobs) as pool:
        for found in filter(None, pool.map(lambda check: check(), checks)):
            print(found, flush=True)
            failures += 1
    print(f"lint: {failures} of {len(checks)} checks failed on {len(files)} files")
    if options.record and not failures:
        (root / RECORD).write_text(head)
    return 1 if failures else 0


if __name__ == "__main__":
    sys.exit(main())

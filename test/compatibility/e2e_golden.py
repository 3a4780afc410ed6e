#!/usr/bin/env python3
"""Clusters that released versions stored open whole: every value is there, also after the cluster has risen to the newest version and
restarted, and their backups restore. docs/compatibility-tests.md says how to add a version."""

import contextlib
import json
import os
import re
import signal
import subprocess
import sys
import tempfile
from dataclasses import dataclass
from pathlib import Path

from claims import HERE, claim, main, wait_for
from golden import checks, checks_v10
from golden.loopback import isolate

NEWEST = int(re.search(r"kNewestVersion = (\d+);", (HERE.parent / "src/node/host/config.h").read_text())[1])


@dataclass
class Archive:
    """What add_version.py writes: every kind of object of its time, with authentication and an encrypted backup."""

    path: Path
    user = "root"
    demo_options = ()

    @property
    def name(self):
        return self.path.name.removesuffix(".tar.xz")

    @property
    def has_v10_objects(self):
        return int(self.name[1:]) > 10  # those of version 10 itself are in an archive of their own

    def restore_options(self, home):
        return "--key-file", str(home / "backup.key")

    def stored_values(self, restored):
        yield checks.keyspaces(checks.KEYSPACES | (checks_v10.KEYSPACES if self.has_v10_objects else set()))
        yield from checks.stored_values(restored)
        if self.has_v10_objects:
            yield from checks_v10.stored_values(self.user, redis_keyspace="k1-raft")

    def continued_work(self):
        yield from checks.continued_work()
        if self.has_v10_objects:
            yield from checks_v10.continued_work(self.user)


class V10Additions(Archive):
    """Only the objects that version 10 added, beside the keyspaces of `coterie start`, without authentication or encryption."""

    user = ""
    demo_options = ("--production-defaults",)

    def restore_options(self, home):
        return ()

    def stored_values(self, restored):
        yield checks.keyspaces(checks_v10.KEYSPACES | {"main raft", "postgres raft", "redis raft"})
        yield from checks_v10.stored_values(self.user, redis_keyspace="redis")

    def continued_work(self):
        return checks_v10.continued_work(self.user)


VERSIONS = {int(match[1]): path for path in (HERE / "golden").iterdir() if (match := re.fullmatch(r"v(\d+)\.tar\.xz", path.name))}
LATER_RELEASES = [*(Archive(VERSIONS[version]) for version in sorted(VERSIONS.keys() - {1})),
                  V10Additions(HERE / "golden/v10-additions.tar.xz")]


def must(answer):
    claim(not answer.startswith("failed: "), answer)
    return answer


def compare(when, cases):
    """Reads are retried until they are right, since a replica may be catching up."""
    for case in cases:
        what = f"{when}: {case.name} is {case.expected!r}"
        if case.repeatable:
            wait_for(what, lambda case=case: case.ask() == case.expected, seconds=120, evidence=case.ask)
        else:
            answer = case.ask()
            claim(answer == case.expected, what, answer)


def active_version(node):
    return json.loads(checks.http("GET", f"http://127.0.0.{node}:7070/status"))["active_version"]


def wait_for_newest_version():
    wait_for(f"the cluster rises to version {NEWEST}", lambda: all(active_version(node) == NEWEST for node in (1, 2, 3)))


@contextlib.contextmanager
def unpacked(path):
    with tempfile.TemporaryDirectory(prefix="coterie-golden-") as name:
        os.environ.update(XDG_RUNTIME_DIR=name, XDG_CONFIG_HOME=name)
        must(checks.run("tar", "-C", name, "--no-same-owner", "-xJf", str(path)))
        try:
            yield Path(name)
        except BaseException:
            for log in sorted(Path(name).rglob("n?.log")):
                print(f"--- {log}", *log.read_text(errors="replace").splitlines()[-30:], sep="\n", file=sys.stderr)
            raise


@contextlib.contextmanager
def nodes(home, *names):
    """Runs nodes from the first release's own configuration files."""
    with contextlib.ExitStack() as stack:
        for name in names:
            log = stack.enter_context((home / f"{name}.log").open("a"))
            # The checks read old revisions, which a slow run would otherwise see compacted.
            command = [sys.argv[1], "start", "--config", home / f"{name}.toml", "--data-dir", home / name, "--redis-history-kept", "12h"]
            node = stack.enter_context(subprocess.Popen(command, stdout=log, stderr=log))
            stack.callback(node.kill)
        yield


@contextlib.contextmanager
def demo(directory, user, options):
    try:
        must(checks.run(sys.argv[1], "demo", "--detach", "--nodes", "3", "--dir", str(directory), *options, user=""))
        wait_for_newest_version()
        must(checks.coterie("status", "--wait", "healthy", "--patience", "150s", user=user))
        yield
    finally:
        checks.run(sys.argv[1], "demo", "--stop", "--dir", str(directory), user="")


def the_first_release_opens():
    with unpacked(VERSIONS[1]) as home:
        with nodes(home, "n1", "n2"):
            compare("at version 1", checks.first_release())
            claim(active_version(1) == 1, "the version stays while a node has not run the new binary")
            with nodes(home, "n3"):
                wait_for_newest_version()
                compare("at the newest version", checks.first_release())
        with nodes(home, "n1", "n2", "n3"):
            compare("after a crash", checks.first_release())
            wait_for("it takes writes", lambda: checks.run("etcdctl", "put", "new", "1", user="") == "OK")


def later_releases_open():
    for archive in LATER_RELEASES:
        with unpacked(archive.path) as home:
            with demo(home / "demo", archive.user, archive.demo_options):
                compare(archive.name, archive.stored_values(restored=False))
            with demo(home / "demo", archive.user, archive.demo_options):
                compare(f"{archive.name} after a restart", [*archive.stored_values(restored=False), *archive.continued_work()])


def statistics_are_stored_from_version_11_on():
    def records():
        return must(checks.coterie("kv", "scan", "postgres", "--from", "\x01m", "--to", "\x01n", "--endpoints", "127.0.0.3:7070", user=""))

    def distinct():
        return checks.sql("SELECT FROM sampled LIMIT 0; SELECT n_distinct FROM pg_stats WHERE tablename = 'sampled'", user="")

    with unpacked(HERE / "golden/v10-additions.tar.xz") as home, nodes(home / "demo", "n2", "n3"):
        fill = "DROP TABLE IF EXISTS sampled; CREATE TABLE sampled AS SELECT n % 4 n FROM generate_series(1, 200) n"
        wait_for("SQL is served", lambda: checks.sql(fill, user="") == "", evidence=lambda: checks.sql(fill, user=""))
        wait_for("the table is analyzed in memory", lambda: distinct() == "4", evidence=distinct)
        claim(checks.sql("ANALYZE", user="") == "" and active_version(3) == 10, "ANALYZE works at version 10")
        claim(not records(), "nothing is stored that an older node does not know", records())
        with nodes(home / "demo", "n1"):
            wait_for_newest_version()
            wait_for("they are stored afterwards", lambda: distinct() == "4" and "\x01m" in records())


def their_backups_restore():
    for archive in LATER_RELEASES:
        with unpacked(archive.path) as home, demo(home / "restored", "", archive.demo_options):
            must(checks.coterie("backup", "restore", str(home / "backup"), "--everything", *archive.restore_options(home), user=""))
            must(checks.coterie("status", "--wait", "healthy", "--patience", "150s", user=archive.user))
            compare(f"{archive.name}'s backup", [*archive.stored_values(restored=True), *archive.continued_work()])


def every_released_version_is_stored():
    """Versions 2 to 8 were never released, and the newest may be unreleased."""
    missing = {1, 9, 10, *range(9, NEWEST)} - VERSIONS.keys()
    claim(not missing, "test/golden/add_version.py was run with the binary of each released version", missing)


if __name__ == "__main__":
    isolate()
    signal.signal(signal.SIGTERM, lambda *_: sys.exit(1))
    main(every_released_version_is_stored, the_first_release_opens, later_releases_open, statistics_are_stored_from_version_11_on,
         their_backups_restore)

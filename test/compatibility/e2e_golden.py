#!/usr/bin/env python3
"""Clusters that released versions stored open whole: every value is there, also after the cluster has risen to the newest version and
restarted, and their backups restore. LONG=1 selects the archives that `make test` leaves out.
docs/compatibility-tests.md says how to add a version."""

import contextlib
import hashlib
import os
import re
import signal
import subprocess
import sys
import tempfile
import time
from dataclasses import dataclass
from functools import partial
from pathlib import Path

from claims import HERE, claim, main, wait_for
from golden import checks, checks_operations, checks_v10, checks_v11
from golden.loopback import isolate
from protocols.kafka.kafka_wire import Broker, batch

NEWEST = int(re.search(r"kNewestVersion = (\d+);", (HERE.parent / "src/node/host/config.h").read_text())[1])
RELEASED = (1, 9, 10, 11, 12)


@dataclass
class Archive:
    """What add_version.py writes: the objects of every data model, with authentication and an encrypted backup.

    In the methods, `home` is the unpacked archive, and `restored` says that the cluster was restored from its backup."""

    path: Path
    user = "root"
    node_count = 3
    demo_options = ()

    @property
    def name(self):
        return self.path.name.removesuffix(".tar.xz")

    @property
    def has_v10_objects(self):
        return int(self.name[1:]) > 10  # those of version 10 itself are in an archive of their own

    def environment(self, home):
        return ()

    def restore_options(self, home):
        return "--key-file", str(home / "backup.key")

    def stored_values(self, home, restored):
        yield checks.keyspaces(checks.KEYSPACES | (checks_v10.KEYSPACES if self.has_v10_objects else set()))
        yield from checks.stored_values(restored)
        if self.has_v10_objects:
            yield from checks_v10.stored_values(self.user, redis_keyspace="k1-raft")

    def continued_work(self, home, restored):
        yield from checks.continued_work()
        if self.has_v10_objects:
            yield from checks_v10.continued_work(self.user)


class V10Additions(Archive):
    """Only the objects that version 10 added, beside the keyspaces of `coterie start`, without authentication or encryption."""

    user = ""
    demo_options = ("--production-defaults",)

    def restore_options(self, home):
        return ()

    def stored_values(self, home, restored):
        yield checks.keyspaces(checks_v10.KEYSPACES | {"main raft", "postgres raft", "redis raft"})
        yield from checks_v10.stored_values(self.user, redis_keyspace="redis")

    def continued_work(self, home, restored):
        return checks_v10.continued_work(self.user)


class V11Additions(V10Additions):
    """The same for version 11, from nodes with two reactors."""

    def environment(self, home):
        return ("COTERIE_REACTORS=2",)

    def stored_values(self, home, restored):
        return checks_v11.stored_values(large=True)

    def continued_work(self, home, restored):
        return checks_v11.continued_work()


class V11Encrypted(V11Additions):
    """One node that encrypts at rest, and its encrypted backup. The keys exist only for this test."""

    node_count = 1

    @staticmethod
    def write_key(home, purpose):
        path = home / f"{purpose}.key"
        path.touch(mode=0o600)
        path.write_text(hashlib.sha256(f"Coterie's stored test data of format version 11: {purpose}".encode()).hexdigest() + "\n")
        return str(path)

    def environment(self, home):
        return *super().environment(home), f"COTERIE_ENCRYPTION_KEY_FILE={self.write_key(home, 'master')}"

    def restore_options(self, home):
        return "--key-file", self.write_key(home, "backup")

    def stored_values(self, home, restored):
        return *checks_v11.stored_values(large=False), checks_v11.encryption()


class Operations(Archive):
    """What add_operations.py writes."""

    demo_options = ("--production-defaults", "--data-centers", "3")

    def restore_options(self, home):
        return *super().restore_options(home), "--stage-anywhere"  # the confined bucket's data center has only one node

    def stored_values(self, home, restored):
        return checks_operations.stored_values(home, restored)

    def continued_work(self, home, restored):
        return checks_operations.point_in_time_recovery(home) if restored else checks_operations.schedules_go_on(home)


VERSIONS = {int(match[1]): path for path in (HERE / "golden").iterdir() if (match := re.fullmatch(r"v(\d+)\.tar\.xz", path.name))}
MAIN_ARCHIVES = [
    Archive(VERSIONS[9]),
    Archive(VERSIONS[10]),
    V10Additions(HERE / "golden/v10-additions.tar.xz"),
    V11Additions(HERE / "golden/v11-additions.tar.xz"),
    V11Encrypted(HERE / "golden/v11-encrypted.tar.xz"),
]
LONG_ARCHIVES = [
    *(Archive(VERSIONS[version]) for version in RELEASED if version >= 11),
    *(Operations(HERE / f"golden/v{version}-operations.tar.xz") for version in RELEASED if version >= 11),
]


def must(answer):
    claim(not answer.startswith("failed: "), answer)
    return answer


def compare(when, cases):
    """Reads are retried until they are right, since a replica may be catching up."""
    for case in cases:
        what = f"{when}: {case.name} is {case.expected!r:.2000}"
        if case.repeatable:
            wait_for(what, lambda case=case: case.ask() == case.expected, seconds=120, evidence=lambda case=case: f"{case.ask()!s:.4000}")
        else:
            answer = case.ask()
            claim(answer == case.expected, what, answer)


def active_version(node):
    return checks.admin("status", node=node)["active_version"]


def wait_for_newest_version(node_count=3):
    wait_for(f"the cluster rises to version {NEWEST}", lambda: all(active_version(node) == NEWEST for node in range(1, node_count + 1)))


@contextlib.contextmanager
def unpacked(path, *tar_options):
    with tempfile.TemporaryDirectory(prefix="coterie-golden-") as name:
        os.environ.update(XDG_RUNTIME_DIR=name, XDG_CONFIG_HOME=name)
        must(checks.run("tar", "-C", name, "--no-same-owner", *tar_options, "-xJf", str(path)))
        try:
            yield Path(name)
        except BaseException:
            for log in sorted(Path(name).rglob("n?.log")):
                print(f"--- {log}", *log.read_text(errors="replace").splitlines()[-30:], sep="\n", file=sys.stderr)
            raise


@contextlib.contextmanager
def nodes(home, *names, options=()):
    """Runs nodes from their release's own configuration files."""
    with contextlib.ExitStack() as stack:
        for name in names:
            log = stack.enter_context((home / f"{name}.log").open("a"))
            # The checks read old revisions, which a slow run would otherwise see compacted.
            command = [sys.argv[1], "start", "--config", home / f"{name}.toml", "--data-dir", home / name, "--redis-history-kept", "12h"]
            node = stack.enter_context(subprocess.Popen([*command, *options], stdout=log, stderr=log))
            stack.callback(node.kill)
        yield


@contextlib.contextmanager
def demo(directory, archive, user):
    """The nodes' working directory is the unpacked archive, in which stored backup schedules have their destinations."""
    home = directory.parent
    try:
        must(checks.run("env", "-C", str(home), *archive.environment(home), os.path.abspath(sys.argv[1]), "demo", "--detach",
                        "--nodes", str(archive.node_count), "--dir", str(directory), *archive.demo_options, user=""))
        wait_for_newest_version(archive.node_count)
        must(checks.coterie("status", "--wait", "healthy", "--patience", "150s", user=user))
        yield
    finally:
        checks.run(sys.argv[1], "demo", "--stop", "--dir", str(directory), user="")


def the_first_release_opens():
    with unpacked(VERSIONS[1]) as home:
        refused = checks.run(sys.argv[1], "start", "--config", str(home / "n1.toml"), "--data-dir", str(home / "n1"), user="")
        claim("n1.toml:21: 'engine_cache_bytes' no longer exists" in " ".join(refused.split()), "a removed setting is named", refused)
        for configuration in home.glob("n?.toml"):
            configuration.write_text(re.sub(r"(?m)^(log_entries_kept|engine_\w+) = .*\n", "", configuration.read_text()))
        with nodes(home, "n1", "n2"):
            compare("with two nodes", checks.first_release())
            claim(active_version(1) == NEWEST - 1, "the newest version waits for a node that has not run the new binary")
            with nodes(home, "n3"):
                wait_for_newest_version()
                compare("at the newest version", checks.first_release())
        with nodes(home, "n1", "n2", "n3"):
            compare("after a crash", checks.first_release())
            wait_for("it takes writes", lambda: checks.run("etcdctl", "put", "new", "1", user="") == "OK")


def a_stored_topic_is_appended_to_and_compacted():
    """New batches, which go to a segment file, replace the old records of partition 0 and join the one of partition 1."""
    broker, value = Broker("127.0.0.1", login=("root", "root-password")), "/long" * 2000

    def records(partition):
        return checks.kcat("-C", "-t", "clicks", "-p", str(partition), "-f", "%k %s\n")

    for partition in (0, 1):
        for text in (value.upper(), value):
            sent = batch([(int(time.time() * 1000), b"ann", text.encode())])
            wait_for("a batch is appended",
                     lambda to=partition, sent=sent: broker.leader("clicks", to).produce("clicks", sent, to)["error_code"] == "NONE")
    changes = ("cleanup.policy", 0, "compact"), ("max.compaction.lag.ms", 0, "100")
    wait_for("compaction is turned on", lambda: broker.alter("clicks", *changes) == "NONE")
    compare("after the compaction", [checks.Case("partition 0", partial(records, 0), f"ann {value}"),
                                     checks.Case("partition 1", partial(records, 1), f"bo /{'help' * 20}\nann {value}")])


def opens(archive):
    with unpacked(archive.path) as home:
        with demo(home / "demo", archive, archive.user):
            compare("at the first start", archive.stored_values(home, restored=False))
        with demo(home / "demo", archive, archive.user):
            compare("after a restart", [*archive.stored_values(home, restored=False), *archive.continued_work(home, restored=False)])
            if archive.path in VERSIONS.values():
                a_stored_topic_is_appended_to_and_compacted()


def restores(archive):
    with unpacked(archive.path, "--exclude=demo") as home, demo(home / "restored", archive, user=""):
        must(checks.coterie("backup", "restore", str(home / "backup"), "--everything", *archive.restore_options(home), user=""))
        must(checks.coterie("status", "--wait", "healthy", "--patience", "150s", user=archive.user))
        compare("after the restore", [*archive.stored_values(home, restored=True), *archive.continued_work(home, restored=True)])


def tests_of(archives):
    """They have names such as v10_additions_opens, by which the command line selects them."""
    for archive in archives:
        for check in (opens, restores):
            test = partial(check, archive)
            test.__name__ = f"{archive.name.replace('-', '_')}_{check.__name__}"
            yield test


def every_released_version_is_stored():
    """Versions 2 to 8 were never released, and the newest may be unreleased."""
    claim(set(range(9, NEWEST)) <= set(RELEASED), "RELEASED has the versions before the newest", RELEASED)
    missing = set(RELEASED) - VERSIONS.keys()
    claim(not missing, "test/golden/add_version.py was run with the binary of each released version", missing)


if __name__ == "__main__":
    isolate()
    signal.signal(signal.SIGTERM, lambda *_: sys.exit(1))
    if os.environ.get("LONG"):
        main(*tests_of(LONG_ARCHIVES), seconds=2300)
    main(every_released_version_is_stored, the_first_release_opens, *tests_of(MAIN_ARCHIVES))

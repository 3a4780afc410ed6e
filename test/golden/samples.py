"""Every archive of this folder, and how to run its nodes from their own configuration files."""

import contextlib
import hashlib
import os
import re
import subprocess
import sys
from collections.abc import Iterator
from dataclasses import dataclass
from pathlib import Path
from typing import Any

from claims import wait_for
from golden import checks
from golden.v12.clients import ENVIRONMENT, Cluster, coterie

FOLDER = Path(__file__).resolve().parent
RESTORED_TABLE = "restored"
REMOVED_SETTINGS = re.compile(r"(?m)^(log_entries_kept|engine_\w+) = .*\n")  # the first release wrote them


@dataclass(frozen=True)
class Sample:
    name: str
    node_count: int = 3
    has_users: bool = False
    has_sql: bool = True
    is_encrypted: bool = False
    old_table: str = ""  # of the database postgres, which a test restores alone

    @property
    def path(self) -> Path:
        return FOLDER / f"{self.name}.tar.xz"

    @property
    def user(self) -> str:
        return "root" if self.has_users else ""

    def key_file(self, home: Path, purpose: str) -> str:
        """The keys exist only for the tests."""
        path = home / f"{purpose}.key"
        if not path.exists():
            text = f"Coterie's stored test data of format version {self.name[1:3]}: {purpose}"
            path.touch(mode=0o600)
            path.write_text(hashlib.sha256(text.encode()).hexdigest() + "\n")
        return str(path)

    def status(self, node: int) -> dict[str, Any]:
        return checks.admin("status", user=self.user, node=node)

    def wait_for_version(self, version: int, node_count: int) -> None:
        nodes = range(1, node_count + 1)
        wait_for(
            f"version {version} is active",
            lambda: all(self.status(node)["active_version"] >= version for node in nodes),
        )

    def restore_old_table(self, home: Path) -> None:
        backup = home / ("backups/full" if (home / "backups").exists() else "backup")
        names = "--keyspace", "postgres", "--table", self.old_table, "--as", RESTORED_TABLE
        coterie("backup", "restore", str(backup), *names, "--key-file", self.key_file(home, "backup"))

    @contextlib.contextmanager
    def running(self, home: Path, node_count: int, knob_seed: int = 0, hold_version: int = 0) -> Iterator[None]:
        """Runs the first nodes of the unpacked archive, and kills them at the end."""
        ENVIRONMENT.update(XDG_RUNTIME_DIR=str(home), XDG_CONFIG_HOME=str(home))
        Cluster.binary, Cluster.has_users = os.path.abspath(sys.argv[1]), self.has_users
        settings = {"COTERIE_REQUEST_TIMEOUT": "100s", "COTERIE_KNOB_SEED": str(knob_seed), "COTERIE_HOLD_VERSION": str(hold_version)}
        if self.is_encrypted:
            settings["COTERIE_ENCRYPTION_KEY_FILE"] = self.key_file(home, "master")
        folder = home / "demo" if (home / "demo").exists() else home
        with contextlib.ExitStack() as stack:
            for number in range(1, node_count + 1):
                node = folder / f"n{number}"
                configuration = node.with_suffix(".toml")
                configuration.write_text(REMOVED_SETTINGS.sub("", configuration.read_text()))
                log = stack.enter_context(node.with_suffix(".log").open("a"))
                command = Cluster.binary, "start", "--config", configuration, "--data-dir", node
                # Stored backup schedules write below the working directory.
                process = subprocess.Popen(command, cwd=home, env=ENVIRONMENT | settings, stdout=log, stderr=log)
                stack.enter_context(process)
                stack.callback(process.kill)
            yield


SAMPLES = {
    sample.name: sample
    for sample in (
        Sample("v1", has_sql=False),
        Sample("v9", has_users=True, old_table="customer"),
        Sample("v10", has_users=True),
        Sample("v10-additions"),
        Sample("v11", has_users=True),
        Sample("v11-additions"),
        Sample("v11-encrypted", node_count=1, is_encrypted=True),
        Sample("v11-operations", has_users=True),
        Sample("v12", has_users=True),
        Sample("v12-additions", node_count=4, has_users=True),
        Sample("v12-encrypted", node_count=1, has_users=True, is_encrypted=True),
        Sample("v12-from-v9", has_users=True, old_table="held.person"),
        Sample("v12-from-v10", old_table="held.person"),
        Sample("v12-from-v11", old_table="held.person"),
        Sample("v12-grants", node_count=1, has_users=True, old_table="sales.item"),
        Sample("v12-operations", has_users=True),
        Sample("v12-policies", node_count=1, has_users=True, has_sql=False),
    )
}

#!/usr/bin/env python3
"""The Debian package under a real systemd, in a container of systemd-nspawn.

The container has this machine's /usr with its own changes over it, its own /etc and /var, and no network but its loopback."""

import contextlib
import os
import shutil
import signal
import subprocess
import sys
import tempfile
from pathlib import Path

from demo_cluster import Running, claim, main, run, skip, wait_for
from deployment.machines import ENVIRONMENT, Machines
from deployment.package import build, handbook

FILES = {
    "etc/passwd": "root:x:0:0::/root:/bin/sh\n",
    "etc/group": "root:x:0:\n",
    "etc/machine-id": "c07e51e0" * 4 + "\n",  # without one, systemd would enable every service in /usr
    "var/lib/dpkg/status": "",
}
READ_CLOCK = """
import ctypes, errno
libc = ctypes.CDLL(None, use_errno=True)
print("read" if libc.adjtimex(ctypes.create_string_buffer(512)) >= 0 else errno.errorcode[ctypes.get_errno()])
"""


class Container(contextlib.ExitStack):
    def __enter__(self):
        super().__enter__()
        signal.signal(signal.SIGTERM, lambda *_: sys.exit(1))
        with contextlib.ExitStack() as on_failure:
            on_failure.push(self)
            self.make_root()
            self.make_cgroups()
            self.boot()
            on_failure.pop_all()
        return self

    def mount(self, kind, options, target):
        done = run("mount", "-t", kind, "-o", options, kind, target)
        claim(done.code == 0, f"{target} is mounted", done)
        self.callback(run, "umount", "-l", target)

    def make_root(self):
        home = Path(self.enter_context(tempfile.TemporaryDirectory(prefix="coterie-nspawn-")))
        self.mount("tmpfs", "size=2g", home)
        self.root = home / "root"
        for name in ("changes", "work", "root/usr", "root/etc", "root/root", "root/var/log", "root/var/tmp", "root/var/lib/dpkg"):
            (home / name).mkdir(parents=True)
        self.mount("overlay", f"lowerdir=/usr,upperdir={home}/changes,workdir={home}/work", self.root / "usr")
        for name in ("bin", "sbin", "lib", "lib64"):
            (self.root / name).symlink_to(f"usr/{name}")
        for name, text in FILES.items():
            (self.root / name).write_text(text)
        shutil.copytree("/etc/alternatives", self.root / "etc/alternatives", symlinks=True)

    def make_cgroups(self):
        """The container gets cgroups below this process's own, in the hierarchies that systemd manages."""

        def remove(top):
            for directory, _, _ in os.walk(top, topdown=False):
                os.rmdir(directory)
            return True

        self.cgroups = []
        for line in Path("/proc/self/cgroup").read_text().splitlines():
            _, controllers, path = line.split(":", 2)
            for mount in {"": ("", "unified"), "name=systemd": ("systemd",)}.get(controllers, ()):
                parent = Path("/sys/fs/cgroup", mount, path.lstrip("/"))
                if (parent / "cgroup.procs").exists():
                    self.cgroups.append(parent / self.root.parent.name)  # systemd expects the same name in each
                    self.cgroups[-1].mkdir()
                    self.callback(wait_for, "the container's cgroup is removed", lambda top=self.cgroups[-1]: remove(top))

    def boot(self):
        def join_cgroups():
            for cgroup in self.cgroups:
                (cgroup / "cgroup.procs").write_text("0")

        def first_process():
            claim(self.nspawn.poll() is None, "systemd-nspawn runs", console.output())
            children = Path(f"/proc/{self.nspawn.pid}/task/{self.nspawn.pid}/children").read_text().split()
            return next((pid for pid in children if Path(f"/proc/{pid}/comm").read_text() == "systemd\n"), None)

        out = self.enter_context(tempfile.TemporaryFile())
        # A container may not read the clock's state by default, but a machine may. It still lacks the capability to set the clock.
        self.nspawn = subprocess.Popen(
            [
                "systemd-nspawn",
                f"--directory={self.root}",
                "--machine=coterie-test",
                "--private-network",
                "--register=no",
                "--keep-unit",
                "--link-journal=no",
                "--console=read-only",
                "--system-call-filter=adjtimex clock_adjtime",
                "--boot",
                "systemd.unit=multi-user.target",
            ],
            stdin=subprocess.DEVNULL,
            stdout=out,
            stderr=out,
            env=ENVIRONMENT,
            preexec_fn=join_cgroups,
        )
        self.callback(self.shut_down)
        console = Running(self.nspawn, out)
        self.pid = wait_for("systemd starts", first_process, evidence=console.output)
        wait_for(
            "the container has booted", lambda: self.attempt("systemctl is-active multi-user.target").code == 0, evidence=console.output
        )

    def shut_down(self):
        self.nspawn.terminate()  # systemd-nspawn has systemd stop its units
        self.nspawn.wait(300)

    def attempt(self, script):
        variables = [f"{name}={value}" for name, value in ENVIRONMENT.items()]
        return run("nsenter", "--all", "--target", self.pid, "env", "-i", *variables, "sh", "-ec", script, timeout=400)

    def run(self, script):
        done = self.attempt(script)
        claim(done.code == 0, script, done, "" if done.code == 0 else self.attempt("journalctl -u coterie -n 30").out)
        return done.out.strip()

    def unit(self, *properties):
        return [self.run(f"systemctl show coterie --value -p {name}") for name in properties]

    def tell_logs(self):
        print(self.attempt("journalctl -n 60").out, file=sys.stderr)


def serves_its_data(container):
    container.run("coterie status --wait healthy --timeout 5m")
    stored = container.run(
        "redis-cli GET color; psql -h 127.0.0.1 -U postgres -Atc 'TABLE city'; curl -fsS 127.0.0.1:9000/photos/large | wc -c"
    )
    claim(stored.split() == ["blue", "Bonn", "100000"], "the node has its data", stored)


def the_unit_starts_and_is_ready(container):
    build("deb", container.root / "root")
    container.run("dpkg --force-depends --install /root/coterie_*.deb")  # dpkg has no record of the libraries in /usr
    claim(container.unit("ActiveState") == ["inactive"], "installing does not start the node")
    container.run("systemctl enable --now coterie")
    claim(container.unit("ActiveState", "SubState") == ["active", "running"], "the node has told systemd that it is ready")
    container.run(
        "redis-cli SET color blue; psql -h 127.0.0.1 -U postgres -c \"CREATE TABLE city AS SELECT 'Bonn' AS name\";"
        "coterie fs mb s3://photos; head -c 100000 /dev/urandom >/root/large; coterie fs cp /root/large s3://photos/"
    )
    serves_its_data(container)
    status = container.run(f"cat /proc/{container.unit('MainPID')[0]}/status")
    claim("CapEff:\t0000000000000000" in status and "NoNewPrivs:\t1" in status and "Uid:\t0" not in status, "it has no privileges", status)


def the_unit_may_read_the_clock(container):
    """The node's own verdict depends on whether this machine runs NTP, so a copy of the unit makes the node's system call."""

    def result(*settings):
        unit = (container.root / "lib/systemd/system/coterie.service").read_text()
        changes = [
            "[Service]",
            "Type=oneshot",
            "Restart=no",
            "ExecStart=",
            "ExecStart=/usr/bin/python3 /etc/read-clock.py",
            "StandardOutput=truncate:/run/clock",
            *settings,
        ]
        (container.root / "etc/systemd/system/read-clock.service").write_text(unit + "\n".join(changes) + "\n")
        return container.run("systemctl daemon-reload; systemctl start read-clock; cat /run/clock")

    (container.root / "etc/read-clock.py").write_text(READ_CLOCK)
    claim((found := result()) == "read", "the unit's sandbox allows adjtimex", found)
    claim((found := result("ProtectClock=yes")) == "EPERM", "the test notices a sandbox that forbids it", found)


def the_unit_restarts_and_stops(container):
    before = container.unit("MainPID")
    container.run("systemctl restart coterie")
    claim(container.unit("MainPID") != before, "there is a new process")
    serves_its_data(container)
    container.run("systemctl kill --signal=KILL coterie")
    wait_for("systemd restarts a node that crashed", lambda: container.unit("NRestarts", "ActiveState") == ["1", "active"])
    serves_its_data(container)
    container.run("systemctl stop coterie")
    claim((ended := container.unit("ActiveState", "Result", "ExecMainStatus")) == ["inactive", "success", "0"], "it stops cleanly", ended)


def a_wrong_setting_is_not_retried(container):
    config = container.root / "etc/coterie/coterie.toml"
    right = config.read_text()
    config.write_text(right + "no_such_setting = 1\n")
    claim(container.attempt("systemctl start coterie").code != 0, "the start fails")
    claim((ended := container.unit("ActiveState", "ExecMainStatus")) == ["failed", "1"], "systemd gives up", ended)
    wait_for("the journal names the setting", lambda: "no_such_setting" in container.run("journalctl -u coterie"))
    config.write_text(right)


def a_disk_for_files_is_added_as_the_manual_says(container):
    container.run(handbook("disks"))
    serves_its_data(container)
    container.run("coterie fs cp /root/large s3://photos/second")
    claim(any(container.root.glob("srv/disk1/coterie/chunks/*/*/*")), "the new object is on the new disk")


def the_node_returns_after_a_reboot(container):
    container.shut_down()
    container.boot()
    claim(container.unit("ActiveState") == ["active"], "the unit has started by itself")
    serves_its_data(container)


def removing_the_package_keeps_the_data(container):
    container.run("dpkg --purge coterie")
    claim(container.attempt("pgrep -x coterie").code == 1, "the node has stopped")
    container.run("dpkg --force-depends --install /root/coterie_*.deb; systemctl enable --now coterie")
    serves_its_data(container)


def needs_a_container():
    skip("the package under systemd, which needs root, overlay mounts and systemd-nspawn")


if Machines.can() and shutil.which("systemd-nspawn"):
    main(
        the_unit_starts_and_is_ready,
        the_unit_may_read_the_clock,
        the_unit_restarts_and_stops,
        a_wrong_setting_is_not_retried,
        a_disk_for_files_is_added_as_the_manual_says,
        the_node_returns_after_a_reboot,
        removing_the_package_keeps_the_data,
        cluster=Container(),
    )
else:
    main(needs_a_container)

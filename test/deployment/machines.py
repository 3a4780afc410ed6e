"""Computers of their own, as far as a package can tell: each has this machine's files with its own changes over them, a network
address beyond loopback, and a `systemctl` that runs coterie's unit. For root only; all of it goes with the block.

    with Machines(3) as machines:
        machines.run(1, "apt install -y ./coterie.deb")"""

import contextlib
import ctypes
import os
import shlex
import shutil
import signal
import subprocess
import sys
import tempfile
import time
from pathlib import Path

from demo_cluster import Result, Running, claim, run, wait_for

NETWORK = "10.0.0"
ENVIRONMENT = {"PATH": "/usr/local/bin:/usr/bin:/usr/sbin:/bin:/sbin", "HOME": "/root", "LC_ALL": "C", "DEBIAN_FRONTEND": "noninteractive"}

# What systemd does with a unit of Type=notify, for those words that the handbook and the package's scripts say.
SYSTEMCTL = r'''#!/usr/bin/python3
import os, pathlib, pwd, re, signal, socket, subprocess, sys, time
pid_file, words = pathlib.Path("/run/coterie.pid"), [word for word in sys.argv[1:] if not word.startswith("-")]
def pid():
    try:
        number = int(pid_file.read_text())
        state = pathlib.Path(f"/proc/{number}/stat").read_text().rsplit(")", 1)[1].split()[0]
        return None if state in "ZX" else number
    except (OSError, ValueError):
        return None
def stop():
    if pid():
        os.kill(pid(), signal.SIGTERM)
    while pid():
        time.sleep(0.02)
def start():
    if pid():
        return
    unit = pathlib.Path("/lib/systemd/system/coterie.service").read_text()
    command, user = re.search("^ExecStart=(.*)$", unit, re.M)[1].split(), pwd.getpwnam("coterie")
    told = socket.socket(socket.AF_UNIX, socket.SOCK_DGRAM)
    pathlib.Path("/run/notify").unlink(missing_ok=True)
    told.bind("/run/notify")
    os.chmod("/run/notify", 0o666)
    process = subprocess.Popen(command, stdin=subprocess.DEVNULL, stdout=subprocess.DEVNULL, stderr=open("/var/log/coterie.log", "ab"),
                               user=user.pw_uid, group=user.pw_gid, extra_groups=[], umask=0o077, start_new_session=True,
                               env={"PATH": "/usr/bin", "NOTIFY_SOCKET": "/run/notify"})
    pid_file.write_text(str(process.pid))
    told.settimeout(1)
    while process.poll() is None:
        try:
            if b"READY=1" in told.recv(4096):
                return
        except TimeoutError:
            pass
    sys.exit("coterie.service failed")
if words[0] in ("stop", "restart") or words[0] == "try-restart" and pid():
    stop()
    if words[0] != "stop":
        start()
elif words[0] in ("enable", "start"):
    start()
'''


class Machines:
    def __init__(self, count):
        self.count, self.name = count, f"coterie-{os.getpid()}"
        self.undo, self.started = contextlib.ExitStack(), []

    @staticmethod
    def can():
        """Whether this user may have networks and file systems of its own, and the kernel has what they are made of."""
        if os.geteuid() != 0 or shutil.which("ip") is None:
            return False
        with tempfile.TemporaryDirectory() as home, contextlib.ExitStack() as undo:
            if run("mount", "-t", "tmpfs", "tmpfs", home).code != 0:
                return False
            undo.callback(run, "umount", "-l", home)
            for part in ("root", "changes", "work"):
                (Path(home) / part).mkdir()
            if run("mount", "-t", "overlay", "overlay", "-o", f"lowerdir=/,upperdir={home}/changes,workdir={home}/work", f"{home}/root").code != 0:
                return False
            undo.callback(run, "umount", "-l", f"{home}/root")
        links = "ip link add br0 type bridge && ip link add port0 type veth peer name eth0 && ip netns list"
        return run("unshare", "--net", "sh", "-c", links).code == 0

    def does(self, *words):
        done = run(*words)
        claim(done.code == 0, " ".join(map(str, words)), done)

    def __enter__(self):
        signal.signal(signal.SIGTERM, lambda *_: sys.exit(1))  # what was mounted is to go with the test
        try:
            self.home = Path(self.undo.enter_context(tempfile.TemporaryDirectory(prefix="coterie-machines-")))
            self.does("mount", "-t", "tmpfs", "-o", "size=4g", "tmpfs", self.home)
            self.undo.callback(run, "umount", "-l", self.home)
            switch = self.namespace("switch")
            self.does("ip", "-n", switch, "link", "add", "br0", "type", "bridge")
            self.does("ip", "-n", switch, "link", "set", "br0", "up")
            for number in range(self.count + 1):  # 0: whoever is a client of theirs
                self.plug_in(number, switch)
            for number in range(1, self.count + 1):
                self.make(number)
        except BaseException:
            self.undo.close()
            raise
        return self

    def __exit__(self, kind, *_):
        if kind:
            for number in range(1, self.count + 1):
                log = self.root(number) / "var/log/coterie.log"
                print(f"--- {log}", log.read_text(errors="replace")[-3000:] if log.exists() else "nothing", sep="\n", flush=True)
            for program in self.started:
                print(f"--- process {program.process.pid}", program.output()[-3000:], sep="\n", flush=True)
        self.undo.close()

    def namespace(self, name):
        name = f"{self.name}-{name}"
        self.does("ip", "netns", "add", name)
        self.undo.callback(run, "ip", "netns", "del", name)
        self.does("ip", "-n", name, "link", "set", "lo", "up")
        return name

    def plug_in(self, number, switch):
        mine = self.namespace(number)
        self.does("ip", "-n", switch, "link", "add", f"port{number}", "type", "veth", "peer", "name", "eth0", "netns", mine)
        self.does("ip", "-n", switch, "link", "set", f"port{number}", "master", "br0", "up")
        self.does("ip", "-n", mine, "addr", "add", f"{NETWORK}.{number or 99}/24", "dev", "eth0")
        self.does("ip", "-n", mine, "link", "set", "eth0", "up")

    def root(self, number):
        return self.home / f"n{number}" / "root"

    def make(self, number):
        parts = {name: self.home / f"n{number}" / name for name in ("root", "changes", "work")}
        for part in parts.values():
            part.mkdir(parents=True)
        root = parts["root"]
        self.does("mount", "-t", "overlay", "overlay", "-o", f"lowerdir=/,upperdir={parts['changes']},workdir={parts['work']}", root)
        self.undo.callback(run, "umount", "-l", root)
        self.does("mount", "-t", "tmpfs", "tmpfs", root / "tmp")  # what was left in this machine's is not theirs
        self.undo.callback(run, "umount", "-l", root / "tmp")
        for name in ("dev", "proc"):
            self.does("mount", "--bind", f"/{name}", root / name)
            self.undo.callback(run, "umount", "-l", root / name)
        self.undo.callback(self.end, number)
        (root / "run/systemd/system").mkdir(parents=True, exist_ok=True)
        (root / "var/lib/man-db/auto-update").unlink(missing_ok=True)  # an index of all manual pages, each time
        systemctl = root / "usr/bin/systemctl"
        systemctl.unlink(missing_ok=True)
        systemctl.write_text(SYSTEMCTL)
        systemctl.chmod(0o755)

    def end(self, number):
        with contextlib.suppress(OSError, ValueError):
            pid = int((self.root(number) / "run/coterie.pid").read_text())
            os.kill(pid, signal.SIGKILL)
            while Path(f"/proc/{pid}").exists() and "Z" not in Path(f"/proc/{pid}/stat").read_text():
                time.sleep(0.02)

    def install(self, number, binary):
        """Puts the program on that machine's PATH, without a package."""
        target = self.root(number) / "usr/local/bin/coterie"
        target.touch()
        self.does("mount", "--bind", "-o", "ro", binary, target)
        self.undo.callback(run, "umount", "-l", target)

    def shell(self, number, script, user="0:0"):
        return ["ip", "netns", "exec", f"{self.name}-{number}", "chroot", f"--userspec={user}", self.root(number),
                "/bin/bash", "-ec", script]

    def attempt(self, number, script, timeout=300):
        """What a shell on that machine does, in /root, with `script`."""
        return Result(subprocess.run(self.shell(number, f"cd /root\n{script}"), stdin=subprocess.DEVNULL, capture_output=True,
                                     text=True, timeout=timeout, env=ENVIRONMENT))

    def run(self, number, script, timeout=300):
        """The output of `attempt`, which must succeed."""
        done = self.attempt(number, script, timeout)
        claim(done.code == 0, f"n{number}: {script}", done)
        return done.out

    def succeeds(self, number, script, *expected):
        """Repeats `script` until it succeeds and prints all that is expected."""
        def printed():
            done = self.attempt(number, script)
            return done.code == 0 and all(text in done.out for text in expected)
        wait_for(f"n{number}: {script} prints {expected}", printed, evidence=lambda: self.attempt(number, script))

    def start(self, number, words, environment=None, user="0:0"):
        """A program in the background, until the block ends. It runs in /root if its user is root."""
        log = self.undo.enter_context(tempfile.TemporaryFile())
        script = f"[ $UID != 0 ] || cd /root; exec {shlex.join(words)}"
        process = subprocess.Popen(self.shell(number, script, user), stdin=subprocess.DEVNULL, stdout=log, stderr=log,
                                   env={**ENVIRONMENT, **(environment or {})})
        self.undo.callback(process.wait)
        self.undo.callback(process.kill)
        self.started.append(Running(process, log))
        return self.started[-1]

    def client(self, *words, environment=None):
        """What a program does on a machine beside them."""
        return run("ip", "netns", "exec", f"{self.name}-0", *words, environment=environment)

    def become_client(self):
        """Moves the calling thread to the network of that machine until the block ends. Its new threads and processes follow."""
        def enter(namespace):
            claim(ctypes.CDLL(None).setns(namespace.fileno(), 0) == 0, f"the test enters the network {namespace.name}")
        self.undo.callback(enter, self.undo.enter_context(open("/proc/thread-self/ns/net")))
        enter(self.undo.enter_context(open(f"/run/netns/{self.name}-0")))

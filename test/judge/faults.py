"""What the judge does to a cluster: one trouble at a time, each undone after a while, drawn from a seed."""

import contextlib
import os
import signal
import struct
import subprocess
import threading
import time
from concurrent.futures import ThreadPoolExecutor
from pathlib import Path

import damage
from demo_cluster import wait_for

KINDS = ("kill", "kill all", "pause", "partition", "cut", "delay", "clock", "full", "damage", "nothing", "jump", "shards")
ISOLATION_SECONDS = 35  # of the fault `isolate`, which only long runs have: longer than a Consul session and its lock-delay
BORDERS = ("\x01t", "\x01u")  # in SQL's keyspace, before all rows
REFUSALS = ("COT-2004", "COT-2005", "COT-2001")  # what a node with damaged files ends with
START_SECONDS = 90
COPIES = 3  # of everything in `cart`
SETTLING_SECONDS = 10  # from the command to start a node until it serves its own replicas, at most


class Clocks:
    """The nodes' real-time clocks, set apart by a preloaded library; None where there is no C compiler."""

    def __init__(self, folder):
        self.folder = Path(folder)
        self.folder.mkdir()
        source, self.library = Path(__file__).with_name("clock_shim.c"), self.folder / "clock_shim.so"
        compiler = next((c for c in ("clang-22", "cc", "gcc") if subprocess.run(
            ["which", c], capture_output=True).returncode == 0), None)
        built = compiler and subprocess.run([compiler, "-O1", "-shared", "-fPIC", "-o", self.library, source],
                                            capture_output=True, text=True)
        self.works = bool(built) and built.returncode == 0

    def environment(self):
        return {"JUDGE_CLOCKS": str(self.folder), "LD_PRELOAD": str(self.library)} if self.works else {}

    def set(self, pid, seconds):
        path = self.folder / str(pid)
        if path.exists():
            with open(path, "r+b") as file:
                file.write(struct.pack("<q", int(seconds * 1e9)))


class Faults(threading.Thread):
    """Draws troubles until `stop`; then heals everything. What was done is in `done`: [(time, text)]."""

    def __init__(self, demo, random, clocks, disks=(), kinds=KINDS):
        super().__init__(daemon=True)
        self.demo, self.random, self.clocks, self.disks = demo, random, clocks, disks or ()
        self.kinds = [kind for kind in kinds if (kind not in ("clock", "jump") or clocks.works) and (kind != "full" or self.disks)]
        self.stopping, self.done, self.broken = threading.Event(), [], None
        self.harmed = []  # [(node, when it ended)]: what it alone had may be gone
        self.restarted = []  # [(node, when)]: until it knows what it holds, it passes commands on
        self.sql_keyspaces = ["postgres"]

    def run(self):
        try:
            self.stopping.wait(self.random.uniform(0.5, 1.5))
            while not self.stopping.is_set():
                self.one(self.random.choice(self.kinds))
                self.stopping.wait(self.random.uniform(0.3, 2))
        except Exception as error:  # a fault that cannot be undone is the run's end, not a thread's
            self.broken = error

    def stop(self):
        self.stopping.set()
        self.join()
        try:
            self.heal()
        finally:
            if self.broken:
                raise self.broken

    def say(self, text):
        self.done.append((time.monotonic(), text))

    def passes_on(self, name, at):
        """Whether another node may have the copy of what this one acknowledged then: it has none of every shard, or not yet."""
        return len(self.names()) > COPIES or any(
            restarted == name and when < at < when + SETTLING_SECONDS for restarted, when in self.restarted)

    def fault(self, *words):
        if words[0] == "restart":
            self.restarted += [(name, time.monotonic()) for name in words[1].split(",")]
        done = self.demo.coterie("fault", *words)
        if done.code != 0 and words[0] not in ("heal", "partition", "cut", "delay"):
            raise RuntimeError(f"fault {' '.join(words)}: {done}")

    def names(self):
        return sorted(node["name"] for node in self.demo.coterie_state()["nodes"])

    def last(self, shortest=0.3, longest=4):
        self.stopping.wait(self.random.uniform(shortest, longest))

    def one(self, kind):
        names = self.names()
        victim = self.random.choice([name for name in names if name in self.disks] or names if kind == "full" else names)
        other = self.random.choice([name for name in names if name != victim])
        self.say(f"{kind} {victim}")
        if kind in ("kill", "power cut"):
            self.fault(kind.replace(" ", "-"), victim)
            self.last(0, 3)
            self.fault("restart", victim)
        elif kind == "kill all":
            for name in names:
                self.fault("kill", name)
            self.last(0, 0.5)
            threads = [threading.Thread(target=self.fault, args=("restart", name)) for name in names]
            for thread in threads:
                thread.start()
            for thread in threads:
                thread.join()
        elif kind == "power cut all":
            self.fault("power-cut")
            self.last(0, 0.5)
            self.fault("restart", ",".join(names))
        elif kind == "pause":
            self.fault("pause", victim)
            self.last()
            self.fault("resume", victim)
        elif kind == "partition":
            self.fault("partition", victim)
            self.last()
            self.fault("heal")
        elif kind == "isolate":
            self.fault("partition", victim)
            time.sleep(ISOLATION_SECONDS)
            self.fault("heal")
        elif kind in ("cut", "delay"):
            self.fault(kind, victim, other, *(["80ms"] if kind == "delay" else []))
            self.last()
            self.fault("heal")
        elif kind in ("clock", "jump"):
            pid = next(node["pid"] for node in self.demo.coterie_state()["nodes"] if node["name"] == victim)
            self.clocks.set(pid, self.random.choice((-30, -3, -0.4, 0.4, 3, 30) if kind == "clock" else (-3600, 3600, 86400)))
            self.last()
            self.clocks.set(pid, 0)
        elif kind == "shards":
            self.change_shards()
        elif kind == "full":
            self.fill(victim)
        elif kind == "damage":
            self.damage(victim, [name for name in names if name != victim])
        self.say(f"{kind} {victim} is over")

    def change_shards(self):
        """SQL's rows move to a new shard, perhaps to another leader, and back. A step may be refused while a leader is missing."""
        border = self.random.choice(BORDERS)
        for step, *key in (("split", border), ("scatter",), ("merge", border)):
            with ThreadPoolExecutor() as pool:
                changes = [pool.submit(self.demo.coterie, "shard", step, keyspace, *key) for keyspace in self.sql_keyspaces]
            codes = [change.result().code for change in changes]
            self.say(f"shard {step}: exit codes {codes}")
            self.last(0.1, 0.6)

    def log_of(self, name):
        return (self.demo.directory / f"{name}.log").read_text(errors="replace")

    def restart(self, name):
        """Whether it serves; not: it refused to start, with a code of REFUSALS."""
        before = len(self.log_of(name))
        self.demo.coterie("fault", "restart", name)
        wait_for(f"{name} answers or ends", lambda: self.demo.process_gone(name) or self.demo.ready(name),
                 seconds=START_SECONDS, evidence=lambda: self.log_of(name)[before:][-2000:])
        if not self.demo.process_gone(name):
            return True
        said = self.log_of(name)[before:]
        if not any(code in said for code in REFUSALS):
            raise RuntimeError(f"{name} ended for another reason than what was done to it: {said[-2000:]}")
        return False

    def fill(self, name):
        """A disk without a free byte. The node may end for it, saying so, and must then start when there is space."""
        if name not in self.disks:
            return
        before, filler = len(self.log_of(name)), self.disks[name] / "filler"
        with contextlib.suppress(OSError), open(filler, "wb", buffering=0) as file:
            while not self.stopping.is_set():
                file.write(bytes(1 << 20))
        self.last()
        filler.unlink()
        if self.demo.process_gone(name):
            said = self.log_of(name)[before:]
            if "COT-2002" not in said:
                raise RuntimeError(f"{name} ended with a full disk, and not for it: {said[-2000:]}")
            self.say(f"{name} had ended with COT-2002")
            wait_for(f"{name} starts once there is space", lambda: self.restart(name), seconds=START_SECONDS)

    def damage(self, victim, others):
        """Once a round: until the others have caught it up, a second one would be more than is survived."""
        if self.harmed:
            return
        late, absent = self.random.sample(others, 2)
        worst = self.random.random() < 0.7
        if worst:  # what is acknowledged now is on two disks: one will forget, and the other will not be asked
            self.fault("partition", late)
            self.last(0.2, 1)
        pid = next(node["pid"] for node in self.demo.coterie_state()["nodes"] if node["name"] == victim)
        os.kill(pid, self.random.choice((signal.SIGKILL, signal.SIGTERM)))
        wait_for(f"{victim} ends", lambda: self.demo.process_gone(victim))
        self.harmed.append((victim, time.monotonic()))
        if worst:
            self.fault("kill", absent)
        self.fault("heal")
        harm = None
        while harm is None:
            harm = damage.harm(self.demo.directory / victim, self.random)
        self.say(f"{victim}: {harm}" + (f"; {late} was cut off before, {absent} is down" if worst else ""))
        serves = self.restart(victim)
        if worst:
            self.last(0.3, 2)
            self.fault("restart", absent)
        if serves and "engine" in harm:  # its errors come when the block is read: a disk that is known to rot is replaced
            self.last()
            self.fault("kill", victim)
            serves = False
        if serves:
            wait_for(f"{victim} is caught up", lambda: "catching_up" not in self.demo.conditions(victim),
                     seconds=START_SECONDS, evidence=lambda: self.demo.coterie("status"))
            self.say(f"{victim} goes on, conditions {sorted(self.demo.conditions(victim))}")
        else:
            self.replace(victim)

    def replace(self, victim):
        """As docs/operate/add-replace-remove-nodes.md says: first another joins, then this one is given up."""
        for words in (("node", "add"), ("node", "remove", victim)):
            done = self.demo.coterie(*words, timeout=200)
            if done.code != 0:
                raise RuntimeError(f"{' '.join(words)}: {done}")
        wait_for("its replicas are made anew", lambda: self.demo.settled(without=victim), seconds=600,
                 evidence=lambda: self.demo.coterie("keyspace", "list"))
        self.say(f"{victim} was replaced")

    def heal(self):
        for node in self.demo.coterie_state()["nodes"]:
            self.clocks.set(node["pid"], 0)
            if self.demo.process_gone(node["name"]):
                self.fault("restart", node["name"])
        self.fault("heal")

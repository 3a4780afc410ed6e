"""A demo cluster for end-to-end tests: started by `coterie demo --detach` in a directory of its own, and
always stopped. Nodes listen with each protocol's own port on loopback addresses that no other test of this
folder has, nor most likely another build, so that several can run at once."""

import base64
import contextlib
import http.client
import json
import os
import signal
import ssl
import subprocess
import sys
import tempfile
import urllib.request
import zlib
from pathlib import Path

from claims import AT_END, Failure, claim, end_after, main, skip, wait_for  # noqa: F401 (tests have them from here)

HERE = Path(__file__).resolve().parent
BINARY = Path(sys.argv[1]).resolve() if len(sys.argv) > 1 else None
TESTS, TEST = sorted(HERE.rglob("*.py")), Path(sys.argv[0]).resolve()
BUILD = zlib.crc32(str(BINARY).encode())
NUMBER = TESTS.index(TEST) if TEST in TESTS else len(TESTS)
NETWORK = f"127.{20 + BUILD % 58 * 4 + NUMBER // 250}.{1 + NUMBER % 250}"
# In the SQL tests and the applications, this many tables and indexes of a database get a shard each, as they would in a large one.
IS_SQL_TEST = TEST.parent in (HERE / "protocols/postgres", HERE / "applications") or TEST.stem == "e2e_views"
TABLE_SHARDS = int(os.environ.get("TABLE_SHARDS", 2000 if IS_SQL_TEST else 0))


# etcdctl would give up after 5 s, and after 2 s to log in: no claim is about speed. It refuses a flag for what stands here.
os.environ.update(ETCDCTL_COMMAND_TIMEOUT="60s", ETCDCTL_DIAL_TIMEOUT="60s", ETCDCTL_KEEPALIVE_TIMEOUT="60s")
os.environ.setdefault("SQL_VERIFY_PLANS", "1")


def etcdctl_within(timeout):
    """The first words of a command of etcdctl. Its put, get and others set their deadline before they read the environment."""
    return "env", "-u", "ETCDCTL_COMMAND_TIMEOUT", "etcdctl", f"--command-timeout={timeout}"


class Result:
    """What a command did: exit code, stdout, stderr."""

    def __init__(self, done):
        self.code, self.out, self.err = done.returncode, done.stdout, done.stderr

    def json(self):
        try:
            return json.loads(self.out)
        except ValueError:
            raise ValueError(f"no JSON: {self}") from None

    def __str__(self):
        return f"exit code {self.code}\nstdout: {self.out}\nstderr: {self.err}"


def run(*words, environment=None, timeout=120, stdin=""):
    done = subprocess.run([str(word) for word in words], input=stdin, capture_output=True, text=True,
                          timeout=timeout, env={**os.environ, **(environment or {})})
    return Result(done)


def does(demo, *words, **more):
    done = demo.coterie(*words, **more)
    claim(done.code == 0, f"coterie {' '.join(map(str, words))} succeeds", done)
    return done.out


class Running:
    """A command that runs in the background."""

    def __init__(self, process, out):
        self.process, self.out = process, out

    def output(self):
        # A reader's own offset must not move the writer's: both share it.
        return os.pread(self.out.fileno(), 1 << 20, 0).decode()

    def waits_for(self, text, why):
        wait_for(why, lambda: text in self.output(), evidence=self.output)


class DemoCluster:
    """with DemoCluster(nodes=3) as demo: ...

    With `stable_leaders`, a node that stalls on a busy machine causes no election. Use it unless the test injects faults.
    A SQL test that counts requests or shards passes `table_shards=0`, and says why."""

    def __init__(self, nodes=3, directory=None, environment=None, launch=(), options=(), first_address=None, stable_leaders=False,
                 table_shards=TABLE_SHARDS):
        self.count, self.directory, self.more_environment = nodes, directory, environment or {}
        self.launch = launch  # a command that starts it: prlimit, say
        self.options = options
        self.first_address = first_address
        self.stable_leaders = stable_leaders
        self.table_shards = table_shards

    def __enter__(self):
        stop_shared_cluster()  # it has the same addresses
        # A failing claim inside __enter__ must not leave nodes behind either.
        signal.signal(signal.SIGTERM, lambda *_: sys.exit(1))
        self.home = tempfile.TemporaryDirectory(prefix="coterie-e2e-")
        self.path = Path(self.home.name)
        self.directory = self.directory or self.path / "demo"
        self.environment = {"XDG_RUNTIME_DIR": self.home.name, "XDG_CONFIG_HOME": self.home.name,
                             "ETCDCTL_API": "3", "COTERIE_REACTORS": os.environ.get("COTERIE_REACTORS", "2"), **self.more_environment}
        if self.stable_leaders:
            self.environment["COTERIE_LEADER_GRACE"] = "10s"
        if self.table_shards:
            self.environment["COTERIE_SQL_TABLE_SHARDS"] = str(self.table_shards)
        try:
            started = run(*self.launch, BINARY, "demo", "--detach", "--nodes", self.count, "--dir", self.directory,
                          "--first-address", self.first_address or f"{NETWORK}.1", "--output", "json", *self.options,
                          environment=self.environment)
            claim(started.code == 0, "the demo starts", started)
            self.nodes = {node["name"]: node for node in started.json()["nodes"]}
        except BaseException:
            self.__exit__(None, None, None)
            raise
        return self

    def __exit__(self, kind, error, trace):
        try:
            if error is not None and kind is not SystemExit:
                self.tell_logs()
            self.coterie("demo", "--stop", "--dir", self.directory)
        finally:
            self.home.cleanup()

    def tell_logs(self):
        for log in sorted(self.directory.glob("n*.log")):
            tail = log.read_text(errors="replace").splitlines()[-60:]
            print(f"--- {log.name}", *tail, sep="\n", file=sys.stderr, flush=True)

    def coterie(self, *words, **more):
        return run(BINARY, *words, environment=self.environment, **more)

    def coterie_state(self):
        """What the demo wrote down of itself: process numbers change with restarts."""
        return json.loads((self.directory / "demo.json").read_text())

    def process_gone(self, name):
        pid = next(node["pid"] for node in self.coterie_state()["nodes"] if node["name"] == name)
        try:
            return Path(f"/proc/{pid}/stat").read_text().rsplit(")", 1)[1].split()[0] in "ZX"
        except FileNotFoundError:
            return True

    def admin_request(self, name, path, method="GET", timeout=60):
        """The body of a response of a node's admin API. Polls use this, because each `coterie` process costs 60 ms of CPU time."""
        node = self.nodes.get(name) or {one["name"]: one for one in self.coterie_state()["nodes"]}[name]
        scheme, context, headers = "http", None, {}
        if "--tls" in self.options:
            certs = self.directory / "certs" / "client"
            scheme, context = "https", ssl.create_default_context(cafile=certs / "ca.crt")
            context.load_cert_chain(certs / "tls.crt", certs / "tls.key")
        if "COTERIE_PASSWORD" in self.environment:
            login = "{COTERIE_USER}:{COTERIE_PASSWORD}".format_map(self.environment)
            headers["Authorization"] = f"Basic {base64.b64encode(login.encode()).decode()}"
        request = urllib.request.Request(f"{scheme}://{node['address']}:7070{path}", headers=headers, method=method)
        with urllib.request.urlopen(request, timeout=timeout, context=context) as response:
            return response.read()

    def _get_from_all(self, path):
        """The JSON responses of the nodes that are neither down nor paused."""
        responses = []
        for node in self.coterie_state()["nodes"]:
            with contextlib.suppress(OSError, http.client.HTTPException):
                responses.append(json.loads(self.admin_request(node["name"], path, timeout=5)))
        return responses

    def conditions(self, name):
        """What lasts at a node and somebody should know of, by name; it must answer."""
        status = json.loads(self.admin_request(name, "/status", timeout=10))
        return {condition["name"] for condition in status.get("conditions", [])}

    def ready(self, name):
        """Whether it answers at its admin port."""
        try:
            self.conditions(name)
            return True
        except OSError:
            return False

    def settled(self, without=None):
        """Whether every shard has all its replicas, all of them are active, and none is on that node."""
        newest = max(self._get_from_all("/keyspaces"), key=lambda listed: listed["version"], default=None)
        return newest is not None and all(
            len(shard["replicas"]) >= keyspace["promise"].get("replicas", 0) and
            all(replica["phase"] == "active" and f"n{replica['node']}" != without for replica in shard["replicas"])
            for keyspace in newest["keyspaces"] for shard in keyspace["shards"])

    @contextlib.contextmanager
    def jobs_paused(self, keyspace):
        """Pauses the keyspace's background work, as a restore does, so that a test can count rows or files."""
        def mark(step):
            for name in self.nodes:  # Each node knows of the mark when it responds.
                self.admin_request(name, f"/keyspaces/{keyspace}/restore?step={step}", "POST")

        def running_jobs():
            jobs = [job for name in self.nodes for job in json.loads(self.admin_request(name, "/jobs"))["jobs"]]
            return [job for job in jobs if job["state"] == "running"]

        wait_for("the format version has the mark of a restore", lambda: all(
            json.loads(self.admin_request(name, "/status"))["active_version"] >= 11 for name in self.nodes))
        mark("begin")
        try:
            wait_for("the steps that had begun have ended", lambda: not running_jobs(), evidence=running_jobs)
            yield
        finally:
            mark("end")

    def endpoint(self, *names):
        return ",".join(f"{self.nodes[name]['address']}:2379" for name in names or self.nodes)

    def etcdctl(self, *words, at=(), timeout="60s", stdin=""):
        return run(*etcdctl_within(timeout), f"--endpoints={self.endpoint(*at)}", *words, stdin=stdin, environment=self.environment)

    def done(self, *words, **more):
        """What etcdctl printed; a claim that it succeeded."""
        result = self.etcdctl(*words, **more)
        claim(result.code == 0, f"etcdctl {' '.join(map(str, words))} succeeds", result)
        return result.out

    @contextlib.contextmanager
    def etcdctl_running(self, *words, at=()):
        """An etcdctl that runs until the block ends; its output so far is in the file that is given."""
        with tempfile.TemporaryFile("w+") as out:
            process = subprocess.Popen(
                ["etcdctl", f"--endpoints={self.endpoint(*at)}", *map(str, words)], stdin=subprocess.DEVNULL,
                stdout=out, stderr=subprocess.STDOUT, env={**os.environ, **self.environment})
            try:
                yield Running(process, out)
            finally:
                process.send_signal(signal.SIGINT)  # so that locks and elections are given back
                try:
                    process.wait(20)
                except subprocess.TimeoutExpired:
                    process.kill()
                    process.wait()

    def get(self, *words, at=(), **more):
        """The key-value pairs of a get, as text, in the order of the answer."""
        answer = json.loads(self.done("get", "-w", "json", *words, at=at, **more))
        decode = lambda text: base64.b64decode(text or "").decode()
        return {decode(kv["key"]): decode(kv.get("value")) for kv in answer.get("kvs", [])}

    def revision(self):
        return json.loads(self.done("get", "-w", "json", "any"))["header"]["revision"]

    def leader(self):
        """The name of the node that leads, once one does."""
        return wait_for("a leader is elected", self._leader)

    def _leader(self):
        leaders = [status for status in self._get_from_all("/status") if status["role"] == "leader"]
        if not leaders:
            return None
        name = max(leaders, key=lambda status: status["term"])["node"]
        self.admin_request(name, "/healthz")  # It fails if the node is cut off, or a keyspace cannot serve.
        return name


_idle = []  # the shared cluster, between two tests that use it


@contextlib.contextmanager
def shared_cluster(nodes=3):
    """A cluster for tests that inject no fault and use names of their own. It keeps running for the next such test of the file, unless
    this one fails or another cluster starts in between. List these tests next to each other in `main`."""
    demo = _idle.pop() if _idle and _idle[0].count == nodes else DemoCluster(nodes, stable_leaders=True).__enter__()
    with contextlib.ExitStack() as on_failure:
        on_failure.push(demo)
        yield demo
        on_failure.pop_all()
    _idle.append(demo)


@AT_END.callback
def stop_shared_cluster():
    if _idle:
        _idle.pop().__exit__(None, None, None)


@contextlib.contextmanager
def small_disks(demo_dir, nodes, mebibytes):
    """Every node's data directory on a disk of its own: {name: directory}; None where mounting is not allowed."""
    mounted = {}
    try:
        for node in nodes:
            path = demo_dir / node
            path.mkdir(parents=True)
            done = run("mount", "-t", "tmpfs", "-o", f"size={mebibytes}m", "tmpfs", path)
            if done.code != 0:
                yield None
                return
            mounted[node] = path
        yield mounted
    finally:
        for path in mounted.values():
            run("umount", "-l", path)


def fill_disks(demo, disks, left_mebibytes):
    """Fills each of those directories' disks with the file `filler`, until every node says that its disk is full."""
    def full():
        for disk in disks:
            space = os.statvfs(disk)
            with (disk / "filler").open("ab") as filler:
                filler.write(bytes(max(0, space.f_bavail * space.f_frsize - (left_mebibytes << 20))))
        return all("disk_full" in demo.conditions(name) for name in demo.nodes)

    wait_for("every node says that its disk is full", full)

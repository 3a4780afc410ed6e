#!/usr/bin/env python3
"""The files of `make release`, built from this binary. The Debian package is installed into a directory that stands for a machine,
started as systemd would, upgraded with a changed configuration, removed and purged. The machine itself is left alone."""

import contextlib
import functools
import itertools
import json
import os
import re
import shutil
import signal
import socket
import subprocess
import tarfile
import tempfile
import threading
from concurrent.futures import ThreadPoolExecutor
from pathlib import Path
from urllib.parse import unquote, urlsplit

from demo_cluster import AT_END, BINARY, NETWORK, claim, main, run, skip, wait_for
from deployment.machines import Machines
from deployment.oci_image import UnpackedImage

SOURCE = Path(__file__).parents[2]
BUILD = SOURCE / "tools" / "package" / "build.sh"
HOST = f"{NETWORK}.51"


def build(kind, out):
    """The last file that it writes."""
    done = run(BUILD, kind, BINARY, out, timeout=900, environment={"GZIP_LEVEL": "1"})
    claim(done.code == 0, f"a {kind} is built", done)
    return Path(done.out.splitlines()[-1])


@functools.cache
def release():
    return build("release", AT_END.enter_context(tempfile.TemporaryDirectory(prefix="coterie-release-"))).parent


def released(pattern):
    [path] = release().glob(pattern)
    return path


class Machine:
    """A directory with the files that dpkg and the package's scripts need."""

    def __init__(self, root):
        self.root = root
        for name in ("etc", "var/lib/dpkg/info", "var/lib/dpkg/updates", "var/lib/dpkg/triggers", "var/log"):
            (root / name).mkdir(parents=True)
        (root / "var/lib/dpkg/status").touch()
        for name in ("passwd", "group", "shadow", "gshadow"):
            (root / "etc" / name).touch()

    def dpkg(self, *words):
        # Its libraries are this machine's, which dpkg is not told of.
        return run("dpkg", f"--root={self.root}", "--force-depends", "--force-script-chrootless", "--force-confold",
                   *words, timeout=300)

    def user(self):
        """Who the service is, if this test may be that."""
        known = [line.split(":") for line in (self.root / "etc/passwd").read_text().splitlines()]
        return next(({"user": int(each[2]), "group": int(each[3]), "extra_groups": []}
                     for each in known if each[0] == "coterie"), {})

    @contextlib.contextmanager
    def started(self):
        """The node as the unit starts it, by its user, once it has said that it is ready."""
        with socket.socket(socket.AF_UNIX, socket.SOCK_DGRAM) as told:
            path = self.root / "notify"
            path.unlink(missing_ok=True)
            told.bind(str(path))
            path.chmod(0o777)
            told.settimeout(300)
            node = subprocess.Popen(
                [self.root / "usr/bin/coterie", "start", "--config", self.root / "etc/coterie/coterie.toml",
                 "--data-dir", self.root / "var/lib/coterie", f"--listen-host={HOST}"],
                env={**os.environ, "NOTIFY_SOCKET": str(path)}, stderr=subprocess.DEVNULL, **self.user())
            try:
                claim(b"READY=1" in told.recv(4096), "the node tells systemd that it is ready")
                yield
                node.send_signal(signal.SIGTERM)
                claim(b"STOPPING=1" in told.recv(4096), "and that it stops")
                claim(node.wait(120) == 0, "which is no failure")
            finally:
                node.kill()
                node.wait()


def etcdctl(*words):
    done = run("etcdctl", f"--endpoints={HOST}:2379", *words, environment={"ETCDCTL_API": "3"})
    claim(done.code == 0, f"etcdctl {' '.join(words)} succeeds", done)
    return done.out.strip()


def prose(page):
    return re.sub(r"^ *```.*?^ *```", "", page.read_text(), flags=re.M | re.S)


def anchors(page):
    """The fragments that lead to a page's headings, as GitHub derives them, and its explicit anchors."""
    found = set(re.findall(r'<a (?:id|name)="([^"]+)"', prose(page)))
    for heading in re.findall(r"^#+ (.*)$", prose(page), re.M):
        slug = re.sub(r"[^\w\- ]", "", re.sub(r"\]\([^)]*\)", "", heading).strip().lower()).replace(" ", "-")
        found.add(next(name for i in itertools.count() if (name := f"{slug}-{i}" if i else slug) not in found))
    return found


def check_manual(top):
    """All pages are installed, and every relative link leads to an installed file and to a heading in it."""
    top = top.resolve()
    wanted = [path.relative_to(SOURCE) for pattern in ("README.md", "CHANGELOG.md", "docs/**/*", "deploy/**/*")
              for path in SOURCE.glob(pattern)]
    claim(not (missing := [name for name in wanted if not (top / name).exists()]), "the whole manual is installed", missing)
    dead, known = [], functools.cache(anchors)
    for page in sorted(top.rglob("*.md")):
        for link in re.findall(r"\]\(([^)\s]+)[^)]*\)", re.sub(r"`[^`\n]*`", "", prose(page))):
            url = urlsplit(link)
            target = (page.parent / unquote(url.path)).resolve() if url.path else page
            there = target.is_relative_to(top) and target.exists()
            if not url.scheme and (not there or url.fragment and target.suffix == ".md" and url.fragment not in known(target)):
                dead.append(f"{page.relative_to(top)}: {link}")
    claim(not dead, "no link in the manual is dead", *dead)


def manual_links():
    """The same check without a package, for a quick run: package.py BINARY manual."""
    with tempfile.TemporaryDirectory(prefix="coterie-manual-") as home:
        done = run(BUILD.parent / "manual.py", home)
        claim(done.code == 0, "the manual is copied", done)
        check_manual(Path(home))


def debian_package():
    with tempfile.TemporaryDirectory(prefix="coterie-deb-") as home:
        Path(home).chmod(0o755)
        root = Path(home) / "root"
        machine = Machine(root)
        package = released("*.deb")
        about = run("dpkg-deb", "--info", package)
        claim("libprotobuf" in about.out and "libc6" in about.out and "Built-Using: rocksdb (= " in about.out,
              "it names what it needs, and what is in it", about)
        if os.geteuid() != 0:  # dpkg installs for root only: what is in it starts all the same
            claim(run("dpkg-deb", "--extract", package, root).code == 0, "it is unpacked")
            with machine.started():
                etcdctl("put", "greeting", "hello")
            skip("installing, upgrading and removing the Debian package, which need root")
            return
        installed = machine.dpkg("--install", package)
        claim(installed.code == 0 and "systemctl enable --now" in installed.out, "it is installed, and says what is next",
              installed)
        claim((root / "var/lib/coterie").stat().st_mode & 0o777 == 0o700, "data are for the service's user alone")
        claim("coterie:" in (root / "etc/passwd").read_text(), "who is there")
        for name in ("share/man/man1/coterie.1.gz", "share/man/man1/coterie-backup.1.gz",
                     "share/bash-completion/completions/coterie", "share/doc/coterie/copyright", "share/doc/coterie/NOTICE",
                     "share/doc/coterie/licenses/preact", "share/doc/coterie/licenses/uplot",
                     "share/doc/coterie/licenses/librocksdb-dev", "share/doc/coterie/licenses/common/Apache-2.0"):
            claim((root / "usr" / name).exists(), f"{name} is there")
        loaded = run("ldd", root / "usr/bin/coterie")
        claim(f"libstdc++.so.6 => {root}/" in loaded.out, "it loads its own libstdc++, since Debian's is too old", loaded)
        check_manual(root / "usr/share/doc/coterie")
        with machine.started():
            etcdctl("put", "greeting", "hello")
            for port in (6379, 5432, 9092, 7072, 2113):
                socket.create_connection((HOST, port)).close()
        unit(root)

        config = root / "etc/coterie/coterie.toml"
        config.write_text(config.read_text() + "slow_operation = \"2s\"\n")
        upgraded = machine.dpkg("--install", newer(package, "9.9.9", home))
        claim(upgraded.code == 0, "a newer one takes its place", upgraded)
        claim("slow_operation" in config.read_text(), "the configuration stays as it was edited")
        with machine.started():
            claim("hello" in etcdctl("get", "greeting"), "and so do data")

        removed = machine.dpkg("--remove", "coterie")
        claim(removed.code == 0 and not (root / "usr/bin/coterie").exists() and config.exists(),
              "removed, it leaves its configuration", removed)
        purged = machine.dpkg("--purge", "coterie")
        claim(purged.code == 0 and not config.exists() and (root / "var/lib/coterie/identity").exists(),
              "purged, it leaves what the cluster acknowledged", purged)


def unit(root):
    """What systemd says of the unit, where there is one to ask."""
    if shutil.which("systemd-analyze") is None:
        skip("the check of the systemd unit, since systemd-analyze is not installed")
        return
    path = root / "lib/systemd/system/coterie.service"
    text = path.read_text().replace("/usr/bin/coterie", f"{root}/usr/bin/coterie")
    checked = root / "coterie.service"
    checked.write_text(text)
    done = run("systemd-analyze", "verify", "--man=no", checked)
    claim(done.code == 0 and "coterie.service" not in done.err, "systemd takes the unit", done)


def unit_reads_the_clock():
    """Without clock_adjtime every clock counts as unsynchronized. Setting the clock with it takes CAP_SYS_TIME."""
    lines = (BUILD.parent / "coterie.service").read_text().splitlines()
    values = lambda name: [line.partition("=")[2] for line in lines if line.startswith(name + "=")]
    calls = " ".join(values("SystemCallFilter")).split()
    claim({"adjtimex", "clock_adjtime"} <= set(calls) and not values("ProtectClock"), "the node may read the clock's state", calls)
    claim(not any(call.startswith("~") for call in calls), "no later filter takes that back", calls)
    claim(values("CapabilityBoundingSet") == [""] and not values("AmbientCapabilities"), "it has no capability to set the clock")
    claim(not {"@clock", "clock_settime", "settimeofday"} & set(calls), "nor the calls that only set it", calls)


def tarball():
    with tempfile.TemporaryDirectory(prefix="coterie-tar-") as home:
        package = released("*.tar.gz")
        claim(run("tar", "-C", home, "-xf", package).code == 0, "it is unpacked")
        program = next(Path(home).glob("coterie-*/bin/coterie"))
        done = subprocess.run([program, "version"], env={"PATH": os.environ["PATH"]}, capture_output=True, text=True)
        claim(done.returncode == 0 and done.stdout.startswith("coterie "), "and runs", done)
        with (program.parent.parent / "lib/coterie").open("rb") as binary:
            claim(binary.read(4) == b"\x7fELF", "the program is there")
        for library in ("libprotobuf", "libcrypto", "libstdc++"):
            claim(list(program.parent.parent.glob(f"lib/{library}*")), f"{library} goes with it")
        openssl = "libssl3t64" if Path("/usr/share/doc/libssl3t64").exists() else "libssl3"  # its names in Debian 13 and 12
        for name in ("NOTICE", f"share/doc/coterie/licenses/{openssl}", "share/doc/coterie/licenses/common/LGPL-3"):
            claim((program.parent.parent / name).exists(), f"{name} is there")
        check_manual(program.parent.parent / "share/doc/coterie")


def one_version_and_checksums():
    reported = run(BINARY, "version", "--output", "json").json()
    version, commit, format_version = (str(reported[name]) for name in ("version", "commit", "format_version"))
    claim(version.split(".")[1] == format_version, "the second number of the version is the format version", reported)
    claim(run("git", "-C", SOURCE, "cat-file", "-t", commit).out == "commit\n", "the binary names a commit", reported)
    checked = run("env", "-C", release(), "sha256sum", "--check", "SHA256SUMS")
    files = {path.name for path in release().iterdir()} - {"SHA256SUMS"}
    claim(checked.code == 0 and set(re.findall(r"(\S+): OK", checked.out)) == files, "every file has its checksum", checked)
    claim(len(files) == 4 and all(version in name for name in files), "the four files have the binary's version", files)
    claim(run("dpkg-deb", "--field", released("*.deb"), "Version").out.strip() == version, "so has the package")
    with tarfile.open(released("*.tgz")) as chart:
        packaged = chart.extractfile("coterie/Chart.yaml").read().decode()
    for text in (packaged, (SOURCE / "deploy/helm/coterie/Chart.yaml").read_text()):
        claim(re.findall(r'^(?:version|appVersion): "?([^"\n]+)', text, re.M) == [version] * 2, "and the chart", text)
    claim(f"image: coterie:{version}\n" in (SOURCE / "deploy/compose.yaml").read_text(), "and the Compose file")
    with tarfile.open(released("*.oci.tar")) as image:
        [listed] = json.load(image.extractfile("manifest.json"))
        claim(listed["RepoTags"] == [f"coterie:{version}"], "and the image", listed)
        claim({listed["Config"], *listed["Layers"]} <= set(image.getnames()), "Docker's manifest names its blobs", listed)
        labels = str(json.load(image.extractfile(listed["Config"]))["config"]["Labels"])
    for text in (run("dpkg-deb", "--field", released("*.deb"), "Description").out, packaged, labels,
                 run("tar", "-xzOf", released("*.tar.gz"), "--wildcards", "*/VERSION").out):
        claim(commit in text and re.search(rf"(?i)format.version\W+{format_version}\b", text), "each names the commit and the format", text)


def image_runs_from_its_layers():
    if not Machines.can():
        skip("running the image, which needs root and mounts")
        return
    with tempfile.TemporaryDirectory(prefix="coterie-image-") as home:
        image = UnpackedImage(released("*.oci.tar"), Path(home))
        volume = Path(home) / "volume"
        copied = run("cp", "-a", image.root / "var/lib/coterie", volume)
        claim(copied.code == 0, "a new volume is a copy of the image's directory, with its owner, as in an engine", copied)
        settings = {"COTERIE_LISTEN_HOST": HOST, "COTERIE_HEALTH_LISTEN": f"{HOST}:7073", "COTERIE_ENDPOINTS": f"{HOST}:7070"}

        def inside(*command):
            return image.words(command, settings, [(volume, "/var/lib/coterie", True)])

        node = subprocess.Popen(inside(*image.command), stdin=subprocess.DEVNULL)
        try:
            probe = inside("curl", "-fsS", f"http://{HOST}:7073/readyz")
            wait_for("the image's curl finds the node ready", lambda: run(*probe).code == 0, evidence=lambda: run(*probe))
            done = run(*inside("coterie", "status", "--wait", "healthy", "--timeout", "100s"))
            claim(done.code == 0, "commands in the container reach the node", done)
            statement = "SELECT timestamptz '2026-07-01 12:00Z' AT TIME ZONE 'Europe/Berlin', convert_to('я', 'KOI8R')"
            done = run("psql", "-h", HOST, "-U", "postgres", "-Atc", statement, environment={"PGCLIENTENCODING": "UTF8"})
            claim(done.out.strip() == r"2026-07-01 14:00:00|\xd1", "it has time zones and character sets", done)
            node.terminate()
            claim(node.wait(120) == 0, "it stops cleanly")
        finally:
            node.kill()
            node.wait()
        claim((volume / "data/identity").stat().st_uid == 10001, "the data is in the volume, and is not root's")
        for name in ("usr/share/doc/coterie/licenses/libc6", "usr/share/doc/coterie/licenses/bash", "etc/ssl/certs/ca-certificates.crt"):
            claim((image.root / name).stat().st_size > 0, f"{name} is there")


def handbook(part):
    """The commands that it shows for three machines."""
    pages = "".join(page.read_text() for page in sorted((SOURCE / "docs").rglob("*.md")))
    return re.search(rf"```sh machines {part}\n(.*?)```", pages, re.S)[1]


def newer(package, version, directory):
    """The same package under a later version: only what dpkg reads first is another."""
    with tempfile.TemporaryDirectory() as home:
        run("ar", "x", "--output", home, package)
        run("bash", "-c", f"cd {home} && mkdir c && tar -xzf control.tar.gz -C c && sed -i 's/^Version: .*/Version: {version}/' c/control "
                          "&& tar -czf control.tar.gz -C c .")
        path = Path(directory) / f"coterie_{version}_later.deb"
        made = run("bash", "-c", f"cd {home} && ar rc {path} debian-binary control.tar.gz data.tar.gz")
        claim(made.code == 0, "a later package", made)
    return path


class Writers:
    """Clients that know all machines, each putting one number after another."""

    def __init__(self, machines, certificates):
        self.machines, self.stopped, self.failed, self.done = machines, threading.Event(), [], [0] * 3
        self.flags = ["--endpoints=" + ",".join(f"10.0.0.{n}:2379" for n in (1, 2, 3)), "--cacert", certificates / "ca.crt",
                      "--cert", certificates / "tls.crt", "--key", certificates / "tls.key"]
        self.threads = [threading.Thread(target=self.write, args=[i]) for i in range(len(self.done))]

    def ctl(self, *words):
        return self.machines.client("etcdctl", *self.flags, *words, environment={"ETCDCTL_API": "3"})

    def write(self, i):
        while not self.stopped.is_set():
            put = self.ctl("put", f"writer/{i}", self.done[i] + 1)
            if put.code != 0:
                self.failed.append(str(put))
            self.done[i] += 1

    def __enter__(self):
        for thread in self.threads:
            thread.start()
        return self

    def __exit__(self, *_):
        self.stopped.set()
        for thread in self.threads:
            thread.join()


def three_machines():
    """By the handbook's own commands, beyond loopback: begun, restarted and upgraded one after the other while clients write."""
    if not Machines.can():
        skip("the cluster of three machines, which needs root, network namespaces and overlay mounts")
        return
    with tempfile.TemporaryDirectory(prefix="coterie-deb-") as home, Machines(3) as machines:
        package, numbers = build("deb", home), (1, 2, 3)
        shutil.copy(BINARY, machines.root(1) / "usr/local/bin/coterie")  # where certificates are made, which may be anywhere
        machines.run(1, handbook("authority"))
        (machines.root(1) / "usr/local/bin/coterie").unlink()
        authority = machines.root(1) / "root/ca"

        def install(number):
            shutil.copy(package, machines.root(number) / "root")
            shutil.copytree(authority / f"n{number}", machines.root(number) / "etc/coterie/certs")
            machines.run(number, handbook("each").replace("n=1", f"n={number}", 1))

        with ThreadPoolExecutor() as pool:  # a new cluster begins when all are there
            list(pool.map(install, numbers))
        shutil.copytree(authority / "admin", machines.root(1) / "root/admin")
        status = machines.run(1, handbook("status"))
        claim("can lose 1 more node" in status, "the cluster is served", status)

        later = newer(package, "9.9.9", home)
        with Writers(machines, authority / "admin") as writers:
            wait_for("clients write", lambda: min(writers.done) > 3)
            for number in numbers:
                machines.run(number, "systemctl restart coterie")
                machines.run(1, handbook("status"))
            for number in numbers:
                (machines.root(number) / "root" / package.name).unlink()
                shutil.copy(later, machines.root(number) / "root")
                machines.run(number, handbook("upgrade"))
                machines.run(1, handbook("status"))
        claim(not writers.failed, f"no request of {sum(writers.done)} failed", len(writers.failed), *writers.failed[:3])
        print(f"        {sum(writers.done)} requests while all were restarted and upgraded", flush=True)
        for i, done in enumerate(writers.done):
            read = writers.ctl("get", f"writer/{i}", "--print-value-only")
            claim(read.out.strip() == str(done), "the last of each counts", read, done)


if __name__ == "__main__":
    if os.environ.get("LONG"):
        main(three_machines)
    else:
        main(manual_links, unit_reads_the_clock, one_version_and_checksums, debian_package, tarball, image_runs_from_its_layers)

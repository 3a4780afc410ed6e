"""The release's OCI image, unpacked by umoci, and its programs run in that file system without a container engine. For root only."""

import json
import shlex

from demo_cluster import claim, run


class UnpackedImage:
    def __init__(self, archive, directory):
        """umoci checks the digest of every blob and of every layer."""
        layout = directory / "layout"
        layout.mkdir(parents=True)
        claim(run("tar", "-C", layout, "-xf", archive).code == 0, "the archive is extracted")
        [listed] = json.loads((layout / "index.json").read_text())["manifests"]
        self.tag = listed["annotations"]["org.opencontainers.image.ref.name"]
        done = run("umoci", "unpack", "--image", f"{layout}:{self.tag}", directory / "bundle", timeout=600)
        claim(done.code == 0, "umoci unpacks the image", done)
        self.layout, self.root = layout, directory / "bundle/rootfs"
        process = json.loads((directory / "bundle/config.json").read_text())["process"]
        self.command, self.directory = process["args"], process["cwd"]
        self.environment = dict(pair.split("=", 1) for pair in process["env"])
        self.user = f"{process['user']['uid']}:{process['user']['gid']}"

    def words(self, command, environment, mounts):
        """A command line that runs `command` as the image's user, in a read-only root. Each mount is (source, target, writable)."""
        steps = [["mount", "--bind", "-o", "ro", self.root, self.root]]
        for source, target, writable in [("/dev", "/dev", True), ("/proc", "/proc", True), *mounts]:
            point = self.root / target.lstrip("/")
            if not point.exists():
                point.mkdir(parents=True) if source.is_dir() else point.touch()
            steps.append(["mount", "--bind", "-o", "rw" if writable else "ro", source, point])
        variables = [f"{name}={value}" for name, value in (self.environment | environment).items()]
        steps.append(["exec", "chroot", f"--userspec={self.user}", self.root, "env", "-i", "-C", self.directory, *variables, *command])
        return ["unshare", "--mount", "sh", "-ec", "\n".join(shlex.join(map(str, step)) for step in steps)]

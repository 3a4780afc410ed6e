"""A private loopback interface. A stored cluster remembers its addresses, 127.0.0.1 to 127.0.0.3, so it cannot move to a test's own."""

import fcntl
import os
import shutil
import socket
import struct
import subprocess
import sys

MARK = "GOLDEN_NETWORK_NAMESPACE"
SIOCSIFFLAGS, IFF_UP = 0x8914, 1


def isolate() -> None:
    """Restarts this script in a new network namespace. Where that is not allowed, the script uses the machine's loopback interface."""
    if MARK in os.environ:
        with socket.socket() as handle:
            fcntl.ioctl(handle, SIOCSIFFLAGS, struct.pack("16sH22x", b"lo", IFF_UP))
        return
    for unshare in (["unshare", "--net"], ["unshare", "--net", "--map-root-user"]):
        if shutil.which("unshare") and subprocess.run([*unshare, "true"], capture_output=True).returncode == 0:
            os.execvpe("unshare", [*unshare, sys.executable, *sys.argv], {**os.environ, MARK: "1"})
    print("no network namespace is available: the default ports on 127.0.0.1 to 127.0.0.3 must be free", flush=True)

#!/usr/bin/env python3
"""Packs one node that is held at format version 11, as test/golden/v11-held.tar.xz.

    test/run add_held_version BINARY

BINARY is release 12. The layout is that of add_version.py, and compatibility/e2e_old_format.py has the expected value.
"""

import sys
from pathlib import Path

import add_version as fill

from claims import wait_for
from golden import checks
from golden.loopback import isolate


def main() -> None:
    isolate()
    archive = Path(__file__).resolve().parent / "v11-held.tar.xz"
    if len(sys.argv) != 2 or archive.exists():
        sys.exit(__doc__)
    fill.ENVIRONMENT["COTERIE_HOLD_VERSION"] = "11"
    with fill.workspace():
        fill.coterie("demo", "--detach", "--nodes", "1", "--production-defaults")
        wait_for("version 11 is active", lambda: checks.admin("status", user="")["active_version"] == 11)
        fill.coterie("upgrade", "hold")
        fill.run("etcdctl", "put", "key", "held")
        fill.back_up_and_pack(archive)


if __name__ == "__main__":
    main()

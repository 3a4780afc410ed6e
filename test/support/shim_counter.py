"""Counts calls of the C library in a demo's nodes, with a preloaded library that includes shim_counter.h."""

import shutil
import subprocess
import sys
from pathlib import Path


def preloading(shim, directory):
    """Compiles the library into `directory`, and returns the nodes' environment."""
    library = Path(directory, f"{shim}.so")
    sources = [Path(__file__).with_name(f"{name}.c") for name in (shim, "shim_counter")]
    subprocess.run([shutil.which("clang-22") or "cc", "-O1", "-fno-builtin", "-shared", "-fPIC", "-o", library, *sources], check=True)
    return {"LD_PRELOAD": str(library), "SHIM_COUNTERS": str(directory)}


def shim_count(demo, name):
    return int.from_bytes(Path(demo.environment["SHIM_COUNTERS"], str(demo.nodes[name]["pid"])).read_bytes(), sys.byteorder)

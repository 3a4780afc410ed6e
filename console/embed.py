#!/usr/bin/env python3
"""Writes the C++ source that holds the console's files.

usage: embed.py OUTPUT FILE...
"""

import gzip
import sys
from pathlib import Path

TYPES = {".html": "text/html", ".js": "text/javascript", ".css": "text/css", ".svg": "image/svg+xml"}


def literal(data: bytes) -> str:
    return '{"' + "".join(f"\\{byte:o}" for byte in data) + f'", {len(data)}}}'


def entry(file: Path) -> str:
    path, data = "/" if file.suffix == ".html" else f"/console/{file.name}", file.read_bytes()
    return f'{{"{path}", "{TYPES[file.suffix]}; charset=utf-8", {literal(data)}, {literal(gzip.compress(data, mtime=0))}}},\n'


Path(sys.argv[1]).write_text(f"""#include "door/admin/console_assets.h"
std::span<const coterie::door::admin::ConsoleAsset> coterie::door::admin::ConsoleAssets() {{
  static constexpr ConsoleAsset kAssets[] = {{{"".join(entry(Path(name)) for name in sys.argv[2:])}}};
  return kAssets;
}}
""")

"""The command line that the generators of whole reference pages share."""

import argparse
import sys
from collections.abc import Callable
from pathlib import Path

ROOT = Path(__file__).resolve().parent.parent


def generate(name: str, make: Callable[[str], str]) -> None:
    """Writes or checks docs/reference/NAME.md, as the command line asks."""
    parser = argparse.ArgumentParser(description=f"Generates docs/reference/{name}.md.")
    parser.add_argument("--binary", default=str(ROOT / "build/release/coterie"))
    parser.add_argument("--write", action="store_true")
    options = parser.parse_args()
    path, text = ROOT / "docs/reference" / f"{name}.md", make(options.binary)
    if options.write:
        path.parent.mkdir(exist_ok=True)
        path.write_text(text)
    elif not path.exists() or path.read_text() != text:
        sys.exit(f"{path.relative_to(ROOT)} is out of date; run tools/doc_{name.replace('-', '_')}.py --write")

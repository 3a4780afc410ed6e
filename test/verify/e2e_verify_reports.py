#!/usr/bin/env python3
"""`coterie verify check` on the histories of Jepsen and Elle, and what its report shows.

usage: e2e_verify_reports.py COTERIE [WORD...]   OPERATIONS=N sets the length of the large histories"""

import os
import resource
import tempfile
from pathlib import Path

from demo_cluster import BINARY, claim, main, run
from verify.verify_support import VALID, VIOLATED, claim_found, verify

OPERATIONS = int(os.environ.get("OPERATIONS", "4000"))
MEMORY_KIBIBYTES = 2 << 20


def entry(process, kind, f, value):
    return f"{{:type :{kind}, :f :{f}, :value {value}, :process {process}}}\n"


def an_open_invocation_has_an_unknown_outcome():
    before = "".join(entry(0, kind, "write", value) for value in (1, 2) for kind in ("invoke", "ok"))
    before += entry(1, "invoke", "write", 3) + entry(2, "invoke", "read", "nil")
    with tempfile.TemporaryDirectory() as directory:
        file = Path(directory) / "history.edn"
        for seen, code in ((1, VIOLATED), (2, VALID), (3, VALID)):
            file.write_text(before + entry(2, "ok", "read", seen))
            result = verify("check", file)
            claim(result.code == code, f"a read of {seen} gives exit code {code}", result)


def write_skew_is_drawn_as_a_cycle():
    steps = ('[[:r "<x>" nil] [:append :y 1]]', '[[:r :y nil] [:append "<x>" 2]]')
    text = "".join(entry(process, kind, "txn", steps[process]) for kind in ("invoke", "ok") for process in (0, 1))
    text += entry(0, "invoke", "txn", '[[:r "<x>" nil] [:r :y nil]]') + entry(0, "ok", "txn", '[[:r "<x>" [2]] [:r :y [1]]]')
    with tempfile.TemporaryDirectory() as directory:
        file, page = Path(directory) / "history.edn", Path(directory) / "report.html"
        file.write_text(text)
        claim_found(verify("check", file), "list-append", "G2")
        weaker = verify("check", file, "--level", "repeatable-read")
        claim(weaker.code == VALID and weaker.json()["workloads"][0]["allowed"], "repeatable read allows it", weaker)
        printed = run(BINARY, "verify", "check", file, "--report", page)
        claim("#0 -> #1 (rw)" in printed.out and "#1 -> #0 (rw)" in printed.out, "the output has both edges", printed)
        html = page.read_text()
        claim("A cycle of dependencies" in html and "append 1 to :y" in html and "<x>" not in html, "the report draws them", html)


def registers(count):
    """Each key has processes of its own, as in the tests of jepsen.independent. The last read is stale."""
    for number in range(count // 2):
        key = number // 50
        process, value = key * 5 + number % 5, f"[{key} {number}]"
        yield entry(process, "invoke", "write", value) + entry(process, "ok", "write", value)
        seen = number - 1 if number == count // 2 - 1 else number
        yield entry(process, "invoke", "read", f"[{key} nil]") + entry(process, "ok", "read", f"[{key} {seen}]")


def lists(count):
    """The last transaction misses an element that lies between two that it sees."""
    for number in range(count):
        key, length = divmod(number, 20)
        seen = " ".join(str(element) for element in range(length + 1) if (number, element) != (count - 1, 1))
        for kind, value in (("invoke", "nil"), ("ok", f"[{seen}]")):
            yield entry(number % 10, kind, "txn", f"[[:append {key} {length}] [:r {key} {value}]]")


def a_large_history_is_checked_within_the_memory_limit():
    with tempfile.TemporaryDirectory() as directory:
        file = Path(directory) / "history.edn"
        for entries in (registers, lists):
            with file.open("w") as out:
                out.writelines(entries(OPERATIONS))
            result = verify("check", file, "--timeout", "10m", timeout=900)
            claim(result.code == VIOLATED and result.json()["succeeded"] == OPERATIONS, f"{entries.__name__}: it is found", result)
            peak = resource.getrusage(resource.RUSAGE_CHILDREN).ru_maxrss
            claim(peak < MEMORY_KIBIBYTES, f"that takes less than 2 GiB: {peak} KiB")


main(an_open_invocation_has_an_unknown_outcome, write_skew_is_drawn_as_a_cycle, a_large_history_is_checked_within_the_memory_limit)

"""What servers use for a load, from its first request until they are idle again: CPU time, and counts that vary less between machines.

Checkpoints, flushes and compactions that follow the last reply belong to the load. Two things are not counted: a memtable that no flush
has reached, and the kernel's threads that write the page cache back.
"""

import contextlib
import os
import re
import statistics
import sys
import time
import urllib.request
from collections import Counter
from collections.abc import Iterator, Mapping, Sequence
from pathlib import Path
from typing import Protocol

Figures = dict[str, float]
Rounds = Mapping[str, Sequence[Mapping[str, Figures]]]  # system -> round -> load -> figures

MIB = 1 << 20
SAMPLE_SECONDS = 0.25
IDLE_CORES = 0.08  # of each server; timers and heartbeats take less
SETTLE_SECONDS_MAX = 120
COLUMNS = {"cpu_us": "CPU us", "cpu_us_after": "of it after the last reply", "disk_written": "bytes written to disk",
           "disk_read": "bytes read from disk", "file_read": "bytes read from files", "page_faults": "page faults",
           "engine_records": "engine records"}


class Servers(Protocol):
    pids: list[int]
    admin_hosts: list[str]  # of Coterie's nodes; empty for another system


def process_counts(pid: int) -> Counter[str]:
    """Includes the children, running or ended: Redis rewrites its log in one."""
    stat = Path(f"/proc/{pid}/stat").read_text().rsplit(")", 1)[1].split()
    io = {name: int(value) for name, value in re.findall(r"(\w+): (\d+)", Path(f"/proc/{pid}/io").read_text())}
    counts = Counter(cpu_us=sum(map(int, stat[11:15])) * 1_000_000 // os.sysconf("SC_CLK_TCK"), page_faults=sum(map(int, stat[7:11])),
                     disk_written=io["write_bytes"], disk_read=io["read_bytes"], file_read=io["rchar"])
    with contextlib.suppress(FileNotFoundError, ProcessLookupError):  # a child has just ended
        for child in Path(f"/proc/{pid}/task/{pid}/children").read_text().split():
            counts.update(process_counts(int(child)))
    return counts


def sample(servers: Servers) -> Counter[str]:
    counts: Counter[str] = Counter()
    for pid in servers.pids:
        counts.update(process_counts(pid))
    if not servers.admin_hosts:
        del counts["file_read"]  # The other systems call read() on sockets too, which the kernel counts with the files.
    return counts


def admin_get(host: str, path: str) -> str:
    with urllib.request.urlopen(f"http://{host}:7070{path}", timeout=60) as response:
        return str(response.read().decode())


def engine_records(servers: Servers) -> int:
    metrics = "".join(admin_get(host, "/metrics") for host in servers.admin_hosts)
    return int(sum(map(float, re.findall(r"^coterie_engine_(?:written|ingested)_records_total\S* (\S+)", metrics, re.M))))


def settle(servers: Servers, idle_seconds: float = SAMPLE_SECONDS) -> int:
    """Waits until the servers have been idle for that long. Returns the microseconds of CPU time that they used while not idle."""
    busy_us, idle, last = 0, 0.0, sample(servers)
    deadline = time.monotonic() + SETTLE_SECONDS_MAX
    while idle < idle_seconds:
        if time.monotonic() > deadline:
            raise RuntimeError(f"The servers are still busy {SETTLE_SECONDS_MAX} s after the load.")
        time.sleep(SAMPLE_SECONDS)
        now = sample(servers)
        used, last = now - last, now
        if used["cpu_us"] > 1e6 * SAMPLE_SECONDS * IDLE_CORES * len(servers.pids) or used["disk_written"] > MIB:
            busy_us, idle = busy_us + used["cpu_us"], 0.0
        else:
            idle += SAMPLE_SECONDS
    return busy_us


class Usage(Counter[str]):
    """Sums over the servers."""

    def per(self, operations: float) -> Figures:
        return {name: total / operations for name, total in self.items()}


@contextlib.contextmanager
def measured(servers: Servers, idle_seconds: float = 2 * SAMPLE_SECONDS) -> Iterator[Usage]:
    """The block runs the load, and the result is filled in when it ends. `idle_seconds` must exceed any timer that defers work."""
    settle(servers)
    usage, records, first = Usage(), engine_records(servers), sample(servers)
    yield usage
    until_reply = sample(servers)["cpu_us"] - first["cpu_us"]
    after = settle(servers, idle_seconds)
    usage.update(sample(servers))
    usage.subtract(first)
    usage["cpu_us"], usage["cpu_us_after"] = until_reply + after, after
    if servers.admin_hosts:
        usage["engine_records"] = engine_records(servers) - records


def median(rounds: Sequence[Mapping[str, Figures]], load: str, figure: str) -> float | None:
    values = [one[load][figure] for one in rounds if figure in one.get(load, {})]
    return statistics.median(values) if values else None


def cell(value: float | None) -> str:
    return "" if value is None else f"{value:,.{0 if value >= 100 or value == 0 else 1 if value >= 10 else 2}f}"


def print_usage(rounds: Rounds, operation: str) -> None:
    """Prints the medians of what `Usage.per` returned."""
    print(f"\n| all servers, for each {operation} | system | {' | '.join(COLUMNS.values())} |\n{'|---' * (2 + len(COLUMNS))}|")
    for load in dict.fromkeys(load for each in rounds.values() for load, figures in each[0].items() if "cpu_us" in figures):
        for system, each in rounds.items():
            print(f"| {load} | {system} | {' | '.join(cell(median(each, load, figure)) for figure in COLUMNS)} |")
    sys.stdout.flush()

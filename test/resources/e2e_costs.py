#!/usr/bin/env python3
"""Counts the engine reads and written bytes of each protocol's common operations at two sizes, 100 times apart, and prints them as a table.

An operation whose cost is constant may take twice as much at the larger size, plus a little. A linear one may take 200 times as much."""

from demo_cluster import DemoCluster, claim, main, wait_for
from resources.workloads import CONSTANT, Cost, Node, modules, named

FACTOR = 100
# Background work can only add to a count, so the lowest of several rounds is the operation's own.
ROUNDS, ROUNDS_MAX, REPEATS = 2, 40, 3
SLACK = (20, 1000)  # reads, bytes

cluster = DemoCluster(1, options=["--production-defaults"])


def counts(node, written=Cost.written):
    samples = node.metrics()
    return (sum(samples.get(f"coterie_{name}_total", 0) for name in ("engine_reads", "engine_skipped", "packed_reads")),
            samples.get(written, 0))


def measure(node, cost, size, lowest):
    before = counts(node, cost.written)
    for _ in range(REPEATS):
        cost.run(node, size)
    now = [round((after - first) / REPEATS) for first, after in zip(before, counts(node, cost.written), strict=True)]
    return [min(pair) for pair in zip(lowest or now, now, strict=True)]


def grows_as_documented(cost, small, large):
    # Data that is still in memory costs no engine read, and may be written back between the two sizes.
    small = [small[0] if cost.reads == CONSTANT else max(small[0], cost.size), small[1]]
    return all(at_large <= at_small * (2 if growth == CONSTANT else 2 * FACTOR) + slack
               for growth, at_small, at_large, slack in zip((cost.reads, cost.writes), small, large, SLACK, strict=True))


def lowest_counts(node, cost):
    """The counts at both sizes. Garbage that a job or a compaction is still removing gets some time to go."""
    small, large, rounds = None, None, 0
    cost.prepare(node, cost.size)
    for _ in range(ROUNDS):
        small = measure(node, cost, cost.size, small)
    cost.prepare(node, cost.size * FACTOR)

    def settled():
        nonlocal large, rounds
        large, rounds = measure(node, cost, cost.size * FACTOR, large), rounds + 1
        return rounds >= ROUNDS_MAX or grows_as_documented(cost, small, large)

    wait_for(f"the counts of {cost.name}", settled, seconds=900)
    return small, large


def costs_follow_live_data(name, module):
    node, wrong = Node(cluster), []
    for cost in module.COSTS:
        small, large = lowest_counts(node, cost)
        row = (f"| {name} | {cost.name} | {cost.size:,}, {cost.size * FACTOR:,} | {cost.reads}: {small[0]:,}, {large[0]:,} | "
               f"{cost.writes}: {small[1]:,}, {large[1]:,} |")
        print(row, flush=True)
        if not grows_as_documented(cost, small, large):
            wrong.append(row)
    claim(all(counts(node)), "the engines count their work")
    claim(not wrong, "each cost grows as documented", *wrong)


if __name__ == "__main__":
    print("| Protocol | Operation | Sizes | Engine reads | Bytes written |\n|---|---|---|---|---|")
    main(*(named(name, costs_follow_live_data, name, module) for name, module in modules().items() if module.COSTS), cluster=cluster)

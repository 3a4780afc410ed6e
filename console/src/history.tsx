// Charts of the history that each node keeps. The nodes send histograms, because percentiles cannot be combined.
import { useRef } from "preact/hooks";
import { fromNodes, url, useLoad } from "./api";
import { Chart } from "./chart";
import { bytes, compact, duration, sum } from "./format";
import type { PageProps } from "./model";
import { Await, Card, Missing, href } from "./widgets";

interface Interval {
  start_s: number;
  covered_ms: number;
  requests: Partial<Record<string, { durations: number[]; errors: number }>>;
  wal_syncs: number[];
  raft_proposals: number[];
  wal_bytes: number;
  cpu_us: number;
  memory_bytes: number;
  stored_bytes: number;
  free_bytes: number;
  connections: number;
}

/** The intervals of the nodes by their start, and then by node. */
type Timeline = Map<number, Map<string, Interval>>;

const RANGES: Record<string, { last: number; step: number }> = {
  "10 min": { last: 600, step: 10 },
  "1 hour": { last: 3600, step: 10 },
  "6 hours": { last: 21600, step: 300 },
  "1 day": { last: 86400, step: 300 },
};
const PERCENTILES: Record<string, number> = { p50: 0.5, p95: 0.95, p99: 0.99, "p99.9": 0.999 };
const FIRST_BOUND_MS = 0.05;
const BOUNDS = 20;
const NODE_LINES_MAX = 10;

/** In milliseconds, interpolated within its bucket as Prometheus does; NaN without any count. */
function percentile(histograms: number[][], part: number): number {
  let rank = part * sum(histograms.map(sum));
  for (let i = 0; rank > 0; i++) {
    const count = sum(histograms.map((buckets) => buckets[i] ?? 0));
    const upper = FIRST_BOUND_MS * 2 ** i;
    if (i === BOUNDS) return upper / 2;
    if (rank <= count) return i === 0 ? (upper * rank) / count : (upper / 2) * (1 + rank / count);
    rank -= count;
  }
  return NaN;
}

const perSecond = (count: number, interval: Interval): number => (1000 * count) / interval.covered_ms;

function Charts({ timeline, times, nodes, label }: { timeline: Timeline; times: number[]; nodes: string[]; label: string }) {
  const all = [...timeline.values()].flatMap((byNode) => [...byNode.values()]);
  const protocols = [...new Set(all.flatMap((one) => Object.keys(one.requests)))].sort();
  const chart = (title: string, names: string[], format: (value: number) => string, value: (of: Interval[], name: string) => number) => {
    const points = times.map((seconds) => {
      const intervals = [...(timeline.get(seconds)?.values() ?? [])];
      return { seconds, values: intervals.length > 0 ? Object.fromEntries(names.map((name) => [name, value(intervals, name)])) : {} };
    });
    return (
      <Card title={title}>
        <Chart names={names} points={points} format={format} />
      </Card>
    );
  };
  const byNode = (title: string, format: (value: number) => string, value: (one: Interval) => number) =>
    nodes.length > NODE_LINES_MAX
      ? chart(title, ["highest", "mean", "lowest"], format, (of, name) =>
          name === "mean" ? sum(of.map(value)) / of.length : Math[name === "highest" ? "max" : "min"](...of.map(value)),
        )
      : chart(title, nodes, format, ([first], node) => {
          const one = timeline.get(first.start_s)?.get(node);
          return one ? value(one) : NaN;
        });
  const durations = (one: Interval, protocol: string) => one.requests[protocol]?.durations ?? [];
  const rate = (count: (one: Interval, protocol: string) => number) => (of: Interval[], protocol: string) =>
    sum(of.map((one) => perSecond(count(one, protocol), one)));
  const latency = (buckets: (one: Interval, name: string) => number[]) => (of: Interval[], name: string) =>
    percentile(
      of.map((one) => buckets(one, name)),
      PERCENTILES[label],
    );
  const writes = (one: Interval, name: string) => (name === "log sync" ? one.wal_syncs : one.raft_proposals);
  return (
    <div class="columns">
      {chart(
        "Requests per second",
        protocols,
        compact,
        rate((one, protocol) => sum(durations(one, protocol))),
      )}
      {chart(`Request latency, ${label}`, protocols, duration, latency(durations))}
      {chart(
        "Errors per second",
        protocols,
        compact,
        rate((one, protocol) => one.requests[protocol]?.errors ?? 0),
      )}
      {chart(`Write latency, ${label}`, ["log sync", "Raft commit"], duration, latency(writes))}
      {byNode("CPU cores in use", compact, (one) => perSecond(one.cpu_us / 1e6, one))}
      {byNode("Memory", bytes, (one) => one.memory_bytes)}
      {byNode("Stored data", bytes, (one) => one.stored_bytes)}
      {byNode("Free disk", bytes, (one) => one.free_bytes)}
      {byNode("Log writes per second", bytes, (one) => perSecond(one.wal_bytes, one))}
      {byNode("Connections", compact, (one) => one.connections)}
    </div>
  );
}

export function History({ page, query, nodes }: { page: string; query: PageProps["query"]; nodes: string[] }) {
  const range = Object.keys(RANGES).find((name) => name === query.range) ?? "10 min";
  const label = Object.keys(PERCENTILES).find((name) => name === query.percentile) ?? "p99";
  const { last, step } = RANGES[range];
  const { current: timeline } = useRef<Timeline>(new Map());
  const { current: loadedAt } = useRef(new Map<string, number>());
  const loaded = useLoad(
    async () => {
      const now = Date.now() / 1000;
      // A node that has responded before sends only its newest intervals.
      const newer = (node: string) => Math.ceil(Math.min(last, Math.abs(now - (loadedAt.get(node) ?? 0)) + step));
      const { responses, missing } = await fromNodes<{ now_s: number; points: Interval[] }>(
        nodes,
        (node) => url`/history?step_s=${step}&last_s=${newer(node)}`,
      );
      for (const { node, points } of responses) {
        loadedAt.set(node, now);
        for (const one of points) timeline.set(one.start_s, (timeline.get(one.start_s) ?? new Map()).set(node, one));
      }
      // An interval that has just begun has no sample yet.
      const end = Math.floor((Math.min(...responses.map((one) => one.now_s)) - 2) / step) * step;
      for (const start of timeline.keys()) if (start < end - last) timeline.delete(start);
      return { missing, times: Array.from({ length: last / step + 1 }, (_, i) => end - last + i * step) };
    },
    [nodes.join()],
    step === 10 ? 5000 : 30_000,
  );
  const links = (parameter: string, values: string[], chosen: string) => (
    <div class="tabs" role="group" aria-label={parameter}>
      {values.map((value) => (
        <a href={href(page, { ...(query as Record<string, string>), [parameter]: value })} aria-current={value === chosen || undefined}>
          {value}
        </a>
      ))}
    </div>
  );
  return (
    <>
      <div class="row">
        <h2>History</h2>
        {links("range", Object.keys(RANGES), range)}
        {links("percentile", Object.keys(PERCENTILES), label)}
      </div>
      <Await of={loaded}>
        {({ missing, times }) => (
          <>
            <Missing nodes={missing} />
            <Charts timeline={timeline} times={times} nodes={nodes} label={label} />
          </>
        )}
      </Await>
    </>
  );
}

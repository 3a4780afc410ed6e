import { useRef } from "preact/hooks";
import { api, useLoad } from "../api";
import { Chart, type Point } from "../chart";
import { bytes, compact, sum } from "../format";
import { visibleKeyspaces, type Cluster, type PageProps, type Session, type Totals } from "../model";
import { Topology } from "../topology";
import { Await, Badge, Card, Table } from "../widgets";

const SAMPLES_KEPT = 300;

interface Sample {
  seconds: number;
  nodes: Map<string, Totals>;
}

function Health({ cluster, session }: { cluster: Cluster; session: Session }) {
  const keyspaces = visibleKeyspaces(cluster, session);
  const failing = cluster.critical || cluster.keyspaces.some((one) => !one.served) || cluster.data.some((one) => one.unreadable > 0);
  const spare = Math.min(...keyspaces.map((one) => one.can_lose));
  const degraded = keyspaces.filter((one) => !one.healthy);
  const isVisible = (keyspace: string) => keyspaces.some(({ name }) => name === keyspace);
  const pending = keyspaces.flatMap((one) => one.pending.map((work) => [one.name, work]));
  const disks = cluster.data.filter((one) => isVisible(one.keyspace)).flatMap((one) => one.disks);
  const reclamation = cluster.reclamation.filter((one) => one.keyspaces.some(isVisible));
  const conditions = [...new Set(cluster.conditions.map((one) => one.name))].map((name) =>
    cluster.conditions.filter((one) => one.name === name),
  );
  return (
    <Card title="Health">
      <p class="row">
        {cluster.healthy ? (
          <Badge tone="good">Healthy</Badge>
        ) : failing ? (
          <Badge tone="bad">Failing</Badge>
        ) : (
          <Badge tone="warn">Degraded</Badge>
        )}
        {!failing &&
          keyspaces.length > 0 &&
          (spare > 0
            ? `Every keyspace survives the loss of ${spare} more ${spare === 1 ? "node" : "nodes"}.`
            : "The loss of one more node can stop a keyspace.")}
      </p>
      <Table
        columns={["Node", "State", "Site", "Leads", "Free disk", "Version"]}
        rows={cluster.nodes.map(({ name, state, status }) => [
          name,
          <Badge tone={status?.ready ? "good" : "bad"}>{status?.ready && !state.startsWith("draining") ? "ready" : state}</Badge>,
          cluster.sites[name] || null,
          status?.leads?.filter((shard) => shard !== 0).length,
          bytes(status?.totals?.disk.free),
          status?.version,
        ])}
      />
      {!cluster.healthy && (
        <ul class="scroll">
          {(degraded.length > 0 ? degraded : keyspaces).map((one) => (
            <li>{one.sentence}</li>
          ))}
        </ul>
      )}
      {pending.length > 0 && <Table columns={["Keyspace", "Pending work"]} rows={pending} />}
      {disks.length > 0 && (
        <Table
          columns={["Node", "Chunk directory", "Used", "Free", "Problem"]}
          rows={disks.map((disk) => [disk.node, disk.path, bytes(disk.used_bytes), bytes(disk.free_bytes), disk.problem])}
        />
      )}
      {reclamation.length > 0 && (
        <Table
          columns={["Keyspaces", "To free disk space"]}
          rows={reclamation.map((one) => [one.keyspaces.filter(isVisible).join(", "), one.how])}
        />
      )}
      {conditions.map((same) => (
        <details open={same[0].severity !== "notice"}>
          <summary class={same[0].severity === "notice" ? "muted" : "bad"}>
            {same[0].severity}: {same[0].name}
          </summary>
          <p>
            {same[0].meaning} {same[0].hint}
          </p>
          <ul>
            {same.map((one) => (
              <li>
                {one.node}: {one.text}
              </li>
            ))}
          </ul>
        </details>
      ))}
    </Card>
  );
}

function Charts({ samples }: { samples: Sample[] }) {
  const namesOf = (names: (sample: Sample) => string[]) => [...new Set(samples.flatMap(names))].sort();
  const protocols = namesOf(({ nodes }) =>
    [...nodes.values()].flatMap(({ requests }) => Object.keys(requests).filter((name) => requests[name] > 0)),
  );
  // A node counts only if both samples have it, and its counters start again when it restarts.
  const points = (value: (rate: (kind: keyof Totals) => number) => number): Point[] =>
    samples.slice(1).map(({ seconds, nodes }, i) => {
      const before = samples[i];
      const rateOf = (protocol: string) => (kind: keyof Totals) =>
        sum(
          [...nodes].map(([name, totals]) =>
            Math.max(0, (totals[kind][protocol] ?? 0) - ((before.nodes.get(name) ?? totals)[kind][protocol] ?? 0)),
          ),
        ) /
        (seconds - before.seconds);
      return { seconds, values: Object.fromEntries(protocols.map((protocol) => [protocol, value(rateOf(protocol))])) };
    });
  const disk = samples.map(({ seconds, nodes }) => ({
    seconds,
    values: Object.fromEntries([...nodes].map(([name, totals]) => [name, totals.disk.used])),
  }));
  return (
    <>
      <Card title="Requests per second">
        <Chart names={protocols} points={points((rate) => rate("requests"))} format={compact} />
      </Card>
      <Card title="Mean latency">
        <Chart
          names={protocols}
          points={points((rate) => (1000 * rate("seconds")) / rate("requests"))}
          format={(ms) => `${compact(ms)} ms`}
        />
      </Card>
      <Card title="Errors per second">
        <Chart names={protocols} points={points((rate) => rate("errors"))} format={compact} />
      </Card>
      <Card title="Stored data">
        <Chart names={namesOf(({ nodes }) => [...nodes.keys()])} points={disk} format={bytes} />
      </Card>
    </>
  );
}

export function Overview({ session }: PageProps) {
  const samples = useRef<Sample[]>([]);
  const loaded = useLoad(
    async () => {
      const seconds = Date.now() / 1000;
      const cluster = await api<Cluster>("/cluster?detail=1");
      const nodes = new Map(cluster.nodes.flatMap(({ name, status }) => (status?.totals ? [[name, status.totals] as const] : [])));
      samples.current = [...samples.current.slice(-SAMPLES_KEPT), { seconds, nodes }];
      return cluster;
    },
    [],
    2000,
  );
  return (
    <Await of={loaded}>
      {(cluster) => (
        <div class="columns">
          <Health cluster={cluster} session={session} />
          <Card title={`Cluster ${cluster.cluster}`}>
            <Topology cluster={cluster} />
          </Card>
          <Charts samples={samples.current} />
        </div>
      )}
    </Await>
  );
}

// Faults in a demo cluster, and how a CP and an AP keyspace react to them.
import { useState } from "preact/hooks";
import { api, url, useGet, useLoad } from "../api";
import type { Cluster, ClusterNode, PageProps } from "../model";
import { Topology, isCut, pairsOf } from "../topology";
import { Await, Badge, Card, Problem, Table, useAction } from "../widgets";

const KEYSPACES = [
  {
    title: "CP: Raft",
    text: "A node without a majority refuses, so there is only one count.",
    settings: { name: "console-cp", replication: "raft" },
  },
  {
    title: "AP: leaderless",
    text: "Every running node accepts. The counts differ during a partition, and add up after it.",
    settings: { name: "console-ap", replication: "leaderless", read: 1, write: 1, shards: 1 },
  },
];

function Counter({ keyspace, node }: { keyspace: string; node: string }) {
  const [slow, setSlow] = useState(false);
  const { data, error } = useLoad(
    async () => {
      const timer = setTimeout(() => setSlow(true), 700);
      const body = { operations: [{ op: "add", key: "count", amount: 1 }] };
      return api<{ results: { value: string }[] }>(url`/keyspaces/${keyspace}/txn`, { body, node }).finally(() => {
        clearTimeout(timer);
        setSlow(false);
      });
    },
    [node],
    1000,
  );
  if (error)
    return (
      <span title={error.message}>
        <Badge tone="bad">{error.outcome === "unknown" ? "outcome unknown" : "refused"}</Badge>
      </span>
    );
  return slow || !data ? (
    <Badge tone="warn">waiting</Badge>
  ) : (
    <>
      <Badge tone="good">accepted</Badge> count {data.results[0].value}
    </>
  );
}

async function setLink(a: ClusterNode, b: ClusterNode, cut: boolean): Promise<void> {
  if (!a.status || !b.status) return;
  await api(url`/fault?to=${b.status.id}&cut=${Number(cut)}`, { body: "", node: a.name });
  await api(url`/fault?to=${a.status.id}&cut=${Number(cut)}`, { body: "", node: b.name });
}

function Controls({ cluster, self }: { cluster: Cluster; self: string }) {
  const { nodes } = cluster;
  const { run, busy, error } = useAction();
  const toggle = (a: ClusterNode, b: ClusterNode) => run(() => setLink(a, b, !isCut(a, b)));
  const isolate = (node: ClusterNode) =>
    run(() => Promise.all(nodes.filter((other) => other !== node).map((other) => setLink(node, other, true))));
  const control = (node: ClusterNode) => run(() => api(url`/nodes/${node.name}/${node.status ? "kill" : "restart"}`, { body: "" }));
  const heal = () =>
    run(() => Promise.all(nodes.filter((node) => node.status).map((node) => api("/fault?heal=1", { body: "", node: node.name }))));
  return (
    <div class="columns" aria-busy={busy}>
      <Card title="Click a link to cut or restore it">
        <Topology cluster={cluster} onLink={toggle} />
      </Card>
      <Card title="Nodes and links">
        <Problem error={error} />
        <Table
          columns={["Node", "Network", "Process"]}
          rows={nodes.map((node) => [
            node.name,
            <button disabled={!node.status} onClick={() => isolate(node)}>
              Isolate {node.name}
            </button>,
            node.name === self ? (
              <span class="muted">serves this page</span>
            ) : (
              <button onClick={() => control(node)}>
                {node.status ? "Kill" : "Restart"} {node.name}
              </button>
            ),
          ])}
        />
        <div class="row">
          {pairsOf(nodes).map(([a, b]) => (
            <button disabled={!a.status || !b.status} onClick={() => toggle(a, b)}>
              {isCut(a, b) ? "Restore" : "Cut"} {a.name}–{b.name}
            </button>
          ))}
          <button onClick={heal}>Restore all links</button>
        </div>
      </Card>
    </div>
  );
}

function Experiment({ cluster }: { cluster: Cluster }) {
  const [writing, setWriting] = useState(false);
  const { run, error } = useAction();
  const toggle = async () => {
    for (const { settings } of KEYSPACES) {
      if (writing || cluster.keyspaces.some((one) => one.name === settings.name)) continue;
      await api("/keyspaces", { body: { ...settings, replicas: cluster.nodes.length, redis_database: null } });
    }
    setWriting(!writing);
  };
  return (
    <>
      <p class="row">
        <button onClick={() => run(toggle)}>{writing ? "Stop" : "Start"} writing</button>
        Each node increments a counter once a second, in the keyspaces console-cp and console-ap.
      </p>
      <Problem error={error} />
      <div class="columns">
        {KEYSPACES.map(({ title, text, settings }) => (
          <Card title={title}>
            <p class="muted">{text}</p>
            <Table
              columns={["Node", "Last increment"]}
              rows={cluster.nodes.map(({ name, status }) => [
                name,
                !status ? "down" : writing ? <Counter keyspace={settings.name} node={name} /> : null,
              ])}
            />
          </Card>
        ))}
      </div>
    </>
  );
}

export function Faults({ session }: PageProps) {
  return (
    <Await of={useGet<Cluster>("/cluster", 1000)}>
      {(cluster) => (
        <>
          <Controls cluster={cluster} self={session.node} />
          <Experiment cluster={cluster} />
        </>
      )}
    </Await>
  );
}

import { fromAllNodes, url, useGet, useLoad } from "../api";
import { bytes, time } from "../format";
import { visibleKeyspaces, type Cluster, type PageProps, type Session } from "../model";
import { useSizes } from "../sizes";
import { Await, Badge, Card, Missing, Table, href } from "../widgets";

interface Keyspace {
  replication: string;
  partition?: string;
  promise: { conflict: string };
  shards: { id: number; replicas: { name: string; phase: string }[]; leadership?: { primary: string | null } }[];
}

interface Explanation {
  heading: string;
  sections: { title: string; rows: Record<string, string> }[];
  notes: string[];
}

interface Dropped {
  count: number;
  newest: { key: string; value: string | null; redis_key?: string; change?: string; time_ms?: number; restored?: boolean }[];
}

interface ShardHeat {
  id: number;
  /** Absent if the user may not read the keys. */
  begin?: string;
  end?: string;
  bytes?: number;
  requests?: number;
  /** The first few of `table_count`. */
  tables?: string[];
  table_count?: number;
}

/** A shard's SQL tables, or else its keys, with control characters as escapes. */
function contentsOf({ begin, end, tables, table_count = 0 }: ShardHeat): string {
  if (tables) return tables.join(", ") + (table_count > tables.length ? ` and ${table_count - tables.length} more` : "");
  if (begin === undefined) return "hidden keys";
  return `${begin ? JSON.stringify(begin) : "start"} to ${end ? JSON.stringify(end) : "end"}`;
}

function HeatMap({ name }: { name: string }) {
  const heat = useGet<{ shards: ShardHeat[] }>(url`/keyspaces/${name}/heat?tables=1`, 3000);
  return (
    <Card title="Requests across the key range">
      <Await of={heat}>
        {({ shards }) => {
          const busiest = [...shards].sort((a, b) => (b.requests ?? 0) - (a.requests ?? 0)).slice(0, 5);
          const share = (requests = 0) => 8 + (92 * requests) / Math.max(busiest[0].requests ?? 0, 1);
          return (
            <>
              <div class="heat" role="img" aria-label="Shards in key order; the table lists the busiest">
                {shards.map((one) => (
                  <div
                    title={`${contentsOf(one)}: ${one.requests ?? "?"} requests/s`}
                    style={{ background: `rgb(230 95 20 / ${share(one.requests)}%)` }}
                  />
                ))}
              </div>
              <Table
                columns={["Busiest shards", "Contents", "Requests/s", "Size"]}
                rows={busiest.map((one) => [one.id, contentsOf(one), one.requests, bytes(one.bytes)])}
              />
            </>
          );
        }}
      </Await>
    </Card>
  );
}

function DroppedWrites({ title, path }: { title: string; path: string }) {
  return (
    <Card title={title}>
      <Await of={useLoad(() => fromAllNodes<Dropped>(path), [path], 5000)}>
        {({ responses, missing }) => (
          <>
            <Missing nodes={missing} />
            <p class="muted">Counted by {responses.map(({ node, count }) => `${node}: ${count}`).join(", ")}</p>
            <Table
              columns={["Seen by", "Key", "Dropped value", "Note"]}
              rows={responses.flatMap(({ node, newest }) =>
                newest.map((one) => [
                  node,
                  one.redis_key ?? one.key,
                  one.change ?? one.value,
                  one.restored ? "restored" : time(one.time_ms ?? 0),
                ]),
              )}
            />
          </>
        )}
      </Await>
    </Card>
  );
}

function Details({ name, cluster, readable }: { name: string; cluster: Cluster; readable: boolean }) {
  const leaders = new Map(cluster.nodes.flatMap((node) => node.status?.leads?.map((shard) => [shard, node.name] as const) ?? []));
  return (
    <div class="columns">
      <Await of={useGet<Keyspace>(url`/keyspaces/${name}`, 5000)}>
        {(keyspace) => (
          <>
            <Card title={`Shards of ${name}`}>
              <p>{cluster.keyspaces.find((one) => one.name === name)?.sentence}</p>
              <Table
                columns={["Shard", "Leader", "Replicas"]}
                rows={keyspace.shards.map(({ id, leadership, replicas }) => [
                  id,
                  leadership?.primary ?? leaders.get(id),
                  replicas.map((one) => (one.phase === "active" ? one.name : `${one.name} (${one.phase})`)).join(", "),
                ])}
              />
            </Card>
            {readable && keyspace.partition === "range" && <HeatMap name={name} />}
            {readable && keyspace.promise.conflict !== "none" && !keyspace.partition && (
              <DroppedWrites title="Conflicts" path={url`/keyspaces/${name}/conflicts`} />
            )}
            {readable && keyspace.replication === "primary" && <DroppedWrites title="Lost writes" path={url`/keyspaces/${name}/lost`} />}
          </>
        )}
      </Await>
      <Await of={useGet<Explanation>(url`/keyspaces/${name}/explain`)}>
        {({ heading, sections, notes }) => (
          <>
            {sections.map(({ title, rows }) => (
              <Card title={title}>
                <dl>{Object.entries(rows).flatMap(([what, answer]) => [<dt>{what}</dt>, <dd>{answer}</dd>])}</dl>
              </Card>
            ))}
            <Card title="Settings">
              {[heading, ...notes].map((text) => (
                <p>{text}</p>
              ))}
            </Card>
          </>
        )}
      </Await>
    </div>
  );
}

function Availability({ cluster, session }: { cluster: Cluster; session: Session }) {
  const sizes = useSizes("keyspaces");
  return (
    <Card title="Availability">
      <Table
        columns={["Keyspace", "State", "Replication", "Replicas up", "More failures survived", "Size of all replicas"]}
        rows={visibleKeyspaces(cluster, session).map((one) => [
          <a href={href("keyspaces", { name: one.name })}>{one.name}</a>,
          one.served ? (
            <Badge tone={one.reachable < one.replicas ? "warn" : "good"}>available</Badge>
          ) : (
            <Badge tone="bad">unavailable</Badge>
          ),
          one.replication,
          `${one.reachable} of ${one.replicas}`,
          one.can_lose,
          sizes.of(one.name),
        ])}
      />
      {sizes.note}
    </Card>
  );
}

export function Keyspaces({ session, query: { name } }: PageProps) {
  return (
    <Await of={useGet<Cluster>("/cluster?detail=1", 3000)}>
      {(cluster) =>
        name ? (
          <Details name={name} cluster={cluster} readable={session.keyspaces.some((one) => one.name === name && one.read_all)} />
        ) : (
          <Availability cluster={cluster} session={session} />
        )
      }
    </Await>
  );
}

import { api, request, useGet, useLoad } from "../api";
import { bytes, duration } from "../format";
import { History } from "../history";
import type { PageProps, Totals } from "../model";
import { Await, Badge, Card, Facts, Table, href } from "../widgets";

interface Member {
  name: string;
  peer: string;
  failure_domain: string;
  data_center: string;
  draining: boolean;
  replicas: number;
  health: { state: string; round_trip_us: number | null } | null;
}

interface Status {
  ready: boolean;
  role: string;
  version: string;
  active_version: number;
  failure_domain: string;
  doors: Record<string, string | null>;
  clock: { synchronized: boolean; bound_ms: number };
  encryption?: { state: string; percent: number };
  totals: Totals;
  leads: number[];
  lanes: { lane: number; busy: number; longest_turn_ms: number }[];
  peers: { name: string; connected: boolean; last_heard_ms: number }[];
  conditions: { name: string; severity: string; since_ms: number; text: string; hint: string }[];
}

const LOG_LINES = 200;

export const NodeLink = ({ name }: { name: string }) => <a href={href("nodes", { name })}>{name}</a>;

function NodeList() {
  return (
    <Card title="All nodes">
      <Await of={useGet<{ nodes: Member[] }>("/nodes", 5000)}>
        {({ nodes }) => (
          <Table
            columns={["Node", "State", "Data center", "Failure domain", "Replicas", "Round trip", "Peer address"]}
            rows={nodes.map(({ name, health, draining, ...one }) => {
              // A node has no verdict on itself.
              const state = health?.state ?? "alive";
              return [
                <NodeLink name={name} />,
                <Badge tone={state !== "alive" ? "bad" : draining ? "warn" : "good"}>{draining ? `${state}, draining` : state}</Badge>,
                one.data_center || null,
                one.failure_domain || null,
                one.replicas,
                health?.round_trip_us ? duration(health.round_trip_us / 1000) : null,
                one.peer,
              ];
            })}
          />
        )}
      </Await>
    </Card>
  );
}

function Summary({ name, status }: { name: string; status: Status }) {
  const { clock, encryption, totals } = status;
  const listeners = Object.entries(status.doors).filter(([, address]) => address);
  return (
    <Card title={`Node ${name}`}>
      <Facts
        rows={{
          State: <Badge tone={status.ready ? "good" : "bad"}>{status.ready ? "ready" : "not ready"}</Badge>,
          Version: `${status.version}, format ${status.active_version}`,
          "Role in main": status.role,
          "Shards led": status.leads.filter((shard) => shard !== 0).length,
          "Failure domain": status.failure_domain || "its own",
          Disk: `${bytes(totals.disk.used ?? 0)} stored, ${bytes(totals.disk.free)} free`,
          Encryption: encryption ? `${encryption.state}, ${encryption.percent} %` : "off",
          Clock: `${clock.synchronized ? "synchronized" : "not synchronized"}, within ${duration(clock.bound_ms)}`,
          Listeners: listeners.map(([protocol, address]) => `${protocol}\u00a0${address}`).join(", "),
        }}
      />
    </Card>
  );
}

function Log({ node }: { node: string }) {
  const loaded = useLoad(async () => (await request("/log", { node })).text(), [node]);
  return (
    <Card title="Recent log, newest first">
      <Await of={loaded}>
        {(text) => (
          <pre class="scroll" tabIndex={0}>
            {text.trimEnd().split("\n").slice(-LOG_LINES).reverse().join("\n")}
          </pre>
        )}
      </Await>
    </Card>
  );
}

function Node({ name, session, query }: PageProps & { name: string }) {
  const loaded = useLoad(() => api<Status>("/status?detail=1", { node: name }), [name], 5000);
  return (
    <Await of={loaded}>
      {(status) => (
        <>
          {session.admin && (
            <p class="row">
              <a href={href("statements", { node: name })}>Slow requests of {name}</a>·
              <a href={href("jobs", { node: name })}>Jobs of {name}</a>·<a href={href("audit", { node: name })}>Audit log of {name}</a>
            </p>
          )}
          {status.conditions.length > 0 && (
            <Card title="Conditions">
              <Table
                columns={["Condition", "For", "Details", "What to do"]}
                rows={status.conditions.map((one) => [
                  <Badge tone={one.severity === "critical" ? "bad" : one.severity === "warning" ? "warn" : "muted"}>{one.name}</Badge>,
                  <span class="nowrap">{duration(one.since_ms)}</span>,
                  one.text,
                  one.hint,
                ])}
              />
            </Card>
          )}
          <div class="columns">
            <Summary name={name} status={status} />
            <Card title="Reactors and peers">
              <Table
                columns={["Reactor", "Busy", "Longest iteration"]}
                rows={status.lanes.map((one) => [one.lane, `${Math.round(100 * one.busy)} %`, duration(one.longest_turn_ms)])}
              />
              <Table
                columns={["Peer", "Connection", "Last heard"]}
                rows={status.peers.map((one) => [
                  <NodeLink name={one.name} />,
                  one.connected ? "open" : "closed",
                  one.last_heard_ms < 0 ? "never" : `${duration(one.last_heard_ms)} ago`,
                ])}
                empty="It has no peers."
              />
            </Card>
          </div>
          <History page="nodes" query={query} nodes={[name]} />
          {session.admin && <Log node={name} />}
        </>
      )}
    </Await>
  );
}

export function Nodes(props: PageProps) {
  return props.query.name ? <Node name={props.query.name} {...props} /> : <NodeList />;
}

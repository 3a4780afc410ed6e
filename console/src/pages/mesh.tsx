import { url, useGet } from "../api";
import { compact } from "../format";
import { Graph, type Vertex } from "../graph";
import type { PageProps } from "../model";
import { Await, Badge, Card, Missing, Table, href } from "../widgets";

interface Service {
  name: string;
  instances: number;
  available: number;
  mtls: boolean;
  policy_version: number | null;
}

interface Traffic {
  source: string;
  destination: string;
  requests: number;
  errors: number;
}

interface Instance {
  id: string;
  address: string;
  health: string;
  available: boolean;
  site: string | null;
  tags: string[];
  checks: { status: string; output: string }[];
}

function vertexOf(name: string, service?: Service): Vertex {
  if (!service) return { name, caption: "not registered", tone: "muted" };
  const { available, instances } = service;
  return {
    name,
    caption: `${available} of ${instances} available`,
    tone: available === 0 ? "bad" : available < instances ? "warn" : "good",
  };
}

function sumOverNodes(traffic: Traffic[]): Traffic[] {
  const pairs = new Map<string, Traffic>();
  for (const one of traffic) {
    const key = `${one.source} ${one.destination}`;
    const { requests = 0, errors = 0 } = pairs.get(key) ?? {};
    pairs.set(key, { ...one, requests: requests + one.requests, errors: errors + one.errors });
  }
  return [...pairs.values()];
}

function ServiceMap({ services }: { services: Service[] }) {
  return (
    <Card title="Service map">
      <Await of={useGet<{ traffic: Traffic[]; unreachable: string[] }>("/mesh/traffic", 3000)}>
        {({ traffic, unreachable }) => {
          const pairs = sumOverNodes(traffic);
          const names = [...new Set(pairs.flatMap((pair) => [pair.source, pair.destination]))];
          return (
            <>
              <Missing nodes={unreachable} />
              <Graph
                label="Calls between services, which the table also lists"
                vertices={names.map((name) =>
                  vertexOf(
                    name,
                    services.find((one) => one.name === name),
                  ),
                )}
                edges={pairs.map((one) => ({
                  from: one.source,
                  to: one.destination,
                  label: compact(one.requests),
                  tone: one.errors > one.requests / 20 ? "bad" : "muted",
                }))}
              />
              <Table
                columns={["Source", "Destination", "Requests since the nodes started", "Errors"]}
                rows={pairs.map((one) => [one.source, one.destination, one.requests, one.errors])}
                empty="No proxy has reported traffic."
              />
            </>
          );
        }}
      </Await>
    </Card>
  );
}

function Instances({ name }: { name: string }) {
  return (
    <Card title={`Instances of ${name}`}>
      <Await of={useGet<{ instances: Instance[] }>(url`/mesh/services/${name}`, 3000)}>
        {({ instances }) => (
          <Table
            columns={["ID", "Address", "Health", "Site", "Tags", "Failing checks"]}
            rows={instances.map((one) => [
              one.id,
              one.address,
              <Badge tone={one.available ? "good" : "bad"}>{!one.available && one.health === "passing" ? "drained" : one.health}</Badge>,
              one.site,
              one.tags.join(", "),
              one.checks.filter((check) => check.status !== "passing").map((check) => <p>{check.output}</p>),
            ])}
          />
        )}
      </Await>
    </Card>
  );
}

export function Mesh({ query }: PageProps) {
  return (
    <Await of={useGet<{ services: Service[]; stale: boolean; age_ms: number }>("/mesh/services", 3000)}>
      {({ services, stale, age_ms }) => (
        <>
          {stale && <p class="warn">This node is cut off, and its registry is {Math.round(age_ms / 1000)} s old.</p>}
          {query.name ? <Instances name={query.name} /> : <ServiceMap services={services} />}
          <Card title="Services">
            <Table
              columns={["Service", "Available", "Mutual TLS", "Policy version"]}
              rows={services.map((one) => [
                <a href={href("mesh", { name: one.name })}>{one.name}</a>,
                `${one.available} of ${one.instances}`,
                one.mtls ? "yes" : "no",
                one.policy_version && <a href={href("policies", { name: one.name })}>{one.policy_version}</a>,
              ])}
            />
          </Card>
        </>
      )}
    </Await>
  );
}

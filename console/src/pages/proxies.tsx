import { url, useGet } from "../api";
import type { PageProps } from "../model";
import { Await, Badge, Card, Input, Missing, Search, Table, href, type Tone } from "../widgets";

interface Proxy {
  id: string;
  service: string;
  agent: string;
  address: string;
  node: string;
  state: string;
  rejection: string | null;
  policies: { service: string; version: number }[];
}

/** In the order in which the table lists them. */
const STATES: Record<string, Tone> = { rejected: "bad", pending: "warn", current: "good" };
const rank = (proxy: Proxy): number => Object.keys(STATES).indexOf(proxy.state);

/** With `service`, only the proxies that use its policy. */
export function ProxyTable({ service }: { service: string }) {
  return (
    <Await of={useGet<{ proxies: Proxy[]; unreachable: string[] }>(url`/mesh/proxies?service=${service}`, 3000)}>
      {({ proxies, unreachable }) => (
        <>
          <Missing nodes={unreachable} />
          <Table
            columns={["Service", "Configuration", "Acknowledged policies", "Proxy", "Address", "Node"]}
            rows={[...proxies]
              .sort((a, b) => rank(a) - rank(b) || a.service.localeCompare(b.service))
              .map((one) => [
                one.service,
                <>
                  <Badge tone={STATES[one.state] ?? "muted"}>{one.state}</Badge>
                  {one.rejection && <p class="bad">{one.rejection}</p>}
                </>,
                one.policies.map((policy) => (
                  <p>
                    <a href={href("policies", { name: policy.service })}>{policy.service}</a>{" "}
                    {policy.version ? `version ${policy.version}` : "default"}
                  </p>
                )),
                <>
                  <p>{one.id}</p>
                  <p class="muted">{one.agent}</p>
                </>,
                one.address,
                one.node,
              ])}
            empty="No proxy is connected."
          />
        </>
      )}
    </Await>
  );
}

export function Proxies({ query: { service = "" } }: PageProps) {
  return (
    <Card title={service ? `Proxies that use ${service}` : "Envoy proxies and gRPC clients"}>
      <Search page="proxies">
        <Input label="Service" value={service} placeholder="any" />
      </Search>
      <ProxyTable service={service} />
    </Card>
  );
}

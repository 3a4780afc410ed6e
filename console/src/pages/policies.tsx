import { useState } from "preact/hooks";
import { api, url, useGet, useLoad } from "../api";
import { time } from "../format";
import type { PageProps } from "../model";
import { Await, Card, Problem, Table, fieldsOf, href, useAction } from "../widgets";
import { ProxyTable } from "./proxies";

interface Version {
  version: number;
  time_s: number;
  user: string | null;
  /** Null if this version deleted it. */
  policy: object | null;
}

interface Applied {
  service: string;
  version: number;
  warnings: string[];
}

const indented = (policy: object): string => JSON.stringify(policy, null, 2);

function Policy({ name }: { name: string }) {
  const action = useAction();
  const [applied, setApplied] = useState<Applied>();
  const loaded = useLoad(() => api<{ versions: Version[] }>(url`/mesh/policies/${name}`), [name, applied]);
  const apply = (event: Event) => {
    event.preventDefault();
    const { policy } = fieldsOf(event);
    action.run(async () => {
      // The body alone says whose policy the API changes.
      if (JSON.parse(policy)?.service?.toLowerCase?.() !== name.toLowerCase()) throw new Error(`"service" must be "${name}".`);
      setApplied(await api<Applied>("/mesh/policies", { body: policy }));
    });
  };
  const restore = (version: number) =>
    confirm(`Apply version ${version} of the policy of ${name}?`) &&
    action.run(() => api<Applied>(url`/mesh/policies/${name}/rollback?version=${version}`, { body: "" }).then(setApplied));
  const remove = () =>
    confirm(`Delete the policy of ${name}? The mesh's defaults then apply, also to who may call it.`) &&
    action.run(() => api<Applied>(url`/mesh/policies/${name}`, { method: "DELETE" }).then(setApplied));
  return (
    <>
      <Problem error={action.error} />
      {applied && <p class="good">Version {applied.version} is stored.</p>}
      {applied?.warnings.map((warning) => <p class="warn">{warning}</p>)}
      <Await of={loaded}>
        {({ versions }) => {
          const current = versions.at(-1);
          return (
            <div class="columns">
              <Card title={current?.policy ? `Policy of ${name}, version ${current.version}` : `${name} has no policy`}>
                <form onSubmit={apply}>
                  <label>
                    JSON
                    <textarea name="policy" rows={16} defaultValue={indented(current?.policy ?? { service: name })} spellcheck={false} />
                  </label>
                  <button disabled={action.busy}>Apply</button>
                </form>
                {current?.policy && (
                  <div class="row">
                    <button onClick={remove} disabled={action.busy}>
                      Delete
                    </button>
                  </div>
                )}
              </Card>
              <Card title="History">
                <Table
                  columns={["Version", "Time", "User", "Policy", ""]}
                  rows={[...versions].reverse().map((one) => [
                    one.version,
                    time(one.time_s * 1000),
                    one.user,
                    one.policy ? (
                      <details>
                        <summary>JSON</summary>
                        <pre>{indented(one.policy)}</pre>
                      </details>
                    ) : (
                      "deleted"
                    ),
                    one !== current && one.policy !== null && (
                      <button onClick={() => restore(one.version)} disabled={action.busy}>
                        Restore
                      </button>
                    ),
                  ])}
                />
              </Card>
            </div>
          );
        }}
      </Await>
      <Card title="Proxies that use it">
        <ProxyTable service={name} />
      </Card>
    </>
  );
}

function PolicyList() {
  return (
    <Card title="Traffic policies by service">
      <Await of={useGet<{ services: { name: string; mtls: boolean; policy_version: number | null }[] }>("/mesh/services", 5000)}>
        {({ services }) => (
          <Table
            columns={["Service", "Policy", "Mutual TLS"]}
            rows={services.map(({ name, mtls, policy_version }) => [
              <a href={href("policies", { name })}>{name}</a>,
              policy_version === null ? <span class="muted">default</span> : `version ${policy_version}`,
              mtls ? "yes" : "no",
            ])}
            empty="No service is registered."
          />
        )}
      </Await>
    </Card>
  );
}

export const Policies = ({ query }: PageProps) => (query.name ? <Policy name={query.name} /> : <PolicyList />);

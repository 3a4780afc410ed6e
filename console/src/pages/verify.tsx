import { useRef } from "preact/hooks";
import { api, url, useLoad } from "../api";
import { time } from "../format";
import type { PageProps } from "../model";
import { Await, Badge, Card, Choice, Input, Problem, Table, fieldsOf, href, useAction, type Tone } from "../widgets";

interface Run {
  id: number;
  keyspace: string;
  user: string | null;
  started_ms: number;
  duration_s: number;
  state: string;
}

interface Details extends Run {
  log: string;
  report: null | {
    subject: string;
    explanation: string;
    workloads: {
      name: string;
      verdict: string;
      checked: string;
      succeeded: number;
      failed: number;
      unknown: number;
      explanation: string;
      anomalies: { kind: string; explanation: string }[];
    }[];
    guarantees: { question: string; statement: string; verdict: string; evidence: string }[];
  };
}

const TONES: Record<string, Tone> = { valid: "good", violated: "bad", failed: "bad", undecided: "warn" };

const Verdict = ({ of }: { of: string }) => <Badge tone={TONES[of] ?? "muted"}>{of}</Badge>;

const isActive = ({ state }: Run): boolean => state === "running" || state === "stopping";

function Report({ report: { workloads, guarantees } }: { report: NonNullable<Details["report"]> }) {
  const anomalies = workloads.flatMap(({ name, anomalies }) => anomalies.map((one) => [name, one.kind, one.explanation]));
  return (
    <>
      <Card title="Workloads">
        <Table
          columns={["Workload", "Verdict", "Checked as", "Succeeded", "Failed", "Unknown", "Explanation"]}
          rows={workloads.map((one) => [
            one.name,
            <Verdict of={one.verdict} />,
            one.checked,
            one.succeeded,
            one.failed,
            one.unknown,
            one.explanation || null,
          ])}
        />
        {anomalies.length > 0 && <Table columns={["Workload", "Anomaly", "Explanation"]} rows={anomalies} />}
      </Card>
      <Card title="Guarantees">
        <Table
          columns={["Question", "Statement", "Verdict", "Evidence"]}
          rows={guarantees.map((one) => [one.question, one.statement, <Verdict of={one.verdict} />, one.evidence])}
        />
      </Card>
    </>
  );
}

function RunDetails({ node, id }: { node: string; id: string }) {
  const last = useRef<Details>(null);
  const action = useAction();
  const path = url`/verify/${id}`;
  const loaded = useLoad(
    async () => (last.current && !isActive(last.current) ? last.current : (last.current = await api<Details>(path, { node }))),
    [],
    1000,
  );
  return (
    <Await of={loaded}>
      {(run) => (
        <>
          <Card title={`Run ${run.id} on ${node}: ${run.keyspace}`}>
            <div class="row">
              <Verdict of={run.state} />
              {run.report?.explanation || run.report?.subject}
              {run.state === "running" && <button onClick={() => action.run(() => api(path, { method: "DELETE", node }))}>Stop</button>}
            </div>
            <Problem error={action.error} />
            <pre class="scroll muted" tabIndex={0}>
              {run.log}
            </pre>
          </Card>
          {run.report && <Report report={run.report} />}
        </>
      )}
    </Await>
  );
}

export function Verify({ session, query }: PageProps) {
  // The runs are those of one node, also behind a load balancer.
  const { current: node } = useRef(query.node ?? session.node);
  const runs = useLoad(() => api<{ runs: Run[] }>("/verify", { node }), [], 2000);
  const action = useAction();
  const names = session.keyspaces.map(({ name }) => name).filter((name) => !name.startsWith("verify-k"));
  const start = (event: Event) => {
    event.preventDefault();
    const { seconds, ...fields } = fieldsOf(event);
    action.run(async () => {
      const { id } = await api<Run>("/verify", { body: { ...fields, duration_s: seconds }, node });
      location.hash = href("verify", { node, run: String(id) });
    });
  };
  return (
    <>
      <div class="columns">
        <Card title="Check a keyspace's guarantees">
          <p class="muted">
            Node {node} sends about 400 requests a second through every node, and checks their history. It works on scratch data, removes
            that afterwards, and injects no faults.
          </p>
          <form onSubmit={start}>
            <Choice label="Keyspace" value="main" options={names} />
            <Choice label="Seconds" value="30" options={["3", "10", "30", "60", "300"]} />
            <Input label="Workload" value="" placeholder="all that suit it" />
            {session.user && (
              <>
                <Input label="User" value={session.user} />
                <label>
                  Password
                  <input name="password" type="password" autocomplete="current-password" required />
                </label>
              </>
            )}
            <button disabled={runs.data?.runs.some(isActive)}>Start</button>
          </form>
          <Problem error={action.error} />
        </Card>
        <Card title={`Runs on ${node}`}>
          <Await of={runs}>
            {({ runs }) => (
              <Table
                columns={["Run", "Keyspace", "Started", "By", "Result"]}
                rows={runs.map((run) => [
                  <a href={href("verify", { node, run: String(run.id) })}>Run {run.id}</a>,
                  run.keyspace,
                  time(run.started_ms),
                  run.user,
                  <Verdict of={run.state} />,
                ])}
              />
            )}
          </Await>
        </Card>
      </div>
      {query.run && <RunDetails node={node} id={query.run} />}
    </>
  );
}

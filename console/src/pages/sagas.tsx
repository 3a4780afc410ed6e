import { url, useGet } from "../api";
import { time } from "../format";
import { Graph } from "../graph";
import { keyspaceNames, type PageProps } from "../model";
import { Await, Badge, Card, Choice, Search, Table, href, type Tone } from "../widgets";

interface Summary {
  id: string;
  saga: string;
  state: string;
  begun_ms: number;
  ended_ms: number;
}

interface Part {
  state: string;
  attempts: number;
  trouble?: string;
}

interface Step {
  id: string;
  after: string[];
  do: Part;
  undo: Part;
  output: unknown;
}

const TONES: Partial<Record<string, Tone>> = {
  completed: "good",
  done: "good",
  stuck: "bad",
  failed: "bad",
  refused: "bad",
  idle: "muted",
};
const toneOf = (state: string): Tone => TONES[state] ?? "warn";
const stateOf = (step: Step): string => (step.undo.state === "idle" ? step.do.state : `compensation ${step.undo.state}`);

function Saga({ keyspace, id }: { keyspace: string; id: string }) {
  return (
    <Await of={useGet<Summary & { input: unknown; steps: Step[] }>(url`/keyspaces/${keyspace}/sagas/${id}`, 2000)}>
      {({ saga, state, input, steps }) => (
        <Card title={`${saga}: ${id}`}>
          <p>
            <Badge tone={toneOf(state)}>{state}</Badge>
          </p>
          <Graph
            label="The steps, which the table also lists"
            vertices={steps.map((step) => ({ name: step.id, caption: stateOf(step), tone: toneOf(stateOf(step)) }))}
            edges={steps.flatMap((step) => step.after.map((from) => ({ from, to: step.id })))}
          />
          <Table
            columns={["Step", "After", "State", "Attempts", "Result"]}
            rows={steps.map((step) => [
              step.id,
              step.after.join(", ") || null,
              stateOf(step),
              step.do.attempts,
              step.undo.trouble || step.do.trouble || (step.output === null ? null : <pre>{JSON.stringify(step.output)}</pre>),
            ])}
          />
          <pre>Input: {JSON.stringify(input, null, 2)}</pre>
        </Card>
      )}
    </Await>
  );
}

function SagaList({ keyspace, state, after }: { keyspace: string; state: string; after: string }) {
  return (
    <Card title={`Sagas in ${keyspace}`}>
      <Await of={useGet<{ sagas: Summary[]; next: string }>(url`/keyspaces/${keyspace}/sagas?state=${state}&after=${after}`, 5000)}>
        {({ sagas, next }) => (
          <>
            <Table
              columns={["ID", "Definition", "State", "Started", "Ended"]}
              rows={sagas.map((one) => [
                <a href={href("sagas", { keyspace, id: one.id })}>{one.id}</a>,
                one.saga,
                <Badge tone={toneOf(one.state)}>{one.state}</Badge>,
                time(one.begun_ms),
                time(one.ended_ms),
              ])}
            />
            {next && <a href={href("sagas", { keyspace, state, after: next })}>Next page</a>}
          </>
        )}
      </Await>
    </Card>
  );
}

export function Sagas({ session, query }: PageProps) {
  const names = keyspaceNames(session, ["range"], "sagas");
  const { keyspace = names[0], id, state = "", after = "" } = query;
  if (!keyspace) return <p class="muted">No saga has been defined yet.</p>;
  if (id) return <Saga keyspace={keyspace} id={id} />;
  return (
    <>
      <Search page="sagas">
        <Choice label="Keyspace" value={keyspace} options={names} />
        <Choice label="State" value={state} options={["", "running", "compensating", "stuck", "completed", "compensated"]} />
      </Search>
      <SagaList keyspace={keyspace} state={state} after={after} />
    </>
  );
}

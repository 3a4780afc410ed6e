import { fromNodes, url, useLoad } from "../api";
import { sum, time } from "../format";
import type { PageProps } from "../model";
import { NodeScope } from "../node_scope";
import { Await, Card, Choice, Input, Missing, Table } from "../widgets";
import { NodeLink } from "./nodes";

interface Entry {
  unix_ms: number;
  door: string;
  client: string;
  user: string;
  action: string;
  object: string;
  outcome: string;
  left_out?: number;
}

const LINES = 1000;
const ROWS_MAX = 500;

/** The admin API records the JSON of an error, which may be cut short. */
function reasonOf(outcome: string): string {
  const quoted = /"message":("(?:[^"\\]|\\.)*")/.exec(outcome);
  try {
    return (quoted && JSON.parse(quoted[1])) || outcome;
  } catch {
    return outcome;
  }
}

function Entries({ nodes, text, failed }: { nodes: string[]; text: string; failed: boolean }) {
  const loaded = useLoad(() => fromNodes<{ entries: Entry[] }>(nodes, () => url`/audit?lines=${LINES}`), []);
  const matches = ({ user, action, object, client, door, outcome }: Entry) =>
    (!failed || outcome !== "ok") && [user, action, object, client, door, outcome].join("\n").toLowerCase().includes(text.toLowerCase());
  return (
    <Card title="Newest entries">
      <Await of={loaded}>
        {({ responses, missing }) => {
          const all = responses.flatMap(({ node, entries }) => entries.map((one) => ({ ...one, node })));
          const found = all.filter(matches).sort((a, b) => b.unix_ms - a.unix_ms);
          const lost = sum(all.map((one) => one.left_out ?? 0));
          return (
            <>
              <Missing nodes={missing} />
              {lost > 0 && <p class="warn">The nodes left out {lost} entries, because there were too many or a disk failed.</p>}
              <Table
                columns={["Time", "Node", "User", "Protocol", "Action", "Object", "Outcome", "Client"]}
                rows={found
                  .slice(0, ROWS_MAX)
                  .map((one) => [
                    <span class="nowrap">{time(one.unix_ms)}</span>,
                    <NodeLink name={one.node} />,
                    one.user || null,
                    one.door,
                    one.action,
                    one.object || null,
                    <span class={one.outcome === "ok" ? "good" : "bad"}>{reasonOf(one.outcome)}</span>,
                    one.client,
                  ])}
                empty="No entry matches. The log is written while authentication is enabled."
              />
              <p class="muted">
                This searches the last {LINES} entries of each node, and shows at most {ROWS_MAX}.
              </p>
            </>
          );
        }}
      </Await>
    </Card>
  );
}

export function Audit(props: PageProps) {
  const { text = "", outcome = "" } = props.query;
  const fields = (
    <>
      <Choice label="Outcome" value={outcome} options={["", "failed"]} />
      <Input label="Text" value={text} />
    </>
  );
  return (
    <NodeScope page="audit" fields={fields} {...props}>
      {(nodes) => <Entries nodes={nodes} text={text} failed={outcome === "failed"} />}
    </NodeScope>
  );
}

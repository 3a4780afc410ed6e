import { useState } from "preact/hooks";
import { api, fromNodes, url, useGet, useLoad } from "../api";
import { compact, duration, shorten, time } from "../format";
import type { PageProps } from "../model";
import { NodeScope } from "../node_scope";
import { Await, Badge, Card, Missing, Problem, Table, useAction } from "../widgets";
import { NodeLink } from "./nodes";

interface SqlSession {
  process: number;
  statement: string;
  database: string;
  user: string;
  application: string;
  client: string;
  state: string;
  wait: string | null;
  blocked_by: number[];
  statement_ms: number | null;
  transaction_ms: number | null;
  query: string;
}

interface TopStatement {
  database: string;
  user: string;
  query: string;
  calls: number;
  total_ms: number;
  max_ms: number;
  rows: number;
}

interface SlowRequest {
  at_ms: number;
  door: string;
  request: string[];
  took_ms: number;
  waited_ms: Record<string, number>;
  outcome: string;
  client: string;
}

const SLOW_ROWS_MAX = 200;

const Gaps = ({ gaps }: { gaps: string[] }) => (gaps.length > 0 ? <p class="warn">This is incomplete: {gaps.join("; ")}.</p> : null);

const Took = ({ ms }: { ms: number | null }) => <span class="nowrap">{ms === null ? "–" : duration(ms)}</span>;

function Running() {
  const loaded = useGet<{ sessions: SqlSession[]; truncated: boolean; idle: number; gaps: string[] }>("/statements", 2000);
  const action = useAction();
  const [outcome, setOutcome] = useState("");
  const signal = ({ process, statement, query }: SqlSession, verb: "cancel" | "terminate") => {
    const question = verb === "cancel" ? "Cancel this statement?" : "End this session, and roll back its transaction?";
    if (!confirm(`${question}\n\n${shorten(query, 300)}`)) return;
    action.run(async () => {
      const { signalled } = await api<{ signalled: boolean }>(url`/statements/${process}/${verb}`, { body: { statement } });
      setOutcome(signalled ? `Process ${process} was told to stop.` : `Process ${process} had already finished that statement.`);
    });
  };
  return (
    <Card title="Running SQL statements and open transactions">
      <Problem error={action.error} />
      {outcome && <p role="status">{outcome}</p>}
      <Await of={loaded}>
        {({ sessions, truncated, idle, gaps }) => (
          <>
            <Gaps gaps={gaps} />
            <Table
              columns={["Process", "Client", "State", "Running for", "Transaction", "Statement", ""]}
              rows={sessions.map((one) => [
                one.process,
                <>
                  {one.user} on {one.database}
                  <div class="muted">{[one.application, one.client].filter(Boolean).join(", ")}</div>
                </>,
                <>
                  <Badge tone={one.state === "active" && one.blocked_by.length === 0 ? "good" : "warn"}>{one.state}</Badge>
                  {one.state === "active" && one.wait && (
                    <div class="muted">
                      waits for {one.wait}
                      {one.blocked_by.length > 0 && ` of ${one.blocked_by.join(", ")}`}
                    </div>
                  )}
                </>,
                <Took ms={one.state === "active" ? one.statement_ms : null} />,
                <Took ms={one.transaction_ms} />,
                <pre>{one.query}</pre>,
                <div class="actions">
                  {one.state === "active" && <button onClick={() => signal(one, "cancel")}>Cancel</button>}
                  <button onClick={() => signal(one, "terminate")}>End session</button>
                </div>,
              ])}
              empty="No statement is running."
            />
            <p class="muted">
              {truncated && `Only the oldest ${sessions.length} are shown. `}Idle sessions: {idle}
            </p>
          </>
        )}
      </Await>
    </Card>
  );
}

function Top() {
  return (
    <Card title="SQL statements by total time">
      <Await of={useGet<{ statements: TopStatement[]; gaps: string[] }>("/statements/top", 30_000)}>
        {({ statements, gaps }) => (
          <>
            <Gaps gaps={gaps} />
            <Table
              columns={["Statement", "Client", "Calls", "Total", "Mean", "Longest", "Rows"]}
              rows={statements.map((one) => [
                <pre>{shorten(one.query, 1000)}</pre>,
                `${one.user} on ${one.database}`,
                compact(one.calls),
                <Took ms={one.total_ms} />,
                <Took ms={one.total_ms / one.calls} />,
                <Took ms={one.max_ms} />,
                compact(one.rows),
              ])}
            />
            <p class="muted">This covers the databases in which you have run CREATE EXTENSION pg_stat_statements.</p>
          </>
        )}
      </Await>
    </Card>
  );
}

function Slow({ nodes }: { nodes: string[] }) {
  const loaded = useLoad(() => fromNodes<{ slow_ms: number; operations: SlowRequest[] }>(nodes, () => "/slow"), [], 10_000);
  const waits = ({ waited_ms }: SlowRequest) =>
    Object.entries(waited_ms)
      .sort((a, b) => b[1] - a[1])
      .map(([what, ms]) => `${what} ${duration(ms)}`)
      .join("\n");
  return (
    <Await of={loaded}>
      {({ responses, missing }) => (
        <>
          <Missing nodes={missing} />
          <Table
            columns={["Time", "Node", "Protocol", "Request", "Took", "Waited for", "Outcome", "Client"]}
            rows={responses
              .flatMap(({ node, operations }) => operations.map((one) => ({ ...one, node })))
              .sort((a, b) => b.at_ms - a.at_ms)
              .slice(0, SLOW_ROWS_MAX)
              .map((one) => [
                <span class="nowrap">{time(one.at_ms)}</span>,
                <NodeLink name={one.node} />,
                one.door,
                <pre>{one.request.join(" ")}</pre>,
                <Took ms={one.took_ms} />,
                waits(one) || null,
                one.outcome,
                one.client,
              ])}
          />
          <p class="muted">
            {responses[0].slow_ms > 0
              ? `A request is slow after ${duration(responses[0].slow_ms)} (the setting slow_operation).`
              : "The setting slow_operation is 0, so none are recorded."}
          </p>
        </>
      )}
    </Await>
  );
}

export function Statements(props: PageProps) {
  return (
    <>
      <Running />
      {props.session.admin && (
        <Card title="Slow requests of all protocols">
          <NodeScope page="statements" {...props}>
            {(nodes) => <Slow nodes={nodes} />}
          </NodeScope>
        </Card>
      )}
      <Top />
    </>
  );
}

import { fromNodes, useLoad } from "../api";
import { bytes, compact, duration } from "../format";
import type { PageProps } from "../model";
import { NodeScope } from "../node_scope";
import { Await, Badge, Card, Choice, Missing, Table, type Tone } from "../widgets";
import { NodeLink } from "./nodes";

interface Job {
  job: string;
  subject: string;
  state: string;
  unit: string;
  done: number;
  backlog: number;
  position: string;
  since_progress_ms: number;
  error: string;
}

/** In the order in which they are listed. */
const STATES: Record<string, Tone> = { stalled: "bad", retrying: "warn", running: "good", idle: "muted" };
const ROWS_MAX = 500;

function JobList({ nodes, all }: { nodes: string[]; all: boolean }) {
  const loaded = useLoad(
    () => fromNodes<{ jobs: Job[]; unresponsive_reactors: number[] }>(nodes, () => (all ? "/jobs?all=1" : "/jobs")),
    [],
    5000,
  );
  const rank = (job: Job) => Object.keys(STATES).indexOf(job.state);
  const amount = (count: number, { unit }: Job) => <span class="nowrap">{unit === "bytes" ? bytes(count) : compact(count)}</span>;
  return (
    <Card title="Background jobs">
      <Await of={loaded}>
        {({ responses, missing }) => {
          const jobs = responses.flatMap(({ node, jobs }) => jobs.map((job) => ({ ...job, node }))).sort((a, b) => rank(a) - rank(b));
          const stuck = responses.flatMap((one) => one.unresponsive_reactors.map((reactor) => `reactor ${reactor} of ${one.node}`));
          return (
            <>
              <Missing nodes={[...missing, ...stuck]} />
              <Table
                columns={["Node", "Job", "Subject", "State", "Done", "Left", "Last progress", "Position or error"]}
                rows={jobs
                  .slice(0, ROWS_MAX)
                  .map((one) => [
                    <NodeLink name={one.node} />,
                    one.job,
                    one.subject,
                    <Badge tone={STATES[one.state] ?? "muted"}>{one.state}</Badge>,
                    amount(one.done, one),
                    amount(one.backlog, one),
                    one.state === "idle" ? null : `${duration(one.since_progress_ms)} ago`,
                    one.error ? <span class="bad">{one.error}</span> : one.position || null,
                  ])}
                empty="No job has work to do."
              />
              {jobs.length > ROWS_MAX && (
                <p class="muted">
                  The first {ROWS_MAX} of {jobs.length} are shown.
                </p>
              )}
            </>
          );
        }}
      </Await>
    </Card>
  );
}

export function Jobs(props: PageProps) {
  const { jobs = "with work" } = props.query;
  return (
    <NodeScope page="jobs" fields={<Choice label="Jobs" value={jobs} options={["with work", "all"]} />} {...props}>
      {(nodes) => <JobList nodes={nodes} all={jobs === "all"} />}
    </NodeScope>
  );
}

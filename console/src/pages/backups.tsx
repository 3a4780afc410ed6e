import { useState } from "preact/hooks";
import { api, url, useLoad } from "../api";
import { bytes, duration, time } from "../format";
import { Await, Badge, Card, Facts, Problem, Table, useAction, type Tone } from "../widgets";
import { NodeLink } from "./nodes";

interface Run {
  number: number;
  state: string;
  node: string;
  started_ms: number;
  ended_ms: number | null;
  backup: string | null;
  incremental: boolean;
  verified: boolean;
  stored_bytes: number;
  error: string | null;
}

interface Schedule {
  name: string;
  destination: string;
  every: string | null;
  cron: string | null;
  keyspaces: string[];
  keep: number | null;
  keep_for: string | null;
  archive: boolean;
  encrypted: boolean;
  paused: boolean;
  state: string;
  next_run_ms: number | null;
  archived_until_ms: number | null;
  archive_error: string | null;
  last_success: Run | null;
  runs: Run[];
}

const TONES: Record<string, Tone> = { succeeded: "good", idle: "good", failed: "bad", failing: "bad", overdue: "bad", interrupted: "warn" };

const State = ({ of }: { of: string }) => <Badge tone={TONES[of] ?? "muted"}>{of}</Badge>;

function ScheduleCard({ schedule, send }: { schedule: Schedule; send: (verb: string) => void }) {
  const { keep, keep_for, paused } = schedule;
  return (
    <Card title={schedule.name}>
      <div class="row">
        <State of={schedule.state} />
        <button disabled={schedule.state === "running"} onClick={() => send("run")}>
          Back up now
        </button>
        <button onClick={() => send(paused ? "resume" : "pause")}>{paused ? "Resume" : "Pause"}</button>
      </div>
      <Facts
        rows={{
          Destination: schedule.destination + (schedule.encrypted ? " (encrypted)" : ""),
          Keyspaces: schedule.keyspaces.join(", ") || "all",
          Schedule: schedule.every ? `every ${schedule.every}` : `${schedule.cron} (cron, UTC)`,
          Retention: [keep && `the last ${keep}`, keep_for && `all of the last ${keep_for}`].filter(Boolean).join(", and ") || "all",
          "Last success": time(schedule.last_success?.ended_ms ?? 0),
          "Next backup": time(schedule.next_run_ms ?? 0),
          "Archived until": schedule.archive ? time(schedule.archived_until_ms ?? 0) : "no archive",
        }}
      />
      {schedule.archive_error && <p class="bad">{schedule.archive_error}</p>}
      <Table
        columns={["Run", "Result", "Started", "Took", "Node", "Kind", "Stored", "Backup or error"]}
        rows={schedule.runs.map((run) => [
          run.number,
          <State of={run.state} />,
          <span class="nowrap">{time(run.started_ms)}</span>,
          run.ended_ms ? duration(run.ended_ms - run.started_ms) : null,
          <NodeLink name={run.node} />,
          run.state === "succeeded" ? (run.incremental ? "incremental" : "full") + (run.verified ? ", verified" : "") : null,
          run.state === "succeeded" ? bytes(run.stored_bytes) : null,
          run.error ? <span class="bad">{run.error}</span> : run.backup,
        ])}
        empty="It has not run yet."
      />
    </Card>
  );
}

export function Backups() {
  const [changes, setChanges] = useState(0);
  const loaded = useLoad(() => api<{ schedules: Schedule[] }>("/backup-schedules"), [changes], 3000);
  const action = useAction();
  const send = (name: string, verb: string) =>
    action.run(async () => {
      await api(url`/backup-schedules/${name}/${verb}`, { body: "" });
      setChanges(changes + 1);
    });
  return (
    <>
      <Problem error={action.error} />
      <Await of={loaded}>
        {({ schedules }) =>
          schedules.length > 0 ? (
            schedules.map((one) => <ScheduleCard key={one.name} schedule={one} send={(verb) => send(one.name, verb)} />)
          ) : (
            <Card title="No backup is scheduled">
              <p>Create a schedule with this command:</p>
              <pre>coterie backup schedule create nightly --to DESTINATION --every 24h</pre>
            </Card>
          )
        }
      </Await>
    </>
  );
}

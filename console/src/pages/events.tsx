import { url, useGet } from "../api";
import { time } from "../format";
import { keyspaceNames, type PageProps } from "../model";
import { Await, Card, Choice, Input, Search, Table, href } from "../widgets";

interface EventPage {
  events: { revision: number; type: string; time_ms: number; data: unknown; shredded?: boolean }[];
  next: number;
  more: boolean;
}

function Stream({ keyspace, stream, from }: { keyspace: string; stream: string; from: string }) {
  return (
    <Card title={stream}>
      <Await of={useGet<EventPage>(url`/events/${keyspace}/read?stream=${stream}&from=${from}&count=100`, 5000)}>
        {({ events, next, more }) => (
          <>
            <Table
              columns={["Revision", "Time", "Type", "Data"]}
              rows={events.map((one) => [
                one.revision,
                time(one.time_ms),
                one.type,
                one.shredded ? <i>shredded</i> : <pre>{JSON.stringify(one.data)}</pre>,
              ])}
            />
            {more && <a href={href("events", { keyspace, stream, from: `${next}` })}>Next page</a>}
          </>
        )}
      </Await>
    </Card>
  );
}

function Streams({ keyspace, after }: { keyspace: string; after: string }) {
  return (
    <Card title={`Streams of ${keyspace}`}>
      <Await
        of={useGet<{ streams: { stream: string; next: number; state: string }[]; more: boolean }>(
          url`/events/${keyspace}/streams?after=${after}`,
        )}
      >
        {({ streams, more }) => (
          <>
            <Table
              columns={["Stream", "Next revision", "State"]}
              rows={streams.map(({ stream, next, state }) => [<a href={href("events", { keyspace, stream })}>{stream}</a>, next, state])}
            />
            {more && <a href={href("events", { keyspace, after: streams.at(-1)?.stream ?? after })}>Next page</a>}
          </>
        )}
      </Await>
    </Card>
  );
}

export function Events({ session, query }: PageProps) {
  const names = keyspaceNames(session, ["events"], "events");
  const { keyspace = names[0], stream = "", after = "", from = "0" } = query;
  if (!keyspace) return <p class="muted">There is no keyspace of events yet.</p>;
  return (
    <>
      <Search page="events">
        <Choice label="Keyspace" value={keyspace} options={names} />
        <Input label="Stream" value={stream} />
      </Search>
      {stream ? <Stream keyspace={keyspace} stream={stream} from={from} /> : <Streams keyspace={keyspace} after={after} />}
    </>
  );
}

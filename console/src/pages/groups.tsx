import { api, fromAllNodes, url, useLoad } from "../api";
import { sum, time } from "../format";
import type { PageProps } from "../model";
import { Await, Card, Input, Missing, Search, Table, href } from "../widgets";

const PAGE = 25;

interface Partition {
  leader: string | null;
  start?: number;
  end?: number;
}

interface Position {
  stream: string;
  partition: number;
  offset: number;
  committed_ms: number;
}

/** Only a partition's leader knows its offsets. One whose leader does not respond has none. */
async function partitionsOf(topic: string): Promise<Partition[]> {
  const from = (node?: string) => api<{ all: Partition[] }>(url`/streams/${topic}`, { node }).then(({ all }) => all);
  const known = await from();
  const leaders = new Set(known.flatMap(({ leader, end }) => (leader && end === undefined ? [leader] : [])));
  const views = [known, ...(await Promise.all([...leaders].map((node) => from(node).catch((): Partition[] => []))))];
  return known.map((one, i) => views.map((view) => view[i]).find((seen) => seen?.end !== undefined) ?? one);
}

/** `topics` holds the requests that the groups of one page share. */
async function positionsOf(group: string, topics = new Map<string, Promise<Partition[]>>()) {
  const { positions } = await api<{ positions: Position[] }>(url`/groups/${group}`);
  return Promise.all(
    positions.map(async (position) => {
      const { stream, partition, offset } = position;
      const partitions = topics.get(stream) ?? partitionsOf(stream).catch((): Partition[] => []);
      topics.set(stream, partitions);
      const { start = 0, end } = (await partitions)[partition] ?? {};
      return { ...position, end, lag: end === undefined ? undefined : Math.max(0, end - Math.max(offset, start)) };
    }),
  );
}

function totalLag(positions: { lag?: number }[]): string {
  const total = sum(positions.map(({ lag }) => lag ?? 0));
  return positions.some(({ lag }) => lag === undefined) ? `at least ${total}` : `${total}`;
}

async function loadGroups(search: string, first: number) {
  const { responses, missing } = await fromAllNodes<{ groups: string[] }>("/groups");
  const coordinators = new Map(responses.flatMap(({ groups, node }) => groups.map((group) => [group, node] as const)));
  const names = [...coordinators.keys()].filter((name) => name.includes(search)).sort();
  const topics = new Map<string, Promise<Partition[]>>();
  const groups = await Promise.all(
    names.slice(first, first + PAGE).map(async (name) => ({
      name,
      coordinator: coordinators.get(name),
      positions: await positionsOf(name, topics).catch(() => undefined),
    })),
  );
  return { groups, count: names.length, missing };
}

function GroupList({ search, first }: { search: string; first: number }) {
  const page = (from: number) => href("groups", { search, from: `${from}` });
  return (
    <Card title="Groups">
      <Search page="groups">
        <Input label="Search" value={search} placeholder="part of a name" />
      </Search>
      <Await of={useLoad(() => loadGroups(search, first), [search, first], 5000)}>
        {({ groups, count, missing }) => (
          <>
            <Missing nodes={missing} />
            <Table
              columns={["Group", "Topics", "Lag in records", "Last commit", "Coordinator"]}
              rows={groups.map(({ name, coordinator, positions }) => [
                <a href={href("groups", { name })}>{name}</a>,
                [...new Set(positions?.map((one) => one.stream))].join(", ") || null,
                !positions ? <span class="warn">unknown</span> : positions.length > 0 ? totalLag(positions) : null,
                time((positions ?? []).reduce((last, one) => Math.max(last, one.committed_ms), 0)),
                coordinator,
              ])}
            />
            {count > PAGE && (
              <div class="row">
                <span class="muted">
                  {first + 1} to {first + groups.length} of {count}
                </span>
                {first > 0 && <a href={page(Math.max(0, first - PAGE))}>Previous page</a>}
                {first + PAGE < count && <a href={page(first + PAGE)}>Next page</a>}
              </div>
            )}
          </>
        )}
      </Await>
    </Card>
  );
}

function Group({ name }: { name: string }) {
  return (
    <Card title={`Offsets of ${name}`}>
      <Await of={useLoad(() => positionsOf(name), [name], 3000)}>
        {(positions) => (
          <>
            {positions.length > 0 && <p>The lag is {totalLag(positions)} records, over the partitions that have a committed offset.</p>}
            <Table
              columns={["Topic", "Partition", "Committed offset", "End offset", "Lag", "Committed at"]}
              rows={positions.map(({ stream, partition, offset, end, lag, committed_ms }) => [
                <a href={href("topics", { name: stream })}>{stream}</a>,
                partition,
                <a href={href("topics", { name: stream, partition: `${partition}`, from: `${offset}` })}>{offset}</a>,
                end,
                lag,
                time(committed_ms),
              ])}
              empty="It has committed no offset in a topic that you may read."
            />
          </>
        )}
      </Await>
    </Card>
  );
}

export const Groups = ({ query }: PageProps) =>
  query.name ? <Group name={query.name} /> : <GroupList search={query.search ?? ""} first={Math.max(0, Number(query.from) || 0)} />;

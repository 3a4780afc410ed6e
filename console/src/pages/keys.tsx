import { api, url, useGet, useLoad } from "../api";
import { keyspaceNames, type PageProps } from "../model";
import { Await, Card, Choice, Input, Search, Table, href } from "../widgets";

interface Listing {
  keys: string[];
  cursor: string | null;
}

/** One step of a scan may find few keys or none, so several steps make a page. */
async function scan(keyspace: string, prefix: string, cursor: string): Promise<Listing> {
  const page: Listing = { keys: [], cursor };
  for (let step = 0; step < 32 && page.cursor !== null && page.keys.length < 100; step++) {
    const next = await api<Listing>(url`/keyspaces/${keyspace}/keys?prefix=${prefix}&cursor=${page.cursor}`);
    page.keys = [...page.keys, ...next.keys].sort();
    page.cursor = next.cursor;
  }
  return page;
}

function Value({ keyspace, name }: { keyspace: string; name: string }) {
  return (
    <Card title={name}>
      <Await of={useGet<{ type: string; value: string; truncated: boolean }>(url`/keyspaces/${keyspace}/value?key=${name}`)}>
        {({ type, value, truncated }) => (
          <>
            <p class="muted">
              {type}
              {truncated ? ", the first 64 KiB" : type !== "string" && ", up to about 100 elements"}
            </p>
            <pre class="scroll" tabIndex={0}>
              {value}
            </pre>
          </>
        )}
      </Await>
    </Card>
  );
}

export function Keys({ session, query }: PageProps) {
  const names = keyspaceNames(session, ["usual", "range", "slot"], "main");
  const { keyspace = names[0], prefix = "", cursor = "0" } = query;
  return (
    <>
      <Search page="keys">
        <Choice label="Keyspace" value={keyspace} options={names} />
        <Input label="Prefix" value={prefix} />
      </Search>
      <div class="columns">
        <Card title={`Keys of ${keyspace}`}>
          <Await of={useLoad(() => scan(keyspace, prefix, cursor), [keyspace])}>
            {(page) => (
              <>
                <Table
                  columns={["Key"]}
                  rows={page.keys.map((key) => [<a href={href("keys", { keyspace, prefix, cursor, key })}>{key || '""'}</a>])}
                  empty={page.cursor ? "None was found in this part of the keyspace." : undefined}
                />
                {page.cursor && <a href={href("keys", { keyspace, prefix, cursor: page.cursor })}>Next page</a>}
              </>
            )}
          </Await>
        </Card>
        {query.key !== undefined && <Value keyspace={keyspace} name={query.key} />}
      </div>
    </>
  );
}

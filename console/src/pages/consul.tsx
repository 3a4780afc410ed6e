import { useState } from "preact/hooks";
import { api, url, useLoad } from "../api";
import { bytes } from "../format";
import type { PageProps } from "../model";
import { Await, Badge, Card, Facts, Input, Problem, Search, Table, fieldsOf, href, useAction } from "../widgets";

interface Entry {
  key: string;
  size: number;
  flags: number | string;
  session: string | null;
  modify_index: number;
}

interface Listing {
  keys: Entry[];
  folders: string[];
  next: string | null;
}

const folderOf = (key: string): string => key.slice(0, key.lastIndexOf("/") + 1);

/** Undefined unless a text area would preserve every byte. It would turn CR LF into LF. */
function editableText(base64: string): string | undefined {
  try {
    const content = Uint8Array.from(atob(base64), (character) => character.charCodeAt(0));
    const text = new TextDecoder("utf-8", { fatal: true, ignoreBOM: true }).decode(content);
    return /[\0\r]/.test(text) ? undefined : text;
  } catch {
    return undefined;
  }
}

/** Writes `value`, or without one deletes the key, unless the key has changed since it was read. */
async function change({ key, flags, modify_index }: Pick<Entry, "key" | "flags" | "modify_index">, value?: string): Promise<void> {
  const path = url`/mesh/keys/${key}?cas=${modify_index}&flags=${flags}`;
  const { applied } = await api<{ applied: boolean }>(path, value === undefined ? { method: "DELETE" } : { body: value });
  if (applied) return;
  throw new Error(modify_index ? "Nothing was changed, because another client has changed the key. Reload the page." : "The key exists.");
}

function Value({ name, version, onSaved }: { name: string; version: number; onSaved: () => void }) {
  const action = useAction();
  const loaded = useLoad(() => api<Entry & { value_base64: string; writable: boolean }>(url`/mesh/keys/${name}`), [name, version]);
  return (
    <Card title={name}>
      <Await of={loaded}>
        {(entry) => {
          const text = editableText(entry.value_base64);
          const save = (event: Event) => {
            event.preventDefault();
            const { value } = fieldsOf(event);
            action.run(() => change(entry, value).then(onSaved));
          };
          const remove = () => {
            if (!confirm(`Delete the key ${name}?`)) return;
            action.run(() => change(entry).then(() => (location.hash = href("consul", { prefix: folderOf(name) }))));
          };
          return (
            <>
              <Facts rows={{ Flags: entry.flags, "Modify index": entry.modify_index, "Locked by session": entry.session ?? "none" }} />
              {text === undefined && <p class="muted">The value is binary or has carriage returns, so it is shown in base64.</p>}
              {entry.writable && text !== undefined ? (
                <form onSubmit={save}>
                  <label>
                    Value
                    <textarea name="value" rows={10} defaultValue={text} spellcheck={false} />
                  </label>
                  <button disabled={action.busy}>Save</button>
                </form>
              ) : (
                <pre class="scroll" tabIndex={0}>
                  {text ?? entry.value_base64}
                </pre>
              )}
              {entry.writable && (
                <div class="row">
                  <button onClick={remove} disabled={action.busy}>
                    Delete
                  </button>
                </div>
              )}
            </>
          );
        }}
      </Await>
      <Problem error={action.error} />
    </Card>
  );
}

function NewKey({ prefix }: { prefix: string }) {
  const action = useAction();
  const create = (event: Event) => {
    event.preventDefault();
    const { key, value } = fieldsOf(event);
    const open = () => (location.hash = href("consul", { prefix: folderOf(key), key }));
    action.run(() => change({ key, flags: 0, modify_index: 0 }, value).then(open));
  };
  return (
    <Card title="New key">
      <form onSubmit={create}>
        <label>
          Key
          <input name="key" defaultValue={prefix} required spellcheck={false} />
        </label>
        <label>
          Value
          <textarea name="value" rows={5} spellcheck={false} />
        </label>
        <button disabled={action.busy}>Create</button>
      </form>
      <Problem error={action.error} />
    </Card>
  );
}

export function Consul({ query }: PageProps) {
  const { prefix = "", from = "" } = query;
  const [version, setVersion] = useState(0);
  const folder = folderOf(prefix);
  const listing = useLoad(() => api<Listing>(url`/mesh/keys?prefix=${prefix}&from=${from}`), [prefix, from, version]);
  return (
    <>
      <Search page="consul">
        <Input label="Prefix" value={prefix} />
      </Search>
      <div class="columns">
        <Card title={prefix ? `Keys that begin with ${prefix}` : "All keys"}>
          {prefix && <a href={href("consul", { prefix: folderOf(prefix.slice(0, -1)) })}>Parent folder</a>}
          <Await of={listing}>
            {({ keys, folders, next }) => (
              <>
                <Table
                  columns={["Name", "Size", "Lock"]}
                  rows={[
                    ...folders.map((name) => [<a href={href("consul", { prefix: name })}>{name.slice(folder.length)}</a>, null, null]),
                    ...keys.map(({ key, size, session }) => [
                      <a href={href("consul", { prefix, from, key })}>{key.slice(folder.length) || key}</a>,
                      bytes(size),
                      session && <Badge tone="warn">locked</Badge>,
                    ]),
                  ]}
                />
                {next && <a href={href("consul", { prefix, from: next })}>Next page</a>}
              </>
            )}
          </Await>
        </Card>
        {query.key ? <Value name={query.key} version={version} onSaved={() => setVersion(version + 1)} /> : <NewKey prefix={folder} />}
      </div>
    </>
  );
}

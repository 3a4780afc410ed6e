import { useState } from "preact/hooks";
import { api, url, useLoad } from "../api";
import type { PageProps } from "../model";
import { Await, Card, Choice, Problem, Search, Table, fieldsOf, href, useAction } from "../widgets";

interface CqlTable {
  name: string;
  quoted: string;
  columns: { name: string; type: string; kind: string; descending: boolean }[];
  indexes: string[];
}

interface Keyspace {
  name: string;
  /** Its name in paths. */
  keyspace: string;
  replication: Record<string, string>;
  tables: CqlTable[];
}

interface Result {
  columns: string[];
  rows: (string | null)[][];
  next: string | null;
  warnings: string[];
}

const LEVELS = ["QUORUM", "LOCAL_QUORUM", "ONE", "LOCAL_ONE", "ALL", "SERIAL"];

function Editor({ keyspace, table, onChange }: { keyspace: string; table?: CqlTable; onChange: () => void }) {
  const [shown, setShown] = useState<{ statement: string; consistency: string; result: Result }>();
  const action = useAction();
  const run = (statement: string, consistency: string, page = "") =>
    action.run(async () => {
      setShown(undefined);
      const result = await api<Result>(url`/keyspaces/${keyspace}/cql?consistency=${consistency}&page=${page}`, { body: statement });
      setShown({ statement, consistency, result });
      if (result.columns.length === 0) onChange();
    });
  const submit = (event: Event) => {
    event.preventDefault();
    const { statement, consistency } = fieldsOf(event);
    run(statement, consistency);
  };
  return (
    <>
      <form onSubmit={submit} onKeyDown={(event) => event.key === "Enter" && (event.ctrlKey || event.metaKey) && submit(event)}>
        <label>
          Statement (Ctrl+Enter runs it)
          <textarea name="statement" rows={4} spellcheck={false} defaultValue={table ? `SELECT * FROM ${table.quoted}` : ""} />
        </label>
        <Choice label="Consistency" value={LEVELS[0]} options={LEVELS} />
        <button>{action.busy ? "Running…" : "Run"}</button>
      </form>
      <Problem error={action.error} />
      {shown && (
        <Card title={shown.result.columns.length > 0 ? `Rows: ${shown.result.rows.length}` : "Done"}>
          {shown.result.warnings.map((warning) => (
            <p class="warn">{warning}</p>
          ))}
          {shown.result.rows.length > 0 && (
            <Table columns={shown.result.columns} rows={shown.result.rows.map((row) => row.map((cell) => cell ?? <i class="muted">null</i>))} />
          )}
          {shown.result.next && (
            <div>
              <button onClick={() => run(shown.statement, shown.consistency, shown.result.next!)}>Next page</button>
            </div>
          )}
        </Card>
      )}
    </>
  );
}

function Schema({ keyspace, table }: { keyspace: Keyspace; table?: CqlTable }) {
  const keyOf = ({ columns }: CqlTable, kind: string) => columns.flatMap((one) => (one.kind === kind ? [one.name] : [])).join(", ") || null;
  return (
    <div class="columns">
      <Card title={`Tables of ${keyspace.name}`}>
        <Table
          columns={["Table", "Partition key", "Clustering", "Indexes"]}
          rows={keyspace.tables.map((one) => [
            <a href={href("cql", { keyspace: keyspace.name, table: one.name })}>{one.name}</a>,
            keyOf(one, "partition key"),
            keyOf(one, "clustering"),
            one.indexes.join(", ") || null,
          ])}
        />
        <p class="muted">
          {Object.entries(keyspace.replication)
            .map(([name, value]) => `${name}: ${value.split(".").at(-1)}`)
            .join(", ")}
        </p>
      </Card>
      {table && (
        <Card title={`Columns of ${table.name}`}>
          <Table
            columns={["Column", "Type", "Kind"]}
            rows={table.columns.map((one) => [one.name, one.type, one.kind + (one.descending ? ", descending" : "")])}
          />
        </Card>
      )}
    </div>
  );
}

export function Cql({ query }: PageProps) {
  const load = async () => (await api<{ keyspaces: Keyspace[] }>("/cql")).keyspaces;
  // A change replaces the list without removing the editor and its result.
  const [changed, setChanged] = useState<Keyspace[]>();
  return (
    <Await of={useLoad(load, [])}>
      {(first) => {
        const keyspaces = changed ?? first;
        const keyspace = keyspaces.find(({ name }) => name === query.keyspace) ?? keyspaces.at(0);
        const table = keyspace?.tables.find(({ name }) => name === query.table);
        return (
          <>
            {keyspace ? (
              <>
                <Search page="cql">
                  <Choice label="Keyspace" value={keyspace.name} options={keyspaces.map(({ name }) => name)} />
                </Search>
                <Schema keyspace={keyspace} table={table} />
              </>
            ) : (
              <p class="muted">There is no CQL keyspace yet. CREATE KEYSPACE adds one.</p>
            )}
            <Editor key="editor" keyspace={keyspace?.keyspace ?? "system"} table={table} onChange={() => load().then(setChanged, () => {})} />
          </>
        );
      }}
    </Await>
  );
}

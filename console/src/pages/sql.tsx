import { useState } from "preact/hooks";
import { api, url, useLoad } from "../api";
import { keyspaceNames, type PageProps } from "../model";
import { Await, Card, Choice, Problem, Search, Table, useAction } from "../widgets";

interface Result {
  columns: string[];
  rows: (string | null)[][];
  tag: string;
  truncated: boolean;
}

const TABLES = `SELECT quote_ident(table_schema) || '.' || quote_ident(table_name) FROM information_schema.tables
  WHERE table_schema NOT IN ('pg_catalog', 'information_schema') ORDER BY 1`;

export function Sql({ session, query }: PageProps) {
  const names = keyspaceNames(session, ["range"], "postgres");
  const { database = session.admin ? "postgres" : names[0] } = query;
  const [text, setText] = useState("");
  const [results, setResults] = useState<Result[]>([]);
  const [runs, setRuns] = useState(0);
  const action = useAction();
  const execute = async (body: string) => (await api<{ results: Result[] }>(url`/keyspaces/${database}/sql`, { body })).results;
  // The first query creates the database `postgres`, which merely opening this page must not.
  const exists = names.includes(database);
  const tables = useLoad(async () => (exists ? (await execute(TABLES))[0].rows.flat() : []), [runs, exists]);
  const run = (statement: string) =>
    action.run(async () => {
      setText(statement);
      setResults([]);
      setResults(await execute(statement));
      setRuns(runs + 1);
    });
  const submit = (event: Event) => {
    event.preventDefault();
    run(text);
  };
  return (
    <>
      <Search page="sql">
        <Choice label="Database" value={database} options={exists ? names : [database, ...names]} />
      </Search>
      <Card title={`Tables of ${database}`}>
        <Await of={tables}>
          {(all) => (
            <div class="row muted">
              {all.length === 0
                ? "There are none."
                : all.map((table) => <button onClick={() => run(`SELECT * FROM ${table} LIMIT 100`)}>{table}</button>)}
            </div>
          )}
        </Await>
      </Card>
      <form onSubmit={submit} onKeyDown={(event) => event.key === "Enter" && (event.ctrlKey || event.metaKey) && submit(event)}>
        <label>
          Query (Ctrl+Enter runs it)
          <textarea rows={5} spellcheck={false} value={text} onInput={(event) => setText(event.currentTarget.value)} />
        </label>
        <button>{action.busy ? "Running…" : "Run"}</button>
      </form>
      <Problem error={action.error} />
      {results.map(({ columns, rows, tag, truncated }) => (
        <Card title={tag}>
          {columns.length > 0 && (
            <Table columns={columns} rows={rows.map((row) => row.map((cell) => cell ?? <i class="muted">NULL</i>))} empty="No rows." />
          )}
          {truncated && <p class="warn">Only the first {rows.length} rows are shown.</p>}
        </Card>
      ))}
    </>
  );
}

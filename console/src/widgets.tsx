// The elements that pages are made of.
import type { ComponentChildren as Children } from "preact";
import { useState } from "preact/hooks";
import type { Loaded } from "./api";

export type Tone = "good" | "warn" | "bad" | "muted";

export const href = (page: string, query: Record<string, string>): string => `#${page}?${new URLSearchParams(query)}`;

export function Card({ title, children }: { title: string; children: Children }) {
  return (
    <section class="card">
      <h2>{title}</h2>
      {children}
    </section>
  );
}

export const Badge = ({ tone, children }: { tone: Tone; children: Children }) => <span class={`badge ${tone}`}>{children}</span>;

export const Problem = ({ error }: { error?: Error }) => (error ? <p role="alert">{error.message}</p> : null);

export const Missing = ({ nodes }: { nodes: string[] }) =>
  nodes.length > 0 ? <p class="warn">This may be incomplete: {nodes.join(", ")} did not respond.</p> : null;

export function Await<T>({ of, children }: { of: Loaded<T>; children: (data: T) => Children }) {
  return (
    <>
      <Problem error={of.error} />
      {of.error && of.data && <p class="warn">What follows is the last known state.</p>}
      {of.data
        ? children(of.data)
        : !of.error && (
            <p class="muted" aria-busy="true">
              Loading…
            </p>
          )}
    </>
  );
}

export function Table({ columns, rows, empty = "There are none." }: { columns: string[]; rows: Children[][]; empty?: string }) {
  if (rows.length === 0) return <p class="muted">{empty}</p>;
  return (
    <div class="scroll" tabIndex={0}>
      <table>
        <thead>
          <tr>
            {columns.map((name) => (
              <th scope="col">{name}</th>
            ))}
          </tr>
        </thead>
        <tbody>
          {rows.map((row) => (
            <tr>
              {row.map((cell) => (
                <td>{cell ?? <span class="muted">–</span>}</td>
              ))}
            </tr>
          ))}
        </tbody>
      </table>
    </div>
  );
}

export const Facts = ({ rows }: { rows: Record<string, Children> }) => (
  <dl class="facts">
    {Object.entries(rows).map(([name, value]) => (
      <>
        <dt>{name}</dt>
        <dd>{value}</dd>
      </>
    ))}
  </dl>
);

/** A form whose fields become the parameters of a page. */
export function Search({ page, children }: { page: string; children: Children }) {
  const submit = (event: Event) => {
    event.preventDefault();
    location.hash = href(page, fieldsOf(event));
  };
  return (
    <form onSubmit={submit}>
      {children}
      <button>Show</button>
    </form>
  );
}

export function fieldsOf(submit: Event): Record<string, string> {
  return Object.fromEntries(new FormData(submit.currentTarget as HTMLFormElement)) as Record<string, string>;
}

export function Choice({ label, value, options }: { label: string; value: string; options: string[] }) {
  const [chosen, choose] = useState(value);
  return (
    <label>
      {label}
      <select name={label.toLowerCase()} value={chosen} onChange={(event) => choose(event.currentTarget.value)}>
        {options.map((option) => (
          <option value={option}>{option || "any"}</option>
        ))}
      </select>
    </label>
  );
}

export const Input = ({ label, value, placeholder }: { label: string; value: string; placeholder?: string }) => (
  <label>
    {label}
    <input name={label.toLowerCase()} defaultValue={value} placeholder={placeholder} spellcheck={false} />
  </label>
);

/** Runs what a click starts, one at a time, and keeps its error. */
export function useAction() {
  const [state, setState] = useState<{ busy?: boolean; error?: Error }>({});
  const run = (action: () => Promise<unknown>): void => {
    if (state.busy) return;
    setState({ busy: true });
    action().then(
      () => setState({}),
      (error) => setState({ error }),
    );
  };
  return { ...state, run };
}

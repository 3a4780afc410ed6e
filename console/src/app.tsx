// The frame of the console: login, navigation and the theme.
import { render, type ComponentType } from "preact";
import { useEffect, useErrorBoundary, useState } from "preact/hooks";
import { api, useGet } from "./api";
import { keyspaceNames, type PageProps, type Session } from "./model";
import { Buckets } from "./pages/buckets";
import { Events } from "./pages/events";
import { Faults } from "./pages/faults";
import { Keys } from "./pages/keys";
import { Keyspaces } from "./pages/keyspaces";
import { Mesh } from "./pages/mesh";
import { Overview } from "./pages/overview";
import { Sagas } from "./pages/sagas";
import { Sql } from "./pages/sql";
import { Topics } from "./pages/topics";
import { Card, Problem, fieldsOf, useAction } from "./widgets";

function pagesOf(session: Session): [string, string, ComponentType<PageProps>][] {
  const has = (name: string) => session.admin || session.keyspaces.some((one) => one.name === name);
  const hasKind = (...partitions: string[]) => session.admin || keyspaceNames(session, partitions, "").length > 0;
  const all: [boolean, string, string, ComponentType<PageProps>][] = [
    [true, "overview", "Overview", Overview],
    [true, "keyspaces", "Keyspaces", Keyspaces],
    [hasKind("usual", "range"), "keys", "Keys", Keys],
    [hasKind("range"), "sql", "SQL", Sql],
    [hasKind("stream"), "topics", "Topics and queues", Topics],
    [hasKind("events"), "events", "Events", Events],
    [has("coterie-files"), "buckets", "Buckets", Buckets],
    [hasKind("range"), "sagas", "Sagas", Sagas],
    [has("coterie-mesh"), "mesh", "Service mesh", Mesh],
    [session.demo && session.admin, "faults", "Faults", Faults],
  ];
  return all.flatMap(([shown, ...page]) => (shown ? [page] : []));
}

function Login() {
  const action = useAction();
  const submit = (event: Event) => {
    event.preventDefault();
    const { user, password } = fieldsOf(event);
    const authorization = "Basic " + btoa(String.fromCharCode(...new TextEncoder().encode(`${user}:${password}`)));
    action.run(async () => {
      const { token } = await api<{ token: string }>("/token", { body: { valid_for_s: "43200" }, authorization });
      sessionStorage.setItem("token", token);
      location.reload();
    });
  };
  return (
    <main class="login">
      <Card title="Log in to Coterie">
        <form onSubmit={submit}>
          <label>
            User
            <input name="user" autocomplete="username" required autofocus />
          </label>
          <label>
            Password
            <input name="password" type="password" autocomplete="current-password" required />
          </label>
          <button>Log in</button>
        </form>
        {!isSecureContext && <p class="warn">This connection has no TLS, so the password is sent unencrypted.</p>}
        <Problem error={action.error} />
      </Card>
    </main>
  );
}

function logOut(): void {
  sessionStorage.removeItem("token");
  location.reload();
}

function switchTheme(): void {
  const { style } = document.documentElement;
  const dark = style.colorScheme ? style.colorScheme === "dark" : matchMedia("(prefers-color-scheme: dark)").matches;
  localStorage.setItem("theme", (style.colorScheme = dark ? "light" : "dark"));
}

function Guarded({ page: Page, ...props }: PageProps & { page: ComponentType<PageProps> }) {
  const [error] = useErrorBoundary();
  return error ? <Problem error={error} /> : <Page {...props} />;
}

function Shell({ session }: { session: Session }) {
  const [hash, setHash] = useState(location.hash);
  const [name, query] = hash.slice(1).split("?");
  const pages = pagesOf(session);
  const [current, title, page] = pages.find(([id]) => id === name) ?? pages[0];
  useEffect(() => {
    onhashchange = () => {
      setHash(location.hash);
      document.querySelector("main")?.focus();
    };
    setHash(location.hash);
    document.title = `${title} – Coterie`;
  }, [title]);
  return (
    <div class="shell">
      <header>
        <div class="brand">
          <img src="console/icon.svg" alt="" width="24" height="24" />
          Coterie
        </div>
        <nav>
          {pages.map(([id, label]) => (
            <a href={`#${id}`} aria-current={id === current ? "page" : undefined}>
              {label}
            </a>
          ))}
        </nav>
        <div class="account row">
          <span class="muted">
            {session.user ? `${session.user} at` : "Node"} {session.node}
          </span>
          <button onClick={switchTheme}>Theme</button>
          {sessionStorage.getItem("token") && <button onClick={logOut}>Log out</button>}
        </div>
      </header>
      <main tabIndex={-1}>
        <h1>{title}</h1>
        <Guarded key={hash} page={page} session={session} query={Object.fromEntries(new URLSearchParams(query))} />
      </main>
    </div>
  );
}

function App() {
  const [denied, setDenied] = useState(false);
  return denied ? <Login /> : <Connected onDenied={() => setDenied(true)} />;
}

/** Is removed once a login is needed, so that its polling does not fill the audit log. */
function Connected({ onDenied }: { onDenied: () => void }) {
  const { data, error } = useGet<Session>("/session", 5000);
  useEffect(() => {
    if (error?.status === 401 || error?.status === 403) onDenied();
  }, [error]);
  return data ? <Shell session={data} /> : error?.status === 401 ? null : <Problem error={error} />;
}

document.documentElement.style.colorScheme = localStorage.getItem("theme") ?? "";
render(<App />, document.getElementById("app")!);

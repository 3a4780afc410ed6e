// The frame of the console: login, navigation and the theme.
import { render, type ComponentType } from "preact";
import { useEffect, useErrorBoundary, useState } from "preact/hooks";
import { useGet } from "./api";
import { Login, logOut } from "./login";
import type { PageProps, Session } from "./model";
import { sectionsOf } from "./navigation";
import { Problem } from "./widgets";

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
  const sections = sectionsOf(session);
  const pages = sections.flatMap((section) => section.pages);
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
          {sections.map((section) => (
            <div role="group" aria-label={section.title}>
              <span>{section.title}</span>
              {section.pages.map(([id, label]) => (
                <a href={`#${id}`} aria-current={id === current ? "page" : undefined}>
                  {label}
                </a>
              ))}
            </div>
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

// The pages, and the users who see each. The API checks permissions itself; this only hides what would be refused.
import type { ComponentType } from "preact";
import { keyspaceNames, type PageProps, type Session } from "./model";
import { Audit } from "./pages/audit";
import { Backups } from "./pages/backups";
import { Buckets } from "./pages/buckets";
import { Consul } from "./pages/consul";
import { Cql } from "./pages/cql";
import { Events } from "./pages/events";
import { Faults } from "./pages/faults";
import { Groups } from "./pages/groups";
import { Jobs } from "./pages/jobs";
import { Keys } from "./pages/keys";
import { Keyspaces } from "./pages/keyspaces";
import { Mesh } from "./pages/mesh";
import { Nodes } from "./pages/nodes";
import { Overview } from "./pages/overview";
import { Policies } from "./pages/policies";
import { Proxies } from "./pages/proxies";
import { Sagas } from "./pages/sagas";
import { Sql } from "./pages/sql";
import { Statements } from "./pages/statements";
import { Topics } from "./pages/topics";
import { Users } from "./pages/users";
import { Verify } from "./pages/verify";

type Page = [id: string, title: string, component: ComponentType<PageProps>];

export function sectionsOf(session: Session): { title: string; pages: Page[] }[] {
  const { admin } = session;
  const has = (name: string) => admin || session.keyspaces.some((one) => one.name === name);
  const hasKind = (...partitions: string[]) => admin || keyspaceNames(session, partitions, "").length > 0;
  const all: Record<string, [shown: boolean, ...Page][]> = {
    Cluster: [
      [true, "overview", "Overview", Overview],
      [true, "keyspaces", "Keyspaces", Keyspaces],
      [true, "nodes", "Nodes", Nodes],
      [hasKind("range"), "statements", "Statements", Statements],
      [admin, "jobs", "Jobs", Jobs],
      [admin, "backups", "Backups", Backups],
      [admin, "verify", "Verify", Verify],
      [session.demo && admin, "faults", "Faults", Faults],
    ],
    Data: [
      [hasKind("usual", "range", "slot"), "keys", "Keys", Keys],
      [hasKind("range"), "sql", "SQL", Sql],
      [hasKind("token"), "cql", "CQL", Cql],
      [hasKind("stream"), "topics", "Topics and queues", Topics],
      [hasKind("stream"), "groups", "Consumer groups", Groups],
      [hasKind("events"), "events", "Events", Events],
      [has("coterie-files"), "buckets", "Buckets", Buckets],
      [hasKind("range"), "sagas", "Sagas", Sagas],
    ],
    Services: [
      [has("coterie-mesh"), "mesh", "Service mesh", Mesh],
      [has("coterie-mesh"), "policies", "Policies", Policies],
      [has("coterie-mesh"), "proxies", "Proxies", Proxies],
      [has("coterie-mesh"), "consul", "Consul keys", Consul],
    ],
    Security: [
      [admin, "users", "Users", Users],
      [admin, "audit", "Audit log", Audit],
    ],
  };
  return Object.entries(all)
    .map(([title, pages]) => ({ title, pages: pages.flatMap(([shown, ...page]): Page[] => (shown ? [page] : [])) }))
    .filter(({ pages }) => pages.length > 0);
}

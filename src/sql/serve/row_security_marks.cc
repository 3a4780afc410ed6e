#include "sql/serve/row_security_marks.h"

#include <algorithm>
#include <vector>

#include "node/access/row_security.h"
#include "sql/catalog/layout.h"
#include "sql/serve/database_keyspaces.h"
#include "sql/state/database.h"

namespace coterie::sql {

using runtime::Task;

namespace {

constexpr Duration kMarkTimeout = 10s;
constexpr Duration kMarkerInterval = 250ms;

bool HasStoredRowSecurity(const TablePtr& table) {
  return table != nullptr && table->stored.row_security() && !table->is_temporary();
}

Task<Status> StoreRowSecurityMark(node::AccessControl* control, std::string name,
                                  Instant deadline) {
  return control->TryChange(
      [name = std::move(name)](access::Users& users) {
        node::SetRowSecurityMark(users, name);
        return Ok();
      },
      deadline);
}

Task<Status> FindCatalogVersion(node::RangeTransaction* reader, bool* found) {
  COT_CO_ASSIGN(const auto items, co_await reader->Scan(VersionKey(), VersionKey() + '\0', 1));
  *found = !items.empty();
  co_return Ok();
}

}  // namespace

Task<SqlStatus> MarkRowSecurityBeforeCommit(SessionState* session) {
  Database& database = session->database;
  node::AccessControl* const control = database.host.access;
  if (control == nullptr) co_return SqlStatus();
  bool enables = false;
  for (const auto& [was, is] : session->catalog->TablesChangedSince(*database.catalog()))
    enables = enables || HasStoredRowSecurity(is);
  if (!enables || node::HasRowSecurityMark(control->users(), session->start.database))
    co_return SqlStatus();
  const Status marked = co_await StoreRowSecurityMark(control, session->start.database,
                                                      database.world().Now() + kMarkTimeout);
  if (marked) co_return SqlStatus();
  co_return Refuse("57P03", "cannot enable row-level security: " + Describe(marked.error()));
}

RowSecurityMarker::RowSecurityMarker(Surroundings with) : with_(std::move(with)) {
  scope_.Spawn(Run());
}

Task<void> RowSecurityMarker::Run() {
  for (;;) {
    co_await runtime::Sleep(with_.world->executor(), kMarkerInterval);
    if (!with_.access->on() || with_.directory->ranges() == nullptr) continue;
    const placement::ClusterMapPtr map = with_.directory->map();
    const std::uint64_t revision = with_.access->users().revision;
    std::map<std::string, Examined> before = std::exchange(examined_, {});
    for (const auto& [name, keyspace] : map->keyspaces) {
      if (!IsDatabase(&keyspace) || with_.control->IsBeingRestored(name)) continue;
      const Examined state(keyspace.shards.front().id, revision);
      bool is_done = before[name] == state;
      if (!is_done) is_done = co_await Examine(name);
      if (is_done) examined_[name] = state;
    }
  }
}

Task<bool> RowSecurityMarker::Examine(std::string name) {
  if (node::HasRowSecurityMark(with_.access->users(), name)) co_return true;
  // Loading a catalog starts a database's background work, which other keyspaces must not get.
  bool has_catalog = false;
  const auto find = [&has_catalog](node::RangeTransaction& reader) {
    return FindCatalogVersion(&reader, &has_catalog);
  };
  const auto read =
      co_await with_.directory->ranges()->Run(name, find, with_.world->Now() + kMarkTimeout);
  if (!read || !has_catalog) co_return read.has_value();
  const SqlResult<CatalogPtr> catalog = co_await with_.catalog_of(name);
  if (!catalog) co_return catalog.error().Is("XX001");  // the key is another protocol's
  bool has_policies = false;
  for (const auto& [oid, table] : (*catalog)->tables())
    has_policies = has_policies || HasStoredRowSecurity(table);
  if (!has_policies) co_return true;
  const Status marked =
      co_await StoreRowSecurityMark(with_.access, name, with_.world->Now() + kMarkTimeout);
  co_return marked.has_value();
}

}  // namespace coterie::sql

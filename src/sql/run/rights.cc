#include "sql/run/rights.h"

#include <fmt/format.h>

#include <algorithm>
#include <optional>
#include <utility>

#include "access/rights.h"
#include "node/access/access_control.h"
#include "sql/catalog/layout.h"
#include "sql/types/texts.h"

namespace coterie::sql {

namespace {

const access::Rights* RightsOf(const SessionState& session) {
  return session.start.rights ? session.start.rights() : nullptr;
}

bool HasAll(const access::Rights& rights, const std::string& keyspace) {
  return rights.AllowsAll(access::kRead, keyspace) && rights.AllowsAll(access::kWrite, keyspace);
}

std::string GrantKey(const Table& relation) {
  return EntryKey(relation.oid()) + relation.stored.identity();
}

bool May(const access::Rights& rights, const SessionState& session, Oid oid, bool writes) {
  const std::string& keyspace = session.database.keyspace();
  const TablePtr relation = session.catalog->Find(oid);
  const std::string entry = relation == nullptr ? EntryKey(oid) : GrantKey(*relation);
  return rights.AllowsKey(access::kRead, keyspace, entry) &&
         (!writes || rights.AllowsKey(access::kWrite, keyspace, entry));
}

/// Temporary tables are the session's own.
bool Changes(const SessionState& session, const std::map<Oid, bool>& uses, bool locks) {
  return std::ranges::any_of(uses, [&](const auto& use) {
    const TablePtr table = use.second || locks ? session.catalog->Find(use.first) : nullptr;
    return table != nullptr && !table->is_temporary();
  });
}

}  // namespace

SqlStatus CheckMayChange(const SessionState& session) {
  const node::AccessControl* const access = session.database.host.access;
  const Status current = access == nullptr ? Ok() : access->Current();
  if (current) return {};
  return Refuse("57P03", current.error().message);
}

access::Grant GrantOn(const std::string& keyspace, const Table& relation, std::uint8_t access) {
  return {.keyspace = keyspace, .keys = access::OneKey(GrantKey(relation)), .access = access};
}

SqlStatus CheckRights(const SessionState& session, const std::map<Oid, bool>& uses, bool locks) {
  if (SqlStatus known = CheckMayChange(session); !known && Changes(session, uses, locks))
    return known;
  const access::Rights* const rights = uses.empty() ? nullptr : RightsOf(session);
  const std::string& keyspace = session.database.keyspace();
  if (rights == nullptr || HasAll(*rights, keyspace)) return {};
  for (const auto& [oid, writes] : uses) {
    const TablePtr table = session.catalog->Find(oid);
    if (table == nullptr || table->is_temporary() || May(*rights, session, oid, writes || locks))
      continue;
    return Refuse("42501",
                  fmt::format("permission denied for {} {}",
                              table->stored.kind() == "v" ? "view" : "table", table->name()));
  }
  return {};
}

SqlStatus CheckMayDraw(const SessionState& session, const Table& sequence) {
  if (!sequence.is_temporary()) COT_TRY(CheckMayChange(session));
  const access::Rights* const rights = RightsOf(session);
  const std::string& keyspace = session.database.keyspace();
  const Oid owner = sequence.stored.sequence().owner_table();
  if (rights == nullptr || sequence.is_temporary() || HasAll(*rights, keyspace) ||
      May(*rights, session, sequence.oid(), true) ||
      (owner != 0 && May(*rights, session, owner, true))) {
    return {};
  }
  return Refuse("42501", fmt::format("permission denied for sequence {}", sequence.name()));
}

SqlStatus CheckMayDefine(const SessionState& session) {
  COT_TRY(CheckMayChange(session));
  const access::Rights* const rights = RightsOf(session);
  if (rights == nullptr || HasAll(*rights, session.database.keyspace())) return {};
  SqlError error{
      .state = "42501",
      .message = fmt::format("permission denied for database {}", session.database.keyspace())};
  error.detail = "Who may read and write all of it makes, changes and drops what is in it.";
  return std::unexpected(std::move(error));
}

bool HasPrivilege(const SessionState& session, std::string_view user, Oid table,
                  std::string_view privilege) {
  const std::string wanted = ToLower(privilege);
  const bool writes = !wanted.starts_with("select") && !wanted.starts_with("references");
  const access::Rights* rights = RightsOf(session);
  std::optional<access::Rights> other;
  if (!user.empty() && session.database.host.access != nullptr) {
    const access::Users& users = session.database.host.access->users();
    const access::User* const known = users.Find(user);
    if (known != nullptr) rights = &other.emplace(users, *known);
  }
  return rights == nullptr || May(*rights, session, table, writes);
}

}  // namespace coterie::sql

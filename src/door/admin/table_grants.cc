#include "door/admin/table_grants.h"

#include <fmt/format.h>
#include <fmt/ranges.h>

#include <cstddef>
#include <cstdint>
#include <string_view>
#include <utility>

#include "access/public_role.h"
#include "access/rights.h"
#include "runtime/sync.h"
#include "runtime/sync_inl.h"
#include "security/base64.h"
#include "sql/catalog/acl.h"
#include "sql/serve/database_keyspaces.h"
#include "sql/serve/server.h"
#include "sql/state/key_grants.h"

namespace coterie::door::admin {
namespace {

constexpr Duration kTableGrantsTimeout = 5s;
constexpr std::size_t kTableGrantsMax = 20'000;
constexpr std::size_t kRelationsPerYield = 64;

json::Object KeyGrantJson(const access::Grant& grant) {
  return {{"access", access::AccessText(grant.access)},
          {"keyspace", grant.keyspace},
          {"keys", access::ToText(grant.keys)},
          {"connect",
           grant == sql::ConnectGrant(grant.keyspace) || grant == sql::GuestGrant(grant.keyspace)},
          {"begin", security::ToBase64(grant.keys.begin)},
          {"end", security::ToBase64(grant.keys.end)}};
}

std::string SqlPrivilegesText(sql::Privileges privileges) {
  std::vector<std::string_view> words;
  for (const std::string_view word : sql::privilege::kWords) {
    if ((privileges & sql::privilege::Named(word)) != 0) words.push_back(word);
  }
  return fmt::format("{}", fmt::join(words, ","));
}

json::Object TableGrantJson(const std::string& database, const std::string& relation,
                            sql::Privileges privileges) {
  std::uint8_t rights = 0;
  if ((privileges & sql::privilege::kSelect) != 0) rights |= access::kRead;
  if ((privileges & ~sql::privilege::kSelect) != 0) rights |= access::kWrite;
  return {{"access", access::AccessText(rights)},
          {"keyspace", database},
          {"connect", false},
          {"table", relation},
          {"privileges", SqlPrivilegesText(privileges)}};
}

/// TableGrants::names with empty names, for all databases that may have privileges.
/// A privilege on a table comes with the grant to connect, unless the database has its own ACL.
decltype(TableGrants::names) DatabasesWithPrivileges(const access::Users& users) {
  decltype(TableGrants::names) names;
  for (const auto& [name, record] : users.databases) names.try_emplace(name);
  const auto add = [&names](const std::vector<access::Grant>& grants) {
    for (const access::Grant& grant : grants) {
      if (sql::IsSqlOnlyGrant(grant)) names[grant.keyspace].try_emplace(sql::GrantKeyIn(grant));
    }
  };
  for (const auto& [name, user] : users.users) add(user.grants);
  for (const auto& [name, role] : users.roles) add(role.grants);
  return names;
}

/// The users whose other grants already say that they may use the tables which they own.
sql::RoleSet UsersWithAllOf(const access::Users& users, const std::string& database) {
  sql::RoleSet ids = {sql::kBootstrapRole};
  for (const auto& [name, user] : users.users) {
    if (sql::HasAllOfDatabase(access::Rights(users, user), database))
      ids.insert(access::Principal{.name = name, .user = &user}.id());
  }
  return ids;
}

std::map<access::RoleId, sql::Privileges> ListedPrivilegesOn(const sql::Table& table,
                                                             const sql::RoleSet& unlisted_owners) {
  const auto stated =
      sql::Explicit(table.stored.security(),
                    table.kind() == 'S' ? sql::AclKind::kSequence : sql::AclKind::kTable);
  std::map<access::RoleId, sql::Privileges> held;
  for (const auto& item : stated.acl().items()) held[item.grantee()] |= item.privileges();
  if (unlisted_owners.contains(stated.owner())) held.erase(stated.owner());
  return held;
}

/// Null: it cannot be read.
runtime::Task<sql::CatalogPtr> ReadCatalogUntil(const Call* call, std::string database,
                                                Instant deadline) {
  if (call->parts.doors == nullptr) co_return nullptr;
  for (const auto& door : *call->parts.doors) {
    sql::Server* const server = door->sql_server();
    if (server == nullptr) continue;
    const auto read = co_await runtime::WithDeadline(
        call->node.world().executor(), server->LatestCatalogOf(std::move(database)), deadline);
    co_return read ? read->value_or(nullptr) : nullptr;
  }
  co_return nullptr;
}

}  // namespace

runtime::Task<TableGrants> ReadTableGrants(const Call* call) {
  TableGrants out;
  if (call->parts.control == nullptr) co_return out;
  const Instant deadline = call->Now() + kTableGrantsTimeout;
  out.names = DatabasesWithPrivileges(call->parts.access->users());
  std::size_t listed = 0;
  std::size_t visited = 0;
  for (auto& [database, names] : out.names) {
    if (!sql::IsDatabase(call->parts.control->map()->Find(database))) continue;
    const sql::CatalogPtr catalog = co_await ReadCatalogUntil(call, database, deadline);
    if (catalog == nullptr) {
      out.incomplete_databases.push_back(database);
      continue;
    }
    const sql::RoleSet unlisted_owners = UsersWithAllOf(call->parts.access->users(), database);
    for (const auto& [oid, table] : catalog->tables()) {
      if (++visited % kRelationsPerYield == 0)
        co_await runtime::Yield(call->node.world().executor());
      const std::string relation =
          fmt::format("{}.{}", catalog->SchemaName(table->stored.schema()), table->name());
      if (const auto named = names.find(sql::GrantKey(*table)); named != names.end())
        named->second = relation;
      if (!table->stored.has_security() || table->kind() == 'c') continue;  // 'c': a composite type
      if (listed >= kTableGrantsMax) {
        out.incomplete_databases.push_back(database);
        break;
      }
      for (const auto& [role, privileges] : ListedPrivilegesOn(*table, unlisted_owners)) {
        out.by_role[role].push_back(TableGrantJson(database, relation, privileges));
        ++listed;
      }
    }
  }
  co_return out;
}

json::Array GrantsJson(const access::Principal& holder, const TableGrants& tables) {
  json::Array list;
  for (const access::Grant& grant : holder.grants()) {
    json::Object item = KeyGrantJson(grant);
    if (const auto names = tables.names.find(grant.keyspace); names != tables.names.end()) {
      const auto named = names->second.find(sql::GrantKeyIn(grant));
      if (named != names->second.end() && !named->second.empty()) item.Add("table", named->second);
    }
    list.Add(item);
  }
  const bool is_public = holder.role != nullptr && holder.name == access::kPublicRole;
  const auto found = tables.by_role.find(is_public ? sql::kPublicRoleId : holder.id());
  if (found == tables.by_role.end()) return list;
  for (const json::Object& grant : found->second) list.Add(grant);
  return list;
}

}  // namespace coterie::door::admin

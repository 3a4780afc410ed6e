// The settings and comments of roles and databases in pg_catalog, and pg_show_all_settings.
#include "sql/system/system_settings.h"

#include <fmt/format.h>

#include <map>
#include <utility>

#include "sql/catalog/withdrawn_settings.h"
#include "sql/run/execution.h"
#include "sql/state/stored_settings.h"
#include "sql/system/system_tables.h"
#include "sql/types/arrays.h"

namespace coterie::sql {

namespace {

constexpr Oid kPgAuthidTable = 1260, kPgDatabaseTable = 1262;

/// Calls `visit` with the OID of each database that has a record, and the record.
template <class Visit>
void ForEachDatabaseRecord(const SessionState& session, Visit visit) {
  const access::Users& users = VisibleUsers(session);
  for (const auto& [name, bytes] : users.databases) {
    visit(name == kAllDatabases ? 0 : OidOfDatabase(name, session.start.database),
          DatabaseSecurityIn(users, name));
  }
}

void FillStoredSettings(const Catalog&, Execution& x, Rows& rows) {
  ForEachDatabaseRecord(x.session, [&](Oid database, const catalog::DatabaseSecurity& record) {
    for (const auto& [role, settings] : ShownSettingsByRole(record, x.session)) {
      rows.Add(
          {{"setdatabase", Number(database)}, {"setrole", Number(role)}, {"setconfig", settings}});
    }
  });
}

/// Calls `visit` with the object, its system table and its comment.
template <class Visit>
void ForEachSharedComment(const SessionState& session, Visit visit) {
  ForEachDatabaseRecord(session, [&](Oid database, const catalog::DatabaseSecurity& record) {
    for (const catalog::DatabaseSecurity::Comment& one : record.comments()) {
      if (one.role() == kAllRoles) {
        visit(database, kPgDatabaseTable, one.text());
      } else if (!RoleNameOf(session, one.role()).empty()) {
        visit(ShownRoleOid(session, one.role()), kPgAuthidTable, one.text());
      }
    }
  });
}

void FillSharedComments(const Catalog&, Execution& x, Rows& rows) {
  ForEachSharedComment(x.session, [&](Oid object, Oid table, const std::string& text) {
    rows.Add(
        {{"objoid", Number(object)}, {"classoid", Number(table)}, {"description", Text(text)}});
  });
}

SqlResult<Datum> SharedComment(std::span<const Datum> arguments, Execution& x) {
  const TablePtr wanted = x.session.catalog->Find(kPgCatalog, arguments[1].text());
  Datum out;
  ForEachSharedComment(x.session, [&](Oid object, Oid table, const std::string& text) {
    if (wanted != nullptr && wanted->oid() == table && object == arguments[0].integer())
      out = Text(text);
  });
  return out;
}

const Table& SettingsTable() { return *SystemTables().find("pg_settings")->second; }

std::vector<SessionFunction::Output> SettingOutputs() {
  std::vector<SessionFunction::Output> out;
  for (const catalog::Column& column : SettingsTable().stored.columns())
    out.push_back({.name = column.name(), .type = column.type()});
  return out;
}

SqlResult<Datum> ShowAllSettings(std::span<const Datum>, Execution& x) {
  return SessionRecords(SettingOutputs(), SystemRows(SettingsTable(), x));
}

}  // namespace

std::map<Oid, Datum> ShownSettingsByRole(const catalog::DatabaseSecurity& record,
                                         const SessionState& session) {
  std::map<Oid, Row> lists;
  for (const catalog::DatabaseSecurity::Setting& one : record.settings()) {
    const bool of_role = one.role() != kAllRoles;
    if (of_role && RoleNameOf(session, one.role()).empty()) continue;
    if (IsWithdrawnSetting(one.name())) continue;
    lists[of_role ? ShownRoleOid(session, one.role()) : 0].emplace_back(
        fmt::format("{}={}", one.name(), one.value()));
  }
  std::map<Oid, Datum> out;
  for (auto& [role, list] : lists) out[role] = ArrayOf(type_oid::kText, std::move(list));
  return out;
}

std::span<const SystemRowSource> StoredSettingRowSources() {
  static constexpr SystemRowSource kSources[] = {{"pg_db_role_setting", FillStoredSettings},
                                                 {"pg_shdescription", FillSharedComments}};
  return kSources;
}

std::span<const SessionFunction> StoredSettingFunctions() {
  static const std::vector<SessionFunction> all = {{.name = "shobj_description",
                                                    .since = 10,
                                                    .arguments = {type_oid::kOid, type_oid::kName},
                                                    .result = type_oid::kText,
                                                    .call = SharedComment},
                                                   {.name = "pg_show_all_settings",
                                                    .arguments = {},
                                                    .result = type_oid::kRecord,
                                                    .set = true,
                                                    .outputs = SettingOutputs(),
                                                    .call = ShowAllSettings}};
  return all;
}

}  // namespace coterie::sql

#include "sql/state/stored_settings.h"

#include <fmt/format.h>

#include <algorithm>
#include <utility>
#include <vector>

#include "sql/catalog/withdrawn_settings.h"

namespace coterie::sql {

namespace {

/// The most specific one comes last [PG15 ALTER ROLE].
std::vector<catalog::DatabaseSecurity::Setting> StoredSettingsOfLogin(const SessionState& session) {
  std::vector<catalog::DatabaseSecurity::Setting> out;
  const access::Users& users = VisibleUsers(session);
  if (users.databases.empty()) return out;
  const catalog::DatabaseSecurity records[] = {DatabaseSecurityIn(users, kAllDatabases),
                                               DatabaseSecurityIn(users, session.start.database)};
  const RoleId user = FindRoleId(session, session.start.user).value_or(kAllRoles);
  for (const RoleId role : {kAllRoles, user}) {
    for (const catalog::DatabaseSecurity& record : records) {
      for (const catalog::DatabaseSecurity::Setting& one : record.settings()) {
        if (one.role() == role && !IsWithdrawnSetting(one.name())) out.push_back(one);
      }
    }
  }
  return out;
}

}  // namespace

void ApplyStoredSettings(SessionState& session) {
  Settings& settings = session.settings;
  for (const catalog::DatabaseSecurity::Setting& one : StoredSettingsOfLogin(session)) {
    // An administrator has stored these, so the user needs no right to set them.
    decltype(settings.check_change) check;
    const bool allowed = IsAdministratorsSetting(one.name());
    if (allowed) check.swap(settings.check_change);
    SqlStatus done = settings.Set(one.name(), one.value());
    if (allowed) check.swap(settings.check_change);
    if (!done) session.Notice("WARNING", std::move(done.error()));
  }
}

void StoreDatabaseRecord(std::string_view database, const catalog::DatabaseSecurity& record,
                         access::Users* users) {
  std::string bytes = record.SerializeAsString();
  if (bytes.empty()) {
    users->databases.erase(std::string(database));
  } else {
    users->databases[std::string(database)] = std::move(bytes);
  }
}

void ForgetStoredSettings(RoleId role, access::Users* users) {
  std::vector<std::string> databases;
  databases.reserve(users->databases.size());
  for (const auto& [name, bytes] : users->databases) databases.push_back(name);
  const auto erase = [role](auto* entries) {
    const auto end = std::remove_if(entries->begin(), entries->end(),
                                    [role](const auto& one) { return one.role() == role; });
    entries->erase(end, entries->end());
  };
  for (const std::string& name : databases) {
    catalog::DatabaseSecurity record = DatabaseSecurityIn(*users, name);
    erase(record.mutable_settings());
    erase(record.mutable_comments());
    StoreDatabaseRecord(name, record, users);
  }
}

bool IsAdministratorsSetting(std::string_view name) {
  return name == "session_replication_role" || name == "coterie.backlog_limit" ||
         name.starts_with("pg_stat_statements.");
}

}  // namespace coterie::sql

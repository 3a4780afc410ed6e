#include "sql/serve/setting_statements.h"

#include <fmt/format.h>

#include <algorithm>
#include <optional>
#include <string>
#include <utility>

#include "sql/serve/databases.h"
#include "sql/serve/role_statements.h"
#include "sql/state/key_grants.h"
#include "sql/state/object_rights.h"
#include "sql/state/rights.h"
#include "sql/state/routine_settings.h"
#include "sql/state/stored_settings.h"
#include "sql/types/texts.h"

namespace coterie::sql {

namespace {

/// What a user without the admin permission may store for one role or database, or in one comment.
/// All users and grants share one record of bounded size, which any login could otherwise fill.
constexpr std::size_t kStoredSettingBytesMax = 8U << 10U;

/// Of a role in all databases, or of all roles in `database`.
std::size_t BytesOfStoredSettings(const access::Users& users, std::string_view database,
                                  RoleId role) {
  std::size_t bytes = 0;
  for (const auto& [name, stored] : users.databases) {
    if (role == kAllRoles && name != database) continue;
    const catalog::DatabaseSecurity record = DatabaseSecurityIn(users, name);
    for (const catalog::DatabaseSecurity::Setting& one : record.settings()) {
      if (one.role() == role) bytes += one.ByteSizeLong();
    }
  }
  return bytes;
}

struct SettingChange {
  std::string name;                    ///< empty: all
  std::optional<std::string> value{};  ///< nullopt: it is removed
};

/// The name as pg_settings spells it.
std::string StoredSettingName(std::string_view written) {
  const SettingInfo* const known = FindSetting(written);
  return known == nullptr ? ToLower(written) : std::string(known->name);
}

SqlResult<SettingChange> ReadSettingChange(const SessionState& session,
                                           const PgQuery__VariableSetStmt& s) {
  SettingChange change{.name = StoredSettingName(s.name)};
  if (s.kind == PG_QUERY__VARIABLE_SET_KIND__VAR_SET_MULTI ||
      (change.name.starts_with("transaction_") && !change.name.contains('.')) ||
      change.name == "session_authorization" || change.name == "coterie.token") {
    return Refuse("0A000",
                  fmt::format("storing \"{}\" for a role or a database is not supported", s.name));
  }
  if (IsAdministratorsSetting(change.name) && !ClusterActor(session)->administers)
    return Refuse("42501", fmt::format("permission denied to set parameter \"{}\"", change.name));
  if (s.kind == PG_QUERY__VARIABLE_SET_KIND__VAR_SET_VALUE) {
    COT_ASSIGN(change.value, ValueOfSet(s.name, COT_NODES(&s, args)));
  } else if (s.kind == PG_QUERY__VARIABLE_SET_KIND__VAR_SET_CURRENT) {
    if (!session.settings.Has(s.name))
      return Refuse("42704", fmt::format("unrecognized configuration parameter \"{}\"", s.name));
    change.value = session.settings.Get(s.name);
  }
  if (!change.value) return change;
  // On settings of its own, so that nobody's rights are checked: those count at the login.
  COT_TRY(Settings().Set(change.name, *change.value));
  return change;
}

SqlStatus ChangeStoredSetting(SessionState& session, std::string database, RoleId role,
                              const PgQuery__VariableSetStmt& s) {
  COT_TRY(CheckMayChange(session));
  COT_ASSIGN(SettingChange read, ReadSettingChange(session, s));
  const bool administers = ClusterActor(session)->administers;
  auto make = [role, administers, name = std::move(database),
               change = std::move(read)](access::Users& users) {
    catalog::DatabaseSecurity record = DatabaseSecurityIn(users, name);
    auto& all = *record.mutable_settings();
    const auto is_it = [&](const catalog::DatabaseSecurity::Setting& one) {
      if (!administers && IsAdministratorsSetting(one.name())) return false;
      return one.role() == role && (change.name.empty() || one.name() == change.name);
    };
    if (change.value) {
      const auto found = std::ranges::find_if(all, is_it);
      catalog::DatabaseSecurity::Setting& one = found != all.end() ? *found : *all.Add();
      one.set_role(role);
      one.set_name(change.name);
      one.set_value(*change.value);
    } else {
      all.erase(std::remove_if(all.begin(), all.end(), is_it), all.end());
    }
    StoreDatabaseRecord(name, record, &users);
    const bool too_large = change.value && !administers &&
                           BytesOfStoredSettings(users, name, role) > kStoredSettingBytesMax;
    return too_large ? access::Refusal::kTooMuch : access::Refusal::kNone;
  };
  return TryRoleChange(session, std::move(make));
}

}  // namespace

SqlStatus AlterRoleSetting(SessionState& session, const PgQuery__AlterRoleSetStmt& s) {
  RoleId role = kAllRoles;
  if (s.role != nullptr) {
    COT_ASSIGN(role, RoleIdOf(session, *s.role));
    if (role != ClusterActor(session)->id) COT_TRY(CheckMayManageRole(session, role));
  }
  const std::string database = s.database;
  if (!database.empty()) COT_TRY(CheckDatabaseExists(session, database));
  if (s.role == nullptr && !database.empty()) COT_TRY(CheckOwnsDatabase(session, database));
  if (s.role == nullptr && database.empty() && !ClusterActor(session)->administers)
    return Refuse("42501", "must be superuser to alter settings globally");
  return ChangeStoredSetting(session, database, role, *s.setstmt);
}

SqlStatus AlterDatabaseSetting(SessionState& session, const PgQuery__AlterDatabaseSetStmt& s) {
  COT_TRY(CheckDatabaseExists(session, s.dbname));
  COT_TRY(CheckOwnsDatabase(session, s.dbname));
  return ChangeStoredSetting(session, s.dbname, kAllRoles, *s.setstmt);
}

SqlStatus CommentOnSharedObject(SessionState& session, const PgQuery__CommentStmt& s) {
  if (std::string_view(s.comment).size() > kStoredSettingBytesMax &&
      !ClusterActor(session)->administers)
    return Refuse("54000", "comment is too long");
  const std::string name(WordOf(s.object));
  std::string database(kAllDatabases);
  RoleId role = kAllRoles;
  if (s.objtype == PG_QUERY__OBJECT_TYPE__OBJECT_ROLE) {
    COT_ASSIGN(role, RoleIdOf(session, name));
    COT_TRY(CheckMayManageRole(session, role));
  } else if (SqlStatus exists = CheckDatabaseExists(session, name); !exists) {
    // As in PostgreSQL, so that a dump can be restored under another name.
    session.Notice("WARNING", std::move(exists.error()));
    return {};
  } else {
    COT_TRY(CheckOwnsDatabase(session, name));
    database = name;
  }
  COT_TRY(CheckMayChange(session));
  return TryRoleChange(
      session, [database, role, text = std::string(s.comment)](access::Users& users) {
        catalog::DatabaseSecurity record = DatabaseSecurityIn(users, database);
        auto& all = *record.mutable_comments();
        const auto found = std::ranges::find(all, role, &catalog::DatabaseSecurity::Comment::role);
        if (found != all.end()) all.erase(found);
        if (!text.empty()) {
          catalog::DatabaseSecurity::Comment& comment = *all.Add();
          comment.set_role(role);
          comment.set_text(text);
        }
        StoreDatabaseRecord(database, record, &users);
        return access::Refusal::kNone;
      });
}

}  // namespace coterie::sql

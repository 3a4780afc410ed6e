#pragma once

#include <string>
#include <string_view>

#include "sql/state/actor.h"

// The settings of ALTER ROLE and ALTER DATABASE, and the comments on roles and databases. They are
// kept with the cluster's users, in the record of their database.

namespace coterie::sql {

/// Its record has what holds in all databases.
inline constexpr std::string_view kAllDatabases;
/// The role of a setting that holds for all, and of the comment on the database.
inline constexpr RoleId kAllRoles = 0;

/// Gives a new session the settings of its user and its database. One that fails is a warning.
void ApplyStoredSettings(SessionState& session);

/// Stores the record, or removes it if it is empty.
void StoreDatabaseRecord(std::string_view database, const catalog::DatabaseSecurity& record,
                         access::Users* users);
/// Removes the role's settings and its comment.
void ForgetStoredSettings(RoleId role, access::Users* users);

/// Only an administrator may store it, so ApplyStoredSettings sets it for any user.
bool IsAdministratorsSetting(std::string_view name);

}  // namespace coterie::sql

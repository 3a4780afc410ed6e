#pragma once

#include <string>

#include "sql/upgrade/database_migration.h"

namespace coterie::sql {

/// A DatabaseStep. It turns the privileges that earlier releases have left outside the ACLs into
/// ACL entries, and removes the stored values of withdrawn settings.
runtime::Task<SqlResult<node::MigrationStep>> MigrateGrants(MigratedDatabase* database,
                                                            std::string from);

}  // namespace coterie::sql

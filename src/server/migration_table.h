#pragma once

#include <vector>

#include "service/migration/migrations.h"
#include "sql/upgrade/database_migration.h"

namespace coterie::files {
class Service;
}

namespace coterie::server {

/// All migrations of stored data. `files` is the first reactor's, and outlives the result.
std::vector<node::Migration> MigrationTable(files::Service* files,
                                            const sql::MigrationHost& databases);

}  // namespace coterie::server

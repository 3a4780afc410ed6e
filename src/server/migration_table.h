#pragma once

#include <vector>

#include "node/control/operator_control.h"
#include "service/migration/migrations.h"
#include "sql/upgrade/database_migration.h"

namespace coterie::files {
class Service;
}

namespace coterie::server {

/// All migrations of stored data. The arguments are the first reactor's, and outlive the result.
std::vector<node::Migration> MigrationTable(files::Service* files,
                                            const sql::MigrationHost& databases,
                                            node::OperatorControl& operators);

}  // namespace coterie::server

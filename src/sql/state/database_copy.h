#pragma once

#include <string>

#include "sql/state/database.h"

namespace coterie::sql {

/// Fills the empty keyspace `target`, which nothing else may use meanwhile, with one snapshot of
/// the template's SQL objects and rows, or else with a catalog that has only the locale. All
/// outlive the call. Errors: as ErrorOf; those of NewDatabase::check_running.
runtime::Task<SqlStatus> FillNewDatabase(runtime::World* world, node::Ranges* ranges,
                                         const NewDatabase* wanted, std::string target);

}  // namespace coterie::sql

#pragma once

#include <cstdint>
#include <string>

#include "sql/define/definer.h"
#include "sql/upgrade/database_migration.h"

namespace coterie::sql {

/// A DatabaseStep that converts the definitions of earlier releases, and what they have computed.
runtime::Task<SqlResult<node::MigrationStep>> MigrateDefinitions(MigratedDatabase* database,
                                                                 std::string from);

// The rest is for the files of that migration.

/// Whether the error says that the definition does not fit the rows, so that a retry is useless.
bool IsPermanentFailure(const SqlError& error);
/// Error: 55006, a prepared transaction has written the table by its present definition.
runtime::Task<SqlStatus> CheckNoPreparedWriter(Definer* definer, Oid table);

/// Computes the rows of an inline view again if it is outdated.
runtime::Task<SqlStatus> RefillInlineView(Definer* definer, Oid oid);

/// Gives a check, an index or a generated column the marks of today's rules.
template <class Definition>
void MarkCurrent(Definition* definition) {
  definition->set_unicode_case(true);
  definition->set_common_types(true);
  definition->mutable_bindings()->set_exact_text_rules(true);
}

// definition_names.cc
/// Stores the bindings that an entry lacks. Returns whether there were any.
runtime::Task<SqlResult<bool>> BindOldNames(MigratedDatabase* database, Oid entry);

// definition_indexes.cc
/// Rebuilds the index, or begins that, if it is old. Returns whether it was.
runtime::Task<SqlResult<bool>> RenewOldIndex(MigratedDatabase* database, Oid index);
/// Completes what that has begun. Requires: IsBeingRebuilt.
runtime::Task<SqlStatus> FillRenewedIndex(MigratedDatabase* database, Oid index,
                                          std::uint32_t storage);
/// Gives the database PostgreSQL's word boundaries, and marks what has to be rebuilt for them.
runtime::Task<SqlStatus> AdoptPostgresWords(Definer* definer);

}  // namespace coterie::sql

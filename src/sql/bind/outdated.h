#pragma once

#include <string>
#include <string_view>

#include "sql/bind/scope.h"
#include "sql/catalog/resolver.h"
#include "sql/state/session_state.h"

// The errors for definitions of earlier releases (sql/upgrade/README.md).

namespace coterie::sql {

/// Error 0A000: the definition cannot keep its meaning.
std::unexpected<SqlError> RefuseOldDefinition(std::string message);

/// Releases before format version 12 ignored the schema in schema.table.column. `name`: the first
/// two of those. Error: 0A000, that may have chosen another table than the text names.
SqlStatus CheckIgnoredSchema(const CatalogNames& names, const QueryLevel* level,
                             const DottedName& name);

/// For a writer that would have to maintain an outdated object. Requests the migration, and fails
/// with 40001 unless the session is the migration's own.
SqlStatus AwaitMigration(const SessionState& session, std::string_view kind, std::string_view name);
bool IsAwaitingMigration(const SqlError& error);

/// The same for a row that needs an outdated partition key. Its error is 55000, since the migration
/// may be unable to convert the key.
SqlStatus RefuseOutdatedKey(const SessionState& session, const Table& table);

}  // namespace coterie::sql

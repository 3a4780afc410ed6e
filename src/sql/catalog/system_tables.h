#pragma once

#include "sql/catalog/catalog.h"

namespace coterie::sql {

/// Whether it is a relation of pg_catalog or information_schema that nodes of format version 10
/// lack. No stored definition may read it before the upgrade, and it does not hide a user's
/// relation of its name, which may be older.
bool IsSystemTableOfVersion11(const Table& table);
/// The same for a column that was added to an older system relation.
bool IsSystemColumnOfVersion11(const Table& view, std::string_view column);

}  // namespace coterie::sql

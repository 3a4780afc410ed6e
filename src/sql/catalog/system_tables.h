#pragma once

#include "sql/catalog/catalog.h"
#include "sql/types/since.h"

namespace coterie::sql {

/// The version of a relation of pg_catalog or information_schema; kSinceBase for any other. A newer
/// one does not hide a user's relation of its name, which may be older.
Since SinceOfRelation(const Table& table);

}  // namespace coterie::sql

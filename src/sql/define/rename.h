#pragma once

#include <string>

#include "coterie/sql.pb.h"

namespace coterie::sql {

/// Rewrites the table's expressions that name its whole row as `from`. Call it before the table is
/// renamed to `to`, or with `to` equal to `from` before a column gets that name.
void KeepWholeRows(const std::string& from, const std::string& to, catalog::Relation* table);

}  // namespace coterie::sql

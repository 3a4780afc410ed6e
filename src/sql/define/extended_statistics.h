#pragma once

#include <string>

#include "sql/define/definer.h"

namespace coterie::sql {

/// LIKE ... INCLUDING STATISTICS. Requires: the catalog has `to`, with the columns of `from`.
SqlStatus CopyStatisticsObjects(Definer& definer, const Table& from, Oid to, bool with_comments);

SqlStatus RenameColumnInStatistics(Definer& definer, Oid table, const std::string& from,
                                   const std::string& to);

}  // namespace coterie::sql

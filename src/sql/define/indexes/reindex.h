#pragma once

#include <vector>

#include "sql/define/definer.h"

// The steps of REINDEX. It rebuilds online by filling a copy of an index, whose storage the index
// then takes over (serve/online_index.h).

namespace coterie::sql {

bool IsConcurrentReindex(const Node& statement);
/// Checks the statement and its privileges. Primary keys and the indexes of partitioned tables have
/// no entries of their own, and are left out. Errors: 42P01, 42809, 42501, 3F000, 0A000.
SqlResult<std::vector<Oid>> IndexesToRebuild(Definer& definer, const Node& statement);
/// Adds a copy that is there for writers only, and returns its OID. 0: the index is gone, or cannot
/// have a copy and has been rebuilt instead. To be used instead of Definer::Run.
runtime::Task<SqlResult<Oid>> BeginIndexCopy(Definer* definer, Oid index);
/// Replaces the entries of the index by those of its filled copy. Instead of Definer::Run.
SqlStatus AdoptIndexCopy(Definer& definer, Oid index, Oid copy);

}  // namespace coterie::sql

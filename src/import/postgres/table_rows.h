#pragma once

#include <cstdint>
#include <functional>
#include <string>
#include <vector>

#include "import/postgres/connection.h"
#include "import/postgres/schema.h"

// Copying and comparing whole tables, and what else replication does not carry.
namespace coterie::cli::postgres {

/// Adds the source's rows to the target's table, and returns their number. It calls `progress`
/// periodically with the number of rows copied so far.
PgResult<std::uint64_t> CopyRows(PgConnection& source, PgConnection& target,
                                 const SourceTable& table,
                                 const std::function<void(std::uint64_t)>& progress);

/// A line for each table whose rows differ, by their number and a checksum of their text.
PgResult<std::vector<std::string>> CompareTables(PgConnection& source, PgConnection& target,
                                                 const std::vector<SourceTable>& tables);

/// Returns their number.
PgResult<std::uint64_t> CopySequences(PgConnection& source, PgConnection& target);

/// Those that are populated at the source.
PgStatus RefreshMaterializedViews(PgConnection& source, PgConnection& target);

}  // namespace coterie::cli::postgres

#pragma once

#include <string_view>
#include <vector>

#include "cql/call.h"

namespace coterie::cql {

/// Drivers choose their queries by the version of Cassandra.
inline constexpr std::string_view kReleaseVersion = "5.0.0";
inline constexpr std::string_view kCqlVersion = "3.4.7";

/// All rows of a table of a system keyspace, in order. Both outlive the task.
runtime::Task<CqlResult<std::vector<tables::Partition>>> SystemRows(const Call* call,
                                                                    const Table* table);
/// What a replica would reply if it held `partitions`.
tables::ReadReply ReadFromMemory(const std::vector<tables::Partition>& partitions,
                                 const tables::ReadRequest& request);

}  // namespace coterie::cql

#pragma once

#include <vector>

#include "cql/view_entries.h"

namespace coterie::cql {

/// The restrictions of the view's WHERE clause, on the primary key of its table.
CqlResult<std::vector<Restriction>> BindViewFilter(const Keyspace& keyspace, ViewRef of);

/// The partition that has the entries for `partition`. They differ if its key has a decimal that is
/// a clustering value in the table, where 1.5 and 1.50 name the same row.
std::string NormalizeViewPartition(ViewRef of, std::string_view partition);

/// As TableClient::Read of the view's rows. It merges the entries of all shards that can have any,
/// and takes the values from the table's rows. `filters` are the view's own. All outlive the task.
runtime::Task<Result<tables::ReadReply>> ReadView(const ViewAccess* access,
                                                  const std::vector<Filter>* filters,
                                                  const tables::ReadRequest* request,
                                                  node::Quorums quorums);

}  // namespace coterie::cql

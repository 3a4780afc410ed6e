#pragma once

#include <set>
#include <string>
#include <vector>

#include "cql/mutation.h"

namespace coterie::cql {

/// Runs statements of which some have conditions, as one lightweight transaction. All outlive the
/// task.
runtime::Task<CqlResult<Response>> RunConditional(const Call* call,
                                                  const std::vector<Mutation>* mutations,
                                                  bool is_batch);

/// The static row of a partition, and up to `rows_max` rows in `slices`.
struct PartitionRead {
  std::string partition;
  std::vector<tables::Slice> slices;
  std::size_t rows_max = SIZE_MAX;
  const std::set<tables::ColumnId>* columns = nullptr;  ///< null: all
};
/// All outlive the task.
runtime::Task<CqlResult<tables::Partition>> ReadPartition(const Call* call,
                                                          const Mutation* mutation,
                                                          const PartitionRead* read,
                                                          Consistency level);

/// Adds the warning for a write that data with a timestamp in the future hides.
void WarnOfFuture(const Call& call, const node::TableWriteReply& reply, Response& response);

}  // namespace coterie::cql

#pragma once

#include <optional>
#include <string>
#include <string_view>
#include <vector>

#include "cql/index.h"

// The stored entries of materialized views. An entry has a view row's key, and is written in the
// same mutation and shard as the table's row. Its cells have no values: they repeat the timestamps
// and expiry of the cells that make the view's row exist.
namespace coterie::cql {

/// The partition that has all entries of a view.
std::string ViewEntryPartition();

/// Adds the entry for what was written, or read, of a row that is not static.
void AddViewEntry(tables::WriteRequest& request, const Table& base, const View& view,
                  std::string_view partition, const tables::Row& row);

struct ViewAccess {
  Engine* engine = nullptr;
  KeyspacePtr keyspace;
  ViewRef of;
  std::uint64_t now_s = 0;
};

/// The table's row for an entry; nullopt: the entry is stale. All outlive the task.
runtime::Task<Result<std::optional<tables::Row>>> ReadBaseRow(const ViewAccess* access,
                                                              const tables::Row* entry,
                                                              node::Quorums quorums);
/// Deletes those of the entries that are stale according to all replicas.
runtime::Task<void> DeleteStaleViewEntries(ViewAccess access, std::vector<tables::Row> entries);
/// As SweepIndex.
runtime::Task<Result<SweptEntries>> SweepView(Engine* engine, KeyspacePtr keyspace, ViewRef of,
                                              IndexPosition* position);

}  // namespace coterie::cql

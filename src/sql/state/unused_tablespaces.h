#pragma once

#include <cstdint>
#include <vector>

#include "node/kind/ranges.h"
#include "placement/cluster_map.h"
#include "runtime/task.h"
#include "runtime/world.h"
#include "sql/error.h"

// Lifts the placement of tablespaces whose tables were dropped, so that their shards do not keep
// nodes in the cluster. A tablespace is first *retired*: its entry in catalog::Storages loses its
// placement, so it gives out no more numbers, and a later table gets a new tablespace.
namespace coterie::sql {

class Database;

struct ReleasedTablespaces {
  std::uint32_t released = 0;
  std::uint32_t waiting = 0;  ///< that have no table, but still the rows or versions of one
};

/// Releases the tablespaces that restrict their replicas to some data centers, and have neither a
/// table nor data. It does nothing in a keyspace that is no database. Errors: kContended, kLocked
/// and kTimedOut while the schema changes; those of Ranges::PlaceSpans.
runtime::Task<Result<ReleasedTablespaces>> ReleaseUnusedTablespaces(runtime::World* world,
                                                                    node::Ranges* ranges,
                                                                    placement::Keyspace keyspace);

/// For a schema change that has locked the catalog's version and is about to commit. Error 40001:
/// one of the storages that it has begun is in a tablespace that was retired meanwhile.
runtime::Task<SqlStatus> CheckTablespacesKept(Database* database,
                                              std::vector<std::uint32_t> storages);

}  // namespace coterie::sql

#pragma once

#include <cstdint>
#include <map>
#include <memory>
#include <set>

#include "runtime/memory_pool.h"
#include "runtime/scope.h"
#include "sql/error.h"
#include "sql/types/vectors/partitioning.h"

namespace coterie::sql {

class Database;
class Snapshot;
class Work;
struct SessionState;

/// The centroids of a database's vector indexes on one reactor, and the jobs that move their
/// pending records into partitions. An index is known by its storage.
class VectorIndexes {
 public:
  using PartitionsPtr = std::shared_ptr<const VectorPartitions>;

  /// It outlives this.
  explicit VectorIndexes(Database& database) : database_(database) {}

  /// The newest partitions that were loaded, whose sizes may be old. Never null.
  PartitionsPtr Cached(std::uint32_t storage);
  /// The partitions as the transaction sees them. It reads only the centroids that are not cached.
  /// `snapshot` may be null.
  runtime::Task<SqlResult<PartitionsPtr>> Load(Work* work, Snapshot* snapshot,
                                               std::uint32_t storage);
  /// Requires: they have been committed.
  void Keep(std::uint32_t storage, PartitionsPtr partitions);

  /// The index has committed pending records, so its job is to run soon.
  void Wake(std::uint32_t storage);
  /// Returns once the job has caught up or cannot go on, or the session's statement is cancelled.
  runtime::Task<void> CatchUp(SessionState* session, std::uint32_t storage);

 private:
  struct Entry {
    PartitionsPtr partitions = std::make_shared<const VectorPartitions>();
    Instant used{};
    runtime::MemoryCharge charge;
  };
  struct Run {
    bool woken = true;
    bool hurried = false;
    std::uint64_t begun = 0;   ///< rounds
    std::uint64_t rounds = 0;  ///< how often it has caught up or failed
  };

  runtime::Task<void> RunJob(std::uint32_t storage);

  Database& database_;
  std::map<std::uint32_t, Entry> cache_;
  std::map<std::uint32_t, Run> runs_;
  runtime::Scope scope_;
};

}  // namespace coterie::sql

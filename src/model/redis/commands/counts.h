#pragma once

#include <cstddef>
#include <cstdint>
#include <functional>
#include <map>
#include <memory>
#include <string>
#include <utility>

#include "base/knob.h"
#include "base/status.h"
#include "model/kv/store.h"
#include "model/redis/commands/counted_range.h"
#include "model/redis/commands/layout.h"
#include "model/redis/commands/list_searches.h"
#include "runtime/memory_pool.h"
#include "runtime/scope.h"
#include "runtime/sync.h"
#include "runtime/task.h"
#include "runtime/world.h"

namespace coterie::redis::ordered {

/// Whether it is the range of a sorted set's scores.
bool HoldsScores(const KeyRange& range);

/// The counted ranges of one raft keyspace at this node. They live in memory only: who asks for a
/// rank in a large range that is not counted has it counted first, in short turns; from then on it
/// is followed change by change, while somebody asks.
class Counts {
 public:
  static constexpr Knob kWorthIt{"redis.counted_from", 1'000, 4};  ///< smaller ranges are looked at
  static constexpr std::size_t kRangesMax = 1024;
  /// An idle count then drops its names. Unless the store is busy, it is kept for this time for
  /// each kRecordsPerUnused records, so rare queries of a large range do not scan it each time.
  static constexpr Duration kUnused = 60s;
  static constexpr std::size_t kRecordsPerUnused = 10'000;

  Counts(runtime::World& world, std::function<kv::Store*()> store)
      : world_(world),
        store_(std::move(store)),
        built_(world.executor()),
        woken_(world.executor()) {}

  /// As the store is now; nullptr: it has to be counted first. Valid until the store changes.
  const CountedRange* Find(const KeyRange& range);
  /// Copies of the counts that match the store as it is now.
  CountedRanges Snapshot();
  /// Counts it, or catches up with it; Find may answer null again. It is counted on when the
  /// deadline has passed. If `searches` wants something in it, looks for that instead. Errors (not
  /// applied): kTimedOut, kNotReplica, kOverloaded.
  runtime::Task<Status> Count(KeyRange range, Instant deadline);
  /// To be called often: forgets what nobody asks for, and all that is of a replica that has gone.
  void Forget();
  /// Forgets everything. The store of another keyspace may have the address of the last one.
  void Clear();

  ListSearches searches;

 private:
  struct Followed;
  using Ranges = std::map<std::string, std::shared_ptr<Followed>>;  // by their first records
  runtime::Task<Status> Search(Instant deadline);
  Ranges::iterator Locate(const KeyRange& range);
  /// Takes the changes from the watcher. False: there are more than one step may take.
  Result<bool> Poll(Followed& range);
  /// Polls, and counts the changes. False: it has not caught up with the store yet.
  Result<bool> Follow(Followed& range);
  /// Requires: it has caught up.
  Status Settle(Followed& range);
  runtime::Task<void> FollowAll();
  /// Charges the range's memory, and decides whether its blocks keep their names.
  void Account(Followed& range);
  Status Start(KeyRange range);
  runtime::Task<void> Build(std::shared_ptr<Followed> range, kv::Store* store);
  runtime::Task<Status> CountAll(std::shared_ptr<Followed> range, kv::Store* store);

  runtime::World& world_;
  const std::function<kv::Store*()> store_;
  kv::Store* of_ = nullptr;  ///< the store that the ranges are of
  std::size_t bytes_ = 0;    ///< of all ranges
  bool following_ = false;   ///< FollowAll is running
  runtime::Notification built_;
  runtime::Notification woken_;  ///< by watchers
  Ranges ranges_;
  runtime::Scope scope_;
};

}  // namespace coterie::redis::ordered

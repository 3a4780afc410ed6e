#pragma once

#include <cstddef>
#include <cstdint>
#include <functional>
#include <list>
#include <memory>
#include <string>
#include <vector>

#include "base/knob.h"
#include "base/status.h"
#include "model/kv/store.h"
#include "model/redis/commands/layout.h"
#include "model/redis/commands/list_searches.h"
#include "runtime/scope.h"
#include "runtime/sync.h"
#include "runtime/task.h"
#include "runtime/world.h"

namespace coterie::redis::ordered {

/// Where the records of one large range are: a mark every few hundred of them, and how many lie
/// between. So the n-th is found, and what lies before a record is counted, without looking at it.
class CountedRange {
 public:
  /// Some record, which need not be there, and how many of the store's come before it.
  struct Mark {
    std::string record;
    std::size_t before = 0;
  };
  /// The last mark that is not behind `record`.
  Mark Before(const std::string& record) const;
  /// The last mark with at most `n` records before it.
  Mark At(std::size_t n) const;
  std::size_t size() const;

 private:
  friend class Counts;
  /// Records between two marks, at most twice that.
  static constexpr Knob kBlock{"redis.rank_block", 64};

  struct Block {
    std::string first;  ///< the mark it begins at
    std::size_t size = 0;
  };
  /// Another record of the range.
  void Append(std::string_view record);
  void OnEvent(const mvccpb::Event& event);
  const std::vector<std::size_t>& Sums() const;
  /// Cuts what has grown too large, and joins what has become empty.
  Status Settle(const kv::Store& store);

  KeyRange range_;
  std::vector<Block> blocks_;              ///< never empty; the first begins where the range does
  mutable std::vector<std::size_t> sums_;  ///< records before each block; empty: not known
  bool settled_ = true;                    ///< no block is too large, or empty
  bool ready_ = false;
  std::unique_ptr<kv::Watcher> watcher_;
  Instant used_{};
};

/// The counted ranges of one raft keyspace at this node. They live in memory only: who asks for a
/// rank in a large range that is not counted has it counted first, in short turns; from then on it
/// is followed change by change, while somebody asks.
class Counts {
 public:
  static constexpr Knob kWorthIt{"redis.counted_from", 1'000, 4};  ///< smaller ranges are looked at
  static constexpr std::size_t kRangesMax = 64;
  static constexpr Duration kUnused = 60s;  ///< then it is forgotten

  Counts(runtime::World& world, std::function<kv::Store*()> store)
      : world_(world),
        store_(std::move(store)),
        built_(world.executor()),
        woken_(world.executor()) {}

  /// As the store is now; nullptr: it has to be counted first. Valid until the store changes.
  const CountedRange* Find(const KeyRange& range);
  /// Counts it, or catches up with it; Find may answer null again. It is counted on when the
  /// deadline has passed. If `searches` wants something in it, looks for that instead. Errors (not
  /// applied): kTimedOut, kNotReplica, kOverloaded.
  runtime::Task<Status> Count(KeyRange range, Instant deadline);
  /// To be called often: forgets what nobody asks for, and all that is of a replica that has gone.
  void Forget();
  /// Forgets everything. The store of another keyspace may have the address of the last one.
  void Clear() {
    ranges_.clear();
    searches.Forget();
  }

  ListSearches searches;

 private:
  using Ranges = std::list<std::shared_ptr<CountedRange>>;
  runtime::Task<Status> Search(Instant deadline);
  Ranges::iterator Locate(const KeyRange& range);
  /// False: there is more to follow than one turn may take.
  Result<bool> Follow(CountedRange& range);
  runtime::Task<void> Build(std::shared_ptr<CountedRange> range, kv::Store* store);
  runtime::Task<Status> CountAll(std::shared_ptr<CountedRange> range, kv::Store* store);

  runtime::World& world_;
  const std::function<kv::Store*()> store_;
  kv::Store* of_ = nullptr;  ///< the store that the ranges are of
  Ranges ranges_;
  runtime::Notification built_;
  runtime::Notification woken_;  ///< by watchers: they are looked at when somebody asks
  runtime::Scope scope_;
};

}  // namespace coterie::redis::ordered

#pragma once

#include <cstddef>
#include <cstdint>
#include <map>
#include <optional>
#include <set>
#include <string>
#include <string_view>
#include <vector>

#include "node/leaderless/state.h"
#include "placement/hash_range.h"

namespace coterie::node {

/// The halves of a splitting shard, which are in the store but have no slots yet.
struct SplitCopy {
  ShardId lower;  ///< the shard's own ID if it holds tables: then that half is not copied
  ShardId upper;
  std::uint64_t middle = 0;  ///< the first hash of `upper`
  bool complete = false;     ///< the engine has the halves, with the sealed shard's vector
  bool flushed_once = false;
  bool running = false;
  bool must_restart = false;             ///< a repair has removed cells without leaving tombstones
  std::optional<std::string> next = "";  ///< the first cell that is not copied; nullopt: none
  std::set<std::string> changed{};       ///< cells that have changed since they were copied
  std::size_t changed_bytes = 0;
  bool overflowed = false;  ///< `changed` is incomplete, so the split must be cancelled

  void NoteChange(std::string_view key);
  bool HasWork() const {
    return overflowed || must_restart || next.has_value() || !changed.empty();
  }
};

/// The hash that decides which half gets a cell. A cell that belongs to no key has 0.
std::uint64_t HashOfCell(const Slot& slot, std::string_view key);

/// A bounded part of a shard's cells, in key order.
struct CellPage {
  std::vector<leaderless::KeyCell> cells;
  std::optional<std::string> next;  ///< nullopt: the shard ends here
};
/// Errors: those of ShardStore::VisitCells.
Result<CellPage> ReadCellPage(LeaderlessReplicas::State& state, const Slot& slot,
                              const std::string& from);

/// Proposes splits of the shards whose first replica is here, and never returns (split_sizes.cc).
Task<void> WatchShardSizes(LeaderlessReplicas::State* state);

/// Carries out the splits of one reactor's leaderless shards. README.md, "Splits", has the
/// protocol.
class ShardSplits {
 public:
  explicit ShardSplits(LeaderlessReplicas::State& state) : state_(state) {}

  /// Loads the complete copies and drops the others, once the slots are recalled. Errors:
  /// kCorruptState, kIo.
  Status Recall();
  /// Adds what Recall needs to the batch that stores the slots.
  void Remember(storage::Batch& batch) const;
  bool empty() const { return copies_.empty(); }
  std::vector<ShardId> Halves() const;

  /// Ends the splits that `map` shows as finished or cancelled, and returns whether any has
  /// finished. The halves that are this node's then have slots, which are yet to be placed.
  Task<Result<bool>> EndSplits(placement::ClusterMapPtr map);
  /// Begins or resumes the split that the map shows for a placed slot, if there is one.
  Status Start(Slot& slot, const placement::Keyspace& keyspace, const placement::Shard& shard);

  /// Sends a control::ChangeSplit.
  Task<Status> Propose(ShardId shard, Epoch epoch, ShardId upper, NodeId ready);
  /// Why the shard should not be splitting now; "": it may.
  std::string_view Obstacle(const Slot& slot);

 private:
  /// Null: that split has ended.
  Slot* SlotOf(ShardId parent, ShardId upper);
  Task<void> Run(ShardId parent, ShardId upper);
  Task<Status> Step(ShardId parent, ShardId upper, runtime::Job* job);
  Task<void> ReportReady(ShardId parent, ShardId upper, Epoch epoch);
  Status OpenHalves(const Slot& parent);
  Status DropHalves(const Slot& parent);
  /// Returns the bytes that it has copied.
  Result<std::size_t> CopySome(Slot& slot);
  Task<Status> FinishCopying(ShardId parent, ShardId upper);
  Task<Status> FinishSealing(ShardId parent, ShardId upper);
  Task<Status> Flush();
  Status Promote(Slot& parent, const placement::ClusterMap& map);
  /// The shard's recent mutations as those of one half, so that change feeds can continue there.
  std::vector<leaderless::Mutation> HistoryOfHalf(const Slot& parent, ShardId half) const;

  LeaderlessReplicas::State& state_;
  std::map<ShardId, SplitCopy> copies_;  // by the shard that splits
};

}  // namespace coterie::node

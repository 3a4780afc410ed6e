#pragma once

#include <functional>
#include <memory>
#include <optional>
#include <string>
#include <utility>
#include <vector>

#include "clock/dot.h"
#include "node/control/control.h"
#include "node/host/lost_memory.h"
#include "node/host/peers.h"
#include "node/paxos/codec.h"
#include "node/paxos/register_store.h"
#include "runtime/jobs.h"
#include "runtime/scope.h"
#include "runtime/sync.h"
#include "runtime/world.h"

namespace coterie::node::registers {

/// The way back of acceptors whose journal has lost its end: they may have forgotten a promise, or
/// a value that was decided with their vote. Until each has learned from the others of its shard
/// it answers nobody (RegisterStore::forgetful). README.md, "After a damaged log".
class Recall {
 public:
  /// All outlive it. `self_ballots`: of this start's proposers.
  Recall(runtime::World& world, NodeId self, Control& control, Peers& transport,
         RegisterStore& store, clock::Actor self_ballots, LostMemory& lost)
      : world_(world),
        self_(self),
        control_(control),
        transport_(transport),
        store_(store),
        proposer_(self_ballots),
        lost_(lost) {}

  /// Requires: RegisterStore::NoteLoss.
  void Begin();

 private:
  runtime::Task<void> Run();
  struct Work {
    Work(runtime::Executor& executor, std::vector<placement::Shard> shards)
        : left(std::move(shards)), done(executor) {}
    std::vector<placement::Shard> left;
    std::size_t workers = 0;
    bool all = true;  ///< of those that were tried are caught up
    runtime::Notification done;
  };
  runtime::Task<bool> AllShards();
  runtime::Task<void> Shards(Work* work);
  runtime::Task<bool> Shard(placement::Shard shard);
  runtime::Task<std::vector<NodeId>> RaiseFloors(placement::Shard shard, paxos::Ballot floor);
  runtime::Task<bool> Learn(NodeId from, RecallAsked asked);
  /// Errors: kConnectFailed, kMalformed, and those of the other's answer.
  runtime::Task<Result<RecallReport>> Ask(NodeId to, RecallAsked asked);
  /// To the log, now and then.
  void SayWhatIsMissing(ShardId shard, NodeId node, const Error& error);
  std::size_t Needed(const placement::Shard& shard) const;

  runtime::World& world_;
  const NodeId self_;
  Control& control_;
  Peers& transport_;
  RegisterStore& store_;
  const clock::Actor proposer_;
  LostMemory& lost_;
  Instant say_again_{};
  /// The greatest that a floor was refused for, in whatever epoch: those of shards differ.
  std::uint64_t promised_ = 0;
  std::optional<runtime::Job> job_;  // while acceptors are forgetful
  std::size_t shards_left_ = 0;
  runtime::Scope scope_;
};

}  // namespace coterie::node::registers

#pragma once

#include <cstdint>
#include <map>
#include <memory>
#include <string>
#include <utility>
#include <vector>

#include "base/status.h"
#include "node/kind/appointed.h"
#include "runtime/task.h"
#include "runtime/world.h"

namespace coterie::node {

/// The divergent ends of this node's logs, each a file: what a primary had and no successor got.
/// Kept until their keyspace is dropped; of one shard the newest kTailsMax.
class LostTails {
 public:
  static constexpr std::size_t kTailsMax = 64;

  /// Finds what is in `dir`, made when it is first needed. `world` outlives it. Error kIo.
  static runtime::Task<Result<std::unique_ptr<LostTails>>> Open(runtime::World* world,
                                                                std::string dir);

  /// Answers when it is durable; the same tail kept twice is one. Errors: kIo, kDiskFull.
  runtime::Task<Status> Keep(ShardId shard, LogIndex after,
                             std::vector<AppointedReplica::Dropped> tail);
  /// All changes in them, the newest kLostShownMax with keys and values. Errors: kIo,
  /// kCorruptState.
  runtime::Task<Result<LostWrites>> List(ShardId shard) const;
  /// All tails, in pieces of a few MiB for Import on another node. Errors: as List.
  runtime::Task<Result<std::vector<std::string>>> Export() const;
  /// Errors: kMalformed, and as Keep.
  runtime::Task<Status> Import(std::string piece);
  /// Grows with every tail that is kept.
  std::uint64_t kept() const { return kept_; }
  /// Of shards that are gone.
  runtime::Task<Status> Remove(ShardId shard);
  std::vector<ShardId> shards() const;

 private:
  struct Tail {
    ShardId shard;
    Term epoch;  ///< its last entry's
    LogIndex after;
    friend auto operator<=>(const Tail&, const Tail&) = default;
  };
  LostTails(runtime::World& world, std::string dir) : world_(world), dir_(std::move(dir)) {}
  std::string PathOf(const Tail& tail) const;

  runtime::World& world_;
  const std::string dir_;
  std::map<Tail, std::uint64_t> tails_;  // and how many changes are in each
  std::uint64_t kept_ = 0;
};

/// The changes that `entry` would have made, if its conditions held. Pure.
std::vector<LostWrite> ChangesOf(ShardId shard, const AppointedReplica::Dropped& entry);

}  // namespace coterie::node

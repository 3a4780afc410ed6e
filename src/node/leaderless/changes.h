#pragma once

#include <cstdint>
#include <deque>
#include <map>
#include <memory>
#include <optional>
#include <string>
#include <utility>

#include "node/leaderless/state.h"
#include "replication/leaderless/changes.h"

namespace coterie::node {

/// What this node's replicas tell whoever follows the changes of a keyspace (service/feeds). Who
/// follows is a replica that lags and keeps no cells: it says by which mutations it was told, and
/// the rest is looked up in the history. Nothing is kept for it.
class CellChanges {
 public:
  /// `state` outlives every Answer.
  explicit CellChanges(LeaderlessReplicas::State& state) : state_(state) {}

  /// To a ChangesRequest. Errors: ErrorCode::kFeedBehind (this replica keeps some of it no more),
  /// ErrorCode::kFeedPosition (what was told last is lost with its replicas); kNotReplica,
  /// kTimedOut, kTooFewReplicas: another one may know, or later.
  Task<Result<std::string>> Answer(std::string body, Instant deadline);
  /// Notes once a second since when all replicas have what they have; ends with its scope.
  static Task<void> Watch(std::shared_ptr<CellChanges> self);

 private:
  using Request = leaderless::ChangesRequest;
  using Reply = leaderless::ChangesReply;

  Result<Slot*> Find(ShardId shard) const;
  Task<Status> AwaitSeen(const Request* request, Instant deadline) const;
  Task<Status> AwaitSecond(ShardId shard, std::uint64_t own, Instant deadline) const;
  VersionVector StableAt(ShardId shard, std::uint64_t date_ms) const;
  Status TellChanges(const Slot& slot, const Request& request, Reply& reply) const;
  Status TellAll(const Slot& slot, const Request& request, Reply& reply) const;
  std::optional<std::string> TextOf(const Slot& slot, const std::string& part) const;

  LeaderlessReplicas::State& state_;
  /// What was stable since which date, in milliseconds since 1970.
  std::map<ShardId, std::deque<std::pair<std::uint64_t, VersionVector>>> marks_;
};

}  // namespace coterie::node

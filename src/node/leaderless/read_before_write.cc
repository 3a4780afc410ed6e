// An edit removes or supersedes only what its replica has seen. Where R + W > N, the replica
// therefore first gets what R replicas have of the keys.
#include <algorithm>
#include <utility>

#include "node/leaderless/mutants.h"
#include "node/leaderless/state.h"

namespace coterie::node {

Task<Status> LeaderlessReplicas::State::RefreshForWrite(ShardId id, std::vector<std::string> keys,
                                                        std::uint32_t read, Instant deadline) {
  if (COT_LEADERLESS_MUTANT(kWriteWithoutReading)) co_return Ok();
  std::ranges::sort(keys);
  const auto sync = [&](NodeId node) {
    return keys.empty() ? PullShard(id, node) : SyncKeys(id, &keys, node, deadline);
  };
  const Result<std::vector<NodeId>> agreed = co_await AskQuorum(id, {read}, sync, deadline);
  if (!agreed) co_return std::unexpected(agreed.error());
  co_return Ok();
}

Task<Status> LeaderlessReplicas::State::SyncKeys(ShardId id, const std::vector<std::string>* keys,
                                                 NodeId node, Instant deadline) {
  leaderless::KeyRange range{cells::Store::CellsOf(keys->front()).first,
                             cells::Store::CellsOf(keys->back()).second};
  COT_CO_ASSIGN(const bool exchanged,
                co_await ExchangeMutations(id, std::move(range), node, deadline));
  if (exchanged) co_return Ok();
  for (const std::string& key : *keys) {
    bool received = false;
    COT_CO_TRY(co_await Agree(id, key, node, &received, deadline));
  }
  co_return Ok();
}

Task<Result<bool>> LeaderlessReplicas::State::ExchangeMutations(ShardId id,
                                                                leaderless::KeyRange range,
                                                                NodeId node, Instant deadline) {
  Slot* slot = Find(id);
  if (slot == nullptr) co_return coterie::Fail(ErrorCode::kNotReplica);
  const VersionVector mine = slot->tracker.applied();
  leaderless::RangeDotsRequest request{id, slot->epoch, mine, range};
  COT_CO_ASSIGN(const std::string bytes, co_await Ask(node, std::move(request), deadline));
  const auto reply = leaderless::DecodeDotsReply(bytes);
  if (!reply) co_return coterie::Fail(ErrorCode::kMalformed, "a reply with mutations");
  slot = Find(id);
  if (slot == nullptr) co_return coterie::Fail(ErrorCode::kNotReplica);
  for (const std::string& mutation : reply->mutations) TakePulled(*slot, mutation);
  const bool touched = reply->beyond || reply->more || !reply->mutations.empty();
  if (touched && !slot->tracker.applied().Covers(reply->applied)) co_return false;
  // A removal that finds nothing makes no mutation. What it relies on must be on the others too.
  if (reply->applied.Covers(mine) || !Touched(*slot, reply->applied, range)) co_return true;
  leaderless::CoverRequest cover{id, slot->epoch, mine};
  const Result<std::string> covered = co_await Ask(node, std::move(cover), deadline);
  co_return covered.has_value();
}

Task<Status> LeaderlessReplicas::State::PullShard(ShardId id, NodeId node) {
  VersionVector theirs;
  const Result<bool> pulled = co_await PullDots(id, node, &theirs);
  if (!pulled) co_return std::unexpected(pulled.error());
  const Slot* const slot = Find(id);
  if (slot != nullptr && slot->tracker.applied().Covers(theirs)) co_return Ok();
  co_return coterie::Fail(ErrorCode::kNotReplica, "this replica is catching up");
}

}  // namespace coterie::node

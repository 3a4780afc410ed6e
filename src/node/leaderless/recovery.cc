#include <algorithm>

#include "node/leaderless/mutants.h"
#include "node/leaderless/state.h"
#include "resilience/backoff.h"

// After the journal has lost its end: what this replica acknowledged may be gone, and what it knew
// to be removed may be back. It neither serves nor gives cells to others before it has what they
// have.
namespace coterie::node {

namespace {
constexpr char kWho[] = "cells";
}  // namespace

Task<void> LeaderlessReplicas::State::Recover() {
  host.lost->Begin(kWho);
  co_await host.lost->NewestMap();
  for (resilience::Backoff backoff(resilience::kPeerRetry);;) {
    const std::uint64_t version = host.control.map()->version;
    bool all = map_version == version;
    std::vector<ShardId> left_over;
    for (const auto& [id, slot] : slots) {
      if (slot->recovering) left_over.push_back(id);
    }
    for (const ShardId id : left_over) {
      const bool recovered = co_await RecoverSlot(id);
      all = all && recovered;
    }
    if (all && host.control.map()->version == version) break;
    co_await runtime::Sleep(world.executor(), backoff.Next());
  }
  losing = false;
  co_await host.journal.Flush();
  world.log().Info("leaderless", "all replicas have been caught up");
  host.lost->Recovered(kWho);
}

/// A write at W > 1 that was counted here may be on any one of the others alone, and its maker must
/// have heard that it counts here no longer: all are asked. At W = 1 nobody promised a second copy;
/// one of the others tells what was removed. A conditional write is on a majority at any W.
Task<bool> LeaderlessReplicas::State::RecoverSlot(ShardId id) {
  Slot* slot = Find(id);
  if (slot == nullptr) co_return true;
  if (!slot->placed) co_return false;
  if (slot->phase == placement::Phase::kJoining) {  // it has begun empty
    slot->recovering = false;
    co_return true;
  }
  const std::uint32_t number = slot->number;
  const Epoch epoch = slot->epoch;
  std::vector<NodeId> others;
  for (const Remote& remote : slot->others) {
    if (remote.phase != placement::Phase::kJoining) others.push_back(remote.node);
  }
  const std::size_t needed =
      slot->needs_all ? others.size() : std::min<std::size_t>(1, others.size());
  std::size_t heard = 0;
  for (const NodeId node : others) {
    if (!LinkTo(node).up) continue;
    const bool taken = co_await TakeAll(id, node);
    heard += taken ? 1 : 0;
  }
  slot = Find(id);
  if (slot == nullptr || slot->number != number || slot->epoch != epoch) co_return false;
  if (heard < needed) co_return false;
  slot->recovering = false;
  slot->leaving_with = slot->tracker.applied();
  co_return true;
}

/// Tells `from` what is left here, and takes what it has. False: not all.
Task<bool> LeaderlessReplicas::State::TakeAll(ShardId id, NodeId from) {
  resilience::Backoff backoff(resilience::kPeerRetry);
  while (Find(id) != nullptr && Find(id)->repairing)
    co_await runtime::Sleep(world.executor(), backoff.Next());
  Slot* slot = Find(id);
  if (slot == nullptr) co_return false;
  SlotFlag repairing(*this, *slot, &Slot::repairing);
  const std::uint32_t number = slot->number;
  SendAccount(LinkTo(from));  // on its way before the question is
  VersionVector theirs;
  const Result<bool> pulled = co_await PullDots(id, from, &theirs);
  slot = Find(id);
  if (!pulled || slot == nullptr || slot->number != number) co_return false;
  if (slot->tracker.applied().Covers(theirs)) co_return true;
  const Status taken = co_await TakeCells(id, from);
  slot = Find(id);
  if (!taken || slot == nullptr || slot->number != number) co_return false;
  co_return slot->tracker.applied().Covers(theirs);
}

}  // namespace coterie::node

#include "base/knob.h"
#include "node/leaderless/state.h"

// Objects that are too large to be removed by one mutation: they are hidden, and go in parts.
namespace coterie::node {

namespace {
constexpr Knob kPartCells{"redis.removal_cells", 1000, 4};
constexpr std::size_t kRemovalsMax = 10'000;  // queued; what is beyond is found as expired
constexpr Duration kPartAcknowledgementTimeout = 100ms;
}  // namespace

void LeaderlessReplicas::State::RemoveInParts(Removal removal) {
  if (removals.size() >= kRemovalsMax) return;
  if (!removing.emplace(removal.shard, removal.key).second) return;
  removals.push_back(std::move(removal));
  removal_wanted.NotifyAll();
}

/// What an edit has hidden: of what was seen by then nothing is to stay.
void LeaderlessReplicas::State::RemoveHidden(const Slot& slot,
                                             const std::vector<std::string>& hidden,
                                             HybridTime time) {
  for (const std::string& key : hidden)
    RemoveInParts({slot.id, key, slot.tracker.applied(), time, {}});
}

/// Removes a part of the first object.
Task<Result<runtime::JobStep>> LeaderlessReplicas::State::RemovalStep() {
  if (removals.empty()) co_return runtime::JobStep::IdleUntil(removal_wanted, Duration::zero());
  Removal& removal = removals.front();
  placement::Keyspace keyspace;
  keyspace.promise.write = 1;
  placement::Shard shard;
  shard.id = removal.shard;
  std::optional<std::string> next;
  const auto make = [&](cells::Edit& edit) {
    const VersionVector* seen = removal.seen ? &*removal.seen : nullptr;
    next = edit.RemovePart(removal.key, removal.after, seen, kPartCells.value());
  };
  const auto made = Write(keyspace, shard, make, removal.time);
  if (!made && made.error().code == ErrorCode::kOverloaded) co_return std::unexpected(made.error());
  if (made && next) {
    removal.after = std::move(*next);
    // Parts that ran ahead of the other replicas would delay the clients' writes behind them.
    const Slot* const slot = Find(removal.shard);
    if (slot != nullptr && slot->reachable > 1) {
      std::ignore = co_await AwaitQuorum(slot->number, slot->last, {.replicas = 2},
                                         world.Now() + kPartAcknowledgementTimeout);
    }
  } else {
    // Done, or the shard has left, and whoever has it finds the rest.
    removing.erase({removal.shard, removal.key});
    removals.pop_front();
  }
  // Each object that waits has at least one more part.
  co_return runtime::JobStep::Continue(
      {.done = kPartCells.value(), .backlog = removals.size() * kPartCells.value()});
}

}  // namespace coterie::node

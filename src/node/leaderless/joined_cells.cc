// A comparison, a read repair or a crash can leave a replica with cells whose mutations it has not
// applied. Such a cell may be one part of a write whose other parts are still missing.
#include <algorithm>
#include <utility>

#include "clock/wall_interval.h"
#include "node/leaderless/state.h"

namespace coterie::node {
namespace {

/// How long an account describes its replica. A dead connection can seem to be up for longer.
constexpr std::uint64_t kAccountValidMs = 2500;
/// Only then is every valid account newer than a cell. An older one need not know its mutation.
constexpr Duration kAccountsFollowAfter = 3s;
/// A larger object is not examined cell by cell, so that a read does not block the reactor.
constexpr std::size_t kExaminedCellsMax = 1000;

}  // namespace

bool Slot::Awaits(const VersionVector& context) const {
  return std::ranges::any_of(context.entries(), [this](const VersionVector::Entry& entry) {
    const clock::Dot named{entry.first, entry.second};
    if (tracker.applied().Covers(named)) return false;
    if (!lost.Covers(named)) return true;
    const clock::Dot next{named.actor, tracker.applied().Get(named.actor) + 1};
    return std::ranges::any_of(others, [&](const Remote& remote) {
      const auto* const account = knowledge.Of(remote.node);
      return account != nullptr && account->applied.Covers(next);
    });
  });
}

bool LeaderlessReplicas::State::IsAhead(const Slot& slot) {
  const bool unsure = slot.unsure && std::ranges::any_of(slot.others, [&](const Remote& remote) {
                        return !remote.reached && !IsDead(remote.node);
                      });
  return unsure || slot.Awaits(slot.joined);
}

std::optional<VersionVector> LeaderlessReplicas::State::AppliedAnywhere(const Slot& slot) {
  VersionVector known = slot.tracker.applied();
  const std::uint64_t now_ms = clock::MiddleMs(Turn());
  for (const Remote& remote : slot.others) {
    const auto link = links.find(remote.node);
    const auto* const account = slot.knowledge.Of(remote.node);
    if (link == links.end() || !link->second.up || account == nullptr) return std::nullopt;
    if (clock::PhysicalMs(account->time) + kAccountValidMs < now_ms) return std::nullopt;
    known.Join(account->applied);
  }
  return known;
}

bool LeaderlessReplicas::State::IsNowhere(const Slot& slot, const VersionVector& seen) {
  const auto known = AppliedAnywhere(slot);
  return known && !known->Covers(seen);
}

void LeaderlessReplicas::State::NoteLost(Slot& slot) {
  if (!slot.Awaits(slot.joined) || world.Now() < slot.joined_at + kAccountsFollowAfter) return;
  const auto known = AppliedAnywhere(slot);
  if (!known) return;
  for (const auto& [actor, counter] : slot.joined.entries()) {
    if (counter > known->Get(actor)) slot.lost.Include({actor, counter});
  }
}

bool LeaderlessReplicas::State::HasWholeWrites(ShardId id, std::string_view key) {
  const Slot* const slot = Find(id);
  // A site's leader does not serve at all while it is ahead.
  if (slot == nullptr || slot->site) return true;
  const bool loaded_ahead = slot->unsure && slot->loaded.MayContain(key, slot->tracker.applied());
  if (!loaded_ahead && !slot->Awaits(slot->joined)) return true;
  bool whole = true;
  std::size_t examined = 0;
  const auto examine = [&](std::string_view, std::string_view cell) {
    const auto context = store.ContextOf(cell);
    whole = ++examined <= kExaminedCellsMax && context && !slot->Awaits(*context);
    return whole;
  };
  auto [first, last] = cells::Store::CellsOf(key);
  const Status visited = store.VisitCells(id, std::move(first), std::move(last), examine);
  return visited && whole;
}

}  // namespace coterie::node

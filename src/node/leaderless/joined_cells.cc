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

bool LeaderlessReplicas::State::IsAhead(const Slot& slot) {
  const bool unsure = slot.unsure && std::ranges::any_of(slot.others, [&](const Remote& remote) {
                        return !remote.reached && !IsDead(remote.node);
                      });
  if (unsure) return true;
  if (slot.tracker.applied().Covers(slot.joined)) return false;
  return world.Now() < slot.joined_at + kAccountsFollowAfter || !IsNowhere(slot, slot.joined);
}

bool LeaderlessReplicas::State::IsNowhere(const Slot& slot, const VersionVector& seen) {
  VersionVector known = slot.tracker.applied();
  const std::uint64_t now_ms = clock::MiddleMs(Turn());
  for (const Remote& remote : slot.others) {
    const auto link = links.find(remote.node);
    const auto* const account = slot.knowledge.Of(remote.node);
    if (link == links.end() || !link->second.up || account == nullptr) return false;
    if (clock::PhysicalMs(account->time) + kAccountValidMs < now_ms) return false;
    known.Join(account->applied);
  }
  return !known.Covers(seen);
}

bool LeaderlessReplicas::State::HasWholeWrites(ShardId id, std::string_view key) {
  Slot* const slot = Find(id);
  // A site's leader does not serve at all while it is ahead.
  if (slot == nullptr || slot->site) return true;
  const VersionVector& applied = slot->tracker.applied();
  const bool joined_ahead = !applied.Covers(slot->joined) && IsAhead(*slot);
  const bool loaded_ahead = slot->unsure && slot->loaded.MayContain(key, applied);
  if (!joined_ahead && !loaded_ahead) return true;
  if (joined_ahead) Renew(*slot);  // IsNowhere needs recent accounts
  bool whole = true;
  std::size_t examined = 0;
  const auto examine = [&](std::string_view, std::string_view cell) {
    const auto context = store.ContextOf(cell);
    whole = ++examined <= kExaminedCellsMax && context && applied.Covers(*context);
    return whole;
  };
  auto [first, last] = cells::Store::CellsOf(key);
  const Status visited = store.VisitCells(id, std::move(first), std::move(last), examine);
  return visited && whole;
}

}  // namespace coterie::node

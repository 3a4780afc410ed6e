// Transactions that are ordered as they are in time, also those that share no key: each takes a
// time that no clock has reached before it began, and is answered when all have [TrueTime §4.1.2].

#include <algorithm>

#include "service/txn/transactions.h"

namespace coterie::node {

namespace {
constexpr std::int64_t kNsPerMs = 1'000'000;
/// Who waits for longer had better be told why.
constexpr std::int64_t kWidthMaxNs = 500 * kNsPerMs;
constexpr std::uint64_t kApartMaxMs = 10'000;

/// Whether half of the known clocks or more are far behind `ns`, the time on this machine.
bool LeadsOtherClocks(runtime::World& world, const placement::ClusterMap& map, std::int64_t ns) {
  int clocks = 1, behind = 0;
  for (const auto& [id, node] : map.nodes) {
    const auto lead = world.date().AheadOfWall(id, ns, world.BootNow());
    clocks += lead ? 1 : 0;
    behind += lead && *lead > std::chrono::milliseconds(kApartMaxMs) ? 1 : 0;
  }
  return 2 * behind >= clocks;
}
}  // namespace

WallInterval Transactions::WallOfAll() const {
  const WallInterval here = host_.world.WallNow();
  // Nodes of one machine have the same clock, whatever that says of the date.
  const bool shared = std::ranges::all_of(host_.control.map()->nodes, [](const auto& node) {
    return node.second.peer.starts_with("127.");
  });
  if (!shared) return here;
  const std::int64_t middle = here.earliest_ns + (here.latest_ns - here.earliest_ns) / 2;
  return {middle, middle, true};
}

Result<clock::HybridTime> Transactions::NotBefore(const std::string& keyspace) {
  if (!host_.is_strict || !host_.is_strict(keyspace)) return clock::HybridTime();
  const WallInterval wall = WallOfAll();
  if (!wall.synchronized) return Fail(ErrorCode::kClockUnsure, "It is not synchronised.");
  if (wall.latest_ns - wall.earliest_ns > kWidthMaxNs) {
    return Fail(ErrorCode::kClockUnsure, "It may be wrong by more than 250 ms.");
  }
  const auto latest_ms = static_cast<std::uint64_t>(wall.latest_ns / kNsPerMs);
  // Its time would become every node's.
  if (LeadsOtherClocks(host_.world, *host_.control.map(), wall.latest_ns)) {
    return Fail(ErrorCode::kClockUnsure, "It is over 10 s ahead of the other nodes' clocks.");
  }
  const clock::HybridTime now = Tick();
  // The commit would have to wait until this clock gets there.
  if (clock::PhysicalMs(now) > latest_ms + kApartMaxMs) {
    return Fail(ErrorCode::kClockUnsure,
                "It is over 10 s behind the times of earlier transactions.");
  }
  return std::max(now, clock::MakeHybridTime(latest_ms, 0));
}

runtime::Task<void> Transactions::WaitOut(clock::HybridTime at) {
  for (;;) {
    const std::int64_t passed_ms = WallOfAll().earliest_ns / kNsPerMs;
    const std::int64_t left_ms = static_cast<std::int64_t>(clock::PhysicalMs(at)) - passed_ms + 1;
    if (left_ms <= 0) co_return;
    co_await runtime::Sleep(host_.world.executor(), std::chrono::milliseconds(left_ms));
  }
}

}  // namespace coterie::node

#pragma once

#include <algorithm>
#include <array>
#include <atomic>
#include <cstddef>
#include <cstdint>
#include <functional>
#include <string_view>

#include "base/ids.h"
#include "clock/hybrid.h"

namespace coterie::node {

/// In the place of a shard, of the requests that a node answers from its NodeClock.
inline constexpr ShardId kNodeClocks{UINT64_MAX - 1};

/// The hybrid times that all reactors of a node share, so that any one of them can answer for the
/// node when a snapshot is taken (txn/README.md, "Snapshots"). Thread-safe.
class NodeClock {
 public:
  /// To be called before a command of that time enters a range shard's log on this node.
  void NoteLogged(clock::HybridTime at) { Raise(logged_, at); }
  /// The hybrid clocks of all reactors give later times from now on.
  void Announce(clock::HybridTime at) { Raise(announced_, at); }
  clock::HybridTime announced() const { return clock::HybridTime(announced_.load()); }
  clock::HybridTime latest() const {
    return std::max(clock::HybridTime(logged_.load()), announced());
  }

  /// The time of a keyspace's latest lasting snapshot, or a later one: keyspaces may share a slot.
  clock::HybridTime LastSnapshotOf(std::string_view keyspace) const {
    return clock::HybridTime(snapshots_[SlotOf(keyspace)].load());
  }
  void NoteSnapshot(std::string_view keyspace, clock::HybridTime at) {
    Raise(snapshots_[SlotOf(keyspace)], at);
  }

 private:
  static constexpr std::size_t kSlots = 256;

  static std::size_t SlotOf(std::string_view keyspace) {
    return std::hash<std::string_view>()(keyspace) % kSlots;
  }
  static void Raise(std::atomic<std::uint64_t>& time, clock::HybridTime to) {
    std::uint64_t known = time.load();
    while (known < to.value && !time.compare_exchange_weak(known, to.value)) {
    }
  }

  // The slots keep the two busy times in different cache lines.
  std::atomic<std::uint64_t> logged_{0};
  std::array<std::atomic<std::uint64_t>, kSlots> snapshots_{};
  std::atomic<std::uint64_t> announced_{0};
};

}  // namespace coterie::node

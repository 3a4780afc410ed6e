#pragma once

#include <algorithm>
#include <atomic>
#include <chrono>
#include <cstdint>

#include "base/time.h"

namespace coterie::node {

/// Limits the bytes a second that a node copies for moves, repairs and splits. It is a token bucket
/// that holds one second's worth. All reactors of the node may use it at once.
class MoveRate {
 public:
  /// 0: there is no limit. Bytes that were charged at the previous rate are forgiven.
  void Set(std::uint64_t bytes_per_second) {
    if (rate_.exchange(bytes_per_second) != bytes_per_second) paid_until_ = Instant::min();
  }

  /// Accounts for `bytes` that were just copied, and returns when the caller may copy more.
  Instant Charge(std::uint64_t bytes, Instant now) {
    const std::uint64_t rate = rate_;
    if (rate == 0) return now;
    const auto cost = std::chrono::duration_cast<Duration>(
        std::chrono::duration<double>(static_cast<double>(bytes) / static_cast<double>(rate)));
    Instant before = paid_until_;
    Instant after;
    do {
      after = std::max(before, now - kBurst) + cost;
    } while (!paid_until_.compare_exchange_weak(before, after));
    return std::max(after, now);
  }

 private:
  static constexpr Duration kBurst = 1s;

  std::atomic<std::uint64_t> rate_ = 0;
  std::atomic<Instant> paid_until_ = Instant::min();
};

}  // namespace coterie::node

#pragma once

#include <cstdint>

#include "base/time.h"
#include "clock/hybrid.h"

namespace coterie::clock {

/// A hybrid clock that leads the cluster date by more than this has taken in a wrong time.
inline constexpr std::uint64_t kHybridLeadMaxMs = 3000;

/// This machine's clock while it agrees with the cluster date, else the date.
WallInterval TrustedWall(const WallInterval& wall, const WallInterval& date);

/// The physical time that the hybrid clocks of transactions are given. Pure.
///
/// A hybrid clock never goes back and every node adopts the latest time that it hears of, so one
/// wrong machine clock must not reach it: that is TrustedWall. If the hybrid clock is far ahead all
/// the same, its physical part would stand still until the date arrives, and with it every timeout
/// that is measured in hybrid time. It runs at half speed instead, until the date has caught up.
class HybridSource {
 public:
  /// `now`: the monotonic clock. `last`: the hybrid clock's latest timestamp.
  WallInterval Read(Instant now, const WallInterval& wall, const WallInterval& date,
                    HybridTime last);

 private:
  // When the hybrid clock was last found far ahead, and what it showed; 0: never.
  Instant ahead_at_{};
  std::uint64_t ahead_ms_ = 0;
};

}  // namespace coterie::clock

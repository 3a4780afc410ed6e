#include "clock/hybrid_source.h"

#include <algorithm>
#include <chrono>

#include "clock/cluster_date.h"
#include "clock/wall_interval.h"

namespace coterie::clock {

WallInterval TrustedWall(const WallInterval& wall, const WallInterval& date) {
  const std::chrono::microseconds apart(MiddleUs(wall) - MiddleUs(date));
  return std::chrono::abs(apart) <= ClusterDate::kApart ? wall : date;
}

WallInterval HybridSource::Read(Instant now, const WallInterval& wall, const WallInterval& date,
                                HybridTime last) {
  const WallInterval trusted = TrustedWall(wall, date);
  const std::uint64_t trusted_ms = MiddleMs(trusted);
  const auto passed_ms = static_cast<std::uint64_t>((now - ahead_at_) / 1ms);
  const std::uint64_t paced_ms = ahead_ms_ == 0 ? 0 : ahead_ms_ + passed_ms / 2;
  if (PhysicalMs(last) > std::max(trusted_ms + kHybridLeadMaxMs, paced_ms)) {
    ahead_at_ = now;
    ahead_ms_ = PhysicalMs(last);
  }
  if (paced_ms <= trusted_ms) return trusted;
  const auto paced_ns = static_cast<std::int64_t>(paced_ms) * 1'000'000;
  return {paced_ns, paced_ns, false};
}

}  // namespace coterie::clock

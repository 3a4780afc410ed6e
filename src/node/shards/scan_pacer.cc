#include "node/shards/scan_pacer.h"

#include <algorithm>

namespace coterie::node {
namespace {

// An idle reactor sleeps for this long. The kernel then runs it first when a request arrives.
constexpr Duration kContendedPause = 1ms;
constexpr std::size_t kPageBytesPerPause = 32U << 10;
constexpr Duration kScanGapMax = 5ms;
constexpr Duration kContentionLasts = 50ms;
constexpr Duration kNextIteration(1);

}  // namespace

std::size_t ScanPacer::page_bytes() const {
  if (!contended()) return SIZE_MAX;
  return kPageBytesPerPause * std::max<std::size_t>(last_pause_ / kContendedPause, 1);
}

void ScanPacer::Pause(std::uint64_t transaction) {
  scanner_ = transaction;
  iterations_left_ = 2;
  executor_.Arm(*this, executor_.Now() + kNextIteration);
}

// Only requests during a scan count, so a client's earlier statements do not slow its own scan.
void ScanPacer::OnRequest(std::uint64_t transaction) {
  const Instant now = executor_.Now();
  if (transaction == scanner_) return;
  if (paused()) {
    contended_until_ = now + kContentionLasts;
  } else if (now < scanning_until_) {
    // The scan may have ended, and this may be its client's next statement. If not, further
    // requests will arrive in the longer pauses.
    contended_until_ = std::max(contended_until_, now + kScanGapMax);
  }
}

void ScanPacer::Fire() {
  const Instant now = executor_.Now();
  if (--iterations_left_ > 0) {
    paused_at_ = now;
    executor_.Arm(*this, now + (contended() ? kContendedPause : kNextIteration));
    return;
  }
  last_pause_ = now - paused_at_;
  scanning_until_ = now + kScanGapMax;
  resumed_.NotifyAll();
}

}  // namespace coterie::node

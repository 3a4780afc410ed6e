#include "storage/chunks/io_pacer.h"

#include <algorithm>

namespace coterie::chunks {
namespace {

constexpr Duration kSyncWindow = 200ms;
/// The log is busy if it syncs at least this often.
constexpr Duration kBusySyncInterval = 10ms;
/// Sending and checking a frame takes several times as long as reading it from the page cache.
constexpr int kReadPauseFactor = 20;
constexpr int kWritePauseFactor = 2;
constexpr Duration kPauseMax = 3ms;

}  // namespace

bool IoPacer::IsLogBusy(Instant now, std::int64_t syncs) {
  const Duration elapsed = now - window_began_;
  const bool reached = syncs - syncs_before_ >= std::max(elapsed, kSyncWindow) / kBusySyncInterval;
  if (reached || elapsed >= kSyncWindow) {
    busy_ = reached;
    window_began_ = now;
    syncs_before_ = syncs;
  }
  return busy_;
}

std::size_t IoPacer::step_bytes() const {
  const auto needed = static_cast<std::size_t>(step_time_ / 1us) * kWriteRateMin / 1'000'000;
  return std::min((1 + (needed / kStepBytesMin)) * kStepBytesMin, kStepBytesMax);
}

Duration IoPacer::AfterSync(Duration took) {
  const Duration pause = std::min(kWritePauseFactor * took, kPauseMax);
  step_time_ += (took + pause - step_time_) / 16;
  return pause;
}

Duration IoPacer::AfterRead(Duration took) { return std::min(kReadPauseFactor * took, kPauseMax); }

}  // namespace coterie::chunks

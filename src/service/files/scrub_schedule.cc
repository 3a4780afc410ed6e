#include "service/files/scrub_schedule.h"

#include <algorithm>

#include "base/coding.h"
#include "storage/chunks/mutants.h"

namespace coterie::files {

ScrubSchedule::ScrubSchedule(std::uint64_t interval_ms, std::string_view stored,
                             std::uint64_t now_ms)
    : interval_ms_(std::max<std::uint64_t>(interval_ms, 1)) {
  if (stored.size() != sizeof(until_ms_) || COT_FILES_MUTANT(kForgetScrubs)) stored = {};
  for (std::uint64_t& until : until_ms_)
    until = std::min(GetFixed64(stored).value_or(now_ms), now_ms);
}

bool ScrubSchedule::IsDue(unsigned partition, std::uint64_t fragment_id,
                          std::uint64_t now_ms) const {
  const std::uint64_t phase = fragment_id % interval_ms_;
  return (until_ms_[partition] + phase) / interval_ms_ != (now_ms + phase) / interval_ms_;
}

std::uint64_t ScrubSchedule::EstimateDue(std::uint64_t fragments, std::uint64_t now_ms) const {
  double intervals = 0;
  for (const std::uint64_t until : until_ms_) {
    const std::uint64_t behind_ms = std::min(now_ms - std::min(until, now_ms), interval_ms_);
    intervals += static_cast<double>(behind_ms) / static_cast<double>(interval_ms_);
  }
  return static_cast<std::uint64_t>(static_cast<double>(fragments) * intervals /
                                    chunks::kPartitions);
}

std::string ScrubSchedule::Encode() const {
  std::string bytes;
  for (const std::uint64_t until : until_ms_) PutFixed64(bytes, until);
  return bytes;
}

}  // namespace coterie::files

#pragma once

#include <array>
#include <cstdint>
#include <string>
#include <string_view>

#include "storage/chunks/store.h"

namespace coterie::files {

/// Says which fragments are due for scrubbing. Each has its own moment in the interval, which
/// follows from its ID, so the only state is up to when each partition has been scrubbed.
class ScrubSchedule {
 public:
  /// `stored` is from Encode. Anything else counts as scrubbed up to `now_ms`.
  ScrubSchedule(std::uint64_t interval_ms, std::string_view stored, std::uint64_t now_ms);

  bool IsDue(unsigned partition, std::uint64_t fragment_id, std::uint64_t now_ms) const;
  /// All fragments of the partition that were due at `now_ms` have been scrubbed.
  void Complete(unsigned partition, std::uint64_t now_ms) { until_ms_[partition] = now_ms; }
  /// How many of a node's `fragments` are due, on average.
  std::uint64_t EstimateDue(std::uint64_t fragments, std::uint64_t now_ms) const;
  std::string Encode() const;

 private:
  std::uint64_t interval_ms_;
  std::array<std::uint64_t, chunks::kPartitions> until_ms_{};
};

}  // namespace coterie::files

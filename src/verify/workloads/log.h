#pragma once

#include <cstddef>
#include <cstdint>
#include <memory>
#include <string_view>
#include "verify/run/workload.h"

namespace coterie::verify {

/// The logs are named "0", "1" and so on.
inline constexpr std::size_t kLogCount = 3;
/// The log that has the records of all others, in their global order.
inline constexpr std::string_view kGlobalLog = "all";
/// Drivers treat a response with a higher offset as malformed, so that sums cannot overflow.
inline constexpr std::int64_t kLogOffsetMax = std::int64_t{1} << 60;

/// What the driver supports, beyond batches of sends to one log, polls and final reads.
struct LogFeatures {
  bool transactions = false;  ///< a call may send to several logs
  bool aborts = false;
  bool conditions = false;
  bool reads = false;          ///< a read reaches the end of the log during faults, too
  bool subscriptions = false;  ///< polls continue a subscription, which must get new records
  bool global_log = false;     ///< a call's sends are followed by the same sends to kGlobalLog
};

/// Sends and polls with the actions of check/log.h. Each client follows every log.
std::unique_ptr<Generator> NewLogGenerator(LogFeatures features);

/// The value of a record whose payload is `text`, or check::kForeignValue.
std::int64_t ParseLogValue(std::string_view text);

}  // namespace coterie::verify

#pragma once

#include <cstddef>
#include <cstdint>

#include "base/time.h"

namespace coterie::chunks {

/// Decides how far one reactor's large transfers yield to the write-ahead log. A log's sync waits
/// for all data that the disk is flushing, and its requests for the processor, so while the log is
/// busy, chunks are synced in small steps and the transfers pause. Pure.
class IoPacer {
 public:
  static constexpr std::size_t kStepBytesMin = std::size_t{128} << 10U;
  static constexpr std::size_t kStepBytesMax = std::size_t{4} << 20U;
  /// Steps grow on a disk whose syncs are too slow to write so many bytes a second.
  static constexpr std::size_t kWriteRateMin = std::size_t{24} << 20U;

  /// `syncs` is the log's running count.
  bool IsLogBusy(Instant now, std::int64_t syncs);
  /// How much to write between two syncs while the log is busy.
  std::size_t step_bytes() const;
  /// Both take the time of an operation, and return the pause before the next.
  Duration AfterSync(Duration took);
  static Duration AfterRead(Duration took);

 private:
  Instant window_began_{};
  std::int64_t syncs_before_ = 0;
  bool busy_ = false;
  Duration step_time_{};  // with its pause; a moving average
};

}  // namespace coterie::chunks

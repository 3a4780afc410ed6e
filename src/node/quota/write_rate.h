#pragma once

#include <cstdint>

#include "base/status.h"
#include "base/time.h"

namespace coterie::node {

/// So many writes a second, and those of a whole second at once after a pause.
class WriteRate {
 public:
  /// 0: as many as there are. What was counted stays.
  void Set(std::uint64_t a_second) { a_second_ = a_second; }
  void Count(Instant now, std::uint64_t writes = 1) {
    if (a_second_ > 0) left_ = Left(now) - static_cast<double>(writes);
  }
  /// Error ErrorCode::kWriteRate.
  Status Check(Instant now);

 private:
  /// Writes that may be made now; below 0 once more were under way.
  double Left(Instant now);

  std::uint64_t a_second_ = 0;
  double left_ = 0;
  Instant counted_at_ = Instant::min();
};

}  // namespace coterie::node

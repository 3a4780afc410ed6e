#pragma once

#include <cstddef>

#include "runtime/executor.h"
#include "runtime/world.h"

namespace coterie::runtime {

/// Divides the encoding of a large reply into short turns:
/// `if (pacer.IsDue(item.size())) co_await pacer.Yield();`.
class BytePacer {
 public:
  explicit BytePacer(World& world) : executor_(world.executor()) {}

  /// Counts bytes that were encoded.
  bool IsDue(std::size_t bytes) { return (bytes_ += bytes) >= kTurnBytes; }
  runtime::Yield Yield() {
    bytes_ = 0;
    return runtime::Yield(executor_);
  }

 private:
  static constexpr std::size_t kTurnBytes = std::size_t{128} << 10;

  Executor& executor_;
  std::size_t bytes_ = 0;
};

}  // namespace coterie::runtime

#pragma once

#include <cstddef>
#include <utility>

#include "cql/types/error.h"
#include "runtime/memory_budget.h"
#include "runtime/task.h"

namespace coterie::cql {

/// What one request uses of the node's memory budget. Its reservation stays at the most that it has
/// used, so values that come and go touch the budget once.
class RequestMemory {
 public:
  /// However little other requests use.
  static constexpr std::size_t kRequestMemoryMax = 384U << 20;

  /// Requires: `used` <= `reserved.bytes()`.
  RequestMemory(runtime::Reservation reserved, std::size_t used)
      : reserved_(std::move(reserved)), used_(used) {}

  std::size_t used() const { return used_; }
  /// Errors: kInvalid above kRequestMemoryMax; kOverloaded with `lacks_memory`.
  CqlStatus Take(std::size_t bytes);
  /// Returns all that was taken since used() was `used`.
  void Rewind(std::size_t used);
  /// Whether a page that could end here should go on.
  bool HasRoomForMore();

  /// After Take has failed and the attempt has freed all but `used`: waits for more than that
  /// attempt wanted. Error kOverloaded: at the deadline, or at once if the request itself is large,
  /// since such requests would wait for each other.
  runtime::Task<CqlStatus> AwaitRetry(std::size_t used, Instant deadline);

 private:
  runtime::Reservation reserved_;
  std::size_t used_;
  std::size_t wanted_ = 0;  // by the last Take that failed
};

}  // namespace coterie::cql

#pragma once

#include <cstddef>
#include <utility>

#include "base/status.h"
#include "runtime/reactor_local.h"

namespace coterie::storage {

/// An iterator that is created while this exists may end with an error at a long run of deleted
/// records, instead of stepping over it. For scans that have a cheaper alternative in that case.
/// It must not live across a suspension.
class SkipLimit {
 public:
  explicit SkipLimit(std::size_t records)
      : records_(records), outer_(std::exchange(runtime::reactor_local<SkipLimit>, this)) {}
  SkipLimit(const SkipLimit&) = delete;
  SkipLimit& operator=(const SkipLimit&) = delete;
  ~SkipLimit() { runtime::reactor_local<SkipLimit> = outer_; }

  /// The error of an iterator that has ended at the limit.
  static constexpr ErrorCode kError = ErrorCode::kTooManyOperations;
  static bool Reached(const Status& status) { return !status && status.error().code == kError; }

  /// 0: there is no limit.
  static std::size_t Current() {
    const SkipLimit* const limit = runtime::reactor_local<SkipLimit>;
    return limit == nullptr ? 0 : limit->records_;
  }

 private:
  const std::size_t records_;
  SkipLimit* const outer_;
};

}  // namespace coterie::storage

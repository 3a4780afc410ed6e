#pragma once

#include <cstddef>
#include <utility>

#include "runtime/reactor_local.h"

namespace coterie::storage {

/// Counts the deleted and overwritten entries that this thread's reads step over inside an Engine
/// while it exists. Only the newest one counts. It must not live across a suspension.
class SkipCount {
 public:
  SkipCount() : outer_(std::exchange(runtime::reactor_local<SkipCount>, this)) {}
  SkipCount(const SkipCount&) = delete;
  SkipCount& operator=(const SkipCount&) = delete;
  ~SkipCount() { runtime::reactor_local<SkipCount> = outer_; }

  std::size_t entries() const { return entries_; }
  /// Returns the count, and restarts it.
  std::size_t Take() { return std::exchange(entries_, 0); }

  /// For engines.
  static void Add(std::size_t entries) {
    if (SkipCount* const count = runtime::reactor_local<SkipCount>) count->entries_ += entries;
  }

 private:
  std::size_t entries_ = 0;
  SkipCount* const outer_;
};

}  // namespace coterie::storage

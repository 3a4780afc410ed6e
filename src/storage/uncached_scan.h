#pragma once

#include <utility>

#include "runtime/reactor_local.h"

namespace coterie::storage {

/// Iterators that are created while it exists add nothing to the block cache. For scans that fill
/// another cache, whose memory the blocks would take. It must not live across a suspension.
class UncachedScan {
 public:
  UncachedScan() : outer_(std::exchange(runtime::reactor_local<UncachedScan>, this)) {}
  UncachedScan(const UncachedScan&) = delete;
  UncachedScan& operator=(const UncachedScan&) = delete;
  ~UncachedScan() { runtime::reactor_local<UncachedScan> = outer_; }

  static bool Active() { return runtime::reactor_local<UncachedScan> != nullptr; }

 private:
  UncachedScan* const outer_;
};

}  // namespace coterie::storage

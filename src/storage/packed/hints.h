#pragma once

// What the user of a packed cache knows about future reads. No result depends on it.

#include <string_view>
#include <utility>

#include "runtime/reactor_local.h"
#include "storage/engine.h"

namespace coterie::storage {

/// Frees the cached blocks that overlap [lower, upper), for records that stay stored but will
/// seldom be read again. Requires: `cached` is a result of WithPackedCache.
void EvictPacked(Engine& cached, std::string_view lower, std::string_view upper);

/// While it exists, lookups only check writes, and load few blocks: a follower may never read the
/// neighbours of a written key. It must not live across a suspension.
class LookupsForWrites {
 public:
  LookupsForWrites() : outer_(std::exchange(runtime::reactor_local<LookupsForWrites>, this)) {}
  LookupsForWrites(const LookupsForWrites&) = delete;
  LookupsForWrites& operator=(const LookupsForWrites&) = delete;
  ~LookupsForWrites() { runtime::reactor_local<LookupsForWrites> = outer_; }

  static bool Active() { return runtime::reactor_local<LookupsForWrites> != nullptr; }

 private:
  LookupsForWrites* const outer_;
};

}  // namespace coterie::storage

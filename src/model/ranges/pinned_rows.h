#pragma once

#include <cstddef>
#include <deque>
#include <memory>
#include <string>
#include <string_view>
#include <utility>
#include <vector>

#include "runtime/reactor_local.h"
#include "storage/packed_block.h"

namespace coterie::ranges {

/// The rows of one page of a long scan, for another thread to read. They stay as they are, whatever
/// happens to the shard.
struct PinnedRows {
  /// A page ends once it keeps this much alive.
  static constexpr std::size_t kHeldBytesMax = 3U << 19;

  std::vector<std::string_view> rows;
  std::vector<std::shared_ptr<const storage::PackedBlock>> blocks;
  std::deque<std::string> copies;  ///< of rows that are in none of those
};

/// While it lives, a long Read without a program puts its rows there instead of in its reply. They
/// count only if the reply is DONE. It must not live across a suspension.
class PinRowsIn {
 public:
  /// Null: reads are as usual.
  explicit PinRowsIn(PinnedRows* rows)
      : outer_(std::exchange(runtime::reactor_local<PinnedRows>, rows)) {
    if (rows != nullptr) *rows = {};
  }
  PinRowsIn(const PinRowsIn&) = delete;
  PinRowsIn& operator=(const PinRowsIn&) = delete;
  ~PinRowsIn() { runtime::reactor_local<PinnedRows> = outer_; }

  static PinnedRows* Current() { return runtime::reactor_local<PinnedRows>; }

 private:
  PinnedRows* const outer_;
};

}  // namespace coterie::ranges

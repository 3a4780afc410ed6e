#pragma once

#include <algorithm>
#include <cstddef>

#include "sql/run/execution.h"

namespace coterie::sql {

/// How many rows a step that drops some of its input asks that input for. Under a LIMIT, too many
/// are read in vain, and too few take many round trips.
class InputDemand {
 public:
  /// The step has taken so many more rows from its input, and given so many more.
  void Note(std::size_t taken, std::size_t given) {
    taken_ += taken;
    given_ += given;
  }

  /// For `want` rows of the step's own.
  [[nodiscard]] std::size_t For(std::size_t want) const {
    if (want >= kBatchRows.value()) return want;
    // At most as many again as so far, since the share that is kept is only a guess. At least a
    // quarter, for a caller that takes many rows one at a time.
    const std::size_t expected = std::min(want * taken_ / (given_ + 1), taken_);
    return std::min(std::max({want, expected, taken_ / 4}), kBatchRows.value());
  }

 private:
  std::size_t taken_ = 0;
  std::size_t given_ = 0;
};

}  // namespace coterie::sql

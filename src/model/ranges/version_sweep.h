#pragma once

#include <cstddef>
#include <cstdint>
#include <string>
#include <string_view>
#include <vector>

#include "base/status.h"
#include "clock/hybrid.h"
#include "storage/engine.h"

namespace coterie::ranges {

/// Deletes versions that a forward scan of the engine finds dead. A long stretch of neighbours
/// takes one write.
class VersionSweep {
 public:
  /// `batch` outlives it, and is written before the engine changes.
  explicit VersionSweep(storage::Batch& batch) : batch_(batch) {}

  /// Deletes the record at `at`. Requires: it directly follows the last one, or EndStretch was
  /// called since.
  void Delete(const storage::Iterator& at);
  /// To be called when the scan passes a record that stays, and at its end.
  void EndStretch();
  /// Deletes what the versions of `keys`, which ascend, have made needless at `at`: all older
  /// versions, and themselves if they are deletions. Errors: kCorruptState, kIo.
  Status DeleteReplaced(const storage::Engine& engine, const std::vector<std::string>& keys,
                        clock::HybridTime at);

  std::uint64_t bytes() const { return bytes_; }
  /// By how many the deleted records exceed the writes.
  std::uint64_t writes_saved() const { return writes_saved_; }
  /// Whether the current stretch is long enough to take one write.
  bool in_long_stretch() const;

 private:
  storage::Batch& batch_;
  std::vector<std::string> stretch_;  // of a long one, its first records and its last
  std::size_t stretch_records_ = 0;
  std::uint64_t bytes_ = 0;
  std::uint64_t writes_saved_ = 0;
};

}  // namespace coterie::ranges

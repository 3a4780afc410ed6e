#pragma once

#include <array>
#include <cstdint>
#include <string_view>
#include <vector>

#include "model/kv/layout.h"

namespace coterie::kv {

/// When records were last deleted, for a store that keeps no tombstones. It holds about the last
/// 30,000 deletions, by hash, in 512 KiB. For any other record it returns an upper bound.
class DeletionLog {
 public:
  /// Nothing is known of deletions up to `revision`.
  void Reset(Revision revision);
  /// Requires: revisions do not decrease.
  void Note(std::string_view record, Revision revision);
  /// The record was not deleted after this revision.
  Revision Last(std::string_view record) const;

 private:
  struct Entry {
    std::uint64_t hash = 0;
    Revision revision = 0;
  };
  using Bucket = std::array<Entry, 4>;  // the newest first

  std::vector<Bucket> buckets_;  // empty until the first deletion
  Revision unknown_upto_ = 0;
};

}  // namespace coterie::kv

#pragma once

#include <cstdint>
#include <functional>

#include "coterie/txn.pb.h"

namespace coterie::txn {

/// As Read.seen: every version after the read time is from a commit that the reader need not see.
inline constexpr std::uint64_t kNoUncertainty = 1;

/// The time of a snapshot (README.md, "Snapshots").
struct FixedTime {
  std::uint64_t at = 0;
  /// Whether `at` is known to include the commits in a span that were acknowledged before the
  /// snapshot. Null: that is known of all keys.
  std::function<bool(const Span&)> covers{};
  /// In other spans, none of those commits is later than this; 0: only their shards can tell.
  std::uint64_t uncertain_upto = 0;
  /// Some shard was asked and did not respond. Its records may have given a later time to commits
  /// whose intents are in the covered spans.
  bool has_unreachable_shard = false;
};

}  // namespace coterie::txn

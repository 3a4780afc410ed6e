#pragma once

#include <string>
#include <string_view>
#include <tuple>
#include <utility>
#include <vector>

#include "base/ids.h"
#include "coterie/txn.pb.h"
#include "placement/shard_list.h"

namespace coterie::txn {

/// In the place of a shard, of requests between nodes: who coordinates transactions there.
inline constexpr ShardId kCoordinators{UINT64_MAX};

/// Where the keys of a keyspace that is partitioned by range are.
struct Routes {
  struct Part {
    std::string begin;
    ShardId shard;
  };
  Routes() = default;
  /// Shares the list with the cluster map, so it takes constant time.
  explicit Routes(placement::ShardList list) : shards(std::move(list)) {}
  explicit Routes(const std::vector<Part>& parts);

  placement::ShardList shards;  ///< ascending; the first begins at ""

  ShardId first_shard() const { return shards.front().id; }
  ShardId ShardOf(std::string_view key) const;
  /// Where the shard of `key` ends; "": nowhere.
  std::string EndOf(std::string_view key) const;
  /// Where the shard begins that has the last keys before `end`; "": before all keys' end.
  const std::string& BeginBefore(std::string_view end) const;
  /// The keys of a shard. Requires: it is one of them.
  Span SpanOf(ShardId shard) const;
};

/// Of two ends of spans the one that comes first; "" is after all keys.
inline std::string_view FirstEnd(std::string_view a, std::string_view b) {
  if (a.empty() || b.empty()) return a.empty() ? b : a;
  return a < b ? a : b;
}

inline bool IsOneKey(const Span& span) {
  return span.end().size() == span.begin().size() + 1 && span.end().back() == '\0' &&
         span.end().starts_with(span.begin());
}

inline bool IsSame(const Id& a, const Id& b) {
  return a.began() == b.began() && a.number() == b.number();
}
inline bool IsOlder(const Id& a, const Id& b) {
  return std::tuple(a.began(), a.number()) < std::tuple(b.began(), b.number());
}

}  // namespace coterie::txn

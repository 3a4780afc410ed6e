#pragma once

#include <cstdint>
#include <deque>
#include <optional>

#include "base/time.h"
#include "model/kv/store.h"

namespace coterie::redis::ordered {

/// What is kept of the past of a raft keyspace while Redis commands change it: revisions that are
/// younger than `kept`, but no more than `revisions_max` of them. `revisions_max` 0: everything, as
/// long as no client compacts.
struct HistoryBound {
  Duration kept = 300s;
  std::uint64_t revisions_max = 100'000;
  /// Nor more than those by which Redis commands have written so much.
  std::uint64_t bytes_max = 1u << 30;
};

/// Decides how far to compact, from what it is told now and then. Pure. Nothing is done for a
/// keyspace that only etcd clients change: compacting is theirs.
class HistoryPolicy {
 public:
  explicit HistoryPolicy(HistoryBound bound) : bound_(bound) {}

  /// A Redis command has changed something, by writing so many bytes.
  void OnChange(std::uint64_t bytes = 0) {
    ++changes_;
    bytes_ += bytes;
  }
  /// Revisions start again, in another keyspace.
  void Reset() {
    changes_ = bytes_ = kept_bytes_ = 0;
    old_ = written_until_ = 0;
    sizes_.clear();
    marks_.clear();
  }
  /// The revision to compact at, once it is worth it; `revision` is the newest one.
  std::optional<kv::Revision> Decide(Instant now, kv::Revision revision, kv::Revision compacted);

 private:
  static constexpr std::uint64_t kWorthIt = 1000;  ///< changes, and revisions
  static constexpr std::uint64_t kWorthItBytes = 16u << 20;
  struct Written {
    kv::Revision until;
    std::uint64_t bytes;
  };
  static constexpr Duration kMarkEvery = 10s;
  struct Mark {
    Instant at;
    kv::Revision revision;
  };
  const HistoryBound bound_;
  std::uint64_t changes_ = 0;
  std::uint64_t bytes_ = 0;         // since the last of sizes_
  std::deque<Written> sizes_;       // of what is not compacted
  std::uint64_t kept_bytes_ = 0;    // their sum
  kv::Revision written_until_ = 0;  // by Redis commands, in amounts that are worth compacting
  kv::Revision old_ = 0;            // older than `kept`
  std::deque<Mark> marks_;          // what was newest when, younger than `kept`
};

}  // namespace coterie::redis::ordered

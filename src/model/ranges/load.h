#pragma once

#include <array>
#include <cstdint>
#include <map>
#include <string>
#include <string_view>

#include "base/ids.h"
#include "base/time.h"
#include "coterie/txn.pb.h"

namespace coterie::ranges {

/// What the leader of a range shard is asked for: how much, and where among its keys. Costs some
/// comparisons for one request in four. Pure.
class Load {
 public:
  /// A request about `key` and what lies behind it.
  void Note(std::string_view key, bool writes, Instant now);
  /// Adds what a Read.list costs beyond one request.
  void NoteList(std::string_view list, Instant now);
  /// A request came from a coordinator on `node`.
  void NoteOrigin(NodeId node) { ++now_.origins[node]; }
  /// Fills in what is known of the last seconds.
  void Tell(Instant now, txn::ShardLoad& out) const;

 private:
  struct Window {
    Instant began{};
    std::uint64_t requests = 0;
    std::uint64_t writes = 0;
    std::uint64_t ahead = 0;  // of the writes: behind all keys that were written before
    std::map<NodeId, std::uint64_t> origins{};
  };
  /// A key that was asked for, and the requests since on each side of it.
  struct Sample {
    std::string key;
    std::uint64_t before = 0;
    std::uint64_t behind = 0;
  };
  NodeId Gateway() const;
  void Compare(std::string_view key);

  Window last_, now_;
  std::string highest_;
  std::array<Sample, 20> samples_;
  std::uint64_t compared_ = 0;
};

}  // namespace coterie::ranges

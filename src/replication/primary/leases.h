#pragma once

#include <cstdint>
#include <map>

#include "base/ids.h"
#include "base/time.h"

namespace coterie::primary {

/// The leases that one leader of the control keyspace gives, one a node, for all shards it is the
/// primary of. A node asks again and again; it holds its lease for `length` from when it asked, by
/// its own clock. Clocks may differ in speed by a tenth.
class Leases {
 public:
  /// `since`: when this leader began, or later. Those before it gave leases, too.
  Leases(Duration length, Instant since) : length_(length), since_(since) {}

  /// `node` asked, and is answered now; `seen`: the number of the last answer that reached it.
  /// Answers this one's.
  std::uint64_t Give(NodeId node, std::uint64_t seen, Instant now);
  /// No answer has reached it for a lease's length, counted from `since` at the earliest.
  bool HasLapsed(NodeId node, Instant since, Instant now) const;
  /// Whatever was given to it until `until`, by anybody, is over.
  bool IsOver(NodeId node, Instant until, Instant now) const;

 private:
  struct Given {
    std::uint64_t number = 0;
    Instant at;
    Instant held_from;  ///< an answer given then has reached it
  };
  const Duration length_;
  const Instant since_;
  std::map<NodeId, Given> given_;  // at most one a node of the cluster's life
};

}  // namespace coterie::primary

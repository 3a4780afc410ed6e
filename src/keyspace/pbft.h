#pragma once

#include <cstdint>
#include <vector>

#include "keyspace/explain.h"
#include "keyspace/promise.h"

namespace coterie::keyspace {

constexpr bool IsByzantine(const Promise& promise) {
  return promise.replication == Replication::kPbft;
}

/// Of 3f + 1 replicas, how many may lie.
constexpr std::uint32_t LiarsOf(const Promise& promise) { return (promise.replicas - 1) / 3; }

/// Whether its replicas move only off machines that go: each move is another roster that clients
/// follow.
constexpr bool MovesSeldom(const Promise& promise) { return IsByzantine(promise); }

/// Its `write` is how many failure domains its replicas need: as many as there are replicas, or 1
/// in a demo. Errors as Complete. Requires: `promise` is one of Replication::kPbft.
Status CompletePbft(Promise& promise);

/// The sections on a pbft keyspace.
std::vector<Explanation::Section> ExplainPbft(const Promise& promise);

}  // namespace coterie::keyspace

// How many replicas the reads and writes of each replication protocol wait for.
#include <algorithm>

#include "base/assert.h"
#include "keyspace/explain.h"
#include "keyspace/pbft.h"
#include "keyspace/traits.h"

namespace coterie::keyspace {
namespace {

Quorums PrimaryQuorums(const Promise& promise) {
  const std::uint32_t n = promise.replicas;
  const std::uint32_t k = promise.copies;
  switch (promise.ack) {
    case Ack::kSemiSync: {
      // A successor must be known to have what k copies have; and k copies must be left to wait
      // for.
      const std::uint32_t spare = promise.on_timeout == OnTimeout::kBlock ? n - k - 1 : n - 1;
      return {.replicas = n, .read = 1, .write = k + 1, .may_lose = std::min(k, spare)};
    }
    case Ack::kAsync:
      return {.replicas = n, .read = 1, .write = 1, .may_lose = n - 1};
    case Ack::kQuorum:
    case Ack::kSync:
      break;
  }
  return {.replicas = n, .read = 1, .write = n, .may_lose = n - std::min(n, 2U)};
}

}  // namespace

Quorums QuorumsOf(const Promise& promise) {
  if (TraitsOf(promise).appointed) return PrimaryQuorums(promise);
  if (promise.replication == Replication::kPbft) {
    const std::uint32_t quorum = 2 * LiarsOf(promise) + 1;
    return {.replicas = promise.replicas, .read = quorum, .write = quorum};
  }
  const std::uint32_t majority = promise.replicas / 2 + 1;
  if (promise.replication != Replication::kLeaderless) {
    return {.replicas = promise.replicas, .read = majority, .write = majority};
  }
  COT_ASSERT(promise.read >= 1 && promise.read <= promise.replicas);
  COT_ASSERT(promise.write >= 1 && promise.write <= promise.replicas);
  return {.replicas = promise.replicas, .read = promise.read, .write = promise.write};
}

}  // namespace coterie::keyspace

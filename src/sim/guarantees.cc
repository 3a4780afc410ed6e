#include "sim/guarantees.h"

#include <algorithm>
#include <array>
#include <utility>
#include <vector>

#include "base/assert.h"
#include "keyspace/events.h"
#include "keyspace/pbft.h"
#include "keyspace/proofs.h"
#include "keyspace/sites.h"
#include "keyspace/streams.h"
#include "keyspace/traits.h"

namespace coterie::sim {
namespace {

using keyspace::Ack;
using keyspace::Promise;
using keyspace::ReadLevel;
using keyspace::Replication;

const keyspace::ReadTrial& TrialOf(Trouble trouble) {
  return keyspace::ReadTrials()[static_cast<std::size_t>(trouble)];
}

Promise Completed(Promise promise) {
  promise.name = "k";
  if (promise.partition != keyspace::Partition::kRange) promise.replicas = 4;
  auto completed = keyspace::Complete(std::move(promise));
  COT_ASSERT(completed.has_value());
  return std::move(*completed);
}

/// Whether a replica needs the word of others before it answers such a read.
bool AsksOthers(const Promise& promise, ReadLevel level) {
  switch (keyspace::TraitsOf(promise).agreement) {
    case keyspace::Agreement::kBallots:
      return true;
    case keyspace::Agreement::kLog:
      return level == ReadLevel::kLinearizable || level == ReadLevel::kBounded;
    case keyspace::Agreement::kNone:
      break;
  }
  return false;
}

}  // namespace

std::string_view ToText(Trouble trouble) { return TrialOf(trouble).trouble; }
std::string_view TestOf(Trouble trouble) { return TrialOf(trouble).proof.test; }

std::span<const Way> Ways() {
  static const std::array kWays = {
      Way{"raft", Completed({})},
      Way{"paxos", Completed({.replication = Replication::kPaxos})},
      Way{"leaderless, merging (crdt)",
          Completed({.replication = Replication::kLeaderless, .read = 1, .write = 1})},
      Way{"leaderless, last writer wins", Completed({.replication = Replication::kLeaderless,
                                                     .read = 2,
                                                     .write = 2,
                                                     .conflict = keyspace::Conflict::kLww})},
      Way{"primary, sync", Completed({.replication = Replication::kPrimary, .ack = Ack::kSync})},
      Way{"primary, semi-sync",
          Completed({.replication = Replication::kPrimary, .ack = Ack::kSemiSync, .copies = 1})},
      Way{"primary, async", Completed({.replication = Replication::kPrimary, .ack = Ack::kAsync})},
      Way{"multi-leader", Completed({.replication = keyspace::Replication::kMultiLeader})},
      Way{"pbft", Completed({.replication = keyspace::Replication::kPbft})},
      Way{"raft, partitioned by range", Completed({.partition = keyspace::Partition::kRange})},
      Way{"raft, streams", Completed({.partition = keyspace::Partition::kByStream})},
      Way{"raft, events", Completed({.partition = keyspace::Partition::kByAggregate})}};
  return kWays;
}

std::string_view ToText(Answered answered) {
  switch (answered) {
    case Answered::kEverywhere:
      return "all";
    case Answered::kWithMajority:
      return "majority";
    case Answered::kNowhere:
      return "none";
  }
  return "?";
}

Answered AnsweredIn(const Promise& promise, ReadLevel level, Trouble trouble) {
  if (!AsksOthers(promise, level)) return Answered::kEverywhere;
  switch (trouble) {
    case Trouble::kMinorityCut:
    case Trouble::kOneWayCut:
    case Trouble::kSiteCut:
      return Answered::kWithMajority;
    case Trouble::kMajorityCut:
      return Answered::kNowhere;
    case Trouble::kHealthy:
    case Trouble::kLeaderKilled:
    case Trouble::kClockSkew:
    case Trouble::kSlowDisk:
      break;
  }
  return Answered::kEverywhere;
}

}  // namespace coterie::sim

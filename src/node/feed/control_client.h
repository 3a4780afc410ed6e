#pragma once

#include <cstddef>
#include <cstdint>
#include <memory>
#include <optional>
#include <string>

#include "node/feed/map_follower.h"
#include "runtime/scope.h"

namespace coterie::node {

/// Proposals and read barriers of the control group, from any node. A replica is used if this node
/// has one; a map follower asks other nodes.
class ControlClient {
 public:
  struct Applied {
    NodeId node;                ///< of AddNode
    std::uint64_t version = 0;  ///< of the map after the command
  };
  /// No map was newer than `version` at `at`.
  struct Newest {
    std::uint64_t version = 0;
    Instant at{};
  };

  /// Both outlive this.
  ControlClient(RaftGroups& groups, MapFollower& follower)
      : groups_(groups), host_(groups.host()), follower_(follower) {}

  /// Returns once the command is applied somewhere; this node's map may not have it yet. It waits
  /// for an election, and never proposes twice. Errors: those of Replica::Propose and the command.
  runtime::Task<Result<Applied>> Propose(std::string command, Instant deadline);
  /// One attempt through the local replica. Error kNotReplica: this node is a map follower.
  runtime::Task<Result<Applied>> ProposeHere(std::string command, Instant deadline);

  /// The result's `at` is at most `age_max` before the call. Errors: kNoLeader, kTimedOut.
  runtime::Task<Result<Newest>> Barrier(Duration age_max, Instant deadline);

  /// The voter for an attempt, counted from 0: the leader, then the others that seem reachable.
  /// 0: there is none.
  NodeId VoterFor(std::size_t attempt) const;

 private:
  struct Round;

  runtime::Task<Result<Applied>> Forward(NodeId voter, std::string command, Instant deadline);
  runtime::Task<Result<Newest>> BarrierHere(Instant deadline);
  runtime::Task<void> RunRounds();
  runtime::Task<Result<Newest>> RunRound(Duration age_max);
  runtime::Task<Result<Newest>> AskForNewest(NodeId node, Duration age_max, Instant deadline);

  RaftGroups& groups_;
  const GroupHost& host_;
  MapFollower& follower_;
  std::optional<Newest> newest_;
  std::shared_ptr<Round> gathering_;  // the callers that the round in flight began too early for
  runtime::Scope rounds_;
};

}  // namespace coterie::node

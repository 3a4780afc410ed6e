#pragma once

#include <cstdint>
#include <memory>
#include <string>

#include "node/feed/control_client.h"
#include "node/feed/feed_server.h"
#include "node/feed/map_follower.h"
#include "runtime/scope.h"

namespace coterie::node {

/// This node's part in the map tree of a large cluster. On the first reactor.
class MapFeed {
 public:
  /// Sets the handler of Method::kMapFeed. `groups` outlives this.
  MapFeed(RaftGroups& groups, std::unique_ptr<MapFollower> follower);
  void Start();

  MapFollower& follower() { return *follower_; }
  ControlClient& client() { return client_; }

  /// The newest format version that all nodes of a large cluster know; 0 while that is unknown.
  /// While this node knows a version above the active one, a call starts a survey of the others.
  std::uint32_t KnownByAll(const placement::ClusterMap& map);

 private:
  runtime::Task<Result<std::string>> OnCall(NodeId from, std::string body, Instant deadline);
  runtime::Task<Result<std::string>> OnBarrier(std::uint64_t age_max_us, Instant deadline);
  runtime::Task<Result<std::string>> OnProposal(std::string command, Instant deadline);
  runtime::Task<Result<std::string>> OnIsRemoved(NodeId node, Instant deadline);
  runtime::Task<void> EraseLoop();
  runtime::Task<Status> EraseReplicas(NodeId voter);
  runtime::Task<void> SurveyVersions();
  runtime::Task<std::uint32_t> VersionOf(NodeId node);

  RaftGroups& groups_;
  const GroupHost& host_;
  const std::unique_ptr<MapFollower> follower_;
  ControlClient client_;
  FeedServer server_;

  struct Survey {
    std::uint32_t lowest = 0;
    std::uint64_t next_node = 0;  // it covers the IDs below this
    Instant expires{};
    NodeId blocker;  // the node that ended it by being old or silent
  };
  Survey survey_;
  runtime::Scope surveying_;
  runtime::Scope scope_;
};

}  // namespace coterie::node

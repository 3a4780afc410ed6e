#pragma once

#include <cstdint>
#include <memory>
#include <string>

#include "coterie/map_feed.pb.h"
#include "node/control/state.h"
#include "node/feed/delta_log.h"
#include "node/feed/map_follower.h"
#include "runtime/scope.h"
#include "runtime/sync.h"

namespace coterie::node {

/// Gives the published control state to the map followers below this node.
class FeedServer {
 public:
  /// All outlive this.
  FeedServer(runtime::World& world, ControlState& state, MapFollower& follower);

  /// Responds with a map_feed::PollReply. Error kUnimplemented: the cluster is not large.
  runtime::Task<Result<std::string>> OnPoll(map_feed::Poll poll);
  /// Responds with a map_feed::StatePart. Error kStaleEpoch: that version is no longer kept.
  Result<std::string> OnState(const map_feed::StatePart& wanted);

 private:
  struct EncodedState {
    std::uint64_t version = 0;
    std::string bytes;
  };

  /// Leaves in encoded_ a state that is newer than `version`, which is below the log's newest.
  runtime::Task<void> EncodeNewerThan(std::uint64_t version);
  runtime::Task<void> Encode();
  void FillPart(std::uint64_t offset, map_feed::StatePart& part);

  runtime::World& world_;
  ControlState& state_;
  MapFollower& follower_;
  DeltaLog log_{DeltaLog::Limits()};
  std::shared_ptr<const EncodedState> encoded_;  // shared by followers that start at about one time
  Instant encoded_used_at_{};
  runtime::Notification encoding_ended_;
  runtime::Scope encoding_;
};

}  // namespace coterie::node

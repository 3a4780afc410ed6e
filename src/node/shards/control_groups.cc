// The control group and `main` on a node that may be a map follower, and thus a member of neither.

#include <utility>

#include "consensus/raft/configuration.h"
#include "node/control/apply.h"
#include "node/shards/raft_groups.h"
#include "placement/map_tree.h"

namespace coterie::node {

namespace {
constexpr Duration kPublishPoll = 1ms;
}  // namespace

// Both the control group's replica and the map feed publish while a node changes its role.
runtime::Task<void> RaftGroups::PublishDurable(std::shared_ptr<const ControlData> data) {
  while (publishing_) co_await runtime::Sleep(host_.world.executor(), kPublishPoll);
  if (data->map.version <= control_state_.map()->version) co_return;
  if (!publish_) co_return control_state_.Publish(std::move(data));
  publishing_ = true;
  co_await publish_(std::move(data));
  publishing_ = false;
}

// A new voter serves once the group has made it one, because it has caught up by then.
bool RaftGroups::ServesMain() const {
  const placement::ClusterMap& map = control_state_.published()->map;
  if (!map.large) return true;
  ModelGroup* const main = Find(main_shard_);
  return main != nullptr && !placement::IsMapFollower(map, host_.self) &&
         raft::IsVoter(main->group().replica().core().configuration(), host_.self);
}

}  // namespace coterie::node

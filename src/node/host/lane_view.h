#pragma once

#include <cstdint>
#include <map>
#include <memory>
#include <string>
#include <vector>

#include "base/feature.h"
#include "clock/cluster_date.h"
#include "node/control/control.h"
#include "node/control/state.h"
#include "node/control/user_store.h"
#include "node/host/failure_detector.h"
#include "runtime/lane.h"
#include "runtime/turns.h"

namespace coterie::node {

/// The control keyspace as a lane sees it that has no replica of it: the first lane publishes its
/// data in `state`, and changes are asked for there.
class LaneControl final : public Control, public UserStore {
 public:
  /// `at_home` and `users_at_home` live on `home`. All outlive it.
  LaneControl(runtime::Lane& lane, runtime::Lane& home, ControlState& state, Control& at_home,
              UserStore& users_at_home)
      : lane_(lane), home_(home), state_(state), at_home_(at_home), users_at_home_(users_at_home) {}

  placement::ClusterMapPtr map() const override { return state_.map(); }
  runtime::Notification& changed() override { return state_.changed(); }
  bool IsBeingRestored(const std::string& keyspace) const override {
    return HasRestoreMark(*state_.policy(), keyspace);
  }
  bool HasSetting(const std::string& keyspace, const std::string& name) const override {
    return state_.policy()->settings.contains({keyspace, name});
  }
  runtime::Task<Status> Newest(Instant deadline) override;
  access::UsersPtr users() const override { return state_.users(); }
  bool stores_widened_rights() const override {
    return HasFeature(state_.map()->active_version, Feature::kWidenedRights);
  }
  runtime::Task<Status> ReplaceUsers(access::UsersPtr next, Instant deadline) override;
  runtime::Task<Status> ProposeCommand(std::string command, Instant deadline) override;
  runtime::Task<Status> CreateKeyspace(keyspace::Promise promise, Instant deadline) override;
  runtime::Task<Status> DropKeyspace(std::string name, Instant deadline) override;
  runtime::Task<Status> ChangeSchema(std::string keyspace, ShardId first_shard,
                                     placement::TableSchema schema, std::string dropped_table,
                                     Instant deadline) override;
  runtime::Task<Result<NodeId>> AddNode(placement::NodeInfo info, Instant deadline) override;
  runtime::Task<Status> DrainNode(NodeId node, Instant deadline) override;
  runtime::Task<Status> RemoveNode(NodeId node, Instant deadline) override;
  runtime::Task<Status> ReportReplica(ShardId shard, Epoch epoch, NodeId node,
                                      Instant deadline) override;

 private:
  runtime::Lane& lane_;
  runtime::Lane& home_;
  ControlState& state_;
  Control& at_home_;
  UserStore& users_at_home_;
};

/// Where a lane beside the first keeps what is its own.
std::string DirOfLane(const std::string& data_dir, std::size_t lane);
/// How many lanes a node has with so many reactors: more, if it was started with more before. Error
/// kNewerData: there is one with a name that it does not know.
runtime::Task<Result<std::size_t>> CountLanes(runtime::World* world, std::string data_dir,
                                              std::size_t reactors);

/// What a lane is told again and again of the other nodes.
struct Surroundings {
  clock::ClusterDate date;
  std::vector<NodeHealth> health;  ///< ascending
  std::map<NodeId, std::uint64_t> costs;
  bool has_health = true;  ///< false: `health` and `costs` are left out, and stay as they were
  Duration slow_threshold{};
  std::string disk_full;  ///< the particulars; "": it is not
  bool disk_nearly_full = false;
};

/// What operators see of a lane that has a reactor, and so a World, of its own.
struct LaneReport {
  Instant at{};
  runtime::TurnStats turns;
  MetricSamples samples;
  std::map<Conditions::Key, std::string> conditions;
};
LaneReport ReportOf(runtime::World& world);

/// The last reports of a node's lanes: their figures are summed up with the first lane's, and their
/// conditions hold there, too. Lives on the first lane.
class LaneReports {
 public:
  explicit LaneReports(runtime::World& world);
  void Take(std::size_t lane, LaneReport report);
  const std::map<std::size_t, LaneReport>& all() const { return all_; }

 private:
  void Tell(MetricSamples& out) const;

  runtime::World& world_;
  std::map<std::size_t, LaneReport> all_;
  const std::shared_ptr<const Metrics::Source> told_;
};

/// The first lane's FailureDetector, as of the last Surroundings.
class LaneDetector final : public FailureDetector {
 public:
  LaneDetector(runtime::Lane& home, FailureDetector& at_home) : home_(home), at_home_(at_home) {}

  void Take(std::vector<NodeHealth> health, std::map<NodeId, std::uint64_t> costs) {
    health_ = std::move(health);
    costs_ = std::move(costs);
  }

  std::vector<NodeHealth> view() const override { return health_; }
  NodeHealth HealthOf(NodeId node) const override;
  std::uint64_t Cost(NodeId node) const override {
    const auto found = costs_.find(node);
    return found == costs_.end() ? UINT64_MAX : found->second;
  }
  void OnAnswer(NodeId node, Duration round_trip) override {
    home_.Post([&there = at_home_, node, round_trip] { there.OnAnswer(node, round_trip); });
  }
  void OnLate(NodeId node) override {
    home_.Post([&there = at_home_, node] { there.OnLate(node); });
  }

 private:
  runtime::Lane& home_;
  FailureDetector& at_home_;
  std::vector<NodeHealth> health_;
  std::map<NodeId, std::uint64_t> costs_;
};

}  // namespace coterie::node

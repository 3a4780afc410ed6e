#pragma once

#include <memory>
#include <string>
#include <vector>

#include "model/state_machine.h"
#include "node/control/borders.h"
#include "node/control/policy.h"
#include "placement/cluster_map.h"
#include "runtime/sync.h"

namespace coterie::access {
struct Users;
}

namespace coterie::node {

class ControlRecords;
struct ControlData;
struct Founders;

/// What the control keyspace holds: the cluster map, folded from its log, and stored in the Engine
/// as records.h describes. Everything that follows the map sees only what is durable here: a
/// replica that a map gave must not answer anybody before a restart would find that map.
class ControlState final : public model::StateMachine {
 public:
  struct Answer final : model::StateMachine::Answer {
    Status status = Ok();
    NodeId node;
    std::uint64_t version = 0;  ///< of the map after the command
  };

  /// `version`: what this node knows.
  ControlState(runtime::Executor& executor, std::uint32_t version);
  ~ControlState() override;

  /// Opens the engines for this state, which must not be flushed after it is destroyed.
  storage::EngineFactory EngineFactory() const;

  // model::StateMachine
  Status Load(storage::Engine& engine) override;
  bool watched() const override { return true; }  // by the node itself
  LogIndex applied() const override { return applied_; }
  Result<std::vector<std::unique_ptr<model::StateMachine::Answer>>> Apply(
      std::span<const Command> commands, LogIndex upto, Term upto_term) override;

  /// The newest durable map; never null.
  placement::ClusterMapPtr map() const { return map_; }
  /// Who may do what, as of map(); never null.
  std::shared_ptr<const access::Users> users() const;
  /// As of map(); never null.
  PolicyPtr policy() const;
  /// After every new map().
  runtime::Notification& changed() { return changed_; }

  /// What was applied since map(): to be made durable, then published; null: nothing.
  std::shared_ptr<const ControlData> unpublished() const;
  /// Of the newest map that was applied.
  std::uint64_t applied_version() const;
  runtime::Notification& applied_more() { return applied_more_; }
  void Publish(std::shared_ptr<const ControlData> durable);
  const std::shared_ptr<const ControlData>& published() const { return published_; }
  /// Publish, on a reactor other than the first, where nothing is applied. The data is shared, but
  /// gets a reference count of its own, which every request changes.
  void PublishShared(std::shared_ptr<const ControlData> durable);

  /// The first replicas of a raft keyspace's shard.
  Founders FoundersOf(ShardId shard) const;
  /// Of map(): what is under way between range shards, and when a keyspace's split by themselves.
  const Borders& borders() const;
  RangeLimits RangeLimitsOf(const std::string& keyspace) const;

 private:
  std::unique_ptr<ControlData> data_;             // as applied
  std::unique_ptr<ControlRecords> records_;       // as in the engine
  std::shared_ptr<const ControlData> published_;  // as durable
  placement::ClusterMapPtr map_;                  // published_'s
  const std::uint32_t version_;
  LogIndex applied_;
  storage::Engine* engine_ = nullptr;
  runtime::Notification changed_;
  runtime::Notification applied_more_;
};

}  // namespace coterie::node

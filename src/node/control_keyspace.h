#pragma once

#include <functional>
#include <string>

#include "base/feature.h"
#include "node/control/control.h"
#include "node/control/operator_control.h"
#include "node/control/state.h"
#include "node/control/user_store.h"
#include "node/host/config.h"
#include "node/host/peers.h"
#include "node/ordered/raft_group.h"
#include "runtime/scope.h"

namespace coterie::node {

class MapFeed;
class PeerKeys;

/// The control keyspace on one node: the map that it knows, and proposals to its group. While this
/// node leads the group it also carries out what the map asks for: creates the first map, raises
/// the active version, and forgets nodes that are drained.
class ControlKeyspace final : public Control, public UserStore, public OperatorControl {
 public:
  /// Whether a drained node has left the Raft groups that are on every node.
  using HasVote = std::function<bool(NodeId)>;
  /// The newest version that all nodes of a map say to know; 0 while one cannot be asked.
  using KnownByAll = std::function<std::uint32_t(const placement::ClusterMap&)>;

  /// All outlive this. `founders`: the first map's nodes; empty unless this node is one of them.
  ControlKeyspace(runtime::World& world, const NodeConfig& config, NodeId self,
                  std::uint64_t cluster_id, std::vector<placement::NodeInfo> founders,
                  ControlState& state, RaftGroup& group, MapFeed& feed, Peers& peers,
                  HasVote has_vote, KnownByAll known_by_all);
  /// `keys` outlives this; nullptr: the node has none, as before version 13.
  void Start(PeerKeys* keys);
  /// In place of Start, while the map's version is below kPreviousVersion: one attempt to raise it,
  /// or to learn that it was raised. Error kOldFormat, whose message tells the operator what to do.
  runtime::Task<Status> RaiseOldVersion(Instant deadline);

  // Control
  placement::ClusterMapPtr map() const override { return state_.map(); }
  runtime::Notification& changed() override { return state_.changed(); }
  bool IsBeingRestored(const std::string& keyspace) const override {
    return HasRestoreMark(*state_.policy(), keyspace);
  }
  bool HasSetting(const std::string& keyspace, const std::string& name) const override {
    return state_.policy()->settings.contains({keyspace, name});
  }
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
  runtime::Task<Status> ChangeLeadership(ShardId shard, primary::Change change,
                                         Instant deadline) override;
  Leader leader() const override;
  runtime::Task<Status> Newest(Instant deadline) override;  // of UserStore, too, as changed()

  // UserStore
  access::UsersPtr users() const override { return state_.users(); }
  bool stores_widened_rights() const override {
    return HasFeature(state_.map()->active_version, Feature::kWidenedRights);
  }
  runtime::Task<Result<Duration>> Recent(Duration age_max, Instant deadline) override;
  runtime::Task<Status> ReplaceUsers(access::UsersPtr next, Instant deadline) override;

  // OperatorControl
  PolicyPtr policy() const override { return state_.policy(); }
  runtime::Task<Status> Set(SettingName setting, std::string value, Instant deadline) override;
  runtime::Task<Status> UndrainNode(NodeId node, Instant deadline) override;
  runtime::Task<Status> AddJoinToken(std::string digest, std::uint64_t until_s,
                                     Instant deadline) override;
  void OnAsked(Asked told) override { asked_ = std::move(told); }
  runtime::Task<Status> Revoke(std::string name, std::uint64_t before_s, Instant deadline) override;
  std::uint32_t held_version() const override;
  runtime::Task<Status> HoldVersion(Instant deadline) override;
  runtime::Task<Status> FinalizeUpgrade(Instant deadline) override;

  /// A machine's request to be a node (control.proto AddNode) and its answer (JoinReply).
  runtime::Task<Result<std::string>> OnJoin(std::string body, Instant deadline);

 private:
  runtime::Task<Result<NodeId>> Propose(std::string command, Instant deadline);
  runtime::Task<Result<std::string>> Admit(std::string body, Instant deadline);
  /// Lists the nodes that have not confirmed that they have all changes so far; "": none.
  runtime::Task<std::string> CatchUpOthers(Instant deadline);
  /// As CatchUpOthers, but first waits until the map has every node's key.
  runtime::Task<std::string> CatchUpWithKeys(Instant deadline);
  std::uint64_t DateSeconds();
  runtime::Task<void> LeadLoop();
  std::string BootstrapCommand() const;
  runtime::Task<Status> Advance();
  runtime::Task<void> AnnounceLoop();
  runtime::Task<Status> ActivateVersion(std::uint32_t version, Instant deadline);
  runtime::Task<Status> AdvanceVersion(Instant deadline);
  runtime::Task<void> HoldLoop();

  runtime::World& world_;
  const NodeConfig& config_;
  const NodeId self_;
  const std::uint64_t cluster_id_;
  const std::vector<placement::NodeInfo> founders_;
  ControlState& state_;
  RaftGroup& group_;
  MapFeed& feed_;
  Peers& peers_;
  const HasVote has_vote_;
  const KnownByAll known_by_all_;
  PeerKeys* keys_ = nullptr;
  Asked asked_;
  runtime::Scope scope_;
};

}  // namespace coterie::node

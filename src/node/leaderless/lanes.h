#pragma once

#include <cstddef>
#include <functional>
#include <map>
#include <memory>
#include <set>
#include <string>
#include <vector>

#include "node/host/journal.h"
#include "node/host/lane_view.h"
#include "node/host/lost_memory.h"
#include "node/host/shard_table.h"
#include "node/kind/lanes.h"
#include "node/leaderless/lane_peers.h"
#include "node/leaderless/replicas.h"
#include "node/quota/admission.h"
#include "runtime/lane.h"
#include "storage/wal.h"

namespace coterie::node {

class CellLanes;

/// What the leaderless replicas of a lane share with the rest of it. All of it lives there.
struct LaneBase {
  Control* control = nullptr;
  FailureDetector* detector = nullptr;
  storage::Wal* wal = nullptr;
  LostMemory* lost = nullptr;
  std::function<storage::WalShard()> take_journal;
  std::function<PolicyPtr()> policy = {};
};

/// The leaderless replicas of one lane beside the first, with an engine and a journal of their own.
/// Used on its lane.
class LaneCells final : public ShardLanes {
 public:
  struct Host {
    runtime::Lane& lane;
    runtime::Lane& home;
    std::uint32_t number = 0;
    LanePeers& peers;
    NodeId self;
    LaneBase base;
    // These live on `home`:
    CellLanes& all;
    std::function<runtime::Task<Result<clock::Actor>>()> next_actor;

    std::string dir;
    storage::EngineFactory engines;
    LeaderlessOptions options;
  };
  /// Errors: as LeaderlessReplicas::Open.
  static runtime::Task<Result<std::shared_ptr<LaneCells>>> Open(Host host);

  LeaderlessReplicas& replicas() { return *replicas_; }
  LanePeers& peers() { return host_.peers; }
  runtime::World& world() { return host_.lane.world(); }

  Admission& admission() { return admission_; }

  /// The lane's other protocols, which are opened after its replicas.
  struct Protocols {
    Kind* paxos = nullptr;
    Kind* sites = nullptr;
    std::function<std::optional<QuotaUse>(ShardId)> use_of_registers;
  };
  void SetProtocols(Protocols protocols) { protocols_ = std::move(protocols); }
  /// Whether the registers that this lane has of the shard have moved as `epoch` requires.
  bool HasFollowed(ShardId shard, Epoch epoch) const;

  /// Where the leaderless shards of the next map are.
  void Take(std::map<ShardId, std::size_t> lanes);
  std::size_t LaneOf(ShardId shard) const override {
    const auto found = lanes_.find(shard);
    return found == lanes_.end() ? 0 : found->second;
  }
  void Take(Admission::Bounds bounds) { admission_.Set(std::move(bounds)); }
  runtime::Task<Status> PrepareToStop(Instant deadline);

 private:
  explicit LaneCells(Host host);
  LaneShards Served() const;
  void TellUses();
  runtime::Task<void> Tell();

  const Host host_;
  Admission admission_;
  Protocols protocols_;
  std::map<ShardId, std::size_t> lanes_;
  std::unique_ptr<Journal> journal_;
  std::unique_ptr<LeaderlessReplicas> replicas_;
  runtime::Scope scope_;
};

/// The lanes of a node that has several: which leaderless shard is on which, and what all of them
/// are told. A shard stays on the lane that had it first, also if the node is started with fewer
/// reactors: then that lane shares one. Lives on the first lane. README.md, "Lanes".
class CellLanes {
 public:
  struct Host {
    const Reactors& reactors;
    std::vector<LaneBase> bases;  ///< by lane
    Transport& transport;
    Control& control;
    NodeId self;
    std::function<runtime::Task<Result<clock::Actor>>()> next_actor;
    std::string data_dir;
    storage::EngineFactory engines;
    LeaderlessOptions options;                                  ///< of one lane
    Admission& admission;                                       ///< the first lane's
    std::function<bool(const placement::Shard&)> has_followed;  ///< as the first lane's
  };
  /// Opens the lanes beside the first. All that `host` names outlives it, and the lanes are ended
  /// before it goes. Errors: as LaneCells::Open.
  static runtime::Task<Result<std::unique_ptr<CellLanes>>> Open(Host host);

  /// For the replicas on the first lane.
  Peers& peers() { return exchange_.of(0); }
  bool Takes(ShardId shard, bool here);

  /// Whether the shard's registers, on whichever lane, have moved as `epoch` requires.
  runtime::Task<Result<bool>> AskFollowed(ShardId shard, Epoch epoch);

  /// Once those are open.
  void Serve();
  /// Gives the map's new shards a lane, and tells all lanes. Before any of them follows the map.
  void Assign(const placement::ClusterMap& map, const ShardTable& table);
  runtime::Task<void> PrepareToStop(Instant deadline);

  std::size_t LaneOf(ShardId shard) const { return exchange_.LaneOf(shard); }
  /// Null: no lane beside the first has told that it serves it.
  const LaneShard* Find(ShardId shard) const;
  /// Of a shard that is not on the first lane; nullopt: nobody has counted it.
  std::optional<QuotaUse> UseOf(ShardId shard) const;
  void Take(std::size_t lane, std::map<ShardId, QuotaUse> uses) { uses_[lane] = std::move(uses); }
  void Take(std::size_t lane, LaneShards shards) { served_[lane] = std::move(shards); }
  /// Of the lane with that number, from 1 on; to be used there.
  LaneCells& of(std::size_t lane) { return *cells_[lane - 1]; }

 private:
  explicit CellLanes(Host host);
  const ShardTable& table() const;
  void Deal(const placement::ClusterMap& map, const ShardTable& table);
  /// Its share of what this node may take, by how many of each keyspace's shards it has.
  Admission::Bounds BoundsOf(std::size_t lane) const;
  runtime::Task<void> ShareBounds();

  const Host host_;
  runtime::World& world_;
  LaneExchange exchange_;
  placement::ClusterMap dealt_map_;
  std::set<ShardId> local_;        // this node's leaderless shards in `dealt_map_`
  bool must_assign_ = true;        // the lanes do not know all of them yet
  std::vector<LaneCells*> cells_;  // kept by their lanes
  std::map<std::size_t, LaneShards> served_;
  std::map<std::size_t, std::map<ShardId, QuotaUse>> uses_;
  runtime::Scope scope_;
};

}  // namespace coterie::node

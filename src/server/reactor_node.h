#pragma once

#include <cstddef>
#include <functional>
#include <memory>

#include "node/access/user_limits.h"
#include "node/host/config.h"
#include "node/host/failure_detector.h"
#include "node/host/lane_view.h"
#include "node/host/reactors.h"
#include "node/leaderless/lanes.h"
#include "node/shards/raft_groups.h"
#include "runtime/cache_pool.h"
#include "runtime/memory_pool.h"
#include "service/txn/transactions.h"

namespace coterie::server {

/// A reactor other than the first, as a small node: its log, engines, peer connections, Raft
/// groups, transaction coordinator and view of the cluster. It is created, used and destroyed on
/// its lane, which keeps it.
class ReactorNode {
 public:
  /// What the first reactor hands over. Pointers are followed only there.
  struct Seed {
    const node::Reactors* reactors = nullptr;
    std::size_t index = 0;
    node::NodeConfig config;  ///< with the reactor's own directory as `data_dir`
    std::string node_dir;
    std::uint64_t cluster_id = 0;
    storage::EngineFactory engines;
    storage::WalOptions wal;
    std::shared_ptr<node::LogMemory> log_memory;
    std::shared_ptr<node::MoveRate> move_rate;
    std::shared_ptr<node::NodeClock> clock;
    std::shared_ptr<runtime::MemoryPool> request_memory;
    std::shared_ptr<runtime::CachePool> cache_pool;
    std::shared_ptr<node::UserUsages> user_usages;
    std::shared_ptr<const node::ControlData> control_data;
    std::shared_ptr<const node::ShardTable> table;
    bool table_stored = false;
    bool map_may_be_old = false;
    node::Surroundings surroundings;
    node::Transport* transport = nullptr;
    node::Control* control = nullptr;
    node::UserStore* users = nullptr;
    node::FailureDetector* detector = nullptr;
    /// Returns the version of the newest map, as LostMemory::NewestMap. On the first reactor.
    std::function<runtime::Task<Result<std::uint64_t>>()> newest_map;
  };
  /// Recovers its log and its Raft groups. Errors: as Wal::Open and RaftGroups::Open; kCorruptState
  /// if its directory and the shard table do not belong together.
  static runtime::Task<Result<ReactorNode*>> Open(Seed seed);
  ~ReactorNode();

  /// What the reactor's leaderless replicas stand on.
  node::LaneBase base();
  /// Once those are open: creates the routing, the coordinator, streams and access control.
  void OpenServices(node::LaneCells& cells, node::Kinds kinds);
  /// `reactor`, with the parts that are open by now.
  node::Reactor Describe(node::Reactor reactor);
  /// After the front ends have created their parts here.
  void Start();

  void Take(node::Surroundings surroundings);
  struct Report {
    std::optional<node::LaneReport> thread;  ///< nullopt: it shares the first reactor's
    node::RaftGroups::Report groups;
  };
  Report MakeReport();
  /// Marks the end of its log, for a stop.
  runtime::Task<Status> CloseLog();

 private:
  struct Parts;
  explicit ReactorNode(std::unique_ptr<Parts> parts);
  std::unique_ptr<Parts> parts_;
};

}  // namespace coterie::server

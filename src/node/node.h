#pragma once

#include <cstdint>
#include <functional>
#include <memory>
#include <optional>
#include <string>
#include <vector>

#include "base/ids.h"
#include "base/status.h"
#include "node/control/apply.h"
#include "node/control/control.h"
#include "node/host/config.h"
#include "node/settings/quota.h"
#include "runtime/network.h"
#include "runtime/world.h"
#include "storage/engine.h"
#include "storage/wal.h"

namespace coterie::node {

struct GroupHost;
class Kind;
class KvClient;
class KvKeyspace;
class LiveSettings;
class LostMemory;
class OperatorControl;
class RaftGroups;
class RaftReplica;
class ShardLocator;
class StreamReplica;
class Transport;
class UserStore;

/// One machine of a cluster: its data directory, its connections to the others, and its replicas
/// of ordered shards. Doors stand on it; it knows none of them.
class Node final {
 public:
  /// Opens or creates the data directory and recovers; a new node that is to join a cluster
  /// (config.join) first asks its nodes, for as long as it takes. Nobody hears of the node before
  /// Serve: what stands on its transport sets its handlers in between. Errors, all before
  /// anything is promised to anybody: kAddressInUse, kDataDirInUse, kForeignData, kNewerData,
  /// kCorruptLog, kCorruptState, kDiskFull, kIo, kInvalidConfig; joining: kWrongCluster,
  /// kInvalidArgument, kOldFormat; founding: those of FoundCluster.
  static runtime::Task<Result<std::unique_ptr<Node>>> Open(runtime::World& world, NodeConfig config,
                                                           storage::EngineFactory engines);
  ~Node();

  /// Whether the stored map's version is below kPreviousVersion. No shard is open then, and the
  /// only use of the node is RaiseOldFormat.
  bool has_old_format() const;
  /// Runs the control group and the map feed, with nodes of this release only, until the version is
  /// raised. The condition kOldFormat says what it waits for. Returns why the node ends, as end().
  runtime::Task<Error> RaiseOldFormat();

  /// Connects to the others and takes part in its groups from now on. Once.
  void Serve();

  /// A node that has joined, or whose control store is rebuilt, replays the control keyspace, and
  /// so passes through states without authentication. This returns once it has reached the state of
  /// its join, or the newest one after a rebuild, or the node has ended.
  runtime::Task<void> AwaitStateOfJoin();

  /// Scrubs the logs, compares replicas, and plans rebuilds (repair/README.md). `files` are the
  /// options of the engines. `restart` is called when the node must be stopped and opened again.
  /// Once, when all reactors are running.
  void StartRepair(const storage::ScrubOptions& files, std::function<void()> restart);

  /// Lets the load reports include leaderless and Paxos shards. `measure` returns the bytes of this
  /// node's replica. Before Serve.
  void MeasureShardsWith(std::function<runtime::Task<Result<std::uint64_t>>(ShardId)> measure);
  /// Roughly what this node's replica stores. It fails if none is open, and for PBFT shards.
  runtime::Task<Result<std::uint64_t>> MeasureShard(ShardId shard);

  /// Hands leadership to another node if this one leads, so that stopping costs no election.
  runtime::Task<void> PrepareToStop(Instant deadline);

  runtime::World& world();
  std::uint64_t cluster_id() const;  ///< never 0
  /// This node's replica of a raft keyspace, kMainShard's at any time; nullptr: it has none, or the
  /// shard is not one's.
  KvKeyspace* kv(ShardId shard);
  /// The way to this node's replica of `main`, which is there even before the first cluster map.
  /// It is empty or out of date unless serves_main().
  KvClient main_client();
  /// False on the nodes of a large cluster that do not vote: they forward requests for `main`.
  bool serves_main() const;
  /// Succeeds once this node has what a quorum has committed: of `main` if it serves that, and
  /// otherwise of the cluster map. Errors: kNoLeader, kTimedOut.
  runtime::Task<Status> CheckQuorum(Instant deadline);
  /// All of them, as one of the kinds that stand on this node.
  Kind& ordered();
  /// The first reactor's Raft groups, what they share, and what it knows of the other reactors.
  RaftGroups& groups();
  const GroupHost& group_host() const;
  ShardLocator& locator();
  /// Of every reactor's log.
  storage::WalOptions wal_options() const;
  /// The Raft replica of any ordered shard on the first reactor, control's included; nullptr as for
  /// kv().
  RaftReplica* raft_replica(ShardId shard);
  /// The one of a shard of a keyspace of streams; nullptr as for kv().
  StreamReplica* stream(ShardId shard);
  Control& control();
  UserStore& users();
  OperatorControl& operators();
  /// Of config(): what the cluster has told this node while it runs is in it.
  LiveSettings& settings();
  /// What that keyspace holds, if it has a quota and is led here.
  std::optional<QuotaUse> QuotaUseOf(ShardId shard);
  /// Of this start of the node: no other start had it. For clock::MakeActor.
  std::uint16_t incarnation() const;
  /// One that no start has had or will have: for who needs a second name within this one. Durable
  /// when it answers. Error kInvalidConfig: there are none left; kIo.
  runtime::Task<Result<std::uint16_t>> TakeIncarnation();
  /// What the WAL held at a place of a Journal's; moved out once.
  storage::WalShard TakeJournal(ShardId place);

  const NodeConfig& config() const;
  const storage::EngineFactory& engines() const;
  storage::Wal& wal();
  LostMemory& lost_memory();
  Transport& transport();
  storage::WalStats wal_stats() const;
  /// The leader of `main` is known, and this replica has caught up with what was committed when it
  /// started. On a map follower: it has the map, and knows the control group's leader.
  bool ready() const;
  /// Why this node must stop, for good: kRemovedNode, kForgottenNode; kStopped: its process must
  /// be restarted. Whoever runs it destroys it as soon as it knows, without handing anything over.
  const std::optional<Error>& end() const;
  runtime::Notification& ended();  ///< notified when end() is set

 private:
  struct Parts;
  explicit Node(std::unique_ptr<Parts> parts);
  std::unique_ptr<Parts> parts_;
};

}  // namespace coterie::node

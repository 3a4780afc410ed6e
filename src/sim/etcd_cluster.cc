#include "sim/etcd_cluster.h"

#include <fmt/format.h>

#include <algorithm>
#include <deque>
#include <map>
#include <optional>
#include <utility>

#include "base/feature.h"
#include "consensus/raft/invariants.h"
#include "door/common/doors.h"
#include "keyspace/pbft.h"
#include "keyspace/redis_database.h"
#include "keyspace/sites.h"
#include "keyspace/traits.h"
#include "node/control/apply.h"
#include "node/control/control.h"
#include "node/host/shard_locator.h"
#include "node/kind/cells.h"
#include "node/kind/kind.h"
#include "node/kind/kv_keyspace.h"
#include "node/kind/proven.h"
#include "node/ordered/raft_replica.h"
#include "node/ordered/snapshot_transfer.h"
#include "node/route/shard_client.h"
#include "runtime/scope.h"
#include "runtime/sync.h"
#include "server/server.h"
#include "sim/etcd_client.h"
#include "sim/keyspace_setup.h"
#include "sim/redis_workload.h"
#include "storage/slow_engine.h"

namespace coterie::sim {
namespace {

using runtime::Task;
using runtime::World;

// Often enough to see every leader and every committed entry, seldom enough to cost little.
constexpr Duration kObserveEvery = 25ms;

/// All of them, each at its own port.
node::DoorAddresses DoorsOn(const std::string& host) {
  node::DoorAddresses all;
  for (const door::DoorInfo& door : door::kDoors) {
    all.emplace(door.name, runtime::Address{host, door.port});
  }
  return all;
}

class EtcdCluster final : public Cluster {
 public:
  EtcdCluster(runtime::Simulation& simulation, const Plan& plan,
              const std::vector<keyspace::Promise>& more, std::uint32_t sites, bool varied)
      : simulation_(simulation),
        reactor_random_(plan.seed ^ 0x6c616e65),
        lanes_(reactor_random_.Below(3) == 0),
        leases_(varied && plan.seed % 4 >= 2) {
    if (varied && plan.seed % 2 == 1) storage_random_.emplace(plan.seed ^ 0x6469736b);
    std::vector<node::MemberConfig> members;  // of the spares, too
    for (std::uint32_t i = 0; i < plan.machines(); ++i) {
      const std::string host = fmt::format("10.0.0.{}", i + 1);
      const std::string name = fmt::format("n{}", i + 1);
      members.push_back({.id = NodeId(i + 1),
                         .name = name,
                         .peer = {host, 7071},
                         .addresses = DoorsOn(host),
                         .failure_domain = sites == 0 ? "" : fmt::format("s{}", i % sites + 1)});
      nodes_.push_back(simulation.AddNode(name, host));
    }
    // Small numbers, so that a short run cuts its log, rolls its segments and sends snapshots.
    Random random(plan.seed ^ 0x6e6f6465);
    constexpr std::uint64_t kSnapshotEvery[] = {8, 40, 5000};
    const std::uint64_t snapshot_every = kSnapshotEvery[random.Below(3)];
    constexpr Duration kCellsWriteBack[] = {300ms, 3s, 60s};
    const Duration cells_write_back = kCellsWriteBack[random.Below(3)];
    std::vector<keyspace::Promise> keyspaces = FirstKeyspaces();
    for (const keyspace::Promise& promise : more) {
      (IsMadeLater(promise) ? later_ : keyspaces).push_back(promise);
    }
    AddLedgers(plan, varied, keyspaces);
    if (lanes_ && plan.older.empty())
      keyspaces.push_back({.name = "unnumbered", .redis_database = keyspace::kNoRedisDatabase});
    founders_ = plan.replicas;
    machines_.resize(members.size());
    for (std::uint32_t i = 0; i < members.size(); ++i) {
      const node::MemberConfig& member = members[i];
      node::NodeConfig config;
      config.name = member.name;
      config.cluster = "sim";
      config.data_dir = "/data";
      config.peer_listen = member.peer;
      config.listen = member.addresses;
      config.failure_domain = member.failure_domain;
      config.security.insecure = true;  // clients elsewhere may change keyspaces
      if (i < founders_) {
        config.id = member.id;
        config.members.assign(members.begin(), members.begin() + founders_);
        config.default_keyspaces = keyspaces;
      } else {
        for (const node::MemberConfig& other : members) {
          if (other.id != member.id) config.join.push_back(other.peer);
        }
      }
      if (std::ranges::count(plan.older, i) > 0) config.version = kPreviousVersion;
      config.request_timeout = plan.request_timeout;
      config.wal_segment_bytes = 64u << 10;
      config.snapshot_every_entries = snapshot_every;
      config.apply_records_max = 64;  // so that deletions take several turns
      config.raft_log_bytes = 512 * snapshot_every;
      config.cells_write_back = cells_write_back;
      config.cells_journal_bytes = 4u << 10;
      configs_.push_back(std::move(config));
    }
  }

  runtime::NodeHandle node(std::uint32_t i) const override { return nodes_[i]; }

  runtime::Simulation::Main MainOf(std::uint32_t i) override {
    return [this, i](World& world) { return RunNode(&world, i); };
  }

  std::unique_ptr<KvClient> NewClient(World& world, std::uint32_t i) override {
    return NewEtcdClient(world, configs_[i].listen.at("etcd"));
  }

  bool has_redis() const override { return true; }
  std::unique_ptr<RedisClient> NewRedisClient(World& world, std::uint32_t i,
                                              std::uint32_t database) override {
    return std::make_unique<RedisClient>(world, configs_[i].listen.at("redis"), database);
  }

  std::string Divergence(std::span<const std::uint32_t> core) override {
    std::string first;
    for (const std::uint32_t i : core) {
      if (machines_[i].server == nullptr) return fmt::format("n{} is not serving", i + 1);
      if (machines_[i].server->node().world().conditions().Holds(ConditionKind::kDiskFull)) {
        return fmt::format("n{} says that its disk is full", i + 1);
      }
      const std::string state = StateOf(*machines_[i].server->node().kv(node::kMainShard));
      if (first.empty()) first = state;
      if (state != first)
        return fmt::format("n{} has {}, n{} has {}", core[0] + 1, first, i + 1, state);
    }
    const placement::ClusterMapPtr map = NewestMap();
    for (const auto& [name, keyspace] : map->keyspaces) {
      if (!name.starts_with("ledger")) continue;
      std::string differs = ShardDivergence(keyspace.shards.front());
      if (!differs.empty()) return name + ": " + differs;
    }
    return CellsDivergence(core);
  }

  bool begun() const override {
    return std::all_of(machines_.begin(), machines_.begin() + founders_,
                       [](const Machine& m) { return m.id != NodeId(); });
  }

  std::string BrokenInvariant() override {
    for (const auto& [shard, invariants] : invariants_) {
      if (!invariants.Check().empty()) {
        return fmt::format("shard {}: {}", shard.value, invariants.Check());
      }
    }
    return "";
  }

  bool has_operator() const override { return true; }
  void Upgrade(std::uint32_t i) override {
    configs_[i].version = node::kNewestVersion;
    // It must not found the cluster at a version that the other founders lack.
    configs_[i].hold_version = NewestMap()->version == 0 ? kPreviousVersion : 0;
  }
  std::optional<Error> Ended(std::uint32_t i) const override { return machines_[i].ended; }
  std::optional<Instant> GoneSince(std::uint32_t i) const override {
    return machines_[i].gone_since;
  }
  bool IsMember(std::uint32_t i) const override {
    return std::ranges::any_of(NewestMap()->nodes,
                               [&](const auto& n) { return n.second.name == configs_[i].name; });
  }

  Task<Status> Ask(MapChange change, std::uint32_t i) override {
    const auto answer = std::make_shared<std::optional<Status>>();
    const Machine* asked = AnyMember(++asked_);
    if (asked == nullptr) co_return Fail(ErrorCode::kConnectFailed);
    const std::uint64_t start = asked->starts;
    asked->jobs->push_back([change, id = machines_[i].id, answer](node::Node& node) {
      return Change(&node, change, id, answer);
    });
    while (!*answer && asked->starts == start && asked->server != nullptr) {
      co_await runtime::Sleep(simulation_.executor(), kObserveEvery);
    }
    if (!*answer) co_return FailUnknown(ErrorCode::kStopped, "the node died");
    co_return std::move(**answer);
  }

  std::optional<std::uint32_t> LeaderOf(std::string_view keyspace) const override {
    for (std::uint32_t i = 0; i < machines_.size(); ++i) {
      const node::RaftReplica* const replica = ReplicaOf(machines_[i], keyspace);
      if (replica != nullptr && replica->status().leading) return i;
    }
    return std::nullopt;
  }

  std::optional<std::uint32_t> PrimaryOf(std::string_view keyspace) const override {
    const placement::ClusterMapPtr map = NewestMap();
    const placement::Keyspace* const found = map->Find(keyspace);
    if (found == nullptr) return std::nullopt;
    const NodeId primary = found->shards.front().leadership.primary;
    const auto machine = std::ranges::find(machines_, primary, &Machine::id);
    if (primary == NodeId() || machine == machines_.end()) return std::nullopt;
    return static_cast<std::uint32_t>(machine - machines_.begin());
  }

  std::size_t RelayedOf(std::string_view keyspace) const override {
    const auto primary = PrimaryOf(keyspace);
    const node::RaftReplica* const replica =
        primary ? ReplicaOf(machines_[*primary], keyspace) : nullptr;
    return replica == nullptr ? 0 : replica->relays().size();
  }

  std::size_t StatesPassedOn(std::string_view keyspace) const override {
    std::size_t states = 0;
    for (const Machine& machine : machines_) {
      const node::RaftReplica* const replica = ReplicaOf(machine, keyspace);
      if (replica != nullptr) states += replica->snapshots().passed_on().size();
    }
    return states;
  }

  Status Misbehave(std::uint32_t i, std::string_view keyspace,
                   std::string_view behaviour) override {
    server::Server* const server = machines_[i].server;
    if (server == nullptr) return Fail(ErrorCode::kNotReplica);
    node::ProvenRegisters* registers = node::ProvenOf(server->kinds().registers(keyspace));
    const node::ShardLocator& locator = server->node().locator();
    for (std::size_t at = 1; registers == nullptr && at < locator.count(); ++at) {
      registers = node::ProvenOf(locator.reactor(at).shards->directory().registers(keyspace));
    }
    if (registers == nullptr) return Fail(ErrorCode::kNotReplica);
    return registers->Misbehave(behaviour);
  }

  Task<Result<std::set<std::string>>> LostValues(std::string keyspace) override {
    std::set<std::string> values;
    for (const Machine& machine : machines_) {
      if (machine.server == nullptr) continue;
      const placement::ClusterMapPtr map = machine.server->node().control().map();
      const placement::Keyspace* const found = map->Find(keyspace);
      if (found == nullptr) co_return Fail(ErrorCode::kNoKeyspace, keyspace);
      const auto answer = std::make_shared<std::optional<Result<node::LostWrites>>>();
      node::Kind* const kind = machine.server->kinds().Of(found->promise);
      machine.jobs->push_back(
          [kind, found, map, answer](node::Node&) { return AskLost(kind, *found, answer); });
      while (!*answer) co_await runtime::Sleep(simulation_.executor(), kObserveEvery);
      if (!**answer) co_return std::unexpected((*answer)->error());
      for (const node::LostWrite& write : (**answer)->newest) values.insert(write.value);
    }
    co_return values;
  }

  std::string Unsettled() override {
    const placement::ClusterMapPtr map = NewestMap();
    if (map->version == 0) return "there is no map";
    for (const auto& [id, info] : map->nodes) {
      if (info.draining) return info.name + " drains";
    }
    for (std::uint32_t i = 0; i < machines_.size(); ++i) {
      std::string unsettled = Unsettled(*map, i);
      if (!unsettled.empty()) return configs_[i].name + ' ' + unsettled;
    }
    for (const auto& [name, keyspace] : map->keyspaces) {
      for (const placement::Shard& shard : keyspace.shards) {
        if (IsSettled(*map, keyspace, shard)) continue;
        return fmt::format("shard {} of {} moves:{}", shard.id.value, name, TextOf(shard));
      }
    }
    return "";
  }

 private:
  using Job = std::function<Task<void>(node::Node&)>;
  struct Machine {
    server::Server* server = nullptr;
    std::deque<Job>* jobs = nullptr;  // while it serves
    NodeId id;                        // 0: it has never served
    std::uint64_t starts = 0;
    std::optional<Error> ended;
    std::optional<Instant> gone_since;
  };

  /// With `varied`, the seed chooses the etcd model, the Redis model, or a conversion on the way.
  void AddLedgers(const Plan& plan, bool varied, std::vector<keyspace::Promise>& keyspaces) {
    for (std::uint32_t n = 0; n < plan.ledgers; ++n) {
      keyspaces.push_back({.name = fmt::format("ledger{}", n),
                           .replication = keyspace::Replication::kRaft,
                           .replicas = 3,
                           .redis_database = kFirstLedgerDatabase + n});
      const std::uint64_t model = varied ? ((plan.seed / 4) + n) % 3 : 0;
      if (model == 1) {
        keyspaces.back().partition = keyspace::Partition::kBySlot;
      } else if (model != 0) {
        converted_.push_back(keyspaces.back().name);
      }
    }
  }

  /// Of the members that are up, as they know it.
  placement::ClusterMapPtr NewestMap() const {
    auto newest = std::make_shared<const placement::ClusterMap>();
    for (const Machine& machine : machines_) {
      if (machine.server == nullptr) continue;
      placement::ClusterMapPtr map = machine.server->node().control().map();
      if (map->version > newest->version) newest = std::move(map);
    }
    return newest;
  }

  const Machine* AnyMember(std::uint64_t turn) const {
    for (std::size_t n = 0; n < machines_.size(); ++n) {
      const std::size_t i = (turn + n) % machines_.size();
      if (machines_[i].server != nullptr && IsMember(static_cast<std::uint32_t>(i))) {
        return &machines_[i];
      }
    }
    return nullptr;
  }

  static Task<void> Change(node::Node* node, MapChange change, NodeId id,
                           std::shared_ptr<std::optional<Status>> answer) {
    const Instant deadline = node->world().Now() + 5s;
    Status status = Ok();
    if (change == MapChange::kDrain) {
      status = co_await node->control().DrainNode(id, deadline);
    } else {
      status = co_await node->control().RemoveNode(id, deadline);
    }
    answer->emplace(std::move(status));
  }

  /// Its replica of a keyspace with one log; nullptr: there is none now.
  const node::RaftReplica* ReplicaOf(const Machine& machine, std::string_view keyspace) const {
    const placement::ClusterMapPtr map = NewestMap();
    const placement::Keyspace* const found = map->Find(keyspace);
    if (machine.server == nullptr || found == nullptr) return nullptr;
    return machine.server->ReplicaOf(found->shards.front().id);
  }

  static Task<void> AskLost(node::Kind* kind, placement::Keyspace keyspace,
                            std::shared_ptr<std::optional<Result<node::LostWrites>>> answer) {
    auto lost = co_await kind->Lost(std::move(keyspace));
    answer->emplace(std::move(lost));
  }

  /// Makes what waits for all nodes to know its kind.
  /// "" or what is amiss with a machine, be it a member or none any more.
  std::string Unsettled(const placement::ClusterMap& map, std::uint32_t i) const {
    const Machine& machine = machines_[i];
    if (machine.starts == 0) return "";
    if (!IsMember(i)) {
      return machine.ended ? "" : "is no member and was not told, or its join has not begun";
    }
    if (machine.ended) return "does not start: " + Describe(*machine.ended);
    if (machine.server == nullptr) return "is not serving";
    node::Node& node = machine.server->node();
    if (!node.ready()) return "is not ready";
    if (node.control().map()->version != map.version) return "has not the newest map";
    // What a log has lost is shown until the next start; what counts is whether it is made good.
    if (node.world().conditions().Holds(ConditionKind::kCatchingUp)) return "is catching up";
    return "";
  }

  bool IsSettled(const placement::ClusterMap& map, const placement::Keyspace& keyspace,
                 const placement::Shard& shard) const {
    std::vector<NodeId> planned;
    for (const placement::ShardReplica& replica : shard.replicas) {
      if (replica.phase != placement::Phase::kActive || !map.nodes.contains(replica.node)) {
        return false;
      }
      planned.push_back(replica.node);
    }
    if (planned.size() < keyspace.promise.replicas) return false;
    if (keyspace::TraitsOf(keyspace.promise).agreement != keyspace::Agreement::kLog) return true;
    std::ranges::sort(planned);
    return std::ranges::any_of(machines_, [&](const Machine& machine) {
      if (machine.server == nullptr) return false;
      node::RaftReplica* const replica = machine.server->ReplicaOf(shard.id);
      if (replica == nullptr || !replica->status().leading) return false;
      std::vector<NodeId> voters = replica->core().configuration().voters;
      std::ranges::sort(voters);
      return replica->ConfigurationSettled() && voters == planned;
    });
  }

  static std::string TextOf(const placement::Shard& shard) {
    std::string text;
    for (const placement::ShardReplica& replica : shard.replicas) {
      text += fmt::format(" n{} {}{}", replica.node.value, ToText(replica.phase),
                          replica.ready ? " ready" : "");
    }
    return text;
  }

  static std::string StateOf(node::KvKeyspace& kv) {
    auto hash = kv.store().HashKv(0);
    if (!hash) return Describe(hash.error());
    return fmt::format("revision {} hash {:08x}", hash->hash_revision, hash->hash);
  }

  server::Server* ServerOf(NodeId id) const {
    for (const Machine& machine : machines_) {
      if (machine.id == id && machine.server != nullptr) return machine.server;
    }
    return nullptr;
  }

  /// All reactors of a simulated node share one thread.
  static node::KvKeyspace* KvOf(node::Node& node, ShardId shard) {
    const std::size_t reactor = node.locator().ReactorOf(shard);
    return reactor == 0 ? node.kv(shard) : node.locator().reactor(reactor).ordered->kv(shard);
  }

  std::string ShardDivergence(const placement::Shard& shard) const {
    std::string first;
    for (const placement::ShardReplica& replica : shard.replicas) {
      server::Server* const server = ServerOf(replica.node);
      node::KvKeyspace* const kv = server == nullptr ? nullptr : KvOf(server->node(), shard.id);
      if (kv == nullptr) return fmt::format("node {} does not have it", replica.node.value);
      const std::string state = StateOf(*kv);
      if (first.empty()) first = state;
      if (first != state) {
        return fmt::format("{}, and node {} has {}", first, replica.node.value, state);
      }
    }
    return "";
  }

  /// "" once all replicas in `core` have applied the same mutations and show the same; equal
  /// vectors must mean equal states.
  std::string CellsDivergence(std::span<const std::uint32_t> core) {
    const placement::ClusterMapPtr map = machines_[core[0]].server->node().control().map();
    const placement::Keyspace* cart = map->Find("cart");
    if (cart == nullptr) return "the cluster map has no keyspace yet";
    for (const placement::Shard& shard : cart->shards) {
      std::optional<std::pair<clock::VersionVector, std::uint64_t>> first;
      for (const placement::ShardReplica& replica : shard.replicas) {
        const auto machine = std::ranges::find(machines_, replica.node, &Machine::id);
        const auto i = static_cast<std::uint32_t>(machine - machines_.begin());
        if (std::ranges::count(core, i) == 0) continue;
        cells::Store& store = machine->server->CellsOf(shard.id).store();
        if (!store.HasShard(shard.id)) return fmt::format("n{} has no shard of cart", i + 1);
        auto digest = store.Digest(shard.id);
        if (!digest) return fmt::format("n{}: {}", i + 1, Describe(digest.error()));
        std::pair state(store.Applied(shard.id), *digest);
        if (!first) first = state;
        if (first->first != state.first) {
          return fmt::format("shard {}: n{} has not applied what others have", shard.id.value,
                             i + 1);
        }
        if (first->second != state.second) {
          return fmt::format("shard {}: n{} has equal vectors and another state", shard.id.value,
                             i + 1);
        }
      }
    }
    return "";
  }

  /// Whether starting the process again would not help.
  static bool IsFinal(ErrorCode code) {
    return code != ErrorCode::kIo && code != ErrorCode::kDiskFull && code != ErrorCode::kSyncFailed;
  }

  void End(World& world, Machine& machine, const Error& why) {
    world.log().Error("sim", "ends: {}", Describe(why));
    machine.ended = why;
    const bool gone = why.code == ErrorCode::kRemovedNode || why.code == ErrorCode::kForgottenNode;
    if (gone && !machine.gone_since) machine.gone_since = simulation_.Now();
  }

  Task<void> RunNode(World* world, std::uint32_t i) {
    Machine& machine = machines_[i];
    // Each start may have more lanes than the last, or fewer.
    if (lanes_) configs_[i].reactors = 1 + static_cast<std::uint32_t>(reactor_random_.Below(4));
    ++machine.starts;
    machine.ended.reset();
    storage::EngineFactory engines = storage::MemoryEngineFactory();
    if (storage_random_) engines = storage::WithMissesAndStalls(engines, storage_random_->Next());
    auto started = co_await server::Server::Start(*world, configs_[i], std::move(engines));
    if (!started) {
      End(*world, machine, started.error());
      if (!IsFinal(started.error().code)) world->Crash(Describe(started.error()));
      co_return;
    }
    const std::unique_ptr<server::Server> server = std::move(*started);
    runtime::Notification wake(world->executor());
    std::deque<Job> jobs;
    struct Listed {
      Machine& machine;
      ~Listed() {
        machine.server = nullptr;
        machine.jobs = nullptr;
      }
    } listed{machine};
    machine.server = server.get();
    machine.jobs = &jobs;
    machine.id = server->node().config().id;
    for (auto& [shard, invariants] : invariants_) invariants.OnRestart(machine.id);
    runtime::Scope scope;
    scope.Spawn(WakeAtEnd(&server->node(), &wake));
    scope.Spawn(WakeOften(world, &wake));
    scope.Spawn(CreateKeyspaces(&server->node(), later_));
    if (!converted_.empty()) scope.Spawn(ConvertToRedisModel(&server->node(), converted_));
    if (leases_ && i == 0) scope.Spawn(ToggleLeaderLeases(&server->node()));
    if (configs_[i].reactors > 1) scope.Spawn(MoveReplicas(server.get()));
    while (!server->node().end()) {
      Observe(*server);
      for (; !jobs.empty(); jobs.pop_front()) scope.Spawn(jobs.front()(server->node()));
      co_await wake.Wait();
    }
    End(*world, machine, *server->node().end());
  }

  /// Moves replicas between a node's reactors far more often than its balancer would.
  Task<void> MoveReplicas(server::Server* server) {
    node::Node& node = server->node();
    for (;;) {
      const std::chrono::milliseconds pause(reactor_random_.Below(600));
      co_await runtime::Sleep(node.world().executor(), pause);
      std::vector<ShardId> shards;
      for (const auto& [name, keyspace] : node.control().map()->keyspaces) {
        const keyspace::Traits& traits = keyspace::TraitsOf(keyspace.promise);
        if (traits.model == keyspace::Model::kKv || traits.membership == keyspace::Membership::kMap)
          continue;
        for (const placement::Shard& shard : keyspace.shards) {
          const node::ShardTable::Entry* const entry = node.locator().table()->Find(shard.id);
          if (entry != nullptr && entry->local) shards.push_back(shard.id);
        }
      }
      if (shards.empty()) continue;
      const ShardId shard = shards[reactor_random_.Below(shards.size())];
      const std::size_t reactor = reactor_random_.Below(node.config().reactors);
      std::ignore = co_await server->MoveReplica(shard, reactor);
    }
  }

  static Task<void> WakeAtEnd(node::Node* node, runtime::Notification* wake) {
    while (!node->end()) co_await node->ended().Wait();
    wake->NotifyAll();
  }
  static Task<void> WakeOften(World* world, runtime::Notification* wake) {
    for (;;) {
      co_await runtime::Sleep(world->executor(), kObserveEvery);
      wake->NotifyAll();
    }
  }

  void Observe(server::Server& server) {
    node::Node& node = server.node();
    invariants_[node::kMainShard].Observe(node.raft_replica(node::kMainShard)->core());
    for (const auto& [name, keyspace] : node.control().map()->keyspaces) {
      if (!name.starts_with("ledger")) continue;
      const ShardId shard = keyspace.shards.front().id;
      node::RaftReplica* const replica = server.ReplicaOf(shard);
      if (replica != nullptr) {
        invariants_[shard].Observe(replica->core());
      } else {
        invariants_[shard].OnRestart(node.config().id);  // it may be given the shard anew
      }
    }
  }

  runtime::Simulation& simulation_;
  std::uint32_t founders_ = 0;
  Random reactor_random_;
  const bool lanes_;  // some nodes have several
  const bool leases_;
  std::vector<runtime::NodeHandle> nodes_;
  std::vector<node::NodeConfig> configs_;
  std::vector<Machine> machines_;
  std::vector<keyspace::Promise> later_;
  std::vector<std::string> converted_;  // to the Redis model, during the run
  std::uint64_t asked_ = 0;
  std::optional<Random> storage_random_;  // nullopt: no cache misses and no write stalls
  std::map<ShardId, raft::ClusterInvariants> invariants_;
};

}  // namespace

ClusterFactory EtcdClusterFactory(std::vector<keyspace::Promise> more, std::uint32_t sites,
                                  bool varied) {
  return [=](runtime::Simulation& simulation, const Plan& plan) -> std::unique_ptr<Cluster> {
    return std::make_unique<EtcdCluster>(simulation, plan, more, sites, varied);
  };
}

}  // namespace coterie::sim

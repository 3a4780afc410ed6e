#pragma once

#include <gtest/gtest.h>

#include <cstdlib>
#include <deque>
#include <functional>
#include <iostream>
#include <map>
#include <memory>
#include <optional>
#include <set>
#include <string>
#include <utility>
#include <vector>

#include "keyspace/pbft.h"
#include "model/proven/asker.h"
#include "node/kind/proven.h"
#include "node/paxos/testing/paxos_cluster.h"
#include "node/pbft/pbft_keyspaces.h"
#include "node/pbft/wire.h"
#include "placement/plan.h"

namespace coterie::node::testing {

/// What runs on one node. Made anew with each start.
struct PbftNode {
  runtime::World* world = nullptr;
  std::unique_ptr<storage::Wal> wal;
  std::unique_ptr<LostMemory> lost;
  std::unique_ptr<Journal> journal;
  std::unique_ptr<ToldControl> control;
  std::unique_ptr<Transport> transport;
  std::unique_ptr<PbftKeyspaces> keyspaces;
  ~PbftNode() {
    if (transport) transport->Stop();
  }
};

/// Seven nodes on 10.0.0.1.. in one simulation, of which the first four have a replica each of the
/// pbft keyspace "r", and a client that owns it and believes nobody.
class PbftCluster {
 public:
  static constexpr std::uint64_t kNodes = 7;
  static constexpr std::uint32_t kReplicas = 4;

  explicit PbftCluster(std::uint64_t seed) : sim_(OptionsOf(seed)) {
    placement::ClusterMap& map = plan_;
    map.version = 1;
    map.next_shard = 17;
    placement::Keyspace keyspace;
    keyspace.promise = {
        .name = "r", .replication = keyspace::Replication::kPbft, .replicas = kReplicas};
    placement::Shard shard{.id = ShardId(16), .epoch = Epoch(1), .replicas = {}};
    for (std::uint64_t i = 1; i <= kNodes; ++i) {
      const std::string host = "10.0.0." + std::to_string(i);
      members_.push_back({NodeId(i), "n" + std::to_string(i), {host, 7071}});
      map.nodes[NodeId(i)] = {.id = NodeId(i), .name = "n" + std::to_string(i)};
      if (i <= kReplicas) shard.replicas.push_back({.node = NodeId(i)});
      machines_[NodeId(i)].handle = sim_.AddNode(members_.back().name, host);
    }
    keyspace.shards = {shard};
    map.keyspaces["r"] = keyspace;
    map_ = std::make_shared<const placement::ClusterMap>(map);
    sim_.OnCrash([](runtime::NodeHandle, const std::string& reason) { ADD_FAILURE() << reason; });
    for (const MemberConfig& member : members_) Start(member.id);
  }

  void Start(NodeId id) {
    Machine* const machine = &machines_.at(id);
    sim_.Start(machine->handle, [this, id, machine](runtime::World& world) {
      return Main(this, id, machine, &world);
    });
  }
  void Kill(NodeId id) { sim_.Kill(machines_.at(id).handle, runtime::Death::kPowerOff); }
  runtime::Simulation& sim() { return sim_; }

  /// Drains a node, or forgets one that is down, and does what the control keyspace's leader would.
  void Leave(NodeId id, bool drains) {
    if (drains) plan_.nodes.at(id).draining = true;
    if (!drains) plan_.nodes.erase(id);
    Settle(id);
  }
  /// Declares more replicas, and does the same.
  void Grow(std::uint32_t replicas) {
    plan_.keyspaces.at("r").promise.replicas = replicas;
    Settle(NodeId());
  }
  runtime::NodeHandle handle(NodeId id) { return machines_.at(id).handle; }
  /// Null: it is down, or recovers.
  ProvenRegisters* registers(NodeId id) {
    PbftNode* const node = machines_.at(id).node;
    return node == nullptr ? nullptr : ProvenOf(node->keyspaces->registers("r"));
  }
  std::optional<ProvenRegisters::Report> Tell(NodeId id) {
    ProvenRegisters* const here = registers(id);
    if (here == nullptr) return std::nullopt;
    auto report = here->Tell();
    return report ? std::optional(std::move(*report)) : std::nullopt;
  }

  /// What `at` answers, proven; an error's name otherwise, "unproven" if the proof is none.
  std::string Ask(NodeId at, proven::Op op, std::string key, std::optional<std::string> value = {},
                  std::optional<std::string> expected = {}) {
    EXPECT_TRUE(sim_.RunUntil([&] { return Tell(at).has_value(); }, 30s));
    // From the first answer on the client believes proofs alone.
    const auto told = proven::DecodeLineage(Tell(at)->lineage);
    if (!lineage_) lineage_ = std::make_shared<proven::Lineage>(*told);
    if (!lineage_->Follow(*told)) return "another lineage";
    const proven::Asker asker(key_, lineage_);
    proven::Request request{.group = {}, .client = {}, .op = op, .key = std::move(key)};
    request.value = std::move(value);
    request.expected = std::move(expected);
    last_ = asker.Sign(request, ++number_);
    const Result<std::string> answer = Send(at, last_);
    if (!answer) return std::string(InfoOf(answer.error().code).name);
    const auto outcome = asker.Judge(request, *answer);
    if (!outcome) return "unproven";
    if (outcome->verdict != proven::Verdict::kDone) return "not done";
    return outcome->answer.value.value_or("nothing");
  }
  /// What `at` answers to whatever it is sent.
  Result<std::string> Send(NodeId at, std::string bytes) {
    const auto out = std::make_shared<std::optional<Result<std::string>>>();
    machines_.at(at).jobs.push_back({std::move(bytes), out});
    machines_.at(at).wake->NotifyAll();
    EXPECT_TRUE(sim_.RunUntil([&] { return out->has_value(); }, 30s));
    if (!*out) return FailUnknown(ErrorCode::kTimedOut, "no answer");
    return std::move(**out);
  }
  /// The latest request, as it was signed.
  const std::string& last() const { return last_; }
  std::string Put(NodeId at, std::string key, std::string value) {
    return Ask(at, proven::Op::kPut, std::move(key), std::move(value));
  }
  std::string Get(NodeId at, std::string key) { return Ask(at, proven::Op::kRead, std::move(key)); }

 private:
  struct Job {
    std::string request;
    std::shared_ptr<std::optional<Result<std::string>>> out;
  };
  struct Machine {
    runtime::NodeHandle handle;
    PbftNode* node = nullptr;
    std::deque<Job> jobs;
    runtime::Notification* wake = nullptr;
  };

  static runtime::Task<Status> Open(PbftCluster* cluster, NodeId id, PbftNode* node) {
    runtime::World& world = *node->world;
    COT_CO_ASSIGN(auto listener, world.network().Listen(cluster->members_[id.value - 1].peer));
    COT_CO_ASSIGN(node->wal,
                  co_await storage::Wal::Open(world, "/data/wal", {.segment_bytes = 1u << 20}));
    node->lost = std::make_unique<LostMemory>(world, *node->wal);
    auto recovered = node->wal->TakeRecovered();
    node->journal = std::make_unique<Journal>(world, *node->wal, bft::kJournal,
                                              std::move(recovered[bft::kJournal]));
    node->control = std::make_unique<ToldControl>(
        world.executor(), cluster->map_,
        [cluster](ShardId, Epoch epoch, NodeId node) { cluster->reports_.emplace(epoch, node); });
    node->transport =
        std::make_unique<Transport>(world, id, 1, cluster->members_, Transport::Limits{});
    PbftKeyspaces::Host host{.world = world,
                             .self = id,
                             .control = *node->control,
                             .transport = *node->transport,
                             .journal = *node->journal,
                             .lost = *node->lost,
                             .engines = storage::MemoryEngineFactory(),
                             .dir = "/data/pbft",
                             .save_interval = 2s};
    COT_CO_ASSIGN(node->keyspaces, co_await PbftKeyspaces::Open(std::move(host)));
    node->transport->Start(std::move(listener));
    co_return Ok();
  }
  static runtime::Task<void> Run(PbftNode* node, Job job) {
    const Instant deadline = node->world->Now() + 10s;
    ProvenRegisters* const registers = ProvenOf(node->keyspaces->registers("r"));
    auto answer = co_await registers->Ask(std::move(job.request), deadline);
    job.out->emplace(std::move(answer));
  }
  static runtime::Task<void> Main(PbftCluster* cluster, NodeId id, Machine* machine,
                                  runtime::World* world) {
    PbftNode node;
    node.world = world;
    const Status opened = co_await Open(cluster, id, &node);
    EXPECT_TRUE(opened.has_value()) << (opened ? "" : Describe(opened.error()));
    if (!opened) co_return;
    runtime::Notification wake(world->executor());
    struct Listed {
      Machine& machine;
      ~Listed() {
        machine.node = nullptr;
        machine.wake = nullptr;
        machine.jobs.clear();
      }
    } listed{*machine};
    machine->node = &node;
    machine->wake = &wake;
    runtime::Scope scope;  // goes before the node that its tasks use
    for (;;) {
      while (!machine->jobs.empty()) {
        Job job = std::move(machine->jobs.front());
        machine->jobs.pop_front();
        scope.Spawn(Run(&node, std::move(job)));
      }
      co_await wake.Wait();
    }
  }

  void Settle(NodeId id) {
    for (int i = 0; i < 600 && !Settled(id); ++i) {
      for (const auto& [epoch, node] : std::exchange(reports_, {})) {
        placement::ApplyReport(plan_, ShardId(16), epoch, node);
      }
      for (const placement::ShardChange& change : placement::NextSteps(plan_)) {
        placement::ApplyChange(plan_, change);
      }
      ++plan_.version;
      map_ = std::make_shared<const placement::ClusterMap>(plan_);
      for (auto& [node, machine] : machines_) {
        if (machine.node != nullptr) machine.node->control->Tell(map_);
      }
      sim_.RunFor(100ms);
    }
    EXPECT_TRUE(Settled(id));
  }

  /// PBFT_LOG=1 shows the nodes' logs.
  static runtime::SimOptions OptionsOf(std::uint64_t seed) {
    runtime::SimOptions options{.seed = seed};
    if (std::getenv("PBFT_LOG") == nullptr) return options;
    options.log = [](std::string_view line) { std::cerr << line << '\n'; };
    return options;
  }

  bool Settled(NodeId left) const {
    const placement::Keyspace& keyspace = plan_.keyspaces.at("r");
    const placement::Shard& shard = keyspace.shards.front();
    return shard.replicas.size() == keyspace.promise.replicas &&
           std::ranges::all_of(shard.replicas, [&](const placement::ShardReplica& replica) {
             return replica.phase == placement::Phase::kActive && replica.node != left;
           });
  }

  std::vector<MemberConfig> members_;
  placement::ClusterMap plan_;
  placement::ClusterMapPtr map_;
  std::set<std::pair<Epoch, NodeId>> reports_;
  std::shared_ptr<proven::Lineage> lineage_;
  std::map<NodeId, Machine> machines_;
  security::SigningKey key_ = *security::SigningKey::Make();
  std::uint64_t number_ = 0;
  std::string last_;
  runtime::Simulation sim_;
};

}  // namespace coterie::node::testing

// Claim: a relay that finds the step of another delivers that one's batches before its own. Random
// faults rarely get there, since the other relay must also fail to deliver what it has sealed.

#include <gtest/gtest.h>

#include <cstddef>
#include <cstdint>
#include <optional>
#include <string>
#include <string_view>
#include <utility>
#include <vector>

#include "model/streams/batch.h"
#include "model/streams/records.h"
#include "node/host/shard_locator.h"
#include "node/kind/streams.h"
#include "node/route/directory.h"
#include "node/route/shard_client.h"
#include "server/testing/cluster.h"
#include "service/relay/effect_buffer.h"
#include "service/relay/layout.h"
#include "service/relay/mutants.h"
#include "service/relay/relay.h"
#include "service/relay/step.h"
#include "service/streams/stream_keyspaces.h"

namespace coterie::server {
namespace {

using runtime::Task;

/// Runs a relay beside that of a node, which no commit wakes.
class RelayOvertaken {
 public:
  explicit RelayOvertaken(Server& server)
      : node_(server.node()),
        host_{.world = &node_.world(),
              .directory = &node_.locator().reactor(0).shards->directory(),
              .streams = node_.locator().reactor(0).streams,
              .cluster_id = node_.cluster_id()} {}

  Task<void> Run(std::optional<Status>* done) { *done = co_await Play(); }
  const std::vector<std::string>& delivered() const { return delivered_; }

 private:
  static constexpr const char* kDatabase = "orders";
  static constexpr const char* kTopic = "paid";

  Instant Deadline() const { return host_.world->Now() + 20s; }

  auto Begin() const { return host_.directory->ranges()->Begin(kDatabase, {}, Deadline()); }

  Task<Status> Play() {
    COT_CO_ASSIGN(
        keyspace::Promise database,
        keyspace::Complete(
            {.name = kDatabase, .replicas = 1, .partition = keyspace::Partition::kRange}));
    COT_CO_TRY(co_await node_.control().CreateKeyspace(std::move(database), Deadline()));
    COT_CO_TRY(co_await host_.streams->Create({.name = kTopic}, "", Deadline()));
    // The node's own relay looks once, and is then idle.
    co_await runtime::Sleep(host_.world->executor(), 10s);
    const ShardId first_shard = node_.control().map()->Find(kDatabase)->shards.front().id;
    relay::Relay relay(host_, kDatabase, first_shard);
    relay.Start();
    COT_CO_TRY(co_await PublishAndAwait(&relay, "first"));
    co_await runtime::Sleep(host_.world->executor(), 500ms);
    COT_CO_TRY(co_await Publish("second"));
    COT_CO_TRY(co_await SealWithoutDelivering(first_shard));
    COT_CO_TRY(co_await PublishAndAwait(&relay, "third"));
    relay.Stop();
    co_return co_await ReadTopic();
  }

  /// Returns the key of the commit row.
  Task<Result<std::string>> Publish(std::string value) {
    COT_CO_ASSIGN(const auto transaction, Begin());
    effects::Effect effect;
    effect.mutable_record()->set_topic(kTopic);
    effect.mutable_record()->set_value(value);
    relay::EffectBuffer buffer(host_.world->random(), transaction->began());
    buffer.Add(std::move(effect));
    const relay::EffectBuffer::Row row = buffer.TakeCommit(transaction->began()).value();
    COT_CO_TRY(transaction->Put(row.key, row.value));
    COT_CO_TRY(co_await transaction->Commit());
    co_return row.key;
  }

  Task<Status> PublishAndAwait(relay::Relay* relay, std::string value) {
    COT_CO_ASSIGN(const std::string commit, co_await Publish(std::move(value)));
    effects::Wake wake;
    wake.set_await_commit(commit);
    COT_CO_TRY(co_await relay->Wake(std::move(wake), Deadline()));
    co_return Ok();
  }

  /// The step of a relay that crashes directly afterwards.
  Task<Status> SealWithoutDelivering(ShardId first_shard) {
    COT_CO_ASSIGN(const auto transaction, Begin());
    COT_CO_ASSIGN(const auto stored, co_await transaction->Get(relay::StateKey()));
    COT_CO_ASSIGN(auto state, relay::ParseRow<effects::RelayState>(stored.value_or("")));
    relay::Sealer sealer([](const std::string& /*topic*/) { return SIZE_MAX; });
    COT_CO_ASSIGN(const auto taken,
                  co_await relay::TakeCommits(transaction.get(), &sealer, &state));
    EXPECT_EQ(taken.rows, 1U);
    std::uint64_t last_number = state.last_number();
    const auto batches =
        sealer.Finish(relay::ProducerOfKeyspace(host_.cluster_id, first_shard), 0, &last_number);
    state.set_last_number(last_number);
    state.set_step(state.step() + 2);
    COT_CO_TRY(relay::StoreBatches(*transaction, batches, state));
    COT_CO_TRY(transaction->Put(relay::StateKey(), state.SerializeAsString()));
    co_return co_await transaction->Commit();
  }

  Task<Status> ReadTopic() {
    COT_CO_ASSIGN(const auto read,
                  co_await host_.streams->Fetch({kTopic, 0}, 0, 1U << 20, false, Deadline()));
    std::string_view left = read.batches;
    while (const auto head = streams::ReadHead(left)) {
      streams::RecordReader records(left.substr(0, head->bytes));
      while (const auto record = records.Next())
        delivered_.emplace_back(record->value.value_or(""));
      left.remove_prefix(head->bytes);
    }
    co_return Ok();
  }

  node::Node& node_;
  const relay::Host host_;
  std::vector<std::string> delivered_;
};

std::vector<std::string> DeliveredByOvertakenRelay() {
  // Only a node with several reactors has a locator.
  testing::Cluster cluster(1, 1, [](node::NodeConfig& config) { config.reactors = 2; });
  cluster.StartAll();
  cluster.sim().RunFor(10s);
  RelayOvertaken scenario(*cluster.servers().at(NodeId(1)));
  std::optional<Status> done;
  runtime::Scope scope;
  scope.Spawn(scenario.Run(&done));
  EXPECT_TRUE(cluster.sim().RunUntil([&] { return done.has_value(); }, 120s));
  if (done && !*done) ADD_FAILURE() << Describe(done->error());
  return scenario.delivered();
}

TEST(RelaySim, DeliversTheBatchesOfAnotherRelayFirst) {
  EXPECT_EQ(DeliveredByOvertakenRelay(), (std::vector<std::string>{"first", "second", "third"}));
}

TEST(RelaySimMutants, KeepsQueues) {
  relay::active_mutant = relay::Mutant::kKeepsQueues;
  const std::vector<std::string> delivered = DeliveredByOvertakenRelay();
  relay::active_mutant = relay::Mutant::kNone;
  EXPECT_EQ(delivered, (std::vector<std::string>{"first", "third"}));
}

}  // namespace
}  // namespace coterie::server

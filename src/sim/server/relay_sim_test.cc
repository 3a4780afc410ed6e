// Claim: a relay that finds the step of another delivers that one's batches before its own. Random
// faults rarely get there, since the other relay must also fail to deliver what it has sealed. A
// relay also reports a backlog after a minute, and forgets the acknowledgments of removed messages.

#include <gtest/gtest.h>

#include <cstddef>
#include <cstdint>
#include <memory>
#include <optional>
#include <string>
#include <string_view>
#include <utility>
#include <vector>

#include "model/streams/batch.h"
#include "model/streams/records.h"
#include "node/host/shard_locator.h"
#include "node/kind/ranges.h"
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
class RelayScenario {
 public:
  explicit RelayScenario(Server& server)
      : node_(server.node()),
        host_{.world = &node_.world(),
              .directory = &node_.locator().reactor(0).shards->directory(),
              .streams = node_.locator().reactor(0).streams,
              .queues = node_.locator().reactor(0).streams,
              .key_commands = []() -> node::KeyCommands* { return nullptr; },
              .cluster_id = node_.cluster_id()} {}

  using Script = Task<Status> (RelayScenario::*)(relay::Relay* relay);
  Task<void> Run(Script script, std::optional<Status>* done) { *done = co_await Play(script); }

  Task<Status> Overtake(relay::Relay* relay) {
    COT_CO_TRY(co_await PublishAndAwait(relay, "first"));
    co_await Sleep(500ms);
    COT_CO_TRY(co_await Publish("second"));
    COT_CO_TRY(co_await SealWithoutDelivering());
    COT_CO_TRY(co_await PublishAndAwait(relay, "third"));
    co_return co_await ReadTopic();
  }

  /// This relay has no Redis listener, so an invalidation stays.
  Task<Status> Stall(relay::Relay* relay) {
    effects::Effect effect;
    effect.mutable_invalidation()->set_keyspace("redis");
    COT_CO_TRY(co_await Commit(std::move(effect)));
    COT_CO_TRY(co_await relay->Wake({}, Deadline()));
    co_await Sleep(50s);
    EXPECT_FALSE(host_.world->conditions().Holds(ConditionKind::kDeliveryBacklog));
    co_await Sleep(20s);
    EXPECT_TRUE(host_.world->conditions().Holds(ConditionKind::kDeliveryBacklog));
    co_return Ok();
  }

  Task<Status> ExpireAcks(relay::Relay* relay) {
    COT_CO_ASSIGN(const auto writer, Begin());
    for (std::int64_t offset = 0; offset < 3; ++offset) {
      COT_CO_TRY(co_await PublishAndAwait(relay, "message"));
      COT_CO_TRY(writer->Put(relay::AckKey(kTopic, 0, offset), ""));
    }
    COT_CO_TRY(co_await writer->Commit());
    COT_CO_TRY(co_await host_.streams->Trim({kTopic, 0}, 2, Deadline()));
    co_await Sleep(70s);
    COT_CO_ASSIGN(const auto reader, Begin());
    for (std::int64_t offset = 0; offset < 3; ++offset) {
      COT_CO_ASSIGN(const auto stored, co_await reader->Get(relay::AckKey(kTopic, 0, offset)));
      EXPECT_EQ(stored.has_value(), offset == 2) << offset;
    }
    co_return Ok();
  }

  const std::vector<std::string>& delivered() const { return delivered_; }

 private:
  static constexpr const char* kDatabase = "orders";
  static constexpr const char* kTopic = "paid";

  Instant Deadline() const { return host_.world->Now() + 20s; }

  Task<void> Sleep(Duration time) const { co_await runtime::Sleep(host_.world->executor(), time); }
  ShardId FirstShard() const { return node_.control().map()->Find(kDatabase)->shards.front().id; }

  Result<std::unique_ptr<node::OpenTransaction>> Begin() const {
    return host_.directory->ranges()->Begin(kDatabase, {}, Deadline());
  }

  Task<Status> Play(Script script) {
    COT_CO_ASSIGN(
        keyspace::Promise database,
        keyspace::Complete(
            {.name = kDatabase, .replicas = 1, .partition = keyspace::Partition::kRange}));
    COT_CO_TRY(co_await node_.control().CreateKeyspace(std::move(database), Deadline()));
    COT_CO_TRY(co_await host_.streams->Create({.name = kTopic}, "", Deadline()));
    // The node's own relay looks once, and is then idle.
    co_await Sleep(10s);
    relay::Relay relay(host_, kDatabase, FirstShard());
    relay.Start();
    const Status played = co_await (this->*script)(&relay);
    relay.Stop();
    co_return played;
  }

  Task<Result<std::string>> Publish(const std::string& value) {
    effects::Effect effect;
    effect.mutable_record()->set_topic(kTopic);
    effect.mutable_record()->set_value(value);
    return Commit(std::move(effect));
  }

  /// Returns the key of the commit row.
  Task<Result<std::string>> Commit(effects::Effect effect) {
    COT_CO_ASSIGN(const auto transaction, Begin());
    relay::EffectBuffer buffer(host_.world->random(), transaction->began());
    buffer.Add(std::move(effect));
    const relay::EffectBuffer::Row row = buffer.TakeCommit(transaction->began()).value();
    COT_CO_TRY(transaction->Put(row.key, row.value));
    COT_CO_TRY(co_await transaction->Commit());
    co_return row.key;
  }

  Task<Status> PublishAndAwait(relay::Relay* relay, std::string value) {
    COT_CO_ASSIGN(const std::string commit, co_await Publish(value));
    effects::Wake wake;
    wake.set_await_commit(commit);
    COT_CO_TRY(co_await relay->Wake(std::move(wake), Deadline()));
    co_return Ok();
  }

  /// The step of a relay that crashes directly afterwards.
  Task<Status> SealWithoutDelivering() {
    COT_CO_ASSIGN(const auto transaction, Begin());
    COT_CO_ASSIGN(const auto stored, co_await transaction->Get(relay::StateKey()));
    COT_CO_ASSIGN(auto state, relay::ParseRow<effects::RelayState>(stored.value_or("")));
    relay::Sealer sealer([](const std::string& /*topic*/) { return SIZE_MAX; });
    COT_CO_ASSIGN(const auto taken,
                  co_await relay::TakeCommits(transaction.get(), &sealer, &state));
    EXPECT_EQ(taken.rows, 1U);
    std::uint64_t last_number = state.last_number();
    const auto batches =
        sealer.Finish(relay::ProducerOfKeyspace(host_.cluster_id, FirstShard()), 0, &last_number);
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

/// Returns what the script has read from the topic.
std::vector<std::string> PlayRelayScript(RelayScenario::Script script) {
  // Only a node with several reactors has a locator.
  testing::Cluster cluster(1, 1, [](node::NodeConfig& config) { config.reactors = 2; });
  cluster.StartAll();
  cluster.sim().RunFor(10s);
  RelayScenario scenario(*cluster.servers().at(NodeId(1)));
  std::optional<Status> done;
  runtime::Scope scope;
  scope.Spawn(scenario.Run(script, &done));
  EXPECT_TRUE(cluster.sim().RunUntil([&] { return done.has_value(); }, 120s));
  if (done && !*done) ADD_FAILURE() << Describe(done->error());
  return scenario.delivered();
}

TEST(RelaySim, DeliversTheBatchesOfAnotherRelayFirst) {
  EXPECT_EQ(PlayRelayScript(&RelayScenario::Overtake),
            (std::vector<std::string>{"first", "second", "third"}));
}

TEST(RelaySim, ReportsABacklogAfterAMinute) { PlayRelayScript(&RelayScenario::Stall); }

TEST(RelaySim, ForgetsTheAcknowledgmentsOfRemovedMessages) {
  PlayRelayScript(&RelayScenario::ExpireAcks);
}

TEST(RelaySimMutants, KeepsQueues) {
  relay::active_mutant = relay::Mutant::kKeepsQueues;
  const std::vector<std::string> delivered = PlayRelayScript(&RelayScenario::Overtake);
  relay::active_mutant = relay::Mutant::kNone;
  EXPECT_EQ(delivered, (std::vector<std::string>{"first", "third"}));
}

}  // namespace
}  // namespace coterie::server

// Groups, transactions, queues, sagas, views and the registers of tables use every reactor of a
// node, and lose nothing when nodes crash and return with another number of reactors.

#include <fmt/format.h>
#include <gtest/gtest.h>

#include <algorithm>
#include <array>
#include <functional>
#include <memory>
#include <optional>
#include <set>
#include <string>
#include <vector>

#include "door/kafka/protocol/errors.h"
#include "door/kafka/testing/kafka_client.h"
#include "keyspace/tables.h"
#include "node/host/per_reactor.h"
#include "node/kind/registers.h"
#include "node/route/shard_client.h"
#include "placement/confinement.h"
#include "runtime/at_once.h"
#include "server/testing/cluster.h"
#include "server/testing/splits.h"
#include "service/saga/saga_coordinator.h"

namespace coterie::server {
namespace {

namespace kafka = door::kafka;
using runtime::Task;
using runtime::World;

constexpr std::uint16_t kAdminPort = 7070;
constexpr std::uint16_t kQueuesPort = 7072;
constexpr std::uint16_t kKafkaPort = 9092;

template <class Request>
using KafkaResponse = typename kafka::AnswerTo<Request>::Type;

/// One request on a connection of its own; nullopt: there was no response.
template <class Request>
Task<std::optional<KafkaResponse<Request>>> ExchangeKafka(World* world, std::string host,
                                                          int version, Request request) {
  const bool flexible = version >= Request::kFlexibleSince;
  kafka::Writer out;
  out.Put(kafka::AnswerTo<Request>::kKey);
  out.Put(static_cast<std::int16_t>(version));
  out.Put(std::int32_t{1});
  out.Text(std::optional<std::string_view>("test"), true);
  out.set_flexible(flexible);
  if (flexible) out.Tags(0);
  kafka::Write(out, version, request);
  std::string bytes = std::move(out).Finish().ToString();
  auto stream = co_await world->network().Connect({std::move(host), kKafkaPort}, 1s);
  if (!stream) co_return std::nullopt;
  const Status written = co_await (*stream)->Write(std::move(bytes));
  if (!written) co_return std::nullopt;
  std::string received;
  for (std::int32_t length = 0; std::ssize(received) < 4 + length;) {
    std::array<char, 4096> buffer{};
    const auto read = co_await (*stream)->Read(buffer);
    if (!read || *read == 0) co_return std::nullopt;
    received.append(buffer.data(), *read);
    if (received.size() >= 4) kafka::Reader(received).Take(length);
  }
  kafka::Reader in(std::string_view(received).substr(8));
  in.set_flexible(flexible);
  if (flexible) in.SkipTags();
  KafkaResponse<Request> response;
  EXPECT_TRUE(kafka::Read(in, version, response));
  co_return response;
}

/// Each text that follows `"name":"` in `json`.
std::vector<std::string> TextsOf(std::string_view json, std::string_view name) {
  const std::string before = fmt::format(R"("{}":")", name);
  std::vector<std::string> texts;
  for (std::size_t at = json.find(before); at != std::string_view::npos; at = json.find(before)) {
    json.remove_prefix(at + before.size());
    texts.emplace_back(json.substr(0, json.find('"')));
  }
  return texts;
}

// NOLINTBEGIN(cppcoreguidelines-avoid-capturing-lambda-coroutines): RunClients outlives the tasks
class SpreadSim : public ::testing::Test {
 protected:
  using Client = std::function<Task<void>(std::size_t number)>;

  void Begin(std::uint64_t seed, std::vector<std::uint32_t> reactors) {
    nodes_ = reactors.size();
    cluster_ = std::make_unique<testing::Cluster>(seed, nodes_, [&](node::NodeConfig& config) {
      config.reactors = reactors[config.id.value - 1];
      config.security.insecure = true;
    });
    cluster_->StartAll();
    cluster_->AwaitLeader();
    cluster_->sim().RunFor(3s);
  }
  node::Node& NodeAt(std::uint64_t id) { return cluster_->servers().at(NodeId(id))->node(); }
  void Restart(std::uint64_t id, std::uint32_t reactors, Duration down = {}) {
    cluster_->Kill(NodeId(id), runtime::Death::kPowerOff);
    cluster_->sim().RunFor(down);
    cluster_->config(NodeId(id)).reactors = reactors;
    cluster_->Start(NodeId(id));
    const auto is_up = [&] { return cluster_->servers().contains(NodeId(id)); };
    ASSERT_TRUE(cluster_->sim().RunUntil(is_up, 30s));
  }

  /// By reactor, since the node's last start.
  std::vector<std::uint64_t> WorkOf(std::uint64_t id, std::string_view work) {
    std::vector<std::uint64_t> counts(NodeAt(id).config().reactors);
    for (std::size_t i = 0; i < counts.size(); ++i)
      counts[i] = node::WorkCounter(NodeAt(id).world(), i, work).value();
    return counts;
  }
  /// The reactors of any node that have done such work.
  std::set<std::size_t> ReactorsUsedFor(std::string_view work) {
    std::set<std::size_t> used;
    for (const auto& [id, server] : cluster_->servers()) {
      const std::vector<std::uint64_t> counts = WorkOf(id.value, work);
      for (std::size_t i = 0; i < counts.size(); ++i) {
        if (counts[i] > 0) used.insert(i);
      }
    }
    return used;
  }

  /// Runs `count` clients at once, whose connections are therefore on all reactors. Meanwhile each
  /// node loses power once, if `faults`.
  void RunClients(std::size_t count, const Client& client, bool faults = false) {
    runtime::Simulation& sim = cluster_->sim();
    sim.Start(cluster_->client(), [&](World& world) {
      world_ = &world;
      return runtime::ForEachAtOnce(&world.executor(), count, count, &client);
    });
    for (std::uint64_t id = 1; faults && id <= nodes_; ++id) {
      sim.RunFor(std::chrono::milliseconds(500 + sim.random().Below(1500)));
      Restart(id, 2 + (id % 3), std::chrono::milliseconds(sim.random().Below(2000)));
    }
    EXPECT_TRUE(sim.RunUntil([&] { return sim.finished(cluster_->client()); }, 300s));
    sim.Kill(cluster_->client(), runtime::Death::kProcess);
  }
  std::string AnyHost() { return fmt::format("10.0.0.{}", 1 + world_->random().Below(nodes_)); }
  Task<void> Pause(Duration time) { co_await runtime::Sleep(world_->executor(), time); }

  /// The body of the first success, from any node.
  Task<std::string> Http(std::uint16_t port, std::string method, std::string target,
                         std::string body = {}) {
    const std::size_t query = std::min(target.find('?'), target.size());
    const net::HttpRequest request{.method = std::move(method),
                                   .path = target.substr(0, query),
                                   .query = target.substr(std::min(query + 1, target.size())),
                                   .body = std::move(body)};
    for (;; co_await Pause(100ms)) {
      auto response =
          co_await net::HttpCall(*world_, {AnyHost(), port}, request, world_->Now() + 15s);
      // A signal is retried after a lost response, when its saga may have ended.
      const bool late = response && response->status == 409 && target.ends_with("/signal");
      if (late || (response && response->status == 200)) co_return std::move(response->body);
      if (response) EXPECT_NE(response->status, 400) << target << ": " << response->body;
    }
  }
  /// The first response, from any node, that is `accepted`.
  template <class Request, class Accepted>
  Task<KafkaResponse<Request>> Kafka(int version, Request request, Accepted accepted) {
    for (;; co_await Pause(20ms)) {
      auto response = co_await runtime::WithDeadline(
          world_->executor(), ExchangeKafka(world_, AnyHost(), version, request),
          world_->Now() + 8s);
      if (response && *response && accepted(**response)) co_return std::move(**response);
    }
  }
  /// The first response of the coordinator, which must be a success.
  template <class Request>
  Task<KafkaResponse<Request>> AskCoordinator(int version, Request request) {
    auto response = co_await Kafka(version, std::move(request),
                                   [](const auto& one) { return IsFinal(one.error_code); });
    EXPECT_EQ(response.error_code, 0) << "request " << kafka::AnswerTo<Request>::kKey;
    co_return response;
  }
  static bool IsFinal(std::int16_t code) {
    using enum kafka::KafkaError;
    return code != kafka::Code(kNotCoordinator) && code != kafka::Code(kCoordinatorNotAvailable) &&
           code != kafka::Code(kConcurrentTransactions);
  }
  void CreateTopic() {
    RunClients(1, [this](std::size_t) -> Task<void> {
      co_await Http(kQueuesPort, "PUT", "/v1/queues/t");
    });
  }

  /// Returns the ID of the group's only member, in generation 1.
  Task<std::string> JoinAlone(std::string group) {
    kafka::JoinGroupRequest join{.group_id = group,
                                 .session_timeout_ms = 120'000,
                                 .rebalance_timeout_ms = 1000,
                                 .protocol_type = "consumer"};
    join.protocols.push_back({"range", ""});
    const auto joined = co_await AskCoordinator(3, std::move(join));
    kafka::SyncGroupRequest sync{
        .group_id = group, .generation_id = 1, .member_id = joined.member_id};
    sync.assignments.push_back({joined.member_id, "all"});
    co_await AskCoordinator(3, std::move(sync));
    co_return joined.member_id;
  }
  Task<void> CommitOffsets(std::string group, std::string member) {
    for (std::int64_t offset = 1; offset <= 12; ++offset) {
      const kafka::HeartbeatRequest beat{
          .group_id = group, .generation_id = 1, .member_id = member};
      co_await AskCoordinator(3, beat);
      kafka::OffsetCommitRequest commit{
          .group_id = group, .generation_id_or_member_epoch = 1, .member_id = member};
      commit.topics.push_back({"t", {{.partition_index = 0, .committed_offset = offset}}});
      co_await Kafka(7, std::move(commit), [](const kafka::OffsetCommitResponse& one) {
        return one.topics.at(0).partitions.at(0).error_code == 0;
      });
      const kafka::OffsetFetchRequest fetch{.group_id = group};
      const auto fetched = co_await AskCoordinator(5, fetch);
      EXPECT_EQ(fetched.topics.at(0).partitions.at(0).committed_offset, offset);
      co_await Pause(500ms);
    }
  }

  /// Of the keyspace "k", through the reactor that has the register.
  Task<void> UseRegister(std::uint64_t id, std::string key, bool write) {
    const node::ShardLocator& locator = NodeAt(id).locator();
    const ShardId shard = NodeAt(id).control().map()->Find("k")->ShardOf(key).id;
    const node::Reactor& owner = locator.reactor(locator.table()->ReactorOfRegisters(shard));
    node::Registers& registers = *owner.shards->directory().registers("k");
    const node::Registers::Value value{.bytes = key};
    const auto decide = [write, value](const std::optional<node::Registers::Value>&) {
      return node::Registers::Change{.write = write, .value = value};
    };
    const auto held = co_await registers.Update(key, decide, cluster_->sim().Now() + 20s);
    EXPECT_TRUE(held && *held == value) << (held ? "the value is lost" : Describe(held.error()));
  }
  void UseRegisters(std::uint64_t id, const std::vector<std::string>& keys, bool write) {
    const auto use = [&](std::size_t i) { return UseRegister(id, keys[i], write); };
    cluster_->sim().BlockOn(
        runtime::ForEachAtOnce(&NodeAt(id).world().executor(), keys.size(), 64, &use));
  }

  std::unique_ptr<testing::Cluster> cluster_;
  std::size_t nodes_ = 0;
  World* world_ = nullptr;  // of the clients
};

TEST_F(SpreadSim, GroupsKeepTheirMembersAndOffsetsThroughCrashes) {
  constexpr std::size_t kGroups = 12;
  Begin(1, {3, 2, 1});
  CreateTopic();
  std::vector<std::string> members(kGroups);
  RunClients(kGroups, [&](std::size_t i) -> Task<void> {
    members[i] = co_await JoinAlone(fmt::format("g{}", i));
  });
  RunClients(
      kGroups, [&](std::size_t i) { return CommitOffsets(fmt::format("g{}", i), members[i]); },
      /*faults=*/true);
  EXPECT_EQ(ReactorsUsedFor("kafka_group").size(), 4U);
  // This request runs on the first reactor, which must ask the group's.
  RunClients(kGroups, [&](std::size_t i) -> Task<void> {
    const std::string group = fmt::format("g{}", i);
    const kafka::LeaveGroupRequest leave{.group_id = group, .member_id = members[i]};
    const kafka::DescribeGroupsRequest describe{.groups = {group}};
    const auto is_final = [](const auto& one) { return IsFinal(one.groups.at(0).error_code); };
    const auto before = co_await Kafka(4, describe, is_final);
    EXPECT_EQ(before.groups[0].group_state, "Stable");
    co_await AskCoordinator(2, leave);
    const auto after = co_await Kafka(4, describe, is_final);
    EXPECT_EQ(after.groups[0].group_state, "Empty");
  });
}

TEST_F(SpreadSim, EachReactorAbortsItsOwnAbandonedTransactions) {
  constexpr std::size_t kProducers = 12;
  Begin(2, {3});
  CreateTopic();
  std::vector<std::uint64_t> expected(3);
  RunClients(kProducers, [&](std::size_t i) -> Task<void> {
    const std::string id = fmt::format("producer{}", i);
    expected[node::ReactorShare{.count = 3}.OwnerOf(id)] += 2;
    const kafka::InitProducerIdRequest init{.transactional_id = id, .transaction_timeout_ms = 1000};
    const auto producer = co_await AskCoordinator(1, init);
    const kafka::AddOffsetsToTxnRequest add{.transactional_id = id,
                                            .producer_id = producer.producer_id,
                                            .producer_epoch = producer.producer_epoch,
                                            .group_id = "g"};
    co_await AskCoordinator(1, add);
    const kafka::DescribeTransactionsRequest describe{.transactional_ids = {id}};
    for (bool aborted = false; !aborted; co_await Pause(5s)) {
      const auto found = co_await Kafka(0, describe, [](const auto&) { return true; });
      aborted = found.transaction_states.at(0).transaction_state == "CompleteAbort";
    }
  });
  EXPECT_EQ(WorkOf(1, "kafka_transaction"), expected);
  EXPECT_EQ(std::ranges::count(expected, 0U), 0);
}

TEST_F(SpreadSim, QueuesDeliverEveryMessageThroughCrashes) {
  constexpr std::size_t kQueues = 12;
  constexpr std::size_t kMessages = 10;
  Begin(3, {3, 2, 1});
  const auto path = [](std::size_t i) { return fmt::format("/v1/queues/q{}", i); };
  RunClients(kQueues,
             [&](std::size_t i) -> Task<void> { co_await Http(kQueuesPort, "PUT", path(i)); });
  const auto use = [&](std::size_t i) -> Task<void> {
    std::set<std::string> sent;
    std::set<std::string> received;
    while (sent.size() < kMessages || received != sent) {
      if (sent.size() < kMessages) {
        const std::string body = *sent.insert(fmt::format("{}.{}", i, sent.size())).first;
        co_await Http(kQueuesPort, "POST", path(i) + "/messages", body);
      }
      const std::string given =
          co_await Http(kQueuesPort, "POST", path(i) + "/receive?max=5&wait_ms=500&lock_ms=5000");
      for (const std::string& body : TextsOf(given, "body")) received.insert(body);
      for (const std::string& receipt : TextsOf(given, "receipt"))
        co_await Http(kQueuesPort, "POST", path(i) + "/ack?receipt=" + receipt);
      co_await Pause(800ms);
    }
  };
  RunClients(kQueues, use, /*faults=*/true);
  EXPECT_EQ(ReactorsUsedFor("queue").size(), 4U);
}

TEST_F(SpreadSim, SagasWithTimersChildrenAndSignalsEndThroughCrashes) {
  constexpr std::size_t kSagas = 24;
  Begin(4, {3, 2, 1});
  RunClients(1, [this](std::size_t) -> Task<void> {
    co_await Http(kAdminPort, "POST", "/keyspaces/sagas/saga-definitions",
                  R"({"saga":"child","steps":[{"id":"rest","wait":"3s"},)"
                  R"({"id":"count","keys":[{"op":"add","key":"${input.key}","amount":1}]}]})");
    co_await Http(kAdminPort, "POST", "/keyspaces/sagas/saga-definitions",
                  R"({"saga":"parent","steps":[{"id":"go","signal":"go"},)"
                  R"({"id":"a","saga":{"name":"child","input":{"key":"${saga.id}"}}},)"
                  R"({"id":"b","saga":{"name":"child","input":{"key":"${saga.id}"}}},)"
                  R"({"id":"check","keys":[{"op":"expect","key":"${saga.id}","value":"2"}]}]})");
  });
  const auto run = [this](std::size_t i) -> Task<void> {
    const std::string path = fmt::format("/keyspaces/sagas/sagas/s{}", i);
    co_await Http(kAdminPort, "POST", "/keyspaces/sagas/sagas",
                  fmt::format(R"({{"saga":"parent","id":"s{}"}})", i));
    co_await Pause(i * 250ms);
    co_await Http(kAdminPort, "POST", path + "/signal", R"({"name":"go"})");
    std::string saga;
    for (std::string state = "running"; state == "running"; state = TextsOf(saga, "state").at(0))
      saga = co_await Http(kAdminPort, "GET", path + "?wait_ms=5000");
    EXPECT_EQ(TextsOf(saga, "state").at(0), "completed") << saga;
  };
  RunClients(kSagas, run, /*faults=*/true);
  EXPECT_EQ(ReactorsUsedFor("saga").size(), 4U);
}

TEST_F(SpreadSim, TheLimitOfRunningSagasHoldsForAllReactorsTogether) {
  constexpr std::size_t kLimit = node::SagaCoordinator::kWorkedOnMax;
  constexpr std::size_t kClients = 50;
  constexpr std::size_t kEach = 12;
  static_assert(kClients * kEach > kLimit);
  Begin(5, {3});
  const auto read = [this](Metric metric) {
    double sum = 0;
    NodeAt(1).world().metrics().Read().ForEachValue(
        metric, [&sum](const auto&, double value) { sum += value; });
    return static_cast<std::size_t>(sum);
  };
  RunClients(1, [this](std::size_t) -> Task<void> {  // a saga stays in memory for a short wait
    co_await Http(kAdminPort, "POST", "/keyspaces/sagas/saga-definitions",
                  R"({"saga":"rest","steps":[{"id":"rest","wait":"1900ms"}]})");
  });
  RunClients(kClients, [this](std::size_t i) -> Task<void> {
    for (std::size_t n = 0; n < kEach; ++n) {
      co_await Http(kAdminPort, "POST", "/keyspaces/sagas/sagas",
                    fmt::format(R"({{"saga":"rest","id":"s{}-{}"}})", i, n));
    }
  });
  std::size_t most = 0;
  for (int i = 0; i < 100 && read(Metric::kSagasEnded) < kClients * kEach; ++i) {
    most = std::max(most, read(Metric::kSagasHere));
    cluster_->sim().RunFor(250ms);
  }
  EXPECT_EQ(read(Metric::kSagasEnded), kClients * kEach);
  EXPECT_EQ(most, kLimit);
  for (const std::uint64_t steps : WorkOf(1, "saga")) EXPECT_GT(steps, kClients * kEach / 2);
}

TEST_F(SpreadSim, ViewsOfMainFollowItOnEveryReactor) {
  Begin(6, {3});
  std::size_t keys = 0;
  const auto put_and_read = [&](std::size_t) -> Task<void> {
    for (Status put = Fail(ErrorCode::kIo); !put; co_await Pause(100ms))
      co_await testing::PutOne(world_, AnyHost(), fmt::format("key{}", keys), "value", &put);
    ++keys;
    for (int view = 0; view < 3; ++view) {
      const std::string row = co_await Http(
          kAdminPort, "GET", fmt::format("/views/v{}/rows/all?after=now&wait_ms=10000", view));
      EXPECT_EQ(row, fmt::format("{{\"count\":{}}}\n", keys));
    }
  };
  RunClients(1, [this](std::size_t) -> Task<void> {
    for (int view = 0; view < 3; ++view) {
      co_await Http(
          kAdminPort, "POST", "/views",
          fmt::format(R"({{"name":"v{}","from":["main"],"select":"SELECT count(*) FROM main"}})",
                      view));
    }
  });
  for (const std::uint32_t reactors : {3U, 1U, 2U}) {
    if (reactors != 3) Restart(1, reactors);
    RunClients(1, put_and_read);
    EXPECT_EQ(ReactorsUsedFor("view").size(), reactors);
  }
}

// Each shard has one replica, so no other could repair a loss.
TEST_F(SpreadSim, TheRegistersOfTablesSurviveRestartsAndMoves) {
  constexpr std::size_t kShards = 16;
  constexpr std::size_t kKeysOfShard = 100;
  Begin(7, {3, 2, 3, 2});
  keyspace::Promise promise = keyspace::TablesPromise("k", 1, keyspace::Durability::kQuorumFsync);
  promise.shards = kShards;
  testing::CreateSplittingKeyspace(*cluster_, promise);
  cluster_->sim().RunFor(2s);
  const auto is_on_first_node = [](const placement::Shard& shard) {
    return placement::HasCopy(shard, NodeId(1));
  };
  const placement::ClusterMapPtr map = NodeAt(1).control().map();
  std::vector<std::string> keys;
  std::set<std::size_t> used;
  for (std::size_t i = 0; i < kShards; ++i) {
    const placement::Shard& shard = map->Find("k")->shards[i];
    if (!is_on_first_node(shard)) continue;
    used.insert(NodeAt(1).locator().table()->ReactorOfRegisters(shard.id));
    const std::string token(1, static_cast<char>(i * 256 / kShards));
    for (std::size_t n = 0; n < kKeysOfShard; ++n)
      keys.push_back(keyspace::TableRegisterKey(token + std::to_string(n), ""));
  }
  EXPECT_EQ(used.size(), 3U);
  UseRegisters(2, keys, /*write=*/true);
  for (const std::uint32_t reactors : {1U, 4U}) {
    Restart(1, reactors);
    cluster_->sim().RunFor(3s);
    UseRegisters(3, keys, /*write=*/false);
  }
  runtime::Simulation& sim = cluster_->sim();
  ASSERT_TRUE(sim.BlockOn(NodeAt(2).control().DrainNode(NodeId(1), sim.Now() + 10s)));
  const auto drained = [&] {
    return std::ranges::none_of(NodeAt(2).control().map()->Find("k")->shards, is_on_first_node);
  };
  ASSERT_TRUE(sim.RunUntil(drained, 300s));
  cluster_->Kill(NodeId(1));
  sim.RunFor(1s);
  UseRegisters(4, keys, /*write=*/false);
}
// NOLINTEND(cppcoreguidelines-avoid-capturing-lambda-coroutines)

}  // namespace
}  // namespace coterie::server

// Claim: a producer that has several batches under way, as Kafka's clients do, and sends again
// whatever nobody has answered to whoever leads next, has each of them stored once and in order;
// and within 3 seconds of a leader's death another one takes its records.
#include <gtest/gtest.h>

#include <deque>
#include <memory>
#include <optional>
#include <string>
#include <vector>

#include "model/streams/batch.h"
#include "model/streams/records.h"
#include "node/testing/node_cluster.h"
#include "node/testing/node_routes.h"
#include "runtime/at_once.h"
#include "service/streams/stream_keyspaces.h"

namespace coterie::node {
namespace {

using runtime::Task;

constexpr int kNodes = 3;
constexpr std::uint32_t kPartitions = 4;
constexpr std::size_t kUnderWay = 5;

struct Batch {
  int first = 0;  // its records are numbers
  int records = 0;
};

/// One partition's producer, at a client: it outlives the nodes that it speaks to.
struct Producer {
  StreamPartition partition;
  std::optional<Streams::Producer> number{};
  std::deque<Batch> under_way{};
  int next = 0;
  int acknowledged = 0;  // records: as many from the first on
  NodeId node{};         // that it waits for; 0: none
  std::string wrong{};
};
struct Client {
  std::vector<Producer> producers;
  bool stop = false;
};
using ClientPtr = std::shared_ptr<Client>;

std::string Encode(const Producer& producer, const Batch& batch) {
  std::vector<std::string> values;
  for (int i = 0; i < batch.records; ++i) values.push_back(std::to_string(batch.first + i));
  std::vector<streams::NewRecord> records;
  for (const std::string& value : values) records.push_back({.value = value});
  return streams::MakeBatch(
      records,
      {.producer = producer.number->id, .epoch = producer.number->epoch, .sequence = batch.first});
}

/// Sends all that is under way, and hears the answers then.
Task<void> SendAll(StreamKeyspaces* streams, runtime::World* world, Producer* producer) {
  std::deque<Batch>& batches = producer->under_way;
  const Instant deadline = world->Now() + 2s;
  std::vector<std::optional<Error>> errors(batches.size());
  const auto send = [&](std::size_t i) -> Task<void> {
    const auto stored =
        co_await streams->Append(producer->partition, Encode(*producer, batches[i]), deadline);
    if (!stored) errors[i] = stored.error();
  };
  co_await runtime::ForEachAtOnce(&world->executor(), errors.size(), kUnderWay, &send);
  bool refused = false;
  std::size_t stored = 0;
  for (std::size_t i = 0; i < errors.size(); ++i) {
    if (!errors[i]) stored = i + 1;  // it tells of those before, too: the log has no gaps
    const bool lost_count =
        errors[i] && (errors[i]->code == ErrorCode::kProducerFenced ||
                      (errors[i]->code == ErrorCode::kOutOfSequence && !refused));
    if (lost_count) producer->wrong = Describe(*errors[i]);
    refused = refused || errors[i];
  }
  for (; stored > 0; --stored) {
    producer->acknowledged += batches.front().records;
    batches.pop_front();
  }
}

/// As long as the node lives and leads the producer's partition, that speaks to it.
Task<void> Serve(StreamKeyspaces* streams, runtime::World* world, NodeId self, ClientPtr client,
                 std::size_t number) {
  struct Waits {
    Waits(Producer& of, NodeId node) : producer(of) { producer.node = node; }
    ~Waits() { producer.node = NodeId(); }
    Producer& producer;
  };
  Random random = world->random().Split();
  Producer& producer = client->producers[number];
  while (!client->stop) {
    co_await runtime::Sleep(world->executor(), std::chrono::milliseconds(1 + random.Below(10)));
    const bool leads = streams->PlaceOf(producer.partition).leader == self;
    if (!leads || producer.node != NodeId()) continue;
    const Waits waits(producer, self);
    if (!producer.number) {
      const Instant deadline = world->Now() + 2s;
      const auto made = co_await streams->NewProducer("", deadline);
      if (made) producer.number = *made;
      continue;
    }
    while (producer.under_way.size() < kUnderWay) {
      const Batch batch{producer.next, static_cast<int>(1 + random.Below(3))};
      producer.under_way.push_back(batch);
      producer.next += batch.records;
    }
    co_await SendAll(streams, world, &producer);
  }
}

StreamKeyspaces::Host HostOf(Node* node, testing::NodeRoutes& routes) {
  return {.world = node->world(),
          .self = node->config().id,
          .control = node->control(),
          .shards = routes.shards,
          .replica = [node](ShardId shard) { return node->stream(shard); }};
}

Task<void> RunOn(Node* node, ClientPtr client) {
  testing::NodeRoutes routes(*node);
  StreamKeyspaces streams(HostOf(node, routes));
  streams.Start();
  runtime::World& world = node->world();
  const Instant deadline = world.Now() + 10s;
  (void)co_await streams.Create({.name = "s", .partitions = kPartitions}, "",
                                deadline);  // or it is
  while (streams.Find("s") == nullptr) co_await runtime::Sleep(world.executor(), 10ms);
  runtime::Scope scope;
  for (std::size_t i = 0; i < client->producers.size(); ++i)
    scope.Spawn(Serve(&streams, &world, node->config().id, client, i));
  while (!scope.empty()) co_await runtime::Sleep(world.executor(), 100ms);
}

/// All numbers of a partition, if the node leads it.
Task<Result<std::vector<int>>> ReadAll(Node* node, StreamPartition partition) {
  testing::NodeRoutes routes(*node);
  StreamKeyspaces streams(HostOf(node, routes));
  streams.Start();
  const Instant deadline = node->world().Now() + 10s;
  while (streams.Find("s") == nullptr) co_await runtime::Sleep(node->world().executor(), 10ms);
  std::vector<int> numbers;
  for (std::int64_t next = 0;;) {
    COT_CO_ASSIGN(const Streams::Read read,
                  co_await streams.Fetch(partition, next, 1 << 20, false, deadline));
    if (read.batches.empty()) co_return numbers;
    for (std::string_view left = read.batches; const auto head = streams::ReadHead(left);) {
      streams::RecordReader records(left);
      while (const auto record = records.Next())
        numbers.push_back(std::stoi(std::string(*record->value)));
      next = head->next();
      left.remove_prefix(head->bytes);
    }
  }
}

class ProducersSim : public ::testing::TestWithParam<std::uint64_t> {
 protected:
  ProducersSim() {
    for (std::uint32_t number = 0; number < kPartitions; ++number)
      client_->producers.push_back({.partition = {"s", number}});
  }
  void StartClient(NodeId id) {
    cluster_.On(id, [client = client_](Node& node) { return RunOn(&node, client); });
  }
  /// Whether each producer has another record acknowledged within that time.
  bool AllGoOn(Duration within) {
    std::vector<int> before;
    for (const Producer& one : client_->producers) before.push_back(one.acknowledged);
    return cluster_.RunUntil(
        [&] {
          for (std::size_t i = 0; i < before.size(); ++i) {
            if (client_->producers[i].acknowledged == before[i]) return false;
          }
          return true;
        },
        within);
  }
  /// Kills whom a producer waits for, wherever its batches are by then.
  NodeId KillLeaderOf(const Producer& producer, Random& random) {
    EXPECT_TRUE(cluster_.RunUntil([&] { return producer.node != NodeId(); }));
    const NodeId victim = producer.node;
    cluster_.sim().RunFor(std::chrono::microseconds(random.Below(1500)));
    cluster_.Kill(victim, runtime::Death::kProcess);
    return victim;
  }
  void Judge(const Producer& producer) {
    EXPECT_EQ(producer.wrong, "");
    for (std::uint64_t id = 1; id <= kNodes; ++id) {
      const auto numbers = cluster_.Run<std::vector<int>>(
          NodeId(id), [&](Node& node) { return ReadAll(&node, producer.partition); });
      if (!numbers) continue;
      ASSERT_GE(numbers->size(), static_cast<std::size_t>(producer.acknowledged));
      for (std::size_t i = 0; i < numbers->size(); ++i)
        ASSERT_EQ((*numbers)[i], static_cast<int>(i)) << "partition " << producer.partition.number;
      return;
    }
    FAIL() << "nobody leads partition " << producer.partition.number;
  }

  testing::NodeCluster cluster_{GetParam(), kNodes};
  const ClientPtr client_ = std::make_shared<Client>();
};

TEST_P(ProducersSim, NothingIsLostOrThereTwice) {
  Random random(GetParam());
  cluster_.StartAll();
  cluster_.AwaitLeader();
  for (std::uint64_t id = 1; id <= kNodes; ++id) StartClient(NodeId(id));
  ASSERT_TRUE(AllGoOn(60s));
  for (std::size_t kill = 0; kill < 12; ++kill) {
    const NodeId victim = KillLeaderOf(client_->producers[kill % kPartitions], random);
    ASSERT_TRUE(AllGoOn(3s)) << "kill " << kill;
    cluster_.Start(victim);
    ASSERT_TRUE(cluster_.RunUntil([&] { return cluster_.node(victim) != nullptr; }));
    StartClient(victim);
    cluster_.sim().RunFor(std::chrono::milliseconds(300 + random.Below(500)));
  }
  client_->stop = true;
  cluster_.sim().RunFor(5s);
  for (const Producer& producer : client_->producers) Judge(producer);
}

INSTANTIATE_TEST_SUITE_P(Seeds, ProducersSim, ::testing::Range<std::uint64_t>(1, 4));

}  // namespace
}  // namespace coterie::node

// Claim: whatever becomes of leaders, machines, links and disks, no acknowledged record is lost,
// none of a numbered producer is there twice, each producer's records keep their order, readers
// never see anything else at an offset, and a group's position is never behind what was committed.
// Queues give a record to one at a time, and some of them those of a key in their order.
#include <fmt/format.h>
#include <gtest/gtest.h>

#include <map>
#include <set>

#include "base/knob.h"
#include "model/streams/batch.h"
#include "model/streams/records.h"
#include "node/testing/lost_log.h"
#include "node/testing/node_cluster.h"
#include "node/testing/node_routes.h"
#include "service/streams/stream_keyspaces.h"

namespace coterie::node {
namespace {

using runtime::Task;
using testing::NodeCluster;

constexpr int kNodes = 4;  // of which three have a shard: one is always asked from outside
constexpr std::uint32_t kPartitions = 3;

using Place = std::pair<std::uint32_t, std::int64_t>;  // partition, offset

/// What all clients have seen, whichever nodes died under them.
struct Seen {
  runtime::Simulation* sim;
  std::map<std::string, Place> acknowledged;
  std::map<Place, std::string> read;
  std::map<std::uint32_t, std::int64_t> committed;  // by partition, of one group
  std::map<Place, Instant> held;  // what a queue gave, and until when nobody else may have it
  std::set<Place> done;
  struct Line {
    std::string holder;
    Instant until;  // nobody else may have any of it before
    std::int64_t done = -1;
  };
  std::map<std::pair<std::uint32_t, std::string>, Line> lines;  // by partition and key
  int in_order = 0;
  std::vector<std::string> wrong;
  std::uint64_t next_client = 1;
  bool stop = false;

  void Note(Place at, const std::string& value) {
    const auto [known, added] = read.try_emplace(at, value);
    if (!added && known->second != value) {
      wrong.push_back(fmt::format("{} at {}/{} was {}", value, at.first, at.second, known->second));
    }
  }
  /// Of "p3-17": the producer, and which of its records.
  static std::pair<std::string, int> Parts(const std::string& value) {
    const std::size_t dash = value.find('-');
    return {value.substr(0, dash), std::stoi(value.substr(dash + 1))};
  }
};
using SeenPtr = std::shared_ptr<Seen>;

void NoteBatches(std::string_view batches, std::uint32_t partition, Seen& seen,
                 std::int64_t& next) {
  while (const auto head = streams::ReadHead(batches)) {
    if (!streams::HasRightSum(batches)) seen.wrong.push_back("a damaged batch was read");
    streams::RecordReader records(batches);
    while (const auto record = records.Next()) {
      seen.Note({partition, head->base + record->offset_delta}, std::string(*record->value));
    }
    next = head->next();
    batches.remove_prefix(head->bytes);
  }
}

/// Sends batches one after the other, each until it is answered; with a number, whatever the
/// answer.
Task<void> Produce(StreamKeyspaces* streams, runtime::World* world, SeenPtr seen) {
  Random random = world->random().Split();
  const std::string name = fmt::format("p{}", seen->next_client++);
  const auto partition = static_cast<std::uint32_t>(random.Below(kPartitions));
  Instant deadline = world->Now() + 20s;
  const auto producer = co_await streams->NewProducer("", deadline);
  if (!producer) co_return;
  for (int sent = 0; !seen->stop;) {
    std::vector<std::string> values(1 + random.Below(3));
    std::vector<streams::NewRecord> records;
    for (std::size_t i = 0; i < values.size(); ++i) {
      values[i] = fmt::format("{}-{}", name, sent + static_cast<int>(i));
      records.push_back({.key = name, .value = values[i]});
    }
    const std::string batch = streams::MakeBatch(
        records, {.producer = producer->id, .epoch = producer->epoch, .sequence = sent});
    for (;;) {
      deadline = world->Now() + 2s;
      const auto done = co_await streams->Append({"events", partition}, batch, deadline);
      if (done) {
        for (std::size_t i = 0; i < values.size(); ++i) {
          const Place at{partition, done->first + static_cast<std::int64_t>(i)};
          seen->acknowledged[values[i]] = at;
          seen->Note(at, values[i]);
        }
        break;
      }
      if (done.error().code == ErrorCode::kOutOfSequence ||
          done.error().code == ErrorCode::kProducerFenced) {
        seen->wrong.push_back(name + ": " + Describe(done.error()));
        co_return;
      }
      co_await runtime::Sleep(world->executor(), std::chrono::milliseconds(random.Below(200)));
    }
    sent += static_cast<int>(values.size());
    co_await runtime::Sleep(world->executor(), std::chrono::milliseconds(random.Below(40)));
  }
}

/// Reads what is led here, and commits how far it is.
Task<void> Consume(StreamKeyspaces* streams, runtime::World* world, SeenPtr seen) {
  Random random = world->random().Split();
  while (!seen->stop) {
    const auto partition = static_cast<std::uint32_t>(random.Below(kPartitions));
    const Instant deadline = world->Now() + 2s;
    const auto extent = co_await streams->ExtentOf({"events", partition}, deadline);
    std::int64_t next = extent && extent->end > 0 ? random.Between(0, extent->end - 1) : 0;
    const auto read = co_await streams->Fetch({"events", partition}, next, 500, false, deadline);
    if (read) NoteBatches(read->batches, partition, *seen, next);
    std::vector<std::pair<StreamPartition, std::int64_t>> waits = {{{"events", partition}, next}};
    const Instant until = world->Now() + std::chrono::milliseconds(random.Below(300));
    co_await streams->AwaitMore(std::move(waits), until);
    co_await runtime::Sleep(world->executor(), std::chrono::milliseconds(random.Below(50)));
  }
}

/// Shares the records with others, and settles some of what it gets.
Task<void> Work(StreamKeyspaces* streams, runtime::World* world, SeenPtr seen) {
  constexpr Duration kLock = 3s;
  constexpr Duration kRounding = 5ms;
  Random random = world->random().Split();
  const Queues::Queue queue{"events", "w"};
  while (!seen->stop) {
    const Instant asked = seen->sim->Now();
    const Instant until = world->Now() + 500ms;
    Queues::Wish wish{.max = 5, .lock = kLock, .deliveries_max = 1000};
    if (random.Chance(0.3))  // it reads one partition alone
      wish.partitions = {static_cast<std::uint32_t>(random.Below(kPartitions))};
    const auto given = co_await streams->Receive(queue, wish, until, until + 1s);
    if (!given) continue;
    std::vector<Queues::Settlement> settled;
    for (const Queues::Message& one : *given) {
      const Place at{one.partition, one.offset};
      if (!wish.partitions.empty() && one.partition != wish.partitions.front())
        seen->wrong.push_back("a record of another partition was given");
      const bool others = seen->held.contains(at) && seen->held[at] > seen->sim->Now();
      if (others || seen->done.contains(at)) {
        seen->wrong.push_back(fmt::format("{}/{} was given, though {}", at.first, at.second,
                                          others ? "another has it" : "it is done"));
      }
      seen->held[at] = asked + kLock - kRounding;
      settled.push_back({.partition = one.partition, .offset = one.offset, .receipt = one.receipt});
      if (random.Chance(0.2)) settled.back().what = Queues::Do::kRelease;
    }
    co_await runtime::Sleep(world->executor(), std::chrono::milliseconds(random.Below(200)));
    if (random.Chance(0.1)) continue;  // it forgets them
    for (const Queues::Settlement& one : settled) seen->held.erase({one.partition, one.offset});
    const Instant deadline = world->Now() + 2s;
    const auto refused = co_await streams->Settle(queue, settled, deadline);
    if (!refused) continue;
    for (const Queues::Settlement& one : settled) {
      const bool late = std::ranges::any_of(*refused, [&](const Queues::Settlement& other) {
        return other.partition == one.partition && other.offset == one.offset;
      });
      const bool first = late || one.what != Queues::Do::kAccept ||
                         seen->done.insert({one.partition, one.offset}).second;
      if (!first) seen->wrong.push_back("a record was done twice");
    }
  }
}

/// Shares the records with others, but does those of a key in their order.
Task<void> WorkInOrder(StreamKeyspaces* streams, runtime::World* world, SeenPtr seen) {
  constexpr Duration kLock = 3s;
  constexpr Duration kRounding = 5ms;
  Random random = world->random().Split();
  const Queues::Queue queue{"events", "w.fifo"};
  const std::string self = fmt::format("w{}", seen->next_client++);
  while (!seen->stop) {
    const Instant asked = seen->sim->Now();
    const Instant until = world->Now() + 500ms;
    const Queues::Wish wish{.max = 5, .lock = kLock, .deliveries_max = 1000};
    const auto given = co_await streams->Receive(queue, wish, until, until + 1s);
    if (!given) continue;
    std::vector<Queues::Settlement> settled;
    std::map<std::pair<std::uint32_t, std::string>, std::int64_t> last;
    for (const Queues::Message& one : *given) {
      const auto record = streams::RecordReader(one.record).Next();
      const std::pair key(one.partition, std::string(record->key.value_or("")));
      Seen::Line& line = seen->lines[key];
      if (line.holder != self && line.until > seen->sim->Now())
        seen->wrong.push_back(
            fmt::format("{} has {}, and {} is given it", line.holder, key.second, self));
      if (one.offset <= std::max(line.done, last.try_emplace(key, -1).first->second))
        seen->wrong.push_back(fmt::format("{}/{} comes after {}, {} ms after it was asked for",
                                          one.partition, one.offset, line.done,
                                          (seen->sim->Now() - asked) / 1ms));
      last[key] = one.offset;
      line = {self, asked + kLock - kRounding, line.done};
      settled.push_back({.partition = one.partition, .offset = one.offset, .receipt = one.receipt});
    }
    co_await runtime::Sleep(world->executor(), std::chrono::milliseconds(random.Below(200)));
    if (random.Chance(0.1)) continue;  // it forgets them
    const bool releases = random.Chance(0.2);
    for (Queues::Settlement& one : settled)
      if (releases) one.what = Queues::Do::kRelease;
    for (const auto& [key, offset] : last) seen->lines[key].until = Instant();
    const Instant deadline = world->Now() + 2s;
    const auto refused = co_await streams->Settle(queue, settled, deadline);
    if (!refused || !refused->empty() || releases) continue;
    for (const auto& [key, offset] : last)
      seen->lines[key].done = std::max(seen->lines[key].done, offset);
    seen->in_order += static_cast<int>(settled.size());
  }
}

/// The only one that commits: what is read must be what was acknowledged last, or was on its way.
Task<void> Commit(StreamKeyspaces* streams, runtime::World* world, SeenPtr seen) {
  for (std::int64_t next = 1; !seen->stop; ++next) {
    const auto partition = static_cast<std::uint32_t>(next % kPartitions);
    const StreamPartition which{"events", partition};
    Instant deadline = world->Now() + 2s;
    const Status done =
        co_await streams->CommitPositions("g", {{which, {.offset = next}}}, deadline);
    if (done) seen->committed[partition] = next;
    deadline = world->Now() + 2s;
    const auto known = co_await streams->PositionsOf("g", deadline);
    if (known && seen->committed.contains(partition)) {
      const auto found = known->find(which);
      const std::int64_t position = found == known->end() ? -1 : found->second.offset;
      if (position < seen->committed[partition]) {
        seen->wrong.push_back(
            fmt::format("position {} after {}", position, seen->committed[partition]));
      }
    }
    co_await runtime::Sleep(world->executor(), 30ms);
  }
}

/// A node's part, as long as it lives.
Task<void> RunOn(Node* node, SeenPtr seen, bool commits) {
  testing::NodeRoutes routes(*node);
  StreamKeyspaces streams({.world = node->world(),
                           .self = node->config().id,
                           .control = node->control(),
                           .shards = routes.shards,
                           .replica = [node](ShardId shard) { return node->stream(shard); }});
  streams.Start();
  runtime::World& world = node->world();
  if (commits) {
    const Instant deadline = world.Now() + 30s;
    const auto made =
        co_await streams.Create({.name = "events", .partitions = kPartitions}, "", deadline);
    const bool there = made || made.error().code == ErrorCode::kStreamExists;
    if (!there) seen->wrong.push_back("create: " + Describe(made.error()));
  }
  while (streams.Find("events") == nullptr) co_await runtime::Sleep(world.executor(), 50ms);
  runtime::Scope scope;
  for (int n = 0; n < 2; ++n) scope.Spawn(Produce(&streams, &world, seen));
  scope.Spawn(Consume(&streams, &world, seen));
  scope.Spawn(Work(&streams, &world, seen));
  scope.Spawn(WorkInOrder(&streams, &world, seen));
  if (commits) scope.Spawn(Commit(&streams, &world, seen));
  while (!scope.empty()) co_await runtime::Sleep(world.executor(), 100ms);
}

class StreamsSim : public ::testing::TestWithParam<std::uint64_t> {
 protected:
  static constexpr NodeId kCommitter{1};

  // With tiny knobs, these small batches go to segment files.
  void SetUp() override { knob_seed = GetParam() % 2 == 0 ? GetParam() : 0; }
  void TearDown() override { knob_seed = 0; }

  std::uint64_t SumOverNodes(Metric metric) {
    std::uint64_t sum = 0;
    for (std::uint64_t id = 1; id <= kNodes; ++id) {
      sum += cluster_.node(NodeId(id))->world().metrics().counter(metric).value();
    }
    return sum;
  }
  void StartClients(NodeId id) {
    cluster_.On(id,
                [seen = seen_, id](Node& node) { return RunOn(&node, seen, id == kCommitter); });
  }
  void Restart(NodeId id) {
    cluster_.Start(id);
    ASSERT_TRUE(cluster_.RunUntil([&] { return cluster_.node(id) != nullptr; }))
        << cluster_.crash(id)
        << (cluster_.failure(id) ? Describe(*cluster_.failure(id)) : std::string());
    StartClients(id);
  }
  /// One fault, and its end.
  void Trouble(Random& random) {
    const NodeId one(1 + random.Below(kNodes));
    switch (random.Below(5)) {
      case 0:
        cluster_.Kill(one, runtime::Death::kPowerOff);
        cluster_.sim().RunFor(std::chrono::milliseconds(random.Below(2000)));
        return Restart(one);
      case 1:  // what is younger than its log's end mark would be taken for a torn tail
        cluster_.sim().Partition({{cluster_.handle(one)}, Others(one)});
        cluster_.sim().RunFor(500ms);
        cluster_.Kill(one, runtime::Death::kPowerOff);
        testing::RotTail(testing::DiskOf(cluster_, one), 1 + random.Below(8));
        cluster_.sim().HealAll();
        Restart(one);
        // One log at a time: who has forgotten something counts for nothing until it is caught up.
        ASSERT_TRUE(cluster_.RunUntil(
            [&] { return !testing::Holds(cluster_, one, ConditionKind::kCatchingUp); }));
        return;
      case 2:
        cluster_.sim().Partition({{cluster_.handle(one)}, Others(one)});
        break;
      case 3:
        cluster_.sim().Pause(cluster_.handle(one));
        break;
      default:
        break;  // a quiet time
    }
    cluster_.sim().RunFor(std::chrono::milliseconds(random.Below(3000)));
    cluster_.sim().HealAll();
    if (cluster_.sim().paused(cluster_.handle(one))) cluster_.sim().Resume(cluster_.handle(one));
  }
  std::vector<runtime::NodeHandle> Others(NodeId than) {
    std::vector<runtime::NodeHandle> others;
    for (std::uint64_t id = 1; id <= kNodes; ++id) {
      if (NodeId(id) != than) others.push_back(cluster_.handle(NodeId(id)));
    }
    return others;
  }

  /// All of a partition, from whichever node leads it.
  static Task<Result<std::int64_t>> ReadAll(Node* node, std::uint32_t partition, SeenPtr seen) {
    testing::NodeRoutes routes(*node);
    StreamKeyspaces streams({.world = node->world(),
                             .self = node->config().id,
                             .control = node->control(),
                             .shards = routes.shards,
                             .replica = [node](ShardId shard) { return node->stream(shard); }});
    streams.Start();
    const Instant deadline = node->world().Now() + 10s;
    while (streams.Find("events") == nullptr) {
      co_await runtime::Sleep(node->world().executor(), 50ms);
    }
    std::int64_t next = 0;
    for (;;) {
      const auto read = co_await streams.Fetch({"events", partition}, next, 1000, false, deadline);
      if (!read) co_return std::unexpected(read.error());
      if (read->batches.empty()) co_return next;
      NoteBatches(read->batches, partition, *seen, next);
    }
  }

  /// What is there in the end, against what everybody was told.
  void Judge() {
    const SeenPtr all = std::make_shared<Seen>(Seen{.sim = &cluster_.sim()});
    for (std::uint32_t partition = 0; partition < kPartitions; ++partition) {
      bool read = false;
      for (std::uint64_t id = 1; id <= kNodes && !read; ++id) {
        const auto end = cluster_.Run<std::int64_t>(
            NodeId(id), [&](Node& node) { return ReadAll(&node, partition, all); });
        read = end.has_value();
      }
      ASSERT_TRUE(read) << "nobody leads partition " << partition;
    }
    EXPECT_EQ(seen_->wrong, std::vector<std::string>());
    EXPECT_EQ(all->wrong, std::vector<std::string>());
    for (const auto& [value, at] : seen_->acknowledged) {
      const auto found = all->read.find(at);
      ASSERT_TRUE(found != all->read.end() && found->second == value)
          << value << " was acknowledged at " << at.first << "/" << at.second;
    }
    for (const auto& [at, value] : seen_->read) ASSERT_EQ(all->read[at], value);
    std::set<std::string> once;
    std::map<std::string, int> last;
    for (const auto& [at, value] : all->read) {
      ASSERT_TRUE(once.insert(value).second) << value << " is there twice";
      const auto [producer, number] = Seen::Parts(value);
      ASSERT_EQ(number, last.try_emplace(producer, -1).first->second + 1) << value;
      last[producer] = number;
    }
  }

  NodeCluster cluster_{GetParam(), kNodes};
  SeenPtr seen_ = std::make_shared<Seen>(Seen{.sim = &cluster_.sim()});
};

TEST_P(StreamsSim, NothingIsLostOrThereTwice) {
  Random random(GetParam());
  cluster_.StartAll();
  cluster_.AwaitLeader();
  for (std::uint64_t id = 1; id <= kNodes; ++id) StartClients(NodeId(id));
  ASSERT_TRUE(cluster_.RunUntil([&] { return seen_->acknowledged.size() > 50; }));
  for (int round = 0; round < 6 && !HasFatalFailure(); ++round) {
    Trouble(random);
    cluster_.sim().RunFor(std::chrono::milliseconds(random.Below(3000)));
  }
  seen_->stop = true;
  cluster_.sim().RunFor(15s);
  Judge();
  EXPECT_GT(seen_->acknowledged.size(), 500u);
  EXPECT_GT(seen_->committed.size(), 0u);
  EXPECT_GT(seen_->done.size(), 100u);
  EXPECT_GT(seen_->in_order, 100);
  EXPECT_EQ(SumOverNodes(Metric::kSegmentRead) > 0, knob_seed != 0);
}

INSTANTIATE_TEST_SUITE_P(Seeds, StreamsSim, ::testing::Range<std::uint64_t>(1, 5));

}  // namespace
}  // namespace coterie::node

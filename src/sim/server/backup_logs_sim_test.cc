// Backups of what is in logs, on whole nodes: streams with their offsets, transactions and the
// positions of consumers, and keyspaces of events, come back as they were.

#include <fmt/format.h>
#include <gtest/gtest.h>

#include <algorithm>
#include <map>
#include <string>
#include <utility>
#include <vector>

#include "base/knob.h"
#include "keyspace/events.h"
#include "keyspace/streams.h"
#include "model/streams/batch.h"
#include "model/streams/records.h"
#include "model/streams/transaction_row.h"
#include "node/testing/node_cluster.h"
#include "node/testing/node_routes.h"
#include "runtime/scope.h"
#include "service/backup/backups.h"
#include "service/events/event_keyspaces.h"
#include "service/streams/stream_keyspaces.h"
#include "storage/backup_block.h"

namespace coterie::node {
namespace {

using runtime::Task;
using testing::NodeCluster;

constexpr Duration kPatience = 20s;

/// What a process has beside its node.
struct Served {
  explicit Served(Node& on)
      : node(on),
        routes(on),
        streams({.world = on.world(),
                 .self = on.config().id,
                 .control = on.control(),
                 .shards = routes.shards,
                 .replica = [&on](ShardId shard) { return on.stream(shard); }}),
        events({.world = on.world(), .control = on.control(), .shards = routes.shards}),
        backups({on.world(), routes.shards, on.operators(), on.ordered(), &streams}) {
    streams.Start();
  }
  Instant Deadline() const { return node.world().Now() + kPatience; }

  Node& node;
  testing::NodeRoutes routes;
  StreamKeyspaces streams;
  EventKeyspaces events;
  Backups backups;
};

struct Copy {
  Backups::Begun begun;
  std::vector<std::string> blocks;
  storage::BackupDigest digest;
};

Task<Result<Copy>> CopyOut(Served* served, Backups::What what) {
  Copy copy;
  COT_CO_ASSIGN(copy.begun, co_await served->backups.Begin(std::move(what), served->Deadline()));
  for (bool last = false; !last;) {
    COT_CO_ASSIGN(std::string bytes,
                  co_await served->backups.Block(copy.begun.cut, copy.blocks.size()));
    COT_CO_ASSIGN(const storage::BackupBlock block, storage::ReadBackupBlock(bytes));
    std::string_view records = block.records;
    while (const auto record = storage::NextRecord(records)) copy.digest.Add(*record);
    last = block.last;
    copy.blocks.push_back(std::move(bytes));
  }
  served->backups.End(copy.begun.cut);
  co_return copy;
}

Task<Status> CopyIn(Served* served, std::string keyspace, std::string prefix, const Copy* copy) {
  Backups::Part part{.keyspace = std::move(keyspace),
                     .backup = 7,
                     .revision = copy->begun.revision,
                     .shards = {},
                     .prefix = std::move(prefix)};
  for (const auto& shard : served->node.control().map()->Find(part.keyspace)->shards) {
    part.shards.push_back(shard.id);
  }
  for (const std::string& block : copy->blocks) {
    part.last = &block == &copy->blocks.back();
    for (int time = 0; time < 2; ++time) {  // what was not answered is sent again
      COT_CO_TRY(co_await served->backups.Restore(part, block, served->Deadline()));
    }
  }
  co_return Ok();
}

Task<Status> MakeKeyspace(Served* served, std::string name, keyspace::Partition partition) {
  keyspace::Promise promise{.name = std::move(name), .partition = partition};
  co_return co_await served->node.control().CreateKeyspace(std::move(promise), served->Deadline());
}

/// Records by their offsets, as somebody reads them who wants only what is committed.
using Records = std::map<std::int64_t, std::string>;
Task<Result<Records>> Read(Served* served, StreamPartition partition, std::int64_t from) {
  Records found;
  for (;;) {
    const Instant until = served->node.world().Now() + 10ms;
    COT_CO_ASSIGN(const Streams::Read read, co_await served->streams.Follow(
                                                partition, from, 4096, until, served->Deadline()));
    std::string_view batches = read.batches;
    if (batches.empty()) co_return found;
    while (const auto head = streams::ReadHead(batches)) {
      const bool aborted = std::ranges::any_of(read.aborted, [&](const Streams::Aborted& one) {
        return one.producer == head->producer && one.first <= head->base;
      });
      streams::RecordReader records(batches.substr(0, head->bytes));
      while (const auto record = records.Next()) {
        const std::int64_t offset = head->base + record->offset_delta;
        if (!head->control() && !aborted && offset >= from) found[offset] = *record->value;
      }
      from = head->next();
      batches.remove_prefix(head->bytes);
    }
  }
}

Task<Result<std::int64_t>> Put(Served* served, std::string value,
                               Streams::Producer producer = {-1, -1}, std::int32_t sequence = -1) {
  constexpr std::uint16_t kTransactional = 0x10;
  const streams::NewRecord record{.value = value};
  std::string batch = streams::MakeBatch(
      {&record, 1}, {.producer = producer.id,
                     .epoch = producer.epoch,
                     .sequence = sequence,
                     .attributes = producer.id < 0 ? std::uint16_t{0} : kTransactional});
  COT_CO_ASSIGN(
      const Streams::Appended done,
      co_await served->streams.Append({"clicks", 0}, std::move(batch), served->Deadline()));
  co_return done.first;
}

/// Some records, and transactions of which one was aborted and one is open.
Task<Status> WriteClicks(Served* served) {
  const Instant deadline = served->Deadline();
  COT_CO_TRY(co_await served->streams.Create(
      {.name = "clicks", .partitions = 2, .settings = {{"retention.ms", "3600000"}}}, "",
      deadline));
  for (int i = 0; i < 60; ++i) COT_CO_TRY(co_await Put(served, fmt::format("click {}", i)));
  for (const bool committed : {true, false}) {
    COT_CO_ASSIGN(const auto producer, co_await served->streams.NewProducer("", deadline));
    COT_CO_TRY(co_await Put(served, committed ? "committed" : "aborted", producer, 0));
    COT_CO_TRY(co_await Put(served, "between"));
    COT_CO_TRY(
        co_await served->streams.EndTransaction({"clicks", 0}, producer, {1, committed}, deadline));
  }
  COT_CO_ASSIGN(const auto open, co_await served->streams.NewProducer("", deadline));
  COT_CO_TRY(co_await Put(served, "open", open, 0));
  COT_CO_TRY(co_await Put(served, "behind what is open"));
  COT_CO_TRY(co_await served->streams.Trim({"clicks", 0}, 10, deadline));
  Streams::Positions read;
  read[{"clicks", 0}] = {.offset = 42, .epoch = 3, .metadata = "here"};
  Status done = co_await served->streams.CommitPositions("readers", std::move(read), deadline);
  co_return done;
}

Task<Result<bool>> StreamsComeBack(Node* node) {
  constexpr Duration kSegmentCommit = 1s;  // until then, new batches are read from memory
  Served served(*node);
  COT_CO_TRY(co_await MakeKeyspace(&served, "copy", keyspace::Partition::kByStream));
  COT_CO_TRY(co_await WriteClicks(&served));
  co_await runtime::Sleep(node->world().executor(), kSegmentCommit);
  COT_CO_ASSIGN(const Copy copy, co_await CopyOut(&served, {.keyspace = "streams"}));
  COT_CO_TRY(co_await CopyIn(&served, "copy", "copy.", &copy));
  co_await runtime::Sleep(node->world().executor(), kSegmentCommit);

  COT_CO_ASSIGN(const Records was, co_await Read(&served, {"clicks", 0}, 10));
  COT_CO_ASSIGN(Records is, co_await Read(&served, {"copy.clicks", 0}, 10));
  EXPECT_GT(was.size(), 50U);
  // What is open holds up who reads the original.
  EXPECT_EQ(is.size(), was.size() + 1);
  EXPECT_EQ(is.rbegin()->second, "behind what is open");
  is.erase(std::prev(is.end()));
  EXPECT_EQ(is, was);
  COT_CO_ASSIGN(const auto positions,
                co_await served.streams.PositionsOf("readers", served.Deadline()));
  const auto position = positions.find({"copy.clicks", 0});
  EXPECT_TRUE(position != positions.end() && position->second.offset == 42 &&
              position->second.metadata == "here");
  const StreamInfo* const info = served.streams.Find("copy.clicks");
  EXPECT_TRUE(info != nullptr && info->settings.at("retention.ms") == "3600000");
  COT_CO_ASSIGN(const Copy again,
                co_await CopyOut(&served, {.keyspace = "copy", .prefix = "copy."}));
  EXPECT_EQ(again.digest.ToText(), copy.digest.ToText());
  // And it goes on where it was.
  const streams::NewRecord record{.value = "new"};
  COT_CO_ASSIGN(const auto next,
                co_await served.streams.Append({"copy.clicks", 0}, streams::MakeBatch({&record, 1}),
                                               served.Deadline()));
  EXPECT_EQ(next.first, 68);
  co_return true;
}

Task<Result<events::Reply>> Ask(Served* served, std::string keyspace, events::Request request) {
  auto reply =
      co_await served->events.Ask(std::move(keyspace), std::move(request), served->Deadline());
  co_return reply;
}

constexpr std::uint32_t kLedgerPartitions = 3;

struct Producers {
  int committed = 0;
  bool stop = false;
};

/// Commits one transaction after the other, with a record in each partition, as Kafka's coordinator
/// does. The markers arrive some milliseconds apart.
Task<Status> Transact(Served* served, std::int64_t producer, Producers* producers) {
  using State = streams::TransactionState;
  const std::string row = fmt::format("{}{}", streams::kTransactionRows, producer);
  const auto row_in = [producer](State state) {
    std::string value;
    streams::PutTransactionHead(value, {.producer = producer, .epoch = 0, .state = state});
    return value;
  };
  StreamKeyspaces& all = served->streams;
  std::uint64_t version = 0;
  for (std::int32_t n = 0; !producers->stop; ++n) {
    const Instant deadline = served->Deadline();
    COT_CO_ASSIGN(version,
                  co_await all.WriteGroup(row, {version, row_in(State::kOngoing)}, deadline));
    const std::string value = fmt::format("{}-{}", producer, n);
    const streams::NewRecord record{.value = value};
    const std::string batch = streams::MakeBatch({&record, 1}, {producer, 0, n, 0x10});
    for (std::uint32_t i = 0; i < kLedgerPartitions; ++i)
      COT_CO_TRY(co_await all.Append({"ledger", i}, batch, deadline));
    COT_CO_ASSIGN(version,
                  co_await all.WriteGroup(row, {version, row_in(State::kCommitting)}, deadline));
    for (std::uint32_t i = 0; i < kLedgerPartitions; ++i) {
      COT_CO_TRY(
          co_await all.EndTransaction({"ledger", i}, {producer, 0}, {version, true}, deadline));
      co_await runtime::Sleep(served->node.world().executor(), producer * 7ms);
    }
    ++producers->committed;
  }
  COT_CO_TRY(
      co_await all.WriteGroup(row, {version, row_in(State::kCommitted)}, served->Deadline()));
  co_return Ok();
}

Task<void> KeepTransacting(Served* served, std::int64_t producer, Producers* producers) {
  const Status done = co_await Transact(served, producer, producers);
  EXPECT_TRUE(done) << Describe(done.error());
}

/// The sorted values of a partition, whose last batch must reach its end.
Task<Result<std::vector<std::string>>> ValuesToTheEnd(Served* served, StreamPartition partition) {
  COT_CO_ASSIGN(const Records records, co_await Read(served, partition, 0));
  std::vector<std::string> values;
  for (const auto& [offset, value] : records) values.push_back(value);
  std::ranges::sort(values);
  const Instant now = served->node.world().Now();
  COT_CO_ASSIGN(const Streams::Read all,
                co_await served->streams.Follow(partition, 0, 1 << 20, now, served->Deadline()));
  std::int64_t next = 0;
  for (std::string_view left = all.batches; const auto head = streams::ReadHead(left);) {
    next = head->next();
    left.remove_prefix(head->bytes);
  }
  EXPECT_EQ(next, all.extent.end);
  co_return values;
}

Task<Result<bool>> TransactionsComeBackWhole(Node* node) {
  Served served(*node);
  COT_CO_TRY(co_await MakeKeyspace(&served, "copy", keyspace::Partition::kByStream));
  StreamInfo ledger{.name = "ledger", .partitions = kLedgerPartitions};
  ledger.settings["queue.dead.letters"] = "dead";
  COT_CO_TRY(co_await served.streams.Create(ledger, "", served.Deadline()));
  COT_CO_TRY(co_await served.streams.Create({.name = "dead"}, "", served.Deadline()));
  co_await runtime::Sleep(node->world().executor(), 2s);  // until every node knows all leaders
  std::vector<std::pair<int, Copy>> copies;               // with how many had committed before
  Producers producers;
  runtime::Scope working;
  for (std::int64_t id = 1; id <= 4; ++id) working.Spawn(KeepTransacting(&served, id, &producers));
  while (copies.size() < 8) {
    co_await runtime::Sleep(node->world().executor(), 50ms);
    const int before = producers.committed;
    COT_CO_ASSIGN(Copy copy, co_await CopyOut(&served, {.keyspace = "streams"}));
    copies.emplace_back(before, std::move(copy));
  }
  producers.stop = true;
  while (!working.empty()) co_await runtime::Sleep(node->world().executor(), 50ms);
  EXPECT_GT(copies.back().first, 10);
  for (std::size_t i = 0; i < copies.size(); ++i) {
    const std::string prefix = fmt::format("copy{}.", i);
    COT_CO_TRY(co_await CopyIn(&served, "copy", prefix, &copies[i].second));
    COT_CO_ASSIGN(const auto first, co_await ValuesToTheEnd(&served, {prefix + "ledger", 0}));
    EXPECT_GE(std::ssize(first), copies[i].first);
    for (std::uint32_t number = 1; number < kLedgerPartitions; ++number) {
      COT_CO_ASSIGN(const auto other,
                    co_await ValuesToTheEnd(&served, {prefix + "ledger", number}));
      EXPECT_EQ(other, first) << "backup " << i;
    }
    EXPECT_EQ(served.streams.Find(prefix + "ledger")->settings.at("queue.dead.letters"),
              prefix + "dead");
    if (i > 0) continue;
    COT_CO_ASSIGN(const Copy again,
                  co_await CopyOut(&served, {.keyspace = "copy", .prefix = prefix}));
    EXPECT_EQ(again.digest.ToText(), copies[i].second.digest.ToText());
  }
  co_return true;
}

events::Request AppendTo(const std::string& stream, std::int64_t expected, int number) {
  events::Request request;
  events::Write& write = *request.mutable_append()->add_writes();
  write.set_stream(stream);
  write.set_expected(expected);
  events::NewEvent& event = *write.add_events();
  event.set_id(fmt::format("{:016}", number));
  event.set_type("counted");
  event.set_data(std::string(5000, 'd'));
  return request;
}

Task<Result<bool>> EventsComeBack(Node* node) {
  Served served(*node);
  COT_CO_TRY(co_await MakeKeyspace(&served, "ledger", keyspace::Partition::kByAggregate));
  COT_CO_TRY(co_await MakeKeyspace(&served, "copy", keyspace::Partition::kByAggregate));
  for (int i = 0; i < 200; ++i) {
    COT_CO_TRY(
        co_await Ask(&served, "ledger", AppendTo(fmt::format("order-{}", i % 7), i / 7 - 1, i)));
  }
  COT_CO_ASSIGN(const Copy copy, co_await CopyOut(&served, {.keyspace = "ledger"}));
  EXPECT_GT(copy.blocks.size(), 1U);
  COT_CO_TRY(co_await CopyIn(&served, "copy", "", &copy));
  for (const char* stream : {"", "order-3", "$ce-order", "$et-counted"}) {
    events::Request request;
    request.mutable_read()->set_stream(stream);
    request.mutable_read()->set_count(1000);
    COT_CO_ASSIGN(events::Reply was, co_await Ask(&served, "ledger", request));
    COT_CO_ASSIGN(events::Reply is, co_await Ask(&served, "copy", request));
    EXPECT_GT(was.found_size(), 0);
    for (events::Reply* reply : {&was, &is}) {
      reply->clear_leader();
      reply->clear_term();
    }
    EXPECT_EQ(is.SerializeAsString(), was.SerializeAsString()) << stream;
  }
  events::Request verify;
  verify.mutable_verify();
  COT_CO_ASSIGN(const events::Reply sound, co_await Ask(&served, "copy", verify));
  EXPECT_EQ(sound.broken(), 0U);
  // What was expected of it still is, and what was sent is known.
  COT_CO_ASSIGN(const events::Reply repeated,
                co_await Ask(&served, "copy", AppendTo("order-0", -2, 7)));
  EXPECT_EQ(repeated.revisions(0), 1U);
  COT_CO_ASSIGN(const events::Reply next,
                co_await Ask(&served, "copy", AppendTo("order-0", 28, 999)));
  EXPECT_EQ(next.position(), 201U);
  co_return true;
}

TEST(BackupLogsSim, StreamsComeBackWithWhoReadsThem) {
  NodeCluster cluster(71, 3);
  cluster.StartAll();
  cluster.AwaitLeader();
  const auto done =
      cluster.Run<bool>(NodeId(2), [](Node& node) { return StreamsComeBack(&node); }, 120s);
  ASSERT_TRUE(done) << Describe(done.error());
}

// With tiny knobs, these small batches go to segment files.
TEST(BackupLogsSim, StreamsComeBackFromSegmentFiles) {
  struct TinyKnobs {
    TinyKnobs() { knob_seed = 2; }
    ~TinyKnobs() { knob_seed = 0; }
  } const knobs;
  NodeCluster cluster(71, 3);
  cluster.StartAll();
  cluster.AwaitLeader();
  const auto done =
      cluster.Run<bool>(NodeId(2), [](Node& node) { return StreamsComeBack(&node); }, 120s);
  ASSERT_TRUE(done) << Describe(done.error());
  std::uint64_t reads = 0;  // at whichever nodes lead the partitions
  for (const NodeId id : {NodeId(1), NodeId(2), NodeId(3)})
    reads += cluster.node(id)->world().metrics().counter(Metric::kSegmentRead).value();
  EXPECT_GT(reads, 0U);
}

// Whenever a backup is cut, it has a transaction in all of its partitions or in none.
TEST(BackupLogsSim, TransactionsInFlightComeBackWhole) {
  NodeCluster cluster(73, 3);
  cluster.StartAll();
  cluster.AwaitLeader();
  const auto done = cluster.Run<bool>(
      NodeId(2), [](Node& node) { return TransactionsComeBackWhole(&node); }, 120s);
  ASSERT_TRUE(done) << Describe(done.error());
}

TEST(BackupLogsSim, EventsComeBackWithTheirOrder) {
  NodeCluster cluster(72, 3);
  cluster.StartAll();
  cluster.AwaitLeader();
  const auto done =
      cluster.Run<bool>(NodeId(2), [](Node& node) { return EventsComeBack(&node); }, 120s);
  ASSERT_TRUE(done) << Describe(done.error());
}

}  // namespace
}  // namespace coterie::node

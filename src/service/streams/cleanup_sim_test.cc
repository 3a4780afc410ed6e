// Compaction, retention, purging and the expiry of positions against lists of all that was written,
// over many passes and with failing leaders. What must stay stays, and what must go goes.
#include <gtest/gtest.h>

#include <map>
#include <set>
#include <string>
#include <vector>

#include "base/knob.h"
#include "clock/wall_interval.h"
#include "model/streams/aborted.h"
#include "model/streams/checkpoints.h"
#include "model/streams/records.h"
#include "model/streams/store.h"
#include "node/testing/node_cluster.h"
#include "service/streams/stream_keyspaces.h"

namespace coterie::node {
namespace {

/// Three nodes with the stream "s".
class StreamCleanup : public ::testing::TestWithParam<std::uint64_t> {
 protected:
  struct Written {
    std::string key;
    bool tombstone = false;
    bool committed = true;
    Instant at;
    Instant seen_at = Instant::min();  ///< by the last read that returned it
  };
  struct Contents {
    Streams::Extent extent;
    std::set<std::int64_t> offsets;   ///< that a read-committed consumer gets
    int needless_batches = 0;         ///< aborted ones, and markers without records
    std::set<std::int64_t> unmarked;  ///< producers whose last records have no marker
  };

  void TearDown() override { knob_seed = 0; }

  void Create(const streams::Settings& settings) {
    knob_seed = GetParam() % 2 == 0 ? GetParam() : 0;
    for (std::uint64_t id = 1; id <= 3; ++id) cluster_.Start(NodeId(id));
    cluster_.AwaitLeader();
    for (std::uint64_t id = 1; id <= 3; ++id) Serve(NodeId(id));
    Call(&StreamKeyspaces::Create, StreamInfo{.name = "s", .settings = settings}, "");
    Wait(15s);
  }

  /// Calls a method at the first node until it succeeds.
  template <class T, class Service, class... Parameters, class... Arguments>
  T Call(runtime::Task<Result<T>> (Service::*method)(Parameters...),
         const Arguments&... arguments) {
    for (int attempt = 0;; ++attempt, Wait(500ms)) {
      Result<T> result = cluster_.Run<T>(NodeId(1), [&](Node& node) {
        return (services_.at(NodeId(1))->*method)(arguments..., node.world().Now() + 10s);
      });
      if (!result && attempt < 40) continue;
      EXPECT_TRUE(result.has_value()) << Describe(result.error());
      if constexpr (std::is_void_v<T>) {
        return;
      } else {
        return std::move(result).value_or(T{});
      }
    }
  }
  void Wait(Duration time) { cluster_.sim().RunFor(time); }
  Instant Now() { return cluster_.sim().Now(); }
  runtime::World& world() { return cluster_.node(NodeId(1))->world(); }

  /// In the middle of a pass, if one removes something soon.
  void KillLeader() {
    const NodeId leader = services_.at(NodeId(1))->PlaceOf(partition_).leader;
    if (leader == NodeId()) return;
    const ShardId shard = services_.at(NodeId(1))->WhereIs(partition_).value().shard;
    const streams::Store& store = cluster_.node(leader)->stream(shard)->store();
    cluster_.RunUntil(
        [&, before = store.removed_bytes()] { return store.removed_bytes() != before; }, 11s);
    cluster_.Kill(leader, runtime::Death::kProcess);
    Wait(3s);
    cluster_.Start(leader);
    Serve(leader);
    Wait(12s);
  }

  /// Producers other than 0 are transactional.
  void Append(std::vector<Written> written, std::int64_t producer = 0, Duration ahead = {}) {
    const auto time_ms =
        static_cast<std::int64_t>(clock::MiddleMs(world().WallNow())) + (ahead / 1ms);
    std::vector<streams::NewRecord> records;
    for (Written& one : written) {
      one.at = Now();
      one.committed = producer == 0;
      records.push_back({.key = one.key, .time_ms = time_ms});
      if (!one.tombstone) records.back().value = "value";
    }
    const streams::Writer writer{
        .producer = producer,
        .epoch = 0,
        .sequence = sequences_[producer],
        .attributes = static_cast<std::uint16_t>(producer == 0 ? 0 : 0x10)};
    sequences_[producer] += static_cast<std::int32_t>(records.size());
    std::int64_t offset =
        Call(&StreamKeyspaces::Append, partition_, streams::MakeBatch(records, writer)).first;
    for (Written& one : written) {
      open_[producer].push_back(offset);
      log_[offset++] = std::move(one);
    }
  }
  void EndTransaction(std::int64_t producer, bool commits) {
    Call(&StreamKeyspaces::EndTransaction, partition_, Streams::Producer{producer, 0},
         Streams::Decision{++decisions_, commits});
    for (const std::int64_t offset : std::exchange(open_[producer], {}))
      log_[offset].committed = commits;
  }
  void Trim() {
    trimmed_ = Call(&StreamKeyspaces::Trim, partition_, random_.Between(0, Read().extent.stable));
  }

  Contents Read() {
    const Streams::Read read =
        Call(&StreamKeyspaces::Follow, partition_, 0, 1U << 20, world().Now());
    Contents contents{.extent = read.extent};
    streams::AbortedBatches aborted;
    for (const Streams::Aborted& one : read.aborted) aborted.Add(one.producer, one.first);
    std::int64_t reached = read.extent.start;
    for (std::string_view left = read.batches; const auto head = streams::ReadHead(left);
         left.remove_prefix(head->bytes)) {
      reached = head->next();
      if (aborted.IsAborted(*head)) {
        ++contents.needless_batches;
      } else if (head->control()) {
        if (contents.unmarked.erase(head->producer) == 0) ++contents.needless_batches;
      } else {
        if (head->transactional()) contents.unmarked.insert(head->producer);
        for (streams::RecordReader records(left); const auto record = records.Next();)
          contents.offsets.insert(head->base + record->offset_delta);
      }
    }
    EXPECT_EQ(reached, read.extent.stable);
    std::erase_if(contents.offsets,
                  [&](std::int64_t offset) { return offset < read.extent.start; });
    return contents;
  }

  void CheckRetention(std::int64_t start, Duration retention) {
    for (const auto& [offset, written] : log_) {
      const Duration age = Now() - written.at;
      EXPECT_TRUE(offset < start ? offset < trimmed_ || age > retention - 1s
                                 : age < retention + 45s)
          << offset << " with the start " << start;
    }
  }

  /// Returns the offsets of the newest values.
  std::set<std::int64_t> CheckCompaction(const Contents& contents) {
    for (const std::int64_t offset : contents.offsets) {
      EXPECT_TRUE(log_.at(offset).committed) << offset;
      log_.at(offset).seen_at = Now();
    }
    std::map<std::string, std::int64_t> newest;
    std::map<std::string, Instant> value_seen_at;
    for (const auto& [offset, written] : log_) {
      if (!written.committed || offset < contents.extent.start || offset >= contents.extent.stable)
        continue;
      newest[written.key] = offset;
      Instant& seen_at = value_seen_at.try_emplace(written.key, Instant::min()).first->second;
      if (!written.tombstone) seen_at = std::max(seen_at, written.seen_at);
    }
    std::set<std::int64_t> values;
    for (const auto& [key, offset] : newest) {
      if (!log_.at(offset).tombstone) values.insert(offset);
      const bool needed =
          values.contains(offset) || value_seen_at[key] > Now() - kTombstoneRetention + 1s;
      EXPECT_TRUE(!needed || contents.offsets.contains(offset)) << key << " at " << offset;
    }
    return values;
  }

  void WriteDrawn() {
    const std::int64_t producer = random_.Between(0, 2);
    std::vector<Written> batch(1 + random_.Below(3));
    for (Written& one : batch)
      one = {.key = std::to_string(random_.Below(1 + random_.Below(40))),
             .tombstone = random_.Chance(0.3)};
    Append(std::move(batch), producer);
    if (producer != 0 && random_.Chance(0.7)) EndTransaction(producer, random_.Chance(0.6));
  }

  /// Receives all that the queue has, and adds what it rejects to `dead`.
  std::set<std::int64_t> Drain(const Queues::Queue& queue, std::set<std::int64_t>& dead) {
    std::set<std::int64_t> received;
    for (int empty = 0; empty < 2;) {
      std::vector<Queues::Settlement> settlements;
      for (const auto& message : Call(&StreamKeyspaces::Receive, queue,
                                      Queues::Wish{.max = 500, .lock = 2s}, world().Now())) {
        const bool rejects = random_.Chance(0.3);
        EXPECT_TRUE(received.insert(message.offset).second);
        if (rejects) dead.insert(message.offset);
        settlements.push_back({.offset = message.offset,
                               .receipt = message.receipt,
                               .what = rejects ? Queues::Do::kReject : Queues::Do::kAccept});
      }
      if (settlements.empty()) {
        ++empty;
        Wait(3s);  // for the locks of a receive whose response was lost
      } else {
        Call(&StreamKeyspaces::Settle, queue, settlements);
      }
    }
    return received;
  }

  static constexpr Duration kTombstoneRetention = 20s;
  const StreamPartition partition_{"s", 0};
  Random random_{GetParam()};
  std::map<std::int64_t, Written> log_;

 private:
  runtime::Task<void> RunService(Node* node) {
    testing::NodeRoutes routes(*node);
    StreamKeyspaces service({.world = node->world(),
                             .self = node->config().id,
                             .control = node->control(),
                             .shards = routes.shards,
                             .replica = [node](ShardId shard) { return node->stream(shard); }});
    service.Start();
    services_[node->config().id] = &service;
    for (;;) co_await runtime::Sleep(node->world().executor(), 3600s);
  }
  void Serve(NodeId id) {
    ASSERT_TRUE(cluster_.RunUntil([&] { return cluster_.node(id) != nullptr; }));
    cluster_.On(id, [this](Node& node) { return RunService(&node); });
    Wait(100ms);
  }

  std::map<NodeId, StreamKeyspaces*> services_;
  std::map<std::int64_t, std::int32_t> sequences_;
  std::map<std::int64_t, std::vector<std::int64_t>> open_;
  std::uint64_t decisions_ = 0;
  std::int64_t trimmed_ = 0;
  testing::NodeCluster cluster_{GetParam(), 3};
};

TEST_P(StreamCleanup, CompactionKeepsExactlyTheNewestValues) {
  const bool deletes = GetParam() % 3 == 0;
  // The lag exceeds the retention of tombstones, so they are old at their first compaction.
  Create({{"cleanup.policy", deletes ? "compact,delete" : "compact"},
          {"retention.ms", "200000"},
          {"retention.bytes", "20000"},
          {"min.compaction.lag.ms", "25000"},
          {"max.compaction.lag.ms", "30000"},
          {"delete.retention.ms", std::to_string(kTombstoneRetention / 1ms)}});
  for (int step = 1; step <= 60 && !HasFailure(); ++step) {
    for (int i = 0; i < 4; ++i) WriteDrawn();
    if (step % 16 == 0) KillLeader();
    if (deletes && step == 20) Trim();
    Wait(random_.Between(2, 8) * 1s);
    const Contents contents = Read();
    CheckCompaction(contents);
    CheckRetention(contents.extent.start, deletes ? 200s : 3600s);
  }
  EndTransaction(1, true);
  EndTransaction(2, false);
  Append({{.key = "last"}});
  Wait(100s);
  const Contents contents = Read();
  EXPECT_EQ(contents.offsets, CheckCompaction(contents));
  EXPECT_TRUE(contents.unmarked.empty());
  // Retention can separate each producer's first marker from its records.
  EXPECT_LE(contents.needless_batches, deletes ? 2 : 0);
}

TEST_P(StreamCleanup, QueuesLoseOnlyWhatIsPurgedOrTooOld) {
  Create({{"retention.ms", "60000"}});
  std::map<std::string, std::int64_t> next;
  std::map<std::string, std::set<std::int64_t>> dead;
  for (int step = 1; step <= 25 && !HasFailure(); ++step) {
    for (int i = 0; i < 3; ++i) WriteDrawn();
    if (step % 10 == 0) KillLeader();
    if (step == 15) Trim();
    const Queues::Queue queue{"s", random_.Chance(0.8) ? "busy" : "slow"};
    const Streams::Extent before = Read().extent;
    CheckRetention(before.start, 60s);
    if (random_.Chance(0.2)) {
      Call(&StreamKeyspaces::Move, queue, 0U, Queues::kEnd);
      next[queue.name] = before.end;
      dead[queue.name].clear();
    }
    const std::set<std::int64_t> received = Drain(queue, dead[queue.name]);
    std::set<std::int64_t> listed;
    for (const auto& letter : Call(&StreamKeyspaces::Dead, queue)) listed.insert(letter.offset);
    const std::int64_t start = Read().extent.start;
    for (const auto& [offset, written] : log_) {
      if (offset >= before.start && offset < start) continue;
      const bool due = written.committed && offset >= std::max(start, next[queue.name]) &&
                       offset < before.stable;
      EXPECT_EQ(received.contains(offset), due) << offset;
      EXPECT_TRUE(offset < start || listed.contains(offset) == dead[queue.name].contains(offset))
          << offset;
    }
    next[queue.name] = std::max(next[queue.name], before.stable);
    if (step % 3 == 0)
      for (const std::int64_t producer : {1, 2}) EndTransaction(producer, true);
  }
  Wait(100s);
  EXPECT_TRUE(Read().offsets.empty());
  for (const auto& [name, offsets] : dead)
    EXPECT_TRUE(Call(&StreamKeyspaces::Dead, Queues::Queue{"s", name}).empty());
}

INSTANTIATE_TEST_SUITE_P(Seeds, StreamCleanup, ::testing::Values(1, 2, 3));

class StreamCleanupScenario : public StreamCleanup {};

TEST_P(StreamCleanupScenario, ARecordAgesFromItsAppendOrALaterTimestamp) {
  Create({{"retention.ms", "60000"}});
  Append({{.key = "old"}});
  Wait(50s);
  Append({{.key = "future"}}, 0, 60s);
  for (const std::int64_t start : {1, 1, 2}) {
    Wait(48s);
    EXPECT_EQ(Read().extent.start, start);
  }
}

TEST_P(StreamCleanupScenario, CompactedBytesDoNotCountAfterAChangeOfPolicy) {
  Create({{"cleanup.policy", "compact"}, {"max.compaction.lag.ms", "1000"}});
  Append({{.key = "first"}});
  Append({{.key = "quiet"}});
  for (int i = 0; i < 100; ++i, Wait(400ms)) Append({{.key = "busy"}});
  Wait(30s);
  Call(&StreamKeyspaces::Trim, partition_, 1);
  Call(&StreamKeyspaces::Change,
       StreamInfo{.name = "s",
                  .settings = {{"cleanup.policy", "delete"}, {"retention.bytes", "500"}}});
  Wait(30s);
  EXPECT_EQ(Read().offsets, (std::set<std::int64_t>{1, 101}));
}

TEST_P(StreamCleanupScenario, PositionsExpireOnlyAfterTheGroupHasBeenEmpty) {
  Create({});
  Call(&StreamKeyspaces::Create, StreamInfo{.name = "other"}, "");
  const auto commit = [&](const std::string& stream) {
    Call(&StreamKeyspaces::CommitPositions, "g", Streams::Positions{{{stream, 0}, {.offset = 1}}});
  };
  const auto left_after = [&](Duration time, std::uint64_t version) {
    Wait(time);
    Call(&StreamKeyspaces::ExpirePositions, "g", version, 30s);
    return Call(&StreamKeyspaces::PositionsOf, "g").size();
  };
  commit("s");
  const std::uint64_t first = Call(&StreamKeyspaces::WriteGroup, "g", Streams::GroupRow{0, "row"});
  EXPECT_EQ(left_after(40s, first), 1U);
  const std::uint64_t second =
      Call(&StreamKeyspaces::WriteGroup, "g", Streams::GroupRow{first, "row"});
  EXPECT_EQ(left_after(40s, first), 1U);
  EXPECT_EQ(left_after(0s, second), 1U);
  EXPECT_EQ(left_after(20s, second), 1U);
  commit("other");
  EXPECT_EQ(left_after(20s, second), 1U);
  EXPECT_EQ(Call(&StreamKeyspaces::PurgePositions, "g"), 0U);
  Call(&StreamKeyspaces::Remove, "other");
  EXPECT_EQ(Call(&StreamKeyspaces::PurgePositions, "g"), 1U);
  EXPECT_EQ(left_after(0s, second), 0U);
  EXPECT_EQ(Call(&StreamKeyspaces::ReadGroup, "g").version, 0U);
}

TEST_P(StreamCleanupScenario, ACommitSkipsOffsetsThatAreOlderThanTheStoredOne) {
  Create({});
  const StreamPartition partition{"s", 0};
  const auto commit = [&](std::int64_t offset, std::uint64_t sequence) {
    Call(&StreamKeyspaces::CommitPositions, "g",
         Streams::Positions{{partition, {.offset = offset, .sequence = sequence}}});
    return Call(&StreamKeyspaces::PositionsOf, "g")[partition];
  };
  EXPECT_EQ(commit(1, 2).offset, 1);
  EXPECT_EQ(commit(2, 2).offset, 1);
  EXPECT_EQ(commit(3, 1).offset, 1);
  const std::uint64_t first = commit(4, Streams::Position::kNewest).sequence;
  EXPECT_EQ(commit(5, first + 1).offset, 5);
  EXPECT_EQ(commit(6, Streams::Position::kNewest).offset, 6);
  EXPECT_EQ(commit(7, first + 1000).offset, 6);
  EXPECT_EQ(commit(-1, first).offset, 6);
  EXPECT_EQ(commit(8, 0).offset, 8);
  EXPECT_EQ(commit(-1, 1).offset, -1);
}

TEST_P(StreamCleanupScenario, AProducerNameIsForgottenUnlessItWasUsedAgain) {
  Create({});
  const auto next = [&] { return Call(&StreamKeyspaces::NewProducer, "p"); };
  const Streams::Producer first = next();
  next();
  Call(&StreamKeyspaces::ForgetProducerName, "p", first);
  const Streams::Producer third = next();
  EXPECT_EQ(third.id, first.id);
  Call(&StreamKeyspaces::ForgetProducerName, "p", third);
  EXPECT_NE(next().id, first.id);
}

INSTANTIATE_TEST_SUITE_P(Seeds, StreamCleanupScenario, ::testing::Values(1));

// A pass runs every millisecond, and reaches the offset that equals its time.
TEST(CompactionCheckpoints, TombstonesExpireNeverEarlyAndLittleLate) {
  constexpr std::int64_t kRetentionMs = 1000;
  streams::CompactionState state;
  for (std::int64_t now = kRetentionMs; now < 20 * kRetentionMs; ++now) {
    const std::int64_t expired = streams::CompactedBy(state, now - kRetentionMs);
    ASSERT_LE(expired, now - kRetentionMs);
    ASSERT_TRUE(now < 2 * kRetentionMs || expired > now - (kRetentionMs * 4 / 3)) << now;
    streams::AddCheckpoint(state, now, now, expired);
    ASSERT_LE(state.checkpoints_size(), streams::kCompactionCheckpointsMax);
  }
}

}  // namespace
}  // namespace coterie::node

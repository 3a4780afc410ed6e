#include "model/kv/redis_model.h"

#include <gtest/gtest.h>

#include "model/kv/clear.h"
#include "model/kv/client_view.h"
#include "model/kv/deletion_log.h"
#include "model/kv/import.h"
#include "model/kv/redis_test_support.h"
#include "model/redis/keys/key_record.h"
#include "storage/backup_block.h"

namespace coterie::kv {
namespace {

using redis::ordered::EncodeKeyRecord;
using redis::ordered::Identity;
using redis::ordered::LayoutRecord;
using testing::Contents;
using testing::kAll;
using testing::RecordsInSpace;
using testing::StoredContents;
using testing::Writes;

struct RedisKv : testing::Kv {
  explicit RedisKv(StoreOptions options = {}, bool switched = true) : Kv(std::move(options)) {
    if (switched) EXPECT_TRUE(Apply(EncodeSwitchToRedisModel()));
  }
  bool Succeeds(const std::string& command) {
    const auto response = As<etcdserverpb::TxnResponse>(Apply(command));
    return response && response->succeeded();
  }
  void Write(const Writes& writes, const Contents* before = nullptr) {
    const std::string items = testing::ItemsOf(writes, before);
    EXPECT_TRUE(
        Succeeds(EncodeEffects({.id = 1, .after_revision = store.revision(), .items = items})));
  }
  /// "key=value " for each key of the client view.
  std::string Shown(bool backwards = false) const {
    std::string shown;
    EXPECT_TRUE(VisitClientView(store, kAll, kAll, backwards, [&](auto key, auto value, Revision) {
      shown.append(key).append("=").append(value).append(" ");
      return true;
    }));
    return shown;
  }
};

std::string RedisString(std::string_view value, std::uint64_t expires_at_ms = 0) {
  return EncodeKeyRecord({.expires_at_ms = expires_at_ms, .body = value});
}

/// A plain string, one with a deadline, one in two chunks, and a hash.
Writes OneKeyOfEachForm() {
  const Identity chunks = Identity::Generate(1, 1);
  const Identity hash = Identity::Generate(1, 2);
  return {{"plain", RedisString("p")},
          {"expiring", RedisString("e", 5000)},
          {redis::ordered::DeadlineIndexRecord(5000, "expiring"), ""},
          {"chunked",
           EncodeKeyRecord({.identity = chunks.bytes(), .chunk_shift = 1, .chunked_bytes = 3})},
          {redis::ordered::ChunkRecord(chunks, 0), "ab"},
          {redis::ordered::ChunkRecord(chunks, 1), "c"},
          {"hash", EncodeKeyRecord({.type = 2, .identity = hash.bytes(), .body = "header"})},
          {redis::ordered::OwnedPrefix('e', hash) + "field", "value"}};
}

std::string RedisBackupPart(const Contents& contents, Revision revision, bool last) {
  storage::BackupBlockWriter block;
  for (const auto& [key, value] : contents) {
    mvccpb::KeyValue kv;
    kv.set_key(key);
    kv.set_value(value);
    kv.set_mod_revision(key == LayoutRecord() ? 1 : revision);
    kv.set_create_revision(kv.mod_revision());
    kv.set_version(1);
    const std::string bytes = kv.SerializeAsString();
    block.Add(key, {.kind = storage::BackupKind::kKeyValue, .bytes = bytes});
  }
  const std::string bytes = block.Finish(0, /*ended=*/true);
  return EncodeImport({.id = 7,
                       .revision = revision,
                       .last = last,
                       .records = storage::ReadBackupBlock(bytes).value().records});
}

TEST(RedisModel, WritesARecordOnceForEachCheckpoint) {
  RedisKv kv;
  const std::size_t batches = kv.engine.writes;
  for (int i = 0; i < 1000; ++i) kv.Write({{"counter", std::to_string(i)}});
  EXPECT_EQ(kv.engine.writes, batches);
  EXPECT_EQ(kv.store.checkpointed(), LogIndex(1));
  ASSERT_TRUE(kv.store.Checkpoint());
  EXPECT_EQ(kv.store.checkpointed(), kv.store.applied());
  EXPECT_EQ(CheckpointStatsOf(kv.store).written_records, 1U);
  EXPECT_EQ(RecordsInSpace(kv.engine, 'e'), 0U);
  kv.Reload();
  EXPECT_EQ(StoredContents(kv.store).at("counter"), "999");
}

TEST(RedisModel, AnElementThatComesAndGoesNeverTouchesTheEngine) {
  RedisKv kv;
  kv.Reload();  // the table no longer knows that the store is empty
  const Contents nothing;
  const std::size_t reads = kv.engine.gets + kv.engine.steps;
  for (int i = 0; i < 1000; ++i) kv.Write({{"element" + std::to_string(i), "v"}}, &nothing);
  for (int i = 0; i < 1000; ++i) kv.Write({{"element" + std::to_string(i), std::nullopt}});
  ASSERT_TRUE(kv.store.Checkpoint());
  EXPECT_EQ(kv.engine.gets + kv.engine.steps, reads);
  EXPECT_EQ(CheckpointStatsOf(kv.store).written_records, 0U);
  EXPECT_EQ(TotalsOf(kv.store)->keys(), 0);
}

TEST(RedisModel, DirtyRecordsStayWithinTheirShareOfMemory) {
  constexpr std::size_t kMemory = std::size_t{1} << 20;
  RedisKv kv({.key_cache_bytes_max = kMemory, .apply_records_max = 400});
  std::size_t most = 0;
  for (int batch = 0; batch < 200; ++batch) {
    Writes writes;
    for (int i = 0; i < 50; ++i) {
      writes["k" + std::to_string(((batch * 50) + i) * 7919 % 10'007)] = std::string(200, 'v');
    }
    kv.Write(writes);
    most = std::max(most, CheckpointStatsOf(kv.store).dirty_bytes);
  }
  etcdserverpb::TxnRequest flush;
  testing::AddDelete(flush.mutable_success(), "k", "l");
  const std::string command = testing::StoredTxn(flush);
  const model::StateMachine::Command one{kv.store.applied() + 1, Term(1), command, false};
  while (kv.store.applied() < one.index) {
    EXPECT_EQ(TotalsOf(kv.store)->keys(), 10'000);
    ASSERT_TRUE(kv.store.Apply(std::span(&one, 1), one.index, one.term));
    most = std::max(most, CheckpointStatsOf(kv.store).dirty_bytes);
  }
  EXPECT_EQ(TotalsOf(kv.store)->keys(), 0);
  EXPECT_LE(most, kMemory / 2);
}

Writes NumberedWrites(int count, const std::optional<std::string>& value) {
  Writes writes;
  for (int i = 0; i < count; ++i) writes["k" + std::to_string(i)] = value;
  return writes;
}

TEST(RedisModel, CheckpointsLeaveNothingToPurgeUnlessARevisionIsPinned) {
  RedisKv kv;
  RedisKv versioned;
  const auto first_revision = PinRevision(versioned.store);
  auto pin = PinRevision(kv.store);
  for (const char* const value : {"beside a pin", "first", "second"}) {
    kv.Write(NumberedWrites(100, value));
    versioned.Write(NumberedWrites(100, value));
    while (CheckpointSome(kv.store, 30).value()) {
    }
    EXPECT_EQ(RecordsInSpace(kv.engine, 'k'), 101U);
    EXPECT_EQ(RecordsInSpace(kv.engine, 'g') == 0, pin == nullptr);
    pin.reset();
    kv.Reload();
    EXPECT_EQ(kv.store.HashKv(0)->hash, versioned.store.HashKv(0)->hash);
  }
}

TEST(RedisModel, EffectsThatNameWhatTheyReplaceReadNothing) {
  RedisKv kv;
  kv.Write({{"a", "old"}});
  ASSERT_TRUE(kv.store.Checkpoint());
  kv.Reload();
  const std::size_t reads = kv.engine.gets + kv.engine.steps;
  std::string items;
  AppendItem(items, {.key = "a",
                     .fate = MiniItem::kPut,
                     .value = "longer",
                     .replaced = Head{.mod = 2, .create = 2, .version = 1, .value_bytes = 3}});
  ASSERT_TRUE(kv.Succeeds(EncodeEffects({.id = 1, .after_revision = 2, .items = items})));
  EXPECT_EQ(kv.engine.gets + kv.engine.steps, reads);
  EXPECT_EQ(*TotalsOf(kv.store), testing::TotalsOfContents(StoredContents(kv.store)));
}

TEST(RedisModel, MalformedEffectsChangeNothing) {
  RedisKv kv;
  kv.Write({{"a", "123"}});
  const Contents before = StoredContents(kv.store);
  std::string beyond;
  AppendSplice(beyond, 2, 2, "x");
  for (const MiniItem& last : {MiniItem{.key = "a", .fate = MiniItem::kSpliced, .value = beyond},
                               MiniItem{.key = "absent", .fate = MiniItem::kSpliced},
                               MiniItem{.key = "new", .fate = MiniItem::kDeleted}}) {
    std::string items = testing::ItemsOf({{"new", "v"}});
    AppendItem(items, last);
    EXPECT_EQ(kv.Apply(EncodeEffects({.id = 1, .after_revision = 2, .items = items})).error().code,
              ErrorCode::kMalformed);
    EXPECT_EQ(StoredContents(kv.store), before);
  }
  kv.Write({{"a", "4"}, {"new", "v"}});
}

TEST(RedisModel, AScanDoesNotPassRecordsThatAreDeletedInMemory) {
  RedisKv kv;
  kv.Write(NumberedWrites(1000, "v"));
  ASSERT_TRUE(kv.store.Checkpoint());
  kv.Write(NumberedWrites(999, std::nullopt));
  Store::VisitProgress progress{.revision = kv.store.revision()};
  int found = 0;
  ASSERT_TRUE(kv.store.VisitSome("k", "l", progress, 64, [&](auto...) { return ++found > 0; }));
  EXPECT_TRUE(progress.done);
  EXPECT_EQ(found, 1);
}

TEST(RedisModel, ClearingReadsOnlyWhatItKeeps) {
  RedisKv kv;
  kv.Write(NumberedWrites(1000, "v"));
  ASSERT_TRUE(kv.store.Checkpoint());
  kv.Reload();
  const auto watcher = kv.Watch("k1", {}, 0);
  KeyRanges kept;
  kept.Insert("", "a");
  const std::string command = EncodeClear(kept, EncodeMinitransaction({}));
  EXPECT_FALSE(kv.store.Adds(command));
  const std::size_t reads = kv.engine.gets + kv.engine.steps;
  ASSERT_TRUE(kv.Succeeds(command));
  EXPECT_EQ(StoredContents(kv.store), (Contents{{LayoutRecord(), "complete"}}));
  EXPECT_LE(kv.engine.gets + kv.engine.steps - reads, 2U);
  EXPECT_EQ(RecordsInSpace(kv.engine, 'k'), 1U);
  EXPECT_EQ(kv.store.checkpointed(), kv.store.applied());
  EXPECT_EQ(watcher->Poll(100).error().code, ErrorCode::kCompacted);
}

TEST(RedisModel, AScanInStepsKeepsItsRevision) {
  RedisKv kv;
  Writes puts;
  Writes deletions;
  for (int i = 0; i < 500; ++i) puts["k" + std::to_string(i)] = "v";
  for (const auto& [key, value] : puts) deletions[key] = std::nullopt;
  kv.Write(puts);
  Store::VisitProgress progress{.revision = kv.store.revision()};
  Store::VisitProgress too_late = progress;
  int found = 0;
  const auto count = [&found](auto, auto, Revision) { return ++found > 0; };
  while (!progress.done) {
    ASSERT_TRUE(kv.store.VisitSome("k", "l", progress, 64, count));
    kv.Write(deletions);
    ASSERT_TRUE(kv.store.Checkpoint());
    kv.PurgeAll();
  }
  EXPECT_EQ(found, 500);
  EXPECT_EQ(RecordsInSpace(kv.engine, 'k'), 1U);
  EXPECT_EQ(kv.store.VisitSome("k", "l", too_late, 64, count).error().code, ErrorCode::kCompacted);
}

TEST(RedisModel, TheSwitchWaitsForLeasesAndRefusesWhatWasDecidedBefore) {
  RedisKv kv({}, /*switched=*/false);
  ASSERT_TRUE(kv.Grant(5, 60));
  kv.Put("a", "1");
  EXPECT_EQ(kv.Apply(EncodeSwitchToRedisModel()).error().code, ErrorCode::kInvalidArgument);
  ASSERT_TRUE(kv.Revoke(5));
  const auto feed = kv.Watch(kAll, kAll, 2);
  ASSERT_TRUE(kv.Succeeds(EncodeSwitchToRedisModel()));
  EXPECT_EQ(TotalsOf(kv.store)->keys(), 1);
  EXPECT_EQ(kv.Grant(6, 60).error().code, ErrorCode::kUnimplemented);
  const std::string items = testing::ItemsOf({{"a", "old layout"}});
  EXPECT_FALSE(kv.Succeeds(EncodeMinitransaction({.items = items})));
  etcdserverpb::TxnRequest blind;
  testing::AddPut(blind.mutable_success(), "a", "old layout");
  testing::AddDelete(blind.mutable_success(), std::string("\0redis/h/a", 10));
  EXPECT_EQ(kv.Txn(blind).error().code, ErrorCode::kInvalidArgument);
  kv.Put("a", "2");  // it has no key record yet
  EXPECT_EQ(StoredContents(kv.store), (Contents{{"a", "2"}}));
  EXPECT_EQ(testing::Drain(*feed), "PUT a=1@2 PUT a=2@4");
}

TEST(RedisModel, ClientsSeeAndChangeOnlyStrings) {
  RedisKv kv;
  kv.Write(OneKeyOfEachForm());
  EXPECT_EQ(kv.Shown(), "chunked=abc expiring=e plain=p ");
  EXPECT_EQ(kv.Shown(/*backwards=*/true), "plain=p expiring=e chunked=abc ");
  EXPECT_EQ(testing::Keys(kv.Range(kAll, kAll).value()), "chunked expiring plain ");
  EXPECT_EQ(kv.Put("hash", "x"), -1);
  EXPECT_EQ(kv.Put(LayoutRecord(), "x"), -1);
  EXPECT_EQ(kv.Delete("hash")->deleted(), 0);

  etcdserverpb::TxnRequest swap;
  testing::AddCompare(swap, "expiring", etcdserverpb::Compare::VALUE, etcdserverpb::Compare::EQUAL)
      ->set_value("e");
  testing::AddPut(swap.mutable_success(), "expiring", "forever");
  EXPECT_TRUE(kv.Txn(swap)->succeeded());
  EXPECT_EQ(StoredContents(kv.store).at("expiring"), RedisString("forever"));
  EXPECT_EQ(TotalsOf(kv.store)->Of('d').records, 0);

  Writes many;
  for (int i = 0; i < 30; ++i) many["s" + std::to_string(i)] = RedisString("s");
  kv.Write(many);
  const auto deleted = kv.Delete(kAll, kAll, /*prev_kv=*/true);
  EXPECT_EQ(deleted->deleted(), 33);
  EXPECT_EQ(deleted->prev_kvs(0).value(), "abc");
  const Contents left = StoredContents(kv.store);
  EXPECT_TRUE(left.contains("hash"));
  EXPECT_TRUE(left.contains(redis::ordered::DroppedRecord(Identity::Generate(1, 1))));
  EXPECT_EQ(*TotalsOf(kv.store), testing::TotalsOfContents(left));
}

TEST(RedisModel, AFeedGetsStringsForAsLongAsItRenewsTheHistory) {
  RedisKv kv;
  kv.Write({{"early", RedisString("x")}});
  const auto feed_from = [&kv](Revision start) {
    return kv.store.Watch(
        {.key = kAll, .range_end = kAll, .start = start, .prev_kv = true, .client_view = true},
        kv.wake);
  };
  EXPECT_EQ(feed_from(2)->Poll(100).error().code, ErrorCode::kCompacted);
  ASSERT_TRUE(NeedsKeepHistory(kv.store));
  ASSERT_TRUE(kv.Succeeds(EncodeKeepHistory()));
  EXPECT_FALSE(NeedsKeepHistory(kv.store));
  EXPECT_EQ(feed_from(2)->Poll(100).error().code, ErrorCode::kCompacted);
  kv.Write(OneKeyOfEachForm());
  kv.Write({{"plain", OneKeyOfEachForm().at("hash")}, {"hash", {}}, {"early", RedisString("y")}});
  kv.Reload();
  EXPECT_EQ(testing::Drain(*feed_from(3)),
            "PUT chunked=abc@4 PUT expiring=e@4 PUT plain=p@4 PUT early=y@5[x] DEL plain@5[p]");
  ASSERT_TRUE(kv.Compact(5));
  kv.PurgeAll();
  EXPECT_EQ(testing::Drain(*feed_from(5)), "PUT early=y@5[x] DEL plain@5[p]");

  for (int i = 0; i < 2100; ++i) kv.Write({{"k", RedisString("v")}});
  ASSERT_TRUE(NeedsKeepHistory(kv.store));
  ASSERT_TRUE(kv.Succeeds(EncodeKeepHistory()));
  ASSERT_TRUE(kv.Compact(kv.store.revision()));
  EXPECT_TRUE(KeepsHistory(kv.store));
  for (int i = 0; i < 2100; ++i) kv.Write({{"k", RedisString("v")}});
  ASSERT_TRUE(kv.Compact(kv.store.revision()));
  EXPECT_FALSE(KeepsHistory(kv.store));
}

TEST(RedisModel, AWatcherWithoutHistoryGetsAllEventsOrAnError) {
  RedisKv kv({.watch_ring_bytes_max = 2000});
  kv.Write({{"a", "1"}});
  EXPECT_EQ(kv.Watch("a", {}, 2)->Poll(100).error().code, ErrorCode::kCompacted);
  kv.store.Watch({.key = "a", .resumed_later = true}, kv.wake).reset();
  kv.Write({{"a", "2"}});
  kv.Write({{"a", std::nullopt}});
  EXPECT_EQ(testing::Drain(*kv.Watch("a", {}, 3)), "PUT a=2@3 DEL a@4");
  for (int i = 0; i < 100; ++i) kv.Write({{"b", "1"}});
  EXPECT_EQ(kv.Watch("b", {}, kv.store.revision())->Poll(100).error().code, ErrorCode::kCompacted);
}

TEST(RedisModel, ARestoreBringsItsOwnLayoutAndIsCountedOnce) {
  for (const bool converted : {false, true}) {
    RedisKv kv;
    Contents first = {{"a", converted ? RedisString("1") : "1"}};
    if (converted) first[LayoutRecord()] = "complete";
    const Contents second = {{"b", converted ? RedisString("2") : "2"}};
    ASSERT_TRUE(kv.Apply(RedisBackupPart(first, 9, /*last=*/false)));
    kv.Reload();
    ASSERT_TRUE(kv.Apply(RedisBackupPart(first, 9, /*last=*/false)));
    EXPECT_EQ(kv.Shown(), "");
    ASSERT_TRUE(kv.Apply(RedisBackupPart(second, 9, /*last=*/true)));
    first.insert(second.begin(), second.end());
    for (int loads = 0; loads < 2; ++loads, kv.Reload()) {
      EXPECT_EQ(StoredContents(kv.store), first);
      EXPECT_EQ(kv.Shown(), "a=1 b=2 ");
      EXPECT_EQ(*TotalsOf(kv.store), testing::TotalsOfContents(first));
    }
  }
  RedisKv kv;
  ASSERT_TRUE(kv.Apply(RedisBackupPart({}, 1, /*last=*/true)));
  EXPECT_EQ(StoredContents(kv.store), (Contents{{LayoutRecord(), "complete"}}));
}

TEST(RedisModel, DeletingALargeValueIsAllowedOnAFullDisk) {
  const RedisKv kv;
  Writes writes = {{"hash", std::nullopt},
                   {redis::ordered::DroppedRecord(Identity::Generate(1, 2)), ""}};
  EXPECT_FALSE(kv.store.Adds(EncodeEffects({.items = testing::ItemsOf(writes)})));
  writes["new"] = "";
  EXPECT_TRUE(kv.store.Adds(EncodeEffects({.items = testing::ItemsOf(writes)})));
}

TEST(DeletionLog, NeverUnderstatesAndSeldomOverstates) {
  DeletionLog log;
  log.Reset(10);
  const auto overstated = [&log] {
    int count = 0;
    for (int i = 0; i < 10'000; ++i) count += log.Last("other" + std::to_string(i)) > 10 ? 1 : 0;
    return count;
  };
  for (Revision revision = 11; revision < 100'000; ++revision) {
    log.Note(std::to_string(revision), revision);
    if (revision == 2000) EXPECT_LE(overstated(), 10);
  }
  for (Revision revision = 1; revision < 100'000; ++revision) {
    ASSERT_GE(log.Last(std::to_string(revision)), revision);
  }
}

}  // namespace
}  // namespace coterie::kv

// Sorted blocks through the leader's gate and two replicas, of which one crashes and splits.
#include <fmt/format.h>
#include <gtest/gtest.h>

#include <map>
#include <memory>
#include <set>
#include <string>
#include <utility>
#include <vector>

#include "base/random.h"
#include "model/kv/test_support.h"
#include "model/ranges/gate.h"
#include "model/ranges/layout.h"
#include "storage/testing/shared_engine.h"
#include "txn/mutants.h"
#include "txn/parts.h"
#include "txn/range_removal.h"
#include "txn/sorted_block.h"
#include "txn/transaction.h"

namespace coterie::ranges {
namespace {

using kv::testing::MapEngine;
using txn::Reply;
using txn::Request;
using IngestedRows = std::map<std::string, std::string>;

constexpr std::uint64_t kIngestTick = 1U << 16;

/// As RocksDB without its log: a file arrives between two polls and is durable at once, and a batch
/// only after a flush.
class FileEngine final : public storage::Engine {
 public:
  Status Write(storage::Batch batch) override { return live.Write(std::move(batch)); }
  std::unique_ptr<storage::Ingestion> Ingest(storage::SortedRecords records) override {
    if (records.after_earlier_batches) {
      durable_.mutable_content() = live.content();
      ++flushes;
    }
    return std::make_unique<File>(*this, std::move(records));
  }
  Result<std::optional<std::string>> Get(std::string_view key,
                                         const storage::ReadView* view) const override {
    return live.Get(key, view);
  }
  std::unique_ptr<storage::ReadView> View() const override { return nullptr; }
  std::unique_ptr<storage::Iterator> Iterate(std::string lower, std::string upper,
                                             const storage::ReadView* view) const override {
    return live.Iterate(std::move(lower), std::move(upper), view);
  }
  runtime::Task<Status> Flush() override { co_return Ok(); }
  void Reclaim(std::string_view, std::string_view) override {}
  std::uint64_t ApproximateBytes(std::string_view, std::string_view) const override { return 0; }
  void Crash() { live.mutable_content() = durable_.content(); }

  MapEngine live;
  int flushes = 0;

 private:
  class File final : public storage::Ingestion {
   public:
    File(FileEngine& engine, storage::SortedRecords records)
        : engine_(engine), records_(std::move(records)) {}
    Result<bool> Poll() override {
      if (++polls_ == 2) {
        COT_TRY(engine_.live.Write(storage::BatchOf(records_)));
        COT_TRY(engine_.durable_.Write(storage::BatchOf(records_)));
      }
      return polls_ > 2;
    }
    bool flushed_earlier_batches() const override { return records_.after_earlier_batches; }

   private:
    FileEngine& engine_;
    const storage::SortedRecords records_;
    int polls_ = 0;
  };

  MapEngine durable_;
};

IngestedRows RowsOfStore(const Store& store, std::uint64_t at) {
  IngestedRows rows;
  txn::Read read;
  read.set_at(at);
  read.set_seen(at);
  read.mutable_span()->set_begin(store.begin());
  read.mutable_span()->set_end(store.end());
  for (;;) {
    const Reply page = store.Read(read).value();
    if (page.result() != Reply::DONE) return {{"unreadable", ""}};
    for (const txn::Item& item : page.items()) rows[item.key()] = item.value();
    if (page.next().empty()) return rows;
    read.mutable_span()->set_begin(page.next());
  }
}

/// A leader, its log, and a follower that applies the log on the test's request.
class IngestShard {
 public:
  IngestShard() {
    leader.CacheBlocksIn(storage::NewPackedMemory(metrics, 1U << 20));
    follower.CacheBlocksIn(storage::NewPackedMemory(metrics, 4096));
    EXPECT_TRUE(leader.Load(leader_engine));
    gate.Lead(HybridTime(now));
    follower.SetNeighbours(
        {.new_engine = [this](const txn::Split&) -> Result<std::unique_ptr<storage::Engine>> {
           right_engine = std::make_shared<FileEngine>();
           return std::make_unique<storage::SharedEngine>(right_engine);
         },
         .complete = {},
         .moved = {}});
    EXPECT_TRUE(follower.Load(follower_engine));
  }

  /// `owner` 0: versions.
  Request Block(const IngestedRows& rows, std::uint64_t owner = 0, bool in_runs = true) const {
    txn::BlockBuilder block;
    for (const auto& [key, value] : rows) block.Add(key, value);
    Request request;
    request.set_clock(now);
    txn::Ingest& ingest = *request.mutable_ingest();
    ingest.set_block(block.Take());
    *ingest.mutable_span() = txn::Summarize(ingest.block())->span;
    if (owner == 0) return request;
    ingest.mutable_intent()->set_sequence(1);
    txn::Owner& who = *ingest.mutable_intent()->mutable_owner();
    who.mutable_id()->set_number(owner);
    who.set_anchor(rows.begin()->first);
    who.set_alive(now);
    who.set_streams(true);
    who.set_in_runs(in_runs);
    return request;
  }
  Gate::Decision Decide(const Request& request) {
    return gate.Decide(request, HybridTime(now += kIngestTick)).value();
  }
  Reply Finish(const Gate::Decision& decision) {
    if (decision.what != Gate::Decision::Do::kPropose) return decision.reply;
    log.push_back(decision.command.SerializeAsString());
    std::optional<Reply> reply;
    while (!reply) reply = Step(leader);
    gate.Settle(decision.write);
    return *reply;
  }
  Reply Ask(const Request& request) { return Finish(Decide(request)); }
  /// nullopt removes the key.
  Reply Put(const std::string& key, const std::optional<std::string>& value) {
    Request request;
    request.mutable_write()->set_final(true);
    request.mutable_write()->set_may_move(true);
    txn::Mutation& mutation = *request.mutable_write()->add_mutations();
    mutation.set_key(key);
    mutation.set_removed(!value);
    mutation.set_value(value.value_or(""));
    return Ask(request);
  }
  void Resolve(const Request& block, bool committed) {
    Request request;
    txn::Resolve& resolve = *request.mutable_resolve();
    *resolve.mutable_id() = block.ingest().intent().owner().id();
    resolve.set_committed(committed);
    resolve.set_at(now += kIngestTick);
    for (txn::BlockReader reader(block.ingest().block()); reader.Next();)
      resolve.add_keys(std::string(reader.key()));
    EXPECT_EQ(Ask(request).result(), Reply::DONE);
  }
  /// One turn of applying the log.
  std::optional<Reply> Step(Store& store) {
    const LogIndex index = store.applied() + 1;
    const Store::Command command{index, Term(1), log[index.value - 1], true};
    const auto answers = store.Apply({&command, 1}, index, Term(1));
    if (answers.value().empty()) return std::nullopt;
    return static_cast<const Answer&>(*answers->front()).reply;
  }
  bool follower_lags() const { return follower.applied().value < log.size(); }

  std::uint64_t now = std::uint64_t{1'000'000'000} << 16;
  std::vector<std::string> log;
  Metrics metrics;
  FileEngine leader_engine;
  FileEngine follower_engine;
  std::shared_ptr<FileEngine> right_engine;
  Store leader{64};
  Store follower{8};
  Gate gate{leader};
};

// Claim: a block takes one write of the engine beside its file, however many keys it has, and a
// flush only after a command that is neither a block nor a heartbeat.
TEST(Ingestion, ABlockCostsOneFileAndOneWrite) {
  IngestShard shard;
  IngestedRows rows;
  for (int n = 0; n < 500; ++n) rows[fmt::format("a{:03}", n)] = "v";
  ASSERT_EQ(shard.Ask(shard.Block(rows)).result(), Reply::DONE);
  EXPECT_EQ(shard.leader_engine.live.writes, 2U);
  EXPECT_EQ(RowsOfStore(shard.leader, shard.now), rows);
  Request beat;
  *beat.mutable_beat()->mutable_owner() = shard.Block(rows, 1).ingest().intent().owner();
  ASSERT_EQ(shard.Ask(beat).state(), txn::PENDING);
  shard.Ask(shard.Block({{"b", "v"}}));
  EXPECT_EQ(shard.leader_engine.flushes, 1);
  shard.Put("c", "v");
  shard.Ask(shard.Block({{"d", "v"}}));
  EXPECT_EQ(shard.leader_engine.flushes, 2);
}

// Claim: readers wait for a block in flight, and keys that were cached as absent are found after
// it.
TEST(Ingestion, ReadersWaitAndThenSeeIt) {
  IngestShard shard;
  Request read;
  read.mutable_read()->mutable_span()->set_begin("b");
  read.mutable_read()->mutable_span()->set_end(std::string("b\0", 2));
  EXPECT_TRUE(shard.Ask(read).items().empty());
  const Gate::Decision proposed = shard.Decide(shard.Block({{"a", "1"}, {"b", "2"}}));
  EXPECT_EQ(shard.Decide(read).what, Gate::Decision::Do::kWait);
  shard.Finish(proposed);
  EXPECT_EQ(shard.Ask(read).items_size(), 1);
}

// Claim: another transaction's lock or intent anywhere in the span refuses a block, and a block of
// intents that comes twice is answered without a second log entry.
TEST(Ingestion, OthersInTheSpanRefuseIt) {
  IngestShard shard;
  Request lock;
  lock.mutable_lock()->mutable_owner()->mutable_id()->set_number(9);
  lock.mutable_lock()->add_keys("b");
  shard.Ask(lock);
  EXPECT_EQ(shard.Ask(shard.Block({{"a", ""}, {"c", ""}}, 1)).result(), Reply::CHANGED);
  const Request mine = shard.Block({{"e", ""}, {"g", ""}}, 1);
  const Reply first = shard.Ask(mine);
  EXPECT_EQ(shard.Ask(shard.Block({{"d", ""}, {"f", ""}}, 2)).result(), Reply::CHANGED);
  EXPECT_EQ(shard.Put("g", "other").result(), Reply::BLOCKED);
  const Reply second = shard.Ask(mine);
  EXPECT_EQ(second.result(), Reply::DONE);
  EXPECT_EQ(second.at(), first.at());
  EXPECT_EQ(shard.log.size(), 1U);
}

// Claim: a late duplicate brings nothing back, neither after its span was dropped nor after its
// rows were deleted and purged.
TEST(Ingestion, ALateDuplicateBringsNothingBack) {
  IngestShard shard;
  const Request dropped = shard.Block({{"x", "v"}});
  Request removal;
  *removal.mutable_write() = txn::RemovalOf(dropped.ingest().span());
  shard.Ask(removal);
  EXPECT_EQ(shard.Ask(dropped).result(), Reply::CHANGED);
  const Request deleted = shard.Block({{"a", "v"}});
  shard.Ask(deleted);
  shard.Put("a", std::nullopt);
  shard.now += 2 * kHistoryMs * kIngestTick;
  shard.Put("z", "v");
  for (bool more = true; more;) more = shard.leader.PurgeSome(100).value();
  EXPECT_EQ(shard.Ask(deleted).result(), Reply::LATER);
  EXPECT_EQ(RowsOfStore(shard.leader, shard.now), (IngestedRows{{"z", "v"}}));
}

// Claim: every replica refuses a block that is cut off, out of order or outside its span.
TEST(Ingestion, AMalformedBlockStoresNothing) {
  IngestShard shard;
  const Request good = shard.Block({{"a", "1"}, {"b", "2"}});
  const std::string& bytes = good.ingest().block();
  const std::string wider = shard.Block({{"a", "1"}, {"c", "2"}}).ingest().block();
  for (const std::string& block : {bytes.substr(0, bytes.size() - 1), bytes + bytes, wider,
                                   std::string(), std::string(20, '\xff')}) {
    Request bad = good;
    bad.mutable_ingest()->set_block(block);
    EXPECT_EQ(shard.Ask(bad).result(), Reply::CHANGED);
  }
  EXPECT_TRUE(RowsOfStore(shard.leader, shard.now).empty());
}

/// Draws blocks, duplicates, writes and reads, and compares them with maps.
class IngestHistory {
 public:
  explicit IngestHistory(std::uint64_t seed) : random_(seed) {
    split_.mutable_split()->set_at(KeyAt(kKeys / 3));
  }

  /// "": no difference was found.
  std::string Run() {
    for (int step = 0; step < 80; ++step) {
      const std::uint64_t choice = random_.Below(10);
      if (choice < 5) Draw();
      if (choice < 7 && !sent_.empty() && !Send(random_.Below(sent_.size()))) return "a verdict";
      if (choice == 7) PutOne();
      if (choice > 7) ReadAll();
      DriveFollower();
    }
    for (const auto& [at, rows] : reads_) {
      if (RowsOfStore(shard_.leader, at) != rows) return "the past has changed";
    }
    if (RowsOfStore(shard_.leader, shard_.now) != rows_) return "the leader's rows";
    split_.set_clock(shard_.now);
    shard_.log.push_back(split_.SerializeAsString());
    while (shard_.follower_lags()) shard_.Step(shard_.follower);
    Store right;
    EXPECT_TRUE(right.Load(*shard_.right_engine));
    IngestedRows both = RowsOfStore(shard_.follower, shard_.now);
    both.merge(RowsOfStore(right, shard_.now));
    return both == rows_ ? "" : "the follower's rows";
  }

  int stored = 0;
  int refused = 0;
  int crashes_in_files = 0;

 private:
  static constexpr std::uint64_t kKeys = 300;
  struct Sent {
    IngestedRows rows;
    Request request;
    bool commits;
  };

  /// With a zero byte, which a version's record escapes.
  static std::string KeyAt(std::uint64_t n) { return fmt::format("k{}{:03}", '\0', n); }

  void Draw() {
    IngestedRows rows;
    const std::uint64_t first = random_.Below(kKeys);
    for (std::uint64_t n = 1 + random_.Below(5); n > 0; --n)
      rows[KeyAt(first + random_.Below(8))] = std::string(random_.Below(200), 'v');
    const std::uint64_t owner = random_.Chance(0.5) ? sent_.size() + 1 : 0;
    Request request = shard_.Block(rows, owner, random_.Chance(0.7));
    sent_.push_back({std::move(rows), std::move(request), owner == 0 || random_.Chance(0.7)});
  }
  bool Send(std::size_t number) {
    const Sent& sent = sent_[number];
    const txn::Span& span = sent.request.ingest().span();
    const bool vacant = written_.lower_bound(span.begin()) == written_.lower_bound(span.end());
    if ((shard_.Ask(sent.request).result() == Reply::DONE) != vacant) return false;
    ++(vacant ? stored : refused);
    if (vacant && sent.request.ingest().has_intent()) shard_.Resolve(sent.request, sent.commits);
    if (!vacant || !sent.commits) return true;
    for (const auto& [key, value] : sent.rows) {
      rows_[key] = value;
      written_.insert(key);
    }
    return true;
  }
  void PutOne() {
    const std::string key = KeyAt(random_.Below(kKeys));
    const bool removes = random_.Chance(0.3);
    shard_.Put(key, removes ? std::nullopt : std::optional<std::string>("put"));
    written_.insert(key);
    rows_[key] = "put";
    if (removes) rows_.erase(key);
  }
  void ReadAll() {
    Request read;
    read.mutable_read();
    reads_[shard_.Ask(read).at()] = rows_;
  }
  void DriveFollower() {
    for (std::uint64_t turns = random_.Below(8); turns > 0; --turns) {
      if (shard_.follower_lags()) shard_.Step(shard_.follower);
      if (random_.Chance(0.3)) EXPECT_TRUE(shard_.follower.PrepareSplit(split_.split()));
      if (random_.Chance(0.3)) EXPECT_TRUE(shard_.follower.ConvertSome(3));
    }
    if (!random_.Chance(0.04)) return;
    crashes_in_files += shard_.follower.waiting() ? 1 : 0;
    shard_.follower_engine.Crash();
    EXPECT_TRUE(shard_.follower.Load(shard_.follower_engine));
  }

  Random random_;
  IngestShard shard_;
  Request split_;
  std::vector<Sent> sent_;
  IngestedRows rows_;
  std::set<std::string> written_;  // the keys that have a version
  std::map<std::uint64_t, IngestedRows> reads_;
};

// Claim: a block is stored exactly if its span is vacant, no read's past changes, and a replica
// that crashes between files and splits meanwhile ends with the same rows.
TEST(Ingestion, AgreesWithAMap) {
  int stored = 0;
  int refused = 0;
  int crashes_in_files = 0;
  for (std::uint64_t seed = 1; seed <= 30; ++seed) {
    IngestHistory history(seed);
    ASSERT_EQ(history.Run(), "") << "seed " << seed;
    stored += history.stored;
    refused += history.refused;
    crashes_in_files += history.crashes_in_files;
  }
  EXPECT_GT(stored, 300);
  EXPECT_GT(refused, 300);
  EXPECT_GT(crashes_in_files, 5);
}

TEST(Ingestion, MutantsAreKilled) {
  for (const txn::Mutant mutant : {txn::Mutant::kIngestOverRecords, txn::Mutant::kIngestIntoPast,
                                   txn::Mutant::kSplitMissesIngest}) {
    txn::active_mutant = mutant;
    bool killed = false;
    for (std::uint64_t seed = 1; seed <= 30 && !killed; ++seed)
      killed = !IngestHistory(seed).Run().empty();
    txn::active_mutant = txn::Mutant::kNone;
    EXPECT_TRUE(killed) << "mutant " << static_cast<int>(mutant) << " survives";
  }
}

/// Transactions that flush blocks over existing keys, and a follower that converts their runs by
/// file while it crashes and prepares a split.
class BlockFlushHistory {
 public:
  explicit BlockFlushHistory(std::uint64_t seed) : random_(seed) {
    split_.mutable_split()->set_at(DrawKey());
  }

  /// "": no difference was found.
  std::string Run() {
    for (std::uint64_t number = 1; number <= 12; ++number) {
      if (!Transact(number)) return "a transaction's fate";
      if (RowsOfStore(shard_.leader, shard_.now) != rows_) return "the leader's rows";
      if (!DriveFollower()) return "the follower's versions";
    }
    split_.set_clock(shard_.now += 2 * kHistoryMs * kIngestTick);
    shard_.log.push_back(split_.SerializeAsString());
    while (shard_.follower_lags()) shard_.Step(shard_.follower);
    Store right;
    EXPECT_TRUE(right.Load(*shard_.right_engine));
    IngestedRows both;
    std::size_t versions = 0;
    for (Store* side : {&shard_.follower, &right}) {
      for (bool more = true; more;) more = side->PurgeSome(100).value();
      both.merge(RowsOfStore(*side, shard_.now));
      versions += VersionsOf(*side, /*reverse=*/false).size();
    }
    if (both != rows_) return "the follower's rows";
    return versions == rows_.size() ? "" : "garbage is left";
  }

  int blocks = 0;
  int crashes_in_conversions = 0;

 private:
  using Versions = std::multimap<std::string, std::string>;

  static Versions VersionsOf(const Store& store, bool reverse) {
    Versions all;
    const auto at = store.engine().Iterate(kv::layout::KeyPrefix({}), layout::VersionsEnd({}));
    for (reverse ? at->SeekToLast() : at->SeekToFirst(); at->Valid();
         reverse ? at->Prev() : at->Next())
      all.emplace(at->key(), at->value());
    return all;
  }
  std::string DrawKey() { return fmt::format("k{}{:02}", '\0', random_.Below(60)); }
  HybridTime Tick() { return HybridTime(shard_.now += kIngestTick); }
  Reply Noted(Reply reply) {
    if (versions_.size() == shard_.log.size())
      versions_.push_back(VersionsOf(shard_.leader, /*reverse=*/false));
    return reply;
  }

  /// A block may arrive twice, or first in part, as after a split that a merge has undone.
  void Deliver(txn::Transaction& transaction) {
    for (auto calls = transaction.TakeCalls(); !calls.empty(); calls = transaction.TakeCalls()) {
      for (const txn::Transaction::Call& call : calls) {
        const bool is_block = call.request.write().has_block_span();
        if (is_block) sent_.push_back(call.request);
        if (is_block && random_.Chance(0.3)) {
          const txn::Routes halves{{{"", ShardId(0)}, {DrawKey(), ShardId(1)}}};
          Noted(shard_.Ask(txn::Divide(call.request, halves).front().request));
        }
        const Reply reply = Noted(shard_.Ask(call.request));
        blocks += is_block && reply.result() == Reply::DONE ? 1 : 0;
        transaction.Step(call.number, reply);
      }
    }
  }
  /// Returns the keys.
  std::set<std::string> FlushSome(txn::Transaction& transaction, IngestedRows& rows) {
    std::set<std::string> keys;
    while (keys.size() < 6) keys.insert(DrawKey());
    for (const std::string& key : keys) {
      const bool removes = random_.Chance(0.4);
      rows[key] = std::string(random_.Below(3) * 70, static_cast<char>('a' + random_.Below(26)));
      EXPECT_TRUE(removes ? transaction.RemoveRow(key, txn::Departure::DELETED, {})
                          : transaction.Put(key, rows[key]));
      if (removes) rows.erase(key);
    }
    transaction.Flush({}, Tick());
    Deliver(transaction);
    return keys;
  }
  /// It must restart exactly if it writes a key that has changed since its snapshot.
  bool Transact(std::uint64_t number) {
    txn::Id id;
    id.set_number(number);
    txn::Transaction transaction(
        id, txn::Routes{{{"", ShardId(0)}}},
        {.isolation = txn::Isolation::kSnapshot,
         .not_before = Tick(),
         .coordinator = 1,
         .sizes = {.piece_keys = 2, .block_keys = 2, .block_prefix_bytes = 0}});
    const std::string changed = random_.Chance(0.7) ? DrawKey() : "";
    if (!changed.empty()) Noted(shard_.Put(changed, rows_[changed] = "other"));
    IngestedRows rows = rows_;
    sent_.clear();
    for (std::uint64_t flushes = 1 + random_.Below(3); flushes > 0; --flushes) {
      const IngestedRows before = rows;
      const std::uint64_t savepoint = transaction.Mark();
      const bool conflicts = FlushSome(transaction, rows).contains(changed);
      const bool restarts = transaction.fate() == txn::Fate::kRestart;
      if (conflicts || restarts) return conflicts == restarts;
      if (random_.Chance(0.3)) {
        EXPECT_TRUE(transaction.GoBackSome(savepoint, 1));
        transaction.UndoFlushed(savepoint);
        Deliver(transaction);
        rows = before;
      }
      Noted(shard_.Ask(sent_.at(random_.Below(sent_.size()))));
    }
    transaction.Commit(Tick());
    Deliver(transaction);
    rows_ = rows;
    return transaction.fate() == txn::Fate::kCommitted;
  }
  bool DriveFollower() {
    Store& follower = shard_.follower;
    for (int turn = 0; turn < 30; ++turn) {
      if (shard_.follower_lags() && random_.Chance(0.7)) shard_.Step(follower);
      if (random_.Chance(0.2)) EXPECT_TRUE(follower.PrepareSplit(split_.split()));
      if (random_.Chance(0.05)) EXPECT_TRUE(follower.ConvertSome(2));
      if (random_.Chance(0.5)) EXPECT_TRUE(follower.ConvertByFile(2, random_.Below(500)));
      if (random_.Chance(0.05)) {
        EXPECT_TRUE(follower.AbandonConvertedFile());
        EXPECT_FALSE(follower.has_converted_file());
      }
      if (random_.Chance(0.04)) {
        crashes_in_conversions += follower.ingests_conversion() ? 1 : 0;
        shard_.follower_engine.Crash();
        EXPECT_TRUE(follower.Load(shard_.follower_engine));
      }
      if (VersionsOf(follower, random_.Chance(0.5)) != versions_.at(follower.applied().value))
        return false;
    }
    return true;
  }

  Random random_;
  IngestShard shard_;
  Request split_;
  IngestedRows rows_;
  std::vector<Request> sent_;                   // the blocks of the open transaction
  std::vector<Versions> versions_{Versions()};  // the leader's, by log position
};

// Claim: flushed blocks conflict and roll back like single writes, a replica shows the leader's
// versions at each log position whenever it crashes, and the purge finds all that they replaced.
TEST(BlockFlush, AgreesWithAMap) {
  int blocks = 0;
  int crashes_in_conversions = 0;
  for (std::uint64_t seed = 1; seed <= 30; ++seed) {
    BlockFlushHistory history(seed);
    ASSERT_EQ(history.Run(), "") << "seed " << seed;
    blocks += history.blocks;
    crashes_in_conversions += history.crashes_in_conversions;
  }
  EXPECT_GT(blocks, 200);
  EXPECT_GT(crashes_in_conversions, 20);
}

TEST(BlockFlush, MutantsAreKilled) {
  using enum txn::Mutant;
  for (const txn::Mutant mutant : {kBlockOverIntents, kBlockUnchecked, kTrustsUncheckedBlock,
                                   kConvertedTwice, kConvertsBeforeCommit}) {
    txn::active_mutant = mutant;
    bool killed = false;
    for (std::uint64_t seed = 1; seed <= 60 && !killed; ++seed)
      killed = !BlockFlushHistory(seed).Run().empty();
    txn::active_mutant = kNone;
    EXPECT_TRUE(killed) << "mutant " << static_cast<int>(mutant) << " survives";
  }
}

}  // namespace
}  // namespace coterie::ranges

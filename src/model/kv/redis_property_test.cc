// The Redis model against a list of maps: random commands, applied in random groups, with
// checkpoints, purges, evictions, pinned readers and crashes at random points.
#include <gtest/gtest.h>

#include <algorithm>
#include <memory>
#include <vector>

#include "base/knob.h"
#include "base/random.h"
#include "base/testing/test_selection.h"
#include "model/kv/clear.h"
#include "model/kv/key_cache.h"
#include "model/kv/mutants.h"
#include "model/kv/point_reads.h"
#include "model/kv/range_reader.h"
#include "model/kv/redis_test_support.h"
#include "model/kv/snapshot.h"
#include "model/kv/staged_txn.h"
#include "model/kv/table_upkeep.h"
#include "model/kv/unversioned.h"
#include "model/redis/keys/key_record.h"

namespace coterie::kv {
namespace {

using testing::Contents;
using testing::kAll;
using testing::Writes;

/// A log of random commands, with the state at each revision and the outcome of each command.
class DrawnRedisLog {
 public:
  struct Entry {
    std::string command;
    std::optional<bool> succeeds;
  };

  DrawnRedisLog(Random& random, bool converted) : random_(random) {
    states_.assign(2, std::make_shared<Contents>());
    for (int i = 0; converted && i < 150; ++i) PutAsEtcd();
    if (converted) DeleteRange(/*stored=*/false);
    entries.push_back({EncodeSwitchToRedisModel(), true});
    if (converted) {
      Commit({});
      renewed_ = revision();
    } else {
      states_[1] =
          std::make_shared<Contents>(Contents{{redis::ordered::LayoutRecord(), "complete"}});
    }
  }

  void Draw() {
    const std::uint64_t kind = random_.Below(1000);
    if (kind < 15) return DeleteRange(/*stored=*/true);
    if (kind < 25) return Staged();
    if (kind < 27) return KeepHistory();
    if (kind < 60) return Compact(random_.Between(revision() - 20, revision()));
    if (kind < 65) return EndHistory();
    if (kind < 160) return Guarded();
    if (kind < 220) return LoseEffects();
    if (kind < 230 && upgraded()) return Clear();
    ApplyEffects(SomeWrites(random_.Chance(0.05) ? 150 : 5));
  }
  void EndHistory() {
    if (renewed_ == 0) return;
    while (revision() <= renewed_ + 2000) ApplyEffects({{"never stored", std::nullopt}});
    Compact(revision());
  }

  /// Some have zero bytes, and some begin others.
  std::string Key() {
    const std::uint64_t number = random_.Below(random_.Chance(0.6) ? 8 : 200);
    const std::string key = "k" + std::to_string(number / 2);
    return number % 2 == 0 ? key : key + '\0';
  }
  const Contents& At(Revision revision) const { return *states_.at(revision); }
  Revision revision() const { return std::ssize(states_) - 1; }
  /// The last revision up to `upto` that put or deleted `key`.
  Revision LastChange(const std::string& key, Revision upto) const {
    const auto found = changes_.find(key);
    if (found == changes_.end()) return 0;
    const auto after = std::ranges::upper_bound(found->second, upto);
    return after == found->second.begin() ? 0 : *(after - 1);
  }

  /// Of a record that is live at the last revision, without its size.
  Head HeadOf(const std::string& key) const { return heads_.at(key); }

  std::vector<Entry> entries;
  std::size_t upgraded_at = SIZE_MAX;  ///< the entries from here on may be of version 12
  bool patches = false;                ///< staged transactions may have them

 private:
  bool upgraded() const { return entries.size() >= upgraded_at; }
  std::string Value() { return std::to_string(random_.Next()).substr(0, random_.Below(19)); }
  Writes SomeWrites(std::uint64_t max) {
    Writes writes;
    const double puts = random_.Chance(0.2) ? 0.1 : 0.7;
    for (std::uint64_t i = 1 + random_.Below(max); i > 0; --i) {
      writes[Key()] = random_.Chance(puts) ? std::optional(Value()) : std::nullopt;
    }
    return writes;
  }
  void Commit(const Writes& writes) {
    std::shared_ptr<Contents> next = states_.back();
    for (const auto& [key, value] : writes) {
      if (!value && !next->contains(key)) continue;
      if (next == states_.back()) next = std::make_shared<Contents>(*next);
      changes_[key].push_back(revision() + 1);
      Head& head = heads_[key];
      head = {.mod = revision() + 1,
              .create = head.live() ? head.create : revision() + 1,
              .version = value ? head.version + 1 : 0};
      value ? void((*next)[key] = *value) : void(next->erase(key));
    }
    states_.push_back(std::move(next));
  }
  void PutAsEtcd() {
    etcdserverpb::PutRequest put;
    put.set_key(Key());
    put.set_value(Value());
    entries.push_back({EncodePut(put.SerializeAsString()), std::nullopt});
    Commit({{put.key(), put.value()}});
  }
  /// In any order, with splices and replaced versions. A splice changes its value in `writes`.
  std::string ItemsOfVersion12(Writes& writes) {
    std::string items;
    for (auto& [key, value] : writes) {
      const auto old = At(revision()).find(key);
      const bool absent = old == At(revision()).end();
      MiniItem item{.key = key,
                    .absent = absent && random_.Chance(0.7),
                    .fate = value ? MiniItem::kPut : MiniItem::kDeleted};
      if (!absent && random_.Chance(0.7)) item.replaced = HeadOf(key).WithValue(old->second);
      std::string bytes = value.value_or("");
      if (!absent && value && random_.Chance(0.3)) {
        item.fate = MiniItem::kSpliced;
        bytes = Splice(*value = old->second);
      }
      item.value = bytes;
      std::string encoded;
      AppendItem(encoded, item);
      items.insert(random_.Chance(0.5) ? 0 : items.size(), encoded);
    }
    return items;
  }
  std::string Splice(std::string& value) {
    std::string splices;
    for (std::uint64_t i = random_.Below(3); i > 0; --i) {
      const std::size_t offset = random_.Below(value.size() + 1);
      const std::size_t erased = random_.Below(value.size() - offset + 1);
      const std::string inserted = Value();
      AppendSplice(splices, offset, erased, inserted);
      value.erase(offset, erased).insert(offset, inserted);
    }
    return splices;
  }
  void Clear() {
    KeyRanges kept;
    kept.Insert("", "a");
    kept.Insert("k2", "k3");
    Writes writes = SomeWrites(4);
    const bool late = random_.Chance(0.2);
    const std::string items = testing::ItemsOf(writes);
    const std::string writing = EncodeMinitransaction(
        {.decided_at = revision() - (late ? 1 : 0), .then_only = true, .items = items});
    const bool succeeds = !late && renewed_ == 0;
    entries.push_back({EncodeClear(kept, writing), succeeds});
    if (!succeeds) return;
    for (const auto& [key, value] : At(revision())) {
      if (kept.Contains(key)) continue;
      writes.try_emplace(key);
      heads_.erase(key);
    }
    Commit(writes);
  }
  void ApplyEffects(Writes writes) {
    const std::string items =
        upgraded() ? ItemsOfVersion12(writes) : testing::ItemsOf(writes, &At(revision()));
    const Effects effects{.id = random_.Next() | 1,
                          .after_revision = revision(),
                          .after_id = random_.Chance(0.5) ? last_effects_ : 0,
                          .items = items};
    entries.push_back({EncodeEffects(effects), true});
    last_effects_ = effects.id;
    Commit(writes);
  }
  void LoseEffects() {
    const std::string items = testing::ItemsOf(SomeWrites(3));
    const bool late = random_.Chance(0.5);
    entries.push_back({EncodeEffects({.id = 1,
                                      .after_revision = revision() - (late ? 1 : 0),
                                      .after_id = late ? last_effects_ : 2,
                                      .items = items}),
                       false});
  }
  void Guarded() {
    const std::string key = Key();
    const std::string value = Value();
    const bool holds = random_.Chance(0.7);
    const Revision mod = At(revision()).contains(key) ? LastChange(key, revision()) : 0;
    std::string items;
    AppendItem(
        items,
        {.key = key, .compared = holds ? mod : mod + 1, .fate = MiniItem::kPut, .value = value});
    std::string command = EncodeMinitransaction({.items = items});
    AppendOptions(command, {.stored = true});
    entries.push_back({std::move(command), holds});
    if (holds) Commit({{key, value}});
  }
  void DeleteRange(bool stored) {
    const bool all = stored && random_.Chance(0.3);
    const std::string begin = all ? "k" : Key();
    const std::string end = all ? "l" : begin + "5";
    etcdserverpb::TxnRequest txn;
    testing::AddDelete(txn.mutable_success(), begin, end);
    Writes writes = {{"z", Value()}};
    testing::AddPut(txn.mutable_success(), "z", writes["z"].value_or(""));
    for (const auto& [key, value] : At(revision())) {
      if (key >= begin && key < end) writes[key] = std::nullopt;
    }
    entries.push_back(
        {stored ? testing::StoredTxn(txn) : EncodeTxn(txn.SerializeAsString()), true});
    Commit(writes);
  }
  void Staged() {
    Writes writes = SomeWrites(100);
    writes["z"] = Value();
    const std::uint64_t id = random_.Next();
    StagedTxnBuilder builder(id);
    // Deletions of absent records in between spread the writes over several parts.
    std::uint64_t padding = 0;
    const bool overtaken = random_.Chance(0.5);
    for (auto& [key, value] : writes) {
      // The base may be a key that an earlier part changes or deletes.
      const auto base = At(revision()).find(!patches || random_.Chance(0.5) ? key : Key());
      if (patches && !overtaken && value && base != At(revision()).end()) {
        const std::string splices = Splice(*value = base->second);
        builder.WritePatch(
            key, EncodePatch({.base = base->first == key ? "" : base->first, .splices = splices}),
            value->size());
      } else {
        builder.Write(key, value);
      }
      for (int i = 0; i < 20; ++i) builder.Write("p" + std::to_string(++padding), std::nullopt);
    }
    for (std::string& stage : builder.TakeStages()) entries.push_back({std::move(stage), true});
    if (overtaken) ApplyEffects(SomeWrites(5));
    std::string commit = builder.Commit(0, /*then_only=*/false);
    AppendOptions(commit, {.stored = true});
    entries.push_back({std::move(commit), true});
    Commit(writes);
    ApplyEffects(SomeWrites(5));  // takes the steps first
  }
  void KeepHistory() {
    entries.push_back({EncodeKeepHistory(), true});
    if (renewed_ == 0 && revision() > 1) Commit({});
    renewed_ = revision();
  }
  void Compact(Revision at) {
    etcdserverpb::CompactionRequest request;
    request.set_revision(at);
    entries.push_back({EncodeCompaction(request.SerializeAsString()), std::nullopt});
    if (at > renewed_ + 2000) renewed_ = 0;
  }

  Random& random_;
  std::vector<std::shared_ptr<Contents>> states_;  // by revision
  std::map<std::string, std::vector<Revision>> changes_;
  std::map<std::string, Head> heads_;
  Revision renewed_ = 0;
  std::uint64_t last_effects_ = 0;
};

/// After a crash it holds the batches up to a random one. An ingestion lands at a random moment.
class CrashingEngine final : public testing::MapEngine {
 public:
  explicit CrashingEngine(Random& random) : random_(random) {}
  Status Write(storage::Batch batch) override {
    disturbed_ingestion = disturbed_ingestion || ingested_ != nullptr;
    Status written = MapEngine::Write(std::move(batch));
    if (random_.Chance(0.05)) durable_ = content();
    return written;
  }
  std::unique_ptr<storage::Ingestion> Ingest(storage::SortedRecords records) override {
    ingested_ = std::make_unique<storage::SortedRecords>(std::move(records));
    return std::make_unique<SlowIngestion>(*this);
  }
  Status Land() {
    if (ingested_ == nullptr) return Ok();
    storage::Batch batch = storage::BatchOf(*std::exchange(ingested_, nullptr));
    const auto& changes = batch.changes();
    if (std::ranges::adjacent_find(changes, std::greater_equal(), &storage::Batch::Change::key) !=
        changes.end()) {
      return Fail(ErrorCode::kCorruptState, "ingested records are out of order");
    }
    return Write(std::move(batch));
  }
  std::unique_ptr<storage::ReadView> View() const override {
    auto view = std::make_unique<CopiedView>();
    view->engine.mutable_content() = content();
    return view;
  }
  std::unique_ptr<storage::Iterator> Iterate(std::string lower, std::string upper,
                                             const storage::ReadView* view) const override {
    if (view == nullptr) return MapEngine::Iterate(std::move(lower), std::move(upper), nullptr);
    return static_cast<const CopiedView*>(view)->engine.Iterate(lower, upper, nullptr);
  }
  void Crash() {
    ingested_.reset();
    if (random_.Chance(0.5)) durable_ = content();
    mutable_content() = durable_;
  }

  bool disturbed_ingestion = false;

 private:
  struct CopiedView final : storage::ReadView {
    testing::MapEngine engine;
  };
  struct SlowIngestion final : storage::Ingestion {
    explicit SlowIngestion(CrashingEngine& of) : engine(of) {}
    Result<bool> Poll() override { return engine.ingested_ == nullptr; }
    CrashingEngine& engine;
  };

  Random& random_;
  std::unique_ptr<storage::SortedRecords> ingested_;
  Map durable_;
};

/// Each step returns the first difference as an error.
class RedisModelRun {
 public:
  RedisModelRun(std::uint64_t seed, bool patches)
      : random_(seed), log_(random_, seed % 3 == 0), engine_(random_) {
    log_.patches = patches;
    if (seed % 5 != 0) log_.upgraded_at = log_.entries.size() + random_.Below(60);
  }

  Status Run() {
    for (int i = 0; i < 250; ++i) log_.Draw();
    log_.EndHistory();
    COT_TRY(Open());
    for (int crashes = 0; store_->applied().value < log_.entries.size();) {
      COT_TRY(ApplySome());
      if (random_.Chance(0.3)) COT_TRY(engine_.Land());
      COT_TRY(ChangeMemory());
      if (random_.Chance(0.25)) COT_TRY(CheckpointSome(*store_, 1 + random_.Below(20)));
      if (random_.Chance(0.3)) COT_TRY(store_->PurgeSome(1 + random_.Below(200)));
      if (random_.Chance(0.05)) snapshots_.push_back(std::make_unique<Snapshot>(*store_));
      if (random_.Chance(0.3)) COT_TRY(CompareSnapshot());
      if (random_.Chance(0.05)) COT_TRY(CompareHistory());
      if (crashes < 8 && random_.Chance(0.04)) {
        ++crashes;
        store_.reset();  // an ingestion may outlive it
        if (random_.Chance(0.5)) COT_TRY(engine_.Land());
        engine_.Crash();
        COT_TRY(Open());
        COT_TRY(RequireNoOrphans());
      }
      COT_TRY(CompareReads());
    }
    return CompareEngine();
  }

 private:
  Status Require(bool holds, const std::string& what) const {
    if (holds) return Ok();
    return Fail(ErrorCode::kCorruptState, what + " at " + std::to_string(store_->revision()));
  }
  Status Open() {
    snapshots_.clear();
    StoreOptions options;
    options.key_cache = memory_ = std::make_shared<KeyCacheMemory>(DrawCapacity());
    options.apply_records_max = random_.Chance(0.8) ? 100 : 0;
    store_ = std::make_unique<Store>(executor_, options);
    return store_->Load(engine_);
  }
  /// After a restart, only a paused command may have versions above the revision, at the next one.
  Status RequireNoOrphans() const {
    const auto is_orphan = [this](const auto& stored) {
      const auto name = layout::ParseKeyRecord(stored.first);
      return name && name->revision > store_->revision() + 1;
    };
    return Require(std::ranges::none_of(engine_.content(), is_orphan), "an orphaned version");
  }
  std::size_t DrawCapacity() { return random_.Chance(0.5) ? random_.Below(40'000) : 1 << 20; }
  Status ChangeMemory() {
    if (random_.Chance(0.1)) memory_->resident()->Resize(DrawCapacity());
    COT_TRY(TendTable(*store_, 1 + random_.Below(50)));
    return Ok();
  }
  Status ApplySome() {
    std::vector<model::StateMachine::Command> commands;
    LogIndex index = store_->applied();
    const bool idle = log_.entries[index.value].command.contains("never stored");
    for (std::uint64_t i = idle ? 500 : 1 + random_.Below(4);
         i > 0 && index.value < log_.entries.size(); --i) {
      const std::string& command = log_.entries[index.value].command;
      if (idle && !command.contains("never stored")) break;
      commands.push_back({++index, Term(1), command, true});
    }
    COT_ASSIGN(const auto answers, store_->Apply(commands, index, Term(1)));
    for (std::size_t i = 0; i < answers.size(); ++i) {
      const std::optional<bool> expected = log_.entries[commands[i].index.value - 1].succeeds;
      if (!expected) continue;
      COT_ASSIGN(const auto response, static_cast<const Answer&>(*answers[i]).response);
      const bool succeeded = std::get<etcdserverpb::TxnResponse>(response).succeeded();
      COT_TRY(Require(succeeded == *expected, "an outcome"));
    }
    return Ok();
  }
  /// The switch of an empty store changes its first revision.
  const Contents& Expected(Revision revision) const {
    static const Contents nothing;
    return store_->applied() == LogIndex() ? nothing : log_.At(revision);
  }
  Status CompareReads() {
    const Revision revision = store_->revision();
    COT_TRY(Require(revision <= log_.revision(), "the revision"));
    const Contents& expected = Expected(revision);
    const std::string key = log_.Key();
    const auto found = expected.find(key);
    std::optional<std::string> value;
    COT_TRY(store_->VisitRange(key, "", [&](auto, std::string_view stored, Revision) {
      value = stored;
      return false;
    }));
    COT_TRY(Require(found == expected.end() ? !value : value == found->second, "a point read"));
    if (HasRedisModel(*store_)) {
      COT_ASSIGN(const auto view, ReadRecord(*store_, key));
      COT_TRY(Require(view ? value == view->value : !value, "a view"));
    }
    COT_ASSIGN(const Revision changed, store_->LastChange(key));
    const Revision truth = log_.LastChange(key, revision);
    COT_TRY(Require(value ? changed == truth : changed >= truth || !HasRedisModel(*store_),
                    "the last change"));
    if (random_.Chance(0.7)) return Ok();
    COT_TRY(Require(testing::StoredContents(*store_) == expected, "a scan"));
    const RecordTotals* const totals = TotalsOf(*store_);
    COT_TRY(Require(totals == nullptr || *totals == testing::TotalsOfContents(expected), "totals"));
    std::vector<Contents::value_type> backwards;
    COT_TRY(RangeReader::VisitBackwards(*store_, kAll, key, [&](auto name, auto stored, Revision) {
      backwards.emplace_back(name, stored);
      return true;
    }));
    return Require(std::equal(backwards.rbegin(), backwards.rend(), expected.begin(),
                              expected.lower_bound(key)),
                   "a reverse scan");
  }
  Status CompareSnapshot() {
    if (snapshots_.empty()) return Ok();
    const auto snapshot = snapshots_.begin() + random_.Between(0, std::ssize(snapshots_) - 1);
    Contents contents;
    for (Snapshot::Range range{.begin = kAll, .end = kAll, .backwards = random_.Chance(0.5)};
         !range.done;) {
      COT_ASSIGN(const auto entries, (*snapshot)->ReadSome(range, 40));
      for (const Snapshot::Entry& entry : entries) contents[entry.key] = entry.value;
    }
    COT_TRY(Require(contents == log_.At((*snapshot)->revision()), "a snapshot"));
    const std::string key = log_.Key();
    Snapshot::Range one{.begin = key};
    COT_ASSIGN(const auto found, (*snapshot)->ReadSome(one, 1));
    COT_TRY(Require(found.size() == contents.count(key) &&
                        (found.empty() || found.front().value == contents.at(key)),
                    "a pinned point read"));
    if (random_.Chance(0.4)) snapshots_.erase(snapshot);
    return Ok();
  }
  /// The state at the compacted revision and the events since give the current state.
  Status CompareHistory() {
    if (!KeepsHistory(*store_) || store_->applied() == LogIndex()) return Ok();
    Store::VisitProgress progress{.revision = std::max<Revision>(store_->compact_revision(), 1)};
    Contents contents;
    while (!progress.done) {
      COT_TRY(store_->VisitSome(kAll, kAll, progress, 64, [&](auto key, auto value, Revision) {
        return contents.emplace(key, value).second;
      }));
    }
    COT_TRY(Require(contents == log_.At(progress.revision), "an old revision"));
    const auto watcher =
        store_->Watch({.key = kAll, .range_end = kAll, .start = progress.revision + 1}, wake_);
    while (watcher->pending()) {
      COT_ASSIGN(const auto polled, watcher->Poll(1000));
      for (const mvccpb::Event& event : polled.events) {
        contents[event.kv().key()] = event.kv().value();
        if (event.type() == mvccpb::Event::DELETE) contents.erase(event.kv().key());
      }
    }
    return Require(contents == log_.At(store_->revision()), "the events");
  }
  /// In the end the engine has one version of each record, and no version lists.
  Status CompareEngine() {
    snapshots_.clear();
    COT_TRY(Require(!engine_.disturbed_ingestion, "a write during an ingestion"));
    COT_TRY(engine_.Land());
    COT_TRY(store_->Checkpoint());
    for (bool more = true; more;) {
      COT_ASSIGN(more, store_->PurgeSome(1000));
    }
    COT_TRY(Require(store_->purge_progress().backlog == 0, "the backlog"));
    COT_TRY(Open());
    const Contents& expected = log_.At(log_.revision());
    COT_TRY(Require(testing::StoredContents(*store_) == expected, "the final state"));
    COT_TRY(Require(testing::RecordsInSpace(engine_, 'k') == expected.size(), "the versions"));
    COT_TRY(Require(testing::RecordsInSpace(engine_, 'g') == 0, "the version lists"));
    COT_TRY(CompareHeads());
    memory_->resident()->Resize(1 << 20);
    testing::FinishTableWork(*store_);
    const std::size_t reads = engine_.gets + engine_.steps;
    for (int i = 0; i < 10; ++i) COT_TRY(CompareReads());
    COT_TRY(Require(engine_.gets + engine_.steps == reads, "a read of the engine"));
    store_.reset();
    memory_->resident()->Resize(0);
    const runtime::CacheUse use = memory_->resident()->use();
    if (use.bytes != 0 || use.pinned != 0) return Fail(ErrorCode::kCorruptState, "memory is left");
    return Ok();
  }
  Status CompareHeads() const {
    std::string scratch;
    for (const auto& [record, value] : engine_.content()) {
      const auto name = layout::ParseKeyRecord(record);
      if (!name) continue;
      const std::string key(layout::UserKey(name->prefix, scratch).value());
      if (key == redis::ordered::LayoutRecord()) continue;
      COT_TRY(
          Require(ParseStoredVersion(record, value).value().head == log_.HeadOf(key), "a head"));
    }
    return Ok();
  }

  Random random_;
  DrawnRedisLog log_;
  CrashingEngine engine_;
  testing::IdleExecutor executor_;
  runtime::Notification wake_{executor_};
  std::shared_ptr<KeyCacheMemory> memory_;
  std::unique_ptr<Store> store_;
  std::vector<std::unique_ptr<Snapshot>> snapshots_;
};

/// "" if there is none. Every other seed runs with tiny knobs.
std::string FirstRedisModelDifference(std::uint64_t seeds, bool patches = false) {
  const std::uint64_t knobs = knob_seed;
  std::string difference;
  for (std::uint64_t seed = 1; seed <= seeds && difference.empty(); ++seed) {
    knob_seed = seed % 2 == 0 ? seed : 0;
    const Status same = RedisModelRun(seed, patches).Run();
    if (!same) difference = "seed " + std::to_string(seed) + ": " + same.error().message;
  }
  knob_seed = knobs;
  return difference;
}

TEST(RedisModelProperty, AgreesWithTheNaiveModelAcrossCrashes) {
  EXPECT_EQ(FirstRedisModelDifference(60), "");
}

TEST(RedisModelProperty, PatchesAreAppliedOnceAcrossCrashes) {
  EXPECT_EQ(FirstRedisModelDifference(60, /*patches=*/true), "");
}

// A mutant may break an assertion of the store before a comparison sees it.
TEST(RedisModelProperty, MutantsDie) {
  const TestSelection tests{{"model/kv/redis_property_test.cc"}, "RedisModelProperty.AgreesWith*"};
  for (const Mutant mutant :
       {Mutant::kAbsorbPinned, Mutant::kAbsorbCheckpointed, Mutant::kKeepOrphans,
        Mutant::kPurgeEarly, Mutant::kForgetStoredDeleted, Mutant::kIgnorePredecessor,
        Mutant::kForgetDeletions, Mutant::kStayComplete, Mutant::kLoadPastEviction,
        Mutant::kKeepOldVersion, Mutant::kKeepUnversioned, Mutant::kOverwritePinned,
        Mutant::kOverwriteUnpurged, Mutant::kClearPinned, Mutant::kForgetCleared}) {
    EXPECT_TRUE(Detects(tests, active_mutant, mutant)) << static_cast<int>(mutant) << " survives";
  }
}

}  // namespace
}  // namespace coterie::kv

#include <algorithm>
#include <functional>
#include <optional>
#include <utility>

#include "base/assert.h"
#include "base/coding.h"
#include "runtime/sync.h"
#include "storage/durable_dir.h"
#include "storage/engine.h"
#include "storage/engine_incremental.h"
#include "storage/space.h"
#include "storage/version_map.h"

namespace coterie::storage {
namespace {

using runtime::Task;
using runtime::World;

// The file: magic, format version, then count x (key, value) length-prefixed, then CRC32C of all
// before. In kIncrementalFormat, a generation follows the format version.
constexpr std::string_view kMagic = "COTMEMEN";
constexpr std::uint32_t kFormat = 1;
constexpr std::uint32_t kIncrementalFormat = 2;
// The file of changes: magic, the generation of the state that they follow, (kind, key, value) for
// each change, then CRC32C. It is replaced, not appended to, so damage never looks like a torn
// tail.
constexpr std::string_view kChangesMagic = "COTMEMCH";
constexpr std::size_t kBlockBytes = 4096;  // the least that writing a file costs
constexpr std::size_t kFileBytesMax = std::size_t{16} << 30;

class PinnedView final : public ReadView {
 public:
  explicit PinnedView(VersionMap& map) : map_(map), sequence_(map.Pin()) {}
  ~PinnedView() override { map_.Unpin(sequence_); }
  VersionMap::Sequence sequence() const { return sequence_; }

 private:
  VersionMap& map_;
  VersionMap::Sequence sequence_;
};

VersionMap::Sequence SequenceOf(const ReadView& view) {
  return static_cast<const PinnedView&>(view).sequence();
}

/// Its view, or else a pin of its own, keeps the cell it stands on from being collected under it.
class MapIterator final : public Iterator {
 public:
  MapIterator(VersionMap& map, std::string lower, std::string upper, const ReadView* view)
      : map_(map), lower_(std::move(lower)), upper_(std::move(upper)), at_(map.map().end()) {
    if (view == nullptr) pin_.emplace(map);
    sequence_ = view != nullptr ? SequenceOf(*view) : pin_->sequence();
  }

  bool Valid() const override { return value_ != nullptr; }
  void Seek(std::string_view key) override {
    at_ = map_.map().lower_bound(key < std::string_view(lower_) ? std::string_view(lower_) : key);
    SettleForward();
  }
  void SeekForPrev(std::string_view key) override {
    if (!upper_.empty() && key >= std::string_view(upper_)) return SeekToLast();
    SettleBackward(map_.map().upper_bound(key));
  }
  void SeekToFirst() override { Seek(lower_); }
  void SeekToLast() override {
    SettleBackward(upper_.empty() ? map_.map().end() : map_.map().lower_bound(upper_));
  }
  void Next() override {
    COT_ASSERT(Valid());
    ++at_;
    SettleForward();
  }
  void Prev() override {
    COT_ASSERT(Valid());
    SettleBackward(at_);
  }
  std::string_view key() const override {
    COT_ASSERT(Valid());
    return at_->first;
  }
  std::string_view value() const override {
    COT_ASSERT(Valid());
    return *value_;
  }
  Status status() const override { return Ok(); }

 private:
  void SettleForward() {
    for (value_ = nullptr; at_ != map_.map().end(); ++at_) {
      if (!upper_.empty() && at_->first >= upper_) return;
      value_ = VersionMap::ValueAt(at_->second, sequence_);
      if (value_ != nullptr) return;
    }
  }
  /// To the last visible key before `end`.
  void SettleBackward(VersionMap::Map::const_iterator end) {
    value_ = nullptr;
    while (end != map_.map().begin()) {
      --end;
      if (end->first < lower_) return;
      value_ = VersionMap::ValueAt(end->second, sequence_);
      if (value_ == nullptr) continue;
      at_ = end;
      return;
    }
  }

  VersionMap& map_;
  std::optional<PinnedView> pin_;
  std::string lower_;
  std::string upper_;
  VersionMap::Sequence sequence_ = 0;
  VersionMap::Map::const_iterator at_;
  const std::string* value_ = nullptr;
};

/// Passes through the states of a file that another thread adds, one at each poll: not there yet,
/// visible, and reported.
class MapIngestion final : public Ingestion {
 public:
  MapIngestion(VersionMap& map, Counter& ingested, SortedRecords records)
      : map_(map), ingested_(ingested), records_(std::move(records)) {}
  Result<bool> Poll() override {
    if (++polls_ == 2) {
      Batch batch = BatchOf(records_);
      COT_ASSERT(std::ranges::adjacent_find(batch.changes(), std::greater_equal(),
                                            &Batch::Change::key) == batch.changes().end());
      ingested_.Add(batch.changes().size());
      map_.Apply(std::move(batch));
    }
    return polls_ > 2;
  }

 private:
  VersionMap& map_;
  Counter& ingested_;
  const SortedRecords records_;
  int polls_ = 0;
};

class MemoryEngine final : public Engine {
 public:
  MemoryEngine(World& world, const std::string& dir, std::function<bool()> incremental)
      : world_(world),
        path_(dir + "/state"),
        changes_path_(dir + "/changes"),
        incremental_(std::move(incremental)),
        flushed_(world.executor()),
        written_(world.metrics().counter(Metric::kEngineWrittenRecords)),
        ingested_(world.metrics().counter(Metric::kEngineIngestedRecords)),
        told_(world.metrics().AddSource([this](MetricSamples& out) {
          out.Add(Metric::kEngineBytes, map_.bytes());
          out.Add(Metric::kEngineFlushes, flushes_);
          out.Add(Metric::kEngineCompactions, 0);
          out.Add(Metric::kEngineStalls, 0);
        })) {}

  Status Write(Batch batch) override {
    written_.Add(batch.changes().size());
    RecordChanges(batch);
    map_.Apply(std::move(batch));
    return Ok();
  }
  std::unique_ptr<Ingestion> Ingest(SortedRecords records) override {
    incremental_ = nullptr;  // its records do not pass through Write
    changes_.reset();
    return std::make_unique<MapIngestion>(map_, ingested_, std::move(records));
  }
  Result<std::optional<std::string>> Get(std::string_view key,
                                         const ReadView* view) const override {
    const std::string* value = map_.Find(key, view != nullptr ? SequenceOf(*view) : map_.last());
    if (value == nullptr) return std::optional<std::string>();
    return std::optional<std::string>(*value);
  }
  std::unique_ptr<ReadView> View() const override { return std::make_unique<PinnedView>(map_); }
  std::unique_ptr<Iterator> Iterate(std::string lower, std::string upper,
                                    const ReadView* view) const override {
    return std::make_unique<MapIterator>(map_, std::move(lower), std::move(upper), view);
  }
  void Reclaim(std::string_view, std::string_view) override {}
  std::uint64_t ApproximateBytes(std::string_view lower, std::string_view upper) const override {
    if (lower.empty() && upper.empty()) return map_.bytes();
    std::uint64_t bytes = 0;
    const auto it = Iterate(std::string(lower), std::string(upper), nullptr);
    for (it->SeekToFirst(); it->Valid(); it->Next()) bytes += it->key().size() + it->value().size();
    return bytes;
  }

  Task<Status> Flush() override {
    while (flushing_) co_await flushed_.Wait();  // one temporary file
    if (durable_ == map_.last()) co_return Ok();
    // The frame may end while it waits: the next one must not wait for it.
    struct Flushing {
      explicit Flushing(MemoryEngine& e) : engine(e) { engine.flushing_ = true; }
      ~Flushing() {
        engine.flushing_ = false;
        engine.flushed_.NotifyAll();
      }
      MemoryEngine& engine;
    } const flushing(*this);
    VersionMap::Sequence sequence = map_.last();
    Status replaced = co_await Persist();
    while (!replaced && IsForSpace(replaced.error().code)) {
      co_await AwaitSpace(world_, path_, replaced.error());
      sequence = map_.last();
      replaced = co_await Persist();
    }
    world_.Clear(ConditionKind::kDiskFull, path_);
    if (replaced) durable_ = sequence;
    if (replaced) ++flushes_;
    co_return replaced;
  }

  Task<Status> Load() {
    COT_CO_ASSIGN(const bool exists, co_await world_.disk().Exists(path_));
    if (!exists) co_return Ok();
    COT_CO_ASSIGN(auto content, co_await runtime::ReadFile(world_.disk(), path_, kFileBytesMax));
    // What the page cache shows need not be durable: the process before may have died between the
    // rename and the sync of the directory. The first Flush writes it again.
    COT_CO_TRY(Decode(content));
    if (generation_ == 0) co_return Ok();
    COT_CO_ASSIGN(const bool changed, co_await world_.disk().Exists(changes_path_));
    if (!changed) co_return Ok();
    COT_CO_ASSIGN(content, co_await runtime::ReadFile(world_.disk(), changes_path_, kFileBytesMax));
    co_return DecodeChanges(content);
  }

 private:
  void RecordChanges(const Batch& batch) {
    if (!changes_) return;
    for (const Batch::Change& change : batch.changes()) {
      changes_->push_back(static_cast<char>(change.kind));
      PutLengthPrefixed(*changes_, change.key);
      PutLengthPrefixed(*changes_, change.value);
    }
    if (changes_->size() > changes_budget_) changes_.reset();
  }

  // The whole state is written again once the files of changes have cost as much as that does.
  Task<Status> Persist() {
    if (state_durable_ && changes_ && changes_->size() + kBlockBytes <= changes_budget_) {
      changes_budget_ -= changes_->size() + kBlockBytes;
      std::string content(kChangesMagic);
      PutFixed64(content, generation_);
      content += *changes_;
      PutFixed32(content, Crc32c(content));
      co_return co_await runtime::ReplaceFile(world_.disk(), changes_path_, std::move(content));
    }
    const bool incremental = incremental_ && incremental_();
    // A new generation also voids the file of changes that an earlier one has left.
    if (incremental || generation_ != 0) ++generation_;
    std::string content = Encode();
    changes_ = incremental ? std::optional(std::string()) : std::nullopt;
    changes_budget_ = content.size();
    state_durable_ = false;
    Status replaced = co_await runtime::ReplaceFile(world_.disk(), path_, std::move(content));
    state_durable_ = replaced.has_value();
    co_return replaced;
  }

  std::string Encode() const {
    std::string out(kMagic);
    PutFixed32(out, generation_ == 0 ? kFormat : kIncrementalFormat);
    if (generation_ != 0) PutFixed64(out, generation_);
    const std::size_t count_at = out.size();
    PutFixed64(out, 0);
    std::uint64_t count = 0;
    for (const auto& [key, cell] : map_.map()) {
      const std::string* value = VersionMap::ValueAt(cell, map_.last());
      if (value == nullptr) continue;
      PutLengthPrefixed(out, key);
      PutLengthPrefixed(out, *value);
      ++count;
    }
    StoreFixed64(out.data() + count_at, count);
    PutFixed32(out, Crc32c(out));
    return out;
  }

  Status Corrupt(std::string_view what) const {
    return Fail(ErrorCode::kCorruptState, path_ + ": " + std::string(what));
  }

  Status Decode(std::string_view in) {
    constexpr std::size_t kHeader = kMagic.size() + 4 + 8;
    if (in.size() < kHeader + 4 || !in.starts_with(kMagic)) return Corrupt("not an engine's file");
    const std::uint32_t crc = LoadFixed32(in.data() + in.size() - 4);
    in.remove_suffix(4);
    if (Crc32c(in) != crc) return Corrupt("checksum mismatch");
    in.remove_prefix(kMagic.size());
    const std::uint32_t format = *GetFixed32(in);
    if (format > kIncrementalFormat) {
      return Fail(ErrorCode::kNewerData, path_ + " has a newer format");
    }
    if (format == kIncrementalFormat) {
      generation_ = *GetFixed64(in);
      if (in.size() < 8) return Corrupt("the header is cut off");
    }
    std::uint64_t left = *GetFixed64(in);
    Batch batch;
    for (; left > 0; --left) {
      const auto key = GetLengthPrefixed(in);
      if (!key) return Corrupt("a key is cut off");
      const auto value = GetLengthPrefixed(in);
      if (!value) return Corrupt("a value is cut off");
      batch.Put(std::string(*key), std::string(*value));
    }
    if (!in.empty()) return Corrupt("bytes after the last value");
    map_.Apply(std::move(batch));
    return Ok();
  }

  Status DecodeChanges(std::string_view in) {
    const auto corrupt = [this](std::string_view what) -> Status {
      return Fail(ErrorCode::kCorruptState, changes_path_ + ": " + std::string(what));
    };
    if (in.size() < kChangesMagic.size() + 8 + 4 || !in.starts_with(kChangesMagic)) {
      return corrupt("not a file of changes");
    }
    const std::uint32_t crc = LoadFixed32(in.data() + in.size() - 4);
    in.remove_suffix(4);
    if (Crc32c(in) != crc) return corrupt("checksum mismatch");
    in.remove_prefix(kChangesMagic.size());
    const std::uint64_t generation = GetFixed64(in).value_or(0);
    if (generation < generation_) return Ok();  // the state includes them
    if (generation > generation_) return corrupt("it follows a state that is missing");
    Batch batch;
    while (!in.empty()) {
      const auto kind = static_cast<Batch::Kind>(in.front());
      in.remove_prefix(1);
      const auto key = GetLengthPrefixed(in);
      const auto value = GetLengthPrefixed(in);
      if (!key || !value) return corrupt("a change is cut off");
      if (kind == Batch::Kind::kPut) {
        batch.Put(std::string(*key), std::string(*value));
      } else if (kind == Batch::Kind::kDelete) {
        batch.Delete(std::string(*key));
      } else if (kind == Batch::Kind::kDeleteRange) {
        batch.DeleteRange(std::string(*key), std::string(*value));
      } else if (kind == Batch::Kind::kMerge) {
        batch.Merge(std::string(*key), std::string(*value));
      } else {
        return corrupt("a change has an unknown kind");
      }
    }
    map_.Apply(std::move(batch));
    return Ok();
  }

  World& world_;
  const std::string path_;
  const std::string changes_path_;
  std::function<bool()> incremental_;   // may be empty
  std::uint64_t generation_ = 0;        // of the state's file; 0: it has kFormat
  bool state_durable_ = false;          // this process has written that generation
  std::optional<std::string> changes_;  // since that file; nullopt: they are not recorded
  std::size_t changes_budget_ = 0;      // bytes that files of changes may still cost
  mutable VersionMap map_;              // pins come and go under const reads
  VersionMap::Sequence durable_ = 0;
  bool flushing_ = false;
  std::uint64_t flushes_ = 0;
  runtime::Notification flushed_;
  Counter& written_;
  Counter& ingested_;
  const std::shared_ptr<const Metrics::Source> told_;
};

Task<Result<std::unique_ptr<Engine>>> OpenMemoryEngine(World& world, std::string dir,
                                                       std::function<bool()> incremental) {
  COT_CO_TRY(co_await MakeDirDurable(world.disk(), dir));
  auto engine = std::make_unique<MemoryEngine>(world, dir, std::move(incremental));
  COT_CO_TRY(co_await engine->Load());
  co_return std::unique_ptr<Engine>(std::move(engine));
}

}  // namespace

EngineFactory MemoryEngineFactory() { return IncrementalEngineFactory(nullptr); }

EngineFactory IncrementalEngineFactory(std::function<bool()> allowed) {
  return [allowed = std::move(allowed)](World& world, std::string dir) {
    return OpenMemoryEngine(world, std::move(dir), allowed);
  };
}

}  // namespace coterie::storage

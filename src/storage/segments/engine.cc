#include "storage/segments/engine.h"

#include <algorithm>
#include <set>
#include <utility>

#include "base/knob.h"
#include "storage/segments/collector.h"
#include "storage/segments/iterator.h"

namespace coterie::storage::segments {
namespace {

constexpr Knob kSeparatedBytesMin("storage.segment_value_bytes", 4096, 9);
constexpr Knob kSegmentBytes("storage.segment_bytes", 64u << 20, 16u << 10);
constexpr Knob kReadCacheBytesMax("storage.segment_cache_bytes", 4u << 20, 256);

struct OverlaidView final : ReadView {
  std::unique_ptr<ReadView> inner;
  Overlay overlay;
};

Result<SegmentSet> IndexedSegments(const Engine& inner) {
  SegmentSet segments;
  const auto at = inner.Iterate(std::string(kIndexPrefix), {});
  for (at->SeekToLast(); at->Valid();) {
    COT_ASSIGN(const IndexBlock block, DecodeIndexBlock(at->key(), at->value()));
    const Extent& last = block.back().extent;
    segments[last.file] = std::make_shared<Segment>(Segment{last.end()});
    at->SeekForPrev(IndexKey(last.file));
  }
  COT_TRY(at->status());
  return segments;
}

runtime::Task<Result<std::set<std::uint64_t>>> ListFiles(runtime::Disk* disk, std::string dir) {
  std::set<std::uint64_t> files;
  COT_CO_ASSIGN(const bool exists, co_await disk->Exists(dir));
  if (!exists) co_return files;
  COT_CO_ASSIGN(const auto names, co_await disk->List(dir));
  for (const std::string& name : names) {
    if (const auto file = ParseFileName(name)) files.insert(*file);
  }
  co_return files;
}

}  // namespace

runtime::Task<Result<std::unique_ptr<SegmentEngine>>> SegmentEngine::Open(runtime::World* world,
                                                                          EngineFactory inner,
                                                                          std::string dir,
                                                                          Options options) {
  COT_CO_ASSIGN(auto records, co_await inner(*world, dir));
  dir.append("/").append(kDirectoryName);
  COT_CO_ASSIGN(SegmentSet segments, IndexedSegments(*records));
  COT_CO_ASSIGN(auto orphans, co_await ListFiles(&world->disk(), dir));
  const std::uint64_t last_file = orphans.empty() ? 0 : *orphans.rbegin();
  for (const auto& [file, segment] : segments) {
    if (orphans.erase(file) != 0) continue;
    co_return Fail(ErrorCode::kCorruptState, FilePath(dir, file) + " is missing");
  }
  std::unique_ptr<SegmentEngine> engine(new SegmentEngine(*world, std::move(records),
                                                          std::move(dir), std::move(options),
                                                          std::move(segments), last_file));
  engine->scope_.Spawn(engine->CommitLoop());
  engine->scope_.Spawn(engine->collector_->Run(std::move(orphans)));
  co_return std::move(engine);
}

SegmentEngine::SegmentEngine(runtime::World& world, std::unique_ptr<Engine> inner, std::string dir,
                             Options options, SegmentSet segments, std::uint64_t last_file)
    : world_(world),
      inner_(std::move(inner)),
      dir_(std::move(dir)),
      options_(std::move(options)),
      segments_(std::make_shared<SegmentSet>(std::move(segments))),
      work_(world.executor()),
      progress_(world.executor()),
      pressure_(world),
      reader_(world, dir_, std::min(kReadCacheBytesMax.value(), options_.pending_bytes_max / 4)),
      writer_(world, dir_, last_file, kSegmentBytes.value()),
      collector_(std::make_unique<Collector>(*this)),
      metrics_(world.metrics().AddSource([this](MetricSamples& out) {
        const std::uint64_t bytes = SegmentBytes();
        out.Add(Metric::kSegmentBytes, bytes);
        out.Add(Metric::kSegmentFiles, segments_->size());
        out.Add(Metric::kEngineBytes, bytes + PendingBytes());
        out.Add(Metric::kEngineStalls, stalls_);
      })) {}

SegmentEngine::~SegmentEngine() = default;

bool SegmentEngine::IsSeparated(std::string_view key, std::size_t value_bytes) const {
  return value_bytes > kHeadBytes && value_bytes >= kSeparatedBytesMin.value() &&
         options_.separates(key);
}

Status SegmentEngine::WriteShared(Batch batch, std::vector<ValueRest> rests) {
  COT_TRY(health_);
  // No batch overtakes a pending one, because a crash must leave a prefix of them.
  bool waits = committed_ < written_;
  for (const Batch::Change& change : batch.changes()) {
    if (change.kind == Batch::Kind::kMerge) {
      return Fail(ErrorCode::kUnimplemented, "a merge in an engine with segments");
    }
    if (change.kind == Batch::Kind::kPut) {
      waits = waits || IsPointer(change.value) || IsSeparated(change.key, change.value.size());
    } else if (change.kind == Batch::Kind::kDeleteRange || options_.separates(change.key)) {
      collector_->Wake();
    }
  }
  for (const ValueRest& rest : rests) {
    const Batch::Change& put = batch.changes()[rest.change];
    waits = waits || IsSeparated(put.key, put.value.size() + rest.bytes.size());
  }
  if (!waits) return inner_->WriteShared(std::move(batch), std::move(rests));

  const bool first = open_ == nullptr;
  if (first) open_ = std::make_shared<PendingChanges>();
  if (open_.use_count() > 1) open_ = std::make_shared<PendingChanges>(*open_);
  std::vector<Batch::Change> changes = batch.TakeChanges();
  auto rest = rests.begin();
  for (std::size_t i = 0; i < changes.size(); ++i) {
    auto& [kind, key, value] = changes[i];
    if (kind == Batch::Kind::kPut) {
      const bool continued = rest != rests.end() && rest->change == i;
      PutPending(std::move(key), std::move(value), continued ? std::move(rest++->bytes) : Buffer());
    } else {
      if (kind == Batch::Kind::kDelete) value = key + '\0';
      open_->DeleteRange(std::move(key), std::move(value));
    }
  }
  ++written_;
  if (first || IsCommitDue()) work_.NotifyAll();
  UpdateStall();
  return Ok();
}

void SegmentEngine::PutPending(std::string key, std::string head, Buffer rest) {
  if (!IsSeparated(key, head.size() + rest.size())) {
    head += rest.view();
    open_->Put(std::move(key), std::move(head), {});
  } else if (rest.empty()) {
    const Buffer whole(std::move(head));
    open_->Put(std::move(key), std::string(whole.data(), kHeadBytes), whole.Slice(kHeadBytes));
  } else {
    open_->Put(std::move(key), std::move(head), std::move(rest));
  }
}

Result<std::optional<Value>> SegmentEngine::Find(std::string_view key, const ReadView* view) const {
  const auto* const seen = static_cast<const OverlaidView*>(view);
  const Overlay overlay = seen != nullptr ? seen->overlay : CurrentOverlay();
  for (const auto& layer : overlay.layers) {
    if (layer == nullptr) continue;
    const auto found = layer->values().find(key);
    if (found != layer->values().end()) return *found->second;
    if (layer->DeletionOf(key) != nullptr) return std::nullopt;
  }
  COT_ASSIGN(auto record, inner_->Get(key, seen != nullptr ? seen->inner.get() : nullptr));
  if (!record) return std::nullopt;
  std::string_view head = *record;
  COT_ASSIGN(const Extent extent, DecodeRecord(head));
  record->erase(0, record->size() - head.size());
  return Value{.head = std::move(*record), .extent = extent};
}

Result<std::optional<std::string>> SegmentEngine::Get(std::string_view key,
                                                      const ReadView* view) const {
  COT_ASSIGN(std::optional<Value> value, Find(key, view));
  if (!value) return std::nullopt;
  if (value->extent.size > 0) {
    COT_ASSIGN(value->rest, reader_.Read(value->extent));
  }
  value->head += value->rest.view();
  return std::move(value->head);
}

std::unique_ptr<ReadView> SegmentEngine::View() const {
  auto view = std::make_unique<OverlaidView>();
  view->inner = inner_->View();
  view->overlay = CurrentOverlay();
  return view;
}

std::unique_ptr<Iterator> SegmentEngine::Iterate(std::string lower, std::string upper,
                                                 const ReadView* view) const {
  return WholeValues(IterateHeads(std::move(lower), std::move(upper), view));
}

std::unique_ptr<Iterator> SegmentEngine::IterateHeads(std::string lower, std::string upper,
                                                      const ReadView* view) const {
  if (upper.empty() || upper > kIndexPrefix) upper = kIndexPrefix;
  const auto* const seen = static_cast<const OverlaidView*>(view);
  auto stored = inner_->Iterate(lower, upper, seen != nullptr ? seen->inner.get() : nullptr);
  return OverlaidHeads(std::move(stored), seen != nullptr ? seen->overlay : CurrentOverlay(),
                       std::move(lower), std::move(upper), reader_);
}

runtime::Task<Status> SegmentEngine::Flush() {
  COT_CO_TRY(co_await Commit());
  co_return co_await inner_->Flush();
}

void SegmentEngine::Reclaim(std::string_view lower, std::string_view upper) {
  inner_->Reclaim(lower, upper);
  collector_->Wake();
}

std::uint64_t SegmentEngine::ApproximateBytes(std::string_view lower,
                                              std::string_view upper) const {
  const bool whole = lower.empty() && upper.empty();
  return inner_->ApproximateBytes(lower, upper) + (whole ? SegmentBytes() + PendingBytes() : 0);
}

Result<IndexBlock> SegmentEngine::FindBlock(std::uint64_t file, std::uint64_t offset,
                                            Search search) const {
  const auto at = inner_->Iterate(IndexKey(file), IndexKey(file + 1));
  const std::string key = IndexKey(file, offset);
  search == Search::kAtOrAfter ? at->Seek(key) : at->SeekForPrev(key);
  COT_TRY(at->status());
  if (!at->Valid()) return IndexBlock();
  return DecodeIndexBlock(at->key(), at->value());
}

std::vector<std::uint64_t> SegmentEngine::FileNumbers() const {
  std::vector<std::uint64_t> files;
  files.reserve(segments_->size());
  for (const auto& [file, segment] : *segments_) files.push_back(file);
  return files;
}

SegmentSet& SegmentEngine::MutableSegments() {
  if (segments_.use_count() > 1) segments_ = std::make_shared<SegmentSet>(*segments_);
  return *segments_;
}

std::uint64_t SegmentEngine::SegmentBytes() const {
  std::uint64_t bytes = 0;
  for (const auto& [file, segment] : *segments_) bytes += segment->size;
  return bytes;
}

std::size_t SegmentEngine::PendingBytes() const {
  return (open_ != nullptr ? open_->bytes() : 0) + (syncing_ != nullptr ? syncing_->bytes() : 0);
}

}  // namespace coterie::storage::segments

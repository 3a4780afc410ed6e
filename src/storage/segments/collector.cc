#include "storage/segments/collector.h"

#include <algorithm>
#include <utility>

#include "base/knob.h"
#include "base/random.h"
#include "storage/segments/mutants.h"

namespace coterie::storage::segments {
namespace {

constexpr int kSamples = 16;
constexpr Knob kPassPauseMs("storage.segment_pass_ms", 2000, 100);
/// Retention often deletes the rest of a file soon, which saves its rewrite.
constexpr Knob kRewriteDelayMs("storage.segment_rewrite_ms", 30'000, 200);
/// Bounds the share of a reactor that sampling takes, however much is stored.
constexpr Duration kPauseAfterSampling = 10ms;
constexpr std::size_t kFilesPerFlush = 16;
constexpr std::uint64_t kUrgentFiles = 32;

}  // namespace

Collector::Collector(SegmentEngine& engine)
    : engine_(engine), world_(engine.world_), woken_(world_.executor()) {}

void Collector::Wake() {
  if (!std::exchange(pass_wanted_, true)) woken_.NotifyAll();
}

runtime::Task<void> Collector::Run(std::set<std::uint64_t> orphans) {
  // Orphans wait for a flush too: the state that was opened may be only in the page cache.
  for (const std::uint64_t file : orphans) retired_.try_emplace(file);
  unflushed_ = retired_.size();
  for (;;) {
    Status done = co_await RemoveRetired();
    while (!pass_wanted_ && !spared_garbage_ && retired_.empty()) co_await woken_.Wait();
    co_await runtime::Sleep(world_.executor(), std::chrono::milliseconds(kPassPauseMs.value()));
    if (spared_garbage_ && IsDiskFull()) pass_wanted_ = true;
    if (done && std::exchange(pass_wanted_, false)) done = co_await Pass();
    if (done) continue;
    const Error& error = done.error();
    if (error.code == ErrorCode::kCorruptState || error.code == ErrorCode::kIo) {
      co_return world_.Raise(ConditionKind::kStateDamaged, engine_.dir_, error.message);
    }
    if (error.code == ErrorCode::kSyncFailed) co_return world_.Crash(Describe(error));
    world_.log().Warn("storage", "reclaiming {}: {}", engine_.dir_, Describe(error));
    pass_wanted_ = true;
  }
}

runtime::Task<Status> Collector::Pass() {
  // A value that died while it was being synced is in no file's index yet.
  if (engine_.syncing_ != nullptr) COT_CO_TRY(co_await engine_.Commit());
  const std::vector<std::uint64_t> files = engine_.FileNumbers();
  spared_garbage_ = false;
  if (files.empty()) co_return Ok();
  runtime::Job job(
      world_,
      {.kind = runtime::JobKind::kPurge, .subject = engine_.dir_, .urgent_backlog = kUrgentFiles});
  std::size_t left = files.size();
  for (const std::uint64_t file : files) {
    const auto count = [&] { return CountLiveSamples(file); };
    COT_CO_ASSIGN(const int live, co_await ReadWithoutBlocking(count));
    job.Report({.backlog = --left, .position = "segment " + std::to_string(file)});
    if (ShouldCollect(file, live)) {
      COT_CO_TRY(co_await Collect(file, &job, left));
      if (live > 0 || unflushed_ >= kFilesPerFlush) COT_CO_TRY(co_await RemoveRetired());
    } else {
      if (unflushed_ > 0) COT_CO_TRY(co_await RemoveRetired());
      co_await runtime::Sleep(world_.executor(),
                              IsDiskFull() ? kPauseAfterSampling / 10 : kPauseAfterSampling);
    }
  }
  co_return Ok();
}

Result<std::optional<Value>> Collector::FindLive(const IndexEntry& entry) const {
  COT_ASSIGN(std::optional<Value> value, engine_.Find(entry.key, nullptr));
  if (value && value->extent != entry.extent) value.reset();
  return value;
}

// One byte in each sixteenth of the file, and the same ones in each pass.
Result<int> Collector::CountLiveSamples(std::uint64_t file) const {
  const std::uint64_t bytes = engine_.segments_->at(file)->size - kFileHeaderBytes;
  Random random(file);
  int live = 0;
  for (std::uint64_t i = 0; i < kSamples; ++i) {
    const std::uint64_t offset = kFileHeaderBytes + (i * bytes + random.Below(bytes)) / kSamples;
    COT_ASSIGN(IndexBlock block,
               engine_.FindBlock(file, offset, SegmentEngine::Search::kAtOrBefore));
    if (block.empty()) return Fail(ErrorCode::kCorruptState, "segment index");
    while (block.back().extent.offset > offset) block.pop_back();
    COT_ASSIGN(const auto value, FindLive(block.back()));
    if (value) ++live;
  }
  return live;
}

bool Collector::ShouldCollect(std::uint64_t file, int live) {
  if (live <= 1) return true;
  if (live > kSamples * 7 / 8) return false;
  if (IsDiskFull()) return true;
  spared_garbage_ = true;
  if (live > kSamples / 2) return false;
  Candidate& candidate = candidates_[file];
  if (candidate.live == 0 || live < candidate.live) candidate = {live, world_.Now()};
  pass_wanted_ = true;
  return world_.Now() - candidate.since >= std::chrono::milliseconds(kRewriteDelayMs.value());
}

runtime::Task<Result<IndexBlock>> Collector::BlockFrom(std::uint64_t file,
                                                       std::uint64_t offset) const {
  const auto find = [&] {
    return engine_.FindBlock(file, offset, SegmentEngine::Search::kAtOrAfter);
  };
  COT_CO_ASSIGN(IndexBlock block, co_await ReadWithoutBlocking(find));
  if (block.empty()) co_return Fail(ErrorCode::kCorruptState, "segment index");
  co_return block;
}

// A rewrite that ran out of space would hold up the deletions behind it, so it may take half.
runtime::Task<Result<bool>> Collector::HasSpaceToRewrite(std::uint64_t file) const {
  COT_CO_ASSIGN(const runtime::DiskSpace space, co_await world_.disk().Space(engine_.dir_));
  const std::uint64_t size = engine_.segments_->at(file)->size;
  const std::uint64_t rewrite_max = space.free / 2;
  std::uint64_t live = 0;
  for (std::uint64_t offset = 0; live <= rewrite_max && live + size > rewrite_max + offset;) {
    COT_CO_ASSIGN(const IndexBlock block, co_await BlockFrom(file, offset));
    for (const IndexEntry& entry : block) {
      const auto find = [&] { return FindLive(entry); };
      COT_CO_ASSIGN(const auto value, co_await ReadWithoutBlocking(find));
      if (value) live += entry.extent.size;
    }
    offset = block.back().extent.end();
    co_await runtime::Sleep(world_.executor(), 1ms);
  }
  co_return live <= rewrite_max;
}

Result<Collector::LiveValues> Collector::ReadLive(const IndexBlock& block) const {
  LiveValues live;
  for (const IndexEntry& entry : block) {
    COT_ASSIGN(auto value, FindLive(entry));
    if (!value) continue;
    Result<Buffer> rest = engine_.reader_.Read(entry.extent);
    if (CacheMissed()) continue;  // the others join the same fetch
    if (!rest) return std::unexpected(rest.error());
    live.bytes += rest->size();
    live.rests.push_back({live.batch.changes().size(), std::move(*rest)});
    live.batch.Put(entry.key, std::move(value->head));
  }
  return live;
}

runtime::Task<Status> Collector::Collect(std::uint64_t file, runtime::Job* job,
                                         std::size_t files_left) {
  engine_.writer_.Seal(file);
  COT_CO_TRY(co_await engine_.Commit());  // its index is complete afterwards
  COT_CO_ASSIGN(const bool fits, co_await HasSpaceToRewrite(file));
  if (!fits) {
    pass_wanted_ = true;
    co_return Ok();
  }
  const std::uint64_t size = engine_.segments_->at(file)->size;
  for (std::uint64_t offset = 0; offset < size;) {
    COT_CO_ASSIGN(const IndexBlock block, co_await BlockFrom(file, offset));
    // Nothing suspends between this read and the write, so that revives no deleted value.
    const auto read = [&] { return ReadLive(block); };
    COT_CO_ASSIGN(LiveValues live, co_await ReadWithoutBlocking(read));
    if (live.bytes > 0) {
      COT_CO_TRY(engine_.WriteShared(std::move(live.batch), std::move(live.rests)));
      world_.metrics().counter(Metric::kSegmentRewritten).Add(live.bytes);
      if (engine_.IsCommitDue()) COT_CO_TRY(co_await engine_.Commit());
    }
    offset = block.back().extent.end();
    co_await job->Pace({.done = block.size(), .backlog = files_left});
  }
  Batch removal;
  removal.DeleteRange(IndexKey(file), IndexKey(file + 1));
  COT_CO_TRY(engine_.Write(std::move(removal)));
  retired_[file] = engine_.MutableSegments().extract(file).mapped();
  ++unflushed_;
  candidates_.erase(file);
  co_return Ok();
}

runtime::Task<Status> Collector::RemoveRetired() {
  if (unflushed_ > 0 && !COT_SEGMENT_MUTANT(kRemovesBeforeFlush)) {
    COT_CO_TRY(co_await engine_.Flush());
  }
  unflushed_ = 0;
  for (auto at = retired_.begin(); at != retired_.end();) {
    if (!at->second.expired() && !COT_SEGMENT_MUTANT(kIgnoresViews)) {
      ++at;
      continue;
    }
    // If a crash brings the name back, the file is an orphan.
    COT_CO_TRY(co_await world_.disk().Remove(FilePath(engine_.dir_, at->first)));
    at = retired_.erase(at);
  }
  co_return Ok();
}

}  // namespace coterie::storage::segments

// The inner engine may flush at any time, so it gets pending changes only after their large values
// are durable.

#include <algorithm>
#include <utility>

#include "base/knob.h"
#include "storage/segments/engine.h"

namespace coterie::storage::segments {
namespace {

// No client waits for a commit. Larger ones save syncs, and keep a partition's batches together.
constexpr Knob kCommitDelayMs("storage.segment_commit_ms", 1000, 20);
constexpr std::size_t kCommitBytes = 8u << 20;
/// The inner engine takes them in one event-loop iteration.
constexpr std::size_t kCommitRecords = 2048;
constexpr std::size_t kStallRecords = 8 * kCommitRecords;

}  // namespace

bool SegmentEngine::IsCommitDue() const {
  if (open_ == nullptr) return false;
  return awaited_ > committed_ || open_->records() >= kCommitRecords ||
         open_->bytes() >= std::min(kCommitBytes, options_.pending_bytes_max / 4);
}

runtime::Task<void> SegmentEngine::CommitLoop() {
  while (health_) {
    while (open_ == nullptr) co_await work_.Wait();
    const Instant latest = world_.Now() + std::chrono::milliseconds(kCommitDelayMs.value());
    while (!IsCommitDue() && world_.Now() < latest) co_await work_.WaitUntil(latest);
    syncing_ = std::exchange(open_, nullptr);
    const std::uint64_t batches = written_;
    const auto blocks = co_await writer_.Append(syncing_.get());
    health_ = blocks ? StorePointers(*blocks) : Status(std::unexpected(blocks.error()));
    if (health_) {
      syncing_.reset();
      committed_ = batches;
    }
    UpdateStall();
    progress_.NotifyAll();
  }
  const Error& error = health_.error();
  if (error.code == ErrorCode::kIo || error.code == ErrorCode::kCorruptState) {
    world_.Raise(ConditionKind::kStateDamaged, dir_, error.message);
  } else {
    world_.Crash(Describe(error));
  }
}

Status SegmentEngine::StorePointers(const std::vector<IndexBlock>& blocks) {
  for (const IndexBlock& block : blocks) {
    const Extent& last = block.back().extent;
    if (!segments_->contains(last.file)) MutableSegments()[last.file] = std::make_shared<Segment>();
    const std::shared_ptr<Segment>& segment = segments_->at(last.file);
    segment->size = last.end();
    for (const IndexEntry& entry : block) {
      Value& value = *syncing_->values().at(entry.key);
      value.rest = Buffer();
      value.extent = entry.extent;
      value.segment = segment;
    }
  }
  Batch batch = syncing_->ToBatch();
  for (const IndexBlock& block : blocks) {
    const Extent& first = block.front().extent;
    batch.Put(IndexKey(first.file, first.offset), EncodeIndexBlock(block));
  }
  return inner_->Write(std::move(batch));
}

runtime::Task<Status> SegmentEngine::Commit() {
  const std::uint64_t wanted = awaited_ = written_;
  work_.NotifyAll();
  while (health_ && committed_ < wanted) co_await progress_.Wait();
  co_return health_;
}

void SegmentEngine::UpdateStall() {
  WriteStall stall = WriteStall::kNone;
  const bool many = open_ != nullptr && open_->records() >= kStallRecords;
  if (many || PendingBytes() >= options_.pending_bytes_max) stall = WriteStall::kDelay;
  if (PendingBytes() >= 2 * options_.pending_bytes_max) stall = WriteStall::kStop;
  if (!health_) stall = WriteStall::kNone;  // writers must get the error, and not wait
  if (stall != WriteStall::kNone && pressure_.stall() == WriteStall::kNone) ++stalls_;
  pressure_.SetStall(stall);
}

}  // namespace coterie::storage::segments

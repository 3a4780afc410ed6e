#include "model/ranges/right_side.h"

#include <algorithm>
#include <utility>

#include "base/knob.h"
#include "coterie/txn.pb.h"
#include "model/ranges/ingestion.h"
#include "txn/mutants.h"

namespace coterie::ranges {

namespace {
constexpr std::size_t kTurnBytesMax = 1U << 20;
constexpr Knob kSplitFileBytes("ranges.split_file_bytes", 8U << 20, 512);

std::uint64_t BytesOf(std::string_view record, std::string_view value) {
  if (record[0] == kv::layout::kKeys) return record.size() + value.size();
  if (record[0] != layout::kIntents) return 0;
  txn::Intent intent;
  const bool streamed =
      intent.ParseFromArray(value.data(), static_cast<int>(value.size())) && intent.sequence() != 0;
  return streamed ? record.size() + value.size() : 0;
}

}  // namespace

RightSide::RightSide(const storage::Engine& from, std::unique_ptr<storage::Engine> to,
                     const txn::Split& split)
    : from_(from),
      to_(std::move(to)),
      shard_(split.shard()),
      begin_(split.at()),
      spans_(layout::SpansBehind(begin_)),
      next_(spans_.front().begin) {}

// A crash before the right side is whole discards it, so its files need no flush before them.
Result<bool> RightSide::CopySome(std::size_t records_max) {
  COT_TRY(WriteQueued());
  if (waiting()) return false;
  std::size_t seen = 0;
  const std::size_t bytes_max = file_.size() + kTurnBytesMax;
  while (span_ < spans_.size()) {
    const auto at = from_.Iterate(next_, spans_[span_].end);
    at->SeekToFirst();
    for (; at->Valid() && seen < records_max && file_.size() < bytes_max; at->Next()) {
      ++seen;
      // The span of versions begins at the key, and they are nearly all records.
      if (at->key()[0] != kv::layout::kKeys && !layout::IsBehind(at->key(), begin_)) continue;
      if (COT_TXN_MUTANT(kSplitLosesIntents) && at->key()[0] == layout::kIntents) continue;
      bytes_ += BytesOf(at->key(), at->value());
      file_.Add(at->key(), at->value());
    }
    COT_TRY(at->status());
    if (at->Valid()) {
      next_ = at->key();
      break;
    }
    next_ = ++span_ < spans_.size() ? spans_[span_].begin : std::string();
  }
  const bool copied = span_ == spans_.size();
  if (!file_.empty() && (copied || file_.size() >= kSplitFileBytes.value())) {
    ingestion_ = to_->Ingest(TakeRecords(file_));
  }
  COT_TRY(WriteQueued());
  return copied && !waiting();
}

Status RightSide::WriteQueued() {
  if (!file_.empty() && queued_bytes_ < kSplitFileBytes.value()) return Ok();
  if (!file_.empty()) ingestion_ = to_->Ingest(TakeRecords(file_));
  queued_bytes_ = 0;
  for (;; queued_.pop_front()) {
    if (ingestion_ != nullptr) {
      COT_ASSIGN(const bool done, ingestion_->Poll());
      if (!done) return Ok();
      ingestion_.reset();
    }
    if (queued_.empty()) return Ok();
    if (auto* const batch = std::get_if<storage::Batch>(&queued_.front())) {
      COT_TRY(to_->Write(std::move(*batch)));
    } else {
      ingestion_ = to_->Ingest(std::get<storage::SortedRecords>(std::move(queued_.front())));
    }
  }
}

bool RightSide::IsCopied(std::string_view record) const {
  return span_ == spans_.size() || record < next_;
}

// What is not copied yet will be, as it is by then. It may be in the same file as records whose
// changes are queued, so no change reaches beyond what is copied.
Status RightSide::Follow(const storage::Batch& batch) {
  storage::Batch mine;
  for (const storage::Batch::Change& change : batch.changes()) {
    if (!IsCopied(change.key)) continue;
    if (change.kind == storage::Batch::Kind::kDeleteRange) {
      mine.DeleteRange(change.key, IsCopied(change.value) ? change.value : next_);
      continue;
    }
    if (!layout::IsBehind(change.key, begin_)) continue;
    if (change.kind == storage::Batch::Kind::kDelete) {
      mine.Delete(change.key);
      continue;
    }
    bytes_ += BytesOf(change.key, change.value);
    mine.Put(change.key, change.value);
  }
  if (mine.empty()) return Ok();
  queued_bytes_ += mine.bytes();
  queued_.emplace_back(std::move(mine));
  return WriteQueued();
}

Status RightSide::Follow(const storage::SortedRecords& records) {
  if (COT_TXN_MUTANT(kSplitMissesIngest)) return Ok();
  txn::BlockBuilder mine;
  records.for_each([&](std::string_view record, std::optional<std::string_view> value) {
    COT_ASSERT(value.has_value());  // range shards ingest only puts
    if (!IsCopied(record) || !layout::IsBehind(record, begin_)) return;
    bytes_ += BytesOf(record, *value);
    mine.Add(record, *value);
  });
  if (mine.empty()) return Ok();
  queued_bytes_ += mine.size();
  queued_.emplace_back(TakeRecords(mine));
  return WriteQueued();
}

}  // namespace coterie::ranges

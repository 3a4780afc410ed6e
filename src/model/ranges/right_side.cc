#include "model/ranges/right_side.h"

#include <utility>

#include "coterie/txn.pb.h"
#include "txn/mutants.h"

namespace coterie::ranges {

namespace {
constexpr std::size_t kBatchBytesMax = 1u << 20;

std::uint64_t BytesOf(std::string_view record, std::string_view value) {
  txn::Intent intent;
  const bool streamed = record[0] == layout::kIntents &&
                        intent.ParseFromArray(value.data(), static_cast<int>(value.size())) &&
                        intent.sequence() != 0;
  return record[0] == kv::layout::kKeys || streamed ? record.size() + value.size() : 0;
}
}  // namespace

RightSide::RightSide(const storage::Engine& from, std::unique_ptr<storage::Engine> to,
                     std::string begin)
    : from_(from),
      to_(std::move(to)),
      begin_(std::move(begin)),
      spans_(layout::SpansBehind(begin_)),
      next_(spans_.front().begin) {}

Result<bool> RightSide::CopySome(std::size_t records_max) {
  storage::Batch batch;
  std::size_t seen = 0;
  while (span_ < spans_.size()) {
    const auto at = from_.Iterate(next_, spans_[span_].end);
    at->SeekToFirst();
    for (; at->Valid() && seen < records_max && batch.bytes() < kBatchBytesMax; at->Next()) {
      ++seen;
      if (!layout::IsBehind(at->key(), begin_)) continue;
      if (COT_TXN_MUTANT(kSplitLosesIntents) && at->key()[0] == layout::kIntents) continue;
      bytes_ += BytesOf(at->key(), at->value());
      batch.Put(std::string(at->key()), std::string(at->value()));
    }
    COT_TRY(at->status());
    if (at->Valid()) {
      next_ = at->key();
      break;
    }
    next_ = ++span_ < spans_.size() ? spans_[span_].begin : std::string();
  }
  if (!batch.empty()) COT_TRY(to_->Write(std::move(batch)));
  return span_ == spans_.size();
}

bool RightSide::IsCopied(std::string_view record) const {
  return span_ == spans_.size() || record < next_;
}

// What is not copied yet will be, as it is by then.
Status RightSide::Follow(const storage::Batch& batch) {
  storage::Batch mine;
  for (const storage::Batch::Change& change : batch.changes()) {
    if (change.kind == storage::Batch::Kind::kDeleteRange) {
      mine.DeleteRange(change.key, change.value);
      continue;
    }
    if (!layout::IsBehind(change.key, begin_) || !IsCopied(change.key)) continue;
    if (change.kind == storage::Batch::Kind::kDelete) {
      mine.Delete(change.key);
      continue;
    }
    bytes_ += BytesOf(change.key, change.value);
    mine.Put(change.key, change.value);
  }
  return mine.empty() ? Ok() : to_->Write(std::move(mine));
}

}  // namespace coterie::ranges

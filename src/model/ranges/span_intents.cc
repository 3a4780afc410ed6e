#include "model/ranges/span_intents.h"

#include <algorithm>
#include <utility>

#include "base/coding.h"
#include "model/ranges/layout.h"
#include "model/ranges/tombstones.h"
#include "txn/mutants.h"
#include "txn/routes.h"

namespace coterie::ranges {

namespace {

std::string SpanIntentRecord(const txn::DeleteSpan& deletion) {
  std::string record = SpanIntents::RecordsBegin(deletion.span().begin());
  PutBigEndian64(record, deletion.owner().id().began());
  PutBigEndian64(record, deletion.owner().id().number());
  PutBigEndian64(record, deletion.number());
  return record.append(deletion.span().end());
}

void PutSpanIntent(const txn::DeleteSpan& deletion, storage::Batch& batch) {
  batch.Put(SpanIntentRecord(deletion), deletion.SerializeAsString());
}

bool DeletesSomeOf(const txn::DeleteSpan& deletion, const txn::Span& span) {
  return deletion.span().end() > span.begin() &&
         (span.end().empty() || deletion.span().begin() < span.end());
}

}  // namespace

std::string SpanIntents::RecordsBegin(std::string_view key) {
  std::string record(1, kSpace);
  kv::layout::AppendKeyPrefix(record, key);
  return record;
}

Status SpanIntents::Load(const storage::Engine& engine) {
  all_.clear();
  const auto at = engine.Iterate(kv::layout::SpaceBegin(kSpace), kv::layout::SpaceEnd(kSpace));
  for (at->SeekToFirst(); at->Valid(); at->Next()) {
    txn::DeleteSpan& deletion = all_[std::string(at->key())];
    if (!deletion.ParseFromArray(at->value().data(), static_cast<int>(at->value().size())))
      return Fail(ErrorCode::kCorruptState, "ranges: span intent");
  }
  return at->status();
}

void SpanIntents::Follow(const storage::Batch::Change& change) {
  if (change.kind == storage::Batch::Kind::kDeleteRange) {
    if (change.key < change.value)
      all_.erase(all_.lower_bound(change.key), all_.lower_bound(change.value));
    return;
  }
  if (change.key[0] != kSpace) return;
  const bool put = change.kind == storage::Batch::Kind::kPut;
  if (!put || !all_[change.key].ParseFromString(change.value)) all_.erase(change.key);
}

// Retries, splits and merges may leave several records of one deletion that overlap. An undone
// record stays until its transaction ends, so that a late duplicate finds it.
txn::Reply SpanIntents::Write(const txn::DeleteSpan& deletion, storage::Batch& batch) const {
  txn::Reply reply;
  reply.set_at(deletion.at());
  bool is_there = false;
  const std::string own_record = SpanIntentRecord(deletion);
  for (const auto& [record, other] : all_) {
    if (!DeletesSomeOf(other, deletion.span())) continue;
    if (!txn::IsSame(other.owner().id(), deletion.owner().id())) {
      if (other.undone() || deletion.undone()) continue;
      reply.set_result(txn::Reply::LOCKED);
      return reply;
    }
    if (other.number() != deletion.number()) continue;
    if (deletion.undone() && !other.undone()) {
      txn::DeleteSpan undone = other;
      undone.set_undone(true);
      PutSpanIntent(undone, batch);
    }
    // Its time must not rise, or readers that have to push it would miss it.
    is_there =
        is_there || (other.undone() ? !deletion.undone() && !COT_TXN_MUTANT(kSpanUndoUnordered)
                                    : record == own_record);
  }
  if (!is_there) PutSpanIntent(deletion, batch);
  return reply;
}

bool SpanIntents::Conclude(const txn::Resolve& resolve, std::string_view end,
                           storage::Batch& batch) const {
  bool found = false;
  for (const auto& [record, deletion] : all_) {
    // An unfinished merge has records behind the shard's end.
    if (!end.empty() && deletion.span().begin() >= end) break;
    if (!txn::IsSame(deletion.owner().id(), resolve.id())) continue;
    found = true;
    batch.Delete(record);
    // One that was written after the commit time is a late duplicate, and may have been undone.
    if (!resolve.committed() || deletion.undone() || deletion.at() > resolve.at()) continue;
    batch.Put(layout::TombstoneKey(
                  {deletion.span().begin(), deletion.span().end(), HybridTime(resolve.at())}),
              RangeTombstones::DeletionValue(HybridTime(deletion.upto())));
  }
  return found;
}

// Pieces of overlapping records may coincide. Then the earlier time counts, and undone stays so.
void SpanIntents::PutPieces(const std::string& key, bool right, storage::Batch& batch) const {
  std::map<std::string, txn::DeleteSpan> pieces;
  for (const auto& [record, deletion] : all_) {
    if (deletion.span().begin() >= key || deletion.span().end() <= key) continue;
    if (!right) batch.Delete(record);
    txn::DeleteSpan piece = deletion;
    right ? piece.mutable_span()->set_begin(key) : piece.mutable_span()->set_end(key);
    const std::string own_record = SpanIntentRecord(piece);
    const auto stored = all_.find(own_record);
    txn::DeleteSpan& kept =
        pieces.try_emplace(own_record, stored == all_.end() ? piece : stored->second).first->second;
    kept.set_at(std::min(kept.at(), piece.at()));
    kept.set_undone(kept.undone() || piece.undone());
  }
  for (const auto& [record, piece] : pieces) PutSpanIntent(piece, batch);
}

void SpanIntents::CutLeft(const std::string& key, storage::Batch& batch) const {
  PutPieces(key, /*right=*/false, batch);
}

void SpanIntents::CutRight(const std::string& key, storage::Batch& batch) const {
  if (!COT_TXN_MUTANT(kSplitLosesSpanIntents)) PutPieces(key, /*right=*/true, batch);
}

const txn::DeleteSpan* SpanIntents::Covering(std::string_view key, HybridTime written) const {
  for (const auto& [record, deletion] : all_) {
    if (key < deletion.span().begin()) break;
    if (key < deletion.span().end() && !deletion.undone() && written.value <= deletion.upto())
      return &deletion;
  }
  return nullptr;
}

const txn::DeleteSpan* SpanIntents::Find(
    const txn::Span& span, const std::function<bool(const txn::DeleteSpan&)>& counts) const {
  for (const auto& [record, deletion] : all_) {
    if (!deletion.undone() && DeletesSomeOf(deletion, span) && counts(deletion)) return &deletion;
  }
  return nullptr;
}

void SpanIntents::Visit(
    const txn::Span& span,
    const std::function<bool(std::string_view key, const txn::Intent&)>& visit) const {
  for (const auto& [record, deletion] : all_) {
    if (DeletesSomeOf(deletion, span))
      visit(std::max(deletion.span().begin(), span.begin()), IntentOf(deletion));
  }
}

txn::Intent SpanIntents::IntentOf(const txn::DeleteSpan& deletion) {
  txn::Intent intent;
  *intent.mutable_owner() = deletion.owner();
  intent.set_at(deletion.at());
  intent.set_removed(true);
  intent.set_sequence(UINT64_MAX);  // it is streamed, but part of no flush
  intent.set_number(deletion.number());
  intent.set_writer(deletion.writer());
  intent.set_undone(deletion.undone());
  return intent;
}

txn::Reply SpanIntents::BlockedBy(const txn::DeleteSpan& deletion, const std::string& key) {
  txn::Reply reply;
  reply.set_result(txn::Reply::BLOCKED);
  *reply.mutable_blocker() = deletion.owner();
  reply.add_keys(key);
  return reply;
}

}  // namespace coterie::ranges

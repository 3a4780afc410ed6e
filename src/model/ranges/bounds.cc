// Where a range shard begins and ends: what a split cuts off, and what a merge hands over.

#include <algorithm>
#include <utility>

#include "base/assert.h"
#include "model/ranges/layout.h"
#include "model/ranges/runs.h"
#include "model/ranges/store.h"
#include "txn/mutants.h"

namespace coterie::ranges {

namespace {
constexpr std::size_t kPageBytesMax = 256u << 10;
constexpr int kPageRecordsMax = 2000;
constexpr std::size_t kMarksMax = 1024;
}  // namespace

Result<bool> Store::PrepareSplit(const txn::Split& split) {
  COT_ASSERT(engine_ != nullptr && Has(split.at()));
  if (!right_ || !right_->IsOf(split)) {
    // On a lagging replica the map names a later split, and the two would discard each other's
    // copy.
    if (applies_split_) return false;
    right_.reset();
    COT_ASSIGN(auto engine, neighbours_.new_engine(split));
    if (engine == nullptr) return true;
    right_ = std::make_unique<RightSide>(*stored_, std::move(engine), split);
  }
  return right_->CopySome(records_max_);
}

std::optional<txn::Request> Store::TakeHandoverOf(const txn::Request& command) {
  std::optional<Handover> last = std::exchange(handover_, std::nullopt);
  if (!last || last->command.passed() || last->command.clock() != command.clock()) {
    return std::nullopt;
  }
  return std::move(last->command);
}

// The right side is whole before this shard ends earlier: after a crash either both are so, or the
// split is applied once more.
Result<Store::Answers> Store::ApplySplit(const Command& command, const txn::Request& request) {
  const txn::Split& split = request.split();
  txn::ShardMeta meta = meta_;
  meta.set_now(std::max(meta.now(), request.clock()));
  txn::Reply reply;
  storage::Batch batch;
  if (frozen() || split.at() <= begin() || !Has(split.at())) {
    reply.set_result(txn::Reply::CHANGED);
  } else {
    COT_ASSIGN(const bool copied, PrepareSplit(split));
    applies_split_ = !copied;
    if (!copied) return Answers();
    meta.set_map(split.map());
    if (const std::unique_ptr<RightSide> right = std::exchange(right_, nullptr)) {
      txn::ShardMeta first = meta;
      first.set_begin(split.at());
      first.set_index(kSplitIndex.value);
      first.set_term(kSplitTerm.value);
      first.set_bytes(right->bytes());
      // Whoever leads it first takes its own time, which is later than this, for the last read of
      // every key: so it is, since the split was proposed after the last read was answered.
      first.set_newest(std::max(first.newest(), request.clock()));
      storage::Batch whole;
      COT_TRY(ClipRuns(*stored_, first, whole));
      for (txn::Run& run : *first.mutable_runs()) {
        if (COT_TXN_MUTANT(kSplitLosesOutcome)) run.clear_committed_at();
      }
      span_intents().CutRight(split.at(), whole);
      whole.Put(std::string(1, layout::kMeta), first.SerializeAsString());
      if (neighbours_.complete) neighbours_.complete(split, whole);
      COT_TRY(right->engine().Write(std::move(whole)));
      meta.set_bytes(meta.bytes() - std::min(meta.bytes(), right->bytes()));
    }
    meta.set_end(split.at());
    span_intents().CutLeft(split.at(), batch);
    COT_TRY(ClipRuns(*stored_, meta, batch));
    COT_TRY(DropRunRecordsFrom(*stored_, split.at(), batch));
    for (const layout::Span& span : layout::SpansBehind(split.at())) {
      // Garbage that is not its own any more finds nothing to remove, and a tombstone nothing to
      // hide.
      if (!span.by_time()) batch.DeleteRange(span.begin, span.end);
    }
  }
  meta.set_index(command.index.value);
  meta.set_term(command.term.value);
  const bool moved = meta.end() != meta_.end();
  COT_TRY(Write(std::move(batch), std::move(meta)));
  if (moved && neighbours_.moved) neighbours_.moved(request);
  Answers answers;
  answers.push_back(std::make_unique<ranges::Answer>(std::move(reply)));
  return answers;
}

Result<bool> Store::GoOn(Survey& walk) const {
  const auto at = engine_->Iterate(std::max(walk.next, kv::layout::KeyPrefix(begin())),
                                   layout::VersionsEnd(end()));
  // A large transaction's intents may be most of what the shard holds.
  const std::string intents_end = layout::IntentsEnd(end());
  if (walk.next_intent.empty()) {
    COT_ASSIGN(const std::string first, lookups_.FirstIntentIn({}));
    walk.next_intent = first.empty() ? intents_end : layout::IntentKey(first);
  }
  const auto intents = engine_->Iterate(std::min(walk.next_intent, intents_end), intents_end);
  std::size_t seen = 0;
  std::string scratch;
  for (at->SeekToFirst(), intents->SeekToFirst(); at->Valid() || intents->Valid();) {
    if (++seen > records_max_) {
      COT_TRY(at->status());
      COT_TRY(intents->status());
      walk.next = at->Valid() ? std::string(at->key()) : layout::VersionsEnd(end());
      walk.next_intent = intents->Valid() ? std::string(intents->key()) : intents_end;
      return false;
    }
    std::optional<std::string_view> key;
    if (at->Valid()) {
      const auto record = kv::layout::ParseKeyRecord(at->key());
      if (record) key = kv::layout::UserKey(record->prefix, scratch);
      if (!key) return Fail(ErrorCode::kCorruptState, "ranges: version");
    }
    const bool is_intent = !key || (intents->Valid() && intents->key().substr(1) < *key);
    if (is_intent) key = intents->key().substr(1);
    const bool due = walk.marks.empty() || walk.bytes >= walk.marks.back().first + walk.apart;
    if (due && (walk.marks.empty() || *key != walk.marks.back().second)) {
      walk.marks.emplace_back(walk.bytes, *key);
    }
    storage::Iterator& taken = is_intent ? *intents : *at;
    walk.bytes += taken.key().size() + taken.value().size();
    taken.Next();
    if (walk.marks.size() < kMarksMax) continue;
    for (std::size_t n = 1; n < kMarksMax / 2; ++n) walk.marks[n] = std::move(walk.marks[2 * n]);
    walk.marks.resize(kMarksMax / 2);
    walk.apart = std::max(2 * walk.apart, walk.bytes / (kMarksMax / 2));
  }
  COT_TRY(at->status());
  COT_TRY(intents->status());
  return true;
}

std::string Store::MiddleOf(const Survey& walk) {
  std::string middle;
  std::uint64_t best = walk.bytes;
  for (const auto& [before, key] : walk.marks) {
    const std::uint64_t behind = walk.bytes - before;
    const std::uint64_t larger = std::max(before, behind);
    if (before == 0 || larger >= best) continue;
    best = larger;
    middle = key;
  }
  return middle;
}

Result<std::optional<txn::Absorb>> Store::PageBehind(const std::string& after) const {
  if (!frozen() && !COT_TXN_MUTANT(kMergeBehind)) return std::nullopt;
  txn::Absorb page;
  page.set_converted(ConversionProgress(meta_));
  std::size_t bytes = 0;
  for (const layout::Span& span : layout::SpansBehind(begin())) {
    const std::string from = std::max(span.begin, after + '\0');
    if (from >= span.end) continue;
    const auto at = stored_->Iterate(from, span.end);
    for (at->SeekToFirst(); at->Valid(); at->Next()) {
      if (bytes >= kPageBytesMax || page.records_size() == kPageRecordsMax) return page;
      txn::Item& record = *page.add_records();
      record.set_key(std::string(at->key()));
      record.set_value(std::string(at->value()));
      bytes += record.key().size() + record.value().size();
    }
    COT_TRY(at->status());
  }
  *page.mutable_last() = meta_;
  return page;
}

}  // namespace coterie::ranges

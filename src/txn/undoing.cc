// A large transaction rolls back to a savepoint at the shards, and asks them which of its
// statements wrote a key (README.md, "Numbered writes").

#include <algorithm>
#include <utility>

#include "base/assert.h"
#include "base/knob.h"
#include "txn/mutants.h"
#include "txn/spans.h"
#include "txn/transaction.h"

namespace coterie::txn {

namespace {
constexpr Knob kUndoableSpansMax("txn.undoable_spans", 256, 4);
}  // namespace

/// The writes since the innermost savepoint get a span of their own. They are often few, and
/// rolling them back then does not pass the intents around them.
void Transaction::NoteUndoable(WriteIterator first, WriteIterator last) {
  if (writes_.marks().empty()) return;
  Undoable outer;
  Undoable inner;
  for (; first != last; ++first) {
    const auto& [key, value] = *first;
    if (value.number < writes_.marks().front()) continue;
    Undoable& one = value.number < writes_.marks().back() ? outer : inner;
    if (one.newest == 0) one.span.set_begin(key);
    one.span.mutable_end()->assign(key).push_back('\0');
    one.newest = std::max(one.newest, value.number);
  }
  // The new ones are left as they are.
  if (undoable_.size() > kUndoableSpansMax.value()) {
    std::vector<Span> spans;
    std::uint64_t newest = 0;
    for (Undoable& one : std::exchange(undoable_, {})) {
      spans.push_back(std::move(one.span));
      newest = std::max(newest, one.newest);
    }
    Coalesce(spans, kUndoableSpansMax.value() / 2);
    for (Span& span : spans) undoable_.push_back({.span = std::move(span), .newest = newest});
  }
  if (outer.newest != 0) undoable_.push_back(std::move(outer));
  if (inner.newest != 0) undoable_.push_back(std::move(inner));
}

void Transaction::UndoFlushed(std::uint64_t savepoint) {
  COT_ASSERT(stage_ == Stage::kOpen && savepoint < writes_.marks().size());
  undo_from_ = writes_.marks()[savepoint];
  if (newest_flushed_ < undo_from_ || COT_TXN_MUTANT(kKeepFlushedWrites)) return;
  newest_flushed_ = undo_from_ - 1;
  for (Undoable& one : undoable_) {
    if (one.newest < undo_from_) continue;
    undoing_.push_back(one.span);
    one.newest = undo_from_ - 1;
  }
  std::erase_if(undoable_,
                [this](const Undoable& one) { return one.newest < writes_.marks().front(); });
  if (undoing_.empty()) return;
  Coalesce(undoing_, undoing_.size());
  stage_ = Stage::kUndoing;
  ++flushes_;
  SweepSome();
}

std::optional<std::uint64_t> Transaction::KnownWriterOf(std::string_view key,
                                                        std::uint64_t from) const {
  if (const auto found = writes_.all().find(key); found != writes_.all().end())
    return found->second.number >= from ? found->second.writer : 0;
  if (newest_flushed_ < from) return 0;
  if (const std::uint64_t deleter = DeleterOf(key, from); deleter != 0) return deleter;
  return std::nullopt;
}

void Transaction::FindWriter(const std::string& key, std::uint64_t from) {
  COT_ASSERT(stage_ == Stage::kOpen && from != 0);
  stage_ = Stage::kFindingWriter;
  Job job{.shard = routes_.ShardOf(key)};
  Refresh& list = *job.request.mutable_refresh();
  *list.mutable_id() = id_;
  list.set_purpose(Refresh::LIST);
  list.set_written_from(from);
  list.mutable_span()->set_begin(key);
  list.mutable_span()->set_end(key + '\0');
  Need(std::move(job));
}

}  // namespace coterie::txn

// What the gate decides for many keys at once (txn/README.md, "Reading a list" and "Range locks").

#include <algorithm>
#include <utility>

#include "model/ranges/gate.h"
#include "txn/key_list.h"
#include "txn/mutants.h"

namespace coterie::ranges {

Result<Gate::Decision> Gate::DecideList(txn::Read read, HybridTime now) {
  // A longer list gets a few wide marks. Those only move the writers in between to a later time,
  // as marks that overflow the cache would move all writers.
  constexpr std::size_t kExactMarksMax = 128;
  constexpr std::size_t kWideMarks = 4;
  if (read.at() == 0) read.set_at(now.value);
  if (read.seen() == 0) read.set_seen(now.value);
  COT_ASSIGN(const std::vector<txn::ListEntry> entries, Store::EntriesOf(read));
  const auto is_unsettled = [&](const txn::ListEntry& entry) {
    return entry.is_key() ? pending_.Contains(entry.begin, read.at())
                          : pending_.Overlaps(entry.begin, entry.end, read.at());
  };
  if (IsUnsettled(read.span(), read.at()) && std::ranges::any_of(entries, is_unsettled))
    return Decision{.what = Decision::Do::kWait};
  const auto ordinary = [&](const txn::Read& one) -> Result<txn::Reply> {
    txn::Reply reply;
    COT_ASSIGN(const bool found, ReadCommittedIntent(one, one.at(), reply));
    if (found) return reply;
    return store_.Read(one);
  };
  COT_ASSIGN(txn::Reply reply, store_.ReadList(read, entries, ordinary));
  if (reply.items().empty() || COT_TXN_MUTANT(kListLeavesNoMarks))
    return Decision{.reply = std::move(reply)};
  std::vector<txn::ListEntry> covered;
  covered.reserve(entries.size());
  std::string_view results = reply.items(0).value();
  for (const txn::ListEntry& entry : entries) {
    const std::optional<txn::ListResult> result = txn::TakeListResult(results);
    if (!result) break;
    if (result->kind == txn::ListResult::Kind::kDeclined) continue;
    covered.push_back(
        {.begin = entry.begin, .end = result->next.empty() ? entry.end : result->next});
  }
  const std::size_t marks = entries.size() <= kExactMarksMax ? kExactMarksMax : kWideMarks;
  for (const txn::Span& span : txn::CoverEntries(covered, marks))
    read_.Add(span, HybridTime(read.at()), read.id());
  return Decision{.reply = std::move(reply)};
}

Gate::Decision Gate::CheckRangeLocks(const txn::Refresh& check) {
  Decision decision;
  if (locks_.ranges().GrantedAt(check.id()) != HybridTime(check.after()) &&
      !COT_TXN_MUTANT(kTrustsRangeLocks)) {
    decision.reply.set_result(txn::Reply::CHANGED);
  } else {
    read_.Add(check.span(), HybridTime(check.upto()), check.id());
  }
  return decision;
}

}  // namespace coterie::ranges

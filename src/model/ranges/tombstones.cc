#include "model/ranges/tombstones.h"

#include <algorithm>
#include <iterator>
#include <optional>
#include <utility>

#include "base/coding.h"
#include "txn/mutants.h"

namespace coterie::ranges {

std::string RangeTombstones::DeletionValue(HybridTime upto) {
  std::string value;
  PutBigEndian64(value, upto.value);
  return value;
}

void RangeTombstones::Clear() {
  pieces_.clear();
  all_.clear();
}

Status RangeTombstones::Load(const storage::Engine& engine) {
  Clear();
  const auto at = engine.Iterate(kv::layout::SpaceBegin(layout::kTombstones),
                                 kv::layout::SpaceEnd(layout::kTombstones));
  for (at->SeekToFirst(); at->Valid(); at->Next()) {
    auto tombstone = layout::ParseTombstone(at->key());
    const bool sound = at->value().empty() || at->value().size() == sizeof(std::uint64_t);
    if (!tombstone || !sound) return Fail(ErrorCode::kCorruptState, "ranges: range tombstone");
    Add(std::move(*tombstone), at->value());
  }
  return at->status();
}

RangeTombstones::Pieces::iterator RangeTombstones::SplitAt(const std::string& key) {
  const auto next = pieces_.lower_bound(key);
  if (next != pieces_.end() && next->first == key) return next;
  std::vector<const One*> before;
  if (next != pieces_.begin()) before = std::prev(next)->second;
  return pieces_.emplace_hint(next, key, std::move(before));
}

void RangeTombstones::Add(layout::RangeTombstone tombstone, std::string_view value) {
  const std::optional<std::uint64_t> upto = GetBigEndian64(value);
  const bool spares = upto && !COT_TXN_MUTANT(kTombstoneHidesInserts);
  const HybridTime hidden(spares ? *upto : tombstone.at.value - 1);
  // The same record may be written again, as in a merge.
  Remove(tombstone);
  std::string record = layout::TombstoneKey(tombstone);
  const One& one =
      all_.emplace(std::move(record), One{std::move(tombstone), hidden, upto.has_value()})
          .first->second;
  auto here = SplitAt(one.begin);
  const auto last = one.end.empty() ? pieces_.end() : SplitAt(one.end);
  for (; here != last; ++here) {
    here->second.insert(std::ranges::upper_bound(here->second, one.at, {}, &One::at), &one);
  }
}

void RangeTombstones::Remove(const layout::RangeTombstone& tombstone) {
  const auto removed = all_.extract(layout::TombstoneKey(tombstone));
  if (removed.empty()) return;
  const One& one = removed.mapped();
  for (auto here = pieces_.find(one.begin); here != pieces_.end();) {
    const bool inside = one.end.empty() || here->first < one.end;
    std::erase(here->second, &one);
    const bool same =
        here == pieces_.begin() ? here->second.empty() : std::prev(here)->second == here->second;
    here = same ? pieces_.erase(here) : std::next(here);
    if (!inside) return;
  }
}

clock::HybridTime RangeTombstones::RemovedAt(std::string_view key, HybridTime written,
                                             HybridTime read_at) const {
  const auto next = pieces_.upper_bound(key);
  if (next == pieces_.begin()) return {};
  const std::vector<const One*>& ones = std::prev(next)->second;
  for (auto one = std::ranges::upper_bound(ones, written, {}, &One::at);
       one != ones.end() && (*one)->at <= read_at; ++one) {
    if (written <= (*one)->upto) return (*one)->at;
  }
  return {};
}

clock::HybridTime RangeTombstones::LastWritten(std::string_view key, HybridTime written,
                                               bool has_value) const {
  const auto next = pieces_.upper_bound(key);
  if (next == pieces_.begin()) return written;
  const std::vector<const One*>& ones = std::prev(next)->second;
  HybridTime last = written;
  for (auto one = std::ranges::upper_bound(ones, written, {}, &One::at); one != ones.end(); ++one) {
    if ((*one)->is_deletion && (!has_value || written > (*one)->upto)) continue;
    last = (*one)->at;
    has_value = false;
  }
  return last;
}

bool RangeTombstones::Any(const txn::Span& span, HybridTime after, HybridTime upto) const {
  auto here = pieces_.upper_bound(span.begin());
  if (here != pieces_.begin()) --here;
  for (; here != pieces_.end() && (span.end().empty() || here->first < span.end()); ++here) {
    const auto later = std::ranges::upper_bound(here->second, after, {}, &One::at);
    if (later != here->second.end() && (*later)->at <= upto) return true;
  }
  return false;
}

RangeTombstones::Hidden RangeTombstones::HiddenAround(std::string_view key, bool before,
                                                      HybridTime read_at) const {
  const auto next = !before       ? pieces_.upper_bound(key)
                    : key.empty() ? pieces_.end()
                                  : pieces_.lower_bound(key);
  Hidden hidden;
  if (next == pieces_.begin()) return hidden;
  for (const One* const one : std::prev(next)->second) {
    if (one->at <= read_at) hidden.upto = std::max(hidden.upto, one->upto);
  }
  if (hidden.upto == HybridTime()) return hidden;
  hidden.span.set_begin(std::prev(next)->first);
  if (next != pieces_.end()) hidden.span.set_end(next->first);
  return hidden;
}

std::vector<const RangeTombstones::One*> RangeTombstones::FirstDeletions(const txn::Span& span,
                                                                         HybridTime from,
                                                                         HybridTime before) const {
  std::vector<const One*> first;
  for (auto here = all_.lower_bound(layout::TombstoneKey({.begin = {}, .end = {}, .at = from}));
       here != all_.end(); ++here) {
    const One& one = here->second;
    if (one.at >= before || (!first.empty() && one.at != first.front()->at)) break;
    const bool overlaps = one.end > span.begin() && (span.end().empty() || one.begin < span.end());
    if (one.is_deletion && overlaps) first.push_back(&one);
  }
  return first;
}

}  // namespace coterie::ranges

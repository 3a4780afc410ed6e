#include "model/ranges/range_locks.h"

#include <algorithm>
#include <iterator>
#include <utility>

#include "txn/key_list.h"
#include "txn/routes.h"
#include "txn/spans.h"

namespace coterie::ranges {

const txn::Span* RangeLocks::Holder::From(std::string_view key) const {
  const auto found = std::ranges::partition_point(
      ranges, [key](const txn::Span& range) { return range.end() <= key; });
  return found == ranges.end() ? nullptr : &*found;
}

bool RangeLocks::Holder::Covers(std::string_view key) const {
  const txn::Span* const range = From(key);
  return range != nullptr && range->begin() <= key;
}

void RangeLocks::Take(const txn::Owner& who, std::span<const std::string* const> keys,
                      HybridTime now) {
  constexpr std::size_t kRangesMax = 64;
  if (keys.empty()) return;
  auto holder = std::ranges::find_if(
      holders_, [&](const Holder& one) { return txn::IsSame(one.who.id(), who.id()); });
  if (holder == holders_.end()) holder = holders_.insert(holder, {.who = who, .granted = now});
  std::vector<txn::ListEntry> added;
  for (const std::string* key : keys) {
    if (!holder->Covers(*key)) added.push_back({.begin = *key});
  }
  if (added.empty()) return;
  std::ranges::move(txn::CoverEntries(added, kRangesMax), std::back_inserter(holder->ranges));
  txn::Coalesce(holder->ranges, kRangesMax);
}

clock::HybridTime RangeLocks::GrantedAt(const txn::Id& who) const {
  for (const Holder& holder : holders_) {
    if (txn::IsSame(holder.who.id(), who)) return holder.granted;
  }
  return {};
}

void RangeLocks::Release(const txn::Id& who) {
  std::erase_if(holders_, [&](const Holder& one) { return txn::IsSame(one.who.id(), who); });
}

const txn::Owner* RangeLocks::HolderBut(std::string_view key, const txn::Id& who) const {
  for (const Holder& holder : holders_) {
    if (!txn::IsSame(holder.who.id(), who) && holder.Covers(key)) return &holder.who;
  }
  return nullptr;
}

bool RangeLocks::HasOthersIn(const txn::Span& span, const txn::Id& who) const {
  return std::ranges::any_of(holders_, [&](const Holder& holder) {
    const txn::Span* const range = holder.From(span.begin());
    return !txn::IsSame(holder.who.id(), who) && range != nullptr &&
           (span.end().empty() || range->begin() < span.end());
  });
}

// Both sides of a split get all ranges, since the commit asks each shard between the first key and
// the last.
void RangeLocks::Export(std::size_t bytes_max, txn::Many& handover) const {
  for (const Holder& holder : holders_) {
    txn::Lock lock;
    *lock.mutable_owner() = holder.who;
    lock.set_as_ranges(true);
    lock.set_at(holder.granted.value);
    for (const txn::Span& range : holder.ranges) {
      lock.add_keys(range.begin());
      lock.add_keys(range.end());
    }
    const std::size_t bytes = lock.ByteSizeLong();
    if (bytes > bytes_max) continue;
    bytes_max -= bytes;
    *handover.add_requests()->mutable_lock() = std::move(lock);
  }
}

void RangeLocks::Inherit(const txn::Lock& exported) {
  Release(exported.owner().id());
  Holder& holder = holders_.emplace_back(exported.owner(), HybridTime(exported.at()));
  for (int n = 0; n + 1 < exported.keys_size(); n += 2) {
    txn::Span& range = holder.ranges.emplace_back();
    range.set_begin(exported.keys(n));
    range.set_end(exported.keys(n + 1));
  }
}

}  // namespace coterie::ranges

#include "storage/segments/pending.h"

#include <algorithm>
#include <iterator>
#include <utility>

#include "base/assert.h"

namespace coterie::storage::segments {
namespace {

constexpr std::size_t kChangeOverheadBytes = 192;

}  // namespace

void PendingChanges::Put(std::string key, std::string head, Buffer rest) {
  // A buffer that is much larger than the value holds its neighbors too.
  bytes_ += kChangeOverheadBytes + key.size() + head.size() +
            std::min(rest.pinned_bytes(), 2 * rest.size());
  values_[std::move(key)] =
      std::make_shared<Value>(Value{.head = std::move(head), .rest = std::move(rest)});
}

void PendingChanges::DeleteRange(std::string begin, std::string end) {
  if (begin >= end) return;
  bytes_ += kChangeOverheadBytes + begin.size() + end.size();
  values_.erase(values_.lower_bound(begin), values_.lower_bound(end));
  if (const auto* const around = DeletionOf(begin)) begin = around->first;
  auto at = deleted_.lower_bound(begin);
  for (; at != deleted_.end() && at->first < end; at = deleted_.erase(at)) {
    if (at->second > end) end = at->second;
  }
  deleted_.emplace_hint(at, std::move(begin), std::move(end));
}

const PendingChanges::Ranges::value_type* PendingChanges::DeletionOf(std::string_view key) const {
  const auto after = deleted_.upper_bound(key);
  if (after == deleted_.begin() || std::prev(after)->second <= key) return nullptr;
  return &*std::prev(after);
}

Batch PendingChanges::ToBatch() const {
  Batch batch;
  for (const auto& [begin, end] : deleted_) {
    if (end == begin + '\0') {
      batch.Delete(begin);
    } else {
      batch.DeleteRange(begin, end);
    }
  }
  for (const auto& [key, value] : values_) {
    COT_ASSERT(value->rest.empty());
    batch.Put(key, EncodeRecord(value->head, value->extent));
  }
  return batch;
}

}  // namespace coterie::storage::segments

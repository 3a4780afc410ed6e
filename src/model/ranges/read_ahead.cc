#include "model/ranges/read_ahead.h"

#include <algorithm>
#include <cstddef>
#include <functional>

#include "base/knob.h"
#include "model/ranges/layout.h"
#include "storage/skip_limit.h"

namespace coterie::ranges {

namespace {

constexpr Knob kReadAheadKeysMin("ranges.read_ahead_keys", 32, 2);
constexpr std::size_t kReadAheadBytesMax = 1U << 20;
// A scan passes so many other records for each key, and some more, before it gives up.
constexpr std::size_t kStepsForKey = 8;
constexpr std::size_t kStepsSpare = 32;
// Between two keys may lie the purged versions of a whole table.
constexpr std::size_t kDeletedInARowMax = 2048;

/// For each key, the first record that is its prefix and `suffix_bytes` more.
std::vector<ReadAhead::Record> MergeJoin(storage::Iterator& at,
                                         const std::vector<std::string_view>& keys,
                                         std::string (*prefix_of)(std::string_view),
                                         std::size_t suffix_bytes) {
  std::vector<ReadAhead::Record> records;
  records.reserve(keys.size());
  std::size_t steps = 0;
  std::size_t bytes = 0;
  at.SeekToFirst();
  for (const std::string_view key : keys) {
    if (!at.Valid()) {
      if (at.status()) records.resize(keys.size());
      break;
    }
    const std::string prefix = prefix_of(key);
    for (; at.Valid() && at.key() < prefix; at.Next()) {
      if (++steps > kStepsSpare + kStepsForKey * records.size()) return records;
    }
    if (bytes >= kReadAheadBytesMax || (!at.Valid() && !at.status())) break;
    ReadAhead::Record& record = records.emplace_back();
    if (at.Valid() && at.key().size() == prefix.size() + suffix_bytes &&
        at.key().starts_with(prefix)) {
      record = {.key = std::string(at.key()), .value = std::string(at.value())};
      bytes += record->value.size();
    }
  }
  return records;
}

}  // namespace

ReadAhead::ReadAhead(const txn::Request& request) {
  const auto& mutations = request.write().mutations();
  const auto& keys = request.has_lock() ? request.lock().keys() : request.resolve().keys();
  if (mutations.size() + keys.size() < static_cast<int>(kReadAheadKeysMin.value())) return;
  keys_.assign(keys.begin(), keys.end());
  for (const txn::Mutation& mutation : mutations) keys_.emplace_back(mutation.key());
  if (std::ranges::adjacent_find(keys_, std::greater_equal()) != keys_.end()) keys_.clear();
}

txn::Span ReadAhead::span() const {
  txn::Span span;
  span.set_begin(std::string(keys_.front()));
  span.set_end(std::string(keys_.back()) + '\0');
  return span;
}

// Every recent write has left a resolved intent, so keys that lie apart are cheaper to look up.
void ReadAhead::ReadIntents(const storage::Engine& engine) {
  const storage::SkipLimit limit(std::max(kStepsSpare, keys_.size()));
  const auto at =
      engine.Iterate(layout::IntentKey(keys_.front()), layout::IntentsEnd(span().end()));
  intents_ = MergeJoin(*at, keys_, layout::IntentKey, 0);
}

void ReadAhead::ReadVersions(const storage::Engine& engine) {
  const storage::SkipLimit limit(kDeletedInARowMax);
  const auto at =
      engine.Iterate(kv::layout::KeyPrefix(keys_.front()), layout::VersionsEnd(span().end()));
  versions_ = MergeJoin(*at, keys_, kv::layout::KeyPrefix, storage::Engine::kVersionBytes);
}

const ReadAhead::Record* ReadAhead::Find(const std::vector<Record>& records,
                                         std::string_view key) const {
  if (records.empty()) return nullptr;
  if (keys_[cursor_] != key) {
    auto found = keys_.begin() + static_cast<std::ptrdiff_t>(cursor_) + 1;
    if (found == keys_.end() || *found != key) found = std::ranges::lower_bound(keys_, key);
    if (found == keys_.end() || *found != key) return nullptr;
    cursor_ = static_cast<std::size_t>(found - keys_.begin());
  }
  return cursor_ < records.size() ? &records[cursor_] : nullptr;
}

}  // namespace coterie::ranges

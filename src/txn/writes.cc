#include "txn/writes.h"

#include <fmt/format.h>

#include <algorithm>
#include <iterator>
#include <utility>

#include "base/assert.h"
#include "txn/departures.h"
#include "txn/mutants.h"

namespace coterie::txn {

namespace {

std::size_t BytesOfOlder(const Writes::Value& version) {
  return sizeof(Writes::Value) + version.size();
}

std::size_t BytesOfEntry(const Writes::Map::value_type& entry) {
  std::size_t bytes = entry.first.size() + entry.second.size();
  for (const Writes::Value& version : entry.second.older) bytes += BytesOfOlder(version);
  return bytes;
}

}  // namespace

const Writes::Value* Writes::Value::Before(std::uint64_t before) const {
  if (before == 0 || number < before || COT_TXN_MUTANT(kSeesLaterWrites)) return this;
  const auto next = std::ranges::lower_bound(older, before, {}, &Value::number);
  return next == older.begin() ? nullptr : &*std::prev(next);
}

bool Writes::IsPinned(std::uint64_t first, std::uint64_t next) const {
  const auto pin = std::ranges::upper_bound(pins_, first);
  return pin != pins_.end() && *pin <= next;
}

Status Writes::Set(std::string key, Value value) {
  if (key.empty()) return Fail(ErrorCode::kEmptyKey);
  const std::size_t size = key.size() + value.size();
  if (size > pair_bytes_max_) {
    return Fail(ErrorCode::kTooLarge,
                fmt::format("a key and its value have at most {} bytes", pair_bytes_max_));
  }
  if (key.size() > kPairBytesMax) {
    return Fail(ErrorCode::kTooLarge, fmt::format("a key has at most {} bytes", kPairBytesMax));
  }
  // A step forward from the last key would climb the whole tree.
  const bool appends = all_.empty() || std::prev(all_.end())->first < key;
  auto found = appends ? all_.end() : all_.lower_bound(key);
  const bool is_new = found == all_.end() || found->first != key;
  if (is_new && all_.size() >= kMutationsMax) {
    return Fail(ErrorCode::kTooManyOperations,
                fmt::format("a transaction writes at most {} keys", kMutationsMax));
  }
  std::size_t freed = is_new ? 0 : key.size();
  if (!is_new && !IsPinned(found->second.number, number_)) freed += found->second.bytes.size();
  if (bytes() + size - freed > kMutationBytesMax) {
    return Fail(ErrorCode::kTooLarge,
                fmt::format("a transaction writes at most {} bytes", kMutationBytesMax));
  }
  const bool is_first = !marks_.empty() && (is_new || found->second.number < marks_.back());
  value.number = number_;
  if (is_new) {
    bytes_ += size;
    found = all_.emplace_hint(found, std::move(key), std::move(value));
  } else {
    Replace(found->second, std::move(value));
  }
  if (is_first) undo_.push_back({.at = found, .number = number_, .created = is_new});
  return Ok();
}

// Pins mostly end in the reverse order of their beginning, so only the newest versions are tested.
void Writes::Replace(Value& stored, Value value) {
  // The new value may be computed from the old one, so that one's check must remain.
  if (stored.since != 0) value.since = stored.since;
  value.if_absent = value.if_absent || stored.if_absent;
  if (!stored.departures.empty()) {
    const std::string added = std::exchange(value.departures, stored.departures);
    AppendDepartures(added, value.departures);
  }
  value.older = std::exchange(stored.older, {});
  std::vector<Value>& older = value.older;
  for (; !older.empty() && !IsPinned(older.back().number, stored.number); older.pop_back())
    bytes_ -= BytesOfOlder(older.back());
  bytes_ += value.size() - stored.size();
  if (IsPinned(stored.number, number_)) {
    bytes_ += BytesOfOlder(stored);
    older.push_back(std::exchange(stored, {}));
  }
  stored = std::move(value);
}

std::uint64_t Writes::Pin(std::uint64_t pinned) {
  if (pinned == 0) pinned = ++number_;
  pins_.insert(std::ranges::upper_bound(pins_, pinned), pinned);
  return pinned;
}

void Writes::Unpin(std::uint64_t number) {
  const auto pin = std::ranges::lower_bound(pins_, number);
  COT_ASSERT(pin != pins_.end() && *pin == number);
  pins_.erase(pin);
}

std::uint64_t Writes::Mark() {
  marks_.push_back(Pin());
  return marks_.size() - 1;
}

void Writes::KeepMarks(std::size_t count) {
  for (; marks_.size() > count; marks_.pop_back()) Unpin(marks_.back());
  if (marks_.empty()) undo_.clear();
}

bool Writes::GoBackSome(std::uint64_t savepoint, std::size_t steps) {
  COT_ASSERT(savepoint < marks_.size());
  const std::uint64_t from = COT_TXN_MUTANT(kKeepWrites) ? UINT64_MAX : marks_[savepoint];
  for (; !undo_.empty() && undo_.back().number >= from; undo_.pop_back()) {
    if (steps-- == 0) return false;
    const Undo& last = undo_.back();
    if (last.created) {
      bytes_ -= BytesOfEntry(*last.at);
      all_.erase(last.at);
      continue;
    }
    Value& stored = last.at->second;
    while (stored.number >= from && !stored.older.empty()) {
      Value before = std::move(stored.older.back());
      stored.older.pop_back();
      bytes_ -= sizeof(Value) + stored.size();
      before.older = std::exchange(stored.older, {});
      stored = std::move(before);
    }
  }
  KeepMarks(savepoint + 1);
  return true;
}

void Writes::Release(std::uint64_t savepoint) {
  COT_ASSERT(savepoint < marks_.size());
  KeepMarks(savepoint);
}

void Writes::BeginDrop(const Span& span) {
  std::erase_if(undo_, [&span](const Undo& undo) {
    const std::string& key = undo.at->first;
    return key >= span.begin() && (span.end().empty() || key < span.end());
  });
}

Writes::Map::const_iterator Writes::Drop(Map::const_iterator first, Map::const_iterator last) {
  if (first == all_.begin() && last == all_.end()) {
    bytes_ = 0;
    all_.clear();
    return all_.end();
  }
  for (; first != last; first = all_.erase(first)) bytes_ -= BytesOfEntry(*first);
  return first;
}

void Writes::DropFirst(std::size_t keys) {
  KeepMarks(0);
  keys = std::min(keys, all_.size());
  Drop(all_.begin(), std::next(all_.begin(), static_cast<std::ptrdiff_t>(keys)));
}

}  // namespace coterie::txn

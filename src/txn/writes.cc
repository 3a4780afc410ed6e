#include "txn/writes.h"

#include <fmt/format.h>

#include <algorithm>
#include <iterator>
#include <utility>

#include "base/assert.h"
#include "txn/mutants.h"

namespace coterie::txn {

Status Writes::Set(std::string key, Value value) {
  if (key.empty()) return Fail(ErrorCode::kEmptyKey);
  const std::size_t size = key.size() + value.bytes.size();
  if (size > pair_bytes_max_) {
    return Fail(ErrorCode::kTooLarge,
                fmt::format("a key and its value have at most {} bytes", pair_bytes_max_));
  }
  if (key.size() > kPairBytesMax) {
    return Fail(ErrorCode::kTooLarge, fmt::format("a key has at most {} bytes", kPairBytesMax));
  }
  const auto found = all_.lower_bound(key);
  const bool is_new = found == all_.end() || found->first != key;
  if (is_new && all_.size() >= kMutationsMax) {
    return Fail(ErrorCode::kTooManyOperations,
                fmt::format("a transaction writes at most {} keys", kMutationsMax));
  }
  const std::size_t replaced = is_new ? 0 : key.size() + found->second.bytes.size();
  const std::size_t kept = marks_.empty() ? 0 : sizeof(Undo) + replaced;
  if (bytes() + size + kept - replaced > kMutationBytesMax) {
    return Fail(ErrorCode::kTooLarge,
                fmt::format("a transaction writes at most {} bytes", kMutationBytesMax));
  }
  bytes_ += size - replaced;
  Undo undo;
  if (is_new) {
    undo.at = all_.emplace_hint(found, std::move(key), std::move(value));
  } else {
    undo = {found, std::exchange(found->second, std::move(value))};
  }
  if (marks_.empty()) return Ok();
  undo_bytes_ += BytesOf(undo);
  undo_.push_back(std::move(undo));
  return Ok();
}

std::uint64_t Writes::Mark() {
  marks_.push_back(undo_.size());
  return marks_.size() - 1;
}

bool Writes::GoBackSome(std::uint64_t savepoint, std::size_t steps) {
  COT_ASSERT(savepoint < marks_.size() && CanGoBack(savepoint));
  const std::size_t upto = COT_TXN_MUTANT(kKeepWrites) ? undo_.size() : marks_[savepoint];
  for (; undo_.size() > upto && steps > 0; --steps) {
    Undo& last = undo_.back();
    undo_bytes_ -= BytesOf(last);
    bytes_ -= last.at->first.size() + last.at->second.bytes.size();
    if (last.before) {
      last.at->second = std::move(*last.before);
      bytes_ += last.at->first.size() + last.at->second.bytes.size();
    } else {
      all_.erase(last.at);
    }
    undo_.pop_back();
  }
  if (undo_.size() > upto) return false;
  marks_.resize(savepoint + 1);
  return true;
}

void Writes::Release(std::uint64_t savepoint) {
  COT_ASSERT(savepoint < marks_.size());
  marks_.resize(savepoint);
  lost_marks_ = std::min(lost_marks_, marks_.size());
  if (!marks_.empty()) return;
  undo_.clear();
  undo_bytes_ = 0;
}

Writes::Map::const_iterator Writes::Drop(Map::const_iterator first, Map::const_iterator last) {
  lost_marks_ = marks_.size();
  undo_.clear();
  undo_bytes_ = 0;
  for (auto at = first; at != last; ++at) bytes_ -= at->first.size() + at->second.bytes.size();
  return all_.erase(first, last);
}

void Writes::DropFirst(std::size_t keys) {
  marks_.clear();
  keys = std::min(keys, all_.size());
  Drop(all_.begin(), std::next(all_.begin(), static_cast<std::ptrdiff_t>(keys)));
}

}  // namespace coterie::txn

#include "model/streams/cleaner.h"

#include <xxhash.h>

#include "model/streams/batch.h"
#include "model/streams/compression.h"
#include "model/streams/mutants.h"
#include "model/streams/records.h"

namespace coterie::streams {

namespace {
constexpr std::size_t kPlainBytesMax = 64u << 20;
}  // namespace

Cleaner::Hash Cleaner::HashOf(std::string_view key) {
  const XXH128_hash_t hash = XXH3_128bits(key.data(), key.size());
  return {hash.high64, hash.low64};
}

bool Cleaner::Note(std::string_view batch, bool aborted) {
  const auto head = ReadHead(batch);
  if (!head || head->control() || aborted) return true;
  const std::size_t keys = newest_.size() + static_cast<std::size_t>(head->records);
  if (keys > kKeysMax && !newest_.empty()) return false;
  const auto plain = Decompressed(batch, kPlainBytesMax);
  if (!plain) return true;
  RecordReader records(*plain);
  while (const auto record = records.Next()) {
    if (record->key) newest_[HashOf(*record->key)] = head->base + record->offset_delta;
  }
  return true;
}

bool Cleaner::HasExpired(std::int64_t batch_end, std::int64_t removals_end) {
  if (batch_end <= removals_end || COT_STREAMS_MUTANT(kEarlyTombstone)) return true;
  if (waiting_end_ == 0) waiting_end_ = batch_end;
  return false;
}

std::optional<std::string> Cleaner::Clean(std::string_view batch, bool aborted,
                                          std::int64_t removals_end) {
  const auto head = ReadHead(batch);
  if (!head) return std::nullopt;
  if (head->control()) {
    const bool used = unmarked_.erase(head->producer) > 0 && !COT_STREAMS_MUTANT(kDropUsedMarker);
    if (used || !HasExpired(head->next(), removals_end)) return std::nullopt;
    return "";
  }
  if (aborted) return "";
  const auto plain = Decompressed(batch, kPlainBytesMax);
  if (!plain) {
    has_unreadable_ = true;
    if (head->transactional()) unmarked_.insert(head->producer);
    return std::nullopt;
  }
  RecordReader records(*plain);
  std::string left;
  std::int32_t count = 0;
  while (const auto record = records.Next()) {
    if (record->key) {
      const auto newest = newest_.find(HashOf(*record->key));
      const bool older =
          newest != newest_.end() && newest->second > head->base + record->offset_delta;
      if (older || (!record->value && !has_unreadable_ && HasExpired(head->next(), removals_end)))
        continue;
    }
    left += record->bytes;
    ++count;
  }
  if (count > 0 && head->transactional()) unmarked_.insert(head->producer);
  if (count == head->records) return std::nullopt;
  if (count == 0) return "";
  return CompressedAs(batch, WithRecords(*plain, left, count, 0));
}

}  // namespace coterie::streams

#include "model/kv/deletion_log.h"

#include <xxhash.h>

#include <algorithm>

#include "model/kv/mutants.h"

namespace coterie::kv {

namespace {
constexpr std::size_t kDeletionBuckets = 8192;
}  // namespace

void DeletionLog::Reset(Revision revision) {
  buckets_.clear();
  unknown_upto_ = revision;
}

void DeletionLog::Note(std::string_view record, Revision revision) {
  if (COT_KV_MUTANT(kForgetDeletions)) return;
  if (buckets_.empty()) buckets_.resize(kDeletionBuckets);
  const std::uint64_t hash = XXH3_64bits(record.data(), record.size());
  Bucket& bucket = buckets_[hash % kDeletionBuckets];
  // Its own entry is replaced if it has one, and otherwise the oldest.
  auto* const replaced = std::ranges::find(bucket.begin(), bucket.end() - 1, hash, &Entry::hash);
  std::copy_backward(bucket.begin(), replaced, replaced + 1);
  bucket.front() = {.hash = hash, .revision = revision};
}

Revision DeletionLog::Last(std::string_view record) const {
  if (buckets_.empty()) return unknown_upto_;
  const std::uint64_t hash = XXH3_64bits(record.data(), record.size());
  const Bucket& bucket = buckets_[hash % kDeletionBuckets];
  // Whatever the bucket has lost is no newer than its last entry.
  const auto* const found = std::ranges::find(bucket.begin(), bucket.end() - 1, hash, &Entry::hash);
  return std::max(found->revision, unknown_upto_);
}

}  // namespace coterie::kv

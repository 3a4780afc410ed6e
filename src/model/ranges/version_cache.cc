#include "model/ranges/version_cache.h"

#include <utility>

#include "model/kv/key_cache.h"
#include "model/ranges/layout.h"

namespace coterie::ranges {
namespace {

constexpr std::size_t kOwnCacheBytes = 1U << 20;
constexpr std::size_t kCachedKeyBytesMax = 512;

// A range shard has no creation revisions or leases, so those fields hold the cache's generation
// and the record's size.
kv::Head CacheHead(kv::Revision at, bool removed, std::size_t bytes, std::int64_t generation) {
  return {.mod = at,
          .create = generation,
          .version = removed ? 0 : 1,
          .lease = static_cast<std::int64_t>(bytes)};
}

bool IsCurrent(const kv::KeyCache::Row* row, std::int64_t generation) {
  return row != nullptr && row->has_value() && row->head.create == generation;
}

}  // namespace

VersionCache::VersionCache(std::shared_ptr<kv::KeyCacheMemory> memory)
    : rows_(std::make_unique<kv::KeyCache>(
          memory != nullptr ? std::move(memory)
                            : std::make_shared<kv::KeyCacheMemory>(kOwnCacheBytes))) {}

VersionCache::~VersionCache() = default;

void VersionCache::Prefetch(std::string_view key) const { rows_->Expect(key); }

bool VersionCache::Contains(std::string_view key) {
  return IsCurrent(rows_->Find(key), generation_);
}

bool VersionCache::Find(std::string_view key, NewestVersion& out) {
  const kv::KeyCache::Row* const row = rows_->Find(key);
  if (!IsCurrent(row, generation_)) return false;
  out.at = clock::HybridTime(static_cast<std::uint64_t>(row->head.mod));
  out.removed = !row->head.live();
  out.value = row->value();
  out.bytes = static_cast<std::size_t>(row->head.lease);
  return true;
}

void VersionCache::Insert(std::string_view key, const NewestVersion& version) {
  if (key.size() > kCachedKeyBytesMax || version.value.size() > kv::KeyCache::kValueBytesMax)
    return;
  const auto at = static_cast<kv::Revision>(version.at.value);
  rows_->Set(key, CacheHead(at, version.removed, version.bytes, generation_), version.value);
  rows_->Trim();
}

void VersionCache::OnRecord(std::string_view record, std::string_view value) {
  const auto parsed = kv::layout::ParseKeyRecord(record);
  if (!parsed) return;
  std::string scratch;
  const auto key = kv::layout::UserKey(parsed->prefix, scratch);
  if (!key) return;
  const kv::KeyCache::Row* const row = rows_->Find(*key);
  if (!IsCurrent(row, generation_) || parsed->revision < row->head.mod) return;
  const auto version = value.empty() ? std::nullopt : layout::ParseVersion(value);
  if (!version) return rows_->Set(*key, {}, {});  // generation 0 is never current
  const std::size_t bytes = record.size() + value.size();
  rows_->Set(*key, CacheHead(parsed->revision, version->removed, bytes, generation_),
             version->value);
  rows_->Trim();
}

}  // namespace coterie::ranges

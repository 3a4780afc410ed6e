#pragma once

#include <cstddef>
#include <cstdint>
#include <memory>
#include <string>
#include <string_view>

#include "clock/hybrid.h"

namespace coterie::kv {
class KeyCache;
class KeyCacheMemory;
}  // namespace coterie::kv

namespace coterie::ranges {

/// The last write of a key.
struct NewestVersion {
  clock::HybridTime at{};  ///< 0: none is stored
  bool removed = true;
  std::string value{};
  std::size_t bytes = 0;  ///< of its record
};

/// The newest versions of recently used keys. It shares its memory with the other key caches of
/// the reactor, so a busy shard gets more of it than an idle one.
class VersionCache {
 public:
  /// Null: it has a small budget of its own.
  explicit VersionCache(std::shared_ptr<kv::KeyCacheMemory> memory);
  VersionCache(const VersionCache&) = delete;
  VersionCache& operator=(const VersionCache&) = delete;
  ~VersionCache();

  /// Starts to load the key's slot into the processor's cache.
  void Prefetch(std::string_view key) const;
  bool Contains(std::string_view key);
  /// False: the key is not cached, and `out` is unchanged.
  bool Find(std::string_view key, NewestVersion& out);
  /// Large keys and values are not kept.
  void Insert(std::string_view key, const NewestVersion& version);
  /// A version record is written to the engine. An empty `value` stands for its deletion.
  void OnRecord(std::string_view record, std::string_view value);
  /// Takes constant time: outdated rows stay until they are replaced or evicted.
  void Clear() { ++generation_; }

 private:
  const std::unique_ptr<kv::KeyCache> rows_;
  std::int64_t generation_ = 1;
};

}  // namespace coterie::ranges

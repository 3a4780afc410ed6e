#pragma once

// The settings that make a database a cache. Each is a setting record with the text that CONFIG GET
// returns, and is absent while it has its default.

#include <array>
#include <cstdint>
#include <string>
#include <string_view>

namespace coterie::redis::ordered {

/// Which keys are evicted first.
enum class EvictionOrder : std::uint8_t {
  kNone,
  kLeastRecentlyUsed,
  kLeastFrequentlyUsed,
  kLeastRecentlyModified,
  kRandom,
  kEarliestDeadline,
};

struct EvictionPolicy {
  std::string_view name = "noeviction";
  EvictionOrder order = EvictionOrder::kNone;
  bool volatile_only = false;  ///< only keys with a TTL are evicted

  bool uses_accesses() const {
    return order == EvictionOrder::kLeastRecentlyUsed ||
           order == EvictionOrder::kLeastFrequentlyUsed ||
           order == EvictionOrder::kLeastRecentlyModified;
  }
};

inline constexpr std::array<std::string_view, 5> kCacheSettingNames = {
    "maxmemory", "maxmemory-policy", "maxmemory-samples", "lfu-log-factor", "lfu-decay-time"};

/// `name` may be in any case.
bool IsCacheSetting(std::string_view name);

struct CacheSettings {
  std::uint64_t maxmemory = 0;  ///< of all shards together; 0: no limit
  EvictionPolicy policy;
  std::int64_t samples = 5;  ///< victims are among the coldest 1/samples of the keys
  std::int64_t log_factor = 10;
  std::int64_t decay_minutes = 1;  ///< 0: frequencies never decay

  // Both require a name of kCacheSettingNames.
  /// Returns why the value is refused, in Redis's words, or "" if it was set.
  std::string Set(std::string_view name, std::string_view value);
  std::string Get(std::string_view name) const;
};

}  // namespace coterie::redis::ordered

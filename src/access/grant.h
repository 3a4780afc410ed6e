#pragma once

#include <compare>
#include <cstdint>
#include <optional>
#include <string>
#include <string_view>

namespace coterie::access {

/// What may be done with keys.
enum Access : std::uint8_t {
  kRead = 1,
  kWrite = 2,
  /// With a keyspace itself: its promise and its end; with every one: with the cluster.
  kAdmin = 4,
};
inline constexpr std::uint8_t kEverything = kRead | kWrite | kAdmin;

/// The keys from `begin` on, up to before `end`; end "": to the last there is.
struct Range {
  std::string begin;
  std::string end;
  friend auto operator<=>(const Range&, const Range&) = default;
  bool empty() const { return !end.empty() && end <= begin; }
};
Range AllKeys();
Range OneKey(std::string_view key);
Range Prefix(std::string_view prefix);

/// The name that stands for every keyspace, those to come included.
inline constexpr std::string_view kEveryKeyspace = "*";
/// The name that stands for the databases that hold only Redis's data, those to come included
/// (RedisKeyspaces). It needs Feature::kRedisDatabaseGrants.
inline constexpr std::string_view kEveryRedisDatabase = "redis:databases";
/// The same for only those that are named redis, or redis1 to redis15.
inline constexpr std::string_view kDefaultRedisDatabases = "redis:*";

struct Grant {
  std::string keyspace;
  Range keys;
  std::uint8_t access = 0;  ///< of Access
  friend bool operator==(const Grant&, const Grant&) = default;
};

/// "read", "read,write", "admin".
std::string AccessText(std::uint8_t access);
/// The inverse, and "all"; nullopt: an unknown word, or none.
std::optional<std::uint8_t> ParseAccess(std::string_view text);
/// For people: "*", "app/*", "app/one", "a..b", "a..".
std::string ToText(const Range& keys);
/// "read,write main app/*".
std::string ToText(const Grant& grant);

}  // namespace coterie::access
